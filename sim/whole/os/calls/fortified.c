/* fortified.c - the names under which a build with _FORTIFY_SOURCE makes some of the calls. */
#include "sim/whole/os/calls/calls.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#pragma GCC diagnostic ignored "-Wmissing-prototypes"

int
__open64_2(const char *path, int flags)
{
    return open(path, flags);
}

ssize_t
__read_chk(int fd, void *bytes, size_t count, size_t room)
{
    CHECK(count <= room);
    return read(fd, bytes, count);
}

ssize_t
__pread64_chk(int fd, void *bytes, size_t count, off_t offset, size_t room)
{
    CHECK(count <= room);
    return pread(fd, bytes, count, offset);
}

ssize_t
__recv_chk(int fd, void *bytes, size_t count, size_t room, int flags)
{
    CHECK(count <= room);
    return recv(fd, bytes, count, flags);
}

int
__poll_chk(struct pollfd *fds, nfds_t count, int timeout_ms, size_t room)
{
    CHECK(count <= room / sizeof *fds);
    return poll(fds, count, timeout_ms);
}

char *
__getcwd_chk(char *path, size_t count, size_t room)
{
    CHECK(count <= room);
    return getcwd(path, count);
}
