/* records.c - writes and deletes the records of sessions and subscriptions.  See records.h.
 *
 * The deletion of a local session or subscription passes through three stages:
 *
 *     1. its header line is in `deletions`, and is saved as a local row;
 *     2. it was published, and the line is in `published`, from where a full disk returns it to 1;
 *     3. 10 to 20 seconds later it counts as stored, and the line and the row are dropped. */
#include "front/mqtt/cluster/records.h"

#include "base/digits.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/types/types_record.h"
#include "core/types/vector.h"
#include "front/calm.h"
#include "front/cluster.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/snapshot.h"
#include "front/mqtt/persist/fallback.h"
#include "front/mqtt/persist/save.h"
#include "front/render.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    PUBLISHED_TICKS = 10, /* seconds after which a published record is taken to be on disk */
    /* Most records in MQTT_PACE_MS: the publishes of clients wait for their commit. */
    AT_ONCE        = 128,
    RECENT_MS      = 5000, /* time for a deletion to reach the linked brokers */
    ENDED_IDS_KEPT = 4096, /* a clean-up forgets no ended id while there are no more than this */
    KEY_BYTES      = 5 + 3 * (DIGITS_HEX64 + 1),
    END_LINE_BYTES = sizeof RECORD_ENDS_LINE + MQTT_SESSION_KEY_BYTES, /* with its newline */
};

/* ---- keys ---- */

/* Writes "mqtt/CLIENT/ID", followed by "/FILTER" unless `filter` is empty.  Returns the length. */
static size_t
write_key(char key[KEY_BYTES], const struct mqtt_session *s, struct str filter)
{
    snprintf(key, KEY_BYTES, MQTT_RECORDS "%016" PRIx64 "/%016" PRIx64 "/%016" PRIx64, s->hash,
             s->id, hash64(filter));
    return filter.n == 0 ? MQTT_SESSION_KEY_BYTES : KEY_BYTES - 1;
}

static void
write_line(struct buf *out, struct str name, const struct mqtt_session *s, struct str filter)
{
    char key[KEY_BYTES];
    buf_sayf(out, "%.*s%.*s\n", STR_ARG(name), (int)write_key(key, s, filter), key);
}

/* Returns the local session of the client whose hash is in the key, or NULL. */
static struct mqtt_session *
find_client(const struct mqtt_server *mqtt, struct str key)
{
    return mqtt_session_find_by_hash(mqtt, mqtt_key_client(key));
}

static bool
is_key_of(struct str key, const struct mqtt_session *s, struct str filter)
{
    char own[KEY_BYTES];
    return str_eq(key, (struct str){(const uint8_t *)own, write_key(own, s, filter)});
}

struct mqtt_session *
mqtt_records_find_session(const struct mqtt_server *mqtt, struct str key)
{
    struct mqtt_session *s = find_client(mqtt, key);
    return s && is_key_of(key, s, STR("")) ? s : NULL;
}

/* ---- writing ---- */

bool
mqtt_records_publish(struct mqtt_server *mqtt, struct str headers, struct str body)
{
    const struct publish_args args = publish_record_args(headers, body);
    mqtt->records->last_err        = server_publish_own(mqtt->server, &args);
    return mqtt->records->last_err == ERR_OK;
}

/* Saves the last line of `deletions`, which begins at `from`, as a local row.  The start cannot
 * simply delete each record that has no session instead.  After the loss of a disk, such a record
 * may have come back from other brokers, and be all that is left of a session that its client
 * relies on. */
static void
save_deletion(struct mqtt_server *mqtt, size_t from)
{
    const struct buf *deletions = &mqtt->records->deletions;
    mqtt_save_deletion(mqtt, str_cut(buf_str(deletions), from, deletions->n - 1), false);
    mqtt_records_schedule(mqtt);
}

/* ---- ends that this disk cannot store ---- */

