#include "core/types/types_counter.h"

#include "tests/unit.h"

/* Broken if a kind went to the wrong field, as for a field with a colon in its name. */
static void
a_declaration_is_read_item_by_item(void **state)
{
    struct str list = STR("Lifetime, switch:0.total : restarting,:net"), field;
    (void)state;
    assert_true(counter_declaration_is_valid(list));
    assert_int_equal(counter_declaration_take(&list, &field), COUNTER_LIFETIME);
    assert_null(field.p);
    assert_int_equal(counter_declaration_take(&list, &field), COUNTER_RESTARTING);
    assert_true(str_eq(field, STR("switch:0.total")));
    assert_int_equal(counter_declaration_take(&list, &field), COUNTER_NET);
    assert_true(field.p && field.n == 0 && list.n == 0);
}

/* Broken if a misspelt kind silently meant the default rule. */
static void
each_item_needs_a_known_kind(void **state)
{
    const char *const wrong[] = {"", "total", "total:", "net,,net", "net,today:daily"};
    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(counter_declaration_is_valid(str_of(wrong[i])));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_declaration_is_read_item_by_item),
        cmocka_unit_test(each_item_needs_a_known_kind),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
