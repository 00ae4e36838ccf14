/* scan.c - yields the samples of one topic in their order, from its blocks and from the buffer.
 *
 * Late readings make blocks overlap in any way, and memory has to stay bounded.  So a scan goes
 * through *windows*.  It collects the blocks of a day in the order of their beginnings, and ends
 * the window where the next block begins.  If overlapping blocks bring too many samples, it keeps
 * only the earliest, and reads the others again for the next window.
 *
 * One millisecond may have any number of samples.  A scan that applies points first drops the
 * hidden ones, so that 300,000 points of one time fit into a window.  If a window still has to end
 * within its first millisecond, the scan orders the blocks by their samples (crowds.h).  And if it
 * ends among the samples of one time, the scan looks ahead for the points that hide them. */
#include "history/store/keeper.h"

#include "base/hash.h"
#include "base/mem.h"
#include "history/series/held.h"
#include "history/store/crowds.h"

/* A load is a number of samples and readings, weighted by their memory. */
enum { SAMPLE_LOAD = 2, LOAD_ENOUGH = 8192, LOAD_KEPT = 16384, LOAD_MAX = 65536 };
/* The load does not show the texts of a block that is read in part, so their number has a limit. */
enum { PARTS_MAX = 4 };

struct window {
    struct samples *samples;
    struct sample   from, until; /* only their order counts; `until` is exclusive */
    size_t          load, block_count;
    int64_t         whole_block; /* see struct scan */

    struct field_choice     fields;
    bool                    applies_points;
    bool                    is_look_ahead; /* it takes only points, and never ends early */
    struct str              topic;
    const struct deletions *deletions; /* NULL if the blocks have no removed readings */
};

static struct sample
time_of(const struct sample *s)
{
    return (struct sample){.ms = s->ms, .ns = s->ns};
}

static bool
is_within_a_ms(const struct sample *place)
{
    return sample_compare(place, &(struct sample){.ms = place->ms}) > 0;
}

static size_t
find_load(const struct sample *s)
{
    return SAMPLE_LOAD + sample_weight(s);
}

/* Removes the samples from `first` on that lie outside the window.  Returns the load that they all
 * had. */
static size_t
trim_samples(struct window *w, size_t first)
{
    struct samples *list = w->samples;
    size_t          kept = first, load = 0;
    for (size_t i = first; i < list->count; i++) {
        load += find_load(&list->at[i]);
        if (sample_compare(&list->at[i], &w->from) >= 0 &&
            sample_compare(&list->at[i], &w->until) < 0 &&
            (list->at[i].is_point || !w->is_look_ahead))
            list->at[kept++] = list->at[i];
    }
    w->whole_block = kept == list->count ? w->whole_block : 0;
    list->count    = kept;
    return load;
}

static void
sort_window(struct window *w)
{
    (void)trim_samples(w, 0);
    for (size_t i = 0; w->deletions && i < w->samples->count; i++)
        sample_drop_removed(&w->samples->at[i], w->topic, w->deletions);
    samples_sort(w->samples);
}

/* Samples of one time stay together if they can, because a point may hide the others. */
static void
shrink_window(struct window *w)
{
    sort_window(w);
    if (w->applies_points)
        samples_drop_hidden(w->samples);
    struct samples all = *w->samples;
    size_t         end = 0;
    for (w->load = 0; end < all.count && (w->load < LOAD_KEPT || w->is_look_ahead); end++)
        w->load += find_load(&all.at[end]);
    if (end < all.count) {
        const struct sample time = time_of(&all.at[end]);
        w->until                 = sample_compare(all.at, &time) < 0 ? time : all.at[end];
    }
    *w->samples = (struct samples){0};
    for (size_t i = 0; i < end; i++)
        samples_add(w->samples, &all.at[i]);
    samples_fini(&all);
}

