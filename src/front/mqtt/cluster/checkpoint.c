/* checkpoint.c - computes the checkpoint, and pins the sessions that would hold it back.  See
 * checkpoint.h.
 *
 * Each second, mqtt_server_tick() starts with the end of the log as the `limit`, and lowers it to
 * the position of each session that is not PINNED.  The result is the next checkpoint. */
#include "front/mqtt/cluster/checkpoint.h"

#include "base/check.h"
#include "base/mem.h"
#include "codec/cursor.h"
#include "core/types/vector.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/cluster/saved_checkpoints.h"
#include "front/mqtt/remote/claim.h"

#include <string.h>

enum {
    /* Seconds between new cursors for a connected client that lags.  After a crash, the client gets
     * the messages of so many seconds again. */
    RENEW_TICKS = POSITION_LAG_TICKS,
    RAISE_TICKS = 10, /* see mqtt_checkpoint_raise_stamp() */
};

/* ---- the position of a session ---- */

void
mqtt_session_update_seen(struct mqtt_session *s)
{
    const struct mqtt_conn *m = mqtt_conn_of(s);
    if (s->claim)
        mqtt_held_update_position(s);
    if (s->claim || !s->resumes_by_vector || !m || m->resend->at || m->resubscribe)
        return;
    bool is_at_end = !m->sub || sub_lsn(m->sub) >= server_lsn(s->server);
    if (is_at_end && vector_covers(server_visible_vector(s->server), &s->seen)) {
        vector_fini(&s->seen);
        s->resumes_by_vector = false;
    } else if (m->sub && !server_cursor(s->conn, m->sub, &s->seen, &s->seen_stamp)) {
        CHECK(!"mqtt: a place without a cursor");
    }
}

static bool
has_record(const struct mqtt_session *s)
{
    return s->expiry_s > 0 && !mqtt_is_lent(s) && !s->claim &&
           (mqtt_filter_count(s) > 0 || server_has_others(s->server));
}

static uint64_t
min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* Is this a stored message whose handshake is unfinished?  PUBREC is not enough, because many
 * clients pass a message on only when they get PUBREL.  Messages of shares do not count, because a
 * share has a position of its own. */
static bool
is_unacknowledged(const struct flight *f)
{
    return f->lsn != 0 && f->share == 0;
}

/* Returns the lsn of the first message that the client has not received or not acknowledged.
 * Returns 0 if the session's position is the vector `seen`. */
static uint64_t
resume_lsn(const struct mqtt_session *s)
{
    if (s->resumes_by_vector)
        return 0;
    uint64_t lsn = mqtt_session_unsent_lsn(s);
    FLIGHTS_EACH (f, &s->flights)
        if (is_unacknowledged(f) && !f->is_history && !f->is_retained)
            lsn = min_u64(lsn, f->lsn);
    return lsn;
}

static void
write_cursor(const struct server *s, struct buf *out, const struct vector *seen, uint64_t stamp)
{
    buf_reset(out);
    if (cursor_encode(out, mqtt_cluster_tag(s), stamp, seen) != ERR_OK)
        buf_reset(out); /* too many streams: the client will resume at the checkpoint */
}

static void
lower_stream(struct vector *v, uint64_t stream, uint64_t seq)
{
    if (vector_seq(v, stream) > seq)
        CHECK(vector_set(v, (struct mark){stream, seq}) == ERR_OK); /* lowering needs no memory */
}

/* Lowers `seen` to before the unacknowledged messages, so that another broker sends them again;
 * only this broker knows that they are in flight.  With `is_history`, the position is that in the
 * history: its messages count too, but no message that has its PUBREC.  Retained messages do not
 * count, because they may lie anywhere in the log. */
