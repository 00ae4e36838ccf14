/* The clients that meet a broker just after its start: gates with clean sessions, a hook, doors
 * with retained states under `keep = 1`, and secrets that an administrator deletes. */
#include "sim/whole/clients/agent.h"

#include "base/mem.h"
#include "sim/whole/web.h"

#include <stdio.h>

enum { ANSWER_MS = 6000, KEPT = 8, REQUEST_BYTES = 128 };

enum step { STEP_PUBLISH, STEP_LOOK, STEP_DELETE };

/* An HTTP client of doors or secrets. */
struct keeper {
    struct client    *client;
    struct caller     caller;
    enum message_kind kind;
    enum step         step; /* of the present request, which is about `message` */
    struct message   *message;
    struct message   *kept[KEPT]; /* acknowledged messages, to be replaced or looked for */
    uint32_t          topic_count;
    /* The numbers of starts: of each broker at its last answer, and of the one that showed
     * `message`. */
    uint32_t starts[WORLD_BROKERS_MAX], seen_in;
};

/* ---- the hook ---- */

static struct web_answer
serve_hook(const struct web_request *request)
{
    struct message *m = history_find_message(cast.history, request->body);
    if (cast.phase == PHASE_BUSY && world_chance(2))
        return (struct web_answer){.status = WEB_REFUSED};
    if (m && !m->is_posted) {
        m->is_posted = true;
        cast.posted_count++;
    }
    return (struct web_answer){.status = 200, .delay_ms = cast_between(1, 40)};
}

void
flows_configure(struct buf *sections)
{
    cast.history->has_hook = true;
    web_set_handler(serve_hook);
    buf_sayf(sections, "[topic \"door/#\"]\nkeep = 1\n"
                       "[hook \"all\"]\ntopic = data/#\nurl = http://web/\n"
                       "retry = 100ms\n");
}

/* ---- doors and secrets ---- */

static void
send_request(struct keeper *k, enum step step, struct message *m, uint32_t broker)
{
    static const char *const paths[] = {[STEP_PUBLISH] = "POST /topics",
                                        [STEP_LOOK]    = "GET /latest",
                                        [STEP_DELETE]  = "DELETE /topics"};
    char                     request[REQUEST_BYTES];
    snprintf(request, sizeof request, "%s/%s%s", paths[step], m->topic,
             step == STEP_PUBLISH ? "\nHearsay-Retain: 1" : "");
    k->step    = step;
    k->message = m;
    caller_request(&k->caller, broker, request, step == STEP_PUBLISH ? str_of(m->text) : STR(""),
                   ANSWER_MS);
}

/* A door gets two states at most, so that the end of the run shows the outcome of each pair. */
static void
visit(struct keeper *k, uint32_t broker, uint32_t percent_new)
{
    struct message **kept = &k->kept[world_random(KEPT)], *earlier = *kept;
    if (k->caller.is_waiting || cast.phase != PHASE_BUSY)
        return;
    if (world_chance(percent_new))
        earlier = NULL;
    if (earlier && k->kind == MESSAGE_SECRET) {
        send_request(k, STEP_LOOK, earlier, broker);
        return;
    }
    uint32_t        lane = earlier ? earlier->lane : ++k->topic_count;
    struct message *m    = history_add_message(cast.history, k->kind, k->client, lane, 1);
    m->predecessor       = earlier;
    if (earlier)
        *kept = NULL;
    send_request(k, STEP_PUBLISH, m, broker);
}

static void
visit_any_broker(void *keeper)
{
    struct keeper *k = keeper;
    visit(k, cast_any_broker(), k->kind == MESSAGE_DOOR ? 70 : 25);
}

/* Goes to a broker that has just started, until it answers. */
static void
visit_new_process(void *keeper)
{
    struct keeper *k = keeper;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (k->starts[broker] != machine_start_count(broker) &&
            machine_state(broker) == MACHINE_RUNNING && machine_is_member(broker))
            visit(k, broker, 0);
}

static void
on_published(struct keeper *k)
{
    const struct caller *c = &k->caller;
    struct message      *m = k->message;
    struct attempt      *a = history_add_attempt(cast.history, m, c->broker, (int64_t)c->sent_ms);
    a->answered_at         = cast_now();
    a->answer              = c->status == 201 ? ANSWER_STORED : ANSWER_NONE;
    if (c->status == STATUS_NOT_SENT && m->predecessor)
        k->kept[world_random(KEPT)] = m->predecessor;
    if (c->status == 201 && !m->predecessor)
        k->kept[world_random(KEPT)] = m;
}

static void
on_answer(void *keeper)
{
    struct keeper       *k = keeper;
    const struct caller *c = &k->caller;
    if (c->status != STATUS_NOT_SENT)
        k->starts[c->broker] = machine_start_count(c->broker);
    switch (k->step) {
    case STEP_PUBLISH:
        on_published(k);
        break;
    case STEP_LOOK:
        if (c->status != 200)
            break;
        history_add_sighting(cast.history,
                             (struct sighting){k->message, c->broker, (int64_t)c->sent_ms});
        k->seen_in = machine_start_count(c->broker);
        if (cast.phase == PHASE_BUSY && world_chance(50))
            send_request(k, STEP_DELETE, k->message, c->broker);
        break;
    case STEP_DELETE:
        /* A broker that has started in between may have lost the message with its disk. */
        if (c->status == 200 && k->seen_in == machine_start_count(c->broker))
            history_add_removal(cast.history, (struct removal){k->message, c->broker,
                                                               (int64_t)c->sent_ms, cast_now()});
        break;
    }
}

static void
add_keeper(const char *name, enum message_kind kind)
{
    struct keeper *k = mem_new(sizeof *k);
    k->client        = cast_add_client(name, ROLE_POSTER);
    k->kind          = kind;
    cast_init_caller(&k->caller, k->client, on_answer, k);
    cast_repeat(100, 1500, visit_any_broker, k);
    cast_repeat(5, 25, visit_new_process, k);
}

/* ---- gates and their commands ---- */

static void
report_reading(void *agent)
{
    if (cast.phase == PHASE_BUSY)
        agent_publish(agent, MESSAGE_DATA, 1, world_chance(3));
}

/* The first message after a reconnect is acknowledged, so that the hook owes it. */
static void
report_return(struct agent *a)
{
    if (cast.phase == PHASE_BUSY)
        agent_publish(a, MESSAGE_DATA, 0, 1);
}

static struct agent *
add_eager_device(const char *kind, enum role role)
{
    struct agent *a  = agent_new(kind, role);
    a->keeps_session = false;
    a->is_clean      = true;
    a->retry_ms      = CAST_ONE_OF(5, 50);
    if (a->way != WAY_HOMING)
        a->way = WAY_STICKY;
    return a;
}

void
troupe_flows(void)
{
    for (uint32_t i = 0; i < 2; i++) {
        struct agent *sensor = add_eager_device("meter", ROLE_SUBSCRIBER);
        sensor->on_accepted  = report_return;
        cast_repeat(20, 400, report_reading, sensor);
        cast_on_stir(report_reading, sensor);
        agent_want(add_eager_device("gate", ROLE_GATE), 0, "data/0/#", (uint8_t)i);
    }
    posters_add(MESSAGE_DATA, 0, 1000);
    add_keeper("porter", MESSAGE_DOOR);
    add_keeper("clerk", MESSAGE_SECRET);
}
