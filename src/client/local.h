/* local.h - a libhearsay handle that reaches a broker through a Unix socket instead of TCP.
 *
 * A command with --data prefers such a handle to talk to the broker that runs in a data folder.
 * This header is not part of the public interface of libhearsay. */
#ifndef CLIENT_LOCAL_H
#define CLIENT_LOCAL_H

#include "hearsay.h"

/* The name that a handle from local_open() sends in the Host header, and that hearsay_broker()
 * returns for that handle.  Every broker accepts this name, whatever its option allowed-hosts
 * says. */
#define LOCAL_HOST "localhost"

/* Returns a new handle for the broker that listens at `socket_path`; never NULL.  The path is
 * copied, and is not checked: as with hearsay_open(), the handle connects only at its first
 * request.  If no broker listens there, that request fails.  The handle uses the Unix socket both
 * to publish and to subscribe, without TLS.  The caller frees the handle with hearsay_close().
 *
 * The broker treats the connection like one from 127.0.0.1, and does not log it in as any user.
 * Set a login with hearsay_set_login(), as for any other handle. */
struct hearsay *local_open(const char *socket_path);
/* Makes a handle from local_open() call `renew` before the first request of each connection.  The
 * function may call hearsay_set_login(): a broker that has restarted has a new secret. */
void local_follow_login(struct hearsay *h,
                        void (*renew)(struct hearsay *h, const char *socket_path));
/* Returns true if the handle is from local_open(), and nothing listens at its socket. */
bool local_is_unreachable(const struct hearsay *h);
/* Returns whether a process listens at `socket_path`; that process need not be answering.  The
 * function connects once, without blocking, and closes the connection without sending anything.  It
 * returns false whenever that attempt fails, so also if this process lacks the permission to use
 * the socket, or if the listener's queue is full. */
bool local_is_listening(const char *socket_path);

enum { LOCAL_ADDRESS_BYTES = 56 };
/* Opens the connection for the next request of any handle, and writes the address of this end as a
 * broker shows it, such as "10.0.0.7:40312".  Returns false if no broker can be reached. */
bool local_connect(struct hearsay *h, char address[LOCAL_ADDRESS_BYTES]);

#endif