static void
leave_out_flights(const struct mqtt_session *s, struct vector *seen, bool is_history)
{
    struct vector before = {0};
    uint64_t      first  = UINT64_MAX, stamp;
    FLIGHTS_EACH (f, &s->flights) {
        if (!is_unacknowledged(f) || f->is_retained || (is_history ? f->has_pubrec : f->is_history))
            continue;
        if (f->mark.stream != 0)
            lower_stream(seen, f->mark.stream, f->mark.seq - 1);
        else
            first = min_u64(first, f->lsn);
    }
    if (first != UINT64_MAX && server_vector_at(s->server, first, &before, &stamp))
        for (uint32_t i = seen->count; i-- > 0;)
            lower_stream(seen, seen->at[i].stream, vector_seq(&before, seen->at[i].stream));
    vector_fini(&before);
}

static void
write_seen(const struct mqtt_session *s, struct buf *out)
{
    struct vector all = {0};
    CHECK(vector_copy(&all, &s->seen) == ERR_OK);
    leave_out_flights(s, &all, false);
    write_cursor(s->server, out, &all, s->seen_stamp);
    vector_fini(&all);
}

/* If a stream was removed from `seen`, the cursor gets the stamp 0.  Streams that such a cursor
 * does not list are new to the client, however old they are. */
void
mqtt_position_history_cursor(const struct mqtt_session *s, struct vector *seen, uint64_t stamp,
                             struct buf *out)
{
    uint32_t before = seen->count;
    /* A stored session takes its flights along.  But its reader of history may have skipped newer
     * messages, which the next connection has to find as history. */
    if (s->claim)
        vector_lower(seen, &s->seen);
    else
        leave_out_flights(s, seen, true);
    write_cursor(s->server, out, seen, seen->count == before ? stamp : 0);
}

/* Returns the conn of the session if its subscription can tell the client's position as a vector,
 * which it can even where that part of the log is no longer in memory.  Otherwise returns NULL. */
static const struct mqtt_conn *
conn_with_cursor(const struct mqtt_session *s)
{
    const struct mqtt_conn *m = mqtt_conn_of(s);
    return m && m->sub && !m->resend->at && !m->resubscribe ? m : NULL;
}

/* Finds the position of a connected client.  A subscription that has started at an lsn knows only
 * the streams that it has read since, so an earlier position of the session supplies the others. */
static bool
find_read_position(const struct mqtt_session *s, struct sub *sub, struct vector *seen,
                   uint64_t *stamp)
{
    struct str    newest   = buf_str(&server_mqtt(s->server)->checkpoint->cursor);
    struct str    text     = s->position.cursor ? str_of(s->position.cursor) : newest;
    bool          is_found = server_cursor(s->conn, sub, seen, stamp);
    struct vector earlier  = {0};
    uint64_t      earlier_stamp;
    if (is_found && mqtt_read_cursor(s->server, text, &earlier, &earlier_stamp))
        is_found = vector_merge(seen, &earlier) == ERR_OK;
    vector_fini(&earlier);
    return is_found;
}

static void
write_position(const struct mqtt_session *s, uint64_t lsn, struct buf *out)
{
    uint64_t                stamp;
    struct vector           v = {0};
    const struct mqtt_conn *m = conn_with_cursor(s);
    buf_reset(out);
    if (s->resumes_by_vector) {
        write_seen(s, out);
    } else if (server_vector_at(s->server, lsn, &v, &stamp)) {
        write_cursor(s->server, out, &v, stamp);
    } else if (m && find_read_position(s, m->sub, &v, &stamp)) {
        leave_out_flights(s, &v, false);
        write_cursor(s->server, out, &v, stamp);
    }
    vector_fini(&v);
}

/* Finds the position after the messages that were sent, once it has left the log's tail.  The
 * record's cursor lies before the messages in flight, each of which was sent after all earlier
 * messages of its stream.  remember_sent() adds the messages that the client has finished after
 * those. */
