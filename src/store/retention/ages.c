#include "store/retention/ages.h"

#include "base/trace.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- spans ---- */

static uint64_t
end_of(const struct age_spans *s)
{
    return s->count > 0 ? s->at[s->count - 1].upto : 0;
}

/* Returns the correction for the row at `lsn`, which is 0 after the last span. */
static int64_t
add_at(const struct age_spans *s, uint64_t lsn)
{
    uint32_t low = 0, high = s->count;
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        if (s->at[mid].upto < lsn)
            low = mid + 1;
        else
            high = mid;
    }
    return low < s->count ? s->at[low].add_ms : 0;
}

/* Merges the two neighbours that differ least.  The result takes the larger correction, so no row
 * becomes older. */
static void
join_two(struct age_spans *s)
{
    uint32_t at    = 0;
    int64_t  least = INT64_MAX;
    for (uint32_t i = 0; i + 1 < s->count; i++) {
        int64_t differ = llabs(s->at[i].add_ms - s->at[i + 1].add_ms);
        if (differ < least) {
            least = differ;
            at    = i;
        }
    }
    if (s->at[at].add_ms > s->at[at + 1].add_ms)
        s->at[at + 1].add_ms = s->at[at].add_ms;
    s->count--;
    memmove(&s->at[at], &s->at[at + 1], (s->count - at) * sizeof *s->at);
}

/* Merges equal neighbours, drops trailing spans that add nothing, and enforces AGE_SPANS_MAX. */
static void
normalize_spans(struct age_spans *s)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        if (n > 0 && s->at[n - 1].add_ms == s->at[i].add_ms)
            n--;
        s->at[n++] = s->at[i];
    }
    while (n > 0 && s->at[n - 1].add_ms == 0)
        n--;
    s->count = n;
    while (s->count > AGE_SPANS_MAX)
        join_two(s);
}

static void
append_span(struct age_spans *s, uint64_t upto, int64_t add_ms)
{
    if (upto > end_of(s))
        s->at[s->count++] = (struct age_span){upto, add_ms};
}

static void
cut_spans(struct age_spans *s, uint64_t lsn)
{
    while (s->count > 1 && s->at[s->count - 2].upto >= lsn)
        s->count--;
    if (end_of(s) > lsn)
        s->at[s->count - 1].upto = lsn;
    if (lsn == 0)
        s->count = 0;
}

static void
forget_spans(struct age_spans *s, uint64_t lsn)
{
    uint32_t n = 0;
    while (n < s->count && s->at[n].upto < lsn)
        n++;
    s->count -= n;
    memmove(s->at, s->at + n, s->count * sizeof *s->at);
}

/* ---- the clock ---- */

static int64_t
settles_ms(const struct ages *a)
{
    return a->settles_ms > 0 ? (int64_t)a->settles_ms - 1 : AGE_SETTLES_MS;
}

/* The clock has moved by `ms` without that time passing.  Adds `ms` to the times of all rows up to
 * `lsn`, so that their ages stay the same. */
static void
add_clock_step(struct ages *a, uint64_t lsn, int64_t ms)
{
    for (uint32_t i = 0; i < a->clock.count; i++)
        a->clock.at[i].add_ms += ms;
    append_span(&a->clock, lsn, ms);
    normalize_spans(&a->clock);
    a->is_dirty = true;
}

static void
warn_about_clock(struct wall from, struct wall to, const char *what, const char *instead)
{
    char was[WALL_TEXT_BYTES], is[WALL_TEXT_BYTES];
    wall_text(from, was);
    wall_text(to, is);
    tracef(TRACE_WARN,
           "%s %s %s %s: retention uses the time that really passed, so no message is removed "
           "because of this. If %s is wrong, set the clock and check NTP (timedatectl)",
           what, was, instead, is, is);
}

/* Returns the time of the last write before this start, or a later time.  `newest` is the time of
 * the last row, already corrected to the clock of the checkpoint.
 *
 * Rows long after the checkpoint were written by an older release, which writes no checkpoints.
 * Its clock is unknown, so neither the time between the checkpoint and those rows nor the downtime
 * counts. */
static struct wall
last_write_time(struct ages *a, uint64_t lsn, struct wall newest)
{
    int64_t since = newest.ms - a->checkpoint.ms;
    if (a->checkpoint_lsn == lsn)
        return since > 0 ? newest : a->checkpoint;
    if (a->checkpoint_lsn > 0 && since >= 0 && since <= 2 * AGE_CHECKPOINT_MS)
        return newest;
    if (a->checkpoint_lsn > 0 && a->checkpoint_lsn < lsn)
        add_clock_step(a, a->checkpoint_lsn, since);
    a->was_synced = false;
    return newest;
}

