#include "automation/alarms/mute_list.h"

#include "base/mem.h"
#include "base/text.h"
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"

#include <stdlib.h>

enum { IN_FIRST = 1, IN_SECOND = 2 };

/* The lines of two records. */
struct pile {
    struct str alarm;
    uint32_t   count;
    struct piled_line {
        struct mute_line line;
        unsigned         records; /* IN_FIRST, IN_SECOND or both */
    } at[2 * MUTE_LINES_MAX];
};

bool
mute_list_covers(struct str wide, struct str filter)
{
    return wide.n == 0 || (filter.n > 0 && filter_covers(wide, filter));
}

static bool
take_time(struct str *line, int64_t *ms)
{
    uint64_t number   = 0;
    bool     is_valid = str_to_u64(str_take_until(line, ' '), &number) && number <= INT64_MAX / 2;
    *ms               = (int64_t)number;
    return is_valid;
}

bool
mute_list_next(struct str *rest, struct mute_line *line)
{
    while (text_next_line(rest, &line->filter))
        if (take_time(&line->filter, &line->from_ms) && take_time(&line->filter, &line->until_ms) &&
            (line->filter.n == 0 || !filter_problem(line->filter)))
            return true;
    return false;
}

static struct piled_line *
find_line(struct pile *p, struct mute_line line)
{
    for (uint32_t i = 0; i < p->count; i++)
        if (p->at[i].line.from_ms == line.from_ms && str_eq(p->at[i].line.filter, line.filter))
            return &p->at[i];
    return NULL;
}

static void
end_line_by(struct mute_line *line, int64_t ms)
{
    line->until_ms = ms < line->until_ms ? ms : line->until_ms;
}

/* An unmute only ends the mutes that it covers.  All other covered lines go. */
static bool
takes_place_of(struct mute_line later, struct mute_line covered)
{
    return later.until_ms != 0 || covered.until_ms == 0;
}

static void
add_record(struct pile *p, struct str record, unsigned which)
{
    struct mute_line line;
    text_next_line(&record, &p->alarm);
    for (uint32_t n = 0; n < MUTE_LINES_MAX && mute_list_next(&record, &line); n++) {
        struct piled_line *same = find_line(p, line);
        if (!same)
            *(same = &p->at[p->count++]) = (struct piled_line){line, 0};
        same->records |= which;
        end_line_by(&same->line, line.until_ms);
    }
}

static int
compare_beginnings(const void *first, const void *second)
{
    const struct mute_line *a = first, *b = second;
    return a->from_ms != b->from_ms ? (a->from_ms < b->from_ms ? 1 : -1)
                                    : str_compare(a->filter, b->filter);
}

static int
compare_ends(const void *first, const void *second)
{
    const struct mute_line *a = first, *b = second;
    int64_t                 a_ms = a->until_ms != 0 ? a->until_ms : a->from_ms;
    int64_t                 b_ms = b->until_ms != 0 ? b->until_ms : b->from_ms;
    return a_ms != b_ms ? (a_ms < b_ms ? 1 : -1) : compare_beginnings(a, b);
}

/* Applies the later lines of each record to the earlier ones of the other record. */
static void
reconcile_lines(struct pile *p, int64_t plausible_ms)
{
    uint32_t kept = 0;
    qsort(p->at, p->count, sizeof *p->at, compare_beginnings);
    for (uint32_t i = 0; i < p->count; i++) {
        struct piled_line x           = p->at[i];
        bool              is_replaced = false;
        for (const struct piled_line *y = p->at; y < p->at + kept && !is_replaced; y++) {
            if (y->records & x.records || y->line.from_ms == x.line.from_ms ||
                (y->records == IN_SECOND && y->line.from_ms > plausible_ms) ||
                !mute_list_covers(y->line.filter, x.line.filter))
                continue;
            is_replaced = takes_place_of(y->line, x.line);
            end_line_by(&x.line, y->line.from_ms);
        }
        if (!is_replaced)
            p->at[kept++] = x;
    }
    p->count = kept;
}

/* The same lines always give the same text, with the newest line first. */
static void
write_record(struct pile *p, struct buf *out)
{
    qsort(p->at, p->count, sizeof *p->at, compare_ends);
    p->count = p->count < MUTE_LINES_MAX ? p->count : MUTE_LINES_MAX;
    qsort(p->at, p->count, sizeof *p->at, compare_beginnings);
    buf_sayf(out, "%.*s\n", STR_ARG(p->alarm));
    for (const struct piled_line *x = p->at; x < p->at + p->count; x++)
        buf_sayf(out, "%lld %lld %.*s\n", (long long)x->line.from_ms, (long long)x->line.until_ms,
                 STR_ARG(x->line.filter));
}

/* A covered line from a clock that is ahead stays, as one that has ended.  Without it, a merge
 * would take the change for the earlier of the two. */
void
mute_list_change(struct str record, struct str alarm, struct mute_line change, struct buf *out)
{
    struct pile *p = mem_new(sizeof *p);
    add_record(p, record, IN_FIRST);
    p->alarm       = alarm;
    int64_t now_ms = change.from_ms;
    while (find_line(p, change))
        change.from_ms++;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < p->count; i++) {
        struct mute_line line       = p->at[i].line;
        bool             is_covered = mute_list_covers(change.filter, line.filter);
        if (is_covered)
            end_line_by(&line, now_ms);
        if (!is_covered || line.from_ms >= change.from_ms || !takes_place_of(change, line))
            p->at[kept++].line = line;
    }
    p->at[kept].line = change;
    p->count         = kept + 1;
    write_record(p, out);
    mem_free(p);
}

bool
mute_list_merge(struct str winner, struct str loser, int64_t plausible_ms, struct buf *out)
{
    if (winner.n == 0 || loser.n == 0)
        return false;
    struct pile *p     = mem_new(sizeof *p);
    struct buf   alone = {0}, merged = {0};
    add_record(p, winner, IN_FIRST);
    write_record(p, &alone);
    add_record(p, loser, IN_SECOND);
    reconcile_lines(p, plausible_ms);
    write_record(p, &merged);
    bool differs = !str_eq(buf_str(&alone), buf_str(&merged));
    if (differs)
        CHECK(buf_add(out, buf_str(&merged)) == ERR_OK);
    buf_fini(&alone);
    buf_fini(&merged);
    mem_free(p);
    return differs;
}
