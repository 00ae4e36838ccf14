/* queries.c - finds the newest message of a topic, and the retained messages that match a filter.
 *
 * Both come down to a lookup: a request for the last message of one subject.  The log has that
 * message, unless retention has removed it; the lookup then tries the log's kept stream.  A lookup
 * asks the stream's leader, so that a client finds what it has just published.  If there is no
 * leader, or the leader does not reply, the lookup asks any replica with a direct get.
 *
 * A query is one request of a client.  For the newest message of a topic, it makes two lookups, for
 * the plain and the retained subject, and returns the later message.  For retained messages, it
 * gets the matching topics from a catalog (catalog.h), and looks them up in batches until the page
 * is full. */
#include "jetstream/catalog.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/types/types_expiry.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "jetstream/removal.h"
#include "jetstream/subject.h"

enum {
    QUERIES_MAX  = 1024,
    LOOKUPS_MAX  = 32,      /* the most lookups in one batch of a query */
    LOOKUP_BYTES = 1 << 20, /* the expected size of a batch's replies, at most */
    NAMES_MAX    = 2000,    /* the most topics that are looked up for one page */
};

/* The search for the last message of one subject. */
struct lookup {
    struct str  topic;
    struct log *log;
    /* The flags describe the next request.  is_retained: it asks for the topic's retained subject.
     * is_kept: it goes to the kept stream.  is_direct: it goes to any replica instead of the
     * leader.  is_backing_off: it is only a timer, which delays the retry. */
    bool            is_retained, is_kept, is_direct, is_backing_off;
    bool            is_pending; /* counted in jetstream.lookups_pending */
    struct message *found;
    struct query   *query;
    struct list     waiting; /* node in jetstream.lookups_waiting */
};

struct query {
    struct jetstream   *js;
    struct list         in_all, requests;
    uint64_t            conn, ref;
    struct mono         began;
    bool                wants_retained;
    enum standing_scope scope; /* only for the turns: this engine defers nothing */
    struct vector       heads; /* the heads of the logs when the query began */
    /* For retained messages: the filter, and the first topic of the page.  Later, `from` becomes
     * the first topic of the next page, or empty if there is none. */
    struct buf          filter, from;
    struct buf          names;      /* the topics to look up, each with a terminating zero */
    size_t              names_done; /* the bytes of `names` whose lookups have been started */
    size_t              bytes_max;
    struct message_ring found;
    /* The lookups in the current batch, how many of them are unfinished, and the size of the next
     * batch. */
    uint32_t      count, pending, window;
    struct lookup lookup[LOOKUPS_MAX];
};

static void
free_query(struct query *q)
{
    js_drop_requests(q->js, &q->requests);
    for (uint32_t i = 0; i < q->count; i++) {
        q->js->lookups_pending -= q->lookup[i].is_pending;
        list_remove(&q->lookup[i].waiting);
        blob_drop(q->lookup[i].found);
    }
    if (q->wants_retained)
        read_turns_on_end(q->js->server, q->scope, q->found.bytes);
    list_remove(&q->in_all);
    q->js->query_count--;
    vector_fini(&q->heads);
    buf_fini(&q->filter);
    buf_fini(&q->from);
    buf_fini(&q->names);
    ring_clear(&q->found);
    mem_free(q);
}

static struct log *
log_of(const struct query *q, struct str topic)
{
    return &q->js->log[subject_stream(topic, q->js->streams)];
}

/* ---- answers ---- */

static void
fail_query(struct query *q, const char *why)
{
    struct conn *c = js_find_conn(q->js, q->conn);
    enum err     e = js_unavailable(q->js, why);
    if (c && q->wants_retained)
        c->front->standing(c, q->ref, e, NULL, STR(""));
    else if (c)
        c->front->latest(c, q->ref, e, NULL);
    free_query(q);
}

static void
answer_latest(struct query *q, struct conn *c)
{
    struct message *plain = q->lookup[0].found, *retained = q->lookup[1].found;
    struct message *m = !plain || (retained && retained->seq > plain->seq) ? retained : plain;
    struct entry    e = m ? message_entry(m, q->lookup[0].log->id) : (struct entry){0};
    bool is_there     = m && m->topic.n > 0 && !entry_is_expired(&e, server_wall(c->server)) &&
                    js_is_current(q->lookup[0].log, m, false) && conn_may_read(c, m->topic);
    /* A replica may lag and return an older message.  The reported cursor then points at that
     * message, so that a client that continues from the cursor still receives the newer ones. */
    if (q->lookup[0].is_direct || q->lookup[1].is_direct)
        CHECK(vector_set(&q->heads, (struct mark){q->lookup[0].log->id, m ? m->seq : 0}) == ERR_OK);
    q->js->reply_heads = &q->heads;
    c->front->latest(c, q->ref, is_there ? ERR_OK : ERR_NOTFOUND, is_there ? &e : NULL);
    q->js->reply_heads = NULL;
}

static void
answer_retained(struct query *q, struct conn *c)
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

/* ---- lookups ---- */

static void send_lookup(struct lookup *k);

