/* Two changes to different things, made on the two sides of a cut, have to survive both. */
#include "sim/whole/scenarios/kit.h"

#define SECRET "secret-of-the-boss-0123456789abcdef"

enum { SETTLE_MS = 20000 };

static void
start_with_alarm(uint32_t brokers)
{
    open_cluster(brokers, false);
    machine_set_sections(ALL_BROKERS, "[alarm \"warm\"]\ntopic = cellar/+\nwhen = value() > 10\n");
    start_cluster(brokers);
    world_run_for(5000);
}

/* Cuts A off, and gives `winner` the higher Lamport times. */
static void
cut_with_winner(uint32_t winner)
{
    world_run_for(1000);
    net_isolate(1u << A);
    for (int i = 0; i < 20; i++)
        expect_http(201, winner, "POST /topics/hall/light", "on");
}

static void
heal(void)
{
    net_heal_all();
    world_run_for(SETTLE_MS);
    await_cluster();
}

static void
restart(uint32_t broker)
{
    stop_broker(broker);
    start_broker(broker);
    await_cluster();
}

static const char *
shown(uint32_t broker, const char *path, const char *member)
{
    return member_of(http_begin(broker, text_of("GET %s", path), ""), member);
}

/* ---- mutes ---- */

static const char *
muted(uint32_t broker)
{
    struct request *r   = http_begin(broker, "GET /alarms", "");
    const char     *all = "", *topic;
    for (int i = 0; *(topic = member_of(r, text_of("muted.%d.topic", i))) != '\0'; i++)
        all = text_of("%s%s%s", all, i > 0 ? " " : "", topic);
    return sorted(all);
}

static void
change_mutes_apart(uint32_t winner)
{
    start_with_alarm(2);
    expect_http(200, A, "POST /alarms/warm/mute?for=7d&topic=cellar/freezer", "");
    cut_with_winner(winner);
    expect_http(200, A, "DELETE /alarms/warm/mute?topic=cellar/freezer", "");
    expect_http(200, A, "POST /alarms/warm/mute?for=7d&topic=cellar/wine", "");
    expect_http(200, B, "POST /alarms/warm/mute?for=7d&topic=cellar/fridge", "");
    heal();
    restart(B);
    expect_text(muted(A), "cellar/fridge cellar/wine");
    expect_text(muted(B), "cellar/fridge cellar/wine");
    expect_http(201, A, "POST /topics/cellar/fridge", "15");
    expect_http(201, A, "POST /topics/cellar/freezer", "15");
    expect_within(PATIENCE_MS, *stored(A, "$alarms/warm/cellar/freezer") != '\0');
    expect_text(stored(A, "$alarms/warm/cellar/fridge"), "");
}

SCENARIO(a_mute_survives_an_unmute_of_another_topic)
{
    change_mutes_apart(A);
}

SCENARIO(an_unmute_survives_a_mute_of_another_topic)
{
    change_mutes_apart(B);
}

SCENARIO(mutes_merge_after_an_outage_that_outlasts_the_log)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "retention", "10s");
    machine_set_sections(ALL_BROKERS, "[alarm \"warm\"]\ntopic = cellar/+\nwhen = value() > 10\n");
    start_cluster(2);
    world_run_for(5000);
    cut_with_winner(B);
    expect_http(200, A, "POST /alarms/warm/mute?for=7d&topic=cellar/wine", "");
    expect_http(200, B, "POST /alarms/warm/mute?for=7d&topic=cellar/fridge", "");
    expect_within(
        600000,
        *query(A, "SELECT 1 FROM messages WHERE CAST(body AS TEXT) GLOB '*cellar/wine*'") == '\0');
    stop_broker(A);
    start_broker(A);
    heal();
    expect_text(muted(A), "cellar/fridge cellar/wine");
    expect_text(muted(B), "cellar/fridge cellar/wine");
}

SCENARIO(a_broker_whose_clock_is_behind_ends_and_replaces_mutes)
{
    start_with_alarm(2);
    machine_step_clock(B, -600000);
    expect_http(200, A, "POST /alarms/warm/mute?for=7d&topic=cellar/wine", "");
    world_run_for(1000);
    expect_http(200, B, "DELETE /alarms/warm/mute", "");
    expect_http(200, B, "POST /alarms/warm/mute?for=7d&topic=cellar/fridge", "");
    world_run_for(1000);
    expect_text(muted(A), "cellar/fridge");
    expect_text(muted(B), "cellar/fridge");
}

