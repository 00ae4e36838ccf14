/* The newest messages of topics: flipped bits in them, and which of them peers still keep. */
#include "base/trace.h"
#include "tests/store_kit.h"

static void
commit(struct disk *d, enum commit_kind kind, struct batch *b)
{
    struct commit        c = {.kind = kind, .batch = b};
    struct commit_result r;
    disk_commit(d, &c, 1, 7777, &r);
    assert_int_equal(r.err, ERR_OK);
}

/* Of "t"; 0: what there is of it cannot be read. */
static void
assert_newest(const struct disk *d, uint64_t seq, const char *after)
{
    struct page *p = NULL;
    enum err     e = store_latest(d->s, STR("t"), &p);
    if (e != (seq > 0 ? ERR_OK : ERR_CORRUPT) || (p && p->entry->mark.seq != seq))
        fail_msg("%d, message %d after %s", e, p ? (int)p->entry->mark.seq : 0, after);
    page_drop(p);
}

/* Without it a broker whose newest message of a topic is damaged answers otherwise than one that
 * got its digest alone from it; or goes on with the older one when it is mended. */
static void
the_newest_is_one_that_can_be_read(void **state)
{
    static const char *const wound[] = {
        "UPDATE messages SET body = 'x' WHERE lsn = 4",
        "UPDATE messages SET headers = 'a: b' WHERE lsn = 4",
        "UPDATE messages SET seq = seq + 1 WHERE lsn = 4",
        "UPDATE messages SET lamport = lamport + 8 WHERE lsn = 4",
        "DELETE FROM messages WHERE lsn = 4",
    };
    (void)state;
    for (size_t i = 0; i < 2 * sizeof wound / sizeof *wound; i++) {
        struct disk   d;
        struct writer w = kit_writer(7);
        disk_open(&d, false);
        disk_put(&d, kit_batch(&w, 2, "t"), 1);
        struct batch *b = kit_batch(&w, 2, "t");
        blob_keep(b);
        disk_put(&d, b, 1);
        assert_newest(&d, 4, "nothing");
        assert_true(disk_execute(&d, wound[i / 2]) > 0);
        for (int round = 0; round < 2; round++) {
            assert_newest(&d, 3, wound[i / 2]);
            if (i % 2)
                disk_restart(&d);
        }
        commit(&d, COMMIT_REPAIR, b);
        assert_newest(&d, 4, wound[i / 2]);
        disk_restart(&d);
        assert_newest(&d, 4, wound[i / 2]);
        blob_drop(b);
        disk_close(&d);
    }
}

/* Without it what is damaged in `kept` stays so, or is believed, though a peer tells what it
 * was. */
static void
what_is_kept_is_dropped_or_mended(void **state)
{
    static const char *const wound[] = {
        "UPDATE kept SET body = 'x'",
        "UPDATE kept SET headers = 'x: y'",
        "UPDATE kept SET digest = 7",
        "UPDATE kept SET seq = seq + 1",
        "UPDATE kept SET stream = stream + 1",
        "UPDATE kept SET topic = topic + 64",
        "UPDATE kept SET digest = zeroblob(16)",
    };
    (void)state;
    for (size_t i = 0; i < sizeof wound / sizeof *wound; i++) {
        struct disk   d;
        struct writer w = kit_writer(7);
        disk_open(&d, false);
        struct batch *b = kit_batch(&w, 1, "t");
        commit(&d, COMMIT_LATEST, b);
        assert_newest(&d, 1, "nothing");
        assert_true(disk_execute(&d, wound[i]) > 0);
        for (int round = 0; round < 3; round++)
            assert_newest(&d, 0, wound[i]);
        commit(&d, COMMIT_LATEST, b);
        assert_newest(&d, 1, wound[i]);
        blob_drop(b);
        disk_close(&d);
    }
}

/* Broken if the store takes only the first message of a batch from a backfill, or takes a digest
 * for a message. */
