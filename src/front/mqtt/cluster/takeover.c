/* takeover.c - turns the answers of the other brokers into a local session.  See takeover.h.
 *
 * adopt_session() chooses among these sources:
 *
 *   1. a handover, if there is no local session or the handover is more recent: the session
 *      itself, or else a lent copy or a QoS 2 replica, which may be out of date;
 *   2. the local session, unless it was lent to another broker;
 *   3. the session's records, with the dead broker's checkpoint as the position;
 *   4. the local copy that was lent.
 *
 * A handover contains no subscriptions.  They come from the records of all sessions of this client
 * that have not ended, because each side of a network partition may have created one. */
#include "front/mqtt/cluster/takeover.h"

#include "base/blob.h"
#include "base/digits.h"
#include "base/hash.h"
#include "base/mem.h"
#include "codec/cursor.h"
#include "codec/json.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "front/render.h"

#include <string.h>

enum {
    CLIENT_BYTES  = 5 + DIGITS_HEX64 + 1,        /* length of the key prefix "mqtt/CLIENT/" */
    SESSION_BYTES = CLIENT_BYTES + DIGITS_HEX64, /* length of "mqtt/CLIENT/ID" */
    FILTER_ID_MAX = 268435455, /* largest subscription identifier: section 3.8.2.1.2 */
};

struct mqtt_takeover {
    bool         is_answered, is_stale, is_owner_checked, is_unpacked;
    bool         replaces; /* another broker had a session of another user, which ends */
    struct taken taken;    /* holds a reference to its session and to its records */
};

/* ---- asking the other brokers ---- */

static void
ask_other_brokers(struct conn *c, struct mqtt_conn *m, struct str client, bool is_clean)
{
    struct mqtt_server        *mqtt = mqtt_server_of(c);
    const struct mqtt_session *own  = mqtt_session_find(mqtt, client);
    const char *const          of[] = {MQTT_RECORDS, MQTT_WILLS};
    struct take_args           args = {.key      = hash64(client),
                                       .is_clean = is_clean,
                                       .is_here  = own && own->conn,
                                       .user     = mqtt_caller_of(c)};
    buf_reset(&mqtt->text);
    for (int i = 0; i < 2; i++) {
        render(&mqtt->text, str_of(of[i]));
        mqtt_render_id(&mqtt->text, args.key);
        render(&mqtt->text, STR("/\n"));
    }
    args.records             = buf_str(&mqtt->text);
    m->takeover              = mem_new(sizeof *m->takeover);
    m->takeover->is_answered = server_take(c, &args, &m->takeover->taken.stamp) != ERR_OK;
}

void
mqtt_taken(struct conn *c, enum err err, const struct taken *taken)
{
    struct mqtt_conn     *m = conn_state(c);
    struct mqtt_takeover *a = m->takeover;
    a->is_answered          = true;
    a->is_stale             = err != ERR_OK;
    a->taken                = *taken;
    if (taken->session)
        blob_keep((void *)(uintptr_t)taken->session);
    if (taken->records)
        blob_keep((void *)(uintptr_t)taken->records);
    conn_again(c);
}

void
mqtt_takeover_finish(struct mqtt_conn *m, struct mqtt_session *s)
{
    struct mqtt_takeover *a = m->takeover;
    if (!a)
        return;
    if (s) {
        s->stamp = a->taken.stamp;
        /* The brokers that were asked have dropped their replicas: send a new one. */
        s->replica.link_ups = 0;
        mqtt_will_on_connect(s, a->taken.is_alone);
    }
    blob_drop((void *)(uintptr_t)a->taken.session);
    blob_drop((void *)(uintptr_t)a->taken.records);
    mem_free(a);
    m->takeover = NULL;
}

/* ---- subscriptions and positions in records ---- */

static bool
is_member_true(const struct json_members *m, struct str name)
{
    const struct json_value *v  = json_member(m, name);
    bool                     on = false;
    return v && json_bool(v, &on) && on;
}

static uint32_t
number_of(const struct json_members *m, struct str name)
{
    const struct json_value *v = json_member(m, name);
    uint64_t                 n = 0;
    return v && json_u64(v, &n) && n <= UINT32_MAX ? (uint32_t)n : 0;
}