/* Sends as many waiting lookups as the budget for replies allows.  Each reply may be as large as
 * max_payload, and a server disconnects a client for which 64 MiB of output are waiting. */
static void
send_waiting_lookups(struct jetstream *js)
{
    while (!list_is_empty(&js->lookups_waiting) &&
           js->lookups_pending * js->payload_bytes_max < JS_PENDING_REPLY_BYTES)
        send_lookup(LIST_OF(js->lookups_waiting.next, struct lookup, waiting));
}

static void
add_lookup(struct query *q, struct str topic, bool is_retained)
{
    struct log *l       = log_of(q, topic);
    q->lookup[q->count] = (struct lookup){.topic       = topic,
                                          .log         = l,
                                          .is_retained = is_retained,
                                          .is_direct   = l->state != LOG_UP,
                                          .query       = q};
    list_init(&q->lookup[q->count].waiting);
    list_push_back(&q->js->lookups_waiting, &q->lookup[q->count++].waiting);
    q->pending++;
    send_waiting_lookups(q->js);
}

/* Starts the next batch of lookups.  Returns false if no topics are left. */
static bool
start_next_lookups(struct query *q)
{
    struct str rest = str_cut(buf_str(&q->names), q->names_done, q->names.n);
    while (q->count < q->window && rest.n > 0) {
        struct str name = str_take_until(&rest, '\0');
        q->names_done += name.n + 1;
        add_lookup(q, name, true);
    }
    return q->count > 0;
}

/* Adds the results of a finished batch to the page.  Returns false if the page is full; `from` is
 * then the first topic of the next page. */
static bool
collect_lookups(struct query *q)
{
    size_t largest = 1;
    for (uint32_t i = 0; i < q->count; i++) {
        struct message *m = q->lookup[i].found;
        if (q->found.bytes >= q->bytes_max) {
            buf_reset(&q->from);
            buf_append(&q->from, q->lookup[i].topic);
            return false;
        }
        if (!m || m->body.n == 0 || !str_eq(m->topic, q->lookup[i].topic) ||
            !js_is_current(q->lookup[i].log, m, true))
            continue; /* an empty body means that the retained message was deleted */
        ring_push(&q->found, m);
        q->lookup[i].found = NULL;
        largest            = m->body.n > largest ? m->body.n : largest;
    }
    for (; q->count > 0; q->count--)
        blob_drop(q->lookup[q->count - 1].found);
    q->window = largest * LOOKUPS_MAX <= LOOKUP_BYTES ? LOOKUPS_MAX : 1;
    return true;
}

/* Starts the next batch if the query needs one.  Otherwise answers the client and frees the
 * query. */
static void
continue_query(struct query *q)
{
    struct conn *c = js_find_conn(q->js, q->conn);
    if (c && q->wants_retained && collect_lookups(q) && start_next_lookups(q))
        return;
    if (c && q->wants_retained)
        answer_retained(q, c);
    else if (c)
        answer_latest(q, c);
    if (c)
        conn_count_unsent(c);
    free_query(q);
}

/* Decodes a reply into k->found.  Returns OK, NOTFOUND if the stream has no such message, or
 * TIMEOUT if the reply is missing or says neither. */
static enum err
read_answer(struct lookup *k, const struct nats_message *reply)
{
    struct stream_partition partition = k->log->partition;
    struct api_answer       a;
    partition.is_kept_stream = k->is_kept;
    if (k->is_direct && reply) {
        k->found = message_from_nats(&partition, reply, 0);
        if (!k->found && str_eq(reply->header[NATS_HEADER_STATUS], STR("404")))
            return ERR_NOTFOUND;
    } else if (!k->is_direct) {
        api_parse_reply(reply, &a);
        if (a.code == API_NO_MESSAGE ||
            (k->is_kept && !log_has_kept(k->log, a.code == API_NO_STREAM)))
            return ERR_NOTFOUND;
        if (a.code == API_OK)
            k->found = message_from_json(&partition, json_member(&a.all, STR("message")));
    }
    return k->found ? ERR_OK : ERR_TIMEOUT;
}

/* Finishes the lookup, or sends its next attempt.  After NOTFOUND in the log, that goes to the kept
 * stream.  After a failure at the leader it goes to any replica, and after a failure there the
 * lookup pauses for a tick and starts again. */
static void
handle_lookup_reply(struct query *q, struct lookup *k, const struct nats_message *reply)
{
    enum err e         = k->is_backing_off ? ERR_MORE : read_answer(k, reply);
    bool     tried_all = e == ERR_TIMEOUT && k->is_direct;
    if (e == ERR_OK || (e == ERR_NOTFOUND && (k->is_kept || !log_has_kept(k->log, false)))) {
        if (--q->pending == 0)
            continue_query(q);
        return;
    }
    if (tried_all && (!q->js->is_ready || js_has_elapsed(q->js, q->began, JS_GIVE_UP_MS))) {
        fail_query(q,
                   k->log->state != LOG_UP ? k->log->why : "the servers do not answer: try again");
        return;
    }
    k->is_kept        = k->is_kept || e == ERR_NOTFOUND;
    k->is_direct      = e == ERR_TIMEOUT || k->log->state != LOG_UP;
    k->is_backing_off = tried_all;
    send_lookup(k);
}

