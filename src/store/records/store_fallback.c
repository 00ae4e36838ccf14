#include "store/records/store_fallback.h"

#include "base/trace.h"
#include "io/portable.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

enum { RESERVED_BYTES = 256 << 10, BLOCK_BYTES = 16 << 10, CONTENTS_BYTES_MAX = 64 << 20 };

static void
make_path(const struct store *s, char path[PATH_MAX])
{
    snprintf(path, PATH_MAX, "%s/fallback", s->dir);
}

static bool
write_all(int fd, struct str bytes)
{
    while (bytes.n > 0) {
        ssize_t count = write(fd, bytes.p, bytes.n);
        if (count <= 0)
            return false;
        bytes = str_cut(bytes, (size_t)count, bytes.n);
    }
    return true;
}

void
fallback_write(struct store *s, struct str contents)
{
    static const uint8_t zeros[BLOCK_BYTES];
    const uint64_t       length = htole64(contents.n);
    char                 path[PATH_MAX];
    make_path(s, path);
    bool is_new = portable_file_bytes(path) < RESERVED_BYTES;
    int  fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, STORE_FILE_MODE);
    bool is_ok = fd >= 0 && write_all(fd, (struct str){(const uint8_t *)&length, sizeof length}) &&
                 write_all(fd, contents);
    for (size_t at = contents.n; is_ok && is_new && at < RESERVED_BYTES; at += sizeof zeros)
        is_ok = write_all(fd, (struct str){zeros, sizeof zeros});
    /* Nothing depends on empty contents, and what has fitted of longer ones is worth keeping. */
    if (fd >= 0 && contents.n > 0)
        is_ok &= fsync(fd) == 0;
    if (!is_ok && contents.n > 0)
        tracef(TRACE_WARN,
               "store: cannot write %s: %s. Do not restart the broker until the disk takes "
               "writes again, or MQTT sessions that have ended may return",
               path, strerror(errno));
    if (fd >= 0)
        close(fd);
}

/* Returns false if the file is damaged or cut short.  It is empty if a full disk took nothing. */
static bool
read_contents(int fd, struct buf *contents)
{
    uint8_t  block[BLOCK_BYTES];
    uint64_t length = 0;
    ssize_t  count  = read(fd, &length, sizeof length);
    if (count != sizeof length || le64toh(length) > CONTENTS_BYTES_MAX)
        return count == 0;
    for (size_t left = (size_t)le64toh(length); left > 0; left -= (size_t)count) {
        count = read(fd, block, left < sizeof block ? left : sizeof block);
        if (count <= 0)
            return false;
        CHECK(buf_add(contents, (struct str){block, (size_t)count}) == ERR_OK);
    }
    return true;
}

void
store_read_fallback(const struct store *s, struct buf *contents)
{
    char path[PATH_MAX];
    make_path(s, path);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0 ? errno != ENOENT : !read_contents(fd, contents))
        tracef(TRACE_WARN,
               "store: cannot read all of %s, so MQTT sessions that ended while the disk was full "
               "may return. If the next start says so again, remove the file",
               path);
    if (fd >= 0)
        close(fd);
}
