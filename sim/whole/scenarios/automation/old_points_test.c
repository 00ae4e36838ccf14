/* A written point that is older than its series' newest must not change an alarm. */
#include "base/span.h"
#include "sim/whole/scenarios/kit.h"
#include "tests/long_test.h"

#include <stdlib.h>

#define SECOND_MS INT64_C(1000)
#define MINUTE_MS (60 * SECOND_MS)

#define ROOMS "$influx/home/autogen/room"
#define WARM "when = value('t') > 30\n"
#define ABOVE_LIMIT "when = value('t') > value_of('$influx/home/autogen/limit', 't')\n"

static const char *
section(const char *options)
{
    return text_of("[alarm \"a\"]\ntopic = " ROOMS "/#\n%s\n", options);
}

static void
start_with(uint32_t brokers, const char *sections)
{
    open_cluster(brokers, false);
    machine_set_sections(ALL_BROKERS, sections);
    start_cluster(brokers);
    world_run_for(5 * SECOND_MS);
}

static void
reload_with(const char *sections)
{
    machine_set_sections(A, sections);
    machine_reload(A);
    world_run_for(5 * SECOND_MS);
}

static void
restart(void)
{
    stop_broker(A);
    start_broker(A);
    world_run_for(10 * SECOND_MS);
}

static const char *
line(const char *point, int64_t age_ms)
{
    return text_of("%s %lld000000\n", point, (long long)(world_wall_ms() - age_ms));
}

static void
write_lines(uint32_t broker, const char *lines)
{
    expect_http(204, broker, "POST /write?db=home", lines);
    world_run_for(SECOND_MS);
}

static void
write_point(uint32_t broker, const char *point, int64_t age_ms)
{
    write_lines(broker, line(point, age_ms));
}

/* Returns all states that the alarm has published. */
static const char *
states(uint32_t broker)
{
    return query(broker, "SELECT CAST(body AS TEXT) ->> 'state' FROM log WHERE kind IN ('message', "
                         "'late') AND topic LIKE '$alarms/a/$influx/%%' ORDER BY lamport, id");
}

static bool
is_on(uint32_t broker)
{
    return *member_of(http_begin(broker, "GET /alarms", ""), "alarms.0.topic") != '\0';
}

static uint32_t
find_runner(void)
{
    struct request *r = http_begin(A, "GET /cluster", "");
    return is_text(member_of(r, "connectors.0.state"), "up") ? A : B;
}

SCENARIO(an_old_point_neither_fires_nor_clears_an_alarm)
{
    start_with(1, section(WARM));
    write_point(A, "room t=20", 0);
    write_point(A, "room t=35", DAY_MS);
    expect_text(states(A), "");
    write_point(A, "room t=35", 0);
    write_point(A, "room t=20", 5 * SECOND_MS);
    write_point(A, "room t=20", 400 * DAY_MS);
    write_lines(A, "room t=20 0\nroom t=20 -5");
    expect_text(states(A), "on");
    write_point(A, "room t=20", 0);
    expect_text(states(A), "on off");
}

SCENARIO(within_one_request_a_nanosecond_decides_and_then_the_order)
{
    start_with(1, section(WARM));
    const long long ms = world_wall_ms();
    write_lines(A, text_of("room t=35 %lld000002\nroom t=20 %lld000001", ms, ms));
    expect_text(states(A), "on");
    write_lines(A, text_of("room t=20 %lld000002", ms));
    expect_text(states(A), "on off");
}

SCENARIO(the_newest_point_counts_even_if_it_has_changed_nothing)
{
    start_with(1, section(WARM "until = value('t') < 28"));
    write_point(A, "room t=35", HOUR_MS);
    write_point(A, "room t=29", 0);
    write_point(A, "room t=20", MINUTE_MS);
    restart();
    write_point(A, "room t=20", MINUTE_MS);
    expect_text(states(A), "on");
}

SCENARIO(a_newer_point_of_another_field_or_tag_hides_nothing)
{
    start_with(1, section(WARM));
    write_point(A, "room battery=80", 0);
    write_point(A, "room,floor=2 t=20", 0);
    write_point(A, "room t=35", HOUR_MS);
    expect_text(states(A), "on");
}

/* Two writers with their own delays would keep such an alarm silent for good. */
SCENARIO(a_newer_point_that_leaves_the_condition_open_hides_nothing)
{
    start_with(1, section("when = value('t') > 30 OR value('u') > 80\n"));
    write_point(A, "room u=10", 0);
    write_point(A, "room t=40", 5 * SECOND_MS);
    expect_text(states(A), "on");
}

