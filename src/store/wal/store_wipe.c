#include "store/wal/store_wipe.h"

#include "base/big_endian.h"

#include <string.h>

enum { INDEX_INTERIOR = 2, TABLE_INTERIOR = 5, INDEX_LEAF = 10, TABLE_LEAF = 13 };
enum { FIRST_FREE_AT = 1, CELL_COUNT_AT = 3, CONTENT_AT = 5 }; /* in a page's header */
enum {
    LEAF_HEADER_BYTES     = 8,
    INTERIOR_HEADER_BYTES = 12,
    FREE_HEADER_BYTES     = 4,
    POINTER_MAP_FIRST     = 2,
    POINTER_MAP_STRIDE    = WIPE_PAGE_BYTES / 5 + 1,
};

/* Returns the size of the header, or 0 if this may be no page of a tree.  Overflow pages and the
 * trunks of the free list begin with a page number, and pointer maps with a byte from 1 to 5. */
static size_t
measure_header(const uint8_t *page, uint64_t number, uint64_t pages_max)
{
    if (be_get(page, 4) < pages_max)
        return 0;
    if (page[0] == INDEX_LEAF || page[0] == TABLE_LEAF)
        return LEAF_HEADER_BYTES;
    bool is_interior = page[0] == INDEX_INTERIOR || page[0] == TABLE_INTERIOR;
    return is_interior && number % POINTER_MAP_STRIDE != POINTER_MAP_FIRST ? INTERIOR_HEADER_BYTES
                                                                           : 0;
}

static size_t
read_u16(const uint8_t *at)
{
    return (size_t)at[0] << 8 | at[1];
}

static bool
has_cell_between(const uint8_t *pointers, size_t count, size_t from, size_t end)
{
    for (size_t i = 0; i < count; i++)
        if (read_u16(pointers + 2 * i) >= from && read_u16(pointers + 2 * i) < end)
            return true;
    return false;
}

void
wipe_page(uint8_t page[WIPE_PAGE_BYTES], uint64_t number, uint64_t pages_max)
{
    size_t header = measure_header(page, number, pages_max);
    size_t cells  = read_u16(page + CELL_COUNT_AT);
    size_t middle = header + 2 * cells, end = read_u16(page + CONTENT_AT);
    if (header == 0 || middle > end || end > WIPE_PAGE_BYTES ||
        has_cell_between(page + header, cells, 0, end))
        return;
    memset(page + middle, 0, end - middle);
    for (size_t at = read_u16(page + FIRST_FREE_AT);
         at >= end && at + FREE_HEADER_BYTES <= WIPE_PAGE_BYTES; at = read_u16(page + at)) {
        end = at + read_u16(page + at + 2);
        if (end < at + FREE_HEADER_BYTES || end > WIPE_PAGE_BYTES ||
            has_cell_between(page + header, cells, at, end))
            return;
        memset(page + at + FREE_HEADER_BYTES, 0, end - at - FREE_HEADER_BYTES);
    }
}
