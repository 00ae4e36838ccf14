/* failures.h - logins that failed, by address and user name: each further one waits longer.
 *
 * The first three cost nothing, since people mistype, and a device may have an old password beside
 * one with the new one.  What was not seen for the longest time makes room. */
#ifndef SERVER_ACCESS_FAILURES_H
#define SERVER_ACCESS_FAILURES_H

#include "base/str.h"
#include "core/types/types.h"

enum {
    FAILURES_SETS      = 1024,
    FAILURES_WAYS      = 4,
    FAILURES_FREE      = 3,
    FAILURES_DELAY_MS  = 1000, /* doubled with each further one, */
    FAILURES_DOUBLINGS = 3,    /* ... so often: it stays below what a client has for its login */
    FAILURES_FORGET_MS = 600000,
};

struct failure {
    uint64_t    key; /* 0: none */
    uint32_t    count;
    struct mono last, until;
};
struct failures {
    struct failure at[FAILURES_SETS][FAILURES_WAYS];
};

/* Of an address (that of an IPv6 network for one in it) and a name. */
uint64_t failures_key(const uint8_t ip[16], bool is_v6, struct str name);
/* May it try again?  False: not before *until. */
bool failures_may_try(const struct failures *f, uint64_t key, struct mono now, struct mono *until);
/* How many there were, this one included. */
uint32_t failures_add(struct failures *f, uint64_t key, struct mono now);
/* It has succeeded. */
void failures_clear(struct failures *f, uint64_t key);

#endif
