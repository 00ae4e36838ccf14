/* hook_queue.h - chooses a hook's next messages, and blames failures on a message or the endpoint.
 *
 * An endpoint that answers 500 may be broken, or may only choke on this one message.  In the first
 * case no message may use up its attempts, and in the second case the message must not block the
 * others for ever.  So a failed message is at first only a suspect, and the queue keeps it.  Its
 * failures count as attempts once the endpoint has accepted a later request:
 *
 *     m1 500, m2 200, m1 500    the second failure of m1 counts, and so do its later ones
 *     m1 500, m2 500, m3 500    nothing counts; after HOOK_FAILURES_MAX the endpoint is "failing"
 *
 * While the endpoint is not up, the queue releases one request at a time as a probe, at growing
 * intervals.  A batch that fails is halved until the bad message is alone.
 *
 * InfluxDB stores the good points of a batch, and says how many it has dropped, but not which.
 * Such a batch is halved, too, until a request has only dropped points.  These become dead letters
 * without a further attempt, so N points cost fewer than 2 N requests.
 *
 * Some messages overwrite earlier ones at the endpoint: those with the same *subject*, which is the
 * topic of an alarm's state, or the topic and time of a point.  A message is *held* while the queue
 * has an earlier one with its subject, so that "off" cannot overtake "on".  But the earlier one may
 * be a suspect that nothing else gets past, and must not silence the alarm for ever.  So a hold
 * ends after HOOK_HOLD_MS.
 *
 * With `merge`, a request has all states that wait in one lane (hook_merge.h).  Their summary fails
 * as one message does, and is halved only when it is to blame.  The halves do not wait for the
 * lane.  The all-clear of a flapping alarm stays behind until it is due (hook_flaps.h).
 *
 * A job is one message that the hook has leased, or a correction (hook_audit.h).  A correction goes
 * alone or with its lane, and has no subject.  The queue does no I/O and reads no clock. */
#ifndef SERVER_HOOKS_HOOK_QUEUE_H
#define SERVER_HOOKS_HOOK_QUEUE_H

#include "automation/hooks/hook_flaps.h"
#include "automation/hooks/hook_merge.h"
#include "server/dispatch/own_worker.h"

enum {
    HOOK_FAILURES_MAX = 5,
    /* The queue holds this many leases besides those for two rounds of requests, so that it can
     * look past messages that fail. */
    HOOK_LOOKAHEAD          = 64,
    HOOK_PROBE_MS_MAX       = 30000,
    HOOK_MISSING_MS_MAX     = 900000,
    HOOK_HOLD_MS            = 600000,
    HOOK_RETRY_AFTER_MS_MAX = 3600000,
};

/* Any state can follow any other, except that only hook_queue_configure() ends ENDPOINT_GONE. */
enum endpoint_state {
    ENDPOINT_UP,
    ENDPOINT_FAILING,     /* the messages may be to blame, so they take turns as probes */
    ENDPOINT_MISSING,     /* likewise, but the URL may be gone for good, so probes are rarer */
    ENDPOINT_UNAVAILABLE, /* no message is to blame, so the oldest one is the probe */
    ENDPOINT_GONE,        /* nothing is sent */
};

enum hook_result {
    HOOK_ACCEPTED,     /* 2xx */
    HOOK_SOME_DROPPED, /* a partial write that may have stored some of the points */
    HOOK_ALL_DROPPED,  /* a partial write that has stored none */
    HOOK_REJECTED,     /* a status that blames the message */
    HOOK_FAILED,       /* a status that may have either cause */
    HOOK_MISSING,      /* 404, for a path that is the same for all messages */
    HOOK_UNANSWERED,   /* the request was sent, and then the connection ended or the time ran out */
    HOOK_UNAVAILABLE,  /* no connection, 429, or Retry-After */
    HOOK_GONE,         /* 410 */
};

enum hook_verdict { VERDICT_DONE, VERDICT_FAILED_ATTEMPT, VERDICT_DEAD, VERDICT_KEEP };

enum hook_level { LEVEL_OFF, LEVEL_ON, LEVEL_NO_DATA };

/* A message as the state of an alarm. */
struct hook_state {
    uint64_t        topic; /* a hash; 0: the message is no such state */
    uint64_t        lamport;
    uint64_t        lane; /* 0 unless the hook merges the state */
    enum hook_level level;
};

