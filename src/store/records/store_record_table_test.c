/* The table that holds the newest record of each key. */
#include "store/topics/store_list.h"

#include "tests/record_kit.h"

static int
count(const struct disk *d, const char *from)
{
    char sql[300];
    snprintf(sql, sizeof sql, "SELECT count(*) FROM %s", from);
    return (int)disk_number(d, sql);
}

/* Without it two brokers that got the same messages in another order promise different things. */
static void
the_newest_record_of_a_key_counts(void **state)
{
    struct disk   d;
    struct writer a = kit_writer(5), b = kit_writer(9);
    (void)state;
    disk_open(&d, false);
    disk_put(&d, record(&a, 10, "record: mqtt/1", "new"), 1);
    disk_put(&d, record(&b, 3, "record: mqtt/1", "old"), 1);
    disk_put(&d, record(&b, 10, "record: mqtt/2", "greater stream"), 1);
    disk_put(&d, record(&a, 11, "record: mqtt/3", "gone"), 1);
    disk_put(&d, record(&a, 12, "record: mqtt/3", ""), 1);
    disk_put(&d, record(&b, 11, "record: mqtt/3", "late"), 1);
    disk_put(&d, record(&b, 20, "record: user/1", "u"), 1);
    for (int round = 0; round < 2; round++) {
        assert_records(&d, "", "mqtt/1=new mqtt/2=greater stream user/1=u ");
        assert_records(&d, "mqtt/", "mqtt/1=new mqtt/2=greater stream ");
        assert_records(&d, "mqtt/3", "");
        disk_restart(&d);
    }
    assert_int_equal(count(&d, "records"), 3);
    disk_close(&d);
}

/* Without it a session that has ended gets a filter back, which another broker wrote meanwhile. */
static void
an_end_takes_what_is_below(void **state)
{
    struct disk   d;
    struct writer a = kit_writer(5), b = kit_writer(9);
    (void)state;
    disk_open(&d, false);
    disk_put(&d, record(&a, 1, "record: s/1", "there"), 1);
    disk_put(&d, record(&a, 2, "record: s/1/f", "there"), 1);
    disk_put(&d, record(&a, 3, "record: s/1/g/h", "there"), 1);
    disk_put(&d, record(&a, 4, "record: s/10", "another"), 1);
    disk_put(&d, record(&a, 5, "record: s/1-1", "another"), 1);
    disk_put(&d, record(&a, 6, "record-ends: s/1", "ignored"), 1);
    assert_records(&d, "", "s/1-1=another s/10=another ");
    disk_put(&d, record(&b, 2, "record: s/1/late", "x"), 1);
    disk_put(&d, record(&b, 50, "record: s/1/f", "later"), 1);
    disk_put(&d, record(&b, 51, "record: s/1", "later"), 1);
    disk_put(&d, record(&b, 52, "record-ends: s/1/f", ""), 1);
    assert_records(&d, "", "s/1-1=another s/10=another ");
    assert_int_equal(count(&d, "promises"), 3);
    disk_close(&d);
}

/* Without it a deleted record comes back, or rows of deleted ones fill the file. */
static void
a_deletion_stays_as_long_as_its_message(void **state)
{
    struct disk            d;
    struct writer          a = kit_writer(5), b = kit_writer(9);
    const struct retention policy = {.age_ms = 100};
    (void)state;
    disk_open(&d, false);
    disk_put(&d, record(&a, 10, "record: stays", "x"), 1000);
    disk_put(&d, record(&a, 11, "record: gone", ""), 1000);
    disk_put(&d, record(&a, 12, "record-ends: over", ""), 1000);
    disk_put(&d, kit_batch(&a, 1, "t"), 2000);
    retained_drop(disk_retain(&d, &policy, 1050));
    disk_put(&d, record(&b, 1, "record: gone", "late"), 2000);
    disk_put(&d, record(&b, 2, "record: over/1", "late"), 2000);
    assert_records(&d, "", "stays=x ");
    assert_int_equal(count(&d, "promises"), 3);
    retained_drop(disk_retain(&d, &policy, 1200));
    assert_int_equal(count(&d, "messages"), 3);
    assert_int_equal(count(&d, "promises"), 2); /* what ended did so for good */
    assert_records(&d, "", "stays=x ");
    /* The late ones are still in the log: no start may look at them again. */
    assert_int_equal(count(&d, "meta WHERE name = 'promises_lsn' AND value = 6"), 1);
    disk_restart(&d);
    assert_records(&d, "", "stays=x ");
    disk_close(&d);
}

