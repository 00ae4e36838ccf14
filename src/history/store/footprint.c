#include "history/store/footprint.h"

#include "base/mem.h"
#include "base/varint_buf.h"
#include "core/topics/deletions.h"
#include "core/types/page.h"
#include "history/store/outdated.h"
#include "history/store/row_walk.h"

enum item_kind { ITEM_TOPIC = 't', ITEM_CHANGED = 'c', ITEM_BARE = 'b', ITEM_TOO_LONG = 'x' };

/* Runs are an array of struct span.  This function extends the last run, or begins a new one. */
static void
add_run(struct buf *runs, struct span times, bool continues)
{
    struct span *last = runs->n > 0 ? (struct span *)(void *)(runs->p + runs->n) - 1 : NULL;
    if (last && (continues || last->until >= times.from))
        last->until = times.until;
    else
        CHECK(buf_add(runs, (struct str){(const uint8_t *)&times, sizeof times}) == ERR_OK);
}

#define RUNS_EACH(run, runs)                                                                       \
    for (const struct span *(run) = (const void *)(runs)->p;                                       \
         (run) && (const uint8_t *)(run) < (runs)->p + (runs)->n; (run)++)

static struct span
find_hull(const struct buf *runs)
{
    struct span hull = SPAN_NONE;
    RUNS_EACH (run, runs)
        hull = span_hull(hull, *run);
    return hull;
}

/* ---- writing ---- */

static void
write_item(struct buf *out, enum item_kind kind, uint64_t hash, uint64_t count,
           const struct buf *runs)
{
    int64_t end_ms = -FAR_MS;
    if (runs->n == 0)
        return;
    buf_sayf(out, "%c %llu %llu", kind, (unsigned long long)hash, (unsigned long long)count);
    RUNS_EACH (run, runs) {
        buf_sayf(out, " %lld %lld", (long long)((run->from - end_ms) / STEP_MS),
                 (long long)((run->until - run->from) / STEP_MS));
        end_ms = run->until;
    }
    buf_sayf(out, ";");
}

static void
write_topic(struct buf *out, uint64_t hash, struct span times)
{
    struct buf runs = {0};
    if (!span_is_empty(times))
        add_run(&runs, times, false);
    write_item(out, ITEM_TOPIC, hash, 0, &runs);
    buf_fini(&runs);
}

struct field_steps {
    struct field_steps       *next;
    uint64_t                  hash;
    const struct kept_series *series; /* or NULL */
    struct buf                runs;   /* of the steps that have a number */
};

/* Collects the steps of one topic's points, which come in the order of their times. */
struct collector {
    struct statistics  *st;
    struct str          topic;
    struct span         times;
    struct map          by_hash;
    struct field_steps *first;
};

static void
collect_point(struct collector *c, const struct sample *s)
{
    const struct span step = span_around(s->ms, STEP_MS);
    c->times               = span_hull(c->times, step);
    for (const struct reading *r = s->reading; r < s->reading + s->count; r++) {
        const uint64_t      hash = hash64(r->field);
        struct field_steps *f    = map_get(&c->by_hash, hash);
        if (!reading_is_number(r))
            continue;
        if (!f) {
            const struct kept_topic *t = catalog_topic(c->st, c->topic);
            f                          = mem_new(sizeof *f);
            f->next                    = c->first;
            f->hash                    = hash;
            f->series                  = t ? catalog_series(c->st, t, r->field) : NULL;
            c->first                   = f;
            map_add(&c->by_hash, hash, f);
        }
        add_run(&f->runs, step, false);
    }
}

/* A run goes on across times without rows, so a new series needs only one. */
static void
write_field(struct statistics *st, const struct field_steps *f, bool is_counted, struct buf *out)
{
    struct row_walk walk    = {f->series, .times = find_hull(&f->runs)};
    struct buf      changed = {0}, bare = {0}, *open = NULL;
    uint64_t        bare_count = 0;
    int64_t         ms         = walk.times.from;
    RUNS_EACH (run, &f->runs)
        while (ms < run->until) {
            const struct walked_row row   = row_walk_get(st, &walk, ms);
            const struct span       times = span_common(row.times, *run);
            struct buf *runs = !is_counted && walked_row_is_bare(&row) ? &bare : &changed;
            if (span_is_empty(times)) {
                open = row.count > 0 ? NULL : open;
            } else {
                add_run(runs, row.count > 0 ? row.times : times, runs == open);
                bare_count += runs == &bare ? row.count : 0;
                open = runs;
            }
            ms = row.count > 0 ? row.times.until : time_min(row.times.until, run->until);
        }
    write_item(out, ITEM_CHANGED, f->hash, 0, &changed);
    write_item(out, ITEM_BARE, f->hash, bare_count, &bare);
    buf_fini(&changed);
    buf_fini(&bare);
}