/* Adds the ends of sessions among these header lines to `untold_ends`. */
static void
add_untold_ends(struct mqtt_server *mqtt, struct str lines)
{
    while (lines.n > 0 && server_has_others(mqtt->server)) {
        struct str line = str_take_until(&lines, '\n');
        if (str_starts(line, STR(RECORD_ENDS_LINE MQTT_RECORDS)))
            buf_sayf(&mqtt->records->untold_ends, "%.*s\n", STR_ARG(line));
    }
}

/* Asks the linked peers to keep the ends that this broker's log does not take. */
static void
tell_ends(struct mqtt_server *mqtt)
{
    enum { FRAME_BYTES = 1024 * END_LINE_BYTES };
    struct buf *untold = &mqtt->records->untold_ends;
    if (mqtt->records->deletions.n == 0)
        buf_clear_free(untold);
    while (untold->n > 0 && !server_readiness(mqtt->server).accepts_publishes) {
        const struct handover ends = {.kind = HANDOVER_NOTHING,
                                      .body = str_cut(buf_str(untold), 0, FRAME_BYTES)};
        uint64_t client = mqtt_key_client(str_cut(ends.body, STR(RECORD_ENDS_LINE).n, ends.body.n));
        if (!server_send_qos2_replica(mqtt->server,
                                      &(struct client_replica){client, .what = &ends}))
            return; /* no peer is linked; the timer fires again while deletions wait */
        buf_consume(untold, ends.body.n);
    }
}

/* Returns the key in a header line that ends a session, and an empty text for any other line. */
static struct str
find_ended_key(struct str line)
{
    bool is_end =
        line.n + 1 == END_LINE_BYTES && str_starts(line, STR(RECORD_ENDS_LINE MQTT_RECORDS));
    return is_end ? str_cut(line, STR(RECORD_ENDS_LINE).n, line.n) : STR("");
}

/* Saves the end of the session with this key, and adds its header line to `queue`. */
static void
save_end(struct mqtt_server *mqtt, struct str key, struct buf *queue)
{
    size_t from = queue->n;
    buf_sayf(queue, RECORD_ENDS_LINE "%.*s\n", STR_ARG(key));
    const struct str line = str_cut(buf_str(queue), from, queue->n - 1);
    if (!mqtt_records_has_ended(mqtt, mqtt_key_id(key))) {
        mqtt_fallback_add_end(mqtt, line);
        if (queue == &mqtt->records->deletions)
            add_untold_ends(mqtt, line);
    }
    mqtt_records_remember_deletion(mqtt, mqtt_key_client(key), mqtt_key_id(key));
    mqtt_save_deletion(mqtt, line, false);
}

void
mqtt_server_on_peer_ends(struct mqtt_server *mqtt, struct str lines)
{
    while (lines.n > 0) {
        struct str           key = find_ended_key(str_take_until(&lines, '\n'));
        struct mqtt_session *own = key.n > 0 ? mqtt_records_find_session(mqtt, key) : NULL;
        /* Only the peer's own record can tell whether a session that lives here came later. */
        if (key.n > 0 && (!own || mqtt_is_lent(own)) &&
            !mqtt_records_has_ended(mqtt, mqtt_key_id(key)))
            save_end(mqtt, key, &mqtt->records->peer_ends);
    }
}

/* The ends wait until all members can store them.  A full broker that restarts would otherwise lack
 * these messages, and refuse persistent sessions until it has room. */
static void
release_peer_ends(struct mqtt_server *mqtt)
{
    struct mqtt_records *p         = mqtt->records;
    bool                 must_wait = p->peer_ends.n == 0 ||
                     server_is_disturbed(mqtt->server, CALM_UNREACHABLE | CALM_PEER_NO_STORE);
    p->calm_ticks = must_wait ? 0 : p->calm_ticks + 1;
    if (p->calm_ticks < PUBLISHED_TICKS) /* longer than it takes to notice a dead peer */
        return;
    render(&p->deletions, buf_str(&p->peer_ends));
    buf_clear_free(&p->peer_ends);
    mqtt_records_schedule(mqtt);
}

