#include "core/topics/filters.h"

#include "base/blob.h"
#include "base/prng.h"
#include "tests/unit.h"

#include <stdio.h>

enum { MANY = 200, NAME_BYTES = 16 };

static struct str
name_of(char room[NAME_BYTES], int i)
{
    return (struct str){(const uint8_t *)room, (size_t)snprintf(room, NAME_BYTES, "t/%d", i)};
}

/* Broken if a client with many filters misses a message, or gets one that it did not ask for. */
static void
many_match_as_few_do(void **state)
{
    (void)state;
    static char room[MANY][NAME_BYTES];
    struct str  text[MANY + 1];
    char        other[NAME_BYTES];
    for (int i = 0; i < MANY; i++)
        text[i] = name_of(room[i], i);
    text[MANY] = STR("w/+/x");
    for (uint32_t count = 1; count <= MANY; count *= 3) {
        struct filters *f = filters_new(text + MANY + 1 - count, count); /* the pattern is last */
        assert_int_equal(f->wild_count, 1);
        assert_int_equal(f->slots > 0, count > FILTERS_FEW);
        assert_true(filters_match(f, STR("w/1/x")));
        assert_false(filters_match(f, STR("w/1/y")));
        assert_false(filters_match(f, name_of(other, MANY)));
        for (uint32_t i = MANY + 1 - count; i < MANY; i++)
            assert_true(filters_match(f, text[i]));
        assert_true(filters_have(f, STR("w/+/x")));
        assert_false(filters_have(f, STR("w/1/x")));
        blob_drop(f);
    }
}

/* Broken if a change loses a filter, keeps one that was dropped, or has one twice. */
static void
a_change_makes_a_new_set(void **state)
{
    (void)state;
    const struct str     first[] = {STR("a"), STR("b"), STR("c")}, more[] = {STR("c"), STR("d")};
    struct filters      *old    = filters_new(first, 3);
    struct filter_change change = {.add = more, .drop = first, .add_count = 2, .drop_count = 1};
    struct filters *new         = filters_changed(old, &change);
    assert_int_equal(old->count, 3);
    assert_int_equal(new->count, 3);
    assert_false(filters_have(new, STR("a")));
    for (int i = 1; i < 3; i++)
        assert_true(filters_have(new, first[i]));
    assert_true(filters_have(new, STR("d")));
    assert_false(filters_are_same(old, new));
    blob_drop(old);
    blob_drop(new);
}

/* Three shapes, in turn. */
static struct str
wild_name(char room[NAME_BYTES], int i)
{
    const char *form = i % 3 == 0 ? "w/+/%d" : i % 3 == 1 ? "w/%d/+" : "w/%d/#";
    return (struct str){(const uint8_t *)room, (size_t)snprintf(room, NAME_BYTES, form, i)};
}

/* Broken if a client that goes on changing its wildcards misses a message, or gets one too many. */
static void
wildcards_come_and_go(void **state)
{
    (void)state;
    char            room[NAME_BYTES], topic[NAME_BYTES];
    struct filters *f = filters_new(NULL, 0);
    for (int step = 0; step < 2 * MANY; step++) { /* first they come, then they go */
        struct str           name   = wild_name(room, step % MANY);
        struct filter_change change = {&name, &name, step < MANY, step >= MANY};
        struct filters      *next   = filters_changed(f, &change);
        blob_drop(f);
        f = next;
        for (int i = 0; i < MANY; i += 7) {
            bool        is_in = step < MANY ? i <= step : i > step - MANY;
            const char *form  = i % 3 == 0 ? "w/x/%d" : "w/%d/x";
            struct str  text  = {(const uint8_t *)topic,
                                 (size_t)snprintf(topic, sizeof topic, form, i)};
            assert_int_equal(filters_match(f, text), is_in);
        }
    }
    assert_int_equal(f->count, 0);
    blob_drop(f);
}

