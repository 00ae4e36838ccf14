/* A work group under load: what it keeps in memory, and what it writes.
 *
 * STUCK_SECONDS says for how long, in virtual time, a message is stuck; `make bench-groups` makes
 * that an hour. */
#include "core/groups/groups_part.h"

#include "tests/group_kit.h"
#include "tests/unit.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>

enum { COORDINATOR, OTHER, STEP_MS = 5, STEP_MESSAGES = 100 /* 20,000 a second */ };

static struct office o;

static struct mark
mark_of(uint64_t seq)
{
    return (struct mark){OFFICE_STREAM, seq};
}

/* Under AddressSanitizer it is always 0. */
static size_t
heap_bytes(void)
{
    const struct mallinfo2 heap = mallinfo2();
    return heap.uordblks + heap.hblkhd;
}

/* Broken if the brokers remembered each message that was finished after one that is stuck. */
static void
a_stuck_message_costs_little(void **state)
{
    const char    *wanted  = getenv("STUCK_SECONDS");
    const uint64_t seconds = wanted ? strtoull(wanted, NULL, 10) : 20;
    const size_t   before  = heap_bytes();
    size_t         most    = before;
    (void)state;
    office_open(&o, 2);
    o.published = UINT64_MAX;
    group_wait(office_group(&o, OTHER), 9, 1);
    office_run(&o);
    for (uint64_t step = 0; step < seconds * 1000 / STEP_MS; step++) {
        o.now = mono_after(o.now, STEP_MS);
        assert_int_equal(group_extend(office_group(&o, OTHER), mark_of(1), 0, o.now), ERR_OK);
        office_work(&o, step % 2, 10 + step % 4, STEP_MESSAGES);
        if (step % 7 == 0 && heap_bytes() > most)
            most = heap_bytes();
    }
    office_run(&o);
    printf("one message stuck for %llu s, %llu others finished: at most %zu KiB at two brokers "
           "together\n",
           (unsigned long long)seconds,
           (unsigned long long)seconds * 1000 / STEP_MS * STEP_MESSAGES, (most - before) >> 10);
    assert_in_range(most - before, 0, 1 << 20);
    for (uint32_t i = 0; i < 2; i++) {
        assert_in_range(o.at[i]->items.made, 1, 2000);
        assert_false(group_is_done(office_group(&o, i), mark_of(1)));
        assert_true(group_is_done(office_group(&o, i), mark_of(2)));
    }
    office_close(&o);
}

static uint64_t
bytes_for_a_thousand(bool has_older)
{
    office_open(&o, 2);
    o.has_older = has_older;
    o.published = 100000;
    for (int i = 0; i < 1000; i++)
        office_work(&o, OTHER, 10, 100);
    office_run(&o);
    assert_int_equal(office_group(&o, COORDINATOR)->open, 0);
    o.now = mono_after(o.now, GROUP_REPORT_MS);
    office_run(&o);
    assert_false(group_has_unsnapshotted_runs(office_group(&o, COORDINATOR)));
    office_close(&o);
    return o.record_bytes / 100;
}

/* Broken if records named each message that was finished or read ahead, or named runs of them to a
 * broker that would read only the first of each. */
static void
records_name_runs(void **state)
{
    (void)state;
    assert_in_range(bytes_for_a_thousand(false), 100, 1000);
    assert_in_range(bytes_for_a_thousand(true), 25000, 40000);
}

/* Broken if an older coordinator heard that messages are not leased any more before it could read
 * that they are done: it would hand them out again. */
static void
an_older_broker_gets_a_sum_first(void **state)
{
    struct buf headers, body;
    (void)state;
    office_open(&o, 2);
    struct group *g = office_group(&o, OTHER);
    o.published     = 10;
    office_work(&o, OTHER, 10, 10);
    while (office_write(&o, OTHER))
        continue;
    o.has_older = true;
    assert_false(office_turn(&o, OTHER));
    buf_init(&headers, 0);
    buf_init(&body, 0);
    assert_true(group_is_write_due(g, o.now));
    assert_false(group_write(g, NULL, o.now, &headers, &body));
    assert_true(body.n > 10 * sizeof "6848965798279401296 1 1 0"); /* it names each */
    group_on_written(g, o.now);
    assert_false(office_turn(&o, OTHER)); /* it is not on disk yet */
    office_record(&o, &headers, &body);
    assert_true(office_turn(&o, OTHER));
    g->has_runs = o.is_full = true; /* no sum can be written: the others must not wait for it */
    o.now                   = mono_after(o.now, GROUP_REPORT_MS);
    assert_true(office_turn(&o, OTHER));
    office_close(&o);
}