/* ---- publishing ---- */

void
mqtt_records_restore_deletion(struct mqtt_server *mqtt, struct str line)
{
    if (find_ended_key(line).n > 0) /* it may come from the fallback file, and have no row yet */
        save_end(mqtt, find_ended_key(line), &mqtt->records->deletions);
    else
        buf_sayf(&mqtt->records->deletions, "%.*s\n", STR_ARG(line));
}

static void
remember_published(struct mqtt_server *mqtt, struct str line)
{
    if (str_starts(line, STR(RECORD_LINE MQTT_RECORDS)) ||
        str_starts(line, STR(RECORD_ENDS_LINE MQTT_RECORDS)))
        render(&mqtt->records->published, line);
}

static bool
publish_deletions(struct mqtt_server *mqtt, uint32_t *budget)
{
    struct buf *deletions = &mqtt->records->deletions;
    for (; deletions->n > 0 && *budget > 0; (*budget)--) {
        size_t n = str_index(buf_str(deletions), '\n') + 1;
        if (str_starts(str_cut(buf_str(deletions), n, deletions->n), STR(WILL_SENT_LINE)))
            n += STR(WILL_SENT_LINE).n;
        if (!mqtt_records_publish(mqtt, str_cut(buf_str(deletions), 0, n), STR("")))
            return false;
        remember_published(mqtt, str_cut(buf_str(deletions), 0, n));
        buf_consume(deletions, n);
    }
    return deletions->n == 0;
}

static bool
publish_session(struct mqtt_server *mqtt, struct mqtt_session *s)
{
    struct buf *line = &mqtt->text, *body = &mqtt->payload;
    buf_reset(line);
    buf_reset(body);
    write_line(line, STR(RECORD_LINE), s, STR(""));
    struct session_image image = mqtt_snapshot_head(s);
    if (s->position.cursor)
        image.cursor = str_of(s->position.cursor);
    else /* for brokers that have no checkpoint of this process */
        image.since = mqtt_position_since(s);
    /* Without a stamp, the time of this record would pass for that of a connection. */
    if (mqtt_is_restored(s))
        image.flags |= SESSION_MOVED;
    image.process = server_nonce(mqtt->server);
    image_put_record(body, &image);
    s->has_record     = mqtt_records_publish(mqtt, buf_str(line), buf_str(body));
    s->record_receipt = own_receipt_of_last(mqtt->server);
    if (s->has_record)
        mqtt_position_on_written(s);
    return s->has_record;
}

static bool
publish_subscription(struct mqtt_server *mqtt, struct mqtt_session *s, struct subscription *w)
{
    struct buf *line = &mqtt->text, *body = &mqtt->payload;
    buf_reset(line);
    buf_reset(body);
    write_line(line, STR(RECORD_LINE), s, w->filter);
    const struct image_subscription image = subscription_image(w);
    image_put_subscription_record(body, &image);
    if (!mqtt_records_publish(mqtt, buf_str(line), buf_str(body)))
        return false;
    s->record_receipt  = own_receipt_of_last(mqtt->server);
    w->has_record      = true;
    w->is_record_stale = false;
    return true;
}

/* Publishes the session's missing and changed records.  Returns false if some are left. */
static bool
publish_pending(struct mqtt_server *mqtt, struct mqtt_session *s, uint32_t *budget)
{
    const struct subscriptions *const all[] = {&s->subscriptions, s->shared};
    if (!s->has_record) {
        if (*budget == 0 || !publish_session(mqtt, s))
            return false;
        (*budget)--;
    }
    for (int k = 0; k < 2; k++) {
        uint32_t              count;
        struct subscription **at = subscriptions_changed(all[k], &count);
        for (uint32_t i = 0; i < count; i++) {
            if (at[i]->has_record && !at[i]->is_record_stale)
                continue;
            if (*budget == 0 || !publish_subscription(mqtt, s, at[i]))
                return false;
            (*budget)--;
        }
        subscriptions_set_recorded(all[k], true);
    }
    return true;
}

