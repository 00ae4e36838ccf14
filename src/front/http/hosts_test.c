#include "front/http/hosts.h"

#include "base/trace.h"

#include "tests/unit.h"

#include <stdio.h>
#include <string.h>

/* Broken if a page that rebinds its name gets in, or if a client is refused that uses an address or
 * a listed name, in any spelling. */
static void
knows_our_names(void **state)
{
    (void)state;
    static const struct {
        const char *host;
        bool        known;
    } row[] = {
        {"", true},
        {"localhost", true},
        {"LocalHost:3000", true},
        {"localhost.", true},
        {"127.0.0.1", true},
        {"10.0.0.7:80", true},
        {"[::1]", true},
        {"[fd00::7]:3000", true},
        {"fd00::a", true},
        {"evil.example:1:2", false},
        {"broker1.lan:3000", true},
        {"BROKER1.lan.", true},
        {"hearsay.example", true},
        {"hearsay.example:443", true},
        {"a.x.org", true},
        {"a.b.X.org:1", true},
        {"x.org", false},
        {".x.org", false},
        {"ax.org", false},
        {"evil.example", false},
        {"hearsay.example.evil.example", false},
        {"localhost.evil.example", false},
        {"127.0.0.1.evil.example", false},
        {"evil1", false},
        {"1.2.3", false},
        {"[evil]", false},
        {"[", false},
        {":3000", true}, /* no name */
        {".", false},
        {"broker", false},
    };
    const struct str own = STR("broker1.lan"), list = STR("hearsay.example, *.x.org,");
    for (size_t i = 0; i < sizeof row / sizeof *row; i++)
        if (hosts_is_known(own, list, str_of(row[i].host)) != row[i].known)
            fail_msg("'%s'", row[i].host);
}

/* Broken if a page that a proxy serves under a listed name cannot publish, or if a page from
 * another host can. */
static void
a_page_of_the_host_that_was_asked_for_is_ours(void **state)
{
    (void)state;
    static const struct {
        const char *origin, *host;
        bool        fine;
    } row[] = {
        {"https://hearsay.example", "hearsay.example", true},
        {"http://Hearsay.example:8080", "hearsay.example:8080", true},
        {"https://a.x.org", "a.x.org", true},
        {"https://hall.lan:3000", "hall.lan:3000", true},
        {"http://10.0.0.7:3000", "10.0.0.7:3000", true},
        {"https://a.x.org", "b.x.org", false},
        {"https://hearsay.example", "hearsay.example:8080", false},
        {"https://evil.example", "evil.example", false},
        {"ftp://hearsay.example", "hearsay.example", false},
        {"https://", "", false},
    };
    for (size_t i = 0; i < sizeof row / sizeof *row; i++)
        if (hosts_is_same_origin(STR("hall.lan"), STR("hearsay.example,*.x.org"),
                                 str_of(row[i].host), str_of(row[i].origin)) != row[i].fine)
            fail_msg("%s for %s", row[i].origin, row[i].host);
}

/* Broken if the option accepts a name that no client will ever send, or one that admits every
 * page. */
static void
takes_names_alone(void **state)
{
    (void)state;
    static const struct {
        const char *list, *says; /* NULL: fine */
    } row[] = {
        {"", NULL},
        {"x.org", NULL},
        {"*.x.org, hearsay_up,Broker-1,10.0.0.7", NULL},
        {"xn--bcher-kva.example", NULL},
        {"*", "any web page"},
        {"x.org,*", "any web page"},
        {"*x.org", "write a name like"},
        {"a.*.org", "write a name like"},
        {"*.", "write a name like"},
        {"x.org:3000", "write a name like"},
        {"https://x.org", "write a name like"},
        {"x.org/", "write a name like"},
        {".x.org", "write a name like"},
        {"x.org.", "write a name like"},
        {"b\xc3\xbc.example", "write a name like"},
        {"a b", "write a name like"},
    };
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        const char *problem = hosts_problem(str_of(row[i].list));
        if (!problem != !row[i].says || (problem && !strstr(problem, row[i].says)))
            fail_msg("%s: %s", row[i].list, problem ? problem : "fine");
    }
}

static void
count_lines(void *ctx, enum trace_level level, const char *line)
{
    (void)level;
    (void)line;
    ++*(int *)ctx;
}

/* Broken if clients can fill the log or the memory with invented names. */
static void
tells_each_name_once_and_not_all(void **state)
{
    (void)state;
    struct hosts_logged told  = {.count = 0};
    int                 lines = 0;
    char                host[400];
    trace_set_sink(count_lines, &lines);
    hosts_log_unknown(&told, STR("a.example"));
    hosts_log_unknown(&told, STR("A.example:80"));
    assert_int_equal(lines, 1);
    memset(host, 'x', sizeof host);
    hosts_log_unknown(&told, (struct str){(const uint8_t *)host, sizeof host});
    for (int i = 0; i < 1000; i++) {
        snprintf(host, sizeof host, "evil%d.example", i);
        hosts_log_unknown(&told, str_of(host));
    }
    assert_int_equal(lines, HOSTS_LOGGED_MAX + 1);
    trace_set_sink(trace_drop, NULL);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(knows_our_names),
        cmocka_unit_test(a_page_of_the_host_that_was_asked_for_is_ours),
        cmocka_unit_test(takes_names_alone),
        cmocka_unit_test(tells_each_name_once_and_not_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