/* Would SUBSCRIBE accept this filter with these options? */
static bool
is_valid_subscription(struct str text, uint32_t qos, uint32_t id, bool *is_shared)
{
    struct str name, filter = text;
    *is_shared = mqtt_share_split(text, &name, &filter);
    return !client_filter_problem(filter) && !(*is_shared && topic_problem(name)) && qos <= 2 &&
           id <= FILTER_ID_MAX;
}

/* Adds the subscription in the record `r`, in the format of records.c.  Any broker may have written
 * the record, so an invalid one is ignored.  `is_own`: the record is under this session's id
 * already, and need not be written again. */
static void
add_subscription(struct conn *c, struct mqtt_session *s, const struct record *r, bool is_own)
{
    struct json_members      m;
    const char              *why;
    struct str               filter;
    uint8_t                 *room = mem_new(r->body.n + 1);
    const struct json_value *text =
        json_parse(r->body, &m, &why) == ERR_OK ? json_member(&m, STR("filter")) : NULL;
    const struct json_value *history   = text ? json_member(&m, STR("from")) : NULL;
    uint32_t                 qos       = text ? number_of(&m, STR("qos")) : 0;
    uint32_t                 id        = text ? number_of(&m, STR("id")) : 0;
    bool                     is_shared = false;
    bool                     is_sound  = text && json_text(text, room, &filter) &&
                    is_valid_subscription(filter, qos, id, &is_shared);
    struct subscriptions *all = is_shared ? &s->shared : &s->subscriptions;
    if (is_sound && !subscriptions_find(all, filter) &&
        s->subscriptions.count + s->shared.count < mqtt_limits_of(c)->filters &&
        (!is_shared || mqtt_share_join(c, s, filter) == ERR_OK)) {
        struct subscription *w = subscriptions_add(all, filter);
        w->qos                 = (uint8_t)qos;
        w->no_local            = is_member_true(&m, STR("no_local"));
        w->retain_as_published = is_member_true(&m, STR("retain_as_published"));
        w->id                  = id;
        w->has_record          = is_own;
        /* The history resumes where the record says, and ends here; newer messages are delivered
         * normally. */
        if (history && !is_shared) {
            w->lsn = server_lsn(s->server);
            subscriptions_set_history(all, w, history->raw);
        }
        mqtt_server_of(c)->counts.filters++;
        mqtt_sys_subscribe(s, filter, false);
        mqtt_save_subscription(s, w);
    }
    mem_free(room);
}

/* Returns the session id in a key "mqtt/CLIENT/ID". */
static uint64_t
session_id_of(struct str key)
{
    uint64_t id = 0;
    for (size_t i = CLIENT_BYTES; i < SESSION_BYTES; i++)
        id = id << 4 | (uint64_t)(key.p[i] <= '9' ? key.p[i] - '0' : key.p[i] - 'a' + 10);
    return id;
}

static bool
is_session(const struct record *r)
{
    return str_starts(r->key, STR(MQTT_RECORDS)) && r->key.n == SESSION_BYTES;
}

/* Finds the position at which the session with the record `r` resumes: the record's cursor, or else
 * the checkpoint of the process that wrote it, or else its "since".  `m` is the parsed record.
 * Returns false if the position is unknown. */
static bool
find_position(const struct server *s, const struct record *r, const struct json_members *m,
              struct vector *seen, uint64_t *stamp)
{
    const struct json_value *cursor = json_member(m, STR("cursor"));
    const struct json_value *by     = json_member(m, STR("by"));
    const char              *why;
    uint64_t                 nonce = 0;
    if (by && !str_to_u64(by->raw, &nonce))
        return false;
    if (!cursor && server_find_checkpoint(s, r, nonce, seen, stamp))
        return true;
    if (!cursor)
        cursor = json_member(m, STR("since"));
    return cursor && cursor_decode(cursor->raw, cursor_cluster_tag(server_facts(s)->cluster), seen,
                                   stamp, &why) == ERR_OK;
}

