/* sort.h - sorts an array in the same way on every system.
 *
 * Core must not call qsort(), because its order of equal items differs between C libraries, and a
 * seed of the simulator would not repeat elsewhere.  This is Shell's sort, which is not stable, and
 * suits up to some hundred thousand items. */
#ifndef BASE_SORT_H
#define BASE_SORT_H

#include <stddef.h>
#include <stdint.h>

/* Takes the arguments of qsort(). */
static inline void
sort_array(void *items, size_t count, size_t item_bytes, int (*compare)(const void *, const void *))
{
    for (size_t gap = count; gap > 1;) {
        gap = gap / 3 + 1;
        for (size_t i = gap; i < count; i++)
            for (size_t k = i; k >= gap; k -= gap) {
                uint8_t *later = (uint8_t *)items + k * item_bytes;
                uint8_t *early = later - gap * item_bytes;
                if (compare(early, later) <= 0)
                    break;
                for (size_t at = 0; at < item_bytes; at++) {
                    uint8_t byte = early[at];
                    early[at]    = later[at];
                    later[at]    = byte;
                }
            }
    }
}

#endif
