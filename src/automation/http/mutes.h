/* mutes.h - keeps an alarm from notifying for a time, at all brokers.
 *
 * A muted alarm publishes no state "on", so hooks, bridges and subscribers need not know of mutes.
 * It still publishes "off", and so no endpoint is left with an alarm that has ended. */
#ifndef FRONT_MUTES_H
#define FRONT_MUTES_H

#include "base/err.h"
#include "base/instant.h"
#include "base/str.h"

enum { MUTES_MAX = 64 }; /* of one alarm */

struct server;

struct mute {
    struct str  alarm;
    struct str  filter; /* valid, or empty for all topics, also those that begin with '$' */
    struct wall until;
};

/* Sets a mute, and replaces those whose filters it covers.
 *
 *   NOTFOUND     No alarm has this name.
 *   LIMIT        The alarm has MUTES_MAX mutes or more, and this one replaces none.
 *   REFUSED      A member runs an older release, which would ignore the mute.
 *   UNAVAILABLE  The broker has not caught up yet.
 *   FULL         The disk is full, so the other brokers would not learn of the mute. */
MUST_USE enum err server_mute(struct server *s, struct mute wanted);
/* Ends the mutes whose filters `filter` covers.  The errors are as above, and INVALID if a wider
 * mute would keep these topics muted. */
MUST_USE enum err server_unmute(struct server *s, struct str alarm, struct str filter);
/* Visits the mutes that are in force.  Their texts are borrowed for the call. */
void server_visit_mutes(const struct server *s, void (*visit)(void *ctx, struct mute m), void *ctx);

#endif
