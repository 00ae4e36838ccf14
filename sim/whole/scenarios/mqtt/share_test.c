/* Shared subscriptions while their members and brokers come and go. */
#include "sim/whole/scenarios/kit.h"

#include "front/mqtt/mqtt.h"
#include "sim/whole/world_private.h"
#include "tests/long_test.h"

#include <stdlib.h>
#include <string.h>

enum { MEMBERS_MAX_HERE = 600, NUMBERS_MAX = 70000 };

/* Every message has its number as the payload.  These are the members and messages so far. */
static struct actor *members[MEMBERS_MAX_HERE];
static uint32_t      member_count, published;

static struct actor *
joins(uint32_t broker, uint32_t expiry_s, int qos, bool is_acknowledging)
{
    struct actor *a = connects(broker, "client=member%u expiry=%u", member_count, expiry_s);
    subscribes(a, "filter=$share/g/jobs qos=%d", qos);
    acknowledges(a, is_acknowledging);
    return members[member_count++] = a;
}

static void
publish_jobs(struct actor *source, uint32_t count, uint64_t pause_ms)
{
    for (; count > 0; count--) {
        publishes(source, "topic=jobs payload=%u qos=2", published++);
        world_run_for(pause_ms);
    }
}

/* Expects that the members have taken each message from `first` on at least once, and those outside
 * the range from `repeats_from` to `repeats_to` - 1 exactly once. */
static void
expect_jobs(uint32_t first, uint32_t repeats_from, uint32_t repeats_to)
{
    static uint32_t times[NUMBERS_MAX];
    memset(times, 0, sizeof times);
    for (uint32_t i = 0; i < member_count; i++)
        for (char *at = (char *)(uintptr_t)payloads(members[i]); *at != '\0';)
            times[strtoul(at, &at, 10)]++;
    for (uint32_t n = 0; n < published; n++) {
        bool may_repeat = n >= repeats_from && n < repeats_to;
        if (n < first ? times[n] > 0 : times[n] == 0 || (times[n] > 1 && !may_repeat))
            kit_fail("the members took message %u of %u %u times", n, published, times[n]);
    }
}

static void
expect_each_job_once(void)
{
    world_run_for(15000);
    expect_jobs(0, 0, 0);
}

/* ---- without faults ---- */

/* Members at three brokers would do the same work, or one of them would get far too little. */
SCENARIO(three_brokers_divide_the_messages)
{
    enum { JOBS = 90 };
    struct actor *sources[3];
    start_cluster(3);
    for (uint32_t broker = A; broker <= C; broker++) {
        joins(broker, 0, 1, true);
        sources[broker] = connects(broker, "client=source%u", broker);
    }
    world_run_for(1000);
    for (uint32_t i = 0; i < JOBS; i++)
        publish_jobs(sources[i % 3], 1, 0);
    world_run_for(100);
    expect_jobs(0, 0, 0);
    for (uint32_t i = 0; i < member_count; i++) {
        uint32_t taken = 1;
        for (const char *at = payloads(members[i]); *at != '\0'; at++)
            taken += *at == ' ';
        expect_that(taken >= JOBS / 6 && taken <= JOBS / 2);
    }
}

/* A new share would miss what is published right behind its SUBSCRIBE, or begin with older
 * messages. */
SCENARIO(a_share_begins_with_its_subscribe)
{
    start_cluster(2);
    expect_http(201, A, "POST /topics/jobs", "old");
    struct actor *member = connects(A, "client=member");
    sends(member, "SUBSCRIBE filter=$share/g/jobs qos=1");
    sends(member, "PUBLISH topic=jobs payload=own qos=1");
    receives(member, "SUBACK reason=1");
    acknowledges(member, true);
    receives(member, "PUBACK reason=0");
    expect_http(201, B, "POST /topics/jobs", "later");
    world_run_for(1000);
    expect_text(payloads(member), "own later");
}

/* A share would lose the messages that no member has acknowledged, or those that were published
 * while it had no connected member.  Or it would deliver finished messages again. */
