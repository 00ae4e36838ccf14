#include "front/mqtt/cluster/promises.h"

#include "base/digits.h"
#include "base/hash.h"
#include "base/mem.h"
#include "codec/json.h"
#include "core/types/types_record.h"
#include "front/mqtt/mqtt.h"
#include "front/render.h"

enum {
    RETRY_MS   = 1000,
    SAID_TICKS = 10,  /* seconds until what was published is surely on disk */
    AT_ONCE    = 128, /* records in PACE_MS: publishes of clients wait for their commit */
    PACE_MS    = 10,
    RECENT_MS  = 5000, /* until a deletion has reached the brokers that are linked */
    KEY_BYTES  = 5 + 3 * (DIGITS_HEX64 + 1),
};

/* ---- keys ---- */

/* "mqtt/CLIENT/ID", and "/FILTER" where there is one; the number of bytes. */
static size_t
write_key(char key[KEY_BYTES], const struct mqtt_session *s, struct str filter)
{
    const struct str begin = STR(MQTT_RECORDS);
    size_t           n     = begin.n;
    memcpy(key, begin.p, begin.n);
    digits_hex64(key + n, s->hash);
    n += DIGITS_HEX64;
    key[n++] = '/';
    digits_hex64(key + n, s->id);
    n += DIGITS_HEX64;
    if (filter.n == 0)
        return n;
    key[n++] = '/';
    digits_hex64(key + n, hash64(filter));
    return n + DIGITS_HEX64;
}

static void
write_line(struct buf *out, struct str name, const struct mqtt_session *s, struct str filter)
{
    char   key[KEY_BYTES];
    size_t n = write_key(key, s, filter);
    render(out, name);
    render(out, (struct str){(const uint8_t *)key, n});
    render(out, STR("\n"));
}

/* ---- writing ---- */

static void
set_timer(struct mqtt_home *h, uint64_t ms)
{
    struct mono at = mono_after(server_now(h->server), ms);
    if (h->promises.timer.slot == 0 || at.ms < h->promises.timer.at.ms)
        server_timer(h->server, &h->promises.timer, at);
}

void
mqtt_render_id(struct buf *out, uint64_t id)
{
    char text[DIGITS_HEX64];
    digits_hex64(text, id);
    render(out, (struct str){(const uint8_t *)text, sizeof text});
}

bool
mqtt_publish_record(struct mqtt_home *h, struct str headers, struct str body)
{
    const struct publish_args args = {
        .topic = STR(RECORD_TOPIC), .headers = headers, .body = body, .keep = true};
    return server_publish_own(h->server, &args) == ERR_OK;
}

/* A session of this broker, or a filter, is over: the line at the end of `over` says so.  A record
 * without a session does not: it may have come back from other brokers, after a disk was lost, and
 * be all that is left of a session that its client relies on. */
static void
note_over(struct mqtt_home *h, size_t from)
{
    const struct buf *over = &h->promises.over;
    mqtt_note_over(h, str_cut(buf_str(over), from, over->n - 1), false);
    set_timer(h, 0);
}

void
mqtt_promise_recall_over(struct mqtt_home *h, struct str line)
{
    render(&h->promises.over, line);
    render(&h->promises.over, STR("\n"));
}

static void
keep_said(struct mqtt_home *h, struct str line)
{
    if (str_starts(line, STR(RECORD_LINE MQTT_RECORDS)) ||
        str_starts(line, STR(RECORD_ENDS_LINE MQTT_RECORDS)))
        render(&h->promises.said, line);
}

static bool
publish_over(struct mqtt_home *h, uint32_t *left)
{
    struct buf *over = &h->promises.over;
    for (; over->n > 0 && *left > 0; (*left)--) {
        size_t n = str_index(buf_str(over), '\n') + 1;
        if (str_starts(str_cut(buf_str(over), n, over->n), STR(WILL_SENT_LINE)))
            n += STR(WILL_SENT_LINE).n;
        if (!mqtt_publish_record(h, str_cut(buf_str(over), 0, n), STR("")))
            return false;
        keep_said(h, str_cut(buf_str(over), 0, n));
        buf_consume(over, n);
    }
    return over->n == 0;
}

