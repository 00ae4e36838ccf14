#include "history/series/renames.h"

#include "base/blob.h"
#include "tests/unit.h"

#include <stdio.h>

enum { TOPICS = 4, FIELDS = 2, TIMES = 6, ROUNDS = 2000, PARTS_MAX = 64 };

static const char *const topics[TOPICS] = {"a", "b", "c", "d"}, *const fields[FIELDS] = {"", "x"};

static struct rename
rename_of(const char *from, const char *to)
{
    struct rename r = {.until_ms = 1};
    assert_null(series_name_parse(str_of(from), &r.from));
    assert_null(series_name_parse(str_of(to), &r.to));
    return r;
}

static uint32_t
draw(uint32_t *seed, uint32_t count)
{
    *seed = *seed * 1664525 + 1013904223;
    return (*seed >> 16) % count;
}

/* The result may have circles, as after a partition. */
static struct renames *
draw_renames(uint32_t *seed)
{
    struct rename list[TOPICS * (FIELDS + 1)];
    uint32_t      count = 0;
    for (uint32_t i = 0; i < TOPICS * (FIELDS + 1); i++) {
        list[count]          = rename_of(topics[i % TOPICS], topics[draw(seed, TOPICS)]);
        list[count].until_ms = draw(seed, TIMES);
        if (i / TOPICS < FIELDS) {
            list[count].from.field = str_of(fields[i / TOPICS]);
            list[count].to.field   = str_of(fields[draw(seed, FIELDS)]);
        }
        count += draw(seed, 3) == 0;
    }
    return renames_new(list, count);
}

/* Without a text, everything is wanted. */
static bool
is_wanted(const void *text, struct str name)
{
    return !text || str_eq(name, str_of(text));
}

static int
count_appearances(const struct renames *all, struct series_name stored, int64_t ms,
                  const char *topic, const char *field)
{
    const struct rename_view view  = {all, is_wanted, .ctx = topic};
    int                      count = 0;
    for (struct leg leg = {.from = stored.topic}; renames_next_leg(&view, &leg, TIMES);) {
        struct str path = stored.field;
        count += span_has(leg.times, ms) && renames_follow(&view, &leg, &path, is_wanted, field);
    }
    return count;
}

/* Broken if a reading is lost or counts twice, or if a removal covers other readings than a chart
 * shows. */
static void
each_reading_appears_once_and_is_found_again(void **state)
{
    (void)state;
    for (uint32_t round = 0, seed = 1; round < ROUNDS; round++) {
        struct renames    *all             = draw_renames(&seed);
        struct series_part part[PARTS_MAX] = {{{STR("a"), STR("x")}, SPAN_ALL}};
        uint32_t           count           = renames_find_parts(all, part, PARTS_MAX);
        for (int i = 0; i < TOPICS * FIELDS * TIMES; i++) {
            const struct series_name stored = {str_of(topics[i % TOPICS]),
                                               str_of(fields[i / TOPICS % FIELDS])};
            int                      ms = i / TOPICS / FIELDS, covered = 0;
            for (const struct series_part *p = part; p < part + count; p++)
                covered += str_eq(p->name.topic, stored.topic) &&
                           str_eq(p->name.field, stored.field) && span_has(p->times, ms);
            assert_int_equal(count_appearances(all, stored, ms, NULL, NULL), 1);
            assert_int_equal(count_appearances(all, stored, ms, "a", "x"), covered);
        }
        blob_drop(all);
    }
}

static void
assert_refusal(struct rename *list, uint32_t count, struct rename r, const char *words)
{
    struct renames *all   = renames_new(list, count);
    const char     *wrong = renames_check(all, &r);
    assert_non_null(strstr(wrong ? wrong : "accepted", words));
    blob_drop(all);
}

/* Broken if a rename is accepted that would have no effect, or would take that of another away. */
static void
circles_and_limits_are_refused(void **state)
{
    static char          name[RENAMES_MAX + 1][8];
    static struct rename list[RENAMES_MAX];
    (void)state;
    for (int i = 0; i <= RENAMES_MAX; i++)
        snprintf(name[i], sizeof *name, "%04d", i);
    for (int i = 0; i < RENAMES_MAX; i++)
        list[i] = rename_of(name[i], name[i + 1]);
    assert_refusal(list, 2, rename_of("0002", "0000"), "circle");
    assert_refusal(list, 2, rename_of("0002#x", "0000#x"), "circle");
    assert_refusal(list, 2, rename_of("0002#x", "0000#y"), "accepted");
    assert_refusal(list, 2, rename_of("0001", "a"), "already");
    assert_refusal(list, RENAME_CHAIN_MAX - 1, list[RENAME_CHAIN_MAX - 1], "accepted");
    assert_refusal(list, RENAME_CHAIN_MAX, list[RENAME_CHAIN_MAX], "more than 16");
    assert_refusal(list, RENAMES_MAX, rename_of("a", "b"), "1024");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_reading_appears_once_and_is_found_again),
        cmocka_unit_test(circles_and_limits_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
