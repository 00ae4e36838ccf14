/* membership.h - decides which broker delivers a message of a shared subscription that has members
 * at several brokers.
 *
 * Every broker has every message, and exactly one broker should deliver it, without asking the
 * others.  So each broker announces in a record how many members are connected to it.  Such a
 * "change" applies to all messages with a higher stamp than the record's.  For a message, each
 * member has one ticket, which is hashed with the message's mark, and the broker with the highest
 * hash wins this "draw" (rendezvous hashing).  Brokers that know the same changes agree on the
 * winner, whenever the message reaches them and however far they lag.
 *
 * For example, A announces 2 members at stamp 10, and B announces 1 member at stamp 20.  Then A
 * delivers all messages with the stamps 11 to 20, and about two thirds of the later ones.
 *
 * When a broker's last member leaves, the broker announces 0 members, together with a vector of the
 * messages that it has finished.  Its unfinished messages go to the remaining brokers by another
 * draw, or, if there are none, to the first broker that gets a member.  A broker that is lost is
 * treated in the same way, with the last progress that it published.
 *
 * A broker may learn of a change after it has skipped messages that the change assigns to it.  It
 * must then scan its backlog again: membership_find_scan_start() says from where, and
 * membership_is_newly_mine() selects the messages.  While a change spreads, a message may be
 * delivered twice, but none is lost.
 *
 * This module only computes.  membership_records.h connects it to records and shares.  A broker's
 * id, also called `me` for this broker, is the hash of its origin.  A zeroed struct membership is
 * empty. */
#ifndef FRONT_MQTT_SHARE_MEMBERSHIP_H
#define FRONT_MQTT_SHARE_MEMBERSHIP_H

#include "core/types/types.h"

enum {
    MEMBERSHIP_CHANGES_MAX = 32, /* most changes that are remembered for each broker */
    MEMBERSHIP_TICKETS_MAX = 15, /* further members at one broker get no tickets */
};

/* One announcement: for messages after `stamp`, a broker has this number of connected members. */
struct membership_change {
    uint64_t    stamp;
    uint32_t    members;
    struct mark mark; /* the mark of the change's record */
    /* Used only if `members` is 0: of the messages that this vector covers, the broker has
     * delivered all that it knew to be its own.  The vector must always be initialised, and may be
     * empty. */
    struct vector finished;
};

/* What is known of one broker's members.  This module only stores `sessions` and `progress` for its
 * caller. */
struct membership_broker {
    uint64_t                 id;
    uint32_t                 change_count;
    struct membership_change change[MEMBERSHIP_CHANGES_MAX]; /* the newest first */
    /* The array has been full, so older changes may be missing. */
    bool     is_truncated;
    uint32_t sessions; /* the broker's members, including disconnected ones */
    /* Like `finished`, but published while the broker has members.  membership_copy() omits it. */
    struct vector progress;
};

/* Everything that is known of one share's members at all brokers. */
struct membership {
    struct membership_broker *at;
    uint32_t                  count, cap;
};

/* A message, as far as the draw needs it. */
struct membership_message {
    struct mark mark;
    uint64_t    stamp;
};

/* Frees the entries of `t` and their vectors, and leaves `t` empty and usable. */
void membership_fini(struct membership *t);
/* Overwrites `to`, without freeing its contents, with a deep copy of `from`, except that each
 * broker's `progress` is empty.  The caller frees the copy with membership_fini(). */
void membership_copy(struct membership *to, const struct membership *from);
/* Adds a deep copy of a change of the broker `id`, and returns true.  Changes may arrive in any
 * order.  They are sorted by stamp, and of two changes with equal stamps, the one with the higher
 * mark.stream counts as newer.  If the broker has MEMBERSHIP_CHANGES_MAX changes already, the
 * oldest is forgotten.
 *
 * Returns false and adds nothing if the broker has that many changes and all are newer than
 * `change`, or if it has a change with the same stamp and mark.stream.  Like
 * membership_get_broker(), the function adds an entry for a new broker. */
bool membership_add_change(struct membership *t, uint64_t id,
                           const struct membership_change *change);
/* Returns the entry of the broker `id`, never NULL.  For a new broker it adds an entry without
 * changes, which invalidates the pointers that were returned earlier.  The entry belongs to `t`. */
struct membership_broker *membership_get_broker(struct membership *t, uint64_t id);
/* Lowers `v` to the messages that both `v` and `to` cover; a stream that `to` lacks is removed.
 * With `is_first`, `v` becomes a copy of `to` instead, which starts a minimum over several vectors.
 * In both cases `v` must be initialised. */
void membership_lower_vector(struct vector *v, const struct vector *to, bool is_first);
/* Is no change of any broker known? */
bool membership_is_empty(const struct membership *t);
/* Returns the number of members in the newest change of the broker `id`, or 0 if none is known. */
uint32_t membership_member_count(const struct membership *t, uint64_t id);

/* Is the broker `me` responsible for the message?  It is if it wins the first draw, or a later one:
 * each time that a winner has left, the draw is repeated.  The result may be true even if a broker
 * that has left had finished the message.  It is false for every broker if `t` is empty, or while
 * no broker has members to take the message.
 *
 * In two cases, the function risks a duplicate rather than a lost message.  If `t` has forgotten
 * how many members `me` had at the stamp of a draw, it assumes one member.  And if 64 draws find no
 * winner that has stayed, the result is true for every broker. */
bool membership_is_mine(const struct membership *t, uint64_t me, struct membership_message m);
/* Must the broker `me` deliver an old message because of the changes between `before` and `now`? It
 * must if the message falls to it now, did not fall to it before, and was not finished by a broker
 * that has left. */
bool membership_is_newly_mine(const struct membership *before, const struct membership *now,
                              uint64_t me, struct membership_message m);
/* The start of a backlog scan.  The scan must read all messages with a higher stamp than `above`.
 * If `is_known` is set, it must also read all messages that the vector `behind` does not cover. */
struct scan_start {
    uint64_t      above;
    struct vector behind;   /* the caller frees it with vector_fini() */
    bool          is_known; /* false: `behind` is unused, and only `above` counts */
};
/* Overwrites *start, which need not be initialised, so that a scan finds all messages for which
 * membership_is_newly_mine() is true.  `now` is `before` with `change` added.  The caller frees
 * start->behind with vector_fini(), whether or not start->is_known is set. */
void membership_find_scan_start(const struct membership *before, const struct membership *now,
                                const struct membership_change *change, struct scan_start *start);

#endif
