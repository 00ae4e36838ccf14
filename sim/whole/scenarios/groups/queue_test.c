/* A job queue behind one address: results at any broker, pauses, rewinds, filters and failures.
 * The last broker of a cluster is its coordinator. */
#include "sim/whole/scenarios/kit.h"

static void
make_group(const char *options)
{
    expect_http(200, A, text_of("POST /groups/g?topic=job/%%23&retry=0s%s", options), "");
}

static void
add_job(const char *body)
{
    expect_http(201, A, "POST /topics/job/x", body);
    world_run_for(100);
}

static struct request *
takes(uint32_t broker, const char *body)
{
    struct request *take = expect_http(200, broker, "POST /groups/g/take?wait=20", "");
    expect_text(member_of(take, "messages.0.body"), body);
    return take;
}

static const char *
without_token(const char *verb, struct request *take)
{
    return text_of("POST /groups/g/%s?id=%s", verb, member_of(take, "messages.0.id"));
}

static const char *
result(const char *verb, struct request *take)
{
    return text_of("%s&lease_token=%s", without_token(verb, take),
                   member_of(take, "messages.0.lease_token"));
}

#define settles(broker, request)                                                                   \
    expect_text(member_of(expect_http(200, broker, request, ""), "settled"), "1")
#define finds_no_job(broker) expect_http(204, broker, "POST /groups/g/take?wait=12", "")

static const char *
dead_letter(const char *member)
{
    return member_of(expect_http(200, A, "GET /topics/$dead/g/%23?cursor=earliest&wait=5", ""),
                     text_of("messages.0.%s", member));
}

/* ---- results at any broker ---- */

/* A job that succeeds would run again, because only its own broker accepts the result. */
SCENARIO(any_broker_accepts_each_verb)
{
    start_cluster(3);
    make_group("&lease=5s");
    for (int has_token = 0; has_token < 2; has_token++) {
        const char *(*call)(const char *, struct request *) = has_token ? result : without_token;
        add_job("one");
        struct request *take = takes(A, "one");
        settles(B, text_of("%s&lease=1m", call("extend", take)));
        finds_no_job(C);
        settles(C, call("later", take));
        expect_text(member_of(take = takes(B, "one"), "messages.0.attempt"), "1");
        settles(A, call("fail", take));
        expect_text(member_of(take = takes(C, "one"), "messages.0.attempt"), "2");
        settles(A, call("done", take));
        expect_text(member_of(expect_http(200, B, call("done", take), ""), "already_done"), "1");
        finds_no_job(B);
    }
}

/* A call would settle only the jobs of one broker, or be confirmed before the holder's disk. */
SCENARIO(one_call_settles_the_jobs_of_three_brokers)
{
    start_cluster(3);
    make_group("");
    const char *ids = "";
    for (uint32_t broker = A; broker <= C; broker++) {
        add_job("x");
        ids = text_of("%s&id=%s", ids, member_of(takes(broker, "x"), "messages.0.id"));
    }
    disk_set_slow(B, 500, 0);
    struct request *done = http_begin(A, text_of("POST /groups/g/done?%s", ids + 1), "");
    world_run_for(400);
    expect_that(!is_answered(done));
    expect_text(member_of(done, "settled"), "3");
}

/* A token that is invented, or belongs to a lease that has ended, would finish a job. */
SCENARIO(a_wrong_token_settles_nothing)
{
    start_cluster(3);
    make_group("");
    add_job("one");
    struct request *old = takes(A, "one");
    settles(B, result("later", old));
    for (int is_leased = 0; is_leased < 2; is_leased++) {
        for (uint32_t broker = A; broker <= C; broker++) {
            expect_http(409, broker, result("done", old), "");
            expect_http(409, broker, without_token("done", old), "lease_token=1234567890a00001");
            expect_http(409, broker, without_token("fail", old), "lease_token=f234567890a00001");
        }
        if (!is_leased)
            takes(B, "one");
    }
    finds_no_job(C);
}

/* A finished job would run again after its broker's crash, or a late result would end a newer
 * lease. */
