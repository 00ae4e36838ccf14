#include "store/wal/store_gather.h"

#include <errno.h>

enum { GATHER_BYTES_MAX = 124 << 10 }; /* SQLite's Unix VFS writes less than 128 KiB in one call */

/* For a smaller transaction, waking another thread would cost more than it saves.  The limit also
 * keeps the sync of a new WAL header in its place, before the first frame. */
enum { POSTPONED_BYTES_MIN = 64 << 10 };

int
gather_flush(struct gather *g)
{
    struct str bytes = buf_str(&g->bytes);
    buf_reset(&g->bytes);
    if (g->failure == SQLITE_OK && bytes.n > 0) {
        g->failure = g->wal->pMethods->xWrite(g->wal, bytes.p, (int)bytes.n, g->offset);
        g->reason  = errno;
    }
    if (g->failure != SQLITE_OK)
        errno = g->reason;
    return g->failure;
}

int
gather_write(struct gather *g, const void *bytes, int count, sqlite3_int64 offset)
{
    if (!g->is_on)
        return g->wal->pMethods->xWrite(g->wal, bytes, count, offset);
    bool joins = offset == g->offset + (sqlite3_int64)g->bytes.n &&
                 g->bytes.n + (size_t)count <= GATHER_BYTES_MAX;
    int rc = joins ? SQLITE_OK : gather_flush(g);
    if (rc != SQLITE_OK)
        return rc;
    g->written_bytes += (uint64_t)count;
    if (g->bytes.n == 0)
        g->offset = offset;
    CHECK(buf_add(&g->bytes, (struct str){bytes, (size_t)count}) == ERR_OK);
    return SQLITE_OK;
}

bool
gather_postpones_sync(const struct gather *g)
{
    return g->may_postpone_sync && g->written_bytes >= POSTPONED_BYTES_MIN;
}

void
gather_begin(struct gather *g)
{
    CHECK(!g->is_on);
    if (g->bytes.cap == 0)
        buf_init(&g->bytes, 0);
    g->is_on = true;
}

void
gather_end(struct gather *g)
{
    g->is_on             = false;
    g->failure           = SQLITE_OK;
    g->written_bytes     = 0;
    g->may_postpone_sync = false;
    buf_reset(&g->bytes);
}

void
gather_trim(struct gather *g)
{
    buf_clear_free(&g->bytes);
}
