#include "io/unix_socket.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum socket_end { END_LISTENING, END_CONNECTING };

static void
close_keeping_errno(int fd)
{
    int error = errno;
    if (fd >= 0)
        close(fd);
    errno = error;
}

/* Fills in the address of `path`.  If it needs a descriptor of the folder, it sets *folder, which
 * must stay open while the address is in use. */
static int
make_address(const char *path, struct sockaddr_un *address, int *folder)
{
    const char *slash = strrchr(path, '/');
    char        parent[PATH_MAX];
    size_t      room  = sizeof address->sun_path;
    size_t      bytes = (size_t)snprintf(address->sun_path, room, "%s", path);
    if (bytes >= room && slash && (size_t)(slash - path) < sizeof parent) {
        snprintf(parent, sizeof parent, "%.*s", (int)(slash - path), path);
        *folder = open(parent, O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (*folder < 0)
            return -1;
        bytes = (size_t)snprintf(address->sun_path, room, "/proc/self/fd/%d%s", *folder, slash);
    }
    if (unix_socket_is_abstract(path))
        address->sun_path[0] = '\0';
    if (bytes < room)
        return 0;
    errno = ENAMETOOLONG;
    return -1;
}

/* A socket that is bound to `path`, or connected to it. */
static int
open_socket(const char *path, enum socket_end end)
{
    struct sockaddr_un     address = {.sun_family = AF_UNIX};
    const struct sockaddr *generic = (const struct sockaddr *)&address;
    int                    folder  = -1;
    int                    fd      = -1;
    if (make_address(path, &address, &folder) == 0)
        fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && (end == END_LISTENING ? bind(fd, generic, sizeof address)
                                         : connect(fd, generic, sizeof address)) != 0) {
        close_keeping_errno(fd);
        fd = -1;
    }
    close_keeping_errno(folder);
    return fd;
}

int
unix_socket_listen(const char *path, unsigned mode, int backlog)
{
    struct stat stale;
    bool        has_file = !unix_socket_is_abstract(path);
    if (has_file && lstat(path, &stale) == 0 && S_ISSOCK(stale.st_mode) &&
        !unix_socket_is_served(path))
        (void)unlink(path); /* if this fails, bind() reports it */
    int fd = open_socket(path, END_LISTENING);
    if (fd < 0)
        return -1;
    /* Nobody can connect before listen(), so the mode that the umask gave the file does no harm. */
    if ((!has_file || chmod(path, mode) == 0) && listen(fd, backlog) == 0)
        return fd;
    int error = errno;
    if (has_file)
        (void)unlink(path);
    close(fd);
    errno = error;
    return -1;
}

int
unix_socket_connect(const char *path)
{
    return open_socket(path, END_CONNECTING);
}

bool
unix_socket_is_served(const char *path)
{
    int fd = unix_socket_connect(path);
    close_keeping_errno(fd);
    return fd >= 0 || errno == EAGAIN;
}

bool
unix_socket_is_abstract(const char *path)
{
    return path[0] == '@' && !strchr(path, '/');
}

/* The kernel gives a listening socket the credentials of its own process. */
bool
unix_socket_has_same_user(int fd, int listening_fd)
{
    struct ucred theirs, ours;
    socklen_t    bytes = sizeof theirs;
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &theirs, &bytes) == 0 &&
           getsockopt(listening_fd, SOL_SOCKET, SO_PEERCRED, &ours, &bytes) == 0 &&
           (theirs.uid == ours.uid || theirs.uid == 0);
}