static bool
find_sent_by_cursor(const struct mqtt_session *s, struct vector *seen, uint64_t *stamp)
{
    if (!s->position.cursor ||
        !mqtt_read_cursor(s->server, str_of(s->position.cursor), seen, stamp))
        return false;
    FLIGHTS_EACH (f, &s->flights)
        if (is_unacknowledged(f) && !f->is_retained && f->mark.stream != 0 &&
            vector_raise(seen, f->mark) != ERR_OK)
            return false;
    *stamp = s->seen_stamp > *stamp ? s->seen_stamp : *stamp;
    return vector_merge(seen, &s->seen) == ERR_OK;
}

bool
mqtt_position_sent(struct mqtt_session *s, struct vector *seen, uint64_t *stamp)
{
    const struct mqtt_conn *m = mqtt_conn_of(s);
    mqtt_session_update_seen(s);
    *stamp = s->seen_stamp;
    if (s->resumes_by_vector)
        return vector_copy(seen, &s->seen) == ERR_OK;
    if (m && conn_with_cursor(s))
        return find_read_position(s, m->sub, seen, stamp);
    uint64_t lsn = !m                                ? s->lsn
                   : m->resend->at || m->resubscribe ? m->resend_until
                                                     : server_lsn(s->server);
    return server_vector_at(s->server, lsn, seen, stamp) || find_sent_by_cursor(s, seen, stamp);
}

/* Keeps the position after the messages that were sent in s->seen, which a session that resumes by
 * lsn does not use otherwise.  A replica may be needed long after the client has left. */
static void
remember_sent(struct mqtt_session *s)
{
    struct vector sent = {0};
    uint64_t      stamp;
    if (s->resumes_by_vector || s->flights.count == 0 || !has_record(s) ||
        !server_has_others(s->server))
        return;
    if (mqtt_position_sent(s, &sent, &stamp) && !s->resumes_by_vector &&
        vector_copy(&s->seen, &sent) == ERR_OK)
        s->seen_stamp = stamp;
    vector_fini(&sent);
}

bool
mqtt_record_position(const struct server *s, const struct record *r,
                     const struct session_image *image, struct vector *seen, uint64_t *stamp)
{
    struct str text             = image->cursor.p ? image->cursor : image->since;
    uint64_t   checkpoint_stamp = 0;
    bool       is_known         = text.p && mqtt_read_cursor(s, text, seen, stamp);
    if (!is_known)
        vector_reset(seen);
    /* The last checkpoint that has reached this broker may be older than the record. */
    if (image->cursor.p || !server_find_checkpoint(s, r, image->process, seen, &checkpoint_stamp))
        return is_known;
    if (!is_known || checkpoint_stamp > *stamp)
        *stamp = checkpoint_stamp;
    return true;
}

struct str
mqtt_position_since(const struct mqtt_session *s)
{
    struct mqtt_checkpoint *p = server_mqtt(s->server)->checkpoint;
    if (p->cursor.n > 0)
        return buf_str(&p->cursor);
    write_position(s, resume_lsn(s), &p->since);
    return buf_str(&p->since);
}

static void
set_cursor(struct mqtt_session *s, struct str text)
{
    mem_free(s->position.cursor);
    s->position.cursor = mem_new(text.n + 1);
    if (text.n > 0)
        memcpy(s->position.cursor, text.p, text.n);
}

/* Encodes the session's position for its record.  If that is impossible, an earlier position
 * serves. The checkpoint is one only if the session has followed it so far. */
static void
make_cursor(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    struct buf         *out  = &mqtt->text;
    write_position(s, s->position.lsn, out);
    if (out->n > 0)
        set_cursor(s, buf_str(out));
    else if (!s->position.cursor)
        set_cursor(s, buf_str(&mqtt->checkpoint->cursor));
}

/* ---- states ---- */

static void
enter(struct mqtt_session *s, enum position_state next)
{
    static const uint8_t allowed[] = {
        [POSITION_FOLLOWS] = 1 << POSITION_DUE,
        [POSITION_DUE]     = 1 << POSITION_DUE | 1 << POSITION_WRITTEN,
        [POSITION_WRITTEN] = 1 << POSITION_DUE | 1 << POSITION_PINNED,
        [POSITION_PINNED]  = 1 << POSITION_DUE | 1 << POSITION_FOLLOWS,
    };
    CHECK(allowed[s->position.state] & 1 << next);
    s->position.state = next;
}

