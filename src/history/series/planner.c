#include "history/series/planner.h"

#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"

void
planner_reset(struct planner *p)
{
    size_t at = 0;
    for (struct claim *claim; (claim = map_next(&p->claims, &at));)
        mem_free(claim);
    map_fini(&p->claims);
    buf_fini(&p->milestones);
    vector_fini(&p->cursor);
    ids_clear(&p->decoded);
    *p = (struct planner){p->query, .times = p->query->range};
}

static bool
has_topic(const void *claim, const void *topic)
{
    return str_eq(((const struct claim *)claim)->topic, *(const struct str *)topic);
}

struct claim *
planner_find_claim(const struct planner *p, struct str topic)
{
    return p->claims.count > 0 ? map_find(&p->claims, hash64(topic), has_topic, &topic) : NULL;
}

struct claim *
planner_claim(struct planner *p, struct str topic, int64_t id)
{
    struct claim *claim = mem_new(sizeof *claim + topic.n);
    uint8_t      *text  = (uint8_t *)(claim + 1);
    *claim = (struct claim){str_copy(&text, topic), id, SPAN_NONE, SPAN_NONE, -FAR_MS, 0, -FAR_MS};
    map_add(&p->claims, hash64(topic), claim);
    return claim;
}

void
planner_note_missing(struct planner *p, struct claim *claim, struct span times)
{
    claim->missing = span_hull(claim->missing, span_common(times, p->gaps));
    p->missing     = span_hull(p->missing, claim->missing);
}

/* Returns true if the statistics had counted the message when the query came to its reading. */
static bool
was_counted(const struct planner *p, const struct claim *claim, const struct entry *e, int64_t ms)
{
    const struct milestone *all = (const void *)p->milestones.p;
    size_t                  low = 0, high = p->milestones.n / sizeof *all;
    if (vector_has(&p->cursor, e->mark) || ids_meet(&p->decoded, id_range_of(e->mark)))
        return true;
    while (low < high) {
        size_t                  middle = (low + high) / 2;
        const struct milestone *m      = &all[middle];
        if (span_has(m->period, ms) ? claim->rank >= m->rank
                                    : (ms < m->period.from) == p->query->is_backward)
            low = middle + 1;
        else
            high = middle;
    }
    return low > 0 && span_has(claim->times, ms) && e->lsn < all[low - 1].lsn;
}

enum sample_verdict
planner_judge(const struct planner *p, const struct claim *claim, const struct entry *e, int64_t ms)
{
    if (!claim || ms < claim->kept_from_ms)
        return SAMPLE_UNKEPT;
    if (!was_counted(p, claim, e, ms))
        return SAMPLE_UNCOUNTED;
    bool is_unread = p->lacks_texts && p->pass <= PASS_UNKEPT && span_has(p->times, ms) &&
                     !ids_meet(&p->decoded, id_range_of(e->mark));
    return is_unread || span_has(claim->missing, ms) ? SAMPLE_MISSING : SAMPLE_GIVEN;
}

/* ---- passes ---- */

static struct span
widen(struct span times)
{
    return span_is_empty(times)
               ? times
               : (struct span){times.from - READING_LATE_MS, times.until + READING_LATE_MS};
}

/* A reading may come long after its time, and a written point also long before it. */
static struct span
widen_fully(bool has_points, struct span times)
{
    return span_is_empty(times)
               ? times
               : (struct span){has_points ? -FAR_MS : times.from - READING_AHEAD_MS, FAR_MS};
}

struct span
planner_next_pass(struct planner *p, bool has_points)
{
    const struct span old  = {-FAR_MS, p->kept_from_ms};
    const struct span gone = span_hull(p->missing, p->dropped);
    const struct span lost = span_hull(gone, p->lacks_texts ? p->times : SPAN_NONE);
    const struct span unkept =
        span_hull(widen(span_common(p->times, old)), widen_fully(has_points, lost));
    if (p->pass < PASS_IMPORTS && !span_is_empty(gone) && p->query->need != NEEDS_NAMES) {
        p->pass = PASS_IMPORTS;
        return SPAN_ALL;
    }
    if (p->pass < PASS_UNKEPT && p->claims.count > 0 && !span_is_empty(unkept) &&
        p->query->need != NEEDS_NAMES) {
        p->pass = PASS_UNKEPT;
        return unkept;
    }
    if (p->pass < PASS_OTHER_TOPICS && p->cursor.count > 0 && !p->has_all_topics) {
        p->pass = PASS_OTHER_TOPICS;
        return has_points ? SPAN_ALL
                          : span_hull(widen(p->times), widen_fully(has_points, p->dropped));
    }
    p->pass = PASS_NEWER;
    /* For figures, any of these messages may have the last reading before the range. */
    return p->query->need == NEEDS_FIGURES ? SPAN_ALL : widen_fully(has_points, p->times);
}

bool
planner_wants_topic(const struct planner *p, struct str topic)
{
    return p->pass == PASS_NEWER ||
           (planner_find_claim(p, topic) != NULL) == (p->pass == PASS_UNKEPT);
}

/* ---- probes ---- */

bool
planner_expects_rows(const struct reading_rules *rules, struct str filter)
{
    return rules && (!filter_is_literal(filter) || reading_rules_find(rules, filter).is_counted);
}

enum log_probe
planner_probe_end(const struct reading_rules *rules, struct str filter, bool needs_only_last,
                  enum log_probe done)
{
    if (done == PROBE_LOG || planner_expects_rows(rules, filter))
        return PROBE_NONE;
    return done == PROBE_NONE && needs_only_last && filter_is_literal(filter) ? PROBE_NEWEST
                                                                              : PROBE_LOG;
}

/* The newest messages reveal the topics without statistics that are silent in the range. */
enum log_probe
planner_probe_start(const struct series_query *q, enum log_probe done)
{
    if (done != PROBE_NONE)
        return done == PROBE_NEWEST ? PROBE_LOG : PROBE_NONE;
    bool has_uncounted = !q->rules || q->filter.p[0] == '$';
    for (uint32_t i = 0; !has_uncounted && i < q->rules->count; i++)
        has_uncounted = !q->rules->at[i].is_counted;
    return has_uncounted && !filter_is_literal(q->filter) ? PROBE_NEWEST : PROBE_LOG;
}

/* The statistics may have a later reading under an old name. */
bool
planner_trusts_probe(const struct series_query *q, bool is_renamed)
{
    return q->probe == PROBE_NEWEST && !(is_renamed && q->rules);
}
