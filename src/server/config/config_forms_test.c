/* Tests the forms in which people, editors and platforms pass options to a broker. */
#include "server/config/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/unit.h"

static const char *const *variable; /* name, value... NULL */
static char               path[64];
static struct config      config;
static struct buf         problem;

static char *
test_env(const char *name)
{
    for (const char *const *v = variable; v && *v; v += 2)
        if (strcmp(*v, name) == 0)
            return (char *)(uintptr_t)v[1];
    return NULL;
}
#define ENV(...) (variable = (const char *const[]){__VA_ARGS__, NULL})

static enum config_do
load(const char *const *word)
{
    char *argv[16] = {(char *)(uintptr_t) "broker"};
    int   argc     = 1;
    for (; *word; word++)
        argv[argc++] = (char *)(uintptr_t)*word;
    config_free(&config);
    buf_reset(&problem);
    return config_load(&config, argc, argv, test_env, &problem);
}
#define LOAD(...) load((const char *const[]){__VA_ARGS__, NULL})

static enum config_do
load_file(struct str text)
{
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(fwrite(text.p, 1, text.n, f), text.n);
    fclose(f);
    return LOAD("--config", path);
}

static bool
says(const char *text)
{
    return problem.n > 0 && memmem(problem.p + problem.start, problem.n, text, strlen(text));
}

static int
setup(void **state)
{
    (void)state;
    strcpy(path, "/tmp/config_forms.XXXXXX");
    int fd = mkstemp(path);
    close(fd);
    variable = NULL;
    buf_init(&problem, 0);
    memset(&config, 0, sizeof config);
    return fd < 0;
}

static int
teardown(void **state)
{
    (void)state;
    unlink(path);
    config_free(&config);
    buf_fini(&problem);
    return 0;
}

static void
a_saved_file_is_the_same_file(void **state)
{
    /* Broken if a broker runs with other options than the file shows, or with none of them. */
    (void)state;
    static const char *const same[] = {
        "port = 5\ncluster = shop\ndata = /srv/my data\njoin = a:1,b:2\n[topic \"x\"]\nstore = "
        "no\n",
        "\xef\xbb\xbf[topic \"x\"]\r\nstore = no\r\n[broker]\r\nport = 5\r\ncluster = shop\r\n"
        "data = /srv/my data\r\njoin = a:1,b:2\r\n",
        "port = 5\rcluster = shop\rdata = /srv/my data\rjoin = a:1,b:2\r[topic \"x\"]\rstore = no",
        "port = \"5\"\ncluster = \"shop\"\ndata = '/srv/my data'\njoin = \"a:1\", \"b:2\"\n"
        "[topic \"x\"]\nstore = \"no\"\n",
        "port = 5 # main\ncluster = shop # ours\ndata = \"/srv/my data\" # \"here\"\n"
        "join = a:1 ; one\njoin = b:2\n[topic \"x\"]\nstore = no # live\n",
        "PORT = 5\nCluster: shop\ndata =\xc2\xa0/srv/my data\njoin = \"a:1,b:2\"\n[topic \"x\"]\n"
        "Store = False\n",
        "[Broker]\nport=5\ncluster=\xe2\x80\x9cshop\xe2\x80\x9d\ndata=/srv/my data \njoin=a:1 , "
        "b:2\n"
        "[topic \"x\"]\nstore=off\n",
    };
    for (size_t i = 0; i < sizeof same / sizeof *same; i++) {
        if (load_file(str_of(same[i])) != CONFIG_RUN)
            fail_msg("%s: %.*s", same[i], STR_ARG(buf_str(&problem)));
        assert_int_equal(config.port, 5);
        assert_string_equal(config.cluster, "shop");
        assert_string_equal(config.data, "/srv/my data");
        assert_string_equal(config.join, "a:1,b:2");
        assert_int_equal(config.topics.count, 1);
        assert_false(config.topics.rule[0].store);
    }
}

