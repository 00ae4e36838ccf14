/* message.h - decodes what NATS servers send: stored messages, and the JSON replies of their API.
 *
 * Here a "stream" is a NATS stream, and a "server" is a NATS server.  A stored message reaches the
 * broker in one of two forms.  When a stream republishes it, or a replica answers a direct get (a
 * read that any replica may serve), it is a NATS message with headers.  When the stream's leader
 * answers a request, it is a JSON object with base64 texts.  This module turns both forms into one
 * `struct message`.
 *
 * The subject under which the broker stores a message consists of the stream's prefix, then "m." or
 * (for a retained message) "r.", and then the encoded topic (subject.h).  The message has these
 * headers:
 *
 *     Hearsay: LAMPORT MICROSECONDS ORIGIN
 *     Hearsay-Headers: the message's own headers, escaped (only if it has any)
 *
 * A message's own headers include its content type, and the names and values that the publisher
 * attached as Hearsay-Meta-*.
 *
 * Other programs may publish to the streams too, so the decoders trust nothing.  They replace a
 * missing or malformed header with the default that `struct message` gives for the field. */
#ifndef SERVER_JETSTREAM_MESSAGE_H
#define SERVER_JETSTREAM_MESSAGE_H

#include "codec/json.h"
#include "core/types/types.h"
#include "jetstream/nats_link.h"

/* The token of a subject that precedes the topic.  A retained message has a different subject from
 * the other messages of its topic, so that the servers can find the last message of each kind. */
#define KIND_PLAIN "m."
#define KIND_RETAINED "r."

/* A message of a stream, or a gap: a range of messages that the stream no longer has.  The struct
 * is a reference-counted blob (base/blob.h), which also holds the texts. */
struct message {
    uint64_t seq;     /* sequence number in the stream; for a gap, the first one missing */
    uint64_t gap_to;  /* for a gap, the last missing sequence number; 0 for a message */
    uint64_t lamport; /* Lamport time; 0 if the message has none */
    /* The time of the publish, in microseconds since 1970, by the clock of the publishing broker.
     * If the message does not carry that time, this is `stored_us`.  If that is 0 too, this is the
     * `now_us` that was passed to message_from_nats(). */
    uint64_t time_us;
    /* When the servers stored the message, in microseconds since 1970; 0 if they did not say. */
    uint64_t stored_us;
    uint64_t id_hash; /* the hash64() of its Nats-Msg-Id */
    /* Empty for a gap.  Also empty if the subject encodes no topic of this stream, or if the body
     * is longer than BODY_BYTES_MAX (16 MiB).  A message with an empty topic has an empty body too,
     * and is delivered to no client. */
    struct str topic;
    /* `origin` is the "host:port" of the publishing broker, or else ORIGIN_UNKNOWN.  `headers`
     * holds the decoded lines of Hearsay-Headers, and is empty by default.  It includes
     * RETAIN_HEADER exactly if the subject marks the message as retained. */
    struct str origin, headers, body;
    bool       is_stub; /* only `seq` and `topic` are known */
};

/* Describes one of the streams among which the topics are divided. */
struct stream_partition {
    struct str prefix;         /* the beginning of all subjects of this stream */
    uint32_t   index, streams; /* this stream is number `index`, from 0, of `streams` */
    /* Set this if the message to decode comes from this stream's kept stream, which holds a copy of
     * the last message of each subject.  The decoders then set `seq` to the sequence number of the
     * original, not of the copy. */
    bool is_kept_stream;
    bool is_bucket; /* the "topic" of a message is its key (bucket.h) */
};

/* Decodes a message that a stream republished, or that a replica sent in reply to a direct get.
 * `now_us` becomes its `time_us` if it carries no time at all, and may be 0.  Returns a new message
 * with copies of all texts, which the caller releases with blob_drop().
 *
 * Returns NULL only if `m` has no valid sequence number, as in a reply that merely reports a status
 * such as 404.  A valid number is from 1 to 2^53 - 1.  A copy from the kept stream has to carry a
 * valid number of its original.  An unusable subject or body does not give NULL, but a message with
 * an empty `topic`. */
struct message *message_from_nats(const struct stream_partition *partition,
                                  const struct nats_message *m, uint64_t now_us);
/* Decodes `object`, the member "message" of a leader's reply to STREAM.MSG.GET.  The result is as
 * for message_from_nats() with a `now_us` of 0, and the caller releases it with blob_drop().
 * Returns NULL if `object` is NULL, is not a JSON object, has no valid sequence number, or has
 * invalid base64. */
