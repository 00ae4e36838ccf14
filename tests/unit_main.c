/* The main() of each folder's test program.  unit_file.h explains how the files get here. */
#include "tests/long_test.h"
#include "tests/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FILES_MAX = 256, MARKS_MAX = 256, EXIT_USAGE = 2 };

struct file {
    const char *path;
    int (*run)(void);
};

struct mark {
    const char *path, *name;
};

static struct mark        long_tests[MARKS_MAX];
static size_t             long_count;
static struct file        files[FILES_MAX];
static size_t             file_count;
static const struct file *listed_file; /* while this is set, tests are printed instead of run */
static const char        *wanted_test; /* NULL stands for all */
static bool               has_found_test;

void unit_add_file(const char *path, int (*run)(void));

void
unit_add_file(const char *path, int (*run)(void))
{
    if (file_count == FILES_MAX)
        abort();
    files[file_count++] = (struct file){path, run};
}

void
unit_mark_long(const char *path, const char *name)
{
    if (long_count == MARKS_MAX)
        abort();
    long_tests[long_count++] = (struct mark){path, name};
}

int
unit_run_group(const char *group, const struct CMUnitTest *tests, size_t count,
               CMFixtureFunction set_up, CMFixtureFunction tear_down)
{
    int failed = 0;
    if (!listed_file && !wanted_test)
        return _cmocka_run_group_tests(group, tests, count, set_up, tear_down);
    for (size_t i = 0; i < count; i++) {
        if (listed_file) {
            printf("%s %s\n", listed_file->path, tests[i].name);
        } else if (strcmp(tests[i].name, wanted_test) == 0) {
            has_found_test = true;
            failed += _cmocka_run_group_tests(group, &tests[i], 1, set_up, tear_down);
        }
    }
    return failed;
}

/* `name` may lack the folder and the suffix. */
static const struct file *
find_file(const char *name)
{
    const char *base = basename(name);
    for (const struct file *f = files; f < files + file_count; f++) {
        const char *own = basename(f->path);
        if (strcmp(own, base) == 0 ||
            (strncmp(own, base, strlen(base)) == 0 && strcmp(own + strlen(base), ".c") == 0))
            return f;
    }
    return NULL;
}

/* Each file gets a process of its own, so that it cannot leave state behind for the next one. */
static int
run_all_files(void)
{
    bool has_failed = false;
    for (const struct file *f = files; f < files + file_count; f++) {
        int   status = 0;
        pid_t child  = fork();
        if (child == 0)
            exit(f->run() != 0);
        has_failed |= child < 0 || waitpid(child, &status, 0) != child || status != 0;
    }
    return has_failed;
}

int
main(int argc, char **argv)
{
    if (argc == 1)
        return run_all_files();
    if (argc == 2 && strcmp(argv[1], "--list") == 0) {
        for (listed_file = files; listed_file < files + file_count; listed_file++)
            listed_file->run();
        return 0;
    }
    if (argc == 2 && strcmp(argv[1], "--list-long") == 0) {
        for (size_t i = 0; i < long_count; i++)
            printf("%s %s\n", long_tests[i].path, long_tests[i].name);
        return 0;
    }
    const struct file *file = argc <= 3 ? find_file(argv[1]) : NULL;
    if (file) {
        wanted_test = argv[2];
        int failed  = file->run();
        if (!wanted_test || has_found_test)
            return failed != 0;
    }
    fprintf(stderr,
            "usage: %s [FILE [TEST]]\n"
            "The option --list prints its files and tests, and --list-long only the long ones.\n",
            argv[0]);
    return EXIT_USAGE;
}
