#include "front/mqtt/persist/compact.h"

#include "base/prng.h"
#include "core/types/types_local_state.h"
#include "tests/unit.h"

enum { NAMES = 3, FILTERS = 3, UNTOUCHED = 0, DELETED = 1 };

/* A key is a name, a zero byte and perhaps a filter.  A body is one byte above DELETED. */
static void
apply_changes(struct str list, uint8_t table[NAMES][FILTERS])
{
    for (struct local_state c; local_state_next(&list, &c);) {
        uint8_t *of_name = table[c.key.p[0] - 'a'];
        if (c.kind == LOCAL_STATE_DROP_ALL)
            memset(of_name, DELETED, FILTERS);
        else
            of_name[c.key.n > 2 ? c.key.p[2] : 0] =
                c.kind == LOCAL_STATE_PUT ? c.body.p[0] : DELETED;
    }
}

/* Broken if a compacted list leaves other rows on the disk than the whole list, or keeps more than
 * one change for a key. */
static void
a_compacted_list_has_the_same_effect(void **state)
{
    (void)state;
    struct prng random = {1};
    for (uint32_t round = 0; round < 1000; round++) {
        uint8_t    expected[NAMES][FILTERS] = {{UNTOUCHED}}, actual[NAMES][FILTERS] = {{UNTOUCHED}};
        struct buf list;
        buf_init(&list, 0);
        for (uint32_t i = 0; i < round % 50; i++) {
            uint64_t              r    = prng_next(&random);
            enum local_state_kind kind = (enum local_state_kind)(r % LOCAL_STATE_KIND_COUNT);
            uint8_t       filter = (uint8_t)(kind == LOCAL_STATE_DROP_ALL ? 0 : (r >> 8) % FILTERS);
            const uint8_t key[]  = {(uint8_t)('a' + (r >> 16) % NAMES), 0, filter};
            const uint8_t body   = (uint8_t)(DELETED + 1 + i);
            local_state_add(&list, &(struct local_state){kind, {key, filter ? 3 : 2}, {&body, 1}});
        }
        apply_changes(buf_str(&list), expected);
        size_t deletion_bytes = mqtt_rows_compact(&list);
        apply_changes(buf_str(&list), actual);
        assert_memory_equal(actual, expected, sizeof actual);

        uint32_t           count = 0;
        struct local_state c;
        for (struct str rest = buf_str(&list); local_state_next(&rest, &c); count++)
            deletion_bytes -= c.kind == LOCAL_STATE_PUT ? 0 : 3 + c.key.n + c.body.n;
        assert_int_equal(deletion_bytes, 0);
        assert_true(count <= NAMES * (FILTERS + 1));
        buf_fini(&list);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_compacted_list_has_the_same_effect),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