/* "+/a/+/a/a/a" for 5: each number below 2^LEVELS has a shape of its own. */
enum { LEVELS = 6 };
static struct str
name_of_shape(char room[2 * LEVELS], int i)
{
    for (int n = 0; n < LEVELS; n++) {
        room[2 * n]     = i >> n & 1 ? '+' : 'a';
        room[2 * n + 1] = '/';
    }
    return (struct str){(const uint8_t *)room, 2 * LEVELS - 1};
}

/* Broken if what a client no longer wants is looked for in each message, or the rest is not. */
static void
shapes_are_forgotten(void **state)
{
    enum { SHAPES = 1 << LEVELS, LITERALS = 20 };
    (void)state;
    char       room[SHAPES][2 * LEVELS], literal[LITERALS][NAME_BYTES];
    struct str name[SHAPES + LITERALS], late = STR("a/+");
    for (int i = 0; i < SHAPES; i++)
        name[i] = name_of_shape(room[i], i);
    for (int i = 0; i < LITERALS; i++)
        name[SHAPES + i] = (struct str){(const uint8_t *)literal[i],
                                        (size_t)snprintf(literal[i], NAME_BYTES, "literal/%d", i)};
    struct filters *all  = filters_new(name, SHAPES + LITERALS);
    struct filters *few  = filters_changed(all, &(struct filter_change){NULL, name, 0, SHAPES - 1});
    struct filters *next = filters_changed(few, &(struct filter_change){&late, NULL, 1, 0});
    assert_true(next->shapes.count < all->shapes.count);
    assert_true(filters_match(next, STR("a/b")));
    assert_true(filters_match(next, STR("b/b/b/b/b/b"))); /* the last of the shapes */
    assert_false(filters_match(next, STR("b/b/b/b/b")));
    assert_true(filters_match(next, STR("literal/7")));
    blob_drop(all);
    blob_drop(few);
    blob_drop(next);
}

/* Broken if a change in place loses a filter, alters a set that a reader holds, or copies the set
 * each time. */
static void
single_changes_are_made_in_place(void **state)
{
    enum { ROUNDS = 6000 };
    static char     room[MANY][NAME_BYTES];
    struct str      text[MANY];
    bool            has[MANY] = {0};
    struct prng     prng      = {1};
    struct filters *f         = filters_new(NULL, 0);
    uint32_t        copies    = 0;
    (void)state;
    for (int i = 0; i < MANY; i++)
        text[i] = name_of(room[i], i);
    text[0] = STR("w/+");
    text[1] = STR("x/+/#");
    for (int round = 0; round < ROUNDS; round++) {
        uint64_t        i    = prng_next(&prng) % MANY;
        struct filters *held = round % 500 == 0 ? f : NULL;
        uintptr_t       old  = (uintptr_t)f;
        bool            had  = has[i];
        if (held)
            blob_keep(held);
        has[i] = prng_next(&prng) % 5 < (round / 1000 % 2 == 0 ? 4u : 1u);
        filters_change(&f, has[i] ? &(struct filter_change){.add = &text[i], .add_count = 1}
                                  : &(struct filter_change){.drop = &text[i], .drop_count = 1});
        copies += (uintptr_t)f != old;
        assert_true(!held || filters_have(held, text[i]) == had);
        blob_drop(held);
        for (int k = 0; k < MANY; k++)
            assert_true(filters_have(f, text[k]) == has[k]);
        assert_int_equal(f->wild_count, has[0] + has[1]);
        assert_true(filters_match(f, STR("w/a")) == has[0]);
        assert_true(filters_match(f, STR("x/a/b")) == has[1]);
    }
    assert_in_range(copies, 1, ROUNDS / 25);
    blob_drop(f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(many_match_as_few_do),
        cmocka_unit_test(a_change_makes_a_new_set),
        cmocka_unit_test(wildcards_come_and_go),
        cmocka_unit_test(shapes_are_forgotten),
        cmocka_unit_test(single_changes_are_made_in_place),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
