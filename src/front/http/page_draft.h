/* page_draft.h - lets a connection thread encode the answer to a long poll.
 *
 * A page of messages can have megabytes of JSON, and encoding it would take time from the event
 * loop.  The loop therefore encodes only the first messages of a page.  It adds the others to a
 * draft (base/parcel.h), which the connection's thread encodes.
 *
 * Only that thread learns the encoded length, so the draft also carries the response head, and the
 * thread fills in the Content-Length.  To keep the page within its size limit, the loop assumes the
 * worst case, in which every byte has to be escaped. */
#ifndef FRONT_HTTP_PAGE_DRAFT_H
#define FRONT_HTTP_PAGE_DRAFT_H

#include "base/parcel.h"
#include "core/types/types.h"

/* All zeros is an empty draft.  To discard a draft, call parcel_drop() on `entries`. */
struct page_draft {
    struct parcel *entries;   /* the messages; NULL: none yet */
    size_t         bytes_max; /* their encoded size in the worst case */
};

/* Adds the message `e`, which will be encoded with a leading comma.  The draft does not copy the
 * body, but keeps a reference to e->blob, the memory that holds it.  Returns false and adds nothing
 * if e->blob is NULL, if `e` is a large message, or if the encoded draft could exceed
 * `room_bytes`. */
bool page_draft_add(struct page_draft *d, const struct entry *e, size_t room_bytes);

/* Encodes the draft's messages at once, on the calling thread, and appends them to `out`, which
 * must have no size limit.  An empty draft appends nothing.  The draft is empty after the call. */
void page_draft_encode(struct page_draft *d, struct buf *out);

/* Turns a draft that is not empty into a parcel with the whole HTTP response: `head`, before[0],
 * before[1], the messages, and `after`.  The strings are copied, and the draft is empty after the
 * call.  The result is never NULL; the caller owns its one reference, and releases it with
 * parcel_drop().
 *
 * `head` is the response head, including its final blank line.  It must contain
 * "Content-Length: 0", and the encoder replaces the 0 with the real length.
 *
 * `before` is the start of the body, up to the end of the last message that is already encoded.  It
 * has two parts only so that the caller need not join them: the result of conn_page_start(), and
 * the text that the loop has encoded for this connection.  Either part may be empty. */
struct parcel *page_draft_answer(struct page_draft *d, struct str head, const struct str before[2],
                                 struct str after);

#endif
