/* Work groups and delayed messages while brokers stop, crash, stand still and lose their links.
 * The last broker of a cluster is its coordinator. */
#include "sim/whole/scenarios/kit.h"

enum { SNAPSHOT_MS = 11000 }; /* the coordinator has written a snapshot after this time */

/* Makes the group "g" for the topics "job/#".  `options` are further parameters, each after "&". */
static void
make_group(const char *options)
{
    expect_http(200, A, text_of("POST /groups/g?topic=job/%%23&retry=0s%s", options), "");
    world_run_for(100);
}

static void
add_job(uint32_t broker, const char *body)
{
    expect_http(201, broker, "POST /topics/job/x", body);
    world_run_for(100);
}

/* Begins a take that waits for up to a minute. */
static struct request *
asks(uint32_t broker)
{
    return http_begin(broker, "POST /groups/g/take?wait=60", "");
}

static const char *
job_of(struct request *take)
{
    return member_of(take, "messages.0.body");
}

/* Returns the request that settles the first job of a take. */
static const char *
result(const char *verb, struct request *take)
{
    return text_of("POST /groups/g/%s?id=%s", verb, member_of(take, "messages.0.id"));
}

static struct request *
takes(uint32_t broker, const char *body)
{
    struct request *take = asks(broker);
    expect_text(job_of(take), body);
    return take;
}

static void
finishes(uint32_t broker, const char *body)
{
    expect_http(200, broker, result("done", takes(broker, body)), "");
}

static void
restart_broker(uint32_t broker)
{
    stop_broker(broker);
    start_broker(broker);
    await_cluster();
}

/* ---- many groups ---- */

/* A group that turns skip would get its jobs only at the next tick, or those of its former filter.
 */
SCENARIO(a_group_among_many_wakes_at_once)
{
    start_cluster(2);
    for (int i = 0; i < 20; i++)
        expect_http(200, A, text_of("POST /groups/idle%d?topic=other", i), "");
    make_group("");
    for (uint32_t i = 0; i < 40; i++) {
        struct request *take = i % 4 < 2 ? asks(i % 2) : NULL;
        for (int k = 0; !take && k < 3; k++)
            add_job(A, "x");
        for (int k = take ? 2 : 0; k < 3; k++, take = NULL) {
            for (int turn = 0; turn < 4; turn++) /* these turns let the group fall asleep */
                hang_up(expect_http(
                    200, B, text_of("POST /groups/idle0?topic=other&lease=%ds", turn + 1), ""));
            uint64_t began_ms = world_now_ms();
            if (take)
                expect_http(201, A, "POST /topics/job/x", "x");
            else
                take = asks(i % 2);
            expect_http(200, i % 2, result("done", take), "");
            expect_that(world_now_ms() - began_ms < 30);
        }
    }
    expect_http(200, B, "DELETE /groups/g", "");
    expect_http(200, B, "POST /groups/g?topic=new", "");
    add_job(B, "former");
    expect_http(201, B, "POST /topics/new", "present");
    finishes(A, "present");
}

/* ---- leases ---- */

/* A job would wait for the end of its lease although its worker is gone. */
SCENARIO(the_job_of_a_dead_worker_goes_to_another)
{
    start_cluster(2);
    make_group("&lease=1h");
    add_job(A, "one");
    struct request *first  = expect_http(200, A, "POST /groups/g/take?hold=1", "");
    struct request *second = asks(B);
    hang_up(first);
    expect_within(1000, is_answered(second));
    expect_text(member_of(second, "messages.0.attempt"), "2");
}

/* The jobs of a dead broker's workers would never be handed out again. */
SCENARIO(the_job_of_a_dead_broker_goes_to_another)
{
    start_cluster(3);
    make_group("&lease=1h");
    add_job(B, "one");
    takes(A, "one");
    machine_kill(A);
    struct request *take = asks(B);
    expect_within(10000, is_answered(take));
    expect_text(job_of(take), "one");
}

/* A worker would get a job whose lease had ended before its broker could read the job. */
SCENARIO(a_job_is_not_delivered_after_its_lease)
{
    start_cluster(2);
    make_group("&lease=500ms");
    struct request *take = asks(A);
    disk_set_slow(A, 2000, 0);
    add_job(B, "one");
    disk_set_slow(A, 0, 0);
    expect_text(member_of(take, "messages.0.attempt"), "2");
}

