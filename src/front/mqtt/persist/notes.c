#include "front/mqtt/persist/notes.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/types_notes.h"
#include "front/mqtt/mqtt.h"

enum {
    LATER_MS        = 250,
    RETRY_MS        = 1000,
    NOW_MAX         = 512, /* sessions in a list: publishes of all clients wait for its commit */
    LATER_MAX       = 128, /* ... that only changed a little */
    NEXT_BYTES_MAX  = 1 << 20, /* then they are written at once */
    RECEIVED_IDLE_S = 60,      /* without a publish with QoS 2: the log needs no search */
    BITS            = 8,
};

/* ---- keys and fields ---- */

static struct str
make_key(struct mqtt_notes *n, char kind, struct str name, struct str filter)
{
    struct str letter = {(const uint8_t *)&kind, 1};
    buf_reset(&n->key);
    CHECK(buf_add(&n->key, letter) == ERR_OK);
    CHECK(buf_add(&n->key, name) == ERR_OK);
    CHECK(buf_add(&n->key, (struct str){(const uint8_t *)"", 1}) == ERR_OK);
    CHECK(buf_add(&n->key, filter) == ERR_OK);
    return buf_str(&n->key);
}

void
mqtt_note_put(struct buf *b, uint64_t value)
{
    uint8_t text[VARINT_BYTES_MAX];
    CHECK(buf_add(b, (struct str){text, varint_put(text, value)}) == ERR_OK);
}

void
mqtt_note_put_text(struct buf *b, struct str s)
{
    mqtt_note_put(b, s.n);
    CHECK(buf_add(b, s) == ERR_OK);
}

uint64_t
mqtt_note_take(struct str *from)
{
    uint64_t value;
    size_t   n = varint_get(*from, &value);
    *from      = str_cut(*from, n, from->n);
    return n > 0 ? value : 0;
}

struct str
mqtt_note_take_text(struct str *from)
{
    size_t     n = (size_t)mqtt_note_take(from);
    struct str s = str_cut(*from, 0, n);
    *from        = str_cut(*from, s.n, from->n);
    return s;
}

/* ---- when ---- */

static void write_notes(struct mqtt_home *h);
static void release_all(struct mqtt_notes *n);

static void
on_due(void *ctx)
{
    write_notes(ctx);
}

static void
set_timer(struct mqtt_home *h, struct mono at)
{
    struct mqtt_notes *n = &h->notes;
    if (!n->sent && !n->is_over && (n->timer.slot == 0 || at.ms < n->timer.at.ms))
        server_timer(h->server, &n->timer, at);
}

static void
set_later(struct mqtt_home *h)
{
    struct mono now = server_now(h->server);
    if (h->notes.later_at.ms == MONO_NEVER.ms)
        h->notes.later_at = mono_after(now, LATER_MS);
    set_timer(h, h->notes.next.n > NEXT_BYTES_MAX ? now : h->notes.later_at);
}

static void
add_note(struct mqtt_home *h, enum note_kind kind, struct str key, struct str body)
{
    notes_add(&h->notes.next, &(struct note){kind, key, body});
    set_later(h);
}

void
mqtt_note_later(struct mqtt_session *s)
{
    struct mqtt_home *h = server_mqtt(s->server);
    if (s->expiry_s == 0 || !list_is_empty(&s->noting))
        return;
    list_push_back(&h->notes.later, &s->noting);
    set_later(h);
}

void
mqtt_wait_for_notes(struct mqtt_session *s)
{
    struct mqtt_home *h = server_mqtt(s->server);
    if (s->is_urgent || h->notes.has_failed)
        return;
    s->is_urgent = true;
    list_remove(&s->noting);
    list_push_back(&h->notes.now, &s->noting);
    set_timer(h, server_now(h->server));
}

void
mqtt_note_now(struct mqtt_session *s)
{
    mqtt_note_later(s);
    if (s->expiry_s > 0)
        mqtt_wait_for_notes(s);
}

/* ---- sessions ---- */

