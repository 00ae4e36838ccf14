/* Short scripted exchanges that try one rule of the protocol each.
 *
 * A script has one step in each string.  "> PACKET" sends a packet, and "< PACKET" waits for one.
 * "! PACKET" does the same, and is a step at which a wrong broker fails.  "! END" expects the end
 * of the connection, perhaps after a refusal.  Each "@" stands for the name of the probe's client.
 * A PUBACK or PUBREC that no step waits for is ignored. */
#include "sim/whole/clients/cast.h"

#include "base/mem.h"
#include "sim/whole/clients/channel.h"

#include <stdio.h>

enum { STEPS_MAX = 12, ANSWER_MS = 3000 };

struct script {
    enum rule   rule;
    uint8_t     version;
    const char *connect; /* further fields of the CONNECT */
    const char *steps[STEPS_MAX];
};

#define ACCEPTED "< CONNACK reason=0"
#define NOTHING_ELSE_COMES "> PUBLISH topic=probe/@/end payload=end", "! PUBLISH payload=end"
#define WRONG_ACK(qos, ack)                                                                        \
    {                                                                                              \
        RULE_wrong_ack_is_refused, MQTT_3_1_1, "",                                                 \
        {                                                                                          \
            ACCEPTED, "> SUBSCRIBE filter=probe/@ qos=2 id=1", "< SUBACK reason=2",                \
                "> PUBLISH topic=probe/@ payload=x id=2 qos=" #qos, "< PUBLISH qos=" #qos,         \
                "> " #ack, "> PINGREQ", "! END"                                                    \
        }                                                                                          \
    }

static const struct script scripts[] = {
    {RULE_subscribe_follows_publish,
     MQTT_3_1_1,
     "",
     {ACCEPTED, "> PUBLISH topic=probe/@/a payload=old retain qos=1 id=1", "< PUBACK",
      "> PUBLISH topic=probe/@/a retain", "> SUBSCRIBE filter=probe/@/# id=2", "< SUBACK reason=0",
      NOTHING_ELSE_COMES}},
    {RULE_subscribe_follows_publish,
     MQTT_5,
     "",
     {ACCEPTED, "> PUBLISH topic=probe/@/a payload=new retain", "> SUBSCRIBE filter=probe/@/# id=1",
      "< SUBACK reason=0", "! PUBLISH payload=new retain=1", NOTHING_ELSE_COMES}},
    {RULE_subscribe_follows_publish,
     MQTT_5,
     "",
     {ACCEPTED, "> PUBLISH topic=probe/@/a payload=new retain",
      "> SUBSCRIBE filter=probe/@/# retain_handling=2 id=1", "< SUBACK reason=0",
      NOTHING_ELSE_COMES}},
    {RULE_subscribe_follows_publish,
     MQTT_5,
     "",
     {ACCEPTED, "> SUBSCRIBE filter=probe/@/end id=1", "< SUBACK reason=0",
      "> PUBLISH topic=probe/@/a payload=own", "> SUBSCRIBE filter=probe/@/a no_local id=2",
      "< SUBACK reason=0", NOTHING_ELSE_COMES}},
    WRONG_ACK(1, PUBREC),
    WRONG_ACK(1, PUBCOMP),
    WRONG_ACK(2, PUBACK),
    WRONG_ACK(2, PUBCOMP),
    /* The run's max-message is 16K, and user properties may have 12 KiB. */
    {RULE_large_will_is_refused, MQTT_3_1_1, "will_topic=probe/@ will_pad=20000", {"! END"}},
    {RULE_large_will_is_refused, MQTT_5, "will_topic=probe/@ will_property_pad=14000", {"! END"}},
    {RULE_mqtt31_is_lax,
     MQTT_3_1,
     "",
     {ACCEPTED, "> SUBSCRIBE filter=probe/@ id=1 dup", "! SUBACK"}},
    {RULE_mqtt31_is_lax,
     MQTT_3_1,
     "",
     {ACCEPTED, "> PUBLISH topic=probe/@ qos=2 id=1", "< PUBREC", "> PUBREL id=1 dup",
      "! PUBCOMP"}},
    {RULE_mqtt31_is_lax, MQTT_3_1, "will_qos=1", {ACCEPTED}},
    {RULE_mqtt31_is_lax, MQTT_3_1, "flags=0xC0", {ACCEPTED}}, /* a login that is not there */
};
enum { SCRIPT_COUNT = sizeof scripts / sizeof *scripts };

