/* save.c - collects changed sessions into batches of rows, and holds back output until a batch is
 * on disk.  See save.h.
 *
 * A session passes through the lists of struct mqtt_saver:
 *
 *     mqtt_save_lazily()  lazy -> later, when `lazy_at` is reached or deferred messages are written
 *     mqtt_save_later()   later -> its row is added to a batch when `later_at` is reached
 *     mqtt_save_now()     now -> writing -> its output is released when the batch is on disk
 *
 * A main row is encoded only when its batch is gathered, so many changes cost one row.  A session
 * can be in `now` and `writing` at once, if it changes again during a commit.  That commit then
 * releases only the first m->held->saving_bytes of the held output, and the rest waits for the next
 * batch. */
#include "front/mqtt/persist/save.h"

#include "base/blob.h"
#include "core/types/types_local_state.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/persist/compact.h"
#include "front/mqtt/remote/claim.h"
#include "front/refusal.h"

enum {
    LATER_MS        = 250,
    NEXT_BYTES_MAX  = 1 << 20, /* with more bytes queued, the batch is written at once */
    RECEIVED_IDLE_S = 60, /* after so long without a QoS 2 publish, the next start skips the scan */
    DELETION_BYTES_MAX = 16 << 20, /* see mqtt_save_is_full() */
};

struct owed_pubcomp {
    uint64_t held_at; /* its position in the held output, counted like owed_pubcomps.passed_bytes */
    uint16_t id;
    uint8_t  reason;
};

/* ---- keys ---- */

static struct str
make_key(struct mqtt_saver *n, char kind, struct str name, struct str filter)
{
    struct str letter = {(const uint8_t *)&kind, 1};
    buf_reset(&n->key);
    CHECK(buf_add(&n->key, letter) == ERR_OK);
    CHECK(buf_add(&n->key, name) == ERR_OK);
    CHECK(buf_add(&n->key, (struct str){(const uint8_t *)"", 1}) == ERR_OK);
    CHECK(buf_add(&n->key, filter) == ERR_OK);
    return buf_str(&n->key);
}

/* ---- scheduling ---- */

static void release_all(struct mqtt_saver *n);

static void
set_timer(struct mqtt_server *mqtt, struct mono at)
{
    struct mqtt_saver *n = mqtt->saver;
    if (!n->sent && !n->is_stopping && (n->timer.slot == 0 || at.ms < n->timer.at.ms))
        server_timer(mqtt->server, &n->timer, at);
}

static void
schedule_later(struct mqtt_server *mqtt)
{
    struct mono now = server_now(mqtt->server);
    if (mqtt->saver->later_at.ms == MONO_NEVER.ms)
        mqtt->saver->later_at = mono_after(now, LATER_MS);
    set_timer(mqtt, mqtt->saver->next.n > NEXT_BYTES_MAX ? now : mqtt->saver->later_at);
}

static void
schedule_lazily(struct mqtt_server *mqtt)
{
    uint64_t wait_ms = server_facts(mqtt->server)->mqtt.sync_interval_ms + LATER_MS;
    if (mqtt->saver->lazy_at.ms == MONO_NEVER.ms)
        mqtt->saver->lazy_at = mono_after(server_now(mqtt->server), wait_ms);
    set_timer(mqtt, mqtt->saver->lazy_at);
}

static void
add_row(struct mqtt_server *mqtt, enum local_state_kind kind, struct str key, struct str body)
{
    struct mqtt_saver *n = mqtt->saver;
    if (mqtt->claims)
        return;
    local_state_add(&n->next, &(struct local_state){kind, key, body});
    /* Compacting only when the list has doubled keeps the cost for each row constant. */
    if (n->sent && n->next.n > NEXT_BYTES_MAX + 2 * n->compacted_bytes) {
        n->deletion_bytes  = mqtt_rows_compact(&n->next);
        n->compacted_bytes = n->next.n;
    }
    schedule_later(mqtt);
}

bool
mqtt_save_is_full(const struct mqtt_server *mqtt)
{
    return mqtt->saver->has_failed && mqtt->saver->deletion_bytes > DELETION_BYTES_MAX;
}

