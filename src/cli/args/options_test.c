#include "cli/cli.h"

#include "tests/unit.h"

#include <stdlib.h>
#include <string.h>

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"topic", OPTION_LIST, NULL, "T", "topics"},
    {"cursor-file", OPTION_TEXT, NULL, "F", "file"},
    {"timeout", OPTION_TIME, "10s", "TIME", "time"},
    {"json", OPTION_FLAG, NULL, "", "json"},
    {"dry-run", OPTION_FLAG, NULL, "", "an option that the real command lacks"},
};
static const struct command_line usage = {
    .name = "subscribe", .operands = "", .about = "", .operands_max = 2, CLI_ROWS(rows)};

/* Values point into the words, so these stay until the process ends. */
static char    *kept[200];
static unsigned kept_count;

/* Words behind "try", up to a NULL. */
static int
parse(struct options *o, const char *const *word)
{
    char *argv[20] = {NULL};
    int   argc     = 1;
    char  name[]   = "try";
    argv[0]        = name;
    for (; *word; word++) {
        assert_true(kept_count < sizeof kept / sizeof *kept);
        kept[kept_count] = strdup(*word);
        assert_non_null(kept[kept_count]);
        argv[argc++] = kept[kept_count++];
    }
    return options_parse(o, &usage, argc, argv);
}
#define PARSE(o, ...) parse(o, (const char *const[]){__VA_ARGS__, NULL})

static void
reads_flags(void **state)
{
    (void)state;
    /* Broken: a command would run with other values than were typed. */
    struct options o;
    assert_int_equal(PARSE(&o, "--port=3001", "--topic", "a", "--topic", "b/#", "--json", "x",
                           "--timeout", "2m", "--", "--json"),
                     -1);
    assert_int_equal(options_number(&o, "port"), 3001);
    assert_string_equal(options_text(&o, "host"), "localhost");
    assert_int_equal(options_value(&o, "topic")->count, 2);
    assert_string_equal(options_value(&o, "topic")->text[1], "b/#");
    assert_true(options_flag(&o, "json"));
    assert_int_equal(options_ms(&o, "timeout"), 120000);
    assert_int_equal(o.operand_count, 2);
    assert_string_equal(o.operand[1], "--json");
    assert_null(options_text(&o, "cursor-file"));
}

static void
refuses_wrong_words(void **state)
{
    (void)state;
    /* Broken: a typo would be ignored in silence. */
    struct options o;
    assert_int_equal(PARSE(&o, "--topik", "a"), EXIT_USAGE);
    assert_int_equal(PARSE(&o, "--port", "x"), EXIT_USAGE);
    assert_int_equal(PARSE(&o, "--port", "-1"), EXIT_USAGE);
    assert_int_equal(PARSE(&o, "--port", "99999999999999999999"), EXIT_USAGE);
    assert_int_equal(PARSE(&o, "--port"), EXIT_USAGE);
    assert_int_equal(PARSE(&o, "--topic", ""), EXIT_USAGE);
    assert_int_equal(PARSE(&o, "--timeout", "5 parsecs"), EXIT_USAGE);
    assert_int_equal(PARSE(&o, "--json=perhaps"), EXIT_USAGE);
    assert_int_equal(PARSE(&o, "--json="), -1);
    assert_false(options_flag(&o, "json"));
    assert_int_equal(PARSE(&o, "-x", "a"), EXIT_USAGE);
    assert_int_equal(PARSE(&o, "a", "b", "c"), EXIT_USAGE);
    assert_int_equal(PARSE(&o, "a", "b", "--timeout", "30", "days"), EXIT_USAGE);
    assert_int_equal(PARSE(&o, "--help", "--nonsense"), EXIT_OK);
}

