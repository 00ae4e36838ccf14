/* unix_socket.h - Unix stream sockets at paths of any length.
 *
 * A socket address holds a path of at most 107 bytes.  For a longer path, these functions open its
 * folder and name the socket as /proc/self/fd/N/NAME (proc(5)).  They return a non-blocking
 * descriptor that is closed on exec, or -1 with errno set. */
#ifndef IO_UNIX_SOCKET_H
#define IO_UNIX_SOCKET_H

/* Listens at `path`, where only the user that owns the process can connect.  The function replaces
 * a socket that a killed process left there, so the caller must hold the lock of the folder.  The
 * caller removes the path when it stops listening. */
int unix_socket_listen(const char *path, int backlog);
/* Connects to the socket at `path`; the connection is complete on return.  errno is ECONNREFUSED if
 * the socket file exists but no process listens there any more. */
int unix_socket_connect(const char *path);

#endif
