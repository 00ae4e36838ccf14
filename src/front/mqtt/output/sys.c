#include "front/mqtt/output/sys.h"

#include "base/big_endian.h"
#include "base/varint.h"
#include "core/topics/filter.h"
#include "front/mqtt/output/send.h"

#include <math.h>
#include <stdio.h>

enum { TICK_MS = 10000, TICKS_A_MINUTE = 6, MS_PER_S = 1000 };

#define ROOT "$SYS/broker/"

/* ---- topics ---- */

/* The topics are numbered: the version, the uptime, the counters, and then the load averages. */
enum { SYS_VERSION, SYS_UPTIME, SYS_COUNTER_FIRST, SYS_VALUE_COUNT = SYS_COUNTER_FIRST + 20 };

struct counter {
    const char *name;
    uint64_t    value;
};

static const char *const load_name[SYS_LOADS] = {
    "messages/received", "messages/sent", "publish/received", "publish/sent",
    "bytes/received",    "bytes/sent",    "connections",      "sockets",
};
static const int minutes[SYS_SPANS] = {1, 5, 15};

static_assert(SYS_VALUE_COUNT + SYS_LOADS * SYS_SPANS <= SYS_TOPICS_MAX, "mqtt_sys.said has room");

static struct counter
read_counter(struct mqtt_server *mqtt, uint32_t index)
{
    const struct mqtt_traffic *t      = &mqtt->sys->traffic;
    const struct mqtt_counts   n      = mqtt_server_counts(mqtt);
    const struct server_totals stored = server_totals(mqtt->server);
    const struct counter       all[SYS_VALUE_COUNT - SYS_COUNTER_FIRST] = {
              {"clients/connected", n.clients},
              {"clients/disconnected", n.sessions - n.clients},
              {"clients/total", n.sessions},
              {"clients/maximum", t->clients_maximum},
              {"clients/expired", t->sessions_expired},
              {"messages/received", t->messages_received},
              {"messages/sent", t->messages_sent},
              {"messages/stored", stored.messages},
              {"publish/messages/received", t->publishes_received},
              {"publish/messages/sent", t->publishes_sent},
              {"publish/messages/dropped", n.refused_messages + n.too_long + n.expired},
              {"publish/bytes/received", t->publish_bytes_received},
              {"publish/bytes/sent", t->publish_bytes_sent},
              {"bytes/received", t->bytes_received},
              {"bytes/sent", t->bytes_sent},
              {"subscriptions/count", n.filters},
              {"shared_subscriptions/count", mqtt->share_member_count},
              {"store/messages/count", stored.messages},
              {"store/messages/bytes", stored.bytes},
              {"retained messages/count", stored.retained},
    };
    return all[index - SYS_COUNTER_FIRST];
}

/* Writes the name and the current value of the topic with index `i`.  Returns false if `i` is past
 * the last topic. */
static bool
write_topic(struct mqtt_server *mqtt, uint32_t i, char topic[SYS_VALUE_BYTES],
            char value[SYS_VALUE_BYTES])
{
    const struct server_facts *f    = server_facts(mqtt->server);
    uint32_t                   load = i < SYS_VALUE_COUNT ? 0 : i - SYS_VALUE_COUNT;
    if (load >= SYS_LOADS * SYS_SPANS)
        return false;
    if (i >= SYS_VALUE_COUNT) {
        snprintf(topic, SYS_VALUE_BYTES, ROOT "load/%s/%dmin", load_name[load / SYS_SPANS],
                 minutes[load % SYS_SPANS]);
        snprintf(value, SYS_VALUE_BYTES, "%.2f",
                 mqtt->sys->load[load / SYS_SPANS][load % SYS_SPANS]);
        return true;
    }
    const struct counter counter =
        i >= SYS_COUNTER_FIRST ? read_counter(mqtt, i)
                               : (struct counter){i == SYS_VERSION ? "version" : "uptime", 0};
    snprintf(topic, SYS_VALUE_BYTES, ROOT "%s", counter.name);
    if (i == SYS_VERSION)
        snprintf(value, SYS_VALUE_BYTES, "hearsay version %.*s", STR_ARG(f->version));
    else if (i == SYS_UPTIME)
        snprintf(value, SYS_VALUE_BYTES, "%llu seconds",
                 (unsigned long long)(mono_since(server_now(mqtt->server), f->started) / MS_PER_S));
    else
        snprintf(value, SYS_VALUE_BYTES, "%llu", (unsigned long long)counter.value);
    return true;
}

/* ---- subscribers ---- */

static bool
is_sys_filter(struct str filter)
{
    return str_starts(filter, STR("$SYS/"));
}

void
mqtt_sys_subscribe(struct mqtt_session *s, struct str filter, bool wants_retained)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    char                topic[SYS_VALUE_BYTES], value[SYS_VALUE_BYTES];
    if (!is_sys_filter(filter))
        return;
    if (list_is_empty(&s->sys_link))
        list_push_back(&mqtt->sys->readers, &s->sys_link);
    for (uint32_t i = 0; s->conn && wants_retained && write_topic(mqtt, i, topic, value); i++)
        if (filter_match(filter, str_of(topic)))
            mqtt_send_sys(s->conn, str_of(topic), str_of(value), true);
}

