/* The part of the kit that acts as MQTT clients. */
#include "sim/whole/scenarios/kit.h"

#include "base/list.h"
#include "base/mem.h"
#include "sim/whole/clients/channel.h"

#include <stdio.h>

/* Declares the variable `name` with the text that a format and its arguments give. */
#define FORMATTED(name, format)                                                                    \
    char    name[1024];                                                                            \
    va_list args;                                                                                  \
    va_start(args, format);                                                                        \
    CHECK(vsnprintf(name, sizeof(name), format, args) < (int)sizeof(name));                        \
    va_end(args)

/* A packet that has arrived, and that the script has not taken yet. */
struct arrival {
    struct list    link;
    enum mqtt_type type;
    uint16_t       id;
    uint8_t        qos, reason;
    const char    *text, *payload;
};

struct actor {
    const char     *name, *connect;
    uint8_t         version;
    struct channel *channel; /* the present or last connection */
    struct list     arrivals;
    uint16_t        last_sent_id, last_received_id;
    bool            is_automatic;
    bool            is_held[UINT16_MAX + 1]; /* by packet id: a QoS 2 message awaits PUBREL */
    const char     *payloads;
};

void
kit_sends(struct actor *a, const char *packet, ...)
{
    FORMATTED(text, packet);
    struct fields f;
    fields_parse(&f, str_of(text));
    enum mqtt_type type   = packet_type_of(f.type);
    bool           is_new = type == MQTT_SUBSCRIBE || type == MQTT_UNSUBSCRIBE ||
                  (type == MQTT_PUBLISH && fields_number(&f, "qos", 0) > 0);
    if (type == MQTT_WILL)
        kit_fail("\"%s\" does not begin with the name of a packet", text);
    if (!a->channel->line)
        kit_fail("%s cannot send %s, since its connection has ended", a->name, text);
    if (is_new)
        a->last_sent_id = (uint16_t)fields_number(&f, "id", a->last_sent_id + 1u);
    bool is_answer = type >= MQTT_PUBACK && type <= MQTT_PUBCOMP;
    if (!channel_send(a->channel,
                      is_new      ? a->last_sent_id
                      : is_answer ? a->last_received_id
                                  : 0,
                      "%s", text))
        kit_fail("\"%s\" has a field that clients/packet.h does not list for this packet", text);
}

/* Keeps the state that a client library keeps, whoever sends the acknowledgements. */
static void
note_arrival(struct actor *a, const struct arrival *p, bool keeps_payload)
{
    if (p->type == MQTT_PUBLISH && keeps_payload && !(p->qos == 2 && a->is_held[p->id]))
        a->payloads = text_of("%s%s%s", a->payloads, *a->payloads ? " " : "", p->payload);
    if ((p->type == MQTT_PUBLISH && p->qos == 2) || p->type == MQTT_PUBREL)
        a->is_held[p->id] = p->type == MQTT_PUBLISH;
}

static void
answer_arrivals(struct actor *a)
{
    LIST_EACH(at, &a->arrivals)
    {
        const struct arrival *p = LIST_OF(at, struct arrival, link);
        if (p->type != MQTT_PUBLISH && p->type != MQTT_PUBREL)
            continue;
        list_remove(at);
        note_arrival(a, p, true);
        const char *answer = p->type == MQTT_PUBREL ? "PUBCOMP" : p->qos == 2 ? "PUBREC" : "PUBACK";
        if (a->channel->line && p->id != 0)
            kit_sends(a, "%s id=%u", answer, p->id);
    }
}

static void
on_packet(struct channel *ch, const struct packet *p)
{
    struct actor   *a       = ch->owner;
    struct arrival *arrival = mem_new(sizeof *arrival);
    *arrival                = (struct arrival){.type   = p->type,
                                               .id     = p->id,
                                               .qos    = p->qos,
                                               .reason = p->reason,
                                               .text   = text_of("%s", packet_describe(p))};
    if (p->type == MQTT_PUBLISH)
        arrival->payload = text_of("%.*s", STR_ARG(packet_text(p)));
    if (p->type == MQTT_CONNACK && p->reason == 0 && !p->has_session)
        memset(a->is_held, 0, sizeof a->is_held);
    list_push_back(&a->arrivals, &arrival->link);
    if (a->is_automatic)
        answer_arrivals(a);
}

static const struct arrival *
first_arrival(const struct actor *a)
{
    return list_is_empty(&a->arrivals) ? NULL : LIST_OF(a->arrivals.next, struct arrival, link);
}

static bool
has_news(void *actor)
{
    const struct actor *a = actor;
    return !a->channel->line || first_arrival(a);
}

