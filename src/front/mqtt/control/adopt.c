#include "front/mqtt/control/adopt.h"

#include "base/mem.h"
#include "core/types/session_copy.h"
#include "core/types/vector.h"
#include "front/calm.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/qos2_dedup.h"
#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/control/install.h"
#include "front/mqtt/control/lifecycle.h"
#include "front/mqtt/deliver/awaited.h"
#include "front/mqtt/deliver/retained.h"
#include "front/mqtt/owed.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/share/share.h"

/* ---- the records ---- */

/* A session's record, decoded.  `row` is NULL if there is no such record, or if it is malformed. */
struct found_record {
    const struct record *row;
    struct session_image image; /* has no lists, and so needs no image_fini() */
};

static bool
is_session(const struct record *r)
{
    return str_starts(r->key, STR(MQTT_RECORDS)) && r->key.n == MQTT_SESSION_KEY_BYTES;
}

static bool
is_subscription(const struct record *r)
{
    return str_starts(r->key, STR(MQTT_RECORDS)) && r->key.n > MQTT_SESSION_KEY_BYTES;
}

static struct found_record
decode_record(const struct record *r)
{
    struct found_record found = {0};
    found.row                 = r && image_get_record(r, &found.image) ? r : NULL;
    return found;
}

static struct found_record
find_record(const struct record_set *records, uint64_t id)
{
    for (uint32_t i = 0; records && i < records->rows; i++)
        if (is_session(&records->row[i]) && mqtt_key_id(records->row[i].key) == id)
            return decode_record(&records->row[i]);
    return decode_record(NULL);
}

/* The client may have several sessions, and the one that was written last is continued. */
static struct found_record
find_newest_record(const struct record_set *records)
{
    const struct record *newest = NULL;
    for (uint32_t i = 0; records && i < records->rows; i++)
        if (is_session(&records->row[i]) && (!newest || records->row[i].lamport > newest->lamport))
            newest = &records->row[i];
    return decode_record(newest);
}

bool
mqtt_record_has_expired(const struct server *s, const struct session_image *image)
{
    return image->cursor.p && image->expiry_s != MQTT_NEVER_ENDS &&
           server_wall(s).ms - image->left_at.ms > image->expiry_s * INT64_C(1000);
}

static bool
is_alive(const struct server *s, const struct found_record *r)
{
    return r->row && !mqtt_record_has_expired(s, &r->image);
}

/* Initialises `seen`, which needs vector_fini() whatever the result. */
static bool
find_position(const struct server *s, const struct found_record *r, struct vector *seen,
              uint64_t *stamp)
{
    vector_init(seen);
    return r->row && mqtt_record_position(s, r->row, &r->image, seen, stamp);
}

/* ---- completing a session from its records ---- */

/* Any broker may have written the record, so an invalid one is ignored.  `is_own` says that the
 * record is under this session's id already, and need not be written again. */
static void
add_subscription(struct conn *c, struct mqtt_session *s, const struct record *r, bool is_own)
{
    struct image_subscription image;
    uint8_t                  *room = mem_new(r->body.n + 1);
    struct subscriptions     *all  = image_get_subscription_record(r->body, room, &image)
                                         ? mqtt_install_table(s, image.filter)
                                         : NULL;
    if (all && !subscriptions_find(all, image.filter) &&
        mqtt_filter_count(s) < mqtt_limits_of(c)->filters &&
        (all != s->shared || mqtt_share_join(c, s, image.filter) == ERR_OK)) {
        /* The history resumes where the record says, and ends here; newer messages are delivered
         * normally. */
        image.lsn              = image.history.p && all != s->shared ? server_lsn(s->server) : 0;
        struct subscription *w = mqtt_install_subscription(s, &image);
        w->has_record          = is_own;
        mqtt_save_subscription(s, w);
    }
    mem_free(room);
}

/* The client has a second session, from the other side of a network partition.  Moves `s` back so
 * that it misses nothing that either session has yet to deliver. */
