#include "io/resolve.h"

#include <string.h>

#include "io/loop_private.h"
#include "tests/unit.h"

#include <netdb.h>

static void
test_numeric_addresses(void **state)
{
    /* Broken if an address is read or shown as another one, or a name passes for one. */
    (void)state;
    static const struct {
        const char *in;
        enum err    err;
        const char *text;
    } row[] = {
        {"127.0.0.1", ERR_OK, "127.0.0.1:3000"},
        {"::1", ERR_OK, "[::1]:3000"},
        {"[2001:db8::7]", ERR_OK, "[2001:db8::7]:3000"},
        {"localhost", ERR_INVALID, NULL},
        {"127.0.0.1.", ERR_INVALID, NULL},
        {"127.1", ERR_INVALID, NULL},
        {"256.0.0.1", ERR_INVALID, NULL},
        {"", ERR_INVALID, NULL},
        {"[]", ERR_INVALID, NULL},
    };
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        struct endpoint e;
        char            text[ENDPOINT_TEXT_BYTES];
        assert_int_equal(endpoint_parse(str_of(row[i].in), 3000, &e), row[i].err);
        if (row[i].err != ERR_OK)
            continue;
        endpoint_text(&e, text);
        assert_string_equal(text, row[i].text);
    }
}

static void
test_localhost_is_ipv4(void **state)
{
    /* Broken if brokers on one machine announce different addresses for one name. */
    (void)state;
    struct endpoint e;
    const char     *why;
    assert_int_equal(resolve_now(STR("localhost"), 3000, &e, &why), ERR_OK);
    assert_int_equal(e.family, 4);
    assert_int_equal(e.ip[0], 127);
    assert_int_equal(e.port, 3000);
    assert_true(endpoint_is_local(&e));
    struct endpoint other = {.family = 4, .ip = {192, 0, 2, 1}};
    assert_false(endpoint_is_local(&other));
    assert_int_equal(resolve_now(STR("no such name"), 1, &e, &why), ERR_NOTFOUND);
    assert_true(strlen(why) > 0);
}

static void
test_loopback(void **state)
{
    /* Broken if nobody is warned of a name that leads other machines to themselves. */
    (void)state;
    static const struct {
        const char *ip;
        bool        is_loopback;
    } row[] = {{"127.0.0.1", true}, {"127.0.1.1", true},  {"::1", true},
               {"10.0.0.1", false}, {"128.0.0.1", false}, {"::2", false}};
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        struct endpoint e;
        assert_int_equal(endpoint_parse(str_of(row[i].ip), 1, &e), ERR_OK);
        assert_int_equal(endpoint_is_loopback(&e), row[i].is_loopback);
    }
}

static void
test_zones(void **state)
{
    /* Broken if the zone is dropped, and the rest taken for an address that others can reach. */
    (void)state;
    static const char *const host[] = {"fe80::1%lo", "[fe80::1%lo]", "fe80::1%1", "::1%1"};
    for (size_t i = 0; i < sizeof host / sizeof *host; i++) {
        struct endpoint e;
        const char     *why;
        assert_true(host_has_zone(str_of(host[i])));
        assert_int_equal(resolve_now(str_of(host[i]), 1, &e, &why), ERR_NOTFOUND);
        assert_non_null(strstr(why, "zone"));
    }
    assert_false(host_has_zone(STR("fe80::1")));
}

static void
on_found(void *ctx, const struct endpoint *e)
{
    *(struct endpoint *)ctx = *e;
}

static void
test_without_waiting(void **state)
{
    /* Broken if a name that does not resolve is never answered. */
    (void)state;
    struct loop    *l    = loop_new();
    struct endpoint good = {.family = 99}, bad = {.family = 99}, numeric = {.family = 99};
    struct endpoint zone = {.family = 99};
    resolve_start(l, STR("localhost"), 7, on_found, &good);
    resolve_start(l, STR("host.invalid"), 8, on_found, &bad);
    resolve_start(l, STR("10.0.0.1"), 9, on_found, &numeric);
    resolve_start(l, STR("fe80::1%1"), 9, on_found, &zone);
    assert_int_equal(numeric.family, 4);
    assert_int_equal(zone.family, 0);
    while (good.family == 99 || bad.family == 99)
        loop_step(l);
    assert_int_equal(good.family, 4);
    assert_int_equal(good.port, 7);
    assert_int_equal(bad.family, 0);
    assert_int_equal(bad.port, 8);
    loop_free(l);
}

static void
test_all_addresses_in_order(void **state)
{
    /* Broken if a bridge skips an address of a name, or brokers choose different ones. */
    (void)state;
    static const char *const given[]  = {"::1",         "127.0.0.1", "10.0.0.2",
                                         "2001:db8::1", "10.0.0.1",  "10.0.0.2"};
    static const char *const wanted[] = {"10.0.0.1:7", "10.0.0.2:7", "127.0.0.1:7",
                                         "[2001:db8::1]:7", "[::1]:7"};
    enum {
        GIVEN  = sizeof given / sizeof *given,
        WANTED = sizeof wanted / sizeof *wanted,
        COUNT  = GIVEN + 2 * ENDPOINTS_MAX
    };
    struct sockaddr_storage address[COUNT];
    struct addrinfo         list[COUNT + 1] = {{.ai_family = AF_UNIX}};
    struct endpoints        all;
    char                    text[ENDPOINT_TEXT_BYTES];
    for (uint32_t i = 0; i < COUNT; i++) {
        struct endpoint e = {.family = 4, .ip = {9, 0, 0, (uint8_t)(i % 2 ? i : 255 - i)}};
        if (i < GIVEN)
            assert_int_equal(endpoint_parse(str_of(given[i]), 0, &e), ERR_OK);
        endpoint_to_sockaddr(&e, &address[i]);
        list[i + 1] = (struct addrinfo){.ai_family = address[i].ss_family,
                                        .ai_addr   = (struct sockaddr *)&address[i],
                                        .ai_next   = &list[i]};
    }
    endpoints_from_addrinfo(&list[GIVEN], 7, &all);
    assert_int_equal(all.count, WANTED);
    for (uint32_t i = 0; i < WANTED; i++) {
        endpoint_text(&all.at[i], text);
        assert_string_equal(text, wanted[i]);
    }
    endpoints_from_addrinfo(&list[COUNT], 7, &all);
    assert_int_equal(all.count, ENDPOINTS_MAX);
    for (uint32_t i = 1; i < ENDPOINTS_MAX; i++)
        assert_true(all.at[i].ip[0] == 9 && all.at[i - 1].ip[3] < all.at[i].ip[3]);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_numeric_addresses), cmocka_unit_test(test_localhost_is_ipv4),
        cmocka_unit_test(test_loopback),          cmocka_unit_test(test_zones),
        cmocka_unit_test(test_without_waiting),   cmocka_unit_test(test_all_addresses_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