/* A job would be free before the result of its last attempt is known, because its broker also gave
 * it back when the worker left. */
SCENARIO(a_settled_job_is_not_given_back)
{
    start_cluster(2);
    make_group("&lease=500ms");
    struct request *first = asks(A);
    disk_set_slow(A, 2000, 0);
    add_job(B, "one");
    disk_set_slow(A, 0, 0);
    world_run_for(1000);
    hang_up(first);
    expect_text(member_of(asks(B), "messages.0.attempt"), "2");
}

/* A job would be handed out again after its last lease had expired, because its broker gave it back
 * after waiting a minute for the disk. */
SCENARIO(an_expired_job_is_not_given_back_after_a_read_timeout)
{
    open_cluster(2, false);
    machine_set_option(A, "disk-timeout", "2m");
    start_cluster(2);
    make_group("&lease=10s&attempts=1");
    asks(A);
    disk_set_slow(A, 63000, 0);
    add_job(B, "one");
    disk_set_slow(A, 0, 0);
    world_run_for(59000);
    struct request *second = asks(B);
    world_run_for(10000);
    expect_that(!is_answered(second));
    expect_text(member_of(expect_http(200, B, "GET /groups/g", ""), "dead"), "1");
}

/* ---- the records of progress ---- */

/* A job would count as done because the two before it were finished in one call. */
SCENARIO(a_run_of_finished_jobs_ends_with_its_last_job)
{
    start_cluster(2);
    make_group("");
    add_job(A, "one");
    add_job(A, "two");
    add_job(A, "three");
    struct request *one = takes(A, "one"), *two = takes(A, "two");
    expect_http(200, A, text_of("%s,%s", result("done", one), member_of(two, "messages.0.id")), "");
    takes(B, "three");
}

/* A job would count as done because a later one was, once the progress is in a snapshot. */
SCENARIO(a_snapshot_lists_the_open_jobs)
{
    start_cluster(2);
    make_group("");
    add_job(A, "one");
    add_job(A, "two");
    struct request *one = takes(A, "one");
    finishes(A, "two");
    world_run_for(SNAPSHOT_MS);
    expect_http(200, A, result("later", one), "");
    takes(B, "one");
}

/* The coordinator would take a finished job for free while the result is on its way to its disk. */
SCENARIO(a_report_waits_for_its_results)
{
    start_cluster(2);
    make_group("");
    add_job(A, "one");
    struct request *first  = takes(A, "one");
    struct request *second = http_begin(B, "POST /groups/g/take?wait=5", "");
    disk_set_slow(B, 500, 0);
    expect_http(200, A, result("done", first), "");
    expect_number(status_of(second), 204);
}

/* No group would hand out a job any more after a broker had got a record from a comparison, and the
 * only log with that record was lost.  The backlog lets the comparison overtake the log. */
SCENARIO(a_record_whose_message_is_lost_stops_no_group)
{
    start_cluster(2);
    make_group("");
    stop_broker(B);
    struct actor *camera = connects(A, "client=camera");
    for (int i = 0; i < 12; i++)
        publishes(camera, "topic=other payload=x pad=500000 qos=1");
    expect_http(200, A, "POST /groups/late?topic=late", "");
    disk_set_slow(B, 50, 0);
    start_broker(B);
    expect_within(5000, is_text(query(B, "SELECT count(*) FROM records WHERE CAST(body AS TEXT) "
                                         "LIKE '%%late late'"),
                                "1"));
    machine_cut_power(A);
    disk_erase(A);
    start_broker(A);
    await_cluster();
    add_job(B, "one");
    takes(A, "one");
}

/* A job that was finished on one side of a cut would be open again because the other side's
 * snapshot lists it. */
SCENARIO(a_job_that_is_done_on_one_side_of_a_cut_stays_done)
{
    start_cluster(2);
    make_group("&lease=1h");
    add_job(A, "one");
    add_job(A, "two");
    net_isolate(1u << A);
    expect_within(PATIENCE_MS, coordinator_at(A) == A);
    finishes(B, "one");
    struct request *repeat = takes(A, "one");
    finishes(A, "two");
    expect_http(200, A, result("later", repeat), "");
    world_run_for(SNAPSHOT_MS);

    net_heal_all();
    await_cluster();
    world_run_for(2000);
    expect_http(204, B, "POST /groups/g/take?wait=3", "");
}