static void
on_answer(void *ctx, uint32_t index, const struct nats_message *reply)
{
    struct query     *q         = ctx;
    struct jetstream *js        = q->js;
    q->lookup[index].is_pending = false;
    js->lookups_pending--;
    handle_lookup_reply(q, &q->lookup[index], reply);
    send_waiting_lookups(js);
}

static void
send_lookup(struct lookup *k)
{
    struct query *q = k->query;
    struct buf   *t = &q->js->text;
    list_remove(&k->waiting);
    k->is_pending = true;
    q->js->lookups_pending++;
    buf_reset(t);
    buf_append(t, STR("{\"last_by_subj\":\""));
    buf_append(t, k->log->partition.prefix);
    buf_append(t, k->is_retained ? STR(KIND_RETAINED) : STR(KIND_PLAIN));
    subject_put(t, k->topic);
    buf_append(t, STR("\"}"));
    js_send_request(q->js, &(struct js_request){
                               .call     = k->is_backing_off ? NULL
                                           : k->is_direct    ? "DIRECT.GET"
                                                             : "STREAM.MSG.GET",
                               .stream   = k->log->name,
                               .is_kept  = k->is_kept,
                               .body     = buf_str(t),
                               .wait_ms  = k->is_backing_off ? JS_TICK_MS : JS_REQUEST_TIMEOUT_MS,
                               .owner    = &q->requests,
                               .on_reply = on_answer,
                               .ctx      = q,
                               .tag      = (uint32_t)(k - q->lookup)});
}

/* ---- starting a query ---- */

static enum err
new_query(struct conn *c, uint64_t ref, struct query **out)
{
    struct jetstream *js = c->server->jetstream;
    for (uint32_t i = 0; i < js->streams; i++)
        if (js->log[i].state == LOG_UNKNOWN)
            return js_unavailable(js, js->log[i].why);
    if (js->query_count >= QUERIES_MAX || server_is_output_full(c->server))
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
js_query_latest(struct conn *c, struct str topic, bool is_early, uint64_t ref)
{
    (void)is_early; /* this engine defers nothing */
    struct query *q = NULL;
    enum err      e = new_query(c, ref, &q);
    if (!q)
        return e;
    CHECK(vector_copy(&q->heads, &q->js->heads) == ERR_OK);
    buf_append(&q->names, topic);
    add_lookup(q, buf_str(&q->names), false);
    add_lookup(q, buf_str(&q->names), true);
    return ERR_OK;
}

static bool
is_wanted(const struct query *q, const struct conn *c, struct str name)
{
    return filter_match(buf_str(&q->filter), name) && (c->is_clearing || conn_may_read(c, name));
}

static void
add_name(struct query *q, struct str name)
{
    buf_append(&q->names, name);
    buf_append(&q->names, STR("\0"));
}

static void
choose_names(struct query *q, const struct catalog *catalog)
{
    struct conn *c = js_find_conn(q->js, q->conn);
    /* Topics that the client may not read are skipped before they are counted.  The client sees the
     * topic at which the next page begins, so that must be a permitted one too. */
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
        buf_append(&q->from, catalog->row[at].name);
}

static void
on_catalog(void *ctx, const struct catalog *catalog)
{
    if (catalog->err != ERR_OK) {
        fail_query(ctx, catalog->why);
        return;
    }
    choose_names(ctx, catalog);
    continue_query(ctx);
}

static void
on_names_known(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    (void)tag, (void)reply;
    continue_query(ctx);
}

enum err
js_query_retained(struct conn *c, struct str filter, struct str from, size_t bytes,
                  enum standing_scope scope, uint64_t ref)
{
    struct query *q = NULL;
    enum err      e = new_query(c, ref, &q);
    if (!q)
        return e;
    read_turns_on_start(c->server, scope);
    q->wants_retained = true;
    q->scope          = scope;
    q->bytes_max      = bytes;
    buf_append(&q->filter, filter);
    const struct catalog *cached = from.n > 0 ? catalog_of_retained(q->js, filter, q->conn) : NULL;
    if (cached) {
        buf_append(&q->from, from);
        choose_names(q, cached);
    } else if (filter_is_literal(filter) && str_compare(filter, from) >= 0 &&
               is_wanted(q, c, filter)) {
        add_name(q, filter);
    }
    if (cached || filter_is_literal(filter)) {
        js_send_request(q->js, &(struct js_request){
                                   .owner = &q->requests, .on_reply = on_names_known, .ctx = q});
        return ERR_OK;
    }
    buf_append(&q->from, from);
    e = catalog_get(q->js, &(struct catalog_request){.filter       = filter,
                                                     .is_retained  = true,
                                                     .is_continued = from.n > 0,
                                                     .owner        = q->conn,
                                                     .found        = on_catalog,
                                                     .ctx          = q});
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
