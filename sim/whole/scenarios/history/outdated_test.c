/* A row without readings is right, or says that it is not.  The brokers keep their readings for
 * short and unequal times.  The last scenarios compare random runs with a model. */
#include "sim/whole/scenarios/kit.h"

#include "base/prng.h"
#include "base/span.h"
#include "sim/whole/clients/point_page.h"

#include <stdlib.h>
#include <string.h>

#define TOPIC "$influx/db/autogen/m"
#define SERIES "/series/$influx/db/autogen/m?field=all"

#define PACKED "[topic \"$influx/db/#\"]\nmessages = no\n"

static int64_t     first_ms;      /* the start of the hour 0 */
static const char *sections = ""; /* of all brokers */

static const char *
ask(uint32_t broker, const char *request, const char *member)
{
    struct request *r = expect_http(200, broker, request, "");
    hang_up(r);
    return member_of(r, member);
}

static const char *
status_at(uint32_t broker, const char *member)
{
    return ask(broker, "GET /cluster", text_of("statistics.%s", member));
}

static bool
has_settled(uint32_t broker)
{
    world_run_for(300);
    return strstr("ok full", status_at(broker, "state")) && is_text(status_at(broker, "lag"), "0");
}

static void
settle(void)
{
    await_cluster();
    world_run_for(3000);
    for (int round = 0; round < 2; round++)
        for (uint32_t broker = A; broker <= C; broker++)
            if (machine_state(broker) == MACHINE_RUNNING)
                expect_within(4 * PATIENCE_MS, has_settled(broker));
}

/* Takes the option `readings` of each broker.  The last may be NULL, and so may the last two. */
static void
start_with_readings(const char *a, const char *b, const char *c)
{
    const char *const readings[] = {a, b, c};
    const uint32_t    count      = c ? 3 : b ? 2 : 1;
    open_cluster(count, false);
    machine_set_option(ALL_BROKERS, "statistics", "10y");
    machine_set_option(ALL_BROKERS, "retention", "2d");
    for (uint32_t broker = A; broker < count; broker++)
        machine_set_option(broker, "readings", readings[broker]);
    machine_set_sections(ALL_BROKERS, sections);
    start_cluster(count);
    first_ms = time_floor(world_wall_ms(), HOUR_MS) - 6 * HOUR_MS;
    settle();
}

static void
pass_days(uint64_t days)
{
    world_run_for(2000);
    world_leap(days * DAY_MS);
    world_run_for(PATIENCE_MS);
}

static long long
time_at(int minute)
{
    return first_ms + minute * INT64_C(60000);
}

static int
write_point(uint32_t broker, int minute, uint32_t value)
{
    struct request *r      = http_begin(broker, "POST /write?db=db&precision=ms",
                                        text_of("m all=%u %lld", value, time_at(minute)));
    const int       status = status_of(r);
    hang_up(r);
    return status;
}

/* The value is also the number of the import. */
static void
import_point(uint32_t broker, int minute, uint32_t value)
{
    const char *request = text_of("POST /readings?import=%08x00000001-1", value);
    struct buf  page    = {0};
    point_page_write(&page, TOPIC, time_at(minute), value, "other");
    hang_up(expect_http(200, broker, request, ""));
    struct request *r = http_begin_bytes(broker, request, buf_str(&page));
    expect_number(status_of(r), 200);
    hang_up(r);
    buf_fini(&page);
}

static int
undo_import(uint32_t broker, uint32_t value)
{
    struct request *r = http_begin(broker, text_of("DELETE /topics?id=%08x00000001-1", value), "");
    const int       status = status_of(r);
    hang_up(r);
    return status;
}

static void
delete_minutes(uint32_t broker, int from, int until)
{
    ask(broker, text_of("DELETE " SERIES "&since=%lld&until=%lld", time_at(from), time_at(until)),
        "");
}