SCENARIO(a_point_from_the_future_hides_no_later_one)
{
    start_with(1, section(WARM));
    write_point(A, "room t=35", -DAY_MS);
    restart();
    write_point(A, "room t=20", 10 * SECOND_MS);
    write_point(A, "room t=35", HOUR_MS);
    expect_text(states(A), "on off");
}

SCENARIO(older_points_count_when_only_they_have_come_for_an_hour)
{
    start_with(1, section(WARM));
    write_point(A, "room t=35", 0);
    world_run_for(65 * MINUTE_MS); /* a silence is no part of the hour */
    for (int i = 0; i < 3; i++) {
        write_point(A, "room t=20", DAY_MS);
        restart();
        world_run_for(20 * MINUTE_MS);
    }
    expect_text(states(A), "on");
    write_point(A, "room t=20", DAY_MS);
    expect_text(states(A), "on off");
    restart();
    write_point(A, "room t=35", 2 * DAY_MS);
    expect_text(states(A), "on off");
    write_point(A, "room t=35", DAY_MS);
    expect_text(states(A), "on off on");
}

SCENARIO(a_new_point_begins_the_hour_anew)
{
    start_with(1, section(WARM));
    for (int i = 0; i < 3; i++) {
        write_point(A, "room t=35", 0);
        write_point(A, "room t=20", DAY_MS);
        world_run_for(31 * MINUTE_MS);
    }
    expect_text(states(A), "on");
}

SCENARIO(an_old_point_does_not_end_a_lack_of_data)
{
    start_with(1, section(WARM "no-data = 1m"));
    write_point(A, "room t=20", 0);
    write_point(A, "room t=20", 400 * DAY_MS);
    restart();
    world_run_for(2 * MINUTE_MS);
    write_point(A, "room t=20", 300 * DAY_MS);
    expect_text(states(A), "on");
    write_point(A, "room t=20", 0);
    expect_text(states(A), "on off");
}

SCENARIO(an_old_point_is_a_sign_of_life_for_silent)
{
    start_with(1, section("silent = 1m"));
    write_point(A, "room t=20", 0);
    world_run_for(2 * MINUTE_MS);
    write_point(A, "room t=20", DAY_MS);
    expect_text(states(A), "on off");
}

SCENARIO(a_deleted_point_hides_no_older_one)
{
    start_with(1, section(WARM));
    write_point(A, "room t=20", 0);
    expect_http(200, A, "DELETE /topics/" ROOMS, "");
    world_run_for(5 * SECOND_MS);
    write_point(A, "room t=35", DAY_MS);
    expect_text(states(A), "on");
}

/* ---- starts ---- */

SCENARIO(an_old_point_does_not_end_the_wait_of_for_even_in_a_restart)
{
    start_with(1, section(WARM "for = 1m"));
    write_point(A, "room t=35", 0);
    write_point(A, "room t=20", DAY_MS);
    restart();
    expect_within(2 * MINUTE_MS, is_text(states(A), "on"));
}

SCENARIO(a_new_or_changed_alarm_begins_with_the_newest_point)
{
    start_with(1, "");
    write_point(A, "room t=25", HOUR_MS);
    write_point(A, "room t=35", DAY_MS);
    reload_with(section(WARM));
    write_point(A, "room t=35", 2 * HOUR_MS);
    expect_text(states(A), "");
    write_point(A, "room t=10", DAY_MS);
    reload_with(section("when = value('t') > 20"));
    expect_text(states(A), "on");
}

SCENARIO(an_old_point_of_another_topic_changes_nothing)
{
    start_with(1, section(ABOVE_LIMIT));
    write_point(A, "limit t=30", 0);
    write_point(A, "room t=35", 0);
    write_point(A, "limit t=40", DAY_MS);
    write_point(A, "room t=20", DAY_MS);
    restart();
    expect_text(states(A), "on");
    write_point(A, "limit t=40", 0);
    expect_text(states(A), "on off");
    write_point(A, "limit t=10", DAY_MS);
    restart();
    write_point(A, "room t=45", 0);
    expect_text(states(A), "on off on");
}

LONG_TEST(more_series_than_there_are_notes_survive_a_restart);
SCENARIO(more_series_than_there_are_notes_survive_a_restart)
{
    start_with(1, section(WARM));
    for (int first = 0; first < 1500; first += 100) {
        const char *lines = "";
        for (int i = first; i < first + 100; i++)
            lines = text_of("%s%s%s", lines, line(text_of("room,n=%d t=20", i), 0),
                            line(text_of("room,n=%d t=35", i), DAY_MS));
        write_lines(A, lines);
    }
    restart();
    expect_text(states(A), "");
}

