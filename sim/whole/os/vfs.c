/* vfs.c - SQLite's access to the simulated file system, with the behaviour of its Unix VFS.
 *
 * Only one process at a time uses a file system, so the locks are those between the connections of
 * one broker.  The index of a WAL lies in memory, and ends with the process. */
#include "sim/whole/os/fs.h"

#include "base/mem.h"
#include "sim/whole/os/os.h"
#include "sim/whole/os/sqlite_heap.h"

#include <errno.h>
#include <sqlite3.h>
#include <stdio.h>

#define JULIAN_MS_AT_1970 INT64_C(210866760000000)

struct handle {
    sqlite3_file    base;
    struct fs      *fs;
    struct fs_file *file;
    const char     *path;         /* SQLite keeps it until the file is closed */
    bool            syncs_folder; /* at its first sync, as a new journal does */
    bool            uses_index;
    int             lock;
    uint32_t        shared_index_locks, exclusive_index_locks; /* a bit for each */
};

#define HANDLE_OF(file) ((struct handle *)(file))

static int
result_of(int error, int failure)
{
    if (error == 0)
        return SQLITE_OK;
    errno = error;
    return error == ENOSPC ? SQLITE_FULL : failure;
}

/* ---- contents ---- */

static int
read_file(sqlite3_file *file, void *bytes, int count, sqlite3_int64 offset)
{
    size_t got = fs_read(HANDLE_OF(file)->file, (uint64_t)offset, bytes, (size_t)count);
    memset((uint8_t *)bytes + got, 0, (size_t)count - got);
    return got == (size_t)count ? SQLITE_OK : SQLITE_IOERR_SHORT_READ;
}

static int
write_file(sqlite3_file *file, const void *bytes, int count, sqlite3_int64 offset)
{
    struct handle *h = HANDLE_OF(file);
    return result_of(fs_write(h->fs, h->file, (uint64_t)offset, (struct str){bytes, (size_t)count}),
                     SQLITE_IOERR_WRITE);
}

static int
truncate_file(sqlite3_file *file, sqlite3_int64 size)
{
    fs_truncate(HANDLE_OF(file)->fs, HANDLE_OF(file)->file, (uint64_t)size);
    return SQLITE_OK;
}

static int
sync_file(sqlite3_file *file, int flags)
{
    struct handle *h     = HANDLE_OF(file);
    int            error = fs_sync(h->fs, h->file);
    (void)flags;
    if (error == 0 && h->syncs_folder) {
        h->syncs_folder = false;
        error           = fs_sync(h->fs, fs_find(h->fs, "/"));
    }
    return result_of(error, SQLITE_IOERR_FSYNC);
}

static int
get_size(sqlite3_file *file, sqlite3_int64 *size)
{
    *size = (sqlite3_int64)HANDLE_OF(file)->file->bytes.n;
    return SQLITE_OK;
}

/* ---- locks ---- */

static int
lock_file(sqlite3_file *file, int level)
{
    struct handle       *h = HANDLE_OF(file);
    struct file_sharing *s = &h->file->sharing;
    if (level <= h->lock)
        return SQLITE_OK;
    if (level == SQLITE_LOCK_SHARED) {
        if (s->write_lock >= SQLITE_LOCK_PENDING)
            return SQLITE_BUSY;
        s->reader_count++;
        h->lock = level;
        return SQLITE_OK;
    }
    if (s->write_lock != 0 && h->lock == SQLITE_LOCK_SHARED)
        return SQLITE_BUSY;
    if (level == SQLITE_LOCK_EXCLUSIVE && s->reader_count > 1)
        return SQLITE_BUSY;
    s->write_lock = h->lock = level;
    return SQLITE_OK;
}

static int
unlock_file(sqlite3_file *file, int level)
{
    struct handle *h = HANDLE_OF(file);
    if (level >= h->lock)
        return SQLITE_OK;
    if (h->lock > SQLITE_LOCK_SHARED)
        h->file->sharing.write_lock = 0;
    if (level == SQLITE_LOCK_NONE)
        h->file->sharing.reader_count--;
    h->lock = level;
    return SQLITE_OK;
}

static int
check_reserved(sqlite3_file *file, int *is_reserved)
{
    *is_reserved = HANDLE_OF(file)->file->sharing.write_lock != 0;
    return SQLITE_OK;
}

/* ---- the index of the WAL ---- */

static int
map_index(sqlite3_file *file, int region, int bytes, int may_extend, void volatile **memory)
{
    struct handle       *h = HANDLE_OF(file);
    struct file_sharing *s = &h->file->sharing;
    CHECK(region < FS_INDEX_REGIONS_MAX);
    s->index_user_count += !h->uses_index;
    h->uses_index = true;
    if (!s->index_region[region] && may_extend)
        s->index_region[region] = mem_new((size_t)bytes);
    *memory = s->index_region[region];
    return SQLITE_OK;
}

static int
lock_index(sqlite3_file *file, int first, int count, int flags)
{
    struct handle *h       = HANDLE_OF(file);
    int           *holders = h->file->sharing.index_lock;
    uint32_t       wanted  = ((1u << count) - 1) << first;
    uint32_t       held    = h->shared_index_locks | h->exclusive_index_locks;
    if (flags & SQLITE_SHM_UNLOCK) {
        for (int i = first; i < first + count; i++)
            if (held >> i & 1)
                holders[i] = holders[i] > 0 ? holders[i] - 1 : 0;
        h->shared_index_locks &= ~wanted;
        h->exclusive_index_locks &= ~wanted;
        return SQLITE_OK;
    }
    bool is_shared = flags & SQLITE_SHM_SHARED;
    for (int i = first; i < first + count; i++)
        if (!(held >> i & 1) && (is_shared ? holders[i] < 0 : holders[i] != 0))
            return SQLITE_BUSY;
    for (int i = first; i < first + count; i++)
        if (!(held >> i & 1))
            holders[i] = is_shared ? holders[i] + 1 : -1;
    *(is_shared ? &h->shared_index_locks : &h->exclusive_index_locks) |= wanted;
    return SQLITE_OK;
}