static const struct arrival *
take_arrival(struct actor *a, const char *pattern, bool keeps_payload)
{
    world_run_until(has_news, a, PATIENCE_MS);
    const struct arrival *p = first_arrival(a);
    if (!p)
        kit_fail("%s expected %s, but %s", a->name, pattern,
                 a->channel->line ? "nothing came" : "its connection ended");
    if (!fields_match(str_of(p->text), str_of(pattern)))
        kit_fail("%s expected %s, but received %s", a->name, pattern, p->text);
    list_remove(a->arrivals.next);
    note_arrival(a, p, keeps_payload);
    if (p->id != 0)
        a->last_received_id = p->id;
    return p;
}

uint16_t
kit_receives(struct actor *a, const char *packet, ...)
{
    FORMATTED(pattern, packet);
    return take_arrival(a, pattern, false)->id;
}

void
kit_receives_nothing(struct actor *a, uint64_t ms)
{
    if (has_news(a) || world_run_until(has_news, a, ms))
        kit_fail("%s expected nothing, but got %s", a->name,
                 first_arrival(a) ? first_arrival(a)->text : "the end of its connection");
}

void
kit_is_disconnected(struct actor *a)
{
    world_run_until(has_news, a, PATIENCE_MS);
    if (first_arrival(a))
        take_arrival(a, "DISCONNECT", false);
    if (!world_run_until(has_news, a, PATIENCE_MS) || first_arrival(a))
        kit_fail("%s expected the end of its connection, but it is still open", a->name);
}

/* ---- connections ---- */

void
closes(struct actor *a)
{
    channel_end(a->channel, line_close);
}

void
resets(struct actor *a)
{
    channel_end(a->channel, line_reset);
}

void
vanishes(struct actor *a)
{
    channel_end(a->channel, line_vanish);
}

void
kit_reconnects(struct actor *a, uint32_t broker, const char *connack)
{
    static const struct channel_events events = {.packet = on_packet};
    if (a->channel)
        resets(a);
    list_init(&a->arrivals);
    a->channel = channel_open(a->name, SITE_OUTSIDE, broker, a->version, &events, a);
    kit_sends(a, "%s", a->connect);
    if (connack)
        kit_receives(a, "CONNACK reason=0 %s", connack);
}

struct actor *
kit_connects(uint32_t broker, bool waits, const char *fields, ...)
{
    FORMATTED(text, fields);
    struct actor *a = mem_new(sizeof *a);
    struct fields f;
    a->connect = text_of("CONNECT %s", text);
    fields_parse(&f, str_of(a->connect));
    a->name     = text_of("%.*s", STR_ARG(fields_text(&f, "client")));
    a->version  = (uint8_t)fields_number(&f, "version", MQTT_5);
    a->payloads = "";
    kit_reconnects(a, broker, waits ? "" : NULL);
    return a;
}

void
kit_disconnects(struct actor *a)
{
    kit_sends(a, "DISCONNECT");
    kit_is_disconnected(a);
}

/* ---- whole exchanges ---- */

static void
expect_success(struct actor *a, const char *type)
{
    const struct arrival *p = take_arrival(a, text_of("%s id=%u", type, a->last_sent_id), false);
    if (p->reason >= MQTT_UNSPECIFIED)
        kit_fail("%s expected success, but received %s", a->name, p->text);
}

void
kit_subscribes(struct actor *a, const char *fields, ...)
{
    FORMATTED(text, fields);
    kit_sends(a, "SUBSCRIBE %s", text);
    expect_success(a, "SUBACK");
}

void
kit_publishes(struct actor *a, const char *fields, ...)
{
    FORMATTED(text, fields);
    const char   *packet = text_of("PUBLISH %s", text);
    struct fields f;
    fields_parse(&f, str_of(packet));
    uint32_t qos = fields_number(&f, "qos", 0);
    kit_sends(a, "%s", packet);
    if (qos > 0)
        expect_success(a, qos == 1 ? "PUBACK" : "PUBREC");
    if (qos == 2) {
        kit_sends(a, "PUBREL");
        expect_success(a, "PUBCOMP");
    }
}

void
kit_accepts(struct actor *a, const char *fields, ...)
{
    FORMATTED(text, fields);
    const struct arrival *p = take_arrival(a, text_of("PUBLISH %s", text), true);
    if (p->qos > 0)
        kit_sends(a, "%s", p->qos == 1 ? "PUBACK" : "PUBREC");
    if (p->qos == 2) {
        kit_receives(a, "PUBREL id=%u", p->id);
        kit_sends(a, "PUBCOMP");
    }
}

void
acknowledges(struct actor *a, bool is_automatic)
{
    a->is_automatic = is_automatic;
    if (is_automatic)
        answer_arrivals(a);
}

const char *
payloads(const struct actor *a)
{
    return a->payloads;
}

void
forgets_payloads(struct actor *a)
{
    a->payloads = "";
}

bool
is_connected(const struct actor *a)
{
    return a->channel->line != NULL;
}

const char *
next_packet(const struct actor *a)
{
    return first_arrival(a) ? first_arrival(a)->text : "";
}

struct line *
line_of(const struct actor *a)
{
    CHECK(a->channel->line);
    return a->channel->line;
}
