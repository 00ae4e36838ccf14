/* catalog.c - builds and caches the catalogs of catalog.h, and answers GET /topics from them.
 *
 * The request STREAM.INFO with a "subjects_filter" returns a stream's matching subjects with their
 * message counts, in pages.  All logs are asked in parallel.  If retention has removed messages
 * from a log, its kept stream is asked afterwards, because some topics may remain only there.  When
 * the last reply has arrived, the names are sorted and duplicates are merged. */
#include "jetstream/catalog.h"

#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "front/background_work.h"
#include "jetstream/subject.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    CATALOGS_MAX = 32,    /* cached, or being built */
    KEEP_MS      = 10000, /* how long an unused catalog stays cached */
    /* request timeout: a server may have to read a stream's whole index */
    LIST_MS              = 5000,
    PART_ROWS            = 1000,      /* the most topics in one page */
    INLINE_SORT_ROWS_MAX = 2000,      /* larger catalogs are sorted on another thread */
    NAMES_BYTES_MAX      = 128 << 20, /* for the names in all catalogs together */
};

/* How far the listing of one log has come. */
struct stream_progress {
    uint64_t offset;  /* the number of subjects received so far */
    bool     is_kept; /* the log is done, and its kept stream is being listed */
};

/* A catalog that is being built, or is finished and cached. */
struct cached_catalog {
    struct catalog         catalog;
    struct background_work work;
    struct jetstream      *js;
    struct list            in_all, requests;
    /* `names` holds a struct name_head and then the name, for each subject received. */
    struct buf filter, names;
    bool       is_retained, is_lent; /* is_lent: the callback is running */
    uint64_t   owner;
    struct map heirs; /* connections whose own, older catalogs of this filter have been freed */
    void (*found)(void *ctx, const struct catalog *c); /* NULL while no caller waits */
    void                  *ctx;
    struct mono            used;
    uint32_t               streams_pending; /* logs whose listing is not complete */
    struct stream_progress progress[];
};

struct name_head {
    uint64_t count;
    size_t   bytes;
};

#define CACHED_OF(node) LIST_OF(node, struct cached_catalog, in_all)

static bool
has_filter(const struct cached_catalog *k, struct str filter)
{
    return k->is_retained && str_eq(buf_str(&k->filter), filter);
}

static void
add_heir(struct cached_catalog *k, uint64_t conn)
{
    const uint64_t hash = hash64((struct str){(const uint8_t *)&conn, sizeof conn});
    if (!js_find_conn(k->js, conn) || map_get(&k->heirs, hash))
        return;
    uint64_t *handle = mem_new(sizeof *handle);
    *handle          = conn;
    map_add(&k->heirs, hash, handle);
}

/* The cache is in the order of creation, and a newer catalog serves the same clients as well. */
static void
pass_clients_on(struct cached_catalog *k)
{
    struct list *at = k->js->catalogs.prev;
    while (at != &k->in_all && !(k->is_retained && has_filter(CACHED_OF(at), buf_str(&k->filter))))
        at = at->prev;
    if (at != &k->in_all)
        add_heir(CACHED_OF(at), k->owner);
    size_t slot = 0;
    for (uint64_t *conn; (conn = map_next(&k->heirs, &slot)); mem_free(conn))
        if (at != &k->in_all)
            add_heir(CACHED_OF(at), *conn);
    map_fini(&k->heirs);
}

static void
free_catalog(struct cached_catalog *k)
{
    pass_clients_on(k);
    js_drop_requests(k->js, &k->requests);
    list_remove(&k->in_all);
    k->js->catalog_count--;
    buf_fini(&k->filter);
    buf_fini(&k->names);
    mem_free(k->catalog.row);
    mem_free(k);
}

/* Passes the catalog to the waiting caller, and frees it if it has failed.  The callback may
 * request the same catalog again, so `found` is cleared before the call. */
static void
call_back(struct cached_catalog *k)
{
    void (*found)(void *ctx, const struct catalog *c) = k->found;
    k->used                                           = js_now(k->js);
    k->found                                          = NULL;
    k->is_lent                                        = true;
    found(k->ctx, &k->catalog);
    k->is_lent = false;
    if (k->catalog.err != ERR_OK)
        free_catalog(k);
}