static void
knows_the_habits_of_others(void **state)
{
    (void)state;
    /* Broken: `-h HOST` would print a help text and end well, or an option be taken for a value. */
    struct options o;
    assert_int_equal(PARSE(&o, "-h", "a", "-p", "3001", "-t", "x", "-5"), -1);
    assert_string_equal(options_text(&o, "host"), "a");
    assert_int_equal(options_number(&o, "port"), 3001);
    assert_string_equal(options_text(&o, "topic"), "x");
    assert_string_equal(o.operand[0], "-5");
    assert_int_equal(PARSE(&o, "-h"), EXIT_OK);
    assert_int_equal(PARSE(&o, "-h", "--port", "1"), EXIT_OK);
    assert_int_equal(PARSE(&o, "--topic", "--json"), EXIT_USAGE);
    assert_int_equal(PARSE(&o, "--topic", "--jason", "--topic=--json"), -1);
    assert_int_equal(options_value(&o, "topic")->count, 2);
    static const char *const theirs[] = {"-m",    "--message", "--max-time",
                                         "-port", "--channel", "-q"};
    for (size_t i = 0; i < sizeof theirs / sizeof *theirs; i++)
        assert_int_equal(PARSE(&o, theirs[i], "1"), EXIT_USAGE);
}

static void
platforms_set_variables(void **state)
{
    (void)state;
    /* Broken: a command would fail in a pod, or for what a flag takes the place of. */
    struct options o;
    setenv("HEARSAY_PORT", "tcp://10.0.0.1:3000", 1);
    setenv("HEARSAY_HOST", " ", 1);
    setenv("HEARSAY_TIMEOUT", "soon", 1);
    setenv("HEARSAY_TOPIC", "\"a b\"\r", 1);
    setenv("HEARSAY_JSON", "True\n", 1);
    assert_int_equal(PARSE(&o, "--timeout", "1"), -1);
    assert_int_equal(options_number(&o, "port"), 3000);
    assert_string_equal(options_text(&o, "host"), "localhost");
    assert_string_equal(options_text(&o, "topic"), "a b");
    assert_true(options_flag(&o, "json"));
    assert_int_equal(PARSE(&o, "a"), EXIT_USAGE);
    assert_int_equal(PARSE(&o, "--timeout", "soon", "--timeout=2"), -1);
    assert_int_equal(options_ms(&o, "timeout"), 2000);
    unsetenv("HEARSAY_PORT");
    unsetenv("HEARSAY_HOST");
    unsetenv("HEARSAY_TIMEOUT");
    unsetenv("HEARSAY_TOPIC");
    unsetenv("HEARSAY_JSON");
}

static void
reads_places(void **state)
{
    (void)state;
    /* Broken: a command would act at another broker than was typed. */
    struct options        o;
    struct broker_address at;
    static const struct {
        const char *host, *port, *want;
        uint16_t    at;
    } row[] = {
        {"a", "3001", "a", 3001},
        {"a:3001", NULL, "a", 3001},
        {"a:3001", "3001", "a", 3001},
        {"a:3001", "3002", NULL, 0},
        {"::1", "3001", "::1", 3001},
        {"[::1]", "3001", "::1", 3001},
        {"[::1]:3001", NULL, "::1", 3001},
        {"127.1", NULL, "127.1", 3000},
        {"a,3001", NULL, NULL, 0},
        {"3001", NULL, NULL, 0},
        {"http://a", NULL, "a", 3000},
        {"HTTP://a:3001/", NULL, "a", 3001},
        {"mqtt://a", NULL, "a", 1883},
        {"mqtt://a", "3001", "a", 3001},
        {"mqtts://[::1]", NULL, "::1", 8883},
        {"mqtt://me:secret@a", NULL, NULL, 0},
        {"http://a/topics", NULL, NULL, 0},
        {"ftp://a", NULL, NULL, 0},
        {"http://", NULL, NULL, 0},
        {"a:", NULL, NULL, 0},
        {"a", "0", NULL, 0},
        {"a", "65536", NULL, 0},
        {"10.1.5", NULL, NULL, 0},
    };
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        assert_int_equal(
            PARSE(&o, "--host", row[i].host, row[i].port ? "--port" : NULL, row[i].port), -1);
        assert_int_equal(cli_place(&o, "try", &at), row[i].want != NULL);
        if (row[i].want) {
            assert_string_equal(at.host, row[i].want);
            assert_int_equal(at.port, row[i].at);
        }
    }
}