/* Where the client goes on in the log; as long as `seen` says it, there at the latest. */
static uint64_t
place_of(const struct mqtt_session *s)
{
    const struct mqtt_conn *m   = s->conn ? conn_state(s->conn) : NULL;
    uint64_t                lsn = s->lsn;
    if (s->is_moved)
        return server_lsn(s->server);
    if (m)
        lsn = m->sub ? sub_lsn(m->sub) : server_lsn(s->server);
    return m && (lsn < m->again.until || m->again.goes_back) ? m->again.until : lsn;
}

/* Identifiers whose messages are on disk.  The others are not known to be received. */
static void
put_received(struct buf *b, struct mqtt_session *s)
{
    const struct mqtt_conn *m = s->conn ? conn_state(s->conn) : NULL;
    mqtt_twice_hide(s, true);
    uint32_t count = s->received_count;
    for (uint64_t i = m ? m->due_first : 0; m && i < m->due_next; i++) {
        const struct ack *a = &m->due[i % m->due_cap];
        if (a->type == MQTT_PUBREC && !a->is_known && mqtt_is_received(s, a->id)) {
            s->received[a->id / BITS] ^= (uint8_t)(1u << a->id % BITS);
            count--;
        }
    }
    mqtt_note_put(b, count);
    for (uint32_t id = 0; count > 0 && id <= UINT16_MAX; id++) {
        if (id % BITS == 0 && s->received[id / BITS] == 0)
            id += BITS - 1;
        else if (mqtt_is_received(s, (uint16_t)id)) {
            mqtt_note_put(b, id);
            count--;
        }
    }
    mqtt_twice_hide(s, false);
    for (uint64_t i = m ? m->due_first : 0; m && i < m->due_next; i++) {
        const struct ack *a = &m->due[i % m->due_cap];
        if (a->type == MQTT_PUBREC && !a->is_known && s->received)
            s->received[a->id / BITS] |= (uint8_t)(1u << a->id % BITS);
    }
}

/* What a share gives to others if the client does not come back is in the share's note, and what is
 * stored nowhere cannot be sent again. */
static bool
is_noted(const struct flight *f)
{
    return (f->lsn != 0 || f->is_received) && (f->share == 0 || f->wants_pubrec);
}

static void
put_flights(struct buf *b, const struct mqtt_session *s)
{
    struct flight *f     = flights_in_order(&s->flights);
    uint32_t       count = 0;
    for (uint32_t i = 0; i < s->flights.count; i++)
        count += is_noted(&f[i]);
    mqtt_note_put(b, count);
    for (uint32_t i = 0; i < s->flights.count; i++) {
        if (!is_noted(&f[i]))
            continue;
        mqtt_note_put(b, f[i].id);
        mqtt_note_put(b, f[i].lsn);
        mqtt_note_put(b, (uint64_t)mqtt_share_place(s, f[i].share) * FLIGHT_FLAGS +
                             (f[i].is_received ? FLIGHT_RECEIVED : 0) +
                             (f[i].wants_pubrec ? FLIGHT_WANTS_PUBREC : 0) +
                             (f[i].is_retained ? FLIGHT_RETAINED : 0));
    }
    mem_free(f);
}

/* Where it goes on if that is still another broker's word; no note means that `lsn` says it. */
static void
note_seen(struct mqtt_home *h, struct mqtt_session *s)
{
    struct buf *b = &h->notes.body;
    mqtt_session_settle_seen(s);
    if (!s->is_moved && !s->has_noted_seen)
        return;
    buf_reset(b);
    mqtt_note_put(b, s->seen_stamp);
    for (uint32_t i = 0; i < s->seen.count; i++) {
        mqtt_note_put(b, s->seen.at[i].stream);
        mqtt_note_put(b, s->seen.at[i].seq);
    }
    s->has_noted_seen = s->is_moved;
    notes_add(&h->notes.next, &(struct note){s->has_noted_seen ? NOTE_PUT : NOTE_DROP,
                                             make_key(&h->notes, NOTE_OF_SEEN, s->client, STR("")),
                                             s->has_noted_seen ? buf_str(b) : STR("")});
}

