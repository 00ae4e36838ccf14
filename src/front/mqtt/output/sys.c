#include "front/mqtt/output/sys.h"

#include "base/big_endian.h"
#include "base/varint.h"
#include "core/topics/filter.h"
#include "front/mqtt/output/send.h"
#include "front/mqtt/share/share.h"

#include <math.h>
#include <stdio.h>

enum { TICK_MS = 10000, TICKS_A_MINUTE = 6, MS_PER_S = 1000 };

#define ROOT "$SYS/broker/"

/* ---- topics ---- */

enum sys_value {
    SYS_VERSION,
    SYS_UPTIME,
    SYS_CONNECTED,
    SYS_DISCONNECTED,
    SYS_TOTAL,
    SYS_MAXIMUM,
    SYS_EXPIRED,
    SYS_MESSAGES_RECEIVED,
    SYS_MESSAGES_SENT,
    SYS_MESSAGES_STORED,
    SYS_PUBLISHES_RECEIVED,
    SYS_PUBLISHES_SENT,
    SYS_PUBLISHES_DROPPED,
    SYS_PUBLISH_BYTES_RECEIVED,
    SYS_PUBLISH_BYTES_SENT,
    SYS_BYTES_RECEIVED,
    SYS_BYTES_SENT,
    SYS_SUBSCRIPTIONS,
    SYS_SHARED_SUBSCRIPTIONS,
    SYS_STORE_COUNT,
    SYS_STORE_BYTES,
    SYS_RETAINED,
    SYS_VALUE_COUNT
};

static const char *const name_of[SYS_VALUE_COUNT] = {
    [SYS_VERSION]                = "version",
    [SYS_UPTIME]                 = "uptime",
    [SYS_CONNECTED]              = "clients/connected",
    [SYS_DISCONNECTED]           = "clients/disconnected",
    [SYS_TOTAL]                  = "clients/total",
    [SYS_MAXIMUM]                = "clients/maximum",
    [SYS_EXPIRED]                = "clients/expired",
    [SYS_MESSAGES_RECEIVED]      = "messages/received",
    [SYS_MESSAGES_SENT]          = "messages/sent",
    [SYS_MESSAGES_STORED]        = "messages/stored",
    [SYS_PUBLISHES_RECEIVED]     = "publish/messages/received",
    [SYS_PUBLISHES_SENT]         = "publish/messages/sent",
    [SYS_PUBLISHES_DROPPED]      = "publish/messages/dropped",
    [SYS_PUBLISH_BYTES_RECEIVED] = "publish/bytes/received",
    [SYS_PUBLISH_BYTES_SENT]     = "publish/bytes/sent",
    [SYS_BYTES_RECEIVED]         = "bytes/received",
    [SYS_BYTES_SENT]             = "bytes/sent",
    [SYS_SUBSCRIPTIONS]          = "subscriptions/count",
    [SYS_SHARED_SUBSCRIPTIONS]   = "shared_subscriptions/count",
    [SYS_STORE_COUNT]            = "store/messages/count",
    [SYS_STORE_BYTES]            = "store/messages/bytes",
    [SYS_RETAINED]               = "retained messages/count",
};

static const char *const load_name[SYS_LOADS] = {
    "messages/received", "messages/sent", "publish/received", "publish/sent",
    "bytes/received",    "bytes/sent",    "connections",      "sockets",
};
static const int minutes[SYS_SPANS] = {1, 5, 15};

_Static_assert(SYS_VALUE_COUNT + SYS_LOADS * SYS_SPANS <= SYS_TOPICS_MAX, "mqtt_sys.said has room");

static uint64_t
count_shared(const struct mqtt_server *mqtt)
{
    uint64_t n  = 0;
    size_t   at = 0;
    for (const struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));)
        n += s->count;
    return n;
}

static uint64_t
counter_value(struct mqtt_server *mqtt, enum sys_value v)
{
    const struct mqtt_traffic *t      = &mqtt->sys->traffic;
    const struct mqtt_counts   n      = mqtt_server_counts(mqtt);
    const struct server_totals stored = server_totals(mqtt->server);
    const uint64_t             all[]  = {
                     [SYS_CONNECTED]              = n.clients,
                     [SYS_DISCONNECTED]           = n.sessions - n.clients,
                     [SYS_TOTAL]                  = n.sessions,
                     [SYS_MAXIMUM]                = t->clients_maximum,
                     [SYS_EXPIRED]                = t->sessions_expired,
                     [SYS_MESSAGES_RECEIVED]      = t->messages_received,
                     [SYS_MESSAGES_SENT]          = t->messages_sent,
                     [SYS_MESSAGES_STORED]        = stored.messages,
                     [SYS_PUBLISHES_RECEIVED]     = t->publishes_received,
                     [SYS_PUBLISHES_SENT]         = t->publishes_sent,
                     [SYS_PUBLISHES_DROPPED]      = n.refused_messages + n.too_long + n.expired,
                     [SYS_PUBLISH_BYTES_RECEIVED] = t->publish_bytes_received,
                     [SYS_PUBLISH_BYTES_SENT]     = t->publish_bytes_sent,
                     [SYS_BYTES_RECEIVED]         = t->bytes_received,
                     [SYS_BYTES_SENT]             = t->bytes_sent,
                     [SYS_SUBSCRIPTIONS]          = n.filters,
                     [SYS_SHARED_SUBSCRIPTIONS]   = count_shared(mqtt),
                     [SYS_STORE_COUNT]            = stored.messages,
                     [SYS_STORE_BYTES]            = stored.bytes,
                     [SYS_RETAINED]               = stored.retained,
    };
    return all[v];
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
    snprintf(topic, SYS_VALUE_BYTES, ROOT "%s", name_of[i]);
    if (i == SYS_VERSION)
        snprintf(value, SYS_VALUE_BYTES, "hearsay version %.*s", STR_ARG(f->version));
    else if (i == SYS_UPTIME)
        snprintf(value, SYS_VALUE_BYTES, "%llu seconds",
                 (unsigned long long)(mono_since(server_now(mqtt->server), f->started) / MS_PER_S));
    else
        snprintf(value, SYS_VALUE_BYTES, "%llu",
                 (unsigned long long)counter_value(mqtt, (enum sys_value)i));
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
