/* aliases.h - finds the other names under which a broker has the readings of a series.
 *
 * A rename (history/series/renames.h) moves no data, and GET /readings does not follow it.  An
 * *alias* of a series is another name that shares its chart at some times.  After a rename of old
 * to new at noon, each of the two is an alias of the other until noon. */
#ifndef CLI_DATA_ALIASES_H
#define CLI_DATA_ALIASES_H

#include "hearsay.h"
#include "history/series/renames.h"

struct alias {
    struct series_part part;
    uint32_t           owner; /* the caller's number for the series */
};

/* A zeroed struct knows no renames. */
struct aliases {
    struct renames *renames;
    struct buf      list; /* of struct alias */
};

enum hearsay_status aliases_fetch(struct aliases *a, struct hearsay *h);
/* Returns true if a rename has this topic on either side. */
bool aliases_concern(const struct aliases *a, struct str topic);
/* Adds the aliases of a series at these times to the list.  They may borrow its field. */
void aliases_add(struct aliases *a, struct series_name name, struct span times, uint32_t owner);
/* Sorts the list by topic and field. */
void aliases_sort(struct aliases *a);
/* Returns the entries of the sorted list that have this name, and sets *count. */
const struct alias *aliases_find(const struct aliases *a, struct series_name name, size_t *count);
void                aliases_fini(struct aliases *a);

#endif
