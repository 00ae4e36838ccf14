#include "front/mqtt/remote/value.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "core/topics/filter.h"
#include "core/types/types_record.h"
#include "core/types/vector.h"
#include "front/render.h"

#include <stdio.h>

enum {
    VALUE_FORMAT  = 1,
    FILTER_ID_MAX = 268435455, /* section 3.8.2.1.2 */
};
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
put_mark(struct buf *out, struct mark m)
{
    mqtt_field_put(out, m.stream);
    mqtt_field_put(out, m.seq);
}

/* A QoS 1 message of a share or a work group goes to another member instead. */
static void
put_flights(struct buf *out, const struct flights *all)
{
    struct flight *sorted = flights_sorted(all);
    for (uint32_t i = 0; i < all->count; i++) {
        const struct flight *f = &sorted[i];
        if (!f->wants_pubrec && (f->lsn == 0 || f->share != 0))
            continue;
        mqtt_field_put(out, f->id);
        mqtt_field_put(out, (f->has_pubrec ? FLIGHT_RECEIVED : 0u) |
                                (f->wants_pubrec ? FLIGHT_WANTS_PUBREC : 0u) |
                                (f->is_retained ? FLIGHT_RETAINED : 0u) |
                                (f->share != 0 ? FLIGHT_SHARED : 0u));
        put_mark(out, f->mark);
    }
    mqtt_field_put(out, 0);
    mqtt_field_put(out, all->id_last);
    mem_free(sorted);
}

static void
put_subscriptions(struct buf *out, const struct subscriptions *all)
{
    for (uint32_t i = 0; i < all->count; i++) {
        const struct subscription *w = all->at[i];
        mqtt_field_put_text(out, w->filter);
        mqtt_field_put(out, w->qos | (w->no_local ? FILTER_NO_LOCAL : 0u) |
                                (w->retain_as_published ? FILTER_RETAIN_AS_PUBLISHED : 0u) |
                                (w->retained_upto > 0 ? FILTER_WANTS_RETAINED : 0u));
        mqtt_field_put(out, w->id);
        mqtt_field_put_text(out, str_of(w->history ? w->history : ""));
        mqtt_field_put(out, w->history_last);
    }
}

void
mqtt_value_put_resumed(struct buf *out, const struct value_head *head)
{
    struct str rest = head->rest;
    mqtt_field_put_text(out, head->client);
    mqtt_field_put_text(out, head->owner);
    mqtt_field_put(out, head->expiry_s);
    mqtt_field_put(out, 0); /* left_at */
    mqtt_field_put(out, head->has_will);
    mqtt_field_put(out, mqtt_field_get(&rest)); /* the session's id */
    mqtt_field_put(out, mqtt_field_get(&rest) | SESSION_SKIPS_QOS0);
    render(out, rest);
}

