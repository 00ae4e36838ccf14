/* groups_jobs.h - the state of single jobs, which an operator wants to see and to change.
 *
 * Three sources together tell the state of a job:
 *
 *   - Every broker knows from the group's records whether the job is done, how often it has failed,
 *     and when its next attempt is due.  That is its *progress*.
 *   - Only the broker that has leased the job knows its worker, and why an attempt has failed.  It
 *     tells both when it is asked.  The reasons are only in memory, and a restart loses them.
 *   - A job that is done is dead if the log has a letter for it that nobody has retried
 *     (groups_letters.h).  Otherwise it is settled: the records do not tell a finished job from one
 *     that was cancelled or skipped.
 *
 * An operator's *order* is an ordinary entry of a delta: "done" cancels a job, and a delay of 0
 * retries it now.  So an order spreads and merges as a worker's result does. */
#ifndef CORE_GROUPS_GROUPS_JOBS_H
#define CORE_GROUPS_GROUPS_JOBS_H

#include "core/groups/groups.h"

enum {
    GROUP_FAILURES_MAX   = 10000, /* a broker remembers the reasons of this many failed jobs */
    GROUP_ASKED_JOBS_MAX = 250,   /* in one question, so that the answer fits into a frame */
    /* A job that is cancelled far ahead of the dispatcher stays in each snapshot until the
     * dispatcher has passed it.  Beyond this many, further cancellations are refused. */
    GROUP_DONE_AHEAD_MAX = 15000,
};

enum job_state { JOB_WAITING, JOB_LEASED, JOB_RETRYING, JOB_DEAD, JOB_SETTLED, JOB_STATES };

/* ---- progress ---- */

struct job_progress {
    struct mark    mark;
    enum job_state state; /* never JOB_DEAD, and JOB_LEASED only if the lease is known here */
    uint64_t       failures;
    struct mono    not_before; /* of the next attempt */
};

struct job_progress group_job_progress(const struct group *g, struct mark m, struct wall published,
                                       struct mono now);

/* A copy of the progress of all jobs, which another thread may read.  A zeroed struct says that all
 * jobs are waiting. */
struct group_progress {
    struct vector        seen; /* the jobs that it covers are settled, unless they are listed */
    size_t               count;
    struct job_progress *at; /* sorted by stream and seq */
};

/* Initialises *p.  `leases` are the brokers' answers to GROUP_ASK_LEASES. */
void           group_copy_progress(const struct group *g, struct str leases, struct mono now,
                                   struct group_progress *p);
void           group_progress_fini(struct group_progress *p);
enum job_state group_progress_state(const struct group_progress *p, struct mark m);
/* Returns the vector that covers the messages before the group's start. */
const struct vector *group_skipped_at_start(const struct group *g);

/* ---- orders ---- */

/* Returns false if cancelling `count` further jobs could exceed GROUP_DONE_AHEAD_MAX. */
bool group_may_cancel(const struct group *g, uint32_t count);
/* These two queue an order for group_write().  A worker that holds a cancelled job keeps it, and so
 * the next job with the same ordering key still waits for that worker. */
void group_cancel_job(struct group *g, struct mark m);
void group_retry_job_now(struct group *g, struct mark m);

/* ---- questions to all brokers ----
 *
 * The answers of several brokers can be joined into one text. */

#define GROUP_ASK_LEASES "l "   /* Which jobs do your workers hold? */
#define GROUP_ASK_ATTEMPTS "a " /* What do you know about the attempts of the following jobs? */
#define GROUP_ASK_RATES "r "    /* see groups_rates.h */
/* The same as GROUP_ASK_ATTEMPTS, but answer only when the results that you have are stored. */
#define GROUP_ASK_OUTCOMES "o "

/* Appends a job to a question that begins with GROUP_ASK_ATTEMPTS or GROUP_ASK_OUTCOMES. */
void group_ask_about_job(struct buf *question, struct mark m);
/* Returns true if the question is GROUP_ASK_OUTCOMES, and the result of one of its jobs is on its
 * way to this broker's disk.  A worker's last "fail" is answered before its letter is stored. */
bool group_question_awaits_disk(const struct group *g, struct str question);
/* Appends this broker's answer, which is empty for an unknown question.  `broker` is its name. */
void group_answer_question(const struct group *g, struct str question, struct str broker,
                           struct mono now, struct buf *answer);

struct job_attempt {
    struct mark mark;
    bool        has_failed; /* otherwise it is running */
    uint64_t    number;     /* from 1 */
    uint64_t    ago_ms;     /* since its lease began, or since it failed */
    uint64_t    left_ms;    /* of its lease */
    struct str  broker, worker, reason;
};
/* Takes the next attempt off the front of the answers to GROUP_ASK_ATTEMPTS, into which its texts
 * then point.  Returns false at their end. */
bool group_next_attempt(struct str *answers, struct job_attempt *attempt);

/* ---- for the rest of this folder ---- */

struct group_item;

/* Notes why the leased item has failed, and forgets the oldest such note if there are too many. */
void jobs_remember_failure(struct group *g, struct group_item *it, const char *reason);
void jobs_forget_failure(struct groups *gs, struct group_item *it);

#endif
