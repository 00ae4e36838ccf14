#include "front/mqtt/cluster/adopt.h"

#include "base/digits.h"
#include "base/mem.h"
#include "codec/cursor.h"
#include "codec/json.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "front/cluster.h"
#include "front/mqtt/cluster/awaited.h"

enum {
    CLIENT_BYTES  = 5 + DIGITS_HEX64 + 1,        /* length of the key prefix "mqtt/CLIENT/" */
    SESSION_BYTES = CLIENT_BYTES + DIGITS_HEX64, /* length of "mqtt/CLIENT/ID" */
    FILTER_ID_MAX = 268435455, /* largest subscription identifier: section 3.8.2.1.2 */
};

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
        w->refuses_retained    = is_member_true(&m, STR("refuses_retained"));
        w->id                  = id;
        w->has_record          = is_own;
        /* The history resumes where the record says, and ends here; newer messages are delivered
         * normally. */
        if (history && !is_shared) {
            w->lsn = server_lsn(s->server);
            subscriptions_set_history(all, w, history->raw);
            subscriptions_set_last(all, w, number_of(&m, STR("last")));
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
 * its "since" merged with the checkpoint of the process that wrote it.  `m` is the parsed record.
 * Returns false if the position is unknown. */
static bool
find_position(const struct server *s, const struct record *r, const struct json_members *m,
              struct vector *seen, uint64_t *stamp)
{
    const struct json_value *cursor = json_member(m, STR("cursor"));
    const struct json_value *by     = json_member(m, STR("by"));
    const char              *why;
    const struct json_value *since = json_member(m, STR("since"));
    uint32_t                 tag   = cursor_cluster_tag(server_facts(s)->cluster);
    uint64_t                 nonce = 0;
    if (by && !str_to_u64(by->raw, &nonce))
        return false;
    if (cursor)
        return cursor_decode(cursor->raw, tag, seen, stamp, &why) == ERR_OK;
    /* The last checkpoint that has reached this broker may be older than the record. */
    bool has_since = since && cursor_decode(since->raw, tag, seen, stamp, &why) == ERR_OK;
    if (!has_since)
        seen->count = 0;
    uint64_t checkpoint_stamp = 0;
    if (!server_find_checkpoint(s, r, nonce, seen, &checkpoint_stamp))
        return has_since;
    if (!has_since || checkpoint_stamp > *stamp)
        *stamp = checkpoint_stamp;
    return true;
}

bool
mqtt_record_position(const struct server *s, const struct record *r, struct vector *seen)
{
    struct json_members m;
    uint64_t            stamp;
    const char         *why;
    return json_parse(r->body, &m, &why) == ERR_OK && find_position(s, r, &m, seen, &stamp);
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
        vector_lower(&s->finished, &seen);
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
        s->has_outdated_record |= is_own;
        if (is_own)
            continue;
        rewind_to_other_session(s, r);
        mqtt_records_delete_session(mqtt_server_of(c), r->key);
    }
    s->has_moved = true;
    mqtt_records_mark_outdated(s); /* the session's record names the broker that has it */
}

/* ---- the session ---- */

/* Reads the messages in flight.  A QoS 1 message of a share goes back to its share. */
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
            if (!s->subscriptions.at[i]->refuses_retained)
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

uint16_t
mqtt_handover_find_flight(const struct handover *handover, const struct mqtt_session *s,
                          struct mark message)
{
    struct str body = handover->body;
    if (message.stream == 0 || mqtt_field_get(&body) != HANDOVER_FORMAT ||
        !str_eq(mqtt_field_get_text(&body), s->client) || mqtt_field_get(&body) != s->id)
        return 0;
    for (int i = 0; i < 3; i++) /* expiry, last packet identifier, flags */
        mqtt_field_get(&body);
    skip_numbers(&body, 1); /* identifiers that wait for PUBREL */
    uint64_t count = mqtt_field_get(&body);
    for (uint32_t i = 0; i < count && i < handover->sent_count && body.n > 0; i++) {
        uint16_t    id    = (uint16_t)mqtt_field_get(&body);
        uint64_t    flags = mqtt_field_get(&body);
        struct mark sent  = handover->sent[i].mark;
        if (flags == FLIGHT_WANTS_PUBREC && sent.stream == message.stream &&
            sent.seq == message.seq)
            return id;
    }
    return 0;
}

/* Reads the fields after the filters.  The messages of the listed identifiers may have died with
 * their broker, so the identifiers count only if this broker has those messages. */
