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

/* Returns the index of the address's tombstone, or -1 if it has none. */
int find_tombstone(const struct roster *r, const struct addr *addr);
/* Removes the member in `slot`, and gives its address a tombstone with this version and nonce. */
void bury(struct roster *r, uint32_t slot, uint64_t version, uint64_t nonce);
/* Removes a member that seems to have moved to another address.  Its tombstone refuses nobody, in
 * case that is wrong.  Returns the tombstone's version.  That version is higher than those of all
 * other tombstones of this kind, so that all brokers agree on which ones are the oldest. */
uint64_t bury_left(struct roster *r, uint32_t slot);

/* ---- roster_call.c ---- */

/* The reason for a call, which is a repeated dial to an address that belongs to no member. */
enum call_reason {
    CALL_NAME, /* the name of a wanted broker resolves to it; expires unless renewed */
    CALL_LEFT, /* we removed its member as moved, and may have been wrong */
    CALL_JOIN, /* an operator wants it back, even the instance that was removed */
};
/* Adds a call to `addr`, or renews the existing one and keeps the higher of the two reasons.
 * `host` is copied.  If the table is full, the call that was renewed longest ago makes room, but
 * never a CALL_JOIN.  Returns ERR_LIMIT only for a CALL_JOIN, if ROSTER_CALLS of those exist
 * already. */
enum err call_add(struct roster *r, struct mono now, const struct addr *addr, struct str host,
                  enum call_reason reason);
/* Notes that the broker at `dialled` announces another address.  The call pauses for as long as the
 * member at `announced` is linked. */
void call_found(struct roster *r, const struct addr *dialled, const struct addr *announced);
/* Returns true if the address has a call with the reason CALL_JOIN. */
bool call_is_join(const struct roster *r, const struct addr *addr);
/* Notes that a dial to `addr` failed.  If it was a call, it is repeated after ROSTER_CALL_MS. */
void call_failed(struct roster *r, struct mono now, const struct addr *addr);

/* ---- roster_moved.c ---- */

/* Returns true if the address and nonce are those of an earlier instance of this broker, and the
 * address differs from the current one. */
bool roster_is_own_instance(const struct roster *r, const struct addr *addr, uint64_t nonce);
/* Loads the history of this broker's instances from `was`, which may be NULL, and appends the
 * current process. */
void roster_history_init(struct roster *r, const struct recovered *was);
/* Removes an instance from the history, if it is there.  This is needed when another broker turns
 * out to be running with that address and nonce, because this broker's data folder is a copy of its
 * own. */
void roster_history_drop(struct roster *r, const struct addr *addr, uint64_t nonce);
/* Returns the slot of a member that has this host name and the port of `but`, at an address other
 * than `but`.  Returns -1 if there is none. */
int roster_find_name(const struct roster *r, struct str host, const struct addr *but);
/* Makes way for `who`, a new member that has sent HELLO, by removing silent members with the same
 * name and port at other addresses.  It removes those that no broker has ever met.  If the roster
 * is full, it also removes one that was met. */
void roster_replace_namesake(struct roster *r, struct mono now, const struct roster_instance *who);

#endif