/* ---- a new coordinator ---- */

/* A new coordinator would hand out a job that a worker of another broker holds. */
SCENARIO(a_new_coordinator_respects_the_leases)
{
    start_cluster(3);
    make_group("&lease=1h");
    add_job(A, "one");
    takes(A, "one");
    struct request *take = asks(B);
    net_delay(A, B, 200);
    machine_kill(C);
    expect_within(10000, coordinator_at(B) == B);
    world_run_for(3000);
    expect_that(!is_answered(take));
    add_job(B, "two");
    expect_text(job_of(take), "two");
}

/* A new coordinator would not know which jobs of an ordered group have to wait for each other. */
SCENARIO(a_new_coordinator_keeps_the_order)
{
    start_cluster(2);
    make_group("&lease=1h&ordered_by=2");
    add_job(A, "one");
    add_job(A, "two");
    struct request *first = takes(A, "one"), *second = asks(A);
    world_run_for(SNAPSHOT_MS);
    machine_kill(B);
    expect_within(10000, coordinator_at(A) == A);
    world_run_for(3000);
    expect_that(!is_answered(second));
    expect_http(200, A, result("done", first), "");
    expect_text(job_of(second), "two");
}

/* An ordered group would move on while a worker has a repeat of a job, when the broker returns at
 * which that job was finished. */
SCENARIO(an_ordered_group_waits_for_a_repeat)
{
    start_cluster(3);
    make_group("&lease=1h&ordered_by=2");
    add_job(B, "one");
    add_job(B, "two");
    struct request *first = takes(A, "one");
    net_isolate(1u << A);
    expect_http(200, A, result("done", first), "");
    machine_cut_power(A);
    struct request *repeat = takes(B, "one"), *next = asks(C);

    net_heal_all();
    start_broker(A);
    await_cluster();
    world_run_for(3000);
    expect_that(!is_answered(next));
    expect_text(member_of(expect_http(200, B, result("done", repeat), ""), "already_done"), "1");
    expect_text(job_of(next), "two");
}

/* A coordinator that has stood still would hand out a job that was finished under its successor. */
SCENARIO(a_coordinator_that_stood_still_hands_out_nothing_stale)
{
    start_cluster(2);
    make_group("");
    add_job(A, "one");
    machine_pause(B);
    finishes(A, "one");
    struct request *take = http_begin(B, "POST /groups/g/take?wait=10", "");
    world_run_for(100);
    net_delay(A, B, 200);
    machine_resume(B);
    expect_number(status_of(take), 204);
}

/* ---- a broker that has just started ---- */

/* A restarted coordinator would take the token of its former process for its own, and hand out a
 * job that was finished while it was down. */
SCENARIO(a_restarted_coordinator_hands_out_no_finished_job)
{
    start_cluster(2);
    make_group("");
    add_job(A, "one");
    add_job(A, "two");
    stop_broker(B);
    finishes(A, "one");

    machine_pause(A);
    start_broker(B);
    struct request *take = asks(B);
    world_run_for(2500);
    machine_resume(A);
    expect_text(job_of(take), "two");
}

/* A restarted broker would deny that a group exists, because the group was made while it was
 * down. */
SCENARIO(a_take_waits_until_its_broker_knows_the_groups)
{
    start_cluster(2);
    stop_broker(B);
    make_group("");
    add_job(A, "one");

    machine_pause(A);
    start_broker(B);
    struct request *take = asks(B);
    world_run_for(1500);
    machine_resume(A);
    expect_text(job_of(take), "one");
}

/* A restarted broker would accept a grant that was meant for its former process.  The coordinator
 * cancels that grant, and gives the job to a second worker. */