/* Refills the budget if that is due and the disk keeps up.  Returns a pointer to the budget. */
static uint32_t *
refill_budget(struct mqtt_server *mqtt)
{
    struct mqtt_records *p   = mqtt->records;
    struct mono          now = server_now(mqtt->server);
    if (mono_reached(now, p->refill_at) && own_publishes_backlog(mqtt->server) < AT_ONCE) {
        p->budget    = AT_ONCE;
        p->refill_at = mono_after(now, MQTT_PACE_MS);
    }
    return &p->budget;
}

static bool
may_publish(const struct mqtt_server *mqtt)
{
    return server_may_promise(mqtt->server) && server_has_caught_up(mqtt->server);
}

/* Returns false if records are left. */
static bool
publish_due(struct mqtt_server *mqtt, uint32_t *budget)
{
    while (!list_is_empty(&mqtt->records->due)) {
        struct mqtt_session *s = LIST_OF(mqtt->records->due.next, struct mqtt_session, record_link);
        if (!publish_pending(mqtt, s, budget))
            return false;
        list_remove(&s->record_link);
    }
    return true;
}

/* Publishes the ends of sessions among the deletions.  Unlike the other records they cannot be
 * stale, so they need not wait until the broker has caught up.  A delay would let a peer that
 * starts meanwhile resume the ended sessions. */
static void
publish_ends(struct mqtt_server *mqtt, uint32_t *budget)
{
    struct buf *deletions = &mqtt->records->deletions, rest = {0};
    while (deletions->n > 0) {
        struct str line = str_cut(buf_str(deletions), 0, str_index(buf_str(deletions), '\n') + 1);
        if (*budget > 0 && str_starts(line, STR(RECORD_ENDS_LINE MQTT_RECORDS)) &&
            mqtt_records_publish(mqtt, line, STR(""))) {
            remember_published(mqtt, line);
            (*budget)--;
        } else {
            render(&rest, line);
        }
        buf_consume(deletions, line.n);
    }
    buf_fini(deletions);
    *deletions = rest;
}

uint32_t *
mqtt_records_begin_slice(struct mqtt_server *mqtt)
{
    uint32_t *budget = refill_budget(mqtt);
    if (server_may_promise(mqtt->server) && !server_has_caught_up(mqtt->server))
        publish_ends(mqtt, budget);
    bool is_done = may_publish(mqtt) && publish_deletions(mqtt, budget);
    tell_ends(mqtt);
    return is_done ? budget : NULL;
}

void
mqtt_records_end_slice(struct mqtt_server *mqtt, bool may_go_on)
{
    uint32_t *budget = &mqtt->records->budget;
    if (!may_go_on || !publish_due(mqtt, budget))
        mqtt_timer_within(mqtt->server, &mqtt->records->timer,
                          *budget == 0 ? MQTT_PACE_MS : MQTT_DISK_RETRY_MS);
}

/* ---- changes ---- */

void
mqtt_records_update(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    if (s->expiry_s == 0 || mqtt->claims)
        return;
    if (list_is_empty(&s->record_link))
        list_push_back(&mqtt->records->due, &s->record_link);
    mqtt_records_schedule(mqtt);
    mqtt_checkpoint_begin(mqtt);
}

void
mqtt_records_drop_subscription(struct mqtt_session *s, struct str filter)
{
    struct mqtt_server        *mqtt      = server_mqtt(s->server);
    bool                       is_shared = str_starts(filter, STR("$share/"));
    const struct subscription *w =
        subscriptions_find(is_shared ? s->shared : &s->subscriptions, filter);
    if (!w || !w->has_record)
        return;
    size_t from = mqtt->records->deletions.n;
    write_line(&mqtt->records->deletions, STR(RECORD_LINE), s, filter);
    save_deletion(mqtt, from);
}

