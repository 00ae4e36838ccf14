/* keys.h - idempotency keys, which let a client repeat a publish without creating a duplicate.
 *
 * A client that gets no answer cannot know whether its message was stored. If it publishes again
 * with the same key, the broker answers with the id of the first message and stores nothing. A key
 * has two states:
 *
 *     in flight      from keys_begin() or keys_on_storing() until the message is on disk or has
 *                    failed
 *     remembered     once the message is on disk, until KEY_MS after its publish, as long as the
 *                    key is among the newest KEYS_MAX
 *
 * A hash of the key travels as the first header of its message, so a broker also learns the keys of
 * messages from other brokers, unless those arrive digest-only. Before it accepts a new key, a
 * broker fetches the messages that its peers have announced (embedded/key_wait.c). If two brokers
 * accept the same key before either hears from the other, both messages are stored.
 *
 * To survive a restart, the keys of each batch are saved as one numbered entry of local state
 * (core/types/types_local_state.h), in the same transaction as the batch. When all keys of an entry
 * have been forgotten, a later batch with keys deletes the entry.
 *
 * This describes the embedded engine. The engine `jetstream` only stores the header, and lets NATS
 * detect repetitions. */
#ifndef SERVER_KEYS_H
#define SERVER_KEYS_H

#include "base/buf.h"
#include "base/hash.h"
#include "base/map.h"
#include "core/types/types.h"
#include "core/types/types_local_state.h"

#define KEY_HEADER "once: "
#define KEY_STATE_PREFIX 'k' /* first byte of the keys of this module's entries of local state */

enum {
    KEYS_MAX       = 500000, /* each takes about 100 bytes of memory */
    KEY_MS         = 86400000,
    KEY_WAIT_MS    = 1000,                   /* the longest wait for announced messages */
    KEY_LINE_BYTES = sizeof KEY_HEADER + 32, /* length of the header line, with its newline */
};

struct key {
    struct hash128 name;    /* a hash of the user name and the client's key */
    uint32_t       content; /* a hash of the message's topic and body */
};

/* A remembered key, with the id and Lamport time of the first message that used it. */
struct key_row {
    struct key  key;
    struct mark mark;
    uint64_t    lamport;
    struct wall published; /* the time of the message's batch; never in the future */
    uint64_t    entry;     /* number of the entry on disk that holds this key */
};

struct keys {
    struct key_row *row;         /* a ring of the remembered keys, oldest first */
    uint64_t        first, next; /* the ring holds the rows with the numbers [first, next) */
    size_t          cap;
    struct map      known;     /* maps a key's name to the low 31 bits of its row number, plus 1 */
    struct map      in_flight; /* maps a key's name to its struct key_in_flight */
    /* the entries on disk have the numbers [entry_first, entry_next) */
    uint64_t   entry_first, entry_next;
    struct buf headers; /* the result of keys_prepend() */
};

/* Returns an empty table, which keys_free() frees. */
struct keys *keys_new(void);
/* Frees the table, including the keys in flight. The entries on disk stay. */
void keys_free(struct keys *k);

/* Returns the key for a publish. `text` is the key as the client sent it. The same text from two
 * users gives two different keys, so one user's publish never counts as a repetition of another's.
 * `user` is empty for a client without a login, and for the key that the broker gives a delayed
 * message. */
struct key key_of(struct str user, struct str text, struct str topic, struct str body);
/* Appends the header line that carries the key, which has KEY_LINE_BYTES. The line counts only if
 * it is the first header of the message. `headers` must have no limit. */
void key_write(struct buf *headers, const struct key *key);
/* Returns the line of the key, followed by `headers`.  The text is valid until the next call. */
struct str keys_prepend(struct keys *k, const struct key *key, struct str headers);

/* Looks a key up before a publish, and returns:
 *   NOTFOUND   the key is new, so the message should be published
 *   OK         the message is a repetition; *row describes the first message
 *   BUSY       the message is a repetition, but the first one is still being written
 *   INVALID    the key was used for a message with another topic or body
 * If the key is new or in flight, *row is zeroed. The call also forgets expired keys. A new key is
 * not reserved until keys_begin(). */
MUST_USE enum err keys_find(struct keys *k, const struct key *key, struct wall now,
                            struct key_row *row);
/* Forgets expired keys, and frees their memory, which is up to 44 MiB. Call it now and then, since
 * no further publish with a key may come. */
void keys_tick(struct keys *k, struct wall now);
/* Marks a key as in flight, until keys_on_stored() or keys_fail(). Call it when keys_find() has
 * returned NOTFOUND and core has accepted a client's publish, but not for a live message. Without
 * this call, a key is still remembered once its message is on disk. The key must not be in flight
 * already; the function does not check that. `serial` is the number under which core will answer
 * the publish. Serials may come in any order. */
void keys_begin(struct keys *k, const struct key *key, uint64_t serial);
/* Forgets the in-flight keys of `count` failed publishes, whose serials begin at `serial`, so that
 * the clients can try again. Serials without a key are ignored. */
void keys_fail(struct keys *k, uint64_t serial, uint64_t count);

/* Returns the changes of local state that must be written together with the batch: an entry with
 * the batch's keys, and deletions of up to 64 old entries. The result is a blob that the caller
 * owns, or NULL if no message of the batch has a key. Call it for each batch that is to be stored,
 * including those of other brokers. Call it only once for a batch, because each result uses up an
 * entry number. */
struct local_state_list *keys_encode_batch(struct keys *k, const struct batch *b, struct wall now);
/* Marks the new keys in `list`, a result of keys_encode_batch(), as in flight. A repetition then
 * waits for a message from another broker, too, while that message is being written. */
void keys_on_storing(struct keys *k, const struct local_state_list *list);
/* Undoes keys_on_storing() after the write has failed. */
void keys_on_not_stored(struct keys *k, const struct local_state_list *list);
/* Remembers the keys in `list`, a result of keys_encode_batch(), and ends the in-flight state of
 * all of them. A key that is remembered already keeps its first message, and one older than KEY_MS
 * is not remembered. Call it when the list is on disk, but not if keys_encode_batch() returned NULL
 * or the write failed. Pass the lists in the order in which they were encoded, because old entries
 * are deleted in that order. The caller still owns the list. */
void keys_on_stored(struct keys *k, const struct local_state_list *list, struct wall now);
/* Restores the keys of one entry from the disk, except those older than KEY_MS. `key` and `body`
 * are those of an entry of local state whose key begins with KEY_STATE_PREFIX. Call it at the start
 * for each entry, in the order of their numbers, and before keys_encode_batch(). */
void keys_restore(struct keys *k, struct str key, struct str body, struct wall now);

#endif
