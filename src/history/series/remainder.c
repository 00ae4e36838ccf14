#include "history/series/remainder.h"

#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "history/decode/influx_topic.h"

#include <math.h>
#include <stdlib.h>

struct bare_row {
    const struct claim *claim;
    struct split_row    row;
};

void
remainder_init(struct remainder *r, struct series_set *set)
{
    *r = (struct remainder){set, .times = set->range};
}

void
remainder_fini(struct remainder *r)
{
    size_t claim_at = 0, row_at = 0;
    for (struct bare_row *bare; (bare = map_next(&r->bare_rows, &row_at)); mem_free(bare))
        split_row_reset(&bare->row, r->set);
    for (struct claim *claim; (claim = map_next(&r->claims, &claim_at));)
        for (struct claim *next; claim; claim = next) {
            next = claim->next;
            mem_free(claim);
        }
    map_fini(&r->bare_rows);
    map_fini(&r->claims);
    buf_fini(&r->milestones);
    vector_fini(&r->cursor);
    ids_clear(&r->decoded);
    ids_clear(&r->unread);
}

/* ---- what the statistics have given ---- */

static bool
has_topic(const void *claim, const void *topic)
{
    return str_eq(((const struct claim *)claim)->leg.from, *(const struct str *)topic);
}

static struct claim *
find_claim(const struct remainder *r, struct str topic)
{
    return map_find(&r->claims, hash64(topic), has_topic, &topic);
}

struct claim *
remainder_claim(struct remainder *r, const struct leg *leg, int64_t id)
{
    struct claim *first = find_claim(r, leg->from);
    struct claim *claim = mem_new(sizeof *claim + leg->from.n + leg->to.n);
    uint8_t      *text  = (uint8_t *)(claim + 1);

    *claim = (struct claim){
        .id = id, .times = SPAN_NONE, .leg.times = leg->times, .next = first ? first->next : NULL};
    claim->topic = claim->leg.from = str_copy(&text, leg->from);
    if (leg->to.n > 0)
        claim->topic = claim->leg.to = str_copy(&text, leg->to);
    if (first)
        first->next = claim;
    else
        map_add(&r->claims, hash64(leg->from), claim);
    return claim;
}

void
remainder_enter_claim(struct remainder *r, const struct claim *claim)
{
    series_enter_leg(r->set, claim && claim->leg.to.n > 0 ? &claim->leg : NULL);
}

void
remainder_add_milestone(struct remainder *r, const struct milestone *m)
{
    CHECK(buf_add(&r->milestones, (struct str){(const uint8_t *)m, sizeof *m}) == ERR_OK);
}

/* Returns true if the statistics had counted the message when the query came to its reading. */
static bool
was_counted(const struct remainder *r, const struct claim *claim, const struct entry *e, int64_t ms)
{
    const struct milestone *all = (const void *)r->milestones.p;
    size_t                  low = 0, high = r->milestones.n / sizeof *all;
    if (vector_has(&r->cursor, e->mark) || ids_meet(&r->decoded, id_range_of(e->mark)))
        return true;
    while (low < high) {
        size_t                  middle = (low + high) / 2;
        const struct milestone *m      = &all[middle];
        if (span_has(m->period, ms) ? claim->id >= m->topic_id
                                    : (ms < m->period.from) == r->set->is_backward)
            low = middle + 1;
        else
            high = middle;
    }
    return low > 0 && span_has(claim->times, ms) && e->lsn < all[low - 1].lsn;
}

/* ---- bare rows ---- */

static uint64_t
hash_row(const struct claim *claim, uint32_t field, struct span times)
{
    const int64_t key[] = {
        claim->id,  claim->leg.times.from, (int64_t)hash64(claim->topic), field, times.from,
        times.until};
    return hash64((struct str){(const uint8_t *)key, sizeof key});
}

bool
remainder_take_row(struct remainder *r, const struct claim *claim, struct split_row *row)
{
    uint64_t         hash = hash_row(claim, row->field, row->times);
    struct bare_row *bare = map_get(&r->bare_rows, hash);
    if (!bare && r->bare_rows.count >= series_points_max(r->set))
        return false;
    if (!bare) { /* two paths may have the same flat name, and then share the row */
        bare  = mem_new(sizeof *bare);
        *bare = (struct bare_row){claim,
                                  {.times     = row->times,
                                   .field     = row->field,
                                   .is_single = r->set->need == NEEDS_MESSAGES}};
        map_add(&r->bare_rows, hash, bare);
    }
    summary_merge(&bare->row.values, &row->values);
    split_row_reset(row, r->set);
    r->bare_times = span_hull(r->bare_times, row->times);
    return true;
}

