/* Comparing the records of two brokers: one asks, the other answers, and the first stores the
 * answer. */
#include "tests/long_test.h"
#include "tests/record_kit.h"

#include "core/types/types_compare.h"

/* Both get the same batch. */
static void
put_both(struct disk *a, struct disk *b, struct batch *batch)
{
    blob_keep(batch);
    disk_put(a, batch, 1000);
    disk_put(b, batch, 1000);
}

static struct record_set *
read_records(struct disk *d, enum read_start start, const struct record_set *about)
{
    struct record_set *blob = record_set_copy(about);
    struct page       *p    = disk_read(d, &(struct read){.start = start, .want_ctx = blob});
    struct record_set *got  = p->records;
    blob_keep(got);
    page_drop(p);
    blob_drop(blob);
    return got;
}

static void
store_records(struct disk *d, struct record_set *set)
{
    struct commit_result r;
    disk_commit(d, &(struct commit){.kind = COMMIT_RECORDS, .records = set}, 1, 1000, &r);
    assert_int_equal(r.err, ERR_OK);
}

/* How many rows came. */
static uint32_t
compare(struct disk *asks, struct disk *answers)
{
    struct record_set  from = {0};
    struct record_set *seen = NULL, *answer = NULL;
    uint32_t           rows = 0;
    do {
        struct record_set *ask = read_records(asks, READ_SUMS, &from);
        assert_true(record_set_is_valid(ask));
        struct record_set *last = answer;
        answer                  = read_records(answers, READ_RECORDS, ask);
        assert_true(record_set_is_valid(answer));
        store_records(asks, answer);
        rows += answer->rows;
        from.after = answer->upto;
        if (!seen)
            seen = record_set_copy(&(struct record_set){.seen  = answer->seen,
                                                        .seens = answer->seens,
                                                        .run   = answer->run,
                                                        .runs  = answer->runs});
        blob_drop(last);
        blob_drop(ask);
    } while (answer->upto.n > 0);
    seen->ends = true;
    store_records(asks, seen);
    blob_drop(answer);
    blob_drop(seen);
    return rows;
}

/* Without it a broker that was told of a gap knows nothing of the records that lay in it, or brings
 * back at others what was deleted there. */
static void
what_lay_in_a_gap_comes(void **state)
{
    struct disk   a, b;
    struct writer w = kit_writer(5), other = kit_writer(9);
    disk_open(&a, *state != NULL);
    disk_open(&b, *state != NULL);
    put_both(&a, &b, record(&other, 1, "record: gone", "1"));
    put_both(&a, &b, record(&other, 2, "record: stays", "1"));
    struct writer gap = w;
    disk_put(&a, record(&w, 10, "record: new", "1"), 1000);
    disk_put(&a, record(&w, 11, "record: gone", ""), 1000);
    disk_put(&b, kit_gap(&gap, 2, NULL, 0), 1000);
    gap.chain = w.chain;
    disk_restart(&b);
    assert_int_equal(compare(&a, &b), 2); /* b does not know better, and says so */
    assert_records(&a, "", "new=1 stays=1 ");
    assert_int_equal(compare(&b, &a), 2);
    assert_records(&b, "", "new=1 stays=1 ");
    assert_int_equal(compare(&b, &a), 0);
    assert_int_equal(compare(&a, &b), 0);
    disk_close(&a);
    disk_close(&b);
}

/* Without it what was deleted long ago comes back from a broker that was off, or from the log that
 * a new one gets after the records. */
static void
what_was_deleted_stays_so(void **state)
{
    const struct retention all = {.age_ms = 1};
    struct disk            a, b, c;
    struct writer          w = kit_writer(5), late = kit_writer(3);
    disk_open(&a, *state != NULL);
    disk_open(&b, *state != NULL);
    disk_open(&c, *state != NULL);
    struct batch *old = record(&w, 1, "record: x", "old");
    blob_keep(old);
    put_both(&a, &b, old);
    disk_put(&a, record(&w, 2, "record: x", ""), 1000);
    disk_put(&a, record(&w, 3, "record: y", "new"), 1000);
    retained_drop(disk_retain(&a, &all, 5000)); /* and nothing says any more that x was deleted */
    struct batch *mine = record(&late, 1, "record: mine", "new");
    disk_put(&b, mine, 1000);
    assert_int_equal(compare(&a, &b), 2);
    assert_records(&a, "", "mine=new y=new ");
    assert_int_equal(compare(&b, &a), 2);
    assert_records(&b, "", "mine=new y=new ");
    /* A new broker has the records before the log. */
    assert_int_equal(compare(&c, &a), 2);
    assert_records(&c, "", "mine=new y=new ");
    disk_restart(&c);
    disk_put(&c, old, 1000);
    assert_records(&c, "", "mine=new y=new ");
    disk_close(&a);
    disk_close(&b);
    disk_close(&c);
}