SCENARIO(a_grant_to_a_former_process_is_ignored)
{
    start_cluster(3);
    make_group("&lease=1h");
    net_cut(A, C); /* so that C's frames reach whichever process runs at A, through B */
    net_cut(C, A);
    world_run_for(20000);
    asks(A);
    world_run_for(100);

    net_delay(B, C, 1500);
    machine_kill(A);
    start_broker(A);
    struct request *at_a = asks(A);
    world_run_for(1000);
    add_job(C, "one");
    struct request *at_c = asks(C);
    world_run_for(10000);
    expect_number(is_answered(at_a) + is_answered(at_c), 1);
}

/* Each restart would begin the delay of a failed job anew. */
SCENARIO(a_restart_does_not_prolong_a_delay)
{
    start_cluster(1);
    make_group("");
    add_job(A, "one");
    expect_http(200, A, text_of("%s&delay=20s", result("fail", takes(A, "one"))), "");
    world_run_for(15000);
    stop_broker(A);
    start_broker(A);
    struct request *take = asks(A);
    world_run_for(4000);
    expect_that(!is_answered(take));
    expect_within(2000, is_answered(take));
}

/* The delay of a failed job would begin anew whenever two brokers compare their records. */
SCENARIO(a_comparison_of_records_does_not_prolong_a_delay)
{
    start_cluster(2);
    make_group("");
    add_job(A, "one");
    expect_http(200, A, text_of("%s&delay=20s", result("fail", takes(A, "one"))), "");
    stop_broker(A);
    expect_http(200, B, "POST /groups/other?topic=other", "");
    world_run_for(15000);
    start_broker(A);
    struct request *take = asks(B);
    expect_within(6000, is_answered(take));
}

/* ---- a broker that stops in good order ---- */

/* A rolling restart would give a job to a second worker, or refuse the first one's result. */
SCENARIO(a_lease_outlasts_a_rolling_restart)
{
    start_cluster(2);
    make_group("&lease=5m");
    add_job(A, "one");
    struct request *take = takes(A, "one");
    restart_broker(A);
    add_job(A, "two");
    finishes(A, "two"); /* this result overwrites the record with which A has handed over */
    restart_broker(B);

    expect_http(204, A, "POST /groups/g/take?wait=10", "");
    expect_text(member_of(expect_http(200, B, result("done", take), ""), "settled"), "1");
}

/* A job would wait for its whole lease although its worker went away with its connection. */
SCENARIO(a_held_job_waits_30_s_for_its_worker_after_a_stop)
{
    start_cluster(2);
    make_group("&lease=1h");
    add_job(A, "one");
    expect_http(200, A, "POST /groups/g/take?hold=1", "");
    stop_broker(A);
    struct request *take = asks(B);
    world_run_for(29000);
    expect_that(!is_answered(take));
    expect_within(2000, is_answered(take));
    expect_text(member_of(take, "messages.0.attempt"), "2");
}

/* The late result of a worker whose lease was handed over and has expired would end the lease of
 * the next worker, and an ordered group would move on while that worker has the job. */
SCENARIO(a_late_result_after_a_restart_ends_no_other_lease)
{
    start_cluster(1);
    make_group("&lease=5s&ordered_by=2");
    add_job(A, "one");
    add_job(A, "two");
    struct request *first = takes(A, "one");
    restart_broker(A);
    takes(A, "one");
    expect_http(409, A, text_of("%s&attempt=1", result("done", first)), "");
    expect_http(204, A, "POST /groups/g/take?wait=2", "");
}

/* The coordinator would give a job to a second worker while the report is on its way that the first
 * one has extended its lease at the last moment. */
SCENARIO(a_lease_is_adopted_at_its_last_moment)
{
    start_cluster(2);
    make_group("&lease=20s");
    add_job(A, "one");
    struct request *first   = takes(A, "one");
    uint64_t        ends_ms = world_now_ms() + 20000;
    restart_broker(A);
    struct request *second = asks(B);
    net_delay(A, B, 400);
    world_run_for(ends_ms - 50 - 2 * 400 - world_now_ms()); /* A first asks B for the lease */
    expect_text(member_of(expect_http(200, A, result("extend", first), ""), "settled"), "1");
    world_run_for(5000);
    expect_that(!is_answered(second));
}

/* The record of a job's first attempt would end the lease of its second attempt, when the brokers
 * compare their records after a restart. */