static void
tell(const char *below, const char *text, uint64_t *ended)
{
    char key[GROUP_KEY_BYTES];
    snprintf(key, sizeof key, GROUP_RECORDS "%016llx%s", (unsigned long long)hash64(STR("g")),
             below);
    const struct record r = {
        .key = str_of(key), .body = str_of(text), .mark = {7, 99}, .lamport = 99};
    groups_on_record(o.at[0], &r, o.now);
    *ended = groups_ended_id(o.at[0], &r);
}

/* Broken if a record could make a broker keep any number of messages, or if a number were misread
 * because of its length. */
static void
records_may_say_anything(void **state)
{
    static const char *const wrong[] = {"",          " ",          "x ",
                                        "1234567x ", "12345678: ", "18446744073709551616 "};
    uint64_t                 ended, n;
    (void)state;
    office_open(&o, 1);
    tell("/5/0", "0 8 1 1 0 18446744073709551615 ", &ended);
    assert_int_equal(o.at[0]->items.used, 1);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(
            group_parse_number(&(struct str){(const uint8_t *)wrong[i], strlen(wrong[i])}, &n));
    for (uint64_t value = UINT64_MAX; value > 0; value /= 7) {
        char       text[32];
        struct str rest = {(const uint8_t *)text, (size_t)snprintf(text, sizeof text, "%llu 7",
                                                                   (unsigned long long)value)};
        assert_true(group_parse_number(&rest, &n) && n == value && group_parse_number(&rest, &n) &&
                    n == 7);
    }
    office_close(&o);
}

/* Broken if records of a group that exists, or of a namesake whose definition is still on its way,
 * were taken for leftovers. */
static void
leftovers_are_known(void **state)
{
    uint64_t ended;
    (void)state;
    office_open(&o, 1);
    tell("/5", "0 0 ", &ended);
    assert_int_equal(ended, 0);
    tell("", "1 0 1 1 1 1 0 0 g t", &ended);
    assert_int_equal(ended, hash64(STR("g")));
    tell("/5", "0 0 ", &ended);
    assert_int_equal(ended, hash64(STR("g")));
    tell("/5", "", &ended); /* it is deleted already */
    assert_int_equal(ended, 0);
    tell("/5", "1 0 ", &ended);
    assert_int_equal(ended, 0);
    tell("/x", "0 0 ", &ended);
    assert_int_equal(ended, 0);
    office_close(&o);
}

/* Broken if a worker whose lease had ended could be taken for the one after it. */
static void
who_is_late_is_known(void **state)
{
    (void)state;
    office_open(&o, 1);
    struct group *g = office_group(&o, COORDINATOR);
    o.published     = 1;
    assert_false(group_is_taken_over(g, mark_of(1), 2, 0));
    office_run(&o);
    assert_false(group_is_taken_over(g, mark_of(1), 2, 0)); /* nobody has it */
    group_wait(g, 10, 1);
    assert_false(group_is_waiting(g, 11));
    office_run(&o);
    assert_false(group_is_taken_over(g, mark_of(1), 1, 11)); /* nobody had it before */
    group_wait(g, 11, 1);
    for (int i = 0; i < 2; i++) { /* the lease, and the delay */
        o.now = mono_after(o.now, 30000 - 29000 * (uint64_t)i);
        office_run(&o);
    }
    assert_int_equal(o.gives, 2);
    assert_true(group_is_taken_over(g, mark_of(1), 1, 0) &&
                group_is_taken_over(g, mark_of(1), 0, 10));
    assert_false(group_is_taken_over(g, mark_of(1), 2, 11) ||
                 group_is_taken_over(g, mark_of(1), 0, 0));
    uint64_t ended;
    tell("/5/0", "0 6848965798279401296 1 1 0 0 ", &ended); /* another broker's worker is done */
    assert_false(group_is_taken_over(g, mark_of(1), 1, 0));
    office_close(&o);
}

/* Broken if a run extended over a message that is not done, or into another stream; or if a
 * snapshot reopened a message that was done. */
