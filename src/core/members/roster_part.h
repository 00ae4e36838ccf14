/* roster_part.h - functions that the files of the roster (roster.h) share; private to them.
 *
 *   roster.c        entries, instances, frames, persistence
 *   roster_reach.c  which members are heard and reachable, and which to dial
 *   roster_call.c   calls: dials to addresses that belong to no member
 *   roster_moved.c  a broker that has a new address after a restart
 *
 * A tombstone is the entry of a member that was removed.  Entries have versions, and the higher
 * version wins when brokers exchange them.  Normally a tombstone also refuses the removed instance
 * if it connects again. */
#ifndef CORE_MEMBERS_ROSTER_PART_H
#define CORE_MEMBERS_ROSTER_PART_H

#include "core/members/roster.h"

/* ---- roster.c ---- */

/* Returns the index of the address's tombstone in r->tombstone, or -1 if it has none.  The index is
 * valid until a tombstone is added or removed. */
int find_tombstone(const struct roster *r, const struct addr *addr);
/* Removes the member in `slot`, which must be in use and not ROSTER_SELF, and marks the roster as
 * needing to be saved.  The member's address gets a tombstone with `version`, and with the `nonce`
 * of the instance to refuse.
 *
 * If the table of tombstones is full, the NONCE_LEFT tombstone with the lowest version makes room,
 * or the oldest tombstone if there is none of that kind.  A new NONCE_LEFT tombstone also needs
 * room if there are ROSTER_LEFT_MAX of its kind already.  It can replace only one of its own kind.
 * If its version is too low for that, it gets the next version of roster_left_version(), because
 * without a tombstone any peer's entry would bring the member back. */
void bury(struct roster *r, uint32_t slot, uint64_t version, uint64_t nonce);
/* Calls bury() for a member that seems to have moved to another address.  Its tombstone has the
 * nonce NONCE_LEFT and refuses nobody, in case the member has not moved.  Returns the tombstone's
 * version.  That version is higher than the member's, and than those of the other NONCE_LEFT
 * tombstones, so that all brokers agree on which ones are the oldest.  Tombstones with a version of
 * VERSION_MAX / 2 or more are left out of this comparison, so that one faulty value cannot use up
 * the versions of all later tombstones. */
uint64_t bury_left(struct roster *r, uint32_t slot);
/* Returns the version that bury_left() would give the tombstone of a member with this version. */
uint64_t roster_left_version(const struct roster *r, uint64_t member_version);

/* ---- roster_call.c ---- */

/* The reason for a call, which is a repeated dial to an address that belongs to no member. */
enum call_reason {
    /* The host name of a seed or a member resolves to the address.  The call expires ROSTER_NAME_MS
     * after the last call_add() for it. */
    CALL_NAME,
    /* This broker removed the member at the address as moved, and may have been wrong. */
    CALL_LEFT,
    /* An operator asked, with --join, for the return of a removed broker at the address.  Even the
     * instance that its tombstone refuses is then accepted. */
    CALL_JOIN,
};
/* Adds a call to `addr`, which is due at once; roster_call_next() hands it out for dialling.
 * `host` is the host name, may be empty, and is copied up to HOST_BYTES_MAX.  If the table is full,
 * the call that was renewed longest ago makes room, but never a CALL_JOIN.
 *
 * If the address has a call already, the function renews that call, which keeps its host name and
 * gets the higher of the two reasons.
 *
 * Returns OK, or LIMIT without a change if this would be one more than ROSTER_CALLS calls with the
 * reason CALL_JOIN. */
enum err call_add(struct roster *r, struct mono now, const struct addr *addr, struct str host,
                  enum call_reason reason);
/* Notes that the dial to `dialled` reached a broker that announces a different address.  The call
 * is due again ROSTER_CALL_MS after it was last due, but pauses for as long as the member at
 * `announced` is linked, or is this broker.  A CALL_JOIN becomes a CALL_NAME, and so expires
 * ROSTER_NAME_MS after its last call_add().  Does nothing if `dialled` has no call. */
void call_found(struct roster *r, const struct addr *dialled, const struct addr *announced);
/* Returns true if the address has a call with the reason CALL_JOIN. */
bool call_is_join(const struct roster *r, const struct addr *addr);
/* Notes that a dial to `addr` failed, so that its call is due again after ROSTER_CALL_MS.  Does
 * nothing if the address has no call. */
void call_failed(struct roster *r, struct mono now, const struct addr *addr);

/* ---- roster_moved.c ---- */

/* Returns true if the history (see roster_history_init()) lists an earlier instance of this broker
 * with this address and nonce, and the address differs from the broker's current one. */
bool roster_is_own_instance(const struct roster *r, const struct addr *addr, uint64_t nonce);
/* Loads the history, which lists this broker's last INSTANCES_MAX instances, from the state `was`
 * that the store recovered, and appends the current process.  `was` may be NULL.  Call it once,
 * after the slot ROSTER_SELF has its address and nonce. */
void roster_history_init(struct roster *r, const struct recovered *was);
/* Removes an instance from the history, if it is there, and then marks the roster as needing to be
 * saved.  This is needed when the member of that instance has been removed.  It is also needed when
 * another broker turns out to be running with that address and nonce, because this broker's data
 * folder is a copy of the other's. */
void roster_history_drop(struct roster *r, const struct addr *addr, uint64_t nonce);
/* Looks for a member with the same host name and port as a given broker, but at another address.
 * `host` is that broker's host name, in which the case of letters is ignored, and the parameter
 * `but` is its address with its port.  Returns the member's slot, which may be ROSTER_SELF.
 * Returns -1 if there is no such member, or `host` is empty. */
int roster_find_name(const struct roster *r, struct str host, const struct addr *but);
/* Makes way for `who`, a new member that has sent HELLO, but does not add it.  The candidates for
 * removal have the same host name and port at another address, are not linked, and have no
 * unexpired row.  The function calls bury_left() for each candidate that no broker has ever met
 * (its nonce is 0).  If the roster is full, it removes the first candidate even if that one was
 * met. */
void roster_replace_namesake(struct roster *r, struct mono now, const struct roster_instance *who);

/* Returns true if `host`, a peer's name for the member, is this broker's name and is new for that
 * member.  A member that nobody has met then takes this name.  Only the broker with that name can
 * find out that it has left the address, and two brokers may each know it by the other's name. */
bool roster_is_named_after_us(const struct roster *r, const struct roster_member *m,
                              struct str host);

#endif
