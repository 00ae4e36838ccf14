/* broker_deletions.h - core's part of a deletion (topics/deletions.h).
 *
 * The store needs some time to erase deleted messages, so core hides them meanwhile: broker_pull()
 * returns a gap of which clients are not told, as for an expired message.  Call these functions
 * between two steps. */
#ifndef CORE_BROKER_DELETIONS_H
#define CORE_BROKER_DELETIONS_H

#include "core/topics/deletions.h"

struct broker;

/* Replaces the deletions, and drops the messages in memory that they may cover.  Core keeps a
 * reference to `set`, which must not be NULL. */
void broker_set_deletions(struct broker *b, struct deletions *set);
/* Returns the deletions, or NULL if there are none. */
const struct deletions *broker_deletions(const struct broker *b);
/* Makes the next turns compare the records of deletions with the member `from`, or with each linked
 * peer if that member has no link. */
void broker_fetch_deletions(struct broker *b, const struct addr *from);
/* Returns true if the present instance of the member in this slot has had a link with this one, so
 * that its capabilities are known. */
bool broker_has_met_member(const struct broker *b, uint8_t slot);
/* Returns the capabilities in the HELLO of a member that this broker has met. */
uint32_t broker_member_capabilities(const struct broker *b, uint8_t slot);
/* Returns false if the member in this slot of the roster is known to lack CAN_ERASE. */
bool broker_knows_deletions(const struct broker *b, uint8_t slot);
/* Does the same for CAN_KINDS.  It only chooses frames; requests ask front/releases.h. */
bool broker_knows_deletion_kinds(const struct broker *b, uint8_t slot);

#endif
