/* unix_socket.h - Unix stream sockets at paths of any length.
 *
 * A socket address holds a path of at most 107 bytes.  For a longer path, these functions open its
 * folder and name the socket as /proc/self/fd/N/NAME (proc(5)).  That name must fit, too, or
 * they fail with ENAMETOOLONG.
 *
 * Both return a non-blocking, close-on-exec descriptor, which the caller closes, or -1 with errno
 * set. */
#ifndef IO_UNIX_SOCKET_H
#define IO_UNIX_SOCKET_H

/* Listens at `path`, with the `backlog` of listen(2).  The socket file gets mode 0600, so only this
 * process's Unix user and root can connect.  The function replaces any socket at `path`, even one
 * that is in use, so the caller must hold the lock of the folder (lockdir.h).  Any other file there
 * causes EADDRINUSE.  The caller removes the path when it stops listening. */
int unix_socket_listen(const char *path, int backlog);
/* Connects to the socket at `path` without waiting; on success, the connection is complete.  errno
 * is ENOENT if there is no such file, ECONNREFUSED if no process listens there any more, and EAGAIN
 * if the listener's backlog is full. */
int unix_socket_connect(const char *path);

#endif
