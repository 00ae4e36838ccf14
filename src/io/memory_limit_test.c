#include "io/memory_limit.h"

#include "tests/unit.h"

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char root[64];

static void
write_file(const char *name, const char *text)
{
    char path[256];
    snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/'));) {
        *slash = '\0';
        mkdir(path, 0700);
        *slash = '/';
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    assert_int_equal(fclose(file), 0);
}

static int
machine_fixture(void **state)
{
    (void)state;
    snprintf(root, sizeof root, "/tmp/memory_limit_test.XXXXXX");
    assert_non_null(mkdtemp(root));
    write_file("proc/meminfo", "MemTotal:        8388608 kB\nMemFree:  1000 kB\n");
    return 0;
}

static int
remove_entry(const char *path, const struct stat *status, int kind, struct FTW *walk)
{
    (void)status, (void)kind, (void)walk;
    return remove(path);
}

static int
remove_machine(void **state)
{
    (void)state;
    return nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

/* Broken if a service ignores the MemoryMax of its slice, or its own MemoryHigh. */
static void
the_smallest_limit_of_all_enclosing_groups_counts(void **state)
{
    (void)state;
    write_file("proc/self/cgroup", "0::/a.slice/b:c.service\n");
    write_file("sys/fs/cgroup/a.slice/b:c.service/memory.max", "max\n");
    write_file("sys/fs/cgroup/other.slice/memory.max", "4096\n");
    assert_int_equal(memory_limit_bytes(root), UINT64_C(8) << 30);
    write_file("sys/fs/cgroup/a.slice/memory.max", "536870912\n");
    assert_int_equal(memory_limit_bytes(root), 512 << 20);
    write_file("sys/fs/cgroup/a.slice/b:c.service/memory.high", "67108864\n");
    assert_int_equal(memory_limit_bytes(root), 64 << 20);
}

/* Broken if the limit is not found in a container, whose cgroup is listed by its host path. */
static void
a_container_with_version_1_has_its_limit_at_the_top(void **state)
{
    (void)state;
    write_file("proc/self/cgroup", "5:cpu,cpuacct:/docker/1f\n4:memory:/docker/1f\n0::/\n");
    write_file("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    assert_int_equal(memory_limit_bytes(root), UINT64_C(8) << 30);
    write_file("sys/fs/cgroup/memory/memory.limit_in_bytes", "134217728\n");
    assert_int_equal(memory_limit_bytes(root), 128 << 20);
}

/* Broken if a broker without usable files in /proc believes that it has no memory. */
static void
the_kernel_is_asked_when_the_files_say_nothing(void **state)
{
    (void)state;
    uint64_t page_bytes = (uint64_t)sysconf(_SC_PAGESIZE);
    write_file("proc/meminfo", "MemTotal:\n");
    write_file("proc/self/cgroup", "\n:\n0::\nmemory\n4:memory");
    write_file("sys/fs/cgroup/memory.max", "-1\n");
    write_file("sys/fs/cgroup/memory.high", "");
    assert_int_equal(memory_limit_bytes(root) / page_bytes, sysconf(_SC_PHYS_PAGES));
    assert_int_equal(memory_limit_bytes("/dev/null") / page_bytes, sysconf(_SC_PHYS_PAGES));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, machine_fixture, remove_machine)

int
main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_smallest_limit_of_all_enclosing_groups_counts),
        TEST(a_container_with_version_1_has_its_limit_at_the_top),
        TEST(the_kernel_is_asked_when_the_files_say_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