void
mqtt_save_later(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    if (s->claim && s->expiry_s > 0)
        mqtt_claim_save(s->claim, CLAIM_SOON_MS);
    if (s->claim || s->expiry_s == 0 || (!list_is_empty(&s->save_link) && !s->is_save_lazy))
        return;
    s->is_save_lazy = false;
    list_move_back(&mqtt->saver->later, &s->save_link);
    schedule_later(mqtt);
}

void
mqtt_save_lazily(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    if (s->claim && s->expiry_s > 0)
        mqtt_claim_save(s->claim, CLAIM_LAZY_MS);
    if (s->claim || s->expiry_s == 0 || !list_is_empty(&s->save_link))
        return;
    s->is_save_lazy = true;
    list_push_back(&mqtt->saver->lazy, &s->save_link);
    schedule_lazily(mqtt);
}

void
mqtt_save_await_commit(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    if (s->is_save_urgent || mqtt->saver->has_failed)
        return;
    s->is_save_urgent = true;
    s->is_save_lazy   = false;
    list_remove(&s->save_link);
    if (s->claim) {
        mqtt_claim_save(s->claim, 0);
        return;
    }
    list_push_back(&mqtt->saver->now, &s->save_link);
    set_timer(mqtt, server_now(mqtt->server));
}

void
mqtt_save_now(struct mqtt_session *s)
{
    mqtt_save_later(s);
    if (s->expiry_s > 0)
        mqtt_save_await_commit(s);
}

void
mqtt_save_drop_session(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    /* The rows of subscriptions are queued before the session's first main row. */
    bool has_queued_rows = !list_is_empty(&s->save_link) && mqtt_filter_count(s) > 0;
    list_remove(&s->save_link);
    s->is_save_urgent = false;
    if (!s->is_saved && !has_queued_rows)
        return;
    if (s->has_saved_seen)
        mqtt_save_row(mqtt, SAVED_SEEN, s->client, STR(""));
    add_row(mqtt, LOCAL_STATE_DROP_ALL, make_key(mqtt->saver, SAVED_SESSION, s->client, STR("")),
            STR(""));
    /* At once: the client may have ended the session, and relies on that. */
    set_timer(mqtt, server_now(mqtt->server));
}

/* ---- the other rows ---- */

void
mqtt_save_row(struct mqtt_server *mqtt, char kind, struct str name, struct str body)
{
    add_row(mqtt, body.n > 0 ? LOCAL_STATE_PUT : LOCAL_STATE_DROP,
            make_key(mqtt->saver, kind, name, STR("")), body);
}

static struct local_state
encode_subscription(const struct mqtt_session *s, struct subscription *w)
{
    struct mqtt_saver              *n     = server_mqtt(s->server)->saver;
    const struct image_subscription image = subscription_image(w);
    buf_reset(&n->body);
    image_put_subscription_row(&n->body, &image);
    w->row_wants_retained = image.flags & FILTER_WANTS_RETAINED;
    return (struct local_state){LOCAL_STATE_PUT, make_key(n, SAVED_SESSION, s->client, w->filter),
                                buf_str(&n->body)};
}

void
mqtt_save_subscription(struct mqtt_session *s, struct subscription *w)
{
    if (s->expiry_s == 0)
        return;
    const struct local_state row = encode_subscription(s, w);
    add_row(server_mqtt(s->server), row.kind, row.key, row.body);
    mqtt_save_now(s);
}

void
mqtt_save_add_retained_flags(struct mqtt_session *s)
{
    for (uint32_t i = 0; s->subscriptions.retained_count > 0 && i < s->subscriptions.count; i++) {
        struct subscription *w = s->subscriptions.at[i];
        if (w->row_wants_retained == (w->retained_upto > 0))
            continue;
        const struct local_state row = encode_subscription(s, w);
        local_state_add(&server_mqtt(s->server)->saver->next, &row);
    }
}

void
mqtt_save_drop_subscription(struct mqtt_session *s, struct str filter)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    if (s->expiry_s == 0)
        return;
    add_row(mqtt, LOCAL_STATE_DROP, make_key(mqtt->saver, SAVED_SESSION, s->client, filter),
            STR(""));
    mqtt_save_now(s);
}