static void
rewind_to_other_session(struct mqtt_session *s, const struct found_record *other)
{
    struct vector seen;
    uint64_t      stamp;
    if (find_position(s->server, other, &seen, &stamp) && s->resumes_by_vector &&
        is_alive(s->server, other)) {
        vector_lower(&s->seen, &seen);
        vector_lower(&s->finished, &seen);
        s->seen_stamp = stamp < s->seen_stamp ? stamp : s->seen_stamp;
    }
    vector_fini(&seen);
}

/* Adds the subscriptions of all the client's sessions to `s`, and ends the other sessions.  With
 * `knows_debt`, `s` has a later account of the winners that it owes than its own record has. */
static void
add_subscriptions(struct conn *c, struct mqtt_session *s, const struct record_set *records,
                  bool knows_debt)
{
    for (uint32_t i = 0; records && i < records->rows; i++) {
        const struct record *r      = &records->row[i];
        bool                 is_own = mqtt_key_id(r->key) == s->id;
        if (is_subscription(r))
            add_subscription(c, s, r, is_own);
        if (!is_session(r))
            continue;
        const struct found_record theirs = decode_record(r);
        s->is_forked |= (theirs.image.flags & SESSION_FORKED) != 0;
        s->has_outdated_record |= is_own;
        if (!is_own || !knows_debt)
            mqtt_owed_on_image(s, theirs.image.flags);
        if (is_own)
            continue;
        rewind_to_other_session(s, &theirs);
        mqtt_records_delete_session(mqtt_server_of(c), r->key);
    }
    mqtt_session_report(s, (struct ownership_fact){.kind = ON_MERGE});
    mqtt_records_mark_outdated(s); /* the session's record names the broker that has it */
}

/* A copy of a session may lag behind the client.  Advances the copy `s`, which resumes by vector,
 * to the position in the session's record, before which the client has acknowledged everything.
 * That position says nothing about messages of shares or retained ones.  But a retained message
 * must not follow newer ones.  Returns true if the copy has lagged. */
static bool
advance_copy(struct mqtt_session *s, const struct found_record *record)
{
    struct vector done;
    uint64_t      stamp;
    bool          has_lagged = false;
    if (find_position(s->server, record, &done, &stamp)) {
        has_lagged = !vector_covers(&s->seen, &done);
        FLIGHTS_EACH (f, &s->flights)
            if (!f->has_pubrec && f->share == 0 && f->mark.stream != 0 &&
                (has_lagged || !f->is_retained) && vector_has(&done, f->mark))
                flight_end(&s->flights, f);
        s->seen_stamp = stamp > s->seen_stamp ? stamp : s->seen_stamp;
        if (vector_merge(&s->seen, &done) != ERR_OK)
            tracef(TRACE_DEBUG, "mqtt: client '%.*s' may get messages again", STR_ARG(s->client));
    }
    vector_fini(&done);
    return has_lagged;
}

/* A lent copy of a forked session may have lost against a rival, which may have repeated old states
 * since (rival.h).  So the client gets the retained messages after the position in the record. */
static void
repeat_retained(struct mqtt_session *s, const struct found_record *record)
{
    struct vector settled;
    uint64_t      stamp;
    if (find_position(s->server, record, &settled, &stamp) && s->is_forked &&
        !vector_covers(&settled, &s->seen))
        mqtt_retained_repeat(s, &settled);
    vector_fini(&settled);
}

/* Completes a session that has come to this broker.  The session keeps the filters of its shares,
 * because a resend needs them to find the shares' messages in the log. */
static void
settle_in(struct mqtt_session *s, const struct taken *taken)
{
    bool has_shared = false;
    FLIGHTS_EACH (f, &s->flights)
        has_shared |= f->share != 0;
    for (uint32_t i = 0; has_shared && i < s->shared->count; i++) {
        struct str name, filter;
        if (mqtt_share_split(s->shared->at[i]->filter, &name, &filter))
            mqtt_keep_resend_filter(s, filter);
    }
    mqtt_session_report(s, (struct ownership_fact){.kind = ON_ARRIVAL, .stamp = taken->stamp});
    s->lsn     = server_lsn(s->server);
    s->ends_at = s->will_at = MONO_NEVER;
    mqtt_replica_on_arrival(s);
    mqtt_retained_on_arrival(s);
    mqtt_position_rewrite(s);
    mqtt_save_now(s);
}

