/* block.h - packs some samples of one topic into about a byte for each reading.
 *
 * docs/internals/BLOCKS.md has the format.  The statistics store blocks, peers send them to each
 * other, and an import consists of them. */
#ifndef SERIES_BLOCK_H
#define SERIES_BLOCK_H

#include "base/buf.h"
#include "history/decode/sample.h"

enum {
    BLOCK_SAMPLES_MAX  = 8192,
    BLOCK_READINGS_MAX = 32768,     /* by weight (sample.h) */
    BLOCK_BYTES_MAX    = 384 << 10, /* packed or inflated; any single sample fits */
};

/* Reusable memory, so that a small block costs no allocation.  It serves one thread at a time. */
struct block_coder;
struct block_coder *block_coder_new(void);
/* Accepts NULL. */
void block_coder_free(struct block_coder *c);

/* Appends one block with as many of the first samples as fit, and returns their number, which is at
 * least 1.  The samples must be valid (sample.h), and their times must not fall.  If a sample
 * repeats a field, only the first of these readings is kept. */
size_t block_encode(struct block_coder *c, const struct sample *samples, size_t count,
                    struct buf *out);

/* Decides which fields a reader needs.  A zeroed struct stands for all. */
struct field_choice {
    bool (*wants)(const void *ctx, struct str field);
    const void *ctx;
};

/* Appends all samples of the block, with only the chosen readings.  They are valid, their times do
 * not fall, and they borrow nothing.  The readings of one field share the bytes of its name.
 * Returns CORRUPT, and appends nothing, if the bytes are not exactly one intact block. */
MUST_USE enum err block_decode(struct block_coder *c, struct str block, struct field_choice fields,
                               struct samples *out);
/* Does the same for the samples within *times, which may be none, and sets *times to those of the
 * whole block.  It does not check the readings of the other samples. */
MUST_USE enum err block_decode_part(struct block_coder *c, struct str block,
                                    struct field_choice fields, struct span *times,
                                    struct samples *out);

/* A quick test for two readings of one field.  It may miss those of different blocks. */
static inline bool
block_shares_field(const struct reading *a, const struct reading *b)
{
    return a->field.p == b->field.p && a->field.n == b->field.n;
}

#endif