static void
see_topic(void *ctx, struct str name, uint64_t messages, uint64_t newest_lsn)
{
    (void)messages;
    (void)newest_lsn;
    buf_sayf(ctx, "%.*s ", STR_ARG(name));
}

static void
assert_topics(struct disk *d, const char *after, uint32_t at, uint32_t limit, const char *want,
              uint32_t next)
{
    struct topics_part part = {.at = at, .limit = limit};
    struct buf         seen;
    buf_init(&seen, 0);
    part.after_bytes = (uint32_t)strlen(after);
    memcpy(part.text, after, part.after_bytes);
    uint64_t number = store_queue_part(d->s, &part);
    store_topics(d->s, see_topic, &seen);
    assert_true(str_eq(buf_str(&seen), str_of(want)));
    assert_int_equal(store_part(d->s, number)->total, 3);
    assert_int_equal(store_part(d->s, number)->at, next);
    buf_fini(&seen);
}

/* Without it users meet a topic that they cannot read, among theirs or as one too many. */
static void
nobody_sees_their_topic(void **state)
{
    struct disk            d;
    struct writer          a   = kit_writer(5);
    const struct retention all = {.age_ms = 1};
    struct page           *p   = NULL;
    (void)state;
    disk_open(&d, false);
    disk_put(&d, kit_batch(&a, 1, "a"), 1);
    disk_put(&d, record(&a, 10, "record: x", "1"), 1);
    disk_put(&d, record(&a, 11, "no record", "1"), 1);
    disk_put(&d, kit_batch(&a, 2, "b/"), 1);
    for (int round = 0; round < 2; round++) {
        assert_topics(&d, "", 0, 9, "a b/4 b/5 ", 3);
        assert_topics(&d, "", 0, 1, "a ", 1);
        assert_topics(&d, "", 1, 1, "b/4 ", 2);
        assert_topics(&d, "", 2, 1, "b/5 ", 3);
        assert_topics(&d, "a", 0, 1, "b/4 ", 2);
        assert_topics(&d, "b/4", 0, 9, "b/5 ", 3);
        assert_int_equal(store_latest(d.s, STR(RECORD_TOPIC), &p), ERR_NOTFOUND);
        assert_int_equal(count(&d, "latest"), 3);
        assert_int_equal(count(&d, "log"), 3);
        disk_restart(&d);
    }
    retained_drop(disk_retain(&d, &all, 100));
    assert_int_equal(count(&d, "messages"), 0);
    assert_int_equal(count(&d, "kept"), 3);
    assert_int_equal(count(&d, "latest"), 3);
    assert_records(&d, "", "x=1 ");
    disk_close(&d);
}

/* Without it the way back to an older release, or one that is upgraded last, costs what was
 * promised meanwhile; or its views list the records. */
