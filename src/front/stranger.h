/* stranger.h - the time limit for connections that have not logged in.
 *
 * If clients without a login have no rights, a connection must log in within 10 s (CLIENT_HEAD_MS)
 * of the start of its first request, or the server ends it.  Requests that need no login, refused
 * logins and an upgrade to WebSocket do not extend that time.  The server waits longer in two
 * cases:
 *
 * - A login is still being checked.
 * - The front has not yet answered an earlier request that did have a login (owes_answer() in
 *   front.h).  This happens with HTTP, where each request has its own login, and a proxy may send
 *   the requests of several clients on one connection.
 *
 * The server enforces the limit for every protocol except the links between brokers, so a front
 * needs no timer of its own.  A front calls conn_needs_login() when it wants to tell the client
 * that a login is missing. */
#ifndef FRONT_STRANGER_H
#define FRONT_STRANGER_H

struct conn;

/* Returns true if the connection has not logged in and may do nothing without a login.  That
 * includes the time in which a new broker waits for the users of its cluster
 * (server/access/gate.h).  On an open broker it returns false. */
bool conn_needs_login(const struct conn *c);
/* Makes the connection anonymous again; it stays open, and the client may log in anew.  If
 * conn_needs_login() then holds, the time limit starts, unless it is running already.
 *
 * The connection keeps its subscriptions, but they skip the messages that an anonymous client may
 * not read.  A login that is still being checked is not cancelled. */
void conn_log_out(struct conn *c);

#endif
