/* server_take.h - connects core's takeover protocol (core/takeover/takeover.h) to MQTT.
 *
 * The server passes core's effects on to MQTT, and MQTT's answers back to core.  It also watches
 * each commit for messages that some module must hear of, such as the record of a will, whichever
 * broker they come from. */
#ifndef SERVER_PEERS_SERVER_TAKE_H
#define SERVER_PEERS_SERVER_TAKE_H

#include "front/take.h"
#include "server/core_access.h"
#include "server/server_private.h"

/* Handles EFFECT_TAKEN: passes the result of a take to the connection that waits for it. */
void server_taken(struct server *s, const struct effect *e);
/* Handles EFFECT_ASKED: queues the request for server_answer_asked(). */
void server_asked(struct server *s, const struct effect *e);
/* Lets MQTT hand over the sessions that other brokers have asked for.  This steps core, so it must
 * not be called while effects are being carried out.  A request for which MQTT is busy stays queued
 * for the next turn. */
void server_answer_asked(struct server *s);
/* Appends to `indexes` the index, as a uint32_t, of each watched message in the commit `c`. The
 * records of wills, shares, work groups and delays are watched, and so are the QoS 2 publishes of
 * persistent sessions, unless `is_alone` says that the cluster has no other broker.  The function
 * runs on the store's thread, after the commit. */
void records_find_watched(const struct commit *c, bool is_alone, struct buf *indexes);
/* Passes the messages that records_find_watched() found to their modules, on the loop's thread.
 * `lsn` is the position of the commit's first message.  If the commit consists of records copied
 * from a peer, all of them are passed on. */
void server_dispatch_records(struct server *s, const struct commit *c, struct str indexes,
                             uint64_t lsn);
/* Tells core that the connection has ended, which cancels its take or unregisters its client. */
void server_take_drop(struct conn *c);

#endif
