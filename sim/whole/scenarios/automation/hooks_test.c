/* Hooks while their endpoint fails, their options change, and their brokers stop or crash. */
#include "sim/whole/scenarios/kit.h"
#include "sim/whole/web.h"

#include <stdlib.h>
#include <string.h>

enum { MINUTE_MS = 60000 };

/* The endpoint answers `bad_status` if the body contains "bad", and otherwise `answer`. */
static struct web_answer answer     = {.status = 200, .delay_ms = 5};
static int               bad_status = 500;
static const char       *accepted   = ""; /* the bodies of messages, with blanks between them */
static const char       *last_url;
static uint32_t          requests, last_broker;

static void
accept_message(struct str body)
{
    accepted = text_of("%s%s%.*s", accepted, *accepted != '\0' ? " " : "", STR_ARG(body));
}

static struct web_answer
serve(const struct web_request *r)
{
    const struct str member = STR("\"body\":\"");
    requests++;
    last_broker = r->broker;
    last_url    = text_of("%s", r->url);
    if (answer.status != 200)
        return answer;
    if (str_holds(r->body, STR("bad")))
        return (struct web_answer){.status = bad_status, .delay_ms = 5};
    if (!str_starts(r->body, STR("{")))
        accept_message(r->body);
    for (size_t at = 0; at < r->body.n; at++) {
        struct str value = str_cut(r->body, at + member.n, r->body.n);
        if (str_starts(str_cut(r->body, at, r->body.n), member))
            accept_message(str_cut(value, 0, str_index(value, '"')));
    }
    return answer;
}

static const char *
section(const char *topic, const char *options)
{
    return text_of("[hook \"h\"]\ntopic = %s\nurl = http://web/\n%s\n", topic, options);
}

static void
start_with_hook(uint32_t brokers, const char *options)
{
    open_cluster(brokers, false);
    web_set_handler(serve);
    machine_set_sections(ALL_BROKERS, section("t/#", options));
    start_cluster(brokers);
}

static void
reload_with(uint32_t broker, const char *sections)
{
    machine_set_sections(broker, sections);
    machine_reload(broker);
    world_run_for(100);
}

/* Publishes each word as a message. */
static void
publish(uint32_t broker, const char *words)
{
    for (struct str rest = str_of(words); rest.n > 0;) {
        struct str word = str_cut(rest, 0, str_index(rest, ' '));
        expect_http(201, broker, "POST /topics/t/x", text_of("%.*s", STR_ARG(word)));
        rest = str_cut(rest, word.n + 1, rest.n);
    }
}

static const char *
reported(uint32_t broker, const char *member)
{
    return member_of(http_begin(broker, "GET /cluster", ""), text_of("connectors.0.%s", member));
}

#define expect_accepted(words) expect_within(MINUTE_MS, is_text(accepted, words))
#define dead_letters() stored(A, "$dead/hook.h/t/x")

/* ---- the endpoint fails ---- */

SCENARIO(an_unreachable_endpoint_gets_everything_later_and_in_order)
{
    start_with_hook(1, "attempts = 1");
    answer.status = WEB_REFUSED;
    publish(A, "1 2 3");
    world_run_for(MINUTE_MS * UINT64_C(10));
    expect_that(requests > 15 && requests < 30);
    expect_text(reported(A, "state"), "down");
    expect_text(reported(A, "backlog"), "3");
    answer.status = 200;
    expect_accepted("1 2 3");
    expect_within(2000, is_text(reported(A, "backlog"), "0"));
    expect_text(reported(A, "state"), "up");
}

SCENARIO(an_outage_uses_up_no_attempts)
{
    static const int statuses[] = {500, 503, 401, 404, 302, WEB_SILENT};
    start_with_hook(1, "attempts = 1\nparallel = 4");
    for (size_t i = 0; i < sizeof statuses / sizeof *statuses; i++) {
        answer.status = statuses[i];
        accepted      = "";
        publish(A, "1 2 3 4 5 6");
        world_run_for(MINUTE_MS);
        expect_text(reported(A, "state"), "down");
        answer.status = 200;
        expect_within(MINUTE_MS, is_text(sorted(accepted), "1 2 3 4 5 6"));
    }
    expect_text(dead_letters(), "");
}

