/* points.h - the pages in which readings are imported.
 *
 * A page is a list of *parts*.  A part is a topic, followed by the body of a message on
 * POINTS_TOPIC, and each of the two comes after its length as a varint. */
#ifndef STORE_STATISTICS_POINTS_H
#define STORE_STATISTICS_POINTS_H

#include "history/store/statistics.h"

enum { POINTS_PARTS_MAX = 64, POINTS_READINGS_MAX = 1 << 18 }; /* of one page */

struct points_page {
    uint32_t count;
    struct points_part {
        struct str  topic, blocks; /* slices of the page */
        struct span times;
    } part[POINTS_PARTS_MAX];
};

/* Decodes all blocks.  Returns false if the page is malformed, or exceeds a limit. */
bool points_check_page(struct str bytes, struct points_page *page);

/* Returns true if the message of an import may have points in these times. */
bool points_meet(const struct entry *e, struct block_coder *coder, struct span times);

/* Reads the message of an import.  Zero it, and set the first group of members. */
struct points_reader {
    const struct entry *message;
    int64_t             message_ms;
    struct block_coder *coder;
    struct field_choice fields;

    struct samples list; /* the points of the current block, with the message's id */
    uint32_t       block_count, position;
    size_t         read_bytes;
};

/* Moves to the next block.  After the last, it frees the list and returns false. */
bool points_read_block(struct points_reader *r);

#endif