static void
what_an_older_release_stored_counts(void **state)
{
    struct disk   d;
    struct writer a = kit_writer(5);
    (void)state;
    disk_open(&d, false);
    disk_put(&d, record(&a, 1, "record: a", "1"), 1);
    disk_put(&d, record(&a, 2, "record: b", "1"), 1);
    disk_put(&d, record(&a, 3, "record: b", "2"), 1);
    disk_put(&d, record(&a, 4, "record: a", ""), 1);
    disk_put(&d, kit_batch(&a, 1, "t"), 1);
    disk_stop(&d);
    /* As if the last three had come while the older one ran, which keeps the newest message. */
    disk_execute(&d, "UPDATE meta SET value = 2 WHERE name = 'promises_lsn';"
                     "DELETE FROM promises WHERE lsn > 2;"
                     "INSERT INTO promises VALUES ('a', 0, 1, 5, 1, 1, 1, 'host:3000', 0, '1');"
                     "UPDATE topics SET lsn = 4, lamport = 4, stream = 5, seq = 4 WHERE id = 1;"
                     "INSERT INTO kept VALUES (1, 5, 1, 1, 1, 0, 'host:3000', '', '', '')");
    disk_start(&d);
    assert_records(&d, "", "b=2 ");
    assert_int_equal(count(&d, "kept"), 0);
    assert_int_equal(count(&d, "latest"), 1);
    disk_stop(&d);
    disk_execute(&d, "DROP VIEW records; DROP TABLE promises; DROP VIEW log;"
                     "CREATE VIEW log AS SELECT * FROM messages;"
                     "DELETE FROM meta WHERE name = 'promises_lsn'");
    disk_start(&d);
    assert_records(&d, "", "b=2 ");
    assert_int_equal(count(&d, "log"), 1);
    disk_close(&d);
}

/* Without it a flipped bit promises what nobody did. */
static void
a_damaged_one_is_left_out(void **state)
{
    struct disk   d;
    struct writer a = kit_writer(5);
    (void)state;
    disk_open(&d, false);
    disk_put(&d, record(&a, 1, "record: a", "1"), 1);
    disk_put(&d, record(&a, 2, "record: b", "2"), 1);
    assert_int_equal(disk_execute(&d, "UPDATE promises SET body = '3' WHERE key = 'a'"), 1);
    assert_records(&d, "", "b=2 ");
    disk_close(&d);
}

static void
only_a_first_line_with_a_key_counts(void **state)
{
    static const struct {
        const char      *headers, *key;
        enum record_kind kind;
    } row[] = {
        {"record: a/b-1/0\n", "a/b-1/0", RECORD_PUT},
        {"record: a\nmore: b\n", "a", RECORD_PUT},
        {"record-ends: a\n", "a", RECORD_ENDS},
        {"record: a", NULL, RECORD_NONE}, /* half a line */
        {"record: \n", NULL, RECORD_NONE},
        {"record: /a\n", NULL, RECORD_NONE},
        {"record: a/\n", NULL, RECORD_NONE},
        {"record: a//b\n", NULL, RECORD_NONE},
        {"record: A\n", NULL, RECORD_NONE},
        {"record: a~\n", NULL, RECORD_NONE},
        {"meta-record: a\n", NULL, RECORD_NONE},
        {"meta-a: b\nrecord: a\n", NULL, RECORD_NONE},
        {"", NULL, RECORD_NONE},
    };
    char       longest[300] = "record: ";
    struct str key;
    (void)state;
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        assert_int_equal(record_of(str_of(row[i].headers), &key), row[i].kind);
        if (row[i].key)
            assert_true(str_eq(key, str_of(row[i].key)));
    }
    memset(longest + 8, 'a', RECORD_KEY_BYTES_MAX);
    longest[8 + RECORD_KEY_BYTES_MAX] = '\n';
    assert_int_equal(record_of(str_of(longest), &key), RECORD_PUT);
    longest[8 + RECORD_KEY_BYTES_MAX] = 'a';
    longest[9 + RECORD_KEY_BYTES_MAX] = '\n';
    assert_int_equal(record_of(str_of(longest), &key), RECORD_NONE);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(the_newest_record_of_a_key_counts),
        cmocka_unit_test(an_end_takes_what_is_below),
        cmocka_unit_test(a_deletion_stays_as_long_as_its_message),
        cmocka_unit_test(nobody_sees_their_topic),
        cmocka_unit_test(what_an_older_release_stored_counts),
        cmocka_unit_test(a_damaged_one_is_left_out),
        cmocka_unit_test(only_a_first_line_with_a_key_counts),
    };
    kit_quiet();
    return cmocka_run_group_tests_name("promises", test, NULL, NULL);
}
