#include "sim/whole/clients/agent.h"

#include "base/mem.h"
#include "sim/whole/clients/agent_part.h"

enum {
    PING_MS    = 1800,       /* less than half of the shortest keep-alive */
    SILENCE_MS = 5000,       /* without a packet for so long, an agent gives up on its broker */
    EXPIRY_S   = 2000000000, /* longer than all steps of a clock together */
};

static struct agent *agents;

bool
agent_is_connected(const struct agent *a)
{
    return a->connection && a->connection->accepted_at != NEVER;
}

bool
agent_is_idle(const struct agent *a)
{
    for (const struct agent_filter *f = a->filters; f <= a->filters + LANES; f++)
        if (f->state != (f->is_wanted ? FILTER_PRESENT : FILTER_ABSENT))
            return false;
    return agent_is_connected(a) && a->outgoing_count == 0;
}

bool
agents_are_served(void)
{
    bool are_served = true;
    for (struct agent *a = agents; a; a = a->next) {
        a->client->is_served = agent_is_idle(a);
        are_served &= a->client->is_served || !a->client->stays;
    }
    return are_served;
}

/* ---- the end of a connection ---- */

static void
finish_connection(struct agent *a, enum ending ending)
{
    struct connection *c = a->connection;
    a->channel           = NULL;
    a->connection        = NULL;
    a->answer_count      = 0;
    a->unanswered        = 0;
    a->stalled_until     = 0;
    world_timer_stop(&a->watch);
    world_timer_stop(&a->answer);
    if (a->way != WAY_STICKY)
        a->broker = cast_other_broker(a->broker);
    /* An agent that is turned away waits longer, since each CONNECT costs the broker some work. */
    bool was_refused = c && (c->accepted_at == NEVER ||
                             (ending == ENDING_BY_BROKER && cast_now() < c->accepted_at + 100));
    world_timer_set(&a->dial, was_refused ? 300 + a->retry_ms : cast_between(0, a->retry_ms) + 1);
    if (!c)
        return;
    c->ended_at = cast_now();
    c->ending   = ending;
    if (a->on_ended)
        a->on_ended(a, c);
}

static void
ignore_packet(struct channel *ch, const struct packet *p)
{
    (void)ch;
    (void)p;
}

static void
on_abandoned_closed(struct channel *ch)
{
    ((struct connection *)ch->owner)->closed_at = cast_now();
}

void
agent_leave(struct agent *a, enum ending ending)
{
    static const struct channel_events abandoned = {NULL, ignore_packet, on_abandoned_closed};
    struct channel                    *ch        = a->channel;
    if (!ch)
        return;
    if (ending == ENDING_DISCONNECT)
        channel_send(ch, 0, "DISCONNECT");
    if (ending == ENDING_DISCONNECT || ending == ENDING_LEFT_OPEN) {
        CHECK(a->connection);
        world_trace("%s > %c: the client leaves", ch->name, 'A' + (int)ch->broker);
        line_set_reading(ch->line, true);
        ch->owner  = a->connection;
        ch->events = &abandoned;
    } else {
        channel_end(ch, ending == ENDING_VANISHED ? line_vanish
                        : world_chance(50)        ? line_close
                                                  : line_reset);
    }
    finish_connection(a, ending);
}

void
agent_move(struct agent *a)
{
    if (agent_is_connected(a))
        agent_leave(a, (enum ending)CAST_ONE_OF(ENDING_DISCONNECT, ENDING_DROPPED, ENDING_DROPPED,
                                                ENDING_VANISHED, ENDING_LEFT_OPEN));
}

static void
on_closed(struct channel *ch)
{
    finish_connection(ch->owner, ENDING_BY_BROKER);
}

/* ---- connecting ---- */

