#include "store/wal/store_vfs.h"

#include "base/mem.h"
#include "store/wal/store_wipe.h"

enum {
    GROWTH_PAGES_MAX = 1 << 22, /* far more than one commit adds */
    /* A checkpoint takes the first reader's lock before it copies.  A restart of the WAL takes
     * those of all other readers. */
    FIRST_READER_LOCK  = 3,
    OTHER_READER_LOCKS = 4,
    WAL_HEADER_BYTES   = 32,
    INDEX_REGION_BYTES = 32768,
    INDEX_SALT_WORD    = 8, /* in the header of the WAL's index; each restart changes the salt */
};

struct file {
    sqlite3_file       base;
    sqlite3_file      *real;
    struct vfs_helpers helpers;
    bool               is_database, is_wal;
    /* Set while the connection holds VFS_CHECKPOINT_LOCK: for a checkpoint, or to keep others from
     * making one while it restarts the WAL. */
    bool     is_checkpointing, is_restarting;
    uint32_t salt; /* when the checkpoint began */
};

#define FILE_OF(handle) ((struct file *)(void *)(handle))
#define REAL(file, method, ...)                                                                    \
    FILE_OF(file)->real->pMethods->method(FILE_OF(file)->real, __VA_ARGS__)

/* ---- reading and writing ---- */

void
meter_note_size(struct meter *meter, uint64_t bytes)
{
    if (bytes / WIPE_PAGE_BYTES > meter->pages)
        meter->pages = bytes / WIPE_PAGE_BYTES;
}

static int
flush_gathered(sqlite3_file *file)
{
    struct gather *gather = FILE_OF(file)->helpers.gather;
    return gather ? gather_flush(gather) : SQLITE_OK;
}

static int
write_file(sqlite3_file *file, const void *bytes, int count, sqlite3_int64 offset)
{
    const struct vfs_helpers *h = &FILE_OF(file)->helpers;
    uint8_t                   page[WIPE_PAGE_BYTES];
    if (h->pace && !pace_admit(h->pace, (uint64_t)count))
        return SQLITE_IOERR_FSYNC;
    if (h->meter && FILE_OF(file)->is_database && count == WIPE_PAGE_BYTES &&
        offset % WIPE_PAGE_BYTES == 0) {
        bytes = memcpy(page, bytes, sizeof page);
        wipe_page(page, (uint64_t)offset / WIPE_PAGE_BYTES + 1, h->meter->pages + GROWTH_PAGES_MAX);
    }
    int rc = h->gather ? gather_write(h->gather, bytes, count, offset)
                       : REAL(file, xWrite, bytes, count, offset);
    if (rc == SQLITE_OK && h->meter)
        h->meter->bytes += (uint64_t)count;
    return rc;
}

static int
sync_file(sqlite3_file *file, int flags)
{
    const struct vfs_helpers *h  = &FILE_OF(file)->helpers;
    int                       rc = flush_gathered(file);
    if (rc != SQLITE_OK)
        return rc;
    if (!h->sync) {
        rc = watched_sync(FILE_OF(file)->real, flags);
        if (rc == SQLITE_OK && h->meter)
            h->meter->syncs++;
    } else if (h->gather && gather_postpones_sync(h->gather)) {
        wal_sync_postpone(h->sync);
    } else {
        wal_sync_now(h->sync);
    }
    return rc;
}

static int
read_file(sqlite3_file *file, void *bytes, int count, sqlite3_int64 offset)
{
    int rc = flush_gathered(file);
    return rc == SQLITE_OK ? watched_read(FILE_OF(file)->real, bytes, count, offset) : rc;
}

/* SQLite does not sync the truncation of a WAL.  If a power cut brought back only its first frames,
 * they would replace some pages of the database with older ones.  Without a valid header, no frame
 * counts.  A failure must not prevent the truncation, which may be what frees a full disk. */
static void
invalidate_wal(sqlite3_file *file)
{
    static const uint8_t zeros[WAL_HEADER_BYTES];
    sqlite3_int64        size;
    if (REAL(file, xFileSize, &size) == SQLITE_OK && size > 0 &&
        REAL(file, xWrite, zeros, sizeof zeros, 0) == SQLITE_OK)
        (void)sync_file(file, SQLITE_SYNC_NORMAL);
}

static int
truncate_file(sqlite3_file *file, sqlite3_int64 size)
{
    int rc = flush_gathered(file);
    if (rc == SQLITE_OK && size == 0 && FILE_OF(file)->is_wal)
        invalidate_wal(file);
    return rc == SQLITE_OK ? REAL(file, xTruncate, size) : rc;
}

