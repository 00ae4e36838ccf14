#include "server/embedded/deleting.h"

#include "base/blob.h"
#include "core/broker_deletions.h"
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"
#include "core/types/types_points.h"
#include "core/types/vector.h"
#include "front/layer_deletions.h"
#include "io/entropy.h"
#include "server/dispatch/delays.h"
#include "server/dispatch/dispatch.h"
#include "server/embedded/embedded.h"

enum { ROWS_MAX = 128 }; /* that one commit empties */

const struct deletions *
embedded_deletions(const struct server *s)
{
    return server_broker(s) ? broker_deletions(server_broker(s)) : NULL;
}

bool
server_is_deleted(const struct server *s, const struct entry *e)
{
    return deletions_cover(server_deletions(s), e);
}

/* ---- writing rows ---- */

/* The store reads all rows in a span, so each row gets a span that holds hardly any other.  But
 * it also compares each span with each new row, so the many deletions of one request share a span.
 */
void
deleting_store_rows(struct server *s, const struct record *rows, uint32_t count)
{
    struct record_span span[ROWS_MAX] = {{STR(DELETION_RECORDS), STR(DELETION_RECORDS "~")}};
    const bool         is_one_span    = count > ROWS_MAX;
    for (uint32_t i = 0; !is_one_span && i < count; i++)
        span[i] = (struct record_span){str_cut(rows[i].key, 0, rows[i].key.n - 1), rows[i].key};
    const struct record_set set = {.span         = span,
                                   .spans        = is_one_span ? 1 : count,
                                   .row          = rows,
                                   .rows         = count,
                                   .uses_reserve = true};
    server_persist(s, &(struct commit){.kind = COMMIT_RECORDS, .records = record_set_copy(&set)});
}

/* An empty row with the highest stamp wins over any other.  Retention removes it later. */
static void
empty_obsolete_rows(struct server *s)
{
    struct deleting *x = &s->embedded->deleting;
    struct record    rows[ROWS_MAX];
    uint32_t         count = 0;
    if (x->obsolete.n == 0 || x->storing_bytes > 0 || !s->embedded->store_worker)
        return;
    const struct mark mark = {entropy_u64() >> 1 | 1, 1};
    for (; count < ROWS_MAX && x->storing_bytes < x->obsolete.n; count++) {
        struct str rest = str_cut(buf_str(&x->obsolete), x->storing_bytes, x->obsolete.n);
        rows[count]     = (struct record){.key     = str_cut(rest, 0, str_index(rest, '\n')),
                                          .mark    = mark,
                                          .lamport = STAMP_MAX,
                                          .wall    = s->wall,
                                          .origin  = server_origin(s)};
        x->storing_bytes += rows[count].key.n + 1;
    }
    deleting_store_rows(s, rows, count);
}

void
deleting_strip_rows(const struct server *s, struct record_set *set)
{
    struct record *rows = (struct record *)(uintptr_t)set->row;
    for (uint32_t i = 0; i < set->rows; i++)
        if (deletions_cover_record(server_deletions(s), &rows[i]))
            rows[i].body.n = 0;
}

/* ---- erasing ---- */

static bool
concerns_topic(const void *set, struct str topic)
{
    return deletions_concern(set, topic);
}

static bool
touches_topics(const struct deletion *d, struct str filter)
{
    return d->kind != DELETE_READINGS && d->filter.n > 0 && filter_overlaps(d->filter, filter);
}

/* A packed write is erased if it may have a deleted point.  Until then, queries need its other
 * points, so deletions_cover() does not hide it. */
static bool
covers_packed_write(const struct deletions *set, const struct entry *e)
{
    const struct str filter = points_write_filter(e->topic, e->headers);
    if (filter.n == 0 || filter_problem(filter))
        return false;
    for (const struct deletion *d = set->at; d < set->at + set->count; d++)
        if (deletion_has_id(d, e->mark) && (d->filter.n == 0 || touches_topics(d, filter)))
            return true;
    return false;
}

static bool
covers_entry(const void *set, const struct entry *e)
{
    return deletions_cover(set, e) || covers_packed_write(set, e);
}

