/* Tests of work groups at brokers that stop and start.  Broker 0 is the coordinator. */
#include "core/groups/groups_awake.h"
#include "core/groups/groups_handover.h"
#include "core/groups/groups_part.h"

#include "tests/group_kit.h"
#include "tests/unit.h"

#include <stdio.h>

enum { WORKER = 11, OTHER_WORKER = 12, LEASE_MS = 30000 };

static const struct mark         first  = {OFFICE_STREAM, 1};
static const struct group_ending done   = {GROUP_DONE, 0, NULL};
static const struct group_ending back   = {GROUP_BACK, 0, NULL};
static const struct group_ending failed = {GROUP_FAILED, 0, "it failed"};

static struct office o;

static int
begin(void **state)
{
    (void)state;
    office_open(&o, 2);
    o.published = 1;
    office_run(&o);
    return 0;
}

static int
end(void **state)
{
    (void)state;
    office_close(&o);
    return 0;
}

static void
run(uint64_t ms)
{
    o.now.ms += ms;
    office_run(&o);
}

/* Returns true if a worker that asks now gets the message.  If not, the worker keeps waiting. */
static bool
take(uint32_t broker, uint64_t worker)
{
    o.gives = 0;
    if (!group_is_waiting(office_group(&o, broker), worker))
        group_wait(office_group(&o, broker), worker, 1);
    run(0);
    return o.gives > 0;
}

static enum err
settle(uint32_t broker, const struct group_ending *how)
{
    return group_settle(office_group(&o, broker), first, how, o.now);
}

/* Replaces broker 1 with a new process, which knows only the definition of the group. */
static void
restart(uint64_t nonce)
{
    const struct group_definition same = {
        .name = STR("g"), .filter = STR("t"), .options = *group_options_of(office_group(&o, 0))};
    struct buf headers, body;
    groups_free(o.at[1]);
    o.at[1] = groups_new(&o.addr[1], nonce, 2, office_has, NULL);
    buf_init(&headers, 0);
    buf_init(&body, 0);
    groups_define(o.at[0], &same, &headers, &body);
    office_record(&o, &headers, &body);
}

static uint64_t
limit_ms(const void *ctx, uint64_t worker)
{
    (void)worker;
    return *(const uint64_t *)ctx;
}

static void
hand_over(uint32_t broker, uint64_t most_ms)
{
    groups_hand_over(o.at[broker], limit_ms, &most_ms, o.now);
    run(0);
}

/* A worker of broker 1 takes the message, and after 10 s that broker restarts in good order. */
static void
take_and_restart(uint64_t most_ms)
{
    assert_true(take(1, WORKER));
    run(10000);
    hand_over(1, most_ms);
    restart(UINT64_C(7) << 40);
    run(0);
}

/* ---- grants ---- */

static bool
has_nothing(const void *ctx, struct mark m)
{
    (void)ctx, (void)m;
    return false;
}

/* Broken if a dispatcher that knows a message only from a record granted it.  Perhaps no log has
 * that message any more, and its worker would wait for it instead of doing other jobs. */
static void
a_message_is_granted_only_when_the_log_has_it(void **state)
{
    (void)state;
    assert_true(take(1, WORKER));
    dispatcher_restart_reading(office_group(&o, 0));
    o.is_in_log = has_nothing;
    run(0);
    assert_int_equal(settle(1, &back), ERR_OK);
    assert_false(take(1, WORKER));
    o.is_in_log = office_has;
    groups_wake_all(o.at[0]);
    assert_true(take(1, WORKER));
}

/* Broken if a new process accepted a grant that answered its predecessor's report.  The dispatcher
 * cancels that grant, and so two workers would hold the message. */