static bool
has_enough_before(const struct window *w, const struct sample *place)
{
    size_t load = 0;
    for (size_t i = 0; w->load >= LOAD_ENOUGH && i < w->samples->count && load < LOAD_ENOUGH; i++)
        load += sample_compare(&w->samples->at[i], place) < 0 ? find_load(&w->samples->at[i]) : 0;
    return load >= LOAD_ENOUGH;
}

/* Makes room for a block that begins at the place, or ends the window there and returns false. */
static bool
admit_block(struct window *w, struct sample from)
{
    if (has_enough_before(w, &from)) {
        w->until = from;
        return false;
    }
    if (w->load > LOAD_MAX)
        shrink_window(w);
    return true;
}

static void
add_held_blocks(const struct scan *scan, struct window *w)
{
    const struct held_block *b = NULL;
    while ((b = held_next_block(scan->held, b, (struct span){w->from.ms, w->until.ms + 1})) &&
           admit_block(w, (struct sample){.ms = b->times.from})) {
        size_t first = w->samples->count;
        if (block_decode(scan->held->coder, b->bytes, w->fields, w->samples) == ERR_OK)
            w->load += trim_samples(w, first);
    }
}

/* Returns false if it has given up, because the window's first millisecond is a crowd. */
static bool
add_blocks(struct statistics *st, const struct kept_topic *t, struct window *w)
{
    const struct span   times          = {w->from.ms, w->until.ms + is_within_a_ms(&w->until)};
    const bool          continues_a_ms = is_within_a_ms(&w->from);
    bool                is_crowd       = false;
    struct listed_block b;
    for (bool has_block = t->block_bytes > 0 && blocks_first(st, t, times, &b);
         has_block && b.times.from <= w->until.ms; has_block = blocks_next(st, &b)) {
        if (!admit_block(w, (struct sample){.ms = b.times.from}))
            break;
        is_crowd =
            w->until.ms == w->from.ms || (continues_a_ms && crowds_know(st, b.id, w->from.ms));
        if (is_crowd)
            break;
        size_t first = w->samples->count;
        (void)blocks_read_part(st, t, &b, w->fields, w->block_count < PARTS_MAX ? times : SPAN_ALL,
                               w->samples);
        w->whole_block = ++w->block_count == 1 && span_includes(times, b.times) ? b.id : 0;
        w->load += trim_samples(w, first);
    }
    blocks_stop(st);
    return !is_crowd;
}

/* Fills the window anew, and ends it with its first millisecond at the latest. */
static void
add_crowd(struct statistics *st, const struct kept_topic *t, struct window *w)
{
    const struct span   times = span_around(w->from.ms, 1);
    struct crowd_block *list;
    const size_t        count = crowds_list(st, t, times.from, &list);
    samples_reset(w->samples);
    w->load        = 0;
    w->whole_block = 0;
    if (w->until.ms >= times.until)
        w->until = (struct sample){.ms = times.until};
    for (const struct crowd_block *b = list;
         b < list + count && sample_compare(&b->first, &w->until) < 0; b++) {
        if (sample_compare(&b->last, &w->from) < 0 || (w->is_look_ahead && !b->has_points))
            continue;
        if (!admit_block(w, w->applies_points ? time_of(&b->first) : b->first))
            break;
        size_t first = w->samples->count;
        (void)blocks_read_part(st, t, &b->block, w->fields, times, w->samples);
        w->load += trim_samples(w, first);
    }
    mem_free(list);
}

/* Leaves the window sorted. */
static void
fill_window(struct statistics *st, const struct kept_topic *t, const struct scan *scan,
            struct window *w)
{
    if (t && t->stale && !scan->keeps_removed) {
        w->topic     = t->name;
        w->deletions = st->settings.deletions;
    }
    if (t && !add_blocks(st, t, w))
        add_crowd(st, t, w);
    if (t && t->waiting &&
        span_meets(t->waiting->times, (struct span){w->from.ms, w->until.ms + 1})) {
        buffer_read(st, t, w->fields, w->samples);
        w->whole_block = 0;
    }
    add_held_blocks(scan, w);
    sort_window(w);
}