void
mqtt_records_remember_end(struct mqtt_server *mqtt, uint64_t id)
{
    if (!map_get(&mqtt->records->ended_ids, id))
        map_add(&mqtt->records->ended_ids, id, mqtt);
}

bool
mqtt_records_has_ended(const struct mqtt_server *mqtt, uint64_t id)
{
    const struct mqtt_records *p = mqtt->records;
    return id != 0 && (map_get(&p->ended_ids, id) || map_get(&p->earlier_ended_ids, id));
}

/* Remembers the sessions that these header lines end. */
static void
remember_ends(struct mqtt_server *mqtt, struct str lines)
{
    while (lines.n > 0) {
        struct str line = str_take_until(&lines, '\n');
        if (str_starts(line, STR(RECORD_ENDS_LINE MQTT_RECORDS)))
            mqtt_records_remember_end(mqtt,
                                      mqtt_key_id(str_cut(line, STR(RECORD_ENDS_LINE).n, line.n)));
    }
}

void
mqtt_records_list_unstored_ends(const struct mqtt_server *mqtt, uint64_t client, struct buf *lines)
{
    enum { LINES_BYTES_MAX = 4096 };
    const struct mqtt_records *p        = mqtt->records;
    bool                       has_loss = own_receipt_has_loss(mqtt->server, p->since_tick);
    const struct str           all[]    = {buf_str(&p->deletions), buf_str(&p->peer_ends),
                              has_loss ? buf_str(&p->published) : STR("")};
    char                       start[sizeof RECORD_ENDS_LINE + KEY_BYTES];
    int                        start_bytes =
        snprintf(start, sizeof start, RECORD_ENDS_LINE MQTT_RECORDS "%016" PRIx64, client);
    for (int i = 0; i < 3; i++)
        for (struct str rest = all[i]; rest.n > 0 && lines->n < LINES_BYTES_MAX;) {
            const uint8_t *line = memmem(rest.p, rest.n, start, (size_t)start_bytes);
            if (!line)
                break;
            rest = str_cut(rest, (size_t)(line - rest.p) + STR(RECORD_ENDS_LINE).n, rest.n);
            struct str key = str_take_until(&rest, '\n');
            buf_sayf(lines, "%.*s %" PRIu64 "\n", STR_ARG(key), server_stamp(mqtt->server));
        }
}

void
mqtt_records_note_stored_end(struct mqtt_server *mqtt, struct mark end)
{
    struct vector *ends = &mqtt->records->ends;
    if (vector_raise(ends, end) == ERR_OK)
        return;
    vector_lower(ends, server_visible_vector(mqtt->server)); /* drops the retired streams */
    (void)!vector_raise(ends, end);
}

void
mqtt_records_remember_deletion(struct mqtt_server *mqtt, uint64_t client, uint64_t id)
{
    struct mqtt_records *p                       = mqtt->records;
    p->end_is_recent_until[client % RECENT_ENDS] = mono_after(server_now(mqtt->server), RECENT_MS);
    mqtt_records_remember_end(mqtt, id);
}

bool
mqtt_records_has_recent_deletion(const struct mqtt_server *mqtt, uint64_t client)
{
    return !mono_reached(server_now(mqtt->server),
                         mqtt->records->end_is_recent_until[client % RECENT_ENDS]);
}

void
mqtt_records_mark_outdated(struct mqtt_session *s)
{
    s->has_outdated_record |= s->has_record;
    s->has_record = false;
    mqtt_records_update(s);
}