static void
what_cannot_be_read_says_why(void **state)
{
    /* Broken if a file with an error is partly applied, or the error message names the wrong
     * line. */
    (void)state;
    assert_int_equal(load_file(STR("\xff\xfep\0o\0r\0t\0=\0"
                                   "5\0")),
                     CONFIG_BAD);
    assert_true(says(path) && says("UTF-16: save it as UTF-8"));
    assert_int_equal(load_file(STR("port = 5\n\0cluster = shop\n")), CONFIG_BAD);
    assert_true(says("zero byte"));
    assert_int_equal(load_file(STR("port = 5\ndata = \"/srv/a ; b\"\n")), CONFIG_BAD);
    assert_true(says("line 2: data: the quote is not closed"));
    assert_int_equal(load_file(STR("port = 5\nlisten = 99999\n")), CONFIG_BAD);
    assert_true(says("line 2: listen: the port is out of range"));
    assert_int_equal(load_file(STR("join = a:1\njoin = b\n")), CONFIG_BAD);
    assert_true(says("line 2: join: the colon between host and port is missing"));
}

static void
values_are_what_people_write(void **state)
{
    /* Broken if a size or a time is refused or misread because its unit is spelled as in other
     * programs. */
    (void)state;
    assert_int_equal(LOAD("--tail-bytes", "64MB", "--disk-reserve", "1.5 GiB", "--retention",
                          "30 days", "--causal-wait", "1h30m"),
                     CONFIG_RUN);
    assert_int_equal(config.tail_bytes, 64 << 20);
    assert_int_equal(config.disk_reserve, UINT64_C(3) << 29);
    assert_int_equal(config.retention, UINT64_C(30) * 86400000);
    assert_int_equal(config.causal_wait, 5400000);
    assert_int_equal(LOAD("--trace", "Info, Store = DEBUG, http=warning", "--trace-format", "JSON"),
                     CONFIG_RUN);
    assert_int_equal(config.trace.of[TRACE_OF_STORE], TRACE_DEBUG);
    assert_int_equal(config.trace.of[TRACE_OF_HTTP], TRACE_WARN);
    assert_int_equal(config.trace_format, TRACE_JSON);
}

static void
platforms_set_variables(void **state)
{
    /* Broken if a broker does not start in a pod beside a service of its name, or in a compose
     * project whose .env leaves a variable empty. */
    (void)state;
    ENV("HEARSAY_PORT", "tcp://10.0.0.1:3000", "HEARSAY_SERVICE_HOST", "10.0.0.1", "HEARSAY_PEERS",
        "", "HEARSAY_DATA", "", "HEARSAY_CONFIG", "", "HEARSAY_CLUSTER", " ", "HEARSAY_RETENTION",
        "", "HEARSAY_TRACE", "\"\"");
    assert_int_equal(LOAD("--host", "localhost"), CONFIG_RUN);
    assert_int_equal(config.port, 3000);
    assert_string_equal(config.cluster, "hearsay");
    assert_string_equal(config.peers, "globalState.csv");
    assert_false(config.given.peers.source || config.given.port.source);
    /* --env-file keeps quotes, secrets end in a newline, and YAML makes true of yes. */
    ENV("HEARSAY_PORT", "3001\r", "HEARSAY_CLUSTER", "\"shop\"", "HEARSAY_DATA", "/srv/x\n",
        "HEARSAY_ACCEPT_EMPTY", "True", "HEARSAY_JOIN", "");
    assert_int_equal(load_file(STR("join = a:1\n")), CONFIG_RUN);
    assert_int_equal(config.port, 3001);
    assert_string_equal(config.cluster, "shop");
    assert_string_equal(config.data, "/srv/x");
    assert_string_equal(config.join, "a:1");
    assert_true(config.accept_empty);
}

static void
a_path_begins_at_home(void **state)
{
    /* Broken if `--data=~/x`, which no shell replaces, or a line of a file makes a folder named ~.
     */
    (void)state;
    ENV("HOME", "/home/me", "HEARSAY_PEERS", "$HOME/p.csv");
    assert_int_equal(LOAD("--data=~/x y"), CONFIG_RUN);
    assert_string_equal(config.data, "/home/me/x y");
    assert_string_equal(config.literal_data, "~/x y");
    assert_string_equal(config.peers, "/home/me/p.csv");
    assert_int_equal(load_file(STR("HEARSAY_DATA=\"${HOME}/x\"\nHEARSAY_TAIL_BYTES=1M\n")),
                     CONFIG_RUN);
    assert_string_equal(config.data, "/home/me/x");
    assert_int_equal(config.tail_bytes, 1 << 20);
    assert_int_equal(LOAD("--data", "~x/~/y", "--cluster", "~/c"), CONFIG_RUN);
    assert_string_equal(config.data, "~x/~/y");
    assert_string_equal(config.cluster, "~/c");
    ENV("HEARSAY_DATA", "~/x");
    assert_int_equal(LOAD("--port", "3001"), CONFIG_RUN);
    assert_string_equal(config.data, "~/x");
}

