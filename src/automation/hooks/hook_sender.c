#include "automation/hooks/hook_sender.h"

#include "base/hash.h"
#include "base/mem.h"
#include "core/topics/alarm_topic.h"
#include "core/types/types_expiry.h"
#include "core/types/types_text.h"
#include "front/past.h"
#include "io/clock.h"
#include "io/http_client.h"
#include "automation/alarms/rows.h"
#include "automation/hooks/hook_audit.h"
#include "automation/hooks/hook_cache.h"
#include "automation/hooks/hook_lines.h"
#include "automation/hooks/hook_points.h"
#include "automation/hooks/hook_post.h"
#include "server/server_private.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    BATCH_BYTES_MAX = 512 << 10, /* of a batch's messages; a larger message is sent alone */
    WARNING_MS      = 60000,     /* the least time between two warnings of one kind */
    /* Each settlement costs a commit, and an exchange with the coordinator.  So while further
     * requests are open, accepted messages are settled together. */
    UNSETTLED_MAX = HOOK_LOOKAHEAD / 2,
    UNSETTLED_MS  = 50,
    /* Messages with QoS 0, and those that `when` leaves out, wait longer and in any case. Otherwise
     * each reading of a sensor would cost a sync. */
    UNSETTLED_READING_MS = 1000,
};

struct request {
    struct list         link;
    struct hook_sender *sender;
    uint64_t            serial;
    uint64_t            lane; /* 0 unless the queue has picked the states of a lane */
    uint32_t            count;
    struct hook_job    *job[];
};

struct hook_sender {
    struct server             *server;
    const struct hook_options *options;
    struct own_worker          worker;
    struct hook_queue          queue;
    struct hook_cache          cache;
    struct hook_audit         *audit;
    const char                *group; /* its name */
    struct http_client        *client;
    struct loop_timer          timer;
    struct wall                configured_at;
    struct list                fetching, sent; /* of requests */
    uint32_t                   request_count;
    bool                       has_doubtful_leases; /* from a stall until the queue is empty */

    struct own_lease unsettled[UNSETTLED_MAX]; /* of accepted messages */
    uint32_t         unsettled_count;
    struct mono      settle_at;
    bool             may_settle_late; /* all of `unsettled` are readings in that sense */

    uint64_t accepted, dead;
    bool     blames_message;         /* the last verdict, apart from VERDICT_KEEP, was a failure */
    struct failure_tally failures;   /* of requests and expressions */
    bool                 has_warned; /* of a failure, and no request has succeeded since */
    int                  warned_status;
    struct mono failure_warning_at, dead_warning_at, answer_warning_at; /* the next allowed ones */
};

#define REQUEST_OF(node) LIST_OF(node, struct request, link)

/* ---- telling the operator ---- */

static bool
may_warn(const struct hook_sender *h, struct mono *allowed_at)
{
    if (!mono_reached(server_now(h->server), *allowed_at))
        return false;
    *allowed_at = mono_after(server_now(h->server), WARNING_MS);
    return true;
}

/* An outage gets one line, however long it lasts, unless the status changes. */
static void
note_failure(struct hook_sender *h, const struct request *r,
             const struct http_client_answer *answer, enum hook_result result)
{
    const char *name = h->options->section->name, *target = h->options->target;
    char        id[MARK_TEXT_BYTES];
    hook_post_note_failure(&h->failures, answer);

    mark_text(r->job[0]->correction ? r->job[0]->message->mark : r->job[0]->lease.mark, id);
    bool is_known = h->has_warned && h->warned_status == answer->status;
    if (result == HOOK_GONE && h->queue.state != ENDPOINT_GONE)
        tracef(TRACE_WARN,
               "hook %s: paused, because %s answered 410 Gone. Messages wait in the log; correct "
               "the url or the endpoint, and send SIGHUP",
               name, target);
    else if (!is_known && may_warn(h, &h->failure_warning_at))
        tracef(TRACE_WARN, "hook %s: could not post message %s to %s: %s", name, id, target,
               h->failures.last);
    else
        return;
    h->has_warned    = true;
    h->warned_status = answer->status;
}