void
mqtt_save_will(struct mqtt_session *s)
{
    struct mqtt_server       *mqtt = server_mqtt(s->server);
    struct buf               *b    = &mqtt->saver->body;
    const struct stored_will *w    = s->will;
    buf_reset(b);
    image_put_will_row(b, w, s->will_id);
    mqtt_save_row(mqtt, SAVED_WILL, s->client, buf_str(b));
    s->has_saved_will = true;
    /* Without its session, a restored will would be due at once (MQTT-3.1.2-8).  With an older row
     * of the session, the delay would count from the end of an earlier connection. */
    if (w->delay_s > 0)
        mqtt_save_now(s);
}

void
mqtt_save_drop_will(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    if (!s->has_saved_will)
        return;
    s->has_saved_will = false;
    if (s->claim)
        mqtt_claim_save(s->claim, 0);
    mqtt_save_row(mqtt, SAVED_WILL, s->client, STR(""));
    set_timer(mqtt, server_now(mqtt->server));
}

void
mqtt_save_share(struct mqtt_server *mqtt, struct list *save_link)
{
    if (!list_is_empty(save_link))
        return;
    list_push_back(&mqtt->saver->shares, save_link);
    schedule_later(mqtt);
}

void
mqtt_save_checkpoint(struct mqtt_server *mqtt, struct str name, struct str row, bool is_lazy)
{
    struct str key = make_key(mqtt->saver, SAVED_CHECKPOINT, name, STR(""));
    if (!is_lazy || mqtt->saver->next.n > NEXT_BYTES_MAX) {
        add_row(mqtt, LOCAL_STATE_PUT, key, row);
        return;
    }
    local_state_add(&mqtt->saver->next, &(struct local_state){LOCAL_STATE_PUT, key, row});
    schedule_lazily(mqtt);
}

struct str
mqtt_save_deletion_key(struct mqtt_server *mqtt, struct str line)
{
    return make_key(mqtt->saver, SAVED_DELETION, line, STR(""));
}

void
mqtt_save_deletion(struct mqtt_server *mqtt, struct str line, bool is_published)
{
    add_row(mqtt, is_published ? LOCAL_STATE_DROP : LOCAL_STATE_PUT,
            mqtt_save_deletion_key(mqtt, line), STR(""));
}

/* ---- the scan for QoS 2 publishes ---- */

static void
save_search_lsn(struct mqtt_server *mqtt, uint64_t lsn)
{
    buf_reset(&mqtt->saver->body);
    mqtt_field_put(&mqtt->saver->body, lsn);
    mqtt->saver->received_lsn = lsn;
    mqtt_save_add_to_batch(mqtt, SAVED_SEARCH_LSN, STR(""), buf_str(&mqtt->saver->body));
}

/* The store commits in order, so it is enough that the rows have been handed to it. */
bool
mqtt_save_prepare_qos2_publish(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    struct mqtt_saver  *n    = mqtt->saver;
    if (s->expiry_s == 0)
        return true;
    n->received_at = server_now(mqtt->server);
    if (n->received_lsn == 0) {
        save_search_lsn(mqtt, server_lsn(mqtt->server));
        n->is_search_lsn_queued = true;
    }
    if (s->is_saved && !n->is_search_lsn_queued)
        return true;
    mqtt_save_now(s);
    return n->has_failed;
}

/* When all sessions are saved, their rows have the identifiers of all earlier publishes, so the
 * scan can begin at the end of the log.  A session may have stayed in `now`, because it still waits
 * for its previous replica.  After RECEIVED_IDLE_S without QoS 2, no scan is needed. */
void
mqtt_save_advance_search_lsn(struct mqtt_server *mqtt)
{
    struct mqtt_saver *n    = mqtt->saver;
    struct mono        idle = mono_after(n->received_at, RECEIVED_IDLE_S * UINT64_C(1000));
    if (n->received_lsn > 0 && list_is_empty(&n->later) && list_is_empty(&n->now))
        save_search_lsn(
            mqtt, mono_reached(server_now(mqtt->server), idle) ? 0 : server_lsn(mqtt->server));
}

/* ---- writing a batch ---- */

