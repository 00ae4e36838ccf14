#include "base/lazy.h"

#include "tests/unit.h"

struct largest_part {
    uint64_t first;
    uint8_t  rest[LAZY_BYTES_MAX - sizeof(uint64_t)];
};

/* Broken if two parts share their state, if an edit is lost, or if a freed part is not zero. */
static void
a_part_is_zero_until_its_owner_writes(void **state)
{
    (void)state;
    const struct largest_part zeros = {0}, *mine = LAZY_ZEROS, *other = LAZY_ZEROS;
    assert_false(lazy_is_allocated(mine));

    struct largest_part *edited = LAZY_EDIT(mine);
    assert_memory_equal(edited, &zeros, sizeof zeros);
    edited->first = 7;
    assert_ptr_equal(LAZY_EDIT(mine), edited);
    assert_int_equal(mine->first, 7);
    assert_memory_equal(other, &zeros, sizeof zeros);

    LAZY_FREE(mine);
    LAZY_FREE(other);
    assert_false(lazy_is_allocated(mine));
    assert_int_equal(mine->first, 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_part_is_zero_until_its_owner_writes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
