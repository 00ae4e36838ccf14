#include "front/mqtt/flight.h"

#include "base/mem.h"
#include "tests/unit.h"

/* Broken if two messages to a client have the same packet id, or a flight that has ended is still
 * found. */
static void
identifiers_pass_over_those_in_flight(void **state)
{
    (void)state;
    struct flights f    = {0};
    uint16_t       kept = flight_add(&f, 7, false)->id;
    assert_int_equal(kept, 1);
    for (uint32_t i = 0; i < 2 * UINT16_MAX; i++) {
        struct flight *next = flight_add(&f, i, true);
        assert_int_not_equal(next->id, 0);
        assert_int_not_equal(next->id, kept);
        flight_end(&f, next);
        assert_null(flight_find(&f, next->id));
    }
    assert_int_equal(flight_find(&f, kept)->lsn, 7);
    assert_null(flight_find(&f, 0));
    flights_free(&f);
    assert_null(flight_find(&f, kept));
}

/* Broken if a client that reconnects receives its messages in a different order than before. */
static void
flights_keep_their_order(void **state)
{
    (void)state;
    struct flights f = {.id_last = UINT16_MAX - 10};
    assert_null(flights_sorted(&f));
    for (uint32_t i = 0; i < FLIGHTS_MAX; i++)
        flight_add(&f, i + 1, i % 2 == 0);
    struct flight *list = flights_sorted(&f);
    for (uint32_t i = 0; i < FLIGHTS_MAX; i++) {
        assert_int_equal(list[i].lsn, i + 1);
        assert_int_equal(list[i].wants_pubrec, i % 2 == 0);
        assert_int_equal(flight_find(&f, list[i].id)->lsn, list[i].lsn);
    }
    mem_free(list);
    flights_free(&f);
}

/* Broken if awaited flights with the ids of another range keep new messages from a client. */
static void
awaited_flights_leave_the_window_free(void **state)
{
    (void)state;
    struct flights f = {.id_first = 32768, .id_count = 2, .id_last = 32769};
    for (uint16_t id = 1; id <= 8; id++)
        flight_put(&f, id, 0, true);
    assert_false(flights_have_id(&f));
    f.awaited_count = 8;
    assert_int_equal(flight_add(&f, 1, true)->id, 32768);
    assert_int_equal(flight_add(&f, 2, true)->id, 32769);
    assert_false(flights_have_id(&f));
    flight_end(&f, flight_find(&f, 32769));
    assert_int_equal(flight_add(&f, 3, true)->id, 32769);
    for (uint16_t id = 1; id <= 8; id++)
        assert_non_null(flight_find(&f, id));
    flights_free(&f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(identifiers_pass_over_those_in_flight),
        cmocka_unit_test(flights_keep_their_order),
        cmocka_unit_test(awaited_flights_leave_the_window_free),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
