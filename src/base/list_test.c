#include "base/list.h"

#include "tests/unit.h"

/* Broken if a node that is at the front already drops out of its list, and is never served. */
static void
any_node_can_move_to_the_front(void **state)
{
    struct list head, node[2];
    (void)state;
    list_init(&head);
    list_init(&node[0]);
    list_init(&node[1]);
    const int order[] = {0, 0, 1, 1, 0};
    for (size_t i = 0; i < sizeof order / sizeof *order; i++) {
        list_move_front(&head, &node[order[i]]);
        assert_ptr_equal(head.next, &node[order[i]]);
        assert_ptr_equal(head.prev, &node[i < 2 ? 0 : 1 - order[i]]);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(any_node_can_move_to_the_front)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
