/* lock_holder.h - where the process that holds a lock file listens for TCP connections.
 *
 * A port number alone does not identify a program: while a broker listens at 192.0.2.7:3000,
 * anybody may listen at 127.0.0.1:3000.  This module asks the kernel instead (proc(5)): /proc/locks
 * names the process, /proc/PID/fd its sockets, and /proc/net/tcp their addresses and owners.  It
 * sees only processes in the caller's PID and network namespaces. */
#ifndef IO_LOCK_HOLDER_H
#define IO_LOCK_HOLDER_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct lock_holder {
    char ip[INET6_ADDRSTRLEN]; /* an address to connect to; a loopback address if there is one */
    bool is_loopback;
};

/* Finds a socket of the user `owner` that listens at `port` and belongs to the process with an
 * flock() on `lock_path`.  The kernel may hide that process's descriptors, as it does for a service
 * with capabilities; then any socket of `owner` counts.  False: there is none. */
bool lock_holder_find(const char *lock_path, uid_t owner, uint16_t port, struct lock_holder *out);

#endif