/* ---- sorting ---- */

static int
compare_rows(const void *a, const void *b)
{
    return str_compare(((const struct topic_row *)a)->name, ((const struct topic_row *)b)->name);
}

/* Builds the sorted rows from `names`, and merges duplicates: a topic can have two subjects (plain
 * and retained), each in the log and in the kept stream.  The web page watches `newest_lsn` to see
 * that a topic has changed.  The servers report no position for a subject, so the message count
 * stands in for it.  This function may run on another thread. */
static void
sort_rows(struct background_work *w)
{
    struct cached_catalog *k    = LIST_OF(w, struct cached_catalog, work);
    struct catalog        *c    = &k->catalog;
    struct str             rest = buf_str(&k->names);
    uint32_t               n    = 0;
    c->row                      = mem_new((c->count + 1) * sizeof *c->row);
    for (uint32_t i = 0; i < c->count; i++) {
        struct name_head head;
        memcpy(&head, rest.p, sizeof head);
        c->row[i] =
            (struct topic_row){str_cut(rest, sizeof head, sizeof head + head.bytes), head.count, 0};
        rest = str_cut(rest, sizeof head + head.bytes, rest.n);
    }
    qsort(c->row, c->count, sizeof *c->row, compare_rows);
    for (uint32_t i = 0; i < c->count; i++)
        if (n > 0 && str_eq(c->row[n - 1].name, c->row[i].name))
            c->row[n - 1].count += c->row[i].count;
        else
            c->row[n++] = c->row[i];
    c->count = n;
    for (uint32_t i = 0; i < n; i++)
        c->row[i].newest_lsn = c->row[i].count = c->row[i].count > 0 ? c->row[i].count : 1;
}

static void
on_sorted(struct background_work *w)
{
    struct cached_catalog *k = LIST_OF(w, struct cached_catalog, work);
    if (k->js->server->life != LIFE_CLOSED)
        call_back(k);
}

