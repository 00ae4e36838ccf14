#include "core/log/tail.h"

#include "core/types/types_points.h"
#include "tests/core_kit.h"

/* Broken when a reader in memory gets another message than the log has at this lsn. */
static void
finds_the_batch_of_an_lsn(void **state)
{
    (void)state;
    enum { BATCHES = 100, BEFORE = 6 }; /* the ring grows once */
    static const uint32_t size[] = {1, 3, 2, 5};
    struct tail           t;
    struct writer         w = writer_of(7);
    tail_init(&t, BEFORE + 1, SIZE_MAX);
    assert_null(tail_at(&t, BEFORE));
    assert_null(tail_at(&t, BEFORE + 1));
    for (uint32_t i = 0; i < BATCHES; i++) {
        struct batch *b = write_batch(&w, (struct writing){.count = size[i % 4]});
        tail_push(&t, b, i % 2);
        blob_drop(b);
    }
    assert_null(tail_at(&t, BEFORE));
    assert_null(tail_at(&t, t.lsn_end));
    for (uint64_t lsn = BEFORE + 1; lsn < t.lsn_end; lsn++) {
        const struct tail_item *it = tail_at(&t, lsn);
        assert_non_null(it);
        assert_in_range(lsn, it->lsn, it->lsn + it->batch->count - 1);
        assert_int_equal(it->batch->first, it->lsn - BEFORE); /* seq and lsn run together */
        assert_int_equal(it->late, it->batch->count != 1 && it->batch->count != 2);
    }
    assert_ptr_equal(tail_item(&t, BATCHES - 1), tail_at(&t, t.lsn_end - 1));
    tail_fini(&t);
    assert_int_equal(blob_bytes_used(), 0);
}

static void
push(struct tail *t, struct writer *w, size_t body_n)
{
    struct batch *b = write_batch(w, (struct writing){.body_n = body_n});
    tail_push(t, b, false);
    blob_drop(b);
}

/* Broken when it grows beyond its budget, or drops what it says it has. */
static void
is_bounded_by_bytes(void **state)
{
    (void)state;
    struct tail   t;
    struct writer w     = writer_of(7);
    struct batch *first = write_batch(&w, (struct writing){.body_n = 1000});
    size_t        bytes = batch_bytes(first);
    size_t        extra = bytes - blob_bytes(first); /* 0 on a 64-bit machine */
    tail_init(&t, 1, 4 * bytes);
    tail_push(&t, first, false);
    blob_drop(first);
    for (int i = 0; i < 200; i++) {
        push(&t, &w, 1000);
        assert_true(t.bytes <= 4 * bytes);
        assert_int_equal(t.bytes, blob_bytes_used() + t.count * extra);
    }
    assert_int_equal(t.lsn_end, 202);
    assert_true(t.count >= 3);
    assert_int_equal(t.lsn_first, 202 - t.count);
    assert_null(tail_at(&t, t.lsn_first - 1));
    assert_int_equal(tail_at(&t, t.lsn_first)->batch->first, t.lsn_first);
    tail_set_max(&t, 2 * bytes); /* less, from now on */
    assert_true(t.bytes <= 2 * bytes && t.count > 0);
    assert_int_equal(t.bytes, blob_bytes_used() + t.count * extra);
    tail_set_max(&t, 0);
    assert_int_equal(t.count, 1);
    assert_non_null(tail_at(&t, 201));
    tail_set_max(&t, 4 * bytes);
    push(&t, &w, 5 * bytes); /* larger than all that it may: it is about to be delivered */
    assert_int_equal(t.count, 1);
    assert_int_equal(t.lsn_first, 202);
    assert_non_null(tail_at(&t, 202));
    tail_trim(&t, 0);
    assert_int_equal(blob_bytes_used(), 0);
    assert_int_equal(t.lsn_first, 203);
    assert_null(tail_at(&t, 202));
    push(&t, &w, 10); /* and it begins anew */
    assert_int_equal(tail_at(&t, 203)->batch->first, 203);
    tail_fini(&t);
}

