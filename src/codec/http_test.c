#include "codec/http.h"

#include "base/limits.h"

#include "tests/unit.h"

#include <stdio.h>
#include <string.h>

#define H "Host: a\r\n"

/* Raw bytes -> status and code; 0 is a request that is taken. */
static const struct {
    const char *bytes;
    int         status;
    const char *code;
} row[] = {
    {"GET / HTTP/1.1\r\n" H "\r\n", 0, NULL},
    {"\r\nGET / HTTP/1.1\r\n" H "\r\n", 0, NULL},
    {"\r\n\r\nGET / HTTP/1.1\r\n" H "\r\n", 0, NULL},
    {"GET / HTTP/1.0\r\n\r\n", 0, NULL},
    {"OPTIONS * HTTP/1.1\r\n" H "\r\n", 0, NULL},
    {"GET http://b:1/x?y HTTP/1.1\r\n" H "\r\n", 0, NULL},
    {"GET https://b/x HTTP/1.1\r\n" H "\r\n", 0, NULL},
    {"GET http://b/x HTTP/1.0\r\n\r\n", 0, NULL},
    {"GET / HTTP/1.1\r\nHost:\r\n\r\n", 0, NULL}, /* what BIG-IP is told to ask */
    {"GET / HTTP/1.0\r\nHost: \r\n\r\n", 0, NULL},
    {"GET / HTTP/1.1\r\n" H "Expect:\r\n\r\n", 0, NULL},
    {"GET / HTTP/1.1\r\n" H "Expect: ,100-Continue , 100-continue\r\n\r\n", 0, NULL},
    {"PATCH / HTTP/1.1\r\n" H "\r\n", 0, NULL},
    {"POST / HTTP/1.1\r\n" H "Content-Length: 0\r\n\r\n", 0, NULL},
    {"POST / HTTP/1.1\r\n" H "Content-Length: 18446744073709551615\r\n\r\n", 0, NULL},
    {"POST / HTTP/1.1\r\n" H "Transfer-Encoding: Chunked\r\n\r\n", 0, NULL},
    {"GET / HTTP/1.1\r\n" H "X:\r\nY: \t a b \t\r\nZ: caf\xc3\xa9\r\n\r\n", 0, NULL},
    {"GET / HTTP/1.1\r\n" H "Upgrade: h2c\r\nConnection: close\r\n\r\n", 0, NULL},
    {"GET / HTTP/1.1\r\n" H "Connection: upgrade\r\nUpgrade: x\r\nReferer: a\r\nDate: b\r\n\r\n", 0,
     NULL},

    /* the request line */
    {"\r\n\r\n\r\nGET / HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"hello\r\n\r\n", 400, "bad_request"},
    {"GET /\r\n\r\n", 400, "bad_request"},
    {"GET  / HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET /  HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1 \r\n" H "\r\n", 400, "bad_request"},
    {" GET / HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET / http/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET / HTTP/11\r\n" H "\r\n", 400, "bad_request"},
    {"GE(T / HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET / HTTPS1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET / HTTP/:.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET / HTTP/-.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET / HTTP/1,1\r\n" H "\r\n", 400, "bad_request"},
    {"GET / HTTP/1.x\r\n" H "\r\n", 400, "bad_request"},
    {"\nGET / HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET /a b HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET /caf\xc3\xa9 HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET /a#b HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET /a\tb HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET topics HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET http:///x HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET https:// HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET ftp://b/x HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET http://u@b/x HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"CONNECT a:1 HTTP/1.1\r\n" H "\r\n", 501, "method_unknown"},
    {"GET / HTTP/1.1\n" H "\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost: a\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H "\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r" H "\r\n\r\n", 400, "bad_request"},
    {"BREW / HTTP/1.1\r\n" H "\r\n", 501, "method_unknown"},
    {"get / HTTP/1.1\r\n" H "\r\n", 501, "method_unknown"},
    {"GET / HTTP/2.0\r\n" H "\r\n", 505, "version_unsupported"},
    {"GET / HTTP/0.9\r\n" H "\r\n", 505, "version_unsupported"},
    {"GET / HTTP/1.2\r\n" H "\r\n", 505, "version_unsupported"},
    {"PRI * HTTP/2.0\r\n\r\n", 505, "version_unsupported"},

    /* headers */
    {"GET / HTTP/1.1\r\n" H "X : y\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost : a\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H "X Y: z\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H ": y\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H "X\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H "X: y\r\n z\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H "X:\r\n\tz\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n X: y\r\n" H "\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H "X: a\001b\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H "X: a\177b\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H "X: a\rb\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H "X\xc3\xa9: a\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H "host: a\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H H "\r\n", 400, "bad_request"},
    {"GET http://b/ HTTP/1.1\r\n" H H "\r\n", 400, "bad_request"},
    {"GET / HTTP/1.0\r\n" H H "\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost: a b\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost: a/b\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost: u@b\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost: a,b\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost: caf\xc3\xa9\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H H "X: y\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H "Expect: tea\r\n\r\n", 417, "expectation_failed"},
    {"GET / HTTP/1.1\r\n" H "Expect: 100-continue, tea\r\n\r\n", 417, "expectation_failed"},

    /* lengths: everything a smuggler would try */
    {"PUT / HTTP/1.1\r\n" H "\r\n", 411, "length_required"},
    {"POST / HTTP/1.0\r\n\r\n", 411, "length_required"},
    {"POST / HTTP/1.1\r\n" H "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n", 400,
     "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n", 400,
     "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Transfer-Encoding: gzip\r\nContent-Length: 1\r\n\r\n", 400,
     "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Content-Length: 1\r\nContent-Length: 2\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Content-Length: 1\r\nContent-Length: 1\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Content-Length: 1, 1\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Content-Length: -1\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Content-Length: +1\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Content-Length: 0x1\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Content-Length: 1 1\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Content-Length:\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Content-Length: 18446744073709551616\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Content-Length : 1\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Transfer-Encoding: chunked, gzip\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Transfer-Encoding: gzip\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Transfer-Encoding: , Chunked\r\n\r\n", 0, NULL},
    {"GET http://a/ HTTP/1.1\r\n\r\n", 400, "bad_request"},
    {"GET * HTTP/1.1\r\n" H "\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost: a]\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost: [::1\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost: [::1]a\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost: a\"b\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost: [a b]\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost: [::1]:8/0\r\n\r\n", 400, "bad_request"},
    {"GET / HTTP/1.1\r\nHost: [::1]:80\r\n\r\n", 0, NULL},
    {"GET / HTTP/1.1\r\nHost: [::1]\r\n\r\n", 0, NULL},
    {"GET / HTTP/1.1\r\nHost: fd00::7\r\n\r\n", 0, NULL},
    {"POST / HTTP/1.1\r\n" H "Transfer-Encoding: gzip, br, chunked\r\n\r\n", 501,
     "transfer_encoding_unknown"},
    {"POST / HTTP/1.1\r\n" H "Transfer-Encoding: gzip, chunked\r\n\r\n", 501,
     "transfer_encoding_unknown"},
    {"POST / HTTP/1.1\r\n" H "Transfer-Encoding: gzip\r\nTransfer-Encoding: chunked\r\n\r\n", 501,
     "transfer_encoding_unknown"},
    {"POST / HTTP/1.1\r\n" H "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n",
     400, "bad_request"},
    {"GET / HTTP/1.1\r\n" H "Transfer-Encoding: identity\r\n\r\n", 400, "bad_request"},
    {"POST / HTTP/1.1\r\n" H "Transfer-Encoding: xchunked\r\n\r\n", 400, "bad_request"},
};

/* Would be broken: the promise of an exact answer to each kind of bad request, and that
 * a request cut anywhere is waited for, and read the same when it is whole. */
static void
answers_the_table_and_every_cut_of_it(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        struct str          in = str_of(row[i].bytes);
        struct http_request r;
        struct http_problem p    = {0};
        size_t              seen = 0, used = 0, cut = 0;
        enum err            e = http_request_decode(in, &seen, &r, &used, &p);
        if (p.status != row[i].status)
            print_message("%s\n", row[i].bytes);
        assert_int_equal(p.status, row[i].status);
        assert_int_equal(e, row[i].status ? ERR_PROTO : ERR_OK);
        if (row[i].status)
            assert_string_equal(p.code, row[i].code);
        else
            assert_int_equal(used, in.n);

        struct http_problem again = {0};
        for (seen = 0; cut < in.n; cut++) {
            e = http_request_decode(str_cut(in, 0, cut), &seen, &r, &used, &again);
            if (e != ERR_MORE)
                break;
            assert_true(seen <= cut);
        }
        if (cut == in.n)
            e = http_request_decode(in, &seen, &r, &used, &again);
        assert_int_equal(e, row[i].status ? ERR_PROTO : ERR_OK);
        assert_int_equal(again.status, row[i].status);
        assert_ptr_equal(again.detail, p.detail);
    }
}

static void
assert_str(struct str got, const char *want)
{
    assert_int_equal(got.n, strlen(want));
    assert_memory_equal(got.p, want, got.n);
}

static struct http_request
decode(const char *bytes)
{
    static struct http_request r;
    struct http_problem        p;
    size_t                     seen = 0, used;
    assert_int_equal(http_request_decode(str_of(bytes), &seen, &r, &used, &p), ERR_OK);
    return r;
}

/* Would be broken: what a handler reads about the request it serves. */
static void
gives_the_parts_of_a_request(void **state)
{
    (void)state;
    struct http_request r =
        decode("POST /topics/a%2Fb?acks=2&x?y HTTP/1.1\r\nHost: b:3000\r\nContent-Length: 12\r\n"
               "Expect: 100-Continue\r\nHearsay-Meta-A:  one \t\r\nX:\r\n\r\nhello");
    assert_int_equal(r.method, METHOD_POST);
    assert_str(r.method_text, "POST");
    assert_str(r.target, "/topics/a%2Fb?acks=2&x?y");
    assert_str(r.path, "/topics/a%2Fb");
    assert_str(r.query, "acks=2&x?y");
    assert_str(r.host, "b:3000");
    assert_int_equal(r.content_length, 12);
    assert_int_equal(r.version_minor, 1);
    assert_true(r.has_length && !r.chunked && r.keep_alive && r.expect_continue);
    assert_false(r.may_upgrade);
    assert_int_equal(r.headers.count, 5);
    struct str value;
    assert_true(http_header_find(&r.headers, STR("hearsay-meta-a"), &value));
    assert_str(value, "one");
    assert_true(http_header_find(&r.headers, STR("x"), &value));
    assert_int_equal(value.n, 0);
    assert_false(http_header_find(&r.headers, STR("hearsay-meta"), &value));
}

/* Would be broken: proxies that send absolute targets, and the Origin check, which
 * compares with the host that was asked for. */
static void
takes_an_absolute_target(void **state)
{
    (void)state;
    struct http_request r = decode("GET HTTP://b:1/x?y HTTP/1.1\r\nHost: a\r\n\r\n");
    assert_str(r.host, "b:1");
    assert_str(r.path, "/x");
    assert_str(r.query, "y");
    r = decode("GET HTTPS://b/x HTTP/1.1\r\nHost: a\r\n\r\n");
    assert_str(r.host, "b");
    assert_str(r.path, "/x");
    r = decode("GET http://b?y HTTP/1.1\r\nHost: a\r\n\r\n");
    assert_str(r.host, "b");
    assert_str(r.path, "/");
    assert_str(r.query, "y");
    r = decode("GET http://b HTTP/1.1\r\nHost: a\r\n\r\n");
    assert_str(r.path, "/");
    assert_int_equal(r.query.n, 0);
}

/* Would be broken: a publish that depends on what is there would be stored in any case; or `OPTIONS
 * http://b` would ask for the page "/". */
static void
sees_conditions_and_the_server_as_a_whole(void **state)
{
    (void)state;
    assert_true(decode("GET / HTTP/1.1\r\n" H "If-Match: *\r\n\r\n").conditional);
    assert_true(decode("GET / HTTP/1.1\r\n" H "If-None-Match: *\r\n\r\n").conditional);
    assert_false(
        decode("GET / HTTP/1.1\r\n" H "X-Length: 8\r\nCache-Control: x\r\n\r\n").conditional);
    assert_str(decode("OPTIONS http://b HTTP/1.1\r\n" H "\r\n").path, "*");
    assert_str(decode("OPTIONS http://b/ HTTP/1.1\r\n" H "\r\n").path, "/");
}

/* Would be broken: connections closed too early, or left open for ever. */
static void
knows_which_connections_live_on(void **state)
{
    (void)state;
    assert_true(decode("GET / HTTP/1.1\r\n" H "\r\n").keep_alive);
    assert_false(decode("GET / HTTP/1.1\r\n" H "Connection: close\r\n\r\n").keep_alive);
    assert_false(decode("GET / HTTP/1.1\r\n" H "Connection: x, Close\r\n\r\n").keep_alive);
    assert_false(decode("GET / HTTP/1.0\r\n\r\n").keep_alive);
    assert_true(decode("GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n").keep_alive);
    assert_false(decode("GET / HTTP/1.0\r\nExpect: 100-continue\r\n\r\n").expect_continue);
    assert_false(decode("GET / HTTP/1.1\r\n" H "Expect: \r\n\r\n").expect_continue);
    assert_true(decode("GET / HTTP/1.1\r\n" H "Expect: ,100-continue\r\n\r\n").expect_continue);
}

/* Would be broken: peers could not link, or any client's Upgrade would be taken for one. */
static void
sees_an_upgrade_only_when_the_connection_asks(void **state)
{
    (void)state;
    struct http_request r = decode("GET /peer HTTP/1.1\r\n" H "Connection: keep-alive, Upgrade\r\n"
                                   "Upgrade: hearsay-peer/1\r\n\r\n");
    assert_true(http_asks_upgrade(&r, STR("hearsay-peer/1")));
    assert_false(http_asks_upgrade(&r, STR("websocket")));
    r = decode("GET /peer HTTP/1.1\r\n" H "Connection: Upgrade\r\nUpgrade: h2c,, WebSocket\r\n"
               "Upgrade: x\r\n\r\n");
    assert_true(http_asks_upgrade(&r, STR("websocket")));
    assert_true(http_asks_upgrade(&r, STR("x")));
    r = decode("GET /peer HTTP/1.1\r\n" H "Upgrade: hearsay-peer/1\r\n\r\n");
    assert_false(http_asks_upgrade(&r, STR("hearsay-peer/1")));
    r = decode("GET /peer HTTP/1.0\r\nConnection: Upgrade\r\nUpgrade: hearsay-peer/1\r\n\r\n");
    assert_false(http_asks_upgrade(&r, STR("hearsay-peer/1")));
}

/* Would be broken: pipelining, when a head ate bytes of the next request. */
static void
leaves_the_next_request_alone(void **state)
{
    (void)state;
    struct str          in = STR("GET /1 HTTP/1.1\r\n" H "\r\nGET /2 HTTP/1.1\r\n" H "\r\n");
    struct http_request r;
    struct http_problem p;
    size_t              seen = 0, used;
    assert_int_equal(http_request_decode(in, &seen, &r, &used, &p), ERR_OK);
    assert_str(r.path, "/1");
    assert_int_equal(seen, 0);
    in = str_cut(in, used, in.n);
    assert_int_equal(http_request_decode(in, &seen, &r, &used, &p), ERR_OK);
    assert_str(r.path, "/2");
    assert_int_equal(used, in.n);
}

/* Would be broken: a head without end would fill memory, or one of the greatest allowed
 * size would be refused. */
static void
holds_the_head_to_its_limits(void **state)
{
    (void)state;
    static char bytes[HTTP_HEAD_BYTES_MAX + 2];
    const char *front = "GET / HTTP/1.1\r\n" H "X: ";
    size_t      n     = strlen(front);
    memset(bytes, 'x', sizeof bytes);
    memcpy(bytes, front, n);
    for (size_t over = 0; over < 2; over++) {
        struct http_request r;
        struct http_problem p;
        size_t              seen = 0, used;
        struct str          in   = {(const uint8_t *)bytes, HTTP_HEAD_BYTES_MAX + over};
        memcpy(bytes + in.n - 4, "\r\n\r\n", 4);
        enum err e = http_request_decode(in, &seen, &r, &used, &p);
        assert_int_equal(e, over ? ERR_PROTO : ERR_OK);
        if (over)
            assert_int_equal(p.status, 431);
        memset(bytes + in.n - 4, 'x', 4);
        seen = 0;
        in.n = HTTP_HEAD_BYTES_MAX - 1 + over; /* without an end */
        e    = http_request_decode(in, &seen, &r, &used, &p);
        assert_int_equal(e, over ? ERR_PROTO : ERR_MORE);
    }
}

/* Would be broken: who sends an address that is too long would look for a header that is
 * (RFC 9112 3). */
static void
says_whether_it_is_the_target_that_is_too_long(void **state)
{
    (void)state;
    static char bytes[HTTP_HEAD_BYTES_MAX + 20];
    memset(bytes, 'x', sizeof bytes);
    memcpy(bytes, "\r\nGET /", 7);
    for (size_t end = HTTP_HEAD_BYTES_MAX + 1; end <= HTTP_HEAD_BYTES_MAX + 2; end++) {
        struct http_request r;
        struct http_problem p;
        size_t              seen = 0, used;
        memcpy(bytes + end, "\r\nX: ", 5); /* the empty line in front does not count */
        struct str in = {(const uint8_t *)bytes, sizeof bytes};
        assert_int_equal(http_request_decode(in, &seen, &r, &used, &p), ERR_PROTO);
        assert_int_equal(p.status, end < HTTP_HEAD_BYTES_MAX + 2 ? 431 : 414);
        assert_string_equal(p.code, "head_too_large");
        bytes[end] = 'x';
    }
}

/* Would be broken: a flood of headers would overrun the table, or end in another answer. */
static void
takes_sixty_four_headers_and_no_more(void **state)
{
    (void)state;
    for (size_t count = HTTP_HEADERS_MAX; count <= HTTP_HEADERS_MAX + 1; count++) {
        char                bytes[1024] = "GET / HTTP/1.1\r\n" H;
        struct http_request r;
        struct http_problem p;
        size_t              seen = 0, used;
        for (size_t i = 1; i < count; i++)
            strcat(bytes, "X: y\r\n");
        strcat(bytes, "\r\n");
        enum err e = http_request_decode(str_of(bytes), &seen, &r, &used, &p);
        assert_int_equal(e, count > HTTP_HEADERS_MAX ? ERR_PROTO : ERR_OK);
        if (e == ERR_OK)
            assert_int_equal(r.headers.count, HTTP_HEADERS_MAX);
        else
            assert_int_equal(p.status, 431);
    }
}

static size_t
pick(const char *accept)
{
    static const struct str offer[] = {STR("application/json"), STR("text/event-stream"),
                                       STR("application/x-ndjson")};
    char                    bytes[512];
    snprintf(bytes, sizeof bytes, "GET / HTTP/1.1\r\n" H "%s\r\n", accept);
    struct http_request r = decode(bytes);
    return http_accept_pick(&r.headers, offer, 3);
}

/* Would be broken: EventSource would get a long poll, or curl an endless stream. */
static void
picks_what_the_client_likes_best(void **state)
{
    (void)state;
    assert_int_equal(pick(""), 0);
    assert_int_equal(pick("Accept: */*\r\n"), 0);
    assert_int_equal(pick("Accept: text/event-stream\r\n"), 1);
    assert_int_equal(pick("Accept: Text/Event-Stream; charset=utf-8\r\n"), 1);
    assert_int_equal(pick("Accept: text/*\r\n"), 1);
    assert_int_equal(pick("Accept: application/x-ndjson, text/event-stream\r\n"), 1);
    assert_int_equal(pick("Accept: application/x-ndjson, text/event-stream;q=0.9\r\n"), 2);
    assert_int_equal(pick("Accept: text/event-stream;q=0.5,*/*;q=0.1\r\n"), 1);
    assert_int_equal(pick("Accept: */*, application/json;q=0\r\n"), 1);
    assert_int_equal(pick("Accept: text/event-stream;q=0\r\n"), 3);
    assert_int_equal(pick("Accept: text/html\r\nAccept: application/x-ndjson\r\n"), 2);
    assert_int_equal(pick("Accept: text/html\r\n"), 3);
    assert_int_equal(pick("Accept: application/*;q=0.2, application/x-ndjson;q=0.3\r\n"), 2);
    assert_int_equal(pick("Accept: ,;,q=\r\n"), 3);
    /* A range of as many letters is another one. */
    assert_int_equal(pick("Accept: text/x, next/*, application/x-ndjson\r\n"), 2);
}

/* Would be broken: a q that is none would switch off what the client named. */
static void
takes_an_odd_q_for_one(void **state)
{
    (void)state;
    static const char *const odd[] = {";q=",    ";q=0.1234", ";q=x",   ";q=2",  ";q=05", ";q=0./",
                                      ";q=0.a", ";q=1.5",    ";q",     ";x=0",  ";qq=0", ";",
                                      ";Q=1",   ";q=1.000",  ";r=0.1", ";q=.1", ";q=-1"};
    for (size_t i = 0; i < sizeof odd / sizeof *odd; i++) {
        char accept[128];
        snprintf(accept, sizeof accept,
                 "Accept: application/x-ndjson;q=0.999, text/event-stream%s\r\n", odd[i]);
        if (pick(accept) != 1)
            print_message("%s", accept);
        assert_int_equal(pick(accept), 1);
    }
}

/* Would be broken: x-ndjson publishes sent with a charset would be stored as one body. */
static void
compares_types_without_parameters(void **state)
{
    (void)state;
    assert_true(
        http_type_is(STR("Application/X-NDJSON; charset=utf-8"), STR("application/x-ndjson")));
    assert_true(http_type_is(STR("application/x-ndjson"), STR("application/x-ndjson")));
    assert_false(http_type_is(STR("application/x-ndjson2"), STR("application/x-ndjson")));
    assert_false(http_type_is(STR(""), STR("application/x-ndjson")));
}

/* Broken if only the characters that the quick checks know are accepted. */
static void
unusual_characters_are_accepted(void **state)
{
    (void)state;
    const struct str head = STR("GET /topics/wow! HTTP/1.1\r\nHost: h\r\nX: a\tb\xc3\xa4\r\n\r\n");
    struct http_request request;
    struct http_problem why;
    size_t              seen = 0, bytes;
    assert_int_equal(http_request_decode(head, &seen, &request, &bytes, &why), ERR_OK);
    assert_true(str_eq(request.path, STR("/topics/wow!")));
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(answers_the_table_and_every_cut_of_it),
        cmocka_unit_test(gives_the_parts_of_a_request),
        cmocka_unit_test(takes_an_absolute_target),
        cmocka_unit_test(knows_which_connections_live_on),
        cmocka_unit_test(sees_conditions_and_the_server_as_a_whole),
        cmocka_unit_test(sees_an_upgrade_only_when_the_connection_asks),
        cmocka_unit_test(leaves_the_next_request_alone),
        cmocka_unit_test(holds_the_head_to_its_limits),
        cmocka_unit_test(says_whether_it_is_the_target_that_is_too_long),
        cmocka_unit_test(takes_sixty_four_headers_and_no_more),
        cmocka_unit_test(picks_what_the_client_likes_best),
        cmocka_unit_test(takes_an_odd_q_for_one),
        cmocka_unit_test(compares_types_without_parameters),
        cmocka_unit_test(unusual_characters_are_accepted),
    };
    return cmocka_run_group_tests_name("http", test, NULL, NULL);
}
