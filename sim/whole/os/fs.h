/* fs.h - a file system in memory that can lose what was not synced.
 *
 * Writes to a file are certain once the file is synced, and its name is certain once its folder is.
 * At a power cut, the other writes all survive, or none does, or each sector of 512 bytes decides
 * for itself.  This is the model of tests/crash/crash_image.h, which replays a log of writes to
 * real files; here, each file keeps the old contents of what was overwritten since its last sync.
 *
 * Functions that can fail return 0 or an errno.  Files are never freed, so descriptors may outlive
 * their names. */
#ifndef SIM_WHOLE_OS_FS_H
#define SIM_WHOLE_OS_FS_H

#include "base/buf.h"

#include <stdint.h>

enum { FS_PATH_BYTES = 128, FS_NAMES_MAX = 64, FS_INDEX_REGIONS_MAX = 64, FS_INDEX_LOCKS = 8 };

#define FS_ROOMY_BYTES (UINT64_C(100) << 30)

/* The locks and the shared memory that SQLite's connections have on a database (vfs.c). */
struct file_sharing {
    uint32_t reader_count;
    int      write_lock; /* SQLITE_LOCK_RESERVED or higher; 0: none */
    uint32_t index_user_count;
    void    *index_region[FS_INDEX_REGIONS_MAX];
    int      index_lock[FS_INDEX_LOCKS]; /* the number of shared holders; -1: held exclusively */
};

struct fs_file {
    uint64_t            inode;
    bool                is_folder;
    struct buf          bytes;
    size_t              synced_size;
    struct buf          undo; /* for each overwrite: the old bytes, and then a `struct overwrite` */
    struct file_sharing sharing;
};

struct fs_names {
    uint32_t count;
    struct fs_name {
        char            path[FS_PATH_BYTES];
        struct fs_file *file;
    } at[FS_NAMES_MAX];
};

struct fs {
    struct fs_names names, synced_names;
    uint64_t        free_bytes;
    uint32_t        failing_percent;
    uint32_t        sync_us; /* a usual sync takes about so long */
    uint32_t        slow_before_ms, slow_after_ms;
    bool            is_hanging; /* each sync waits for the address of the file system */
};

struct fs *fs_new(void);
/* Returns a new file system with the present contents of `from`, all of them synced. */
struct fs *fs_copy(const struct fs *from);
/* The file system of the running process.  The world's own code gets one that no machine has. */
struct fs *fs_current(void);

/* Paths are relative to the root, which is each process's working folder. */
struct fs_file *fs_find(const struct fs *fs, const char *path);
int             fs_create(struct fs *fs, const char *path, bool is_folder, struct fs_file **file);
int             fs_remove(struct fs *fs, const char *path);
int             fs_rename(struct fs *fs, const char *from, const char *to);
/* Creates or replaces a file, durably and whatever the state of the disk. */
void fs_put(struct fs *fs, const char *path, struct str bytes);

/* Returns how many bytes the file had there. */
size_t fs_read(const struct fs_file *f, uint64_t offset, void *bytes, size_t count);
int    fs_write(struct fs *fs, struct fs_file *f, uint64_t offset, struct str bytes);
void   fs_truncate(struct fs *fs, struct fs_file *f, uint64_t size);
/* In a process, this takes time, and passes the kill points of a sync.  The sync of any folder
 * makes all names certain. */
int fs_sync(struct fs *fs, struct fs_file *f);

void fs_release_locks(struct fs *fs);
void fs_cut_power(struct fs *fs);

/* vfs.c: makes SQLite use fs_current(). */
void vfs_register(void);

#endif
