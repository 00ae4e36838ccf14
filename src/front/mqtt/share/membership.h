/* membership.h - which broker delivers a message of a shared subscription with members at several.
 *
 * Each broker says how many members are connected to it.  A step, such as "3 members", counts for
 * messages with a higher stamp than its record has.  So all brokers agree on who delivers a
 * message, whenever it reaches them and however far behind they are: each member has a ticket, and
 * a draw by the message's number decides (rendezvous hashing).
 *
 * A broker whose last member leaves says what it has done with all that was its to deliver.  The
 * rest goes to those that are there, by another draw; if nobody is, to the first that comes.  The
 * same holds for a broker that is lost, with the place that it told last.
 *
 * What was passed over before a step was known may be ours by it: membership_is_newly_mine() says
 * of older messages which these are.  While steps spread, a message may be delivered twice, but
 * none is lost. */
#ifndef FRONT_MQTT_SHARE_MEMBERSHIP_H
#define FRONT_MQTT_SHARE_MEMBERSHIP_H

#include "core/types/types.h"

enum {
    MEMBERSHIP_CHANGES_MAX = 32, /* that are remembered of a broker */
    MEMBERSHIP_TICKETS_MAX = 15, /* more of a broker get no more tickets */
};

struct membership_change {
    uint64_t      stamp;
    uint32_t      members;
    struct mark   mark;     /* of its record */
    struct vector finished; /* members 0: what was its to deliver in there is done */
};

struct membership_broker {
    uint64_t                 id;
    uint32_t                 change_count;
    struct membership_change change[MEMBERSHIP_CHANGES_MAX]; /* the newest first */
    bool                     is_truncated;                   /* there were more */
    uint32_t                 sessions; /* of the group, with those that are away */
    struct vector            progress; /* as `had`, while it is there; not in copies */
};

struct membership {
    struct membership_broker *at;
    uint32_t                  count, cap;
};

struct membership_message {
    struct mark mark;
    uint64_t    stamp;
};

void membership_fini(struct membership *t);
/* For membership_fini(). */
void membership_copy(struct membership *to, const struct membership *from);
/* Copied, in whatever order they come.  False: it is known, or too old. */
bool membership_add_change(struct membership *t, uint64_t id,
                           const struct membership_change *change);
/* It is added if it is new. */
struct membership_broker *membership_get_broker(struct membership *t, uint64_t id);
/* To the lower mark of each stream; `is_first`: to that of `to`. */
void membership_lower_vector(struct vector *v, const struct vector *to, bool is_first);
/* Has it never had a member, as far as is known? */
bool membership_is_empty(const struct membership *t);
/* Members that it has now. */
uint32_t membership_member_count(const struct membership *t, uint64_t id);

/* Has `me` to deliver it? */
bool membership_is_mine(const struct membership *t, uint64_t me, struct membership_message m);
/* Has `me` to deliver it now, and had not `before`? */
bool membership_is_newly_mine(const struct membership *before, const struct membership *now,
                              uint64_t me, struct membership_message m);
/* Where to look for what membership_is_newly_mine() may say of, since a step is known: all of it
 * has a higher stamp than `above`, or is not in `behind`. */
struct scan_start {
    uint64_t      above;
    struct vector behind;   /* by vector_fini() */
    bool          is_known; /* else there is only `above` */
};
void membership_find_scan_start(const struct membership *before, const struct membership *now,
                                const struct membership_change *change, struct scan_start *start);

#endif
