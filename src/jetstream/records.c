/* records.c - keeps the copy of the records equal to their bucket.
 *
 * Invariant: the copy has every change up to the revision `applied`.  The bucket republishes each
 * change, and normally that is the change `applied` + 1.  Otherwise there is a hole, as at the
 * start.  The broker then divides the hole into ranges, fetches the values of all ranges at once,
 * and applies them in order, together with the changes that have arrived meanwhile.
 *
 * A deleted key leaves a tombstone, an empty value, so that a broker with a hole learns of the
 * deletion.  The leader removes a tombstone after TOMBSTONE_MS.  A broker that has been out of
 * touch for half of that time therefore reloads: it reads the whole bucket, and deletes the keys
 * that it has not come across. */
#include "jetstream/records.h"

#include "base/blob.h"
#include "base/mem.h"
#include "io/wall_us.h"
#include "server/access/users.h"
#include "jetstream/bucket.h"
#include "jetstream/js_users.h"
#include "jetstream/leases.h"
#include "jetstream/work.h"
#include "jetstream/removal.h"

#include <stdlib.h>

enum {
    CURRENT_MS   = 3000,
    TOMBSTONE_MS = 120000,
    RANGES_MAX   = 16,
    /* While a hole is open, further changes are dropped beyond this size, and fetched later. */
    EARLY_BYTES_MAX = 16 << 20,
};

struct copy {
    struct record   record; /* its texts point into `value` */
    struct message *value;
    struct mono     applied_at;
    struct list     link; /* in js_records.confirmed or .doubted */
};

struct tombstone {
    uint64_t    revision;
    struct mono since;
};

struct js_records {
    struct copy **sorted; /* by key */
    size_t        count, cap;
    /* `confirmed` is in the order of the revisions.  A reload has not come across the copies in
     * `doubted` yet. */
    struct list confirmed, doubted;
    struct buf  tombstones; /* items of struct tombstone, the oldest first */
    uint64_t    applied, head_at_tick;

    struct revision_range {
        uint64_t next, last;
    } range[RANGES_MAX];
    uint32_t            open_range_count;
    uint64_t            hole_end;
    struct message_ring early; /* the values after `applied`, in any order */
    size_t              early_live_bytes;
    struct list         requests, reads;

    /* A value may be replaced while its range is read, so only a later poll confirms the copy. */
    uint64_t    poll_after;
    struct mono confirmed_at, current_since;
    bool        is_loaded, is_reloading;
};

static struct log *
bucket_of(struct jetstream *js)
{
    return &js->bucket[BUCKET_RECORDS];
}

/* Passes a new, changed or deleted record to the module that it belongs to. */
static void
notify_modules(struct jetstream *js, const struct record *r)
{
    if (js_deleting_on_record(js, r))
        return;
    if (str_starts(r->key, STR(USER_RECORDS)))
        js_users_on_record(js, r);
    else if (str_starts(r->key, STR(LEASE_RECORDS)))
        js_leases_on_record(js, r);
    else
        js_work_on_record(js, r);
}

/* ---- looking up ---- */

