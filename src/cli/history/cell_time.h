/* cell_time.h - reads dates and times as tables have them.
 *
 * One cell cannot tell whether 05/06/2025 is in May or in June.  So the parser returns each
 * possible meaning, and table_columns.c chooses one for the whole column. */
#ifndef CLI_DATA_CELL_TIME_H
#define CLI_DATA_CELL_TIME_H

#include "base/str.h"

enum date_order { ORDER_DMY, ORDER_MDY, ORDER_YMD, DATE_ORDERS };

#define NO_DAY INT32_MIN

struct cell_time {
    int32_t    day[DATE_ORDERS]; /* since 1970, or NO_DAY if the date is invalid in that order */
    int64_t    clock_ns, offset_ms;
    struct str zone; /* a name whose offset is not fixed or not known; a slice of the text */
    bool       has_clock, has_offset, has_dots;
    bool       is_number;   /* such as 1746532800 or 20250506, which may also be a meter's id */
    bool       may_be_span; /* in 10:00-10:15, the offset may be the end of an interval */
};

/* Of an interval, both return the start.  `format` is NULL, or a valid value of --time-format. */
bool cell_time_parse(struct str text, const char *format, struct cell_time *t);
bool cell_time_is_clock(struct str text);
/* Returns the start of 08:00-10:00, and any other text unchanged. */
struct str cell_time_cut_span(struct str clock);
bool       cell_time_is_format(const char *format);
/* Reads only a zone, such as UTC+2, CEST or Europe/Berlin, into a zeroed struct. */
bool cell_time_parse_zone(struct str text, struct cell_time *t);

#endif
