/* range.h - the state of a subscription that reads a range of stored messages
 * (docs/reference/HISTORY.md).
 *
 * Such a subscription repeats one query, each time with the token of the next page.  After the last
 * page it either ends, or becomes an ordinary subscription at the range's cursor.
 *
 * A broker of an older release ignores parameters that it does not know, and would answer with the
 * wrong messages.  So each broker first gets a probe: a request for a series without a filter.
 * Brokers that have ranges refuse it with 400, and older ones with 404. */
#ifndef CLIENT_RANGE_H
#define CLIENT_RANGE_H

#include "client/page.h"

#define RANGE_PROBE_PATH "/series/"

/* The extra time for an answer, because the broker may have to search a long log. */
enum { RANGE_SEARCH_MS = 50000 };

struct range {
    enum { RANGE_NONE, RANGE_READING, RANGE_ENDED } state;
    struct buf query;       /* the encoded parameters of the next request, each followed by '&' */
    size_t     fixed_bytes; /* the part of `query` that is the same for all pages */
    struct buf cursor;      /* zero-terminated: where to continue after the range */
    uint64_t   unreadable;
    bool       is_newest_first, follows;
    bool       is_probed; /* the broker in use has ranges */
};

void range_init(struct range *r);
void range_fini(struct range *r);
/* Returns NULL, or a static text that says why the range cannot be read.  `from` may be NULL. */
const char *range_problem(const struct hearsay_range *wanted, const char *from);
/* Starts a new subscription, which is an ordinary one if `wanted` is NULL. */
void range_begin(struct range *r, const struct hearsay_range *wanted);
/* Moves past a page that has been used up.  Returns true if it was the last one. */
bool range_turn_page(struct range *r, const struct page *page);

#endif