/* Returns the index of the first copy whose key is not below `key`. */
static size_t
find_index(const struct js_records *all, struct str key)
{
    size_t low = 0, high = all->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (str_compare(all->sorted[middle]->record.key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct copy *
find_copy(const struct js_records *all, struct str key)
{
    size_t i = find_index(all, key);
    return i < all->count && str_eq(all->sorted[i]->record.key, key) ? all->sorted[i] : NULL;
}

const struct record *
js_record(const struct jetstream *js, struct str key)
{
    const struct copy *c = find_copy(js->records, key);
    return c ? &c->record : NULL;
}

void
js_records_each(const struct jetstream *js, struct str                  prefix,
                void (*visit)(void *ctx, const struct record *r), void *ctx)
{
    const struct js_records *all = js->records;
    for (size_t i = find_index(all, prefix);
         i < all->count && str_starts(all->sorted[i]->record.key, prefix); i++)
        visit(ctx, &all->sorted[i]->record);
}

struct pending_read {
    struct list       link, requests;
    struct jetstream *js;
    records_found    *found;
    void             *ctx;
    struct str        prefixes; /* in the same allocation */
};

static void
collect_row(void *rows, const struct record *r)
{
    if (!r->ended)
        buf_append(rows, (struct str){(const uint8_t *)r, sizeof *r});
}

static int
compare_keys(const void *a, const void *b)
{
    return str_compare(((const struct record *)a)->key, ((const struct record *)b)->key);
}

static void
on_read_due(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct pending_read *read = ctx;
    struct buf           rows;
    (void)tag, (void)reply;
    buf_init(&rows, 0);
    for (struct str rest = read->prefixes; rest.n > 0;) {
        js_records_each(read->js, str_take_until(&rest, '\n'), collect_row, &rows);
    }
    uint32_t count = (uint32_t)(rows.n / sizeof(struct record));
    if (count > 1)
        qsort(rows.p, count, sizeof(struct record), compare_keys);
    struct record_set *set =
        record_set_copy(&(struct record_set){.row = (const void *)rows.p, .rows = count});
    read->found(read->ctx, set);
    blob_drop(set);
    buf_fini(&rows);
    list_remove(&read->link);
    mem_free(read);
}

void
js_read_records(struct server *s, struct str prefixes, records_found *found, void *ctx)
{
    struct pending_read *read = mem_new(sizeof *read + prefixes.n);
    uint8_t             *text = (uint8_t *)(read + 1);
    read->js                  = s->jetstream;
    read->found               = found;
    read->ctx                 = ctx;
    read->prefixes            = str_copy(&text, prefixes);
    list_init(&read->requests);
    list_push_back(&read->js->records->reads, &read->link);
    js_send_request(read->js, &(struct js_request){
                                  .owner = &read->requests, .on_reply = on_read_due, .ctx = read});
}

/* ---- applying a change ---- */

static void
add_tombstone(struct jetstream *js, uint64_t revision)
{
    const struct tombstone t = {revision, js_now(js)};
    buf_append(&js->records->tombstones, (struct str){(const uint8_t *)&t, sizeof t});
}

static struct copy *
add_copy(struct js_records *all, struct str key)
{
    size_t i = find_index(all, key);
    if (all->count == all->cap) {
        all->cap    = 2 * all->cap + 16;
        all->sorted = mem_resize(all->sorted, all->cap * sizeof(struct copy *));
    }
    memmove(&all->sorted[i + 1], &all->sorted[i], (all->count++ - i) * sizeof(struct copy *));
    all->sorted[i] = mem_new(sizeof(struct copy));
    list_init(&all->sorted[i]->link);
    return all->sorted[i];
}

static void
remove_copy(struct js_records *all, struct copy *c)
{
    size_t i = find_index(all, c->record.key);
    memmove(&all->sorted[i], &all->sorted[i + 1], (--all->count - i) * sizeof(struct copy *));
    list_remove(&c->link);
    blob_drop(c->value);
    mem_free(c);
}

static bool
is_below_ended_key(const struct js_records *all, struct str key)
{
    for (size_t i = 0; i < key.n; i++) {
        const struct copy *above = key.p[i] == '/' ? find_copy(all, str_cut(key, 0, i)) : NULL;
        if (above && above->record.ended)
            return true;
    }
    return false;
}

static void
remove_keys_below(struct jetstream *js, struct str key)
{
    struct js_records *all = js->records;
    size_t             i   = find_index(all, key) + 1;
    while (i < all->count && str_starts(all->sorted[i]->record.key, key)) {
        if (all->sorted[i]->record.key.p[key.n] != '/') {
            i++;
            continue;
        }
        add_tombstone(js, all->sorted[i]->value->seq);
        remove_copy(all, all->sorted[i]);
    }
}

static void
apply_value(struct jetstream *js, struct message *m)
{
    struct js_records *all = js->records;
    struct copy       *c   = find_copy(all, m->topic);
    struct str         named;
    struct record      r = {.key     = m->topic,
                            .ended   = record_of(m->headers, &named) == RECORD_ENDS,
                            .mark    = {bucket_of(js)->id, m->seq},
                            .lamport = m->lamport,
                            .wall    = {(int64_t)(m->time_us / 1000)},
                            .origin  = m->origin,
                            .body    = m->body};
    all->applied         = m->seq;
    if (m->topic.n == 0 || is_below_ended_key(all, r.key)) {
        add_tombstone(js, m->seq);
        return;
    }
    bool is_known = c && c->value->seq == m->seq && c->value->lamport == m->lamport;
    /* Modules order the records of a key by their Lamport times, but here the bucket decides. */
    if (c && r.lamport <= c->record.lamport)
        r.lamport = c->record.lamport + !is_known;
    js_observe_stamp(js, r.lamport);
    if (r.body.n > 0 || r.ended) {
        c = c ? c : add_copy(all, r.key);
        list_remove(&c->link);
        blob_keep(m);
        blob_drop(c->value);
        *c = (struct copy){.record = r, .value = m, .applied_at = js_now(js)};
        list_push_back(&all->confirmed, &c->link);
    } else {
        add_tombstone(js, m->seq);
        if (c)
            remove_copy(all, c);
    }
    if (r.ended)
        remove_keys_below(js, r.key);
    if (!is_known)
        notify_modules(js, &r);
}

static void
delete_doubted(struct jetstream *js)
{
    LIST_EACH(at, &js->records->doubted)
    {
        struct copy    *c     = LIST_OF(at, struct copy, link);
        struct message *value = c->value;
        struct record   r     = c->record;
        r.ended               = false;
        r.body                = STR("");
        r.lamport             = js_next_stamp(js, wall_us_now());
        blob_keep(value);
        remove_copy(js->records, c);
        notify_modules(js, &r);
        blob_drop(value);
    }
}

/* Notes that the copy is current, if it has all that the last poll has reported. */
static void
confirm_copy(struct jetstream *js)
{
    struct js_records *all    = js->records;
    const struct log  *bucket = bucket_of(js);
    if (bucket->state != LOG_UP || all->open_range_count > 0 ||
        bucket->answered_poll <= all->poll_after || all->applied < bucket->answered_head)
        return;
    all->poll_after = bucket->answered_poll;
    if (!list_is_empty(&all->confirmed) &&
        LIST_OF(all->confirmed.next, struct copy, link)->value->seq < bucket->first) {
        js_records_reload(js); /* somebody has purged the bucket */
        return;
    }
    if (!js_records_are_current(js))
        all->current_since = js_now(js);
    all->confirmed_at = bucket->polled_at;
    all->is_loaded    = true;
    all->is_reloading = false;
    delete_doubted(js);
    js_users_review(js);
    js_schedule_turn(js);
}

/* ---- holes ---- */

static int
compare_revisions(const void *a, const void *b)
{
    uint64_t x = (*(struct message *const *)a)->seq, y = (*(struct message *const *)b)->seq;
    return (x > y) - (x < y);
}

static void
close_hole(struct jetstream *js)
{
    struct js_records *all   = js->records;
    uint32_t           count = all->early.count;
    struct message   **value = mem_new((count + 1) * sizeof(struct message *));
    for (uint32_t i = 0; i < count; i++)
        value[i] = ring_pop(&all->early);
    qsort(value, count, sizeof(struct message *), compare_revisions);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t seq = value[i]->seq;
        if (seq > all->applied && (seq <= all->hole_end + 1 || seq == all->applied + 1))
            apply_value(js, value[i]);
        blob_drop(value[i]);
    }
    mem_free(value);
    ring_clear(&all->early);
    if (all->applied < all->hole_end)
        all->applied = all->hole_end;
    all->poll_after = js->polls;
    log_poll_soon(bucket_of(js));
    publishing_on_records(js);
}

static js_reply_fn on_fetched;

/* Asks for the next value of a range.  Its arguments are those of a timer's callback. */
static void
fetch_next(void *ctx, uint32_t index, const struct nats_message *unused)
{
    struct jetstream *js = ctx;
    (void)unused;
    bucket_get_next(
        bucket_of(js), STR(">"), js->records->range[index].next,
        (struct js_request){
            .owner = &js->records->requests, .on_reply = on_fetched, .ctx = js, .tag = index});
}

static void
on_fetched(void *ctx, uint32_t index, const struct nats_message *reply)
{
    struct jetstream      *js     = ctx;
    struct js_records     *all    = js->records;
    struct revision_range *range  = &all->range[index];
    const struct log      *bucket = bucket_of(js);
    struct message        *m;
    enum err               e = bucket_parse_value(bucket, reply, &m);
    /* A leader that has just been elected may not have applied the last changes yet. */
    bool is_end =
        e == ERR_NOTFOUND && bucket->state == LOG_UP && bucket->answered_head >= range->last;
    if (!is_end && (!m || m->seq < range->next)) {
        blob_drop(m);
        js_send_request(js, &(struct js_request){.wait_ms  = JS_TICK_MS,
                                                 .owner    = &all->requests,
                                                 .on_reply = fetch_next,
                                                 .ctx      = js,
                                                 .tag      = index});
        return;
    }
    range->next = (m ? m->seq : range->last) + 1;
    if (m)
        ring_push(&all->early, m);
    if (range->next <= range->last)
        fetch_next(js, index, NULL);
    else if (--all->open_range_count == 0)
        close_hole(js);
}

static void
open_hole(struct jetstream *js)
{
    struct js_records *all    = js->records;
    const struct log  *bucket = bucket_of(js);
    if (all->open_range_count > 0 || bucket->state != LOG_UP || all->applied >= bucket->head)
        return;
    if (!all->is_reloading && js_records_age_ms(js) > TOMBSTONE_MS / 2)
        js_records_reload(js);
    uint64_t step         = (bucket->head - all->applied) / RANGES_MAX + 1;
    all->hole_end         = bucket->head;
    all->early_live_bytes = 0;
    for (uint64_t after = all->applied; after < all->hole_end; after += step) {
        all->range[all->open_range_count] = (struct revision_range){
            after + 1, after + step < all->hole_end ? after + step : all->hole_end};
        fetch_next(js, all->open_range_count++, NULL);
    }
}

void
js_records_reload(struct jetstream *js)
{
    struct js_records *all = js->records;
    js_drop_requests(js, &all->requests);
    ring_clear(&all->early);
    buf_reset(&all->tombstones);
    LIST_EACH(at, &all->confirmed)
    {
        list_remove(at);
        list_push_back(&all->doubted, at);
    }
    all->applied = all->head_at_tick = all->open_range_count = 0;
    all->is_reloading                                        = true;
}

/* ---- events ---- */

void
js_records_listen(struct jetstream *js)
{
    buf_reset(&js->text);
    buf_sayf(&js->text, "hearsay.%.*s.changed.%s.>", STR_ARG(buf_str(&js->cluster)),
             bucket_of(js)->bucket);
    nats_link_listen(js->link, SLOT_RECORDS, buf_str(&js->text));
}

void
js_records_on_message(struct jetstream *js, const struct nats_message *in)
{
    struct js_records *all    = js->records;
    struct log        *bucket = bucket_of(js);
    struct message    *m =
        bucket->id != 0 ? message_from_nats(&bucket->partition, in, wall_us_now()) : NULL;
    if (!m)
        return;
    log_raise_head(bucket, m->seq);
    if (all->open_range_count == 0 && m->seq == all->applied + 1) {
        apply_value(js, m);
        confirm_copy(js);
        publishing_on_records(js);
    } else if (all->open_range_count == 0) {
        open_hole(js);
    } else if (all->early_live_bytes < EARLY_BYTES_MAX) {
        all->early_live_bytes += blob_bytes(m);
        blob_keep(m);
        ring_push(&all->early, m);
    }
    blob_drop(m);
}

void
js_records_on_poll(struct jetstream *js)
{
    confirm_copy(js);
    if (js->records->is_reloading && js->records->applied == 0)
        open_hole(js);
}

/* The other brokers remember a tombstone for twice as long, in case the leader dies. */
static void
remove_tombstones(struct jetstream *js)
{
    struct buf      *all   = &js->records->tombstones;
    bool             leads = js_leads(js->server);
    struct tombstone t;
    for (; all->n > 0; buf_consume(all, sizeof t)) {
        memcpy(&t, buf_str(all).p, sizeof t);
        if (!js_has_elapsed(js, t.since, leads ? TOMBSTONE_MS : 2 * TOMBSTONE_MS) ||
            (leads && !bucket_remove(bucket_of(js), t.revision)))
            return;
    }
}

void
js_records_tick(struct jetstream *js)
{
    struct js_records *all = js->records;
    if (all->applied < all->head_at_tick)
        open_hole(js);
    all->head_at_tick = bucket_of(js)->head;
    publishing_on_records(js);
    if (js_records_are_current(js))
        remove_tombstones(js);
}

/* ---- the state of the copy ---- */

uint64_t
js_records_applied(const struct jetstream *js)
{
    return js->records->applied;
}

bool
js_records_are_loaded(const struct jetstream *js)
{
    return js->records->is_loaded;
}

uint64_t
js_records_age_ms(const struct jetstream *js)
{
    return mono_since(js_now(js), js->records->confirmed_at);
}

bool
js_records_are_current(const struct jetstream *js)
{
    return !js->records->is_reloading && js_records_age_ms(js) < CURRENT_MS;
}

uint64_t
js_record_unchanged_ms(const struct jetstream *js, struct str key)
{
    const struct js_records *all = js->records;
    const struct copy       *c   = find_copy(all, key);
    struct mono              since =
        c && c->applied_at.ms > all->current_since.ms ? c->applied_at : all->current_since;
    return js_records_are_current(js) ? mono_since(js_now(js), since) : 0;
}

void
js_records_init(struct jetstream *js)
{
    struct js_records *all = js->records = mem_new(sizeof *all);
    all->is_reloading                    = true;
    list_init(&all->confirmed);
    list_init(&all->doubted);
    list_init(&all->requests);
    list_init(&all->reads);
    buf_init(&all->tombstones, 0);
}

void
js_records_fini(struct jetstream *js)
{
    struct js_records *all = js->records;
    while (all->count > 0)
        remove_copy(all, all->sorted[all->count - 1]);
    LIST_EACH(at, &all->reads)
    {
        mem_free(LIST_OF(at, struct pending_read, link));
    }
    ring_clear(&all->early);
    buf_fini(&all->tombstones);
    mem_free(all->sorted);
    mem_free(all);
}