SCENARIO(a_share_continues_at_another_broker)
{
    start_cluster(3);
    struct actor *source = connects(A, "client=source");
    publish_jobs(source, 1, 10);
    struct actor *first = joins(A, 3600, 1, false);
    publish_jobs(source, 2, 10);
    accepts(first, "payload=1");
    receives(first, "PUBLISH payload=2");
    closes(first);
    publish_jobs(connects(C, "client=other"), 1, 10);
    publish_jobs(source, 1, 10);
    struct actor *second = joins(B, 0, 1, true);
    expect_within(1000, is_text(payloads(second), "2 3 4"));
    publish_jobs(source, 1, 1000);
    expect_text(payloads(second), "2 3 4 5");
}

/* Two brokers would deliver the same messages while the news of a member is on its way. */
SCENARIO(a_member_joins_at_another_broker)
{
    start_cluster(2);
    struct actor *source = connects(B, "client=source");
    joins(A, 0, 2, true);
    publish_jobs(source, 20, 5);
    net_delay(B, A, 100);
    joins(B, 0, 2, true);
    publish_jobs(source, 80, 5);
    expect_each_job_once();
    expect_that(strlen(payloads(members[1])) > 60);
}

/* Brokers that create a share at the same time would each deliver or skip its first messages. */
SCENARIO(two_brokers_create_a_share_at_once)
{
    start_cluster(2);
    struct actor *source    = connects(B, "client=source");
    members[member_count++] = connects(A, "client=early");
    members[member_count++] = connects(B, "client=late");
    machine_step_clock(B, -60000);
    net_delay(A, B, 300);
    for (uint32_t i = 0; i < member_count; i++) {
        subscribes(members[i], "filter=$share/g/jobs qos=2");
        acknowledges(members[i], true);
        publish_jobs(source, 10, 5);
    }
    expect_each_job_once();
}

/* A message that a member acknowledges at its next broker would go to another member, too. */
SCENARIO(a_member_roams_with_messages_in_flight)
{
    start_cluster(3);
    struct actor *source = connects(C, "client=source");
    struct actor *roamer = joins(A, 3600, 2, false);
    joins(C, 3600, 2, true);
    for (uint32_t move = 1; move <= 6; move++) {
        acknowledges(roamer, false);
        publish_jobs(source, 10, 1);
        reconnects(roamer, move % 2, "present=1");
        acknowledges(roamer, true);
        world_run_for(30);
    }
    expect_each_job_once();
}

/* A member with more shares than a broker serves in one turn would reach its next broker before the
 * news of its messages in flight, so that those would be delivered again. */
SCENARIO(a_member_of_many_shares_roams_with_messages_in_flight)
{
    enum { SHARES = 300, SHARES_OF_A_HELPER = 50, JOBS = 8 };
    start_cluster(3);
    /* A connection may read for only 63 shares, so other members have to come first. */
    for (uint32_t i = 0; i < 2 * SHARES; i++) {
        if (i % SHARES_OF_A_HELPER == 0)
            members[member_count++] = connects(i / SHARES, "client=helper%u", i);
        subscribes(members[member_count - 1], "filter=$share/g%u/jobs qos=2", i % SHARES);
        acknowledges(members[member_count - 1], true);
    }
    struct actor *roamer = members[member_count++] =
        connects(A, "client=roamer expiry=3600 receive_maximum=4096");
    for (uint32_t i = 0; i < SHARES; i++)
        subscribes(roamer, "filter=$share/g%u/jobs qos=2", i);
    world_run_for(2000 - world_now_ms() % 500 + 100); /* just after the brokers' statuses */

    publish_jobs(connects(A, "client=source"), JOBS, 5);
    expect_that(!is_text(next_packet(roamer), ""));
    net_delay(B, A, 100); /* a prompt answer would make A serve the other shares at once */
    net_delay(C, A, 100);
    vanishes(roamer);
    reconnects(roamer, B, "present=1");
    acknowledges(roamer, true);
    world_run_for(5000);
    size_t taken = 0; /* each payload is one digit, and blanks separate them */
    for (uint32_t i = 0; i < member_count; i++)
        taken += (strlen(payloads(members[i])) + 1) / 2;
    expect_number(taken, SHARES * JOBS);
}

