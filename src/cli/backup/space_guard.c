#include "cli/backup/space_guard.h"

#include "base/check.h"
#include "cli/cli.h"
#include "server/config/disk_mark.h"

#include <poll.h>
#include <stdio.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { CHECK_EVERY_MS = 10 };

struct space {
    uint64_t total_bytes, free_bytes;
};

/* A disk that does not answer counts as full. */
static struct space
measure_space(const char *folder)
{
    struct statvfs fs;
    if (statvfs(folder, &fs) != 0)
        return (struct space){0};
    return (struct space){(uint64_t)fs.f_blocks * fs.f_frsize, (uint64_t)fs.f_bavail * fs.f_frsize};
}

void
space_guard_init(struct space_guard *g, const char *target_folder, const char *data_folder,
                 uint64_t reserve_bytes)
{
    const struct space target = measure_space(target_folder), data = measure_space(data_folder);
    /* Device numbers would miss the volumes of Btrfs and ZFS, which share their free space. */
    bool is_same_disk =
        target.total_bytes == data.total_bytes || target.free_bytes == data.free_bytes;
    const struct disk_mark mark =
        disk_mark_of(target.total_bytes, is_same_disk ? reserve_bytes : 0);
    /* A broker whose disk is already nearly full still gets its backup to another disk. */
    uint64_t data_min = data.free_bytes > 2 * reserve_bytes ? 2 * reserve_bytes
                        : data.free_bytes > reserve_bytes   ? (data.free_bytes + reserve_bytes) / 2
                                                            : 0;
    *g                = (struct space_guard){.target      = {target_folder, mark.low_bytes},
                                             .data        = {data_folder, data_min},
                                             .spare_bytes = mark.high_bytes};
}

static void
exit_if_low(const struct space_guard *g, const struct guarded_folder *folder)
{
    if (measure_space(folder->path).free_bytes >= folder->free_bytes_min)
        return;
    unlink(g->unfinished);
    fprintf(stderr,
            "hearsay backup: stopped, because less than %llu MiB were left on the disk of '%s': "
            "free some space\n",
            (unsigned long long)(folder->free_bytes_min >> 20), folder->path);
    _exit(EXIT_ERROR);
}

static void *
watch_space(void *ctx)
{
    struct space_guard *g = ctx;
    while (!atomic_load(&g->is_stopped)) {
        exit_if_low(g, &g->target);
        exit_if_low(g, &g->data);
        poll(NULL, 0, CHECK_EVERY_MS);
    }
    return NULL;
}

void
space_guard_start(struct space_guard *g, const char *unfinished)
{
    g->unfinished = unfinished;
    CHECK(pthread_create(&g->thread, NULL, watch_space, g) == 0);
}

void
space_guard_stop(struct space_guard *g)
{
    atomic_store(&g->is_stopped, true);
    pthread_join(g->thread, NULL);
    exit_if_low(g, &g->target);
}
