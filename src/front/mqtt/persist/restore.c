/* restore.c - rebuilds the MQTT sessions when the broker starts.
 *
 * The server first passes in each row that save.h wrote, in the order of their keys.  Then it
 * passes in the QoS 2 publishes at the end of the log, whose identifiers may be missing from the
 * rows.  Finally, mqtt_server_finish_restore() starts the timers of the sessions.
 *
 * All clients are disconnected at that point.  A client that was connected when the last process
 * ended gets RETURN_MS to come back before its will is sent or its session expires. */
#include "front/mqtt/mqtt.h"

#include "core/types/vector.h"
#include "front/cluster.h"
#include "front/mqtt/cluster/saved_checkpoints.h"

enum {
    RETURN_MS = 10000, /* least time to reconnect for a client that was connected */
    /* The wall clock may be wrong after a start.  So if a session with a longer expiry interval
     * seems to have expired, it is kept for this time and then checked again. */
    CLOCK_GRACE_MS = 3600000,
    MS_PER_S       = 1000,
};

/* ---- the rows, in the order of their keys ---- */

static struct mqtt_session *
find_or_make_session(struct mqtt_server *mqtt, struct str client)
{
    struct mqtt_session *s = mqtt_session_find(mqtt, client);
    if (s || !(s = mqtt_session_new(mqtt, client)))
        return s;
    s->is_restored = true;
    s->lsn         = server_lsn(mqtt->server);
    return s;
}

static void
restore_flights(struct mqtt_session *s, struct str *row)
{
    for (uint64_t left = mqtt_field_get(row); left > 0 && row->n > 0; left--) {
        uint16_t id    = (uint16_t)mqtt_field_get(row);
        uint64_t lsn   = mqtt_field_get(row);
        uint64_t flags = mqtt_field_get(row);
        if (id == 0 || s->flights.count >= FLIGHTS_MAX || flight_find(&s->flights, id))
            continue;
        struct flight *f = flight_put(&s->flights, id, lsn, flags & FLIGHT_WANTS_PUBREC);
        f->has_pubrec    = flags & FLIGHT_RECEIVED;
        f->is_retained   = flags & FLIGHT_RETAINED;
        /* Still the share's index; see resolve_flight_shares(). */
        f->share = (uint32_t)(flags / FLIGHT_FLAGS);
    }
}

static void
restore_flight_marks(struct mqtt_session *s, struct str *row)
{
    for (uint16_t id; (id = (uint16_t)mqtt_field_get(row)) != 0;) {
        struct flight *f    = flight_find(&s->flights, id);
        struct mark    mark = {mqtt_field_get(row), 0};
        mark.seq            = mqtt_field_get(row);
        if (f && mark.seq > 0)
            f->mark = mark;
    }
}

static void
restore_session(struct mqtt_session *s, struct str row)
{
    if (mqtt_field_get(&row) != SAVED_SESSION_FORMAT)
        return;
    s->is_saved         = true;
    s->id               = mqtt_field_get(&row);
    s->expiry_s         = (uint32_t)mqtt_field_get(&row);
    s->left_at.ms       = (int64_t)mqtt_field_get(&row);
    s->lsn              = mqtt_field_get(&row);
    s->pubrel_scan_lsn  = mqtt_field_get(&row);
    uint16_t id_last    = (uint16_t)mqtt_field_get(&row);
    uint64_t flags      = mqtt_field_get(&row);
    s->has_no_local     = flags & SESSION_NO_LOCAL;
    s->resends_retained = flags & SESSION_RESENDS_RETAINED;
    s->is_lent          = flags & SESSION_LENT;
    s->is_forked        = flags & SESSION_FORKED;
    s->has_moved        = flags & SESSION_MOVED;
    for (uint64_t left = mqtt_field_get(&row); left > 0 && row.n > 0; left--)
        mqtt_set_awaiting_pubrel(s, (uint16_t)mqtt_field_get(&row), true);
    restore_flights(s, &row);
    s->flights.id_last = id_last;
    for (uint64_t left = mqtt_field_get(&row); left > 0 && row.n > 0; left--) {
        struct str filter = mqtt_field_get_text(&row);
        if (!subscriptions_find(&s->resend_filters, filter))
            subscriptions_add(&s->resend_filters, filter);
    }
    /* Needed to recognise another broker's copy of the session as older. */
    s->stamp = mqtt_field_get(&row);
    s->owner = mqtt_owner_of(mqtt_field_get_text(&row)); /* missing in rows of older releases */
    mqtt_dedup_get_digests(s, &row, true);
    restore_flight_marks(s, &row);
    mqtt_replica_on_arrival(s);
    s->is_dedup_inherited = flags & SESSION_DEDUP_INHERITED;
    if (s->is_dedup_inherited)
        s->dedup_stamp = mqtt_field_get(&row);
    mqtt_dedup_get_fetched(s, &row);
    s->qos0_from_lsn = flags & SESSION_SKIPS_QOS0 ? server_lsn(s->server) : 0;
    s->crash_repeats = flags & SESSION_SKIPS_REPEATS ? REPEATS_SKIPPED : REPEATS_SENT;
}

