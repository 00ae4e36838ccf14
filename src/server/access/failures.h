/* failures.h - slows down the guessing of passwords.
 *
 * The table counts failed logins for each pair of client address and user name. The first three
 * failures cause no delay, since people mistype, and a device with an old password may share its
 * address with a device that has the new one. After the fourth failure the client must wait 1 s
 * before its next attempt, then 2 s, 4 s, and from then on 8 s. A login with the right generated
 * secret, which cannot be guessed, or with a client certificate does not wait (access.c).
 *
 * The table has a fixed size. A key belongs to one set of FAILURES_WAYS slots, and when that set is
 * full, a new key replaces the key whose last failure is the oldest. An all-zero table is empty. */
#ifndef SERVER_ACCESS_FAILURES_H
#define SERVER_ACCESS_FAILURES_H

#include "base/str.h"
#include "core/types/types.h"

enum {
    FAILURES_SETS     = 1024,
    FAILURES_WAYS     = 4,
    FAILURES_FREE     = 3,    /* failures that cause no delay */
    FAILURES_DELAY_MS = 1000, /* the first delay; each further failure doubles it */
    /* limits the delay to 8 s, below the 10 s that a client has to log in */
    FAILURES_DOUBLINGS = 3,
    /* Each attempt delays the other waiting ones again, so these need a time limit. */
    FAILURES_WAIT_MS   = 30000,
    FAILURES_FORGET_MS = 600000, /* the count starts again after this time without a failure */
};

struct failure {
    uint64_t    key; /* from failures_key(); 0: the slot is empty */
    uint32_t    count;
    struct mono last, until; /* `last`: the newest failure; `until`: the end of its delay */
};
struct failures {
    struct failure at[FAILURES_SETS][FAILURES_WAYS];
};

/* Returns the key for a client address and a user name, which may be empty. The key is never 0. An
 * IPv4 address is in the first 4 bytes of `ip`, and the other 12 are ignored. All IPv6 addresses of
 * one /64 network count as one address. An IPv4-mapped address (::ffff:a.b.c.d) counts as that IPv4
 * address. The key is a hash without a seed, and two pairs with the same key share one count. */
uint64_t failures_key(const uint8_t ip[16], bool is_v6, struct str name);
/* Returns whether the client may attempt a login now. Always sets *until: to the end of the key's
 * last delay, which may be in the past, or to `now` for a key without failures. The call records
 * nothing. */
bool failures_may_try(const struct failures *f, uint64_t key, struct mono now, struct mono *until);
/* Records a failed login, and starts the delay, if any, at `now`. Returns the number of consecutive
 * failures, including this one. The count starts again at 1 if the key was cleared or replaced, or
 * if its last failure is more than FAILURES_FORGET_MS old. */
uint32_t failures_add(struct failures *f, uint64_t key, struct mono now);
/* Forgets the failures of the key, if it has any, and ends its delay. Call it after a successful
 * login with a password or a generated secret. */
void failures_clear(struct failures *f, uint64_t key);

#endif