SCENARIO(a_url_that_is_gone_gets_ever_fewer_requests)
{
    start_with_hook(1, "attempts = 1");
    answer.status = 404;
    publish(A, "a b c d e f g h i j k l m n o p");
    world_run_for(MINUTE_MS);
    expect_that(requests <= 10);
    world_run_for(MINUTE_MS * UINT64_C(19));
    expect_that(requests <= 22);
    answer.status = 200;
    publish(A, "q");
    expect_within(31000, is_text(sorted(accepted), "a b c d e f g h i j k l m n o p q"));
}

SCENARIO(a_bad_message_dies_once_another_one_is_accepted)
{
    start_with_hook(1, "attempts = 3");
    publish(A, "bad");
    world_run_for(MINUTE_MS);
    expect_text(dead_letters(), "");
    publish(A, "1");
    expect_within(1100, is_text(accepted, "1"));
    world_run_for(5000);
    expect_text(dead_letters(), "bad");
    expect_text(reported(A, "dead"), "1");
    expect_text(reported(A, "state"), "up");
}

SCENARIO(a_rejected_message_holds_up_its_key_only_until_its_last_attempt)
{
    start_with_hook(1, "attempts = 3\nordered-by = 2");
    bad_status = 422;
    publish(A, "1 bad 2");
    expect_accepted("1 2");
    expect_number(requests, 5);
    expect_text(dead_letters(), "bad");
}

SCENARIO(a_bad_message_takes_no_others_of_its_batch_with_it)
{
    start_with_hook(1, "attempts = 1\nbatch = 10");
    answer.status = WEB_REFUSED;
    publish(A, "1 2 3 4 5 6 7 bad");
    answer.status = 200;
    world_run_for(MINUTE_MS);
    expect_text(sorted(accepted), "1 2 3 4 5 6 7");
    expect_text(dead_letters(), "bad");
}

SCENARIO(retry_after_holds_back_all_messages)
{
    start_with_hook(1, "parallel = 4");
    answer = (struct web_answer){.status = 503, .retry_after_ms = 45000};
    publish(A, "1");
    expect_within(PATIENCE_MS, requests == 1);
    answer = (struct web_answer){.status = 200};
    publish(A, "2");
    world_run_for(44000);
    expect_number(requests, 1);
    expect_text(reported(A, "state"), "paused");
    expect_within(1100, is_text(accepted, "1 2"));
}

SCENARIO(gone_pauses_the_hook_until_a_reload)
{
    start_with_hook(1, "");
    answer.status = 410;
    publish(A, "1 2");
    world_run_for(MINUTE_MS * UINT64_C(2));
    expect_number(requests, 1);
    expect_text(reported(A, "state"), "paused");
    answer.status = 200;
    machine_reload(A);
    expect_accepted("1 2");
}

SCENARIO(messages_that_expire_or_are_deleted_during_an_outage_are_not_posted)
{
    start_with_hook(1, "");
    answer.status = WEB_REFUSED;
    expect_http(201, A, "POST /topics/t/x\nHearsay-Expire: 10s", "expired");
    expect_http(201, A, "POST /topics/t/secret", "deleted");
    publish(A, "1");
    world_run_for(15000);
    expect_that(status_of(http_begin(A, "DELETE /topics/t/secret", "")) / 100 == 2);
    answer.status = 200;
    expect_accepted("1");
    expect_within(3000, is_text(reported(A, "removed"), "2"));
}

SCENARIO(messages_that_were_read_ahead_still_expire_and_are_deleted)
{
    start_with_hook(1, "");
    answer.delay_ms = 5000;
    publish(A, "1 2");
    expect_http(201, A, "POST /topics/t/x\nHearsay-Expire: 8s", "expired");
    publish(A, "3");
    expect_http(201, A, "POST /topics/t/secret", "deleted");
    publish(A, "4");
    expect_accepted("1 2 3");
    expect_http(200, A, "DELETE /topics/t/secret", "");
    expect_accepted("1 2 3 4");
}

