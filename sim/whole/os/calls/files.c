/* files.c - the calls on files and folders that the product makes beside SQLite. */
#include "sim/whole/os/calls/calls.h"

#include "sim/whole/os/fs.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { EXT4_MAGIC = 0xef53, BLOCK_BYTES = 4096 };

struct open_file {
    struct fs_file *file;
    uint64_t        offset;
    char            path[FS_PATH_BYTES];
};

static struct open_file *
file_of(int fd)
{
    struct open_file *o = descriptor_object(fd, FD_FILE);
    CHECK(o);
    return o;
}

/* ---- opening ---- */

int
open(const char *path, int flags, ...)
{
    struct fs_file *f     = fs_find(fs_current(), path);
    int             error = f ? 0 : ENOENT;
    if (flags & O_CREAT && (!f || flags & O_EXCL))
        error = fs_create(fs_current(), path, false, &f);
    if (error != 0)
        return call_result(error);
    if (flags & O_TRUNC)
        fs_truncate(fs_current(), f, 0);
    struct open_file *o = mem_new(sizeof *o);
    o->file             = f;
    o->offset           = flags & O_APPEND ? f->bytes.n : 0;
    snprintf(o->path, sizeof o->path, "%s", path);
    return descriptor_new(FD_FILE, o, mem_free);
}

int
openat(int folder, const char *name, int flags, ...)
{
    char path[2 * FS_PATH_BYTES];
    snprintf(path, sizeof path, "%s/%s", folder == AT_FDCWD ? "" : file_of(folder)->path, name);
    return open(path, flags);
}

/* Only for reading. */
FILE *
fopen(const char *path, const char *mode)
{
    struct fs_file *f = fs_find(fs_current(), path);
    CHECK(mode[0] == 'r');
    errno = ENOENT;
    return f ? fmemopen(f->bytes.p, f->bytes.n, "r") : NULL;
}

int
close(int fd)
{
    return descriptor_close(fd);
}

/* No other process uses the disk, so each lock is granted. */
int
flock(int fd, int operation)
{
    return 0;
}

int
fcntl(int fd, int command, ...)
{
    CHECK(command == F_OFD_SETLK);
    return 0;
}

/* ---- contents ---- */

ssize_t
pread(int fd, void *bytes, size_t count, off_t offset)
{
    return (ssize_t)fs_read(file_of(fd)->file, (uint64_t)offset, bytes, count);
}

ssize_t
read(int fd, void *bytes, size_t count)
{
    struct open_file *o   = file_of(fd);
    size_t            got = fs_read(o->file, o->offset, bytes, count);
    o->offset += got;
    return (ssize_t)got;
}

ssize_t
write(int fd, const void *bytes, size_t count)
{
    struct open_file *o = file_of(fd);
    int error           = fs_write(fs_current(), o->file, o->offset, (struct str){bytes, count});
    if (error != 0)
        return call_result(error);
    o->offset += count;
    return (ssize_t)count;
}

off_t
lseek(int fd, off_t offset, int whence)
{
    struct open_file *o = file_of(fd);
    uint64_t from = whence == SEEK_CUR ? o->offset : whence == SEEK_END ? o->file->bytes.n : 0;
    o->offset     = from + (uint64_t)offset;
    return (off_t)o->offset;
}

int
fsync(int fd)
{
    return call_result(fs_sync(fs_current(), file_of(fd)->file));
}

/* The real call promises nothing about a power cut either. */
int
sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags)
{
    return 0;
}

/* ---- names ---- */

int
mkdir(const char *path, mode_t mode)
{
    struct fs_file *folder;
    return call_result(fs_create(fs_current(), path, true, &folder));
}

int
unlink(const char *path)
{
    return call_result(fs_remove(fs_current(), path));
}

int
rename(const char *from, const char *to)
{
    return call_result(fs_rename(fs_current(), from, to));
}

int
access(const char *path, int mode)
{
    return call_result(fs_find(fs_current(), path) ? 0 : ENOENT);
}

int
chmod(const char *path, mode_t mode)
{
    return 0;
}

char *
getcwd(char *path, size_t room)
{
    snprintf(path, room, "/");
    return path;
}

/* ---- sizes ---- */

static int
describe_file(const struct fs_file *f, struct stat *st)
{
    if (!f)
        return call_result(ENOENT);
    *st = (struct stat){
        .st_ino   = f->inode,
        .st_mode  = f->is_folder ? S_IFDIR | 0700 : S_IFREG | 0600,
        .st_nlink = 1,
        .st_size  = (off_t)f->bytes.n,
    };
    return 0;
}

int
stat(const char *path, struct stat *st)
{
    return describe_file(fs_find(fs_current(), path), st);
}

int
lstat(const char *path, struct stat *st)
{
    return stat(path, st);
}

int
fstat(int fd, struct stat *st)
{
    return describe_file(file_of(fd)->file, st);
}

int
statx(int folder, const char *path, int flags, unsigned mask, struct statx *st)
{
    const struct fs_file *f = fs_find(fs_current(), path);
    CHECK(folder == AT_FDCWD && mask == STATX_SIZE);
    *st = (struct statx){.stx_mask = mask, .stx_size = f ? f->bytes.n : 0};
    return call_result(f ? 0 : ENOENT);
}

int
statvfs(const char *path, struct statvfs *st)
{
    *st = (struct statvfs){.f_frsize = BLOCK_BYTES,
                           .f_bavail = fs_current()->free_bytes / BLOCK_BYTES};
    return 0;
}

int
fstatfs(int fd, struct statfs *st)
{
    *st = (struct statfs){.f_type = EXT4_MAGIC};
    return 0;
}
