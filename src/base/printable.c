#include "base/printable.h"

#include "base/utf8.h"

#define ELLIPSIS "..."

static bool
is_printable(uint32_t c)
{
    bool is_control      = c < 0x20 || (c >= 0x7f && c <= 0x9f);
    bool is_layout       = (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
    bool is_noncharacter = (c >= 0xfdd0 && c <= 0xfdef) || (c & 0xfffe) == 0xfffe;
    return !is_control && !is_layout && !is_noncharacter;
}

static void
copy_escaped(struct str text, bool escapes_quotes, char *to, size_t bytes)
{
    static const char digit[] = "0123456789abcdef";
    size_t            used    = 0;
    while (text.n > 0) {
        uint32_t   c        = 0;
        size_t     length   = utf8_decode(text, &c);
        bool       is_kept  = length > 0 && is_printable(c) && !(escapes_quotes && c == '\'');
        const char escape[] = {'\\', 'x', digit[*text.p >> 4], digit[*text.p & 15], '\0'};
        struct str piece    = is_kept ? str_cut(text, 0, length) : str_of(escape);
        if (used + piece.n + sizeof ELLIPSIS > bytes) {
            memcpy(to + used, ELLIPSIS, sizeof ELLIPSIS);
            return;
        }
        memcpy(to + used, piece.p, piece.n);
        used += piece.n;
        text = str_cut(text, is_kept ? length : 1, text.n);
    }
    to[used] = '\0';
}

void
printable_copy(struct str text, char *to, size_t bytes)
{
    copy_escaped(text, false, to, bytes);
}

const char *
printable_quote(struct str text, char to[PRINTABLE_QUOTED_BYTES])
{
    to[0] = '\'';
    copy_escaped(text, true, to + 1, PRINTABLE_QUOTED_BYTES - 2);
    memcpy(to + str_of(to).n, "'", sizeof "'");
    return to;
}
