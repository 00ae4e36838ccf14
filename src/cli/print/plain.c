#include "cli/print/plain.h"

#include "base/check.h"
#include "base/utf8.h"

bool
plain_is_control(uint32_t c)
{
    return c < ' ' || (c >= 0x7f && c < 0xa0) || (c >= 0x202a && c <= 0x202e) ||
           (c >= 0x2066 && c <= 0x2069);
}

/* Returns true if `rest` begins with a tab or a line ending.  A carriage return without a line feed
 * does not count, because it would let later text overwrite the line. */
static bool
is_layout(struct str rest)
{
    return rest.p[0] == '\n' || rest.p[0] == '\t' || str_starts(rest, STR("\r\n"));
}

void
plain_add(struct buf *out, struct str text, enum plain_form form)
{
    uint8_t *room;
    CHECK(buf_room(out, text.n + 1, &room) == ERR_OK);
    uint8_t *to = room;
    while (text.n > 0) {
        uint32_t c = 0;
        size_t   n = utf8_decode(text, &c);
        if (n == 0 || (plain_is_control(c) && !(form == PLAIN_TEXT && is_layout(text)))) {
            *to++ = '?';
            n     = n == 0 ? 1 : n;
        } else
            for (size_t i = 0; i < n; i++)
                *to++ = text.p[i];
        text = str_cut(text, n, text.n);
    }
    buf_grew(out, (size_t)(to - room));
}
