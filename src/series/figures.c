#include "series/figures.h"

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
    const struct summary   one = summary_of(reading_number(r), ms);
    const struct meter_run run = meter_run_of(ms, one.last);
    if (f->values.count == 0) {
        f->first    = one.last;
        f->first_ms = ms;
    }
    summary_merge(&f->values, &one);
    if (runs->count == WAITING_RUNS_MAX)
        meter_join(runs, WAITING_RUNS_MAX / 4, NULL, NULL);
    if (runs->count > 0 && runs->at[runs->count - 1].last == one.last)
        runs->at[runs->count - 1].at.last_ms = ms;
    else
        meter_append(runs, &run);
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
    HAS_FIRST   = 1, /* otherwise the run begins with the row's first reading */
    HAS_LAST    = 2, /* otherwise it ends with the row's last reading, unless IS_SINGLE */
    IS_SINGLE   = 4,
    HAS_RISE    = 8,
    HAS_LEAPS   = 16,
    HAS_CHANGE  = 32, /* the edges follow, as with the next */
    HAS_CHANGES = 64,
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

/* The edges begin with a byte, whose digits in base 3 say where each of the four amounts is. */
enum { EDGE_IS_ZERO, EDGE_IS_PACE, EDGE_FOLLOWS, EDGE_FORMS, EDGES = 4 };

static void
pack_edges(struct buf *out, const struct meter_run *r)
{
    const struct meter_edges *e = &r->edges;
    const double amount[EDGES]  = {e->first_fall, e->first_rise, e->last_rise, e->last_fall};
    unsigned     forms          = 0;
    for (int i = EDGES; i-- > 0;) {
        unsigned form = amount[i] == r->pace ? EDGE_IS_PACE : EDGE_FOLLOWS;
        forms         = forms * EDGE_FORMS + (amount[i] == 0 ? EDGE_IS_ZERO : form);
    }
    varint_append(out, forms);
    for (int i = 0; i < EDGES; i++, forms /= EDGE_FORMS)
        if (forms % EDGE_FORMS == EDGE_FOLLOWS)
            pack_amount(out, amount[i]);
}

static bool
unpack_edges(struct str *bytes, struct meter_run *r)
{
    struct meter_edges *e  = &r->edges;
    double  *amount[EDGES] = {&e->first_fall, &e->first_rise, &e->last_rise, &e->last_fall};
    uint64_t forms;
    if (!varint_take(bytes, &forms))
        return false;
    for (int i = 0; i < EDGES; i++, forms /= EDGE_FORMS) {
        *amount[i] = forms % EDGE_FORMS == EDGE_IS_PACE ? r->pace : 0;
        if (forms % EDGE_FORMS == EDGE_FOLLOWS && !unpack_amount(bytes, amount[i]))
            return false;
    }
    return true;
}

void
figures_pack_runs(struct figures *f, struct buf *out)
{
    meter_join(&f->runs, ROW_RUNS_MAX, NULL, NULL);
    for (uint32_t i = 0; i < f->runs.count; i++) {
        const struct meter_run *r = &f->runs.at[i];
        unsigned parts = r->at.first_ms != f->first_ms || r->first != f->first ? HAS_FIRST : 0;
        if (r->at.last_ms != f->values.last_ms || r->last != f->values.last)
            parts |= r->at.last_ms == r->at.first_ms && r->last == r->first ? IS_SINGLE : HAS_LAST;
        parts |= r->edges.change_count * (unsigned)HAS_CHANGE;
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
        if (parts & HAS_RISE) {
            pack_amount(out, r->rise);
            pack_amount(out, r->pace);
        }
        if (parts & HAS_LEAPS)
            varint_append(out, r->leap_count);
        if (parts & (HAS_CHANGE | HAS_CHANGES))
            pack_edges(out, r);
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
            ((parts & HAS_RISE) &&
             !(unpack_amount(&bytes, &r.rise) && unpack_amount(&bytes, &r.pace))) ||
            ((parts & HAS_LEAPS) && !varint_take(&bytes, &leap_count)) || r.at.first_ms < end_ms ||
            r.at.last_ms < r.at.first_ms || r.first < 0 || r.last < 0)
            return false;
        r.edges.change_count = parts & HAS_CHANGES ? 2 : (parts & HAS_CHANGE) != 0;
        if (r.edges.change_count > 0 && !unpack_edges(&bytes, &r))
            return false;
        r.leap_count = (uint32_t)leap_count;
        end_ms       = r.at.last_ms;
        meter_append(&f->runs, &r);
    }
    return bytes.n == 0;
}
