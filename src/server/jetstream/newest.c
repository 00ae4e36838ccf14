/* newest.c - the newest message of a topic, and the retained messages of a filter.
 *
 * Both are the last message of a subject.  The log has it, unless retention has removed it: then
 * the log's second stream does.  The leaders are asked, so that a client finds what it has just
 * published; without a leader, any replica is. */
#include "server/jetstream/catalog.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/types/types_expiry.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "server/jetstream/subject.h"

enum {
    QUERIES_MAX = 1024,
    LOOKS_MAX   = 32, /* of one query at a time */
    LOOK_BYTES  = 1 << 20,
    NAMES_MAX   = 2000, /* that one page looks at */
};

/* For the last message of one subject. */
struct look {
    struct str      topic;
    struct log     *log;
    bool            is_retained, is_kept, is_direct, rests;
    bool            is_asked;
    struct message *found;
    struct query   *query;
    struct list     waiting; /* for the answers to others */
};

struct query {
    struct jetstream   *js;
    struct list         in_all, requests;
    uint64_t            conn, ref;
    struct mono         began;
    bool                is_standing;
    struct vector       heads;        /* the newest message is not older than these */
    struct buf          filter, from; /* of a page; `from` becomes where the next one begins */
    struct buf          names;        /* to look at, each with a zero behind it */
    size_t              looked;       /* bytes of them */
    size_t              bytes_max;
    struct message_ring found;
    uint32_t            count, open, window;
    struct look         look[LOOKS_MAX];
};

static void
free_query(struct query *q)
{
    js_drop_requests(q->js, &q->requests);
    for (uint32_t i = 0; i < q->count; i++) {
        q->js->looks_asked -= q->look[i].is_asked;
        list_remove(&q->look[i].waiting);
        blob_drop(q->look[i].found);
    }
    list_remove(&q->in_all);
    q->js->query_count--;
    vector_fini(&q->heads);
    buf_fini(&q->filter);
    buf_fini(&q->from);
    buf_fini(&q->names);
    ring_clear(&q->found);
    mem_free(q);
}

/* NULL: it is gone. */
static struct conn *
conn_of(const struct query *q)
{
    struct conn *c = pool_find(&q->js->server->conns.pool, q->conn);
    return c && !conn_is_closing(c) ? c : NULL;
}

static struct log *
log_of(const struct query *q, struct str topic)
{
    return &q->js->log[subject_stream(topic, q->js->streams)];
}

/* ---- answers ---- */

static void
fail(struct query *q, const char *why)
{
    struct conn *c = conn_of(q);
    enum err     e = js_unavailable(q->js, why);
    if (c && q->is_standing)
        c->front->standing(c, q->ref, e, NULL, STR(""));
    else if (c)
        c->front->latest(c, q->ref, e, NULL);
    free_query(q);
}

static void
answer_latest(struct query *q, struct conn *c)
{
    struct message *plain = q->look[0].found, *retained = q->look[1].found;
    struct message *m = !plain || (retained && retained->seq > plain->seq) ? retained : plain;
    struct entry    e = m ? message_entry(m, q->look[0].log->id) : (struct entry){0};
    bool            is_there = m && m->topic.n > 0 && !entry_is_expired(&e, server_wall(c->server));
    /* A replica may lag: a reader that goes on from here must not miss what it lacked. */
    if (q->look[0].is_direct || q->look[1].is_direct)
        CHECK(vector_set(&q->heads, (struct mark){q->look[0].log->id, m ? m->seq : 0}) == ERR_OK);
    q->js->shown = &q->heads;
    c->front->latest(c, q->ref, is_there ? ERR_OK : ERR_NOTFOUND, is_there ? &e : NULL);
    q->js->shown = NULL;
}

static void
answer_standing(struct query *q, struct conn *c)
{
    uint32_t      count = q->found.count;
    struct page  *page  = blob_new(sizeof *page + count * sizeof(struct entry) + q->found.bytes);
    struct entry *e     = (struct entry *)(page + 1);
    uint8_t      *at    = (uint8_t *)(e + count);
    page->entry         = e;
    page->count         = count;
    for (uint32_t i = 0; i < count; i++, e++) {
        struct message   *m = ring_at(&q->found, i);
        const struct log *l = log_of(q, m->topic);
        *e                  = message_entry(m, l->id);
        e->lsn              = js_retained_lsn(c, l, m);
        e->blob             = page;
        e->origin           = str_copy(&at, m->origin);
        e->topic            = str_copy(&at, m->topic);
        e->headers          = str_copy(&at, m->headers);
        e->body             = str_copy(&at, m->body);
    }
    c->front->standing(c, q->ref, ERR_OK, page, buf_str(&q->from));
    blob_drop(page);
}

/* ---- looking ---- */

static void ask(struct look *k);