/* Once the points are counted, nobody can tell whether a bare row includes them. */
static void
write_collected(struct collector *c, bool is_counted, struct buf *out)
{
    write_topic(out, hash64(c->topic), c->times);
    for (struct field_steps *f = c->first, *next; f; f = next) {
        next = f->next;
        write_field(c->st, f, is_counted, out);
        buf_fini(&f->runs);
        mem_free(f);
    }
    map_fini(&c->by_hash);
    *c = (struct collector){c->st, .times = SPAN_NONE};
}

static void
write_part(struct statistics *st, struct str topic, struct str blocks, bool is_counted,
           struct buf *out)
{
    struct collector c    = {st, topic, .times = SPAN_NONE};
    struct samples   list = {0};
    struct str       block;
    for (int i = 0; i < POINTS_BLOCKS_MAX && varint_take_text(&blocks, &block) &&
                    block_decode(st->coder, block, (struct field_choice){0}, &list) == ERR_OK;)
        i++;
    samples_sort(&list);
    for (size_t i = 0; i < list.count; i++)
        collect_point(&c, &list.at[i]);
    write_collected(&c, is_counted, out);
    samples_fini(&list);
}

static enum err
check_state(const struct statistics *st)
{
    if (!st->db)
        return st->failure;
    return st->damaged || st->repair.phase != REPAIR_NONE ? ERR_BUSY : ERR_OK;
}

enum err
statistics_find_footprint(struct statistics *st, const struct points_part *part,
                          struct buf *footprint)
{
    enum err e = check_state(st);
    if (e != ERR_OK)
        return e;
    if (catalog_topic(st, part->topic))
        buffer_settle_topic(st, catalog_topic(st, part->topic));
    rows_flush(st);
    write_part(st, part->topic, part->blocks, false, footprint);
    return keeper_settle(st);
}

/* ---- reading ---- */

bool
footprint_name_bare_rows(struct str footprint)
{
    return str_index(footprint, ITEM_BARE) < footprint.n ||
           str_index(footprint, ITEM_TOO_LONG) < footprint.n;
}

/* Zero it, and set `rest`. */
struct item {
    struct str          rest;
    enum item_kind      kind;
    uint64_t            hash, count;
    struct buf          runs;
    struct kept_topic  *topic; /* NULL if this file lacks it, like the next */
    struct kept_series *series;
};

static bool
take_number(struct str *text, uint64_t max, uint64_t *number)
{
    *text                 = str_cut(*text, 1, text->n);
    const struct str word = str_cut(*text, 0, str_index(*text, ' '));
    *text                 = str_cut(*text, word.n, text->n);
    return str_to_u64(word, number) && *number <= max;
}

/* Returns false after the last item, or at a malformed one, and then frees the runs. */
static bool
take_item(struct statistics *st, struct item *item)
{
    struct str text  = str_cut(item->rest, 1, str_index(item->rest, ';'));
    int64_t    ms    = -FAR_MS;
    bool       is_ok = text.n > 0;
    item->kind       = is_ok ? item->rest.p[0] : ITEM_TOO_LONG;
    item->rest       = str_cut(item->rest, text.n + 2, item->rest.n);
    is_ok            = is_ok && take_number(&text, UINT64_MAX, &item->hash) &&
            take_number(&text, UINT64_MAX, &item->count);
    buf_reset(&item->runs);
    for (uint64_t gap = 0, length = 0; is_ok && text.n > 0;) {
        const uint64_t steps_left = (uint64_t)((FAR_MS - ms) / STEP_MS);
        is_ok =
            take_number(&text, steps_left, &gap) && take_number(&text, steps_left - gap, &length);
        if (is_ok && length > 0) {
            const int64_t from_ms = ms + (int64_t)gap * STEP_MS;
            ms                    = from_ms + (int64_t)length * STEP_MS;
            add_run(&item->runs, (struct span){from_ms, ms}, false);
        }
    }
    if (!is_ok) {
        buf_fini(&item->runs);
        return false;
    }
    if (item->kind == ITEM_TOPIC)
        item->topic = map_get(&st->topics, item->hash);
    item->series = item->topic && item->kind != ITEM_TOPIC ? item->topic->messages.next : NULL;
    while (item->series && hash64(item->series->field) != item->hash)
        item->series = item->series->next;
    return true;
}