/* Broken when a deleted record comes back, because the log brings it during a comparison. */
static void
the_log_revives_no_record_during_a_comparison(void **state)
{
    struct disk   peer, early, late;
    struct writer w = kit_writer(5);
    disk_open(&peer, *state != NULL);
    disk_open(&early, *state != NULL);
    disk_open(&late, *state != NULL);
    struct batch *old = record(&w, 1, "record: x", "old");
    struct batch *end = record(&w, 2, "record: x", "");
    blob_keep(old);
    blob_keep(end);
    disk_put(&peer, old, 1000);
    disk_put(&peer, end, 1000);
    struct record_set *ask    = read_records(&early, READ_SUMS, &(struct record_set){0});
    struct record_set *answer = read_records(&peer, READ_RECORDS, ask);
    /* One broker gets the record after the answer, and the other one before it. */
    store_records(&late, answer);
    put_both(&early, &late, old);
    assert_records(&late, "", "");
    store_records(&early, answer);
    answer->ends = true;
    store_records(&early, answer);
    disk_put(&early, end, 1000);
    assert_records(&early, "", "");
    blob_drop(ask);
    blob_drop(answer);
    disk_close(&peer);
    disk_close(&early);
    disk_close(&late);
}

/* Broken when a deleted record stays at one broker for ever, because an earlier message of its
 * stream is lost at all brokers. */
static void
a_lost_message_hides_no_deletion(void **state)
{
    struct disk   a, b, c;
    struct writer w = kit_writer(5), other = kit_writer(9);
    disk_open(&a, *state != NULL);
    disk_open(&b, *state != NULL);
    disk_open(&c, *state != NULL);
    struct writer all = w;
    put_both(&a, &b, kit_gap(&w, 1, NULL, 0));
    put_both(&a, &b, record(&w, 10, "record: x", "old"));
    struct writer gap = other;
    disk_put(&a, record(&other, 11, "record: x", ""), 1000);
    disk_put(&b, kit_gap(&gap, 1, NULL, 0), 1000);
    /* c has gaps for everything.  It learns of the deletion from a, and must not take x from b. */
    disk_put(&c, kit_gap(&all, 2, NULL, 0), 1000);
    compare(&c, &a);
    disk_restart(&c);
    compare(&c, &b);
    assert_records(&c, "", "");
    compare(&b, &a);
    assert_records(&b, "", "");
    disk_close(&a);
    disk_close(&b);
    disk_close(&c);
}

/* Without it a comparison of many records ends early, or sends those that both have. */
LONG_TEST(many_are_compared_in_parts);
static void
many_are_compared_in_parts(void **state)
{
    enum { MANY = 6000 };
    struct disk   a, b;
    struct writer w = kit_writer(5), late = kit_writer(9);
    char          line[32];
    disk_open(&a, *state != NULL);
    disk_open(&b, *state != NULL);
    for (unsigned i = 0; i < MANY; i++) {
        snprintf(line, sizeof line, "record: k/%u", i * 7919 % MANY);
        disk_put(&a, record(&w, i + 1, line, "x"), 1000);
    }
    assert_int_equal(compare(&b, &a), MANY);
    assert_int_equal(compare(&b, &a), 0);
    disk_put(&a, record(&w, MANY + 1, "record: k/1", "new"), 1000);
    disk_put(&b, record(&late, 1, "record: k/2a", "late"), 1000);
    assert_in_range(compare(&b, &a), 1, 3 * RECORD_SUM_ROWS);
    assert_in_range(compare(&a, &b), 1, 3 * RECORD_SUM_ROWS);
    assert_int_equal(compare(&b, &a), 0);
    assert_int_equal(compare(&a, &b), 0);
    disk_close(&a);
    disk_close(&b);
}

/* Without it a flipped bit deletes a record at all other brokers, or lives on at this one. */
static void
a_damaged_row_is_mended(void **state)
{
    struct disk   a, b;
    struct writer w = kit_writer(5);
    struct page  *p = NULL;
    (void)state;
    disk_open(&a, false);
    disk_open(&b, false);
    put_both(&a, &b, record(&w, 1, "record: x", "1"));
    put_both(&a, &b, record(&w, 2, "record: y", "1"));
    assert_int_equal(disk_execute(&b, "UPDATE promises SET key = 'z' WHERE key = 'x'"), 1);
    struct record_set *ask  = read_records(&a, READ_SUMS, &(struct record_set){0});
    struct read        read = {.start = READ_RECORDS, .want_ctx = ask};
    assert_int_equal(store_read(b.r, &read, &p), ERR_NOTFOUND);
    blob_drop(ask);
    assert_int_equal(compare(&b, &a), 2);
    assert_records(&b, "", "x=1 y=1 ");
    assert_int_equal(compare(&a, &b), 0);
    disk_close(&a);
    disk_close(&b);
}

int
main(void)
{
    static int memory;
#define ON_BOTH(test)                                                                              \
    cmocka_unit_test(test),                                                                        \
    {                                                                                              \
#test " (memory)", test, NULL, NULL, &memory                                               \
    }
    const struct CMUnitTest test[] = {
        ON_BOTH(what_lay_in_a_gap_comes),
        ON_BOTH(what_was_deleted_stays_so),
        ON_BOTH(a_lost_message_hides_no_deletion),
        ON_BOTH(many_are_compared_in_parts),
        ON_BOTH(the_log_revives_no_record_during_a_comparison),
        cmocka_unit_test(a_damaged_row_is_mended),
    };
    kit_quiet();
    return cmocka_run_group_tests_name("records", test, NULL, NULL);
}
