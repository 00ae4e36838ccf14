/* sessions_json.c - renders the MQTT sessions of this broker as JSON, for GET /sessions.
 *
 * A position in the list is a slot of the table of sessions, or ENDED_FIRST plus the index of an
 * ended visit (visits.h).  A session may be missed or listed twice if others begin or end between
 * two parts.  The work for one part is limited, so a part may be empty although more follow. */
#include "base/hash.h"
#include "front/inquiry.h"
#include "front/mqtt/control/claim.h"
#include "front/mqtt/control/install.h"
#include "front/mqtt/remote/value.h"
#include "front/rates.h"
#include "front/render.h"

#include <inttypes.h>

enum {
    SLOTS_MAX     = 1 << 14, /* map slots scanned for one part */
    SESSIONS_SEEN = 2048,    /* sessions that one part compares with a search text */
    MESSAGES_SEEN = 10000,   /* messages that one part compares with filters, for backlogs */
    FILTERS_SHOWN = 10,      /* most filters listed for one session */
    ENDED_FIRST   = 1 << 30,
};

struct listing {
    struct mqtt_server    *mqtt;
    const struct conn     *reader;
    const struct inquiry  *q;
    struct inquiry_answer *answer;
    uint64_t               count, messages_left;
    struct buf             object, filters; /* of the current row */
};

/* ---- one row ---- */

/* Begins a row.  Returns false instead if the client does not match the search. */
static bool
begin_row(struct listing *l, struct str client, struct str user, const struct mqtt_visit *v)
{
    struct buf *out = &l->object;
    if (!(l->q->flags & INQUIRY_EXACT) && !inquiry_matches(l->q, client) &&
        !inquiry_matches(l->q, user) && !inquiry_matches(l->q, str_of(v->address)) &&
        !(v->left_code && inquiry_matches(l->q, str_of(v->left_code))))
        return false;
    buf_reset(out);
    buf_reset(&l->filters);
    render(out, STR("{\"client\":"));
    render_text(out, client);
    render_string(out, "user", user);
    if (v->version != 0) {
        render_string(out, "address", str_of(v->address));
        buf_sayf(out, ",\"websocket\":%s,\"version\":%u,\"keep_alive\":%u",
                 v->is_websocket ? "true" : "false", v->version, v->keep_alive_s);
        render_time(out, "connected_at", v->connected_at);
    }
    if (v->left_code) {
        render_time(out, "left_at", v->left_at);
        render_string(out, "left_reason", str_of(v->left_code));
    }
    return true;
}

/* Returns false if the answer has no room for the row. */
static bool
end_row(struct listing *l, uint64_t next)
{
    render(&l->object, STR("}"));
    const struct inquiry_row row = {next, buf_str(&l->object), buf_str(&l->filters)};
    l->count++;
    return inquiry_put_row(&l->answer->rows, &row, INQUIRY_BYTES_MAX);
}

static void
add_absence(struct listing *l, struct wall left_at)
{
    int64_t away_ms = server_wall(l->mqtt->server).ms - left_at.ms;
    buf_sayf(&l->object, ",\"connected\":false,\"away\":%" PRIu64,
             away_ms > 0 ? (uint64_t)away_ms / 1000 : 0);
}

/* Returns the first lsn that was not sent to the client, or 0 if that is unknown.  An engine
 * with a session store does not number its messages. */
static uint64_t
find_position(const struct mqtt_session *s)
{
    const struct mqtt_conn *m = mqtt_conn_of(s);
    if (server_mqtt(s->server)->claims)
        return 0;
    if (s->subscriptions.count == 0)
        return server_lsn(s->server);
    if (!m)
        return s->resumes_by_vector ? 0 : s->lsn;
    return m->sub && !m->resubscribe ? sub_lsn(m->sub) : 0;
}

/* A session has no queue whose length could be read.  The backlog is the rest of the log, less the
 * messages that are seen not to match.  It is an upper bound if there are too many to look at, or
 * if some are only on disk. */
static void
add_backlog(struct listing *l, const struct mqtt_session *s)
{
    uint64_t   first = find_position(s), matches = 0;
    struct str topic;
    if (first == 0) {
        render(&l->object, STR(",\"backlog\":null"));
        return;
    }
    uint64_t end = server_lsn(s->server), unseen = end > first ? end - first : 0;
    uint64_t cost = 1 + s->subscriptions.wild_count / 8; /* each may need a lookup of its own */
    while (unseen > 0 && unseen * cost <= l->messages_left &&
           server_topic_at(s->server, first + unseen - 1, &topic)) {
        l->messages_left -= cost;
        unseen--;
        if (topic.n == 0)
            continue;
        subscriptions_match(&s->subscriptions, topic, first + unseen, false, &l->mqtt->match);
        matches += l->mqtt->match.is_matched;
    }
    buf_sayf(&l->object, ",\"backlog\":%" PRIu64, matches + unseen);
    if (unseen > 0)
        render(&l->object, STR(",\"backlog_at_most\":true"));
}

static void
add_filters(struct listing *l, const struct subscriptions *table)
{
    for (uint32_t i = 0, shown = 0; i < table->count && shown < FILTERS_SHOWN; i++) {
        if (l->reader && !conn_may_subscribe(l->reader, table->at[i]->filter))
            continue;
        render(&l->filters, table->at[i]->filter);
        render(&l->filters, STR("\n"));
        shown++;
    }
}