void
mqtt_save_make_lazy_due(struct mqtt_server *mqtt)
{
    struct mqtt_saver *n = mqtt->saver;
    LIST_EACH(at, &n->lazy)
    {
        LIST_OF(at, struct mqtt_session, save_link)->is_save_lazy = false;
        list_move_back(&n->later, at);
    }
    n->lazy_at  = MONO_NEVER;
    n->later_at = server_now(mqtt->server);
}

static struct local_state_list *
take_batch(struct mqtt_saver *n)
{
    struct local_state_list *list = blob_new(sizeof *list + n->next.n);
    list->bytes                   = n->next.n;
    memcpy(list->at, buf_str(&n->next).p, n->next.n);
    buf_reset(&n->next);
    n->is_search_lsn_queued = false;
    n->fallback.sent_bytes  = n->fallback.ends.n;
    n->compacted_bytes = n->deletion_bytes = 0;
    if (n->next.cap > NEXT_BYTES_MAX)
        buf_clear_free(&n->next);
    return list;
}

void
mqtt_save_add_to_batch(struct mqtt_server *mqtt, char kind, struct str name, struct str body)
{
    const struct local_state row = {body.n > 0 ? LOCAL_STATE_PUT : LOCAL_STATE_DROP,
                                    make_key(mqtt->saver, kind, name, STR("")), body};
    local_state_add(&mqtt->saver->next, &row);
}

void
mqtt_save_write_batch(struct mqtt_server *mqtt)
{
    struct mqtt_saver *n = mqtt->saver;
    if (!n->sent && n->next.n == 0) { /* an earlier batch has written everything */
        release_all(n);
        set_timer(mqtt, mono_min(n->lazy_at, n->later_at));
        return;
    }
    if (!n->sent) {
        n->sent = take_batch(n);
        n->batch_count++;
    }
    blob_keep(n->sent);
    server_save_state(mqtt->server, n->sent);
}

void
mqtt_save_write_last_batch(struct mqtt_server *mqtt)
{
    if (mqtt->saver->has_failed)
        mqtt_fallback_write(mqtt);
    if (mqtt->saver->next.n > 0)
        server_save_state(mqtt->server, take_batch(mqtt->saver));
}

/* ---- holding back output ---- */

static struct held_output *
edit_held(struct mqtt_conn *m)
{
    return LAZY_EDIT(m->held);
}

static bool
is_waiting(const struct mqtt_session *s)
{
    return s->is_save_urgent || !list_is_empty(&s->commit_link);
}

bool
mqtt_is_holding(const struct mqtt_conn *m)
{
    return m->session && (m->held->packets.n > 0 || m->resubscribe || is_waiting(m->session));
}

bool
mqtt_may_send_cached(const struct mqtt_conn *m)
{
    return !m->web && !mqtt_is_holding(m);
}

void
mqtt_hold(struct conn *c, struct mqtt_conn *m)
{
    if (!mqtt_is_holding(m)) /* conn_out() would schedule another send */
        return;
    struct buf *out  = conn_out(c);
    size_t      from = m->web_framed + m->released_bytes;
    if (out->n == from)
        return;
    CHECK(buf_add(&edit_held(m)->packets, str_cut(buf_str(out), from, out->n)) == ERR_OK);
    out->n = from;
    conn_hold(c, m->held->packets.n);
}

void
mqtt_write_large(struct conn *c, struct mqtt_conn *m, const struct large_body *body)
{
    if (!mqtt_is_holding(m)) {
        conn_write_large(c, body);
        return;
    }
    mqtt_hold(c, m);
    /* A second large body is copied.  That is rare: one message that matches two filters. */
    if (m->held->large.blob) {
        conn_write(c, body->bytes);
        return;
    }
    blob_keep(body->blob);
    struct held_output *held = edit_held(m);
    held->large              = *body;
    held->large_at           = held->packets.n;
}

void
mqtt_save_before_pubcomp(struct conn *c, struct mqtt_conn *m, uint16_t id, uint8_t reason)
{
    mqtt_save_now(m->session);
    mqtt_hold(c, m);
    const struct owed_pubcomp owed = {m->held->pubcomps.passed_bytes + m->held->packets.n, id,
                                      reason};
    if (m->held->pubcomps.queue.n / sizeof owed == UINT16_MAX) {
        m->fail_reason = MQTT_QUOTA_EXCEEDED;
        conn_again(c);
        return;
    }
    struct buf *queue = &edit_held(m)->pubcomps.queue;
    CHECK(buf_add(queue, (struct str){(const uint8_t *)&owed, sizeof owed}) == ERR_OK);
}

