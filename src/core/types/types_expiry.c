/* types_expiry.c - the header line with a message's lifetime: see types_expiry.h. */
#include "core/types/types_expiry.h"

#include "base/digits.h"
#include "base/text.h"

enum { MS_PER_S = 1000 };
#define SECONDS_MAX (UINT64_C(36500) * 86400)

bool
expiry_read(struct str text, uint32_t *seconds)
{
    uint64_t ms;
    if (!text_to_ms(text, &ms) || ms == 0 || ms % MS_PER_S != 0 || ms / MS_PER_S > SECONDS_MAX)
        return false;
    *seconds = (uint32_t)(ms / MS_PER_S);
    return true;
}

void
expiry_write(struct buf *headers, uint32_t seconds)
{
    char   number[DIGITS_U64_MAX + 1];
    size_t n    = digits_u64(number, seconds);
    number[n++] = '\n';
    CHECK(buf_add(headers, STR(EXPIRY_HEADER)) == ERR_OK);
    CHECK(buf_add(headers, (struct str){(const uint8_t *)number, n}) == ERR_OK);
}

bool
expiry_find(struct str headers, uint32_t *seconds)
{
    const struct str name = STR(EXPIRY_HEADER);
    uint64_t         number;
    while (headers.n > name.n) {
        size_t end = str_index(headers, '\n');
        if (str_starts(headers, name) && str_to_u64(str_cut(headers, name.n, end), &number) &&
            number <= UINT32_MAX) {
            *seconds = (uint32_t)number;
            return true;
        }
        headers = str_cut(headers, end + 1, headers.n);
    }
    return false;
}

void
expiry_drop(struct buf *to, struct str headers)
{
    while (headers.n > 0) {
        struct str line = str_cut(headers, 0, str_index(headers, '\n') + 1);
        if (!str_starts(line, STR(EXPIRY_HEADER)))
            CHECK(buf_add(to, line) == ERR_OK);
        headers = str_cut(headers, line.n, headers.n);
    }
}

struct wall
entry_expires(const struct entry *e)
{
    uint32_t seconds;
    if (!expiry_find(e->headers, &seconds) ||
        e->wall.ms > INT64_MAX - seconds * INT64_C(1000)) /* a peer may send any time */
        return (struct wall){INT64_MAX};
    return (struct wall){e->wall.ms + seconds * INT64_C(1000)};
}
