/* dispatch.h - connects work groups to the log, to the other brokers and to the connections.
 *
 * A work group gives each message to one of several workers. core/groups/groups.h makes all
 * decisions, but performs no I/O. This module does the I/O: it reads the group's messages from the
 * log, publishes the group's records, exchanges frames with the other brokers, and delivers
 * messages to the workers of this broker.
 *
 * Events only mark that there is work, and dispatch_turn() then does it. The fronts use
 * front/groups.h; this header is for the rest of the server. All functions run on the loop's
 * thread. server/services.h hides the differences between the engines. */
#ifndef SERVER_DISPATCH_DISPATCH_H
#define SERVER_DISPATCH_DISPATCH_H

#include "front/groups.h"
#include "front/own_publish.h"
#include "server/core_access.h"
#include "server/server_private.h"
#include "server/services.h"

/* Creates the dispatch state. Other brokers recognise this one by `self`, its address for frames,
 * and by `nonce`. With the embedded engine, the function restores the groups from their records in
 * the store, so call it when core exists and the store's thread has not started yet. If the records
 * cannot be read, it only logs a warning. Without a store, `nonce` is also the writer id. */
void dispatch_open(struct server *s, const struct addr *self, uint64_t nonce);
/* Ends all readers, for an engine that does not free their sessions itself when it closes. */
void dispatch_end_readers(struct server *s);
/* Frees the dispatch state, without writing records or calling fronts. Call it after the
 * connections and the loop are gone. Does nothing if dispatch_open() was not called. */
void dispatch_close(struct server *s);
/* Does the pending work of groups and delayed messages, and may call the fronts of workers. Returns
 * at once if there is no work. If core has unprocessed requests (server.dirty), it puts the work
 * off until the next call, but never twice in a row. The server calls it at the end of each turn of
 * the loop, and again while dispatch_has_work() is true. Do not call it from an effect of core. */
void dispatch_turn(struct server *s);
/* Returns true if the receipt has no outcome yet.  The dispatcher is then woken when it has one. */
bool dispatch_awaits(struct server *s, struct own_receipt r);
/* Marks that there is work, and makes sure that the loop calls dispatch_turn(). */
void dispatch_wake(struct server *s);
/* Drops the messages that the groups have cached, since some of them may have been deleted. */
void dispatch_clear_caches(struct server *s);
/* Overwrites *seen, which the caller has initialised with vector_init(), with the position up to
 * which this broker has read the log for the group. Returns false if this broker does not hand out
 * the group's messages, or the position is not known yet; *seen is then meaningless. The caller
 * frees *seen with vector_fini() in both cases. */
bool dispatch_position(const struct server *s, struct group *g, struct vector *seen);
/* Publishes the records that the group has waiting to be written, without waiting for the disk. If
 * a publish is refused, that record and the remaining ones wait for a later turn. */
void dispatch_write_records(struct server *s, struct group *g);
/* Like server_define_group(), for a group of the broker's own. Returns the result of
 * server_publish_own(). */
enum err dispatch_define_group(struct server *s, const struct group_definition *definition);
/* Returns whether the start found a damaged definition of the group with this name. */
bool dispatch_is_group_damaged(const struct server *s, const char *name);
/* Returns whether dispatch_turn() has work to do. */
bool dispatch_has_work(const struct server *s);
/* Marks that the reader of a work group has new entries, which dispatch_turn() then pulls. Call it
 * when the engine's next_ready() reports a session with entries to pull, and that session belongs
 * to no subscription. `ref` is the ref from next_ready(). A ref that names no reader is ignored.
 *
 * Unlike dispatch_wake(), this does not wake the loop. It is meant for the end of a turn, where the
 * server checks dispatch_has_work() afterwards. */
void dispatch_on_session_ready(struct server *s, uint64_t ref);
/* Applies a record whose key begins with GROUP_RECORDS. Call it when the record is on disk. */
void dispatch_on_record(struct server *s, const struct record *r);
/* Does the same for a record that was stored before this broker started. */
void dispatch_restore_record(struct server *s, const struct record *r);
/* Handles a frame about work groups that another broker has sent. The call
 * passes no fact to core, so it is safe within an effect; dispatch_turn() sends any reply. */
void dispatch_on_frame(struct server *s, const struct addr *from, struct str text);
/* Publishes the message `e` as a dead letter to $dead/NAME/TOPIC, or to $dead/NAME if that topic
 * would be too long or too deep. `e` must be a message with its topic and body, not a gap.
 * `generation` is that of the group, or 0.
 *
 * The dead letter has the original headers, except for retain, expiry and those that identify the
 * original publish. Four more headers give the original topic and id, `reason`, and `attempt`, the
 * number of attempts. `reason` is copied as it is, so it must be short and contain no newline. If
 * all headers together would exceed HEADERS_BYTES_MAX, the reason and then the others are cut.
 *
 * Returns the result of server_publish_own(): OK if the dead letter is accepted, though not yet on
 * disk, and otherwise BUSY, FULL, REFUSED or LIMIT. The function does not settle the message. The
 * caller settles it as done after OK, and gives it back after FULL, so that another broker can try.
 * After other errors it leaves the message open, and the group tries again when the lease next
 * expires. */
enum err dispatch_publish_dead_letter(struct server *s, struct str name, uint64_t generation,
                                      const struct entry *e, const char *reason, uint32_t attempt);
/* Stops granting messages to a worker whose client has closed its sending side and may be gone.
 * Messages that are granted already are still delivered. If the connection's front has a `doubted`
 * callback, this function also calls sock_probe() to find out whether the client is still there.
 * Does nothing if the connection has no pending take. */
void dispatch_suspend_worker(struct conn *c);
/* Lets a suspended worker get messages again. Call it when the probe shows that the client is still
 * there. */
void dispatch_resume_worker(struct conn *c);
/* Ends the pending takes of a connection that has closed. Messages that the client never saw go
 * back to their groups without counting as an attempt. Messages that the client has received and
 * not settled normally stay leased, because it may settle them on another connection. But if the
 * connection has ever called server_group_wait() with `is_bound`, which ties the leases to the
 * connection, each of those messages counts as a failed attempt at once. */
void dispatch_on_conn_closed(struct conn *c);
/* Declares that the front passes each message of the connection's newest pending take to the client
 * at once, instead of collecting them for one reply. If the connection closes, those messages count
 * as seen. Call it right after server_group_wait(). The connection must have a pending take. */
void dispatch_set_streaming(struct conn *c);

#endif
