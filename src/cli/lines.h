/* lines.h - lines of a file descriptor, and whether the next one would have to be waited for. */
#ifndef CLI_LINES_H
#define CLI_LINES_H

#include "base/buf.h"

struct lines {
    int    fd;
    size_t line_max; /* 16 MiB; may be set before the first line */
    bool   is_utf16; /* set it before the first line: the lines are UTF-8 then */
    struct wide {
        uint8_t  odd; /* half of a unit that was cut, if has_odd */
        bool     has_odd;
        bool     is_known, is_big; /* the order of its bytes */
        uint32_t high;             /* the first half of a surrogate pair, or 0 */
    } wide;
    struct buf in;
    size_t     seen; /* bytes of `in` without a newline */
    bool       ended;
};

enum lines_wait { LINES_WAIT, LINES_ONLY_WHAT_IS_THERE };

void lines_init(struct lines *l, int fd);
void lines_fini(struct lines *l);
/* OK: *line, without its newline, until the next call.  The last one may lack it.
 * NOTFOUND: the end.  MORE: not there yet (ONLY_WHAT_IS_THERE), or a signal came.  IO.
 * LIMIT: one beyond line_max was skipped. */
MUST_USE enum err lines_next(struct lines *l, enum lines_wait wait, struct str *line);
/* Reads until at least `bytes` are buffered or the input ends, and shows them in *text without
 * consuming any.  Call it only before the first line.  If the input turns out to be UTF-16, it
 * sets `is_utf16` and converts the text.  Returns OK, IO, or MORE after a signal. */
MUST_USE enum err lines_peek(struct lines *l, size_t bytes, struct str *text);
/* After lines_peek(): consumes `used` bytes, and then does the same for the rest. */
MUST_USE enum err lines_peek_on(struct lines *l, size_t used, size_t bytes, struct str *text);

#endif
