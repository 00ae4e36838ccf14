#include "core/types/types_copies.h"

#include "base/limits.h"
#include "core/types/types_request.h"
#include "tests/unit.h"

/* Broken if `acks` or mqtt-acks accepted a number of copies that no cluster can have. */
static void
only_possible_numbers_are_accepted(void **state)
{
    (void)state;
    int copies = 0;
    assert_true(copies_parse(STR("majority"), &copies));
    assert_int_equal(copies, COPIES_MAJORITY);
    assert_true(copies_parse(STR("all"), &copies));
    assert_int_equal(copies, COPIES_ALL);
    assert_true(copies_parse(STR("2"), &copies));
    static const char *const wrong[] = {"", "0", "-1", "1000", "2x", "most", "4294967298"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(copies_parse(str_of(wrong[i]), &copies));
    assert_int_equal(copies, 2);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_possible_numbers_are_accepted)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
