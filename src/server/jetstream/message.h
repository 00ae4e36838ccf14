/* message.h - a message of a stream, as it comes from the servers, and the JSON of their API.
 *
 * Beside its subject and body, a message has the header "Hearsay: LAMPORT MICROSECONDS ORIGIN" and,
 * if it has a type or meta, "Hearsay-Headers" with all of that (subject.h).  Other programs may
 * publish to the streams, too, so nothing here is trusted. */
#ifndef SERVER_JETSTREAM_MESSAGE_H
#define SERVER_JETSTREAM_MESSAGE_H

#include "codec/json.h"
#include "core/types/types.h"
#include "server/jetstream/nats_link.h"

/* The token before the topic.  A retained message has another subject than the others of its
 * topic, so that the servers can tell the newest of each. */
#define KIND_PLAIN "m."
#define KIND_RETAINED "r."

/* A blob. */
struct message {
    uint64_t   seq;
    uint64_t   gap_to; /* not 0: no message, but seq .. gap_to are gone */
    uint64_t   lamport;
    uint64_t   time_us;   /* by the clock of its broker; without one, of the servers or of ours */
    uint64_t   stored_us; /* by the clock of the servers; 0: they did not say */
    struct str topic;     /* empty: its subject is that of no topic, and nobody gets it */
    struct str origin, headers, body;
};

/* Which stream it is of: all of its subjects begin with `prefix`. */
struct stream_partition {
    struct str prefix;
    uint32_t   index, streams;
    bool       is_kept_stream; /* it comes from the stream that keeps the newest ones of that one */
};

/* Of what a stream republished, or answered to a direct get.  NULL: it has no sequence number. */
struct message *message_from_nats(const struct stream_partition *partition,
                                  const struct nats_message *m, uint64_t now_us);
/* The same of the member "message" in a leader's answer. */
struct message *message_from_json(const struct stream_partition *partition,
                                  const struct json_value       *object);
struct message *message_new_gap(uint64_t from, uint64_t to);
/* The topic of a subject of this stream.  False: it has none. */
MUST_USE bool message_topic(const struct stream_partition *partition, struct str subject,
                            uint8_t room[TOPIC_BYTES_MAX], struct str *topic);
/* It borrows from the message; `stream` as in its mark. */
struct entry message_entry(struct message *m, uint64_t stream);

/* ---- JSON ---- */

/* False: `value` is NULL, or no object. */
MUST_USE bool api_parse_object(const struct json_value *value, struct json_members *m);
/* 0 if it is not there, or negative. */
uint64_t api_number(const struct json_members *m, const char *name);
/* As it stands, with its escapes; empty if it is not there. */
struct str api_text(const struct json_members *m, const char *name);
bool       api_flag(const struct json_members *m, const char *name);

/* Codes of the servers, and of ours. */
enum {
    API_OK            = 0,
    API_NO_ANSWER     = 1, /* none in time, or none that makes sense */
    API_NO_RESPONDERS = 2, /* no server listens to that subject: it was not carried out */
    API_ACCOUNT_FULL  = 10002,
    API_SERVER_FULL   = 10023,
    API_NO_MESSAGE    = 10037,
    API_STORAGE_FULL  = 10047,
    API_NAME_IN_USE   = 10058,
    API_NO_STREAM     = 10059,
    API_STORE_FAILED  = 10077,
};
struct api_answer {
    uint64_t            code;
    struct str          why; /* for people, unless it is OK */
    struct json_members all; /* OK */
};
/* `reply` NULL: there is none. */
void api_parse_reply(const struct nats_message *reply, struct api_answer *a);

#endif
