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
    int  fd     = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, STORE_FILE_MODE);
    bool is_ok  = fd >= 0 && write_all(fd, (struct str){(const uint8_t *)&length, sizeof length}) &&
                 write_all(fd, contents);
    for (size_t at = contents.n; is_ok && is_new && at < RESERVED_BYTES; at += sizeof zeros)
        is_ok = write_all(fd, (struct str){zeros, sizeof zeros});
    /* Nothing depends on empty contents, and what has fitted of longer ones is worth keeping. */
    if (fd >= 0 && contents.n > 0)
        is_ok &= fsync(fd) == 0;
    if (!is_ok && contents.n > 0)
        tracef(TRACE_WARN,
               "store: cannot write %s: %s. Free some space before you restart the broker, or MQTT "
               "sessions that have ended may return",
               path, strerror(errno));
    if (fd >= 0)
        close(fd);
}

void
store_read_fallback(const struct store *s, struct buf *contents)
{
    uint8_t  block[BLOCK_BYTES];
    uint64_t length;
    char     path[PATH_MAX];
    make_path(s, path);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0)
        return;
    bool     has_length = read(fd, &length, sizeof length) == sizeof length;
    uint64_t left       = has_length && le64toh(length) <= CONTENTS_BYTES_MAX ? le64toh(length) : 0;
    for (ssize_t count;
         left > 0 &&
         (count = read(fd, block, left < sizeof block ? (size_t)left : sizeof block)) > 0;
         left -= (uint64_t)count)
        CHECK(buf_add(contents, (struct str){block, (size_t)count}) == ERR_OK);
    close(fd);
}
