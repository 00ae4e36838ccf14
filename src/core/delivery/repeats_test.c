/* After a crash, only messages that the earlier process may have delivered are suspected. */
#include "core/delivery/repeats.h"

#include "tests/core_kit.h"

static bool
is_suspected(const struct repeats *r, uint64_t stream, uint64_t seq, uint64_t stamp)
{
    return repeats_have(r, &(struct entry){.mark = {stream, seq}, .lamport = stamp});
}

/* Opens a journal that has the first message of the streams 1 to `count`. */
static void
open_journal(struct journal *j, uint32_t count)
{
    journal_init(j, NULL, 0);
    for (uint32_t id = 1; id <= count; id++) {
        struct writer w = writer_of(id);
        journal_put(j, write_one(&w));
    }
}

/* A subscriber would get a command twice, or miss one that was published after the start. */
static void
test_only_what_was_missing_at_first_is_suspected(void **state)
{
    (void)state;
    struct head    head[] = {{.stream = 1, .head = 3},
                             {.stream = 2, .head = 1},
                             {.stream = 3, .head = 5},
                             {.stream = 4, .head = 5}};
    struct repeats r      = {.ceiling = 100};
    struct journal j;
    open_journal(&j, 2);
    assert_non_null(journal_stream(&j, 3));
    repeats_on_heads(&r, &j, 1, &(struct frame_heads){.head = head, .count = 4});
    head[0].head = 9;
    repeats_on_heads(&r, &j, 1, &(struct frame_heads){.head = head, .count = 4});
    for (uint64_t stream = 1; stream <= 4; stream++)
        for (uint64_t seq = 1; seq <= 5; seq++)
            assert_int_equal(is_suspected(&r, stream, seq, 99),
                             stream == 1 && (seq == 2 || seq == 3));
    assert_false(is_suspected(&r, 1, 2, 100));
    journal_fini(&j);
}

/* A peer that announces many streams would overflow the list. */
static void
test_the_ranges_are_bounded(void **state)
{
    (void)state;
    struct head    head[REPEAT_RANGES_MAX + 1];
    struct repeats r = {.ceiling = 100};
    struct journal j;
    open_journal(&j, REPEAT_RANGES_MAX + 1);
    for (uint32_t i = 0; i <= REPEAT_RANGES_MAX; i++)
        head[i] = (struct head){.stream = i + 1, .head = 2};
    repeats_on_heads(&r, &j, 1,
                     &(struct frame_heads){.head = head, .count = REPEAT_RANGES_MAX + 1});
    assert_int_equal(r.count, REPEAT_RANGES_MAX);
    journal_fini(&j);
}

/* A stop would forget the crash too early, or never. */
static void
test_repeats_are_awaited_until_they_are_fetched(void **state)
{
    (void)state;
    struct head    head = {.stream = 1, .head = 2};
    struct repeats r    = {.ceiling = 100};
    struct writer  w    = writer_of(1);
    struct journal j;
    journal_init(&j, NULL, 0);
    journal_put(&j, write_one(&w));
    assert_false(repeats_are_awaited(&(struct repeats){0}, &j, 1 << 1));
    assert_true(repeats_are_awaited(&r, &j, 1 << 1));
    repeats_on_heads(&r, &j, 1, &(struct frame_heads){.head = &head, .count = 1});
    assert_true(repeats_are_awaited(&r, &j, 1 << 1));
    journal_put(&j, write_one(&w));
    assert_false(repeats_are_awaited(&r, &j, 1 << 1));
    r.range[0].stream = 2; /* as if the stream had been retired */
    assert_false(repeats_are_awaited(&r, &j, 1 << 1));
    journal_fini(&j);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_what_was_missing_at_first_is_suspected),
        cmocka_unit_test(test_the_ranges_are_bounded),
        cmocka_unit_test(test_repeats_are_awaited_until_they_are_fetched),
    };
    return cmocka_run_group_tests_name("repeats", tests, NULL, NULL);
}
