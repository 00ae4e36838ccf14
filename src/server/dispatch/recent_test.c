/* Tests the cache of messages that the coordinator has just read. */
#include "server/dispatch/recent.h"

#include "base/blob.h"
#include "tests/unit.h"

/* The messages first..last, in one blob. */
static void
add(struct recent *r, uint64_t first, uint64_t last, size_t bytes)
{
    struct entry e = {.blob = blob_new(bytes), .origin = STR("elsewhere")};
    for (e.lsn = first; e.lsn <= last; e.lsn++)
        recent_add(r, &e);
    blob_drop(e.blob);
}

/* Broken if a worker gets a different message than it was granted, or if a blob is never
 * released. */
static void
messages_are_found_in_order(void **state)
{
    size_t        bytes = 0, before = blob_bytes_used();
    struct recent r = {.bytes = &bytes};
    (void)state;
    assert_null(recent_find(&r, 1));
    add(&r, 1, 3, 100);
    assert_int_equal(recent_find(&r, 3)->lsn, 3);
    add(&r, 5, 20, 1000);                       /* the ring grows while it wraps around */
    recent_add(&r, &(struct entry){.lsn = 21}); /* without a blob it cannot be cached */
    assert_null(recent_find(&r, 2));
    assert_null(recent_find(&r, 4));
    assert_int_equal(bytes, blob_bytes(recent_find(&r, 5)->blob));
    for (uint64_t lsn = 5; lsn <= 20; lsn++)
        assert_true(recent_find(&r, lsn)->lsn == lsn && recent_find(&r, lsn)->origin.n == 0);
    recent_tick(&r);
    assert_true(bytes > 0);
    recent_tick(&r);
    assert_true(bytes == 0 && blob_bytes_used() == before);
    assert_null(recent_find(&r, 21));
}

/* Broken if groups whose workers are at other brokers take memory without bound. */
static void
it_has_limits(void **state)
{
    size_t        bytes = 0;
    struct recent one = {.bytes = &bytes}, other = {.bytes = &bytes};
    (void)state;
    add(&one, 1, RECENT_MAX + 1, RECENT_BYTES_MAX / 2 + 1);
    add(&other, 1, 1, RECENT_BYTES_MAX / 2);
    assert_null(recent_find(&other, 1));
    assert_null(recent_find(&one, 1));
    assert_non_null(recent_find(&one, 2));
    recent_clear(&one);
    assert_int_equal(bytes, 0);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_are_found_in_order),
        cmocka_unit_test(it_has_limits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
