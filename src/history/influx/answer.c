/* answer.c - writes values, times and the frame of a series in InfluxDB's JSON. */
#include "history/influx/run.h"

#include "base/digits.h"
#include "front/decimal.h"
#include "front/render.h"

#include <stdlib.h>

static void
write_integer(struct buf *out, int64_t value)
{
    render(out, value < 0 ? STR("-") : STR(""));
    render_u64(out, value < 0 ? 0 - (uint64_t)value : (uint64_t)value);
}

void
answer_value(struct buf *out, struct influx_value value)
{
    if (value.type == TYPE_FLOAT && isfinite(value.number))
        decimal_write_exact(out, value.number);
    else if (value.type == TYPE_INTEGER)
        write_integer(out, value.integer);
    else if (value.type == TYPE_BOOLEAN)
        render(out, value.integer ? STR("true") : STR("false"));
    else if (value.type == TYPE_TEXT)
        render_text(out, value_text(value));
    else
        render(out, STR("null"));
}

void
answer_time(const struct influx_run *r, int64_t ns)
{
    struct buf *out     = &r->query->out;
    int64_t     unit_ns = r->query->request.epoch_ns, offset_ms = 0;
    char        text[WALL_TEXT_BYTES], fraction[]               = ".000000000";
    int64_t     ms = time_index(ns, MS_NS), extra_ns = (ns % MS_NS + MS_NS) % MS_NS;
    if (unit_ns > 0) {
        write_integer(out, ns / unit_ns);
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
