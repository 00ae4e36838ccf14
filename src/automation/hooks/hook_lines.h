/* hook_lines.h - turns the readings of a message into a line of InfluxDB's line protocol.
 *
 * history/decode/line_writer.h describes the line.  A repeated message gives the same line. */
#ifndef SERVER_HOOKS_HOOK_LINES_H
#define SERVER_HOOKS_HOOK_LINES_H

#include "history/decode/decode.h"

/* A zeroed struct from mem_new() is ready. */
struct hook_lines {
    const struct config_topics *topics; /* the running broker's, for `time-field`; may be NULL */
    struct decoder              decoder;
    struct buf                  line;
    struct reading_rules       *rules;
    uint64_t                    rules_hash;
};

/* Returns false if the message has no readings.  Otherwise e->body is the line, without a newline,
 * and is valid until the next call. */
bool hook_lines_shape(struct hook_lines *l, struct entry *e);
/* Ignores NULL. */
void hook_lines_free(struct hook_lines *l);

#endif
