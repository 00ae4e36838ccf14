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