/* Selects the deleted messages that the store may erase while the statistics still need others.  On
 * a full disk, that makes the room to count the others.  It is a blob, and borrows nothing. */
struct partial_erasure {
    const struct deletions *set;
    struct vector           finished;   /* see struct layer_deletions */
    bool                    awaits_ids; /* the statistics have yet to locate the deleted ids */
    struct mark             marks[];    /* of `finished`; the set follows them */
};

static bool
concerns_topic_partly(const void *ctx, struct str topic)
{
    return deletions_concern(((const struct partial_erasure *)ctx)->set, topic);
}

static bool
covers_entry_partly(const void *ctx, const struct entry *e)
{
    const struct partial_erasure *p = ctx;
    return covers_entry(p->set, e) &&
           (deletions_cover_readings(p->set, e) ? !p->awaits_ids
                                                : vector_has(&p->finished, e->mark));
}

/* The store begins a pass for each version, so the version changes with the finished messages. */
static void
erase_partly(struct server *s, const struct deletions *set, const struct vector *finished,
             bool awaits_ids)
{
    uint64_t version = set->version + 1 + !awaits_ids;
    for (uint32_t i = 0; i < finished->count; i++)
        version += finished->at[i].seq;
    version = version % INT64_MAX + 1;
    if (version == s->embedded->deleting.store_version)
        return;
    struct partial_erasure *p =
        blob_new(sizeof *p + finished->count * sizeof *p->marks + blob_bytes(set));
    for (uint32_t i = 0; i < finished->count; i++)
        p->marks[i] = finished->at[i];
    p->set        = deletions_copy(set, p->marks + finished->count);
    p->finished   = (struct vector){p->marks, finished->count, finished->count};
    p->awaits_ids = awaits_ids;

    s->embedded->deleting.store_version = version;
    server_erase_deleted(
        s, &(struct store_deletions){p, version, concerns_topic_partly, covers_entry_partly});
    blob_drop(p);
}

/* Raises `needed` to the stored messages that may be deleted without their readings. */
static void
find_needed_messages(const struct server *s, const struct deletions *set, struct vector *needed)
{
    for (const struct deletion *d = set->at; d < set->at + set->count; d++) {
        bool spares_readings =
            !deletion_removes_readings(d) || touches_topics(d, STR(INFLUX_TOPIC_PREFIX "#"));
        for (uint32_t i = 0; spares_readings && i < d->mark_count; i++)
            if (vector_seq(server_vector(s), d->marks[i].stream) > 0)
                CHECK(vector_raise(needed, d->marks[i]) == ERR_OK);
    }
    vector_lower(needed, server_vector(s));
}

/* The store wipes the file once for each version.  That has to happen after the obsolete rows are
 * emptied, so until then the store gets the deletions under another version. */
static void
continue_erasing(struct server *s)
{
    struct deleting        *x   = &s->embedded->deleting;
    const struct deletions *set = server_deletions(s);
    if (!set || s->life == LIFE_CLOSED)
        return;
    uint64_t version = x->obsolete.n > 0 ? set->version % INT64_MAX + 1 : set->version;
    empty_obsolete_rows(s);
    if (version == x->store_version)
        return;
    const struct layer_deletions *layer  = layers_deletions(s);
    struct vector                 needed = {0};
    find_needed_messages(s, set, &needed);
    bool awaits_ids      = layer && set->id_count > 0 && !layer->has_noted(s, set->version);
    x->awaits_statistics = layer && !vector_covers(layer->finished(s), &needed);
    if (x->awaits_statistics)
        layer->finish_soon(s);
    if (!x->awaits_statistics && !awaits_ids) {
        x->store_version = version;
        server_erase_deleted(s,
                             &(struct store_deletions){set, version, concerns_topic, covers_entry});
    } else if (needed.count > 0) {
        erase_partly(s, set, layer->finished(s), awaits_ids);
    }
    vector_fini(&needed);
}

