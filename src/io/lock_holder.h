/* lock_holder.h - finds the address at which the process that holds a lock file listens for TCP.
 *
 * A port number alone does not identify a program: while a broker listens at 192.0.2.7:3000, any
 * other program may listen at 127.0.0.1:3000.  This module asks the kernel instead (proc(5)):
 * /proc/locks names the process, /proc/PID/fd its sockets, and /proc/net/tcp their addresses and
 * owners.  It sees only processes in this process's PID and network namespaces. */
#ifndef IO_LOCK_HOLDER_H
#define IO_LOCK_HOLDER_H

#include <netinet/in.h>
#include <stdint.h>
#include <sys/types.h>

struct lock_holder {
    char ip[INET6_ADDRSTRLEN]; /* the address to connect to, as text */
    bool is_loopback;
};

/* Looks for a socket that listens at `port`, belongs to the Unix user `owner`, and is open in the
 * process that has an flock() on `lock_path`.  The kernel may hide the descriptors of that process,
 * as it does for a service with capabilities; then any socket of `owner` at `port` counts.
 * Locks are matched by inode number alone, so a lock on another file system may match, too.
 *
 * Overwrites *out with the socket's address and returns true.  A socket that listens at all
 * addresses is reported as 127.0.0.1.  Of several sockets, one with a loopback address wins.
 * Returns false, with *out zeroed, if stat() fails for `lock_path`, if no process has the lock, if
 * there is no such socket, or if /proc cannot be read. */
bool lock_holder_find(const char *lock_path, uid_t owner, uint16_t port, struct lock_holder *out);

#endif