SCENARIO(done_counts_without_the_holder)
{
    start_cluster(3);
    make_group("&lease=1h");
    add_job("one");
    add_job("two");
    struct request *one = takes(A, "one"), *two = takes(A, "two");
    machine_cut_power(A);
    settles(B, result("done", one));
    world_run_for(10000);
    expect_http(409, B, without_token("done", two), "");
    expect_http(409, B, result("fail", two), "");
    expect_http(409, B, result("done", one), "id=0123456789abcdef-7");
    takes(C, "two");
    expect_http(409, B, result("done", two), "");
    finds_no_job(B);
}

/* A broker that stands still would delay the results of others, or its worker would be told that a
 * lease has ended which still exists. */
SCENARIO(a_silent_broker_delays_only_its_own_results)
{
    start_cluster(3);
    make_group("");
    add_job("one");
    add_job("two");
    struct request *one = takes(A, "one"), *two = takes(B, "two");
    machine_pause(A);
    struct request *done = http_begin(C, result("done", two), "");
    expect_within(100, is_answered(done));
    expect_number(status_of(done), 200);
    expect_http(503, C, result("extend", one), "");
}

/* A finished job would run again because its holder cannot store the result. */
SCENARIO(a_healthy_broker_stores_the_result_of_an_ill_one)
{
    start_cluster(3);
    make_group("");
    add_job("one");
    struct request *take = takes(A, "one");
    disk_set_failing(A, 100);
    http_begin(A, "POST /topics/other", "x");
    world_run_for(1000);
    settles(B, result("done", take));
    finds_no_job(C);
}

/* A forwarded failure without a token would arrive late at a third broker, and end the next lease.
 */
SCENARIO(a_late_question_ends_no_later_lease)
{
    start_cluster(3);
    make_group("&lease=1h");
    add_job("one");
    struct request *take = takes(C, "one");
    net_delay(A, B, 500);
    settles(A, without_token("fail", take));
    takes(B, "one");
    finds_no_job(C);
}

/* Two brokers would adopt the same lease, and the first one would keep the job after its failure.
 */
SCENARIO(an_adopted_lease_has_one_holder)
{
    start_cluster(3);
    make_group("&lease=1h");
    add_job("one");
    struct request *take = takes(A, "one");
    stop_broker(A);
    expect_http(409, B, without_token("done", take), "lease_token=1234567890a00001");
    settles(B, result("extend", take));
    settles(C, result("fail", take));
    takes(C, "one");
}

/* The coordinator would grant a job in the turn in which it adopts the lease itself. */
SCENARIO(the_coordinator_grants_no_job_that_it_has_adopted)
{
    start_cluster(3);
    make_group("&lease=1h");
    add_job("one");
    struct request *take = takes(A, "one");
    stop_broker(A);
    struct request *rival = http_begin(B, "POST /groups/g/take?wait=15", "");
    world_run_for(10000);
    settles(C, result("extend", take));
    expect_number(status_of(rival), 204);
}

/* A proxy that closes its connection to the broker would end the lease of a living worker. */
SCENARIO(a_held_job_outlasts_its_connection_by_the_grace)
{
    start_cluster(2);
    make_group("&lease=1h");
    add_job("living");
    add_job("dead");
    struct request *living = expect_http(200, A, "POST /groups/g/take?hold=1&grace=2s", "");
    hang_up(expect_http(200, A, "POST /groups/g/take?hold=1&grace=2s", ""));
    hang_up(living);
    world_run_for(1000);
    settles(B, result("extend", living));
    takes(B, "dead");
    finds_no_job(B);
}

/* ---- changes to a group ---- */

