#include "cli/data/csv_cell.h"

#include "cli/data/formula.h"

static bool
ends_cell(uint8_t byte, uint8_t separator)
{
    return byte == separator || byte == '\r' || byte == '\n';
}

struct cell
csv_next_cell(struct str *rest, uint8_t separator)
{
    const struct str s     = *rest;
    size_t           begin = 0;
    while (begin < s.n && s.p[begin] == ' ')
        begin++;
    struct cell c     = {.is_quoted = begin < s.n && s.p[begin] == '"'};
    size_t      close = c.is_quoted ? begin + 1 : 0;
    while (c.is_quoted && close < s.n &&
           (s.p[close] != '"' || (close + 1 < s.n && s.p[close + 1] == '"')))
        close += s.p[close] == '"' ? 2 : 1;
    size_t end = close;
    while (end < s.n && !ends_cell(s.p[end], separator))
        end++;
    c.text       = c.is_quoted ? str_cut(s, begin + 1, close) : str_cut(s, 0, end);
    c.is_damaged = c.is_quoted && str_trim(str_cut(s, close, end)).n != 1;
    c.ends_row   = end == s.n || s.p[end] != separator;
    *rest        = str_cut(s, end + (str_starts(str_cut(s, end, s.n), STR("\r\n")) ? 2 : 1), s.n);
    return c;
}

/* The export puts an apostrophe before each part of a cell that a spreadsheet would run as a
 * formula.  Returns true if the byte at `index` is such an apostrophe. */
static bool
is_formula_guard(struct str text, size_t index)
{
    if (text.p[index] != '\'' ||
        (index > 0 && formula_part_bytes(str_cut(text, index - 1, index)) > 0))
        return false;
    struct str rest = str_cut(text, index + 1, text.n);
    return formula_begins(str_cut(rest, 0, formula_part_bytes(rest)));
}

void
csv_unescape_cell(const struct cell *c, struct buf *out)
{
    buf_reset(out);
    for (size_t i = 0; i < c->text.n; i++) {
        if (!is_formula_guard(c->text, i))
            CHECK(buf_add(out, str_cut(c->text, i, i + 1)) == ERR_OK);
        i += c->is_quoted && c->text.p[i] == '"';
    }
}

void
csv_append_cell(struct buf *out, struct str text)
{
    uint8_t *room;
    size_t   bytes = 0;
    CHECK(buf_room(out, 2 * text.n + 2, &room) == ERR_OK);
    room[bytes++] = '"';
    for (size_t n; text.n > 0; text = str_cut(text, n + 1, text.n)) {
        n = formula_part_bytes(text);
        if (formula_begins(str_cut(text, 0, n)))
            room[bytes++] = '\'';
        for (size_t i = 0; i <= n && i < text.n; i++) {
            room[bytes++] = text.p[i];
            if (text.p[i] == '"')
                room[bytes++] = '"';
        }
    }
    room[bytes++] = '"';
    buf_grew(out, bytes);
}
