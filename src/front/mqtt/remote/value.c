#include "front/mqtt/remote/value.h"

#include "base/hash.h"
#include "base/utf8.h"
#include "core/types/vector.h"
#include "front/mqtt/image/parts.h"
#include "front/render.h"

#include <stdio.h>

enum { VALUE_FORMAT = 1 };

#define WALL_MS_MAX UINT64_C(253402300799000) /* the end of the year 9999 */

/* ---- encoding ---- */

void
mqtt_value_put_claim(struct buf *out, const struct claim_name *claim)
{
    buf_reset(out);
    mqtt_field_put(out, VALUE_FORMAT);
    mqtt_field_put(out, claim->holder);
    mqtt_field_put(out, claim->id);
}

static void
put_visit(struct buf *out, const struct mqtt_visit *v)
{
    mqtt_field_put_text(out, str_of(v->address));
    mqtt_field_put(out, (uint64_t)v->connected_at.ms);
    mqtt_field_put(out, (uint64_t)v->left_at.ms);
    mqtt_field_put_text(out, str_of(v->left_code ? v->left_code : ""));
    mqtt_field_put(out, v->keep_alive_s);
    mqtt_field_put(out, v->version);
    mqtt_field_put(out, v->is_websocket);
}

static void
put_head(struct buf *out, const struct value_head *head)
{
    mqtt_field_put_text(out, head->client);
    mqtt_field_put_text(out, head->owner);
    mqtt_field_put(out, head->expiry_s);
    mqtt_field_put(out, (uint64_t)head->left_at.ms);
    mqtt_field_put(out, head->has_will);
    mqtt_field_put(out, head->id);
    mqtt_field_put(out, head->flags);
}

void
mqtt_value_put_resumed(struct buf *out, const struct value_head *head)
{
    struct value_head resumed = *head;
    resumed.left_at.ms        = 0;
    resumed.flags |= SESSION_SKIPS_QOS0;
    put_head(out, &resumed);
    render(out, head->rest);
}

/* A QoS 1 message of a share or a work group goes to another member instead. */
static void
put_flights(struct buf *out, const struct session_image *image)
{
    IMAGE_EACH (struct flight, f, image->flights) {
        if (!f->wants_pubrec && (f->lsn == 0 || f->share != 0))
            continue;
        mqtt_field_put(out, f->id);
        mqtt_field_put(out, image_flight_flags(f));
        mqtt_field_put_mark(out, f->mark);
    }
    mqtt_field_put(out, 0);
    mqtt_field_put(out, image->id_last);
}

void
mqtt_value_put_session(struct buf *out, const struct stored_value *value)
{
    const struct session_image *image  = &value->image;
    const struct claim_extras  *extras = &value->extras;
    const struct value_head     head   = {.client   = image->client,
                                          .owner    = mqtt_owner_name(&image->owner),
                                          .expiry_s = image->expiry_s,
                                          .left_at  = image->left_at,
                                          .has_will = value->will.topic.n > 0,
                                          .id       = image->id,
                                          .flags    = (image->flags & SESSION_NO_LOCAL) |
                                                   (extras->skips_qos0 ? SESSION_SKIPS_QOS0 : 0u)};
    put_head(out, &head);
    mqtt_field_put(out, extras->connection);
    mqtt_field_put(out, extras->round);
    mqtt_field_put(out, extras->stored_id);
    mqtt_field_put(out, (uint64_t)extras->span.from.ms);
    mqtt_field_put(out, (uint64_t)extras->span.until.ms);
    put_visit(out, &value->visit);
    image_put_seen_row(out, &image->seen, image->seen_stamp);
    mqtt_field_put_mark(out, (struct mark){0});
    put_flights(out, image);
    image_put_ids(out, image, false);
    IMAGE_EACH (struct image_subscription, w, image->subscriptions) {
        mqtt_field_put_text(out, w->filter);
        mqtt_field_put(out, w->flags & ~(uint32_t)FILTER_REFUSES_RETAINED);
        mqtt_field_put(out, w->id);
        mqtt_field_put_text(out, w->history);
        mqtt_field_put(out, w->history_last);
    }
    mqtt_field_put_text(out, STR(""));
    if (!head.has_will && image->retained_position.filter.n == 0)
        return;
    mqtt_field_put(out, value->will.delay_s);
    image_put_message(out, &value->will);
    image_put_retained_position(out, image);
}

/* ---- decoding ---- */

static struct wall
get_time(struct str *from)
{
    uint64_t ms = mqtt_field_get(from);
    return (struct wall){ms <= WALL_MS_MAX ? (int64_t)ms : 0};
}

/* Returns an empty text in place of one that is too long or is not UTF-8. */
static struct str
get_utf8(struct str *from, size_t bytes_max)
{
    struct str text = mqtt_field_get_text(from);
    return text.n <= bytes_max && utf8_is_valid(text) ? text : STR("");
}