SCENARIO(the_lease_of_a_second_attempt_outlasts_a_restart)
{
    start_cluster(2);
    make_group("&lease=1h");
    add_job(A, "zero");
    finishes(A, "zero"); /* so that the next result has a later key than the handover below */
    add_job(A, "one");
    expect_http(200, A, result("fail", takes(A, "one")), "");
    restart_broker(A);
    struct request *take = takes(A, "one");
    stop_broker(A);
    expect_http(200, B, "POST /groups/other?topic=other", ""); /* the records now differ */
    start_broker(A);
    await_cluster();

    expect_http(204, B, "POST /groups/g/take?wait=10", "");
    expect_text(member_of(expect_http(200, A, result("done", take), ""), "settled"), "1");
}

/* A stopping broker would not wait for the PUBACK of a job, or would hand out the next job although
 * the worker has no time to finish it. */
SCENARIO(an_mqtt_worker_finishes_its_job_at_a_stopping_broker)
{
    start_cluster(2);
    make_group("");
    struct actor *worker = connects(A, "client=worker");
    subscribes(worker, "filter=$share/g/job/# qos=1");
    add_job(A, "one");
    add_job(A, "two");
    receives(worker, "PUBLISH payload=one");

    machine_stop(A);
    receives_nothing(worker, 500);
    disk_set_slow(A, 50, 0);
    sends(worker, "PUBACK");
    is_disconnected(worker);
    finishes(B, "two");
    expect_http(204, B, "POST /groups/g/take?wait=10", "");
}

/* A broker that starts empty and alone takes a worker for a member of an ordinary share.  When its
 * peer returned, it would send that worker all old jobs, and each new one beside the group. */
SCENARIO(a_share_joins_the_group_that_its_broker_has_missed)
{
    start_cluster(2);
    stop_broker(A);
    expect_http(200, B, "POST /groups/g?topic=job/%23", "");
    add_job(B, "old");
    finishes(B, "old");
    add_job(B, "new");
    stop_broker(B);
    disk_erase(A);
    start_broker(A);
    struct actor *worker = connects(A, "client=worker");
    subscribes(worker, "filter=$share/g/job/# qos=2");
    acknowledges(worker, true);
    start_broker(B);
    await_cluster();
    world_run_for(5000);
    expect_text(payloads(worker), "new");
    expect_http(204, B, "POST /groups/g/take?wait=10", "");
}

/* A rolling restart would publish a delayed message twice, or not at all. */
SCENARIO(a_rolling_restart_publishes_each_delayed_message_once)
{
    start_cluster(3);
    for (int i = 1; i <= 300; i++)
        expect_that(status_of(http_begin(
                        A, text_of("POST /topics/later\nHearsay-Delay: %dms", 2000 + 50 * i),
                        text_of("%d", i))) > 0);
    world_run_for(3000);
    for (uint32_t broker = A; broker <= C; broker++) {
        disk_set_slow(broker, 30, 0);
        restart_broker(C - broker);
    }
    world_run_for(20000);
    expect_text(query(A, "SELECT count(*) || '/' || count(DISTINCT body) FROM log "
                         "WHERE topic = 'later'"),
                "300/300");
}

/* A job whose last attempt fails during a stop would get a further attempt, or two dead letters. */
SCENARIO(a_stopping_broker_sets_a_job_aside_once)
{
    start_cluster(2);
    make_group("&attempts=1");
    struct actor *worker = connects(A, "client=worker");
    subscribes(worker, "filter=$share/g/job/# qos=1");
    add_job(A, "one");
    receives(worker, "PUBLISH payload=one");

    machine_stop(A);
    world_run_for(100);
    sends(worker, "PUBACK reason=128");
    is_disconnected(worker);
    expect_http(204, B, "POST /groups/g/take?wait=10", "");
    expect_text(stored(B, "$dead/g/job/x"), "one");
}

/* ---- dead letters ---- */

/* A dead letter would renew the idempotency key of its message, so that the publisher could not use
 * the key again after a day. */
SCENARIO(a_dead_letter_does_not_occupy_the_key_of_its_message)
{
    start_cluster(1);
    make_group("&attempts=1");
    expect_http(201, A, "POST /topics/job/x\nIdempotency-Key: daily", "monday");
    machine_step_clock(A, 25 * 3600 * 1000);
    expect_http(200, A, result("fail", takes(A, "monday")), "");
    expect_within(1000, is_text(stored(A, "$dead/g/job/x"), "monday"));
    expect_http(201, A, "POST /topics/job/x\nIdempotency-Key: daily", "tuesday");
}

