/* The exchanges of an agent on a connection that was accepted: filters, publishes, deliveries. */
#include "sim/whole/clients/agent_part.h"

#include <stdio.h>

enum { DATA_IN_FLIGHT_MAX = 24 };

static void
report_packet(struct agent *a, enum rule rule, const struct packet *p, const char *why)
{
    struct probe probe = {
        .rule = rule, .broker = a->channel->broker, .began_at = cast_now(), .ended_at = cast_now()};
    snprintf(probe.failure, sizeof probe.failure, "%s got %.100s, but %s", a->client->name,
             packet_describe(p), why);
    history_add_probe(cast.history, &probe);
}

void
agent_complain(struct agent *a, const struct packet *p, const char *why)
{
    report_packet(a, RULE_packets_are_valid, p, why);
}

static bool
is_id_in_use(const struct agent *a, uint16_t id)
{
    for (uint32_t i = 0; i < a->outgoing_count; i++)
        if (a->outgoing[i].id == id)
            return true;
    for (const struct agent_filter *f = a->filters; f <= a->filters + LANES; f++)
        if (f->pending_id == id)
            return true;
    return id == 0;
}

static uint16_t
take_id(struct agent *a)
{
    if (a->reuses_ids)
        a->last_id = 0;
    do
        a->last_id++;
    while (is_id_in_use(a, a->last_id));
    return a->last_id;
}

/* ---- filters ---- */

void
agent_sync_filters(struct agent *a)
{
    for (struct agent_filter *f = a->filters; f <= a->filters + LANES; f++) {
        if (!agent_is_connected(a) || f->pending_id != 0 ||
            f->state == (f->is_wanted ? FILTER_PRESENT : FILTER_ABSENT))
            continue;
        f->pending_id = take_id(a);
        f->state      = FILTER_IN_DOUBT;
        if (f->is_wanted) {
            channel_send(a->channel, f->pending_id, "SUBSCRIBE filter=%s qos=%u", f->text, f->qos);
            continue;
        }
        channel_send(a->channel, f->pending_id, "UNSUBSCRIBE filter=%s", f->text);
        if (f->interest)
            f->interest->ended_at = cast_now();
        f->interest = NULL;
    }
}

void
agent_want(struct agent *a, uint32_t lane, const char *filter, uint8_t qos)
{
    struct agent_filter *f = &a->filters[lane];
    snprintf(f->text, sizeof f->text, "%s", filter);
    f->qos       = qos;
    f->is_wanted = true;
    agent_sync_filters(a);
}

void
agent_unwant(struct agent *a, uint32_t lane)
{
    a->filters[lane].is_wanted = false;
    agent_sync_filters(a);
}

static void
on_filter_answer(struct agent *a, const struct packet *p)
{
    for (uint32_t lane = 0; lane <= LANES; lane++) {
        struct agent_filter *f = &a->filters[lane];
        if (f->pending_id != p->id)
            continue;
        f->pending_id = 0;
        /* After a refusal, the agent asks again with its next PINGREQ. */
        if (p->reason >= MQTT_UNSPECIFIED)
            return;
        f->state = p->type == MQTT_SUBACK ? FILTER_PRESENT : FILTER_ABSENT;
        if (p->type == MQTT_SUBACK)
            f->interest =
                history_add_interest(cast.history, a->connection, lane, f->qos, cast_now());
        return;
    }
    agent_complain(a, p, "it has no such request");
}

/* ---- publishing ---- */

static struct attempt *
send_publish(struct agent *a, struct message *m, uint16_t id)
{
    bool            is_dup  = m->attempts != NULL;
    struct attempt *attempt = history_add_attempt(cast.history, m, a->broker, cast_now());
    attempt->connection     = a->connection;
    attempt->disks          = cast.mqtt_disks;
    /* A few long messages fill buffers and split packets. */
    uint32_t pad = m->kind == MESSAGE_DATA && m->number % 37 == 0 ? 6000 : 0;
    channel_send(a->channel, id, "PUBLISH topic=%s payload=%s qos=%u dup=%d retain=%d pad=%u",
                 m->topic, m->text, m->qos, is_dup, m->kind != MESSAGE_DATA, pad);
    return attempt;
}

