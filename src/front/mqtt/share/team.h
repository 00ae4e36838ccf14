/* team.h - which broker delivers a message of a shared subscription with members at several.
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
 * What was passed over before a step was known may be ours by it: team_is_due() says of older
 * messages which these are.  While steps spread, a message may be delivered twice, but none is
 * lost. */
#ifndef FRONT_MQTT_SHARE_TEAM_H
#define FRONT_MQTT_SHARE_TEAM_H

#include "core/types/types.h"

enum {
    TEAM_STEPS       = 32, /* that are remembered of a broker */
    TEAM_MEMBERS_MAX = 15, /* more of a broker get no more tickets */
};

struct team_step {
    uint64_t      stamp;
    uint32_t      members;
    struct mark   mark; /* of its record */
    struct vector had;  /* members 0: what was its to deliver in there is done */
};

struct team_broker {
    uint64_t         id;
    uint32_t         steps;
    struct team_step step[TEAM_STEPS]; /* the newest first */
    bool             is_cut;           /* there were more */
    uint32_t         sessions;         /* of the group, with those that are away */
    struct vector    place;            /* as `had`, while it is there; not in copies */
};

struct team {
    struct team_broker *at;
    uint32_t            count, cap;
};

struct team_message {
    struct mark mark;
    uint64_t    stamp;
};

void team_fini(struct team *t);
/* For team_fini(). */
void team_copy(struct team *to, const struct team *from);
/* Copied, in whatever order they come.  False: it is known, or too old. */
bool team_add_step(struct team *t, uint64_t id, const struct team_step *step);
/* It is added if it is new. */
struct team_broker *team_broker(struct team *t, uint64_t id);
/* To the lower mark of each stream; `is_first`: to that of `to`. */
void team_lower(struct vector *v, const struct vector *to, bool is_first);
/* Has it never had a member, as far as is known? */
bool team_is_new(const struct team *t);
/* Members that it has now. */
uint32_t team_members(const struct team *t, uint64_t id);

/* Has `me` to deliver it? */
bool team_is_mine(const struct team *t, uint64_t me, struct team_message m);
/* Has `me` to deliver it now, and had not `before`? */
bool team_is_due(const struct team *before, const struct team *now, uint64_t me,
                 struct team_message m);
/* Where to look for what team_is_due() may say of, since a step is known: all of it has a higher
 * stamp than `above`, or is not in `behind`. */
struct team_place {
    uint64_t      above;
    struct vector behind;   /* by vector_fini() */
    bool          is_known; /* else there is only `above` */
};
void team_find_place(const struct team *before, const struct team *now,
                     const struct team_step *step, struct team_place *place);

#endif