uint32_t
catalog_find(const struct catalog *c, struct str name)
{
    uint32_t low = 0, high = c->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (str_compare(c->row[middle].name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* ---- asking the streams ---- */

static void
fail_catalog(struct cached_catalog *k, const char *why)
{
    js_drop_requests(k->js, &k->requests);
    k->catalog = (struct catalog){.err = ERR_UNAVAILABLE};
    snprintf(k->catalog.why, sizeof k->catalog.why, "%s", why);
    call_back(k);
}

/* Parses one JSON member "SUBJECT":COUNT and removes it from the front of *rest.  Returns false if
 * *rest does not begin with such a member. */
static bool
next_subject(struct str *rest, struct str *subject, uint64_t *count)
{
    size_t end = 1, digits;
    if (!str_starts(*rest, STR("\"")))
        return false;
    while (end < rest->n && rest->p[end] != '"')
        end += rest->p[end] == '\\' ? 2 : 1;
    for (digits = end + 2; digits < rest->n && rest->p[digits] >= '0' && rest->p[digits] <= '9';)
        digits++;
    if (digits >= rest->n || !str_to_u64(str_cut(*rest, end + 2, digits), count))
        return false;
    *subject = str_cut(*rest, 1, end);
    *rest    = str_cut(*rest, digits + (rest->p[digits] == ','), rest->n);
    return true;
}

/* Adds the topics in a reply to k->names, and returns the number of subjects in the reply.  The
 * object "subjects" has far more members than json_parse() accepts, so it is parsed here.
 * `without` receives the reply with that object emptied, for json_parse(). */
static uint64_t
collect_subjects(struct cached_catalog *k, const struct log *l, struct str answer,
                 struct buf *without)
{
    const struct str begin = STR("\"subjects\":{");
    const uint8_t   *at    = answer.n > 0 ? memmem(answer.p, answer.n, begin.p, begin.n) : NULL;
    size_t           from  = at ? (size_t)(at - answer.p) + begin.n : answer.n;
    struct str       rest  = str_cut(answer, from, answer.n), subject, topic;
    uint8_t          room[TOPIC_BYTES_MAX];
    uint64_t         taken = 0, count;
    for (; next_subject(&rest, &subject, &count); taken++) {
        if (!message_topic(&l->partition, subject, room, &topic))
            continue;
        struct name_head head = {k->progress[l->partition.index].is_kept ? 0 : count, topic.n};
        buf_append(&k->names, (struct str){(const uint8_t *)&head, sizeof head});
        buf_append(&k->names, topic);
        k->catalog.count++;
    }
    buf_append(without, str_cut(answer, 0, from));
    buf_append(without, rest);
    return taken;
}

static bool
is_too_large(const struct cached_catalog *k)
{
    size_t bytes = 0;
    LIST_EACH(at, &k->js->catalogs)
    {
        bytes += CACHED_OF(at)->found ? CACHED_OF(at)->names.n : 0;
    }
    return k->catalog.count > 2 * CATALOG_ROWS_MAX || bytes > NAMES_BYTES_MAX;
}

static void request_subjects(struct cached_catalog *k, uint32_t index);

static void
on_retry_timer(void *ctx, uint32_t index, const struct nats_message *reply)
{
    (void)reply;
    request_subjects(ctx, index);
}

/* Asks the log again after a tick.  Fails the catalog instead if the engine is not ready, or if the
 * catalog has taken too long. */
static void
schedule_retry(struct cached_catalog *k, const struct log *l)
{
    if (!k->js->is_ready || js_has_elapsed(k->js, k->used, JS_GIVE_UP_MS))
        fail_catalog(k, l->state != LOG_UP ? l->why
                                           : "the servers do not list their topics: try again");
    else
        js_send_request(k->js, &(struct js_request){.wait_ms  = JS_TICK_MS,
                                                    .owner    = &k->requests,
                                                    .on_reply = on_retry_timer,
                                                    .ctx      = k,
                                                    .tag      = l->partition.index});
}

static void
on_answer(void *ctx, uint32_t index, const struct nats_message *reply)
{
    struct cached_catalog  *k    = ctx;
    struct jetstream       *js   = k->js;
    struct log             *l    = &js->log[index];
    struct stream_progress *p    = &k->progress[index];
    struct nats_message     rest = reply ? *reply : (struct nats_message){0};
    struct api_answer       a;
    struct json_members     state;
    buf_reset(&js->text);
    uint64_t taken = collect_subjects(k, l, rest.data, &js->text);
    rest.data      = buf_str(&js->text);
    api_parse_reply(reply ? &rest : NULL, &a);
    if (is_too_large(k)) {
        fail_catalog(
            k, "too many topics match, more than 250,000 at once: ask with a longer prefix or "
               "filter");
        return;
    }
    if (p->is_kept && !log_has_kept(l, a.code == API_NO_STREAM)) {
        state.count = a.all.count = 0;
    } else if (a.code != API_OK || !api_parse_object(json_member(&a.all, STR("state")), &state)) {
        schedule_retry(k, l);
        return;
    }
    p->offset += taken;
    bool has_more = taken > 0 && p->offset < api_number(&a.all, "total");
    if (!has_more && !p->is_kept && log_has_kept(l, false) && api_number(&state, "first_seq") > 1) {
        *p       = (struct stream_progress){.is_kept = true};
        has_more = true;
    }
    if (has_more) {
        request_subjects(k, index);
    } else if (--k->streams_pending == 0 && k->catalog.count > INLINE_SORT_ROWS_MAX) {
        server_start_background_work(js->server, &k->work);
    } else if (k->streams_pending == 0) {
        sort_rows(&k->work);
        call_back(k);
    }
}

static void
request_subjects(struct cached_catalog *k, uint32_t index)
{
    struct jetstream *js = k->js;
    struct buf       *t  = &js->text;
    buf_reset(t);
    buf_sayf(t, "{\"offset\":%llu,\"subjects_filter\":\"%s%s",
             (unsigned long long)k->progress[index].offset, js->log[index].prefix,
             k->is_retained ? KIND_RETAINED : "*.");
    subject_put(t, buf_str(&k->filter));
    buf_append(t, STR("\"}"));
    js_send_request(js, &(struct js_request){.call     = "STREAM.INFO",
                                             .stream   = js->log[index].name,
                                             .is_kept  = k->progress[index].is_kept,
                                             .body     = buf_str(t),
                                             .wait_ms  = js->log[index].state == LOG_UP
                                                             ? LIST_MS
                                                             : JS_REQUEST_TIMEOUT_MS / 2,
                                             .owner    = &k->requests,
                                             .on_reply = on_answer,
                                             .ctx      = k,
                                             .tag      = index});
}

/* ---- catalogs ---- */

static void
on_cache_hit(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    (void)tag, (void)reply;
    call_back(ctx);
}

enum err
catalog_get(struct jetstream *js, const struct catalog_request *a)
{
    struct cached_catalog *k = NULL, *oldest = NULL;
    LIST_EACH(at, &js->catalogs)
    {
        struct cached_catalog *one = CACHED_OF(at);
        if (one->found || (one->is_lent && (!a->is_continued || one->catalog.err != ERR_OK)))
            continue;
        if (one->owner == a->owner && one->is_retained == a->is_retained &&
            str_eq(buf_str(&one->filter), a->filter))
            k = one;
        if (!one->is_lent && (!oldest || one->used.ms < oldest->used.ms))
            oldest = one;
    }
    if (k && a->is_continued) {
        k->found = a->found;
        k->ctx   = a->ctx;
        js_send_request(
            js, &(struct js_request){.owner = &k->requests, .on_reply = on_cache_hit, .ctx = k});
        return ERR_OK;
    }
    if (k || (oldest && js->catalog_count == CATALOGS_MAX))
        free_catalog(k ? k : oldest);
    if (js->catalog_count == CATALOGS_MAX)
        return ERR_BUSY;
    k  = mem_new(sizeof *k + js->streams * sizeof *k->progress);
    *k = (struct cached_catalog){.work            = {sort_rows, on_sorted},
                                 .js              = js,
                                 .is_retained     = a->is_retained,
                                 .owner           = a->owner,
                                 .found           = a->found,
                                 .ctx             = a->ctx,
                                 .used            = js_now(js),
                                 .streams_pending = js->streams};
    buf_init(&k->filter, 0);
    buf_init(&k->names, 0);
    buf_append(&k->filter, a->filter);
    list_init(&k->requests);
    list_push_back(&js->catalogs, &k->in_all);
    js->catalog_count++;
    for (uint32_t i = 0; i < js->streams; i++)
        request_subjects(k, i);
    return ERR_OK;
}

const struct catalog *
catalog_of_retained(struct jetstream *js, struct str filter, uint64_t owner)
{
    const uint64_t         hash   = hash64((struct str){(const uint8_t *)&owner, sizeof owner});
    struct cached_catalog *newest = NULL;
    bool                   is_new_enough = false;
    LIST_EACH(at, &js->catalogs)
    {
        struct cached_catalog *k = CACHED_OF(at);
        if (!has_filter(k, filter))
            continue;
        if (k->owner == owner || map_get(&k->heirs, hash)) {
            is_new_enough = true;
            newest        = NULL; /* the client has begun anew since those before */
        }
        if (is_new_enough && !k->found && k->catalog.err == ERR_OK)
            newest = k;
    }
    if (newest)
        newest->used = js_now(js);
    return newest ? &newest->catalog : NULL;
}

/* Only catalogs for which no caller waits are freed, also when memory is short. */
void
catalogs_tick(struct jetstream *js)
{
    size_t bytes = 0;
    LIST_EACH(at, &js->catalogs)
    {
        struct cached_catalog *k = CACHED_OF(at);
        bytes += k->names.n;
        if (!k->found && (js_has_elapsed(js, k->used, KEEP_MS) || bytes > NAMES_BYTES_MAX))
            free_catalog(k);
    }
}

/* ---- GET /topics ---- */

/* A request for a page of topics that waits for its catalog. */
struct listing {
    struct jetstream *js;
    uint64_t          conn;
    struct topics_ask ask; /* its texts follow this struct, in the same allocation */
};

/* Returns the page of the catalog that `ask` selects.  The rows point into the catalog. */
static struct topic_list
slice_catalog(const struct catalog *c, const struct topics_ask *ask)
{
    struct topic_list list = {.err = c->err, .total = c->count};
    uint32_t          from = ask->at < c->count ? ask->at : c->count;
    if (ask->after.n > 0) {
        from = catalog_find(c, ask->after);
        if (list.err == ERR_OK && (from == c->count || !str_eq(c->row[from++].name, ask->after)))
            list.err = ERR_NOTFOUND;
    }
    if (list.err != ERR_OK)
        return list;
    uint32_t first = catalog_find(c, ask->prefix), end = from = from > first ? from : first;
    while (end < c->count && end - from < PART_ROWS && end - from < ask->limit &&
           str_starts(c->row[end].name, ask->prefix))
        end++;
    list.at     = c->row + from;
    list.count  = end - from;
    list.places = c->count;
    list.next   = end < c->count && str_starts(c->row[end].name, ask->prefix) ? end : c->count;
    return list;
}

static void
on_listed(void *ctx, const struct catalog *catalog)
{
    struct listing   *l  = ctx;
    struct jetstream *js = l->js;
    struct conn      *c  = pool_find(&js->server->conns.pool, l->conn);
    if (c && !conn_is_closing(c)) {
        js->listed = slice_catalog(catalog, &l->ask);
        if (catalog->err != ERR_OK)
            js_unavailable(js, catalog->why);
        c->front->topics(c, 0, &js->listed);
        conn_count_unsent(c);
    }
    mem_free(l);
}

void
js_topics_found(struct conn *c, uint64_t number, struct topic_list *list)
{
    (void)number;
    *list = c->server->jetstream->listed;
}

/* The servers can match only whole levels, so the prefix "home/li" becomes the filter "home/#".
 * slice_catalog() then applies the rest of the prefix. */
enum err
js_topics_part(struct conn *c, const struct topics_ask *ask, uint64_t *number)
{
    struct jetstream *js = c->server->jetstream;
    uint8_t           filter[TOPIC_BYTES_MAX + 1];
    size_t            n = ask->prefix.n;
    *number             = 0;
    if (ask->prefix.n > TOPIC_BYTES_MAX || ask->after.n > TOPIC_BYTES_MAX)
        return ERR_INVALID;
    if (ask->at == 0 && server_is_output_full(c->server))
        return ERR_LIMIT;
    if (ask->at == 0 && !js->was_ready)
        return js_unavailable(js, js->log[0].why);
    while (n > 0 && ask->prefix.p[n - 1] != '/')
        n--;
    if (n > 0 && topic_problem(str_cut(ask->prefix, 0, n)))
        n = 0;
    if (n > 0)
        memcpy(filter, ask->prefix.p, n);
    filter[n++] = '#';

    struct listing *l  = mem_new(sizeof *l + ask->prefix.n + ask->after.n);
    uint8_t        *at = (uint8_t *)(l + 1);
    *l                 = (struct listing){js, pool_handle(c), *ask};
    l->ask.prefix      = str_copy(&at, ask->prefix);
    l->ask.after       = str_copy(&at, ask->after);
    enum err e         = catalog_get(js, &(struct catalog_request){.filter       = {filter, n},
                                                                   .is_continued = ask->at > 0,
                                                                   .owner        = l->conn,
                                                                   .found        = on_listed,
                                                                   .ctx          = l});
    if (e != ERR_OK)
        mem_free(l);
    return e;
}

void
catalogs_fini(struct jetstream *js)
{
    LIST_EACH(at, &js->catalogs)
    {
        if (CACHED_OF(at)->found == on_listed)
            mem_free(CACHED_OF(at)->ctx);
        free_catalog(CACHED_OF(at));
    }
}