SCENARIO(a_mute_from_a_clock_that_is_ahead_begins_at_once_and_never_returns)
{
    start_with_alarm(2);
    machine_step_clock(B, 3 * INT64_C(3600000));
    expect_http(200, B, "POST /alarms/warm/mute?for=1m&topic=cellar/wine", "");
    expect_http(200, B, "POST /alarms/warm/mute?for=7d&topic=cellar/fridge", "");
    world_run_for(SETTLE_MS);
    expect_text(muted(A), "cellar/fridge cellar/wine");
    expect_http(200, B, "DELETE /alarms/warm/mute?topic=cellar/fridge", "");
    stop_broker(B);
    expect_http(201, A, "POST /topics/cellar/wine", "15");
    world_run_for(SETTLE_MS);
    expect_text(muted(A), "cellar/wine");
    expect_text(stored(A, "$alarms/warm/cellar/wine"), "");
    world_run_for(SETTLE_MS + 5000);
    expect_that(*stored(A, "$alarms/warm/cellar/wine") != '\0');
    start_broker(B);
    restart(A);
    expect_text(muted(A), "");
    machine_step_clock(A, 2 * INT64_C(3600000));
    world_run_for(1000);
    expect_text(muted(A), "");
}

SCENARIO(a_clock_that_is_days_behind_shortens_no_mute)
{
    start_with_alarm(2);
    machine_step_clock(B, -3 * INT64_C(86400000));
    expect_http(200, A, "POST /alarms/warm/mute?for=1m&topic=cellar/wine", "");
    world_run_for(SETTLE_MS);
    expect_text(muted(B), "cellar/wine");
    machine_step_clock(B, 3 * INT64_C(86400000));
    world_run_for(SETTLE_MS);
    expect_text(muted(A), "cellar/wine");
    expect_text(muted(B), "cellar/wine");
}

SCENARIO(a_mute_can_be_extended_when_a_merge_has_passed_the_limit)
{
    start_with_alarm(2);
    cut_with_winner(B);
    for (uint32_t i = 0; i < 66; i++)
        expect_http(200, i % 2, text_of("POST /alarms/warm/mute?for=1d&topic=cellar/%u", i), "");
    heal();
    expect_http(200, A, "POST /alarms/warm/mute?for=7d&topic=cellar/1", "");
    expect_http(507, A, "POST /alarms/warm/mute?for=7d&topic=cellar/wine", "");
}

/* ---- work groups ---- */

static const char *
options(uint32_t broker)
{
    return text_of("%s %s", shown(broker, "/groups/g", "lease_ms"),
                   shown(broker, "/groups/g", "attempts"));
}

static void
change_options_apart(uint32_t winner)
{
    start_cluster(2);
    expect_http(200, A, "POST /groups/g?topic=job&lease=1s&attempts=1", "");
    cut_with_winner(winner);
    expect_http(200, A, "POST /groups/g?lease=2s", "");
    expect_http(200, B, "POST /groups/g?attempts=2", "");
    heal();
    /* Releases up to 0.4.0 read only the definition. */
    expect_text(query(A, "SELECT count(*) FROM records WHERE CAST(body AS TEXT) GLOB "
                         "'0 1 2000 1000 2 * g job'"),
                "1");
    restart(A);
    expect_text(options(A), "2000 2");
    expect_text(options(B), "2000 2");
    expect_http(200, B, "POST /groups/g?lease=1s", "");
    expect_within(1000, is_text(options(A), "1000 2"));
}

SCENARIO(a_new_lease_does_not_undo_new_attempts)
{
    change_options_apart(A);
}

SCENARIO(new_attempts_do_not_undo_a_new_lease)
{
    change_options_apart(B);
}

SCENARIO(a_new_group_inherits_no_options_of_its_namesake)
{
    start_cluster(2);
    expect_http(200, A, "POST /groups/g?topic=job&lease=1s&attempts=1", "");
    expect_http(200, A, "POST /groups/g?lease=2s", "");
    expect_http(200, A, "DELETE /groups/g", "");
    expect_text(query(A, "SELECT key FROM records WHERE key GLOB '*/lease' AND length(body) > 0"),
                "");
    expect_http(200, A, "POST /groups/g?topic=job&lease=3s&attempts=1", "");
    expect_http(200, A, "POST /groups/g?attempts=2", "");
    expect_within(1000, is_text(options(B), "3000 2"));
}

SCENARIO(a_merge_of_two_sides_does_not_undo_the_change_of_a_third)
{
    start_cluster(3);
    expect_http(200, A, "POST /groups/g?topic=job&lease=1s&attempts=1", "");
    world_run_for(1000);
    net_isolate(1u << C);
    cut_with_winner(B);
    expect_http(200, A, "POST /groups/g?lease=2s", "");
    expect_http(200, B, "POST /groups/g?attempts=2", "");
    expect_http(200, C, "POST /groups/g?retry=7s", "");
    net_heal_all();
    net_isolate(1u << C);
    world_run_for(SETTLE_MS);
    expect_text(options(A), "2000 2");
    heal();
    for (uint32_t broker = A; broker <= C; broker++) {
        expect_text(options(broker), "2000 2");
        expect_text(shown(broker, "/groups/g", "retry_ms"), "7000");
    }
}