/* Moves the vector of the image into the session. */
static void
resume_at(struct mqtt_session *s, struct session_image *image)
{
    vector_fini(&s->seen);
    s->seen              = image->seen;
    s->seen_stamp        = image->seen_stamp;
    s->resumes_by_vector = true;
    vector_init(&image->seen);
}

/* ---- the four sources of a session ---- */

static void
request_retained(struct mqtt_session *s, struct str filter)
{
    for (uint32_t i = 0; filter.n == 0 && i < s->subscriptions.count; i++)
        if (!s->subscriptions.at[i]->refuses_retained)
            mqtt_retained_resume(s, s->subscriptions.at[i], server_lsn(s->server));
    struct subscription *w = subscriptions_find(&s->subscriptions, filter);
    if (w)
        mqtt_retained_resume(s, w, server_lsn(s->server));
}

/* The record may tell of retained messages that a copy of the session knows nothing about. */
static void
request_owed_retained(struct mqtt_session *s, const struct found_record *record)
{
    if (record->image.flags & SESSION_OWES_RETAINED && !mqtt_lacks_retained(s))
        request_retained(s, STR(""));
}

/* The messages of the image's receipts may have died with their broker, so the receipts count only
 * if this broker has those messages.  The vector does not prove that once the log has a hole, which
 * may stand for a damaged one. */
static void
load_receipts(struct mqtt_session *s, const struct session_image *image, const struct taken *taken,
              bool is_sure)
{
    struct mark after = taken->session->after;
    bool is_covered   = after.stream == 0 || vector_has(server_visible_vector(s->server), after);
    if (is_covered && !server_has_stored_hole(s->server))
        mqtt_dedup_load_digests(s, image, image->stamp);
    else
        mqtt_dedup_load_missing(s, image);
    s->is_dedup_inherited |= !is_sure;
    if (!s->is_dedup_inherited)
        s->dedup_stamp = taken->stamp;
    if (is_sure)
        mqtt_dedup_load_fetched(s, image, false);
    else
        mqtt_dedup_free_unknown_ids(s);
}

/* Frees the local copy, if there is one, and returns an empty session in its place.  Returns NULL
 * if the limit of sessions is reached. */
static struct mqtt_session *
replace_copy(struct mqtt_server *mqtt, struct str client, struct mqtt_session *own)
{
    if (own) {
        mqtt_dedup_on_replaced(own);
        mqtt_session_forget(own);
    }
    return client.n > 0 ? mqtt_session_new(mqtt, client) : NULL;
}

/* Replaces `own`, which may be NULL, with the session in a handover.  Returns true if that is the
 * session's latest state.  Its broker may not know yet of a later connection, which the record has.
 */
static bool
adopt_handover(struct conn *c, struct mqtt_session *own, const struct taken *taken,
               struct session_image *image, const struct found_record *record)
{
    bool     is_copy = taken->session->kind != HANDOVER_SESSION;
    bool     is_sure = !is_copy && record->image.stamp <= image->stamp;
    uint64_t limit   = mqtt_dedup_stamp_limit(own, image);
    /* A copy does not know which QoS 0 messages the client got here just before a crash. */
    uint64_t             qos0_from_lsn = own && is_copy ? own->qos0_from_lsn : 0;
    struct mqtt_session *s             = replace_copy(mqtt_server_of(c), image->client, own);
    if (!s)
        return is_sure;
    mqtt_install_image(s, image);
    resume_at(s, image);
    s->qos0_from_lsn = qos0_from_lsn;
    mqtt_awaited_rewind(s, taken->session);
    bool is_current = is_sure || !advance_copy(s, record);
    if (is_current)
        mqtt_retained_continue_at(s, image->retained_position);
    add_subscriptions(c, s, taken->records, is_current && image->owed.n > 0);
    mqtt_awaited_on_arrival(s);
    IMAGE_EACH (struct str, filter, image->retained_filters)
        request_retained(s, *filter);
    if (!is_sure)
        request_owed_retained(s, record);
    load_receipts(s, image, taken, is_sure);
    mqtt_dedup_limit_stamp(s, limit);
    if (is_copy)
        repeat_retained(s, record);
    settle_in(s, taken);
    return is_sure;
}

