/* publish_options.h - the options of a publish, independent of the protocol.
 *
 * A client can add options to a publish, such as an expiry, a delay or a number of copies.
 * base/publish.def lists them as the "members" of a publish.  Each arrives in one of three
 * syntaxes, called paths: the head of an HTTP request, a line of POST /topics, or an object on a
 * JSON socket.  "Hearsay-Delay: 10m" and "delay":"10m" must mean the same, so all paths go through
 * these steps:
 *
 *   1. The front finds each member, and publish_options_read() parses the value.
 *   2. publish_options_problem() checks that this broker can honour the combination.
 *   3. publish_options_write() adds the stored headers, and publish_options_submit() publishes.
 *
 * The front itself waits for `after` before the publish, and for `copies` after it. */
#ifndef FRONT_PUBLISH_OPTIONS_H
#define FRONT_PUBLISH_OPTIONS_H

#include "base/publish_member.h"
#include "codec/http.h"
#include "core/types/types_expiry.h"
#include "core/types/types_retained.h"
#include "front/delays.h"

enum { PUBLISH_TIMEOUT_MS = 5000 }; /* the default wait for copies */

/* Start with PUBLISH_OPTIONS_DEFAULT.  The strings are borrowed from the request. */
struct publish_options {
    struct str key; /* the idempotency key; empty: none */
    /* If has_after is set: the text of a cursor, not yet parsed.  The publish waits until this
     * broker has all messages that the cursor covers. */
    struct str  after;
    uint64_t    stamp;      /* the message gets a Lamport time later than this; 0: no such demand */
    uint64_t    delay_ms;   /* publish after this delay; 0: no delay */
    struct wall at;         /* if has_at: publish at this time */
    uint32_t    expire_s;   /* the lifetime of the message; 0: unlimited */
    uint32_t    timeout_ms; /* the longest wait for copies */
    /* Brokers that must store the message: a number, or COPIES_MAJORITY or _ALL. */
    int copies;
    /* acks=0: the publisher does not wait for the disk.  `copies` is 1 then, because the outcome is
     * all that the front waits for. */
    bool is_deferred;
    bool retain, has_after, has_at;
};
#define PUBLISH_OPTIONS_DEFAULT                                                                    \
    ((struct publish_options){.copies = 1, .timeout_ms = PUBLISH_TIMEOUT_MS})

/* Parses `value` and sets the member in *o; a flag is "0" or "1".  A key or a cursor is not copied,
 * so `value` must outlive *o, and a cursor is not validated.  Returns false if the value is not
 * valid; the member may have changed then, and publish_options_rule() has the error message.
 *
 * For type, encoding and meta, the function does nothing and returns true, because the caller
 * stores them as headers.  Any thread may call this. */
MUST_USE bool publish_options_read(struct publish_options *o, enum publish_member member,
                                   struct str value);

/* Returns the static error message for an invalid value of `member`.  The message uses the name
 * that the member has on `path`. */
const char *publish_options_rule(enum publish_member member, enum publish_path path);

/* Appends the stored headers for the expiry, the retain flag and acks=0, where those are set.  The
 * expiry is written as a lifetime, which for a delayed message begins when the broker finally
 * publishes it.  `headers` must have no limit; the caller checks its size against HEADERS_BYTES_MAX
 * afterwards. */
static inline void
publish_options_write(const struct publish_options *o, struct buf *headers)
{
    if (o->expire_s > 0)
        expiry_write(headers, o->expire_s);
    if (o->retain)
        CHECK(buf_add(headers, STR(RETAIN_HEADER)) == ERR_OK);
    if (o->is_deferred)
        CHECK(buf_add(headers, STR(QOS_0_HEADER)) == ERR_OK);
}

/* Returns true if the options ask for a delay or for a time of publication. */
static inline bool
publish_options_are_delayed(const struct publish_options *o)
{
    return o->delay_ms > 0 || o->has_at;
}

/* Returns false if publish_options_problem() would certainly find nothing, so that a hot path can
 * skip that call. */
static inline bool
publish_options_can_fail(const struct publish_options *o)
{
    return o->key.n > 0 || o->has_after || o->copies != 1 || publish_options_are_delayed(o);
}

/* Checks whether this broker can honour the options for a message with this topic and body size.
 * Returns a problem with status 0 if it can, and otherwise the refusal, worded for `path`.  There
 * are three checks:
 * - The options do not have both a delay and `at`, and `at` is at most 365 days ahead.
 * - The engine supports the copies, the `after` and the delay that the options ask for.
 * - The message suits the options.  A delay, a key or several copies need a message that is stored.
 *   A delayed message must be neither retained nor too large, must have no key, and the broker must
 *   be able to take another delayed message now.
 * If `topic` is empty, the third check is skipped.
 *
 * On success, *due is the time at which the message is to be published, or 0 for now.  A time in
 * the past is refused in an HTTP head, but means "now" on the two JSON paths. */
struct http_problem publish_options_problem(const struct server *s, const struct publish_options *o,
                                            enum publish_path path, struct str topic,
                                            size_t body_bytes, struct wall *due);

/* Publishes the message now if `due` is 0, and otherwise stores it until `due`.  Pass the `due`
 * from publish_options_problem(), or 0 if that call was skipped.  The function copies the
 * options' key and acks=0 to *args; the caller has set the stamp.  The results and the callback
 * answer(ref) are those of server_publish(). */
MUST_USE static inline enum err
publish_options_submit(struct conn *c, const struct publish_options *o, struct publish_args *args,
                       struct wall due, uint64_t ref)
{
    args->key         = o->key;
    args->shows_key   = true;
    args->is_deferred = o->is_deferred && due.ms == 0;
    return due.ms != 0 ? server_publish_later(c, args, due, ref) : server_publish(c, args, ref);
}

/* The error message for INVALID from server_publish(). */
#define PUBLISH_KEY_REUSED                                                                         \
    "another topic or body was published with this key in the last 24 hours: use a new key for "   \
    "each message, and the same only to repeat it"

#endif
