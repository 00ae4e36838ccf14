/* types_record.h - records: key-value state that is replicated to every broker.
 *
 * Some state must be known in the whole cluster, such as the users, or the fact that an MQTT
 * session exists.  A record is a message on RECORD_TOPIC that sets one key, so it is replicated
 * like any other message.  Its first header line, which no client can write, names the key:
 *
 *   record: KEY        the body is the key's new value; an empty body deletes the key
 *   record-ends: KEY   ends the key, and all keys that begin with "KEY/"
 *
 * Of several records with the same key, the newest counts, in the order of (lamport, stream, seq).
 * A deleted key can be set again.  A key that has ended stays removed even if records for it arrive
 * later, so it must never be used again.
 *
 * Clients can neither publish to topics that begin with "$hearsay/" nor read them. */
#ifndef CORE_TYPES_TYPES_RECORD_H
#define CORE_TYPES_TYPES_RECORD_H

#include "core/types/types.h"

#define RECORD_TOPIC "$hearsay/records"
/* The keys of deletions (core/topics/deletions.h), and two keys between which all of them lie. */
#define DELETION_RECORDS "delete/"
#define DELETION_KEYS_AFTER "delete"
#define DELETION_KEYS_UPTO "delete0"
#define RECORD_LINE "record: "
#define RECORD_ENDS_LINE "record-ends: "

enum { RECORD_KEY_BYTES_MAX = 200 };

enum record_kind { RECORD_NONE, RECORD_PUT, RECORD_ENDS };

/* Returns the kind of a message on RECORD_TOPIC, judging by its headers, and sets *key to a slice
 * of the headers.  Returns RECORD_NONE if the first line is not a record line with a valid key;
 * *key is then meaningless. */
enum record_kind record_of(struct str headers, struct str *key);

/* Returns true if the key has at most RECORD_KEY_BYTES_MAX bytes, and consists of levels that are
 * separated by '/'.  Each level has one or more of the characters a-z, 0-9 and '-'. */
bool record_key_is_valid(struct str key);

/* The current state of one key, taken from its newest record.  The strings are borrowed. */
struct record {
    struct str  key;
    bool        ended; /* this key and the keys below it have ended; the body is empty */
    struct mark mark;  /* the message that carried the record */
    uint64_t    lamport;
    struct wall wall;
    struct str  origin;
    struct str  body; /* the value; empty: the key is deleted */
};

/* Returns a hash of the record that is the same on every broker.  It covers all fields except
 * `origin`, which not every broker knows. */
uint64_t record_hash(const struct record *r);

/* Returns true if the topic or filter begins with "$hearsay/", which is reserved for the
 * brokers. */
static inline bool
topic_is_internal(struct str topic)
{
    return topic.n > 0 && topic.p[0] == '$' && str_starts(topic, STR("$hearsay/"));
}

#endif