/* The local session continues.  Merges into it any session or subscription that the client got on
 * the other side of a network partition. */
static void
merge_other_sessions(struct conn *c, struct mqtt_session *own, const struct record_set *records)
{
    uint64_t lsn        = own->lsn > 0 ? own->lsn : server_lsn(own->server);
    bool     has_others = false;
    for (uint32_t i = 0; records && i < records->rows; i++)
        has_others |= is_session(&records->row[i]) && mqtt_key_id(records->row[i].key) != own->id;
    for (uint32_t i = 0; own->ownership.has_moved && !has_others && records && i < records->rows;
         i++) {
        const struct record *r = &records->row[i];
        /* The client has made this subscription at another broker. */
        if (is_subscription(r) && !str_eq(r->origin, server_origin(own->server)) &&
            !mqtt_records_has_deleted(mqtt_server_of(c), r->key))
            add_subscription(c, own, r, true);
    }
    if (!has_others)
        return;
    if (!own->resumes_by_vector)
        own->resumes_by_vector = server_vector_at(own->server, lsn, &own->seen, &own->seen_stamp);
    add_subscriptions(c, own, records, false);
    mqtt_position_pin(own);
    mqtt_save_now(own);
}

/* Continues the lent copy `own`, because the broker that took the session is gone.  Returns false
 * if the session has ended, or if the position of the copy is unknown. */
static bool
revive_lent(struct conn *c, struct mqtt_session *own, const struct taken *taken)
{
    const struct found_record record = find_record(taken->records, own->id);
    struct session_image      sent   = {0};
    bool                      is_usable =
        is_alive(own->server, &record) && mqtt_position_sent(own, &sent.seen, &sent.seen_stamp);
    if (is_usable) {
        resume_at(own, &sent);
        own->dedup_stamp        = mqtt_dedup_known_stamp(own);
        own->is_dedup_inherited = true;
        own->is_first_fork      = false;
        advance_copy(own, &record);
        add_subscriptions(c, own, taken->records, false);
        request_owed_retained(own, &record);
        repeat_retained(own, &record);
        settle_in(own, taken);
    }
    image_fini(&sent);
    return is_usable;
}

/* Replaces `own`, which may be NULL, with a session from the records alone.  The client is left
 * without a session if there is no record, or it has expired, or its position is unknown. */
static void
rebuild_from_records(struct conn *c, struct str client, struct mqtt_session *own,
                     const struct taken *taken)
{
    struct mqtt_server   *mqtt   = mqtt_server_of(c);
    struct found_record   record = find_newest_record(taken->records);
    struct session_image *image  = &record.image;
    bool is_usable = find_position(mqtt->server, &record, &image->seen, &image->seen_stamp) &&
                     is_alive(mqtt->server, &record);
    struct mqtt_session *s = replace_copy(mqtt, is_usable ? client : STR(""), own);
    if (s) {
        /* The client may still hold identifiers of a broker of an older release; a random start
         * makes a collision unlikely. */
        image->id_last = (uint16_t)mqtt_random(mqtt);
        image->flags |= SESSION_DEDUP_INHERITED;
        mqtt_install_image(s, image);
        resume_at(s, image);
        add_subscriptions(c, s, taken->records, false);
        request_owed_retained(s, &record);
        settle_in(s, taken);
    }
    image_fini(image);
}

/* ---- choosing the source ---- */

/* Describes the local session for session_copy_compare() against the handover `theirs`. */
static struct session_copy
describe_own(const struct mqtt_session *own, const struct handover *theirs, uint64_t their_id)
{
    struct session_copy copy        = {HANDOVER_SESSION, own->ownership.stamp, UINT64_MAX};
    uint64_t            start_stamp = server_mqtt(own->server)->start_stamp;
    /* The session may have come with a copy of another broker's disk, while its connection went on
     * there. */
    if (copy.stamp <= start_stamp && their_id == own->id)
        copy.progress = start_stamp;
    /* A later state, in whatever form, shows that the local session is itself only a copy. */
    struct session_copy later = session_copy_of(theirs);
    later.kind                = HANDOVER_SESSION;
    if (mqtt_is_lent(own) || session_copy_compare(later, copy) > 0)
        copy.kind = HANDOVER_LENT;
    return copy;
}

