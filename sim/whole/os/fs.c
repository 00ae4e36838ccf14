#include "sim/whole/os/fs.h"

#include "base/mem.h"
#include "sim/whole/os/os.h"

#include <errno.h>
#include <stdio.h>

enum { SECTOR_BYTES = 512 };

struct overwrite {
    size_t offset, count;
};

/* ---- names ---- */

/* Writes the path as "/a/b", without empty parts and dots.  The root becomes "". */
static void
normalize_path(const char *path, char normal[FS_PATH_BYTES])
{
    size_t bytes = 0;
    for (size_t n; *path; path += n + (path[n] == '/')) {
        n = strcspn(path, "/");
        if (n == 0 || (n == 1 && *path == '.'))
            continue;
        CHECK(bytes + 1 + n < FS_PATH_BYTES);
        normal[bytes] = '/';
        memcpy(normal + bytes + 1, path, n);
        bytes += 1 + n;
    }
    normal[bytes] = '\0';
}

/* Returns names->count if the path has no name. */
static uint32_t
find_name(const struct fs_names *names, const char *path)
{
    char     normal[FS_PATH_BYTES];
    uint32_t i = 0;
    normalize_path(path, normal);
    while (i < names->count && strcmp(names->at[i].path, normal) != 0)
        i++;
    return i;
}

static void
set_name(struct fs_names *names, const char *path, struct fs_file *f)
{
    uint32_t i = find_name(names, path);
    CHECK(i < FS_NAMES_MAX);
    names->count += i == names->count;
    normalize_path(path, names->at[i].path);
    names->at[i].file = f;
}

static struct fs_file *
make_file(bool is_folder, struct str bytes)
{
    static uint64_t inode_count;
    struct fs_file *f = mem_new(sizeof *f);
    f->inode          = ++inode_count;
    f->is_folder      = is_folder;
    f->synced_size    = bytes.n;
    buf_init(&f->bytes, 0);
    buf_init(&f->undo, 0);
    CHECK(buf_add(&f->bytes, bytes) == ERR_OK);
    return f;
}

struct fs *
fs_new(void)
{
    static const uint32_t syncs_us[] = {1000, 150, 400, 3000, 8000};
    struct fs            *fs         = mem_new(sizeof *fs);
    fs->free_bytes                   = FS_ROOMY_BYTES;
    fs->sync_us                      = syncs_us[world_vary(STREAM_DISKS, 0, 0, 4)];
    set_name(&fs->names, "/", make_file(true, STR("")));
    fs->synced_names = fs->names;
    return fs;
}

struct fs *
fs_copy(const struct fs *from)
{
    struct fs *fs = fs_new();
    for (const struct fs_name *n = from->names.at; n < from->names.at + from->names.count; n++)
        set_name(&fs->names, n->path, make_file(n->file->is_folder, buf_str(&n->file->bytes)));
    fs->synced_names = fs->names;
    return fs;
}

struct fs *
fs_current(void)
{
    static struct fs own = {.free_bytes = FS_ROOMY_BYTES};
    if (own.names.count == 0)
        set_name(&own.names, "/", make_file(true, STR("")));
    return process_running() ? process_running()->machine->fs : &own;
}

struct fs_file *
fs_find(const struct fs *fs, const char *path)
{
    uint32_t i = find_name(&fs->names, path);
    return i < fs->names.count ? fs->names.at[i].file : NULL;
}

int
fs_create(struct fs *fs, const char *path, bool is_folder, struct fs_file **file)
{
    char parent[FS_PATH_BYTES];
    if (fs_find(fs, path))
        return EEXIST;
    normalize_path(path, parent);
    *strrchr(parent, '/') = '\0';
    if (!fs_find(fs, parent))
        return ENOENT;
    *file = make_file(is_folder, STR(""));
    set_name(&fs->names, path, *file);
    return 0;
}

int
fs_remove(struct fs *fs, const char *path)
{
    uint32_t i = find_name(&fs->names, path);
    if (i == fs->names.count)
        return ENOENT;
    fs->names.at[i] = fs->names.at[--fs->names.count];
    return 0;
}

int
fs_rename(struct fs *fs, const char *from, const char *to)
{
    struct fs_file *f = fs_find(fs, from);
    if (!f)
        return ENOENT;
    fs_remove(fs, from);
    set_name(&fs->names, to, f);
    return 0;
}

void
fs_put(struct fs *fs, const char *path, struct str bytes)
{
    struct fs_file *f = make_file(false, bytes);
    set_name(&fs->names, path, f);
    set_name(&fs->synced_names, path, f);
}

/* ---- contents ---- */

static uint8_t *
contents_of(const struct fs_file *f)
{
    return f->bytes.p + f->bytes.start;
}

static void
resize_file(struct fs_file *f, size_t size)
{
    uint8_t *room;
    if (size > f->bytes.n) {
        CHECK(buf_room(&f->bytes, size - f->bytes.n, &room) == ERR_OK);
        memset(room, 0, size - f->bytes.n);
    }
    f->bytes.n = size;
}

