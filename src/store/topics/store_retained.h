/* store_retained.h - the message that stands for each topic; nobody outside src/store/ sees it. */
#ifndef STORE_TOPICS_STORE_RETAINED_H
#define STORE_TOPICS_STORE_RETAINED_H

#include "store/store_private.h"

extern const char retained_msgs_put_sql[];
#define RETAINED_MSGS_COUNT_SQL "SELECT count(*) FROM standing WHERE length(body) > 0"
/* Message i of the batch stands for its topic if its headers say so and it is the newest that
 * does.  `lsn` is 0 when the log does not have it. */
enum err retained_msgs_put(struct store *s, const struct topic *topic, const struct batch *b,
                           uint32_t i, uint64_t lsn);
/* Once the state is loaded. */
enum err retained_msgs_open(struct store *s);
void     retained_msgs_tick(struct store *s);
/* All of the log up to here was looked at; within a transaction. */
enum err retained_msgs_save_progress(struct store *s);

#endif
