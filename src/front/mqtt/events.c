#include "front/mqtt/events.h"

#include "base/printable.h"
#include "base/utf8.h"
#include "front/mqtt/mqtt.h"
#include "front/render.h"

enum {
    QUEUE_BYTES_MAX  = 4 << 20,
    TOPIC_CUT_BYTES  = 400, /* the hash of the client id replaces the rest of a longer topic */
    CLIENT_CUT_BYTES = 400, /* in the body, since a client needs no right to cause an event */
};

static void
warn_of_loss(struct mqtt_server *mqtt)
{
    if (mqtt_may_warn(mqtt, &mqtt->events.warning_at))
        tracef(TRACE_WARN, "client events are lost, because the broker cannot store them now; see "
                           "'hearsay status'");
}

static void
publish_queued(void *ctx)
{
    struct mqtt_server *mqtt  = ctx;
    struct buf         *queue = &mqtt->events.queue;
    while (queue->n > 0) {
        struct str          rest = buf_str(queue);
        struct publish_args args = {.headers = STR("content-type: application/json\n")};
        args.topic               = mqtt_field_get_text(&rest);
        args.body                = mqtt_field_get_text(&rest);
        enum err e               = server_publish_own(mqtt->server, &args);
        if (e == ERR_BUSY) {
            mqtt_timer_within(mqtt->server, &mqtt->events.retry, MQTT_RETRY_MS);
            return;
        }
        if (e != ERR_OK)
            warn_of_loss(mqtt);
        buf_consume(queue, queue->n - rest.n);
    }
    buf_clear_free(queue);
}

/* The client id becomes exactly one level.  Assigned ids share the level "%", because each
 * connection would otherwise leave a topic behind. */
static void
write_topic(struct buf *out, const struct mqtt_session *s)
{
    struct str rest = s->visit.has_assigned_id ? STR("") : s->client;
    render(out, s->visit.has_assigned_id ? STR("$SYS/clients/%") : STR("$SYS/clients/"));
    while (rest.n > 0 && out->n < TOPIC_CUT_BYTES) {
        uint32_t c      = 0;
        size_t   length = utf8_decode(rest, &c);
        bool     is_kept =
            length > 0 && (c > 0x9f || (c >= ' ' && c < 0x7f && !strchr("/+#%", (int)c)));
        if (is_kept)
            render(out, str_cut(rest, 0, length));
        else
            buf_sayf(out, "%%%02X", rest.p[0]);
        rest = str_cut(rest, is_kept ? length : 1, rest.n);
    }
    if (rest.n > 0)
        buf_sayf(out, "%%-%016llx", (unsigned long long)s->hash);
}

static void
write_body(struct buf *out, const struct mqtt_session *s, const char *left_code)
{
    char client[CLIENT_CUT_BYTES];
    printable_copy(s->client, client, sizeof client);
    if (left_code)
        buf_sayf(out, "{\"event\":\"disconnected\",\"online\":0,\"reason\":\"%s\"", left_code);
    else
        render(out, STR("{\"event\":\"connected\",\"online\":1"));
    render_string(out, "client", str_of(client));
    render_string(out, "user", mqtt_owner_name(&s->ownership.owner));
    buf_sayf(out, ",\"address\":\"%s\"}", s->visit.address);
}

void
mqtt_events_add(const struct mqtt_session *s, const char *left_code)
{
    struct mqtt_server *mqtt  = server_mqtt(s->server);
    struct buf         *queue = &mqtt->events.queue, text = {0};
    bool                is_waiting = queue->n > 0;
    if (!server_facts(s->server)->mqtt.publishes_events || mqtt->events.has_announced_stop)
        return;
    if (queue->n > QUEUE_BYTES_MAX) {
        warn_of_loss(mqtt);
        return;
    }
    write_topic(&text, s);
    mqtt_field_put_text(queue, buf_str(&text));
    buf_reset(&text);
    write_body(&text, s, left_code);
    mqtt_field_put_text(queue, buf_str(&text));
    buf_fini(&text);
    if (!is_waiting)
        publish_queued(mqtt);
}

static bool
announce_stop(void *ctx)
{
    struct mqtt_server *mqtt = ctx;
    if (!mqtt->events.has_announced_stop && server_facts(mqtt->server)->mqtt.publishes_events)
        SESSIONS_EACH (s, mqtt)
            if (s->conn)
                mqtt_events_add(s, MQTT_BROKER_STOPPED);
    mqtt->events.has_announced_stop = true;
    return mqtt->events.queue.n == 0;
}

void
mqtt_events_init(struct mqtt_server *mqtt)
{
    mqtt->events.retry = (struct loop_timer){.fire = publish_queued, .ctx = mqtt};
    mqtt->events.hook  = (struct lifecycle_hook){.ctx = mqtt, .hand_over = announce_stop};
    server_add_hook(mqtt->server, &mqtt->events.hook);
}
