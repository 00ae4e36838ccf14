/* dead_job.h - takes the job out of a dead letter, and sends it back to its group. */
#ifndef FRONT_HTTP_JOBS_DEAD_JOB_H
#define FRONT_HTTP_JOBS_DEAD_JOB_H

#include "front/group_request.h"
#include "front/http/http.h"

struct dead_job {
    struct mark letter;
    struct buf  topic, headers, body;
};

void dead_job_init(struct dead_job *job, const struct entry *letter);
/* Frees the texts, and zeroes *job.  It may be all zeros already. */
void dead_job_fini(struct dead_job *job);
/* Returns true if the topic is none of the group's.  An earlier group of the same name may have had
 * other topics. */
bool dead_job_is_foreign(const struct dead_job *job, const struct group *g);
/* Publishes the job to "$again/GROUP/TOPIC" with HTTP_REF_CALL, and returns the result.  After any
 * other error than BUSY, *problem says what is wrong. */
enum err dead_job_publish(struct conn *c, const struct dead_job *job, struct str group,
                          uint64_t generation, struct http_problem *problem);

/* Creates the group's ledger (core/groups/groups_letters.h) unless it exists, and checks that the
 * client may use it.  The results are those of group_request_change(), with HTTP_REF_CALL. */
enum err dead_jobs_open_ledger(struct conn *c, const struct group *g,
                               struct group_refusal *refusal);

#endif
