/* delays.h - messages that are published at a later time (docs/reference/HTTP.md).
 *
 * A client can ask for a delay, as with "Hearsay-Delay: 10m", and the message must survive restarts
 * and the loss of this broker until then.  The server therefore stores the message at once as a
 * replicated record, and the coordinator publishes it to its topic when it is due.  Retention does
 * not remove a delayed message, so the cluster limits how many may wait.
 *
 * A message is dropped if its sender may no longer publish to the topic when it is due.  It may be
 * published twice if a network partition leaves a coordinator on each side, or if a broker dies
 * while publishing it.  Both copies then have the record's id in their `meta`, as `delayed-id`.
 *
 * Call the functions below only if the engine has FEATURE_DELAYS (feature.h). */
#ifndef FRONT_DELAYS_H
#define FRONT_DELAYS_H

#include "front/front.h"

enum {
    DELAYS_MAX        = 100000,    /* messages that may wait in the whole cluster */
    DELAYED_BYTES_MAX = 256 << 10, /* the body of one delayed message */
    DELAYS_BYTES_MAX  = 1 << 30,   /* all waiting messages together */
};
#define DELAY_MS_MAX (UINT64_C(365) * 86400000) /* the longest delay: 365 days */

/* Returns true if fewer than DELAYS_MAX messages and fewer than DELAYS_BYTES_MAX bytes are waiting.
 * It counts the records that this broker has stored, and reserves nothing, so publishes in progress
 * can exceed the limits. */
bool server_may_delay(const struct server *s);

/* Stores the message now, for subscribers to receive at the time `due`, or as soon as possible if
 * that time has passed.  The function copies the topic, headers and body.  It ignores the
 * idempotency key in args->key, and also args->keep and args->memory (publish.h).
 *
 * It does not check the limits above.  Call publish_options_problem() (publish_options.h) first,
 * which checks all of them and also calls server_may_delay().
 *
 * The results and the callback answer(ref) are those of server_publish() (publish.h), including
 * DENIED if the user may not publish to the topic, and LIMIT if the headers are too long.  The
 * callback comes when the record is stored, not at `due`, and its outcome has the id of the
 * record. */
MUST_USE enum err server_publish_later(struct conn *c, const struct publish_args *args,
                                       struct wall due, uint64_t ref);

/* A message that waits. */
struct delayed_message {
    struct mark id; /* as in its receipt */
    struct wall accepted, due;
    struct str  topic;
    size_t      body_bytes;
    uint64_t    sender; /* a user's id; 0: anonymous; UINT64_MAX: the local administrator */
};

/* Returns the waiting messages one after another, in no particular order, and then NULL.  Begin
 * with *at at 0, and finish before returning to the loop. */
const struct delayed_message *server_next_delayed(const struct server *s, size_t *at);

/* Returns true for an administrator, and for the sender while it may publish to the topic. */
bool conn_owns_delayed(const struct conn *c, const struct delayed_message *m);

/* Publishes the deletion of the message's record.  The results and the callback answer(ref) are
 * those of server_publish(), and these:
 *
 *   NOTFOUND  No such message waits, or the caller may not know of it.
 *   DENIED    The caller may read the topic, but does not own the message.
 *   STALE     The message is due in less than a second. */
MUST_USE enum err server_cancel_delayed(struct conn *c, struct mark id, uint64_t ref);

#endif