/* A member that has unsubscribed would lose its last messages when it moves, or share them. */
SCENARIO(a_former_member_roams_with_messages_in_flight)
{
    start_cluster(2);
    struct actor *former = joins(A, 3600, 2, false);
    publish_jobs(connects(A, "client=source"), 1, 10);
    receives(former, "PUBLISH payload=0");
    joins(B, 3600, 2, true);
    sends(former, "UNSUBSCRIBE filter=$share/g/jobs");
    receives(former, "UNSUBACK");
    world_run_for(1300); /* so that no status makes B review the share during the move */
    reconnects(former, B, "present=1");
    accepts(former, "payload=0 qos=2 dup=1");
    world_run_for(15000);
    expect_text(payloads(members[1]), "");
}

/* A QoS 2 message would go to a second member after the session of the first has ended
 * (MQTT-4.8.2-5). */
SCENARIO(a_qos_2_message_ends_with_its_session)
{
    start_cluster(2);
    struct actor *source = connects(A, "client=source");
    struct actor *leaver = joins(A, 2, 2, false);
    publish_jobs(source, 1, 10);
    receives(leaver, "PUBLISH payload=0");
    resets(leaver);
    joins(B, 0, 2, true);
    publish_jobs(source, 5, 10);
    world_run_for(15000);
    expect_jobs(1, 0, 0);
}

/* A busy share would fill the log with records, or an idle one would wear out the disk. */
SCENARIO(progress_costs_no_records_and_no_idle_writes)
{
    static const char records[] = "SELECT max(lamport) FROM records WHERE key LIKE 'mqtt-share/%%'";
    start_cluster(2);
    joins(A, 0, 1, true);
    joins(B, 0, 1, true);
    world_run_for(2000);
    const char *newest = query(A, records);
    publish_jobs(connects(A, "client=source"), 60, 500);
    expect_each_job_once();
    expect_text(query(A, records), newest);

    world_run_for(90000);
    machine_kill_at(A, KILL_BEFORE_SYNC, 3, false);
    world_run_for(20000);
    expect_that(machine_state(A) == MACHINE_RUNNING);
}

/* Live messages would be lost while a new share waits for its peers, or go to two members. */
SCENARIO(live_messages_are_divided_too)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "[topic \"jobs\"]\nstore", "no");
    start_cluster(2);
    struct actor *source = connects(A, "client=source");
    net_delay(B, A, 100);
    joins(A, 0, 1, true);
    publish_jobs(source, 10, 1);
    world_run_for(1000);
    joins(B, 0, 1, true);
    world_run_for(1000);
    publish_jobs(source, 40, 1);
    expect_each_job_once();
    expect_that(strlen(payloads(members[1])) > 20);
}

/* ---- orderly stops ---- */

/* A rolling restart would repeat what members had finished just before. */
SCENARIO(a_rolling_restart_repeats_nothing)
{
    start_cluster(3);
    struct actor *source = connects(C, "client=source");
    for (uint32_t broker = A; broker <= C; broker++)
        joins(broker, 3600, 2, true);
    for (uint32_t broker = A; broker <= C; broker++) {
        uint32_t next = (broker + 1) % 3;
        reconnects(source, next, "");
        publish_jobs(source, 30, 3);
        machine_stop(broker);
        publish_jobs(source, 30, 3);
        expect_within(PATIENCE_MS, machine_state(broker) == MACHINE_DOWN);
        /* The other brokers take over at once, and do not wait until the broker counts as lost. */
        world_run_for(1000);
        expect_jobs(0, 0, 0);
        start_broker(broker);
        reconnects(members[broker], broker, "present=1");
        await_cluster();
    }
    expect_each_job_once();
}

/* The messages in flight to a member that is away would be lost or repeated when its broker
 * stops. */
SCENARIO(messages_wait_for_a_member_whose_broker_has_stopped)
{
    start_cluster(2);
    struct actor *away = joins(B, 3600, 2, false), *other = joins(A, 3600, 2, true);
    publish_jobs(connects(A, "client=source"), 20, 10);
    resets(away);
    world_run_for(1000);
    stop_broker(B);
    forgets_payloads(away);
    size_t before = strlen(payloads(other));
    world_run_for(70000);
    expect_number(strlen(payloads(other)), before);

    reconnects(away, A, "present=1");
    acknowledges(away, true);
    expect_each_job_once();
    start_broker(B);
    reconnects(away, B, "present=1");
    expect_each_job_once();
}

