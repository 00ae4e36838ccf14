/* jobs.h - the calls with which an operator sees and changes the single jobs of a work group.
 *
 * http_groups.c passes these requests on.  The functions return what a handler returns. */
#ifndef FRONT_HTTP_JOBS_JOBS_H
#define FRONT_HTTP_JOBS_JOBS_H

#include "front/group_request.h"
#include "front/http/http.h"

extern const struct http_params http_jobs_params;

/* GET /groups/NAME/jobs, and GET /groups/NAME/jobs/ID.  The client may see the group. */
enum err http_list_jobs(struct conn *c, struct http_conn *h, const struct http_ask *ask,
                        const struct group *g);
enum err http_show_job(struct conn *c, struct http_conn *h, struct str id, const struct group *g);

/* Returns true if `verb` is "cancel", "retry" or "discard". */
bool http_is_job_verb(struct str verb);
/* POST /groups/NAME/VERB with such a verb. */
enum err http_change_jobs(struct conn *c, struct http_conn *h, struct str verb,
                          const struct group_request *request);

/* Answers a request about a group with its refusal, and returns OK. */
enum err http_refuse_group_call(struct conn *c, struct http_conn *h,
                                const struct group_refusal *refusal);

#endif
