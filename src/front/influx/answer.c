/* answer.c - writes numbers, times and the frame of a series in InfluxDB's JSON. */
#include "front/influx/run.h"

#include "base/digits.h"
#include "front/render.h"

#include <stdlib.h>

enum { DECIMALS_MAX = 6 };

static void
write_integer(struct buf *out, int64_t value)
{
    render(out, value < 0 ? STR("-") : STR(""));
    render_u64(out, value < 0 ? 0 - (uint64_t)value : (uint64_t)value);
}

/* Most readings have few decimals.  Those need no printf(), which would take most of a query's
 * time, and would print 21.7 as 21.699999999999999. */
void
answer_number(struct buf *out, double value)
{
    char     digits[DECIMALS_MAX + 1] = ".";
    uint64_t unit                     = 1;
    if (!isfinite(value)) {
        render(out, STR("null"));
        return;
    }
    double size = value < 0 ? -value : value;
    for (unsigned decimals = 0; decimals <= DECIMALS_MAX && size * (double)unit < 1e15;
         decimals++, unit *= 10) {
        uint64_t scaled = (uint64_t)(size * (double)unit + 0.5);
        if ((double)scaled / (double)unit != size)
            continue;
        render(out, value < 0 ? STR("-") : STR(""));
        render_u64(out, scaled / unit);
        digits_fixed(digits + 1, decimals, scaled % unit);
        render(out, (struct str){(const uint8_t *)digits, decimals > 0 ? decimals + 1 : 0});
        return;
    }
    buf_sayf(out, "%.17g", value);
}

void
answer_time(const struct influx_run *r, int64_t ms, int64_t extra_ns)
{
    struct buf *out     = &r->query->out;
    int64_t     unit_ns = r->query->request.epoch_ns, offset_ms = 0;
    char        text[WALL_TEXT_BYTES], fraction[]               = ".000000000";
    ms = time_max(INFLUX_TIMES.from, time_min(ms, INFLUX_TIMES.until - 1));
    if (unit_ns > 0) {
        write_integer(out, unit_ns == MS_NS ? ms : (ms * MS_NS + extra_ns) / unit_ns);
        return;
    }
    offset_ms = zone_offset_ms(r->zone, ms);
    wall_text((struct wall){ms + offset_ms}, text);
    digits_fixed(fraction + 1, 9, (uint64_t)((ms - time_floor(ms, 1000)) * MS_NS + extra_ns));
    int bytes = (int)strlen(fraction);
    while (bytes > 0 && (fraction[bytes - 1] == '0' || bytes == 1))
        bytes--;
    buf_sayf(out, "\"%.19s%.*s", text, bytes, fraction);
    if (offset_ms == 0)
        render(out, STR("Z\""));
    else
        buf_sayf(out, "%c%02d:%02d\"", offset_ms < 0 ? '-' : '+', (int)(llabs(offset_ms) / HOUR_MS),
                 (int)(llabs(offset_ms) / 60000 % 60));
}

void
answer_begin_series(struct influx_run *r, struct str name)
{
    struct buf *out = &r->query->out;
    render(out, r->has_series ? STR(",{") : STR(",\"series\":[{"));
    r->has_series   = true;
    r->written_rows = 0;
    if (name.n == 0)
        return;
    render(out, STR("\"name\":"));
    render_text(out, name);
    render(out, STR(","));
}

void
answer_begin_row(struct influx_run *r)
{
    render(&r->query->out, r->written_rows++ > 0 ? STR("],[") : STR(",\"values\":[["));
}

void
answer_end_series(struct influx_run *r)
{
    render(&r->query->out, r->written_rows > 0 ? STR("]]}") : STR(""));
    r->written_rows = 0;
}