static void
note_success(struct hook_sender *h, const struct http_client_answer *answer)
{
    const char *name = h->options->section->name, *target = h->options->target;
    if (answer->error && may_warn(h, &h->answer_warning_at))
        tracef(TRACE_WARN, "hook %s: %s accepted a request, but %s. Let it send a short answer",
               name, target, answer->error);
    if (h->has_warned && h->queue.state == ENDPOINT_UP) {
        tracef(TRACE_INFO, "hook %s: %s accepts messages again", name, target);
        h->has_warned = false;
    }
}

void
hook_report_waiting_message(struct connector_report *report, struct wall published)
{
    int64_t age_ms = wall_now().ms - published.ms;
    if (published.ms != 0 && age_ms > (int64_t)report->oldest_ms)
        report->oldest_ms = (uint64_t)age_ms;
}

static bool
is_paused(const struct hook_sender *h)
{
    return h->queue.state == ENDPOINT_GONE ||
           !mono_reached(server_now(h->server), h->queue.quiet_until);
}

void
hook_sender_report(const struct hook_sender *h, struct connector_report *report)
{
    if (is_paused(h))
        report->state = CONNECTOR_PAUSED;
    else
        report->state = h->queue.state == ENDPOINT_UP &&
                                (h->queue.correction_count == 0 || h->queue.failures == 0)
                            ? CONNECTOR_UP
                            : CONNECTOR_DOWN;
    report->backlog = h->queue.count + hook_audit_backlog(h->audit);
    report->sent    = h->accepted;
    report->dead    = h->dead;
    report->blames_messages =
        h->blames_message && !str_holds(buf_str(&h->options->filters), STR(ALARM_TOPICS));
    report->failures        = h->failures.count;
    report->last_error      = h->failures.last;
    report->last_error_time = h->failures.last_time;
    LIST_EACH(node, &h->queue.jobs)
    {
        const struct hook_job *job = LIST_OF(node, struct hook_job, link);
        if (hook_queue_is_deferred(&h->queue, job, server_now(h->server)))
            continue;
        hook_report_waiting_message(report, job->published);
        break;
    }
}

/* ---- the end of a request ---- */

static void
end_correction(struct hook_sender *h, struct hook_job *job, bool is_accepted)
{
    hook_audit_on_corrected(h->audit, job, is_accepted);
    hook_queue_remove(&h->queue, job);
}

static void
settle_job(struct hook_sender *h, struct hook_job *job, struct group_ending how)
{
    const char *name = h->options->section->name;
    if (job->correction) {
        end_correction(h, job, false);
        return;
    }
    if (how.end == GROUP_REJECTED ||
        (how.end == GROUP_FAILED && job->lease.attempt >= h->options->attempts)) {
        h->dead++;
        hook_audit_on_dead(h->audit, job);
        if (may_warn(h, &h->dead_warning_at))
            tracef(TRACE_WARN, "hook %s: a message goes to $dead/%s/, because %s", name, h->group,
                   how.reason);
    }
    own_worker_settle(&h->worker, job->lease, how);
    hook_cache_drop(&h->cache, job);
    hook_queue_remove(&h->queue, job);
}

static void
settle_accepted(struct hook_sender *h)
{
    for (uint32_t i = 0; i < h->unsettled_count; i++)
        own_worker_settle(&h->worker, h->unsettled[i], (struct group_ending){.end = GROUP_DONE});
    h->unsettled_count = 0;
    h->settle_at       = MONO_NEVER;
    h->may_settle_late = true;
}

