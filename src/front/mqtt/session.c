/* Sessions, and what is due when their clients are away: the will, and their end. */
#include "front/mqtt/mqtt.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/types/vector.h"

#include <string.h>

enum { RETRY_MS = 20 };

static void on_due(void *ctx);

/* ---- all of them ---- */

struct mqtt_home *
mqtt_home_new(struct server *s)
{
    struct mqtt_home *h = mem_new(sizeof *h);
    h->server           = s;
    map_init(&h->sessions);
    map_init(&h->shares);
    mqtt_notes_init(h);
    mqtt_sys_init(h);
    mqtt_promises_init(h);
    mqtt_places_init(h);
    mqtt_wills_init(h);
    mqtt_teams_init(h);
    mqtt_spares_init(h);
    mqtt_twice_init(h);
    buf_init(&h->text, 0);
    buf_init(&h->own_properties, 0);
    buf_init(&h->payload, 0);
    return h;
}

static void
free_session(struct mqtt_session *s)
{
    list_remove(&s->noting);
    list_remove(&s->writing);
    list_remove(&s->sys);
    mqtt_twice_forget(s);
    list_remove(&s->promising);
    mqtt_place_end(s);
    list_remove(&s->willing);
    mqtt_retained_free(s->retained);
    wishes_free(&s->wishes);
    wishes_free(&s->shared);
    wishes_free(&s->finishing);
    vector_fini(&s->seen);
    flights_free(&s->flights);
    mem_free(s->past.flight);
    mem_free(s->received);
    mem_free(s->will);
    mem_free(s->birth);
    mem_free(s);
}

void
mqtt_home_free(struct mqtt_home *h)
{
    size_t at = 0;
    for (struct mqtt_session *s; (s = map_next(&h->sessions, &at));)
        free_session(s);
    map_fini(&h->sessions);
    mqtt_shares_free(h);
    mqtt_notes_fini(h);
    mqtt_promises_fini(h);
    mqtt_teams_fini(h);
    mqtt_wills_fini(h);
    mqtt_places_fini(h);
    mqtt_twice_fini(h);
    buf_fini(&h->text);
    buf_fini(&h->own_properties);
    buf_fini(&h->payload);
    mem_free(h->wanted.id);
    mem_free(h);
}

struct mqtt_counts
mqtt_home_counts(const struct mqtt_home *h)
{
    struct mqtt_counts n = h->counts;
    n.sessions           = h->sessions.count;
    return n;
}

static bool
is_of(const void *session, const void *client)
{
    return str_eq(((const struct mqtt_session *)session)->client, *(const struct str *)client);
}

uint64_t
mqtt_random(struct mqtt_home *h)
{
    const struct server_facts *f = server_facts(h->server);
    const uint64_t of[]          = {++h->randoms, (uint64_t)server_wall(h->server).ms, f->self.port,
                                    f->started.ms};
    return hash64((struct str){(const uint8_t *)of, sizeof of});
}

struct mqtt_session *
mqtt_session_find(const struct mqtt_home *h, struct str client)
{
    return map_find(&h->sessions, hash64(client), is_of, &client);
}

static bool
has_hash(const void *session, const void *hash)
{
    return ((const struct mqtt_session *)session)->hash == *(const uint64_t *)hash;
}

struct mqtt_session *
mqtt_session_of(const struct mqtt_home *h, uint64_t hash)
{
    return map_find(&h->sessions, hash, has_hash, &hash);
}

struct mqtt_session *
mqtt_session_new(struct mqtt_home *h, struct str client)
{
    if (h->sessions.count >= server_facts(h->server)->mqtt.clients)
        return NULL;
    struct mqtt_session *s = mem_new(sizeof *s + client.n);
    memcpy(s + 1, client.p, client.n);
    s->client = (struct str){(const uint8_t *)(s + 1), client.n};
    s->hash   = hash64(client);
    s->server = h->server;
    s->id     = mqtt_random(h);
    s->timer  = (struct loop_timer){.fire = on_due, .ctx = s};
    list_init(&s->noting);
    list_init(&s->writing);
    list_init(&s->sys);
    list_init(&s->late);
    list_init(&s->promising);
    list_init(&s->place.in);
    list_init(&s->willing);
    map_add(&h->sessions, s->hash, s);
    return s;
}

/* ---- absent clients ---- */

struct kept_will *
mqtt_will_new(const struct kept_will *of)
{
    size_t            n  = of->topic.n + of->headers.n + of->body.n + of->user.n;
    struct kept_will *w  = mem_new(sizeof *w + n);
    uint8_t          *to = (uint8_t *)(w + 1);
    w->topic             = str_copy(&to, of->topic);
    w->headers           = str_copy(&to, of->headers);
    w->body              = str_copy(&to, of->body);
    w->user              = str_copy(&to, of->user);
    w->delay_s           = of->delay_s;
    return w;
}

void
mqtt_session_drop_will(struct mqtt_session *s)
{
    mqtt_will_over(s, false);
    mqtt_note_no_will(s, false);
    mem_free(s->will);
    mem_free(s->birth);
    s->will  = NULL;
    s->birth = NULL;
}

