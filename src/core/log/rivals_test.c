/* Tests of the search for retained messages that may outrank those of a new batch. */
#include "core/log/rivals.h"

#include "core/types/types_expiry.h"
#include "core/types/types_retained.h"
#include "tests/core_kit.h"

enum { SEALED_MS = 1000000 };

static struct batch *
make_message(const char *topic, const char *headers, uint64_t stamp)
{
    const struct msg m = {.topic = str_of(topic), .headers = str_of(headers), .body = STR("x")};
    return batch_make(&(struct batch_parts){.stream        = 9,
                                            .first         = 1,
                                            .lamport_first = stamp,
                                            .wall          = {SEALED_MS},
                                            .origin        = STR("a:1"),
                                            .msg           = &m,
                                            .count         = 1});
}

static bool
may_lose(const struct journal *j, const char *topic, const char *headers, uint64_t stamp)
{
    struct batch *b      = make_message(topic, headers, stamp);
    const bool    result = rivals_may_exist(&j->tail, b);
    blob_drop(b);
    return result;
}

static bool
may_be_cleared(const char *headers, int64_t age_ms)
{
    struct batch *b      = make_message("gate", headers, 1);
    const bool    result = rivals_may_be_cleared(b, (struct wall){SEALED_MS + age_ms});
    blob_drop(b);
    return result;
}

/* Broken if readers get an outranked message as the topic's value, or if concurrent messages of
 * different topics cause a commit each. */
static void
a_rival_has_the_topic_and_a_stamp_that_may_win(void **state)
{
    struct journal j;
    struct writer  w = writer_of(7);
    (void)state;
    journal_init(&j, NULL, 1 << 20);
    journal_put(&j, write_batch(&w, (struct writing){.topic = "gate", .lamport = 10}));
    journal_put(&j, write_batch(&w, (struct writing){.topic = "lamp", .lamport = 20}));
    assert_true(may_lose(&j, "gate", RETAIN_HEADER, 10));
    assert_false(may_lose(&j, "gate", RETAIN_HEADER, 11));
    assert_false(may_lose(&j, "door", RETAIN_HEADER, 10));
    assert_false(may_lose(&j, "gate", "", 10));

    /* The rival may be among the messages that have left the memory. */
    tail_drop_below(&j.tail, 2);
    assert_true(may_lose(&j, "door", RETAIN_HEADER, 10));
    assert_false(may_lose(&j, "door", RETAIN_HEADER, 11));
    journal_fini(&j);
}

/* Broken if the search through a long tail stalls the broker. */
static void
a_long_search_is_left_to_the_store(void **state)
{
    struct journal j;
    struct writer  w = writer_of(7);
    (void)state;
    journal_init(&j, NULL, SIZE_MAX);
    while (j.lsn < 20000)
        journal_put(&j, write_batch(&w, (struct writing){.count = BATCH_MESSAGES_MAX}));
    assert_true(may_lose(&j, "door", RETAIN_HEADER, 1));
    assert_false(may_lose(&j, "door", RETAIN_HEADER, 19000));
    journal_fini(&j);
}

/* Broken if readers keep a value that an expired message has removed. */
static void
only_an_expired_retained_message_may_clear_its_topic(void **state)
{
    (void)state;
    assert_false(may_be_cleared(RETAIN_HEADER EXPIRY_HEADER "5\n", 4999));
    assert_true(may_be_cleared(RETAIN_HEADER EXPIRY_HEADER "5\n", 5000));
    assert_false(may_be_cleared(EXPIRY_HEADER "5\n", 5000));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rival_has_the_topic_and_a_stamp_that_may_win),
        cmocka_unit_test(a_long_search_is_left_to_the_store),
        cmocka_unit_test(only_an_expired_retained_message_may_clear_its_topic),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