static void
add_deletions(struct server *s, const struct record *rows, uint32_t count)
{
    struct deleting        *x   = &s->embedded->deleting;
    const struct deletions *old = server_deletions(s);
    struct deletions       *set = deletions_add(old, rows, count, &x->obsolete);
    if (set && (!old || set->version != old->version)) {
        broker_set_deletions(server_broker(s), set);
        delays_drop_deleted(s, set, &x->obsolete);
        dispatch_clear_caches(s);
        delivery_clear(&s->conns.out);
    }
    blob_drop(set);
    continue_erasing(s);
}

bool
server_drop_if_deleted(struct server *s, const struct record *r)
{
    if (!deletions_cover_record(server_deletions(s), r))
        return false;
    buf_sayf(&s->embedded->deleting.obsolete, "%.*s\n", STR_ARG(r->key));
    continue_erasing(s);
    return true;
}

static bool
has_deletion(const struct record_set *set)
{
    for (uint32_t i = 0; i < set->rows; i++)
        if (str_starts(set->row[i].key, STR(DELETION_RECORDS)) && set->row[i].body.n > 0)
            return true;
    return false;
}

void
deleting_on_rows(struct server *s, const struct commit *c, enum err err)
{
    struct deleting *x = &s->embedded->deleting;
    if (has_deletion(c->records)) {
        if (err == ERR_OK && s->life != LIFE_CLOSED) {
            add_deletions(s, c->records->row, c->records->rows);
            deleting_report(s);
        }
        if (c->id == 0)
            delete_request_on_stored(s, c->records->row->mark.stream, err);
    } else if (c->id == 0) {
        buf_consume(&x->obsolete, err == ERR_OK ? x->storing_bytes : 0);
        x->storing_bytes = 0;
        if (err == ERR_OK)
            continue_erasing(s);
    }
}

static void
retire_old_deletions(struct server *s)
{
    char          key[DELETION_KEY_BYTES];
    struct buf    body;
    struct record record;
    buf_init(&body, 0);
    if (server_deletions(s) && server_leads(s) && server_has_caught_up(s) &&
        deleting_may_retire(s) &&
        deletion_make_retirement(s, s->embedded->deleting.kept_count, key, &body, &record))
        deleting_store_rows(s, &record, 1);
    buf_fini(&body);
}

void
deleting_tick(struct server *s)
{
    if (s->embedded->disk_watch.gives_way)
        delete_request_close_waiting(&s->embedded->deleting);
    delete_request_free_abandoned(&s->embedded->deleting, false);
    retire_old_deletions(s);
    continue_erasing(s);
    deleting_report(s);
}

/* ---- the start ---- */

struct loaded_rows {
    struct arena texts;
    struct buf   rows; /* an array of struct record */
};

static void
on_record_loaded(void *ctx, const struct record *r)
{
    struct loaded_rows *loaded = ctx;
    uint8_t            *text   = arena_take(&loaded->texts, r->key.n + r->body.n);
    struct record       copy   = {.mark = r->mark, .wall = r->wall};
    copy.key                   = str_copy(&text, r->key);
    copy.body                  = str_copy(&text, r->body);
    CHECK(buf_add(&loaded->rows, (struct str){(const uint8_t *)&copy, sizeof copy}) == ERR_OK);
}

enum err
deleting_open(struct server *s, struct buf *problem)
{
    struct loaded_rows loaded;
    s->embedded->deleting.kept_count = DELETIONS_KEPT;
    arena_init(&loaded.texts);
    buf_init(&loaded.rows, 0);
    enum err e =
        store_promises_each(server_store(s), STR(DELETION_RECORDS), on_record_loaded, &loaded);
    add_deletions(s, (const void *)loaded.rows.p,
                  (uint32_t)(loaded.rows.n / sizeof(struct record)));
    buf_fini(&loaded.rows);
    arena_fini(&loaded.texts);
    if (e == ERR_OK || e == ERR_CORRUPT) /* a broker replaces a corrupt file only if it runs */
        return ERR_OK;
    buf_sayf(problem, "the deletions in '%s' cannot be read: %s. Check the disk", s->data_dir,
             err_text(e));
    return e;
}