/* B has the higher Lamport times, so the records keep its definition. */
static void
remove_group_at_a(void)
{
    start_cluster(2);
    expect_http(200, A, "POST /groups/g?topic=old", "");
    cut_with_winner(B);
    expect_http(200, A, "DELETE /groups/g", "");
}

static void
finishes(uint32_t broker, const char *body)
{
    struct request *take = expect_http(200, broker, "POST /groups/g/take?wait=20", "");
    expect_text(member_of(take, "messages.0.body"), body);
    expect_http(200, broker, text_of("POST /groups/g/done?id=%s", member_of(take, "messages.0.id")),
                "");
}

/* `request` is what B does to the old group, while A replaces it. */
static void
replace_group_apart(const char *request)
{
    remove_group_at_a();
    expect_http(200, A, "POST /groups/g?topic=new", "");
    expect_http(201, A, "POST /topics/new", "early");
    expect_http(200, B, request, "");
    heal();
    finishes(B, "early");
    for (uint32_t broker = A; broker <= B; broker++) {
        expect_text(shown(broker, "/groups/g", "topic"), "new");
        restart(broker);
        expect_text(options(broker), "30000 10");
        expect_http(201, broker, "POST /topics/new", "late");
        finishes(broker, "late");
    }
}

SCENARIO(a_new_group_survives_a_change_of_its_namesake)
{
    replace_group_apart("POST /groups/g?attempts=3");
}

SCENARIO(a_new_group_survives_a_second_removal_of_its_namesake)
{
    replace_group_apart("DELETE /groups/g");
}

static void
expect_group_stays_removed(void)
{
    for (uint32_t broker = A; broker <= B; broker++) {
        expect_http(404, broker, "GET /groups/g", "");
        restart(broker);
        expect_http(404, broker, "GET /groups/g", "");
    }
    expect_http(200, B, "POST /groups/g?topic=new", "");
    expect_http(201, B, "POST /topics/new", "job");
    world_run_for(1000);
    finishes(A, "job");
}

SCENARIO(a_change_brings_no_removed_group_back)
{
    remove_group_at_a();
    expect_http(200, B, "POST /groups/g?attempts=3", "");
    heal();
    expect_group_stays_removed();
}

/* B changes the old group, and never gets the messages with A's definitions. */
static void
change_group_beyond_the_log(void)
{
    expect_http(200, B, "POST /groups/g?attempts=3", "");
    expect_within(600000,
                  *query(A, "SELECT 1 FROM messages WHERE CAST(body AS TEXT) GLOB '* g old' "
                            "OR CAST(body AS TEXT) GLOB '* g new'") == '\0');
}

SCENARIO(a_new_group_loses_no_job_after_an_outage_that_outlasts_the_log)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "retention", "60s");
    remove_group_at_a();
    expect_http(200, A, "POST /groups/g?topic=new", "");
    expect_http(201, A, "POST /topics/new", "first");
    finishes(A, "first");
    change_group_beyond_the_log();
    expect_http(201, A, "POST /topics/new", "second");
    struct request *take = http_begin(B, "POST /groups/g/take?wait=60", "");
    heal();
    expect_text(member_of(take, "messages.0.body"), "second");
    expect_text(shown(B, "/groups/g", "topic"), "new");
}

/* After its restart, A has only a tombstone of the group. */
SCENARIO(a_removal_stands_after_an_outage_that_outlasts_the_log)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "retention", "10s");
    remove_group_at_a();
    change_group_beyond_the_log();
    stop_broker(A);
    start_broker(A);
    heal();
    expect_group_stays_removed();
}

/* ---- users ---- */

/* The reader is added with these members.  A takes its right to read, while B makes `change`. */
static void
revoke_apart(const char *members, const char *change)
{
    start_with_alarm(2);
    expect_http(200, A, "POST /users/boss", new_user(SECRET, "\"role\":\"admin\""));
    log_in(SECRET);
    expect_http(200, A, "POST /users/reader",
                new_user("secret-of-the-reader-0123456789abcdef", members));
    cut_with_winner(B);
    expect_http(200, A, "POST /users/reader", "{\"subscribe\":[\"public\"]}");
    expect_http(200, B, "POST /users/reader", change);
    heal();
    for (uint32_t broker = A; broker <= B; broker++) {
        expect_text(shown(broker, "/users", "users.1.name"), "reader");
        expect_text(shown(broker, "/users", "users.1.subscribe.0"), "public");
    }
}

SCENARIO(a_change_that_changes_nothing_gives_no_right_back)
{
    revoke_apart("\"subscribe\":[\"#\"],\"publish\":[\"t\"]", "{\"publish\":[\"t\"]}");
}

SCENARIO(the_end_of_a_deny_rule_gives_no_other_right_back)
{
    revoke_apart("\"subscribe\":[\"#\"],\"deny_publish\":[\"t\"]", "{\"deny_publish\":[]}");
}

SCENARIOS_MAIN
