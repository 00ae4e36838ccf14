/* shape.h - which levels of a filter are wildcards.
 *
 * Of all filters of one shape, a single text matches a topic: with `+` in the middle of three
 * levels, only `site/+/temp` matches `site/7/temp`.  So thousands of filters, which have a few
 * shapes, are looked up by their text instead of tried one after another (tuple space search:
 * Srinivasan, Suri and Varghese, SIGCOMM 1999). */
#ifndef CORE_TOPICS_SHAPE_H
#define CORE_TOPICS_SHAPE_H

#include "base/limits.h"
#include "base/str.h"

struct shape {
    uint32_t plus;     /* bit i: level i is '+' */
    uint8_t  levels;   /* without a '#' */
    bool     has_rest; /* it ends with '#' */
};

/* All that filters have, and maybe some that are no longer needed. */
struct shapes {
    struct shape *at;
    uint32_t      count, cap;
};

enum { SHAPED_BYTES_MAX = TOPIC_BYTES_MAX + TOPIC_LEVELS_MAX + 2 };

/* That of a valid filter. */
struct shape shape_of(struct str filter);
/* The filter of this shape that matches a topic, written to `text`; empty: none can. */
struct str shape_filter(const struct shape *s, struct str topic, uint8_t text[SHAPED_BYTES_MAX]);

/* The caller frees `at` with mem_free(). */
void shapes_add(struct shapes *all, struct str filter);
/* Should they be gathered anew for so many filters? */
bool shapes_are_stale(const struct shapes *all, uint32_t filters);

#endif