static bool
has_expired(const struct server *s, const struct record *r, const struct json_members *m)
{
    uint32_t expiry_s = number_of(m, STR("expiry"));
    int64_t  away_ms  = server_wall(s).ms - r->wall.ms;
    return json_member(m, STR("cursor")) && expiry_s != MQTT_NEVER_ENDS &&
           away_ms > expiry_s * INT64_C(1000);
}

bool
mqtt_record_has_expired(const struct server *s, const struct record *r)
{
    struct json_members m;
    const char         *why;
    return is_session(r) && json_parse(r->body, &m, &why) == ERR_OK && has_expired(s, r, &m);
}

/* The client has a second session, from the other side of a network partition.  Moves `s` back so
 * that it misses nothing that either session has yet to deliver. */
static void
rewind_to_other_session(struct mqtt_session *s, const struct record *other)
{
    struct json_members m;
    struct vector       seen;
    uint64_t            stamp;
    const char         *why;
    vector_init(&seen);
    if (s->resumes_by_vector && json_parse(other->body, &m, &why) == ERR_OK &&
        !has_expired(s->server, other, &m) && find_position(s->server, other, &m, &seen, &stamp)) {
        vector_lower(&s->seen, &seen);
        s->seen_stamp = stamp < s->seen_stamp ? stamp : s->seen_stamp;
    }
    vector_fini(&seen);
}

/* Adds the subscriptions of all the client's sessions to `s`, and ends the other sessions. */
static void
add_subscriptions(struct conn *c, struct mqtt_session *s, const struct record_set *records)
{
    char id[DIGITS_HEX64];
    digits_hex64(id, s->id);
    for (uint32_t i = 0; records && i < records->rows; i++) {
        const struct record *r = &records->row[i];
        if (!str_starts(r->key, STR(MQTT_RECORDS)))
            continue; /* the record of a will */
        struct str of     = str_cut(r->key, CLIENT_BYTES, SESSION_BYTES);
        bool       is_own = str_eq(of, (struct str){(const uint8_t *)id, DIGITS_HEX64});
        if (r->key.n > SESSION_BYTES)
            add_subscription(c, s, r, is_own);
        if (r->key.n > SESSION_BYTES || is_own)
            continue;
        rewind_to_other_session(s, r);
        mqtt_records_delete_session(mqtt_server_of(c), r->key);
    }
    mqtt_records_mark_outdated(s); /* the session's record names the broker that has it */
}

/* ---- the session ---- */

/* Reads the identifiers that wait for PUBREL.  Without `is_sure`, the handover is a copy, and the
 * client may have reused an identifier since; qos2_dedup.h then compares the messages. */
static void
unpack_received(struct mqtt_session *s, struct str *body, bool is_sure)
{
    for (uint64_t left = mqtt_field_get(body); left > 0 && body->n > 0; left--) {
        uint16_t id = (uint16_t)mqtt_field_get(body);
        if (is_sure)
            mqtt_set_awaiting_pubrel(s, id, true);
        else
            mqtt_dedup_mark_unreleased(s, id);
    }
}

/* Reads the messages in flight.  It skips a message that has not reached this broker, which will be
 * delivered as a new one, and a message within `done`, which the client has acknowledged. */
static void
unpack_flights(struct mqtt_session *s, struct str *body, const struct handover *handover,
               const struct vector *done)
{
    uint64_t count = mqtt_field_get(body);
    for (uint32_t i = 0; i < count && i < handover->sent_count && body->n > 0; i++) {
        uint16_t id         = (uint16_t)mqtt_field_get(body);
        uint64_t flags      = mqtt_field_get(body);
        bool     has_pubrec = flags & FLIGHT_RECEIVED;
        bool     is_over =
            !has_pubrec && (handover->sent[i].lsn == 0 || vector_has(done, handover->sent[i].mark));
        if (id == 0 || is_over || s->flights.count >= FLIGHTS_MAX || flight_find(&s->flights, id))
            continue;
        struct flight *f =
            flight_put(&s->flights, id, handover->sent[i].lsn, flags & FLIGHT_WANTS_PUBREC);
        f->mark        = handover->sent[i].mark;
        f->has_pubrec  = has_pubrec;
        f->is_retained = flags & FLIGHT_RETAINED;
        s->replica.is_used |= f->wants_pubrec;
    }
}

