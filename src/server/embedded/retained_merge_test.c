/* Pages that combine retained messages from the disk and from memory. */
#include "server/embedded/retained_merge.h"

#include "store/store_page.h"
#include "tests/broker_kit.h"

/* A message has three characters: its topic, its stamp, and its body or '-' for none. */
static struct entry
parse_message(const char *text)
{
    const uint8_t *p = (const uint8_t *)text;
    return (struct entry){.topic = {p, 1}, .lamport = p[1], .body = {p + 2, p[2] != '-'}};
}

/* `expected` has the bodies, then '>' and the topic at which the next page begins. */
static void
assert_merge(const char *disk, const char *disk_next, const char *memory, bool is_cut,
             size_t bytes_max, const char *expected)
{
    struct retained_snapshot snapshot = {.is_cut = is_cut};
    struct page_maker        maker;
    struct buf               next, got;
    page_maker_init(&maker);
    page_damage(&maker, &(struct damage){.stream = 7, .first = 1, .last = 1});
    for (; *disk; disk += 3) {
        struct entry e = parse_message(disk);
        e.topic        = page_text(&maker, e.topic);
        e.body         = page_text(&maker, e.body);
        page_entry(&maker, &e);
    }
    for (; *memory; memory += 3) {
        const struct entry e = parse_message(memory);
        retained_table_put(&snapshot.table, &e);
    }
    buf_init(&next, 0);
    buf_init(&got, 0);
    buf_sayf(&next, "%s", disk_next);
    struct page *page = retained_merge(page_make(&maker), &snapshot,
                                       &(struct standing_read){.bytes_max = bytes_max}, &next);
    retained_table_fini(&snapshot.table);
    for (uint32_t i = 0; i < page->count; i++)
        buf_sayf(&got, "%.*s", STR_ARG(page->entry[i].body));
    buf_sayf(&got, ">%.*s", STR_ARG(buf_str(&next)));
    if (!str_eq(buf_str(&got), str_of(expected)))
        fail_msg("%.*s, not %s", STR_ARG(buf_str(&got)), expected);
    assert_int_equal(page->damage_count, 1);
    page_drop(page);
    page_maker_fini(&maker);
    buf_fini(&next);
    buf_fini(&got);
}

/* A subscriber would get an old or a deleted state. */
static void
the_newer_message_of_a_topic_wins(void **state)
{
    (void)state;
    assert_merge("b1xc3Cd1xe1E", "", "d2-a2Ac2xb2B", false, SIZE_MAX, "ABCE>");
    assert_merge("a1A", "b", "", false, SIZE_MAX, "A>b");
}

/* A topic would be left out, or would be on two pages. */
static void
a_page_ends_where_either_source_ends(void **state)
{
    (void)state;
    assert_merge("a1A", "c", "b2Bc2C", false, SIZE_MAX, "AB>c");
    assert_merge("b1Bd1D", "", "a2Ac2C", true, SIZE_MAX, "AB>c");
    assert_merge("b1B", "", "a2A", false, 1, "A>b");
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(the_newer_message_of_a_topic_wins),
        cmocka_unit_test(a_page_ends_where_either_source_ends),
    };
    return cmocka_run_group_tests_name("retained merge", test, NULL, NULL);
}
