#include "cli/lines.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/text.h"
#include "base/utf8.h"
#include "cli/stop.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

enum { READ_BYTES = 64 << 10 };

void
lines_init(struct lines *l, int fd)
{
    *l = (struct lines){.fd = fd, .line_max = BODY_BYTES_MAX};
    buf_init(&l->in, 0);
}

void
lines_fini(struct lines *l)
{
    buf_fini(&l->in);
}

/* ---- UTF-16 ---- */

static void
add_code_point(struct buf *to, uint32_t c)
{
    uint8_t text[4];
    CHECK(buf_add(to, (struct str){text, utf8_encode(c, text)}) == ERR_OK);
}

/* Half of a pair alone is no character: U+FFFD stands for it. */
static void
add_unit(struct lines *l, uint32_t unit)
{
    uint32_t high = l->wide.high;
    l->wide.high  = 0;
    if (high && unit >= 0xdc00 && unit < 0xe000) {
        add_code_point(&l->in, 0x10000 + ((high - 0xd800) << 10) + (unit - 0xdc00));
        return;
    }
    if (high)
        add_code_point(&l->in, 0xfffd);
    if (unit >= 0xd800 && unit < 0xdc00)
        l->wide.high = unit;
    else
        add_code_point(&l->in, unit >= 0xdc00 && unit < 0xe000 ? 0xfffd : unit);
}

/* Windows writes the low byte first, and a byte order mark, which is no part of the text. */
static void
decode(struct lines *l, struct str raw)
{
    struct wide *w = &l->wide;
    for (size_t i = 0; i < raw.n; i++) {
        uint8_t byte = raw.p[i];
        if (!w->has_odd) {
            w->odd     = byte;
            w->has_odd = true;
            continue;
        }
        w->has_odd = false;
        if (!w->is_known) {
            bool has_mark = (w->odd == 0xfe && byte == 0xff) || (w->odd == 0xff && byte == 0xfe);
            w->is_known   = true;
            w->is_big     = has_mark ? w->odd == 0xfe : w->odd == 0;
            if (has_mark)
                continue;
        }
        add_unit(l, w->is_big ? (uint32_t)w->odd << 8 | byte : (uint32_t)byte << 8 | w->odd);
    }
}

/* ---- lines ---- */

/* OK, MORE: nothing there now, NOTFOUND: the end, IO. */
static enum err
fill(struct lines *l, enum lines_wait wait)
{
    uint8_t      *room;
    struct pollfd p = {.fd = l->fd, .events = POLLIN};
    if (l->ended)
        return ERR_NOTFOUND;
    if (wait == LINES_WAIT ? !stop_wait_for_input(l->fd) : poll(&p, 1, 0) == 0)
        return ERR_MORE;
    static uint8_t raw[READ_BYTES];
    CHECK(buf_room(&l->in, READ_BYTES, &room) == ERR_OK);
    ssize_t n = read(l->fd, l->is_utf16 ? raw : room, READ_BYTES);
    if (n > 0 && l->is_utf16)
        decode(l, (struct str){raw, (size_t)n});
    else if (n > 0)
        buf_grew(&l->in, (size_t)n);
    else if (n == 0)
        l->ended = true;
    else
        return errno == EINTR ? ERR_MORE : ERR_IO;
    return ERR_OK;
}

enum err
lines_peek(struct lines *l, size_t bytes, struct str *text)
{
    while (l->in.n < bytes && !l->ended) {
        enum err e = fill(l, LINES_WAIT);
        if (e == ERR_IO || (e == ERR_MORE && stop_signal() > 0))
            return e;
        if (!l->is_utf16 && text_is_wide(buf_str(&l->in))) {
            struct buf raw = l->in;
            l->is_utf16    = true;
            buf_init(&l->in, 0);
            decode(l, buf_str(&raw));
            buf_fini(&raw);
        }
    }
    *text = l->in.n > 0 ? buf_str(&l->in) : STR("");
    return ERR_OK;
}

enum err
lines_peek_on(struct lines *l, size_t used, size_t bytes, struct str *text)
{
    buf_consume(&l->in, used);
    while (l->in.n < bytes && !l->ended) {
        enum err e = fill(l, LINES_WAIT);
        if (e == ERR_IO || (e == ERR_MORE && stop_signal() > 0))
            return e;
    }
    *text = l->in.n > 0 ? buf_str(&l->in) : STR("");
    return ERR_OK;
}

/* The rest of a line that is too long.  OK: its newline, or the end, was passed. */
static enum err
skip_line(struct lines *l)
{
    for (;;) {
        struct str s   = buf_str(&l->in);
        size_t     end = str_index(s, '\n');
        buf_consume(&l->in, end < s.n ? end + 1 : s.n);
        if (end < s.n || l->ended)
            return ERR_LIMIT;
        enum err e = fill(l, LINES_WAIT);
        if (e == ERR_IO || (e == ERR_MORE && stop_signal() > 0))
            return e;
    }
}

enum err
lines_next(struct lines *l, enum lines_wait wait, struct str *line)
{
    for (;;) {
        struct str s   = buf_str(&l->in);
        size_t     end = l->seen + str_index(str_cut(s, l->seen, s.n), '\n');
        if (end > l->line_max) {
            l->seen = 0;
            return skip_line(l);
        }
        if (end < s.n || (l->ended && s.n > 0)) {
            *line   = str_cut(s, 0, end);
            l->seen = 0;
            buf_consume(&l->in, end < s.n ? end + 1 : end);
            return ERR_OK;
        }
        l->seen    = s.n;
        enum err e = fill(l, wait);
        if (e != ERR_OK)
            return e;
    }
}