void
mqtt_records_end_session(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    list_remove(&s->record_link);
    bool has_record = s->has_record || s->has_outdated_record;
    if (!has_record && (!s->is_saved || mqtt_is_lent(s) || server_has_others(s->server)))
        return;
    char line[sizeof RECORD_ENDS_LINE + KEY_BYTES] = RECORD_ENDS_LINE;
    write_key(line + STR(RECORD_ENDS_LINE).n, s, STR(""));
    const struct str text = {(const uint8_t *)line, END_LINE_BYTES - 1};
    if (has_record)
        mqtt_records_delete_session(mqtt, find_ended_key(text));
    else /* a lone broker has only the rows of a session without subscriptions */
        mqtt_fallback_add_end(mqtt, text);
}

void
mqtt_records_disown(struct mqtt_session *s)
{
    list_remove(&s->record_link);
    s->has_record          = false;
    s->has_outdated_record = false;
}

static void
forget_subscription_records(struct mqtt_session *s)
{
    subscriptions_set_recorded(&s->subscriptions, false);
    subscriptions_set_recorded(s->shared, false);
    for (uint32_t i = 0; i < mqtt_filter_count(s); i++)
        mqtt_filter_at(s, i)->has_record = false;
}

void
mqtt_records_start_over(struct mqtt_session *s)
{
    mqtt_records_disown(s);
    forget_subscription_records(s);
}

bool
mqtt_records_has_deleted(const struct mqtt_server *mqtt, struct str key)
{
    const struct str all[] = {buf_str(&mqtt->records->deletions),
                              buf_str(&mqtt->records->published)};
    for (int i = 0; i < 2; i++)
        if (all[i].n > 0 && memmem(all[i].p, all[i].n, key.p, key.n))
            return true;
    return false;
}

bool
mqtt_records_flush_deletions(struct mqtt_server *mqtt)
{
    uint32_t budget = UINT32_MAX;
    return publish_deletions(mqtt, &budget);
}

bool
mqtt_records_flush_session(struct mqtt_session *s)
{
    struct mqtt_server *mqtt   = server_mqtt(s->server);
    uint32_t            budget = UINT32_MAX;
    /* After a start or the arrival of a first peer, only the next tick would schedule the cursor.
     * By then the session is lent, and would hold the checkpoint back without ever writing it. */
    bool is_scheduled = !s->has_record && !list_is_empty(&s->record_link);
    if (s->position.state == POSITION_DUE && !mqtt_is_lent(s) && !is_scheduled)
        mqtt_records_mark_outdated(s);
    if (!mqtt_records_flush_deletions(mqtt) ||
        (!list_is_empty(&s->record_link) && !publish_pending(mqtt, s, &budget)))
        return false;
    list_remove(&s->record_link);
    return true;
}

bool
mqtt_records_flush_all(struct mqtt_server *mqtt)
{
    uint32_t budget = UINT32_MAX;
    return !may_publish(mqtt) || (publish_deletions(mqtt, &budget) && publish_due(mqtt, &budget)) ||
           mqtt->records->last_err != ERR_BUSY;
}

void
mqtt_records_expedite(struct mqtt_session *s)
{
    struct mqtt_server *mqtt   = server_mqtt(s->server);
    uint32_t            budget = AT_ONCE;
    if (!list_is_empty(&s->record_link) && mqtt_filter_count(s) < AT_ONCE &&
        server_has_others(mqtt->server) && may_publish(mqtt) && publish_deletions(mqtt, &budget) &&
        publish_pending(mqtt, s, &budget))
        list_remove(&s->record_link);
}

void
mqtt_records_schedule(struct mqtt_server *mqtt)
{
    mqtt_timer_within(mqtt->server, &mqtt->records->timer, 0);
}

void
mqtt_records_delete(struct mqtt_server *mqtt, struct str key)
{
    buf_sayf(&mqtt->records->deletions, RECORD_LINE "%.*s\n", STR_ARG(key));
    mqtt_records_schedule(mqtt);
}

