/* SUBSCRIBE and UNSUBSCRIBE.  All filters of a client are one subscription of the server, so a
 * message is delivered once however many of them match. */
#include "front/mqtt/subscribe.h"

#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "front/mqtt/mqtt.h"

enum {
    FILTERS_TURN = 250,  /* of one packet; then others come first */
    JOIN_TURN    = 1000, /* of a session that goes on */
};

/* Filters of one packet, by index, with the code that each is answered with. */
struct asked {
    struct mqtt_packet packet;  /* as it came: its bytes may have moved since */
    size_t             taken;   /* bytes of them; the rest is for later turns */
    struct str        *text;    /* those that are new, or that go */
    uint32_t          *code_at; /* ... where their codes are */
    uint8_t           *code;
    uint32_t           count, code_count;
};

/* Of the packet that is carried out, until mqtt_asked_free(). */
static struct asked *
asked_of(struct mqtt_conn *m, const struct mqtt_packet *p)
{
    if (m->asked)
        return m->asked;
    m->asked          = mem_new(sizeof *m->asked);
    m->asked->packet  = *p;
    m->asked->text    = mem_new(FILTERS_TURN * sizeof(struct str));
    m->asked->code_at = mem_new(FILTERS_TURN * sizeof(uint32_t));
    m->asked->code    = mem_new(p->filter_count);
    return m->asked;
}

/* The filters are its end, and stand behind the properties. */
bool
mqtt_asked_get(const struct mqtt_conn *m, struct str in, struct mqtt_packet *p, size_t *used)
{
    if (!m->asked)
        return false;
    *used           = m->asked_bytes;
    *p              = m->asked->packet;
    p->filters.p    = in.p + *used - p->filters.n;
    p->properties.p = p->filters.p - p->properties.n;
    return true;
}

void
mqtt_asked_free(struct mqtt_conn *m)
{
    struct asked *a = m->asked;
    if (!a)
        return;
    mem_free(a->text);
    mem_free(a->code_at);
    mem_free(a->code);
    mem_free(a);
    m->asked = NULL;
}

/* The next that this turn has time for.  `from`: of the filter, if it has one of its own. */
static bool
next_asked(const struct mqtt_packet *p, struct asked *a, uint32_t *count, struct mqtt_filter *f,
           struct str *from)
{
    struct str rest = str_cut(p->filters, a->taken, p->filters.n);
    if (*count == FILTERS_TURN || !mqtt_filter_next(p, &rest, f))
        return false;
    mqtt_past_split(&f->text, from);
    a->taken = p->filters.n - rest.n;
    ++*count;
    return true;
}

/* True: resume() goes on with it. */
static bool
is_unfinished(struct conn *c, const struct mqtt_packet *p, const struct asked *a)
{
    if (a->taken == p->filters.n)
        return false;
    conn_again(c);
    return true;
}

static void
answer(struct conn *c, const struct mqtt_conn *m, enum mqtt_type type, uint16_t id,
       const struct asked *a)
{
    struct mqtt_writer w;
    mqtt_begin(&w, conn_out(c), m->version, type, 0);
    mqtt_put_u16(&w, id);
    mqtt_properties_begin(&w);
    mqtt_properties_end(&w);
    if (type == MQTT_SUBACK || m->version == MQTT_5)
        mqtt_put_bytes(&w, (struct str){a->code, a->code_count});
    mqtt_end(&w);
}

/* ---- SUBSCRIBE ---- */

/* `name` of a share, or empty.  A name has no wildcards (section 4.8.2). */
static uint8_t
filter_refusal(const struct conn *c, struct str text, bool *is_shared)
{
    struct str name = {0}, filter = text;
    *is_shared = mqtt_share_split(text, &name, &filter);
    if (filter_problem(filter) || (*is_shared && topic_problem(name)))
        return MQTT_FILTER_INVALID;
    if (*is_shared && server_facts(conn_server(c))->engine.lacks[FEATURE_SHARES])
        return MQTT_SHARED_NOT_SUPPORTED;
    /* What one member of a share may not read would be lost for all. */
    bool may = *is_shared ? conn_may_read_all(c, filter) : conn_may_subscribe(c, filter);
    return may && !str_starts(filter, STR("$hearsay/")) ? 0 : MQTT_NOT_AUTHORIZED;
}