/* A stop would lose the QoS 2 messages of a member whose session ends with its connection. */
SCENARIO(a_stop_returns_the_messages_of_a_passing_member)
{
    start_cluster(2);
    joins(B, 0, 2, false);
    joins(A, 0, 2, true);
    publish_jobs(connects(A, "client=source"), 20, 10);
    stop_broker(B);
    expect_each_job_once();
}

/* ---- crashes, cuts and lost disks ---- */

/* The messages for the members of a dead broker would wait for ever. */
SCENARIO(the_members_of_other_brokers_replace_those_of_a_dead_one)
{
    start_cluster(3);
    struct actor *source = connects(C, "client=source");
    joins(A, 0, 1, true);
    joins(B, 0, 1, true);
    publish_jobs(source, 20, 10);
    machine_cut_power(A);
    publish_jobs(source, 20, 0);
    world_run_for(10000);
    expect_jobs(0, 0, 20);
}

/* A message would be lost when members leave with unfinished work while brokers stand still or
 * crash.  Or several members would do the same work after the cluster has calmed down. */
SCENARIO(no_work_is_lost_while_members_come_and_go)
{
    start_cluster(3);
    for (uint32_t round = 0; round < 6; round++) {
        uint32_t      faulty = round % 3, healthy = (round + 1) % 3;
        struct actor *source   = connects(healthy, "client=source%u", round);
        struct actor *idle     = joins(faulty, round % 2 * 3600, 1, false);
        struct actor *diligent = joins(healthy, 0, 1, true);
        publish_jobs(source, 10, 10);
        if (round < 3)
            machine_pause(faulty);
        else
            machine_kill(faulty);
        resets(idle);
        acknowledges(diligent, false);
        publish_jobs(source, 10, round % 2 == 0 ? 10 : 800);
        resets(diligent);
        if (round < 3)
            machine_resume(faulty);
        else
            start_broker(faulty);
        await_cluster();
    }
    joins(B, 0, 1, true);
    world_run_for(6000);
    uint32_t calm_from = published;
    expect_jobs(0, 0, calm_from);

    joins(A, 0, 1, true);
    joins(C, 0, 1, true);
    world_run_for(3000);
    for (uint32_t broker = A; broker <= C; broker++)
        publish_jobs(connects(broker, "client=calm%u", broker), 20, 1);
    world_run_for(100);
    expect_jobs(0, 0, calm_from);
}

/* A crash would repeat more than the last second, in some shares or in all. */
SCENARIO(a_crash_repeats_one_second_of_each_share)
{
    enum { SHARES = 12, ROUNDS = 47, PAUSE_MS = 100 };
    start_cluster(2);
    struct actor *source = connects(B, "client=source");
    for (uint32_t broker = A; broker <= B; broker++) {
        struct actor *a = members[member_count++] = connects(broker, "client=at%u", broker);
        for (uint32_t i = 0; i < SHARES; i++)
            subscribes(a, "filter=$share/g/jobs/%u qos=1", i);
        acknowledges(a, true);
    }
    for (uint32_t round = 0; round < ROUNDS; round++) {
        for (uint32_t i = 0; i < SHARES; i++)
            sends(source, "PUBLISH topic=jobs/%u payload=%u qos=1", i, published++);
        world_run_for(PAUSE_MS);
    }
    machine_cut_power(A);
    world_run_for(15000);
    expect_jobs(0, published - SHARES * 1000 / PAUSE_MS, published);
}

/* A broker that restarts would deliver from its old position before it has heard its peer. */
SCENARIO(a_restarted_broker_asks_before_it_delivers)
{
    start_cluster(3);
    struct actor *source = connects(C, "client=source");
    struct actor *first  = joins(A, 3600, 2, true);
    joins(B, 3600, 2, true);
    publish_jobs(source, 20, 10);
    world_run_for(2000);
    machine_kill(A);
    world_run_for(8000);

    /* A soon hears C, but its link to B, which has the newest progress, is slow. */
    net_delay(B, A, 400);
    net_delay(B, C, 400);
    start_broker(A);
    publish_jobs(source, 20, 1);
    reconnects(first, A, "present=1");
    publish_jobs(source, 20, 50);
    expect_each_job_once();
}