static bool
publish_session(struct mqtt_home *h, struct mqtt_session *s)
{
    struct buf *line = &h->text, *body = &h->payload;
    buf_reset(line);
    buf_reset(body);
    write_line(line, STR(RECORD_LINE), s, STR(""));
    render(body, STR("{\"client\":"));
    render_text(body, s->client);
    render(body, STR(",\"expiry\":"));
    render_u64(body, s->expiry_s);
    if (s->owner.bytes > 0) {
        render(body, STR(",\"user\":"));
        render_text(body, mqtt_owner_name(&s->owner));
    }
    if (s->place.cursor) {
        render(body, STR(",\"cursor\":\""));
        render(body, str_of(s->place.cursor));
        render(body, STR("\""));
    } else { /* "since" is for a broker that was told no place by this process */
        render(body, STR(",\"by\":\""));
        render_u64(body, server_nonce(h->server));
        render(body, STR("\",\"since\":\""));
        render(body, mqtt_place_since(s));
        render(body, STR("\""));
    }
    render(body, STR("}"));
    s->is_promised = mqtt_publish_record(h, buf_str(line), buf_str(body));
    s->promised    = server_own_publishes(h->server).taken;
    if (s->is_promised)
        mqtt_place_written(s);
    return s->is_promised;
}

static bool
publish_filter(struct mqtt_home *h, struct mqtt_session *s, struct wish *w)
{
    struct buf *line = &h->text, *body = &h->payload;
    buf_reset(line);
    buf_reset(body);
    write_line(line, STR(RECORD_LINE), s, w->filter);
    render(body, STR("{\"filter\":"));
    render_text(body, w->filter);
    render(body, STR(",\"qos\":"));
    render_u64(body, w->qos);
    if (w->no_local)
        render(body, STR(",\"no_local\":true"));
    if (w->retain_as_published)
        render(body, STR(",\"retain_as_published\":true"));
    if (w->id > 0) {
        render(body, STR(",\"id\":"));
        render_u64(body, w->id);
    }
    if (w->past) {
        render(body, STR(",\"from\":\""));
        render(body, str_of(w->past));
        render(body, STR("\""));
    }
    render(body, STR("}"));
    if (!mqtt_publish_record(h, buf_str(line), buf_str(body)))
        return false;
    s->promised        = server_own_publishes(h->server).taken;
    w->is_promised     = true;
    w->is_promised_old = false;
    return true;
}

/* False: some are left. */
static bool
publish_filters(struct mqtt_home *h, struct mqtt_session *s, uint32_t *left)
{
    const struct wishes *const all[] = {&s->wishes, &s->shared};
    if (!s->is_promised) {
        if (*left == 0 || !publish_session(h, s))
            return false;
        (*left)--;
    }
    for (int k = 0; k < 2; k++)
        for (uint32_t i = 0; i < all[k]->count; i++) {
            if (all[k]->at[i]->is_promised && !all[k]->at[i]->is_promised_old)
                continue;
            if (*left == 0 || !publish_filter(h, s, all[k]->at[i]))
                return false;
            (*left)--;
        }
    return true;
}

/* How many may be written now. */
static uint32_t *
refill(struct mqtt_home *h)
{
    struct mqtt_promises *p   = &h->promises;
    struct mono           now = server_now(h->server);
    struct own_publishes  own = server_own_publishes(h->server);
    if (mono_reached(now, p->refill_at) && own.taken - own.answered < AT_ONCE) {
        p->left      = AT_ONCE;
        p->refill_at = mono_after(now, PACE_MS);
    }
    return &p->left;
}

