/* Broken when an ill broker keeps one that is well from its duties, or does not return to office.
 *
 * In each scenario, the clients of duties.h try all six duties.  The last broker is the
 * coordinator. */
#include "sim/whole/clients/duties.h"
#include "sim/whole/plan.h"
#include "sim/whole/scenarios/kit.h"

enum illness { DEAD, STALLED, BEHIND, FULL, READ_ONLY, HANGING };

enum {
    ILLNESS_MS         = 2 * DUTIES_RESUME_MS,
    RETURN_MS          = 40000, /* a broker tries a disk that has failed only every 30 s */
    NARROW_BYTES_PER_S = 16000,
    BACKLOG_S          = 100,
};

static uint32_t broker_count;

static void
start_with_duties(uint32_t brokers)
{
    struct buf sections = {0};
    broker_count        = brokers;
    open_cluster(brokers, false);
    duties_configure(&sections);
    machine_set_sections(ALL_BROKERS, text_of("%.*s", STR_ARG(buf_str(&sections))));
    start_cluster(brokers);
    troupe_duties();
    world_run_for(11000);
    expect_number(coordinator_at(A), brokers - 1);
}

static void
leave_behind(uint32_t broker)
{
    const char *body = text_of("%*s", NARROW_BYTES_PER_S, "");
    for (uint32_t other = 0; other < broker_count; other++)
        if (other != broker)
            net_narrow(other, broker, NARROW_BYTES_PER_S);
    for (uint32_t i = 0; i < BACKLOG_S; i++)
        hang_up(expect_http(201, broker == A ? B : A, "POST /topics/bulk", body));
}

static void
make_ill(uint32_t broker, enum illness illness)
{
    switch (illness) {
    case DEAD:
        machine_cut_power(broker);
        break;
    case STALLED:
        machine_pause(broker);
        break;
    case BEHIND:
        leave_behind(broker);
        break;
    case FULL:
        disk_set_full(broker, true);
        break;
    case READ_ONLY:
        disk_set_failing(broker, 100);
        break;
    case HANGING:
        disk_set_hanging(broker, true);
        break;
    }
}

static void
cure_all(void)
{
    net_heal_all();
    for (uint32_t broker = 0; broker < broker_count; broker++) {
        disk_set_full(broker, false);
        disk_set_failing(broker, 0);
        disk_set_hanging(broker, false);
        machine_resume(broker);
        if (machine_state(broker) == MACHINE_DOWN)
            machine_start(broker);
    }
}

static void
expect_work_to_go_on_at(uint32_t well)
{
    world_run_for(ILLNESS_MS);
    expect_that(duties_judge() >= 8);
    expect_number(coordinator_at(well), well);

    cure_all();
    expect_within(RETURN_MS, machine_is_coordinator(broker_count - 1));
    world_run_for(DUTIES_RESUME_MS + 10000);
    duties_judge();
    for (uint32_t broker = 0; broker < broker_count; broker++)
        expect_number(coordinator_at(broker), broker_count - 1);
}