static void
take_options(struct mqtt_conn *m, struct wish *w, const struct mqtt_filter *f, uint32_t id)
{
    w->id                  = id;
    w->qos                 = f->qos;
    w->no_local            = f->no_local || m->is_bridge;
    w->retain_as_published = f->retain_as_published || m->is_bridge;
    m->session->has_no_local |= w->no_local;
}

/* One more filter of the client.  0, or why it is refused. */
static uint8_t
add_filter(struct conn *c, struct mqtt_conn *m, struct asked *a, struct str text, bool is_shared)
{
    struct mqtt_session *s = m->session;
    if (s->wishes.count + s->shared.count >= mqtt_limits_of(c)->filters ||
        (is_shared && mqtt_share_join(c, s, text) != ERR_OK))
        return MQTT_QUOTA_EXCEEDED;
    mqtt_home_of(c)->counts.filters++;
    struct wish *w = wishes_add(is_shared ? &s->shared : &s->wishes, text);
    w->lsn         = server_lsn(conn_server(c));
    if (is_shared)
        return 0;
    a->code_at[a->count] = a->code_count;
    a->text[a->count++]  = text;
    return 0;
}

/* Of the packet: the user property "from". */
static struct str
find_from(struct str properties)
{
    struct mqtt_property p;
    while (mqtt_property_next(&properties, &p))
        if (p.id == MQTT_USER_PROPERTY && str_eq(p.name, STR("from")))
            return p.text;
    return STR("");
}

/* History for a filter that may be new; it is put into the home's text.  0, or why it is refused.
 * The clients of a share have their place in common. */
static uint8_t
take_past(const struct mqtt_session *s, struct str from, bool is_shared)
{
    struct buf *past = &server_mqtt(s->server)->text;
    buf_reset(past);
    if (from.n == 0)
        return 0;
    if (is_shared || !mqtt_past_read(s->server, from, past)) {
        tracef(TRACE_INFO, "mqtt: client '%.*s' is refused history from '%.*s': %s",
               STR_ARG(s->client), STR_ARG(from),
               is_shared ? "shared subscriptions have none"
                         : "it must be 'earliest', a time such as 10m, or a cursor");
        return MQTT_NOT_ACCEPTED;
    }
    return 0;
}

/* Where the client goes on; where that is not known yet, it may get messages twice. */
static uint64_t
place_of(const struct mqtt_conn *m)
{
    uint64_t lsn = m->sub ? sub_lsn(m->sub) : 0;
    return lsn > 0 ? lsn : server_lsn(m->session->server);
}

/* The filters that are new, for the server. */
static void
take_filters(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p, struct asked *a)
{
    struct mqtt_property id       = {0};
    uint32_t             count    = 0;
    struct str           all_from = find_from(p->properties), from = all_from;
    struct mqtt_filter   f;
    mqtt_property_find(p->properties, MQTT_SUBSCRIPTION_ID, &id);
    for (a->count = 0; next_asked(p, a, &count, &f, &from); from = all_from) {
        bool                 is_shared;
        uint8_t              refusal = filter_refusal(c, f.text, &is_shared);
        const struct wishes *all     = is_shared ? &m->session->shared : &m->session->wishes;
        bool                 is_new  = !wishes_find(all, f.text);
        if (refusal == 0)
            refusal = take_past(m->session, from, is_shared);
        if (refusal == 0 && is_new)
            refusal = add_filter(c, m, a, f.text, is_shared);
        struct wish *w = refusal == 0 ? wishes_find(all, f.text) : NULL;
        if (w)
            take_options(m, w, &f, id.number);
        if (w && is_shared && w->qos == 2 && mqtt_share_works(m->session, f.text))
            w->qos = 1; /* PUBACK settles its messages */
        if (w && is_new && !is_shared)
            wishes_want_past(&m->session->wishes, w, buf_str(&mqtt_home_of(c)->text));
        if (w && !is_shared && (f.retain_handling == 0 || (f.retain_handling == 1 && is_new)))
            mqtt_retained_want(m->session, w, is_new ? w->lsn : place_of(m));
        if (w) {
            w->is_promised_old = true;
            mqtt_note_filter(m->session, w);
            mqtt_promise(m->session);
        }
        a->code[a->code_count++] = w ? w->qos : refusal;
    }
}