static void
a_grant_to_the_previous_process_is_ignored(void **state)
{
    const struct groups_view view = {
        .now = o.now, .token = {1, o.addr[0], 6}, .count = 2, .at = o.addr};
    struct group_action grant, report;
    (void)state;
    group_wait(office_group(&o, 1), WORKER, 1);
    office_turn(&o, 1);
    groups_turn(o.at[0], &view);
    assert_true(groups_next_action(o.at[0], &grant) && str_starts(buf_str(&grant.text), STR("g ")));

    restart(UINT64_C(7) << 40);
    group_wait(office_group(&o, 1), WORKER, 1);
    groups_turn(o.at[1], &view);
    assert_true(groups_next_action(o.at[1], &report));
    groups_on_frame(o.at[1], &o.addr[0], buf_str(&grant.text), o.now);
    groups_on_frame(o.at[1], &o.addr[0], STR("g 1 6 999999999999999 1 "), o.now);
    assert_false(group_is_leased_to(office_group(&o, 1), first, WORKER, 1));

    groups_on_frame(o.at[0], &o.addr[1], buf_str(&report.text), o.now);
    assert_true(take(1, WORKER));
    assert_int_equal(o.gives, 1);
    assert_false(take(0, OTHER_WORKER));
    buf_fini(&grant.text);
    buf_fini(&report.text);
}

/* Broken if a broker of an older release got no work for a long time, because it had accepted a
 * grant with a high number that was meant for its previous process. */
static void
the_dispatcher_follows_a_member_that_is_ahead(void **state)
{
    (void)state;
    o.at[1]->received += 1000;
    assert_true(take(1, WORKER));
}

/* Broken if a member that has missed a grant got no work any more, or if the dispatcher kept the
 * message of that grant. */
static void
a_member_skips_a_lost_grant(void **state)
{
    struct groups *lost = o.at[1];
    (void)state;
    group_wait(office_group(&o, 1), WORKER, 1);
    office_turn(&o, 1);
    o.at[1] = groups_new(&o.addr[1], 0, 9, office_has, NULL); /* this one swallows the grant */
    office_turn(&o, 0);
    groups_free(o.at[1]);
    o.at[1] = lost;
    assert_false(take(1, WORKER));
    run(2 * GROUP_REPORT_MS);
    assert_true(group_is_leased_to(office_group(&o, 1), first, WORKER, 1));
}

/* Broken if a coordinator handed out work with a token that may be that of its former process. */
static void
a_doubtful_coordinator_grants_nothing(void **state)
{
    (void)state;
    o.is_token_doubtful = true;
    assert_false(take(0, WORKER));
    assert_false(groups_is_informed_leader(o.at[0]));
    o.is_token_doubtful = false;
    assert_true(take(0, WORKER));
}

/* Broken if a broker that is starting or stopping gave its workers a message, or kept it from the
 * others, or if a take that had waited was not served afterwards. */
static void
a_passive_broker_gives_nothing(void **state)
{
    (void)state;
    group_wait(office_group(&o, 1), WORKER, 1);
    office_turn(&o, 1);
    o.at[1]->is_passive = o.is_passive[1] = true; /* the grant is on its way already */
    assert_false(take(1, WORKER));
    assert_true(take(0, OTHER_WORKER));
    assert_int_equal(settle(0, &back), ERR_OK);
    assert_false(take(1, WORKER));
    o.is_passive[1] = false;
    assert_true(take(1, WORKER));
}

/* ---- the end of a lease ---- */

/* Broken if a message that was done went to another worker, because it was also given back before
 * its result was on disk. */
static void
a_result_is_not_given_back(void **state)
{
    (void)state;
    assert_true(take(1, WORKER));
    assert_false(take(0, OTHER_WORKER));
    assert_true(group_is_leased_to(office_group(&o, 1), first, WORKER, 1));
    assert_false(group_is_leased_to(office_group(&o, 1), first, WORKER, 2));
    assert_false(group_is_leased_to(office_group(&o, 1), first, OTHER_WORKER, 1));
    assert_false(group_is_leased_to(office_group(&o, 0), first, WORKER, 1));
    assert_int_equal(settle(1, &done), ERR_OK);
    assert_false(group_is_leased_to(office_group(&o, 1), first, WORKER, 1));
    assert_int_equal(settle(1, &back), ERR_OK);
    group_take_back(office_group(&o, 1), WORKER, (struct mono){0});
    office_turn(&o, 1);
    office_turn(&o, 0);
    assert_false(take(0, OTHER_WORKER));
    assert_true(group_is_done(office_group(&o, 0), first));
}