/* QoS 2 messages would be lost if their member continued without them behind a short cut. */
SCENARIO(a_member_arrives_without_its_messages_in_flight)
{
    start_cluster(2);
    struct actor *source = connects(A, "client=source");
    struct actor *member = joins(A, 3600, 2, true);
    world_run_for(2000);
    net_isolate(1u << A);
    line_hold(line_of(member), false, true);
    publish_jobs(source, 5, 1);
    reconnects(member, B, "present=1");
    net_heal_all();
    expect_each_job_once();
}

/* The messages in flight at a broker would be lost with its disk. */
SCENARIO(messages_in_flight_survive_a_lost_disk)
{
    start_cluster(2);
    struct actor *gone = joins(A, 3600, 2, false);
    joins(B, 3600, 2, true);
    publish_jobs(connects(B, "client=source"), 20, 50);
    vanishes(gone);
    world_run_for(1000);
    machine_cut_power(A);
    disk_erase(A);
    start_broker(A);
    expect_each_job_once();
}

/* Messages would wait for ever for a member and a broker that are both gone. */
SCENARIO(messages_of_a_dead_broker_wait_for_one_minute)
{
    start_cluster(2);
    joins(A, 3600, 2, false);
    struct actor *other = joins(B, 3600, 2, true);
    publish_jobs(connects(B, "client=source"), 20, 50);
    world_run_for(1000);
    machine_cut_power(A);
    size_t before = strlen(payloads(other));
    world_run_for(55000);
    expect_number(strlen(payloads(other)), before);
    expect_each_job_once();
}

/* If both sides of a cut create a share, the later one would discard the earlier messages. */
SCENARIO(the_earlier_side_of_a_cut_decides_where_a_share_begins)
{
    start_cluster(2);
    net_isolate(1u << A);
    world_run_for(8000);
    disconnects(joins(A, 3600, 1, true));
    publish_jobs(connects(B, "client=source"), 10, 100);
    joins(B, 0, 1, true);
    world_run_for(1000);
    net_heal_all();
    world_run_for(15000);
    expect_each_job_once();
}

/* A broker that has lost its disk would begin the share anew, and so discard its backlog. */
SCENARIO(a_backlog_survives_the_replacement_of_all_disks_in_turn)
{
    start_cluster(2);
    disconnects(joins(A, 3600, 1, true));
    publish_jobs(connects(B, "client=source"), 10, 10);
    for (uint32_t broker = A; broker <= B; broker++) {
        world_run_for(2000);
        machine_kill(broker);
        disk_erase(broker);
        start_broker(broker);
        await_cluster();
    }
    world_run_for(70000);
    joins(B, 0, 1, true);
    expect_each_job_once();
}

/* A broker that has lost its disk would deliver the whole log of a peer that comes back, before it
 * learns that the share has finished those messages long ago. */
SCENARIO(the_log_of_a_returning_broker_waits_for_its_progress)
{
    start_cluster(2);
    joins(A, 3600, 2, true);
    publish_jobs(connects(A, "client=source"), 10, 10);
    world_run_for(5000);
    machine_kill(A);
    machine_kill(B);
    disk_erase(B);
    start_broker(B);
    world_run_for(15000);
    struct actor *member = joins(B, 3600, 2, true);
    world_run_for(5000);
    stop_broker(B); /* until it restarts, B skips the old messages because of their age */
    start_broker(B);
    reconnects(member, B, "present=1");
    world_run_for(15300);

    net_delay(B, A, 50);
    start_broker(A);
    await_cluster();
    publish_jobs(connects(A, "client=source"), 10, 10);
    world_run_for(500); /* B has not paused for longer than the exchange takes */
    expect_jobs(0, 0, 0);
    expect_each_job_once();
}

/* A broker that starts from a backup would send a QoS 2 message again that its member has
 * finished. */