/* Runs at the first reading of the clock.  The downtime does not count as age for now;
 * count_downtime() may add it later. */
static void
start_clock(struct ages *a, const struct clocks *c, uint64_t lsn, struct wall newest)
{
    a->has_begun = true;
    a->began_ms  = c->boot_ms;
    a->ahead_ms  = c->wall.ms - (int64_t)c->boot_ms;
    if (lsn == 0)
        return;
    struct wall last     = last_write_time(a, lsn, ages_adjusted(a, lsn, newest));
    int64_t     downtime = c->wall.ms - last.ms;
    if (llabs(downtime) < AGE_STEP_MS)
        return;
    add_clock_step(a, lsn, downtime);
    if (downtime > 0 && a->was_synced)
        a->downtime = (struct age_span){lsn, downtime};
    if (downtime < -AGE_JUMP_MS)
        warn_about_clock(last, c->wall, "the log was written until", "and the clock says");
}

static void
handle_jump(struct ages *a, struct wall from, struct wall to, uint64_t lsn)
{
    int64_t by      = to.ms - from.ms;
    bool    was_off = llabs(a->jumped_ms) >= AGE_JUMP_MS;
    a->ahead_ms += by;
    a->jumped_ms += by;
    add_clock_step(a, lsn, by);
    a->downtime.add_ms -= llabs(by); /* this much of the downtime may be an error */
    if (llabs(by) < AGE_JUMP_MS)
        return;
    a->downtime.add_ms = 0;
    if (!was_off || llabs(a->jumped_ms) >= AGE_JUMP_MS)
        warn_about_clock(from, to, "the clock was set from", "to");
    else
        tracef(TRACE_INFO, "the clock was set back to where it was before");
}

/* The process has run for an hour.  If the clock is still synchronised, the downtime now counts. */
static void
count_downtime(struct ages *a)
{
    for (uint32_t i = 0; a->is_synced && a->downtime.add_ms > 0 && i < a->clock.count; i++)
        if (a->clock.at[i].upto <= a->downtime.upto)
            a->clock.at[i].add_ms -= a->downtime.add_ms;
    normalize_spans(&a->clock);
    a->is_dirty = true;
    a->downtime = (struct age_span){0};
}

struct wall
ages_now(struct ages *a, const struct clocks *c, uint64_t lsn, struct wall newest)
{
    a->is_synced = c->is_synced;
    if (!a->has_begun)
        start_clock(a, c, lsn, newest);
    struct wall now = {(int64_t)c->boot_ms + a->ahead_ms};
    if (llabs(c->wall.ms - now.ms) >= AGE_STEP_MS) {
        handle_jump(a, now, c->wall, lsn);
        now = c->wall;
    }
    if (a->downtime.upto > 0 && (int64_t)(c->boot_ms - a->began_ms) >= settles_ms(a))
        count_downtime(a);
    a->now = now;
    return now;
}

void
ages_restart(struct ages *a)
{
    *a = (struct ages){.clock          = a->clock,
                       .pulled         = a->pulled,
                       .checkpoint     = a->checkpoint,
                       .checkpoint_lsn = a->checkpoint_lsn,
                       .was_synced     = a->was_synced,
                       .settles_ms     = a->settles_ms};
}

/* ---- ages ---- */

struct wall
ages_adjusted(const struct ages *a, uint64_t lsn, struct wall row)
{
    return (struct wall){row.ms + add_at(&a->clock, lsn)};
}

struct wall
ages_arrival(const struct ages *a, uint64_t lsn, struct wall row)
{
    return (struct wall){row.ms + add_at(&a->clock, lsn) + add_at(&a->pulled, lsn)};
}

struct wall
ages_guess(const struct ages *a, uint64_t lsn, struct wall row)
{
    bool is_known = a->was_synced || a->checkpoint_lsn == 0;
    return is_known ? ages_adjusted(a, lsn, row) : (struct wall){INT64_MAX / 4};
}

/* A broker that catches up pulls a peer's log in order, so the ages of the batches fall slowly and
 * one span can serve many batches. */
static bool
fits_the_last(struct ages *a, uint64_t first, int64_t add_ms)
{
    int64_t far = a->run_ms - a->run_ms / 16 + 100;
    return a->run_ms < 0 && first == end_of(&a->pulled) + 1 && add_ms <= far;
}