void
mqtt_held_free(struct mqtt_conn *m)
{
    if (!lazy_is_allocated(m->held))
        return;
    struct held_output *held = edit_held(m);
    blob_drop(held->large.blob);
    buf_fini(&held->packets);
    buf_fini(&held->pubcomps.queue);
    LAZY_FREE(m->held);
}

void
mqtt_held_drop(struct conn *c, struct mqtt_conn *m)
{
    if (m->held->packets.n > 0)
        conn_hold(c, 0);
    mqtt_held_free(m);
}

static void
write_held(struct conn *c, struct mqtt_conn *m, size_t bytes)
{
    struct held_output *held = edit_held(m);
    struct str          rest = str_cut(buf_str(&held->packets), 0, bytes);
    if (held->large.blob && held->large_at <= bytes) {
        conn_write(c, str_cut(rest, 0, held->large_at));
        m->released_bytes += held->large_at;
        conn_write_large(c, &held->large);
        blob_drop(held->large.blob);
        held->large.blob = NULL;
        rest             = str_cut(rest, held->large_at, rest.n);
    }
    conn_write(c, rest);
    m->released_bytes += rest.n;
    held->large_at -= held->large.blob ? bytes : 0;
    held->pubcomps.passed_bytes += bytes;
    buf_consume(&held->packets, bytes);
}

/* Writes the PUBCOMPs whose releases are saved, each behind the held output that precedes it. */
static void
write_saved_pubcomps(struct conn *c, struct mqtt_conn *m)
{
    struct owed_pubcomps *all = &edit_held(m)->pubcomps;
    for (; all->saving_count > 0; all->saving_count--) {
        struct owed_pubcomp owed;
        memcpy(&owed, buf_str(&all->queue).p, sizeof owed);
        buf_consume(&all->queue, sizeof owed);
        if (owed.held_at > all->passed_bytes)
            write_held(c, m, (size_t)(owed.held_at - all->passed_bytes));
        size_t before = conn_out(c)->n;
        mqtt_put_ack(conn_out(c), m->version, MQTT_PUBCOMP, owed.id, owed.reason);
        m->released_bytes += conn_out(c)->n - before;
    }
    if (all->queue.n == 0)
        buf_clear_free(&all->queue);
}

void
mqtt_save_end_write(struct mqtt_session *s)
{
    struct conn      *c = s->conn;
    struct mqtt_conn *m = c ? conn_state(c) : NULL;
    list_remove(&s->commit_link);
    if (!m || m->resubscribe || conn_is_closing(c))
        return;
    mqtt_hold(c, m); /* keep the order: newer output goes behind the held bytes */
    struct held_output *held = edit_held(m);
    size_t unsaved_bytes     = s->is_save_urgent ? held->packets.n - held->saving_bytes : 0;
    write_saved_pubcomps(c, m);
    write_held(c, m, held->packets.n - unsaved_bytes);
    conn_hold(c, held->packets.n);
    held->saving_bytes = 0;
    if (held->packets.n == 0)
        buf_clear_free(&held->packets);
    /* A client that uses QoS 2 would need the struct again for its next message. */
    if (held->packets.n == 0 && held->pubcomps.queue.n == 0 && !s->replica->is_used)
        mqtt_held_free(m);
    conn_again(c);
}

void
mqtt_release(struct mqtt_session *s)
{
    if (!is_waiting(s))
        mqtt_save_end_write(s);
}

void
mqtt_save_begin_write(struct mqtt_session *s, struct list *writing)
{
    if (!is_waiting(s))
        return;
    if (s->conn) { /* this write releases everything that was written to the client so far */
        struct mqtt_conn *m = conn_state(s->conn);
        mqtt_hold(s->conn, m);
        struct held_output *held = edit_held(m);
        held->saving_bytes       = held->packets.n;
        held->pubcomps.saving_count =
            (uint32_t)(held->pubcomps.queue.n / sizeof(struct owed_pubcomp));
    }
    list_move_back(writing, &s->commit_link);
    s->is_save_urgent = false;
}

