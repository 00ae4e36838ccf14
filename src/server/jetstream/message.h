/* message.h - decodes what NATS servers send: stored messages, and the JSON replies of their API.
 *
 * A stored message reaches the broker in one of two forms.  When a stream republishes it, or a
 * replica answers a direct get, it is a NATS message with headers.  When the stream's leader
 * answers a request, it is a JSON object with base64 texts.  This module turns both forms into one
 * `struct message`.
 *
 * The broker stores a message under the subject PREFIX + "m." or "r." + the encoded topic
 * (subject.h), with these headers:
 *
 *     Hearsay: LAMPORT MICROSECONDS ORIGIN
 *     Hearsay-Headers: the content type and meta, escaped (only if the message has any)
 *
 * Other programs may publish to the streams too, so the decoders trust nothing.  They replace a
 * missing or malformed header with a default. */
#ifndef SERVER_JETSTREAM_MESSAGE_H
#define SERVER_JETSTREAM_MESSAGE_H

#include "codec/json.h"
#include "core/types/types.h"
#include "server/jetstream/nats_link.h"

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
     * If the message does not carry that time, this is `stored_us`, or else the time of arrival
     * here. */
    uint64_t time_us;
    uint64_t stored_us; /* when the servers stored the message; 0 if they did not say */
    /* Empty if the subject encodes no topic of this stream, or the body is too large.  Such a
     * message is delivered to no client. */
    struct str topic;
    struct str origin, headers, body;
};

/* Describes one of the streams among which the topics are divided. */
struct stream_partition {
    struct str prefix;         /* the beginning of all subjects of this stream */
    uint32_t   index, streams; /* the number of this stream, and how many there are */
    /* The message to decode comes from this stream's kept stream, which holds a copy of the last
     * message of each subject.  The decoders then return the sequence number of the original. */
    bool is_kept_stream;
};

/* Decodes a message that a stream republished, or that a replica sent in reply to a direct get.
 * `now_us` becomes its time if it carries none.  Returns a new message, which the caller releases
 * with blob_drop(), or NULL if `m` has no valid sequence number. */
struct message *message_from_nats(const struct stream_partition *partition,
                                  const struct nats_message *m, uint64_t now_us);
/* Decodes the member "message" of a leader's reply to STREAM.MSG.GET.  Returns a new message, or
 * NULL if `object` is NULL or malformed. */
struct message *message_from_json(const struct stream_partition *partition,
                                  const struct json_value       *object);
/* Returns a new gap for the sequence numbers `from` to `to`, inclusive. */
struct message *message_new_gap(uint64_t from, uint64_t to);
/* Decodes a whole subject into its topic.  *topic points into `room`.  Returns false if the subject
 * does not encode a valid topic that belongs to this stream. */
MUST_USE bool message_topic(const struct stream_partition *partition, struct str subject,
                            uint8_t room[TOPIC_BYTES_MAX], struct str *topic);
/* Returns the message as the `struct entry` that fronts expect.  The entry points into `m`, and
 * holds no reference to it.  `stream` is the id of the stream, which becomes part of the entry's
 * mark. */
struct entry message_entry(struct message *m, uint64_t stream);

/* ---- the JSON of the JetStream API ---- */

/* Splits a JSON object into its members.  Returns false if `value` is NULL or is not a valid
 * object. */
MUST_USE bool api_parse_object(const struct json_value *value, struct json_members *m);
/* Returns the member `name` as a number, or 0 if it is missing or is not an unsigned integer. */
uint64_t api_number(const struct json_members *m, const char *name);
/* Returns the string member `name` without resolving its escapes, or an empty text if it is missing
 * or is not a string. */
struct str api_text(const struct json_members *m, const char *name);
/* Returns whether the member `name` exists and is `true`. */
bool api_flag(const struct json_members *m, const char *name);

/* The outcome of a request.  Values from 10000 up are JetStream's `err_code`; the others are
 * ours. */
enum {
    API_OK            = 0,
    API_NO_ANSWER     = 1, /* no reply came in time, or the reply made no sense */
    API_NO_RESPONDERS = 2, /* no server listens on the subject, so nothing was done */
    API_ACCOUNT_FULL  = 10002,
    API_SERVER_FULL   = 10023,
    API_NO_MESSAGE    = 10037,
    API_STORAGE_FULL  = 10047,
    API_NAME_IN_USE   = 10058,
    API_NO_STREAM     = 10059,
    API_STORE_FAILED  = 10077,
};
struct api_answer {
    uint64_t            code; /* API_OK or an error, which need not be one of those above */
    struct str          why;  /* after an error: its description, for people */
    struct json_members all;  /* after API_OK: the members of the reply */
};
/* Parses the reply to a request or publish into *a, whose texts point into `reply`.  Pass NULL for
 * a request that timed out; the code is then API_NO_ANSWER. */
void api_parse_reply(const struct nats_message *reply, struct api_answer *a);

#endif