/* Each answer may be of the largest size, and a server drops a client for which 64 MiB wait. */
static void
ask_waiting(struct jetstream *js)
{
    while (!list_is_empty(&js->looks_waiting) &&
           js->looks_asked * js->payload_bytes_max < JS_ASKED_BYTES)
        ask(LIST_OF(js->looks_waiting.next, struct look, waiting));
}

static void
add_look(struct query *q, struct str topic, bool is_retained)
{
    struct log *l     = log_of(q, topic);
    q->look[q->count] = (struct look){.topic       = topic,
                                      .log         = l,
                                      .is_retained = is_retained,
                                      .is_direct   = l->state != LOG_UP,
                                      .query       = q};
    list_init(&q->look[q->count].waiting);
    list_push_back(&q->js->looks_waiting, &q->look[q->count++].waiting);
    q->open++;
    ask_waiting(q->js);
}

/* False: there are no more names. */
static bool
look_further(struct query *q)
{
    struct str rest = str_cut(buf_str(&q->names), q->looked, q->names.n);
    while (q->count < q->window && rest.n > 0) {
        struct str name = str_cut(rest, 0, str_index(rest, '\0'));
        rest            = str_cut(rest, name.n + 1, rest.n);
        q->looked += name.n + 1;
        add_look(q, name, true);
    }
    return q->count > 0;
}

/* False: the page is full, and `from` is where the next one begins. */
static bool
take_looks(struct query *q)
{
    size_t largest = 1;
    for (uint32_t i = 0; i < q->count; i++) {
        struct message *m = q->look[i].found;
        if (q->found.bytes >= q->bytes_max) {
            buf_reset(&q->from);
            js_put(&q->from, q->look[i].topic);
            return false;
        }
        if (!m || m->body.n == 0 || !str_eq(m->topic, q->look[i].topic))
            continue; /* an empty one says that there is none */
        ring_push(&q->found, m);
        q->look[i].found = NULL;
        largest          = m->body.n > largest ? m->body.n : largest;
    }
    for (; q->count > 0; q->count--)
        blob_drop(q->look[q->count - 1].found);
    q->window = largest * LOOKS_MAX <= LOOK_BYTES ? LOOKS_MAX : 1;
    return true;
}

static void
go_on(struct query *q)
{
    struct conn *c = conn_of(q);
    if (c && q->is_standing && take_looks(q) && look_further(q))
        return;
    if (c && q->is_standing)
        answer_standing(q, c);
    else if (c)
        answer_latest(q, c);
    if (c)
        conn_count_unsent(c);
    free_query(q);
}

/* OK, NOTFOUND, or TIMEOUT: no answer that says either. */
static enum err
read_answer(struct look *k, const struct nats_message *reply)
{
    struct message_place place = k->log->place;
    struct api_answer    a;
    place.is_copy = k->is_kept;
    if (k->is_direct && reply) {
        k->found = message_of(&place, reply, 0);
        if (!k->found && str_eq(reply->header[NATS_HEADER_STATUS], STR("404")))
            return ERR_NOTFOUND;
    } else if (!k->is_direct) {
        api_read(reply, &a);
        if (a.code == API_NO_MESSAGE ||
            (k->is_kept && !log_has_kept(k->log, a.code == API_NO_STREAM)))
            return ERR_NOTFOUND;
        if (a.code == API_OK)
            k->found = message_of_json(&place, json_member(&a.all, STR("message")));
    }
    return k->found ? ERR_OK : ERR_TIMEOUT;
}

static void
take_answer(struct query *q, struct look *k, const struct nats_message *reply)
{
    enum err e         = k->rests ? ERR_MORE : read_answer(k, reply);
    bool     tried_all = e == ERR_TIMEOUT && k->is_direct;
    if (e == ERR_OK || (e == ERR_NOTFOUND && (k->is_kept || !log_has_kept(k->log, false)))) {
        if (--q->open == 0)
            go_on(q);
        return;
    }
    if (tried_all && (!q->js->is_ready || js_is_past(q->js, q->began, JS_PATIENCE_MS))) {
        fail(q, k->log->state != LOG_UP ? k->log->why : "the servers do not answer: try again");
        return;
    }
    k->is_kept   = k->is_kept || e == ERR_NOTFOUND;
    k->is_direct = e == ERR_TIMEOUT || k->log->state != LOG_UP;
    k->rests     = tried_all;
    ask(k);
}

static void
on_answer(void *ctx, uint32_t index, const struct nats_message *reply)
{
    struct query     *q     = ctx;
    struct jetstream *js    = q->js;
    q->look[index].is_asked = false;
    js->looks_asked--;
    take_answer(q, &q->look[index], reply);
    ask_waiting(js);
}

