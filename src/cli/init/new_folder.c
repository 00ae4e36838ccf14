#include "cli/init/new_folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static bool
report_failure(const struct new_folder *f, const char *name)
{
    if (errno == EEXIST)
        fprintf(stderr,
                "hearsay init: '%s/%s' exists, and is never overwritten: move it away, or name "
                "another folder with --dir\n",
                f->path, name);
    else
        fprintf(stderr, "hearsay init: cannot write '%s/%s': %s\n", f->path, name, strerror(errno));
    return false;
}

static void
remember_name(struct new_folder *f, const char *name)
{
    CHECK(buf_add(&f->created, (struct str){(const uint8_t *)name, strlen(name) + 1}) == ERR_OK);
}

bool
new_folder_open(struct new_folder *f, const char *path)
{
    *f = (struct new_folder){.path = path};
    buf_init(&f->created, 0);
    f->is_new = mkdir(path, 0755) == 0;
    return ((f->is_new || errno == EEXIST) && chdir(path) == 0) || report_failure(f, "");
}

bool
new_folder_add_file(struct new_folder *f, const char *name, mode_t mode, struct str text)
{
    int fd = open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0)
        return report_failure(f, name);
    remember_name(f, name);
    for (ssize_t n; text.n > 0 && (n = write(fd, text.p, text.n)) > 0;)
        text = str_cut(text, (size_t)n, text.n);
    bool ok = (text.n == 0 && fsync(fd) == 0) || report_failure(f, name);
    close(fd);
    return ok;
}

bool
new_folder_add_folder(struct new_folder *f, const char *name, mode_t mode)
{
    if (mkdir(name, mode) != 0)
        return report_failure(f, name);
    remember_name(f, name);
    return true;
}

static void
remove_entry(const char *name)
{
    int  fd  = open(name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    for (const struct dirent *entry; dir && (entry = readdir(dir));)
        unlinkat(fd, entry->d_name, 0);
    if (dir)
        closedir(dir);
    if (remove(name) != 0)
        fprintf(stderr, "hearsay init: cannot remove '%s' again: %s\n", name, strerror(errno));
}

void
new_folder_close(struct new_folder *f, bool keeps)
{
    char here[PATH_MAX];
    while (!keeps && f->created.n > 0) {
        const char *name = (const char *)buf_str(&f->created).p;
        remove_entry(name);
        buf_consume(&f->created, strlen(name) + 1);
    }
    if (!keeps && f->is_new && getcwd(here, sizeof here))
        rmdir(here);
    buf_fini(&f->created);
}
