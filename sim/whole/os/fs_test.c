/* If these fail, the simulated disk loses what was synced, or never loses what was not. */
#include "sim/whole/os/fs.h"

#include "sim/whole/world_test.h"

#include <errno.h>

enum { SECTOR_BYTES = 512, SECTORS = 8 };

static struct fs      *fs;
static struct fs_file *file;

static void
make_synced_file(struct str bytes)
{
    fs = fs_new();
    EXPECT(fs_create(fs, "file", false, &file) == 0 && fs_write(fs, file, 0, bytes) == 0);
    EXPECT(fs_sync(fs, file) == 0 && fs_sync(fs, fs_find(fs, "/")) == 0);
}

static void
a_power_cut_takes_back_what_was_not_synced(void)
{
    struct fs_file *other;
    world_open(&(struct world_config){.brokers = 1});
    make_synced_file(STR("synced bytes"));
    EXPECT(fs_write(fs, file, 7, STR("and more bytes")) == 0);
    fs_truncate(fs, file, 3);
    EXPECT(fs_rename(fs, "file", "renamed") == 0);
    EXPECT(fs_create(fs, "other", false, &other) == 0 && fs_sync(fs, other) == 0);
    fs_cut_power(fs);
    EXPECT(fs_find(fs, "/./file") == file && !fs_find(fs, "renamed") && !fs_find(fs, "other"));
    EXPECT(str_eq(buf_str(&file->bytes), STR("synced bytes")));
}

static void
a_rough_power_cut_tears_writes_between_sectors(void)
{
    uint8_t old[SECTORS * SECTOR_BYTES], new[sizeof old];
    bool    was_seen[SECTORS + 1] = {false}; /* by the number of sectors that survived */
    memset(old, 'o', sizeof old);
    memset(new, 'n', sizeof new);
    world_open(&(struct world_config){.brokers = 1, .is_rough = true});
    for (int round = 0; round < 100; round++) {
        int survived = 0;
        make_synced_file((struct str){old, sizeof old});
        EXPECT(fs_write(fs, file, 0, (struct str){new, sizeof new}) == 0);
        fs_cut_power(fs);
        EXPECT(file->bytes.n == sizeof old);
        for (const uint8_t *at = file->bytes.p; at < file->bytes.p + sizeof old;
             at += SECTOR_BYTES) {
            survived += *at == 'n';
            EXPECT(memcmp(at, *at == 'n' ? new : old, SECTOR_BYTES) == 0);
        }
        was_seen[survived] = true;
    }
    EXPECT(was_seen[0] && was_seen[SECTORS / 2] && was_seen[SECTORS]);
}

static void
a_full_disk_takes_only_overwrites(void)
{
    world_open(&(struct world_config){.brokers = 1});
    make_synced_file(STR("abcd"));
    fs->free_bytes = 0;
    EXPECT(fs_write(fs, file, 0, STR("AB")) == 0 && fs_write(fs, file, 3, STR("DE")) == ENOSPC);
    fs_truncate(fs, file, 2);
    EXPECT(fs_write(fs, file, 2, STR("CD")) == 0);
    fs->failing_percent = 100;
    EXPECT(fs_write(fs, file, 0, STR("x")) == EIO && str_eq(buf_str(&file->bytes), STR("ABCD")));
}

static void
a_copy_does_not_follow_its_original(void)
{
    world_open(&(struct world_config){.brokers = 1});
    make_synced_file(STR("old"));
    struct fs *copy = fs_copy(fs);
    EXPECT(fs_write(fs, file, 0, STR("new")) == 0);
    fs_cut_power(copy);
    EXPECT(str_eq(buf_str(&fs_find(copy, "file")->bytes), STR("old")));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        SCRIPT(a_power_cut_takes_back_what_was_not_synced),
        SCRIPT(a_rough_power_cut_tears_writes_between_sectors),
        SCRIPT(a_full_disk_takes_only_overwrites),
        SCRIPT(a_copy_does_not_follow_its_original),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
