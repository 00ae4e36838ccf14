/* The workers of a plain and of an ordered group, over HTTP and MQTT.  The troupe "balanced"
 * has HTTP workers behind a load balancer, whose requests each reach any broker. */
#include "sim/whole/clients/agent.h"

#include "base/mem.h"

#include <stdio.h>
#include <string.h>

enum { LEASE_MS = 3000, RETRY_MS = 200, ATTEMPTS = 4, ANSWER_MS = 6000, JOBS_MAX = 4, REPEATS = 3 };

/* Each group is named after the first level of its topics. */
static const char *const group_names[] = {"job", "step"};

struct job {
    struct lease *lease;
    char          id[48], token[24];
};

struct worker {
    struct client *client;
    struct caller  caller;
    bool           is_ordered;
    bool           holds;    /* its jobs go to others when its connection ends */
    bool           is_loyal; /* it asks the same broker again and again while that one is down */
    uint32_t       broker;
    struct job     jobs[JOBS_MAX];
    uint32_t       job_count, job_index; /* no job is left if both are equal */
    /* The present request is about so many jobs from `job_index` on; 0: it is a `take`. */
    uint32_t asked_count;
    bool     is_extending;
    uint32_t repeats_left;
    char     request[360];
};

static bool has_groups, is_balanced;

bool
workers_succeed(const struct message *job)
{
    return job->number % 23 != 0 && (cast.phase != PHASE_BUSY || world_chance(93));
}

static void
send_request(void *worker)
{
    struct worker *w = worker;
    if (is_balanced)
        w->broker = cast_any_broker();
    caller_request(&w->caller, w->broker, w->request, STR(""), ANSWER_MS);
}

static void
take(void *worker)
{
    struct worker *w = worker;
    w->job_count = w->job_index = w->asked_count = 0;
    snprintf(w->request, sizeof w->request, "POST /groups/%s/take?wait=2&limit=%u&hold=%d",
             group_names[w->is_ordered], w->holds ? 1 : CAST_ONE_OF(1, 1, 2, JOBS_MAX), w->holds);
    send_request(w);
}

/* Calls `verb` for the next `count` jobs, which have the same attempt number. */
static void
send_verb(struct worker *w, const char *verb, const char *parameters, uint32_t count)
{
    const struct job *jobs = &w->jobs[w->job_index];

    int length =
        snprintf(w->request, sizeof w->request,
                 "POST /groups/%s/%s?attempt=%u%s%s%s&id=", group_names[w->is_ordered], verb,
                 jobs->lease->attempt, jobs->lease->sends_token ? "&lease_token=" : "",
                 jobs->lease->sends_token ? jobs->token : "", parameters);
    for (uint32_t i = 0; i < count; i++)
        length += snprintf(w->request + length, sizeof w->request - (size_t)length, "%s%s",
                           i > 0 ? "," : "", jobs[i].id);
    w->asked_count  = count;
    w->repeats_left = REPEATS;
    send_request(w);
}

static void
settle(struct worker *w)
{
    struct lease *first = w->jobs[w->job_index].lease;
    uint32_t      count = 1;
    first->released_at  = cast_now();
    if (cast.phase == PHASE_BUSY && world_chance(3)) {
        first->result = JOB_POSTPONED;
        send_verb(w, "later", "&delay=300ms", 1);
        /* The next lease has the same attempt number, so without a token, a repeated call could end
         * that one. */
        w->repeats_left = first->sends_token ? w->repeats_left : 0;
        return;
    }
    first->result = workers_succeed(first->message) ? JOB_DONE : JOB_FAILED;
    for (; first->result == JOB_DONE && w->job_index + count < w->job_count; count++) {
        struct lease *l = w->jobs[w->job_index + count].lease;
        if (l->attempt != first->attempt || !workers_succeed(l->message) || world_chance(30))
            break;
        l->result      = JOB_DONE;
        l->released_at = cast_now();
    }
    send_verb(w, first->result == JOB_DONE ? "done" : "fail", "", count);
}

static void schedule_work(struct worker *w);

static void
work(void *worker)
{
    struct worker *w    = worker;
    struct lease  *l    = w->jobs[w->job_index].lease;
    uint64_t       dice = cast.phase == PHASE_BUSY ? world_random(100) : 100;
    w->is_extending     = dice >= 8 && dice < 12;
    if (w->is_extending) {
        send_verb(w, "extend", "&lease=3s", 1);
    } else if (dice >= (w->holds ? 8 : 2)) {
        settle(w);
    } else {
        world_trace("%s abandons %s", w->client->name, l->message->text);
        if (w->holds) {
            caller_hang_up(&w->caller);
            l->result      = JOB_DROPPED;
            l->released_at = cast_now();
        }
        w->job_index++;
        schedule_work(w);
    }
}

static void
schedule_work(struct worker *w)
{
    if (w->job_index == w->job_count)
        cast_later(0, take, w);
    else if (cast.phase != PHASE_BUSY)
        cast_later(0, work, w);
    else if (world_chance(w->is_extending ? 50 : 3))
        cast_later(cast_between(LEASE_MS - 1000, LEASE_MS + 300), work, w);
    else
        cast_later(cast_between(0, CAST_ONE_OF(20, 300)), work, w);
}

