/* bucket.h - key-value buckets in the NATS servers, with compare-and-set.
 *
 * A bucket is a stream that keeps only the last message of each subject.  The subject is the key,
 * with '.' for '/', and the message's sequence number is the revision of the value.  That is how
 * the key-value store of NATS works, too.  The subjects here begin with "hearsay.CLUSTER." instead
 * of "$KV.", so that they need no permissions of their own.
 *
 * streams.c creates, checks and polls a bucket like any log.  All reads go to the bucket's leader,
 * because a replica may lag.  A value is a struct message whose `topic` is the key.
 *
 * Each call sends one request.  `reply` supplies only its `owner`, `on_reply`, `ctx` and `tag`. */
#ifndef SERVER_JETSTREAM_BUCKET_H
#define SERVER_JETSTREAM_BUCKET_H

#include "jetstream/jetstream_private.h"

#define BUCKET_ANY_REVISION UINT64_MAX

/* Appends the subject of a key to `to`. */
void bucket_put_subject(struct buf *to, const struct log *bucket, struct str key);

/* Asks for the value of a key. */
void bucket_get(struct log *bucket, struct str key, struct js_request reply);
/* Asks for the value with the lowest revision, from `revision` on, whose key matches `pattern`.
 * The pattern may have the wildcards of NATS. */
void bucket_get_next(struct log *bucket, struct str pattern, uint64_t revision,
                     struct js_request reply);
/* Decodes the reply to one of these two.  Returns OK and sets *value, which the caller releases
 * with blob_drop(); or NOTFOUND; or UNAVAILABLE if the leader has not answered. */
enum err bucket_parse_value(const struct log *bucket, const struct nats_message *reply,
                            struct message **value);

/* Sets a key if its revision is `expected`.  The revision of a key without a value is 0. */
void bucket_set(struct log *bucket, struct str key, struct str value, uint64_t expected,
                struct js_request reply);
/* Decodes the reply.  Returns OK and sets *revision; or STALE if the key had another revision; or
 * UNKNOWN, in which case the value may have been set, or may still be set later. */
enum err bucket_parse_revision(struct log *bucket, const struct nats_message *reply,
                               uint64_t *revision);

/* Removes the value with this revision, unless a newer one has replaced it.  Nobody is told, not
 * even the caller.  Returns false, and does nothing, if too many removals are in flight. */
bool bucket_remove(struct log *bucket, uint64_t revision);
/* Returns true if `why`, a refusal by a server, concerns removals.  The broker then warns, and
 * leaves obsolete values in the buckets until it connects again. */
bool bucket_on_refusal(struct jetstream *js, struct str why);

#endif