/* Returns the count and the sum of an hour, and whether InfluxQL calls it outdated. */
static const char *
hour_at(uint32_t broker, int hour)
{
    struct request *r = expect_http(
        200, broker,
        text_of("GET /query?db=db&q=SELECT+count(%%22all%%22),sum(%%22all%%22)+FROM+m+WHERE+"
                "time>=%lldms+AND+time<%lldms",
                time_at(60 * hour), time_at(60 * hour + 60)),
        "");
    hang_up(r);
    const char *count = member_of(r, "results.0.series.0.values.0.1");
    return text_of("%s%s",
                   *count ? text_of("%s %s", count, member_of(r, "results.0.series.0.values.0.2"))
                          : "0 0",
                   strstr(body_of(r), "outdated") ? " outdated" : "");
}

static void
expect_quiet_hour(uint32_t broker, int hour, const char *values)
{
    expect_text(hour_at(broker, hour), values);
    expect_text(status_at(broker, "warning"), "");
    expect_text(status_at(broker, "outdated_hours"), "0");
}

/* Leaves the readings 1 and 2 in the hour 0, and 4 in the hour 1, for five days. */
static void
start_with_old_hours(const char *a, const char *b, const char *c)
{
    start_with_readings(a, b, c);
    expect_number(write_point(A, 0, 1), 204);
    expect_number(write_point(A, 30, 2), 204);
    expect_number(write_point(A, 60, 4), 204);
    pass_days(5);
    settle();
}

/* The spare would drop the points, count one twice, or replace its row by the newest one. */
SCENARIO(a_spare_without_the_readings_gets_late_points)
{
    start_with_old_hours("10y", "1d", NULL);
    expect_number(write_point(A, 60, 8), 204);
    expect_number(write_point(A, 10, 16), 204);
    settle();
    expect_quiet_hour(B, 0, "3 19");
    expect_quiet_hour(B, 1, "1 8");
    expect_number(write_point(A, 55, 32), 204);
    expect_number(write_point(A, 30, 64), 204);
    settle();
    expect_quiet_hour(B, 0, "4 113");
}

/* Its blocks go at each commit, also those of the hour that is still open. */
SCENARIO(a_spare_with_less_room_gets_late_points)
{
    start_with_readings("10y", "10y", NULL);
    machine_set_option(B, "statistics-bytes", "1");
    machine_reload(B);
    pass_days(2);
    first_ms                   = time_floor(world_wall_ms(), HOUR_MS) - HOUR_MS;
    static const int minutes[] = {30, 60, 0, 30, 60};
    for (uint32_t i = 0; i < sizeof minutes / sizeof *minutes; i++) {
        expect_number(write_point(A, minutes[i], 1u << i), 204);
        settle();
        ask(B, "GET /series", "");
        expect_within(PATIENCE_MS, is_text(status_at(B, "readings_bytes"), "0"));
    }
    expect_text(hour_at(B, 0), "2 12");
    expect_text(hour_at(B, 1), "1 16");
}

/* The import has a step of its own, which is whole, but the hour around it is bare. */
SCENARIO(an_undo_reaches_a_bare_hour)
{
    start_with_old_hours("10y", "1d", NULL);
    import_point(A, 15, 8);
    import_point(A, 61, 16);
    settle();
    expect_quiet_hour(B, 0, "3 11");
    expect_quiet_hour(B, 1, "2 20");
    expect_number(undo_import(A, 8), 200);
    expect_number(undo_import(A, 16), 200);
    settle();
    expect_quiet_hour(B, 0, "2 3");
    expect_quiet_hour(B, 1, "1 4");
}

/* Leaves A stopped with the reading 8 instead of 1, which the others have in their logs. */
static void
replace_point_and_stop(void)
{
    expect_number(write_point(A, 0, 8), 204);
    expect_within(PATIENCE_MS, is_text(status_at(B, "outdated_hours"), "1"));
    machine_kill(A);
}

/* Both rows count two readings, so only the mark tells that B's is wrong, also after a restart. */
SCENARIO(an_outdated_hour_says_so_until_a_member_supplies_it)
{
    start_with_old_hours("10y", "1d", NULL);
    replace_point_and_stop();
    stop_broker(B);
    start_broker(B);
    world_run_for(PATIENCE_MS);
    expect_text(hour_at(B, 0), "2 3 outdated");
    expect_text(hour_at(B, 1), "1 4");
    expect_that(strstr(ask(B, "GET " SERIES "&since=9d", "warning"), "outdated"));
    expect_that(strstr(ask(B, "GET " SERIES "&since=9d&with=increase", "warning"), "outdated"));
    expect_text(ask(B, "GET " SERIES "&since=1d", "warning"), "");
    expect_that(strstr(status_at(B, "warning"), "outdated"));
    expect_number(read_metric(B, "statistics_outdated_hours"), 1);
    start_broker(A);
    settle();
    expect_quiet_hour(B, 0, "2 10");
}