static void
a_run_ends_where_it_has_to(void **state)
{
    const struct group_ending done   = {GROUP_DONE, 0, NULL},
                              failed = {GROUP_FAILED, 60000, "chance"};
    const struct mark settled[] = {{8, 1}, {8, 3}, {9, 4}}, open[] = {{8, 2}, {8, 4}};
    uint64_t          ended;
    (void)state;
    office_open(&o, 1);
    struct group *g = office_group(&o, COORDINATOR);
    for (uint64_t seq = 1; seq <= 5; seq++)
        group_on_message(g, seq < 5 ? (struct mark){8, seq} : settled[2], (struct wall){1},
                         STR("t"), 0);
    group_wait(g, 10, 5);
    office_run(&o);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(group_settle(g, settled[i], &done, o.now), ERR_OK);
    assert_int_equal(group_settle(g, open[0], &failed, o.now), ERR_OK);
    office_run(&o);
    o.now = mono_after(o.now, GROUP_SNAPSHOT_MS);
    office_run(&o);
    tell("/5", "0 1 8 1 ", &ended);
    tell("/6", "0 1 8 1 8 1 0 0 ", &ended); /* to its writer, the first is still open */
    for (size_t i = 0; i < 3; i++)
        assert_true(group_is_done(g, settled[i]));
    assert_false(group_is_done(g, open[0]) || group_is_done(g, open[1]));
    assert_int_equal(group_item(g, open[0])->attempts, 1);
    office_close(&o);
}

/* Broken if the snapshot of an ordered group left out a message that was only read, as the
 * snapshots of other groups do. */
static void
an_ordered_sum_has_all(void **state)
{
    (void)state;
    office_open(&o, 2);
    office_group(&o, COORDINATOR)->options.ordered_by = 1;
    office_run(&o);
    group_on_message(office_group(&o, COORDINATOR), (struct mark){8, 1}, (struct wall){1}, STR("t"),
                     0);
    o.now = mono_after(o.now, GROUP_SNAPSHOT_MS);
    office_run(&o);
    assert_int_equal(group_item(office_group(&o, OTHER), (struct mark){8, 1})->order_key->id,
                     ordering_key_of_topic(STR("t"), 1));
    office_close(&o);
}

/* Broken if a worker got more messages than its group allows one, or none after it had made room.
 */
static void
a_worker_has_so_many_at_most(void **state)
{
    const struct group_ending done = {GROUP_DONE, 0, NULL}, back = {GROUP_BACK, 0, NULL};

    struct group_definition made = {
        .name = STR("g"), .filter = STR("t"), .options = {30000, 0, 9, 100, .per_worker = 3}};
    struct buf headers, body;
    (void)state;
    office_open(&o, 2);
    buf_init(&headers, 0);
    buf_init(&body, 0);
    groups_define(o.at[0], &made, &headers, &body);
    office_record(&o, &headers, &body);
    struct group *g = office_group(&o, OTHER);
    assert_true(group_options_of(g)->in_flight == 100 && group_options_of(g)->per_worker == 3);
    o.published = 100;
    for (uint32_t i = 0; i < 3; i++) { /* two, one more, and none */
        group_wait(g, 10, 2);
        office_run(&o);
        assert_int_equal(o.gives, i == 0 ? 2 : 3);
    }
    group_wait(g, 11, 1);
    office_run(&o);
    assert_true(o.gives == 4 && group_is_waiting(g, 10));
    for (uint32_t i = 0; i < 2; i++) {
        assert_int_equal(group_settle(g, o.given[i], i == 0 ? &done : &back, o.now), ERR_OK);
        office_run(&o);
        assert_int_equal(o.gives, 5 + i);
        group_wait(g, 10, 2);
    }
    made.options.per_worker = 4; /* the worker that waits gets one more at once */
    buf_init(&headers, 0);
    buf_init(&body, 0);
    groups_define(o.at[0], &made, &headers, &body);
    office_record(&o, &headers, &body);
    office_run(&o);
    assert_int_equal(o.gives, 7);
    office_close(&o);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stuck_message_costs_little),
        cmocka_unit_test(records_name_runs),
        cmocka_unit_test(an_older_broker_gets_a_sum_first),
        cmocka_unit_test(a_run_ends_where_it_has_to),
        cmocka_unit_test(an_ordered_sum_has_all),
        cmocka_unit_test(records_may_say_anything),
        cmocka_unit_test(leftovers_are_known),
        cmocka_unit_test(who_is_late_is_known),
        cmocka_unit_test(a_worker_has_so_many_at_most),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
