/* server_take.h - clients that move between brokers: what core asks of MQTT, and tells it. */
#ifndef SERVER_PEERS_SERVER_TAKE_H
#define SERVER_PEERS_SERVER_TAKE_H

#include "front/take.h"
#include "server/core_access.h"
#include "server/server_private.h"

void server_taken(struct server *s, const struct effect *e);
void server_asked(struct server *s, const struct effect *e);
/* What other brokers asked for is given, outside of effects. */
void server_answer_asked(struct server *s);
/* On the store's thread, behind a commit: which of its messages MQTT waits for.  `is_alone`: in
 * reach of no other broker, only records. */
void records_find_watched(const struct commit *c, bool is_alone, struct buf *indexes);
/* On the loop's: MQTT hears of them.  The first message lies at `lsn`. */
void server_dispatch_records(struct server *s, const struct commit *c, struct str indexes,
                             uint64_t lsn);
/* The conn is gone. */
void server_take_drop(struct conn *c);

#endif