static void
note_session(struct mqtt_home *h, struct mqtt_session *s)
{
    struct buf *b = &h->notes.body;
    if (s->expiry_s == 0)
        return;
    note_seen(h, s);
    buf_reset(b);
    mqtt_note_put(b, MQTT_NOTE_FORMAT);
    mqtt_note_put(b, s->id);
    mqtt_note_put(b, s->expiry_s);
    mqtt_note_put(b, s->conn || s->left.ms < 0 ? 0 : (uint64_t)s->left.ms);
    mqtt_note_put(b, place_of(s));
    mqtt_note_put(b, server_lsn(h->server));
    mqtt_note_put(b, s->flights.id_last);
    mqtt_note_put(b, (s->has_no_local ? SESSION_NO_LOCAL : 0u) |
                         (s->wishes.retained_count > 0 ? SESSION_RESENDS_RETAINED : 0u) |
                         (s->is_lent ? SESSION_LENT : 0u));
    put_received(b, s);
    put_flights(b, s);
    mqtt_note_put(b, s->finishing.count);
    for (uint32_t i = 0; i < s->finishing.count; i++)
        mqtt_note_put_text(b, s->finishing.at[i]->filter);
    mqtt_note_put(b, s->stamp);
    mqtt_note_put_text(b, mqtt_owner_name(&s->owner));
    notes_add(&h->notes.next,
              &(struct note){NOTE_PUT, make_key(&h->notes, NOTE_OF_SESSION, s->client, STR("")),
                             buf_str(b)});
    s->is_noted = true;
}

void
mqtt_note_end(struct mqtt_session *s)
{
    struct mqtt_home *h = server_mqtt(s->server);
    list_remove(&s->noting);
    if (!s->is_noted)
        return;
    if (s->has_noted_seen)
        add_note(h, NOTE_DROP, make_key(&h->notes, NOTE_OF_SEEN, s->client, STR("")), STR(""));
    add_note(h, NOTE_DROP_ALL, make_key(&h->notes, NOTE_OF_SESSION, s->client, STR("")), STR(""));
    set_timer(h, server_now(h->server)); /* its client may have ended it, and relies on that */
}

/* ---- what belongs to them ---- */

void
mqtt_note_filter(struct mqtt_session *s, const struct wish *w)
{
    struct mqtt_home *h = server_mqtt(s->server);
    struct buf       *b = &h->notes.body;
    if (s->expiry_s == 0)
        return;
    buf_reset(b);
    mqtt_note_put(b, w->qos | (w->no_local ? FILTER_NO_LOCAL : 0u) |
                         (w->retain_as_published ? FILTER_RETAIN_AS_PUBLISHED : 0u) |
                         (w->retained_upto > 0 ? FILTER_WANTS_RETAINED : 0u));
    mqtt_note_put(b, w->id);
    mqtt_note_put(b, w->lsn);
    mqtt_note_put_text(b, w->past ? str_of(w->past) : STR(""));
    add_note(h, NOTE_PUT, make_key(&h->notes, NOTE_OF_SESSION, s->client, w->filter), buf_str(b));
    mqtt_note_now(s);
}

void
mqtt_note_no_filter(struct mqtt_session *s, struct str filter)
{
    struct mqtt_home *h = server_mqtt(s->server);
    if (s->expiry_s == 0)
        return;
    add_note(h, NOTE_DROP, make_key(&h->notes, NOTE_OF_SESSION, s->client, filter), STR(""));
    mqtt_note_now(s);
}

void
mqtt_note_will(struct mqtt_session *s)
{
    struct mqtt_home       *h = server_mqtt(s->server);
    struct buf             *b = &h->notes.body;
    const struct kept_will *w = s->will;
    buf_reset(b);
    mqtt_note_put(b, w->delay_s);
    mqtt_note_put_text(b, w->topic);
    mqtt_note_put_text(b, w->headers);
    mqtt_note_put_text(b, w->body);
    mqtt_note_put_text(b, w->user);
    mqtt_note_put(b, WILL_NOTE_IS_CURRENT);
    add_note(h, NOTE_PUT, make_key(&h->notes, NOTE_OF_WILL, s->client, STR("")), buf_str(b));
    s->has_noted_will = true;
}

