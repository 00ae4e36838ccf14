/* buffer.c - holds the newest samples of each topic in memory, until they become a fragment.
 *
 * A block with one sample costs 40 bytes and a statement, so samples wait for the next commit, or
 * until the buffer is full.  They wait as varints, which take a tenth of the room of their structs.
 *
 * The metrics of servers would make thousands of fragments every 5 minutes, and merging would write
 * each reading five more times, counting the zeros.  So a *bulk* of points with `messages = no`
 * waits for half an hour, while the log protects it.  Its blocks are then large enough to stay as
 * they are. */
#include "history/store/keeper.h"

#include "base/mem.h"
#include "base/varint_buf.h"
#include "history/store/kinds.h"

#include <stdlib.h>

/* The room for each series holds 5 minutes of readings that come every 10 s.  A second fragment in
 * that time would add a third to their bytes. */
enum { BUFFER_BYTES_MIN = 8 << 20, SERIES_BUFFER_BYTES = 320 };
enum { BULK_SERIES_BUFFER_BYTES = 1200, FLUSHED_AT_ONCE = 200 };
enum { SAMPLE_NUMBERS = 11, SCALE = 1000 };

/* A reading begins with one of these forms, or with its enum reading_kind.  A number follows as the
 * difference from its base.  FORM_SAME is an integer without such a difference. */
enum { FORM_SCALED = READING_END + 1, FORM_SAME, FORM_COUNT };

/* ---- the packed form ---- */

/* Most of these numbers stay the same from one sample to the next, or change only a little. */
static void
list_numbers(const struct sample *s, uint64_t n[SAMPLE_NUMBERS])
{
    const uint64_t all[] = {(uint64_t)s->ms,
                            s->id.seq,
                            s->lamport - s->id.seq,
                            s->id.stream,
                            (uint64_t)(s->message_ms - s->ms),
                            2 * (uint64_t)s->count + s->is_point,
                            s->position,
                            s->ns,
                            (uint64_t)s->expires_ms,
                            s->delayed_id.stream,
                            s->delayed_id.seq};
    memcpy(n, all, sizeof all);
}

static struct sample
make_sample(const uint64_t n[SAMPLE_NUMBERS])
{
    return (struct sample){.ms         = (int64_t)n[0],
                           .id         = {n[3], n[1]},
                           .lamport    = n[2] + n[1],
                           .message_ms = (int64_t)(n[4] + n[0]),
                           .count      = (uint32_t)(n[5] / 2),
                           .is_point   = n[5] % 2,
                           .position   = (uint32_t)n[6],
                           .ns         = (uint32_t)n[7],
                           .expires_ms = (int64_t)n[8],
                           .delayed_id = {n[9], n[10]}};
}

static uint64_t
take_number(struct str *packed)
{
    uint64_t number = 0;
    CHECK(varint_take(packed, &number));
    return number;
}

/* A field is packed as the series' id minus the topic's id, or else as 0 followed by the name. */
static void
pack_reading(struct buf *out, const struct reading *r, const struct kept_series *s, uint64_t *base)
{
    uint64_t form  = r->kind;
    int64_t  value = r->integer;
    if (r->kind == READING_NUMBER && r->number > -1e12 && r->number < 1e12) {
        int64_t              scaled = (int64_t)(r->number * SCALE + (r->number < 0 ? -0.5 : 0.5));
        const struct reading back   = {.number = (double)scaled / SCALE};
        form                        = back.integer == r->integer ? FORM_SCALED : form;
        value                       = form == FORM_SCALED ? scaled : value;
    }
    if (form == READING_INTEGER && (uint64_t)value == *base)
        form = FORM_SAME;
    varint_append(out, (s ? (uint64_t)(s->id - s->topic->messages.id) : 0) * FORM_COUNT + form);
    if (!s)
        varint_append_text(out, r->field);
    if (form == READING_TEXT) {
        varint_append_text(out, r->text);
    } else if (form != READING_END && form != FORM_SAME) {
        varint_append(out, zigzag_encode((int64_t)((uint64_t)value - *base)));
        *base = (uint64_t)value;
    }
}

/* Returns false if the series has been removed in the meantime.  *last is the series of the
 * previous reading. */
static bool
unpack_reading(const struct statistics *st, const struct kept_series **last, struct str *packed,
               uint64_t *base, struct reading *r)
{
    uint64_t                  head = take_number(packed), form = head % FORM_COUNT;
    int64_t                   id = (*last)->topic->messages.id + (int64_t)(head / FORM_COUNT);
    const struct kept_series *s  = (*last)->next;
    if (!s || s->id != id)
        s = catalog_by_id(st, id);
    *last   = s ? s : *last;
    *r      = (struct reading){.field = s ? s->field : STR("")};
    r->kind = form == FORM_SCALED ? READING_NUMBER
              : form == FORM_SAME ? READING_INTEGER
                                  : (enum reading_kind)form;
    if (head < FORM_COUNT)
        CHECK(varint_take_text(packed, &r->field));
    if (form == READING_TEXT) {
        CHECK(varint_take_text(packed, &r->text));
    } else if (form != READING_END) {
        *base += form == FORM_SAME ? 0 : (uint64_t)zigzag_decode(take_number(packed));
        r->integer = (int64_t)*base;
    }
    if (form == FORM_SCALED)
        r->number = (double)r->integer / SCALE;
    return s != NULL;
}

