/* subject.c - the encodings of topics and header values that subject.h describes. */
#include "jetstream/subject.h"

#include "base/digits.h"
#include "base/hash.h"
#include "core/topics/filter.h"

#define END "_"
enum { ESCAPE = '=', ESCAPE_BYTES = 3 };

static bool
is_plain(uint8_t b)
{
    return ((b | 0x20) >= 'a' && (b | 0x20) <= 'z') || (b >= '0' && b <= '9') || b == '-' ||
           b == '_';
}

static uint8_t *
put_escape(uint8_t *to, uint8_t b)
{
    static const uint8_t hex[] = "0123456789ABCDEF";
    *to++                      = ESCAPE;
    *to++                      = hex[b >> 4];
    *to++                      = hex[b & 15];
    return to;
}

/* Returns the byte that the "=XX" at the front of `text` stands for, or -1 if the escape is
 * malformed.  Lower-case digits are malformed, so that each byte has only one escape. */
static int
get_escape(struct str text)
{
    if (text.n < ESCAPE_BYTES || text.p[1] >= 'a' || text.p[2] >= 'a')
        return -1;
    int high = digits_hex_value(text.p[1]), low = digits_hex_value(text.p[2]);
    return high < 0 || low < 0 ? -1 : high << 4 | low;
}

void
subject_put_token(struct buf *to, struct str text)
{
    uint8_t *room;
    CHECK(buf_room(to, ESCAPE_BYTES * text.n + 1, &room) == ERR_OK);
    uint8_t *at = room;
    for (size_t i = 0; i < text.n; i++)
        if (is_plain(text.p[i]))
            *at++ = text.p[i];
        else
            at = put_escape(at, text.p[i]);
    if (text.n == 0)
        *at++ = ESCAPE;
    buf_grew(to, (size_t)(at - room));
}

static void
put_level(struct buf *to, struct str level)
{
    if (filter_level_is(level, '+'))
        buf_append(to, STR("*"));
    else
        subject_put_token(to, level);
    buf_append(to, STR("."));
}

void
subject_put(struct buf *to, struct str topic)
{
    for (bool more = true; more;) {
        struct str level = filter_level(&topic, &more);
        if (filter_level_is(level, '#')) {
            buf_append(to, STR(">"));
            return;
        }
        put_level(to, level);
    }
    buf_append(to, STR(END));
}

/* Returns how many leading levels two filters have in common, up to `most`.  '#' does not count. */
static uint32_t
count_same_levels(struct str a, struct str b, uint32_t most)
{
    uint32_t count = 0;
    for (bool more_a = true, more_b = true; more_a && more_b && count < most; count++) {
        struct str level = filter_level(&a, &more_a);
        if (!str_eq(level, filter_level(&b, &more_b)) || filter_level_is(level, '#'))
            break;
    }
    return count;
}

void
subject_put_common(struct buf *to, const struct str *filter, uint32_t count)
{
    uint32_t   levels = count > 0 ? TOPIC_LEVELS_MAX : 0;
    struct str rest   = count > 0 ? filter[0] : STR("");
    bool       more;
    if (count == 1) {
        subject_put(to, rest);
        return;
    }
    for (uint32_t i = 1; i < count; i++)
        levels = count_same_levels(filter[0], filter[i], levels);
    while (levels-- > 0)
        put_level(to, filter_level(&rest, &more));
    buf_append(to, STR(">"));
}

/* Decodes one token, appends it to the *n bytes in `room`, and updates *n.  Returns false if
 * subject_put() would not have written this token for a level, or if `room` is full. */
static bool
get_level(struct str token, uint8_t room[TOPIC_BYTES_MAX], size_t *n)
{
    if (token.n == 1 && token.p[0] == ESCAPE)
        return true;
    for (size_t i = 0; i < token.n; i++) {
        bool is_escape = token.p[i] == ESCAPE;
        int  b         = is_escape ? get_escape(str_cut(token, i, token.n)) : token.p[i];
        if (b < 0 || b == '/' || is_plain((uint8_t)b) == is_escape || *n == TOPIC_BYTES_MAX)
            return false;
        room[(*n)++] = (uint8_t)b;
        i += is_escape ? ESCAPE_BYTES - 1 : 0;
    }
    return token.n > 0;
}

bool
subject_get(struct str tokens, uint8_t room[TOPIC_BYTES_MAX], struct str *topic)
{
    size_t n = 0;
    for (bool is_first = true;; is_first = false) {
        size_t end = str_index(tokens, '.');
        if (end == tokens.n)
            break;
        if (!is_first && n == TOPIC_BYTES_MAX)
            return false;
        if (!is_first)
            room[n++] = '/';
        if (!get_level(str_cut(tokens, 0, end), room, &n))
            return false;
        tokens = str_cut(tokens, end + 1, tokens.n);
    }
    *topic = (struct str){room, n};
    return str_eq(tokens, STR(END)) && !client_topic_problem(*topic);
}

uint32_t
subject_stream(struct str topic, uint32_t streams)
{
    return (uint32_t)(hash64(topic) % streams);
}

void
header_put_value(struct buf *to, struct str text)
{
    uint8_t *room;
    if (text.n == 0)
        return;
    CHECK(buf_room(to, ESCAPE_BYTES * text.n, &room) == ERR_OK);
    uint8_t *at = room;
    for (size_t i = 0; i < text.n; i++) {
        uint8_t b = text.p[i];
        if (b <= ' ' || b >= 0x7f || b == ESCAPE ||
            (b == 'N' && str_starts(str_cut(text, i, text.n), STR("Nats"))))
            at = put_escape(at, b);
        else
            *at++ = b;
    }
    buf_grew(to, (size_t)(at - room));
}

bool
header_get_value(struct str value, uint8_t *room, struct str *text)
{
    size_t n = 0;
    for (size_t i = 0; i < value.n; i++) {
        bool is_escape = value.p[i] == ESCAPE;
        int  b         = is_escape ? get_escape(str_cut(value, i, value.n)) : value.p[i];
        if (b < 0)
            return false;
        room[n++] = (uint8_t)b;
        i += is_escape ? ESCAPE_BYTES - 1 : 0;
    }
    *text = (struct str){room, n};
    return true;
}