static void
on_due(void *ctx)
{
    struct mqtt_home *h    = ctx;
    uint32_t         *left = refill(h);
    bool              done = server_may_promise(h->server) && publish_over(h, left) &&
                mqtt_wills_write(h, left) && mqtt_teams_write(h);
    while (done && !list_is_empty(&h->promises.due)) {
        struct mqtt_session *s = LIST_OF(h->promises.due.next, struct mqtt_session, promising);
        done                   = publish_filters(h, s, left);
        if (done)
            list_remove(&s->promising);
    }
    if (!done)
        set_timer(h, *left == 0 ? PACE_MS : RETRY_MS);
}

/* ---- what changes ---- */

void
mqtt_promise(struct mqtt_session *s)
{
    struct mqtt_home *h = server_mqtt(s->server);
    if (s->expiry_s == 0)
        return;
    if (list_is_empty(&s->promising))
        list_push_back(&h->promises.due, &s->promising);
    set_timer(h, 0);
    mqtt_place_begin(h);
}

void
mqtt_promise_no_filter(struct mqtt_session *s, struct str filter)
{
    struct mqtt_home  *h         = server_mqtt(s->server);
    bool               is_shared = str_starts(filter, STR("$share/"));
    const struct wish *w         = wishes_find(is_shared ? &s->shared : &s->wishes, filter);
    if (!w || !w->is_promised)
        return;
    size_t from = h->promises.over.n;
    write_line(&h->promises.over, STR(RECORD_LINE), s, filter);
    note_over(h, from);
}

void
mqtt_promise_note_end(const struct mqtt_session *s, uint64_t id)
{
    struct mqtt_promises *p                       = &server_mqtt(s->server)->promises;
    p->end_is_recent_until[s->hash % RECENT_ENDS] = mono_after(server_now(s->server), RECENT_MS);
    p->ended_id[id / 2 % RECENT_ENDS]             = id; /* the id of a will is odd */
}

bool
mqtt_promise_is_ending(const struct mqtt_home *h, struct str key)
{
    size_t   from = str_index(key, '/') + 1 + DIGITS_HEX64 + 1; /* behind "KIND/CLIENT/" */
    uint64_t id   = 0;
    for (size_t i = from; i < from + DIGITS_HEX64 && i < key.n; i++)
        id = id << 4 | (uint64_t)(digits_hex_value(key.p[i]) & 15);
    return id != 0 && h->promises.ended_id[id / 2 % RECENT_ENDS] == id;
}

bool
mqtt_promise_has_recent_end(const struct mqtt_home *h, uint64_t client)
{
    return !mono_reached(server_now(h->server),
                         h->promises.end_is_recent_until[client % RECENT_ENDS]);
}

void
mqtt_promise_end(struct mqtt_session *s)
{
    struct mqtt_home *h = server_mqtt(s->server);
    list_remove(&s->promising);
    if (!s->is_promised)
        return;
    size_t from = h->promises.over.n;
    write_line(&h->promises.over, STR(RECORD_ENDS_LINE), s, STR(""));
    mqtt_promise_note_end(s, s->id);
    note_over(h, from);
}

void
mqtt_promise_no_more(struct mqtt_session *s)
{
    list_remove(&s->promising);
    s->is_promised = false;
}

bool
mqtt_promises_flush(struct mqtt_home *h)
{
    uint32_t left = UINT32_MAX;
    return publish_over(h, &left);
}

bool
mqtt_promise_now(struct mqtt_session *s)
{
    struct mqtt_home *h    = server_mqtt(s->server);
    uint32_t          left = UINT32_MAX;
    if (!mqtt_promises_flush(h) || (!list_is_empty(&s->promising) && !publish_filters(h, s, &left)))
        return false;
    list_remove(&s->promising);
    return true;
}

