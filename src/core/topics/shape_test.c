#include "core/topics/shape.h"

#include "base/mem.h"
#include "base/prng.h"
#include "core/topics/filter.h"
#include "tests/unit.h"

enum { TEXT_BYTES = 32 };

/* Up to four levels of the given kinds. */
static struct str
levels(struct prng *r, const char *const kind[], uint64_t kinds, char text[TEXT_BYTES])
{
    size_t n = 0;
    for (uint64_t i = 0, count = 1 + prng_below(r, 4); i < count; i++) {
        struct str level = str_of(kind[prng_below(r, kinds)]);
        memcpy(text + n, level.p, level.n);
        n += level.n;
        text[n++] = '/';
        if (str_eq(level, STR("#")))
            break;
    }
    return (struct str){(const uint8_t *)text, n - 1};
}

/* Broken if a client with many wildcards misses a message, or gets one that it did not ask for. */
static void
a_filter_is_found_by_its_shape(void **state)
{
    static const char *const kind[] = {"a", "b", "", "$a", "+", "#"};
    (void)state;
    struct prng r       = {5};
    uint32_t    matched = 0;
    for (int i = 0; i < 200000; i++) {
        char       of_filter[TEXT_BYTES], of_topic[TEXT_BYTES];
        uint8_t    text[SHAPED_BYTES_MAX];
        struct str filter = levels(&r, kind, 6, of_filter), topic = levels(&r, kind, 4, of_topic);
        if (filter.n == 0 || topic.n == 0)
            continue;
        struct shape shape = shape_of(filter);
        bool         is_it = str_eq(shape_filter(&shape, topic, text), filter);
        if (is_it != filter_match(filter, topic))
            fail_msg("filter %.*s, topic %.*s", STR_ARG(filter), STR_ARG(topic));
        matched += is_it;
    }
    assert_in_range(matched, 10000, 100000);
}

/* Broken if the longest topic is written beyond the room for it. */
static void
the_longest_topic_has_room(void **state)
{
    (void)state;
    uint8_t topic[TOPIC_BYTES_MAX], text[SHAPED_BYTES_MAX];
    memset(topic, 'x', sizeof topic);
    memset(topic, '/', TOPIC_LEVELS_MAX - 1); /* so many empty levels, each with a '+' */
    struct shape shape = {.plus = UINT32_MAX >> 1, .levels = TOPIC_LEVELS_MAX, .has_rest = true};
    assert_int_equal(shape_filter(&shape, (struct str){topic, sizeof topic}, text).n,
                     sizeof text - 1);
}

/* Broken if a damaged file, whose names are looked at before they are proven, ends the broker. */
static void
no_filter_matches_a_damaged_name(void **state)
{
    static const uint8_t long_name[TOPIC_BYTES_MAX + 1] = {'a'};
    uint8_t              text[SHAPED_BYTES_MAX];
    (void)state;
    const struct shape all = shape_of(STR("#"));
    assert_int_equal(shape_filter(&all, (struct str){NULL, 0}, text).n, 0);
    assert_int_equal(shape_filter(&all, (struct str){long_name, sizeof long_name}, text).n, 0);
}

/* Broken if a client that goes on asking for something else makes the broker remember all of it. */
static void
shapes_are_kept_once(void **state)
{
    (void)state;
    struct shapes all = {0};
    for (int i = 0; i < 100; i++) {
        shapes_add(&all, STR("a/+"));
        shapes_add(&all, i % 2 ? STR("b/+") : STR("+/+"));
        shapes_add(&all, STR("+/#"));
    }
    assert_int_equal(all.count, 3);
    shapes_add(&all, STR("a/+/#")); /* not as "a/+" */
    shapes_add(&all, STR("a/b/+"));
    shapes_add(&all, STR("a/b/+/c"));
    assert_int_equal(all.count, 6);
    assert_false(shapes_are_stale(&all, 3));
    all.count = 100;
    assert_true(shapes_are_stale(&all, 3));
    mem_free(all.at);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_filter_is_found_by_its_shape),
        cmocka_unit_test(the_longest_topic_has_room),
        cmocka_unit_test(shapes_are_kept_once),
        cmocka_unit_test(no_filter_matches_a_damaged_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