/* In an ordered hook, the next message of the key is waiting for the settlement. */
static void
finish_job(struct hook_sender *h, struct hook_job *job)
{
    bool is_reading = job->is_qos_0 || job->is_unwanted;
    h->settle_at =
        mono_min(h->settle_at, mono_after(server_now(h->server),
                                          is_reading ? UNSETTLED_READING_MS : UNSETTLED_MS));
    h->may_settle_late &= is_reading;
    h->unsettled[h->unsettled_count++] = job->lease;
    hook_cache_drop(&h->cache, job);
    hook_queue_remove(&h->queue, job);
    if (h->unsettled_count == UNSETTLED_MAX || h->options->ordered_by > 0)
        settle_accepted(h);
}

static void
accept_jobs(struct hook_sender *h, const struct request *r)
{
    for (uint32_t i = 0; i < r->count; i++) {
        if (r->job[i]->correction) {
            end_correction(h, r->job[i], true);
            continue;
        }
        h->accepted++;
        hook_audit_on_accepted(h->audit, r->job[i]);
        hook_flaps_on_accepted(&h->queue.flaps, &r->job[i]->state, server_now(h->server));
        finish_job(h, r->job[i]);
    }
    if (r->count > 1)
        settle_accepted(h);
}

static void
free_request(struct request *r)
{
    list_remove(&r->link);
    r->sender->request_count--;
    mem_free(r);
}

static enum hook_result
classify_answer(const struct hook_options *o, const struct http_client_answer *answer,
                uint32_t message_count)
{
    if (answer->status == 0)
        return answer->was_sent ? HOOK_UNANSWERED : HOOK_UNAVAILABLE;
    if (answer->status / 100 == 2)
        return HOOK_ACCEPTED;
    if (hook_post_is_partial_write(o, answer))
        return hook_post_count_dropped(answer) < message_count ? HOOK_SOME_DROPPED
                                                               : HOOK_ALL_DROPPED;
    if (hook_options_is_rejection(o, answer->status))
        return HOOK_REJECTED;
    if (answer->status == 410)
        return HOOK_GONE;
    if (answer->status == 429 || answer->retry_after_ms > 0)
        return HOOK_UNAVAILABLE;
    return answer->status == 404 && hook_url_has_fixed_path(o->url) ? HOOK_MISSING : HOOK_FAILED;
}

static const char *
find_reason(int status)
{
    static const char *const reasons[] = {
        "the endpoint answered 400", "the endpoint answered 401", "the endpoint answered 403",
        "the endpoint answered 404", "the endpoint answered 409", "the endpoint answered 413",
        "the endpoint answered 415", "the endpoint answered 422", "the endpoint answered 500",
        "the endpoint answered 502", "the endpoint answered 503", "the endpoint answered 504",
    };
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
        if (strtol(strrchr(reasons[i], ' '), NULL, 10) == status)
            return reasons[i];
    return status == 0 ? "the endpoint did not answer" : "the endpoint did not answer with 2xx";
}

/* The last failure has the endpoint's reason for dropping the points. */
static void
give_up_dropped(struct hook_sender *h, const struct request *r, int status)
{
    struct buf reason = {0};
    buf_sayf(&reason, "%s: %s%c", find_reason(status), h->failures.last, '\0');
    for (uint32_t i = 0; i < r->count; i++)
        settle_job(h, r->job[i],
                   (struct group_ending){GROUP_REJECTED, 0, (const char *)buf_str(&reason).p});
    buf_fini(&reason);
}

