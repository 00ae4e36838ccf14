#include "server/conn/proxy_header.h"

#include "tests/unit.h"

#define V2 "\r\n\r\n\0\r\nQUIT\n"
#define ZEROS "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
#define FIFTY "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"

static void
expect_address(const struct endpoint *e, const char *expected)
{
    char text[ENDPOINT_TEXT_BYTES] = "";
    if (e->family != 0)
        endpoint_text(e, text);
    assert_string_equal(text, expected);
}

/* Broken when a header that arrives in pieces is refused, or takes the client's first byte. */
static void
headers_are_read_wherever_they_are_cut(void **state)
{
    const struct {
        struct str  input;
        const char *client;
    } cases[] = {
        {STR("PROXY TCP4 192.0.2.1 192.0.2.2 65535 1883\r\nG"), "192.0.2.1:65535"},
        {STR("PROXY TCP6 2001:db8::1 ::1 7 1883\r\nG"), "[2001:db8::1]:7"},
        {STR("PROXY UNKNOWN\r\nG"), ""},
        {STR(V2 "\x21\x11\0\x0f\xc0\0\2\1\xc0\0\2\2\1\1\0\1\4\0\0G"), "192.0.2.1:257"},
        {STR(V2 "\x21\x21\0\x24" ZEROS "\1" ZEROS "\2\0\7\0\1G"), "[::1]:7"},
        {STR(V2 "\x20\x11\0\0G"), ""},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct str      in = cases[i].input;
        struct endpoint client;
        size_t          used;
        for (size_t n = 0; n < in.n - 1; n++)
            assert_int_equal(proxy_header_decode(str_cut(in, 0, n), &client, &used), ERR_MORE);
        assert_int_equal(proxy_header_decode(in, &client, &used), ERR_OK);
        assert_int_equal(used, in.n - 1);
        expect_address(&client, cases[i].client);
    }
}

static void
malformed_headers_are_refused(void **state)
{
    const struct str bad[] = {
        STR("G"),
        STR("PROXY \n"),
        STR("PROXY \r\n"),
        STR("PROXY UNKNOWN " FIFTY FIFTY),
        STR("PROXY TCP4 ::1 ::1 1 2\r\n"),
        STR("PROXY TCP4 192.0.2.1\0x 192.0.2.2 1 2\r\n"),
        STR("PROXY TCP4 192.0.2.1 192.0.2.2 65536 2\r\n"),
        STR("PROXY TCP4 192.0.2.1 192.0.2.2 1 2 3\r\n"),
        STR(V2 "\x31\x11\0\0"),
        STR(V2 "\x21\x11\0\0"),
        STR(V2 "\x21\x12\0\x0f" ZEROS),
        STR(V2 "\x21\x11\x0f\xf1"),
    };
    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct endpoint client;
        size_t          used;
        assert_int_equal(proxy_header_decode(bad[i], &client, &used), ERR_PROTO);
    }
}

/* Broken when a client can choose its address by sending X-Forwarded-For itself. */
static void
only_trusted_proxies_name_a_client(void **state)
{
    static const char *const cases[][3] = {
        {"10.0.0.1", "192.0.2.9, 192.0.2.1", "192.0.2.1:0"},
        {"::ffff:10.127.0.1", "192.0.2.1:7,fd00::1", "192.0.2.1:7"},
        {"10.128.0.1", "192.0.2.1", "10.128.0.1:0"},
        {"fd00::1", "[2001:db8::1]:7", "[2001:db8::1]:7"},
        {"10.0.0.1", "192.0.2.1, unknown", "10.0.0.1:0"},
        {"10.0.0.1", "", "10.0.0.1:0"},
    };
    struct proxy_networks trusted = {0};
    (void)state;
    assert_null(proxy_networks_add(&trusted, STR("10.0.0.0/9, fd00::1")));
    assert_non_null(proxy_networks_add(&trusted, STR("10.0.0.0/33")));
    assert_non_null(proxy_networks_add(&trusted, STR("10.0.0.0/")));
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct endpoint client;
        assert_int_equal(endpoint_parse(str_of(cases[i][0]), 0, &client), ERR_OK);
        proxy_follow_forwarded(&trusted, str_of(cases[i][1]), &client);
        expect_address(&client, cases[i][2]);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(headers_are_read_wherever_they_are_cut),
        cmocka_unit_test(malformed_headers_are_refused),
        cmocka_unit_test(only_trusted_proxies_name_a_client),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
