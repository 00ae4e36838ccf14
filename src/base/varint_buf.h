/* varint_buf.h - appends varints and texts with their length to a buffer without a limit, and takes
 * them from the front of a string.  A function that takes returns false for malformed bytes. */
#ifndef BASE_VARINT_BUF_H
#define BASE_VARINT_BUF_H

#include "base/buf.h"
#include "base/varint.h"

static inline void
varint_append(struct buf *out, uint64_t number)
{
    uint8_t *room;
    CHECK(buf_room(out, VARINT_BYTES_MAX, &room) == ERR_OK);
    buf_grew(out, varint_put(room, number));
}

static inline void
varint_append_text(struct buf *out, struct str text)
{
    varint_append(out, text.n);
    CHECK(buf_add(out, text) == ERR_OK);
}

static inline bool
varint_take(struct str *from, uint64_t *number)
{
    size_t used = varint_get(*from, number);
    *from       = str_cut(*from, used, from->n);
    return used > 0;
}

static inline bool
varint_take_text(struct str *from, struct str *text)
{
    uint64_t bytes;
    if (!varint_take(from, &bytes) || bytes > from->n)
        return false;
    *text = (struct str){from->p, (size_t)bytes};
    *from = str_cut(*from, (size_t)bytes, from->n);
    return true;
}

#endif