static void
unpack_finishing(struct mqtt_session *s, struct str *body)
{
    for (uint64_t left = mqtt_field_get(body); left > 0 && body->n > 0; left--) {
        struct str filter = mqtt_field_get_text(body);
        if (!subscriptions_find(&s->resend_filters, filter))
            subscriptions_add(&s->resend_filters, filter);
    }
}

/* Reads the filters whose retained messages are still to be sent.  An empty filter stands for all
 * subscriptions; see put_filters() in handover.c. */
static void
unpack_wanted_retained(struct mqtt_session *s, struct str *body)
{
    for (uint64_t left = mqtt_field_get(body); left > 0 && body->n > 0; left--) {
        struct str text = mqtt_field_get_text(body);
        for (uint32_t i = 0; text.n == 0 && i < s->subscriptions.count; i++)
            mqtt_retained_request(s, s->subscriptions.at[i], s->lsn);
        struct subscription *w = subscriptions_find(&s->subscriptions, text);
        if (w)
            mqtt_retained_request(s, w, s->lsn);
    }
}

static const struct record *
newest_session(const struct record_set *records)
{
    const struct record *newest = NULL;
    for (uint32_t i = 0; records && i < records->rows; i++) {
        const struct record *r = &records->row[i];
        if (is_session(r) && (!newest || r->lamport > newest->lamport))
            newest = r;
    }
    return newest;
}

/* Finds the position before which the client has acknowledged everything, according to the newest
 * session record.  It may be ahead of a lent copy or a replica.  `done` is empty if it is
 * unknown. */
static void
find_acknowledged(const struct server *s, const struct record_set *records, struct vector *done,
                  uint64_t *stamp)
{
    const struct record *r = newest_session(records);
    struct json_members  m;
    const char          *why;
    if (!r || json_parse(r->body, &m, &why) != ERR_OK || !find_position(s, r, &m, done, stamp))
        vector_reset(done);
}

/* May the handover be used?  A copy may not if its session had a record and that record is gone,
 * because the session has then ended. */
static bool
is_alive(const struct handover *handover, const struct record_set *records)
{
    struct str body = handover->body;
    mqtt_field_get(&body);
    mqtt_field_get_text(&body);
    uint64_t id = mqtt_field_get(&body);
    mqtt_field_get(&body);
    mqtt_field_get(&body);
    bool has_record = mqtt_field_get(&body) & SESSION_HAS_RECORD;
    for (uint32_t i = 0; records && i < records->rows; i++)
        if (is_session(&records->row[i]) && session_id_of(records->row[i].key) == id)
            return true;
    return handover->kind == HANDOVER_SESSION || !has_record;
}

/* Skips a list whose entries consist of `per_entry` numbers each. */
static void
skip_numbers(struct str *body, uint32_t per_entry)
{
    for (uint64_t left = mqtt_field_get(body); left > 0 && body->n > 0; left--)
        for (uint32_t i = 0; i < per_entry; i++)
            mqtt_field_get(body);
}

static void
skip_texts(struct str *body)
{
    for (uint64_t left = mqtt_field_get(body); left > 0 && body->n > 0; left--)
        mqtt_field_get_text(body);
}

/* The owner is the last field of the body, where an older release does not look. */
struct str
mqtt_handover_owner(const struct handover *handover)
{
    struct str body = handover->body;
    mqtt_field_get(&body);      /* format */
    mqtt_field_get_text(&body); /* client */
    for (int i = 0; i < 4; i++) /* id, expiry, last packet identifier, flags */
        mqtt_field_get(&body);
    skip_numbers(&body, 1); /* identifiers that wait for PUBREL */
    skip_numbers(&body, 2); /* messages in flight */
    skip_texts(&body);      /* filters needed to send those messages again */
    skip_texts(&body);      /* filters whose retained messages are still to be sent */
    mqtt_field_get(&body);  /* stamp */
    return mqtt_field_get_text(&body);
}

/* Creates the session from a handover.  Returns NULL if the limit of sessions is reached, or if the
 * handover has an unknown format or is for another client id with the same hash. */