SCENARIO(a_backup_repeats_no_message_in_flight)
{
    start_cluster(2);
    struct actor *member = joins(A, 3600, 2, false);
    struct actor *source = connects(B, "client=source");
    publish_jobs(source, 1, 100);
    disk_back_up(A);
    acknowledges(member, true);
    publish_jobs(source, 5, 100);
    world_run_for(4000);
    machine_cut_power(A);
    disk_restore(A, A);
    start_broker(A);
    reconnects(member, A, "present=1");
    expect_each_job_once();
}

/* A's backup has a message in flight, which the member then finishes.  B restarts and so forgets
 * the replica of the session: only the progress of the share still knows of the acknowledgement. */
static struct actor *
finish_job_after_backup(void)
{
    start_cluster(2);
    struct actor *member = joins(A, 3600, 2, false);
    publish_jobs(connects(B, "client=source"), 1, 2500);
    disk_back_up(A);
    acknowledges(member, true);
    world_run_for(4000);
    stop_broker(A);
    stop_broker(B);
    start_broker(B);
    world_run_for(15000);
    disk_restore(A, A);
    start_broker(A);
    return member;
}

/* The session from the backup would resend the message, although the share has finished it. */
SCENARIO(a_backup_resends_nothing_that_the_share_has_finished)
{
    reconnects(finish_job_after_backup(), A, "present=1");
    expect_each_job_once();
}

/* The same would happen at another broker, to which A hands that session over. */
SCENARIO(a_backup_hands_over_nothing_that_the_share_has_finished)
{
    struct actor *member = finish_job_after_backup();
    await_cluster();
    reconnects(member, B, "present=1");
    expect_each_job_once();
}

/* A message would be lost if the broker gave up a flight that no member has acknowledged. */
SCENARIO(a_backup_resends_what_the_share_has_not_finished)
{
    start_cluster(2);
    struct actor *member = joins(A, 3600, 2, false);
    publish_jobs(connects(B, "client=source"), 1, 2500);
    uint16_t id = receives(member, "PUBLISH payload=0 dup=0");
    disk_back_up(A);
    stop_broker(A);
    stop_broker(B);
    start_broker(B);
    disk_restore(A, A);
    start_broker(A);
    reconnects(member, A, "present=1");
    accepts(member, "payload=0 dup=1 id=%u", id);
}

static void
move_member_after_retention_at(uint32_t broker)
{
    open_cluster(2, false);
    machine_set_option(broker, "retention", "5s");
    start_cluster(2);
    struct actor *source = connects(B, "client=source");
    struct actor *member = joins(B, 3600, 2, true);
    world_run_for(1000);
    line_hold(line_of(member), true, false);
    publish_jobs(source, 1, 100);
    resets(member);
    joins(A + B - broker, 3600, 2, true);
    expect_within(PATIENCE_MS, is_text(stored(broker, "jobs"), ""));
    reconnects(member, A, "present=1");
    world_run_for(100);
    disconnects(member);
    expect_each_job_once();
}

/* A message in flight with QoS 2 would go to a second member if retention has removed it at the
 * broker to which its member moves. */
SCENARIO(retention_gives_no_message_in_flight_to_another_member)
{
    move_member_after_retention_at(A);
}

/* The same would happen if retention has removed it at the broker that the member leaves. */
SCENARIO(a_flight_keeps_its_mark_when_its_message_has_left_the_log)
{
    move_member_after_retention_at(B);
}

/* A broker that starts with its peer's address knows no other member at first.  It would begin the
 * share anew, and repeat its messages when the peer returns. */
SCENARIO(a_share_outlives_an_exchange_of_addresses)
{
    start_cluster(2);
    struct actor *member = joins(B, 3600, 2, true);
    world_run_for(2000);
    machine_kill(A);
    machine_kill(B);
    machine_swap_addresses(A, B);
    start_broker(A);
    reconnects(member, A, "present=1");
    publish_jobs(connects(A, "client=source"), 3, 100);
    expect_each_job_once();
    start_broker(B);
    await_cluster();
    expect_each_job_once();
}