void
mqtt_note_no_will(struct mqtt_session *s, bool is_sent)
{
    struct mqtt_home *h = server_mqtt(s->server);
    if (!s->has_noted_will)
        return;
    s->has_noted_will = false;
    add_note(h, NOTE_DROP, make_key(&h->notes, NOTE_OF_WILL, s->client, STR("")), STR(""));
    if (!is_sent)
        set_timer(h, server_now(h->server));
}

void
mqtt_note_share(struct mqtt_home *h, struct mqtt_share *share)
{
    if (!list_is_empty(&share->noting))
        return;
    list_push_back(&h->notes.shares, &share->noting);
    set_later(h);
}

void
mqtt_note_no_share(struct mqtt_home *h, struct str name)
{
    add_note(h, NOTE_DROP, make_key(&h->notes, NOTE_OF_SHARE, name, STR("")), STR(""));
}

void
mqtt_note_team(struct mqtt_home *h, struct str share, struct str body)
{
    add_note(h, body.n > 0 ? NOTE_PUT : NOTE_DROP,
             make_key(&h->notes, NOTE_OF_TEAM, share, STR("")), body);
    set_timer(h, server_now(h->server)); /* nobody says it again */
}

void
mqtt_note_over(struct mqtt_home *h, struct str line, bool is_told)
{
    add_note(h, is_told ? NOTE_DROP : NOTE_PUT, make_key(&h->notes, NOTE_OF_OVER, line, STR("")),
             STR(""));
}

static void
note_shares(struct mqtt_home *h)
{
    LIST_EACH(at, &h->notes.shares)
    {
        struct mqtt_share *share = LIST_OF(at, struct mqtt_share, noting);
        struct buf        *b     = &h->notes.body;
        list_remove(at);
        buf_reset(b);
        mqtt_share_write(share, b);
        share->is_noted = true;
        notes_add(&h->notes.next,
                  &(struct note){NOTE_PUT, make_key(&h->notes, NOTE_OF_SHARE, share->name, STR("")),
                                 buf_str(b)});
    }
}

/* ---- publishes with QoS 2 ---- */

static void
note_received(struct mqtt_home *h, uint64_t lsn)
{
    buf_reset(&h->notes.body);
    mqtt_note_put(&h->notes.body, lsn);
    h->notes.received_lsn = lsn;
    notes_add(&h->notes.next,
              &(struct note){NOTE_PUT, make_key(&h->notes, NOTE_OF_RECEIVED, STR(""), STR("")),
                             buf_str(&h->notes.body)});
}

void
mqtt_note_receives(struct mqtt_session *s)
{
    struct mqtt_home *h  = server_mqtt(s->server);
    h->notes.received_at = server_now(h->server);
    if (h->notes.received_lsn == 0)
        note_received(h, server_lsn(h->server));
    else if (s->is_noted)
        return;
    mqtt_note_now(s);
}

/* All notes are up to date: what they say need not be searched for. */
static void
raise_received(struct mqtt_home *h)
{
    struct mqtt_notes *n    = &h->notes;
    struct mono        idle = mono_after(n->received_at, RECEIVED_IDLE_S * UINT64_C(1000));
    if (n->received_lsn > 0 && list_is_empty(&n->later))
        note_received(h, mono_reached(server_now(h->server), idle) ? 0 : server_lsn(h->server));
}

/* ---- writing ---- */

/* All that was written to the client until now may leave once the note is on disk. */
static void
hold_for_note(struct mqtt_session *s)
{
    if (!s->conn)
        return;
    struct mqtt_conn *m = conn_state(s->conn);
    mqtt_hold(s->conn, m);
    m->held_sure = m->held.n;
}

