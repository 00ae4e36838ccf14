/* calm.h - knows since when the cluster has been calm.
 *
 * After a fault, wills, device states, hooks and alarms all keep their doubts until the other
 * brokers have had the time to tell what they did meanwhile.  They differ in the faults that
 * concern them, and in how long they wait.  So the server notes when it has last seen each kind of
 * *disturbance*, and a module names its kinds:
 *
 *     if (server_calm_ms(s, CALM_UNREACHABLE | CALM_STALLED) >= KEEP_MS)
 *         forget_old_states();
 *
 * core/members/health.h judges this broker at present; this module remembers the whole cluster's
 * past.  It looks at the cluster once a second and before each answer, so it may miss a shorter
 * disturbance, except for a link that has opened.  It knows nothing from before this process. */
#ifndef FRONT_CALM_H
#define FRONT_CALM_H

#include "base/instant.h"

struct server;

enum disturbance {
    CALM_UNREACHABLE = 1 << 0, /* a member is out of reach */
    CALM_STOPPED     = 1 << 1, /* such a member has announced its stop */
    CALM_CUT         = 1 << 2, /* it has not, and has no link, so it may run behind a partition */
    CALM_ILL         = 1 << 3, /* a member, or this broker, has an illness */
    CALM_NOT_SERVING = 1 << 4, /* one of them is stopping, or stores no messages */
    /* A device may report to a broker from which this one does not hear: this broker's disk does
     * not work, or a peer that may be running is silent or does not serve. */
    CALM_UNHEARD       = 1 << 5,
    CALM_CATCHING_UP   = 1 << 6, /* this broker lacks messages from before its start */
    CALM_STALLED       = 1 << 7, /* this broker has just stalled, and has peers */
    CALM_PEER_NO_STORE = 1 << 8, /* the disk of a linked peer is full, fails or hangs */

    /* These are events, which hold only at the moment at which they are noticed. */
    CALM_REGROUPED     = 1 << 9,  /* a link has opened, or other processes are in reach */
    CALM_HEALED        = 1 << 10, /* that has happened during CALM_CUT */
    CALM_NEWLY_UNHEARD = 1 << 11, /* CALM_UNHEARD has a further member or cause */
};
enum {
    CALM_KINDS = 12,
    /* Peers exchange news well within this time.  So a longer silence may be a partition, and a
     * peer that has been back for this long has announced its messages. */
    CALM_NEWS_MS = 3000,
};

/* In these functions, `kinds` is a set of enum disturbance. */

/* Returns true if one of the kinds holds now. */
bool server_is_disturbed(struct server *s, unsigned kinds);
/* Returns when one of them was last seen, or the zero time. */
struct mono server_disturbed_at(struct server *s, unsigned kinds);
/* Returns the time since then: 0 while one of them holds, and UINT64_MAX if none has ever held. */
uint64_t server_calm_ms(struct server *s, unsigned kinds);

/* The engines call this once a second. */
void server_observe_calm(struct server *s);

#endif