SCENARIO(messages_that_retention_removes_during_an_outage_are_counted)
{
    start_with_hook(1, "");
    machine_set_option(A, "retention", "1m");
    machine_set_option(A, "tail-bytes", "0");
    machine_reload(A);
    answer.status = WEB_REFUSED;
    for (int i = 0; i < 200; i++) /* more than the hook and its group hold */
        publish(A, "old");
    world_run_for(MINUTE_MS * UINT64_C(5));
    publish(A, "1");
    answer.status = 200;
    expect_accepted("1");
    world_run_for(3000);
    expect_text(reported(A, "removed"), "200");
}

SCENARIO(a_hook_for_dead_letters_skips_its_own)
{
    start_with_hook(1, "");
    bad_status = 400;
    reload_with(A, section("$dead/#", "attempts = 1"));
    expect_http(201, A, "POST /topics/$dead/g/x", "bad");
    world_run_for(10000);
    expect_number(requests, 1);
    expect_text(reported(A, "backlog"), "0");
}

/* ---- the options change ---- */

SCENARIO(a_reload_keeps_the_position)
{
    start_cluster(1);
    web_set_handler(serve);
    publish(A, "earlier");
    reload_with(A, section("t/#", ""));
    publish(A, "1");
    expect_within(PATIENCE_MS, is_text(reported(A, "sent"), "1"));
    answer.status = WEB_REFUSED;
    publish(A, "2");
    reload_with(A, "");
    answer.status = 200;
    publish(A, "3");
    world_run_for(5000);
    expect_text(accepted, "1");
    reload_with(
        A, "[hook \"h\"]\ntopic = t/#\nurl = http://new/{2}\nattempts = 2\nstart = earliest\n");
    expect_accepted("1 2 3");
    expect_text(last_url, "http://new/x");
}

SCENARIO(a_new_topic_does_not_wait_for_messages_of_the_old_one)
{
    start_with_hook(1, "");
    answer.status = WEB_REFUSED;
    publish(A, "old");
    expect_http(201, A, "POST /topics/t/y", "1");
    world_run_for(15000);
    answer.status = 200;
    reload_with(A, section("t/y", ""));
    expect_http(201, A, "POST /topics/t/y", "2");
    expect_within(1000, is_text(accepted, "1 2"));
    expect_within(3000, is_text(reported(A, "backlog"), "0"));
}

/* Any client with the right to read could keep an administrator's hook from ever posting. */
SCENARIO(a_clients_group_of_its_name_does_not_stop_a_hook)
{
    start_cluster(1);
    web_set_handler(serve);
    expect_http(200, A, "POST /groups/hook.h?topic=other", "");
    expect_http(400, A, "POST /groups/hook_.h?topic=other", "");
    reload_with(A, section("t/#", ""));
    publish(A, "1");
    expect_accepted("1");
    expect_http(201, A, "POST /topics/other", "job");
    expect_that(strstr(body_of(expect_http(200, A, "POST /groups/hook.h/take", "")), "job"));
    expect_http(200, A, "DELETE /groups/hook.h", "");
    answer.status = 503;
    publish(A, "2");
    stop_broker(A);
    answer.status = 200;
    start_broker(A);
    expect_accepted("1 2");
}

SCENARIO(no_client_touches_the_group_while_any_broker_has_the_section)
{
    start_cluster(2);
    web_set_handler(serve);
    reload_with(A, section("t/#", ""));
    world_run_for(2000);
    expect_http(409, B, "POST /groups/hook.h/take", "");
    expect_http(409, B, "POST /groups/hook.h?attempts=1", "");
    expect_http(409, B, "DELETE /groups/hook.h", "");
    struct actor *other = connects(B, "client=other");
    subscribes(other, "filter=$share/hook.h/t/# qos=1");
    acknowledges(other, true);
    reload_with(A, "");
    publish(B, "1 2");
    world_run_for(2000);
    reload_with(A, section("t/#", ""));
    expect_accepted("1 2");
    reload_with(A, "");
    world_run_for(2000);
    expect_http(200, B, "DELETE /groups/hook.h", "");
}