/* A copy is worthless if its session had a record and that record is gone or has expired, because
 * the session has then ended. */
static bool
is_best(const struct mqtt_session *own, const struct server *s, const struct handover *theirs,
        const struct session_image *image, const struct found_record *record)
{
    bool has_ended = record->row ? !is_alive(s, record) : image->flags & SESSION_HAS_RECORD;
    if (has_ended && theirs->kind != HANDOVER_SESSION)
        return false;
    return !own ||
           session_copy_compare(session_copy_of(theirs), describe_own(own, theirs, image->id)) > 0;
}

/* Has this broker written the session's record after the connection with this stamp began?  A
 * handover of that connection is then a fork, which knows nothing of the publishes made here. */
static bool
has_served_since(const struct server *s, const struct found_record *record, uint64_t stamp)
{
    return record->row && record->row->lamport > stamp &&
           str_eq(record->row->origin, server_origin(s));
}

bool
mqtt_adopt_session(struct conn *c, struct str client, const struct taken *taken, bool is_complete)
{
    struct mqtt_server  *mqtt  = mqtt_server_of(c);
    struct mqtt_session *own   = mqtt_session_find(mqtt, client);
    struct session_image image = {0};
    if (own && own->conn) /* the client has made another connection to this broker meanwhile */
        return false;
    /* Another client id may have the same hash. */
    bool has_image = taken->session && image_get_handover(taken->session, &image) &&
                     str_eq(image.client, client);
    const struct found_record record  = find_record(has_image ? taken->records : NULL, image.id);
    bool                      is_sure = false;
    /* The other broker may hand a session over before it has heard of its end, which has removed
     * the subscriptions.  Only another session's records could supply them. */
    has_image &= !mqtt_records_has_ended(mqtt, image.id) || find_newest_record(taken->records).row;
    bool image_wins = has_image && is_best(own, mqtt->server, taken->session, &image, &record);
    if (image_wins) {
        is_sure = adopt_handover(c, own, taken, &image, &record) && is_complete;
        if (!is_complete && has_served_since(mqtt->server, &record, image.stamp))
            mqtt_dedup_limit_stamp(mqtt_session_find(mqtt, client), image.stamp);
    } else if (own && !mqtt_is_lent(own)) {
        merge_other_sessions(c, own, taken->records);
        /* A crash may have lost the row which says that the session was handed over. */
        is_sure = !mqtt_is_restored(own) || is_complete;
    } else if (!own || !revive_lent(c, own, taken)) {
        rebuild_from_records(c, client, own, taken);
    }
    if (has_image && !image_wins)
        mqtt_dedup_on_losing_image(mqtt_session_find(mqtt, client), &image);
    image_fini(&image);
    struct mqtt_session *fork = is_sure ? NULL : mqtt_session_find(mqtt, client);
    /* A peer that cannot store writes no record of the client's visit (rival.h). */
    if (fork && server_calm_ms(mqtt->server, CALM_PEER_NO_STORE) < SESSION_COPY_KEEP_MS)
        mqtt_retained_repeat(fork, &(struct vector){0});
    return fork != NULL;
}

void
mqtt_end_other_sessions(struct mqtt_server *mqtt, const struct mqtt_session *own,
                        const struct record_set *records)
{
    /* The end of a lent copy, for example, leaves the records alone. */
    bool ends_own_records = own && (own->has_record || own->has_outdated_record);
    for (uint32_t i = 0; records && i < records->rows; i++) {
        const struct record *r = &records->row[i];
        if (is_session(r) && !r->ended && (!ends_own_records || own->id != mqtt_key_id(r->key)))
            mqtt_records_delete_session(mqtt, r->key);
    }
}
