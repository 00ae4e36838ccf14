/* takeover.c - turns the answers of the other brokers into a local session.  See takeover.h.
 *
 * adopt_session() chooses among these sources:
 *
 *   1. a handover, if there is no local session or the handover is more recent: the session
 *      itself, or else a lent copy or a QoS 2 replica, which may be out of date;
 *   2. the local session, unless it was lent to another broker;
 *   3. the local copy that was lent, if its record still exists;
 *   4. the session's records, with the dead broker's checkpoint as the position.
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
#include "front/cluster.h"
#include "front/render.h"

#include <string.h>

enum {
    CLIENT_BYTES  = 5 + DIGITS_HEX64 + 1,        /* length of the key prefix "mqtt/CLIENT/" */
    SESSION_BYTES = CLIENT_BYTES + DIGITS_HEX64, /* length of "mqtt/CLIENT/ID" */
    RETRY_MS      = 20,
    FILTER_ID_MAX = 268435455, /* largest subscription identifier: section 3.8.2.1.2 */
};

struct mqtt_takeover {
    struct conn *conn;
    struct list  in; /* link in mqtt_restart.waiting */
    bool         is_asked, is_answered, is_stale, is_owner_checked, is_unpacked;
    bool         is_here;  /* the client had another connection here, so no broker was asked */
    bool         forks;    /* the session that is resumed may not have its latest state */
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
    m->takeover->is_asked    = true;
    m->takeover->is_here     = args.is_here;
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

/* Has every other broker said what it has of the client? */
static bool
have_all_answered(const struct server *s, const struct mqtt_takeover *a)
{
    return !a->taken.is_alone && !server_is_lost(s, STR(""), 0);
}

static void
finish_accepted(struct mqtt_conn *m, struct mqtt_session *s, const struct mqtt_takeover *a)
{
    bool is_complete = have_all_answered(s->server, a);
    bool was_forked  = s->is_forked;
    /* A new session is a fork as well, if an unreachable broker may have an older one. */
    bool is_new = s->stamp == 0;
    s->stamp    = a->taken.stamp;
    if (s->rival != RIVAL_ENDED) /* this connection is the latest, whatever the records said */
        s->rival = s->rival != RIVAL_NONE ? RIVAL_OLDER : RIVAL_NONE;
    m->rival_at               = server_now(s->server);
    s->position.has_old_stamp = s->has_moved;
    s->replica.link_ups       = 0; /* the replicas at the peers have the old stamp */
    mqtt_will_on_connect(s, a->taken.is_alone);
    if (!server_has_others(s->server))
        return;
    mqtt_packet_ids_on_connect(s, a->forks || (is_new && !is_complete));
    m->is_in_doubt = s->is_forked || a->is_here || !is_complete;
    if (s->is_forked != was_forked)
        mqtt_records_mark_outdated(s);
    else if (!s->has_record)
        mqtt_records_update(s);
}

void
mqtt_takeover_finish(struct mqtt_conn *m, struct mqtt_session *s)
{
    struct mqtt_takeover *a = m->takeover;
    if (!a) {
        if (s) /* the broker has just made up the client id */
            mqtt_packet_ids_on_connect(s, false);
        return;
    }
    if (s)
        finish_accepted(m, s, a);
    list_remove(&a->in);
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
        struct str            of     = str_cut(r->key, CLIENT_BYTES, SESSION_BYTES);
        bool                  is_own = str_eq(of, (struct str){(const uint8_t *)id, DIGITS_HEX64});
        struct session_record theirs;
        if (r->key.n > SESSION_BYTES) {
            add_subscription(c, s, r, is_own);
            continue;
        }
        s->is_forked |= mqtt_record_parse(r, &theirs) && theirs.is_forked;
        if (is_own)
            continue;
        rewind_to_other_session(s, r);
        mqtt_records_delete_session(mqtt_server_of(c), r->key);
    }
    s->has_moved = true;
    mqtt_records_mark_outdated(s); /* the session's record names the broker that has it */
}

/* ---- the session ---- */

/* Reads the messages in flight.  It gives up a message that has not reached this broker, which will
 * be delivered as a new one.  A QoS 1 message of a share goes back to its share. */
