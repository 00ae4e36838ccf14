/* types_compare.c - questions and answers for comparing records: see types_compare.h. */
#include "core/types/types_compare.h"

#include "base/blob.h"
#include "base/check.h"
#include "core/types/types_marks.h"

#include <string.h>

/* An empty `upto` is above all keys. */
static bool
is_up_to(struct str key, struct str upto)
{
    return upto.n == 0 || (key.n > 0 && str_compare(key, upto) <= 0);
}

static bool
is_above(struct str key, struct str after)
{
    return after.n == 0 || (key.n > 0 && str_compare(key, after) > 0);
}

bool
record_span_has(const struct record_span *s, struct str key)
{
    return is_above(key, s->after) && is_up_to(key, s->upto);
}

bool
record_set_has_seen(const struct record_set *s, struct mark m)
{
    uint32_t at = marks_place(s->seen, s->seens, m.stream);
    if (at < s->seens && s->seen[at].stream == m.stream && s->seen[at].seq >= m.seq)
        return true;
    for (uint32_t i = 0; i < s->runs && s->run[i].stream <= m.stream; i++)
        if (s->run[i].stream == m.stream && s->run[i].first <= m.seq && m.seq <= s->run[i].last)
            return true;
    return false;
}

const struct record *
record_set_find(const struct record_set *s, struct str key)
{
    uint32_t low = 0, high = s->rows;
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        if (str_compare(s->row[mid].key, key) < 0)
            low = mid + 1;
        else
            high = mid;
    }
    return low < s->rows && str_eq(s->row[low].key, key) ? &s->row[low] : NULL;
}

bool
record_set_deletes(const struct record_set *s, const struct record *own)
{
    const struct record *theirs = record_set_find(s, own->key);
    bool                 is_same =
        theirs && theirs->mark.stream == own->mark.stream && theirs->mark.seq == own->mark.seq;
    return !is_same && record_set_has_seen(s, own->mark);
}

/* ---- copies ---- */

static size_t
bytes_of(const struct record_set *s)
{
    size_t bytes = s->after.n + s->upto.n;
    for (uint32_t i = 0; i < s->sums; i++)
        bytes += sizeof *s->sum + s->sum[i].upto.n;
    for (uint32_t i = 0; i < s->spans; i++)
        bytes += sizeof *s->span + s->span[i].after.n + s->span[i].upto.n;
    for (uint32_t i = 0; i < s->rows; i++)
        bytes += sizeof *s->row + s->row[i].key.n + s->row[i].origin.n + s->row[i].body.n;
    return bytes + s->seens * sizeof *s->seen + s->runs * sizeof *s->run;
}

struct record_set *
record_set_copy(const struct record_set *s)
{
    struct record_set  *to   = blob_new(sizeof *to + bytes_of(s));
    struct record_sum  *sum  = (struct record_sum *)(void *)(to + 1);
    struct record_span *span = (struct record_span *)(void *)(sum + s->sums);
    struct record      *row  = (struct record *)(void *)(span + s->spans);
    struct mark        *seen = (struct mark *)(void *)(row + s->rows);
    struct missed      *run  = (struct missed *)(void *)(seen + s->seens);
    uint8_t            *at   = (uint8_t *)(run + s->runs);
    *to                      = *s;
    to->after                = str_copy(&at, s->after);
    to->upto                 = str_copy(&at, s->upto);
    for (uint32_t i = 0; i < s->sums; i++)
        sum[i] = (struct record_sum){str_copy(&at, s->sum[i].upto), s->sum[i].sum};
    for (uint32_t i = 0; i < s->spans; i++)
        span[i] =
            (struct record_span){str_copy(&at, s->span[i].after), str_copy(&at, s->span[i].upto)};
    for (uint32_t i = 0; i < s->rows; i++) {
        row[i]        = s->row[i];
        row[i].key    = str_copy(&at, s->row[i].key);
        row[i].origin = str_copy(&at, s->row[i].origin);
        row[i].body   = str_copy(&at, s->row[i].body);
    }
    if (s->seens > 0)
        memcpy(seen, s->seen, s->seens * sizeof *seen);
    if (s->runs > 0)
        memcpy(run, s->run, s->runs * sizeof *run);
    to->run  = run;
    to->sum  = sum;
    to->span = span;
    to->row  = row;
    to->seen = seen;
    return to;
}

/* ---- validation ---- */

static bool
sums_are_valid(const struct record_set *s)
{
    struct str last = s->after;
    for (uint32_t i = 0; i < s->sums; i++) {
        bool is_last = i + 1 == s->sums;
        if (s->sum[i].upto.n == 0 ? !is_last : !is_above(s->sum[i].upto, last))
            return false;
        last = s->sum[i].upto;
    }
    return s->sums <= RECORD_SUMS_MAX;
}

static bool
spans_are_valid(const struct record_set *s)
{
    for (uint32_t i = 0; i < s->spans; i++) {
        const struct record_span *span = &s->span[i];
        if (span->upto.n > 0 && !is_above(span->upto, span->after))
            return false;
        if (i > 0 &&
            (s->span[i - 1].upto.n == 0 || str_compare(span->after, s->span[i - 1].upto) < 0))
            return false;
    }
    return s->spans <= RECORD_SUMS_MAX;
}