void
mqtt_records_delete_session(struct mqtt_server *mqtt, struct str key)
{
    save_end(mqtt, key, &mqtt->records->deletions);
    mqtt_records_schedule(mqtt);
}

/* ---- the start, and repairs after a full disk ---- */

static bool
is_key(const void *value, const void *key)
{
    const struct str *k = key;
    return memcmp(value, k->p, k->n) == 0 && ((const char *)value)[k->n] == '\0';
}

/* Collects the keys of this broker's records in `found`. A session's record comes before those of
 * its subscriptions, and decides which broker they belong to.  The record's cursor follows the
 * key's terminating zero. */
void
mqtt_records_restore(struct mqtt_server *mqtt, const struct record *r, struct str cursor,
                     bool is_own)
{
    struct str  key         = r->key;
    struct buf *foreign_key = &mqtt->records->foreign_key;
    struct str  session     = str_cut(key, 0, MQTT_SESSION_KEY_BYTES);
    if (r->ended) {
        mqtt_records_note_stored_end(mqtt, r->mark);
        return;
    }
    if (key.n == session.n) {
        mqtt->records->has_foreign_sessions |= !is_own;
        buf_reset(foreign_key);
        CHECK(is_own || buf_add(foreign_key, key) == ERR_OK);
    }
    if (str_eq(buf_str(foreign_key), session) ||
        (!is_own && !map_find(&mqtt->records->found, hash64(session), is_key, &session)))
        return;
    uint8_t *copy = mem_new(key.n + cursor.n + 2), *to = copy;
    str_copy(&to, key);
    to++;
    str_copy(&to, cursor);
    map_add(&mqtt->records->found, hash64(key), copy);
}

/* Looks for the record of the session, or of one of its filters, in `found`.  Returns NULL if it is
 * not there, and otherwise its cursor, which may be empty. */
static const char *
find_own_record(const struct mqtt_server *mqtt, const struct mqtt_session *s, struct str filter)
{
    char        key[KEY_BYTES];
    struct str  text = {(const uint8_t *)key, write_key(key, s, filter)};
    const char *copy = map_find(&mqtt->records->found, hash64(text), is_key, &text);
    return copy ? copy + text.n + 1 : NULL;
}

/* Does this line delete a subscription that the client has made again since, or may have made again
 * at another broker? */
static bool
is_wanted_again(const struct mqtt_server *mqtt, struct str line)
{
    struct str key = str_cut(line, STR(RECORD_LINE).n, line.n);
    if (!str_starts(line, STR(RECORD_LINE MQTT_RECORDS)))
        return false;
    const struct mqtt_session *s = find_client(mqtt, key);
    if (!s || mqtt_is_lent(s))
        return true;
    for (uint32_t i = 0; i < mqtt_filter_count(s); i++)
        if (is_key_of(key, s, mqtt_filter_at(s, i)->filter))
            return true;
    return false;
}

static void
cancel_stale_deletions(struct mqtt_server *mqtt)
{
    struct buf *deletions = &mqtt->records->deletions;
    for (size_t n = deletions->n; n > 0;) {
        struct str line = str_cut(buf_str(deletions), 0, str_index(buf_str(deletions), '\n') + 1);
        n -= line.n;
        buf_reset(&mqtt->text);
        render(&mqtt->text, line);
        buf_consume(deletions, line.n);
        line = buf_str(&mqtt->text);
        if (is_wanted_again(mqtt, str_cut(line, 0, line.n - 1)))
            mqtt_save_deletion(mqtt, str_cut(line, 0, line.n - 1), true);
        else
            render(deletions, line);
    }
}

/* The disk was full or has failed, so anything published since the last tick may be lost.
 * Schedules all of it again. */