static void
unpack_flights(struct mqtt_session *s, struct str *body, const struct handover *handover)
{
    uint64_t count = mqtt_field_get(body);
    for (uint32_t i = 0; i < count && i < handover->sent_count && body->n > 0; i++) {
        uint16_t id          = (uint16_t)mqtt_field_get(body);
        uint64_t flags       = mqtt_field_get(body);
        bool     is_returned = flags & FLIGHT_SHARED && !(flags & FLIGHT_WANTS_PUBREC);
        if (id == 0 || is_returned || s->flights.count >= FLIGHTS_MAX ||
            flight_find(&s->flights, id))
            continue;
        struct flight *f = flight_put(&s->flights, id, handover->sent[i].lsn,
                                      flags & (FLIGHT_WANTS_PUBREC | FLIGHT_RECEIVED));
        f->mark          = handover->sent[i].mark;
        f->has_pubrec    = flags & FLIGHT_RECEIVED;
        f->is_retained   = flags & FLIGHT_RETAINED;
        f->share         = flags & FLIGHT_SHARED ? MQTT_SHARE_ELSEWHERE : 0;
        if (f->lsn == 0)
            flight_give_up(&s->flights, f);
    }
}

/* Keeps the filters of the session's shares, by which the messages in flight of those shares are
 * found in the log. */
