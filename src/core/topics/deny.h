/* deny.h - matches topics and filters against a user's deny rules.
 *
 * A deny rule is a topic filter.  It differs from other filters in one way: work groups copy
 * messages to "$dead/GROUP/TOPIC" and "$again/GROUP/TOPIC", and a rule that denies TOPIC denies
 * these copies, too.  If such a name would be too long, the copy goes to "$dead/GROUP".  Its origin
 * is then unknown, so every rule denies it.  Side records (side_record.h) count as copies, too.
 *
 * `rules` may be NULL, which denies nothing.  Topics and filters must be valid (filter.h). */
#ifndef CORE_TOPICS_DENY_H
#define CORE_TOPICS_DENY_H

#include "core/topics/filters.h"

/* Returns a topic or filter without the prefixes of copies. */
struct str deny_original(struct str name);
/* Returns true if a rule denies the topic. */
bool deny_matches(const struct filters *rules, struct str topic);
/* Returns a rule that denies every topic that `filter` matches, or NULL. */
const struct str *deny_find_covering(const struct filters *rules, struct str filter);
/* Returns a rule that may deny a topic that `filter` matches, or NULL if no rule can. */
const struct str *deny_find_overlapping(const struct filters *rules, struct str filter);

#endif
