/* stranger.h - the time limit for connections that have not logged in.
 *
 * Where a caller without a login may do nothing, a connection must log in within CLIENT_HEAD_MS of
 * its first request, or the server ends it.  Requests that need no login, refused logins and an
 * upgrade to WebSocket do not extend that time.  The server enforces this for every protocol, so a
 * front only has to ask here when it wants to give the client a reason. */
#ifndef FRONT_STRANGER_H
#define FRONT_STRANGER_H

#include <stdbool.h>

struct conn;

/* Returns true if the connection has not logged in and may do nothing without a login. */
bool conn_needs_login(const struct conn *c);
/* Makes the connection anonymous again.  The client may then log in anew, and the time limit
 * applies to that login. */
void conn_log_out(struct conn *c);

#endif