static void
release_all(struct mqtt_saver *n)
{
    LIST_EACH(at, &n->writing)
    {
        struct mqtt_session *s = LIST_OF(at, struct mqtt_session, commit_link);
        if (n->has_failed && s->is_saving && s->conn)
            edit_held(mqtt_conn_of(s))->pubcomps.saving_count = 0;
        s->is_saving = false;
        if (s->replica->serial == 0)
            mqtt_save_end_write(s);
    }
}

void
mqtt_save_on_replica_done(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    if (s->replica->serial != 0)
        mqtt_edit_replica(s)->serial = 0;
    if (s->is_saving || list_is_empty(&s->commit_link))
        return;
    mqtt_save_end_write(s);
    if (s->is_save_urgent)
        set_timer(mqtt, server_now(mqtt->server));
}

/* The disk has failed: releases the waiting clients, whose sessions are saved later. */
static void
release_unsaved(struct mqtt_saver *n)
{
    LIST_EACH(at, &n->now)
    {
        struct mqtt_session *s = LIST_OF(at, struct mqtt_session, save_link);
        s->is_save_urgent      = false;
        list_move_back(&n->later, at);
        mqtt_save_end_write(s);
    }
}

void
mqtt_save_close_waiting(struct mqtt_server *mqtt)
{
    const struct readiness ready = server_readiness(mqtt->server);
    if (!ready.disk_hangs || !ready.is_relieved)
        return;
    SESSIONS_EACH (s, mqtt)
        if (s->conn && (s->is_save_urgent || (s->is_saving && is_waiting(s)))) {
            conn_report_closing(s->conn, "disk_hangs",
                                "its session waits, and this broker's disk hangs; check the disk");
            conn_close(s->conn);
        }
}

/* The disk works again: saves the sessions whose clients still wait for PUBCOMP. */
static void
save_owed_releases(struct mqtt_server *mqtt)
{
    SESSIONS_EACH (s, mqtt)
        if (s->conn && mqtt_conn_of(s)->held->pubcomps.queue.n > 0)
            mqtt_save_now(s);
}

void
mqtt_server_on_saved(struct mqtt_server *mqtt, enum err err)
{
    struct mqtt_saver *n   = mqtt->saver;
    struct mono        now = server_now(mqtt->server);
    if (n->is_stopping)
        return;
    if (err != ERR_OK && !n->has_failed)
        tracef(TRACE_WARN,
               "MQTT sessions are kept in memory alone until the disk accepts writes again: %s. "
               "If the broker restarts before that, clients lose the messages that they did not "
               "acknowledge",
               err_text(err));
    bool had_failed = n->has_failed;
    n->has_failed   = err != ERR_OK;
    release_all(n);
    if (err != ERR_OK) {
        mqtt_fallback_write(mqtt);
        release_unsaved(n);
        server_timer(mqtt->server, &n->timer, mono_after(now, MQTT_DISK_RETRY_MS));
        return;
    }
    blob_drop(n->sent);
    n->sent = NULL;
    if (!mqtt->claims)
        mqtt_fallback_on_saved(mqtt);
    if (had_failed)
        save_owed_releases(mqtt);
    if (!list_is_empty(&n->now))
        set_timer(mqtt, now);
    else if ((n->next.n > 0 && n->later_at.ms != MONO_NEVER.ms) || !list_is_empty(&n->later) ||
             !list_is_empty(&n->shares))
        schedule_later(mqtt);
    else if (n->next.n > 0 || n->lazy_at.ms != MONO_NEVER.ms)
        schedule_lazily(mqtt);
}

/* ---- setup ---- */

void
mqtt_saver_init(struct mqtt_server *mqtt)
{
    struct mqtt_saver *n = mqtt->saver;
    list_init(&n->later);
    list_init(&n->lazy);
    list_init(&n->now);
    list_init(&n->writing);
    list_init(&n->shares);
    n->later_at = n->lazy_at = MONO_NEVER;
}

void
mqtt_saver_fini(struct mqtt_server *mqtt)
{
    struct mqtt_saver *n = mqtt->saver;
    blob_drop(n->sent);
    buf_fini(&n->next);
    buf_fini(&n->fallback.ends);
    buf_fini(&n->key);
    buf_fini(&n->body);
}