void
ages_add_pulled(struct ages *a, uint64_t first, uint64_t last, uint64_t age_ms)
{
    struct age_spans *s      = &a->pulled;
    int64_t           add_ms = age_ms < INT64_MAX / 4 ? -(int64_t)age_ms : -INT64_MAX / 4;
    if (add_ms == 0 || first <= end_of(s))
        return;
    if (fits_the_last(a, first, add_ms)) { /* saved with the next span, or within a minute */
        struct age_span *run = &s->at[s->count - 1];
        run->upto            = last;
        run->add_ms          = add_ms > run->add_ms ? add_ms : run->add_ms;
        return;
    }
    append_span(s, first - 1, 0);
    append_span(s, last, add_ms);
    normalize_spans(s);
    a->run_ms   = add_ms;
    a->is_dirty = true;
}

/* ---- on disk ---- */

bool
ages_checkpoint(struct ages *a, struct wall now, uint64_t lsn)
{
    int64_t since = now.ms - a->checkpoint.ms;
    if (!a->has_begun || lsn == 0)
        return false;
    if (!a->is_dirty && a->is_synced == a->was_synced && since >= 0 && since < AGE_CHECKPOINT_MS &&
        a->checkpoint_lsn > 0)
        return false;
    a->checkpoint     = now;
    a->checkpoint_lsn = lsn;
    a->was_synced     = a->is_synced;
    a->is_dirty       = true;
    return true;
}

bool
ages_tick(struct ages *a, uint64_t lsn)
{
    int64_t since = a->now.ms - a->checkpoint.ms;
    a->is_dirty |= since < 0 || since >= settles_ms(a);
    return a->is_dirty && ages_checkpoint(a, a->now, lsn);
}

void
ages_cut(struct ages *a, uint64_t lsn)
{
    cut_spans(&a->clock, lsn);
    cut_spans(&a->pulled, lsn);
    a->run_ms = 0;
}

void
ages_forget(struct ages *a, uint64_t lsn)
{
    forget_spans(&a->clock, lsn);
    forget_spans(&a->pulled, lsn);
}

size_t
ages_text(const struct ages *a, char text[AGES_TEXT_BYTES])
{
    int n = snprintf(text, AGES_TEXT_BYTES, "%" PRId64 " %" PRIu64 " %d", a->checkpoint.ms,
                     a->checkpoint_lsn, a->was_synced);
    for (uint32_t i = 0; i < a->clock.count; i++)
        n += snprintf(text + n, AGES_TEXT_BYTES - (size_t)n, " %" PRIu64 ":%" PRId64,
                      a->clock.at[i].upto, a->clock.at[i].add_ms);
    for (uint32_t i = 0; i < a->pulled.count; i++)
        n += snprintf(text + n, AGES_TEXT_BYTES - (size_t)n, " %" PRIu64 "-%" PRId64,
                      a->pulled.at[i].upto, -a->pulled.at[i].add_ms);
    return (size_t)n;
}

/* Parses one span.  Returns the position after it, or NULL if the text is not a valid span. */
static const char *
read_span(struct ages *a, const char *at)
{
    char             *end;
    uint64_t          upto = strtoull(at, &end, 10);
    struct age_spans *s    = *end == ':' ? &a->clock : &a->pulled;
    if ((*end != ':' && *end != '-') || upto <= end_of(s) || s->count == AGE_SPANS_MAX)
        return NULL;
    const char *number = end + 1;
    int64_t     ms     = strtoll(number, &end, 10);
    s->at[s->count++]  = (struct age_span){upto, s == &a->clock ? ms : -ms};
    return end > number && llabs(ms) <= INT64_MAX / 4 ? end : NULL;
}

enum err
ages_read(struct ages *a, struct str text)
{
    char copy[AGES_TEXT_BYTES + 1];
    int  used = 0, synced = 0;
    *a = (struct ages){0};
    if (text.n > AGES_TEXT_BYTES)
        return ERR_CORRUPT;
    memcpy(copy, text.p, text.n);
    copy[text.n]   = 0;
    const char *at = copy;
    // NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): the broker wrote the text
    if (sscanf(copy, "%" SCNd64 " %" SCNu64 " %d%n", &a->checkpoint.ms, &a->checkpoint_lsn, &synced,
               &used) == 3)
        at += used;
    else
        at = NULL;
    a->was_synced = synced == 1;
    while (at && *at == ' ')
        at = read_span(a, at + 1);
    if (at && *at == 0)
        return ERR_OK;
    *a = (struct ages){0};
    return ERR_CORRUPT;
}