SCENARIO(an_old_point_loses_at_the_broker_that_takes_over)
{
    start_with(2, section(WARM));
    const uint32_t first = find_runner(), second = 1 - first;
    write_point(first, "room t=35", HOUR_MS);
    write_point(first, "room t=36", 0);
    world_run_for(MINUTE_MS);
    machine_kill(first);
    write_point(second, "room t=20", 10 * MINUTE_MS);
    world_run_for(MINUTE_MS);
    expect_text(states(second), "on");
    write_point(second, "room t=20", 0);
    expect_text(states(second), "on off");
}

static void
expect_newest_point_to_win_after_a_cut(const char *options, bool is_at_runner)
{
    start_with(2, section(options));
    const uint32_t side = is_at_runner ? find_runner() : 1 - find_runner();
    write_point(A, "limit t=30", 0);
    net_isolate(1u << A);
    world_run_for(PATIENCE_MS);
    write_point(side, "room t=35", 0);
    for (int i = 0; i < 20; i++)
        write_point(1 - side, i % 2 ? "room t=20" : "room t=35", DAY_MS);
    net_heal_all();
    world_run_for(MINUTE_MS);
    expect_that(is_on(A) && is_on(B));
}

SCENARIO(the_runners_newest_point_wins_after_a_cut)
{
    expect_newest_point_to_win_after_a_cut(WARM, true);
}

SCENARIO(the_other_sides_newest_point_wins_after_a_cut)
{
    expect_newest_point_to_win_after_a_cut(WARM, false);
}

SCENARIO(the_runners_newest_point_wins_after_a_cut_with_another_topic)
{
    expect_newest_point_to_win_after_a_cut(ABOVE_LIMIT, true);
}

SCENARIO(the_other_sides_newest_point_wins_after_a_cut_with_another_topic)
{
    expect_newest_point_to_win_after_a_cut(ABOVE_LIMIT, false);
}

/* Each round has one fault, in which the other broker gets new and old points. */
static void
write_under_faults(void *ctx)
{
    static void (*const faults[])(uint32_t) = {machine_kill, machine_stop, machine_cut_power,
                                               machine_pause, machine_reload};
    const uint64_t seed                     = *(uint64_t *)ctx;
    bool           is_warm                  = false;
    world_open(&(struct world_config){.seed = seed, .brokers = 2});
    machine_set_sections(ALL_BROKERS, section(seed % 2 == 0 ? ABOVE_LIMIT : WARM));
    machine_start(A);
    machine_start(B);
    await_cluster();
    write_point(A, "limit t=30", 0);
    for (int round = 0; round < 12; round++) {
        const uint32_t faulty = (uint32_t)world_random(2);
        const bool     is_cut = world_chance(30);
        if (is_cut)
            net_isolate(1u << faulty);
        else
            faults[world_random(sizeof faults / sizeof *faults)](faulty);
        for (int i = 0; i < 4; i++) {
            const bool is_new         = (round == 0 && i == 0) || world_chance(25);
            const bool has_warm_value = world_chance(50);
            world_run_for(world_random(10 * SECOND_MS));
            write_point(is_cut && world_chance(50) ? faulty : 1 - faulty,
                        has_warm_value ? "room t=35" : "room t=20", is_new ? 0 : DAY_MS);
            is_warm = is_new ? has_warm_value : is_warm;
        }
        if (world_chance(30))
            write_point(1 - faulty, is_warm ? "limit t=40" : "limit t=10", DAY_MS);
        world_run_for(6 * SECOND_MS); /* a stop takes up to 5 s */
        net_heal_all();
        if (machine_state(faulty) == MACHINE_DOWN)
            machine_start(faulty);
        else if (machine_state(faulty) == MACHINE_PAUSED)
            machine_resume(faulty);
        world_run_for(MINUTE_MS);
        expect_number(is_on(A), is_warm);
        expect_number(is_on(B), is_warm);
    }
}

/* POINT_SEEDS=100 tries more runs. */
LONG_TEST(the_alarm_follows_the_newest_point_under_random_faults);
SCENARIO(the_alarm_follows_the_newest_point_under_random_faults)
{
    const char *count    = getenv("POINT_SEEDS");
    bool        is_right = true;
    for (uint64_t seed = 1; seed <= (count ? strtoull(count, NULL, 10) : 6); seed++)
        is_right &= world_isolate(write_under_faults, &seed);
    expect_that(is_right);
}

SCENARIOS_MAIN
