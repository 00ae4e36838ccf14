/* disk_mark.h - the free space below which a disk counts as nearly full.
 *
 * The broker raises an alarm there, and rotating backups stay above it. */
#ifndef SERVER_HEALTH_DISK_MARK_H
#define SERVER_HEALTH_DISK_MARK_H

#include <stdint.h>

/* The free space swings with each checkpoint.  So a disk is nearly full below `low_bytes`, and has
 * enough room only from `high_bytes` on. */
struct disk_mark {
    uint64_t low_bytes, high_bytes;
};

/* `disk_bytes` is the size of the file system, and `reserve_bytes` the option disk-reserve. */
static inline struct disk_mark
disk_mark_of(uint64_t disk_bytes, uint64_t reserve_bytes)
{
    const uint64_t margin_max = UINT64_C(5) << 30;
    const uint64_t margin     = disk_bytes / 10 < margin_max ? disk_bytes / 10 : margin_max;
    return (struct disk_mark){2 * reserve_bytes + margin, 2 * reserve_bytes + margin + margin / 4};
}

#endif
