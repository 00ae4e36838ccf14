/* local.h - a libhearsay handle that reaches a broker through a Unix socket instead of TCP.
 *
 * `hearsay user --data` uses such a handle to talk to the broker that runs in a data folder.  This
 * header is not part of the public interface of libhearsay. */
#ifndef CLIENT_LOCAL_H
#define CLIENT_LOCAL_H

#include "hearsay.h"

#include <stdbool.h>

/* The name that such a handle sends in the Host header, and that hearsay_broker() returns for it.
 * Every broker accepts this name, whatever its option allowed-hosts says. */
#define LOCAL_HOST "localhost"

/* Returns a new handle for the broker that listens at `socket_path`; never NULL.  The path is
 * copied.  As with hearsay_open(), the handle connects only at its first request, and
 * hearsay_close() frees it. */
struct hearsay *local_open(const char *socket_path);
/* Returns whether a process accepts connections at `socket_path`.  It connects once to find out. */
bool local_is_listening(const char *socket_path);

#endif
