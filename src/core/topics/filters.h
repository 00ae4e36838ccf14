/* filters.h - the filters of one subscription: an immutable blob (base/blob.h).
 *
 * The reader's thread holds it too, so a change makes a new one.  Beyond FILTERS_FEW, filters are
 * found by hash, those with wildcards by their shapes. */
#ifndef CORE_TOPICS_FILTERS_H
#define CORE_TOPICS_FILTERS_H

#include "base/str.h"
#include "core/topics/shape.h"
#include "core/types/types_request.h"

enum { FILTERS_FEW = 16 };

struct filters {
    uint32_t      count, wild_count; /* all; of them those with a wildcard */
    uint32_t      slots;             /* of the index, a power of two; 0: there is none */
    uint32_t     *hash;              /* of each; its highest bit says that it has a wildcard */
    uint32_t     *index;             /* filter + 1, or 0; open addressing */
    struct shapes shapes;            /* where there is an index: of those with a wildcard */
    struct str    at[];
};

/* One reference, the caller's.  All valid by filter.h; copied. */
struct filters *filters_new(const struct str *filter, uint32_t count);
/* The old ones without `drop` and with those of `add` that were not there.  The old set stays. */
struct filters *filters_changed(const struct filters *old, const struct filter_change *change);
bool            filters_are_same(const struct filters *a, const struct filters *b);
/* Is this very filter one of them? */
bool filters_have(const struct filters *f, struct str filter);
/* Does one of them match? */
bool filters_match(const struct filters *f, struct str topic);

#endif
