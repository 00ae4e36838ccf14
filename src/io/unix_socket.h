/* unix_socket.h - Unix stream sockets at paths of any length.
 *
 * A socket address holds a path of at most 107 bytes.  For a longer path, these functions open its
 * folder and name the socket as /proc/self/fd/N/NAME (proc(5)).  That name must fit, too, or
 * they fail with ENAMETOOLONG.
 *
 * A path that begins with '@' and has no '/' names an abstract socket (unix(7)), which has neither
 * a file nor permissions.
 *
 * To listen or to connect gives a non-blocking, close-on-exec descriptor, which the caller closes,
 * or -1 with errno set. */
#ifndef IO_UNIX_SOCKET_H
#define IO_UNIX_SOCKET_H

/* Listens at `path`, with the `backlog` of listen(2).  The socket file gets the permissions `mode`.
 * The function replaces a socket at which no process listens.  Any other file there causes
 * EADDRINUSE.  The caller removes the path when it stops listening. */
int unix_socket_listen(const char *path, unsigned mode, int backlog);
/* Connects to the socket at `path` without waiting; on success, the connection is complete.  errno
 * is ENOENT if there is no such file, ECONNREFUSED if no process listens there any more, and EAGAIN
 * if the listener's backlog is full. */
int unix_socket_connect(const char *path);
/* Connects and hangs up.  Returns true if a process listens at `path`. */
bool unix_socket_is_served(const char *path);
bool unix_socket_is_abstract(const char *path);
/* Returns true if the other side of the connection runs as the listener's user, or as root. */
bool unix_socket_has_same_user(int fd, int listening_fd);

#endif