struct message *
agent_publish(struct agent *a, enum message_kind kind, uint32_t lane, uint8_t qos)
{
    if (!agent_is_connected(a) ||
        a->outgoing_count >= (kind == MESSAGE_DATA ? DATA_IN_FLIGHT_MAX : AGENT_OUTGOING_MAX))
        return NULL;
    struct message *m       = history_add_message(cast.history, kind, a->client, lane, qos);
    uint16_t        id      = qos > 0 ? take_id(a) : 0;
    struct attempt *attempt = send_publish(a, m, id);
    if (qos > 0)
        a->outgoing[a->outgoing_count++] = (struct outgoing){m, attempt, id, false};
    return m;
}

static void
on_publish_answer(struct agent *a, const struct packet *p)
{
    struct outgoing *o = a->outgoing, *end = o + a->outgoing_count;
    bool             is_oldest = true;
    for (; o < end && o->id != p->id; o++)
        is_oldest &= o->is_released;
    if (o == end || p->type != (o->is_released         ? MQTT_PUBCOMP
                                : o->message->qos == 1 ? MQTT_PUBACK
                                                       : MQTT_PUBREC)) {
        agent_complain(a, p, "it has no publish that waits for this packet");
        return;
    }
    if (!o->is_released) {
        if (!is_oldest)
            agent_complain(a, p, "an earlier publish has no answer yet");
        o->attempt->answered_at = cast_now();
        /* "Unspecified error" says that a commit failed half-way, so the message may be stored. */
        o->attempt->answer = p->reason < MQTT_UNSPECIFIED    ? ANSWER_STORED
                             : p->reason == MQTT_UNSPECIFIED ? ANSWER_NONE
                                                             : ANSWER_REFUSED;
    }
    if (p->type == MQTT_PUBREC && p->reason < MQTT_UNSPECIFIED) {
        o->is_released = true;
        channel_send(a->channel, o->id, "PUBREL");
        return;
    }
    memmove(o, o + 1, (size_t)(end - o - 1) * sizeof *o);
    a->outgoing_count--;
}

void
agent_resume(struct agent *a, bool has_session)
{
    if (!has_session) {
        a->outgoing_count = 0;
        a->held_count     = 0;
    }
    for (struct agent_filter *f = a->filters; f <= a->filters + LANES; f++) {
        f->pending_id = 0;
        if (!has_session) {
            f->state    = FILTER_ABSENT;
            f->interest = NULL;
        }
    }
    for (struct outgoing *o = a->outgoing; o < a->outgoing + a->outgoing_count; o++)
        if (o->is_released)
            channel_send(a->channel, o->id, "PUBREL");
        else
            o->attempt = send_publish(a, o->message, o->id);
    agent_sync_filters(a);
}

/* ---- receiving ---- */

/* Records the result of an MQTT worker's job, and returns the reason code of its PUBACK. */
static uint8_t
finish_job(const struct delivery *d)
{
    struct lease *l = d->message->leases;
    while (l->delivery != d)
        l = l->next;
    l->result = workers_succeed(d->message) ? JOB_DONE : JOB_FAILED;
    return l->result == JOB_DONE ? MQTT_SUCCESS : MQTT_UNSPECIFIED;
}

void
agent_send_answers(void *agent)
{
    struct agent *a = agent;
    for (const struct incoming *in = a->answers; in < a->answers + a->answer_count; in++) {
        if (a->client->role == ROLE_WORKER)
            channel_send(a->channel, in->id, "PUBACK reason=%u", finish_job(in->delivery));
        else
            channel_send(a->channel, in->id, "%s",
                         in->answer == MQTT_PUBACK   ? "PUBACK"
                         : in->answer == MQTT_PUBREC ? "PUBREC"
                                                     : "PUBCOMP");
        if (in->answer == MQTT_PUBREC)
            continue;
        a->unanswered -= a->unanswered > 0;
        if (in->delivery) {
            in->delivery->finished_at = cast_now();
            in->delivery->finished_on = a->connection;
        }
    }
    a->answer_count = 0;
}

