/* restore.c - rebuilds the MQTT sessions when the broker starts.
 *
 * The server first passes in each row that save.h wrote, in the order of their keys.  Then it
 * passes in the QoS 2 publishes at the end of the log, whose identifiers may be missing from the
 * rows.  Finally, mqtt_server_finish_restore() starts the timers of the sessions.
 *
 * All clients are disconnected at that point.  A client that was connected when the last process
 * ended gets MQTT_RETURN_MS to come back before its will is sent or its session expires. */
#include "front/mqtt/cluster/checkpoint.h"

#include "front/mqtt/cluster/qos2_dedup.h"
#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/cluster/saved_checkpoints.h"
#include "front/mqtt/cluster/saved_replicas.h"
#include "front/mqtt/control/claim.h"
#include "front/mqtt/control/install.h"
#include "front/mqtt/control/lifecycle.h"
#include "front/mqtt/deliver/retained.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/share/share.h"
#include "front/mqtt/wills/rank.h"
#include "front/mqtt/wills/states.h"
#include "front/mqtt/wills/will.h"

enum {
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
    const struct session_image empty = {0};
    mqtt_session_report(s, (struct ownership_fact){.kind = ON_RESTORE, .image = &empty});
    s->lsn = server_lsn(mqtt->server);
    return s;
}

/* The `share` of each flight is still an index; see resolve_flight_shares(). */
static void
restore_session(struct mqtt_session *s, struct str row)
{
    struct session_image image;
    if (!image_get_row(row, &image))
        return;
    mqtt_install_image(s, &image);
    mqtt_retained_continue_at(s, image.retained_position);
    mqtt_session_report(s, (struct ownership_fact){.kind = ON_RESTORE, .image = &image});
    s->is_saved         = true;
    s->left_at          = image.left_at;
    s->lsn              = image.lsn;
    s->pubrel_scan_lsn  = image.pubrel_scan_lsn;
    s->resends_retained = image.flags & SESSION_RESENDS_RETAINED;
    s->qos0_from_lsn    = image.flags & SESSION_SKIPS_QOS0 ? server_lsn(s->server) : 0;
    s->crash_repeats    = image.flags & SESSION_SKIPS_REPEATS ? REPEATS_SKIPPED : REPEATS_SENT;
    /* These publishes may be newer than the replica from which another broker has continued. */
    mqtt_dedup_load_digests(s, &image, server_stamp(s->server));
    mqtt_dedup_load_fetched(s, &image, true);
    mqtt_replica_on_arrival(s);
    image_fini(&image);
}

static void
restore_subscription(struct mqtt_session *s, struct str filter, struct str row)
{
    struct image_subscription image = {.filter = filter};
    image_get_subscription_row(row, &image);
    struct subscription *w = mqtt_install_subscription(s, &image);
    w->row_wants_retained  = image.flags & FILTER_WANTS_RETAINED;
    if (mqtt_install_table(s, filter) != &s->subscriptions)
        mqtt_share_rejoin(s, filter);
    else if (image.flags & FILTER_WANTS_RETAINED && s->resends_retained)
        mqtt_retained_resume(s, w, w->lsn > s->lsn ? w->lsn : s->lsn);
}

void
mqtt_server_set_orderly_stop(struct mqtt_server *mqtt)
{
    mqtt->saver->follows_orderly_stop = true;
}

static void
restore_will(struct mqtt_session *s, struct str row)
{
    struct stored_will will;
    uint64_t           record_id;
    s->has_saved_will = true;
    if (!image_get_will_row(row, &will, &record_id) &&
        server_mqtt(s->server)->saver->follows_orderly_stop) {
        mqtt_save_drop_will(s);
        if (!s->is_saved)
            mqtt_session_forget(s);
        return;
    }
    will.is_restored = true;
    s->will_id       = record_id;
    s->will          = mqtt_will_new(&will);
    mqtt_rank_observe(server_mqtt(s->server), will.rank);
    /* A session with expiry 0 has no main row; only its will is left. */
    const struct session_image rest = {.owner = mqtt_owner_of(will.user)};
    if (!s->is_saved)
        mqtt_session_report(s, (struct ownership_fact){.kind = ON_RESTORE, .image = &rest});
}

static void
restore_seen(struct mqtt_session *s, struct str row)
{
    s->has_saved_seen    = true;
    s->resumes_by_vector = true;
    s->seen_stamp        = image_get_seen_row(row, &s->seen);
}

