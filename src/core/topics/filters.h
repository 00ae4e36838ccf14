/* filters.h - the set of topic filters of one session, which can hold thousands.
 *
 * The thread that reads the disk uses the set at the same time as the main thread.  So a set is a
 * reference-counted blob (base/blob.h), which never changes while it has several references.
 *
 * Up to FILTERS_FEW filters are matched against a topic one after another.  A larger set has a hash
 * index of the filters' texts.  filters_match() first looks for a filter that equals the topic.
 * Then, for each shape (shape.h) in the set, it builds the only wildcard filter of that shape that
 * could match the topic, and looks for that filter.  So the cost depends on the number of shapes,
 * not on the number of filters.
 *
 * No function here can fail, and none accepts NULL for a set. */
#ifndef CORE_TOPICS_FILTERS_H
#define CORE_TOPICS_FILTERS_H

#include "base/str.h"
#include "core/topics/shape.h"
#include "core/types/types_request.h"

enum { FILTERS_FEW = 16 };

struct filters {
    uint32_t      count, wild_count; /* number of filters, and of those with a wildcard */
    uint32_t      slots;             /* size of `index`, a power of two; 0: there is no index */
    uint32_t      cap;               /* room in `at` and `hash` */
    uint8_t      *text, *text_end;   /* the unused room for texts */
    uint32_t     *hash;   /* hash of each filter; the highest bit is set if it has a wildcard */
    uint32_t     *index;  /* hash table with open addressing: 1 + an index into `at`, or 0 */
    struct shapes shapes; /* shapes of the wildcard filters, if there is an index */
    struct str    at[];   /* the filters */
};

/* Returns a new set with copies of `count` filters, which must be valid according to filter.h.  The
 * caller owns one reference. */
struct filters *filters_new(const struct str *filter, uint32_t count);
/* Returns a new set that has the filters of `old` without those in change->drop, followed by copies
 * of those in change->add that `old` does not have.  The caller owns one reference.  `old` stays as
 * it is.
 *
 * The added filters must be valid.  Do not list a filter twice, whether in one list or in both: the
 * function does not merge duplicates.  A filter in change->drop that `old` does not have is
 * ignored. */
struct filters *filters_changed(const struct filters *old, const struct filter_change *change);
/* Applies a change as filters_changed() does, and replaces the caller's reference in *set.  A large
 * set that nobody else holds is changed in place, so that thousands of single changes take linear
 * time.  Dropping a filter may then change the order of the others. */
void filters_change(struct filters **set, const struct filter_change *change);
/* Returns true if both sets have the same filters in the same order. */
bool filters_are_same(const struct filters *a, const struct filters *b);
/* Returns true if the set contains a filter with exactly this text. */
bool filters_have(const struct filters *f, struct str filter);
/* Returns true if at least one filter of the set matches the topic. */
bool filters_match(const struct filters *f, struct str topic);

#endif