static void
ask(struct look *k)
{
    struct query *q = k->query;
    struct buf   *t = &q->js->text;
    list_remove(&k->waiting);
    k->is_asked = true;
    q->js->looks_asked++;
    buf_reset(t);
    js_put(t, STR("{\"last_by_subj\":\""));
    js_put(t, k->log->place.prefix);
    js_put(t, k->is_retained ? STR(KIND_RETAINED) : STR(KIND_PLAIN));
    subject_put(t, k->topic);
    js_put(t, STR("\"}"));
    js_ask(q->js, &(struct js_request){.call    = k->rests       ? NULL
                                                  : k->is_direct ? "DIRECT.GET"
                                                                 : "STREAM.MSG.GET",
                                       .stream  = k->log->name,
                                       .is_kept = k->is_kept,
                                       .body    = buf_str(t),
                                       .wait_ms = k->rests ? JS_TICK_MS : JS_ANSWER_MS,
                                       .owner   = &q->requests,
                                       .replied = on_answer,
                                       .ctx     = q,
                                       .tag     = (uint32_t)(k - q->look)});
}

/* ---- the calls ---- */

static enum err
new_query(struct conn *c, uint64_t ref, struct query **out)
{
    struct jetstream *js = c->server->jetstream;
    for (uint32_t i = 0; i < js->streams; i++)
        if (js->log[i].state == LOG_UNKNOWN)
            return js_unavailable(js, js->log[i].why);
    if (js->query_count >= QUERIES_MAX || c->server->conns.unsent > UNSENT_BYTES_MAX)
        return ERR_BUSY;
    struct query *q = *out = mem_new(sizeof *q);
    q->js                  = js;
    q->conn                = pool_handle(c);
    q->ref                 = ref;
    q->began               = js_now(js);
    q->window              = 1;
    vector_init(&q->heads);
    buf_init(&q->filter, 0);
    buf_init(&q->from, 0);
    buf_init(&q->names, 0);
    list_init(&q->requests);
    list_push_back(&js->queries, &q->in_all);
    js->query_count++;
    return ERR_OK;
}

enum err
js_latest(struct conn *c, struct str topic, uint64_t ref)
{
    struct query *q = NULL;
    enum err      e = new_query(c, ref, &q);
    if (!q)
        return e;
    CHECK(vector_copy(&q->heads, &q->js->heads) == ERR_OK);
    js_put(&q->names, topic);
    add_look(q, buf_str(&q->names), false);
    add_look(q, buf_str(&q->names), true);
    return ERR_OK;
}

static bool
is_wanted(const struct query *q, const struct conn *c, struct str name)
{
    return filter_match(buf_str(&q->filter), name) && conn_may_read(c, name);
}

static void
add_name(struct query *q, struct str name)
{
    js_put(&q->names, name);
    js_put(&q->names, STR("\0"));
}

static void
on_catalog(void *ctx, const struct catalog *catalog)
{
    struct query *q = ctx;
    struct conn  *c = conn_of(q);
    if (catalog->err != ERR_OK) {
        fail(q, catalog->why);
        return;
    }
    /* Only wanted names count, and the next page begins at one: the client gets to see it. */
    uint32_t at = catalog_find(catalog, buf_str(&q->from));
    for (uint32_t count = 0; c && at < catalog->count; at++) {
        if (!is_wanted(q, c, catalog->row[at].name))
            continue;
        if (count++ == NAMES_MAX)
            break;
        add_name(q, catalog->row[at].name);
    }
    buf_reset(&q->from);
    if (at < catalog->count)
        js_put(&q->from, catalog->row[at].name);
    go_on(q);
}

static void
on_named(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    (void)tag, (void)reply;
    go_on(ctx);
}

enum err
js_standing(struct conn *c, struct str filter, struct str from, size_t bytes, uint64_t ref)
{
    struct query *q = NULL;
    enum err      e = new_query(c, ref, &q);
    if (!q)
        return e;
    q->is_standing = true;
    q->bytes_max   = bytes;
    js_put(&q->filter, filter);
    if (filter_is_literal(filter)) {
        if (str_compare(filter, from) >= 0 && is_wanted(q, c, filter))
            add_name(q, filter);
        js_ask(q->js, &(struct js_request){.owner = &q->requests, .replied = on_named, .ctx = q});
        return ERR_OK;
    }
    js_put(&q->from, from);
    e = catalog_get(q->js, &(struct catalog_ask){.filter      = filter,
                                                 .is_retained = true,
                                                 .goes_on     = from.n > 0,
                                                 .owner       = q->conn,
                                                 .found       = on_catalog,
                                                 .ctx         = q});
    if (e != ERR_OK)
        free_query(q);
    return e;
}

void
js_queries_fini(struct jetstream *js)
{
    LIST_EACH(at, &js->queries)
    {
        free_query(LIST_OF(at, struct query, in_all));
    }
}
