/* scan.c - yields the samples of one topic in their order, from its blocks and from the buffer.
 *
 * Late readings make blocks overlap in any way, and memory has to stay bounded.  So a scan goes
 * through *windows*.  It collects the blocks of a day in the order of their beginnings, and ends
 * the window where the next block begins.  If overlapping blocks bring too many samples, it keeps
 * only the earliest, and reads the others again for the next window. */
#include "history/store/keeper.h"

#include "history/series/held.h"

/* A load is a number of samples and readings, weighted by their memory. */
enum { SAMPLE_LOAD = 2, LOAD_ENOUGH = 8192, LOAD_KEPT = 16384, LOAD_MAX = 65536 };
/* The load does not show the texts of a block that is read in part, so their number has a limit. */
enum { PARTS_MAX = 4 };

struct window {
    struct samples *samples;
    struct sample   from, until; /* only their order counts; `until` is exclusive */
    size_t          load, block_count;
    int64_t         whole_block; /* see struct scan */
};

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
            sample_compare(&list->at[i], &w->until) < 0)
            list->at[kept++] = list->at[i];
    }
    w->whole_block = kept == list->count ? w->whole_block : 0;
    list->count    = kept;
    return load;
}

/* Samples of one time stay together if they can, because a point may hide the others. */
static void
shrink_window(struct window *w)
{
    struct samples all = *w->samples;
    size_t         end = 0;
    samples_sort(&all);
    for (w->load = 0; end < all.count && w->load < LOAD_KEPT; end++)
        w->load += find_load(&all.at[end]);
    if (end < all.count) {
        const struct sample time = {.ms = all.at[end].ms, .ns = all.at[end].ns};
        w->until                 = sample_compare(all.at, &time) < 0 ? time : all.at[end];
    }
    *w->samples = (struct samples){0};
    for (size_t i = 0; i < end; i++)
        samples_add(w->samples, &all.at[i]);
    samples_fini(&all);
}

static bool
has_enough_before(const struct window *w, int64_t ms)
{
    size_t load = 0;
    for (size_t i = 0; w->load >= LOAD_ENOUGH && i < w->samples->count && load < LOAD_ENOUGH; i++)
        load += w->samples->at[i].ms < ms ? find_load(&w->samples->at[i]) : 0;
    return load >= LOAD_ENOUGH;
}

/* Makes room for a block that begins at the time, or ends the window there and returns false. */
static bool
admit_block(struct window *w, int64_t from_ms)
{
    if (has_enough_before(w, from_ms)) {
        w->until = (struct sample){.ms = from_ms};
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
           admit_block(w, b->times.from)) {
        size_t first = w->samples->count;
        if (block_decode(scan->held->coder, b->bytes, scan->fields, w->samples) == ERR_OK)
            w->load += trim_samples(w, first);
    }
}

static void
fill_window(struct statistics *st, const struct kept_topic *t, struct field_choice fields,
            struct window *w)
{
    const struct span   times = {w->from.ms, w->until.ms};
    struct listed_block b;
    for (bool has_block = t->block_bytes > 0 && blocks_first(st, t, times, &b);
         has_block && b.times.from <= w->until.ms; has_block = blocks_next(st, &b)) {
        if (!admit_block(w, b.times.from))
            break;
        size_t first = w->samples->count;
        (void)blocks_read_part(st, t, &b, fields, w->block_count < PARTS_MAX ? times : SPAN_ALL,
                               w->samples);
        w->whole_block = ++w->block_count == 1 && span_includes(times, b.times) ? b.id : 0;
        w->load += trim_samples(w, first);
    }
    blocks_stop(st);
    if (t->waiting && span_meets(t->waiting->times, (struct span){w->from.ms, w->until.ms + 1})) {
        buffer_read(st, t, fields, w->samples);
        w->whole_block = 0;
    }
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
        struct window w = {&scan->samples,
                           ms > scan->next.ms ? (struct sample){.ms = ms} : scan->next,
                           .until = {.ms = time_min(span_around(ms, DAY_MS).until, times.until)}};
        if (t)
            fill_window(st, t, scan->fields, &w);
        add_held_blocks(scan, &w);
        (void)trim_samples(&w, 0);
        scan->next        = w.until;
        scan->whole_block = !t || b || t->stale ? 0 : w.whole_block;
    } while (scan->samples.count == 0);
    for (size_t i = 0; t && t->stale && i < scan->samples.count; i++)
        sample_drop_removed(&scan->samples.at[i], t->name, st->settings.deletions);
    samples_sort(&scan->samples);
    samples_hide(&scan->samples);
    return true;
}

void
scan_fini(struct scan *scan)
{
    samples_fini(&scan->samples);
}