void
buffer_read(const struct statistics *st, const struct kept_topic *t, struct field_choice fields,
            struct samples *out)
{
    const struct waiting *w                       = t->waiting;
    uint64_t              numbers[SAMPLE_NUMBERS] = {0}, bases[SAMPLE_READINGS_MAX];
    if (!w)
        return;
    memset(bases, 0, w->base_count * sizeof *bases);
    for (struct str packed = buf_str(&w->packed); packed.n > 0;) {
        for (uint64_t changed = take_number(&packed), i = 0; changed > 0; changed /= 2, i++)
            numbers[i] += changed % 2 ? (uint64_t)zigzag_decode(take_number(&packed)) : 0;
        struct sample *s = samples_extend(out, 1);
        *s               = make_sample(numbers);
        s->reading       = arena_take(&out->arena, s->count * sizeof *s->reading + 1);
        uint32_t count   = s->count;
        s->count         = 0;

        const struct kept_series *last = &t->messages;
        for (uint32_t i = 0; i < count; i++) {
            uint64_t       *base = i < w->base_count ? &bases[i] : &(uint64_t){0};
            struct reading *r    = &s->reading[s->count];
            s->count += unpack_reading(st, &last, &packed, base, r) &&
                        (!fields.wants || fields.wants(fields.ctx, r->field));
        }
    }
}

/* ---- flushing ---- */

/* Takes out of a sorted list the samples that the blocks have already.  For a list within one day,
 * returns true if the topic has any sample within the list's times. */
static bool
drop_known(struct statistics *st, struct kept_topic *t, struct samples *list)
{
    struct scan scan = {0};
    size_t      kept = 0, at = 0;
    bool        has_more = false, overlaps = false;
    for (size_t i = 0; i < list->count; i++) {
        const struct sample s = list->at[i];
        if (!span_has(scan.times, s.ms)) {
            scan_fini(&scan);
            scan     = (struct scan){.times = {s.ms, time_min(span_around(s.ms, DAY_MS).until,
                                                              list->at[list->count - 1].ms + 1)}};
            at       = 0;
            has_more = true;
        }
        while (has_more &&
               (at == scan.samples.count || sample_compare(&scan.samples.at[at], &s) < 0))
            if (at++ == scan.samples.count) {
                if (scan.has_begun && sample_compare(&scan.next, &s) < 0)
                    scan.next = s; /* any number of earlier samples may have its time */
                has_more = scan_next(st, t, &scan);
                at       = 0;
                overlaps |= has_more;
            }
        if (!has_more || sample_compare(&scan.samples.at[at], &s) != 0 ||
            scan.samples.at[at].count < s.count)
            list->at[kept++] = s;
    }
    list->count = kept;
    scan_fini(&scan);
    return overlaps;
}

void
buffer_drop(struct statistics *st, struct waiting *w)
{
    if (!w)
        return;
    st->buffer_bytes -= sizeof *w + w->base_count * sizeof *w->base + w->packed.cap;
    buf_fini(&w->packed);
    mem_free(w);
}

/* Returns the hours of a sorted list from *at up to the next gap of more than a day, and moves *at
 * there. */
static struct span
take_hours(const struct samples *list, size_t *at)
{
    struct span hours = span_around(list->at[*at].ms, HOUR_MS);
    for (; *at < list->count && list->at[*at].ms < hours.until + DAY_MS + HOUR_MS; ++*at)
        if (list->at[*at].ms >= hours.until)
            hours.until = span_around(list->at[*at].ms, HOUR_MS).until;
    return hours;
}

static void
write_fragments(struct statistics *st, struct kept_topic *t)
{
    struct samples *list = &st->flushed;
    struct waiting *w    = t->waiting;
    if (!w)
        return;
    buffer_read(st, t, (struct field_choice){0}, list);
    t->waiting = NULL;
    samples_sort(list);
    if (w->may_be_known)
        (void)drop_known(st, t, list);
    blocks_write(st, t, list->at, list->count, STAGE_FRAGMENT);
    for (size_t i = 0; w->lacks_rows && i < list->count;)
        derive_soon(st, t, take_hours(list, &i));
    samples_reset(list);
    buffer_drop(st, w);
}

static void
mark_busy(struct statistics *st, struct kept_topic *t)
{
    if (!t->is_busy)
        CHECK(buf_add(&st->busy_topics,
                      (struct str){(const uint8_t *)&t->messages.id, sizeof(int64_t)}) == ERR_OK);
    t->is_busy = true;
}

