/* unit_file.h - makes a _test.c file a part of its folder's test program.
 *
 * The Makefile puts this header in front of each such file, whose path is UNIT_FILE.  The file is
 * written as a program of its own, with a main() that hands its tests to cmocka.  This header
 * registers that main() under the file's name, and leads the call to cmocka through unit_main.c,
 * which lists or selects tests.
 *
 * All files of a folder are linked together.  So a test's stand-in for a function of the product or
 * the C library also serves the other files, and has to act like the original until its own test
 * switches it on. */
#ifndef TESTS_UNIT_FILE_H
#define TESTS_UNIT_FILE_H

/* `path` has to last as long as the process. */
void unit_add_file(const char *path, int (*run)(void));

#define main run_tests_of_file
#define _cmocka_run_group_tests unit_run_group

static int run_tests_of_file(void);

__attribute__((constructor)) static void
add_test_file(void)
{
    unit_add_file(UNIT_FILE, run_tests_of_file);
}

#endif