struct message *message_from_json(const struct stream_partition *partition,
                                  const struct json_value       *object);
/* Returns a new gap for the sequence numbers `from` to `to`, inclusive; never NULL.  `to` must be
 * above 0, and at least `from`.  The caller releases the gap with blob_drop(). */
struct message *message_new_gap(uint64_t from, uint64_t to);
/* Returns a new stub with a copy of the topic.  The caller releases it with blob_drop(). */
struct message *message_new_stub(uint64_t seq, struct str topic);
/* Decodes a whole subject, including the stream's prefix and KIND_PLAIN or KIND_RETAINED, into its
 * topic.  *topic then points into `room`.  Returns false if the subject does not encode a valid
 * topic, or if the topic's hash selects another stream.  After false, *topic may have been
 * overwritten, and must not be used. */
MUST_USE bool message_topic(const struct stream_partition *partition, struct str subject,
                            uint8_t room[TOPIC_BYTES_MAX], struct str *topic);
/* Returns the message or gap `m` as the `struct entry` that fronts expect.  The entry's texts point
 * into `m`, and its `blob` is `m`.  No reference is added, so the entry is valid only as long as
 * `m` is.  The entry's `lsn` is 0; the caller sets it if it is needed.
 *
 * `stream` becomes part of the entry's mark.  Pass the stream's id, not its index.  The engine
 * describes each stream in a `struct log` (jetstream_private.h), whose member `id` holds that
 * id. */
struct entry message_entry(struct message *m, uint64_t stream);

/* ---- the JSON of the JetStream API ---- */

/* Splits a JSON object into its members, and overwrites *m with them.  The members point into the
 * same text as `value`.  Returns false if `value` is NULL, is not a valid object, has two members
 * with the same name, or has more than JSON_MEMBERS_MAX (64) members.  After false, *m must not be
 * used. */
MUST_USE bool api_parse_object(const struct json_value *value, struct json_members *m);
/* Returns the member `name` as a number, or 0 if it is missing or is not an unsigned integer. */
uint64_t api_number(const struct json_members *m, const char *name);
/* Returns the string member `name`, without its quotes and without resolving its escapes.  The
 * result points into the parsed JSON text.  It is empty if the member is missing or is not a
 * string. */
struct str api_text(const struct json_members *m, const char *name);
/* Returns whether the member `name` exists and is `true`. */
bool api_flag(const struct json_members *m, const char *name);

/* The outcome of a request.  Values from 10000 up are JetStream's `err_code`; the others are
 * ours. */
enum {
    API_OK            = 0,
    API_NO_ANSWER     = 1,     /* no reply came in time, or the reply made no sense */
    API_NO_RESPONDERS = 2,     /* no server listens on the subject, so nothing was done */
    API_ACCOUNT_FULL  = 10002, /* the NATS account has reached its resource limits */
    API_SERVER_FULL   = 10023, /* the servers lack the resources */
    API_NO_MESSAGE    = 10037, /* the stream has no such message */
    API_NO_SEQUENCE   = 10043, /* the stream has no message to remove under this number */
    API_STORAGE_FULL  = 10047, /* the servers lack the storage */
    API_NOT_REMOVABLE = 10057, /* the same, or the stream forbids removals */
    API_NAME_IN_USE   = 10058, /* a stream of this name exists with other settings */
    API_NO_STREAM     = 10059, /* the stream does not exist */
    API_STORE_FAILED  = 10077, /* the stream could not store the message */
    API_ID_IN_PROCESS = 10158, /* the stream is still storing a message with this Nats-Msg-Id */
    API_OVERLOADED    = 10167, /* the leader's queue is full, so nothing was done */
};
struct api_answer {
    uint64_t            code; /* API_OK or an error, which need not be one of those above */
    struct str          why;  /* only after an error: its description for people; may be empty */
    struct json_members all;  /* only after API_OK: the members of the reply */
};
/* Parses the reply to a request or publish into *a, which need not be initialised.  The texts in *a
 * are static or point into reply->data, so use them only while `reply` is valid.  Pass NULL for a
 * request that got no reply.  a->code becomes:
 *
 *   API_NO_RESPONDERS  if the reply has the NATS status 503
 *   API_NO_ANSWER      if `reply` is NULL, is not a JSON object, or has an "error" object without
 *                      a code
 *   the `err_code`     if the reply has an "error" object
 *   API_OK             otherwise; the caller still has to check the members that it needs */
void api_parse_reply(const struct nats_message *reply, struct api_answer *a);
/* Returns whether the servers have refused a write because they or the account are full. */
bool api_lacks_room(const struct api_answer *a);

#endif
