/* local.h - a handle that reaches a broker through a Unix socket.  It is for `hearsay user --data`,
 * and not part of the interface of libhearsay. */
#ifndef CLIENT_LOCAL_H
#define CLIENT_LOCAL_H

#include "hearsay.h"

#include <stdbool.h>

/* What hearsay_broker() says of such a handle, and what it sends as Host.  Every broker answers to
 * this name, whatever its allowed-hosts are. */
#define LOCAL_HOST "localhost"

/* Like hearsay_open(), it connects only at the first request.  The path is copied. */
struct hearsay *local_open(const char *socket_path);
/* Whether a process accepts connections at the socket. */
bool local_is_listening(const char *socket_path);

#endif
