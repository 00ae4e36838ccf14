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

#endif