static void
pin_at(struct mqtt_session *s, uint64_t lsn)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    enter(s, POSITION_DUE);
    s->position.lsn           = lsn;
    s->position.has_old_stamp = false;
    make_cursor(s);
    if (list_is_empty(&s->position.in))
        list_push_back(&mqtt->checkpoint->due, &s->position.in);
    if (server_has_others(s->server))
        mqtt_records_mark_outdated(s);
}

static void
update_owes_retained(struct mqtt_session *s)
{
    if (!server_has_others(s->server) || s->owes_retained == mqtt_lacks_retained(s))
        return;
    s->owes_retained = !s->owes_retained;
    mqtt_records_mark_outdated(s);
}

void
mqtt_position_pin(struct mqtt_session *s)
{
    uint64_t lsn    = resume_lsn(s);
    bool is_current = s->position.state != POSITION_FOLLOWS && lsn > 0 && lsn == s->position.lsn &&
                      !s->position.has_old_stamp;
    if (has_record(s) && !is_current)
        pin_at(s, lsn);
    if (has_record(s))
        update_owes_retained(s);
    remember_sent(s);
}

void
mqtt_position_rewrite(struct mqtt_session *s)
{
    if (!has_record(s))
        return;
    pin_at(s, resume_lsn(s));
    update_owes_retained(s);
}

void
mqtt_position_on_written(struct mqtt_session *s)
{
    if (s->position.state != POSITION_DUE)
        return;
    enter(s, POSITION_WRITTEN);
    s->position.record_end_lsn = 0;
}

void
mqtt_position_on_lost(struct mqtt_session *s)
{
    if (s->position.state == POSITION_WRITTEN)
        pin_at(s, resume_lsn(s));
}

void
mqtt_position_restore(struct mqtt_session *s, const char *cursor)
{
    s->position = (struct mqtt_position){.state = cursor ? POSITION_PINNED : POSITION_FOLLOWS,
                                         .lsn   = cursor ? s->lsn : 0};
    list_init(&s->position.in);
    if (!cursor) {
        mqtt_position_pin(s);
        return;
    }
    set_cursor(s, str_of(cursor));
    remember_sent(s);
}

void
mqtt_position_abandon(struct mqtt_session *s)
{
    list_remove(&s->position.in);
    if (s->position.state != POSITION_FOLLOWS)
        s->position.state = POSITION_PINNED;
}

/* ---- each second ---- */

bool
mqtt_is_renewed_now(const struct mqtt_session *s, uint32_t period)
{
    return (server_mqtt(s->server)->checkpoint->ticks + s->hash) % period == 0;
}

uint64_t
mqtt_position_tick(struct mqtt_session *s, uint64_t limit)
{
    const struct mqtt_checkpoint *p = server_mqtt(s->server)->checkpoint;
    uint64_t lsn = resume_lsn(s), old = p->head_ring[p->ticks % POSITION_LAG_TICKS];
    bool     follows = s->position.state == POSITION_FOLLOWS,
         stays       = s->position.state == POSITION_PINNED;
    bool is_new      = stays && lsn > s->position.lsn && mqtt_is_renewed_now(s, RENEW_TICKS);
    if (stays && p->announced > 0 && lsn >= p->announced && lsn >= old && !s->is_handed_over &&
        !s->owed) {
        enter(s, POSITION_FOLLOWS);
        mem_free(s->position.cursor);
        s->position.cursor = NULL;
        vector_fini(&s->seen); /* see remember_sent() */
        mqtt_records_mark_outdated(s);
    } else if (is_new || (follows && (lsn < old || s->owed))) { /* the record names a debt */
        pin_at(s, lsn);
    } else if (follows && !s->has_record) { /* it connected while the cluster had no other broker */
        mqtt_records_update(s);
    }
    update_owes_retained(s);
    return s->position.state == POSITION_FOLLOWS ? min_u64(limit, lsn) : limit;
}

