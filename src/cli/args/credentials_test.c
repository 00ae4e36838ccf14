#include "cli/args/credentials.h"

#include "tests/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static const struct option_row   rows[] = {CREDENTIALS_ROWS};
static const struct command_line usage  = {
     .name = "try", .operands = "", .about = "", .row = rows, .row_count = 2};

static char               path[64];
static struct options     o;
static struct credentials c;

static int
make_path(void **state)
{
    (void)state;
    strcpy(path, "/tmp/credentials_test.XXXXXX");
    int fd = mkstemp(path);
    if (fd < 0 || !freopen("/dev/null", "r", stdin)) /* so that no password prompt appears */
        return -1;
    return close(fd);
}

static int
remove_path(void **state)
{
    (void)state;
    return unlink(path);
}

static void
write_file(const char *text, size_t n, mode_t mode)
{
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(fwrite(text, 1, n, f), n);
    assert_int_equal(fclose(f), 0);
    assert_int_equal(chmod(path, mode), 0);
}

/* Reads the credentials as a command with these flags would.  NULL leaves a flag out. */
static bool
try(const char *user, const char *file)
{
    static char name[] = "try", user_flag[] = "--user", file_flag[] = "--credentials";
    static char words[2][64];
    char       *argv[6] = {name};
    int         argc    = 1;
    if (user) {
        snprintf(words[0], sizeof words[0], "%s", user);
        argv[argc++] = user_flag;
        argv[argc++] = words[0];
    }
    if (file) {
        snprintf(words[1], sizeof words[1], "%s", file);
        argv[argc++] = file_flag;
        argv[argc++] = words[1];
    }
    assert_int_equal(options_parse(&o, &usage, argc, argv), -1);
    return credentials_read(&c, &o, "try");
}

static void
is(const char *user, const char *password)
{
    if (user)
        assert_string_equal(c.user, user);
    else
        assert_null(c.user);
    if (password)
        assert_string_equal(c.password, password);
    else
        assert_null(c.password);
}

/* Broken if the line ending or byte order mark that an editor adds changes the password. */
static void
files_are_read_as_people_save_them(void **state)
{
    static const struct {
        const char *text, *user, *password;
    } row[] = {
        {"lamp:open sesame\n", "lamp", "open sesame"},
        {"lamp:open sesame", "lamp", "open sesame"},
        {"\xef\xbb\xbflamp: a:b \r\n\r\n", "lamp", " a:b "},
        {"lamp:\n", "lamp", ""},
        {"\n 0123456789abcdef \n\n", NULL, "0123456789abcdef"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        write_file(row[i].text, strlen(row[i].text), 0600);
        assert_true(try(NULL, path));
        is(row[i].user, row[i].password);
    }
}

/* Broken when a command logs in with half of a file, or with a secret that everybody can read. */
static void
other_files_are_refused(void **state)
{
    static char long_one[CREDENTIALS_BYTES];
    static const struct {
        const char *text;
        size_t      n;
    } row[] = {
        {"", 0},
        {" \r\n\n", 4},
        {"a:b\nc:d\n", 8},
        {"a:b\0c\n", 6},
        {"\xff\xfe"
         "a\0:\0b\0",
         8},
        {long_one, sizeof long_one},
    };
    (void)state;
    memset(long_one, 'x', sizeof long_one);
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        write_file(row[i].text, row[i].n, 0600);
        assert_false(try(NULL, path));
    }
    write_file("a:b", 3, 0604);
    assert_false(try(NULL, path));
    write_file("a:b", 3, 0640); /* access for the file's group is allowed */
    assert_true(try(NULL, path));
    assert_false(try(NULL, "/tmp"));
    assert_false(try(NULL, "/tmp/no such file"));
}

/* Broken if a command logs in as another user than the one that was asked for. */
static void
flags_win_over_the_environment(void **state)
{
    (void)state;
    assert_true(try(NULL, NULL));
    is(NULL, NULL);
    assert_false(try("lamp", NULL)); /* without a password */

    setenv("HEARSAY_PASSWORD", "\"a b\"\r\n", 1);
    assert_true(try("lamp", NULL));
    is("lamp", "\"a b\"");
    assert_true(try(NULL, NULL));
    is(NULL, "\"a b\"");

    write_file("door:x", 6, 0600);
    setenv("HEARSAY_USER", "lamp", 1);
    assert_true(try(NULL, NULL));
    is("lamp", "\"a b\"");
    assert_true(try(NULL, path));
    is("door", "x");
    assert_true(try("door", path));
    is("door", "x");
    assert_false(try("lamp", path));

    setenv("HEARSAY_CREDENTIALS", path, 1);
    assert_false(try(NULL, NULL)); /* two names: which one? */
    assert_true(try("lamp", NULL));
    is("lamp", "\"a b\"");
    unsetenv("HEARSAY_PASSWORD");
    assert_true(try("door", NULL));
    is("door", "x");
    write_file("0123", 4, 0600);
    assert_true(try("door", NULL));
    is("door", "0123");
    assert_true(try(NULL, path)); /* a secret needs no name */
    is(NULL, "0123");
    unsetenv("HEARSAY_USER");
    unsetenv("HEARSAY_CREDENTIALS");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(files_are_read_as_people_save_them),
        cmocka_unit_test(other_files_are_refused),
        cmocka_unit_test(flags_win_over_the_environment),
    };
    return cmocka_run_group_tests(tests, make_path, remove_path);
}