static void
order_index_accesses(sqlite3_file *file)
{
    (void)file;
}

static int
unmap_index(sqlite3_file *file, int deletes)
{
    struct handle       *h = HANDLE_OF(file);
    struct file_sharing *s = &h->file->sharing;
    char                 path[FS_PATH_BYTES];
    if (!h->uses_index)
        return SQLITE_OK;
    lock_index(file, 0, FS_INDEX_LOCKS, SQLITE_SHM_UNLOCK);
    h->uses_index = false;
    if (--s->index_user_count > 0)
        return SQLITE_OK;
    for (int i = 0; i < FS_INDEX_REGIONS_MAX; i++) {
        mem_free(s->index_region[i]);
        s->index_region[i] = NULL;
    }
    snprintf(path, sizeof path, "%s-shm", h->path);
    if (deletes)
        fs_remove(h->fs, path);
    return SQLITE_OK;
}

/* ---- files ---- */

static int
close_file(sqlite3_file *file)
{
    if (!process_running()) /* a private copy, which is used only once */
        fs_remove(HANDLE_OF(file)->fs, HANDLE_OF(file)->path);
    return unlock_file(file, SQLITE_LOCK_NONE);
}

static int
control_file(sqlite3_file *file, int operation, void *argument)
{
    (void)file, (void)operation, (void)argument;
    return SQLITE_NOTFOUND;
}

static int
get_sector_size(sqlite3_file *file)
{
    (void)file;
    return 4096;
}

static int
get_characteristics(sqlite3_file *file)
{
    (void)file;
    return SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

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
        .xFileSize              = get_size,
        .xLock                  = lock_file,
        .xUnlock                = unlock_file,
        .xCheckReservedLock     = check_reserved,
        .xFileControl           = control_file,
        .xSectorSize            = get_sector_size,
        .xDeviceCharacteristics = get_characteristics,
        .xShmMap                = map_index,
        .xShmLock               = lock_index,
        .xShmBarrier            = order_index_accesses,
        .xShmUnmap              = unmap_index,
    };
    struct handle *h = HANDLE_OF(file);
    (void)vfs;
    CHECK(path); /* temporary tables have to stay in memory */
    *h        = (struct handle){.fs = fs_current(), .path = path};
    h->file   = fs_find(h->fs, path);
    int error = h->file                      ? 0
                : flags & SQLITE_OPEN_CREATE ? fs_create(h->fs, path, false, &h->file)
                                             : ENOENT;
    if (error != 0)
        return result_of(error, SQLITE_CANTOPEN);
    h->base.pMethods = &methods;
    h->syncs_folder  = flags & SQLITE_OPEN_CREATE && !(flags & SQLITE_OPEN_MAIN_DB);
    if (granted)
        *granted = flags;
    return SQLITE_OK;
}

static int
delete_file(sqlite3_vfs *vfs, const char *path, int syncs_folder)
{
    struct fs *fs = fs_current();
    (void)vfs;
    if (fs_remove(fs, path) != 0)
        return SQLITE_IOERR_DELETE_NOENT;
    return result_of(syncs_folder ? fs_sync(fs, fs_find(fs, "/")) : 0, SQLITE_IOERR_DIR_FSYNC);
}

static int
check_access(sqlite3_vfs *vfs, const char *path, int flags, int *is_granted)
{
    const struct fs_file *f = fs_find(fs_current(), path);
    (void)vfs;
    *is_granted = f && (flags != SQLITE_ACCESS_EXISTS || f->bytes.n > 0);
    return SQLITE_OK;
}

static int
get_full_path(sqlite3_vfs *vfs, const char *path, int room, char *full)
{
    (void)vfs;
    snprintf(full, (size_t)room, "%s", path);
    return SQLITE_OK;
}

/* ---- time and entropy ---- */

static int
fill_random(sqlite3_vfs *vfs, int count, char *bytes)
{
    (void)vfs;
    os_fill_random(bytes, (size_t)count);
    return count;
}

static int
sleep_for(sqlite3_vfs *vfs, int us)
{
    (void)vfs;
    thread_wait(NULL, (uint64_t)us);
    return us;
}

static int
get_time(sqlite3_vfs *vfs, sqlite3_int64 *julian_ms)
{
    (void)vfs;
    *julian_ms = JULIAN_MS_AT_1970 + world_wall_ms();
    return SQLITE_OK;
}

void
vfs_register(void)
{
    static sqlite3_vfs vfs = {
        .iVersion          = 2,
        .szOsFile          = sizeof(struct handle),
        .mxPathname        = FS_PATH_BYTES,
        .zName             = "simulated",
        .xOpen             = open_file,
        .xDelete           = delete_file,
        .xAccess           = check_access,
        .xFullPathname     = get_full_path,
        .xRandomness       = fill_random,
        .xSleep            = sleep_for,
        .xCurrentTimeInt64 = get_time,
    };
    sqlite_heap_install();
    sqlite3_config(SQLITE_CONFIG_SINGLETHREAD);
    sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0); /* as store_open(), which comes too late for it */
    CHECK(sqlite3_vfs_register(&vfs, 1) == SQLITE_OK);
    /* Seeds SQLite's generator now, so that a look at a database changes no later draw. */
    sqlite3_randomness(0, NULL);
    sqlite3_randomness(1, &(char){0});
}