/* In the third scenario, the wills of the dead broker's devices need a coordinator that works. */
#define ILLNESS_SCENARIOS(name, illness)                                                           \
    SCENARIO(work_goes_on_if_the_coordinator_##name)                                               \
    {                                                                                              \
        start_with_duties(2);                                                                      \
        make_ill(B, illness);                                                                      \
        expect_work_to_go_on_at(A);                                                                \
    }                                                                                              \
    SCENARIO(work_goes_on_if_the_other_broker_##name)                                              \
    {                                                                                              \
        start_with_duties(2);                                                                      \
        make_ill(A, illness);                                                                      \
        expect_work_to_go_on_at(B);                                                                \
    }                                                                                              \
    SCENARIO(work_goes_on_if_a_broker_dies_and_the_coordinator_##name)                             \
    {                                                                                              \
        start_with_duties(3);                                                                      \
        make_ill(B, DEAD);                                                                         \
        make_ill(C, illness);                                                                      \
        expect_work_to_go_on_at(A);                                                                \
    }

ILLNESS_SCENARIOS(is_dead, DEAD)
ILLNESS_SCENARIOS(is_stalled, STALLED)
ILLNESS_SCENARIOS(is_far_behind, BEHIND)
ILLNESS_SCENARIOS(has_a_full_disk, FULL)
ILLNESS_SCENARIOS(has_a_read_only_disk, READ_ONLY)
ILLNESS_SCENARIOS(has_a_hanging_disk, HANGING)

SCENARIO(work_goes_on_if_one_broker_hangs_and_the_coordinator_is_far_behind)
{
    start_with_duties(3);
    make_ill(B, HANGING);
    make_ill(C, BEHIND);
    expect_work_to_go_on_at(A);
}

/* In this run, A restarts while B's disk hangs, and B announces messages that it cannot supply.  A
 * has to take over without them.  It then repeats a will, which B stores two minutes later. */
SCENARIO(a_broker_restarts_beside_a_hanging_disk)
{
    struct plan plan = plan_draw(3400204849);
    world_open(&plan.world);
    faults_prepare(&plan);
    workload_run(&plan);
}

/* A worker at a broker that is behind keeps its jobs, because that broker can record results. */
SCENARIO(leases_end_on_time_at_a_broker_that_is_behind)
{
    start_with_duties(2);
    expect_http(200, B, "POST /groups/g?topic=job&lease=40s&retry=0s", "");
    expect_http(201, B, "POST /topics/job", "finished");
    const char *id = member_of(http_begin(B, "POST /groups/g/take?wait=5", ""), "messages.0.id");
    expect_http(201, B, "POST /topics/job", "abandoned");
    expect_http(200, B, "POST /groups/g/take?wait=5", "");
    make_ill(B, BEHIND);
    struct request *take = http_begin(A, "POST /groups/g/take?wait=60&limit=2", "");
    world_run_for(DUTIES_RESUME_MS);
    expect_that(machine_is_coordinator(A) && !is_answered(take));
    expect_http(200, B, text_of("POST /groups/g/done?id=%s", id), "");
    expect_within(12000, is_answered(take));
    expect_text(member_of(take, "messages.0.body"), "abandoned");
    expect_text(member_of(take, "messages.1.body"), "");
}

/* A broker that is merely slow keeps its work, also during a checkpoint.  An errand needs two
 * commits, each of which may wait for another one, and a checkpoint adds three syncs.  So it takes
 * a little more than seven. */
static void
expect_slow_syncs_to_change_nothing(uint32_t slow)
{
    start_with_duties(2);
    const char *epoch = member_of(http_begin(A, "GET /cluster", ""), "epoch");
    disk_set_slow(slow, 5000, 0);
    duties_set_bound(8 * 5000);
    for (uint32_t second = 0; second < 120; second++) {
        world_run_for(1000);
        hang_up(expect_http(200, slow, "GET /readyz", ""));
        expect_that(machine_is_coordinator(B) && !machine_is_coordinator(A));
    }
    expect_http(201, slow, "POST /topics/t", "1");
    expect_text(member_of(http_begin(A, "GET /cluster", ""), "epoch"), epoch);
    expect_that(duties_judge() >= 8);
}

SCENARIO(syncs_of_5_s_at_the_coordinator_change_nothing)
{
    expect_slow_syncs_to_change_nothing(B);
}

SCENARIO(syncs_of_5_s_at_the_other_broker_change_nothing)
{
    expect_slow_syncs_to_change_nothing(A);
}

/* ---- clients that come and go during the illness ---- */

static struct actor *
connect_with_will(const char *name)
{
    return connects(B, "client=%s clean=1 will_topic=gone will_payload=%s will_qos=1", name, name);
}

/* Only the clients "early" and "late" stay connected.  "early" arrives before B knows of its
 * illness. */
static void
change_clients_at_ill_broker(enum illness illness)
{
    broker_count = 2;
    start_cluster(2);
    struct actor *first = connect_with_will("first"), *second = connect_with_will("second");
    world_run_for(5000);
    make_ill(B, illness);
    sends(first, "DISCONNECT");
    struct actor *guest = connect_with_will("guest");
    connect_with_will("early");
    world_run_for(20000);
    struct actor *dropped = connect_with_will("dropped");
    world_run_for(20000);
    sends(second, "DISCONNECT");
    sends(guest, "DISCONNECT");
    resets(dropped);
    connect_with_will("late");
    world_run_for(1500);
}

static void
expect_wills(const char *names)
{
    world_run_for(DUTIES_RESUME_MS);
    expect_text(sorted(stored(A, "gone")), names);
}

#define WILL_SCENARIOS(name, illness)                                                              \
    SCENARIO(wills_are_right_if_a_broker_dies_of_##name)                                           \
    {                                                                                              \
        change_clients_at_ill_broker(illness);                                                     \
        make_ill(B, DEAD);                                                                         \
        expect_wills("dropped early late");                                                        \
        cure_all();                                                                                \
        expect_wills("dropped early late");                                                        \
    }                                                                                              \
    SCENARIO(wills_are_right_if_a_broker_restarts_after_##name)                                    \
    {                                                                                              \
        change_clients_at_ill_broker(illness);                                                     \
        make_ill(B, DEAD);                                                                         \
        cure_all();                                                                                \
        expect_wills("dropped early late");                                                        \
    }                                                                                              \
    SCENARIO(wills_are_right_if_a_broker_recovers_from_##name)                                     \
    {                                                                                              \
        change_clients_at_ill_broker(illness);                                                     \
        cure_all();                                                                                \
        world_run_for(RETURN_MS);                                                                  \
        expect_wills("dropped");                                                                   \
        make_ill(B, DEAD);                                                                         \
        expect_wills("dropped early late");                                                        \
    }

WILL_SCENARIOS(a_full_disk, FULL)
WILL_SCENARIOS(a_read_only_disk, READ_ONLY)
WILL_SCENARIOS(a_hanging_disk, HANGING)

SCENARIO(wills_are_right_if_a_broker_dies_before_its_disk_timeout)
{
    start_cluster(2);
    struct actor *first = connect_with_will("first");
    world_run_for(5000);
    make_ill(B, HANGING);
    sends(first, "DISCONNECT");
    connect_with_will("early");
    world_run_for(5000);
    make_ill(B, DEAD);
    expect_wills("early");
}

SCENARIO(a_will_leaves_a_hanging_broker_after_the_coordinator_has_died)
{
    start_cluster(3);
    struct actor *dropped = connect_with_will("dropped");
    world_run_for(5000);
    make_ill(B, HANGING);
    make_ill(C, DEAD);
    world_run_for(20000);
    resets(dropped);
    expect_wills("dropped");
    disk_set_hanging(B, false);
    expect_wills("dropped");
}

SCENARIO(a_will_leaves_a_broker_that_hangs_before_the_first_election)
{
    open_cluster(2, false);
    machine_start(A);
    machine_start(B);
    world_run_for(2000);
    struct actor *dropped = connect_with_will("dropped");
    world_run_for(500);
    expect_that(!machine_is_coordinator(A) && !machine_is_coordinator(B));
    make_ill(B, HANGING);
    world_run_for(5000);
    resets(dropped);
    expect_wills("dropped");
    disk_set_hanging(B, false);
    expect_wills("dropped");
}

/* ---- requests that need a hanging disk ---- */

SCENARIO(a_connack_does_not_wait_for_a_hanging_disk)
{
    start_cluster(2);
    disconnects(connects(B, "client=lamp expiry=3600"));
    world_run_for(5000);
    make_ill(B, HANGING);
    is_disconnected(dials(B, "client=lamp clean=1"));
    connects(B, "client=sensor clean=1"); /* this client needs no write */
}

static const char *
erasure_at_peer(uint32_t broker)
{
    world_run_for(1000);
    return member_of(expect_http(200, broker, "GET /deletions", ""), "brokers.1.state");
}

SCENARIO(a_deletion_does_not_wait_for_a_hanging_disk)
{
    start_cluster(2);
    expect_http(201, A, "POST /topics/t?acks=2", "secret");
    make_ill(B, HANGING);
    expect_http(200, A, "DELETE /topics/t", "");
    expect_http(0, B, "DELETE /topics/t", "");
    expect_http(503, B, "DELETE /topics/t", "");
    expect_text(erasure_at_peer(A), "hanging");
    disk_set_hanging(B, false);
    expect_within(PATIENCE_MS, is_text(erasure_at_peer(A), "erased"));
}

/* ---- a hanging disk without a better broker ---- */

/* The disks of the first `hanging_count` brokers pause for 25 s.  Meanwhile, A has to keep all
 * that its clients send, and to answer both forms of /readyz with `ready_status`. */
static void
expect_clients_to_wait(uint32_t hanging_count, int ready_status)
{
    struct actor *sensor = connects(A, "client=sensor clean=1");
    disconnects(connects(A, "client=lamp expiry=3600"));
    expect_http(200, A, "POST /groups/g?topic=order", "");
    expect_http(201, A, "POST /topics/door", "open");
    expect_http(201, A, "POST /topics/secret", "1");
    world_run_for(15000);
    for (uint32_t broker = 0; broker < hanging_count; broker++)
        make_ill(broker, HANGING);

    struct request *first    = http_begin(A, "POST /topics/order", "first");
    const char     *readings = "";
    for (uint32_t i = 0; i < 80; i++) {
        sends(sensor, "PUBLISH topic=hall payload=%u", i);
        readings = text_of("%s%s%u", readings, i > 0 ? " " : "", i);
        world_run_for(250);
    }
    struct request *second   = http_begin(A, "POST /topics/order", "second");
    struct request *latest   = http_begin(A, "GET /latest/door", "");
    struct request *deletion = http_begin(A, "DELETE /topics/secret", "");
    struct actor   *lamp     = dials(A, "client=lamp clean=1");
    expect_http(ready_status, A, "GET /readyz", "");
    expect_http(ready_status, A, "GET /readyz?for=publishes", "");
    expect_text(member_of(http_begin(A, "GET /cluster", ""), "disk"), "hanging");
    expect_number(read_metric(A, "disk_works"), 0);
    world_run_for(5000);
    expect_that(!is_answered(first) && !is_answered(second));

    for (uint32_t broker = 0; broker < hanging_count; broker++)
        disk_set_hanging(broker, false);
    for (uint32_t i = 80; i < 120; i++) { /* the brokers end their probes at different times */
        sends(sensor, "PUBLISH topic=hall payload=%u", i);
        readings = text_of("%s %u", readings, i);
        world_run_for(250);
    }
    expect_number(status_of(first), 201);
    expect_number(status_of(second), 201);
    expect_number(status_of(latest), 200);
    expect_number(status_of(deletion), 200);
    receives(lamp, "CONNACK reason=0");
    expect_within(PATIENCE_MS, is_text(stored(A, "hall"), readings));
    expect_text(member_of(http_begin(A, "POST /groups/g/take?wait=20", ""), "messages.0.body"),
                "first");
    expect_number(read_metric(A, "disk_works"), 1);
}

SCENARIO(a_lone_broker_waits_for_its_disk)
{
    start_cluster(1);
    expect_clients_to_wait(1, 200);
}

SCENARIO(a_broker_waits_for_its_disk_beside_a_full_one)
{
    start_cluster(2);
    make_ill(B, FULL);
    expect_clients_to_wait(1, 200);
}

/* Each broker takes the other for able until that one has noticed its own hang. */
SCENARIO(brokers_whose_disks_hang_together_wait)
{
    open_cluster(3, false);
    for (uint32_t broker = 0; broker < 3; broker++) {
        start_broker(broker);
        world_run_for(300);
    }
    await_cluster();
    expect_clients_to_wait(3, 200);
}

/* Its clients may reach the member that it cannot reach. */
SCENARIO(a_broker_that_is_cut_off_waits_for_its_disk_but_is_not_ready)
{
    start_cluster(2);
    net_isolate(B);
    expect_clients_to_wait(1, 503);
}

SCENARIO(a_broker_gives_way_only_while_another_one_can_store)
{
    start_cluster(2);
    stop_broker(B);
    make_ill(A, HANGING);
    struct request *early = http_begin(A, "POST /topics/t", "early");
    world_run_for(20000);
    expect_that(!is_answered(early));

    start_broker(B);
    expect_number(status_of(early), 0);
    expect_http(507, A, "POST /topics/t", "refused");
    expect_http(503, A, "GET /readyz", "");

    machine_cut_power(B);
    world_run_for(10000);
    struct request *late = http_begin(A, "POST /topics/t", "late");
    world_run_for(5000);
    disk_set_hanging(A, false);
    expect_number(status_of(late), 201);
    expect_text(stored(A, "t"), "early late");
}

SCENARIOS_MAIN
