/* column.h - packs lists of integers and lists of strings, of which a block consists.
 *
 * Measurements change slowly, so a column of integers stores how far each value is from a
 * prediction.  These residuals are mostly single bytes, which zlib shrinks to a few bits each.  All
 * arithmetic wraps at 64 bits, so any values survive, signed or not.  A column does not store its
 * own length.  docs/internals/BLOCKS.md has the format. */
#ifndef SERIES_COLUMN_H
#define SERIES_COLUMN_H

#include "base/arena.h"
#include "base/buf.h"

/* Memory that all columns of a block share.  A zeroed struct is ready for column_coder_reset(). */
struct column_coder {
    struct z_stream_s *integer_deflater, *string_deflater, *inflater; /* made at their first use */
    struct buf         plain, deflated, differences;
    struct arena       scratch;     /* valid until the next reset; the caller may use it too */
    size_t             plain_bytes; /* of all chunks since the reset, before compression */
    size_t             plain_bytes_max;
    bool               is_corrupt;
};

/* Starts a block.  Reading fails beyond `plain_bytes_max`; a writer checks `plain_bytes` itself. */
void column_coder_reset(struct column_coder *c, size_t plain_bytes_max);
void column_coder_fini(struct column_coder *c);

/* These append to a buffer that has no limit. */
void column_put_varint(struct buf *out, uint64_t value);
void column_put_bytes(struct buf *out, struct str bytes);
void column_put_integers(struct column_coder *c, struct buf *out, const uint64_t *values,
                         size_t count);
void column_put_strings(struct column_coder *c, struct buf *out, const struct str *strings,
                        size_t count);

/* Marks the block as corrupt unless the condition holds.  Returns whether it is still intact. */
static inline bool
column_require(struct column_coder *c, bool condition)
{
    if (!condition)
        c->is_corrupt = true;
    return !c->is_corrupt;
}

/* These consume the front of `in`.  Bad input sets `is_corrupt`, and gives results that are
 * meaningless but within the given bounds, so the caller need not check after each call. */
uint64_t   column_get_varint(struct column_coder *c, struct str *in, uint64_t max);
struct str column_get_bytes(struct column_coder *c, struct str *in);
void column_get_integers(struct column_coder *c, struct str *in, uint64_t *values, size_t count);
/* Each string is UTF-8 of at most `bytes_max`.  Their bytes are in `home`, the list in `scratch`.
 */
struct str *column_get_strings(struct column_coder *c, struct str *in, size_t count,
                               size_t bytes_max, struct arena *home);

#endif
