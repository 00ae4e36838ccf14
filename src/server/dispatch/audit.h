/* audit.h - compares the figures of work groups with the log, at the coordinator.
 *
 * The backlog is counted once, as the jobs arrive, and no engine says whose jobs it removes.  So an
 * *audit* looks for them again, in two steps:
 *
 *     PROBE      finds the group's oldest job, which is usually one read
 *     RECOUNT    counts the unread jobs again, if there is a sign that some have disappeared
 *
 * A group is probed every 30 s while its jobs wait, and sooner when retention has reached them.
 * The pause after an audit grows with the time that it took.  A further reader, LETTERS, follows
 * the dead letters of all groups, and begins again when some of those have disappeared. */
#ifndef SERVER_DISPATCH_AUDIT_H
#define SERVER_DISPATCH_AUDIT_H

#include "core/groups/groups.h"
#include "front/own_publish.h"

struct reader;
struct server;

enum { AUDITS_MAX = 32 }; /* that run at once */

/* When the next audit of a group, or the next pass over the dead letters, may begin. */
struct audit_pace {
    uint64_t    reader; /* the handle of the reader that does the work */
    struct mono began_at, rests_until;
    uint32_t    recounts_owed;
    uint64_t    rule_ms; /* the `retention` of the oldest job's topic; 0: it has none */
};

struct audits {
    struct mono        review_at;
    size_t             next_group; /* for groups_next(), so that the groups take turns */
    struct own_receipt written;    /* the last record of figures */
    struct audit_pace  letters;
};

/* Call this at the end of dispatch_turn(). */
void audit_turn(struct server *s);
/* Stores the backlogs for the next coordinator. */
void audit_hand_over(struct server *s);
void audit_on_deletion(struct server *s);
/* Returns whether a reader of this module is still needed. */
bool audit_needs_reader(const struct server *s, const struct reader *r);

#endif