void
mqtt_value_put_session(struct buf *out, struct mqtt_session *s, const struct claim_extras *extras)
{
    mqtt_field_put_text(out, s->client);
    mqtt_field_put_text(out, mqtt_owner_name(&s->owner));
    mqtt_field_put(out, s->expiry_s);
    mqtt_field_put(out, s->conn ? 0 : (uint64_t)s->left_at.ms);
    mqtt_field_put(out, s->will != NULL);
    mqtt_field_put(out, s->id);
    mqtt_field_put(out, (s->has_no_local ? SESSION_NO_LOCAL : 0u) |
                            (s->conn || extras->skips_qos0 ? SESSION_SKIPS_QOS0 : 0u));
    mqtt_field_put(out, extras->connection);
    mqtt_field_put(out, extras->round);
    mqtt_field_put(out, extras->stored_id);
    mqtt_field_put(out, (uint64_t)extras->span.from.ms);
    mqtt_field_put(out, (uint64_t)extras->span.until.ms);
    put_visit(out, &s->visit);
    mqtt_field_put(out, s->seen_stamp);
    for (uint32_t i = 0; s->expiry_s > 0 && i < s->seen.count; i++)
        put_mark(out, s->seen.at[i]);
    put_mark(out, (struct mark){0});
    put_flights(out, &s->flights);
    mqtt_dedup_hide_unstored(s, true);
    mqtt_dedup_put_ids(out, s);
    mqtt_dedup_hide_unstored(s, false);
    if (s->expiry_s > 0) {
        put_subscriptions(out, &s->subscriptions);
        put_subscriptions(out, &s->shared);
    }
    mqtt_field_put_text(out, STR(""));
    if (!s->will)
        return;
    mqtt_field_put(out, s->will->delay_s);
    mqtt_field_put_text(out, s->will->topic);
    mqtt_field_put_text(out, s->will->headers);
    mqtt_field_put_text(out, s->will->body);
    mqtt_field_put_text(out, s->will->user);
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
get_visit(struct str *from, struct mqtt_session *s)
{
    struct mqtt_visit *v       = &s->visit;
    struct str         address = get_utf8(from, sizeof v->address - 1);
    snprintf(v->address, sizeof v->address, "%.*s", STR_ARG(address));
    v->connected_at = get_time(from);
    v->left_at      = get_time(from);
    v->left_code = keep_code(server_mqtt(s->server)->claims, get_utf8(from, LEFT_CODE_BYTES - 1));
    v->keep_alive_s = (uint16_t)mqtt_field_get(from);
    v->version      = (uint8_t)mqtt_field_get(from);
    v->is_websocket = mqtt_field_get(from) != 0;
}

static struct mark
get_mark(struct str *from)
{
    struct mark m = {mqtt_field_get(from), 0};
    m.seq         = mqtt_field_get(from);
    return m.stream <= INT64_MAX && m.seq > 0 && m.seq <= STAMP_MAX ? m : (struct mark){0};
}

static void
get_flights(struct str *from, struct flights *all)
{
    for (uint16_t id; (id = (uint16_t)mqtt_field_get(from)) != 0;) {
        uint64_t    flags = mqtt_field_get(from);
        struct mark mark  = get_mark(from);
        if (all->count == FLIGHTS_MAX || flight_find(all, id))
            continue;
        struct flight *f = flight_put(all, id, FLIGHT_BY_MARK, flags & FLIGHT_WANTS_PUBREC);
        f->mark          = mark;
        f->has_pubrec    = f->wants_pubrec && flags & FLIGHT_RECEIVED;
        f->is_retained   = flags & FLIGHT_RETAINED;
        f->share         = flags & FLIGHT_SHARED ? MQTT_SHARE_ELSEWHERE : 0;
    }
    all->id_last = (uint16_t)mqtt_field_get(from);
}

static void
get_subscription(struct str *from, struct mqtt_session *s, struct str text)
{
    uint64_t              flags   = mqtt_field_get(from);
    uint64_t              id      = mqtt_field_get(from);
    struct str            history = mqtt_field_get_text(from), name, filter = text;
    uint32_t              last      = (uint32_t)mqtt_field_get(from);
    bool                  is_shared = mqtt_share_split(text, &name, &filter);
    struct subscriptions *all       = is_shared ? &s->shared : &s->subscriptions;
    if (client_filter_problem(filter) || (is_shared && topic_problem(name)) ||
        (flags & FILTER_QOS) > 2 || id > FILTER_ID_MAX || all->count == CLIENT_FILTERS_MAX ||
        subscriptions_find(all, text))
        return;
    struct subscription *w = subscriptions_add(all, text);
    w->qos                 = flags & FILTER_QOS;
    w->no_local            = flags & FILTER_NO_LOCAL;
    w->retain_as_published = flags & FILTER_RETAIN_AS_PUBLISHED;
    w->id                  = (uint32_t)id;
    if (is_shared)
        return;
    subscriptions_set_history(all, w, history);
    subscriptions_set_last(all, w, last);
    if (flags & FILTER_WANTS_RETAINED)
        mqtt_retained_request(s, w, server_lsn(s->server));
}

static struct stored_will *
get_will(struct str *from)
{
    struct stored_will will = {.delay_s = (uint32_t)mqtt_field_get(from)};
    will.topic              = mqtt_field_get_text(from);
    will.headers            = get_utf8(from, HEADERS_BYTES_MAX);
    will.body               = mqtt_field_get_text(from);
    will.user               = mqtt_field_get_text(from);
    return mqtt_topic_refusal(will.topic) == 0 ? mqtt_will_new(&will) : NULL;
}

void
mqtt_value_get_session(const struct value_head *head, struct mqtt_session *s,
                       struct claim_extras *extras)
{
    struct str from    = head->rest;
    s->owner           = mqtt_owner_of(head->owner);
    s->expiry_s        = head->expiry_s;
    s->left_at         = head->left_at.ms != 0 ? head->left_at : server_wall(s->server);
    s->id              = mqtt_field_get(&from);
    uint64_t flags     = mqtt_field_get(&from);
    s->has_no_local    = flags & SESSION_NO_LOCAL;
    extras->skips_qos0 = flags & SESSION_SKIPS_QOS0;
    extras->connection = mqtt_field_get(&from);
    extras->round      = mqtt_field_get(&from);
    extras->stored_id  = (uint16_t)mqtt_field_get(&from);
    extras->span.from  = get_time(&from);
    extras->span.until = get_time(&from);
    get_visit(&from, s);
    s->resumes_by_vector = true;
    uint64_t stamp       = mqtt_field_get(&from);
    s->seen_stamp        = stamp <= STAMP_MAX ? stamp : 0;
    for (struct mark m; (m = get_mark(&from)).stream != 0;)
        if (vector_raise(&s->seen, m) != ERR_OK)
            return;
    get_flights(&from, &s->flights);
    for (uint16_t left = (uint16_t)mqtt_field_get(&from); left > 0; left--) {
        uint16_t id = (uint16_t)mqtt_field_get(&from);
        mqtt_set_awaiting_pubrel(s, id, id != 0);
    }
    for (struct str text; (text = mqtt_field_get_text(&from)).n > 0;)
        get_subscription(&from, s, text);
    if (head->has_will)
        s->will = get_will(&from);
}
