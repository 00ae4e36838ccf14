/* refusals.h - the members at whose address no broker listens.
 *
 * A peer that does not answer may be dead, or may be serving its clients behind a network cut.  But
 * if its machine refuses our connection, the network works, and the peer does not run.  Core counts
 * every quick failure as a refusal (core/members/ready.h), and a pulled cable can cause those, too.
 * This module counts only ECONNREFUSED. */
#ifndef SERVER_PEERS_REFUSALS_H
#define SERVER_PEERS_REFUSALS_H

#include "base/instant.h"
#include "base/limits.h"
#include "core/types/types.h"

struct server;

enum { REFUSALS_MAX = 2 * MEMBERS_MAX };

/* A zeroed struct has none. */
struct refusals {
    struct addr addr[REFUSALS_MAX];
    struct mono valid_until[REFUSALS_MAX];
};

void refusals_add(struct server *s, const struct addr *addr);
/* Returns true if the address has refused a dial so recently that no further one is overdue. */
bool refusals_have(const struct server *s, const struct addr *addr);

#endif
