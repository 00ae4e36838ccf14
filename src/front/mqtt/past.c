/* Words of wish.past: "earliest", a cursor, or "@" and milliseconds since 1970. */
#include "front/mqtt/past.h"

#include "base/mem.h"
#include "codec/cursor.h"
#include "core/types/vector.h"
#include "front/mqtt/mqtt.h"
#include "front/render.h"

enum {
    AT_ONCE    = 1000, /* filters that are read together: more would take the turn of others */
    PLACED_MAX = 16,   /* ... whose records are written again as the client reads */
    SINCE_MS   = 100,  /* in these steps, so that filters of one packet ask for the same */
};
#define SINCE_MS_MAX (UINT64_C(100000) * 86400000) /* 100000 days, as over HTTP */

/* ---- what a client asks for ---- */

bool
mqtt_past_split(struct str *filter, struct str *from)
{
    const struct str begin = STR("$from/");
    if (!str_starts(*filter, begin))
        return false;
    struct str rest = str_cut(*filter, begin.n, filter->n);
    size_t     end  = str_index(rest, '/');
    *from           = str_cut(rest, 0, end);
    *filter         = str_cut(rest, end + 1, rest.n);
    return true;
}

static uint32_t
tag_of(const struct server *s)
{
    return cursor_cluster_tag(server_facts(s)->cluster);
}

static bool
is_cursor(const struct server *s, struct str text)
{
    struct vector v;
    uint64_t      stamp;
    const char   *why;
    vector_init(&v);
    bool is_fine = cursor_decode(text, tag_of(s), &v, &stamp, &why) == ERR_OK;
    vector_fini(&v);
    return is_fine;
}

bool
mqtt_past_read(const struct server *s, struct str from, struct buf *past)
{
    uint64_t ms;
    buf_reset(past);
    if (str_eq(from, STR("latest")))
        return true;
    if (str_to_ms(from, &ms)) {
        if (ms > SINCE_MS_MAX)
            return false;
        int64_t since = server_wall(s).ms - (int64_t)ms;
        render(past, STR("@"));
        render_u64(past, since > 0 ? ((uint64_t)since / SINCE_MS + 1) * SINCE_MS : 0);
        return true;
    }
    if (!str_eq(from, STR("earliest")) && !is_cursor(s, from))
        return false;
    render(past, from);
    return true;
}

static bool
is_since(struct str past, struct wall *since)
{
    uint64_t ms = 0;
    bool     is = str_starts(past, STR("@")) && str_to_u64(str_cut(past, 1, past.n), &ms);
    since->ms   = (int64_t)ms;
    return is;
}

bool
mqtt_past_has(const struct wish *w, const struct entry *e)
{
    struct wall since;
    if (!w->past || w->is_in_past || w->is_past_sent || str_eq(str_of(w->past), STR("earliest")))
        return false; /* retained messages may be older than the log */
    return !is_since(str_of(w->past), &since) || e->wall.ms >= since.ms;
}

/* ---- reading ---- */

/* Those that are in the past already, or all that ask for the same as the first one. */
static uint32_t
choose(struct mqtt_session *s, struct str *filter)
{
    const struct wishes *w     = &s->wishes;
    const struct wish   *first = NULL;
    uint32_t             count = 0;
    for (uint32_t i = 0; i < w->count && count < AT_ONCE; i++) {
        struct wish *wish = w->at[i];
        if (!wish->past || wish->is_past_sent || (s->past.lsn > 0 && !wish->is_in_past) ||
            (first && !str_eq(str_of(first->past), str_of(wish->past))))
            continue;
        first            = first ? first : wish;
        wish->is_in_past = true;
        s->past.until    = wish->lsn > s->past.until ? wish->lsn : s->past.until;
        filter[count++]  = wish->filter;
    }
    return count;
}

/* NOTFOUND: it makes no sense; another broker may have said so. */
static enum err
subscribe(struct conn *c, struct mqtt_past *p, struct str past, struct subscribe_args *args)
{
    const char *why;
    enum err    e = ERR_OK;
    vector_init(&args->cursor);
    args->lsn  = p->lsn;
    args->from = p->lsn > 0 ? FROM_LSN : FROM_EARLIEST;
    if (p->lsn == 0 && is_since(past, &args->since)) {
        args->from = FROM_SINCE;
    } else if (p->lsn == 0 && !str_eq(past, STR("earliest"))) {
        args->from = FROM_CURSOR;
        e = cursor_decode(past, tag_of(conn_server(c)), &args->cursor, &args->cursor_stamp, &why);
        e = e == ERR_OK ? e : ERR_NOTFOUND;
    }
    if (e == ERR_OK)
        e = server_subscribe(c, args, 0, &p->sub);
    vector_fini(&args->cursor);
    return e;
}

static void
want(struct mqtt_session *s, struct wish *wish, struct str past)
{
    wishes_want_past(&s->wishes, wish, past);
    wish->is_promised_old = true;
    mqtt_note_filter(s, wish);
    mqtt_promise(s);
}

/* For other brokers, and after a restart: the history goes on at `seen`. */
static void
write_place(struct mqtt_session *s, struct vector *seen, uint64_t stamp)
{
    struct wishes *w     = &s->wishes;
    struct buf    *text  = &server_mqtt(s->server)->text;
    uint32_t       count = 0;
    for (uint32_t i = 0; i < w->count; i++)
        count += w->at[i]->is_in_past;
    if (count == 0 || count > PLACED_MAX)
        return;
    mqtt_place_past(s, seen, stamp, text);
    for (uint32_t i = 0; text->n > 0 && i < w->count; i++) {
        if (!w->at[i]->is_in_past)
            continue;
        want(s, w->at[i], buf_str(text));
        w->at[i]->is_in_past = true;
    }
}