/* The new disk would lack the hour, or take it for right and end B's mark. */
SCENARIO(an_outdated_row_reaches_a_new_disk_with_its_mark)
{
    start_with_old_hours("10y", "1d", NULL);
    replace_point_and_stop();
    pass_days(5);
    disk_erase(A);
    start_broker(A);
    settle();
    expect_text(hour_at(A, 0), "2 3 outdated");
    expect_text(hour_at(B, 0), "2 3 outdated");
    expect_text(hour_at(A, 1), "1 4");
}

/* Each has a hole and a mark when it answers the other, and C has to be asked after B. */
SCENARIO(brokers_with_outdated_rows_get_them_from_a_third)
{
    start_with_old_hours("1d", "1d", "10y");
    expect_number(write_point(C, 0, 8), 204);
    settle();
    for (uint32_t broker = A; broker <= C; broker++)
        expect_quiet_hour(broker, 0, "2 10");
}

/* The spare would lose the first 20 minutes, too. */
SCENARIO(a_peer_supplies_the_remainder_of_a_deleted_row)
{
    start_with_old_hours("10y", "1d", NULL);
    pass_days(40);
    delete_minutes(A, 20, 60);
    settle();
    expect_quiet_hour(B, 0, "1 1");
}

/* The blocks would replace the hour, which has lost the whole step that they then give back. */
SCENARIO(a_deletion_in_a_whole_step_leaves_the_bare_steps_in_their_hour)
{
    start_with_readings("10y", "1d", NULL);
    expect_number(write_point(A, 59, 1), 204);
    pass_days(5);
    expect_number(write_point(A, 1, 2), 204);
    expect_number(write_point(A, 20, 4), 204);
    settle();
    stop_broker(A);
    delete_minutes(B, 0, 1);
    world_run_for(PATIENCE_MS);
    expect_quiet_hour(B, 0, "3 7");
}

/* A deletion of whole hours must leave no warning, and ends that of a part. */
SCENARIO(a_lone_broker_says_that_a_deletion_took_a_whole_row)
{
    start_with_old_hours("1d", NULL, NULL);
    pass_days(40);
    delete_minutes(A, 60, 120);
    settle();
    expect_quiet_hour(A, 1, "0 0");
    delete_minutes(A, 20, 60);
    settle();
    expect_text(hour_at(A, 0), "0 0 outdated");
    expect_that(*ask(A, "GET /readings?filter=$influx/%23", "bare_since"));
    delete_minutes(A, 0, 60);
    settle();
    expect_quiet_hour(A, 0, "0 0");
    expect_text(ask(A, "GET /series?filter=$influx/%23", "series.0.topic"), "");
}

/* A record that the broker has counted since the deletion's heads must not make it look late. */
SCENARIO(a_deletion_of_whole_hours_marks_nothing)
{
    start_with_old_hours("1d", "1d", NULL);
    machine_kill(B);
    for (int i = 0; i < 4; i++)
        http_begin(A,
                   text_of("DELETE " SERIES "&since=%lld&until=%lld", time_at(60 * i),
                           time_at(60 * i + 60)),
                   "");
    world_run_for(PATIENCE_MS);
    expect_quiet_hour(A, 0, "0 0");
}

/* A's row counts a point that the deletion spares, and the row goes whole. */
SCENARIO(a_deletion_that_comes_after_the_readings_are_gone_says_so)
{
    start_with_readings("1d", "1d", NULL);
    expect_number(write_point(A, 0, 1), 204);
    settle();
    net_isolate(1u << B);
    expect_number(write_point(A, 30, 2), 204);
    delete_minutes(B, 0, 60);
    pass_days(5);
    net_heal_all();
    settle();
    for (uint32_t broker = A; broker <= B; broker++)
        expect_that(is_text(hour_at(broker, 0), "1 2") || strstr(hour_at(broker, 0), "outdated"));
}