static bool
has_field(const void *reading, const void *field)
{
    return str_eq(((const struct reading *)reading)->field, *(const struct str *)field);
}

static bool
is_field_in_map(const void *readings, struct str field)
{
    return map_find(readings, hash64(field), has_field, &field) != NULL;
}

/* For a window that ends among the samples of one time.  The look ahead reads only the fields that
 * the window has at that time, and that bounds its memory. */
static void
hide_by_later_points(struct statistics *st, const struct kept_topic *t, struct scan *scan)
{
    struct samples *list = &scan->samples, later = {0};
    const size_t    count  = list->count;
    struct map      fields = {0};
    for (size_t i = count; i-- > 0 && sample_shares_time(&list->at[i], &scan->next);)
        for (uint32_t k = 0; k < list->at[i].count; k++) {
            struct reading *r = &list->at[i].reading[k];
            if (!is_field_in_map(&fields, r->field))
                map_add(&fields, hash64(r->field), r);
        }
    struct window w = {&later,
                       scan->next,
                       {.ms = scan->next.ms, .ns = scan->next.ns + 1},
                       .fields         = {is_field_in_map, &fields},
                       .applies_points = true,
                       .is_look_ahead  = true};
    fill_window(st, t, scan, &w);
    for (size_t i = 0; i < later.count; i++)
        *samples_extend(list, 1) = later.at[i];
    samples_hide(list);
    list->count = count;
    samples_fini(&later);
    map_fini(&fields);
}

/* Returns the first time in `rest` at which the topic may have a sample, or FAR_MS. */
static int64_t
find_next_ms(struct statistics *st, const struct kept_topic *t, struct span rest)
{
    int64_t day = blocks_next_day(st, t, rest), ms = day == NO_KEY ? FAR_MS : day * DAY_MS;
    if (t->waiting && span_meets(t->waiting->times, rest)) {
        struct samples all = {0};
        if (t->waiting->times.from >= time_floor(rest.from, DAY_MS))
            ms = time_min(ms, t->waiting->times.from);
        else if (ms > rest.from) /* a wrong clock may have left years without a sample */
            buffer_read(st, t, (struct field_choice){0}, &all);
        for (size_t i = 0; i < all.count; i++)
            ms = all.at[i].ms >= rest.from ? time_min(ms, all.at[i].ms) : ms;
        samples_fini(&all);
    }
    return time_max(ms, rest.from);
}

bool
scan_next(struct statistics *st, const struct kept_topic *t, struct scan *scan)
{
    const struct span times = span_common(scan->times, SPAN_ALL);
    if (!scan->has_begun)
        scan->next = (struct sample){.ms = times.from};
    scan->has_begun = true;
    do {
        samples_reset(&scan->samples);
        const struct span        rest = {scan->next.ms, times.until};
        const struct held_block *b    = held_next_block(scan->held, NULL, rest);
        int64_t                  ms   = time_min(t ? find_next_ms(st, t, rest) : FAR_MS,
                              b ? time_max(b->times.from, rest.from) : FAR_MS);
        if (ms >= times.until || (t && st->error != ERR_OK))
            return false;
        struct window w  = {&scan->samples,
                           ms > scan->next.ms ? (struct sample){.ms = ms} : scan->next,
                            .until = {.ms = time_min(span_around(ms, DAY_MS).until, times.until)}};
        w.fields         = scan->fields;
        w.applies_points = scan->applies_points;
        fill_window(st, t, scan, &w);
        scan->next        = w.until;
        scan->whole_block = !t || b || t->stale ? 0 : w.whole_block;
    } while (scan->samples.count == 0);
    const struct sample *last = &scan->samples.at[scan->samples.count - 1];
    if (scan->applies_points && sample_shares_time(last, &scan->next))
        hide_by_later_points(st, t, scan);
    else
        samples_hide(&scan->samples);
    return true;
}

void
scan_fini(struct scan *scan)
{
    samples_fini(&scan->samples);
}