/* The next request would get 404 at a broker with a slower disk, or wait for a dead one. */
SCENARIO(the_next_request_knows_a_change_at_any_broker)
{
    start_cluster(3);
    disk_set_slow(B, 700, 0);
    http_begin(A, "POST /groups/g?topic=job/%23&retry=0s", "");
    world_run_for(100);
    make_group(""); /* a second worker defines the group, and changes nothing */
    expect_http(200, B, "GET /groups/g", "");
    expect_http(200, A, "POST /groups/g/pause", "");
    expect_text(member_of(expect_http(200, B, "GET /groups/g", ""), "paused"), "true");
    expect_http(200, C, "DELETE /groups/g", "");
    expect_http(404, B, "GET /groups/g", "");
    machine_cut_power(B);
    make_group("");
    expect_text(member_of(expect_http(200, C, "GET /groups/g", ""), "paused"), "false");
}

/* A paused group would hand out jobs, at once or after a restart, a change or a rewind. */
SCENARIO(a_pause_lasts_until_the_group_is_resumed)
{
    start_cluster(2);
    make_group("");
    add_job("one");
    add_job("two");
    struct request *one = takes(A, "one");
    expect_http(200, B, "POST /groups/g/pause", "");
    settles(B, result("done", one));
    finds_no_job(A);
    make_group("&attempts=3");
    expect_http(200, A, "POST /groups/g/rewind?start=earliest", "");
    machine_kill(A);
    machine_kill(B);
    start_broker(A);
    start_broker(B);
    struct request *take = http_begin(A, "POST /groups/g/take?wait=60", "");
    finds_no_job(B);
    expect_that(!is_answered(take));
    expect_http(200, B, "POST /groups/g/resume", "");
    expect_within(100, is_answered(take));
    expect_text(member_of(take, "messages.0.body"), "one");
}

/* A change on the other side of a cut would end a pause. */
SCENARIO(a_pause_and_a_change_both_survive_a_cut)
{
    start_cluster(2);
    make_group("");
    net_isolate(1u << A);
    expect_http(200, B, "POST /groups/g/pause", "");
    make_group("&attempts=3");
    net_heal_all();
    await_cluster();
    world_run_for(5000);
    for (uint32_t broker = A; broker <= B; broker++) {
        struct request *shown = expect_http(200, broker, "GET /groups/g", "");
        expect_text(member_of(shown, "paused"), "true");
        expect_text(member_of(shown, "attempts"), "3");
    }
}

static void
heal_cut(void)
{
    net_heal_all();
    await_cluster();
    world_run_for(5000);
}

static void
restart_both(void)
{
    machine_kill(A);
    machine_kill(B);
    start_broker(A);
    start_broker(B);
    await_cluster();
}

static void
both_show(const char *member, const char *value)
{
    for (uint32_t broker = A; broker <= B; broker++)
        expect_text(member_of(expect_http(200, broker, "GET /groups/g", ""), member), value);
}

/* A rewind would undo a pause, its end, or a change of an option on the other side of a cut. */
SCENARIO(a_rewind_keeps_the_changes_of_the_other_side)
{
    start_cluster(2);
    make_group("");
    add_job("one");
    settles(A, result("done", takes(A, "one")));
    for (uint32_t newer = A; newer <= B; newer++) {
        net_isolate(1u << A);
        for (int i = 0; i < 30; i++) /* raises the Lamport time of one side */
            expect_http(201, newer, "POST /topics/other", "x");
        expect_http(200, A, "POST /groups/g/rewind?start=earliest", "");
        expect_http(200, B, newer == B ? "POST /groups/g/resume" : "POST /groups/g/pause", "");
        expect_http(200, B, text_of("POST /groups/g?attempts=%u", 3 + newer), "");
        heal_cut();
        for (int i = 0; i < 2; i++) {
            both_show("paused", newer == B ? "false" : "true");
            both_show("attempts", text_of("%u", 3 + newer));
            restart_both();
        }
    }
    takes(B, "one");
}

/* Rewinds on the other side of a cut would bring a removed group back, or replace its successor. */
SCENARIO(a_removal_overrules_rewinds)
{
    start_cluster(2);
    for (int has_successor = 0; has_successor < 2; has_successor++) {
        make_group("");
        net_isolate(1u << A);
        expect_http(200, A, "DELETE /groups/g", "");
        if (has_successor)
            make_group("&attempts=3");
        expect_http(200, B, "POST /groups/g/pause", "");
        for (int i = 0; i < 3; i++)
            expect_http(200, B, "POST /groups/g/rewind?start=earliest", "");
        heal_cut();
        restart_both();
        for (uint32_t broker = A; broker <= B; broker++)
            expect_http(has_successor ? 200 : 404, broker, "GET /groups/g", "");
    }
    both_show("attempts", "3");
    both_show("paused", "false");
}