/* Broken if the record of an expired lease freed a message whose late "done" was still on its way
 * to the disk. */
static void
a_late_result_keeps_the_lease(void **state)
{
    struct group            *g = office_group(&o, 1);
    struct group_worker_load holder;
    struct buf               headers[2], body[2];
    (void)state;
    assert_true(take(1, WORKER));
    assert_int_equal(settle(1, &failed), ERR_OK);
    office_write(&o, 1); /* the first record of a process is a snapshot */
    for (int i = 0; i < 2; i++) {
        buf_init(&headers[i], 0);
        buf_init(&body[i], 0);
        assert_true(group_write(g, NULL, o.now, &headers[i], &body[i]));
        group_on_written(g, o.now);
        assert_true(i == 1 || settle(1, &done) == ERR_OK);
    }
    for (int i = 0; i < 2; i++) {
        assert_true(group_lease_holder(g, first, &holder));
        office_record(&o, &headers[i], &body[i]);
    }
    assert_false(group_lease_holder(g, first, &holder));
}

/* Broken if a dead letter was published twice, or for a message that a late "done" has finished. */
static void
a_dead_letter_is_needed_once(void **state)
{
    struct group *g = office_group(&o, 1);
    (void)state;
    g->options.attempts = 1;
    assert_true(take(1, WORKER));
    assert_false(group_needs_dead_letter(g, first));
    assert_int_equal(settle(1, &failed), ERR_OK);
    assert_true(group_needs_dead_letter(g, first));
    assert_int_equal(settle(1, &done), ERR_OK);
    assert_false(group_needs_dead_letter(g, first));
}

/* Broken if a broker that has no room for a dead letter could not leave the message to others. */
static void
a_dead_letter_can_be_given_back(void **state)
{
    struct group *g = office_group(&o, 1);
    (void)state;
    g->options.attempts = 1;
    assert_false(group_needs_dead_letter(g, first));
    assert_true(take(1, WORKER));
    assert_int_equal(settle(1, &failed), ERR_OK);
    assert_int_equal(settle(1, &back), ERR_OK);
    assert_true(take(0, OTHER_WORKER));
}

/* ---- leases that are handed over ---- */

/* Broken if a stopping broker overwrote a result with the lease that it ends, or wrote down leases
 * of messages that nobody holds. */
static void
only_open_leases_are_handed_over(void **state)
{
    const uint64_t none    = 0;
    uint64_t       records = o.records;
    (void)state;
    hand_over(0, UINT64_MAX);
    assert_int_equal(o.records, records);
    assert_true(take(1, WORKER));
    assert_int_equal(settle(1, &done), ERR_OK);
    assert_true(groups_can_hand_over(o.at[1], limit_ms, &none));
    hand_over(1, UINT64_MAX);
    assert_true(group_is_done(office_group(&o, 0), first));
    records = o.records;
    hand_over(1, UINT64_MAX);
    assert_int_equal(o.records, records);
}

/* Broken if a restart gave a message to a second worker before its lease had ended, or never, or
 * if a late call of the first worker could end the lease of the second. */
static void
a_lease_outlasts_its_broker(void **state)
{
    (void)state;
    take_and_restart(UINT64_MAX);
    run(LEASE_MS - 10000 + GROUP_ADOPTION_GRACE_MS - 1);
    assert_false(take(0, OTHER_WORKER));
    run(1);
    assert_true(group_is_leased_to(office_group(&o, 0), first, OTHER_WORKER, 2));
    assert_true(group_is_taken_over(office_group(&o, 0), first, 1, 0));
}

/* Broken if a message waited for its whole lease although its worker is not expected back. */
static void
a_lease_is_handed_over_for_a_limited_time(void **state)
{
    (void)state;
    take_and_restart(500);
    assert_false(take(0, OTHER_WORKER));
    run(500 + GROUP_ADOPTION_GRACE_MS);
    assert_true(group_is_leased_to(office_group(&o, 0), first, OTHER_WORKER, 2));
}

/* Broken if a stopping broker did not wait for a worker that cannot settle later, or kept its
 * message from the others. */