static void
restore_subscription(struct mqtt_session *s, struct str filter, struct str row)
{
    struct str           name, rest;
    bool                 is_shared = mqtt_share_split(filter, &name, &rest);
    struct subscription *w = subscriptions_add(is_shared ? &s->shared : &s->subscriptions, filter);
    uint64_t             flags = mqtt_field_get(&row);
    w->qos                     = flags & FILTER_QOS;
    w->no_local                = flags & FILTER_NO_LOCAL;
    w->retain_as_published     = flags & FILTER_RETAIN_AS_PUBLISHED;
    w->refuses_retained        = flags & FILTER_REFUSES_RETAINED;
    w->id                      = (uint32_t)mqtt_field_get(&row);
    w->lsn                     = mqtt_field_get(&row);
    if (!is_shared) {
        subscriptions_set_history(&s->subscriptions, w, mqtt_field_get_text(&row));
        subscriptions_set_last(&s->subscriptions, w, (uint32_t)mqtt_field_get(&row));
    }
    server_mqtt(s->server)->counts.filters++;
    mqtt_sys_subscribe(s, filter, false);
    if (is_shared)
        mqtt_share_rejoin(s, filter);
    else if (flags & FILTER_WANTS_RETAINED && s->resends_retained)
        mqtt_retained_request(s, w, w->lsn > s->lsn ? w->lsn : s->lsn);
}

void
mqtt_server_set_orderly_stop(struct mqtt_server *mqtt)
{
    mqtt->saver.follows_orderly_stop = true;
}

static void
restore_will(struct mqtt_session *s, struct str row)
{
    uint32_t           delay_s = (uint32_t)mqtt_field_get(&row);
    struct stored_will will    = {.delay_s = delay_s, .is_restored = true};
    will.topic                 = mqtt_field_get_text(&row);
    will.headers               = mqtt_field_get_text(&row);
    will.body                  = mqtt_field_get_text(&row);
    will.user                  = mqtt_field_get_text(&row); /* missing in rows of older releases */
    s->has_saved_will          = true;
    if (mqtt_field_get(&row) != SAVED_WILL_IS_CURRENT &&
        server_mqtt(s->server)->saver.follows_orderly_stop) {
        mqtt_save_drop_will(s, true);
        if (!s->is_saved)
            mqtt_session_forget(s);
        return;
    }
    will.rank  = mqtt_field_get(&row); /* these two are missing in rows of older releases */
    s->will_id = mqtt_field_get(&row);
    s->will    = mqtt_will_new(&will);
    mqtt_rank_observe(server_mqtt(s->server), will.rank);
    if (!s->is_saved) /* a session with expiry 0 has no main row; only its will is left */
        s->owner = mqtt_owner_of(will.user);
}

static void
restore_seen(struct mqtt_session *s, struct str row)
{
    s->has_saved_seen    = true;
    s->resumes_by_vector = true;
    s->seen_stamp        = mqtt_field_get(&row);
    while (row.n > 0) {
        struct mark m = {mqtt_field_get(&row), 0};
        m.seq         = mqtt_field_get(&row);
        if (m.stream == 0 || m.seq == 0 || vector_raise(&s->seen, m) != ERR_OK)
            return;
    }
}

void
mqtt_server_restore_state(void *home, struct str key, struct str body)
{
    struct mqtt_server *mqtt = home;
    uint8_t             kind = key.n > 0 ? key.p[0] : 0;
    struct str          rest = str_cut(key, 1, key.n);
    size_t              end  = str_index(rest, '\0');
    struct str          name = str_cut(rest, 0, end), filter = str_cut(rest, end + 1, rest.n);
    if (kind == SAVED_LAST_STATE)
        mqtt_last_state_restore(mqtt, name, body);
    if (kind == SAVED_SHARE)
        mqtt_share_restore(mqtt, name, body);
    if (kind == SAVED_MEMBERSHIP)
        mqtt_save_drop_membership(mqtt, name);
    if (kind == SAVED_SEARCH_LSN)
        mqtt->saver.received_lsn = mqtt_field_get(&body);
    if (kind == SAVED_SIGHTING_LSN)
        mqtt->sightings.saved_lsn = mqtt_field_get(&body);
    if (kind == SAVED_CHECKPOINT)
        mqtt_checkpoints_restore(mqtt, name, body);
    if (kind == SAVED_DELETION)
        mqtt_records_restore_deletion(mqtt, name);
    struct mqtt_session *s = kind == SAVED_SESSION || kind == SAVED_WILL || kind == SAVED_SEEN
                                 ? find_or_make_session(mqtt, name)
                                 : NULL;
    if (!s)
        return;
    if (kind == SAVED_WILL)
        restore_will(s, body);
    else if (kind == SAVED_SEEN)
        restore_seen(s, body);
    else if (filter.n == 0)
        restore_session(s, body);
    else
        restore_subscription(s, filter, body);
}