static void
queue_answer(struct agent *a, enum mqtt_type answer, uint16_t id, struct delivery *d)
{
    CHECK(a->answer_count < AGENT_INCOMING_MAX);
    a->answers[a->answer_count++] = (struct incoming){answer, id, d};
    /* Slow agents become quick in the end, so that they catch up. */
    if (a->answer_count == 1)
        world_timer_set(&a->answer, cast.phase == PHASE_BUSY && world_chance(50)
                                        ? cast_between(0, a->ack_delay_ms)
                                        : 0);
}

static struct incoming *
find_held(struct agent *a, uint16_t id)
{
    for (uint32_t i = 0; i < a->held_count; i++)
        if (a->held[i].id == id)
            return &a->held[i];
    return NULL;
}

static void
begin_job(struct agent *a, struct delivery *d, const struct packet *p)
{
    struct str           properties = p->properties;
    struct mqtt_property property;
    uint64_t             attempt = 0;
    while (mqtt_property_next(&properties, &property))
        if (property.id == MQTT_USER_PROPERTY && str_eq(property.name, STR("attempt")))
            str_to_u64(property.text, &attempt);
    struct lease *l =
        history_add_lease(cast.history, d->message, a->client, a->broker, (uint32_t)attempt, d->at);
    l->delivery             = d;
    l->ends_with_connection = true;
}

static void
on_publish(struct agent *a, const struct packet *p)
{
    struct message            *m = p->payload.n > 0 ? history_find_message(cast.history, p->payload)
                                                    : history_find_blank(cast.history, p->topic);
    const struct incoming     *held = p->qos == 2 ? find_held(a, p->id) : NULL;
    const struct agent_filter *f =
        !m ? NULL : &a->filters[a->client->role == ROLE_WORKER ? 0 : m->lane];
    if (!m || !str_eq(p->topic, str_of(m->topic)) || f->text[0] == '\0') {
        agent_complain(a, p, "nobody has published that, or the client has never asked for it");
        return;
    }
    if (m->kind != MESSAGE_BLANK && p->qos != (f->qos < m->qos ? f->qos : m->qos))
        agent_complain(a, p, "the subscription and the message give another QoS");
    if (p->qos > 0 && ++a->unanswered > a->receive_maximum && a->receive_maximum > 0 &&
        a->version == MQTT_5)
        report_packet(a, RULE_receive_maximum_is_kept, p, "that exceeds its Receive Maximum");

    struct delivery *d = NULL;
    if (!held || held->delivery->message != m) {
        d               = history_add_delivery(cast.history, m, a->connection, p->qos, cast_now());
        d->is_swallowed = held != NULL;
        d->has_dup_flag = p->is_dup;
        d->unread_ms    = agent_unread_ms(a);
    }
    if (p->qos == 0) {
        d->finished_at = d->at;
        d->finished_on = a->connection;
        return;
    }
    if (p->qos == 2 && !held) {
        CHECK(a->held_count < AGENT_INCOMING_MAX);
        a->held[a->held_count++] = (struct incoming){.id = p->id, .delivery = d};
    }
    if (a->client->role == ROLE_WORKER && d)
        begin_job(a, d, p);
    queue_answer(a, p->qos == 1 ? MQTT_PUBACK : MQTT_PUBREC, p->id, d);
}

static void
on_release(struct agent *a, uint16_t id)
{
    struct incoming *held = find_held(a, id);
    queue_answer(a, MQTT_PUBCOMP, id, held ? held->delivery : NULL);
    if (held)
        *held = a->held[--a->held_count];
}

void
agent_handle(struct agent *a, const struct packet *p)
{
    if (p->type == MQTT_PUBLISH)
        on_publish(a, p);
    else if (p->type == MQTT_PUBREL)
        on_release(a, p->id);
    else if (p->type == MQTT_SUBACK || p->type == MQTT_UNSUBACK)
        on_filter_answer(a, p);
    else if (p->type != MQTT_PINGRESP)
        on_publish_answer(a, p);
}