static void
on_opened(struct channel *ch)
{
    struct agent      *a = ch->owner;
    struct connection *c = history_add_connection(cast.history, a->client, ch->broker, cast_now());
    struct buf         more;
    a->connection    = c;
    c->keeps_session = a->keeps_session;
    c->is_clean      = a->version == MQTT_5 ? a->is_clean : !a->keeps_session;
    c->keep_alive_ms = a->keep_alive_s * 1000;
    buf_init(&more, 0);
    buf_sayf(&more, " expiry=%u", a->keeps_session ? EXPIRY_S : 0);
    if (a->receive_maximum > 0)
        buf_sayf(&more, " receive_maximum=%u", a->receive_maximum);
    if (a->user)
        buf_sayf(&more, " user=%s password=%s", a->user, a->secret);
    if (a->has_will) {
        c->will = history_add_message(cast.history, MESSAGE_WILL, a->client, LANE_OF_STATES, 1);
        c->will_delay_ms = a->version == MQTT_5 && a->keeps_session ? a->will_delay_s * 1000 : 0;
        buf_sayf(&more, " will_topic=%s will_payload=%s will_qos=1 will_retain will_delay=%u",
                 c->will->topic, c->will->text, a->will_delay_s);
    }
    channel_send(ch, 0, "CONNECT client=%s version=%u clean=%d keep_alive=%u%.*s", ch->name,
                 a->version, c->is_clean, a->keep_alive_s, STR_ARG(buf_str(&more)));
    buf_fini(&more);
    world_timer_set(&a->watch, a->connect_timeout_ms);
}

static void
on_packet(struct channel *ch, const struct packet *p)
{
    struct agent      *a = ch->owner;
    struct connection *c = a->connection;
    if (agent_is_connected(a) == (p->type == MQTT_CONNACK)) {
        agent_complain(a, p, "exactly the first packet has to be CONNACK");
    } else if (p->type == MQTT_DISCONNECT || (p->type == MQTT_CONNACK && p->reason != 0)) {
        c->reason = p->reason;
        channel_end(ch, line_close);
        finish_connection(a, ENDING_BY_BROKER);
    } else if (p->type == MQTT_CONNACK) {
        if (p->has_session && c->is_clean)
            agent_complain(a, p, "a clean start has no session");
        world_timer_set(&a->watch, PING_MS);
        agent_resume(a, history_accept(c, p->has_session, cast_now()));
        if (a->on_accepted)
            a->on_accepted(a);
    } else {
        c->heard_at = cast_now();
        agent_handle(a, p);
    }
}

static void
dial(void *agent)
{
    static const struct channel_events events = {on_opened, on_packet, on_closed};
    struct agent                      *a      = agent;
    if (!a->client->stays)
        return;
    /* MQTT 3.1 has no Session Present, without which the checker cannot follow a session. */
    if (a->version == MQTT_3_1 && a->keeps_session)
        a->version = MQTT_3_1_1;
    a->channel = channel_open(a->client->name, a->client->site, a->broker, a->version, &events, a);
    world_timer_set(&a->watch, a->connect_timeout_ms);
}

static void
watch_connection(void *agent)
{
    struct agent *a = agent;
    if (!agent_is_connected(a) || (cast_now() > a->connection->heard_at + SILENCE_MS &&
                                   cast_now() > a->stalled_until + SILENCE_MS)) {
        agent_leave(a, ENDING_TIMEOUT);
        return;
    }
    if (cast_now() >= a->stalled_until && a->connection->resumed_at == NEVER)
        a->connection->resumed_at = cast_now();
    if (cast_now() >= a->stalled_until)
        line_set_reading(a->channel->line, true);
    agent_sync_filters(a);
    channel_send(a->channel, 0, "PINGREQ");
    world_timer_set(&a->watch, PING_MS);
}

/* ---- habits ---- */

static void
roam(void *agent)
{
    struct agent *a = agent;
    if (a->way != WAY_ROAMING || !a->client->stays || !agent_is_connected(a))
        return;
    agent_move(a);
    /* Whole faults come and go while a client is away for seconds. */
    if (world_chance(25))
        world_timer_set(&a->dial, cast_between(2000, 12000));
}