void
mqtt_promise_first(struct mqtt_session *s)
{
    struct mqtt_home *h    = server_mqtt(s->server);
    uint32_t          left = AT_ONCE;
    if (!list_is_empty(&s->promising) && s->wishes.count + s->shared.count < AT_ONCE &&
        server_has_others(h->server) && server_may_promise(h->server) && publish_over(h, &left) &&
        publish_filters(h, s, &left))
        list_remove(&s->promising);
}

void
mqtt_promises_soon(struct mqtt_home *h)
{
    set_timer(h, 0);
}

void
mqtt_promise_drop(struct mqtt_home *h, struct str key)
{
    render(&h->promises.over, STR(RECORD_LINE));
    render(&h->promises.over, key);
    render(&h->promises.over, STR("\n"));
    set_timer(h, 0);
}

void
mqtt_promise_over(struct mqtt_home *h, struct str key)
{
    render(&h->promises.over, STR(RECORD_ENDS_LINE));
    render(&h->promises.over, key);
    render(&h->promises.over, STR("\n"));
    set_timer(h, 0);
}

/* ---- a start ---- */

enum { SESSION_BYTES = KEY_BYTES - DIGITS_HEX64 - 2 }; /* of "mqtt/CLIENT/ID" */

static bool
is_key(const void *value, const void *key)
{
    const struct str *k = key;
    return memcmp(value, k->p, k->n) == 0 && ((const char *)value)[k->n] == '\0';
}

static bool
has_cursor(struct str body)
{
    struct json_members m;
    const char         *why;
    return json_parse(body, &m, &why) == ERR_OK && json_member(&m, STR("cursor"));
}

/* The session's own record comes first, and says whose the others are. */
void
mqtt_home_promised(struct mqtt_home *h, const struct record *r, bool is_own)
{
    struct str  key     = r->key;
    struct buf *other   = &h->promises.other;
    struct str  session = str_cut(key, 0, SESSION_BYTES);
    if (key.n == session.n) {
        buf_reset(other);
        CHECK(is_own || buf_add(other, key) == ERR_OK);
    }
    if (str_eq(buf_str(other), session) ||
        (!is_own && !map_find(&h->promises.found, hash64(session), is_key, &session)))
        return;
    char *copy = mem_new(key.n + 2);
    if (key.n > 0)
        memcpy(copy, key.p, key.n);
    if (key.n == session.n && has_cursor(r->body))
        copy[key.n + 1] = 1;
    map_add(&h->promises.found, hash64(key), copy);
}

/* Is there a record of it?  It is no longer among those that were found. */
static bool
take_found(struct mqtt_home *h, const struct mqtt_session *s, struct str filter, bool *is_placed)
{
    char       key[KEY_BYTES];
    struct str text = {(const uint8_t *)key, write_key(key, s, filter)};
    char      *copy = map_find(&h->promises.found, hash64(text), is_key, &text);
    if (copy)
        map_remove(&h->promises.found, hash64(text), copy);
    *is_placed = copy && copy[text.n + 1];
    mem_free(copy);
    return copy;
}

static void
settle_filters(struct mqtt_home *h, struct mqtt_session *s, const struct wishes *all)
{
    bool is_placed;
    for (uint32_t i = 0; i < all->count; i++) {
        all->at[i]->is_promised = take_found(h, s, all->at[i]->filter, &is_placed);
        if (!all->at[i]->is_promised)
            mqtt_promise(s);
    }
}

/* Does the client want the filter again, since it was over? */
static bool
is_wanted_again(const struct mqtt_home *h, struct str line)
{
    struct str key    = str_cut(line, STR(RECORD_LINE).n, line.n);
    uint64_t   client = 0;
    char       own[KEY_BYTES];
    if (!str_starts(line, STR(RECORD_LINE)))
        return false;
    for (size_t i = STR(MQTT_RECORDS).n; i < key.n && key.p[i] != '/'; i++)
        client = client << 4 | (uint64_t)(digits_hex_value(key.p[i]) & 15);
    const struct mqtt_session *s = mqtt_session_of(h, client);
    for (int k = 0; s && k < 2; k++) {
        const struct wishes *all = k == 0 ? &s->wishes : &s->shared;
        for (uint32_t i = 0; i < all->count; i++)
            if (str_eq(key,
                       (struct str){(const uint8_t *)own, write_key(own, s, all->at[i]->filter)}))
                return true;
    }
    return false;
}

