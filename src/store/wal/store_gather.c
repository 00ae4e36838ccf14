#include "store/wal/store_gather.h"

#include <errno.h>

enum { GATHER_BYTES_MAX = 124 << 10 }; /* SQLite's Unix VFS writes less than 128 KiB in one call */

/* For a smaller transaction, waking another thread would cost more than it saves.  The limit also
 * keeps the sync of a new WAL header in its place, before the first frame. */
enum { POSTPONED_BYTES_MIN = 64 << 10 };

static struct gather *
gather_of(const sqlite3_file *wal)
{
    return (struct gather *)(uintptr_t)wal->pMethods;
}

static int
write_gathered(struct gather *g)
{
    struct str bytes = buf_str(&g->bytes);
    buf_reset(&g->bytes);
    if (g->failure == SQLITE_OK && bytes.n > 0) {
        g->failure = g->real->xWrite(g->wal, bytes.p, (int)bytes.n, g->offset);
        g->reason  = errno;
    }
    if (g->failure != SQLITE_OK)
        errno = g->reason;
    return g->failure;
}

static int
on_write(sqlite3_file *wal, const void *bytes, int count, sqlite3_int64 offset)
{
    struct gather *g     = gather_of(wal);
    bool           joins = offset == g->offset + (sqlite3_int64)g->bytes.n &&
                 g->bytes.n + (size_t)count <= GATHER_BYTES_MAX;
    int rc = joins ? SQLITE_OK : write_gathered(g);
    if (rc != SQLITE_OK)
        return rc;
    g->written_bytes += (uint64_t)count;
    if (g->bytes.n == 0)
        g->offset = offset;
    CHECK(buf_add(&g->bytes, (struct str){bytes, (size_t)count}) == ERR_OK);
    return SQLITE_OK;
}

static int
on_read(sqlite3_file *wal, void *bytes, int count, sqlite3_int64 offset)
{
    struct gather *g  = gather_of(wal);
    int            rc = write_gathered(g);
    return rc == SQLITE_OK ? g->real->xRead(wal, bytes, count, offset) : rc;
}

static int
on_sync(sqlite3_file *wal, int flags)
{
    struct gather *g  = gather_of(wal);
    int            rc = write_gathered(g);
    if (rc != SQLITE_OK)
        return rc;
    if (!g->may_postpone_sync || g->written_bytes < POSTPONED_BYTES_MIN)
        return g->real->xSync(wal, flags);
    wal_sync_postpone(g->methods.sync);
    return SQLITE_OK;
}

static int
on_truncate(sqlite3_file *wal, sqlite3_int64 size)
{
    struct gather *g  = gather_of(wal);
    int            rc = write_gathered(g);
    return rc == SQLITE_OK ? g->real->xTruncate(wal, size) : rc;
}

static int
on_file_size(sqlite3_file *wal, sqlite3_int64 *size)
{
    struct gather *g  = gather_of(wal);
    int            rc = write_gathered(g);
    return rc == SQLITE_OK ? g->real->xFileSize(wal, size) : rc;
}

/* Returns true if the sync is the last operation of a commit.  Without POWERSAFE_OVERWRITE, SQLite
 * pads the commit and writes the end of the padding after the sync. */
static bool
syncs_last(sqlite3 *db)
{
    sqlite3_file *file = NULL;
    return sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file) == SQLITE_OK &&
           file->pMethods->xDeviceCharacteristics(file) & SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

void
gather_begin(struct gather *g, sqlite3 *db)
{
    sqlite3_file *wal = NULL;
    CHECK(!g->wal);
    /* A rollback journal is not open before the first write. */
    if (sqlite3_file_control(db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal) != SQLITE_OK || !wal ||
        !wal->pMethods || !syncs_last(db))
        return;
    if (g->bytes.cap == 0)
        buf_init(&g->bytes, 0);
    g->wal                  = wal;
    g->real                 = wal->pMethods;
    g->methods              = meter_copy_methods(wal);
    g->methods.io.xWrite    = on_write;
    g->methods.io.xRead     = on_read;
    g->methods.io.xSync     = on_sync;
    g->methods.io.xTruncate = on_truncate;
    g->methods.io.xFileSize = on_file_size;
    wal->pMethods           = &g->methods.io;
}

void
gather_end(struct gather *g)
{
    if (g->wal)
        g->wal->pMethods = g->real;
    g->wal               = NULL;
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