static void
some_leases_end_with_their_broker(void **state)
{
    const uint64_t none = 0, some = 1;
    (void)state;
    assert_true(take(1, WORKER));
    assert_true(groups_can_hand_over(o.at[1], limit_ms, &some));
    assert_false(groups_can_hand_over(o.at[1], limit_ms, &none));
    hand_over(1, none);
    restart(UINT64_C(7) << 40);
    assert_true(take(0, OTHER_WORKER));
}

/* Broken if a worker could not extend its lease and finish its message at another broker, or if a
 * worker of an earlier attempt could. */
static void
another_broker_adopts_the_lease(void **state)
{
    struct group *g = office_group(&o, 0);
    (void)state;
    take_and_restart(UINT64_MAX);
    assert_true(group_is_taken_over(g, first, 2, 0));
    assert_false(group_is_taken_over(g, first, 1, OTHER_WORKER));
    assert_false(group_is_taken_over(g, first, 0, 0));
    assert_int_equal(group_extend(g, first, 0, o.now), ERR_OK);
    assert_false(group_is_taken_over(g, first, 1, OTHER_WORKER));
    assert_false(take(1, OTHER_WORKER));
    run(LEASE_MS - 1);
    assert_false(take(1, OTHER_WORKER));
    assert_int_equal(o.at[1]->leased, 0);
    assert_int_equal(settle(0, &done), ERR_OK);
    run(0);
    assert_true(group_is_done(office_group(&o, 1), first));
}

/* Broken if a message that has failed during the stop had to wait for the end of its lease. */
static void
a_result_replaces_the_handed_over_lease(void **state)
{
    (void)state;
    assert_true(take(1, WORKER));
    hand_over(1, UINT64_MAX);
    assert_true(group_is_leased_to(office_group(&o, 1), first, WORKER, 1));
    uint64_t records = o.records;
    hand_over(1, UINT64_MAX);
    assert_int_equal(o.records, records);
    assert_int_equal(settle(1, &failed), ERR_OK);
    assert_true(take(0, OTHER_WORKER));
}

/* Broken if the second restart of a rolling restart forgot the lease, or began it anew. */
static void
each_stopping_broker_writes_the_lease_again(void **state)
{
    const uint64_t unlimited = UINT64_MAX;
    struct buf     headers, body;
    (void)state;
    take_and_restart(UINT64_MAX);
    run(5000);
    groups_hand_over(o.at[0], limit_ms, &unlimited, o.now);
    buf_init(&headers, 0);
    buf_init(&body, 0);
    office_write(&o, 0);
    assert_true(group_write(office_group(&o, 0), NULL, o.now, &headers, &body));
    struct record r = {.body = buf_str(&body), .mark = {7, 99}, .lamport = 99};
    assert_int_equal(record_of(buf_str(&headers), &r.key), RECORD_PUT);
    groups_restore_record(o.at[1], &r, 4000, o.now);
    assert_int_equal(group_item(office_group(&o, 1), first)->handed_over_until.ms,
                     o.now.ms + LEASE_MS - 10000 - 5000 - 4000);
    buf_fini(&headers);
    buf_fini(&body);
}

/* ---- records that come again ---- */

/* Applies at both brokers a delta of broker 1 about the message.  `rest` has the form
 * "STATE ATTEMPTS NUMBER". */
static void
apply_delta(uint64_t lamport, const char *rest)
{
    char key[64], body[64];
    snprintf(key, sizeof key, GROUP_RECORDS "%016llx/2/0",
             (unsigned long long)group_id(office_group(&o, 0)));
    snprintf(body, sizeof body, "0 %llu 1 %s ", (unsigned long long)first.stream, rest);
    const struct record r = {
        .key = str_of(key), .body = str_of(body), .mark = {8, lamport}, .lamport = lamport};
    groups_on_record(o.at[0], &r, o.now);
    groups_on_record(o.at[1], &r, o.now);
}

