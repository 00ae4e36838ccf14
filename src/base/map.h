/* map.h - a hash table from a 64-bit hash to a pointer; the caller compares.
 *
 * Open addressing, linear probing, removal by shifting back (no tombstones).
 * Values are never NULL.  It grows by doubling; bound it by what you put in.  A large one moves to
 * the new table little by little, since a million values at once would hold up the loop. */
#ifndef BASE_MAP_H
#define BASE_MAP_H

#include "base/str.h"

struct map_slot {
    uint64_t hash;
    void    *value; /* NULL: empty */
};
struct map_table {
    struct map_slot *slot;
    size_t           cap; /* a power of two, or 0 */
};
/* A zeroed struct is an empty map. */
struct map {
    struct map_table table;
    size_t           count;
    struct map_old  *old; /* what was not moved yet; NULL: all was */
};

/* Does `value` have this key? */
typedef bool map_same(const void *value, const void *key);

void map_init(struct map *m);
void map_fini(struct map *m);
/* NULL: no such value. */
void *map_find(const struct map *m, uint64_t hash, map_same *same, const void *key);
/* The same for a map whose keys are the hashes themselves. */
void *map_get(const struct map *m, uint64_t hash);
/* After growing, values move to the new table only while others are added, and until then a lookup
 * may read both tables.  This moves more, at about the cost of `lookups`.  Not during a walk. */
void map_move_on(struct map *m, size_t lookups);
/* These two ask the processor's cache for what map_find() will read: for the slot, and some time
 * later for so many bytes of the value.  In a large table, to wait for them is most of a lookup. */
void map_prefetch_slot(const struct map *m, uint64_t hash);
void map_prefetch_value(const struct map *m, uint64_t hash, size_t bytes);
/* The caller made sure that the key is not in it. */
void map_add(struct map *m, uint64_t hash, void *value);
/* Removes exactly this pointer; it must be there. */
void map_remove(struct map *m, uint64_t hash, const void *value);
/* If less than an eighth of the table is used, moves all values to a smaller one at once.  Not
 * during a walk. */
void map_shrink(struct map *m);
/* Walk all: start with *at = 0; NULL at the end.  Do not add or remove meanwhile. */
void *map_next(const struct map *m, size_t *at);

#endif