static void
what_is_overruled_is_not_looked_at(void **state)
{
    /* Broken if an invalid value ends the program although a flag overrides it. */
    (void)state;
    ENV("HEARSAY_PORT", "many", "HEARSAY_RETENTION", "1 fortnight");
    assert_int_equal(LOAD("--port", "3001", "--retention", "1d"), CONFIG_RUN);
    assert_int_equal(config.port, 3001);
    assert_int_equal(config.retention, 86400000);
    assert_int_equal(LOAD("--port", "3001"), CONFIG_USAGE);
    assert_true(says("HEARSAY_RETENTION '1 fortnight'"));
    variable = NULL;
    assert_int_equal(LOAD("--port", "many", "--port=3002"), CONFIG_RUN);
    assert_int_equal(config.port, 3002);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    fputs("port = 70000\n", f);
    fclose(f);
    assert_int_equal(LOAD("--config", path, "--port", "3003"), CONFIG_RUN);
    assert_int_equal(config.port, 3003);
    assert_int_equal(LOAD("--config", path), CONFIG_BAD);
}

static void
flags_of_other_programs(void **state)
{
    /* Broken if `-h HOST` prints a help text and ends well, or an option takes the next one for its
     * value. */
    (void)state;
    assert_int_equal(LOAD("-h", "127.0.0.1", "-p", "3001"), CONFIG_RUN);
    assert_string_equal(config.host, "127.0.0.1");
    assert_int_equal(config.port, 3001);
    assert_int_equal(LOAD("-h"), CONFIG_HELP);
    assert_int_equal(LOAD("--port", "3001", "-h"), CONFIG_HELP);
    assert_int_equal(LOAD("--accept-empty", "--port", "3001"), CONFIG_RUN);
    assert_true(config.accept_empty && config.port == 3001);
    assert_int_equal(LOAD("--accept-empty", "no"), CONFIG_RUN);
    assert_false(config.accept_empty);
    static const char *const bad[][3] = {
        {"--data", "--port=3001", "--data needs a value"},
        {"-port", "3001", "'-port'; did you mean --port?"},
        {"port", "3001", "'port'; did you mean --port?"},
        {"--host", "localhost:3001", "the port is set with --port"},
        {"--host", "http://localhost", "without a scheme"},
        {"--host", "3001", "a number alone is not a host"},
        {"--cors", "https://a.example https://b.example", "a comma between several"},
        {"--host", "192.168.001.010", "four numbers"},
        {"--bind", "0.0.0.0:3001", "the port is set with --port"},
        {"--bind", "*", "--bind 0.0.0.0"},
        {"--join", "a:1,::1:3000", "needs brackets"},
        {"--listen", "1883,mqtt", "write a port"},
        {"--listen", "1883,99999", "out of range"},
    };
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(LOAD(bad[i][0], bad[i][1]), CONFIG_USAGE);
        if (!says(bad[i][2]))
            fail_msg("%s: %.*s", bad[i][2], STR_ARG(buf_str(&problem)));
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_saved_file_is_the_same_file, setup, teardown),
        cmocka_unit_test_setup_teardown(what_cannot_be_read_says_why, setup, teardown),
        cmocka_unit_test_setup_teardown(values_are_what_people_write, setup, teardown),
        cmocka_unit_test_setup_teardown(platforms_set_variables, setup, teardown),
        cmocka_unit_test_setup_teardown(a_path_begins_at_home, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_overruled_is_not_looked_at, setup, teardown),
        cmocka_unit_test_setup_teardown(flags_of_other_programs, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