static void
add_to_bare_row(struct remainder *r, const struct claim *claim, uint32_t field, int64_t ms,
                double value)
{
    struct bare_row *bare =
        map_get(&r->bare_rows, hash_row(claim, field, span_around(ms, STEP_MS)));
    if (!bare)
        bare = map_get(&r->bare_rows, hash_row(claim, field, span_around(ms, HOUR_MS)));
    if (bare && !isnan(value) && r->set->outcome == SERIES_OK)
        split_row_add(&bare->row, r->set, &(struct sample){.ms = ms}, value);
}

static int
compare_rows(const void *a, const void *b)
{
    const struct bare_row *x = *(const void *const *)a, *y = *(const void *const *)b;
    if (x->row.times.from != y->row.times.from)
        return x->row.times.from < y->row.times.from ? -1 : 1;
    return (x->claim->id > y->claim->id) - (x->claim->id < y->claim->id);
}

/* A set takes its points fastest in the order of time. */
void
remainder_settle(struct remainder *r)
{
    size_t            count = r->bare_rows.count;
    struct bare_row **all   = mem_new((count + 1) * sizeof(struct bare_row *));
    for (size_t i = 0, at = 0; i < count; i++)
        all[i] = map_next(&r->bare_rows, &at);
    qsort((void *)all, count, sizeof(struct bare_row *), compare_rows);
    for (size_t i = 0; i < count; i++) {
        remainder_enter_claim(r, all[i]->claim);
        split_row_settle(&all[i]->row, r->set, all[i]->claim->topic);
    }
    series_enter_leg(r->set, NULL);
    mem_free((void *)all);
}

/* ---- passes ---- */

static struct span
widen(struct span times)
{
    return span_is_empty(times)
               ? times
               : (struct span){times.from - READING_LATE_MS, times.until + READING_LATE_MS};
}

/* A reading may come long after its time. */
static struct span
widen_for_late_readings(struct span times)
{
    return span_is_empty(times) ? times : (struct span){times.from - READING_AHEAD_MS, FAR_MS};
}

struct span
remainder_next_pass(struct remainder *r, struct str filter)
{
    const struct span unkept =
        span_hull(widen(span_common(r->times, (struct span){-FAR_MS, r->kept_from_ms})),
                  widen_for_late_readings(r->unread.count > 0 ? r->times : r->bare_times));
    if (r->pass < PASS_UNKEPT && r->claims.count > 0 && !span_is_empty(unkept) &&
        r->set->need != NEEDS_NAMES) {
        r->pass = PASS_UNKEPT;
        return unkept;
    }
    if (r->pass < PASS_OTHER_TOPICS && r->cursor.count > 0 && !r->has_all_topics &&
        !(filter_is_literal(filter) && !r->set->renames && find_claim(r, filter))) {
        r->pass = PASS_OTHER_TOPICS;
        return influx_topic_has_prefix(filter) ? SPAN_ALL
                                               : widen(r->times); /* points have any time */
    }
    r->pass = PASS_NEWER;
    if (r->set->need == NEEDS_FIGURES) /* any of them may be the last one before the range */
        return SPAN_ALL;
    return widen_for_late_readings(span_hull(r->times, r->bare_times));
}

bool
remainder_wants_topic(const struct remainder *r, struct str topic)
{
    return r->pass == PASS_NEWER || (find_claim(r, topic) != NULL) == (r->pass == PASS_UNKEPT);
}

bool
remainder_sift(struct remainder *r, const struct entry *e)
{
    double              values[SERIES_SET_FIELDS_MAX];
    const struct claim *claim = find_claim(r, e->topic);
    const struct leg   *leg   = r->set->leg;
    while (leg && claim &&
           !(str_eq(claim->leg.to, leg->to) && span_meets(claim->leg.times, leg->times)))
        claim = claim->next;
    if (!claim)
        return true;
    int64_t ms = series_time_of(r->set, e);
    if (ms < r->kept_from_ms || !was_counted(r, claim, e, ms))
        return true;
    bool is_unread = ids_meet(&r->unread, id_range_of(e->mark));
    if (!span_has(r->bare_times, ms))
        return is_unread;
    series_find_values(r->set, e, values);
    for (uint32_t i = 0, count = r->set->field_count; i < count; i++)
        add_to_bare_row(r, claim, i, ms, values[i]);
    add_to_bare_row(r, claim, SERIES_MESSAGES, ms, 0);
    return is_unread;
}
