/* page.h - small operations on the pages and results that pass between core and the store. */
#ifndef CORE_TYPES_PAGE_H
#define CORE_TYPES_PAGE_H

#include "core/types/types_store.h"

/* Drops the batches it keeps and one reference of the page.  NULL is fine. */
void page_drop(struct page *p);

/* NULL is fine. */
void retained_drop(struct retained *r);

/* Of the list and of each gap in it.  NULL is fine. */
void gap_list_keep(struct gap_list *l);
void gap_list_drop(struct gap_list *l);

/* All references that were passed along in it. */
void commit_drop(const struct commit *c);

/* Extends the gap `last` by the gap `next`, if that follows it directly in the same stream, and
 * both or neither have expired.  Returns whether it did. */
static inline bool
page_extend_gap(struct entry *last, const struct entry *next)
{
    if (last->mark.stream != next->mark.stream || last->gap_to + 1 != next->mark.seq ||
        (last->gap_expired > 0) != (next->gap_expired > 0))
        return false;
    last->gap_expired += next->gap_expired;
    last->gap_to  = next->gap_to;
    last->lamport = next->lamport;
    return true;
}

#endif