static void
on_answer(void *ctx, const struct http_client_answer *answer)
{
    struct request     *r       = ctx;
    struct hook_sender *h       = r->sender;
    struct hook_outcome outcome = {r->serial, classify_answer(h->options, answer, r->count),
                                   answer->retry_after_ms};
    if (outcome.result != HOOK_ACCEPTED && !answer->was_withdrawn)
        note_failure(h, r, answer, outcome.result);
    bool is_in_doubt = outcome.result == HOOK_UNANSWERED || outcome.result == HOOK_SOME_DROPPED;
    for (uint32_t i = 0; is_in_doubt && i < r->count; i++)
        hook_audit_on_unanswered(h->audit, r->job[i]);
    const enum hook_verdict verdict =
        answer->was_withdrawn
            ? VERDICT_KEEP
            : hook_queue_judge(&h->queue, server_now(h->server), outcome, r->job, r->count);
    if (verdict != VERDICT_KEEP)
        h->blames_message = verdict != VERDICT_DONE;
    switch (verdict) {
    case VERDICT_DONE:
        note_success(h, answer);
        accept_jobs(h, r);
        break;
    case VERDICT_FAILED_ATTEMPT: /* never a batch */
        settle_job(h, r->job[0],
                   (struct group_ending){GROUP_FAILED, UINT64_MAX, find_reason(answer->status)});
        break;
    case VERDICT_DEAD:
        give_up_dropped(h, r, answer->status);
        break;
    case VERDICT_KEEP:
        for (uint32_t i = 0; i < r->count; i++)
            hook_queue_release(&h->queue, r->job[i]);
        break;
    }
    if (h->queue.state != ENDPOINT_UP)
        hook_cache_drop_all(&h->cache);
    free_request(r);
}

/* ---- fetching and sending ---- */

static void
on_lease(void *ctx, struct own_lease lease)
{
    struct hook_sender *h = ctx;
    hook_queue_add(&h->queue, lease, server_now(h->server));
}

/* `e` has the body that the hook posts.  A line of line protocol ends with its time. */
static uint64_t
find_point_subject(const struct hook_options *o, const struct entry *e)
{
    const uint64_t subject = hook_points_subject(e);
    if (subject != 0 || !o->lines)
        return subject;
    size_t time_at = e->body.n;
    while (time_at > 0 && e->body.p[time_at - 1] != ' ')
        time_at--;
    return (3 * hash64(e->topic) + hash64(str_cut(e->body, time_at, e->body.n))) | 1;
}

/* A summary and the URL's parameters are made from the messages as they were published. */
static bool
caches_originals(const struct hook_options *o)
{
    return o->merges || o->query;
}

static void
on_fetched(void *ctx, struct mark mark, const struct entry *e)
{
    struct hook_sender *h           = ctx;
    struct entry        shaped      = e ? *e : (struct entry){0};
    bool                is_unwanted = e && !hook_options_shape(h->options, &shaped, &h->failures);
    shaped.body.n                   = is_unwanted ? 0 : shaped.body.n;
    struct hook_state state         = e ? hook_state_of(e) : (struct hook_state){0};
    uint64_t          subject       = state.topic == 0 && e && !is_unwanted
                                          ? find_point_subject(h->options, &shaped)
                                          : state.topic;
    if (state.topic != 0 && !is_unwanted && h->options->merges)
        state.lane = hook_merge_lane_of(e);
    if (state.topic != 0 && h->options->merges)
        hook_flaps_on_state(&h->queue.flaps, &state, server_now(h->server));
    if (e && !is_unwanted && caches_originals(h->options))
        shaped = *e;
    hook_cache_on_fetched(&h->cache, mark, e ? &shaped : NULL, is_unwanted, state, subject);
}

static void
on_deletion(void *ctx)
{
    struct hook_sender *h = ctx;
    hook_cache_drop_all(&h->cache);
}

/* Returns NULL if no further request is due. */
static struct request *
begin_request(struct hook_sender *h)
{
    struct hook_job *jobs[HOOK_BATCH_MAX];
    uint32_t         fitting = (uint32_t)(1 + BATCH_BYTES_MAX / h->cache.average_bytes);
    uint32_t count = hook_queue_pick(&h->queue, server_now(h->server), h->request_count, jobs,
                                     fitting < HOOK_BATCH_MAX ? fitting : HOOK_BATCH_MAX);
    if (count == 0)
        return NULL;
    struct request *r = mem_new(sizeof *r + count * sizeof(struct hook_job *));
    r->sender         = h;
    r->serial         = h->queue.serial;
    r->lane           = h->options->merges ? jobs[0]->lane : 0;
    r->count          = count;
    memcpy(r->job, jobs, count * sizeof(struct hook_job *));
    list_push_back(&h->fetching, &r->link);
    h->request_count++;
    hook_cache_fetch(&h->cache, jobs, count);
    return r;
}