static void
each_message_of_a_backfill_counts(void **state)
{
    (void)state;
    struct disk   d;
    struct writer w = kit_writer(7);
    disk_open(&d, false);
    struct batch    *whole = kit_batch(&w, 3, "t");
    const struct msg msg[] = {
        whole->msg[0], whole->msg[1], {.flags = MSG_DIGEST_ONLY, .digest = whole->msg[2].digest}};
    struct batch *partial = batch_with_messages(whole, msg);
    commit(&d, COMMIT_LATEST, partial);
    assert_newest(&d, 2, "a batch that ends with a digest");
    commit(&d, COMMIT_LATEST, whole);
    disk_restart(&d);
    assert_newest(&d, 3, "the whole batch");
    blob_drop(partial);
    blob_drop(whole);
    disk_close(&d);
}

static void
leave_out(struct disk *d, const struct mark *mark, uint32_t count)
{
    struct mark_list *list = blob_new(sizeof *list + count * sizeof *mark);
    list->count            = count;
    for (uint32_t i = 0; i < count; i++)
        list->at[i] = mark[i];
    struct commit        c = {.kind = COMMIT_LEFT_OUT, .left_out = list};
    struct commit_result r;
    disk_commit(d, &c, 1, 7777, &r);
    assert_int_equal(r.err, ERR_OK);
    blob_drop(list);
}

/* Without it a broker that is started again never asks for what did not fit on its disk. */
static void
what_is_left_out_is_known_after_a_restart(void **state)
{
    static const struct mark mark[] = {{7, 39}, {UINT64_MAX, 1}};
    static const char        rows[] = "SELECT count(*) FROM meta WHERE name = 'left_out'";
    (void)state;
    struct disk d;
    disk_open(&d, false);
    assert_null(d.found->left_out);
    leave_out(&d, mark, 1);
    leave_out(&d, mark, 2);
    disk_restart(&d);
    assert_int_equal(d.found->left_out->count, 2);
    assert_memory_equal(d.found->left_out->at, mark, sizeof mark);
    for (int i = 0; i < 2; i++) { /* a flipped bit names no other stream */
        disk_execute(&d, i ? "UPDATE meta SET value = x'00' WHERE name = 'left_out'"
                           : "UPDATE meta SET value = substr(value, 1, 9) || x'01' || substr(value,"
                             " 11) WHERE name = 'left_out'");
        disk_restart(&d);
        assert_null(d.found->left_out);
    }
    leave_out(&d, mark, 0);
    assert_int_equal(disk_number(&d, rows), 0);
    disk_close(&d);
}

/* Broken if a restart forgets the ranges of removed digests, or if one list replaces the other. */
static void
the_backfill_list_is_saved_separately(void **state)
{
    (void)state;
    struct disk d;
    disk_open(&d, false);
    struct mark_list *list = blob_new(sizeof *list + sizeof *list->at);
    list->count            = 1;
    list->at[0]            = (struct mark){7, 2};
    struct commit        c = {.kind = COMMIT_BACKFILL, .backfill = list};
    struct commit_result r;
    disk_commit(&d, &c, 1, 7777, &r);
    assert_int_equal(r.err, ERR_OK);
    leave_out(&d, NULL, 0);
    disk_restart(&d);
    assert_null(d.found->left_out);
    assert_int_equal(d.found->backfill->count, 1);
    assert_memory_equal(d.found->backfill->at, list->at, sizeof *list->at);
    blob_drop(list);
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(what_is_left_out_is_known_after_a_restart),
        cmocka_unit_test(the_backfill_list_is_saved_separately),
        cmocka_unit_test(the_newest_is_one_that_can_be_read),
        cmocka_unit_test(what_is_kept_is_dropped_or_mended),
        cmocka_unit_test(each_message_of_a_backfill_counts),
    };
    kit_quiet();
    return cmocka_run_group_tests_name("newest", test, NULL, NULL);
}