void
footprint_visit_topics(struct statistics *st, struct str footprint, deleted_rows_visitor *visit,
                       void *ctx)
{
    for (struct item item = {.rest = footprint}; take_item(st, &item);)
        if (item.kind == ITEM_TOPIC && item.topic)
            visit(ctx, item.topic, find_hull(&item.runs), DELETED_UNDONE_POINT);
}

/* The readings in the rows of one item. */
struct tally {
    uint64_t bare_count, whole_count; /* in bare rows, and in the others */
    uint64_t left_count;              /* those of the latter that the undo leaves */
};

static void
drop_row(struct statistics *st, struct kept_series *s, struct span times)
{
    const int64_t hour = time_index(times.from, HOUR_MS);
    outdated_mark(st, s, times);
    for (int64_t ms = time_max(times.from, topic_steps_from(st, s->topic)); ms < times.until;
         ms += STEP_MS)
        rows_drop(st, STEPS, s, ms / STEP_MS);
    rows_drop(st, HOURS, s, hour);
    rows_drop_ends(st, s, times);
    if (times.from >= topic_steps_from(st, s->topic) && times.from < st->state.closed_until_ms)
        rows_sum_hour(st, s, hour);
}

static struct tally
tally_rows(struct statistics *st, const struct deletion *undo, const struct item *item,
           bool drops_bare_rows)
{
    struct row_walk walk  = {item->series, find_hull(&item->runs), .deletion = undo};
    struct tally    tally = {0};
    int64_t         ms    = -FAR_MS;
    RUNS_EACH (run, &item->runs)
        for (ms = time_max(ms, run->from); ms < run->until;) {
            const struct walked_row row     = row_walk_get(st, &walk, ms);
            const bool              is_bare = walked_row_is_bare(&row);
            *(is_bare ? &tally.bare_count : &tally.whole_count) += row.count;
            tally.left_count += is_bare ? 0 : row.left_count;
            if (is_bare && drops_bare_rows)
                drop_row(st, item->series, row.times);
            ms = row.times.until;
        }
    return tally;
}

/* Rows that were bare at the accepting broker have taken the import if they count more now. */
void
footprint_drop_bare_rows(struct statistics *st, const struct deletion *undo)
{
    rows_flush(st);
    for (struct item item = {.rest = undo->footprint}; take_item(st, &item);) {
        if (!item.series)
            continue;
        RUNS_EACH (run, &item.runs)
            outdated_note_undo(st, item.series, *run);
        if (item.kind == ITEM_CHANGED ||
            (item.kind == ITEM_BARE && tally_rows(st, undo, &item, false).bare_count > item.count))
            (void)tally_rows(st, undo, &item, true);
    }
}

/* ---- checking an undo ---- */

/* Rows that were bare at the accepting broker may have been whole at this one. */
static void
check_former_bare_rows(const struct item *item, struct tally tally, struct undo_check *check)
{
    if (tally.whole_count > 0 && tally.bare_count + tally.left_count < item->count) {
        check->has_replaced = true;
    } else if (tally.bare_count == 0 ? tally.whole_count > 0 : tally.bare_count > item->count) {
        write_topic(&check->found, hash64(item->topic->name), find_hull(&item->runs));
        write_item(&check->found, ITEM_CHANGED, item->hash, 0, &item->runs);
    }
}

struct search {
    struct collector       collector;
    const struct deletion *undo;
    struct buf            *found;
};