/* A hook for $dead/# would otherwise make ever new dead letters of its own ones. */
static bool
is_own_dead_letter(const struct hook_sender *h, struct str topic)
{
    const struct str prefix = STR("$dead/");
    struct str       rest   = str_cut(topic, prefix.n, topic.n);
    return str_starts(topic, prefix) &&
           str_eq(str_cut(rest, 0, str_index(rest, '/')), str_of(h->group));
}

/* The queue has picked the job before its lane was known.  Only a new state goes alone: after a
 * restart or a takeover, the rest of its lane has waited already. */
static bool
must_join_lane(const struct hook_sender *h, const struct request *r, const struct hook_job *job)
{
    return r->lane == 0 && job->lane != 0 &&
           (job->published.ms < h->configured_at.ms ||
            !mono_reached(server_now(h->server), hook_merge_due_time(&h->queue.merger, job->lane)));
}

static bool
is_redundant(const struct hook_sender *h, const struct hook_job *job)
{
    const struct mono opening = hook_merge_due_time(&h->queue.merger, job->lane);
    return job->lane != 0 && hook_flaps_is_redundant(&h->queue.flaps, &job->state,
                                                     mono_since(server_now(h->server), opening));
}

/* Returns true if the job may be sent now.  Otherwise it goes back into the queue, or is finished.
 */
static bool
pass_flap_control(struct hook_sender *h, struct hook_job *job)
{
    if (hook_queue_defer(&h->queue, job, server_now(h->server))) {
        hook_queue_release(&h->queue, job);
        return false;
    }
    if (is_redundant(h, job)) {
        finish_job(h, job);
        return false;
    }
    hook_flaps_on_sending(&h->queue.flaps, &job->state);
    return true;
}

/* Reduces a fetched request to at most `most` messages.  The request ends before the first message
 * that is not in the cache or does not fit, so that no later one overtakes that message. */
static void
trim_request(struct hook_sender *h, struct request *r, uint32_t most)
{
    uint32_t kept  = 0;
    size_t   bytes = 0;
    for (uint32_t i = 0; i < r->count; i++) {
        struct hook_job    *job = r->job[i];
        const struct entry *e   = job->message;
        if (job->has_ended || (job->correction && !hook_audit_confirms(h->audit, job))) {
            hook_queue_remove(&h->queue, job);
        } else if (!e || kept == most ||
                   (kept > 0 && bytes + hook_cache_size_of(e) > BATCH_BYTES_MAX)) {
            most = kept;
            hook_queue_release(&h->queue, job);
        } else if (job->correction) {
            r->job[kept++] = job;
        } else if (entry_is_expired(e, server_wall(h->server)) ||
                   !own_worker_is_open(&h->worker, job->lease)) {
            settle_job(h, job, (struct group_ending){.end = GROUP_GONE});
        } else if (is_own_dead_letter(h, e->topic) || server_is_superseded(h->server, e)) {
            settle_job(h, job, (struct group_ending){.end = GROUP_DONE});
        } else if (job->is_unwanted) {
            finish_job(h, job);
        } else if (must_join_lane(h, r, job) ||
                   hook_queue_hold(&h->queue, job, r->job, kept, server_now(h->server))) {
            hook_queue_release(&h->queue, job);
        } else if (job->lane != 0 && hook_audit_hides(h->audit, e)) {
            hook_audit_on_accepted(h->audit, job);
            finish_job(h, job);
        } else if (pass_flap_control(h, job)) {
            r->job[kept++] = job;
            bytes += hook_cache_size_of(e);
        }
    }
    r->count = kept;
}