static void
a_flag_wins_over_the_environment(void **state)
{
    (void)state;
    /* Broken: what is typed would be overruled by a forgotten setting. */
    struct options o;
    setenv("HEARSAY_PORT", "4000", 1);
    setenv("HEARSAY_TOPIC", "from-env", 1);
    setenv("HEARSAY_CURSOR_FILE", "f", 1);
    setenv("HEARSAY_JSON", "no", 1);
    assert_int_equal(PARSE(&o, "--topic", "typed"), -1);
    assert_int_equal(options_number(&o, "port"), 4000);
    assert_string_equal(options_text(&o, "cursor-file"), "f");
    assert_false(options_flag(&o, "json"));
    assert_int_equal(options_value(&o, "topic")->count, 1);
    assert_string_equal(options_text(&o, "topic"), "typed");
    setenv("HEARSAY_PORT", "many", 1);
    assert_int_equal(PARSE(&o, "a"), EXIT_USAGE);
    unsetenv("HEARSAY_PORT");
    unsetenv("HEARSAY_TOPIC");
    unsetenv("HEARSAY_CURSOR_FILE");
    unsetenv("HEARSAY_JSON");
}

static void
a_new_option_has_no_variable(void **state)
{
    (void)state;
    /* Broken: a variable that a script sets for one command would change another after an upgrade.
     */
    struct options o;
    setenv("HEARSAY_DRY_RUN", "yes", 1);
    assert_int_equal(PARSE(&o, "a"), -1);
    assert_false(options_flag(&o, "dry-run"));
    assert_non_null(strstr(options_variables_text(&usage), " for --data, --config or --dry-run."));
    unsetenv("HEARSAY_DRY_RUN");
}

static void
knows_times_and_near_names(void **state)
{
    (void)state;
    /* Broken: "10m" would be ten of something else. */
    int ms;
    assert_true(options_time("500ms", &ms) && ms == 500);
    assert_true(options_time("3", &ms) && ms == 3000);
    assert_true(options_time("1h", &ms) && ms == 3600000);
    assert_true(options_time("0.5", &ms) && ms == 500);
    assert_true(options_time("1h30m", &ms) && ms == 5400000);
    assert_false(options_time("", &ms) || options_time("h", &ms) || options_time("-1s", &ms));
    assert_false(options_time("25d", &ms) || options_time("99999999999999999999s", &ms));
}

static void
takes_the_options_of_others(void **state)
{
    (void)state;
    /* Broken: a line that was written for mosquitto_pub would publish something else, or nothing.
     */
    static const struct option_row     row[]     = {CLI_BROKER_ROWS,
                                                    {"message", OPTION_SET, NULL, "M", "text"},
                                                    {"bytes", OPTION_SIZE, "1K", "SIZE", "size"}};
    static const struct option_alias   alias[]   = {{"-m", "message"}, {"--msg", "message"}};
    static const struct option_foreign foreign[] = {
        {"-k", true, NULL}, {"--debug", false, NULL}, {"-A", true, "do this"}};
    static const struct command_line c         = {.name     = "try",
                                                  .operands = "",
                                                  .about    = "",
                                                  CLI_ROWS(row),
                                                  .alias         = alias,
                                                  .alias_count   = 2,
                                                  .foreign       = foreign,
                                                  .foreign_count = 3};
    static char                     *line[]    = {"try", "-m", "",        "-k",    "60", "--debug",
                                                  "-h",  "a",  "--bytes", "1.5MB", NULL};
    static char                     *other[]   = {"try", "--msg=b", "-k", NULL};
    static char                     *refused[] = {"try", "-A", "b", NULL};
    struct options                   o;
    assert_int_equal(options_parse(&o, &c, 10, line), -1);
    assert_string_equal(options_text(&o, "message"), "");
    assert_string_equal(options_text(&o, "host"), "a");
    assert_int_equal(options_number(&o, "bytes"), 1572864);
    assert_int_equal(options_parse(&o, &c, 3, other), -1);
    assert_string_equal(options_text(&o, "message"), "b");
    assert_int_equal(options_number(&o, "bytes"), 1024);
    assert_int_equal(options_parse(&o, &c, 3, refused), EXIT_USAGE);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_flags),
        cmocka_unit_test(refuses_wrong_words),
        cmocka_unit_test(knows_the_habits_of_others),
        cmocka_unit_test(platforms_set_variables),
        cmocka_unit_test(reads_places),
        cmocka_unit_test(a_flag_wins_over_the_environment),
        cmocka_unit_test(a_new_option_has_no_variable),
        cmocka_unit_test(knows_times_and_near_names),
        cmocka_unit_test(takes_the_options_of_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
