#include "base/map.h"

#include "base/prng.h"
#include "tests/unit.h"

enum { KEYS = 300 };

static uint64_t item[KEYS]; /* the value of key k is &item[k], which holds k */

static bool
same(const void *value, const void *key)
{
    return *(const uint64_t *)value == *(const uint64_t *)key;
}

/* Bad hashes on purpose: `spread` different ones, some at the end of the table so
 * that probes wrap around. */
static uint64_t
hash_of(uint64_t key, uint64_t spread)
{
    return spread == 0 ? key * UINT64_C(0x9e3779b97f4a7c15) : UINT64_MAX - key % spread;
}

static void
check(const struct map *m, const bool *in, uint64_t spread)
{
    size_t count = 0, seen = 0, at = 0;
    for (uint64_t k = 0; k < KEYS; k++) {
        count += in[k];
        assert_ptr_equal(map_find(m, hash_of(k, spread), same, &k), in[k] ? &item[k] : NULL);
    }
    assert_int_equal(m->count, count);
    bool        once[KEYS] = {false};
    const void *value;
    while ((value = map_next(m, &at)) != NULL) {
        size_t k = (size_t)((const uint64_t *)value - item);
        assert_true(in[k] && !once[k]);
        once[k] = true;
        seen++;
    }
    assert_int_equal(seen, count);
}

static void
run(uint64_t spread)
{
    struct prng r        = {spread};
    bool        in[KEYS] = {false};
    struct map  m;
    map_init(&m);
    for (int step = 0; step < 4000; step++) {
        uint64_t k = prng_below(&r, KEYS);
        if (in[k])
            map_remove(&m, hash_of(k, spread), &item[k]);
        else
            map_add(&m, hash_of(k, spread), &item[k]);
        in[k] = !in[k];
        if (step % 16 == 0)
            check(&m, in, spread);
    }
    map_fini(&m);
}

/* Broken when a removal breaks the probe of another key, or growing loses one. */
static void
agrees_with_an_array(void **state)
{
    static const uint64_t spread[] = {0, 1, 3, 17, 1000};
    (void)state;
    for (uint64_t k = 0; k < KEYS; k++)
        item[k] = k;
    for (size_t i = 0; i < sizeof spread / sizeof *spread; i++)
        run(spread[i]);
}

/* Broken when a large map loses a value, or has one twice, while it moves to a larger table. */
static void
large_ones_move_little_by_little(void **state)
{
    enum { MANY = 100000 };
    (void)state;
    uint64_t   *all   = test_calloc(MANY, sizeof *all);
    struct prng r     = {3};
    uint32_t    moved = 0;
    struct map  m;
    map_init(&m);
    for (uint64_t k = 0; k < MANY; k++) {
        all[k] = k;
        map_add(&m, hash_of(k, 0), &all[k]);
        moved += m.old != NULL;
        uint64_t one = prng_below(&r, k + 1);
        assert_ptr_equal(map_find(&m, hash_of(one, 0), same, &one), &all[one]);
        map_remove(&m, hash_of(one, 0), &all[one]);
        assert_null(map_find(&m, hash_of(one, 0), same, &one));
        map_add(&m, hash_of(one, 0), &all[one]);
        if (k % 10007 != 0)
            continue;
        size_t at = 0, count = 0;
        while (map_next(&m, &at))
            count++;
        assert_int_equal(count, k + 1);
    }
    assert_in_range(moved, 1000, MANY / 2);
    assert_int_equal(m.count, MANY);
    map_fini(&m);
    test_free(all);
}

/* Broken when a map that never held anything is looked into. */
static void
empty_ones_hold_nothing(void **state)
{
    (void)state;
    struct map m;
    size_t     at = 0;
    map_init(&m);
    assert_null(map_find(&m, 1, same, &item[1]));
    assert_null(map_next(&m, &at));
    map_fini(&m);
}

static bool
is_same_pointer(const void *value, const void *key)
{
    return value == key;
}

/* Broken if a table that has just grown stays in two halves when no more values come. */
static void
a_table_moves_on_without_new_values(void **state)
{
    (void)state;
    static char value[50000];
    struct map  m;
    size_t      count = 0;
    map_init(&m);
    for (; !m.old; count++)
        map_add(&m, count * 7919, &value[count]);
    for (size_t i = 0; i < count; i++) {
        map_move_on(&m, 1);
        assert_ptr_equal(map_find(&m, i * 7919, is_same_pointer, &value[i]), &value[i]);
    }
    assert_null(m.old);
    map_fini(&m);
}

/* Broken if a map keeps its largest table for ever, or loses values when it shrinks. */
static void
a_sparse_table_shrinks(void **state)
{
    (void)state;
    static char value[50000];
    struct map  m     = {0};
    size_t      count = 0, left = 100;
    for (; !m.old; count++)
        map_add(&m, count * 7919, &value[count]);
    size_t cap = m.table.cap;
    map_shrink(&m);
    assert_int_equal(m.table.cap, cap);
    for (size_t i = left; i < count; i++)
        map_remove(&m, i * 7919, &value[i]);
    map_shrink(&m);
    assert_true(m.table.cap == 256 && m.count == left && !m.old);
    for (size_t i = left; i < count; i++)
        map_add(&m, i * 7919, &value[i]);
    for (size_t i = 0; i < count; i++)
        assert_ptr_equal(map_get(&m, i * 7919), &value[i]);
    map_fini(&m);
}

static void
finds_by_the_hash_alone(void **state)
{
    (void)state;
    struct map m = {0};
    assert_null(map_get(&m, 1));
    map_add(&m, 1, &item[0]);
    map_add(&m, 1 + (UINT64_C(1) << 40), &item[1]); /* the same slot */
    assert_ptr_equal(map_get(&m, 1), &item[0]);
    assert_ptr_equal(map_get(&m, 1 + (UINT64_C(1) << 40)), &item[1]);
    assert_null(map_get(&m, 2));
    map_fini(&m);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(agrees_with_an_array),
        cmocka_unit_test(large_ones_move_little_by_little),
        cmocka_unit_test(empty_ones_hold_nothing),
        cmocka_unit_test(a_table_moves_on_without_new_values),
        cmocka_unit_test(a_sparse_table_shrinks),
        cmocka_unit_test(finds_by_the_hash_alone),
    };
    return cmocka_run_group_tests_name("map", test, NULL, NULL);
}
