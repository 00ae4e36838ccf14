#include "history/series/figures.h"

#include "base/varint_buf.h"

#include <math.h>

enum { ROW_RUNS_MAX = 6, WAITING_RUNS_MAX = 256 };
#define AMOUNT_MAX 1e200

void
figures_add(struct figures *f, int64_t ms, const struct reading *r)
{
    struct meter_runs *runs = &f->runs;
    if (f->values.count > 0 && !f->has_ended) {
        int64_t held_ms = time_min(ms - f->values.last_ms, f->stale_ms > 0 ? f->stale_ms : HOUR_MS);
        f->area += f->values.last * (double)held_ms;
        f->covered_ms += held_ms;
    }
    f->has_ended = !reading_is_number(r);
    if (f->has_ended)
        return;
    const struct summary one = summary_of(reading_number(r), ms);
    if (f->values.count == 0) {
        f->first    = one.last;
        f->first_ms = ms;
    }
    summary_merge(&f->values, &one);
    if (runs->count == WAITING_RUNS_MAX)
        meter_join(runs, false, WAITING_RUNS_MAX / 4, NULL, NULL);
    if (runs->count > 0 && runs->at[runs->count - 1].last == one.last) {
        runs->at[runs->count - 1].at.last_ms = ms;
    } else if (one.last >= 0) {
        const struct meter_run run = meter_run_of(ms, one.last);
        meter_append(runs, &run);
    }
}

void
figures_reset(struct figures *f)
{
    *f = (struct figures){f->stale_ms, .runs = {f->runs.at, 0, f->runs.cap}};
}

/* ---- the bytes of the runs ---- */

/* A run begins with a byte of these.  Each says that a part follows, which otherwise has its usual
 * value.  So most hours take about eight bytes. */
enum {
    HAS_FIRST = 1, /* otherwise the run begins with the row's first reading */
    HAS_LAST  = 2, /* otherwise it ends with the row's last reading, unless IS_SINGLE */
    IS_SINGLE = 4,
    HAS_RISE  = 8,
    HAS_LEAPS = 16,
    HAS_EDGES = 32, /* otherwise both edges are the pace */
    HAS_NOISE = 64, /* the noise and the debt follow */
};

/* Writes 1 more than the thousandths, or else 0 and the bits of the double. */
static void
pack_amount(struct buf *out, double amount)
{
    uint64_t bits;
    bool     is_short = amount < 1e12 && rint(amount * 1000) / 1000 == amount;
    memcpy(&bits, &amount, sizeof bits);
    varint_append(out, is_short ? (uint64_t)rint(amount * 1000) + 1 : 0);
    if (!is_short)
        varint_append(out, bits);
}

static bool
unpack_amount(struct str *bytes, double *amount)
{
    uint64_t number, bits = 0;
    if (!varint_take(bytes, &number) || (number == 0 && !varint_take(bytes, &bits)))
        return false;
    memcpy(amount, &bits, sizeof bits);
    if (number > 0)
        *amount = (double)(number - 1) / 1000;
    return *amount >= 0 && *amount <= AMOUNT_MAX;
}

static void
pack_pair(struct buf *out, double a, double b)
{
    pack_amount(out, a);
    pack_amount(out, b);
}

static bool
unpack_pair(struct str *bytes, double *a, double *b)
{
    return unpack_amount(bytes, a) && unpack_amount(bytes, b);
}

static bool
has_usual_edges(const struct meter_run *r)
{
    return r->edges.first_rise == r->pace && r->edges.last_rise == r->pace &&
           r->edges.has_change == (r->pace > 0);
}

void
figures_pack_runs(struct figures *f, struct buf *out)
{
    meter_join(&f->runs, false, ROW_RUNS_MAX, NULL, NULL);
    for (uint32_t i = 0; i < f->runs.count; i++) {
        const struct meter_run *r = &f->runs.at[i];
        unsigned parts = r->at.first_ms != f->first_ms || r->first != f->first ? HAS_FIRST : 0;
        if (r->at.last_ms != f->values.last_ms || r->last != f->values.last)
            parts |= r->at.last_ms == r->at.first_ms && r->last == r->first ? IS_SINGLE : HAS_LAST;
        parts |= has_usual_edges(r) ? 0U : HAS_EDGES;
        parts |= r->noise > 0 || r->debt > 0 ? HAS_NOISE : 0U;
        parts |= (r->pace > 0 ? HAS_RISE : 0U) | (r->leap_count > 0 ? HAS_LEAPS : 0U);
        varint_append(out, parts);
        if (parts & HAS_FIRST) {
            varint_append(out, (uint64_t)(r->at.first_ms - f->first_ms));
            pack_amount(out, r->first);
        }
        if (parts & HAS_LAST) {
            varint_append(out, (uint64_t)(r->at.last_ms - f->first_ms));
            pack_amount(out, r->last);
        }
        if (parts & HAS_RISE)
            pack_pair(out, r->rise, r->pace);
        if (parts & HAS_LEAPS)
            varint_append(out, r->leap_count);
        if (parts & HAS_EDGES)
            pack_pair(out, r->edges.first_rise, r->edges.last_rise);
        if (parts & HAS_NOISE)
            pack_pair(out, r->noise, r->debt);
    }
}

static bool
unpack_reading(const struct figures *f, struct str *bytes, int64_t *ms, double *value)
{
    uint64_t offset_ms;
    if (!varint_take(bytes, &offset_ms) || offset_ms > (uint64_t)(f->values.last_ms - f->first_ms))
        return false;
    *ms = f->first_ms + (int64_t)offset_ms;
    return unpack_amount(bytes, value);
}

bool
figures_unpack_runs(struct figures *f, struct str bytes)
{
    f->runs.count = 0;
    for (int64_t end_ms = f->first_ms; bytes.n > 0 && f->runs.count < ROW_RUNS_MAX;) {
        struct meter_run r = {
            {f->first_ms, f->values.last_ms, 0}, f->first, .last = f->values.last};
        uint64_t parts, leap_count = 0;
        if (!varint_take(&bytes, &parts) ||
            ((parts & HAS_FIRST) && !unpack_reading(f, &bytes, &r.at.first_ms, &r.first)))
            return false;
        if (parts & IS_SINGLE)
            r = meter_run_of(r.at.first_ms, r.first);
        if (((parts & HAS_LAST) && !unpack_reading(f, &bytes, &r.at.last_ms, &r.last)) ||
            ((parts & HAS_RISE) && !unpack_pair(&bytes, &r.rise, &r.pace)) ||
            ((parts & HAS_LEAPS) && !varint_take(&bytes, &leap_count)) ||
            ((parts & HAS_EDGES) &&
             !unpack_pair(&bytes, &r.edges.first_rise, &r.edges.last_rise)) ||
            ((parts & HAS_NOISE) && !unpack_pair(&bytes, &r.noise, &r.debt)))
            return false;
        if (r.at.first_ms < end_ms || r.at.last_ms < r.at.first_ms || r.first < 0 || r.last < 0)
            return false;
        if (!(parts & HAS_EDGES))
            r.edges.first_rise = r.edges.last_rise = r.pace;
        r.edges.has_change = (parts & HAS_EDGES) || r.pace > 0;
        r.leap_count       = (uint32_t)leap_count;
        end_ms             = r.at.last_ms;
        meter_append(&f->runs, &r);
    }
    return bytes.n == 0;
}
