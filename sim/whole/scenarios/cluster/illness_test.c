/* Broken when an ill broker keeps one that is well from its duties, or does not return to office.
 *
 * In each scenario, the clients of duties.h try all six duties.  The last broker is the
 * coordinator. */
#include "sim/whole/clients/duties.h"
#include "sim/whole/plan.h"
#include "sim/whole/scenarios/kit.h"

enum illness { DEAD, STALLED, BEHIND, FULL, READ_ONLY, HANGING, SLOW, VERY_SLOW };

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
    case SLOW:
    case VERY_SLOW:
        disk_set_slow(broker, illness == SLOW ? 1000 : 9000, 0);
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
        disk_set_slow(broker, 0, 0);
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
ILLNESS_SCENARIOS(has_syncs_of_1_s, SLOW)
ILLNESS_SCENARIOS(has_syncs_of_9_s, VERY_SLOW)

SCENARIO(work_goes_on_if_one_broker_hangs_and_the_coordinator_is_far_behind)
{
    start_with_duties(3);
    make_ill(B, HANGING);
    make_ill(C, BEHIND);
    expect_work_to_go_on_at(A);
}

static void
send_ballast(uint32_t broker)
{
    const char *body = text_of("%*s", 200000, "");
    for (uint32_t i = 0; i < 16; i++)
        hang_up(expect_http(201, broker, "POST /topics/bulk", body));
}

/* Both wait for the same messages, as they would if A's uplink were the bottleneck. */
SCENARIO(work_goes_on_if_two_brokers_are_far_behind)
{
    start_with_duties(3);
    for (uint32_t ill = B; ill <= C; ill++) {
        net_narrow(A, ill, NARROW_BYTES_PER_S);
        net_narrow(B + C - ill, ill, NARROW_BYTES_PER_S);
    }
    send_ballast(A);
    expect_work_to_go_on_at(A);
}

/* A line that drops a burst may stay silent until its link closes.  C learns only afterwards what
 * it lacks, although A has been reachable through B. */
SCENARIO(the_time_without_a_link_counts_towards_being_behind)
{
    start_cluster(3);
    hang_up(expect_http(201, A, "POST /topics/t?acks=all", "no broker is empty"));
    world_run_for(10000);
    net_narrow(A, B, NARROW_BYTES_PER_S / 4);
    net_narrow(C, B, NARROW_BYTES_PER_S / 4);
    net_narrow(A, C, NARROW_BYTES_PER_S);
    send_ballast(C);
    world_run_for(30000); /* B has given way by now */
    net_cut(A, C);
    send_ballast(A);
    world_run_for(12000);
    net_heal(A, C);
    world_run_for(12000);
    hang_up(expect_http(503, C, "GET /readyz", ""));
}

SCENARIO(work_does_not_move_behind_a_narrow_uplink)
{
    start_cluster(3);
    net_narrow(A, B, NARROW_BYTES_PER_S);
    net_narrow(A, C, NARROW_BYTES_PER_S);
    send_ballast(A);
    for (uint32_t second = 0; second < 120; second++) {
        world_run_for(1000);
        hang_up(expect_http(200, B, "GET /readyz", ""));
        hang_up(expect_http(200, C, "GET /readyz", ""));
    }
    expect_that(machine_is_coordinator(C));
}

/* In this run, C restarts and lacks a message that only A has.  A's disk hangs, and B keeps
 * stalling, so C must not leave the work to B while it waits for that message. */
