#include "front/mqtt/cluster/places.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "codec/cursor.h"
#include "core/types/vector.h"
#include "front/mqtt/mqtt.h"

#include <string.h>

enum {
    RENEW_TICKS = 30, /* a client that lags gets another cursor */
};

/* ---- where it is ---- */

static bool
has_record(const struct mqtt_session *s)
{
    return s->expiry_s > 0 && !s->is_lent && s->wishes.count + s->shared.count > 0;
}

static uint64_t
lower(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* Was it sent by the client's own filters, and not acknowledged? */
static bool
is_open(const struct flight *f)
{
    return f->id != 0 && f->lsn != 0 && !f->is_received && f->share == 0;
}

/* From here on it may lack messages, or has not acknowledged them.  0: only `seen` tells. */
static uint64_t
place_of(const struct mqtt_session *s)
{
    const struct mqtt_conn *m   = s->conn ? conn_state(s->conn) : NULL;
    uint64_t                lsn = s->lsn;
    if (s->is_moved)
        return 0;
    if (m)
        lsn = m->sub ? sub_lsn(m->sub) : server_lsn(s->server);
    if (m && (lsn < m->again.until || m->again.goes_back))
        lsn = m->again.until;
    for (uint32_t i = 0; s->flights.count > 0 && i < s->flights.cap; i++) {
        const struct flight *f = &s->flights.at[i];
        if (is_open(f) && !f->is_past)
            lsn = lower(lsn, f->lsn);
    }
    return lsn;
}

static void
write_cursor(const struct server *s, struct buf *out, const struct vector *seen, uint64_t stamp)
{
    buf_reset(out);
    if (cursor_encode(out, cursor_cluster_tag(server_facts(s)->cluster), stamp, seen) != ERR_OK)
        buf_reset(out); /* thousands of streams: it goes on at the place that was told */
}

static void
keep_upto(struct vector *v, uint64_t stream, uint64_t seq)
{
    if (vector_seq(v, stream) > seq)
        CHECK(vector_set(v, (struct mark){stream, seq}) == ERR_OK); /* it gets no longer */
}

/* What was sent and not acknowledged lies behind the place: only this broker knows of it. */
static void
leave_out_flights(const struct mqtt_session *s, struct vector *seen, bool is_past)
{
    struct vector before;
    uint64_t      first = UINT64_MAX, stamp;
    for (uint32_t i = 0; s->flights.count > 0 && i < s->flights.cap; i++) {
        const struct flight *f = &s->flights.at[i];
        if (!is_open(f) || (f->is_past && !is_past))
            continue;
        if (f->mark.stream != 0)
            keep_upto(seen, f->mark.stream, f->mark.seq - 1);
        else
            first = lower(first, f->lsn);
    }
    vector_init(&before);
    if (first != UINT64_MAX && server_vector_at(s->server, first, &before, &stamp))
        for (uint32_t i = seen->count; i-- > 0;)
            keep_upto(seen, seen->at[i].stream, vector_seq(&before, seen->at[i].stream));
    vector_fini(&before);
}

static void
write_seen(const struct mqtt_session *s, struct buf *out)
{
    struct vector all;
    vector_init(&all);
    CHECK(vector_copy(&all, &s->seen) == ERR_OK);
    leave_out_flights(s, &all, false);
    write_cursor(s->server, out, &all, s->seen_stamp);
    vector_fini(&all);
}

/* By a low stamp, streams that are not in it are new to the client, however old they are. */
void
mqtt_place_past(const struct mqtt_session *s, struct vector *seen, uint64_t stamp, struct buf *out)
{
    uint32_t before = seen->count;
    leave_out_flights(s, seen, true);
    write_cursor(s->server, out, seen, seen->count == before ? stamp : 0);
}

static void
write_place(const struct mqtt_session *s, uint64_t lsn, struct buf *out)
{
    uint64_t      stamp;
    struct vector v;
    vector_init(&v);
    buf_reset(out);
    if (s->is_moved)
        write_seen(s, out);
    else if (server_vector_at(s->server, lsn, &v, &stamp))
        write_cursor(s->server, out, &v, stamp);
    vector_fini(&v);
}

struct str
mqtt_place_since(const struct mqtt_session *s)
{
    struct mqtt_places *p = &server_mqtt(s->server)->places;
    if (p->cursor.n > 0)
        return buf_str(&p->cursor);
    write_place(s, place_of(s), &p->since);
    return buf_str(&p->since);
}

/* What was told lies before it, if it is so far back that only the disk knows. */
static void
make_cursor(struct mqtt_session *s)
{
    struct mqtt_home *h   = server_mqtt(s->server);
    struct buf       *out = &h->text;
    write_place(s, s->place.lsn, out);
    struct str text = out->n > 0 ? buf_str(out) : buf_str(&h->places.cursor);
    mem_free(s->place.cursor);
    s->place.cursor = mem_new(text.n + 1);
    if (text.n > 0)
        memcpy(s->place.cursor, text.p, text.n);
}

/* ---- states ---- */

static void
enter(struct mqtt_session *s, enum place_state next)
{
    static const uint8_t allowed[] = {
        [PLACE_FOLLOWS] = 1 << PLACE_DUE,
        [PLACE_DUE]     = 1 << PLACE_DUE | 1 << PLACE_WRITTEN,
        [PLACE_WRITTEN] = 1 << PLACE_DUE | 1 << PLACE_STAYS,
        [PLACE_STAYS]   = 1 << PLACE_DUE | 1 << PLACE_FOLLOWS,
    };
    CHECK(allowed[s->place.state] & 1 << next);
    s->place.state = next;
}

static void
write_record(struct mqtt_session *s)
{
    s->is_promised = false;
    mqtt_promise(s);
}

static void
stay(struct mqtt_session *s, uint64_t lsn)
{
    struct mqtt_home *h = server_mqtt(s->server);
    enter(s, PLACE_DUE);
    s->place.lsn = lsn;
    make_cursor(s);
    if (list_is_empty(&s->place.in))
        list_push_back(&h->places.due, &s->place.in);
    if (server_has_others(s->server))
        write_record(s);
}

void
mqtt_place_leave(struct mqtt_session *s)
{
    uint64_t lsn = place_of(s);
    if (!has_record(s) || (s->place.state != PLACE_FOLLOWS && lsn > 0 && lsn == s->place.lsn))
        return;
    stay(s, lsn);
}

void
mqtt_place_rewrite(struct mqtt_session *s)
{
    if (has_record(s))
        stay(s, place_of(s));
}

void
mqtt_place_written(struct mqtt_session *s)
{
    if (s->place.state != PLACE_DUE)
        return;
    enter(s, PLACE_WRITTEN);
    s->place.behind = 0;
    mem_free(s->place.cursor);
    s->place.cursor = NULL;
}

void
mqtt_place_lost(struct mqtt_session *s)
{
    if (s->place.state == PLACE_WRITTEN)
        stay(s, place_of(s));
}

void
mqtt_place_recalled(struct mqtt_session *s, bool has_cursor)
{
    s->place = (struct mqtt_place){.state = has_cursor ? PLACE_STAYS : PLACE_FOLLOWS,
                                   .lsn   = has_cursor ? s->lsn : 0};
    list_init(&s->place.in);
    if (!has_cursor)
        mqtt_place_leave(s);
}

void
mqtt_place_end(struct mqtt_session *s)
{
    list_remove(&s->place.in);
    mem_free(s->place.cursor);
    s->place.cursor = NULL;
}

/* ---- each second ---- */

/* Not all in the same second: thousands may lag. */
static bool
is_renewed_now(const struct mqtt_places *p, const struct mqtt_session *s)
{
    return (p->ticks + s->hash) % RENEW_TICKS == 0;
}

/* How far the place may go for this session, which is connected. */
static uint64_t
look_at(struct mqtt_session *s, uint64_t most)
{
    const struct mqtt_places *p   = &server_mqtt(s->server)->places;
    uint64_t                  lsn = place_of(s), old = p->before[p->ticks % PLACE_LAG_TICKS];
    bool follows = s->place.state == PLACE_FOLLOWS, stays = s->place.state == PLACE_STAYS;
    bool is_new = stays && lsn > s->place.lsn && is_renewed_now(p, s);
    if (stays && lsn >= p->told && lsn >= old && lsn > 0) {
        enter(s, PLACE_FOLLOWS);
        write_record(s);
    } else if (is_new || (follows && lsn < old)) {
        stay(s, lsn);
    }
    return s->place.state == PLACE_FOLLOWS ? lower(most, lsn) : most;
}

/* The same for those whose records are on their way to the others. */
static uint64_t
look_at_due(struct mqtt_home *h, uint64_t most)
{
    uint64_t stored = server_own_publishes(h->server).answered;
    LIST_EACH(at, &h->places.due)
    {
        struct mqtt_session *s = LIST_OF(at, struct mqtt_session, place.in);
        if (s->place.state == PLACE_DUE && s->is_promised)
            write_record(s); /* it was alone */
        if (s->place.state == PLACE_WRITTEN && s->place.behind == 0 && stored >= s->promised)
            s->place.behind = server_lsn(h->server);
        if (s->place.state == PLACE_WRITTEN && s->place.behind > 0 && most >= s->place.behind) {
            enter(s, PLACE_STAYS);
            list_remove(at);
        } else if (s->place.lsn > 0) {
            most = lower(most, s->place.lsn);
        } else {
            most = lower(most, h->places.told);
        }
    }
    return most;
}

static void
tell(struct mqtt_home *h, uint64_t lsn)
{
    struct mqtt_places *p = &h->places;
    struct vector       v;
    uint64_t            stamp;
    vector_init(&v);
    if (lsn > p->told && server_vector_at(h->server, lsn, &v, &stamp) &&
        server_tell_place(h->server, lsn)) {
        p->told = lsn;
        write_cursor(h->server, &p->cursor, &v, stamp);
    }
    vector_fini(&v);
}

/* After a start, clients that lag have no record of that yet: what the last process told counts. */
void
mqtt_place_begin(struct mqtt_home *h)
{
    if (h->places.told == 0 && list_is_empty(&h->places.due) && server_has_others(h->server))
        tell(h, server_lsn(h->server));
}

enum { FETCHED = 32 };

/* Thousands of sessions lie all over the memory, and each leads to others that it needs.  To ask
 * for those of many at once is faster than to wait for each. */
static uint32_t
fetch(const struct mqtt_home *h, size_t *at, struct mqtt_session *s[FETCHED])
{
    const struct mqtt_conn *m[FETCHED];
    uint32_t                count = 0, conns = 0;
    while (count < FETCHED && (s[count] = map_next(&h->sessions, at))) {
        __builtin_prefetch(&s[count]->conn);
        __builtin_prefetch(&s[count]->flights);
        __builtin_prefetch(&s[count]->lsn);
        __builtin_prefetch(&s[count++]->place);
    }
    for (uint32_t i = 0; i < count; i++)
        if (s[i]->conn && has_record(s[i]) && !s[i]->is_moved)
            m[conns++] = conn_state(s[i]->conn);
    for (uint32_t i = 0; i < conns; i++) {
        __builtin_prefetch(&m[i]->sub);
        __builtin_prefetch(&m[i]->again);
    }
    for (uint32_t i = 0; i < conns; i++)
        if (m[i]->sub)
            sub_lsn(m[i]->sub); /* for what it reads */
    return count;
}

void
mqtt_home_tend(struct mqtt_home *h)
{
    struct mqtt_places *p    = &h->places;
    uint64_t            head = server_lsn(h->server), most = head;
    size_t              at        = 0;
    bool                is_needed = !list_is_empty(&p->due);
    h->spares.left                = SPARES_TENDED;
    mqtt_wills_tend(h);
    mqtt_teams_tend(h);
    mqtt_promises_tend(h);
    if (server_has_others(h->server)) {
        struct mqtt_session *some[FETCHED];
        for (uint32_t count; (count = fetch(h, &at, some)) > 0;) {
            for (uint32_t i = 0; i < count; i++) {
                struct mqtt_session *s = some[i];
                if (!s->conn || !has_record(s))
                    continue;
                most = look_at(s, most);
                if (is_renewed_now(p, s))
                    mqtt_past_tend(s);
                mqtt_spare_tend(s);
                is_needed = true;
            }
        }
        most = look_at_due(h, most);
        if (is_needed)
            tell(h, most);
    }
    p->before[p->ticks++ % PLACE_LAG_TICKS] = head;
}

void
mqtt_places_init(struct mqtt_home *h)
{
    list_init(&h->places.due);
    buf_init(&h->places.cursor, 0);
    buf_init(&h->places.since, 0);
}

void
mqtt_places_fini(struct mqtt_home *h)
{
    buf_fini(&h->places.cursor);
    buf_fini(&h->places.since);
}
