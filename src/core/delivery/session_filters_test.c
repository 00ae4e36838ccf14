#include "core/delivery/session.h"

#include "core/types/types_record.h"
#include "tests/session_kit.h"

static void
change(struct desk *d, struct session *s, struct str add, struct str drop)
{
    struct filter_change c = {&add, &drop, add.n > 0, drop.n > 0};
    assert_int_equal(session_change_filters(&d->all, s, &c), ERR_OK);
}

/* Broken if a client that adds a filter loses its position, or one that unsubscribes still gets
 * messages. */
static void
filters_change_in_place(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(7);
    open_desk(&d, 1 << 20);
    struct session *s = subscribe_at(&d, "a", &VECTOR({7, 0}));
    store(&d, write_batch(&w, (struct writing){.topic = "a"}));
    change(&d, s, STR("b"), STR(""));
    change(&d, s, STR("b"), STR("none")); /* nothing new */
    store(&d, write_batch(&w, (struct writing){.topic = "b"}));
    assert_next(&d, s, 7, 1);
    assert_next(&d, s, 7, 2);
    change(&d, s, STR("c"), STR("a"));
    store(&d, write_batch(&w, (struct writing){.topic = "a"}));
    store(&d, write_batch(&w, (struct writing){.topic = "c"}));
    assert_next(&d, s, 7, 4);
    assert_quiet(&d, s);
    assert_int_equal(subs_count(&d.all.subs), 2);
    close_desk(&d);
    assert_int_equal(blob_bytes_used(), 0);
}

/* Broken if a client that comes back misses what came meanwhile, or gets it twice. */
static void
a_place_is_found_again(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(7);
    open_desk(&d, 1); /* all but the newest is on disk alone */
    struct session *s = subscribe_at(&d, "t", &VECTOR({7, 0}));
    assert_int_equal(session_lsn(s, &d.j), 1);
    store(&d, write_batch(&w, (struct writing){.count = 4}));
    store(&d, write_batch(&w, (struct writing){.topic = "other"}));
    sessions_page(&d.all, pool_handle(s), assert_reads(&d, s, READ_AT_LSN));
    assert_next(&d, s, 7, 1);
    assert_next(&d, s, 7, 2);
    uint64_t lsn = session_lsn(s, &d.j);
    assert_int_equal(lsn, 3);
    session_close(&d.all, s);

    s = subscribe(&d, "t", 2);
    session_start_lsn(&d.all, s, &d.j, lsn);
    sessions_page(&d.all, pool_handle(s), assert_reads(&d, s, READ_AT_LSN));
    assert_next(&d, s, 7, 3);
    assert_next(&d, s, 7, 4);
    assert_quiet(&d, s);
    assert_int_equal(session_lsn(s, &d.j), 6);
    close_desk(&d);
}

/* Broken if a client with more filters than one question to the disk can name misses something. */
static void
many_filters_find_all_on_disk(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(7);
    char          name[FILTERS_MAX + 1][8];
    open_desk(&d, 1);
    store(&d, write_batch(&w, (struct writing){.topic = "f0"}));
    store(&d, write_batch(&w, (struct writing){.topic = "f16"}));
    store(&d, write_batch(&w, (struct writing){.topic = "other"}));
    struct session *s = subscribe(&d, "none", 1);
    session_start_lsn(&d.all, s, &d.j, 1);
    for (int i = 0; i <= FILTERS_MAX; i++) {
        snprintf(name[i], sizeof name[i], "f%d", i);
        change(&d, s, str_of(name[i]), STR(""));
    }
    sessions_page(&d.all, pool_handle(s), assert_reads(&d, s, READ_AT_LSN));
    assert_next(&d, s, 7, 1);
    assert_next(&d, s, 7, 2);
    assert_quiet(&d, s);
    close_desk(&d);
}

/* Broken if a client that leaves right after it passed what retention removed misses the next
 * message. */
static void
a_place_behind_a_gap_is_before_the_next_message(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(7);
    open_desk(&d, 1);
    for (int i = 0; i < 4; i++)
        store(&d, write_one(&w));
    retain(&d, 2);
    struct session *s = subscribe(&d, "t", 1);
    session_start_lsn(&d.all, s, &d.j, 1);
    assert_int_equal(session_lsn(s, &d.j), 1);
    sessions_page(&d.all, pool_handle(s), assert_reads(&d, s, READ_AT_LSN));
    assert_gap(&d, s, 7, 1, 2);
    assert_int_equal(session_lsn(s, &d.j), 3);
    assert_next(&d, s, 7, 3);
    assert_int_equal(session_lsn(s, &d.j), 4);
    assert_next(&d, s, 7, 4);
    assert_int_equal(session_lsn(s, &d.j), 5);
    close_desk(&d);
}

/* Broken if a client with thousands of filters holds up all others when it leaves, or if it is
 * delivered to meanwhile. */
static void
thousands_of_filters_leave_over_several_turns(void **state)
{
    (void)state;
    enum { MANY = 2500 };
    static char       name[MANY][8];
    static struct str filter[MANY];
    struct desk       d;
    struct session   *s = NULL;
    struct writer     w = writer_of(7);
    open_desk(&d, 1 << 20);
    for (int i = 0; i < MANY; i++)
        filter[i] = (struct str){(uint8_t *)name[i], (size_t)snprintf(name[i], 8, "t%d", i)};
    assert_int_equal(session_open(&d.all, filter, MANY, 1, &s), ERR_OK);
    assert_int_equal(session_start_at(&d.all, s, &d.j, &VECTOR({7, 0}), 0), ERR_OK);
    uint64_t handle = pool_handle(s);
    session_close(&d.all, s);
    assert_null(sessions_find(&d.all, handle));
    assert_int_equal(subs_count(&d.all.subs), MANY - 1000);
    store(&d, write_batch(&w, (struct writing){.topic = "t1"}));
    come_live(&d, "t1", 1);
    assert_null(sessions_next_ready(&d.all));
    sessions_tidy(&d.all);
    assert_int_equal(subs_count(&d.all.subs), MANY - 2000);
    sessions_tidy(&d.all);
    assert_int_equal(subs_count(&d.all.subs), 0);
    assert_int_equal(d.all.pool.used, 0);
    sessions_tidy(&d.all);
    assert_int_equal(session_open(&d.all, filter, MANY, 1, &s), ERR_OK);
    session_close(&d.all, s); /* the broker ends before it is gone */
    close_desk(&d);
    assert_int_equal(blob_bytes_used(), 0);
}

/* Broken if a client that subscribes to everything gets the brokers' internal messages. */
static void
records_are_for_no_client(void **state)
{
    (void)state;
    struct desk   d;
    struct writer w = writer_of(7);
    open_desk(&d, 0); /* all lies on disk alone */
    store(&d, write_batch(&w, (struct writing){.topic = RECORD_TOPIC}));
    store(&d, write_batch(&w, (struct writing){.topic = "a"}));
    struct session *s = subscribe_at(&d, "#", &VECTOR({7, 0}));
    sessions_page(&d.all, pool_handle(s), assert_reads(&d, s, READ_AT_VECTOR));
    assert_next(&d, s, 7, 2);
    assert_quiet(&d, s);
    close_desk(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(filters_change_in_place),
        cmocka_unit_test(a_place_is_found_again),
        cmocka_unit_test(thousands_of_filters_leave_over_several_turns),
        cmocka_unit_test(many_filters_find_all_on_disk),
        cmocka_unit_test(a_place_behind_a_gap_is_before_the_next_message),
        cmocka_unit_test(records_are_for_no_client),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
