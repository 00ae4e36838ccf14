/* line_protocol.h - parses InfluxDB's line protocol, and knows nothing of storage.
 *
 *     air,room=living\ room speed=2,count=7i,open=t,mode="eco" 1767323045000000000
 *     '------- key -------' '------------- fields -----------' '------ time -----'
 *
 * The grammar and the reasons for a refusal are those of InfluxDB 1.8.  The parser also accepts
 * unsigned integers, and a carriage return at the end of a line. */
#ifndef SERIES_LINE_PROTOCOL_H
#define SERIES_LINE_PROTOCOL_H

#include "history/decode/influx_topic.h"
#include "history/decode/sample.h"

enum { LINE_FIELDS_MAX = 1000 };

/* ---- the parts of a line, which still have their escapes ---- */

struct line_parts {
    struct str key, fields, time;
};

/* Returns the length of the first line, without its newline.  A string may contain newlines, so
 * *is_in_string says whether the text has ended within one. */
size_t line_find_end(struct str text, bool *is_in_string);
/* Returns true for an empty line, too. */
bool              line_is_comment(struct str line);
struct line_parts line_split(struct str line);
/* Takes the text before the next unescaped separator off the front, and the separator. */
struct str line_take_name(struct str *text, uint8_t separator);
/* Takes NAME=VALUE off the front. */
struct str line_take_field(struct str *fields);

#define LINE_TAG_ESCAPES " ,="
#define LINE_STRING_ESCAPES "\"\\"
/* Removes the backslash before each of the `escaped` bytes.  The result may lie in the arena. */
struct str line_unescape(struct arena *arena, struct str text, const char *escaped);

/* ---- a whole line ---- */

struct line_field {
    struct str     name, literal; /* the latter is the value as the line has it */
    struct reading reading;       /* with the name as a path; its text may have any length */
};

/* Zero it, and set the members of the first group, and the database and policy of `key`. */
struct line_parser {
    int64_t    unit_ns;      /* of the times */
    struct str dropped_tags; /* a list with commas */

    /* The last line.  Its texts lie in that line or in the arena, which the caller resets. */
    struct influx_key  key;
    struct line_field *field; /* of two fields with one name, the last counts */
    uint32_t           field_count, field_cap;
    bool               has_time;
    bool               is_over_limit; /* a limit is the cause of its problem, not the syntax */
    bool               is_too_wide;   /* ... and that limit is the number of a line's fields */
    int64_t            time_ns;
    struct arena       arena;
};

/* Returns NULL, or why the line is malformed or exceeds a limit. */
const char *line_parse(struct line_parser *p, struct str line);
/* Appends the topic of the parsed line.  Returns NULL, or why the line cannot be stored. */
const char *line_make_topic(struct line_parser *p, struct buf *topic);
/* Appends its fields as JSON, in which only integers have neither a point nor an exponent. */
void line_make_body(const struct line_parser *p, struct buf *body);
void line_parser_fini(struct line_parser *p);

/* Appends the beginning of a text for an error, which also goes into a header and into the log. */
void line_append_printable(struct buf *out, struct str text);
/* Accepts digits with an optional minus sign. */
bool line_parse_integer(struct str text, int64_t *value);

#endif
