/* Tests the headers of dead letters, without a server.  delays_test.c has stand-ins for the same
 * functions, so this file compiles the unit with other names for them. */
#define server_services dead_letter_test_services
#define server_publish_own dead_letter_test_publish_own
#include "server/dispatch/dead_letter.c" /* NOLINT(bugprone-suspicious-include) */

#include "tests/unit.h"

#include <stdio.h>

#define REASON_HEADERS                                                                             \
    "meta-dead-topic: t\nmeta-dead-id: 0000000000000007-1\nmeta-dead-reason: why\n"                \
    "meta-dead-attempts: 3\ndead-again-of: 0000000000000007-1 0\n"

static const char           *expected;
static const struct services services = {.has_batches = true};

const struct services *
server_services(const struct server *s)
{
    (void)s;
    return &services;
}

enum err
server_publish_own(struct server *s, const struct publish_args *args)
{
    (void)s;
    assert_true(str_eq(args->topic, STR("$dead/g/t")));
    assert_true(str_eq(args->headers, str_of(expected)));
    return ERR_OK;
}

static void
expect_headers(const char *of_message, const char *of_dead_letter)
{
    const struct entry e = {.mark = {7, 1}, .topic = STR("t"), .headers = str_of(of_message)};
    expected             = of_dead_letter;
    assert_int_equal(dispatch_publish_dead_letter(NULL, STR("g"), 0, &e, "why", 3), ERR_OK);
}

/* Broken if a broker that knows only the dead letter refused the publisher's retry, because the
 * idempotency key seemed to belong to a message with another topic. */
static void
a_dead_letter_has_no_idempotency_key(void **state)
{
    (void)state;
    expect_headers("once: 0123456789abcdef0123456789abcdef\nmeta-a: b\nretain: 1\n",
                   "meta-a: b\n" REASON_HEADERS
                   "dead-again-once: 0123456789abcdef0123456789abcdef\n");
}

/* Broken if one long value cost a job all of its headers. */
static void
a_dead_letter_keeps_the_headers_that_fit(void **state)
{
    static char headers[HEADERS_BYTES_MAX];
    (void)state;
    snprintf(headers, sizeof headers, "content-type: a/b\nmeta-long: %016300d\nmeta-a: b\n", 0);
    expect_headers(headers, "content-type: a/b\nmeta-a: b\n" REASON_HEADERS);
}

/* Broken if a restarted broker took a dead letter for an unfinished QoS 2 publish, and so dropped
 * the client's next message with that packet id; or if the letter lost its QoS or properties. */
static void
a_dead_letter_has_no_packet_id(void **state)
{
    (void)state;
    expect_headers("mqtt: 2i0001p0123456789abcdef\n", "mqtt: 2\n" REASON_HEADERS);
    expect_headers("mqtt: 1p0123456789abcdefw0123456789abcdef JgABYQABYg==\nmeta-a: b\n",
                   "mqtt: 1 JgABYQABYg==\nmeta-a: b\n" REASON_HEADERS);
    expect_headers("mqtt: 0\n", "mqtt: 0\n" REASON_HEADERS);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_dead_letter_has_no_idempotency_key),
                                       cmocka_unit_test(a_dead_letter_keeps_the_headers_that_fit),
                                       cmocka_unit_test(a_dead_letter_has_no_packet_id)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
