/* progress.h - the messages that a shared subscription has finished, in a form that brokers can
 * merge.
 *
 * A hash of its mark puts each message into one of 64 "slots".  For each slot, a progress has a
 * vector of the messages that were read from the log.  It also has a list of single messages that
 * are exceptions to these vectors:
 *
 *     a listed message       has the state that the list gives it
 *     any other message      is DONE if its slot's vector covers it, and NEW otherwise
 *
 * For example, a slot has been read up to message 20, and 12 is listed as SENT.  The messages of
 * this slot up to 20 are then finished, except for 12.  So the size of a progress depends on the
 * number of messages in flight, however many are finished.
 *
 * The invariant: DONE is always true, and final.  Merging another broker's progress therefore never
 * loses a message, however old that progress is.  Between the other states of a message, the higher
 * `version` decides.  Brokers that have merged the same progresses agree, in whichever order they
 * merged them.
 *
 * A set of slots is a uint64_t with one bit for each slot.  This module only computes. */
#ifndef FRONT_MQTT_SHARE_PROGRESS_H
#define FRONT_MQTT_SHARE_PROGRESS_H

#include "base/buf.h"
#include "base/list.h"
#include "base/map.h"
#include "core/types/types.h"

enum { PROGRESS_SLOTS = 64 };
#define PROGRESS_ALL_SLOTS UINT64_MAX

/* Rows and frames contain these numbers.  A message in the states SENT to PARKED is "held". */
enum share_message_state {
    PROGRESS_NEW,      /* no member has got the message yet; such a message is never listed */
    PROGRESS_RETURNED, /* a member did not acknowledge it, and it must be sent again */
    PROGRESS_SENT,     /* it is in flight, and returns if the member's broker is lost */
    PROGRESS_BOUND,    /* it is in flight with QoS 2 to a session that outlives its connection */
    PROGRESS_PARKED,   /* like BOUND, and the session's broker has stopped in good order */
    PROGRESS_DONE,     /* it is acknowledged, or needs no acknowledgement */
};

struct share_message {
    struct mark              mark;
    enum share_message_state state;
    uint32_t                 version; /* rises with each change of the state or the broker */
    /* For a held message: the id of the broker that has the member's session, the hash of the
     * client id, the Lamport time of the client's connection, and the packet id. */
    uint64_t broker, client, stamp;
    uint16_t packet_id;
    /* For custody.c, and never encoded.  Each change of the message resets it to 0. */
    uint64_t    question;
    struct list link;
};

/* Slots that have the same vector. */
struct share_progress_part {
    uint64_t      slots;
    struct vector read;
};

/* This struct must not move after share_progress_init(). */
struct share_progress {
    struct share_progress_part *part; /* each slot is in exactly one part */
    uint32_t                    part_count;
    struct list                 listed;  /* of struct share_message */
    struct map                  by_mark; /* the same messages */
    uint32_t held_count, done_count;     /* listed messages that are held, and DONE */
};

/* Initialises a progress in which every message is NEW. */
void share_progress_init(struct share_progress *p);
void share_progress_fini(struct share_progress *p);

/* Returns the set that contains only the slot of the message `m`. */
uint64_t share_progress_slot_of(struct mark m);
bool     share_progress_is_held(enum share_message_state state);
/* Returns the listed message, or NULL.  The pointer is valid while the message is listed. */
struct share_message    *share_progress_find(const struct share_progress *p, struct mark m);
enum share_message_state share_progress_state_of(const struct share_progress *p, struct mark m);

/* Lists a copy of `m` with the next version, replacing what is listed for its mark.  Its state must
 * be RETURNED or held, and the message must not be DONE.  `m` may point into the list. */
void share_progress_change(struct share_progress *p, const struct share_message *m);
/* Makes the message DONE.  Returns false if it was DONE already. */
bool share_progress_finish(struct share_progress *p, struct mark m);
/* Removes a message from the list.  This is a quicker share_progress_finish() for a caller that
 * will raise the vector past the message before anybody looks at the message again. */
void share_progress_unlist(struct share_progress *p, struct share_message *m);

/* Raises the vectors of `slots` to cover `read`, and returns true if one of them has changed. */
bool share_progress_raise(struct share_progress *p, uint64_t slots, const struct vector *read);
/* Lowers all vectors to the messages that `to` covers, too.  This takes back DONE, so it is only
 * for choosing the position at which a share begins. */
void share_progress_lower(struct share_progress *p, const struct vector *to);
/* Overwrites the initialised vector `floor` with a position after which a reader finds all messages
 * of `slots` that are NEW or RETURNED, and with `includes_held` also those that are held.  `slots`
 * must not be empty. */
void share_progress_floor(const struct share_progress *p, uint64_t slots, bool includes_held,
                          struct vector *floor);

/* Adds what `other` knows to `p`, and returns true if `p` has changed.  Adds to *returned the slots
 * in which a message has become RETURNED. */
bool share_progress_merge(struct share_progress *p, const struct share_progress *other,
                          uint64_t *returned);

/* Appends the progress of `slots` to `b`, which must have no limit. */
void share_progress_encode(const struct share_progress *p, uint64_t slots, struct buf *b);
/* Reads the result of share_progress_encode() into `p`, which must be newly initialised.  The
 * messages of the other slots stay NEW.  Returns false if `text` is malformed or cut short; `p` may
 * then only be freed. */
MUST_USE bool share_progress_decode(struct share_progress *p, struct str text);

#endif