bool
buffer_has_bulk(const struct statistics *st)
{
    return st->packed_topic_count >= BULK_TOPICS_MIN;
}

static size_t
find_limit_bytes(const struct statistics *st)
{
    size_t bytes =
        st->fields.count * (buffer_has_bulk(st) ? BULK_SERIES_BUFFER_BYTES : SERIES_BUFFER_BYTES);
    return bytes > BUFFER_BYTES_MIN ? bytes : BUFFER_BYTES_MIN;
}

bool
buffer_is_nearly_full(const struct statistics *st)
{
    return st->buffer_bytes >= find_limit_bytes(st) / 8 * 7;
}

void
buffer_bypass(struct statistics *st, struct kept_topic *t, struct samples *list, struct str packed)
{
    size_t count = list->count;
    mark_busy(st, t);
    samples_sort(list);
    bool overlaps = drop_known(st, t, list);
    bool is_whole = packed.n > 0 && list->count == count &&
                    span_has(span_around(list->at->ms, DAY_MS), list->at[count - 1].ms);
    if (is_whole)
        blocks_write_packed(st, t, list, packed);
    else
        blocks_write(st, t, list->at, list->count, STAGE_FRAGMENT);
    if (is_whole && !overlaps && derive_from_samples(st, t, list))
        return;
    for (size_t i = 0; i < list->count;)
        derive_later(st, t, take_hours(list, &i));
}

void
buffer_settle_topic(struct statistics *st, struct kept_topic *t)
{
    write_fragments(st, t);
    derive_rows(st, t, t->underived);
    t->underived = SPAN_NONE;
}

/* The order of the ids fills the pages of the index best. */
static void
settle_topics(struct statistics *st, size_t count_max)
{
    int64_t *ids   = (int64_t *)(void *)st->busy_topics.p;
    size_t   count = st->busy_topics.n / sizeof *ids;
    size_t   taken = count < count_max ? count : count_max;
    if (count == 0)
        return;
    qsort(ids, count, sizeof *ids, keeper_compare_numbers);
    for (size_t i = 0; i < taken; i++) {
        struct kept_topic *t = catalog_topic_by_id(st, ids[i]);
        if (!t)
            continue;
        buffer_settle_topic(st, t);
        t->is_busy = false;
    }
    st->busy_topics.n -= taken * sizeof *ids;
    memmove(ids, ids + taken, st->busy_topics.n);
}

bool
buffer_flush_some(struct statistics *st)
{
    settle_topics(st, FLUSHED_AT_ONCE);
    return st->busy_topics.n > 0;
}

void
buffer_flush(struct statistics *st)
{
    settle_topics(st, SIZE_MAX);
    st->packed_topic_count = 0;
}

void
buffer_add(struct statistics *st, struct kept_topic *t, const struct sample *s,
           struct kept_series *const *series, bool lacks_rows)
{
    size_t weight = sample_weight(s);
    if (st->buffer_bytes >= find_limit_bytes(st))
        buffer_flush(st);
    if (t->waiting && (t->waiting->sample_count == BLOCK_SAMPLES_MAX ||
                       t->waiting->weight + weight > BLOCK_READINGS_MAX))
        write_fragments(st, t);
    st->packed_topic_count += !t->is_busy && t->rule.omits_lines;
    mark_busy(st, t);
    if (!t->waiting) {
        size_t bytes           = sizeof *t->waiting + s->count * sizeof *t->waiting->base;
        t->waiting             = mem_new(bytes);
        t->waiting->base_count = s->count;
        st->buffer_bytes += bytes;
    }
    struct waiting *w = t->waiting;
    uint64_t        before[SAMPLE_NUMBERS], numbers[SAMPLE_NUMBERS], changed = 0;
    list_numbers(&w->last, before);
    list_numbers(s, numbers);
    for (int i = 0; i < SAMPLE_NUMBERS; i++)
        changed |= (uint64_t)(numbers[i] != before[i]) << i;
    st->buffer_bytes -= w->packed.cap;
    /* Doubling the room of all topics at once would nearly double the broker's memory. */
    if (w->packed.cap - w->packed.n < w->packed.n / 32)
        buf_reserve(&w->packed, w->packed.cap + w->packed.cap / 8);
    varint_append(&w->packed, changed);
    for (int i = 0; i < SAMPLE_NUMBERS; i++)
        if (numbers[i] != before[i])
            varint_append(&w->packed, zigzag_encode((int64_t)(numbers[i] - before[i])));
    for (uint32_t i = 0; i < s->count; i++)
        pack_reading(&w->packed, &s->reading[i], series[i],
                     i < w->base_count ? &w->base[i] : &(uint64_t){0});
    st->buffer_bytes += w->packed.cap;
    w->last  = *s;
    w->times = span_hull(w->times, (struct span){s->ms, s->ms + 1});
    w->sample_count++;
    w->weight += (uint32_t)weight;
    w->lacks_rows |= lacks_rows;
    catalog_extend(st, &t->messages, s->ms);
    kinds_note(st, t, s, series);
}
