#include "core/types/types_text.h"

#include "tests/unit.h"

/* Broken if a mistyped id names another message. */
static void
only_whole_ids_are_parsed(void **state)
{
    static const char *const wrong[] = {"",
                                        "c0ffee-1",
                                        "00c0ffee00c0ffee",
                                        "00c0ffee00c0ffeg-1",
                                        "00c0ffee00c0ffee-1x",
                                        "00c0ffee00c0ffee-0",
                                        "0000000000000000-1",
                                        "80c0ffee00c0ffee-1"};
    struct mark              m;
    (void)state;
    assert_true(mark_parse(STR("00c0ffee00c0ffee-42"), &m));
    assert_true(m.stream == UINT64_C(0xc0ffee00c0ffee) && m.seq == 42);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(mark_parse(str_of(wrong[i]), &m));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_whole_ids_are_parsed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