/* A broker that was away would bring back a share that has ended, and repeat all since then. */
SCENARIO(a_share_that_has_ended_stays_ended)
{
    start_cluster(3);
    struct actor *source = connects(A, "client=source");
    struct actor *first  = joins(A, 0, 1, true);
    world_run_for(1000); /* the brokers establish the share */
    disconnects(first);
    world_run_for(1000);
    machine_kill(C);
    publish_jobs(source, 5, 10);
    world_run_for(65000);
    joins(B, 0, 1, true);
    publish_jobs(source, 5, 10);
    start_broker(C);
    world_run_for(15000);
    expect_jobs(5, 0, 0);
}

/* A lone broker would repeat QoS 2 messages after kill -9 if a commit had the rows of many members,
 * but not that of their share. */
SCENARIO(a_share_is_saved_with_a_crowd_of_members)
{
    start_cluster(1);
    struct actor *source = connects(A, "client=source");
    while (member_count < MEMBERS_MAX_HERE)
        joins(A, 3600, 2, true);
    world_run_for(1000);
    disk_set_slow(A, 50, 0);
    while (published < MEMBERS_MAX_HERE)
        sends(source, "PUBLISH topic=jobs payload=%u qos=2", published++);
    expect_within(1000, payloads(members[0])[0] != '\0');
    machine_cut_power(A);
    disk_set_slow(A, 0, 0);
    start_broker(A);
    for (uint32_t i = member_count; i > 0; i--)
        reconnects(members[i - 1], A, "present=1");
    expect_each_job_once();
}

/* A broker that starts at the address of its only peer would take itself for a lone broker, and
 * discard the position of a share whose members were at that peer. */
SCENARIO(two_brokers_swap_their_addresses)
{
    start_cluster(2);
    struct actor *member = joins(B, 3600, 2, true);
    publish_jobs(connects(A, "client=source"), 3, 100);
    stop_broker(B);
    stop_broker(A);
    machine_swap_addresses(A, B);
    start_broker(A);
    reconnects(member, A, "present=1");
    publish_jobs(connects(A, "client=source"), 3, 100);
    world_run_for(10000);
    start_broker(B);
    expect_each_job_once();
}

/* A progress that is too long for one frame would never reach the peers, or would have no limit. */
LONG_TEST(a_share_holds_65536_messages_in_flight);
SCENARIO(a_share_holds_65536_messages_in_flight)
{
    enum { LIMIT = 65536, WINDOW = 4096, BEYOND = 10 };
    start_cluster(2);
    struct actor *source = connects(A, "client=source");
    while (member_count <= LIMIT / WINDOW) {
        struct actor *a = connects(A, "client=member%u receive_maximum=%d", member_count, WINDOW);
        subscribes(a, "filter=$share/g/jobs qos=1");
        acknowledges(a, true);
        line_hold(line_of(a), true, false);
        members[member_count++] = a;
    }
    for (; published < LIMIT + BEYOND; published++) {
        sends(source, "PUBLISH topic=jobs payload=%u qos=1 id=%u", published,
              1 + published % WINDOW);
        for (uint32_t i = 0; i < WINDOW && (published + 1) % WINDOW == 0; i++)
            receives(source, "PUBACK reason=0");
    }
    world_run_for(5000);
    published = LIMIT;
    expect_jobs(0, 0, 0);

    struct actor *other = joins(B, 0, 1, true);
    world_run_for(3000);
    expect_text(payloads(other), "");
    published = LIMIT + BEYOND;
    for (uint32_t i = 0; i < member_count; i++)
        line_hold(line_of(members[i]), false, false);
    expect_each_job_once();
}

/* Two brokers that wait for a third would not tell each other what is finished.  If one of them
 * stops again, the other would repeat those messages. */
SCENARIO(brokers_that_have_not_caught_up_exchange_their_progress)
{
    start_cluster(3);
    struct actor *member = joins(A, 3600, 2, true);
    world_run_for(3000);
    stop_broker(C);
    publish_jobs(connects(A, "client=source"), 3, 100);
    world_run_for(1000);
    net_isolate(1u << B);
    stop_broker(A);
    machine_start(A);
    machine_start(C);
    world_run_for(2500);
    stop_broker(A);
    world_run_for(15000);
    reconnects(member, C, "present=1");
    world_run_for(15000);
    expect_each_job_once();
}

