/* roster_part.h - what the files of the roster share; nobody else includes it.
 *
 *   roster.c        entries, instances, frames, persistence
 *   roster_reach.c  what is heard, who is reachable, whom to dial
 *   roster_call.c   dials to addresses that are no member's
 *   roster_moved.c  a broker that has another address after a restart */
#ifndef CORE_MEMBERS_ROSTER_PART_H
#define CORE_MEMBERS_ROSTER_PART_H

#include "core/members/roster.h"

/* ---- roster.c ---- */

int find_tombstone(const struct roster *r, const struct addr *addr);
/* The member goes; its address gets a tombstone. */
void bury(struct roster *r, uint32_t slot, uint64_t version, uint64_t nonce);
/* The same, with a tombstone that refuses nobody.  Its version is above all others of that kind,
 * so that every broker holds the same ones for the oldest.  Returns it. */
uint64_t bury_left(struct roster *r, uint32_t slot);

/* ---- roster_call.c ---- */

/* Why an address is dialled that is no member's. */
enum call_reason {
    CALL_NAME, /* a name of somebody who is looked for has it; forgotten when no longer told so */
    CALL_LEFT, /* we gave it up for another one, and may have been wrong */
    CALL_JOIN, /* an operator wants it back, also the instance that was forgotten */
};
/* LIMIT: for CALL_JOIN alone; of the other reasons the one that was told longest ago makes room. */
enum err call_add(struct roster *r, struct mono now, const struct addr *addr, struct str host,
                  enum call_reason reason);
/* Who answers there announces another address: not dialled while that one is linked. */
void call_found(struct roster *r, const struct addr *dialled, const struct addr *announced);
bool call_is_join(const struct roster *r, const struct addr *addr);
void call_failed(struct roster *r, struct mono now, const struct addr *addr);

/* ---- roster_moved.c ---- */

/* Is this an instance that we were, at another address? */
bool roster_is_own_instance(const struct roster *r, const struct addr *addr, uint64_t nonce);
/* This process, behind the earlier ones that were stored. */
void roster_history_init(struct roster *r, const struct recovered *was);
/* Somebody else is alive under this address and nonce: it was cloned. */
void roster_history_drop(struct roster *r, const struct addr *addr, uint64_t nonce);
/* A member that has this name and port at another address; -1: none. */
int roster_find_name(const struct roster *r, struct str host, const struct addr *but);
/* Who says HELLO under this name takes the place of a silent member that has it: of one that
 * nobody ever met, and when the roster is full of any. */
void roster_replace_namesake(struct roster *r, struct mono now, const struct roster_instance *who);

#endif
