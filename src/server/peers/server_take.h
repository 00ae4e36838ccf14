/* server_take.h - connects core's takeover protocol (core/takeover/takeover.h) to MQTT.
 *
 * The server passes core's effects on to MQTT, and MQTT's answers back to core.  It also watches
 * each commit for messages that some module must hear of, such as the record of a will, whichever
 * broker they come from.
 *
 * These functions belong to the engine `embedded`.  All but records_find_watched() run on the
 * loop's thread. */
#ifndef SERVER_PEERS_SERVER_TAKE_H
#define SERVER_PEERS_SERVER_TAKE_H

#include "front/take.h"
#include "server/core_access.h"
#include "server/server_private.h"

/* Handles EFFECT_TAKEN: passes the result of a take to mqtt_taken() for the connection that waits
 * for it.  If that connection is closing or gone, the function ignores the result; a broker that
 * handed the session over still has its lent copy for a minute.  Core releases the blobs that `e`
 * points to, so the caller has no reference to drop. */
void server_taken(struct server *s, const struct effect *e);
/* Handles EFFECT_ASKED, which says that a client has connected to another broker, and that this
 * other broker asks for the client's session.  The function only queues a copy of that request;
 * server_answer_asked() answers it.  The queue has no limit of its own, but core handles at most
 * TAKES_MAX such requests at a time. */
void server_asked(struct server *s, const struct effect *e);
/* Passes each queued request to mqtt_server_hand_over(), and gives the answer to core as FACT_GIVE.
 * The server calls this in each turn.  It steps core, so it must not be called while effects are
 * being carried out.  A request that MQTT cannot answer yet stays queued.  What it waits for, a
 * commit or the comparison of records, causes a further turn. */
void server_answer_asked(struct server *s);
/* Finds the watched messages in the commit `c`.  For each, it appends its index in c->batch to
 * `indexes`, as a uint32_t in host byte order.  `indexes` must be initialised and have no limit.  A
 * commit of another kind than COMMIT_BATCH adds nothing.
 *
 * The records of sessions, wills, shares, work groups and delays are watched.  So are the QoS 2
 * publishes of persistent sessions, and the births and wills of clients.  Set `is_alone` if the
 * cluster has no other broker; only records are then watched.  The function uses only its
 * arguments, and runs on the store's thread, after the commit. */
void records_find_watched(const struct server *s, const struct commit *c, bool is_alone,
                          struct buf *indexes);
/* Is this the commit of a batch that this process has sealed, and that has a QoS 2 publish? */
bool server_is_own_qos2_commit(const struct server *s, const struct commit *c);
/* Reports the state messages of a batch that is about to be committed to MQTT.  Returns `notes`,
 * which may be NULL, or a list in its place that also has MQTT's rows for that commit. */
struct local_state_list *server_add_state_rows(struct server *s, const struct batch *b,
                                               struct local_state_list *notes);
/* Passes the watched messages of the commit `c` to their modules, in order, once the commit is on
 * disk.  `indexes` holds the bytes that records_find_watched() appended for the same commit.  A
 * commit of kind COMMIT_RECORDS holds records copied from a peer and has no indexes; each of its
 * records of a watched kind is passed on.  MQTT also learns the age of each batch. */
void server_dispatch_records(struct server *s, const struct commit *c, struct str indexes);

#endif
