#include "store/records/store_fallback.h"

#include "base/big_endian.h"
#include "base/trace.h"
#include "io/portable.h"
#include "store/records/store_local_state.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

enum { SLOT_BYTES = 64, HASH_AT = SLOT_BYTES - 8, BLOCK_BYTES = 256 * SLOT_BYTES };

static void
make_path(const char *dir, char path[PATH_MAX])
{
    snprintf(path, PATH_MAX, "%s/fallback", dir);
}

/* Fills the block with the next keys of `changes`, and then with empty slots.  Returns true if the
 * block has an empty slot. */
static bool
fill_block(uint8_t block[BLOCK_BYTES], struct str *changes)
{
    struct local_state note;
    size_t             at = 0;
    memset(block, 0, BLOCK_BYTES);
    for (; at < BLOCK_BYTES && local_state_next(changes, &note); at += SLOT_BYTES) {
        CHECK(note.key.n > 0 && note.key.n < HASH_AT);
        block[at] = (uint8_t)note.key.n;
        memcpy(block + at + 1, note.key.p, note.key.n);
        be_put(block + at + HASH_AT, local_state_hash(note.key, STR("")), 8);
    }
    return at < BLOCK_BYTES;
}

void
fallback_write(struct store *s, const struct local_state_list *list)
{
    uint8_t    block[BLOCK_BYTES];
    char       path[PATH_MAX];
    struct str changes = {list->at, list->bytes};
    make_path(s->dir, path);
    uint64_t wanted_bytes = (uint64_t)list->fallback_room * SLOT_BYTES + BLOCK_BYTES;
    bool     grows        = portable_file_bytes(path) < wanted_bytes;
    int  fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, STORE_FILE_MODE);
    bool is_ok = fd >= 0, has_all_keys = false;
    for (uint64_t at = 0; is_ok && (!has_all_keys || (grows && at < wanted_bytes));
         at += sizeof block) {
        bool is_last = fill_block(block, &changes);
        is_ok        = write(fd, block, sizeof block) == sizeof block;
        has_all_keys |= is_ok && is_last;
    }
    /* An empty list needs no sync, because stale keys do no harm. */
    bool is_synced = list->bytes > 0 && fd >= 0 && fsync(fd) == 0;
    if (list->bytes > 0 && !(has_all_keys && is_synced))
        tracef(TRACE_WARN,
               "store: cannot write %s: %s. Do not restart the broker until the disk takes "
               "writes again, or MQTT sessions that have ended may return",
               path, strerror(errno));
    if (fd >= 0)
        close(fd);
}

bool
fallback_read(const char *dir, store_note_visitor *visit, void *ctx)
{
    uint8_t slot[SLOT_BYTES];
    char    path[PATH_MAX];
    make_path(dir, path);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0)
        return errno == ENOENT;
    bool    is_intact = true, is_first = true;
    ssize_t count;
    for (; (count = read(fd, slot, sizeof slot)) == sizeof slot && slot[0] > 0; is_first = false) {
        const struct str key = {slot + 1, slot[0]};
        if (key.n < HASH_AT && be_get(slot + HASH_AT, 8) == local_state_hash(key, STR("")))
            visit(ctx, key, STR(""));
        else
            is_intact = false;
    }
    close(fd);
    /* The file is empty if the disk was full when it was created. */
    return is_intact &&
           (count == sizeof slot ? be_get(slot + HASH_AT, 8) == 0 : count == 0 && is_first);
}
