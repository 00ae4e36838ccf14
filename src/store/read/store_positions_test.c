/* Translating between lsns and marks, for clients that move between brokers. */
#include "store/store.h"

#include "tests/store_kit.h"

enum { FIRST = 0x1111, SECOND = 0x2222 };

/* An answer to one question of `count` messages. */
static struct page *
ask(struct disk *d, uint64_t lsn, const struct located *at, uint32_t count)
{
    struct located_list *list = blob_new(sizeof *list + count * sizeof *at);
    list->count               = count;
    memcpy(list->at, at, count * sizeof *at);
    struct page *p = disk_read(
        d, &(struct read){.start = READ_PLACES, .lsn = lsn, .lsn_last = 9, .want_ctx = list});
    blob_drop(list);
    assert_int_equal(p->count, count);
    return p;
}

static void
assert_located(const struct page *p, uint32_t i, uint64_t lsn, uint64_t stream, uint64_t seq)
{
    assert_int_equal(p->entry[i].lsn, lsn);
    assert_int_equal(p->entry[i].mark.stream, stream);
    assert_int_equal(p->entry[i].mark.seq, seq);
}

/* Broken when a client that moves is sent other messages again than those it may have, or goes on
 * at another place. */
static void
messages_are_found_by_lsn_and_by_mark(void **state)
{
    (void)state;
    for (int in_memory = 0; in_memory < 2; in_memory++) {
        struct writer w[] = {kit_writer(FIRST), kit_writer(SECOND)};
        struct disk   d;
        disk_open(&d, in_memory);
        disk_put(&d, kit_batch(&w[0], 3, "a"), 1000); /* lsn 1 to 3 */
        disk_put(&d, kit_batch(&w[1], 2, "b"), 1001); /* 4, 5 */
        disk_put(&d, kit_batch(&w[0], 4, "a"), 1002); /* 6 to 9 */
        const struct located at[] = {{.lsn = 2},
                                     {.lsn = 5},
                                     {.mark = {FIRST, 6}},
                                     {.mark = {SECOND, 1}},
                                     {.lsn = 10},
                                     {.mark = {SECOND, 3}},
                                     {.mark = {0x3333, 1}},
                                     {0}};
        struct page         *p    = ask(&d, 8, at, sizeof at / sizeof *at);
        assert_located(p, 0, 2, FIRST, 2);
        assert_located(p, 1, 5, SECOND, 2);
        assert_located(p, 2, 8, FIRST, 6);
        assert_located(p, 3, 4, SECOND, 1);
        assert_located(p, 4, 10, 0, 0);
        assert_located(p, 5, 0, SECOND, 3);
        assert_located(p, 6, 0, 0x3333, 1);
        assert_located(p, 7, 0, 0, 0);
        assert_int_equal(p->before_count, 2);
        assert_true(p->before[0].stream == FIRST && p->before[0].seq == 5);
        assert_true(p->before[1].stream == SECOND && p->before[1].seq == 2);
        page_drop(p);
        p = ask(&d, 0, at, 1);
        assert_int_equal(p->before_count, 0);
        page_drop(p);
        disk_close(&d);
    }
}

/* Puts a record, or ends it. */
static void
put_record(struct disk *d, struct writer *w, const char *line, const char *body)
{
    const struct msg m = {
        .topic = STR(RECORD_TOPIC), .headers = str_of(line), .body = str_of(body)};
    disk_put(d, kit_seal(w, &m, 1, NULL, 0), 1000);
}

/* Broken when a client finds the filters of another one, or none, at its next broker. */
static void
records_are_found_below_a_key(void **state)
{
    (void)state;
    for (int in_memory = 0; in_memory < 2; in_memory++) {
        struct writer        w    = kit_writer(FIRST);
        struct located_list *list = blob_new(sizeof *list);
        struct disk          d;
        disk_open(&d, in_memory);
        put_record(&d, &w, "record: m/1\n", "above");
        put_record(&d, &w, "record: m/1/b\n", "two");
        put_record(&d, &w, "record: m/1/a\n", "one");
        put_record(&d, &w, "record: m/1/c\n", "three");
        put_record(&d, &w, "record: m/1/c\n", "");
        put_record(&d, &w, "record: m/10/a\n", "other");
        list->below = STR("m/1/\nm/10/\n");
        struct page *p =
            disk_read(&d, &(struct read){.start = READ_PLACES, .lsn_last = 6, .want_ctx = list});
        assert_int_equal(p->records->rows, 3);
        assert_true(str_eq(p->records->row[0].key, STR("m/1/a")));
        assert_true(str_eq(p->records->row[0].body, STR("one")));
        assert_true(str_eq(p->records->row[1].body, STR("two")));
        assert_true(str_eq(p->records->row[2].body, STR("other")));
        page_drop(p);
        blob_drop(list);
        disk_close(&d);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_are_found_by_lsn_and_by_mark),
        cmocka_unit_test(records_are_found_below_a_key),
    };
    kit_quiet();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