static void
roam_if_busy(void *agent)
{
    if (cast.phase == PHASE_BUSY)
        roam(agent);
}

/* A client that moves just after a fault has begun crosses a cut before the brokers notice it. */
static void
roam_soon(void *agent)
{
    if (world_chance(30))
        cast_later(CAST_ONE_OF(5, 30, 100, 400), roam_if_busy, agent);
}

static void
return_home(void *agent)
{
    struct agent *a = agent;
    if (a->way != WAY_HOMING || !a->client->stays || !agent_is_connected(a) ||
        a->broker == a->home || machine_start_count(a->home) == a->home_starts)
        return;
    a->home_starts = machine_start_count(a->home);
    agent_move(a);
    a->broker = a->home;
    /* The broker listens a moment after its start. */
    world_timer_set(&a->dial, CAST_ONE_OF(2, 10, 30, 100));
}

static void
stall(void *agent)
{
    struct agent *a = agent;
    if (!a->client->is_slow_reader || !agent_is_connected(a))
        return;
    world_trace("%s stops reading", a->client->name);
    a->stalled_at = cast_now();
    if (a->connection->resumed_at != NEVER)
        a->connection->stalled_at = cast_now();
    a->connection->resumed_at = NEVER;
    a->stalled_until          = cast_now() + cast_between(500, 4000);
    line_set_reading(a->channel->line, false);
}

int64_t
agent_unread_ms(const struct agent *a)
{
    /* The client reads again with its first PINGREQ after the stall. */
    bool has_just_resumed = a->stalled_until > 0 && cast_now() <= a->stalled_until + PING_MS;
    return has_just_resumed ? cast_now() - a->stalled_at : 0;
}

struct agent *
agent_new(const char *kind, enum role role)
{
    struct agent *a     = mem_new(sizeof *a);
    bool          moves = plan_has(cast.plan, FAULT_move);
    a->client           = cast_add_client(kind, role);
    a->client->stays    = true;
    a->way              = (enum way)(
        moves ? CAST_ONE_OF(WAY_STICKY, WAY_FAILOVER, WAY_HOMING, WAY_ROAMING, WAY_ROAMING)
                           : CAST_ONE_OF(WAY_STICKY, WAY_FAILOVER));
    a->home               = cast_any_broker();
    a->home_starts        = machine_start_count(a->home);
    a->broker             = a->home;
    a->version            = (uint8_t)CAST_ONE_OF(MQTT_3_1, MQTT_3_1_1, MQTT_5, MQTT_5);
    a->keeps_session      = true;
    a->reuses_ids         = world_chance(30);
    a->keep_alive_s       = CAST_ONE_OF(4, 6, 60);
    a->receive_maximum    = CAST_ONE_OF(0, 0, 1, 4, 20);
    a->retry_ms           = CAST_ONE_OF(5, 50, 300, 1500);
    a->connect_timeout_ms = CAST_ONE_OF(700, 2500, 6000);
    a->ack_delay_ms       = CAST_ONE_OF(0, 0, 20, 300, 1000);
    a->user               = cast.user;
    a->secret             = cast.secret;
    a->dial               = (struct world_timer){.fire = dial, .ctx = a};
    a->watch              = (struct world_timer){.fire = watch_connection, .ctx = a};
    a->answer             = (struct world_timer){.fire = agent_send_answers, .ctx = a};
    a->next               = agents;
    agents                = a;
    world_timer_set(&a->dial, cast_between(1, 50));

    if (a->way == WAY_ROAMING) {
        cast_repeat(500, 9000, roam, a);
        cast_on_stir(roam_soon, a);
    }
    if (a->way == WAY_HOMING)
        cast_repeat(2, 6, return_home, a);
    if (plan_has(cast.plan, FAULT_slow_reader) &&
        (role == ROLE_SUBSCRIBER || role == ROLE_MEMBER) && world_chance(40)) {
        a->client->is_slow_reader = true;
        cast_repeat(6000, 15000, stall, a);
    }
    return a;
}
