/* ids.h - a set of ids of messages, as ranges.  Unlike a vector, it can have holes. */
#ifndef SERIES_IDS_H
#define SERIES_IDS_H

#include "base/buf.h"
#include "core/types/types.h"

/* It is empty if `first` is above `last`.  All three are below 2^63. */
struct id_range {
    uint64_t stream, first, last;
};

/* The ranges are sorted, and do not touch each other.  A zeroed struct is the empty set. */
struct ids {
    struct id_range *at;
    size_t           count, cap;
};

#define IDS_EACH(r, set)                                                                           \
    for (const struct id_range *r = (set)->at; r && r < (set)->at + (set)->count; r++)

static inline struct id_range
id_range_of(struct mark id)
{
    return (struct id_range){id.stream, id.seq, id.seq};
}

static inline struct id_range
id_range_of_stream(uint64_t stream)
{
    return (struct id_range){stream, 1, INT64_MAX};
}

void     ids_add(struct ids *set, struct id_range r);
void     ids_remove(struct ids *set, struct id_range r);
bool     ids_meet(const struct ids *set, struct id_range r);
uint64_t ids_size(const struct ids *set);
void     ids_unite(struct ids *set, const struct ids *other);
void     ids_subtract(struct ids *set, const struct ids *other);
void     ids_intersect(struct ids *set, const struct ids *other);
/* Returns the shortest range with all ids that both the set and `r` have.  It may be empty. */
struct id_range ids_hull(const struct ids *set, struct id_range r);
/* Adds the ids between the ranges of each stream, so that one range for each stream is left. */
void ids_coarsen(struct ids *set);
/* Frees the memory, and leaves the empty set. */
void ids_clear(struct ids *set);

/* Appends varints: the number of ranges, and the stream, first seq and last seq of each range. */
void ids_write(const struct ids *set, struct buf *out);
/* Reads that into an empty set, and moves *text.  Returns false if the bytes are malformed. */
bool ids_read(struct ids *set, struct str *text);

#endif