SCENARIO(a_broker_restarts_beside_a_peer_that_keeps_stalling)
{
    struct plan plan = plan_draw(141080407);
    world_open(&plan.world);
    faults_prepare(&plan);
    workload_run(&plan);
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

/* The grant waits on the narrow line, behind the backlog, and so would its cancellation. */
SCENARIO(a_broker_that_falls_behind_cancels_the_grants_on_their_way)
{
    const char *body = text_of("%*s", NARROW_BYTES_PER_S, "");
    start_cluster(2);
    expect_http(200, B, "POST /groups/g?topic=job", "");
    http_begin(A, "POST /groups/g/take?wait=60", "");
    world_run_for(2000);
    for (uint32_t i = 0; i < 2 * BACKLOG_S; i++) {
        if (i == BACKLOG_S) /* the link's buffer has grown by now */
            net_narrow(B, A, NARROW_BYTES_PER_S / 4);
        hang_up(expect_http(201, B, "POST /topics/bulk", body));
    }
    expect_http(201, B, "POST /topics/job", "1");
    world_run_for(1000);
    struct request *take = http_begin(B, "POST /groups/g/take?wait=60", "");
    expect_within(17000, is_answered(take)); /* A gives way after 15 s */
    expect_text(member_of(take, "messages.0.body"), "1");
}

/* ---- slow disks ---- */

static const char *
health_of_peer(uint32_t broker)
{
    return member_of(http_begin(broker, "GET /cluster", ""), "members.1.health");
}

/* The shared address stays at a broker that is merely slow, also during a checkpoint. */
static void
expect_slow_broker_to_stay_ready(uint32_t slow)
{
    const uint32_t fast = slow == A ? B : A;
    start_with_duties(2);
    disk_set_slow(slow, 5000, 0);
    for (uint32_t second = 0; second < 120; second++) {
        world_run_for(1000);
        hang_up(expect_http(200, slow, "GET /readyz", ""));
        hang_up(expect_http(200, slow, "GET /readyz?for=publishes", ""));
        hang_up(expect_http(200, fast, "GET /readyz?for=jobs", ""));
        expect_that(second < 20 || (machine_is_coordinator(fast) && !machine_is_coordinator(slow)));
    }
    expect_http(503, slow, "GET /readyz?for=jobs", "");
    expect_http(201, slow, "POST /topics/t", "1");
    expect_text(health_of_peer(fast), "slow");
    expect_that(duties_judge() >= 8);
}

SCENARIO(a_coordinator_with_syncs_of_5_s_stays_ready)
{
    expect_slow_broker_to_stay_ready(B);
}

SCENARIO(another_broker_with_syncs_of_5_s_stays_ready)
{
    expect_slow_broker_to_stay_ready(A);
}

SCENARIO(two_slow_brokers_leave_the_office_where_it_is)
{
    static const uint32_t syncs_ms[][2] = {{1000, 1000}, {1100, 2500}, {5000, 5000}, {9000, 9000}};
    start_with_duties(2);
    duties_set_bound(10 * 60000); /* neither broker is well */
    const char *epoch = member_of(http_begin(A, "GET /cluster", ""), "epoch");
    for (size_t i = 0; i < sizeof syncs_ms / sizeof *syncs_ms; i++) {
        disk_set_slow(A, syncs_ms[i][A], 0);
        disk_set_slow(B, syncs_ms[i][B], 0);
        for (uint32_t second = 0; second < 90; second++) {
            http_begin(second % 2 ? A : B, "POST /topics/t", "1");
            world_run_for(1000);
        }
        expect_text(member_of(http_begin(A, "GET /cluster", ""), "epoch"), epoch);
        expect_http(200, B, "GET /readyz?for=jobs", "");
    }
}

SCENARIO(one_long_sync_moves_nothing)
{
    start_with_duties(2);
    const char *epoch = member_of(http_begin(A, "GET /cluster", ""), "epoch");
    disk_set_hanging(B, true);
    world_run_for(9000);
    disk_set_hanging(B, false);
    world_run_for(30000);
    expect_text(member_of(http_begin(A, "GET /cluster", ""), "epoch"), epoch);
}

SCENARIO(an_endless_sync_moves_the_office_also_without_a_disk_timeout)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "disk-timeout", "0");
    start_cluster(2);
    disk_set_hanging(B, true);
    http_begin(B, "POST /topics/t", "1");
    expect_within(20000, machine_is_coordinator(A));
    expect_text(health_of_peer(A), "slow");
    expect_http(200, B, "GET /readyz", "");
    expect_http(503, B, "GET /readyz?for=jobs", "");
}

/* A commit behind a checkpoint takes up to six syncs.  Here a single sync stands in for them. */
SCENARIO(a_will_and_an_ordered_job_do_not_wait_for_an_overdue_commit)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "disk-timeout", "0");
    start_cluster(2);
    struct actor *device =
        connects(B, "client=device clean=1 will_topic=gone will_payload=device will_qos=1");
    expect_http(200, A, "POST /groups/g?topic=job&ordered_by=1", "");
    expect_http(201, A, "POST /topics/job", "first");
    expect_http(201, A, "POST /topics/job", "second");
    const char *id = member_of(http_begin(B, "POST /groups/g/take?wait=9", ""), "messages.0.id");
    world_run_for(5000);
    disk_set_hanging(B, true);
    http_begin(B, text_of("POST /groups/g/done?id=%s", id), "");
    resets(device);
    struct request *take = http_begin(A, "POST /groups/g/take?wait=60", "");
    world_run_for(25000);
    expect_that(is_answered(take));
    expect_text(member_of(take, "messages.0.body"), "first");
    expect_text(stored(A, "gone"), "device");
    expect_http(200, B, "GET /readyz", "");
}

