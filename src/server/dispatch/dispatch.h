/* dispatch.h - connects work groups to the log, to the other brokers and to the connections.
 *
 * A work group gives each message to one of several workers. core/groups/groups.h makes all
 * decisions, but performs no I/O. This module does the I/O: it reads the group's messages from the
 * log, publishes the group's records, exchanges frames with the other brokers, and delivers
 * messages to the workers of this broker.
 *
 * Events only mark that there is work, and dispatch_turn() then does it. The fronts use
 * front/groups.h; this header is for the rest of the server. All functions run on the loop's
 * thread, and only with the embedded engine, except where noted. */
#ifndef SERVER_DISPATCH_DISPATCH_H
#define SERVER_DISPATCH_DISPATCH_H

#include "front/groups.h"
#include "server/core_access.h"
#include "server/server_private.h"

/* Creates the dispatch state, and restores the groups from their records in the store. `nonce` is
 * this broker's nonce, by which other brokers recognise it. */
void dispatch_open(struct server *s, uint64_t nonce);
/* Frees the dispatch state. Does nothing if dispatch_open() was not called. */
void dispatch_close(struct server *s);
/* Does the pending work of groups and delayed messages. Returns at once if there is none. */
void dispatch_turn(struct server *s);
/* Marks that there is work, and makes sure that the loop calls dispatch_turn(). */
void dispatch_wake(struct server *s);
/* Fills `at` with the addresses of the reachable brokers, including this one, and returns their
 * number. */
uint32_t dispatch_reachable_brokers(const struct server *s, struct addr at[MEMBERS_MAX]);
/* Sets *seen, which the caller has initialised with vector_init(), to the position up to which this
 * broker has read the log for the group. Returns false if this broker does not hand out the group's
 * messages, or the position is not known yet. */
bool dispatch_position(const struct server *s, struct group *g, struct vector *seen);
/* Publishes the group's records that are due. If a publish fails, the remaining records stay due
 * for a later turn. */
void dispatch_write_records(struct server *s, struct group *g);
/* Returns whether dispatch_turn() has work to do. */
bool dispatch_has_work(const struct server *s);
/* Wakes the reader whose session has new entries. Call it for a ready session that belongs to no
 * subscription; `ref` is the session's ref. An unknown ref is ignored. */
void dispatch_on_session_ready(struct server *s, uint64_t ref);
/* Applies a record whose key begins with GROUP_RECORDS. Call it when the record is on disk. */
void dispatch_on_record(struct server *s, const struct record *r);
/* Handles a frame about work groups that another broker has sent. */
void dispatch_on_frame(struct server *s, const struct effect *e);
/* Publishes the message `e` as a dead letter to $dead/GROUP/TOPIC, with `reason` and the number of
 * attempts in its headers. Returns the result of server_publish_own(). */
enum err dispatch_publish_dead_letter(struct server *s, const struct group *g,
                                      const struct entry *e, const char *reason, uint32_t attempt);
/* Stops granting messages to a worker whose client has closed its sending side and may be gone. If
 * the front supports it, the socket is probed to find out. Works with any engine. */
void dispatch_suspend_worker(struct conn *c);
/* Lets a suspended worker get messages again. Call it when the probe shows that the client is still
 * there. Works with any engine. */
void dispatch_resume_worker(struct conn *c);
/* Ends the connection's pending takes. Messages that the client never saw go back to their groups
 * without counting as an attempt. If the connection's leases are bound to it, the other messages
 * that it holds count as failed. Works with any engine. */
void dispatch_on_conn_closed(struct conn *c);
/* Declares that the front passes each message of the connection's newest pending take to the client
 * at once, instead of collecting them for one reply. If the connection closes, those messages count
 * as seen. Call it right after server_group_wait(). */
void dispatch_set_streaming(struct conn *c);

#endif