bool
mqtt_session_send_will(struct mqtt_session *s)
{
    struct publish_args args = {
        .topic = s->will->topic, .headers = s->will->headers, .body = s->will->body, .keep = true};
    const struct login who = {.user = s->will->user, .client = s->client};
    enum err           e   = ERR_DENIED; /* its user was changed since */
    if (server_may_publish_as(s->server, &who, args.topic))
        e = server_publish_own(s->server, &args);
    if (e == ERR_BUSY)
        return false;
    if (e == ERR_OK) {
        mqtt_will_over(s, true);
        mqtt_note_no_will(s, true);
    } else {
        tracef(TRACE_WARN, "the will of MQTT client '%.*s' is lost: %s", STR_ARG(s->client),
               err_text(e));
    }
    mqtt_session_drop_will(s);
    return true;
}

void
mqtt_home_stop(struct mqtt_home *h)
{
    size_t at = 0;
    for (struct mqtt_session *s; (s = map_next(&h->sessions, &at));)
        if (s->will && !mqtt_session_send_will(s))
            return;         /* the log takes no more at once; their loss is told */
    mqtt_promises_flush(h); /* or another broker would send them again */
}

static void
end_session(struct mqtt_session *s)
{
    struct mqtt_home *h = server_mqtt(s->server);
    server_timer(s->server, &s->timer, MONO_NEVER);
    map_remove(&h->sessions, s->hash, s);
    h->counts.filters -= s->wishes.count + s->shared.count;
    for (uint32_t i = 0; i < s->shared.count; i++)
        mqtt_share_quit(s, s->shared.at[i]->filter);
    mqtt_promise_end(s);
    mqtt_note_end(s);
    mqtt_spare_end(s);
    free_session(s);
}

void
mqtt_session_forget(struct mqtt_session *s)
{
    mqtt_promise_no_more(s);
    mqtt_session_drop_will(s);
    end_session(s);
}

bool
mqtt_session_tend(struct mqtt_session *s)
{
    struct mono now = server_now(s->server);
    if (s->will && mono_reached(now, mono_min(s->will_at, s->ends_at)) &&
        !mqtt_session_send_will(s)) {
        server_timer(s->server, &s->timer, mono_after(now, RETRY_MS));
        return true;
    }
    if (s->is_recalled && mono_reached(now, s->ends_at))
        s->ends_at = mqtt_recalled_end(s); /* the clock may have been set since */
    if (mono_reached(now, s->ends_at)) {
        server_mqtt(s->server)->sys.traffic.sessions_expired += s->expiry_s > 0 && !s->is_lent;
        end_session(s);
        return false;
    }
    server_timer(s->server, &s->timer, s->will ? mono_min(s->will_at, s->ends_at) : s->ends_at);
    return true;
}

static void
on_due(void *ctx)
{
    mqtt_session_tend(ctx);
}

/* What is stored nowhere cannot be sent again. */
static void
drop_live_flights(struct flights *f)
{
    for (uint32_t i = 0; i < f->cap; i++)
        if (f->at[i].id != 0 && f->at[i].lsn == 0 && !f->at[i].is_received)
            flight_end(f, &f->at[i]);
    if (f->count == 0)
        flights_free(f);
}

void
mqtt_session_settle_seen(struct mqtt_session *s)
{
    const struct mqtt_conn *m = s->conn ? conn_state(s->conn) : NULL;
    if (!s->is_moved || !m || m->again.at || m->joining)
        return;
    if (m->sub && sub_lsn(m->sub) < server_lsn(s->server)) {
        if (!server_cursor(s->conn, m->sub, &s->seen, &s->seen_stamp))
            CHECK(!"mqtt: a place without a cursor");
    } else if (vector_covers(server_vector(s->server), &s->seen)) {
        vector_fini(&s->seen);
        s->is_moved = false;
    }
}

void
mqtt_session_leave(struct conn *c, struct mqtt_conn *m, bool sends_will)
{
    struct mqtt_session *s   = m->session;
    struct mono          now = server_now(conn_server(c));
    if (!s)
        return;
    mqtt_session_settle_seen(s);
    s->lsn = m->joining ? mqtt_joining_lsn(m)
             : m->sub   ? sub_lsn(m->sub)
                        : server_lsn(conn_server(c));
    if (s->lsn < m->again.until || m->again.goes_back)
        s->lsn = m->again.until;
    s->left = server_wall(conn_server(c));
    mqtt_retained_leave(s->retained);
    mqtt_past_leave(c, s);
    mqtt_held_drop(c, m);
    if (m->sub)
        server_unsubscribe(c, m->sub);
    mem_free(m->joining);
    m->joining = NULL;
    m->sub     = NULL;
    m->session = NULL;
    s->conn    = NULL;
    server_mqtt(s->server)->counts.clients--;
    mqtt_shares_leave(c, s);
    drop_live_flights(&s->flights);
    if (s->flights.count == 0)
        wishes_free(&s->finishing);
    mqtt_twice_leave(s, m);
    if (s->received_count == 0) {
        mem_free(s->received);
        s->received = NULL;
    }
    mqtt_note_later(s);
    if (!sends_will)
        mqtt_session_drop_will(s);
    struct mono from = s->will ? mqtt_wills_from(server_mqtt(s->server)) : now;
    s->will_at       = s->will ? mono_after(now, s->will->delay_s * UINT64_C(1000)) : MONO_NEVER;
    s->ends_at =
        s->expiry_s == MQTT_NEVER_ENDS ? MONO_NEVER : mono_after(now, s->expiry_s * UINT64_C(1000));
    if (s->will_at.ms < from.ms)
        s->will_at = from;
    if (s->ends_at.ms < from.ms)
        s->ends_at = from;
    mqtt_place_leave(s);
    mqtt_session_tend(s);
}