static int
measure_file(sqlite3_file *file, sqlite3_int64 *size)
{
    int rc = flush_gathered(file);
    return rc == SQLITE_OK ? REAL(file, xFileSize, size) : rc;
}

/* ---- the locks of the WAL ---- */

enum {
    LOCK   = SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE,
    UNLOCK = SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE
};

/* SQLite itself reads this header without a lock. */
__attribute__((no_sanitize("thread"))) static uint32_t
read_salt(sqlite3_file *file)
{
    volatile void *index = NULL;
    if (REAL(file, xShmMap, 0, INDEX_REGION_BYTES, 0, &index) != SQLITE_OK || !index)
        return 0;
    return ((const volatile uint32_t *)index)[INDEX_SALT_WORD];
}

static int
lock_index(sqlite3_file *file, int first, int count, int flags)
{
    struct file *f          = FILE_OF(file);
    bool         is_restart = first == FIRST_READER_LOCK + 1 && count == OTHER_READER_LOCKS;
    if (is_restart && flags == LOCK && !f->is_checkpointing) {
        int rc = REAL(file, xShmLock, VFS_CHECKPOINT_LOCK, 1, LOCK);
        if (rc != SQLITE_OK)
            return rc; /* the commit appends to the WAL instead */
        f->is_restarting = true;
    }
    int rc = REAL(file, xShmLock, first, count, flags);
    if (f->is_restarting && (flags == UNLOCK || rc != SQLITE_OK)) {
        REAL(file, xShmLock, VFS_CHECKPOINT_LOCK, 1, UNLOCK);
        f->is_restarting = false;
    }
    if (rc != SQLITE_OK || count != 1)
        return rc;
    if (first == VFS_CHECKPOINT_LOCK) {
        f->is_checkpointing = flags == LOCK;
        f->salt             = f->is_checkpointing ? read_salt(file) : 0;
    } else if (first == FIRST_READER_LOCK && flags == LOCK && f->is_checkpointing &&
               read_salt(file) != f->salt) {
        REAL(file, xShmLock, first, count, UNLOCK);
        return SQLITE_BUSY;
    }
    return SQLITE_OK;
}

/* `control` is the file control that returns the file.  The result is NULL if it is not open. */
static struct file *
find_file(sqlite3 *db, int control)
{
    sqlite3_file *file = NULL;
    CHECK(sqlite3_file_control(db, "main", control, &file) == SQLITE_OK);
    return file && file->pMethods ? FILE_OF(file) : NULL;
}

bool
vfs_try_lock(sqlite3 *db, enum vfs_lock lock)
{
    return REAL(find_file(db, SQLITE_FCNTL_FILE_POINTER), xShmLock, (int)lock, 1, LOCK) ==
           SQLITE_OK;
}

void
vfs_unlock(sqlite3 *db, enum vfs_lock lock)
{
    REAL(find_file(db, SQLITE_FCNTL_FILE_POINTER), xShmLock, (int)lock, 1, UNLOCK);
}

/* ---- calls that are only passed on ---- */

static int
close_file(sqlite3_file *file)
{
    sqlite3_file *real = FILE_OF(file)->real;
    int           rc   = real->pMethods ? real->pMethods->xClose(real) : SQLITE_OK;
    mem_free(real);
    return rc;
}

static int
lock_file(sqlite3_file *file, int level)
{
    return REAL(file, xLock, level);
}

static int
unlock_file(sqlite3_file *file, int level)
{
    return REAL(file, xUnlock, level);
}

static int
check_reserved_lock(sqlite3_file *file, int *is_held)
{
    return REAL(file, xCheckReservedLock, is_held);
}

static int
control_file(sqlite3_file *file, int operation, void *argument)
{
    return REAL(file, xFileControl, operation, argument);
}

static int
get_sector_size(sqlite3_file *file)
{
    return FILE_OF(file)->real->pMethods->xSectorSize(FILE_OF(file)->real);
}

static int
get_characteristics(sqlite3_file *file)
{
    return FILE_OF(file)->real->pMethods->xDeviceCharacteristics(FILE_OF(file)->real);
}

static int
map_index(sqlite3_file *file, int region, int bytes, int may_extend, void volatile **memory)
{
    return REAL(file, xShmMap, region, bytes, may_extend, memory);
}

static void
order_index_accesses(sqlite3_file *file)
{
    FILE_OF(file)->real->pMethods->xShmBarrier(FILE_OF(file)->real);
}

static int
unmap_index(sqlite3_file *file, int deletes)
{
    return REAL(file, xShmUnmap, deletes);
}

/* ---- the VFS ---- */