/* A broker that starts from a copy of B's disk makes the cluster forget B for a moment.  The others
 * would deliver B's part of the share again. */
SCENARIO(a_clone_of_a_members_broker_starts)
{
    start_cluster(3);
    struct actor *source = connects(C, "client=source");
    joins(B, 0, 2, true);
    joins(C, 0, 2, true);
    stop_broker(A);
    net_delay(B, C, 50);
    publish_jobs(source, 40, 5);
    net_delay(A, B, 200);
    disk_back_up(B);
    disk_restore(A, B);
    start_broker(A);
    publish_jobs(source, 100, 5);
    expect_each_job_once();
}

/* A QoS 1 message would stay in the session of a client that has unsubscribed and left.  After a
 * move of that session, the message would go both to another member and to the client. */
SCENARIO(a_former_member_leaves_with_a_qos1_message_in_flight)
{
    start_cluster(1);
    struct actor *source = connects(A, "client=source");
    struct actor *former = joins(A, 3600, 1, false);
    publish_jobs(source, 1, 100);
    receives(former, "PUBLISH payload=0");
    struct actor *other = joins(A, 0, 1, true);
    sends(former, "UNSUBSCRIBE id=9 filter=$share/g/jobs");
    receives(former, "UNSUBACK");
    disconnects(former);
    world_run_for(100);
    expect_text(payloads(other), "0");
    reconnects(former, A, "present=1");
    acknowledges(former, true);
    world_run_for(2000);
    expect_text(payloads(former), "");
}

/* Shares that outlive their members would fill the broker's memory.  Or the limit would keep a
 * client from a share that exists, or from a new one when there is room again. */
SCENARIO(a_share_beyond_the_limit_is_refused)
{
    start_cluster(2);
    struct map   *shares = &server_mqtt(machine_server(A))->shares;
    struct actor *member = connects(A, "client=member");
    subscribes(member, "filter=$share/old/t qos=1");
    sends(member, "UNSUBSCRIBE filter=$share/old/t");
    receives(member, "UNSUBACK reason=0");
    expect_number(shares->count, 1);

    shares->count = SUBSCRIBED_FILTERS_MAX; /* so many real shares would need too much memory */
    sends(member, "SUBSCRIBE filter=$share/new/t qos=1");
    receives(member, "SUBACK reason=0x97");
    sends(member, "SUBSCRIBE filter=$share/old/t qos=1");
    receives(member, "SUBACK reason=1");

    shares->count = 1;
    sends(member, "SUBSCRIBE filter=$share/new/t qos=1");
    receives(member, "SUBACK reason=1");
}

/* B has retired the stream of A, which A still has.  B would forget that it has finished that
 * stream's messages, and A would deliver them again. */
SCENARIO(a_retired_stream_stays_finished_until_its_broker_has_heard_of_that)
{
    open_cluster(2, false);
    machine_set_option(A, "retention", "6d");
    machine_set_option(B, "retention", "2d");
    start_cluster(2);
    struct actor *absent = connects(A, "client=absent expiry=2000000000");
    subscribes(absent, "filter=$share/team/t qos=1");
    disconnects(absent);
    struct actor *member = connects(B, "client=member expiry=2000000000");
    subscribes(member, "filter=$share/team/t qos=1");
    acknowledges(member, true);
    world_run_for(3000);
    net_cut(B, A);
    expect_http(201, A, "POST /topics/t", "job");
    expect_within(PATIENCE_MS, is_text(payloads(member), "job"));
    stop_broker(A);
    for (int i = 0; i < 3; i++) {
        world_leap(3 * UINT64_C(86400000));
        world_run_for(20000);
    }
    stop_broker(B);
    start_broker(B);
    world_run_for(15000);
    reconnects(member, B, "present=1");
    world_run_for(2000);
    net_heal_all();
    machine_step_clock(A, -9 * INT64_C(86400000)); /* so its retention keeps the message */
    start_broker(A);
    await_cluster();
    world_run_for(5000);
    forgets_payloads(member);
    machine_kill(B);
    reconnects(member, A, "present=1");
    world_run_for(15000);
    expect_text(payloads(member), "");
}

SCENARIOS_MAIN