/* Broken when readers in memory are given what retention took, or lose what it left. */
static void
what_is_gone_from_the_log_is_gone_here(void **state)
{
    (void)state;
    struct tail   t;
    struct writer w = writer_of(7);
    tail_init(&t, 1, SIZE_MAX);
    for (int i = 0; i < 10; i++)
        push(&t, &w, 10);
    tail_drop_below(&t, 4);
    assert_null(tail_at(&t, 3));
    assert_int_equal(tail_at(&t, 4)->batch->first, 4);
    assert_int_equal(t.lsn_first, 4);
    tail_drop_below(&t, 100);
    assert_int_equal(t.count, 0);
    assert_int_equal(t.lsn_first, 11);
    assert_int_equal(blob_bytes_used(), 0);
    tail_fini(&t);
}

/* Broken when long messages that came as digests, and are fetched, take more memory than all may.
 */
static void
what_is_mended_is_bounded_too(void **state)
{
    enum { COUNT = 8, BODY = 1000 };
    (void)state;
    struct tail   t;
    struct writer w = writer_of(7);
    struct batch *whole[COUNT];
    for (int i = 0; i < COUNT; i++)
        whole[i] = write_batch(&w, (struct writing){.body_n = BODY});
    tail_init(&t, 1, COUNT / 2 * batch_bytes(whole[0]));
    for (int i = 0; i < COUNT; i++) {
        const struct batch      *from  = whole[i];
        const struct msg         msg   = {.flags = MSG_DIGEST_ONLY, .digest = from->msg->digest};
        const struct batch_parts parts = {.stream        = 7,
                                          .first         = from->first,
                                          .prev          = from->prev,
                                          .lamport_first = from->lamport_first,
                                          .wall          = from->wall,
                                          .origin        = from->origin,
                                          .msg           = &msg,
                                          .count         = 1};
        struct batch            *b     = batch_make(&parts);
        tail_push(&t, b, false);
        blob_drop(b);
    }
    assert_int_equal(t.count, COUNT);
    for (int i = 0; i < COUNT; i++) {
        tail_mend(&t, whole[i]);
        assert_true(t.bytes <= t.bytes_max);
    }
    assert_in_range(t.count, COUNT / 2 - 1, COUNT / 2);
    assert_ptr_equal(tail_at(&t, COUNT)->batch, whole[COUNT - 1]);
    for (int i = 0; i < COUNT; i++)
        blob_drop(whole[i]);
    tail_fini(&t);
    assert_int_equal(blob_bytes_used(), 0);
}

/* Broken if readers in memory get the rulings of another batch, or ones that have changed since. */
static void
the_newest_item_gets_a_copy_of_the_rulings(void **state)
{
    (void)state;
    struct tail    t;
    struct writer  w       = writer_of(7);
    struct rulings rulings = {{RULING_OUTRANKED}};
    tail_init(&t, 1, SIZE_MAX);
    push(&t, &w, 1);
    push(&t, &w, 1);
    tail_set_rulings(&t, &rulings);
    rulings = (struct rulings){0};
    push(&t, &w, 1);
    for (uint64_t lsn = 1; lsn <= 3; lsn++)
        assert_int_equal(rulings_at(tail_at(&t, lsn)->rulings, 0),
                         lsn == 2 ? RULING_OUTRANKED : RULING_NONE);
    tail_fini(&t);
}

/* Broken if an import, which no subscriber reads, fills all the memory that the tail may have. */
static void
imported_points_do_not_make_a_large_tail_larger(void **state)
{
    enum { BODY_BYTES = 200000, LARGE_BYTES = 5 << 20 };
    (void)state;
    struct tail   t;
    struct writer w = writer_of(7);
    tail_init(&t, 1, SIZE_MAX);
    while (t.bytes < LARGE_BYTES)
        push(&t, &w, BODY_BYTES);
    assert_non_null(tail_at(&t, 1));
    const size_t before = t.bytes;
    for (int i = 0; i < 3; i++) {
        struct batch *b =
            write_batch(&w, (struct writing){.topic = POINTS_TOPIC, .body_n = BODY_BYTES});
        tail_push(&t, b, false);
        assert_ptr_equal(tail_at(&t, t.lsn_end - 1)->batch, b);
        assert_true(t.bytes <= before);
        blob_drop(b);
    }
    tail_fini(&t);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds_the_batch_of_an_lsn),
        cmocka_unit_test(is_bounded_by_bytes),
        cmocka_unit_test(what_is_gone_from_the_log_is_gone_here),
        cmocka_unit_test(what_is_mended_is_bounded_too),
        cmocka_unit_test(the_newest_item_gets_a_copy_of_the_rulings),
        cmocka_unit_test(imported_points_do_not_make_a_large_tail_larger),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
