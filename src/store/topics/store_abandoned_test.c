/* The search for topics that pile up, and for their common filter. */
#include "store/topics/store_abandoned.h"

#include "core/types/types_expiry.h"
#include "tests/store_kit.h"

#include <stdio.h>

#define DAY_MS INT64_C(86400000)
#define START_MS INT64_C(1700000000000) /* the time in the kit's batches */

enum { NAMES = 60, BATCH = 1000 };

/* The names take turns in these patterns, in which '*' stands for a number. */
static void
expect_filter(const char *expected, const char *a, const char *b, const char *c)
{
    static char       text[NAMES][400];
    const char *const pattern[] = {a, b ? b : a, c ? c : a};
    struct str        name[NAMES];
    char              filter[ABANDONED_FILTER_BYTES];
    for (int i = 0; i < NAMES; i++) {
        size_t n = 0;
        for (const char *p = pattern[i % 3]; *p; p++)
            n += (size_t)(*p == '*' ? sprintf(text[i] + n, "%d", i)
                                    : sprintf(text[i] + n, "%c", *p));
        name[i] = str_of(text[i]);
    }
    abandoned_find_filter(name, NAMES, filter);
    assert_string_equal(filter, expected);
}

/* Broken if the filter misses the topics, says less than it could, or carries harmful text. */
static void
the_filter_names_the_largest_family(void **state)
{
    (void)state;
    expect_filter("reply/+", "reply/*", NULL, NULL);
    expect_filter("+", "reply-*", NULL, NULL);
    expect_filter("+/reply", "*/reply", NULL, NULL);
    expect_filter("/a//+/", "/a//*/", NULL, NULL);
    expect_filter("shop/+/reply/+", "shop/a/reply/*", "shop/b/reply/*", "shop/c/reply/*");
    expect_filter("rpc/+/done", "rpc/*/done", "reply/*", NULL);
    expect_filter("job/#", "job/*", "job/*/log", NULL);
    expect_filter("r/+/+/+/+", "r/a\nb/\x1b[2J/it's/*", NULL, NULL);
#define LONG "12345678901234567890123456789012345678901234567890/"
    expect_filter(LONG LONG "#", LONG LONG LONG "*", NULL, NULL);
    expect_filter("+/a/+", "12345678901234567890" LONG "a/*", NULL, NULL);
}

static void
publish_to_many(struct disk *d, struct writer *w, const char *level, int count, const char *headers)
{
    static char       text[BATCH][32];
    static struct msg m[BATCH];
    for (int first = 0; first < count; first += BATCH) {
        for (int i = 0; i < BATCH; i++) {
            snprintf(text[i], sizeof text[i], "%s/%d", level, first + i);
            m[i] = (struct msg){
                .topic = str_of(text[i]), .headers = str_of(headers), .body = STR("x")};
        }
        disk_put(d, kit_seal(w, m, BATCH, NULL, 0), START_MS);
    }
}

static struct abandoned_topics
find_after(struct disk *d, int64_t ms)
{
    struct abandoned_topics found;
    abandoned_find(d->s, 0, (struct wall){START_MS + ms}, &found);
    return found;
}

/* Broken if reply topics go unnoticed, or if topics count that are in use or that topic-retention
 * would not help with. */
static void
only_topics_that_nobody_needs_count(void **state)
{
    struct disk   d;
    struct writer w = kit_writer(5);
    (void)state;
    disk_open(&d, false);
    for (int round = 0; round < 3; round++)
        publish_to_many(&d, &w, "meter", 10000, "");
    publish_to_many(&d, &w, "lamp", 5000, "retain: 1\n");
    publish_to_many(&d, &w, "result", 5000, EXPIRY_HEADER "60\n");
    publish_to_many(&d, &w, "reply", 20000, "");
    assert_int_equal(find_after(&d, DAY_MS).count, 0);
    assert_int_equal(find_after(&d, 3 * DAY_MS).count, 20000);
    disk_restart(&d);
    struct abandoned_topics found = find_after(&d, 40 * DAY_MS);
    assert_int_equal(found.count, 30000);
    assert_string_equal(found.filter, "reply/+");
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_filter_names_the_largest_family),
        cmocka_unit_test(only_topics_that_nobody_needs_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