static bool
is_request_outdated(void *ctx)
{
    const struct request *r = ctx;
    for (uint32_t i = 0; i < r->count; i++)
        if (r->job[i]->correction
                ? hook_audit_is_outdated(r->sender->audit, r->job[i])
                : r->sender->has_doubtful_leases || hook_may_be_replaced(r->sender->server))
            return true;
    return false;
}

static int
compare_states(const void *x, const void *y)
{
    const struct hook_job *a = *(struct hook_job *const *)x, *b = *(struct hook_job *const *)y;
    return rank_compare(rank_of(a->message), rank_of(b->message));
}

static void
send_request(struct hook_sender *h, struct request *r)
{
    struct hook_post    post;
    const struct entry *messages[HOOK_BATCH_MAX];
    uint64_t            tag = 0;
    CHECK(r->count > 0);
    if (r->lane != 0)
        qsort(r->job, r->count, sizeof(struct hook_job *), compare_states);
    for (uint32_t i = 0; i < r->count; i++) {
        messages[i] = r->job[i]->message;
        tag += r->job[i]->tag;
    }
    if (caches_originals(h->options) || r->job[0]->correction
            ? hook_post_shape_and_make(&post, h->options, messages, r->count, tag)
            : hook_post_make(&post, h->options, messages, r->count, wall_now())) {
        for (uint32_t i = 0; i < r->count; i++)
            hook_cache_drop(&h->cache, r->job[i]);
        list_remove(&r->link);
        list_push_back(&h->sent, &r->link);
        post.is_outdated = is_request_outdated;
        hook_post_send(&post, h->options, h->client, on_answer, r);
    } else if (r->count > 1) { /* only a state that goes alone can be blamed for its topic */
        for (uint32_t i = 0; i < r->count; i++) {
            r->job[i]->batch_max = (r->count + 1) / 2;
            hook_queue_release(&h->queue, r->job[i]);
        }
        free_request(r);
    } else {
        settle_job(
            h, r->job[0],
            (struct group_ending){GROUP_FAILED, 0, "its topic does not fit into the URL's path"});
        free_request(r);
    }
    hook_post_fini(&post);
}

static void
send_if_fetched(struct hook_sender *h, struct request *r, enum hook_duty duty)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (!list_is_empty(&r->job[i]->fetch_link))
            return;
    /* The endpoint may have gone down, or the options may have changed, during the fetch. */
    uint32_t most = r->lane != 0 && h->options->merges ? r->count : h->queue.batch;
    trim_request(h, r, duty == DUTY_SEND && r->serial > h->queue.down_serial ? most : 0);
    if (r->count > 0)
        send_request(h, r);
    else
        free_request(r);
}

void
hook_sender_turn(struct hook_sender *h, enum hook_duty duty)
{
    struct hook_queue *q = &h->queue;
    hook_audit_set_diskless(h->audit, duty == DUTY_NO_DISK);
    duty = duty == DUTY_NO_DISK ? DUTY_GIVE_UP : duty;
    hook_audit_turn(h->audit, q->count > 0 && (q->state != ENDPOINT_UP || q->failures > 0));
    h->has_doubtful_leases =
        hook_may_be_replaced(h->server) || (h->has_doubtful_leases && q->count > 0);
    if (h->has_doubtful_leases) {
        duty = DUTY_GIVE_UP;
        q->has_waited |= q->count > 0; /* or else frequent stalls would put a batch off for ever */
    }
    if (duty == DUTY_GIVE_UP)
        hook_flaps_doubt(&q->flaps, server_now(h->server));
    if (duty == DUTY_GIVE_UP && !list_is_empty(&h->cache.fetching))
        own_worker_cancel_fetches(&h->worker);
    LIST_EACH(node, &h->fetching)
    {
        send_if_fetched(h, REQUEST_OF(node), duty);
    }
    if (duty == DUTY_GIVE_UP)
        LIST_EACH(node, &q->jobs)
        {
            struct hook_job *job = LIST_OF(node, struct hook_job, link);
            if (!job->is_busy && !job->correction)
                settle_job(h, job, (struct group_ending){.end = GROUP_BACK});
        }
    /* A broker that has given its messages back still posts its corrections. */
    for (struct request *r; duty != DUTY_WAIT && (r = begin_request(h));)
        send_if_fetched(h, r, DUTY_SEND);
    if (duty != DUTY_SEND || (h->request_count == 0 && !h->may_settle_late) ||
        mono_reached(server_now(h->server), h->settle_at))
        settle_accepted(h);
    uint32_t capacity = duty == DUTY_SEND ? hook_queue_capacity(q) : 0;
    uint32_t held     = q->count + h->unsettled_count;
    own_worker_ask(&h->worker, capacity > held ? capacity - held : 0);
    loop_timer_set(h->server->loop, &h->timer,
                   duty != DUTY_WAIT ? mono_min(q->wake_at, h->settle_at) : MONO_NEVER);
}

