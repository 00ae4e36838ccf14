/* An operator's orders for single jobs hold through partitions, crashes and changes of the
 * coordinator. */
#include "sim/whole/scenarios/kit.h"

enum { SETTLE_MS = 6000 };

static const char *
ask(int status, uint32_t broker, const char *request, const char *key)
{
    struct request *r = expect_http(status, broker, request, "");
    hang_up(r);
    return member_of(r, key);
}

static const char *
call(uint32_t broker, const char *verb, const char *id)
{
    return ask(200, broker, text_of("POST /groups/g/%s?id=%s", verb, id), "jobs.0.was");
}

static const char *
shown(uint32_t broker, const char *id, const char *key)
{
    return ask(200, broker, text_of("GET /groups/g/jobs/%s", id), key);
}

static const char *
post(uint32_t broker, const char *topic)
{
    return ask(201, broker, text_of("POST /topics/%s", topic), "id");
}

/* Returns the id of the next job, or "none". */
static const char *
take(uint32_t broker)
{
    struct request *r      = http_begin(broker, "POST /groups/g/take?wait=10", "");
    bool            is_job = status_of(r) == 200;
    hang_up(r);
    return is_job ? member_of(r, "messages.0.id") : "none";
}

static void
start_with_group(const char *options)
{
    start_cluster(2);
    ask(200, A, text_of("POST /groups/g?topic=job/%%23&lease=1h&retry=1h%s", options), "new");
}

static void
restart_both(void)
{
    stop_broker(A);
    stop_broker(B);
    start_broker(A);
    start_broker(B);
    await_cluster();
}

SCENARIO(a_cancellation_during_a_partition_outweighs_a_failure_on_the_other_side)
{
    start_with_group("");
    const char *id = post(A, "job");
    world_run_for(1000);
    net_isolate(1u << B);
    world_run_for(SETTLE_MS);
    expect_text(call(A, "cancel", id), "waiting");
    expect_text(take(B), id);
    call(B, "fail", text_of("%s&delay=30s", id));
    expect_text(shown(B, id, "state"), "retrying");
    net_heal_all();
    await_cluster();
    world_run_for(60000);
    expect_text(shown(B, id, "state"), "settled");
    expect_text(take(B), "none");
}

SCENARIO(orders_outlast_a_restart_of_all_brokers)
{
    start_with_group("");
    const char *failing = post(A, "job"), *wanted = post(B, "job"), *unwanted = post(B, "job");
    expect_text(take(A), failing);
    call(A, "fail", failing);
    ask(200, A, "POST /groups/g/pause", "paused");
    expect_text(call(B, "retry", failing), "retrying");
    expect_text(call(A, "cancel", unwanted), "waiting");
    restart_both();
    ask(200, A, "POST /groups/g/resume", "paused");
    const char *first = take(A);
    expect_text(sorted(text_of("%s %s", first, take(A))),
                sorted(text_of("%s %s", failing, wanted)));
    expect_text(take(A), "none");
}

SCENARIO(an_early_retry_does_not_shorten_the_next_delay)
{
    start_with_group("");
    const char *id = post(A, "job");
    call(A, "fail", take(A));
    call(B, "retry", id);
    call(B, "fail", take(B));
    restart_both();
    expect_text(take(A), "none");
    expect_text(text_of("%s %s", shown(A, id, "state"), shown(A, id, "attempt")), "retrying 2");
}

SCENARIO(the_next_job_of_a_key_waits_for_the_worker_of_a_cancelled_one)
{
    start_with_group("&ordered_by=2");
    const char *first = post(A, "job/7"), *second = post(A, "job/7");
    expect_text(take(A), first);
    expect_text(call(A, "cancel", first), "leased");
    expect_text(take(B), "none");
    call(A, "done", first);
    expect_text(take(B), second);
}

SCENARIO(cancelling_a_failing_job_unblocks_its_key)
{
    start_with_group("&ordered_by=2");
    const char *first = post(A, "job/7"), *second = post(A, "job/7");
    call(A, "fail", take(A));
    expect_text(take(A), "none");
    expect_text(call(A, "cancel", first), "retrying");
    expect_text(take(A), second);
}

SCENARIO(a_reason_outlasts_the_coordinator_and_a_discarded_letter_stays_discarded)
{
    start_with_group("");
    const char *failing = post(A, "job"), *dead = post(A, "job");
    call(A, "fail", text_of("%s&reason=why", take(A)));
    call(A, "fail", text_of("%s&final=1", take(A)));
    world_run_for(1000);
    expect_text(call(B, "discard", dead), "dead");
    stop_broker(B);
    world_run_for(SETTLE_MS);
    expect_text(shown(A, failing, "reason"), "why");
    expect_text(shown(A, dead, "state"), "settled");
    expect_text(ask(200, A, "POST /groups/g/retry-dead", "retried"), "0");
}

/* An id that a client carries faster than the brokers' link would be unknown at the other broker.
 */
SCENARIO(an_id_is_found_before_its_message_is_announced)
{
    start_cluster(2);
    expect_http(200, A, "POST /groups/g?topic=job/%23", "");
    net_delay(A, B, 300);
    for (int i = 0; i < 2; i++) { /* the first message begins a stream, and the second extends it */
        const char *id = member_of(expect_http(201, A, "POST /topics/job/x", "x"), "id");
        expect_http(200, B, text_of(i ? "GET /groups/g/jobs/%s" : "GET /messages/%s", id), "");
    }
    expect_http(404, B, "GET /messages/0123456789abcdef-1", "");
}

SCENARIO(a_job_is_dead_at_any_broker_as_soon_as_its_last_failure_is_answered)
{
    start_with_group("");
    disk_set_slow(A, 100, 0);
    disk_set_slow(B, 200, 0);
    for (uint32_t broker = A; broker <= B; broker++) {
        const char *id = post(A, "job");
        call(A, "fail", text_of("%s&final=1", take(A)));
        expect_text(call(broker, "discard", id), "dead");
    }
}

SCENARIO(answers_are_partial_for_as_long_as_a_member_is_missing)
{
    start_with_group("");
    const char *id = post(A, "job");
    expect_text(take(B), id);
    net_isolate(1u << B);
    world_run_for(60000);
    expect_text(shown(A, id, "partial"), "true");
    expect_text(ask(200, A, "GET /groups/g/jobs", "partial"), "true");
    expect_text(ask(200, A, text_of("POST /groups/g/cancel?id=%s", id), "partial"), "true");
    net_heal_all();
    await_cluster();
    expect_that(!strstr(body_of(expect_http(200, A, "GET /groups/g/rates", "")), "partial"));
    stop_broker(B);
    world_run_for(60000);
    expect_text(ask(200, A, "GET /groups/g/rates", "partial"), "true");
}

SCENARIO(a_broker_that_is_not_ready_does_not_deny_a_job)
{
    start_with_group("");
    disk_set_full(B, true);
    post(A, "job");
    world_run_for(SETTLE_MS);
    const char *id = post(A, "job");
    ask(503, B, "GET /readyz", "code");
    expect_text(ask(200, B, "GET /groups/g/jobs", "partial"), "true");
    expect_text(ask(200, B, "GET /groups/g/jobs?state=dead", "partial"), "true");
    expect_text(ask(503, B, text_of("GET /groups/g/jobs/%s", id), "code"), "not_ready");
    expect_text(ask(503, B, text_of("POST /groups/g/cancel?id=%s", id), "code"), "not_ready");
    expect_text(ask(503, B, text_of("GET /messages/%s", id), "code"), "not_ready");
}

SCENARIOS_MAIN