static void
gather(struct mqtt_home *h)
{
    struct mqtt_notes *n        = &h->notes;
    bool               is_later = n->is_over || mono_reached(server_now(h->server), n->later_at);
    uint32_t           left     = n->is_over ? UINT32_MAX : NOW_MAX;
    LIST_EACH(at, &n->now)
    {
        struct mqtt_session *s = LIST_OF(at, struct mqtt_session, noting);
        if (!list_is_empty(&s->writing)) /* its note is on disk, but not yet at another broker */
            continue;
        if (left-- == 0)
            return;
        hold_for_note(s);
        note_session(h, s);
        list_remove(at);
        list_push_back(&n->writing, &s->writing);
        s->is_urgent  = false;
        s->is_writing = true;
        mqtt_spare_send(s);
    }
    if (left > LATER_MAX && !n->is_over)
        left = LATER_MAX;
    LIST_EACH(at, &n->later)
    {
        if (!is_later)
            break;
        if (left-- == 0)
            return; /* the rest is due, and follows */
        list_remove(at);
        note_session(h, LIST_OF(at, struct mqtt_session, noting));
    }
    note_shares(h);
    if (!is_later)
        return;
    raise_received(h);
    n->later_at = MONO_NEVER;
}

static struct note_list *
take_next(struct mqtt_notes *n)
{
    struct note_list *list = blob_new(sizeof *list + n->next.n);
    list->bytes            = n->next.n;
    memcpy(list->at, buf_str(&n->next).p, n->next.n);
    buf_reset(&n->next);
    if (n->next.cap > NEXT_BYTES_MAX)
        buf_clear_free(&n->next);
    return list;
}

static void
write_notes(struct mqtt_home *h)
{
    struct mqtt_notes *n = &h->notes;
    if (!n->sent) {
        gather(h);
        if (n->next.n == 0) { /* it was written before */
            release_all(n);
            return;
        }
        n->sent = take_next(n);
    }
    blob_keep(n->sent);
    server_note(h->server, n->sent);
}

void
mqtt_home_rest(struct mqtt_home *h)
{
    h->notes.is_over = true;
    gather(h);
    if (h->notes.next.n > 0)
        server_note(h->server, take_next(&h->notes));
}

/* ---- what waits for them ---- */

static bool
is_waiting(const struct mqtt_session *s)
{
    return s->is_urgent || !list_is_empty(&s->writing);
}

bool
mqtt_is_holding(const struct mqtt_conn *m)
{
    return m->session && (m->held.n > 0 || m->joining || is_waiting(m->session));
}

bool
mqtt_may_share(const struct mqtt_conn *m)
{
    return !m->web && !mqtt_is_holding(m);
}

void
mqtt_hold(struct conn *c, struct mqtt_conn *m)
{
    struct buf *out  = conn_out(c);
    size_t      from = m->web_framed + m->free;
    if (!mqtt_is_holding(m) || out->n == from)
        return;
    CHECK(buf_add(&m->held, str_cut(buf_str(out), from, out->n)) == ERR_OK);
    out->n = from;
    conn_hold(c, m->held.n);
}

void
mqtt_write_long(struct conn *c, struct mqtt_conn *m, const struct long_body *body)
{
    if (!mqtt_is_holding(m)) {
        conn_write_long(c, body);
        return;
    }
    mqtt_hold(c, m);
    if (m->held_long.blob) { /* rare: the same message, by two filters */
        conn_write(c, body->bytes);
        return;
    }
    blob_keep(body->blob);
    m->held_long    = *body;
    m->held_long_at = m->held.n;
}

static void
drop_long(struct mqtt_conn *m)
{
    blob_drop(m->held_long.blob);
    m->held_long.blob = NULL;
}

void
mqtt_held_drop(struct conn *c, struct mqtt_conn *m)
{
    drop_long(m);
    if (m->held.n > 0)
        conn_hold(c, 0);
    buf_clear_free(&m->held);
    m->held_sure = 0;
}