void
mqtt_server_restore_state(void *home, struct str key, struct str body)
{
    struct mqtt_server *mqtt = home;
    uint8_t             kind = key.n > 0 ? key.p[0] : 0;
    struct str          rest = str_cut(key, 1, key.n);
    size_t              end  = str_index(rest, '\0');
    struct str          name = str_cut(rest, 0, end), filter = str_cut(rest, end + 1, rest.n);
    if (kind == SAVED_LAST_WORD)
        mqtt_state_restore_word(mqtt, name, body);
    if (kind == SAVED_BEST_STATE)
        mqtt_state_restore_best(mqtt, name, body);
    if (kind == SAVED_SHARE)
        mqtt_share_restore(mqtt, name, body);
    if (kind == SAVED_MEMBERSHIP || kind == SAVED_SIGHTING_LSN)
        mqtt_save_row(mqtt, (char)kind, name, STR(""));
    if (kind == SAVED_SEARCH_LSN)
        mqtt->saver->received_lsn = mqtt_field_get(&body);
    if (kind == SAVED_CHECKPOINT)
        mqtt_checkpoints_restore(mqtt, name, body);
    if (kind == SAVED_REPLICA)
        mqtt_replicas_restore(mqtt, name, body);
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
    return mqtt->saver->received_lsn;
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
    FLIGHTS_EACH (f, &s->flights) {
        struct str filter = STR("");
        if (f->share == 0)
            continue;
        f->share = mqtt_share_at_index(s, f->share, &filter);
        if (filter.n > 0)
            mqtt_keep_resend_filter(s, filter);
    }
}

static void
start_session_timers(struct mqtt_session *s)
{
    struct mono now           = server_now(s->server);
    bool        was_connected = s->left_at.ms == 0;
    resolve_flight_shares(s);
    /* The last process may have stored the will, and ended before it could delete the row. */
    if (s->will &&
        mqtt_state_best_rank(server_mqtt(s->server), s->hash, s->will->topic) == s->will->rank + 1)
        mqtt_session_drop_will(s);
    if (was_connected) {
        s->qos0_from_lsn = server_lsn(s->server);
        s->crash_repeats = REPEATS_SKIPPED;
        s->left_at       = server_wall(s->server);
        mqtt_position_pin(s);
    } else { /* mqtt_records_reconcile() checks that its record has a cursor */
        s->position = (struct mqtt_position){.state = POSITION_PINNED, .lsn = s->lsn};
        list_init(&s->position.in);
    }
    s->ends_at = mqtt_session_after_disconnect(s, s->expiry_s);
    if (s->expiry_s > CLOCK_GRACE_MS / MS_PER_S && mono_reached(now, s->ends_at))
        s->ends_at = mono_after(now, CLOCK_GRACE_MS);
    if (was_connected && s->ends_at.ms < mono_after(now, MQTT_RETURN_MS).ms)
        s->ends_at = mono_after(now, MQTT_RETURN_MS);
    if (mqtt_is_lent(s)) /* the expiry of the session does not apply to its copy */
        s->ends_at = mono_after(now, SESSION_COPY_KEEP_MS);
    s->will_at = s->will ? mqtt_session_after_disconnect(s, s->will->delay_s) : MONO_NEVER;
    if (was_connected && s->will_at.ms < mono_after(now, MQTT_RETURN_MS).ms)
        s->will_at = mono_after(now, MQTT_RETURN_MS);
    mqtt_session_schedule(s, mono_min(s->will_at, s->ends_at));
}

/* A full disk has kept the rows of the sessions whose ends went to the fallback file. */
static void
drop_ended_sessions(struct mqtt_server *mqtt)
{
    struct buf ended = {0};
    SESSIONS_EACH (s, mqtt)
        if (mqtt_records_has_ended(mqtt, s->id))
            IMAGE_ADD(ended, s->hash);
    IMAGE_EACH (uint64_t, client, ended) {
        struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, *client);
        mqtt_shares_on_session_end(s);
        mqtt_session_forget(s);
    }
    buf_fini(&ended);
}

void
mqtt_server_finish_restore(struct mqtt_server *mqtt)
{
    SESSIONS_EACH (s, mqtt)
        start_session_timers(s);
    mqtt_claims_init(mqtt);
    mqtt_shares_finish_restore(mqtt);
    drop_ended_sessions(mqtt);
    mqtt_records_reconcile(mqtt);
    mqtt->start_stamp = server_stamp(mqtt->server);
    if (mqtt->sessions.count > 0)
        tracef(TRACE_INFO, "%zu MQTT sessions continue", mqtt->sessions.count);
}