static enum err
tell_server(struct conn *c, struct mqtt_conn *m, const struct asked *a)
{
    const struct filter_change  change = {.add = a->text, .add_count = a->count};
    const struct subscribe_args args   = {
          .filter       = a->text,
          .filter_count = a->count,
          .from         = FROM_LSN,
          /* not at what peers have announced: retained messages come as they are here */
          .lsn = server_lsn(conn_server(c))};
    if (a->count == 0)
        return ERR_OK;
    if (!m->sub) { /* it had no filter, and misses nothing */
        vector_fini(&m->session->seen);
        m->session->is_moved = false;
    }
    return m->sub ? server_change_filters(c, m->sub, &change)
                  : server_subscribe(c, &args, 0, &m->sub);
}

static void
subscribe_sys(const struct mqtt_conn *m, const struct mqtt_packet *p)
{
    struct str         rest = p->filters, from;
    struct mqtt_filter f;
    while (mqtt_filter_next(p, &rest, &f)) {
        mqtt_past_split(&f.text, &from);
        const struct wish *w = wishes_find(&m->session->wishes, f.text);
        if (w)
            mqtt_sys_subscribe(m->session, f.text, w->retained_upto > 0);
    }
}

enum err
mqtt_subscribe(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    struct asked *a   = asked_of(m, p);
    m->alike.is_known = false;
    take_filters(c, m, p, a);
    if (tell_server(c, m, a) != ERR_OK) {
        tracef(TRACE_WARN, "mqtt: client '%.*s' is refused %u filters: %s",
               STR_ARG(m->session->client), a->count, server_limit_text(c, LIMIT_SUBSCRIPTIONS));
        for (uint32_t i = 0; i < a->count; i++) {
            mqtt_home_of(c)->counts.filters--;
            wishes_remove(&m->session->wishes, a->text[i]);
            mqtt_note_no_filter(m->session, a->text[i]);
            a->code[a->code_at[i]] = MQTT_QUOTA_EXCEEDED;
        }
    }
    if (is_unfinished(c, p, a))
        return ERR_BUSY;
    for (uint32_t i = 0; i < a->code_count && m->version < MQTT_5; i++)
        if (a->code[i] >= MQTT_UNSPECIFIED)
            a->code[i] = MQTT_UNSPECIFIED;
    if (a->count > 0 || m->session->shared.count > 0)
        mqtt_promise_first(m->session);
    answer(c, m, MQTT_SUBACK, p->id, a);
    mqtt_asked_free(m);
    subscribe_sys(m, p);
    if (m->session->retained || m->session->wishes.past_count > 0)
        mqtt_deliver(c, m);
    mqtt_shares_deliver(m->session);
    return ERR_OK;
}

/* ---- UNSUBSCRIBE ---- */

/* False: there is no such filter. */
static bool
drop_filter(struct mqtt_conn *m, struct str text)
{
    struct mqtt_session *s = m->session;
    struct str           name, filter = text;
    bool                 is_shared = mqtt_share_split(text, &name, &filter);
    mqtt_promise_no_filter(s, text);
    if (!wishes_remove(is_shared ? &s->shared : &s->wishes, text))
        return false;
    server_mqtt(s->server)->counts.filters--;
    mqtt_note_no_filter(s, text);
    if (is_shared)
        mqtt_share_quit(s, text);
    if ((s->flights.count > 0 || m->is_again) && !wishes_find(&s->finishing, filter))
        wishes_add(&s->finishing, filter);
    return true;
}

static void
drop_from_server(struct conn *c, struct mqtt_conn *m, const struct str *text, uint32_t count)
{
    if (!m->sub || count == 0)
        return;
    if (m->session->wishes.count == 0) {
        server_unsubscribe(c, m->sub);
        m->sub = NULL;
        return;
    }
    const struct filter_change change = {.drop = text, .drop_count = count};
    enum err                   e      = server_change_filters(c, m->sub, &change);
    CHECK(e == ERR_OK); /* only more of them can be too many */
}