/* Keeps the bytes from `offset` to `end`, as far as the file had them at its last sync. */
static void
remember_old_bytes(struct fs_file *f, size_t offset, size_t end)
{
    struct str       old = str_cut(str_cut(buf_str(&f->bytes), 0, f->synced_size), offset, end);
    struct overwrite o   = {offset, old.n};
    if (old.n == 0)
        return;
    CHECK(buf_add(&f->undo, old) == ERR_OK);
    CHECK(buf_add(&f->undo, (struct str){(const uint8_t *)&o, sizeof o}) == ERR_OK);
}

static bool
fails_now(const struct fs *fs)
{
    return fs->failing_percent > 0 && world_draw(STREAM_DISKS, 0, 99) < fs->failing_percent;
}

size_t
fs_read(const struct fs_file *f, uint64_t offset, void *bytes, size_t count)
{
    struct str there = str_cut(buf_str(&f->bytes), (size_t)offset, (size_t)offset + count);
    if (there.n > 0)
        memcpy(bytes, there.p, there.n);
    return there.n;
}

int
fs_write(struct fs *fs, struct fs_file *f, uint64_t offset, struct str bytes)
{
    size_t end    = (size_t)offset + bytes.n;
    size_t growth = end > f->bytes.n ? end - f->bytes.n : 0;
    if (growth > fs->free_bytes)
        return ENOSPC;
    if (fails_now(fs))
        return EIO;
    if (bytes.n == 0)
        return 0;
    fs->free_bytes -= growth;
    remember_old_bytes(f, (size_t)offset, end);
    if (growth > 0) {
        resize_file(f, (size_t)offset);
        CHECK(buf_add(&f->bytes, bytes) == ERR_OK);
    } else {
        memcpy(contents_of(f) + offset, bytes.p, bytes.n);
    }
    return 0;
}

void
fs_truncate(struct fs *fs, struct fs_file *f, uint64_t size)
{
    if (size < f->bytes.n)
        fs->free_bytes += f->bytes.n - size;
    remember_old_bytes(f, (size_t)size, f->bytes.n);
    resize_file(f, (size_t)size);
}

static void
settle_file(struct fs_file *f)
{
    f->synced_size = f->bytes.n;
    buf_reset(&f->undo);
}

int
fs_sync(struct fs *fs, struct fs_file *f)
{
    if (process_running()) {
        process_pass(KILL_BEFORE_SYNC);
        thread_wait(NULL, world_vary(STREAM_DISKS, fs->sync_us, fs->sync_us / 2, 2 * fs->sync_us) +
                              fs->slow_before_ms * UINT64_C(1000));
        while (fs->is_hanging)
            thread_wait(fs, WORLD_NEVER);
    }
    /* A failed sync ends the broker, so it has to be rarer than a failed write. */
    if (fails_now(fs) && world_draw(STREAM_DISKS, 0, 9) == 0)
        return EIO;
    if (f->is_folder)
        fs->synced_names = fs->names;
    settle_file(f);
    if (process_running())
        process_pass(KILL_AFTER_SYNC);
    if (fs->slow_after_ms > 0)
        thread_wait(NULL, fs->slow_after_ms * UINT64_C(1000));
    return 0;
}

/* ---- failures ---- */

void
fs_release_locks(struct fs *fs)
{
    for (uint32_t i = 0; i < fs->names.count; i++)
        fs->names.at[i].file->sharing = (struct file_sharing){0};
}

static bool
is_lost(uint32_t percent)
{
    return world_draw(STREAM_DISKS, 0, 99) < percent;
}

/* Gives some sectors of the range their old bytes back, or zeros if `old` is NULL. */
static void
lose_sectors(struct fs_file *f, struct overwrite o, const uint8_t *old, uint32_t percent)
{
    for (size_t at = o.offset, end; at < o.offset + o.count; at = end) {
        end = (at / SECTOR_BYTES + 1) * SECTOR_BYTES;
        if (end > o.offset + o.count)
            end = o.offset + o.count;
        if (!is_lost(percent))
            continue;
        if (old)
            memcpy(contents_of(f) + at, old + (at - o.offset), end - at);
        else
            memset(contents_of(f) + at, 0, end - at);
    }
}

static void
lose_unsynced_writes(struct fs_file *f, uint32_t percent)
{
    size_t size = is_lost(percent) ? f->synced_size : f->bytes.n;
    if (f->bytes.n < f->synced_size)
        resize_file(f, f->synced_size);
    lose_sectors(f, (struct overwrite){f->synced_size, f->bytes.n - f->synced_size}, NULL, percent);
    for (struct str undo = buf_str(&f->undo); undo.n > 0;) { /* the newest first */
        struct overwrite o;
        memcpy(&o, undo.p + undo.n - sizeof o, sizeof o);
        undo.n -= sizeof o + o.count;
        lose_sectors(f, o, undo.p + undo.n, percent);
    }
    resize_file(f, size);
    settle_file(f);
}

void
fs_cut_power(struct fs *fs)
{
    static const uint32_t percents[] = {100, 100, 0, 5, 50};
    uint32_t              percent    = percents[world_vary(STREAM_DISKS, 0, 0, 4)];
    if (is_lost(percent))
        fs->names = fs->synced_names;
    fs->synced_names = fs->names;
    for (uint32_t i = 0; i < fs->names.count; i++)
        lose_unsynced_writes(fs->names.at[i].file, percent);
    fs_release_locks(fs);
}
