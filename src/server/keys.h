/* keys.h - publishes that a client may repeat: what was first published with each key.
 *
 * A client that gets no answer publishes again with the same key, and is told of the first message
 * instead of storing another one.
 *
 *     publish with a new key     under way, until the disk has answered
 *     its message is on disk     remembered for KEY_MS, as one of the newest KEYS_MAX
 *
 * The key goes along as the first header of its message, as a hash, so a broker also knows the keys
 * of messages that came from others.  Two brokers that take the same key before either hears of the
 * other one store both messages.
 *
 * On disk there is a note (core/types/types_local_state.h) for each batch that has keys, written in
 * the transaction of that batch.  Notes are numbered, and go when none of their keys is remembered.
 */
#ifndef SERVER_KEYS_H
#define SERVER_KEYS_H

#include "base/buf.h"
#include "base/hash.h"
#include "base/map.h"
#include "core/types/types.h"
#include "core/types/types_local_state.h"

#define KEY_HEADER "once: "
#define KEY_STATE_PREFIX 'k' /* keys of notes begin with it, of no others */

enum {
    KEYS_MAX       = 500000, /* about 100 bytes of memory each */
    KEY_MS         = 86400000,
    KEY_LINE_BYTES = sizeof KEY_HEADER + 32, /* with the end of the line */
};

struct key {
    struct hash128 name;
    uint64_t       content; /* a hash of topic and body */
};

struct key_row {
    struct key  key;
    struct mark mark;
    uint64_t    lamport;
    struct wall published; /* to the first broker */
    uint64_t    entry;
};

struct keys {
    struct key_row *row; /* a ring: the oldest first */
    uint64_t        first, next;
    size_t          cap;
    struct map      known;     /* to the number of a row, plus 1 */
    struct map      in_flight; /* struct key_underway */
    uint64_t        entry_first, entry_next;
    struct buf      headers; /* for the caller */
};

struct keys *keys_new(void);
void         keys_free(struct keys *k);

/* `user`: whose key it is; another one cannot use it up.  Empty: nobody's. */
struct key key_of(struct str user, struct str text, struct str topic, struct str body);
/* Append the header. */
void key_write(struct buf *headers, const struct key *key);

/* NOTFOUND: it is new.  OK: *row has the first message.  INVALID: the same, and that was another
 * message.  BUSY: the first one is being written. */
MUST_USE enum err keys_find(struct keys *k, const struct key *key, struct wall now,
                            struct key_row *row);
/* It is published, and gets its answer under this serial. */
void keys_begin(struct keys *k, const struct key *key, uint64_t serial);
/* These publishes have failed. */
void keys_fail(struct keys *k, uint64_t serial, uint64_t count);

/* What is to be written with the batch; a blob, or NULL: none of its messages has a key. */
struct local_state_list *keys_encode_batch(struct keys *k, const struct batch *b, struct wall now);
/* That is on disk. */
void keys_on_stored(struct keys *k, const struct local_state_list *list, struct wall now);
/* For each note, at a start: in their order. */
void keys_restore(struct keys *k, struct str key, struct str body, struct wall now);

#endif
