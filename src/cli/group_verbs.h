/* group_verbs.h - the verbs of `hearsay groups` that have files of their own.
 *
 * groups.c has checked the command line: operand[0] is the verb, operand[1] the name of a group,
 * and any further operands have the form of ids.  A verb prints its result or the reason for its
 * failure, and returns the exit code. */
#ifndef CLI_GROUP_VERBS_H
#define CLI_GROUP_VERBS_H

#include "cli/cli.h"
#include "cli/print/view.h"

enum { GROUP_PATH_BYTES = 256, GROUP_FIRST_ID_INDEX = 2 };

#define JOB_PARTIAL_REMARK                                                                         \
    "a broker is missing, not ready or too old, so this may be out of date, and jobs that are "    \
    "running may seem to be waiting\n"

/* ---- groups.c ---- */

/* Appends NAME=VALUE to a form, with the value escaped. */
void group_form_add(struct buf *form, const char *name, const char *value);
/* Posts the form to /groups/GROUP/CALL, or to the group itself if `call` is NULL.  The answer is a
 * JSON object, and is valid until the next request. */
enum hearsay_status group_post(struct hearsay *h, const char *group, const char *call,
                               struct str form, struct str *answer);
/* Lets the next requests take as long as a call for all dead letters may need. */
void group_allow_long_call(struct hearsay *h);
/* Opens the answer to GET /groups/GROUP, which is valid until the next request. */
enum hearsay_status group_look_up(struct hearsay *h, const char *group, struct view *answer);
/* Reads the answer of group_look_up().  Returns false if the broker does not list workers. */
bool group_lacks_workers(const struct view *group);
void group_mention_absent_workers(const char *group);

/* ---- group_setup.c ---- */

int group_create(struct hearsay *h, const struct options *o);
int group_change(struct hearsay *h, const struct options *o);
int group_remove_by_name(struct hearsay *h, const struct options *o);

/* ---- job_list.c ---- */

/* Lists the group's jobs, or shows the one whose id is given. */
int job_list_show(struct hearsay *h, const struct options *o);

/* ---- job_change.c ---- */

/* Cancels, retries or discards the jobs whose ids are given. */
int job_change_chosen(struct hearsay *h, const struct options *o);
int job_change_discard_all(struct hearsay *h, const struct options *o);

#endif
