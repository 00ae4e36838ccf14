#include "core/types/types_record.h"

#include "tests/unit.h"

#include <string.h>

/* Broken when a client's message counts as a record, or a record is overlooked. */
static void
only_the_first_line_makes_a_record(void **state)
{
    static char long_key[RECORD_KEY_BYTES_MAX + 2 + sizeof RECORD_LINE];
    struct str  key;
    (void)state;
    assert_int_equal(record_of(STR("record: mqtt/0f-a/7\nmeta-a: b\n"), &key), RECORD_PUT);
    assert_true(str_eq(key, STR("mqtt/0f-a/7")));
    assert_int_equal(record_of(STR("record-ends: a\n"), &key), RECORD_ENDS);
    assert_true(str_eq(key, STR("a")));
    for (const char *const *none =
             (const char *const[]){"", "record: a", "meta-a: b\nrecord: a\n", "record: \n",
                                   "record: A\n", "record: a//b\n", "record: /a\n", "record: a/\n",
                                   "record:a\n", NULL};
         *none; none++)
        assert_int_equal(record_of(str_of(*none), &key), RECORD_NONE);

    memset(long_key, 'a', sizeof long_key);
    memcpy(long_key, RECORD_LINE, sizeof RECORD_LINE - 1);
    struct str longest = {(const uint8_t *)long_key, sizeof RECORD_LINE + RECORD_KEY_BYTES_MAX};
    long_key[longest.n - 1] = '\n';
    assert_int_equal(record_of(longest, &key), RECORD_PUT);
    long_key[longest.n - 1] = 'a';
    long_key[longest.n++]   = '\n';
    assert_int_equal(record_of(longest, &key), RECORD_NONE);
}

/* Broken when two brokers with different records take them for the same. */
static void
each_part_counts_for_the_hash(void **state)
{
    (void)state;
    const struct record r = {
        .key = STR("a"), .mark = {1, 2}, .lamport = 3, .wall = {4}, .body = STR("b")};
    struct record other[7];
    for (int i = 0; i < 7; i++)
        other[i] = r;
    other[0].key         = STR("b");
    other[1].ended       = true;
    other[2].mark.stream = 2;
    other[3].mark.seq    = 3;
    other[4].lamport     = 4;
    other[5].wall.ms     = 5;
    other[6].body        = STR("a");
    for (int i = 0; i < 7; i++)
        assert_int_not_equal(record_hash(&other[i]), record_hash(&r));
    other[0]        = r;
    other[0].origin = STR("host:1"); /* not all brokers know it */
    assert_int_equal(record_hash(&other[0]), record_hash(&r));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_first_line_makes_a_record),
        cmocka_unit_test(each_part_counts_for_the_hash),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
