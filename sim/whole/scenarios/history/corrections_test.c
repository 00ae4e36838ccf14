/* Removed readings and renames count at every broker, whatever fails meanwhile. */
#include "sim/whole/scenarios/kit.h"

#include <string.h>

#define REMOVAL "DELETE /series/old?field=x&since=1h&until=now"

static void
start_with_readings(uint32_t brokers)
{
    open_cluster(brokers, false);
    machine_set_option(ALL_BROKERS, "readings", "10y");
    start_cluster(brokers);
    expect_http(201, A, "POST /topics/old", "{\"x\":85,\"y\":1}");
    world_run_for(3000);
    expect_http(200, A, "GET /series", ""); /* makes the statistics commit */
}

static bool
has_text(uint32_t broker, const char *target, const char *text)
{
    world_run_for(200);
    struct request *r = expect_http(200, broker, text_of("GET %s", target), "");
    hang_up(r);
    return strstr(body_of(r), text) != NULL;
}

static bool
has_points(uint32_t broker, const char *topic, const char *field)
{
    return has_text(broker, text_of("/series/%s?field=%s&step=1h", topic, field), "\"points\"");
}

/* A confirmed correction would be lost, or the log would bring the reading back. */
SCENARIO(corrections_survive_a_power_cut_and_a_new_disk)
{
    start_with_readings(2);
    expect_http(200, A, "POST /renames?from=old&to=new", "");
    expect_http(200, A, REMOVAL, "");
    machine_cut_power(A);
    stop_broker(B);
    disk_erase(B);
    start_broker(A);
    start_broker(B);
    for (uint32_t broker = A; broker <= B; broker++)
        expect_within(PATIENCE_MS,
                      has_points(broker, "new", "y") && !has_points(broker, "new", "x"));
    expect_text(stored(B, "old"), "{\"x\":85,\"y\":1}");
}

/* Reads would never end, or the brokers would disagree on which half of the circle counts. */
SCENARIO(a_circle_from_both_sides_of_a_cut_has_no_effect)
{
    start_with_readings(2);
    net_isolate(1 << B);
    expect_http(200, A, "POST /renames?from=old&to=new", "");
    expect_http(200, B, "POST /renames?from=new&to=old", "");
    net_heal_all();
    for (uint32_t broker = A; broker <= B; broker++) {
        expect_within(PATIENCE_MS, has_text(broker, "/renames", "circle"));
        expect_that(has_points(broker, "old", "x") && !has_points(broker, "new", "x"));
    }
    expect_http(200, A, "DELETE /renames?from=new", "");
    expect_within(PATIENCE_MS, has_points(B, "new", "x"));
}

/* A declaration would get lost in a cut, or would bring back a rename that was undone. */
SCENARIO(a_declared_meter_survives_a_cut_and_yields_to_an_undo)
{
    start_with_readings(2);
    expect_http(200, A, "POST /renames?from=old&to=new", "");
    expect_http(200, A, "POST /renames?from=gone&to=other", "");
    expect_within(PATIENCE_MS, has_text(B, "/renames", "gone"));
    net_isolate(1 << B);
    expect_http(200, A, "DELETE /renames?from=gone", "");
    expect_http(200, B, "POST /renames?from=old&to=new&same-meter=1", "");
    expect_http(200, B, "POST /renames?from=gone&to=other&same-meter=1", "");
    machine_cut_power(B);
    start_broker(B);
    net_heal_all();
    for (uint32_t broker = A; broker <= B; broker++)
        expect_within(PATIENCE_MS, has_text(broker, "/renames", "same_meter") &&
                                       !has_text(broker, "/renames", "gone"));
}

/* An answer would not tell the truth about what the broker has changed. */
SCENARIO(a_full_disk_refuses_a_correction_or_carries_it_out)
{
    start_with_readings(1);
    disk_set_full(A, true);
    world_run_for(3000);
    expect_http(507, A, "POST /renames?from=old&to=new", "");
    expect_http(507, A, "POST /renames?from=old&to=new&same-meter=1", "");
    bool is_removed = status_of(http_begin(A, REMOVAL, "")) == 200;
    expect_that(has_points(A, "old", "x") != is_removed);
    disk_set_full(A, false);
    world_run_for(PATIENCE_MS);
    expect_that(has_points(A, "old", "x") != is_removed && has_points(A, "old", "y"));
    expect_that(!has_points(A, "new", "y"));
}

SCENARIOS_MAIN
