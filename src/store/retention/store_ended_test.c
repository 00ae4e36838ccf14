/* Streams that peers retired must survive a restart, after which no peer may remember them. */
#include "tests/store_kit.h"

static void
put_ended(struct disk *d, uint64_t stream, uint64_t head)
{
    struct ended_list   *list = blob_new(sizeof *list + sizeof(struct ended));
    struct commit_result r;
    list->count = 1;
    list->at[0] = (struct ended){.stream = stream, .head = head, .stamp = 9, .quiet_ms = 100};
    disk_commit(d, &(struct commit){.kind = COMMIT_ENDED, .ended = list}, 1, 1, &r);
    assert_int_equal(r.err, ERR_OK);
    blob_drop(list);
}

/* Broken when old alarms come back as new ones once all brokers were off. */
static void
they_are_found_at_a_start(void **state)
{
    struct disk d;
    disk_open(&d, *state != NULL);
    assert_int_equal(d.found->ended_count, 0);
    put_ended(&d, 7, 2);
    put_ended(&d, 8, 3);
    put_ended(&d, 7, 4);
    for (int round = 0; round < 2; round++) {
        disk_restart(&d);
        assert_int_equal(d.found->ended_count, 2);
        for (uint32_t i = 0; i < 2; i++) {
            const struct ended *e = &d.found->ended[i];
            assert_int_equal(e->head, e->stream == 7 ? 4 : 3);
            assert_int_equal(e->stamp, 9);
            assert_int_equal(e->quiet_ms, 100);
        }
    }
    disk_close(&d);
}

/* Broken when a flipped bit ends a stream that goes on. */
static void
a_damaged_row_is_left_out(void **state)
{
    struct disk d;
    (void)state;
    disk_open(&d, false);
    put_ended(&d, 7, 2);
    put_ended(&d, 8, 3);
    disk_stop(&d);
    disk_execute(&d, "UPDATE ended SET seq = seq + 1024 WHERE stream = 7");
    disk_start(&d);
    assert_int_equal(d.found->ended_count, 1);
    assert_int_equal(d.found->ended[0].stream, 8);
    disk_close(&d);
}

/* Broken when a peer can fill the disk with them, or when old ones keep new ones out for ever. */
static void
there_are_not_too_many(void **state)
{
    struct disk   d;
    struct writer w = kit_writer(5);
    (void)state;
    disk_open(&d, false);
    disk_put(&d, kit_batch(&w, 2, "t"), 1);
    disk_stop(&d);
    disk_execute(&d, "WITH n(i) AS (SELECT 1001 UNION ALL SELECT i + 1 FROM n WHERE i < 66536)"
                     " INSERT INTO ended SELECT i, 1, 1, 1, 1 FROM n");
    disk_start(&d);
    put_ended(&d, 7, 2);
    disk_stop(&d);
    disk_execute(&d, "UPDATE ended SET stream = 5 WHERE stream = 1001"); /* which has more here */
    disk_start(&d);
    assert_int_equal(d.found->ended_count, 0);
    put_ended(&d, 8, 2);
    disk_restart(&d);
    assert_int_equal(d.found->ended_count, 1);
    assert_int_equal(d.found->ended[0].stream, 8);
    disk_close(&d);
}

int
main(void)
{
    static int              in_memory;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(they_are_found_at_a_start),
        {"they_are_found_at_a_start (memory)", they_are_found_at_a_start, NULL, NULL, &in_memory},
        cmocka_unit_test(a_damaged_row_is_left_out),
        cmocka_unit_test(there_are_not_too_many),
    };
    kit_quiet();
    return cmocka_run_group_tests_name("store_ended", tests, NULL, NULL);
}
