/* stranger.h - the time limit for connections that have not logged in.
 *
 * If clients without a login have no rights, a connection must log in within 10 s (CLIENT_HEAD_MS)
 * of its first request, or the server ends it.  Requests that need no login, refused logins and an
 * upgrade to WebSocket do not extend that time.  The server does wait for a login that is still
 * being checked, and for an answer that the front owes to a user (owes_answer() in front.h).
 *
 * The server enforces this for every protocol except the links between brokers, so a front only has
 * to ask here when it wants to give the client a reason. */
#ifndef FRONT_STRANGER_H
#define FRONT_STRANGER_H

#include <stdbool.h>

struct conn;

/* Returns true if the connection has not logged in and may do nothing without a login.  On an open
 * broker it returns false. */
bool conn_needs_login(const struct conn *c);
/* Makes the connection anonymous again; it stays open, and the client may log in anew.  If
 * conn_needs_login() then holds, the time limit starts, unless it is running already. */
void conn_log_out(struct conn *c);

#endif
