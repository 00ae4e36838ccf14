/* types_erased.h - messages whose headers and body were removed on purpose.
 *
 * An erased message keeps its id and its digest, so the chain of its stream can still be checked.
 * It has the flags MSG_DIGEST_ONLY and MSG_REPLACED, and further flags give the reason:
 *
 *   reason                          flag         msg.topic              readers are told of a gap
 *   `keep`, a topic's `retention`   none         its topic              those of that topic
 *   it has expired                  MSG_EXPIRED  its topic              no
 *   it was deleted                  MSG_DELETED  a tombstone, or none   no
 *
 * The last two reasons are final.  A peer without CAN_ERASE gets neither the reason nor the topic.
 *
 * A retained message hides the older retained messages of its topic, and has to go on doing so when
 * it is erased.  So it leaves a *tombstone*: its stamp, its id, and a name that is made of hashes
 * of its topic.  A broker learns of a tombstone from the erased message, or, once retention has
 * removed that message, from a LATEST frame that has the tombstone's name as its topic. */
#ifndef CORE_TYPES_TYPES_ERASED_H
#define CORE_TYPES_TYPES_ERASED_H

#include "core/types/types_replaced.h"

#include <string.h>

enum {
    MSG_EXPIRED      = 4,
    MSG_DELETED      = 8,
    MSG_WAS_RETAINED = 16, /* only with a final reason, and with MSG_NAMED */
    MSG_NAMED        = 32, /* msg.topic is set */

    MSG_ERASED = MSG_DIGEST_ONLY | MSG_REPLACED,
    MSG_FINAL  = MSG_EXPIRED | MSG_DELETED,
};

#define TOMBSTONE_PREFIX "$hearsay/erased/"
enum { TOMBSTONE_NAME_BYTES = sizeof TOMBSTONE_PREFIX - 1 + 2 * sizeof(struct hash128) };

/* Returns the key of the topic's tombstone.  Its first half is hash64() of the topic, big-endian,
 * by which a store finds the topic.  Its second half comes from SHA-1, so that no client can make
 * up a topic whose tombstone removes the retained message of another. */
struct hash128 tombstone_key(struct str topic);
/* Writes the prefix and the key, in hex digits, to `name`, and returns that text. */
struct str tombstone_name(struct hash128 key, uint8_t name[TOMBSTONE_NAME_BYTES]);
/* Sets *key from a result of tombstone_name().  Returns false for any other text. */
bool tombstone_parse(struct str name, struct hash128 *key);

/* Returns true if a message may have this combination of flags. */
static inline bool
msg_flags_are_valid(uint8_t flags)
{
    static const uint8_t valid[] = {
        0,
        MSG_DIGEST_ONLY,
        MSG_ERASED,
        MSG_ERASED | MSG_NAMED,
        MSG_ERASED | MSG_EXPIRED | MSG_NAMED,
        MSG_ERASED | MSG_EXPIRED | MSG_NAMED | MSG_WAS_RETAINED,
        MSG_ERASED | MSG_DELETED,
        MSG_ERASED | MSG_DELETED | MSG_NAMED | MSG_WAS_RETAINED,
    };
    return memchr(valid, flags, sizeof valid) != NULL;
}

/* Returns true if m->topic is the topic on which the message was published. */
static inline bool
msg_has_topic(const struct msg *m)
{
    return !(m->flags & MSG_DIGEST_ONLY) || (m->flags & (MSG_NAMED | MSG_DELETED)) == MSG_NAMED;
}
/* Returns the deleted form of a message.  Its topic may point into `name`. */
struct msg msg_deleted(const struct msg *m, uint8_t name[TOMBSTONE_NAME_BYTES]);

#endif