/* Each comparison of records waits for B's disk, so B needs long to reach its old wills. */
SCENARIO(a_will_does_not_wait_for_a_broker_that_restarts_on_a_slow_disk)
{
    start_cluster(5);
    connects(B, "client=device clean=1 will_topic=gone will_payload=device will_qos=1");
    world_run_for(5000);
    machine_kill(B);
    disk_set_slow(B, 4000, 0);
    machine_start(B);
    for (uint32_t n = 0; n < 150; n++) {
        const uint32_t broker = n % 4 == B ? E : n % 4;
        connects(broker, "client=other%u clean=1 will_topic=other will_payload=x", n);
        world_run_for(200);
    }
    expect_text(stored(A, "gone"), "device");
    disk_set_slow(B, 0, 0);
    world_run_for(60000);
    expect_text(stored(A, "gone"), "device");
}

/* The broker loses nothing, and is not gone. */
SCENARIO(a_slow_disk_raises_no_alarm)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "self-alarms", "yes");
    start_cluster(2);
    disk_set_slow(B, 2000, 0);
    while (!machine_is_coordinator(A))
        hang_up(expect_http(201, B, "POST /topics/t", "1"));
    for (uint32_t second = 0; second < 60; second += 2)
        hang_up(expect_http(201, B, "POST /topics/t", "1"));
    expect_http(204, A, "GET /topics/$alarms/%23?cursor=earliest&wait=0", "");
}

/* Such a worker may be at the shared address, and know no other broker. */
SCENARIO(the_only_worker_still_gets_jobs_at_a_slow_broker)
{
    start_with_duties(2);
    expect_http(200, A, "POST /groups/g?topic=job", "");
    make_ill(B, SLOW);
    expect_within(DUTIES_RESUME_MS, machine_is_coordinator(A));
    struct request *at_slow = http_begin(B, "POST /groups/g/take?wait=60", "");
    struct request *at_fast = http_begin(A, "POST /groups/g/take?wait=60", "");
    world_run_for(1000);
    expect_http(201, A, "POST /topics/job", "first");
    expect_text(member_of(at_fast, "messages.0.body"), "first");
    expect_http(201, A, "POST /topics/job", "second");
    expect_text(member_of(at_slow, "messages.0.body"), "second");
}

/* A hanging disk gets one probe a second, and the fifth ends the refusals. */
SCENARIO(publishes_are_accepted_as_soon_as_the_disk_answers_again)
{
    start_cluster(2);
    disk_set_hanging(B, true);
    http_begin(B, "POST /topics/t", "1");
    world_run_for(20000);
    expect_http(507, B, "POST /topics/t", "2");
    disk_set_hanging(B, false);
    world_run_for(5010);
    expect_http(201, B, "POST /topics/t", "3");
}

/* ---- a broker that is behind ---- */

/* B could deliver nothing before it has caught up, which takes several of its syncs. */
SCENARIO(a_broker_that_catches_up_takes_no_part_of_a_share)
{
    start_cluster(2);
    struct actor *member = connects(A, "client=a clean=1");
    acknowledges(member, true);
    subscribes(member, "filter=$share/g/job qos=1");
    stop_broker(B);
    expect_http(200, A, "POST /groups/news?topic=news", "");
    net_isolate(1u << B);
    start_broker(B);
    disk_set_slow(B, 9000, 0);
    net_heal_all();
    subscribes(connects(B, "client=b clean=1"), "filter=$share/g/job qos=1");
    world_run_for(3000);
    for (uint32_t i = 1; i <= 8; i++)
        hang_up(expect_http(201, A, "POST /topics/job", text_of("%u", i)));
    world_run_for(1000);
    expect_text(sorted(payloads(member)), "1 2 3 4 5 6 7 8");
}

SCENARIO(a_broker_behind_an_able_one_is_not_ready_but_serves_its_clients)
{
    start_with_duties(2);
    make_ill(A, BEHIND);
    world_run_for(20000);
    expect_http(503, A, "GET /readyz", "");
    expect_http(503, A, "GET /readyz?for=publishes", "");
    expect_http(503, A, "GET /readyz?for=jobs", "");
    expect_number(read_metric(A, "ready"), 0);
    expect_http(200, B, "GET /readyz", "");
    publishes(connects(A, "client=sensor clean=1"), "topic=t payload=1 qos=1");
    expect_http(201, A, "POST /topics/t", "2");

    make_ill(B, DEAD);
    world_run_for(15000);
    expect_http(200, A, "GET /readyz", "");
}