/* Tests and the simulator replace the default VFS, so it is looked up for each call. */
#define BELOW(method, ...) sqlite3_vfs_find(NULL)->method(sqlite3_vfs_find(NULL), __VA_ARGS__)

static int
open_file(sqlite3_vfs *vfs, const char *path, sqlite3_file *file, int flags, int *granted)
{
    static const sqlite3_io_methods methods = {
        .iVersion               = 2,
        .xClose                 = close_file,
        .xRead                  = read_file,
        .xWrite                 = write_file,
        .xTruncate              = truncate_file,
        .xSync                  = sync_file,
        .xFileSize              = measure_file,
        .xLock                  = lock_file,
        .xUnlock                = unlock_file,
        .xCheckReservedLock     = check_reserved_lock,
        .xFileControl           = control_file,
        .xSectorSize            = get_sector_size,
        .xDeviceCharacteristics = get_characteristics,
        .xShmMap                = map_index,
        .xShmLock               = lock_index,
        .xShmBarrier            = order_index_accesses,
        .xShmUnmap              = unmap_index,
    };
    (void)vfs;
    *FILE_OF(file) = (struct file){.real        = mem_new((size_t)sqlite3_vfs_find(NULL)->szOsFile),
                                   .is_database = flags & SQLITE_OPEN_MAIN_DB,
                                   .is_wal      = flags & SQLITE_OPEN_WAL};
    int rc         = BELOW(xOpen, path, FILE_OF(file)->real, flags, granted);
    if (rc == SQLITE_OK)
        file->pMethods = &methods;
    else
        close_file(file);
    return rc;
}

static int
delete_file(sqlite3_vfs *vfs, const char *path, int syncs_folder)
{
    (void)vfs;
    return BELOW(xDelete, path, syncs_folder);
}

static int
check_access(sqlite3_vfs *vfs, const char *path, int flags, int *is_granted)
{
    (void)vfs;
    return BELOW(xAccess, path, flags, is_granted);
}

static int
get_full_path(sqlite3_vfs *vfs, const char *path, int room, char *full)
{
    (void)vfs;
    return BELOW(xFullPathname, path, room, full);
}

static int
fill_random(sqlite3_vfs *vfs, int count, char *bytes)
{
    (void)vfs;
    return BELOW(xRandomness, count, bytes);
}

static int
sleep_for(sqlite3_vfs *vfs, int us)
{
    (void)vfs;
    return BELOW(xSleep, us);
}

static int
get_time(sqlite3_vfs *vfs, sqlite3_int64 *julian_ms)
{
    (void)vfs;
    return BELOW(xCurrentTimeInt64, julian_ms);
}

static int
get_last_error(sqlite3_vfs *vfs, int room, char *text)
{
    (void)vfs;
    return sqlite3_vfs_find(NULL)->xGetLastError ? BELOW(xGetLastError, room, text) : 0;
}

int
vfs_open(const char *path, sqlite3 **db)
{
    static sqlite3_vfs vfs = {
        .iVersion          = 2,
        .szOsFile          = sizeof(struct file),
        .zName             = VFS_NAME,
        .xOpen             = open_file,
        .xDelete           = delete_file,
        .xAccess           = check_access,
        .xFullPathname     = get_full_path,
        .xRandomness       = fill_random,
        .xSleep            = sleep_for,
        .xGetLastError     = get_last_error,
        .xCurrentTimeInt64 = get_time,
    };
    if (!sqlite3_vfs_find(VFS_NAME)) {
        vfs.mxPathname = sqlite3_vfs_find(NULL)->mxPathname;
        CHECK(sqlite3_vfs_register(&vfs, 0) == SQLITE_OK);
    }
    return sqlite3_open_v2(path, db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, VFS_NAME);
}

void
vfs_attach(sqlite3 *db, const struct vfs_helpers *helpers)
{
    struct file *database = find_file(db, SQLITE_FCNTL_FILE_POINTER);
    struct file *wal      = find_file(db, SQLITE_FCNTL_JOURNAL_POINTER);
    database->helpers     = (struct vfs_helpers){.meter = helpers->meter, .pace = helpers->pace};
    if (!wal)
        return;
    wal->helpers = (struct vfs_helpers){.meter = helpers->meter, .sync = helpers->sync};
    if (helpers->sync)
        wal_sync_attach(helpers->sync, wal->real, &helpers->meter->syncs);
    /* Without this property, SQLite writes padding after a commit's sync, and nothing would flush
     * it. */
    if (helpers->gather &&
        get_characteristics(&database->base) & SQLITE_IOCAP_POWERSAFE_OVERWRITE) {
        wal->helpers.gather  = helpers->gather;
        helpers->gather->wal = wal->real;
    }
}