/* After kill -9, a broker would take a dead letter for an unfinished QoS 2 publish, and drop the
 * client's next message with that packet id. */
SCENARIO(a_dead_letter_does_not_occupy_the_packet_id_of_its_message)
{
    start_cluster(1);
    make_group("&attempts=1");
    struct actor *meter = connects(A, "client=meter expiry=3600");
    publishes(meter, "topic=job/x payload=one qos=2 id=1");
    world_run_for(2000);
    expect_http(200, A, result("fail", takes(A, "one")), "");
    expect_within(1000, is_text(stored(A, "$dead/g/job/x"), "one"));

    machine_kill(A);
    start_broker(A);
    reconnects(meter, A, "present=1");
    publishes(meter, "topic=job/x payload=two qos=2 id=1");
    expect_text(stored(A, "job/x"), "one two");
}

/* A broker that starts with its clock months ahead would take a stream for retired, and skip its
 * jobs. */
SCENARIO(a_wrong_clock_at_the_start_loses_no_job)
{
    start_cluster(1);
    make_group("");
    add_job(A, "one");
    expect_http(200, A, result("done", takes(A, "one")), "");
    world_run_for(SNAPSHOT_MS);
    stop_broker(A);
    start_broker(A);
    add_job(A, "two");
    stop_broker(A);
    machine_step_clock(A, INT64_C(70) * 24 * 3600 * 1000);
    start_broker(A);
    takes(A, "two");
}

/* Groups that fail on dead letters would make new ones of their own, or each other's, for ever. */
SCENARIO(a_message_dies_only_once_in_each_group)
{
    start_cluster(1);
    make_group("&attempts=1");
    expect_http(200, A, "POST /groups/x?topic=$dead/%23&attempts=1&lease=100ms", "");
    expect_http(200, A, "POST /groups/y?topic=$dead/%23&attempts=1&lease=100ms", "");
    add_job(A, "one");
    expect_http(200, A, result("fail", takes(A, "one")), "");
    for (int i = 0; i < 5; i++) { /* the letters of g, x, y, x after y, and y after x */
        expect_http(200, A, "POST /groups/x/take?wait=5", "");
        expect_http(200, A, "POST /groups/y/take?wait=5", "");
    }
    expect_http(204, A, "POST /groups/x/take?wait=5", "");
    struct request *figures = expect_http(200, A, "GET /groups/y", "");
    expect_text(member_of(figures, "backlog"), "0");
    expect_text(member_of(figures, "dead"), "2");
    expect_text(member_of(figures, "removed"), "0");
}

/* A forgotten -X POST would be answered with "no such group". */
SCENARIO(a_call_of_a_group_takes_only_post)
{
    start_cluster(1);
    make_group("");
    expect_http(405, A, "GET /groups/g/pause", "");
    expect_http(405, A, "GET /groups/g/take", "");
    expect_http(405, A, "DELETE /groups/g/done", "");
    expect_http(404, A, "GET /groups/g/nothing", "");
    expect_http(404, A, "GET /groups/pause", "");
}

/* A clock that is set during a restart looks like a long downtime, in which a lease has ended. */
SCENARIO(a_set_clock_gives_no_job_to_a_second_worker)
{
    start_cluster(1);
    make_group("&lease=20s");
    add_job(A, "one");
    takes(A, "one");
    stop_broker(A);
    machine_step_clock(A, 3600000);
    start_broker(A);
    struct request *second = asks(A);
    world_run_for(19000);
    expect_that(!is_answered(second));
    expect_text(job_of(second), "one");
}

/* A broker without power would keep its jobs for as long as its links look open, and 5 s more. */
SCENARIO(a_silent_broker_loses_its_jobs_before_its_links_close)
{
    start_cluster(3);
    make_group("");
    asks(A);
    world_run_for(1000);
    machine_cut_power(A);
    add_job(B, "one");
    struct request *take = asks(B);
    expect_within(9500, is_answered(take));
    expect_text(job_of(take), "one");
}