/* An import of a whole hour is the way to correct it, and the undo of a smaller one has no cost. */
SCENARIO(a_lone_broker_says_that_an_import_has_stayed_out)
{
    start_with_old_hours("1d", NULL, NULL);
    import_point(A, 60, 8);
    expect_quiet_hour(A, 1, "1 8");
    import_point(A, 15, 16);
    expect_text(hour_at(A, 0), "2 3 outdated");
    expect_number(undo_import(A, 16), 200);
    settle();
    expect_quiet_hour(A, 0, "2 3");
}

/* The log tells B only when the erased write was made, and A's blocks no longer tell its hour. */
SCENARIO(a_missed_point_for_an_earlier_day_arrives_as_a_row)
{
    sections = "[topic \"$influx/db/#\"]\nkeep = 1\n";
    start_with_readings("1d", "1d", NULL);
    for (uint32_t broker = A; broker <= B; broker++) {
        machine_set_option(broker, "retention", "30d");
        machine_reload(broker);
    }
    first_ms -= 2 * DAY_MS;
    expect_number(write_point(A, 60, 2), 204);
    settle();
    stop_broker(B);
    expect_number(write_point(A, 0, 1), 204);
    pass_days(5);
    expect_number(write_point(A, 7 * 24 * 60, 4), 204);
    expect_within(PATIENCE_MS, !strstr(stored(A, TOPIC), "1"));
    stop_broker(A); /* its memory still has the body */
    start_broker(A);
    start_broker(B);
    settle();
    expect_quiet_hour(B, 0, "1 1");
}

/* Neither row has the other's point, and the higher count would hide that. */
SCENARIO(both_sides_of_a_partition_that_outlasts_the_readings_say_so)
{
    start_with_readings("1d", "1d", NULL);
    expect_number(write_point(A, 60, 8), 204);
    settle();
    net_isolate(1u << B);
    expect_number(write_point(A, 0, 1), 204);
    expect_number(write_point(A, 1, 2), 204);
    expect_number(write_point(B, 2, 4), 204);
    pass_days(5);
    net_heal_all();
    settle();
    for (uint32_t broker = A; broker <= B; broker++) {
        expect_that(strstr(hour_at(broker, 0), "outdated"));
        expect_text(hour_at(broker, 1), "1 8");
    }
}

/* ---- random runs ---- */

enum { HOURS = 3, SLOTS = 4 * HOURS, VERSIONS_MAX = 128, ROUNDS = 14 };
static const int slot_minutes[] = {0, 1, 20, 59};

static struct {
    struct prng prng;
    uint32_t    broker_count, last_value;
    uint32_t    value[SLOTS][VERSIONS_MAX], count[SLOTS]; /* the last value that is not 0 wins */
    uint32_t    last_import;
    bool        may_warn; /* a fault may have taken the last readings of some hour */
} model;

static uint32_t
choose(uint32_t count)
{
    return (uint32_t)((prng_next(&model.prng) >> 32) * count >> 32);
}

static int
minute_of(uint32_t slot)
{
    return (int)slot / 4 * 60 + slot_minutes[slot % 4];
}

/* An import replaces a bare row by design, so only A imports, and only while it has all readings.
 */
static void
change_slot(uint32_t broker, uint32_t slot)
{
    const uint32_t value = ++model.last_value, choice = choose(10);
    if (choice == 0) {
        const uint32_t end = slot + choose(SLOTS - slot);
        delete_minutes(broker, minute_of(slot), minute_of(end) + 1);
        memset(model.count + slot, 0, (end + 1 - slot) * sizeof *model.count);
    } else if (choice <= 2 && broker == A && !model.may_warn) {
        import_point(A, minute_of(slot), value);
        model.value[slot][model.count[slot]++] = model.last_import = value;
    } else if (choice <= 4 && model.last_import != 0 && !model.may_warn) {
        const bool is_undone = undo_import(broker, model.last_import) == 200;
        for (slot = 0; is_undone && slot < SLOTS; slot++)
            for (uint32_t i = 0; i < model.count[slot]; i++)
                model.value[slot][i] *= model.value[slot][i] != model.last_import;
        model.last_import = 0;
    } else if (write_point(broker, minute_of(slot), value) == 204) {
        model.value[slot][model.count[slot]++] = value;
    }
}