bool
mqtt_value_get_head(struct str value, struct value_head *head)
{
    bool is_known      = mqtt_field_get(&value) == VALUE_FORMAT;
    head->claim.holder = mqtt_field_get(&value);
    head->claim.id     = mqtt_field_get(&value);
    head->body         = value;
    head->client       = get_utf8(&value, UINT16_MAX);
    head->claim.key    = hash64(head->client);
    head->owner        = get_utf8(&value, OWNER_BYTES_MAX);
    head->expiry_s     = (uint32_t)mqtt_field_get(&value);
    head->left_at      = get_time(&value);
    head->has_will     = mqtt_field_get(&value) != 0;
    head->id           = mqtt_field_get(&value);
    head->flags        = (uint32_t)mqtt_field_get(&value);
    head->rest         = value;
    if (!is_known || head->client.n == 0)
        *head = (struct value_head){0};
    return head->client.n > 0;
}

bool
mqtt_value_has_expired(const struct server *server, const struct value_head *head)
{
    return head->left_at.ms != 0 && head->expiry_s != MQTT_NEVER_ENDS &&
           server_wall(server).ms - head->left_at.ms >= head->expiry_s * INT64_C(1000);
}

/* A visit does not own its code, so the few different codes are kept for good. */
static const char *
keep_code(struct mqtt_claims *all, struct str code)
{
    for (size_t i = 0; code.n > 0 && i < LEFT_CODES_MAX; i++) {
        if (all->left_code[i][0] == '\0')
            memcpy(all->left_code[i], code.p, code.n);
        if (str_eq(str_of(all->left_code[i]), code))
            return all->left_code[i];
    }
    return NULL;
}

static void
get_visit(struct str *from, struct mqtt_claims *all, struct mqtt_visit *v)
{
    struct str address = get_utf8(from, sizeof v->address - 1);
    snprintf(v->address, sizeof v->address, "%.*s", STR_ARG(address));
    v->connected_at = get_time(from);
    v->left_at      = get_time(from);
    v->left_code    = keep_code(all, get_utf8(from, LEFT_CODE_BYTES - 1));
    v->keep_alive_s = (uint16_t)mqtt_field_get(from);
    v->version      = (uint8_t)mqtt_field_get(from);
    v->is_websocket = mqtt_field_get(from) != 0;
}

static struct mark
get_mark(struct str *from)
{
    struct mark m = mqtt_field_get_mark(from);
    return m.stream <= INT64_MAX && m.seq > 0 && m.seq <= STAMP_MAX ? m : (struct mark){0};
}

static void
get_flights(struct str *from, struct session_image *image)
{
    for (uint16_t id; (id = (uint16_t)mqtt_field_get(from)) != 0;) {
        struct flight f = image_flight_of(id, mqtt_field_get(from));
        f.lsn           = FLIGHT_BY_MARK;
        f.mark          = get_mark(from);
        IMAGE_ADD(image->flights, f);
    }
    image->id_last = (uint16_t)mqtt_field_get(from);
}

static void
get_subscriptions(struct str *from, struct session_image *image)
{
    for (struct image_subscription w = {0}; (w.filter = mqtt_field_get_text(from)).n > 0;) {
        w.flags        = (uint32_t)mqtt_field_get(from);
        uint64_t id    = mqtt_field_get(from);
        w.id           = id < UINT32_MAX ? (uint32_t)id : UINT32_MAX;
        w.history      = mqtt_field_get_text(from);
        w.history_last = (uint32_t)mqtt_field_get(from);
        if (image_subscription_is_valid(&w))
            IMAGE_ADD(image->subscriptions, w);
    }
}

void
mqtt_value_get_session(struct mqtt_claims *all, struct wall now, const struct value_head *head,
                       struct stored_value *value)
{
    struct str            from   = head->rest;
    struct session_image *image  = &value->image;
    struct claim_extras  *extras = &value->extras;
    *value                       = (struct stored_value){0};
    image->client                = head->client;
    image->owner                 = mqtt_owner_of(head->owner);
    image->id                    = head->id;
    image->expiry_s              = head->expiry_s;
    image->flags                 = head->flags & SESSION_NO_LOCAL;
    image->left_at               = head->left_at.ms != 0 ? head->left_at : now;
    extras->skips_qos0           = head->flags & SESSION_SKIPS_QOS0;
    extras->connection           = mqtt_field_get(&from);
    extras->round                = mqtt_field_get(&from);
    extras->stored_id            = (uint16_t)mqtt_field_get(&from);
    extras->span.from            = get_time(&from);
    extras->span.until           = get_time(&from);
    get_visit(&from, all, &value->visit);
    uint64_t stamp    = mqtt_field_get(&from);
    image->seen_stamp = stamp <= STAMP_MAX ? stamp : 0;
    for (struct mark m; (m = get_mark(&from)).stream != 0;)
        if (vector_raise(&image->seen, m) != ERR_OK)
            return;
    get_flights(&from, image);
    image_get_ids(&from, image);
    get_subscriptions(&from, image);
    uint32_t           delay_s = (uint32_t)mqtt_field_get(&from);
    struct stored_will will    = image_get_message(&from);
    will.delay_s               = delay_s;
    image_get_retained_position(&from, image);
    if (will.headers.n > HEADERS_BYTES_MAX || !utf8_is_valid(will.headers))
        will.headers = STR("");
    if (head->has_will && mqtt_topic_refusal(will.topic) == 0)
        value->will = will;
}