static void
settle_over(struct mqtt_home *h)
{
    struct buf *over = &h->promises.over;
    for (size_t n = over->n; n > 0;) {
        struct str line = str_cut(buf_str(over), 0, str_index(buf_str(over), '\n') + 1);
        n -= line.n;
        buf_reset(&h->text);
        render(&h->text, line);
        buf_consume(over, line.n);
        line = buf_str(&h->text);
        if (is_wanted_again(h, str_cut(line, 0, line.n - 1)))
            mqtt_note_over(h, str_cut(line, 0, line.n - 1), true);
        else
            render(over, line);
    }
}

/* The disk was full, or failed: all that was published since the last look may be lost. */
static void
promise_again(struct mqtt_home *h)
{
    struct mqtt_promises *p  = &h->promises;
    size_t                at = 0;
    render(&p->over, buf_str(&p->said));
    buf_reset(&p->said);
    p->said_before = 0;
    settle_over(h);
    set_timer(h, 0);
    for (struct mqtt_session *s; (s = map_next(&h->sessions, &at));) {
        if (s->is_lent || s->promised <= p->looked)
            continue;
        for (uint32_t i = 0; i < s->wishes.count; i++)
            s->wishes.at[i]->is_promised = false;
        for (uint32_t i = 0; i < s->shared.count; i++)
            s->shared.at[i]->is_promised = false;
        s->is_promised = false;
        mqtt_place_lost(s);
        mqtt_promise(s);
    }
}

void
mqtt_promises_tend(struct mqtt_home *h)
{
    struct mqtt_promises *p   = &h->promises;
    struct own_publishes  own = server_own_publishes(h->server);
    if (own.lost > p->looked)
        promise_again(h);
    p->looked = own.answered;
    if (p->said.n == 0 || ++p->ticks < SAID_TICKS)
        return;
    for (size_t at = 0; at < p->said_before;) {
        size_t end = at + str_index(str_cut(buf_str(&p->said), at, p->said.n), '\n');
        mqtt_note_over(h, str_cut(buf_str(&p->said), at, end), true);
        at = end + 1;
    }
    buf_consume(&p->said, p->said_before);
    p->said_before = p->said.n;
    p->ticks       = 0;
}

void
mqtt_promises_settle(struct mqtt_home *h)
{
    size_t at = 0;
    bool   is_placed;
    settle_over(h);
    for (struct mqtt_session *s; (s = map_next(&h->sessions, &at));) {
        if (s->is_lent)
            continue;
        s->is_promised = take_found(h, s, STR(""), &is_placed);
        if (s->place.state == PLACE_STAYS)
            mqtt_place_recalled(s, is_placed);
        settle_filters(h, s, &s->wishes);
        settle_filters(h, s, &s->shared);
    }
    at = 0;
    for (char *key; (key = map_next(&h->promises.found, &at));)
        mem_free(key);
    map_fini(&h->promises.found);
    map_init(&h->promises.found);
    if (h->promises.over.n > 0)
        set_timer(h, 0);
}

/* ---- life ---- */

void
mqtt_promises_init(struct mqtt_home *h)
{
    list_init(&h->promises.due);
    buf_init(&h->promises.over, 0);
    buf_init(&h->promises.said, 0);
    map_init(&h->promises.found);
    buf_init(&h->promises.other, 0);
    h->promises.timer = (struct loop_timer){.fire = on_due, .ctx = h};
}

void
mqtt_promises_fini(struct mqtt_home *h)
{
    buf_fini(&h->promises.over);
    buf_fini(&h->promises.said);
    buf_fini(&h->promises.other);
    map_fini(&h->promises.found);
}
