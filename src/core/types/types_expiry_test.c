#include "core/types/types_expiry.h"

#include "tests/unit.h"

/* Broken when a message lasts for another time than its publisher wrote. */
static void
times_are_whole_seconds(void **state)
{
    uint32_t seconds = 0;
    (void)state;
    assert_true(expiry_read(STR("1s"), &seconds) && seconds == 1);
    assert_true(expiry_read(STR("1h30m"), &seconds) && seconds == 5400);
    assert_true(expiry_read(STR("36500d"), &seconds) && seconds == 36500u * 86400);
    for (const char *const *bad =
             (const char *const[]){"", "0s", "60", "500ms", "1.5s", "36501d", "never", "-1s", NULL};
         *bad; bad++)
        assert_false(expiry_read(str_of(*bad), &seconds));
}

/* Broken when a message that expires is taken for one that does not, or the other way round. */
static void
a_line_says_when(void **state)
{
    struct buf out;
    uint32_t   seconds = 7;
    (void)state;
    buf_init(&out, 0);
    CHECK(buf_add(&out, STR("content-type: a/b\n")) == ERR_OK);
    assert_false(expiry_find(buf_str(&out), &seconds));
    expiry_write(&out, 60);
    CHECK(buf_add(&out, STR("meta-a: b\n")) == ERR_OK);
    assert_true(str_eq(buf_str(&out), STR("content-type: a/b\nmeta-message-expiry: 60\n"
                                          "meta-a: b\n")));
    assert_true(expiry_find(buf_str(&out), &seconds) && seconds == 60);
    for (const char *const *never = (const char *const[]){"", "meta-message-expiry: soon\n",
                                                          "meta-message-expiry: 4294967296\n",
                                                          "meta-x: meta-message-expiry: 1\n", NULL};
         *never; never++)
        assert_false(expiry_find(str_of(*never), &seconds));
    /* A client wrote the first, and a rule for the topic the second. */
    assert_true(expiry_find(STR("meta-message-expiry: 10m\nmeta-message-expiry: 9\n"), &seconds) &&
                seconds == 9);

    struct buf rest;
    buf_init(&rest, 0);
    expiry_drop(&rest, buf_str(&out));
    assert_true(str_eq(buf_str(&rest), STR("content-type: a/b\nmeta-a: b\n")));
    buf_fini(&rest);
    buf_fini(&out);
}

/* Broken when a message expires early, or late, or when the clock of its broker was wrong. */
static void
it_counts_from_the_time_of_the_batch(void **state)
{
    struct entry e = {.wall = {1000}, .headers = STR("meta-message-expiry: 2\n")};
    (void)state;
    assert_int_equal(entry_expires(&e).ms, 3000);
    assert_false(entry_is_expired(&e, (struct wall){2999}));
    assert_true(entry_is_expired(&e, (struct wall){3000}));
    assert_true(entry_is_gone(&e, (struct wall){3000}));
    e.wall.ms = INT64_MAX - 1;
    assert_int_equal(entry_expires(&e).ms, INT64_MAX);
    e = (struct entry){.wall = {1000}, .headers = STR("meta-a: b\n")};
    assert_int_equal(entry_expires(&e).ms, INT64_MAX);
    e.headers = STR("");
    assert_false(entry_is_gone(&e, (struct wall){INT64_MAX}));
    e.gap_to = 1;
    assert_true(entry_is_gone(&e, (struct wall){0}));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_are_whole_seconds),
        cmocka_unit_test(a_line_says_when),
        cmocka_unit_test(it_counts_from_the_time_of_the_batch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