static struct mqtt_session *
unpack_session(struct conn *c, struct str client, const struct taken *taken)
{
    const struct handover *handover = taken->session;
    bool                   is_sure  = handover->kind == HANDOVER_SESSION;
    struct str             body     = handover->body;
    struct vector          done;
    uint64_t               done_stamp = 0;
    if (mqtt_field_get(&body) != HANDOVER_FORMAT || !str_eq(mqtt_field_get_text(&body), client))
        return NULL;
    struct mqtt_session *s = mqtt_session_new(mqtt_server_of(c), client);
    if (!s)
        return NULL;
    s->id            = mqtt_field_get(&body);
    s->expiry_s      = (uint32_t)mqtt_field_get(&body);
    uint16_t id_last = (uint16_t)mqtt_field_get(&body);
    s->has_no_local  = mqtt_field_get(&body) & SESSION_NO_LOCAL;
    vector_init(&done);
    if (!is_sure)
        find_acknowledged(s->server, taken->records, &done, &done_stamp);
    unpack_received(s, &body, is_sure);
    unpack_flights(s, &body, handover, &done);
    s->flights.id_last = id_last;
    unpack_finishing(s, &body);
    s->lsn               = server_lsn(s->server);
    s->seen_stamp        = handover->seen_stamp > done_stamp ? handover->seen_stamp : done_stamp;
    s->resumes_by_vector = true;
    for (uint32_t i = 0; i < handover->seen_count; i++)
        if (vector_raise(&s->seen, handover->seen[i]) != ERR_OK)
            break; /* LIMIT: the client may get messages of the remaining streams again */
    if (vector_merge(&s->seen, &done) != ERR_OK)
        tracef(TRACE_DEBUG, "mqtt: client '%.*s' may get messages again", STR_ARG(client));
    vector_fini(&done);
    s->ends_at = s->will_at = MONO_NEVER;
    add_subscriptions(c, s, taken->records);
    unpack_wanted_retained(s, &body);
    uint64_t known = mqtt_field_get(&body);
    s->dedup_stamp = is_sure ? taken->stamp : known;
    mqtt_position_pin(s);
    mqtt_save_now(s);
    return s;
}

/* Creates the session from its records alone, replacing `own` if that is not NULL.  Returns false
 * if there is no session record, or it has expired, or the position is unknown. */
static bool
rebuild_from_records(struct conn *c, struct str client, const struct record_set *records,
                     struct mqtt_session *own)
{
    struct mqtt_server  *mqtt = mqtt_server_of(c);
    const struct record *r    = newest_session(records);
    struct json_members  m;
    struct vector        seen;
    uint64_t             stamp;
    const char          *why;
    vector_init(&seen);
    if (!r || json_parse(r->body, &m, &why) != ERR_OK || has_expired(mqtt->server, r, &m) ||
        !find_position(mqtt->server, r, &m, &seen, &stamp)) {
        vector_fini(&seen);
        return false;
    }
    if (own)
        mqtt_session_forget(own);
    struct mqtt_session *s = mqtt_session_new(mqtt, client);
    if (!s) {
        vector_fini(&seen);
        return true; /* too many sessions: CONNECT will be refused */
    }
    s->id                = session_id_of(r->key);
    s->expiry_s          = number_of(&m, STR("expiry"));
    s->seen              = seen;
    s->seen_stamp        = stamp;
    s->resumes_by_vector = true;
    s->lsn               = server_lsn(mqtt->server);
    s->ends_at = s->will_at = MONO_NEVER;
    /* The client may still hold identifiers of the dead broker; a random start makes a collision
     * unlikely. */
    s->flights.id_last = (uint16_t)mqtt_random(mqtt);
    add_subscriptions(c, s, records);
    mqtt_position_pin(s);
    mqtt_save_now(s);
    return true;
}

static bool
is_better(const struct handover *theirs, const struct mqtt_session *own)
{
    return theirs && (!own || theirs->stamp > own->stamp ||
                      (own->is_lent && theirs->kind == HANDOVER_SESSION));
}

