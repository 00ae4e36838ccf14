/* line_writer.h - writes a sample as a line of InfluxDB's line protocol, for a hook or an export.
 *
 * A topic below $influx/ gets its measurement, tags and types back.  Any other one has the names
 * that /query and Telegraf give to it:
 *
 *     mqtt_consumer,topic=tele/plug/SENSOR ENERGY_Power=41.5 1767323045000000017
 *
 * Only a point keeps its types and texts: for a sensor that says "unavailable", InfluxDB would
 * refuse the line, and VictoriaMetrics would store 0. */
#ifndef HISTORY_DECODE_LINE_WRITER_H
#define HISTORY_DECODE_LINE_WRITER_H

#include "base/buf.h"
#include "history/decode/sample.h"

/* Replaces the content of `line`, adds no newline, and returns the number of fields.  A line
 * without fields is not valid. */
size_t line_write(struct buf *line, struct str topic, const struct sample *s, int64_t time_ns);
/* Appends a name, with a backslash before each of the bytes in `escaped`. */
void line_write_name(struct buf *out, struct str name, const char *escaped);

/* The messages of a burst have the same millisecond, and would replace each other in InfluxDB.  So
 * readings that have only the time of their message get these nanoseconds from its Lamport time. */
static inline uint32_t
line_burst_ns(const struct sample *s)
{
    return !s->is_point && s->ms == s->message_ms ? (uint32_t)(s->lamport % MS_NS) : 0;
}

#endif
