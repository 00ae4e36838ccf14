/* page_draft.h - the answer to a long poll, encoded by the connection's thread.
 *
 * The loop writes the first messages of a page itself, and notes the others (base/parcel.h).  Only
 * the thread learns how long they are, so it also puts the Content-Length into the head.  A draft
 * takes only as much as fits into a page if every byte has to be escaped. */
#ifndef FRONT_HTTP_PAGE_DRAFT_H
#define FRONT_HTTP_PAGE_DRAFT_H

#include "base/parcel.h"
#include "core/types/types.h"

/* All zeros at first. */
struct page_draft {
    struct parcel *entries;   /* NULL: none */
    size_t         bytes_max; /* their size once encoded, at worst */
};

/* False: the draft might then exceed `room_bytes`, or the message is long or has no blob. */
bool page_draft_add(struct page_draft *d, const struct entry *e, size_t room_bytes);
/* Appends the messages to `out`, here and now.  The draft is empty afterwards. */
void page_draft_encode(struct page_draft *d, struct buf *out);
/* The whole answer; the caller drops it.  `head` says "Content-Length: 0"; the body is `before`,
 * the messages and `after`.  The draft is empty afterwards. */
struct parcel *page_draft_answer(struct page_draft *d, struct str head, const struct str before[2],
                                 struct str after);

#endif