/* This function and the next return false if the answer is full. */
static bool
add_session(struct listing *l, const struct mqtt_session *s, uint64_t next)
{
    struct buf *out  = &l->object;
    struct str  user = s->conn ? conn_user(s->conn) : mqtt_owner_name(&s->ownership.owner);
    if ((mqtt_is_lent(s) && l->q->flags & INQUIRY_ALL) || !begin_row(l, s->client, user, &s->visit))
        return true;
    if (s->conn)
        buf_sayf(out, ",\"connected\":true,\"messages_per_second\":%.1f,\"bytes_per_second\":%.0f",
                 conn_publish_rate(s->conn).messages, conn_publish_rate(s->conn).bytes);
    else
        add_absence(l, s->left_at);
    if (mqtt_is_lent(s))
        render(out, STR(",\"moved\":true"));
    if (s->expiry_s == MQTT_NEVER_ENDS)
        render(out, STR(",\"expiry\":null"));
    else
        buf_sayf(out, ",\"expiry\":%u", s->expiry_s);
    add_backlog(l, s);
    buf_sayf(out, ",\"in_flight\":%u,\"filters\":%u", s->flights.count, mqtt_filter_count(s));
    add_filters(l, &s->subscriptions);
    return end_row(l, next);
}

static bool
add_ended(struct listing *l, size_t index)
{
    const struct ended_visit *e = &l->mqtt->ended_visits->at[index];
    if (l->mqtt->ended_visits->hash[index] == 0 ||
        !begin_row(l, (struct str){e->client, e->client_bytes}, mqtt_owner_name(&e->owner),
                   &e->visit))
        return true;
    add_absence(l, e->visit.left_at);
    render(&l->object,
           STR(",\"ended\":true,\"expiry\":0,\"backlog\":0,\"in_flight\":0,\"filters\":0"));
    return end_row(l, ENDED_FIRST + index + 1);
}

/* ---- one part of the list ---- */

/* Returns the position at which the next part begins, or 0 at the end of the list. */
static size_t
list_from(struct listing *l, size_t at)
{
    for (size_t begin = at, seen = 0; at < ENDED_FIRST; seen++) {
        size_t                     before = at;
        const struct mqtt_session *s      = map_next(&l->mqtt->sessions, &at);
        if (!s)
            at = ENDED_FIRST;
        else if (l->count == l->q->limit || before - begin > SLOTS_MAX || seen == SESSIONS_SEEN ||
                 !add_session(l, s, at))
            return before;
    }
    for (; l->q->flags & INQUIRY_ENDED && at < ENDED_FIRST + ENDED_VISITS_KEPT; at++)
        if (l->count == l->q->limit || !add_ended(l, at - ENDED_FIRST))
            return at;
    return 0;
}

static void
list_one(struct listing *l)
{
    const struct mqtt_session *s = mqtt_session_find(l->mqtt, l->q->text);
    uint32_t index               = mqtt_visit_find_ended(l->mqtt->ended_visits, hash64(l->q->text));
    if (s)
        add_session(l, s, 0);
    else if (l->q->flags & INQUIRY_ENDED && index < ENDED_VISITS_KEPT)
        add_ended(l, index);
}

void
mqtt_answer_sessions(struct server *server, const struct conn *reader, const struct inquiry *q,
                     uint64_t own_rank, struct inquiry_answer *a)
{
    struct listing l          = {.mqtt          = server_mqtt(server),
                                 .reader        = reader,
                                 .q             = q,
                                 .answer        = a,
                                 .messages_left = MESSAGES_SEEN};
    uint64_t       first_rank = q->from >> 32;
    a->result                 = l.mqtt->sessions.count;
    if (q->flags & INQUIRY_EXACT)
        list_one(&l);
    else if (own_rank >= first_rank)
        a->next = list_from(&l, own_rank == first_rank ? (uint32_t)q->from : 0);
    buf_fini(&l.object);
    buf_fini(&l.filters);
}

/* ---- absent clients in a session store ---- */

enum err
mqtt_answer_stored(struct server *server, const struct inquiry *q, const struct store_reply *stored,
                   struct inquiry_answer *a)
{
    struct listing      l = {.mqtt = server_mqtt(server), .q = q, .answer = a};
    struct value_head   head;
    struct stored_value value;
    bool                is_exact = q->flags & INQUIRY_EXACT || q->kind != INQUIRY_SESSIONS;
    if (!mqtt_value_get_head(stored->value, &head) || mqtt_value_has_expired(server, &head) ||
        (is_exact && !str_eq(head.client, q->text)))
        return ERR_NOTFOUND;
    if (head.claim.holder != 0 && !l.mqtt->claims->store->is_dead(server, head.claim.holder))
        return ERR_BUSY;
    if (q->kind == INQUIRY_END)
        mqtt_claim_end_absent(l.mqtt, head.claim.key);
    if (q->kind != INQUIRY_SESSIONS)
        return ERR_OK;
    /* This session is in no table, and has only the members that a row shows. */
    mqtt_value_get_session(l.mqtt->claims, server_wall(server), &head, &value);
    struct mqtt_session s = {
        MQTT_SESSION_LAZY_PARTS,
        .server    = server,
        .client    = head.client,
        .ownership = {.owner = value.image.owner},
        .flights   = {.count = (uint32_t)IMAGE_COUNT(struct flight, value.image.flights)},
        .expiry_s  = head.expiry_s,
        .left_at   = value.image.left_at,
        .visit     = value.visit};
    IMAGE_EACH (struct image_subscription, w, value.image.subscriptions) {
        struct subscriptions *all = mqtt_install_table(&s, w->filter);
        if (all->count < CLIENT_FILTERS_MAX && !subscriptions_find(all, w->filter))
            subscriptions_add(all, w->filter);
    }
    bool fits = add_session(&l, &s, stored->revision);
    buf_fini(&l.object);
    buf_fini(&l.filters);
    subscriptions_free(&s.subscriptions);
    subscriptions_free_lazy(&s.shared);
    image_fini(&value.image);
    return !fits ? ERR_LIMIT : l.count > 0 ? ERR_OK : ERR_NOTFOUND;
}