void
hook_sender_on_batch(struct hook_sender *h, const struct batch *batch)
{
    hook_audit_on_batch(h->audit, batch);
}

/* ---- beginning and end ---- */

static void
on_timer(void *loop)
{
    loop_touch(loop);
}

struct hook_sender *
hook_sender_new(struct server *s, const char *group, const struct hook_options *options)
{
    struct hook_sender *h = mem_new(sizeof *h);
    h->server             = s;
    h->group              = group;
    h->client             = http_client_new(s->loop);
    h->timer              = (struct loop_timer){.fire = on_timer, .ctx = s->loop};
    h->worker             = (struct own_worker){.group       = hash64(str_of(group)),
                                                .on_lease    = on_lease,
                                                .on_fetched  = on_fetched,
                                                .on_deletion = on_deletion,
                                                .ctx         = h};
    own_worker_add(s, &h->worker);
    h->audit =
        hook_audit_new((struct hook_audit_owner){&h->worker, &h->options, &h->failures, &h->queue});
    hook_queue_init(&h->queue);
    hook_cache_init(&h->cache, &h->queue, &h->worker);
    list_init(&h->fetching);
    list_init(&h->sent);
    settle_accepted(h);
    hook_sender_configure(h, options);
    return h;
}

/* The operator has perhaps just tried a repair, and should hear at once if the hook still fails. */
void
hook_sender_configure(struct hook_sender *h, const struct hook_options *options)
{
    h->options            = options;
    h->configured_at      = server_wall(h->server);
    h->warned_status      = -1;
    h->failure_warning_at = (struct mono){0};
    if (options->lines)
        options->lines->topics = &h->server->config->topics;
    hook_cache_drop_all(&h->cache);                           /* the topic may have changed */
    hook_flaps_doubt(&h->queue.flaps, server_now(h->server)); /* the endpoint may be another one */
    hook_queue_configure(&h->queue, (uint32_t)options->parallel, hook_options_batch_size(options),
                         options->retry_ms, options->wait_ms);
}

void
hook_sender_set_merge_room(struct hook_sender *h, uint32_t count)
{
    h->queue.merge_room = count;
    h->queue.wake_at    = (struct mono){0};
}

static void
free_requests(struct list *requests)
{
    LIST_EACH(node, requests)
    {
        free_request(REQUEST_OF(node));
    }
}

void
hook_sender_free(struct hook_sender *h)
{
    http_client_free(h->client);
    hook_audit_free(h->audit);
    settle_accepted(h);
    own_worker_remove(&h->worker);
    loop_timer_stop(h->server->loop, &h->timer);
    free_requests(&h->fetching);
    free_requests(&h->sent);
    hook_cache_drop_all(&h->cache);
    LIST_EACH(node, &h->queue.jobs)
    {
        hook_queue_remove(&h->queue, LIST_OF(node, struct hook_job, link));
    }
    hook_merge_fini(&h->queue.merger);
    hook_flaps_fini(&h->queue.flaps);
    mem_free(h);
}