static void
check_hour(uint32_t broker, int hour)
{
    uint32_t count = 0, sum = 0;
    for (int slot = 4 * hour; slot < 4 * hour + 4; slot++) {
        uint32_t value = 0;
        for (uint32_t i = 0; i < model.count[slot]; i++)
            value = model.value[slot][i] != 0 ? model.value[slot][i] : value;
        count += value != 0;
        sum += value;
    }
    const char *answer = hour_at(broker, hour);
    if (model.may_warn && strstr(answer, "outdated"))
        expect_that(strstr(status_at(broker, "warning"), "outdated"));
    else
        expect_text(text_of("%c %d: %s", 'A' + broker, hour, answer),
                    text_of("%c %d: %u %u", 'A' + broker, hour, count, sum));
}

/* The two sides of a partition write different slots, because no order is promised for one. */
static void
inject_fault(uint32_t broker, bool may_lose)
{
    const uint32_t other = model.broker_count == 3 ? (broker + 1 + choose(2)) % 3 : 1 - broker;
    const uint32_t fault = choose(may_lose ? 6 : 3);
    model.may_warn |= fault >= 3;
    if (fault == 0) {
        pass_days(choose(4) == 0 ? 35 : 4);
    } else if (fault == 1 || fault == 3) {
        machine_kill(broker);
        change_slot(other, choose(SLOTS));
        pass_days(fault == 3 ? 5 : 0);
        start_broker(broker);
    } else if (fault == 4) {
        net_isolate(1u << broker);
        const uint32_t slot = choose(SLOTS / 2) * 2;
        for (uint32_t i = 0; i < 2; i++)
            if (write_point(i ? broker : other, minute_of(slot + i), ++model.last_value) == 204)
                model.value[slot + i][model.count[slot + i]++] = model.last_value;
        pass_days(choose(2) ? 5 : 0);
        net_heal_all();
    } else if (broker != A || fault == 5) {
        stop_broker(broker);
        disk_erase(broker);
        start_broker(broker);
    }
}

/* In the runs with an even seed, A never loses a reading, so all brokers have to be right. */
static void
run_with_seed(uint64_t seed)
{
    static const char *const readings[] = {"1d", "3d", "10y"};
    const bool               may_lose   = seed % 2 == 1;
    model.prng                          = (struct prng){seed};
    model.may_warn                      = may_lose;
    model.broker_count                  = 2 + choose(2);
    sections                            = choose(2) ? PACKED : "";
    const char *a = may_lose ? readings[choose(3)] : "10y", *b = readings[choose(2)];
    start_with_readings(a, b, model.broker_count == 3 ? readings[choose(3)] : NULL);
    for (int round = 0; round < ROUNDS; round++) {
        for (uint32_t i = 1 + choose(3); i > 0; i--) {
            const uint32_t broker = choose(2) ? A : choose(model.broker_count);
            change_slot(broker, choose(SLOTS));
            settle();
        }
        inject_fault(may_lose ? choose(model.broker_count) : 1 + choose(model.broker_count - 1),
                     may_lose);
        settle();
        for (uint32_t broker = A; broker < model.broker_count; broker++)
            for (int hour = 0; hour < HOURS; hour++)
                check_hour(broker, hour);
    }
}

/* ROWS_SEED chooses another pair of runs. */
static uint64_t
find_first_seed(void)
{
    const char *text = getenv("ROWS_SEED");
    return text ? 2 * strtoull(text, NULL, 10) : 2;
}

SCENARIO(all_rows_are_right_while_one_broker_keeps_the_readings)
{
    run_with_seed(find_first_seed());
}

SCENARIO(each_row_is_right_or_says_so_whatever_is_lost)
{
    run_with_seed(find_first_seed() + 1);
}

SCENARIOS_MAIN