static void
write_held(struct conn *c, struct mqtt_conn *m, size_t bytes)
{
    struct str held = str_cut(buf_str(&m->held), 0, bytes);
    if (m->held_long.blob && m->held_long_at <= bytes) {
        conn_write(c, str_cut(held, 0, m->held_long_at));
        m->free += m->held_long_at;
        conn_write_long(c, &m->held_long);
        drop_long(m);
        held = str_cut(held, m->held_long_at, held.n);
    }
    conn_write(c, held);
    m->free += held.n;
    m->held_long_at -= m->held_long.blob ? bytes : 0;
}

static void
release(struct mqtt_session *s)
{
    struct conn      *c = s->conn;
    struct mqtt_conn *m = c ? conn_state(c) : NULL;
    list_remove(&s->writing);
    if (!m || m->joining || conn_is_closing(c))
        return;
    mqtt_hold(c, m); /* what was written since comes behind it */
    size_t sure = s->is_urgent ? m->held_sure : m->held.n;
    write_held(c, m, sure);
    buf_consume(&m->held, sure);
    conn_hold(c, m->held.n);
    m->held_sure = 0;
    if (m->held.n == 0)
        buf_clear_free(&m->held);
    conn_again(c);
}

void
mqtt_release(struct mqtt_session *s)
{
    if (!is_waiting(s))
        release(s);
}

static void
release_all(struct mqtt_notes *n)
{
    LIST_EACH(at, &n->writing)
    {
        struct mqtt_session *s = LIST_OF(at, struct mqtt_session, writing);
        s->is_writing          = false;
        if (s->spare.serial == 0)
            release(s);
    }
}

void
mqtt_notes_spared(struct mqtt_session *s)
{
    struct mqtt_home *h = server_mqtt(s->server);
    s->spare.serial     = 0;
    if (s->is_writing || list_is_empty(&s->writing))
        return;
    release(s);
    if (s->is_urgent)
        set_timer(h, server_now(h->server));
}

/* Without the disk, clients are served as before. */
static void
wait_no_more(struct mqtt_notes *n)
{
    LIST_EACH(at, &n->now)
    {
        struct mqtt_session *s = LIST_OF(at, struct mqtt_session, noting);
        s->is_urgent           = false;
        list_remove(at);
        list_push_back(&n->later, at);
        release(s);
    }
}

void
mqtt_home_noted(struct mqtt_home *h, enum err err)
{
    struct mqtt_notes *n   = &h->notes;
    struct mono        now = server_now(h->server);
    if (n->is_over)
        return;
    if (err != ERR_OK && !n->has_failed)
        tracef(TRACE_WARN,
               "MQTT sessions are kept in memory alone until the disk accepts writes again: %s. "
               "If the broker restarts before that, clients lose the messages that they did not "
               "acknowledge",
               err_text(err));
    n->has_failed = err != ERR_OK;
    release_all(n);
    if (err != ERR_OK) {
        wait_no_more(n);
        server_timer(h->server, &n->timer, mono_after(now, RETRY_MS));
        return;
    }
    blob_drop(n->sent);
    n->sent = NULL;
    if (!list_is_empty(&n->now))
        set_timer(h, now);
    else if (n->next.n > 0 || !list_is_empty(&n->later) || !list_is_empty(&n->shares))
        set_later(h);
}

/* ---- life ---- */

void
mqtt_notes_init(struct mqtt_home *h)
{
    struct mqtt_notes *n = &h->notes;
    list_init(&n->later);
    list_init(&n->now);
    list_init(&n->writing);
    list_init(&n->shares);
    buf_init(&n->next, 0);
    buf_init(&n->key, 0);
    buf_init(&n->body, 0);
    n->later_at = MONO_NEVER;
    n->timer    = (struct loop_timer){.fire = on_due, .ctx = h};
}

void
mqtt_notes_fini(struct mqtt_home *h)
{
    struct mqtt_notes *n = &h->notes;
    blob_drop(n->sent);
    buf_fini(&n->next);
    buf_fini(&n->key);
    buf_fini(&n->body);
}
