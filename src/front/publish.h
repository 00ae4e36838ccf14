/* publish.h - how a front publishes a message, and how it learns the result.
 *
 * Storing a message takes a disk commit, and the event loop must not wait for that.  A publish
 * therefore has two steps.  server_publish() accepts or refuses the message at once.  For each
 * accepted message, the server later calls the front's answer() (front.h) with a struct outcome,
 * and the front acknowledges the message to its client.  The answers of a connection come in the
 * order of its publishes.
 *
 * With the embedded engine, a successful outcome says only that this broker has stored the message.
 * To wait for copies on other brokers, the front calls server_await() afterwards. */
#ifndef FRONT_PUBLISH_H
#define FRONT_PUBLISH_H

#include "base/buf.h"
#include "base/err.h"
#include "core/types/types.h"
#include "core/types/types_record.h"

/* The stored header line with which MQTT subscribers get a message with QoS 0 (mqtt/headers.h). */
#define QOS_0_HEADER "mqtt: 0\n"

struct conn;
struct server;

/* The result of an accepted publish. */
struct outcome {
    /* OK, or the failure.  After UNKNOWN, the message may or may not be stored (HTTP 503). */
    enum err    err;
    struct mark mark;    /* the id of the message */
    uint64_t    lamport; /* the Lamport time of the message */
    bool        live; /* the topic is not stored: the message was only delivered, and has no mark */
    /* The body has more than BATCH_BODY_BYTES_MAX.  Some brokers keep only the digest of such a
     * message, and do not count as copies, so the front passes this flag on to server_await(). */
    bool is_large;
    bool is_deferred; /* the message is in the log, but not on disk yet */
    bool is_repeated; /* this is the outcome of an earlier publish with the same key */
};

/* Returns how many disks are known to hold the message of a successful outcome. */
static inline uint32_t
outcome_copies(const struct outcome *o)
{
    return o->live || o->is_deferred ? 0 : 1;
}

struct publish_args {
    /* The caller has validated these three (core/topics/filter.h, base/limits.h).  The server
     * copies them.  `headers` is empty or consists of lines of the form "name: value\n".  The line
     * RETAIN_HEADER (core/types/types_retained.h) makes the message a retained message. */
    struct str topic, headers, body;
    uint64_t   stamp; /* the message gets a Lamport time later than this; 0: no such demand */
    /* NULL, or the buffer that holds `body`.  From 64 KiB on, the server may take over the
     * buffer's memory instead of copying the body, and then leaves the buffer empty.  So do not
     * read `body` after OK.  The caller still owns the buffer, and reuses or frees it as usual. */
    struct buf *memory;
    /* Store the message even if the broker is configured to deliver the messages of this topic
     * without storing them.  A retained message is stored in any case. */
    bool keep;
    /* The publisher asks for no acknowledgement, so the broker may deliver the message before it is
     * on disk (core/log/commits.h).  Its headers must say QoS 0.  With `keep` or a key, the message
     * is stored first all the same. */
    bool is_deferred;
    /* A deferred message does not wait for a hanging disk, but bypasses it (core/unstored.h). */
    bool bypasses_hang;
    bool is_delayed; /* this record holds a client's delayed message, and counts for its rate */
    /* The message may repeat one that only peers have so far, which the front itself would
     * recognise.  The result is BUSY until this broker has stored the messages that peers have
     * announced, for about a second at most. */
    bool may_be_repeat;
    /* For a will, the hash of its MQTT client id, or else 0.  The messages of that client's next
     * connection follow the will, even if they are live. */
    uint64_t will_of;
    /* For a delayed message that an administrator has copied from another cluster, its sender there
     * (move.h), or else empty. */
    struct str delayed_by;
    /* A short publish follows at once, and is to be stored in the same batch.  The server accepts
     * this one only if it has room for both.  The engine `jetstream` has no batches, and ignores
     * this. */
    bool has_sequel;
    /* An idempotency key of at most PUBLISH_KEY_BYTES_MAX bytes, or empty.  The server stores a
     * message only once if the same user sends it again with the same key.  The embedded engine
     * remembers a key for up to a day (server/keys.h), and `jetstream` for up to 2 minutes. */
    struct str key;
    /* The key names the message for its readers, too (key_hash.h), so each engine stores it. */
    bool shows_key;
    /* A message with another topic or body is stored even if its key is in use. */
    bool may_reuse_key;
    /* The key comes from a bridge, and covers the topic and the body (mqtt/trail.h).  A message may
     * arrive over several bridges, so all users share such a key.  It allows `is_deferred`. */
    bool is_bridged;
    /* Receives the outcome of the earlier publish after STALE.  May be NULL if there is no key. */
    struct outcome *first;
};

/* Returns the arguments that publish a record, whose key is in `headers`. */
static inline struct publish_args
publish_record_args(struct str headers, struct str body)
{
    return (struct publish_args){
        .topic = STR(RECORD_TOPIC), .headers = headers, .body = body, .keep = true};
}
enum { PUBLISH_KEY_BYTES_MAX = 255 };

/* Publishes a message in the name of the connection's user.  `ref` is any number by which the front
 * recognises the answer.  The callback follows only after OK, and never inside this call.  If the
 * connection closes first, the publish goes on, but answer() is not called.
 *
 *   OK           The server will call the front's answer(ref).
 *   BUSY         Keep the request, stop parsing, and try again after resume() (front.h).  This is
 *                also the result while an earlier publish with the same key is being stored, or
 *                may be among the messages that a peer has announced.  A live message also waits
 *                for the answers to the connection's stored messages, and any message waits while
 *                its client is above its rate.
 *   DENIED       The user may not publish to this topic.
 *   FULL         The disk is full (HTTP 507).
 *   REFUSED      The broker is shutting down.
 *   LIMIT        The headers are too long once the engine has added its own.
 *   STALE        The same message was published with this key before; see args->first.
 *   INVALID      The key was used for a different message.
 *   UNAVAILABLE  The engine cannot be reached (feature.h), and the message is not stored.
 *
 * Only the embedded engine answers a repeated key with STALE, INVALID or BUSY.  The engine
 * `jetstream` returns OK, and reports the repetition later, in the outcome: with `is_repeated`, or
 * with the error INVALID.
 *
 * No right is checked for an internal topic (one that begins with "$hearsay/").  The front must
 * therefore refuse such a topic from a client, as client_topic_problem() does. */
MUST_USE enum err server_publish(struct conn *c, const struct publish_args *args, uint64_t ref);

/* Returns "host:port" of the broker that first accepted the message `m`, or of this broker if the
 * origin is not known.  The engine `jetstream` remembers only one origin: that of the `mark` in the
 * most recent outcome that had `is_repeated` set.  Copy the text if you need it after the current
 * callback. */
struct str server_origin_of(const struct server *s, struct mark m);

/* Publishes a message on behalf of the broker itself, such as a record or a will.  A key that
 * is in use gives STALE or INVALID, as above.  No rights are checked and no callback follows, so OK
 * means only that the message was accepted.  The errors are BUSY, FULL, REFUSED and LIMIT, as for
 * server_publish(); an engine that cannot be reached causes BUSY instead of UNAVAILABLE.  After
 * BUSY there is no resume(), so the caller has to try again by itself, for example from a timer. */
MUST_USE enum err server_publish_own(struct server *s, const struct publish_args *args);

#endif
