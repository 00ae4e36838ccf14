#include "io/lockdir.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "tests/unit.h"

static char root[64];
static char synced[4096]; /* what was, one path a line */

/* In place of the system's. */
int
fsync(int fd)
{
    char    link[64], path[256];
    ssize_t n;
    if (!root[0])
        return (int)syscall(SYS_fsync, fd);
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    n = readlink(link, path, sizeof path - 1);
    assert_true(n > 0);
    snprintf(synced + strlen(synced), sizeof synced - strlen(synced), "%.*s\n", (int)n, path);
    return 0;
}

static int
make_root(void **state)
{
    (void)state;
    strcpy(root, "/tmp/lockdir_test.XXXXXX");
    return mkdtemp(root) ? 0 : -1;
}

static int
remove_root(void **state)
{
    char command[128];
    (void)state;
    snprintf(command, sizeof command, "rm -rf '%s'", root);
    return system(command);
}

static void
test_second_holder_is_refused(void **state)
{
    /* Broken if two brokers can share a folder, or a lock outlives its holder. */
    (void)state;
    char       dir[128];
    int        fd, second;
    struct buf problem;
    buf_init(&problem, 0);
    snprintf(dir, sizeof dir, "%s/a/b/c/", root);
    assert_int_equal(lockdir_take(dir, &fd, &problem), ERR_OK);
    struct stat st;
    assert_int_equal(stat(dir, &st), 0);
    assert_int_equal(st.st_mode & 07777 & ~0750U, 0);
    assert_int_equal(lockdir_take(dir, &second, &problem), ERR_BUSY);
    assert_non_null(memmem(problem.p, problem.n, dir, strlen(dir)));
    assert_non_null(memmem(problem.p, problem.n, "--data", 6));
    assert_null(memchr(problem.p, '\n', problem.n));
    lockdir_release(fd);
    assert_int_equal(lockdir_take(dir, &fd, &problem), ERR_OK);
    lockdir_release(fd);
    buf_fini(&problem);
}

static void
test_file_in_the_way(void **state)
{
    /* Broken if a folder that cannot be made is not named, or the file is harmed. */
    (void)state;
    char       path[128], dir[160];
    int        fd;
    struct buf problem;
    buf_init(&problem, 0);
    snprintf(path, sizeof path, "%s/file", root);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    fclose(f);
    snprintf(dir, sizeof dir, "%s/data", path);
    assert_int_equal(lockdir_take(dir, &fd, &problem), ERR_IO);
    assert_non_null(memmem(problem.p, problem.n, dir, strlen(dir)));
    buf_reset(&problem);
    assert_int_equal(lockdir_take(path, &fd, &problem), ERR_IO);
    assert_non_null(memmem(problem.p, problem.n, "is a file", 9));
    assert_int_equal(access(path, F_OK), 0);
    buf_fini(&problem);
}

static void
test_links_that_lead_nowhere(void **state)
{
    /* Broken if a disk that is not mounted, or a lock that is a link, is not told as that. */
    (void)state;
    char       dir[128], lock[160];
    int        fd;
    struct buf problem;
    buf_init(&problem, 0);
    snprintf(dir, sizeof dir, "%s/link", root);
    assert_int_equal(symlink("/nowhere/data", dir), 0);
    assert_int_equal(lockdir_take(dir, &fd, &problem), ERR_IO);
    assert_non_null(memmem(problem.p, problem.n, "mount its disk", 14));
    buf_reset(&problem);
    snprintf(dir, sizeof dir, "%s/linked", root);
    snprintf(lock, sizeof lock, "%s/lock", dir);
    assert_int_equal(mkdir(dir, 0750), 0);
    assert_int_equal(symlink("/nowhere", lock), 0);
    assert_int_equal(lockdir_take(dir, &fd, &problem), ERR_IO);
    assert_non_null(memmem(problem.p, problem.n, "'lock' in it is a link", 22));
    buf_fini(&problem);
}

static void
take_and_release(const char *dir)
{
    int        fd;
    struct buf problem;
    buf_init(&problem, 0);
    synced[0] = '\0';
    assert_int_equal(lockdir_take(dir, &fd, &problem), ERR_OK);
    lockdir_release(fd);
    buf_fini(&problem);
}

static void
test_what_is_made_is_synced(void **state)
{
    /* Broken if power that fails takes the folder away, with a log in it that was synced. */
    (void)state;
    char dir[128], lock[160], wanted[512];
    snprintf(dir, sizeof dir, "%s/x//y/z/", root);
    snprintf(lock, sizeof lock, "%slock", dir);
    snprintf(wanted, sizeof wanted, "%s\n%s/x\n%s/x/y\n", root, root, root);
    take_and_release(dir);
    assert_non_null(strstr(synced, wanted));
    take_and_release(dir); /* all of it is there */
    assert_string_equal(synced, "");
    assert_int_equal(unlink(lock), 0); /* as if the first start had been cut short */
    take_and_release(dir);
    assert_non_null(strstr(synced, wanted));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_second_holder_is_refused),
        cmocka_unit_test(test_file_in_the_way),
        cmocka_unit_test(test_links_that_lead_nowhere),
        cmocka_unit_test(test_what_is_made_is_synced),
    };
    return cmocka_run_group_tests(tests, make_root, remove_root);
}