enum err
mqtt_unsubscribe(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    struct asked      *a     = asked_of(m, p);
    uint32_t           count = 0;
    struct str         from;
    struct mqtt_filter f;
    m->alike.is_known = false;
    for (a->count = 0; next_asked(p, a, &count, &f, &from);) {
        uint32_t before          = m->session->wishes.count;
        bool     was_there       = drop_filter(m, f.text);
        a->code[a->code_count++] = was_there ? MQTT_SUCCESS : MQTT_NO_SUBSCRIPTION;
        if (before > m->session->wishes.count)
            a->text[a->count++] = f.text;
    }
    mqtt_past_tidy(c, m->session);
    if (!m->is_again)
        drop_from_server(c, m, a->text, a->count);
    if (is_unfinished(c, p, a))
        return ERR_BUSY;
    answer(c, m, MQTT_UNSUBACK, p->id, a);
    mqtt_asked_free(m);
    return ERR_OK;
}

/* ---- a session goes on ---- */

/* Those of `w` that are not in `but`, behind the `count` that are in `text`. */
static uint32_t
list_filters(const struct wishes *w, const struct wishes *but, struct str *text, uint32_t count)
{
    for (uint32_t i = 0; i < w->count; i++)
        if (!but || !wishes_find(but, w->at[i]->filter))
            text[count++] = w->at[i]->filter;
    return count;
}

void
mqtt_subscribe_no_more(struct conn *c, struct mqtt_conn *m)
{
    const struct mqtt_session *s    = m->session;
    struct str                *text = mem_new(s->finishing.count * sizeof *text);
    drop_from_server(c, m, text, list_filters(&s->finishing, &s->wishes, text, 0));
    mem_free(text);
}

/* Filters that the server has yet to be told.  Until it knows all, nothing is pulled: so each
 * counts from `lsn` on.  Neither does the client hear anything or change its filters. */
struct joining {
    uint64_t   lsn;
    uint32_t   next, count;
    struct str text[];
};

uint64_t
mqtt_joining_lsn(const struct mqtt_conn *m)
{
    return m->joining->lsn;
}

void
mqtt_join(struct conn *c, struct mqtt_conn *m)
{
    struct joining             *j       = m->joining;
    const uint32_t              left    = j->count - j->next;
    const uint32_t              n       = left < JOIN_TURN ? left : JOIN_TURN;
    const struct str           *add     = j->text + j->next;
    enum err                    e       = ERR_OK;
    const struct mqtt_session  *s       = m->session;
    bool                        by_seen = s->is_moved && j->lsn == m->again.until;
    const struct subscribe_args first   = {.filter       = add,
                                           .filter_count = n,
                                           .from         = by_seen ? FROM_CURSOR : FROM_LSN,
                                           .cursor       = s->seen,
                                           .cursor_stamp = s->seen_stamp,
                                           .lsn          = j->lsn};
    if (m->sub)
        e = server_change_filters(c, m->sub, &(struct filter_change){.add = add, .add_count = n});
    else if (n > 0)
        e = server_subscribe(c, &first, 0, &m->sub);
    j->next += n;
    if (e != ERR_OK) { /* it keeps its place */
        tracef(TRACE_WARN, "mqtt: client '%.*s' cannot go on: %s", STR_ARG(s->client),
               server_limit_text(c, LIMIT_SUBSCRIPTIONS));
        m->fails_with = MQTT_QUOTA_EXCEEDED;
    }
    if (e != ERR_OK || j->next < j->count) {
        conn_again(c);
        return;
    }
    mem_free(j);
    m->joining = NULL;
}

static void
subscribe_from(struct conn *c, struct mqtt_conn *m, uint64_t lsn)
{
    const struct mqtt_session *s     = m->session;
    size_t                     bytes = (s->wishes.count + s->finishing.count) * sizeof(struct str);
    struct joining            *j     = mem_new(sizeof *j + bytes);
    j->lsn                           = lsn;
    j->count                         = list_filters(&s->wishes, NULL, j->text, 0);
    j->count                         = list_filters(&s->finishing, &s->wishes, j->text, j->count);
    if (j->count > CLIENT_FILTERS_MAX)
        j->count = CLIENT_FILTERS_MAX;
    m->joining = j;
    mqtt_join(c, m);
}

void
mqtt_subscribe_again(struct conn *c, struct mqtt_conn *m)
{
    subscribe_from(c, m, mqtt_begin_again(m));
    mqtt_deliver(c, m);
}

void
mqtt_subscribe_back(struct conn *c, struct mqtt_conn *m, uint64_t lsn)
{
    server_unsubscribe(c, m->sub);
    m->sub = NULL;
    subscribe_from(c, m, lsn);
}