/* For Clean Start (MQTT-3.1.2-4): ends the records of all the client's sessions except the local
 * one.  This includes the sessions of brokers that did not answer. */
static void
end_other_sessions(struct mqtt_server *mqtt, const struct mqtt_session *own,
                   const struct record_set *records)
{
    for (uint32_t i = 0; records && i < records->rows; i++) {
        const struct record *r = &records->row[i];
        if (is_session(r) && (!own || own->id != session_id_of(r->key)))
            mqtt_records_delete_session(mqtt, r->key);
    }
}

/* The local session continues.  Merges into it any session that the client got on the other side of
 * a network partition. */
static void
merge_other_sessions(struct conn *c, struct mqtt_session *own, const struct record_set *records)
{
    uint64_t lsn        = own->lsn > 0 ? own->lsn : server_lsn(own->server);
    bool     has_others = false;
    for (uint32_t i = 0; records && i < records->rows; i++)
        has_others |= is_session(&records->row[i]) && session_id_of(records->row[i].key) != own->id;
    if (!has_others)
        return;
    if (!own->resumes_by_vector)
        own->resumes_by_vector = server_vector_at(own->server, lsn, &own->seen, &own->seen_stamp);
    add_subscriptions(c, own, records);
    mqtt_position_pin(own);
    mqtt_save_now(own);
}

static void
adopt_session(struct conn *c, struct str client, const struct taken *taken)
{
    struct mqtt_server  *mqtt = mqtt_server_of(c);
    struct mqtt_session *own  = mqtt_session_find(mqtt, client);
    if (own && own->conn) /* the client has made another connection to this broker meanwhile */
        return;
    if (is_better(taken->session, own) && is_alive(taken->session, taken->records)) {
        if (own)
            mqtt_session_forget(own);
        unpack_session(c, client, taken);
        return;
    }
    if (own && !own->is_lent)
        merge_other_sessions(c, own, taken->records);
    if ((own && !own->is_lent) || rebuild_from_records(c, client, taken->records, own) || !own)
        return;
    own->is_lent = false; /* the broker that took the session is gone, and left no usable record */
    add_subscriptions(c, own, taken->records);
}

/* Checks, once, whether this user may have the sessions that other brokers have, or had when they
 * went down.  Returns DENIED if not. */
static enum err
check_owner_elsewhere(struct conn *c, struct mqtt_takeover *a, struct str client)
{
    struct mqtt_owner owner;
    if (a->is_owner_checked)
        return ERR_OK;
    enum owner_verdict verdict = mqtt_owner_judge_takeover(
        c, mqtt_session_find(mqtt_server_of(c), client), &a->taken, &owner);
    a->is_owner_checked = true;
    a->replaces         = verdict == OWNER_REPLACE;
    if (verdict != OWNER_DENY)
        return ERR_OK;
    mqtt_owner_log_denial(c, client, &owner);
    return ERR_DENIED;
}

enum err
mqtt_takeover_run(struct conn *c, struct mqtt_conn *m, struct str client, bool *is_clean)
{
    struct mqtt_server *mqtt = mqtt_server_of(c);
    if (!m->takeover)
        ask_other_brokers(c, m, client, *is_clean);
    struct mqtt_takeover *a = m->takeover;
    if (!a->is_answered)
        return ERR_BUSY;
    if (a->is_stale)
        return ERR_STALE;
    if (check_owner_elsewhere(c, a, client) != ERR_OK)
        return ERR_DENIED;
    *is_clean |= a->replaces;
    if (a->is_unpacked)
        return ERR_OK;
    struct mqtt_session *own = mqtt_session_find(mqtt, client);
    if (own && own->is_lent && mqtt_owner_verdict(own, mqtt_caller_of(c)) != OWNER_RESUME)
        mqtt_session_forget(own);
    if (mqtt_wills_resolve_old(mqtt, a->taken.records, *is_clean) == ERR_BUSY) {
        conn_again(c);
        return ERR_BUSY;
    }
    if (*is_clean)
        end_other_sessions(mqtt, mqtt_session_find(mqtt, client), a->taken.records);
    else
        adopt_session(c, client, &a->taken);
    a->is_unpacked = true;
    return ERR_OK;
}