/* Broken if a record that came again began its delay anew. */
static void
a_repeated_record_prolongs_no_delay(void **state)
{
    (void)state;
    apply_delta(50, "0 1 1000");
    run(999);
    apply_delta(50, "0 1 1000");
    assert_false(take(0, WORKER));
    run(1);
    assert_true(group_is_leased_to(office_group(&o, 0), first, WORKER, 2));
}

/* Broken if the record of the previous attempt ended a lease that was handed over. */
static void
an_older_record_ends_no_handed_over_lease(void **state)
{
    (void)state;
    apply_delta(51, "3 1 1000");
    apply_delta(50, "0 1 0");
    assert_false(take(0, WORKER));
}

/* Broken if a broker took its record of the previous attempt for the result of the present one. */
static void
a_repeated_record_ends_no_lease(void **state)
{
    (void)state;
    apply_delta(50, "0 1 0");
    assert_true(take(1, WORKER));
    office_group(&o, 1)->options.attempts = 2;
    assert_int_equal(settle(1, &failed), ERR_OK);
    apply_delta(50, "0 1 0");
    assert_true(group_needs_dead_letter(office_group(&o, 1), first));
}

/* Broken if a delta followed a snapshot that the disk may have lost. */
static void
a_loss_asks_for_one_snapshot(void **state)
{
    (void)state;
    o.published = 3;
    for (uint64_t job = 0; job < o.published; job++) {
        office_work(&o, 0, 1, 1);
        group_note_losses(office_group(&o, 0), job > 0);
        uint32_t records = 0;
        while (office_write(&o, 0))
            records++;
        if (job > 0)
            assert_int_equal(records, job == 1 ? 2 : 1);
    }
}

/* Broken if a group with nothing blocked wrote a snapshot whenever it reached the end of the log.
 */
static void
the_end_of_the_log_asks_for_no_snapshot(void **state)
{
    (void)state;
    for (int is_done = 0; is_done < 2; is_done++) {
        office_work(&o, 0, 1, (uint32_t)is_done);
        run(60000);
        run(60000);
        group_on_read_to_end(office_group(&o, 0));
        assert_false(group_is_write_due(office_group(&o, 0), mono_after(o.now, 60000)));
    }
}

static void
only_open_messages_of_a_delta_have_delays(void **state)
{
    struct record r = {.key  = STR("group/a/b/0"),
                       .body = STR("0 7 1 0 1 300 7 2 1 0 900 7 950 3 0 500 7 951 0 1 400 ")};
    (void)state;
    assert_int_equal(groups_longest_delay_ms(&r), 500);
    r.body = STR("0 7 1 0 1 300 7 2 0 0 ");
    assert_int_equal(groups_longest_delay_ms(&r), 300);
    r.key = STR("group/a/b");
    assert_int_equal(groups_longest_delay_ms(&r), 0);
    r.key = STR("group/a/owner");
    assert_int_equal(groups_longest_delay_ms(&r), 0);
}

int
main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(a_message_is_granted_only_when_the_log_has_it),
        TEST(a_grant_to_the_previous_process_is_ignored),
        TEST(the_dispatcher_follows_a_member_that_is_ahead),
        TEST(a_member_skips_a_lost_grant),
        TEST(a_doubtful_coordinator_grants_nothing),
        TEST(a_passive_broker_gives_nothing),
        TEST(a_result_is_not_given_back),
        TEST(a_late_result_keeps_the_lease),
        TEST(a_dead_letter_is_needed_once),
        TEST(a_dead_letter_can_be_given_back),
        TEST(only_open_leases_are_handed_over),
        TEST(a_lease_outlasts_its_broker),
        TEST(a_lease_is_handed_over_for_a_limited_time),
        TEST(some_leases_end_with_their_broker),
        TEST(another_broker_adopts_the_lease),
        TEST(a_result_replaces_the_handed_over_lease),
        TEST(each_stopping_broker_writes_the_lease_again),
        TEST(a_repeated_record_prolongs_no_delay),
        TEST(an_older_record_ends_no_handed_over_lease),
        TEST(a_repeated_record_ends_no_lease),
        TEST(the_end_of_the_log_asks_for_no_snapshot),
        TEST(a_loss_asks_for_one_snapshot),
        TEST(only_open_messages_of_a_delta_have_delays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
