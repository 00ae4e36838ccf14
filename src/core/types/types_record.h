/* types_record.h - records: facts that every broker keeps, such as that an MQTT session exists.
 *
 * A record is a message on RECORD_TOPIC.  Its first header line, which no client can write, is
 * "record: KEY" or "record-ends: KEY".  The newest record of a key counts, by (lamport, stream,
 * seq), and an empty body deletes the key.  An end removes the key and all keys below "KEY/" for
 * good, even if records of them arrive later, so a key that has ended is never used again.  Clients
 * can neither publish to topics that begin with "$hearsay/" nor read them. */
#ifndef CORE_TYPES_TYPES_RECORD_H
#define CORE_TYPES_TYPES_RECORD_H

#include "core/types/types.h"

#define RECORD_TOPIC "$hearsay/records"
#define RECORD_LINE "record: "
#define RECORD_ENDS_LINE "record-ends: "

enum { RECORD_KEY_BYTES_MAX = 200 }; /* of a-z, 0-9, '-' and '/', which parts levels */

enum record_kind { RECORD_NONE, RECORD_PUT, RECORD_ENDS };

/* What a message on RECORD_TOPIC says, by its headers; NONE: it is no record. */
enum record_kind record_of(struct str headers, struct str *key);

bool record_key_is_valid(struct str key);

/* What is known of a key. */
struct record {
    struct str  key;
    bool        ended; /* it and what is below it count no more; no body */
    struct mark mark;  /* its message */
    uint64_t    lamport;
    struct wall wall;
    struct str  origin;
    struct str  body; /* empty: it is deleted */
};

/* The same at every broker: over all but the origin, which not all of them know. */
uint64_t record_hash(const struct record *r);

/* Is the topic, or the filter, one of the brokers' own? */
static inline bool
topic_is_internal(struct str topic)
{
    return topic.n > 0 && topic.p[0] == '$' && str_starts(topic, STR("$hearsay/"));
}

#endif