static void
add_share_filters(struct mqtt_session *s)
{
    bool has_shared = false;
    for (uint32_t i = 0; i < s->flights.cap; i++)
        has_shared |= s->flights.at[i].id != 0 && s->flights.at[i].share != 0;
    for (uint32_t i = 0; has_shared && i < s->shared.count; i++) {
        struct str name, filter;
        if (mqtt_share_split(s->shared.at[i]->filter, &name, &filter) &&
            !subscriptions_find(&s->resend_filters, filter))
            subscriptions_add(&s->resend_filters, filter);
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

static const struct record *
find_session_record(const struct record_set *records, uint64_t id)
{
    for (uint32_t i = 0; records && i < records->rows; i++)
        if (is_session(&records->row[i]) && session_id_of(records->row[i].key) == id)
            return &records->row[i];
    return NULL;
}

/* A copy of a session may lag behind the client.  Advances the copy `s`, which resumes by vector,
 * to the position in the session's record, before which the client has acknowledged everything.
 * That position says nothing about messages of shares. */
static void
advance_copy(struct mqtt_session *s, const struct record_set *records)
{
    const struct record *r = find_session_record(records, s->id);
    struct json_members  m;
    struct vector        done;
    uint64_t             stamp;
    const char          *why;
    vector_init(&done);
    if (r && json_parse(r->body, &m, &why) == ERR_OK &&
        find_position(s->server, r, &m, &done, &stamp)) {
        for (uint32_t i = 0; i < s->flights.cap; i++) {
            struct flight *f = &s->flights.at[i];
            if (f->id != 0 && !f->has_pubrec && f->share == 0 && f->mark.stream != 0 &&
                vector_has(&done, f->mark))
                flight_end(&s->flights, f);
        }
        s->seen_stamp = stamp > s->seen_stamp ? stamp : s->seen_stamp;
        if (vector_merge(&s->seen, &done) != ERR_OK)
            tracef(TRACE_DEBUG, "mqtt: client '%.*s' may get messages again", STR_ARG(s->client));
    }
    vector_fini(&done);
}

/* Returns the record of the session in a handover, or NULL.  Sets *flags to the session's flags. */
static const struct record *
find_handover_record(const struct taken *taken, uint64_t *flags)
{
    struct str body = taken->session->body;
    mqtt_field_get(&body);      /* format */
    mqtt_field_get_text(&body); /* client */
    uint64_t id = mqtt_field_get(&body);
    mqtt_field_get(&body); /* expiry */
    mqtt_field_get(&body); /* last packet identifier */
    *flags = mqtt_field_get(&body);
    return find_session_record(taken->records, id);
}

/* May the handover be used?  A copy may not if its session had a record and that record is gone or
 * has expired, because the session has then ended. */
static bool
is_alive(const struct server *s, const struct taken *taken)
{
    uint64_t             flags;
    const struct record *r = find_handover_record(taken, &flags);
    return taken->session->kind == HANDOVER_SESSION ||
           (r ? !mqtt_record_has_expired(s, r) : !(flags & SESSION_HAS_RECORD));
}

/* Is the handover the session's latest state?  Its broker may not know yet of a later connection.
 */
static bool
is_latest(const struct taken *taken)
{
    uint64_t              flags;
    struct session_record theirs;
    const struct record  *r = find_handover_record(taken, &flags);
    return taken->session->kind == HANDOVER_SESSION &&
           !(r && mqtt_record_parse(r, &theirs) && theirs.stamp > taken->session->stamp);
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

/* The owner is near the end of the body, where an older release does not look. */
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

/* Reads the fields after the filters.  A copy lists identifiers whose messages may have died with
 * their broker, so they count only if this broker has those messages. */
static void
unpack_last_fields(struct mqtt_session *s, struct str *body, const struct taken *taken,
                   bool is_sure)
{
    struct mark after = taken->session->after;
    s->dedup_stamp    = mqtt_field_get(body);
    mqtt_field_get_text(body); /* the owner */
    mqtt_dedup_get_digests(
        s, body, is_sure || after.stream == 0 || vector_has(server_vector(s->server), after));
    if (is_sure)
        s->dedup_stamp = taken->stamp;
    else
        mqtt_dedup_free_unknown_ids(s);
}

/* Completes a session that has come to this broker. */
static void
settle_in(struct mqtt_session *s, const struct taken *taken)
{
    s->stamp   = taken->stamp;
    s->lsn     = server_lsn(s->server);
    s->ends_at = s->will_at = MONO_NEVER;
    add_share_filters(s);
    mqtt_replica_on_arrival(s);
    mqtt_position_rewrite(s);
    mqtt_save_now(s);
}

/* Creates the session from a handover.  Does nothing if the limit of sessions is reached, or if the
 * handover has an unknown format or is for another client id with the same hash. */
static void
unpack_session(struct conn *c, struct str client, const struct taken *taken, bool is_sure)
{
    const struct handover *handover = taken->session;
    struct str             body     = handover->body;
    if (mqtt_field_get(&body) != HANDOVER_FORMAT || !str_eq(mqtt_field_get_text(&body), client))
        return;
    struct mqtt_session *s = mqtt_session_new(mqtt_server_of(c), client);
    if (!s)
        return;
    s->id              = mqtt_field_get(&body);
    s->stamp           = handover->stamp;
    s->expiry_s        = (uint32_t)mqtt_field_get(&body);
    s->flights.id_last = (uint16_t)mqtt_field_get(&body);
    uint64_t flags     = mqtt_field_get(&body);
    s->has_no_local    = flags & SESSION_NO_LOCAL;
    s->is_forked       = flags & SESSION_FORKED;
    for (uint64_t left = mqtt_field_get(&body); left > 0 && body.n > 0; left--) {
        uint16_t id = (uint16_t)mqtt_field_get(&body);
        if (id != 0)
            mqtt_set_awaiting_pubrel(s, id, true);
    }
    unpack_flights(s, &body, handover);
    unpack_finishing(s, &body);
    s->lsn               = server_lsn(s->server);
    s->seen_stamp        = handover->seen_stamp;
    s->resumes_by_vector = true;
    for (uint32_t i = 0; i < handover->seen_count; i++)
        if (vector_raise(&s->seen, handover->seen[i]) != ERR_OK)
            break; /* LIMIT: the client may get messages of the remaining streams again */
    if (!is_sure)
        advance_copy(s, taken->records);
    add_subscriptions(c, s, taken->records);
    unpack_wanted_retained(s, &body);
    unpack_last_fields(s, &body, taken, is_sure);
    settle_in(s, taken);
}

/* Continues the lent copy `own`, because the broker that took the session is gone.  Returns false
 * if the session has ended, or if the position of the copy is unknown. */
static bool
revive_lent(struct conn *c, struct mqtt_session *own, const struct taken *taken)
{
    const struct record *r = find_session_record(taken->records, own->id);
    struct vector        seen;
    vector_init(&seen);
    if (!r || mqtt_record_has_expired(own->server, r) ||
        !mqtt_position_sent(own, &seen, &own->seen_stamp)) {
        vector_fini(&seen);
        return false;
    }
    vector_fini(&own->seen);
    own->seen              = seen;
    own->resumes_by_vector = true;
    own->is_lent           = false;
    own->is_first_fork     = false;
    advance_copy(own, taken->records);
    add_subscriptions(c, own, taken->records);
    settle_in(own, taken);
    return true;
}

/* Creates the session from its records alone.  Does nothing if there is no session record, or it
 * has expired, or the position is unknown, or the limit of sessions is reached. */
static void
rebuild_from_records(struct conn *c, struct str client, const struct taken *taken)
{
    struct mqtt_server      *mqtt    = mqtt_server_of(c);
    const struct record_set *records = taken->records;
    const struct record     *r       = newest_session(records);
    struct json_members      m;
    struct vector            seen;
    uint64_t                 stamp;
    const char              *why;
    vector_init(&seen);
    if (!r || json_parse(r->body, &m, &why) != ERR_OK || has_expired(mqtt->server, r, &m) ||
        !find_position(mqtt->server, r, &m, &seen, &stamp)) {
        vector_fini(&seen);
        return;
    }
    struct mqtt_session *s = mqtt_session_new(mqtt, client);
    if (!s) {
        vector_fini(&seen);
        return;
    }
    s->id                = session_id_of(r->key);
    s->expiry_s          = number_of(&m, STR("expiry"));
    s->seen              = seen;
    s->seen_stamp        = stamp;
    s->resumes_by_vector = true;
    /* The client may still hold identifiers of a broker of an older release; a random start makes a
     * collision unlikely. */
    s->flights.id_last = (uint16_t)mqtt_random(mqtt);
    add_subscriptions(c, s, records);
    settle_in(s, taken);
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

/* Has the client made this subscription at another broker, without the knowledge of `own`? */
static bool
is_missing_subscription(const struct mqtt_session *own, const struct record *r)
{
    return str_starts(r->key, STR(MQTT_RECORDS)) && r->key.n > SESSION_BYTES &&
           !str_eq(r->origin, server_origin(own->server)) &&
           !mqtt_records_has_deleted(server_mqtt(own->server), r->key);
}

/* The local session continues.  Merges into it any session or subscription that the client got on
 * the other side of a network partition. */
static void
merge_other_sessions(struct conn *c, struct mqtt_session *own, const struct record_set *records)
{
    uint64_t lsn        = own->lsn > 0 ? own->lsn : server_lsn(own->server);
    bool     has_others = false;
    for (uint32_t i = 0; records && i < records->rows; i++)
        has_others |= is_session(&records->row[i]) && session_id_of(records->row[i].key) != own->id;
    for (uint32_t i = 0; own->has_moved && !has_others && records && i < records->rows; i++)
        if (is_missing_subscription(own, &records->row[i]))
            add_subscription(c, own, &records->row[i], true);
    if (!has_others)
        return;
    if (!own->resumes_by_vector)
        own->resumes_by_vector = server_vector_at(own->server, lsn, &own->seen, &own->seen_stamp);
    add_subscriptions(c, own, records);
    mqtt_position_pin(own);
    mqtt_save_now(own);
}

/* Sets a->forks unless the session is certain to have its latest state. */
static void
adopt_session(struct conn *c, struct str client, struct mqtt_takeover *a)
{
    struct mqtt_server  *mqtt        = mqtt_server_of(c);
    const struct taken  *taken       = &a->taken;
    struct mqtt_session *own         = mqtt_session_find(mqtt, client);
    bool                 is_complete = have_all_answered(mqtt->server, a);
    if (own && own->conn) /* the client has made another connection to this broker meanwhile */
        return;
    if (is_better(taken->session, own) && is_alive(mqtt->server, taken)) {
        bool is_sure = is_latest(taken);
        a->forks     = !is_sure || !is_complete;
        if (own)
            mqtt_session_forget(own);
        unpack_session(c, client, taken, is_sure);
        return;
    }
    if (own && !own->is_lent) {
        /* A crash may have lost the row which says that the session was handed over. */
        a->forks = own->is_restored && !is_complete;
        merge_other_sessions(c, own, taken->records);
        return;
    }
    if (!own || !revive_lent(c, own, taken)) {
        if (own)
            mqtt_session_forget(own);
        rebuild_from_records(c, client, taken);
    }
    a->forks = mqtt_session_find(mqtt, client);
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
    a->replaces |= verdict == OWNER_REPLACE;
    if (verdict != OWNER_DENY)
        return ERR_OK;
    mqtt_owner_log_denial(c, client, &owner);
    return ERR_DENIED;
}

/* ---- CONNECT ---- */

/* Has the client hung up without waiting for CONNACK?  It may have given up on this broker long
 * ago, and be connected to another one.  A client that has sent further packets is served, because
 * it may merely not care about the answers. */
static bool
is_abandoned(const struct conn *c, const struct mqtt_conn *m)
{
    return m->is_connect_last && conn_is_hung_up(c) && server_has_others(conn_server(c));
}

/* Would this CONNECT leave no trace?  A health check sends such a packet, and may close its half of
 * the connection before it reads CONNACK. */
static bool
is_traceless(const struct mqtt_server *mqtt, const struct mqtt_connect *k)
{
    struct mqtt_property expiry;
    return k->clean && !k->has_will && !mqtt_session_find(mqtt, k->client) &&
           !mqtt_property_find(k->properties, MQTT_SESSION_EXPIRY, &expiry);
}

/* Asks the other brokers if that is possible and necessary.  Returns OK, BUSY or STALE. */
static enum err
begin_takeover(struct conn *c, struct mqtt_conn *m, const struct mqtt_connect *k)
{
    struct mqtt_server   *mqtt = mqtt_server_of(c);
    struct mqtt_takeover *a    = m->takeover;
    list_remove(&a->in);
    if (is_abandoned(c, m)) {
        a->is_asked = a->is_answered = true;
        return is_traceless(mqtt, k) ? ERR_OK : ERR_STALE;
    }
    if (!k->clean && !server_has_caught_up(mqtt->server)) {
        list_push_back(&mqtt->restart.waiting, &a->in);
        return ERR_BUSY;
    }
    struct mqtt_session *own = mqtt_session_find(mqtt, k->client);
    if (own)
        mqtt_rival_settle(own);
    /* The client has left its old connection here, and has ended the session elsewhere. */
    a->replaces = own && own->conn && own->rival == RIVAL_ENDED;
    ask_other_brokers(c, m, k->client, k->clean);
    return ERR_OK;
}

/* Returns the conn's takeover, and creates it if there is none yet. */
static struct mqtt_takeover *
takeover_of(struct conn *c, struct mqtt_conn *m)
{
    if (!m->takeover) {
        m->takeover       = mem_new(sizeof *m->takeover);
        m->takeover->conn = c;
        list_init(&m->takeover->in);
    }
    return m->takeover;
}

void
mqtt_takeover_retry_soon(struct conn *c, struct mqtt_conn *m)
{
    struct mqtt_restart  *r = &mqtt_server_of(c)->restart;
    struct mqtt_takeover *a = takeover_of(c, m);
    list_remove(&a->in);
    list_push_back(&r->waiting, &a->in);
    if (r->retry.slot == 0)
        server_timer(conn_server(c), &r->retry, mono_after(server_now(conn_server(c)), RETRY_MS));
}

void
mqtt_takeover_resume_waiting(struct mqtt_server *mqtt)
{
    LIST_EACH(at, &mqtt->restart.waiting)
    {
        list_remove(at);
        conn_again(LIST_OF(at, struct mqtt_takeover, in)->conn);
    }
}

enum err
mqtt_takeover_run(struct conn *c, struct mqtt_conn *m, const struct mqtt_connect *k, bool *is_clean)
{
    struct mqtt_server   *mqtt   = mqtt_server_of(c);
    struct str            client = k->client;
    struct mqtt_takeover *a      = takeover_of(c, m);
    enum err              e      = a->is_asked ? ERR_OK : begin_takeover(c, m, k);
    if (e != ERR_OK)
        return e;
    if (!a->is_answered)
        return ERR_BUSY;
    if (a->is_stale)
        return ERR_STALE;
    struct mqtt_session *own = mqtt_session_find(mqtt, client);
    if (own && !a->is_unpacked) /* records may have arrived during the wait */
        mqtt_rival_settle(own);
    if (check_owner_elsewhere(c, a, client) != ERR_OK)
        return ERR_DENIED;
    *is_clean |= a->replaces;
    if (a->is_unpacked)
        return ERR_OK;
    if (own && own->is_lent && mqtt_owner_verdict(own, mqtt_caller_of(c)) != OWNER_RESUME)
        mqtt_session_forget(own);
    if (mqtt_wills_resolve_old(mqtt, a->taken.records, *is_clean) == ERR_BUSY) {
        mqtt_takeover_retry_soon(c, m);
        return ERR_BUSY;
    }
    if (*is_clean)
        end_other_sessions(mqtt, mqtt_session_find(mqtt, client), a->taken.records);
    else
        adopt_session(c, client, a);
    a->is_unpacked = true;
    return ERR_OK;
}