static void
republish_lost(struct mqtt_server *mqtt)
{
    struct mqtt_records *p = mqtt->records;
    add_untold_ends(mqtt, buf_str(&p->published));
    render(&p->deletions, buf_str(&p->published));
    buf_reset(&p->published);
    p->published_old_bytes = 0;
    cancel_stale_deletions(mqtt);
    mqtt_records_schedule(mqtt);
    SESSIONS_EACH (s, mqtt) {
        if (mqtt_is_lent(s) || !own_receipts_overlap(s->record_receipt, p->since_tick))
            continue;
        forget_subscription_records(s);
        mqtt_position_on_lost(s);
        mqtt_records_mark_outdated(s);
    }
}

void
mqtt_records_tick(struct mqtt_server *mqtt)
{
    struct mqtt_records *p = mqtt->records;
    if (own_receipt_has_loss(mqtt->server, p->since_tick))
        republish_lost(mqtt);
    release_peer_ends(mqtt);
    p->since_tick      = own_receipt_of_rest(mqtt->server);
    bool has_many_ends = p->ended_ids.count + p->earlier_ended_ids.count > ENDED_IDS_KEPT;
    if ((p->published.n == 0 && !has_many_ends) || ++p->ticks < PUBLISHED_TICKS)
        return;
    for (size_t at = 0; at < p->published_old_bytes;) {
        size_t end = at + str_index(str_cut(buf_str(&p->published), at, p->published.n), '\n');
        mqtt_save_deletion(mqtt, str_cut(buf_str(&p->published), at, end), true);
        at = end + 1;
    }
    buf_consume(&p->published, p->published_old_bytes);
    p->published_old_bytes = p->published.n;
    p->ticks               = 0;
    if (!has_many_ends)
        return;
    map_fini(&p->earlier_ended_ids);
    p->earlier_ended_ids = p->ended_ids;
    map_init(&p->ended_ids);
    remember_ends(mqtt, buf_str(&p->deletions));
    remember_ends(mqtt, buf_str(&p->published));
    remember_ends(mqtt, buf_str(&p->peer_ends));
}

void
mqtt_records_reconcile(struct mqtt_server *mqtt)
{
    size_t at = 0;
    cancel_stale_deletions(mqtt);
    SESSIONS_EACH (s, mqtt) {
        if (mqtt_is_lent(s))
            continue;
        const char *cursor = find_own_record(mqtt, s, STR(""));
        s->has_record      = cursor;
        if (s->position.state == POSITION_PINNED)
            mqtt_position_restore(s, cursor && cursor[0] != '\0' ? cursor : NULL);
        for (uint32_t i = 0; i < mqtt_filter_count(s); i++) {
            struct subscription *w = mqtt_filter_at(s, i);
            w->has_record          = find_own_record(mqtt, s, w->filter);
            if (!w->has_record)
                mqtt_records_update(s);
        }
    }
    for (char *key; (key = map_next(&mqtt->records->found, &at));) {
        const struct str text = str_of(key);
        mqtt->records->has_foreign_sessions |= text.n == MQTT_SESSION_KEY_BYTES &&
                                               !mqtt_records_find_session(mqtt, text) &&
                                               !mqtt_records_has_ended(mqtt, mqtt_key_id(text));
        mem_free(key);
    }
    map_fini(&mqtt->records->found);
}

void
mqtt_records_on_caught_up(struct mqtt_server *mqtt)
{
    cancel_stale_deletions(mqtt);
    mqtt_records_schedule(mqtt);
}

/* ---- setup ---- */

void
mqtt_records_fini(struct mqtt_server *mqtt)
{
    buf_fini(&mqtt->records->deletions);
    buf_fini(&mqtt->records->published);
    buf_fini(&mqtt->records->untold_ends);
    buf_fini(&mqtt->records->peer_ends);
    buf_fini(&mqtt->records->foreign_key);
    vector_fini(&mqtt->records->ends);
    map_fini(&mqtt->records->ended_ids);
    map_fini(&mqtt->records->earlier_ended_ids);
    map_fini(&mqtt->records->found);
}