static void
unpack_last_fields(struct mqtt_session *s, struct str *body, const struct taken *taken,
                   bool is_sure)
{
    struct mark after = taken->session->after;
    bool has_messages = after.stream == 0 || vector_has(server_visible_vector(s->server), after);
    s->dedup_stamp    = mqtt_field_get(body);
    mqtt_field_get_text(body); /* the owner */
    if (is_sure && !has_messages)
        mqtt_dedup_get_missing(s, body);
    else
        mqtt_dedup_get_digests(s, body, has_messages);
    if (!s->is_dedup_inherited)
        s->dedup_stamp = taken->stamp;
    if (!is_sure)
        mqtt_dedup_free_unknown_ids(s);
    else
        mqtt_dedup_get_fetched(s, body);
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

/* A lent copy of a forked session may have lost against a rival, which may have repeated old states
 * since (rival.h).  So the client gets the retained messages after the position in the record. */
static void
repeat_states_of_lent_copy(struct mqtt_session *s, const struct record_set *records)
{
    const struct record *r = s->is_forked ? find_session_record(records, s->id) : NULL;
    struct vector        settled;
    vector_init(&settled);
    if (r && mqtt_record_position(s->server, r, &settled) && !vector_covers(&settled, &s->seen))
        mqtt_retained_repeat(s, &settled);
    vector_fini(&settled);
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

    s->is_dedup_inherited = !is_sure || flags & SESSION_DEDUP_INHERITED;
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
    mqtt_awaited_rewind(s, handover);
    if (!is_sure)
        advance_copy(s, taken->records);
    add_subscriptions(c, s, taken->records);
    mqtt_awaited_on_arrival(s);
    unpack_wanted_retained(s, &body);
    unpack_last_fields(s, &body, taken, is_sure);
    if (handover->kind == HANDOVER_LENT)
        repeat_states_of_lent_copy(s, taken->records);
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
    own->seen               = seen;
    own->resumes_by_vector  = true;
    own->dedup_stamp        = mqtt_dedup_known_stamp(own);
    own->is_dedup_inherited = true;
    own->is_lent            = false;
    own->is_first_fork      = false;
    advance_copy(own, taken->records);
    add_subscriptions(c, own, taken->records);
    repeat_states_of_lent_copy(own, taken->records);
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
    s->flights.id_last    = (uint16_t)mqtt_random(mqtt);
    s->is_dedup_inherited = true;
    add_subscriptions(c, s, records);
    settle_in(s, taken);
}

static uint64_t
read_session_id(const struct handover *handover)
{
    struct str body = handover->body;
    mqtt_field_get(&body);      /* format */
    mqtt_field_get_text(&body); /* client */
    return mqtt_field_get(&body);
}

/* Has `own` come with a copy of another broker's disk, while its connection went on there?  The
 * handover is then of the same connection, but newer than the disk from which this broker started.
 * A replica that this process has sent would look the same, so it does not count. */
static bool
is_outdated_clone(const struct mqtt_session *own, const struct handover *theirs)
{
    uint64_t start_stamp = server_mqtt(own->server)->wills.start_stamp;
    return theirs->stamp == own->stamp && own->stamp <= start_stamp &&
           theirs->seen_stamp > start_stamp && read_session_id(theirs) == own->id &&
           (theirs->kind == HANDOVER_SESSION || !own->replica.is_sent);
}

static bool
is_better(const struct handover *theirs, const struct mqtt_session *own)
{
    return theirs && (!own || theirs->stamp > own->stamp || is_outdated_clone(own, theirs) ||
                      (own->is_lent && theirs->kind == HANDOVER_SESSION));
}

void
mqtt_end_other_sessions(struct mqtt_server *mqtt, const struct mqtt_session *own,
                        const struct record_set *records)
{
    /* The end of a lent copy, for example, leaves the records alone. */
    bool ends_own_records = own && (own->has_record || own->has_outdated_record);
    for (uint32_t i = 0; records && i < records->rows; i++) {
        const struct record *r = &records->row[i];
        if (is_session(r) && (!ends_own_records || own->id != session_id_of(r->key)))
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

/* Makes room for another copy of the session.  `own` may be NULL. */
static void
discard_copy(struct mqtt_session *own)
{
    if (!own)
        return;
    mqtt_dedup_on_replaced(own);
    mqtt_session_forget(own);
}

bool
mqtt_adopt_session(struct conn *c, struct str client, const struct taken *taken, bool is_complete)
{
    struct mqtt_server  *mqtt = mqtt_server_of(c);
    struct mqtt_session *own  = mqtt_session_find(mqtt, client);
    if (own && own->conn) /* the client has made another connection to this broker meanwhile */
        return false;
    if (is_better(taken->session, own) && is_alive(mqtt->server, taken)) {
        bool     is_sure = is_latest(taken);
        uint64_t limit   = mqtt_dedup_stamp_limit(own);
        /* A copy does not know which QoS 0 messages the client got here just before a crash. */
        uint64_t qos0_from_lsn = own ? own->qos0_from_lsn : 0;
        discard_copy(own);
        unpack_session(c, client, taken, is_sure);
        struct mqtt_session *s = mqtt_session_find(mqtt, client);
        mqtt_dedup_limit_stamp(s, limit);
        if (s && taken->session->kind != HANDOVER_SESSION)
            s->qos0_from_lsn = qos0_from_lsn;
        return !is_sure || !is_complete;
    }
    if (own && !own->is_lent) {
        merge_other_sessions(c, own, taken->records);
        /* A crash may have lost the row which says that the session was handed over. */
        return own->is_restored && !is_complete;
    }
    if (!own || !revive_lent(c, own, taken)) {
        discard_copy(own);
        rebuild_from_records(c, client, taken);
    }
    return mqtt_session_find(mqtt, client);
}