/* The bytes that are under way hold up the HEADS in which B says that it has more messages, and
 * that it has those of A. */
SCENARIO(a_broker_whose_news_comes_late_gives_way_in_time_and_for_good)
{
    const char *body = text_of("%*s", 200000, "");
    start_with_duties(2);
    for (uint32_t i = 0; i < 16; i++) {
        if (i == 8) /* the link's buffer has grown by now */
            net_narrow(B, A, NARROW_BYTES_PER_S / 4);
        hang_up(expect_http(201, B, "POST /topics/bulk", body));
    }
    for (uint32_t second = 1; second < 90; second++) {
        hang_up(expect_http(201, A, "POST /topics/t", "1"));
        world_run_for(1000);
        hang_up(expect_http(200, B, "GET /readyz", ""));
        if (second >= 25)
            hang_up(expect_http(503, A, "GET /readyz", ""));
    }
}

/* ---- brokers that keep crashing or stalling ---- */

/* The device loses its connection in the first round, and its will is due at the healthy broker. */
static void
expect_work_beside_wavering(uint32_t ill, bool crashes, uint32_t down_ms, uint32_t up_ms)
{
    const uint32_t well = ill == A ? B : A;
    start_with_duties(2);
    struct actor *device =
        connects(ill, "client=d clean=1 will_topic=gone will_payload=d will_qos=1");
    world_run_for(2000);
    duties_set_wavering(1u << ill);
    const uint64_t began_ms = world_now_ms();
    while (world_now_ms() < began_ms + ILLNESS_MS + DUTIES_RESUME_MS) {
        (crashes ? machine_kill : machine_pause)(ill);
        if (world_now_ms() == began_ms)
            closes(device);
        world_run_for(down_ms);
        (crashes ? machine_start : machine_resume)(ill);
        world_run_for(up_ms);
        if (world_now_ms() + down_ms + up_ms > began_ms + DUTIES_RESUME_MS)
            expect_text(stored(well, "gone"), "d");
    }
    expect_that(duties_judge() >= 8);
    expect_that(crashes || machine_is_coordinator(well));
    duties_set_wavering(0);
    world_run_for(RETURN_MS);
    expect_number(coordinator_at(A), B);
    expect_text(stored(well, "gone"), "d");
    duties_judge();
}

#define WAVERING_SCENARIOS(name, crashes, down_ms, up_ms)                                          \
    SCENARIO(work_goes_on_if_the_coordinator_##name)                                               \
    {                                                                                              \
        expect_work_beside_wavering(B, crashes, down_ms, up_ms);                                   \
    }                                                                                              \
    SCENARIO(work_goes_on_if_the_other_broker_##name)                                              \
    {                                                                                              \
        expect_work_beside_wavering(A, crashes, down_ms, up_ms);                                   \
    }

WAVERING_SCENARIOS(crashes_after_1_s, true, 500, 1000)
WAVERING_SCENARIOS(crashes_after_2_s, true, 1000, 2500)
WAVERING_SCENARIOS(crashes_after_4_s, true, 100, 4300)
WAVERING_SCENARIOS(crashes_after_8_s, true, 1000, 8000)
WAVERING_SCENARIOS(crashes_and_stays_down_for_5_s, true, 5000, 2000)
WAVERING_SCENARIOS(stalls_for_7_s_of_8, false, 7000, 1000)
WAVERING_SCENARIOS(stalls_for_2_s_of_3, false, 2400, 600)
WAVERING_SCENARIOS(stalls_for_6_s_of_10, false, 6000, 4000)

/* ---- a new broker ---- */

SCENARIO(a_new_broker_without_peers_hands_out_a_job_at_once)
{
    open_cluster(1, false);
    start_broker(A);
    const uint64_t began_ms = world_now_ms();
    expect_http(200, A, "POST /groups/g?topic=job", "");
    expect_http(201, A, "POST /topics/job", "first");
    struct request *take = http_begin(A, "POST /groups/g/take", "");
    const char     *id   = member_of(take, "messages.0.id");
    expect_that(world_now_ms() - began_ms < 500);

    struct request *second = http_begin(A, "POST /groups/g/take", "");
    expect_within(PATIENCE_MS, machine_is_coordinator(A));
    world_run_for(2000);
    expect_that(!is_answered(second));
    expect_http(200, A, text_of("POST /groups/g/done?id=%s", id), "");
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
    for (uint32_t i = 0; i < 25; i++) { /* B has started, but is not able yet */
        hang_up(expect_http(503, A, "GET /readyz", ""));
        world_run_for(100);
    }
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