/* Advances the sessions in DUE and WRITTEN.  Returns `limit`, lowered to the positions of those
 * that are not PINNED yet. */
static uint64_t
check_due(struct mqtt_server *mqtt, uint64_t limit)
{
    LIST_EACH(at, &mqtt->checkpoint->due)
    {
        struct mqtt_session *s = LIST_OF(at, struct mqtt_session, position.in);
        if (s->position.state == POSITION_DUE && !mqtt_is_lent(s))
            mqtt_records_mark_outdated(s); /* it was pinned while the cluster had no other broker */
        if (s->position.state == POSITION_WRITTEN && s->position.record_end_lsn == 0 &&
            !own_receipt_is_pending(mqtt->server, s->record_receipt))
            s->position.record_end_lsn = server_lsn(mqtt->server);
        if (s->position.state == POSITION_WRITTEN && s->position.record_end_lsn > 0 &&
            limit >= s->position.record_end_lsn) {
            enter(s, POSITION_PINNED);
            list_remove(at);
        } else if (s->position.lsn > 0) {
            limit = min_u64(limit, s->position.lsn);
        } else {
            limit = min_u64(limit, mqtt->checkpoint->announced);
        }
    }
    return limit;
}

static void
announce_checkpoint(struct mqtt_server *mqtt, uint64_t lsn)
{
    struct mqtt_checkpoint *p = mqtt->checkpoint;
    struct vector           v = {0};
    uint64_t                stamp;
    if (lsn > p->announced && server_vector_at(mqtt->server, lsn, &v, &stamp) &&
        server_announce_checkpoint(mqtt->server, lsn)) {
        p->announced = lsn;
        write_cursor(mqtt->server, &p->cursor, &v, stamp);
    }
    vector_fini(&v);
}

/* After a restart, the records of lagging clients may have no cursor yet.  While sessions are due,
 * no checkpoint is announced here, and that of the previous process stays valid. */
void
mqtt_checkpoint_begin(struct mqtt_server *mqtt)
{
    struct mqtt_checkpoint *p     = mqtt->checkpoint;
    uint64_t                limit = server_lsn(mqtt->server);
    if (p->has_begun || p->announced > 0 || !list_is_empty(&p->due) ||
        !server_has_others(mqtt->server))
        return;
    p->has_begun = true;
    /* Clients that connected while the broker was alone may lag. */
    SESSIONS_EACH (s, mqtt)
        if (s->conn && has_record(s) && s->position.state == POSITION_FOLLOWS)
            limit = min_u64(limit, resume_lsn(s));
    announce_checkpoint(mqtt, limit);
}

void
mqtt_checkpoint_tick(struct mqtt_server *mqtt, uint64_t head, uint64_t limit, bool is_needed)
{
    struct mqtt_checkpoint *p = mqtt->checkpoint;
    if (server_has_others(mqtt->server)) {
        limit = check_due(mqtt, limit);
        if (is_needed)
            announce_checkpoint(mqtt, limit);
        mqtt_checkpoints_save(mqtt);
    }
    p->head_ring[p->ticks++ % POSITION_LAG_TICKS] = head;
}

void
mqtt_checkpoint_raise_stamp(struct mqtt_session *s)
{
    struct mqtt_checkpoint *p = server_mqtt(s->server)->checkpoint;
    if (p->pubrec_stamp == 0 || p->ticks < p->next_raise_tick)
        return;
    if (p->pubrec_stamp == server_stamp(s->server)) {
        mqtt_records_mark_outdated(s);
        p->next_raise_tick = p->ticks + RAISE_TICKS;
    }
    p->pubrec_stamp = 0;
}

void
mqtt_checkpoint_fini(struct mqtt_server *mqtt)
{
    buf_fini(&mqtt->checkpoint->cursor);
    buf_fini(&mqtt->checkpoint->since);
}