void
mqtt_past_tend(struct mqtt_session *s)
{
    struct vector seen;
    uint64_t      stamp;
    vector_init(&seen);
    if (s->past.sub && server_cursor(s->conn, s->past.sub, &seen, &stamp))
        write_place(s, &seen, stamp);
    vector_fini(&seen);
}

void
mqtt_past_settle(struct mqtt_session *s)
{
    struct wishes *w = &s->wishes;
    for (uint32_t i = 0; w->past_sent_count > 0 && s->flights.past_count == 0 && i < w->count; i++)
        if (w->at[i]->is_past_sent)
            want(s, w->at[i], STR(""));
}

/* All was sent.  Behind `until`, the client gets all by the filters' own subscription. */
static void
await_acknowledgements(struct mqtt_session *s)
{
    struct wishes *w = &s->wishes;
    struct vector  seen;
    uint64_t       stamp;
    vector_init(&seen);
    if (server_vector_at(s->server, s->past.until, &seen, &stamp))
        write_place(s, &seen, stamp);
    vector_fini(&seen);
    for (uint32_t i = 0; i < w->count; i++)
        if (w->at[i]->is_in_past)
            wishes_sent_past(w, w->at[i]);
}

static void
forget_flights(struct mqtt_past *p)
{
    mem_free(p->flight);
    p->flight = NULL;
    p->count = p->next = 0;
}

/* What was in the past is there no more. */
static void
end(struct conn *c, struct mqtt_session *s)
{
    struct wishes *w = &s->wishes;
    if (s->past.sub && s->flights.past_count > 0)
        await_acknowledgements(s);
    if (s->past.sub)
        server_unsubscribe(c, s->past.sub);
    s->past = (struct mqtt_past){.flight = s->past.flight, .count = s->past.count};
    for (uint32_t i = 0; w->past_count > 0 && i < w->count; i++)
        if (w->at[i]->is_in_past)
            want(s, w->at[i], STR(""));
    if (w->past_count == 0)
        forget_flights(&s->past);
}

/* Without history if the client may have no more subscriptions, or asked for nonsense. */
static void
begin(struct conn *c, struct mqtt_conn *m)
{
    struct mqtt_session  *s      = m->session;
    struct str           *filter = mem_new(AT_ONCE * sizeof *filter);
    struct subscribe_args args   = {.filter = filter, .filter_count = choose(s, filter)};
    enum err              e      = ERR_NOTFOUND; /* it dropped those that it was reading for */
    if (args.filter_count > 0)
        e = subscribe(c, &s->past, str_of(wishes_find(&s->wishes, filter[0])->past), &args);
    mem_free(filter);
    if (e == ERR_LIMIT)
        tracef(TRACE_INFO, "mqtt: client '%.*s' gets no history: %s", STR_ARG(s->client),
               server_limit_text(c, LIMIT_SUBSCRIPTIONS));
    if (e != ERR_OK)
        end(c, s);
}

/* Did it come before the client did, perhaps from another broker? */
static bool
was_in_flight(struct mqtt_session *s, const struct entry *e)
{
    struct mqtt_past *p = &s->past;
    for (; p->next < p->count && p->flight[p->next].lsn <= e->lsn; p->next++) {
        const struct flight *had = &p->flight[p->next];
        struct flight       *f   = flight_find(&s->flights, had->id);
        if (had->lsn != e->lsn || had->share != 0 || had->is_retained)
            continue;
        if (f && f->lsn == e->lsn && !f->is_past) { /* it is not over yet, and history */
            f->is_past = true;
            s->flights.past_count++;
        }
        return true;
    }
    return false;
}

static bool
send_all(struct conn *c, struct mqtt_conn *m, const struct mqtt_past *p)
{
    struct entry e;
    while (sub_lsn(p->sub) < p->until) {
        if (!mqtt_may_send(c, m))
            return false; /* until the client acknowledges some */
        if (!server_pull(c, p->sub, &e))
            return sub_lsn(p->sub) >= p->until;
        if (e.gap_to == 0 && e.live == 0 && !was_in_flight(m->session, &e))
            mqtt_send_past(c, m, &e);
    }
    return true;
}

bool
mqtt_past_send(struct conn *c, struct mqtt_conn *m)
{
    struct mqtt_session *s = m->session;
    mqtt_past_settle(s); /* what was not acknowledged may be gone from the log */
    while (s->wishes.past_count > 0) {
        if (!s->past.sub)
            begin(c, m);
        if (s->past.sub && !send_all(c, m, &s->past))
            return false;
        if (s->past.sub)
            end(c, s);
    }
    return true;
}

void
mqtt_past_tidy(struct conn *c, struct mqtt_session *s)
{
    if (s->wishes.past_count == 0)
        end(c, s);
}

void
mqtt_past_come(struct mqtt_session *s)
{
    if (s->wishes.past_count == 0)
        return;
    s->past.flight = flights_in_order(&s->flights);
    s->past.count  = s->flights.count;
}

void
mqtt_past_leave(struct conn *c, struct mqtt_session *s)
{
    forget_flights(&s->past);
    if (!s->past.sub)
        return;
    mqtt_past_tend(s);
    s->past.lsn = sub_lsn(s->past.sub);
    server_unsubscribe(c, s->past.sub);
    s->past.sub = NULL;
    for (uint32_t i = 0; s->past.lsn == 0 && i < s->wishes.count; i++)
        s->wishes.at[i]->is_in_past = false; /* others may come first next time */
}