/* ---- QoS 2 publishes in the log ---- */

uint64_t
mqtt_server_scan_from(const struct mqtt_server *mqtt, struct str *text)
{
    *text = STR(MQTT_QOS2_MARKER);
    return mqtt->saver.received_lsn;
}

void
mqtt_server_restore_publish(void *home, uint64_t lsn, const struct msg *m, uint64_t lamport)
{
    struct mqtt_server *mqtt = home;
    struct mqtt_meta    meta;
    headers_read(m->headers, &mqtt->text, &meta);
    struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, meta.publisher);
    if (!s || meta.qos != 2 || meta.id == 0 || lsn < s->pubrel_scan_lsn)
        return;
    s->is_dedup_inherited = false;
    mqtt_set_awaiting_pubrel(s, meta.id, true);
    mqtt_replica_on_arrival(s);
    mqtt_server_on_qos2_stored(mqtt, m, lamport);
    mqtt_save_later(s); /* before the start of the scan advances */
}

/* ---- after everything was read ---- */

/* Turns the share index of each message in flight into the share's number.  Also keeps the share's
 * filter, which is needed to find the message in the log when it is sent again. */
static void
resolve_flight_shares(struct mqtt_session *s)
{
    for (uint32_t i = 0; i < s->flights.cap; i++) {
        struct flight *f      = &s->flights.at[i];
        struct str     filter = STR("");
        if (f->id == 0 || f->share == 0)
            continue;
        f->share = mqtt_share_at_index(s, f->share, &filter);
        if (filter.n > 0 && !subscriptions_find(&s->resend_filters, filter))
            subscriptions_add(&s->resend_filters, filter);
    }
}

/* Returns the time `seconds` after the client disconnected, or now if that time has passed. */
static struct mono
after_disconnect(const struct mqtt_session *s, uint32_t seconds)
{
    int64_t away = server_wall(s->server).ms - s->left_at.ms;
    int64_t left = (int64_t)seconds * MS_PER_S - (away > 0 ? away : 0);
    return mono_after(server_now(s->server), left > 0 ? (uint64_t)left : 0);
}

static struct mono
expiry_time(const struct mqtt_session *s)
{
    return s->expiry_s == MQTT_NEVER_ENDS ? MONO_NEVER : after_disconnect(s, s->expiry_s);
}

struct mono
mqtt_restored_session_end(const struct mqtt_session *s)
{
    return server_has_caught_up(s->server) ? expiry_time(s) : MONO_NEVER;
}

void
mqtt_restored_session_on_caught_up(struct mqtt_session *s)
{
    if (!s->is_restored || s->ends_at.ms != MONO_NEVER.ms || s->expiry_s == MQTT_NEVER_ENDS)
        return;
    s->ends_at = expiry_time(s);
    server_timer(s->server, &s->timer, server_now(s->server));
}

static void
start_session_timers(struct mqtt_session *s)
{
    struct mono now           = server_now(s->server);
    bool        was_connected = s->left_at.ms == 0;
    resolve_flight_shares(s);
    if (was_connected) {
        s->qos0_from_lsn = server_lsn(s->server);
        s->crash_repeats = REPEATS_SKIPPED;
        s->left_at       = server_wall(s->server);
        mqtt_position_pin(s);
    } else { /* mqtt_records_reconcile() checks that its record has a cursor */
        s->position = (struct mqtt_position){.state = POSITION_PINNED, .lsn = s->lsn};
        list_init(&s->position.in);
    }
    s->ends_at = expiry_time(s);
    if (s->expiry_s > CLOCK_GRACE_MS / MS_PER_S && mono_reached(now, s->ends_at))
        s->ends_at = mono_after(now, CLOCK_GRACE_MS);
    if (was_connected && s->ends_at.ms < mono_after(now, RETURN_MS).ms)
        s->ends_at = mono_after(now, RETURN_MS);
    if (s->is_lent) { /* the expiry of the session does not apply to its copy */
        s->ends_at     = mono_after(now, LENT_MS);
        s->is_restored = false;
    }
    s->will_at = s->will ? after_disconnect(s, s->will->delay_s) : MONO_NEVER;
    if (was_connected && s->will_at.ms < mono_after(now, RETURN_MS).ms)
        s->will_at = mono_after(now, RETURN_MS);
    server_timer(s->server, &s->timer, mono_min(s->will_at, s->ends_at));
}

void
mqtt_server_finish_restore(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (struct mqtt_session *s; (s = map_next(&mqtt->sessions, &at));)
        start_session_timers(s);
    mqtt_claims_init(mqtt);
    mqtt_shares_finish_restore(mqtt);
    mqtt_records_reconcile(mqtt);
    mqtt->wills.start_stamp = server_stamp(mqtt->server);
    if (mqtt->sessions.count > 0)
        tracef(TRACE_INFO, "%zu MQTT sessions continue", mqtt->sessions.count);
}