/* A dead letter would have a Unicode noncharacter, for which libmosquitto rejects the packet. */
SCENARIO(a_reason_has_no_noncharacters)
{
    start_cluster(1);
    make_group("&attempts=1");
    add_job("x");
    settles(A, text_of("%s&reason=%%ef%%bf%%bf%%ef%%b7%%90", result("fail", takes(A, "x"))));
    expect_that(!strchr(dead_letter("meta.dead-reason"), '\xef'));
    expect_that(strstr(dead_letter("meta.dead-reason"), "xb7") != NULL);
}

/* A rewind would begin at the wrong job, or a result from before it would finish a job after it. */
SCENARIO(a_rewind_begins_anew_at_its_time)
{
    start_cluster(3);
    make_group("");
    add_job("old");
    settles(A, result("done", takes(A, "old")));
    world_run_for(60000);
    add_job("one");
    add_job("two");
    settles(A, result("done", takes(A, "one")));
    struct request *two = takes(B, "two");
    make_group("&start=earliest");
    finds_no_job(A);
    expect_http(400, A, "POST /groups/g?start=soon", "");
    expect_http(400, A, "POST /groups/g/rewind?start=soon", "");
    expect_http(400, A, "POST /groups/g/rewind?start=2200-01-01T00:00:00Z", "");
    expect_http(400, A, "POST /groups/g/rewind", "");

    machine_kill(B);
    expect_http(200, A, "POST /groups/g/rewind?start=40s", "");
    world_run_for(5000);
    expect_http(409, C, result("done", two), "");
    start_broker(B);
    takes(B, "one");
    takes(A, "two");
    add_job("skipped");
    expect_http(200, C, "POST /groups/g/rewind?start=latest", "");
    add_job("new");
    takes(B, "new");
}

/* A group would miss a filter, repeat a job that two filters match, or leave an MQTT worker out. */
SCENARIO(a_group_has_several_filters)
{
    start_cluster(2);
    make_group("&topic=mail&topic=job/x");
    expect_http(200, B, "POST /groups/g", "{\"topics\":[\"job/x\",\"mail\",\"job/#\"]}");
    expect_http(409, B, "POST /groups/g?topic=mail", "");
    expect_http(400, B, "POST /groups/h?topic=mail&topic=a/%23/b", "");
    add_job("one");
    expect_http(201, A, "POST /topics/other", "no job");
    expect_http(201, A, "POST /topics/mail", "two");
    struct actor *worker = connects(A, "client=worker");
    subscribes(worker, "filter=$share/g/# qos=1");
    acknowledges(worker, true);
    world_run_for(3000);
    expect_text(payloads(worker), "one two");
    finds_no_job(B);

    const char *filters = "topic=0";
    for (int i = 1; i < 15; i++)
        filters = text_of("%s&topic=%d", filters, i);
    expect_http(400, A, "POST /groups/wide", text_of("%s&topic=15", filters));
    expect_http(200, A, "POST /groups/wide", filters);
    expect_http(201, A, "POST /topics/9", "x");
    expect_http(200, A, "POST /groups/wide/take", "");
}

/* ---- failures ---- */

/* A hopeless job would be retried, or its reason would be lost or forge another header. */
SCENARIO(a_final_failure_has_its_reason_in_the_dead_letter)
{
    start_cluster(2);
    make_group("");
    add_job("one");
    struct request *take = takes(A, "one");
    expect_http(400, B, result("fail", take), "final=perhaps");
    expect_http(200, B, result("fail", take), "final=1&reason=no+address%0D%0Ameta-forged:+1");
    expect_text(dead_letter("meta.dead-reason"), "no address meta-forged: 1");
    expect_text(dead_letter("meta.dead-attempts"), "1");
    finds_no_job(A);
}