static bool
rows_are_valid(const struct record_set *s)
{
    uint32_t span = 0;
    for (uint32_t i = 0; i < s->rows; i++) {
        const struct record *r = &s->row[i];
        while (span < s->spans && !is_up_to(r->key, s->span[span].upto))
            span++;
        if (span == s->spans || !is_above(r->key, s->span[span].after) ||
            r->ended != (r->body.n == 0) || (i > 0 && str_compare(s->row[i - 1].key, r->key) >= 0))
            return false;
    }
    return s->rows <= RECORD_ROWS_MAX;
}

static bool
is_valid_bound(struct str key)
{
    return key.n == 0 || record_key_is_valid(key);
}

static bool
keys_are_valid(const struct record_set *s)
{
    bool valid = is_valid_bound(s->after) && is_valid_bound(s->upto);
    for (uint32_t i = 0; i < s->sums; i++)
        valid &= is_valid_bound(s->sum[i].upto);
    for (uint32_t i = 0; i < s->spans; i++)
        valid &= is_valid_bound(s->span[i].after) && is_valid_bound(s->span[i].upto);
    for (uint32_t i = 0; i < s->rows; i++)
        valid &= record_key_is_valid(s->row[i].key);
    return valid;
}

bool
record_set_is_valid(const struct record_set *s)
{
    return keys_are_valid(s) && sums_are_valid(s) && spans_are_valid(s) && rows_are_valid(s) &&
           s->seens <= RECORD_MARKS_MAX && s->runs <= RECORD_RUNS_MAX;
}

/* ---- building questions and answers ---- */

struct record_set *
record_set_ask(struct str after, record_next *next, void *ctx)
{
    struct record_sum sum[RECORD_SUMS_MAX] = {0};
    struct record_set s                    = {.after = after, .sum = sum, .sums = 1};
    uint8_t           key[RECORD_SUMS_MAX][RECORD_KEY_BYTES_MAX];
    struct record     r;
    for (uint32_t n = 0; next(ctx, &r);) {
        if (n == RECORD_SUM_ROWS && s.sums == RECORD_SUMS_MAX)
            return record_set_copy(&s); /* the next question continues from here */
        if (n == RECORD_SUM_ROWS) {
            s.sums++;
            n = 0;
        }
        uint32_t at = s.sums - 1;
        CHECK(r.key.n <= RECORD_KEY_BYTES_MAX);
        memcpy(key[at], r.key.p, r.key.n);
        sum[at].upto = (struct str){key[at], r.key.n};
        sum[at].sum += record_hash(&r);
        n++;
    }
    sum[s.sums - 1].upto = (struct str){0}; /* the last interval has no upper bound */
    /* NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): the copy has sums of its own */
    return record_set_copy(&s);
}

struct answer {
    struct record_set   set;
    struct record_span *span;
    struct record      *row;
    struct arena       *arena;
    size_t              bytes;
};

static bool
is_full(const struct answer *a)
{
    return a->set.rows == RECORD_ROWS_MAX || a->bytes >= RECORD_SET_BYTES;
}

/* Ends an interval, whose rows begin at index `first`.  An interval that differs becomes a span of
 * the answer; the rows of any other interval are discarded. */
static void
end_span(struct answer *a, struct str after, struct str upto, uint32_t first, uint64_t differs)
{
    if (!differs)
        a->set.rows = first;
    else
        a->span[a->set.spans++] = (struct record_span){after, upto};
    a->set.upto = upto;
}

struct record_set
record_set_answer(const struct record_set *ask, record_next *next, void *ctx, struct arena *arena)
{
    struct answer a     = {.set   = {.after = ask->after, .upto = ask->after},
                           .span  = arena_take(arena, RECORD_SUMS_MAX * sizeof *a.span),
                           .row   = arena_take(arena, RECORD_ROWS_MAX * sizeof *a.row),
                           .arena = arena};
    struct str    after = ask->after;
    struct record r;
    bool          more = next(ctx, &r);
    a.set.span         = a.span;
    a.set.row          = a.row;
    for (uint32_t i = 0; i < ask->sums; i++) {
        struct str upto  = ask->sum[i].upto;
        uint64_t   sum   = 0;
        size_t     bytes = a.bytes;
        uint32_t   first = a.set.rows;
        for (; more && is_up_to(r.key, upto); more = next(ctx, &r)) {
            /* The answer is full in the middle of an interval, so the sums cannot be compared.  The
             * rows so far are sent as a span, whether they differ or not. */
            if (is_full(&a) && a.set.rows > first)
                end_span(&a, after, a.row[a.set.rows - 1].key, first, true);
            if (is_full(&a))
                return a.set;
            struct record *to = &a.row[a.set.rows++];
            *to               = r;
            to->key           = arena_copy(arena, r.key);
            to->origin        = arena_copy(arena, r.origin);
            to->body          = arena_copy(arena, r.body);
            sum += record_hash(&r);
            a.bytes += RECORD_ROW_BYTES + r.key.n + r.origin.n + r.body.n;
        }
        end_span(&a, after, upto, first, sum != ask->sum[i].sum);
        if (a.set.rows == first)
            a.bytes = bytes;
        after = upto;
    }
    return a.set;
}
