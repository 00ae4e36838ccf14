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

/* ---- groups.c ---- */

/* Appends NAME=VALUE to a form, with the value escaped. */
void group_form_add(struct buf *form, const char *name, const char *value);
/* Posts the form to /groups/GROUP/CALL, or to the group itself if `call` is NULL.  The answer is a
 * JSON object, and is valid until the next request. */
enum hearsay_status group_post(struct hearsay *h, const char *group, const char *call,
                               struct str form, struct str *answer);
/* Lets the next requests take as long as a call for all dead letters may need. */
void group_allow_long_call(struct hearsay *h);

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