/* The job would count as done although the disk has refused its dead letter. */
SCENARIO(a_dead_letter_outlasts_a_failed_commit)
{
    start_cluster(1);
    make_group("&attempts=1");
    add_job("one");
    struct request *take = takes(A, "one");
    disk_set_failing(A, 100);
    http_begin(A, result("fail", take), "");
    world_run_for(200);
    disk_set_failing(A, 0);
    expect_within(30000, is_text(stored(A, "$dead/g/job/x"), "one"));
    finds_no_job(A);
}

/* A lone broker has no peer that could hand the job out again. */
SCENARIO(a_dead_letter_outlasts_the_full_disk_of_a_lone_broker)
{
    start_cluster(1);
    make_group("");
    add_job("one");
    struct request *take = takes(A, "one");
    disk_set_full(A, true);
    status_of(http_begin(A, result("fail", take), "final=1"));
    world_run_for(20000);
    disk_set_full(A, false);
    world_run_for(40000);
    if (!is_text(stored(A, "$dead/g/job/x"), "one"))
        takes(A, "one");
}

/* The same would happen if the letter has waited behind a commit that hangs. */
SCENARIO(a_dead_letter_outlasts_a_hanging_disk)
{
    start_cluster(2);
    make_group("&attempts=1");
    add_job("one");
    struct request *take = takes(A, "one");
    disk_set_hanging(A, true);
    http_begin(A, "POST /topics/other", "hangs");
    world_run_for(500);
    http_begin(A, result("fail", take), "");
    world_run_for(11500);
    disk_set_hanging(A, false);
    world_run_for(30000);
    if (!is_text(stored(B, "$dead/g/job/x"), "one"))
        takes(B, "one");
}

/* A job that kills its worker would take the rest of its batch to the dead letters. */
SCENARIO(the_last_attempt_after_a_lost_lease_comes_alone)
{
    start_cluster(2);
    make_group("&attempts=2");
    add_job("one");
    add_job("poison");
    add_job("two");
    struct request *batch = expect_http(200, B, "POST /groups/g/take?limit=9&hold=1", "");
    expect_text(member_of(batch, "messages.2.body"), "two");
    hang_up(batch);
    add_job("new");
    for (int i = 0; i < 4; i++) {
        struct request *take = expect_http(200, A, "POST /groups/g/take?limit=9&hold=1", "");
        expect_text(member_of(take, "messages.1.body"), "");
        if (!is_text(member_of(take, "messages.0.body"), "poison"))
            settles(B, result("done", take));
        hang_up(take);
    }
    finds_no_job(A);
    expect_text(stored(A, "$dead/g/job/x"), "poison");
}

/* Jobs whose worker has reported their failure would come one by one, too. */
SCENARIO(the_last_attempt_after_a_reported_failure_comes_in_a_batch)
{
    start_cluster(2);
    make_group("&attempts=2");
    add_job("one");
    add_job("two");
    struct request *one = takes(B, "one"), *two = takes(B, "two");
    settles(B, result("fail", one));
    settles(B, result("fail", two));
    world_run_for(100);
    expect_text(
        member_of(expect_http(200, A, "POST /groups/g/take?limit=9", ""), "messages.1.body"),
        "two");
}

/* An MQTT worker would fill its window with the suspects, one after the other. */
SCENARIO(an_mqtt_worker_gets_one_suspect_at_a_time)
{
    start_cluster(1);
    make_group("&attempts=2&lease=5s");
    add_job("x");
    add_job("x");
    takes(A, "x");
    takes(A, "x");
    struct actor *worker = connects(A, "client=worker receive_maximum=10");
    subscribes(worker, "filter=$share/g/job/# qos=1");
    receives(worker, "PUBLISH payload=x");
    receives_nothing(worker, 2000);
    sends(worker, "PUBACK");
    receives(worker, "PUBLISH payload=x");
}

SCENARIOS_MAIN