static void
collect_stored_points(void *ctx, struct kept_topic *t, struct span times, enum deleted_sample kind)
{
    struct search    *search = ctx;
    struct collector *c      = &search->collector;
    struct scan       scan   = {.times = times};
    if (kind != DELETED_POINT)
        return;
    if (!str_eq(c->topic, t->name) || times.from < c->times.until)
        write_collected(c, true, search->found);
    c->topic = t->name;
    while (scan_next(c->st, t, &scan))
        for (size_t i = 0; i < scan.samples.count; i++)
            if (scan.samples.at[i].is_point && deletion_has_id(search->undo, scan.samples.at[i].id))
                collect_point(c, &scan.samples.at[i]);
    scan_fini(&scan);
}

/* The log comes first: it has all points of a page, and tells a page from a line of /write. */
static void
find_footprint_of_ids(struct statistics *st, const struct deletion *undo, struct undo_check *check)
{
    struct mark    *unlogged = mem_new(undo->mark_count * sizeof *unlogged);
    struct deletion rest     = {.marks = unlogged};
    for (const struct mark *id = undo->marks; id < undo->marks + undo->mark_count; id++) {
        struct page        *page = NULL;
        const struct entry *e    = deleted_rows_read_message(st, *id, &page);
        if (!e || e->topic.n == 0)
            unlogged[rest.mark_count++] = *id;
        else if (str_eq(e->topic, STR(POINTS_TOPIC)) &&
                 points_write_filter(e->topic, e->headers).n == 0)
            write_part(st, reading_find_header(e->headers, STR(POINTS_TOPIC_HEADER)), e->body, true,
                       &check->found);
        page_drop(page);
    }
    struct search search = {{st, .times = SPAN_NONE}, &rest, &check->found};
    if (rest.mark_count > 0)
        check->unlocated_count = deleted_rows_visit(st, &rest, collect_stored_points, &search);
    write_collected(&search.collector, true, &check->found);
    mem_free(unlogged);
}

/* An import without records does not say which rows were bare before it.  A row that it has
 * replaced is whole now, but may have left one of three traces:
 *
 *     - points never change the row that counts the topic's messages, which is then still bare
 *     - an import of version 0.3.0 has brought rows for these times, and no peer has fetched them
 *     - a bare row of an earlier import lies next to the replaced ones */
static bool
may_have_replaced_rows(struct statistics *st, const struct item *item)
{
    const struct span unsent = {st->state.unsent_from_ms, st->state.unsent_until_ms};
    const struct span hull   = find_hull(&item->runs),
                      around = {hull.from - HOUR_MS, hull.until + HOUR_MS};
    struct row_walk field    = {item->series, .times = around},
                    messages = {&item->topic->messages, .times = around};
    bool has_whole_rows = false, has_trace = false;
    RUNS_EACH (run, &item->runs)
        for (int64_t ms = run->from - HOUR_MS; ms < run->until + HOUR_MS;) {
            const struct walked_row row     = row_walk_get(st, &field, ms),
                                    counted = row_walk_get(st, &messages, ms);
            if (walked_row_is_bare(&row)) {
                has_trace |= counted.count == 0;
            } else if (row.count > 0 && span_meets(row.times, *run)) {
                has_whole_rows = true;
                has_trace |= walked_row_is_bare(&counted) || span_meets(unsent, row.times);
            }
            ms = time_min(row.times.until, counted.times.until);
        }
    return has_whole_rows && has_trace;
}

enum err
statistics_check_undo(struct statistics *st, const struct deletion *undo, struct undo_check *check)
{
    enum err e = check_state(st);
    if (e != ERR_OK)
        return e;
    buffer_flush(st);
    rows_flush(st);
    if (undo->footprint.n == 0)
        find_footprint_of_ids(st, undo, check);
    for (struct item item = {.rest = buf_str(&check->found)}; take_item(st, &item);)
        check->has_replaced |= item.series && may_have_replaced_rows(st, &item);
    for (struct item item = {.rest = undo->footprint}; take_item(st, &item);) {
        const struct tally tally = tally_rows(st, undo, &item, false);
        check->has_replaced |= item.kind == ITEM_TOO_LONG;
        if (item.kind == ITEM_BARE && item.series) {
            check_former_bare_rows(&item, tally, check);
        } else if (item.kind == ITEM_CHANGED) {
            check->reading_count += tally.bare_count + tally.whole_count;
            check->bare_count += tally.bare_count;
        }
    }
    return keeper_settle(st);
}