static void
note_jobs(struct worker *w)
{
    const struct caller *c = &w->caller;
    for (uint32_t i = 0; i < JOBS_MAX && caller_member(c, "messages.%u", i).n > 0; i++) {
        struct message *m =
            history_find_message(cast.history, caller_member(c, "messages.%u.body", i));
        struct str id = caller_member(c, "messages.%u.id", i);
        uint64_t   attempt;
        if (!m || !str_to_u64(caller_member(c, "messages.%u.attempt", i), &attempt)) {
            world_violation("stored_was_published", "%s got a job that nobody has published: %s",
                            w->client->name, c->body);
            continue;
        }
        struct job *job = &w->jobs[w->job_count++];
        job->lease =
            history_add_lease(cast.history, m, w->client, w->broker, (uint32_t)attempt, cast_now());
        job->lease->asked_at             = (int64_t)c->sent_ms;
        job->lease->ends_with_connection = w->holds;
        job->lease->arrived_at           = is_balanced ? NEVER : 0;
        /* Every other worker is a program that knows no tokens. */
        job->lease->sends_token = w->client->name[strlen(w->client->name) - 1] % 2 == 0;
        snprintf(job->token, sizeof job->token, "%.*s",
                 STR_ARG(caller_member(c, "messages.%u.lease_token", i)));
        snprintf(job->id, sizeof job->id, "%.*s", STR_ARG(id));
    }
}

static void
on_verb_answer(struct worker *w)
{
    const struct caller *c       = &w->caller;
    struct lease        *l       = w->jobs[w->job_index].lease;
    uint64_t             settled = 0, already_done = 0;
    str_to_u64(caller_member(c, "settled"), &settled);
    str_to_u64(caller_member(c, "already_done"), &already_done);
    if (w->is_extending) {
        /* Without an answer, the broker may still extend the lease at any later time. */
        l->renewed_from = c->status == 200 && settled > 0 ? (int64_t)c->sent_ms : l->renewed_from;
        l->renewed_to = c->status == STATUS_UNKNOWN || l->renewed_to == NEVER ? NEVER : cast_now();
    } else if ((c->status <= STATUS_UNKNOWN || c->status == 503) && w->repeats_left-- > 0) {
        w->broker = w->is_loyal ? w->broker : cast_any_broker();
        cast_later(200, send_request, w);
        return;
    }
    /* The answer about several jobs confirms them only if it counts them all. */
    for (uint32_t i = 0; i < w->asked_count && !w->is_extending; i++) {
        l = w->jobs[w->job_index++].lease;
        if (is_balanced && c->status == 200)
            l->arrived_at = cast_now();
        if (l->result == JOB_DONE && c->status == 200 && settled + already_done == w->asked_count) {
            l->confirmed_at = cast_now();
            l->confirmed_by = c->broker;
        }
    }
    schedule_work(w);
}

static void
on_answer(void *worker)
{
    struct worker       *w = worker;
    const struct caller *c = &w->caller;
    if (w->asked_count > 0) {
        on_verb_answer(w);
        return;
    }
    if (c->status == 200) {
        note_jobs(w);
        schedule_work(w);
        return;
    }
    if (c->status == 204 && !w->is_ordered)
        history_add_idle_wait(cast.history, (struct idle_wait){w->client, w->broker,
                                                               (int64_t)c->sent_ms, cast_now()});
    if (!w->is_loyal && (c->status != 204 || (plan_has(cast.plan, FAULT_move) && world_chance(20))))
        w->broker = cast_any_broker();
    cast_later(c->status == 204                              ? 0
               : c->status == STATUS_NOT_SENT && w->is_loyal ? 3
                                                             : 200,
               take, w);
}

static void
add_worker(bool is_ordered)
{
    if (!is_balanced && world_chance(25)) {
        char          filter[32];
        struct agent *a  = agent_new("worker", ROLE_WORKER);
        a->version       = MQTT_5;
        a->keeps_session = world_chance(50);
        snprintf(filter, sizeof filter, "$share/%s/%s/#", group_names[is_ordered],
                 group_names[is_ordered]);
        agent_want(a, 0, filter, 1);
        return;
    }
    struct worker *w = mem_new(sizeof *w);
    w->client        = cast_add_client("worker", ROLE_WORKER);
    w->is_ordered    = is_ordered;
    w->holds         = !is_balanced && world_chance(30);
    w->is_loyal      = !is_balanced && world_chance(50);
    w->broker        = cast_any_broker();
    cast_init_caller(&w->caller, w->client, on_answer, w);
    take(w);
}

void
troupe_jobs(void)
{
    struct history *h = cast.history;
    h->lease_ms       = LEASE_MS;
    h->retry_ms       = RETRY_MS;
    h->attempts_max   = ATTEMPTS;
    has_groups        = true;
    for (uint32_t is_ordered = 0; is_ordered < 2; is_ordered++) {
        char request[128];
        snprintf(request, sizeof request,
                 "POST /groups/%s?topic=%s/%%23&lease=%ums&retry=%ums&attempts=%u%s",
                 group_names[is_ordered], group_names[is_ordered], LEASE_MS, RETRY_MS, ATTEMPTS,
                 is_ordered ? "&ordered_by=2" : "");
        cast_prepare(request, STR(""));
    }
    /* A client that subscribes before its broker knows the group joins an ordinary share. */
    world_run_for(1000);
    for (uint32_t i = 0; i < 7; i++)
        add_worker(i >= 4);
    posters_add(MESSAGE_JOB, 0, 400);
    for (uint32_t key = 0; key < 2; key++)
        posters_add(MESSAGE_ORDERED_JOB, key, 900);
}

void
troupe_balanced(void)
{
    is_balanced = true;
    troupe_jobs();
}

uint32_t
workers_count_backlog(struct caller *c)
{
    uint64_t sum = 0, backlog;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX && has_groups; broker++)
        for (uint32_t group = 0; group < 2 && machine_is_member(broker); group++) {
            char request[32];
            snprintf(request, sizeof request, "GET /groups/%s", group_names[group]);
            caller_request(c, broker, request, STR(""), ANSWER_MS);
            caller_await(c);
            sum += str_to_u64(caller_member(c, "backlog"), &backlog) ? backlog : 1;
        }
    return (uint32_t)sum;
}
