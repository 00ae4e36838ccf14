/* Tests how named sections are collected from a file, and read by a table of options. */
#include "server/config/config.h"

#include <stdlib.h>
#include <unistd.h>

#include "tests/unit.h"

struct example {
    const char           *url, *file;
    struct section_values rules;
    uint64_t              timeout_ms, bytes, count;
    bool                  flag;
};

static const char *
check_url(struct str url)
{
    return str_starts(url, STR("ftp")) ? "no FTP" : NULL;
}

#define AT(field) .offset = offsetof(struct example, field)
static const struct section_option options[] = {
    {"url", SECTION_TEXT, AT(url), .is_required = true, .check = check_url},
    {"key-file", SECTION_FILE, AT(file)},
    {"out", SECTION_REPEATED, AT(rules)},
    {"timeout", SECTION_TIME, AT(timeout_ms), .fallback = "15s", .least = "1s", .most = "1m"},
    {"bytes", SECTION_SIZE, AT(bytes), .least = "1", .most = "1M"},
    {"count", SECTION_COUNT, AT(count), .least = "1", .most = "9"},
    {"flag", SECTION_FLAG, AT(flag)},
    {0},
};

static struct config  config;
static struct example example;
static struct buf     problem;

static char *
test_env(const char *name)
{
    static char home[] = "/home/me";
    return strcmp(name, "HOME") == 0 ? home : NULL;
}

/* Loads the text as a file, and reads its first section into `example`. */
static bool
load(const char *text)
{
    char  path[] = "/tmp/config_sections.XXXXXX", command[] = "broker", flag[] = "--config";
    char *argv[] = {command, flag, path};
    int   fd     = mkstemp(path);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    close(fd);
    config_free(&config);
    buf_reset(&problem);
    enum config_do what = config_load(&config, 3, argv, test_env, &problem);
    unlink(path);
    return what == CONFIG_RUN &&
           config_section_read(config.sections.at[0], options, &example, &problem) == ERR_OK;
}

static void
values_are_read_as_editors_save_them(void **state)
{
    (void)state;
    assert_true(load("\xef\xbb\xbf [Hook \"a\"] # why\r\n  URL = \"http://h/?a=b ;c\" ; note\r\n"
                     "\r\n# note\r\nkey_file = ~/k\r\nbytes=2K\r\nflag = on\r\n[jwt a]\r\n"
                     "[broker]\r\nport = 7\r\n"));
    assert_string_equal(example.url, "http://h/?a=b ;c");
    assert_string_equal(example.file, "/home/me/k");
    assert_true(example.timeout_ms == 15000 && example.bytes == 2048 && example.count == 0);
    assert_true(example.flag && config.port == 7);
    assert_non_null(config_sections_find(&config.sections, "jwt", STR("a")));
    assert_null(config_sections_find(&config.sections, "bridge", STR("a")));
    assert_true(load("[hook \"a\"]\nurl = u\nkey-file = k"));
    assert_string_equal(example.file, "/tmp/k");
}

static void
a_filter_is_no_comment(void **state)
{
    (void)state;
    assert_true(load("[bridge \"b\"]\nurl = u\nout = # -> a/# # up\nout = a/# -> #\nout = #\n"));
    assert_int_equal(example.rules.count, 3);
    assert_string_equal(example.rules.at[0], "# -> a/#");
    assert_string_equal(example.rules.at[1], "a/# -> #");
    assert_string_equal(example.rules.at[2], "#");
}

static void
a_held_section_outlives_its_file(void **state)
{
    (void)state;
    assert_true(load("[hook \"a\"]\nurl = u\n"));
    struct config_section *old = config_section_hold(config.sections.at[0]);
    assert_true(load("\n[hook \"a\"]\nurl=u # the same\n"));
    assert_true(config_section_is_same(old, config.sections.at[0]));
    assert_true(load("[hook \"a\"]\nurl = v\n"));
    assert_false(config_section_is_same(old, config.sections.at[0]));
    config_section_drop(old);
}

static void
each_mistake_is_named_with_its_line(void **state)
{
    static const char *const cases[][2] = {
        {"[hook]\nurl = u", "line 1: the section needs a name"},
        {"[hook \"a/b\"]", "line 1: the section needs a name"},
        {"[hook \"a\"", "line 1: write the header on a line of its own"},
        {"[hook a]\n[hook a]", "line 2: an earlier section has the same name"},
        {"[hook a]", "line 1: [hook \"a\"]: add the line url"},
        {"[hook a]\nhttp://h/?key=1", "line 2: write name = value"},
        {"[hook a]\nurl = \"u", "line 2: the quote is not closed"},
        {"[hook a]\nurl = \x1b", "line 2: the value contains a control character"},
        {"[hook a]\nurl =", "line 2: [hook \"a\"], url: it needs a value"},
        {"[hook a]\nurl = ftp", "url: no FTP"},
        {"[hook a]\nurl = u\nurl = v", "line 3: [hook \"a\"], url: it is given twice"},
        {"[hook a]\ntimout = 1s", "did you mean timeout?"},
        {"[hook a]\nzzzzzzzz = 1", "this section takes url, key-file, out"},
        {"[hook a]\nport = 1", "an option of the whole broker"},
        {"[hook a]\ntimeout = 2m", "it must be from 1s to 1m"},
        {"[hook a]\nflag = maybe", "it must be yes or no"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (load(cases[i][0]) || !str_holds(buf_str(&problem), str_of(cases[i][1])))
            fail_msg("%s: %.*s", cases[i][0], STR_ARG(buf_str(&problem)));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_read_as_editors_save_them),
        cmocka_unit_test(a_filter_is_no_comment),
        cmocka_unit_test(a_held_section_outlives_its_file),
        cmocka_unit_test(each_mistake_is_named_with_its_line),
    };
    buf_init(&problem, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
