/* What the store writes by itself: counts of topics, the clock, retention and checkpoints. */
#include "sim/whole/scenarios/kit.h"

#include <stdlib.h>

enum { INTERVAL_MS = 10000, SETTLE_MS = 3 * INTERVAL_MS, MIB = 1 << 20 };

/* Returns the number of syncs that no commit of the server has caused. */
static int64_t
count_extra_syncs(void)
{
    return read_metric(A, "disk_syncs_total") - read_metric(A, "commit_groups_total");
}

/* Starts one broker with this option, and lets the writes of its start pass. */
static void
start_with(const char *option, const char *value)
{
    open_cluster(1, false);
    machine_set_option(A, option, value);
    start_cluster(1);
    expect_http(201, A, "POST /topics/first", "x");
    world_run_for(SETTLE_MS);
}

static void
publish_many(uint32_t count, size_t body_bytes, uint64_t pause_ms)
{
    char *body = calloc(body_bytes + 1, 1);
    memset(body, 'x', body_bytes);
    for (; count > 0; count--) {
        hang_up(expect_http(201, A, "POST /topics/t", body));
        world_run_for(pause_ms);
    }
    free(body);
}

static long
count_stored(void)
{
    return strtol(query(A, "SELECT count(*) FROM log WHERE topic = 't'"), NULL, 10);
}

/* A broker with one commit in each interval would sync several times as often as it commits. */
SCENARIO(housekeeping_joins_the_commits)
{
    start_with("retention", "4m");
    int64_t syncs = read_metric(A, "disk_syncs_total");
    publish_many(20, 100, INTERVAL_MS);
    publish_many(1, 100, 0);
    machine_step_clock(A, 5000);
    world_run_for(INTERVAL_MS);
    publish_many(19, 100, INTERVAL_MS);
    expect_number(read_metric(A, "disk_syncs_total") - syncs, 40);
    expect_text(query(A, "SELECT count FROM topics WHERE name = 't'"), "40");
    expect_that(count_stored() >= 23 && count_stored() <= 27);
}

/* A step that frees a page less than it expected would be followed by one with its own sync. */
SCENARIO(retention_at_the_size_limit_needs_no_syncs)
{
    start_with("retention-bytes", "2M");
    struct actor *sensor = connects(A, "client=sensor");
    int64_t       syncs  = 0;
    for (uint32_t i = 0; i < 18000; i++) {
        if (i == 12000)
            syncs = count_extra_syncs();
        sends(sensor, "PUBLISH topic=t payload=%0150u", i);
        world_run_for(INTERVAL_MS / 250);
    }
    expect_that(count_stored() < 12000);
    /* 24 intervals have passed, with at most two checkpoints of four syncs each. */
    expect_that(count_extra_syncs() - syncs <= 8);
}

/* Housekeeping would wait for ever if no commit follows. */
SCENARIO(housekeeping_waits_for_one_interval)
{
    static const char ages[] = "SELECT value FROM meta WHERE name = 'ages'";
    start_with("retention", "4m");
    publish_many(5, 100, 0);
    world_run_for(INTERVAL_MS + 3000);
    expect_text(query(A, "SELECT count FROM topics WHERE name = 't'"), "5");

    const char *before = query(A, ages);
    machine_step_clock(A, 5000);
    world_run_for(INTERVAL_MS + 3000);
    expect_that(!is_text(query(A, ages), before));

    world_run_for(240000);
    expect_number(count_stored(), 0);
}

/* Brokers would wear out their disks while nothing happens. */
SCENARIO(idle_brokers_write_nothing)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=86400");
    subscribes(lamp, "filter=t qos=1");
    acknowledges(lamp, true);
    publish_many(5, 100, 0);
    world_run_for(2 * SETTLE_MS);
    int64_t at_a = read_metric(A, "disk_written_bytes_total");
    int64_t at_b = read_metric(B, "disk_written_bytes_total");
    expect_that(at_a > 0 && at_b > 0);
    world_run_for(3700000);
    expect_number(read_metric(A, "disk_written_bytes_total"), at_a);
    expect_number(read_metric(B, "disk_written_bytes_total"), at_b);
}

/* The WAL would be truncated and extended again and again, or keep the size of its worst moment. */
SCENARIO(only_a_long_wal_is_truncated)
{
    start_with("retention", "30d");
    publish_many(100, 100000, 3000);
    expect_number(read_metric(A, "wal_bytes") / MIB, 4);
    expect_that(read_metric(A, "disk_written_bytes_total") > 17000000);
    expect_that(read_metric(A, "disk_written_bytes_total") < 24000000);
    publish_many(1, 7 * (size_t)MIB, 4000);
    expect_that(read_metric(A, "wal_bytes") < MIB);
}

/* A message that should last two seconds would last a whole interval. */
SCENARIO(a_short_retention_does_not_wait)
{
    start_with("retention", "2s");
    for (int round = 0; round < 3; round++) {
        publish_many(1, 100, 2500);
        expect_number(count_stored(), 0);
    }
}

/* After a burst, the file would stay far over its limit for a whole interval. */
SCENARIO(a_file_well_over_its_limit_does_not_wait)
{
    start_with("retention-bytes", "1M");
    publish_many(30, 100000, 0);
    world_run_for(1500);
    expect_that(count_stored() <= 10);
}

/* An operator who lowers the limit would wait an interval for each step of the backlog. */
SCENARIO(a_new_limit_and_its_backlog_do_not_wait)
{
    start_with("retention", "30d");
    publish_many(20, MIB, 0);
    world_run_for(250000);
    machine_set_option(A, "retention", "4m");
    machine_reload(A);
    world_run_for(1000);
    expect_number(count_stored(), 0);
}

SCENARIOS_MAIN