struct hook_job {
    struct list      link;
    struct own_lease lease;
    /* A correction has no lease, but a page with its message, and a tag for hook_post.h. */
    struct page *correction;
    uint64_t     tag;
    bool         is_busy; /* it is part of a request */
    uint32_t     batch_max;
    /* The serials of its first and latest request that failed for an unknown cause; 0: none. */
    uint64_t    first_failure, last_failure;
    struct mono retry_at; /* or, before its first request, the end of its wait for a batch */

    struct hook_state state;      /* zero until the first fetch */
    uint64_t          subject;    /* a hash; 0 if it has none, and until the first fetch */
    uint64_t          lane;       /* the one in which it waits; 0: none, or not known yet */
    struct mono       held_until; /* zero unless the job has been held */
    bool              holds_another;
    bool              may_be_deferred; /* hook_cover.h has seen the state, so it may wait */

    /* For hook_cache.h. */
    struct wall   published;  /* 0 until the first fetch */
    struct entry *message;    /* a copy, or NULL */
    struct list   fetch_link; /* in a list while the message is being fetched */
    bool          leads_request, has_ended;
    bool          is_unwanted; /* the hook's expressions leave the message out */
    bool          is_qos_0;
};

struct hook_queue {
    uint32_t    parallel, batch;
    uint64_t    retry_ms, wait_ms;
    struct list jobs;                    /* in the order of their leases */
    uint32_t    count, correction_count; /* the former leaves the corrections out */
    struct mono wake_at;                 /* hook_queue_pick() finds nothing before this time */
    bool        has_waited; /* until the next request, new jobs do not wait for a batch */

    struct hook_flaps  flaps;
    struct hook_merger merger;
    uint32_t merge_room; /* further leases for states that wait; 0: the hook does not merge */

    enum endpoint_state state;
    /* Requests are numbered from 1.  These are the latest one, the latest that was accepted, and
     * the latest that had been sent when the endpoint was last found to be down. */
    uint64_t    serial, accepted_serial, down_serial;
    uint32_t    failures; /* since the last success, without those of messages known to be bad */
    uint64_t    probe_ms;
    struct mono down_at, quiet_until; /* the latter comes from Retry-After */
};

void hook_queue_init(struct hook_queue *q);
/* Sets the options, and assumes that the endpoint is up.  The jobs stay. */
void hook_queue_configure(struct hook_queue *q, uint32_t parallel, uint32_t batch,
                          uint64_t retry_ms, uint64_t wait_ms);

/* Returns how many leases the queue wants to hold. */
uint32_t hook_queue_capacity(const struct hook_queue *q);
/* The new job is due after `wait_ms`, or as soon as a whole batch waits. */
void hook_queue_add(struct hook_queue *q, struct own_lease lease, struct mono now);
/* Adds a job that is due at once, and takes the page over. */
void hook_queue_add_correction(struct hook_queue *q, struct page *page, struct hook_state state,
                               uint64_t tag, struct wall now);
/* Frees the job. */
void hook_queue_remove(struct hook_queue *q, struct hook_job *job);
/* Lets a busy job wait again at its old place. */
void hook_queue_release(struct hook_queue *q, struct hook_job *job);

/* Returns true if a fetched job has to be released, because an earlier one with its subject is
 * open. The `count` jobs that precede it in its own request are no obstacle. */
bool hook_queue_hold(struct hook_queue *q, struct hook_job *job, struct hook_job *const *preceding,
                     uint32_t count, struct mono now);

/* Returns true if a fetched job has to be released, because it is an all-clear that is not due. */
bool hook_queue_defer(struct hook_queue *q, struct hook_job *job, struct mono now);
/* Returns whether that still holds. */
bool hook_queue_is_deferred(const struct hook_queue *q, const struct hook_job *job,
                            struct mono now);

/* Picks up to `most` jobs for one further request, marks them as busy, and returns their number.
 * Returns 0 and sets `wake_at` if no request is due. */
uint32_t hook_queue_pick(struct hook_queue *q, struct mono now, uint32_t open_requests,
                         struct hook_job **jobs, uint32_t most);

struct hook_outcome {
    uint64_t         serial; /* the value of q->serial right after hook_queue_pick() */
    enum hook_result result;
    uint64_t         retry_after_ms;
};
/* Takes note of the outcome of a request.  The caller then releases its jobs after VERDICT_KEEP,
 * and otherwise settles and removes them. */
enum hook_verdict hook_queue_judge(struct hook_queue *q, struct mono now,
                                   struct hook_outcome outcome, struct hook_job *const *jobs,
                                   uint32_t count);

#endif