SCENARIO(a_backlog_on_disk_is_not_read_once_for_each_message)
{
    const char *metric = "\nhearsay_reads_total ";
    open_cluster(2, false);
    machine_set_option(A, "tail-bytes", "0");
    web_set_handler(serve);
    start_cluster(2);
    for (uint32_t i = 0; i < 200; i++)
        publish(i % 2, "x");
    reload_with(A, section("t/#", "start = earliest"));
    expect_within(PATIENCE_MS, requests == 200);
    const char *line = strstr(body_of(http_begin(A, "GET /metrics", "")), metric);
    expect_that(line && strtol(line + strlen(metric), NULL, 10) < 50);
}

/* ---- brokers fail ---- */

SCENARIO(another_broker_takes_over_after_a_crash)
{
    start_with_hook(3, "ordered-by = 1");
    publish(B, "1");
    expect_accepted("1");
    world_run_for(5000);
    answer.status = WEB_REFUSED;
    publish(B, "2 3");
    world_run_for(1000);
    expect_text(reported((last_broker + 1) % 3, "state"), "standby");
    machine_kill(last_broker);
    answer.status = 200;
    expect_accepted("1 2 3");
}

SCENARIO(the_age_of_the_backlog_survives_a_restart)
{
    start_with_hook(1, "ordered-by = 1");
    answer.status = WEB_REFUSED;
    publish(A, "1 2");
    world_run_for(MINUTE_MS);
    machine_kill(A);
    start_broker(A);
    world_run_for(5000);
    expect_text(reported(A, "backlog"), "2");
    expect_that(strtol(reported(A, "oldest_ms"), NULL, 10) > MINUTE_MS);
}

SCENARIO(a_hook_is_not_up_before_its_backlog_is_counted)
{
    start_with_hook(1, "");
    answer.status        = WEB_SILENT;
    struct actor *sensor = connects(A, "client=sensor");
    for (int i = 0; i < 2000; i++)
        sends(sensor, "PUBLISH topic=t/x payload=x");
    expect_within(PATIENCE_MS, is_text(reported(A, "backlog"), "2000"));
    machine_kill(A);
    start_broker(A);
    expect_within(PATIENCE_MS, !is_text(reported(A, "state"), "starting"));
    expect_text(reported(A, "state"), "up");
    expect_text(reported(A, "backlog"), "2000");
}

SCENARIO(a_message_in_flight_counts_as_backlog_at_once)
{
    start_with_hook(1, "");
    answer.status = WEB_SILENT;
    expect_within(PATIENCE_MS, is_text(reported(A, "state"), "up"));
    publish(A, "1");
    expect_within(PATIENCE_MS, requests == 1);
    expect_text(reported(A, "backlog"), "1");
}

SCENARIO(a_rolling_restart_repeats_nothing)
{
    start_with_hook(3, "ordered-by = 1");
    answer.delay_ms = 700;
    for (uint32_t round = 0; round < 3; round++) {
        world_run_for(5000);
        accepted = "";
        publish(A, "1 2 3");
        expect_accepted("1");
        uint32_t runner = last_broker;
        stop_broker(runner);
        start_broker(runner);
        await_cluster();
        expect_accepted("1 2 3");
    }
}

/* The ill broker has got a lease for a message that its own log never takes. */
SCENARIO(a_broker_whose_disk_fails_returns_a_message_that_it_lacks)
{
    start_with_hook(2, "");
    world_run_for(5000);
    publish(A, "1");
    expect_accepted("1");
    uint32_t runner = last_broker;
    world_run_for(1000);
    disk_set_slow(runner, 300, 0);
    expect_http(201, 1 - runner, "POST /topics/other", "keeps the disk busy");
    world_run_for(50);
    publish(1 - runner, "2");
    world_run_for(50);
    disk_set_full(runner, true);
    expect_within(5000, is_text(accepted, "1 2"));
}

SCENARIO(a_broker_with_a_full_disk_passes_the_hook_on)
{
    start_with_hook(2, "");
    world_run_for(5000);
    publish(A, "1");
    expect_accepted("1");
    uint32_t runner = last_broker;
    world_run_for(1000);
    disk_set_full(runner, true);
    publish(1 - runner, "2");
    expect_within(5000, is_text(accepted, "1 2"));
}

SCENARIOS_MAIN
