/* retained.h - fetches the retained messages that match a filter, with GET /retained/{filter}.
 *
 * Like mosquitto_sub, `hearsay sub` can print the retained messages before any new ones.  The
 * commands speak HTTP, where retained messages need a request of their own.  That request also
 * returns a cursor, so that the subscription can continue without missing a message. */
#ifndef CLI_PUBSUB_RETAINED_H
#define CLI_PUBSUB_RETAINED_H

#include "base/buf.h"
#include "hearsay.h"

/* Receives each retained message, and returns false to stop reading.  `m` is valid only during
 * the call.  The handler must not use the handle `h` of retained_read(), which owns the page
 * that is being read. */
typedef bool retained_handler(void *data, const struct hearsay_message *m);

/* Fetches the retained messages page by page, and calls `handler` with `data` for each before it
 * returns.  `data` may be NULL.  `cursor` must be initialised and have no limit; its content is
 * replaced.  `is_early` is the parameter early=1 of HTTP.
 *
 * On HEARSAY_OK, `cursor` holds the zero-terminated cursor from which to read the messages that
 * were published since the first page.  The result is also HEARSAY_OK if the handler stops the
 * reading, or if the broker answers 404.  An older broker that lacks the route does that, and
 * leaves the cursor "".  Malformed answers are not reported either: a malformed message skips the
 * rest of its page, and a malformed page ends the reading.  If that is the first page, `cursor` is
 * not usable.
 *
 * Returns HEARSAY_INVALID, without a request and without changing `cursor`, if the filter has more
 * than 521 bytes.  Any other failure is the status of hearsay_get(), and hearsay_text() has the
 * reason.  The handler may have received some messages by then. */
enum hearsay_status retained_read(struct hearsay *h, const char *filter, bool is_early,
                                  retained_handler *handler, void *data, struct buf *cursor);

/* Publishes an empty retained message to each of the zero-terminated `topics`.  Returns the first
 * failure, after which the handle is only good for hearsay_text() and hearsay_close(). */
enum hearsay_status retained_clear(struct hearsay *h, struct str topics);

#endif
