#include "cli/backup/rotation.h"

#include "base/mem.h"
#include "io/file.h"
#include "io/portable.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#define PREFIX "hearsay backup: "

static const char *const endings[] = {
    [COPY_INTACT]     = ".db",
    [COPY_DAMAGED]    = "-damaged.db",
    [COPY_INCOMPLETE] = "-incomplete.db",
};

static bool
report_errno(const char *verb, const char *path)
{
    fprintf(stderr, PREFIX "cannot %s '%s': %s\n", verb, path, strerror(errno));
    return false;
}

/* ---- opening ---- */

static bool
lock_data_folder(struct rotation *r, const char *data_folder)
{
    struct stat log;
    r->data_fd = open(data_folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (r->data_fd < 0 || fstatat(r->data_fd, "broker.db", &log, 0) != 0)
        return report_errno("find a broker.db in", data_folder);
    /* Private files of root would make all later runs as the broker's user fail. */
    if (geteuid() == 0 && log.st_uid != 0) {
        fprintf(stderr,
                PREFIX "run --rotate as the broker's user, such as with 'sudo -u hearsay'\n");
        return false;
    }
    if (flock(r->data_fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        fprintf(stderr, PREFIX "another backup of '%s' is running: wait for it\n", data_folder);
        return false;
    }
    return true;
}

/* A missing or damaged id is replaced, which only means that the earlier copies stay. */
static bool
load_id(struct rotation *r, const char *data_folder)
{
    char        path[PATH_MAX];
    struct buf  text;
    const char *why;
    uint32_t    number;
    snprintf(path, sizeof path, "%s/backup-id", data_folder);
    buf_init(&text, sizeof r->id - 1);
    enum err e = file_read(path, &text, &why);
    if (e == ERR_OK && text.n == sizeof r->id - 1)
        memcpy(r->id, buf_str(&text).p, text.n);
    buf_fini(&text);
    if (e == ERR_IO) {
        fprintf(stderr, PREFIX "cannot read '%s': %s\n", path, why);
        return false;
    }
    if (strspn(r->id, "0123456789abcdef") == sizeof r->id - 1)
        return true;
    if (!portable_fill_random(&number, sizeof number))
        return report_errno("get a random number for", path);
    snprintf(r->id, sizeof r->id, "%08x", (unsigned)number);
    if (file_put_private(path, str_of(r->id)) == ERR_OK)
        return true;
    fprintf(stderr, PREFIX "cannot write '%s': check the folder's owner and free space\n", path);
    return false;
}

/* Returns the part of `name` after the copy's number, or NULL for a foreign name. */
static const char *
parse_name(const struct rotation *r, const char *name, uint64_t *number)
{
    char id[sizeof r->id], digits[19];
    int  end = 0;
    if (sscanf(name, "hearsay-%*4[0-9]-%*2[0-9]-%*2[0-9]-%8[0-9a-f]-%18[0-9]%n", id, digits,
               &end) != 2 ||
        strcmp(id, r->id) != 0 || !str_to_u64(str_of(digits), number))
        return NULL;
    return name + end;
}

static bool
remove_file(const struct rotation *r, const char *name)
{
    return unlinkat(dirfd(r->dir), name, 0) == 0 || errno == ENOENT || report_errno("remove", name);
}

/* Adds a finished copy to the list, and removes an unfinished copy or journal. */
static bool
examine_file(struct rotation *r, const char *name)
{
    struct rotated_copy copy = {0};
    struct stat         st;
    const char         *ending = parse_name(r, name, &copy.number);
    if (!ending || fstatat(dirfd(r->dir), name, &st, AT_SYMLINK_NOFOLLOW) != 0 ||
        !S_ISREG(st.st_mode))
        return true;
    if (str_starts(str_of(ending), STR(".db.hearsay-new")))
        return remove_file(r, name);
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        if (strcmp(ending, endings[i]) != 0)
            continue;
        snprintf(copy.name, sizeof copy.name, "%.*s", (int)sizeof copy.name - 1, name);
        copy.condition        = (enum copy_condition)i;
        copy.bytes            = st.st_nlink == 1 ? (uint64_t)st.st_blocks * 512 : 0;
        r->copies             = mem_resize(r->copies, (r->count + 1) * sizeof copy);
        r->copies[r->count++] = copy;
    }
    return true;
}

static int
compare_newest_first(const void *left, const void *right)
{
    const struct rotated_copy *a = left, *b = right;
    return (a->number < b->number) - (a->number > b->number);
}

bool
rotation_open(struct rotation *r, const char *folder, const char *data_folder)
{
    *r = (struct rotation){.folder = folder, .data_fd = -1};
    if (!lock_data_folder(r, data_folder) || !load_id(r, data_folder))
        return false;
    if (mkdir(folder, 0700) != 0 && errno != EEXIST)
        return report_errno("create the folder", folder);
    r->dir = opendir(folder);
    if (!r->dir)
        return report_errno("open the folder", folder);
    for (;;) {
        errno                      = 0;
        const struct dirent *entry = readdir(r->dir);
        if (!entry)
            break;
        if (!examine_file(r, entry->d_name))
            return false;
    }
    if (errno != 0)
        return report_errno("read the folder", folder);
    if (r->count > 1)
        qsort(r->copies, r->count, sizeof *r->copies, compare_newest_first);
    return true;
}

void
rotation_close(struct rotation *r)
{
    if (r->dir)
        closedir(r->dir);
    if (r->data_fd >= 0)
        close(r->data_fd);
    mem_free(r->copies);
}

/* ---- adding and removing copies ---- */

static bool
keep_newest(struct rotation *r, size_t count)
{
    for (; r->count > count; r->count--)
        if (!remove_file(r, r->copies[r->count - 1].name))
            return false;
    return true;
}

bool
rotation_make_room(struct rotation *r, uint64_t wanted_bytes)
{
    struct statvfs fs;
    if (fstatvfs(dirfd(r->dir), &fs) != 0)
        return report_errno("find the free space of", r->folder);
    uint64_t free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    size_t   count      = r->count;
    while (free_bytes < wanted_bytes && count > 1)
        free_bytes += r->copies[--count].bytes;
    if (free_bytes < wanted_bytes) {
        fprintf(stderr,
                PREFIX "another copy would leave too little space on the disk of '%s': free %llu "
                       "MiB, or choose another disk\n",
                r->folder, (unsigned long long)((wanted_bytes - free_bytes) >> 20) + 1);
        return false;
    }
    for (size_t i = count; i < r->count; i++)
        fprintf(stderr, PREFIX "warning: removing '%s' early to make room\n", r->copies[i].name);
    return keep_newest(r, count);
}

bool
rotation_begin_copy(const struct rotation *r, struct new_file *to)
{
    char         path[PATH_MAX], date[sizeof "2027-01-31"];
    const time_t now = time(NULL);
    struct tm    tm;
    bool has_date = localtime_r(&now, &tm) && strftime(date, sizeof date, "%Y-%m-%d", &tm) > 0;
    if (snprintf(path, sizeof path, "%s/hearsay-%s-%s-%llu.db", r->folder,
                 has_date ? date : "0000-00-00", r->id,
                 r->count > 0 ? (unsigned long long)r->copies[0].number + 1 : 1) < (int)sizeof path)
        return new_file_open(to, "backup", path, false);
    errno = ENAMETOOLONG;
    return report_errno("write to", r->folder);
}

static bool
preserve_newest(struct rotation *r)
{
    char kept[sizeof r->copies->name + sizeof KEPT_SUFFIX];
    snprintf(kept, sizeof kept, "%s" KEPT_SUFFIX, r->copies[0].name);
    if (renameat(dirfd(r->dir), r->copies[0].name, dirfd(r->dir), kept) != 0)
        return report_errno("keep the earlier backup as", kept);
    fprintf(stderr, PREFIX "the earlier backup is kept as '%s'\n", kept);
    r->count--;
    memmove(r->copies, r->copies + 1, r->count * sizeof *r->copies);
    return true;
}

bool
rotation_finish_copy(struct rotation *r, struct new_file *to, enum copy_condition condition,
                     size_t keep_count)
{
    bool   is_worse = condition > (r->count > 0 ? r->copies[0].condition : COPY_INTACT);
    size_t stem     = strlen(to->path) - strlen(endings[COPY_INTACT]);
    snprintf(to->path + stem, sizeof to->path - stem, "%s", endings[condition]);
    if (is_worse && r->count > 0 && !preserve_newest(r))
        return false;
    if (!new_file_finish(to) || !keep_newest(r, keep_count - 1))
        return false;
    if (!is_worse && condition != COPY_INCOMPLETE)
        return true;
    fprintf(stderr, PREFIX "'%s' lacks data that could not be read: check the disk\n", to->path);
    return false;
}