static bool
has_sys_filter(const struct mqtt_session *s)
{
    for (uint32_t i = 0; i < s->subscriptions.count; i++)
        if (is_sys_filter(s->subscriptions.at[i]->filter))
            return true;
    return false;
}

static void
send_changes(struct mqtt_server *mqtt)
{
    char topic[SYS_TOPICS_MAX][SYS_VALUE_BYTES], value[SYS_VALUE_BYTES];
    bool is_new[SYS_TOPICS_MAX] = {false};
    for (uint32_t i = 0; write_topic(mqtt, i, topic[i], value); i++) {
        is_new[i] = strcmp(value, mqtt->sys->last_sent[i]) != 0;
        memcpy(mqtt->sys->last_sent[i], value, sizeof value);
    }
    LIST_EACH(at, &mqtt->sys->readers)
    {
        struct mqtt_session *s = LIST_OF(at, struct mqtt_session, sys_link);
        if (!has_sys_filter(s))
            list_remove(at);
        else if (s->conn && conn_has_room(s->conn))
            for (uint32_t i = 0; i < SYS_TOPICS_MAX; i++)
                if (is_new[i])
                    mqtt_send_sys(s->conn, str_of(topic[i]), str_of(mqtt->sys->last_sent[i]),
                                  false);
    }
}

/* ---- counting ---- */

/* Updates the load averages, which decay exponentially. */
static void
update_loads(struct mqtt_server *mqtt)
{
    struct mqtt_sys           *sys     = mqtt->sys;
    const struct mqtt_traffic *t       = &sys->traffic;
    const uint64_t             total[] = {
                    t->messages_received,  t->messages_sent,
                    t->publishes_received, t->publishes_sent,
                    t->bytes_received,     t->bytes_sent,
                    t->connections,        server_totals(mqtt->server).sockets,
    };
    for (int i = 0; i < SYS_LOADS; i++) {
        double per_minute   = (double)(total[i] - sys->last_totals[i]) * (double)TICKS_A_MINUTE;
        sys->last_totals[i] = total[i];
        for (int k = 0; k < SYS_SPANS; k++) {
            double decay    = exp(-1.0 / (TICKS_A_MINUTE * minutes[k]));
            sys->load[i][k] = per_minute + decay * (sys->load[i][k] - per_minute);
        }
    }
}

static void
on_tick(void *ctx)
{
    struct mqtt_server *mqtt = ctx;
    update_loads(mqtt);
    if (!list_is_empty(&mqtt->sys->readers))
        send_changes(mqtt);
    server_timer(mqtt->server, &mqtt->sys->timer, mono_after(server_now(mqtt->server), TICK_MS));
}

/* Returns the length of the payload of a PUBLISH.  `body` is the packet without its fixed header,
 * and `flags` is the packet's first byte. */
static size_t
payload_bytes(struct str body, uint8_t flags, uint8_t version)
{
    uint64_t properties = 0;
    size_t   at         = 2 + (size_t)be_get(body.p, 2) + (flags & MQTT_QOS_BITS ? 2 : 0);
    if (version == MQTT_5)
        at += varint_get(str_cut(body, at, body.n), &properties);
    return body.n - at - (size_t)properties;
}

void
mqtt_sys_count_sent(struct mqtt_server *mqtt, uint8_t version, struct str packets)
{
    struct mqtt_traffic *t = &mqtt->sys->traffic;
    t->bytes_sent += packets.n;
    while (packets.n > 0) {
        uint64_t   length = 0;
        size_t     head   = 1 + varint_get(str_cut(packets, 1, packets.n), &length);
        struct str body   = str_cut(packets, head, head + (size_t)length);
        t->messages_sent++;
        if (packets.p[0] >> 4 == MQTT_PUBLISH) {
            t->publishes_sent++;
            t->publish_bytes_sent += payload_bytes(body, packets.p[0], version);
        }
        packets = str_cut(packets, head + (size_t)length, packets.n);
    }
}

void
mqtt_sys_count_publish(struct mqtt_server *mqtt, size_t bytes, size_t body_bytes)
{
    struct mqtt_traffic *t = &mqtt->sys->traffic;
    t->bytes_sent += bytes;
    t->messages_sent++;
    t->publishes_sent++;
    t->publish_bytes_sent += body_bytes;
}

void
mqtt_sys_count_cached(struct mqtt_server *mqtt, uint8_t version, struct encoded_output *output)
{
    struct mqtt_traffic *t = &mqtt->sys->traffic;
    if (output->packets == 0) {
        uint64_t packets = t->publishes_sent, payload = t->publish_bytes_sent;
        mqtt_sys_count_sent(mqtt, version, parcel_bytes(output->bytes));
        output->packets       = t->publishes_sent - packets;
        output->payload_bytes = t->publish_bytes_sent - payload;
        return;
    }
    t->bytes_sent += parcel_size(output->bytes);
    t->messages_sent += output->packets;
    t->publishes_sent += output->packets;
    t->publish_bytes_sent += output->payload_bytes;
}

void
mqtt_sys_init(struct mqtt_server *mqtt)
{
    list_init(&mqtt->sys->readers);
    mqtt->sys->timer = (struct loop_timer){.fire = on_tick, .ctx = mqtt};
    server_timer(mqtt->server, &mqtt->sys->timer, mono_after(server_now(mqtt->server), TICK_MS));
}