struct run {
    const struct script *script;
    const char *const   *step;
    char                 name[24];
    struct channel      *channel;
    struct probe         probe;
    uint16_t             last_id;
    struct world_timer   timeout;
};

/* Returns the text with the client's name for each "@"; it is valid until the next call. */
static const char *
fill_in(const struct run *r, const char *text)
{
    static char filled[256];
    size_t      length = 0;
    for (; *text; text++)
        length +=
            (size_t)snprintf(filled + length, sizeof filled - length, "%.*s",
                             *text == '@' ? (int)sizeof r->name : 1, *text == '@' ? r->name : text);
    filled[length] = '\0';
    return filled;
}

/* `seen` is what came instead of the present step, or NULL if the script has ended. */
static void
finish(struct run *r, const char *seen, bool is_interrupted)
{
    world_timer_stop(&r->timeout);
    channel_end(r->channel, line_close);
    r->probe.ended_at       = cast_now() + 1;
    r->probe.is_interrupted = is_interrupted;
    if (seen)
        snprintf(r->probe.failure, sizeof r->probe.failure,
                 "%s expected %s in script %d, but got %.90s", r->name, *r->step + 2,
                 (int)(r->script - scripts), seen);
    history_add_probe(cast.history, &r->probe);
}

static void
advance(struct run *r)
{
    for (r->step++; *r->step && **r->step == '>'; r->step++)
        channel_send(r->channel, r->last_id, "%s", fill_in(r, *r->step + 2));
    if (!*r->step)
        finish(r, NULL, false);
}

static bool
expects_end(const struct run *r)
{
    return strcmp(*r->step, "! END") == 0;
}

static void
on_packet(struct channel *ch, const struct packet *p)
{
    struct run *r    = ch->owner;
    const char *seen = packet_describe(p);
    if (p->type == MQTT_PUBLISH)
        r->last_id = p->id;
    if (fields_match(str_of(seen), str_of(*r->step + 2)) ||
        (expects_end(r) && (p->type == MQTT_CONNACK || p->type == MQTT_DISCONNECT) &&
         p->reason != 0))
        advance(r);
    else if (p->type != MQTT_PUBACK && p->type != MQTT_PUBREC)
        finish(r, seen, **r->step != '!');
}

static void
on_closed(struct channel *ch)
{
    struct run *r = ch->owner;
    finish(r, expects_end(r) ? NULL : "the end of its connection", **r->step != '!');
}

static void
on_timeout(void *run)
{
    finish(run, "nothing", true);
}

static void
start_probe(const struct script *script)
{
    static const struct channel_events events = {NULL, on_packet, on_closed};
    static uint32_t                    count;
    struct run                        *r = mem_new(sizeof *r);
    r->script                            = script;
    r->step                              = script->steps;
    r->probe =
        (struct probe){.rule = script->rule, .broker = cast_any_broker(), .began_at = cast_now()};
    r->timeout = (struct world_timer){.fire = on_timeout, .ctx = r};
    snprintf(r->name, sizeof r->name, "probe%u", count++);
    r->channel = channel_open(r->name, SITE_OUTSIDE, r->probe.broker, script->version, &events, r);
    channel_send(r->channel, 0, "CONNECT client=%s clean %s", r->name, fill_in(r, script->connect));
    world_timer_set(&r->timeout, ANSWER_MS);
}

static void
start_any_probe(void *unused)
{
    (void)unused;
    start_probe(&scripts[world_random(SCRIPT_COUNT)]);
}

/* Probes do not log in: in a closed cluster, the user `anonymous` may use the topics probe/#. */
void
troupe_probes(void)
{
    for (size_t i = 0; i < SCRIPT_COUNT; i++)
        start_probe(&scripts[i]);
    cast_repeat(200, 3000, start_any_probe, NULL);
}