/* After a lost snapshot, the next result would overwrite the only record of an earlier one. */
SCENARIO(a_lost_snapshot_is_written_again_before_the_next_result)
{
    start_cluster(1);
    make_group("");
    add_job(A, "one");
    finishes(A, "one");
    stop_broker(A);
    disk_set_failing(A, 100);
    start_broker(A);
    world_run_for(300);
    disk_set_failing(A, 0);
    world_run_for(2000);
    add_job(A, "two");
    finishes(A, "two");
    machine_kill(A);
    start_broker(A);
    expect_http(204, A, "POST /groups/g/take?wait=2", "");
}

/* The group would wait for ever to learn the ordering key of a job that retention has removed. */
SCENARIO(an_ordered_group_gives_up_a_failed_job_that_is_gone)
{
    open_cluster(1, false);
    machine_set_option(A, "retention", "2s");
    start_cluster(1);
    make_group("&ordered_by=1");
    add_job(A, "zero");
    finishes(A, "zero");
    add_job(A, "one");
    expect_http(200, A, result("fail", takes(A, "one")), "");
    expect_within(8000, is_text(stored(A, "job/x"), ""));
    machine_kill(A);
    start_broker(A);
    expect_http(204, A, "POST /groups/g/take?wait=30", "");
    expect_text(member_of(expect_http(200, A, "GET /groups/g", ""), "backlog"), "0");
}

/* A restarted broker counts the backlog at once, and would forget the count when it is elected. */
SCENARIO(a_new_term_of_the_same_coordinator_keeps_the_backlog)
{
    start_cluster(1);
    expect_http(200, A, "POST /groups/long?topic=long", "");
    for (int i = 0; i < 500; i++)
        expect_http(201, A, "POST /topics/long", "job");
    world_run_for(10000);
    stop_broker(A);
    start_broker(A);
    world_run_for(10000);
    expect_text(member_of(expect_http(200, A, "GET /groups/long", ""), "backlog"), "500");
}

/* Takes the one job of the group "g", and returns the form that settles it with its token. */
static const char *
take_with_token(uint32_t broker)
{
    struct request *r = expect_http(200, broker, "POST /groups/g/take?wait=20", "");
    expect_text(member_of(r, "messages.0.attempt"), "1");
    return text_of("id=%s&lease_token=%s", member_of(r, "messages.0.id"),
                   member_of(r, "messages.0.lease_token"));
}

/* After a crash, and after "later", the next lease has the same number of the attempt. */
SCENARIO(an_old_token_cannot_end_a_later_lease)
{
    start_cluster(1);
    expect_http(200, A, "POST /groups/g?topic=jobs", "");
    expect_http(201, A, "POST /topics/jobs", "x");
    const char *before_crash = take_with_token(A);
    machine_kill(A);
    start_broker(A);
    const char *postponed = take_with_token(A);
    expect_http(409, A, text_of("POST /groups/g/done?%s", before_crash), "");
    expect_http(409, A, text_of("POST /groups/g/extend?%s", before_crash), "");
    expect_http(200, A, text_of("POST /groups/g/later?delay=1ms&%s", postponed), "");
    const char *current = take_with_token(A);
    expect_http(409, A, text_of("POST /groups/g/fail?%s", postponed), "");
    expect_http(400, A, text_of("POST /groups/g/done?%sx", current), "");
    expect_text(
        member_of(expect_http(200, A, text_of("POST /groups/g/done?%s", current), ""), "settled"),
        "1");
    expect_text(member_of(expect_http(200, A, text_of("POST /groups/g/done?%s", postponed), ""),
                          "already_done"),
                "1");
}

/* The broker that adopts a lease has not made its token. */
SCENARIO(a_token_outlasts_an_orderly_stop)
{
    start_cluster(2);
    expect_http(200, A, "POST /groups/g?topic=jobs", "");
    expect_http(201, A, "POST /topics/jobs", "x");
    const char *form = take_with_token(A);
    stop_broker(A);
    expect_http(200, B, text_of("POST /groups/g/extend?%s", form), "");
    expect_text(
        member_of(expect_http(200, B, text_of("POST /groups/g/done?%s", form), ""), "settled"),
        "1");
}

SCENARIOS_MAIN
