#include "core/delivery/seen.h"

#include "core/types/types_marks.h"
#include "core/types/vector.h"
#include "tests/core_kit.h"

static void
raise(struct seen_marks *s, uint64_t stream, uint64_t seq)
{
    assert_int_equal(seen_raise(s, (struct mark){stream, seq}), ERR_OK);
}

/* Of the streams 3, 7 and 9, beside 298 others. */
static void
assert_parts(const struct seen_marks *s, uint64_t three, uint64_t seven, uint64_t nine)
{
    struct vector all = {0};
    assert_int_equal(seen_vector(s, &all), ERR_OK);
    assert_int_equal(all.count, 301);
    assert_int_equal(vector_seq(&all, 3), three);
    assert_int_equal(vector_seq(&all, 7), seven);
    assert_int_equal(vector_seq(&all, 9), nine);
    vector_fini(&all);
}

/* Broken when a client gets a message twice or misses one, because it shares part of its vector
 * with other sessions. */
static void
both_parts_make_one_vector(void **state)
{
    (void)state;
    struct seen_marks s, other;
    struct mark       mark[300] = {{3, 5}, {7, 2}};
    for (uint64_t i = 2; i < 300; i++)
        mark[i] = (struct mark){100 + i, 1};
    struct mark_list *below = marks_list(mark, 300);
    seen_init(&s);
    seen_init(&other);
    raise(&s, 7, 4); /* from another broker */
    raise(&s, 9, 1);
    seen_share(&s, below);
    assert_int_equal(seen_seq(&s, 3), 5);
    assert_int_equal(seen_seq(&s, 7), 4);
    assert_int_equal(seen_seq(&s, 9), 1);
    assert_int_equal(seen_seq(&s, 8), 0);
    assert_int_equal(seen_seq(&s, 1000), 0); /* above all */
    raise(&s, 3, 5);                         /* known */
    assert_int_equal(s.more.count, 2);
    raise(&s, 3, 6);
    assert_parts(&s, 6, 4, 1);

    seen_copy(&other, &s);
    assert_true(seen_is_same(&s, &other));
    raise(&other, 9, 2);
    assert_false(seen_is_same(&s, &other));
    seen_flatten(&s);
    seen_flatten(&s);
    assert_null(s.below);
    assert_parts(&s, 6, 4, 1);
    assert_false(seen_is_same(&s, &other)); /* one lacks what the other has ... */
    raise(&s, 9, 2);
    assert_true(seen_is_same(&s, &other)); /* ... and now they differ in form alone */
    raise(&s, 9, 3);
    assert_false(seen_is_same(&other, &s));
    struct seen_marks none;
    seen_init(&none);
    assert_false(seen_is_same(&none, &other));
    assert_false(seen_is_same(&other, &none));
    seen_unshare(&other);
    assert_int_equal(seen_seq(&other, 7), 4);
    seen_fini(&s);
    seen_fini(&other);
    blob_drop(below);
    assert_int_equal(blob_bytes_used(), 0);
}

/* Broken when a short list is shared instead of copied, or the copy loses a mark. */
static void
short_ones_are_copied(void **state)
{
    (void)state;
    struct seen_marks s;
    struct mark_list *below = marks_list((struct mark[]){{3, 5}, {7, 2}}, 2);
    seen_init(&s);
    raise(&s, 7, 4);
    seen_share(&s, below);
    assert_null(s.below);
    assert_int_equal(s.more.count, 2);
    assert_int_equal(vector_seq(&s.more, 3), 5);
    assert_int_equal(vector_seq(&s.more, 7), 4);
    seen_fini(&s);
    blob_drop(below);
}

/* Broken when a comparison looks up thousands of streams one by one. */
static void
long_ones_that_share_nothing_are_not_compared(void **state)
{
    (void)state;
    struct seen_marks a, b;
    struct vector     v = {0};
    for (uint64_t i = 1; i <= 300; i++)
        assert_int_equal(vector_raise(&v, (struct mark){i, 1}), ERR_OK);
    struct mark_list *one = marks_list(v.at, v.count), *two = marks_list(v.at, v.count);
    seen_init(&a);
    seen_init(&b);
    seen_share(&a, one);
    seen_share(&b, two);
    assert_false(seen_is_same(&a, &b));
    seen_fini(&a);
    seen_fini(&b);
    vector_fini(&v);
    blob_drop(one);
    blob_drop(two);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_parts_make_one_vector),
        cmocka_unit_test(short_ones_are_copied),
        cmocka_unit_test(long_ones_that_share_nothing_are_not_compared),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
