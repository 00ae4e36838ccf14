/* Copies of a session that are left behind when their client continues or ends it elsewhere. */
#include "sim/whole/scenarios/kit.h"

#include "sim/whole/os/fs.h"
#include "sim/whole/os/os.h"

static struct actor *
lamp_at(uint32_t broker, uint32_t expiry_s)
{
    struct actor *lamp = connects(broker, "client=lamp expiry=%u", expiry_s);
    subscribes(lamp, "filter=t qos=1");
    acknowledges(lamp, true);
    world_run_for(2500);
    return lamp;
}

static void
post(uint32_t broker, const char *body)
{
    expect_http(201, broker, "POST /topics/t", body);
    world_run_for(100);
}

static void
ends_session_at(uint32_t broker)
{
    disconnects(connects(broker, "client=lamp clean"));
}

/* A restarted broker would send a client again what it got at another broker meanwhile. */
SCENARIO(a_restarted_broker_waits_before_it_resumes_a_session)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 3600);
    machine_kill(A);
    reconnects(lamp, B, "present=1");
    post(B, "meanwhile");
    net_isolate(1 << A);
    start_broker(A);
    reconnects(lamp, A, NULL);
    receives_nothing(lamp, 3000);
    net_heal_all();
    receives(lamp, "CONNACK present=1");
    post(B, "later");
    expect_text(payloads(lamp), "meanwhile later");
}

/* The same would happen once the other broker is gone, although its records tell the truth. */
SCENARIO(a_restarted_broker_learns_from_the_records_that_its_copy_is_stale)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 3600);
    machine_kill(A);
    reconnects(lamp, B, "present=1");
    subscribes(lamp, "filter=u qos=1");
    post(B, "meanwhile");
    disconnects(lamp);
    start_broker(A);
    await_cluster();
    machine_kill(B);

    reconnects(lamp, A, "present=1");
    expect_http(201, A, "POST /topics/u", "later");
    world_run_for(1000);
    expect_text(payloads(lamp), "meanwhile later");
}

/* A stale copy that expires would end the session at the broker that has it now. */
SCENARIO(a_stale_copy_does_not_expire_for_all)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 20);
    disconnects(lamp);
    stop_broker(A);
    reconnects(lamp, B, "present=1");
    world_run_for(30000);
    disconnects(lamp);
    const char *sql  = "SELECT key FROM records WHERE key LIKE 'mqtt/%' ORDER BY key";
    const char *keys = query(B, "%s", sql);
    start_broker(A);
    await_cluster();
    post(A, "kept");
    world_run_for(2000);
    expect_text(query(B, "%s", sql), keys);
    reconnects(lamp, B, "present=1");
    expect_within(1000, is_text(payloads(lamp), "kept"));
}

/* A session whose stale copy expired behind a cut would have no records, and die with its broker.
 */
SCENARIO(a_live_session_outlasts_the_end_of_its_stale_copy)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 20);
    disconnects(lamp);
    world_run_for(100);
    net_isolate(1 << A);
    reconnects(lamp, B, "present=1");
    world_run_for(30000);
    net_heal_all();
    await_cluster();
    world_run_for(2000);
    post(A, "one");
    world_run_for(3000);

    machine_kill(B);
    reconnects(lamp, A, "present=1");
    post(A, "two");
    expect_text(payloads(lamp), "one two");
}

/* A session that ended at a second broker would come back at the first, without subscriptions. */
SCENARIO(a_lent_copy_does_not_revive_an_ended_session)
{
    start_cluster(3);
    struct actor *lamp = lamp_at(A, 3600);
    reconnects(lamp, B, "present=1");
    sends(lamp, "DISCONNECT expiry=0");
    is_disconnected(lamp);
    world_run_for(20);
    reconnects(lamp, C, "present=0");
    sends(lamp, "DISCONNECT expiry=0");
    is_disconnected(lamp);
    reconnects(lamp, A, "present=0");
}

/* A session that ended while its broker was down would be back with that broker. */
SCENARIO(a_session_that_ended_elsewhere_is_not_restored)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 3600);
    stop_broker(A);
    ends_session_at(B);
    start_broker(A);
    reconnects(lamp, A, "present=0");
}

/* A broker would forget that the session has ended if it crashed right after it heard so. */
SCENARIO(a_stored_end_counts_at_the_next_start)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 3600);
    line_hold(line_of(lamp), true, true); /* the connection stays open, so A keeps the session */
    net_isolate(1 << A);
    world_run_for(12000);
    ends_session_at(B);
    net_heal_all();
    await_cluster();
    world_run_for(2000);
    machine_kill(A);
    start_broker(A);
    reconnects(lamp, A, "present=0");
}

/* After a cut, the copy on the side with the faster Lamport clock would replace the session that
 * the client is using, and the client would get old messages again at its next move. */
SCENARIO(the_connection_that_speaks_keeps_the_session)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 3600);
    net_isolate(1 << A);
    world_run_for(12000);
    for (int i = 0; i < 200; i++)
        expect_http(201, A, "POST /topics/noise", "x");
    disconnects(lamp);
    reconnects(lamp, A, "present=1");
    reconnects(lamp, B, "present=1");
    net_heal_all();
    await_cluster();
    for (int i = 0; i < 4; i++) {
        world_run_for(1500);
        post(B, "m");
    }
    reconnects(lamp, A, "present=1");
    world_run_for(1000);
    expect_text(payloads(lamp), "m m m m");
}

/* A CONNECT that a client gave up at a paused broker would later close its live connection. */
SCENARIO(an_abandoned_connect_takes_no_session)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(B, 3600);
    machine_pause(A);
    reconnects(lamp, A, NULL);
    world_run_for(3000);
    closes(lamp);
    reconnects(lamp, B, "present=1");
    machine_resume(A);
    receives_nothing(lamp, 5000);
}

/* So it would if the live connection is the older one, and its broker has no reason for doubt. */
SCENARIO(an_abandoned_connect_spares_an_older_connection)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(B, 3600);
    machine_pause(A);
    struct actor *attempt = dials(A, "client=lamp expiry=3600");
    world_run_for(3000);
    closes(attempt);
    world_run_for(100);
    machine_resume(A);
    receives_nothing(lamp, 5000);
}

/* The same would happen to a CONNECT that waits until its broker has caught up. */
SCENARIO(a_connect_may_be_abandoned_while_it_waits)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(B, 3600);
    machine_kill(A);
    net_isolate(1 << A);
    start_broker(A);
    world_run_for(2000); /* from now on, the login does not wait */
    struct actor *attempt = dials(A, "client=lamp expiry=3600");
    world_run_for(3000);
    closes(attempt);
    net_heal_all();
    receives_nothing(lamp, 15000);
}

/* A health check that closes its half of the connection after CONNECT would get no CONNACK. */
SCENARIO(a_half_closed_probe_is_answered)
{
    start_cluster(2);
    machine_pause(A);
    struct actor *probe = dials(A, "client=probe clean");
    world_run_for(10);
    line_shutdown(line_of(probe));
    world_run_for(100);
    machine_resume(A);
    receives(probe, "CONNACK reason=0");
}

/* A restarted broker would delete a subscription that the client has made again elsewhere. */
SCENARIO(a_restored_deletion_spares_a_newer_subscription)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 3600);
    sends(lamp, "UNSUBSCRIBE filter=t");
    receives(lamp, "UNSUBACK");
    stop_broker(A);
    reconnects(lamp, B, "present=1");
    subscribes(lamp, "filter=t qos=1");
    start_broker(A);
    await_cluster();
    world_run_for(2000);
    reconnects(lamp, A, "present=1");
    post(A, "wanted");
    expect_text(payloads(lamp), "wanted");
}

/* A session that was resumed in one cut would survive a Clean Start behind a later cut. */
SCENARIO(a_clean_start_behind_a_later_cut_ends_the_session)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    subscribes(meter, "filter=u qos=1");
    world_run_for(2000);
    net_isolate(1 << B);
    reconnects(meter, A, "present=1");
    net_heal_all();
    await_cluster();
    world_run_for(20000);
    disconnects(meter);
    world_run_for(2000);
    net_isolate(1 << B);
    disconnects(connects(B, "client=meter clean=1"));
    world_run_for(60000);
    net_heal_all();
    await_cluster();
    world_run_for(10000);
    reconnects(meter, A, "present=0");
}

static void
resume_at_clone(uint32_t first_broker)
{
    start_cluster(2);
    struct actor *app = connects(first_broker, "client=app expiry=3600");
    subscribes(app, "filter=t qos=2");
    if (first_broker != B) {
        disconnects(app);
        reconnects(app, B, "present=1");
    }
    acknowledges(app, true);
    struct actor *meter = connects(B, "client=meter");
    stop_broker(A);
    world_run_for(2000);
    disk_back_up(B);
    disk_restore(A, B);
    start_broker(A);
    await_cluster();
    world_run_for(3000);
    publishes(meter, "topic=t payload=x qos=2");
    world_run_for(50);
    expect_text(payloads(app), "x");
    machine_kill(B);
    world_run_for(50);
    reconnects(app, A, "present=1");
    world_run_for(3000);
    expect_text(payloads(app), "x");
}

/* A broker with a copy of its peer's disk would prefer the copied session to the newer replica. */
SCENARIO(a_cloned_session_does_not_outrank_its_replica)
{
    resume_at_clone(B);
}

SCENARIO(a_cloned_session_that_has_moved_does_not_outrank_its_replica)
{
    resume_at_clone(A);
}

/* A silent client leaves both the session and its clone lent.  The clone would take the peer's
 * later copy for a replica of its own, and send a QoS 2 message again under a new id. */
SCENARIO(a_cloned_session_does_not_outrank_its_lent_original)
{
    start_cluster(2);
    struct actor *app = connects(A, "client=app expiry=3600");
    subscribes(app, "filter=t qos=2");
    struct actor *meter = connects(A, "client=meter");
    stop_broker(B);
    publishes(meter, "topic=t payload=early qos=2");
    uint16_t early = receives(app, "PUBLISH payload=early");
    world_run_for(2000);
    disk_back_up(A);
    disk_restore(B, A);
    publishes(meter, "topic=t payload=late qos=2");
    uint16_t late = receives(app, "PUBLISH payload=late");
    start_broker(B);
    await_cluster();
    closes(app);
    world_run_for(100);
    reconnects(app, B, "present=1");
    receives(app, "PUBLISH payload=early id=%u", early);
    receives(app, "PUBLISH payload=late id=%u", late);
}

/* A copy of a broker's disk that ran alone with a clock that was ahead would win with the record
 * that it wrote at its start.  The client would get again what it had got since the copy. */
SCENARIO(a_cloned_session_does_not_outrank_a_later_connection)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 2000000000);
    world_run_for(2000);
    stop_broker(B);
    stop_broker(A);
    disk_back_up(A);
    disk_restore(B, A);
    machine_step_clock(B, INT64_C(86400000));
    start_broker(B);
    expect_http(201, B, "POST /topics/other", "x"); /* the Lamport clock follows the wall clock */
    world_run_for(5000);
    stop_broker(B);
    start_broker(A);
    world_run_for(5000);
    reconnects(lamp, A, "present=1");
    post(A, "meanwhile");
    world_run_for(2000);
    stop_broker(A);
    net_isolate(1 << A);
    start_broker(A);
    start_broker(B);
    net_heal_all();
    await_cluster();
    world_run_for(2000);
    reconnects(lamp, A, "present=1");
    post(B, "later");
    world_run_for(2000);
    expect_text(payloads(lamp), "meanwhile later");
}

/* A restarted broker would keep its copy of a session because its Lamport clock was ahead, although
 * the client is connected to another broker.  The client would later get messages again. */
SCENARIO(a_restored_session_yields_to_a_connection_with_a_lower_stamp)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 3600);
    net_isolate(1 << A);
    for (int i = 0; i < 50; i++) { /* each connection advances the clock, but stores nothing */
        vanishes(lamp);
        reconnects(lamp, A, "present=1");
    }
    world_run_for(2000);
    machine_cut_power(A);
    reconnects(lamp, B, "present=1");
    post(B, "meanwhile");
    net_heal_all();
    start_broker(A);
    await_cluster();
    world_run_for(2000);
    reconnects(lamp, A, "present=1");
    post(B, "later");
    expect_text(payloads(lamp), "meanwhile later");
}

/* A gives way to C's later connection, but A's record has the higher Lamport time and stays.  If
 * that record went on following A's checkpoint, B would skip the message. */
SCENARIO(a_broker_that_gives_way_leaves_a_record_with_a_position)
{
    start_cluster(3);
    struct actor *lamp   = connects(A, "client=lamp expiry=3600");
    struct actor *button = connects(A, "client=button");
    subscribes(lamp, "filter=t qos=2");
    world_run_for(2000);
    net_isolate(1 << C);
    world_run_for(20000);
    for (int i = 0; i < 20; i++) { /* A writes the record again after the last PUBREC */
        publishes(button, "topic=t payload=off qos=2");
        accepts(lamp, "payload=off");
    }
    world_run_for(2000);
    vanishes(lamp);
    reconnects(lamp, C, "present=1");
    resets(lamp);
    net_heal_all();
    await_cluster();
    world_run_for(2000);

    subscribes(connects(A, "client=fan expiry=3600"), "filter=u qos=1"); /* needs checkpoints */
    publishes(button, "topic=t payload=on qos=1");
    machine_cut_power(C);
    reconnects(lamp, A, NULL);
    world_run_for(500);
    resets(lamp);
    world_run_for(5000);
    reconnects(lamp, B, "present=1");
    forgets_payloads(lamp);
    acknowledges(lamp, true);
    expect_within(5000, strstr(payloads(lamp), "on"));
}

/* The true session dies with A, which could write no record, and C's fork knows nothing of the
 * publish at B. */
SCENARIO(a_fork_does_not_vouch_for_a_later_connection)
{
    start_cluster(3);
    struct actor *meter = connects(B, "client=meter expiry=3600");
    world_run_for(2000);
    net_isolate(1 << C);
    disk_set_full(A, true);
    world_run_for(20000);
    reconnects(meter, C, "present=1");
    publishes(meter, "topic=u payload=x qos=2");
    reconnects(meter, B, "present=1");
    for (int i = 0; i < 10; i++) /* B's Lamport time passes that of the fork */
        publishes(meter, "topic=u payload=x qos=1");
    sends(meter, "PUBLISH topic=t payload=once qos=2 id=77");
    world_run_for(2000);
    reconnects(meter, A, "present=1");
    world_run_for(70000); /* B's lent copy ends */
    machine_kill(A);
    net_heal_all();
    world_run_for(15000);
    reconnects(meter, B, "present=1");
    sends(meter, "PUBLISH topic=t payload=once qos=2 id=77 dup=1");
    receives(meter, "PUBREC id=77");
    expect_text(stored(B, "t"), "once");
}

/* C has B's sessions from a backup, and its full disk takes no record of them.  Its replica of a
 * session would bring that session back after its end. */
SCENARIO(a_replica_from_a_copied_disk_revives_no_session)
{
    start_cluster(3);
    struct actor *lamp = connects(B, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    expect_http(201, B, "POST /topics/t", "on");
    receives(lamp, "PUBLISH payload=on");
    disconnects(lamp);
    world_run_for(2000);
    stop_broker(C);
    disk_back_up(B);
    disk_restore(C, B);
    disk_set_full(C, true);
    start_broker(C);
    world_run_for(100);
    lamp = connects(A, "client=lamp expiry=0");
    receives(lamp, "PUBLISH payload=on dup=1");
    disconnects(lamp);
    world_run_for(2000);
    lamp = dials(A, "client=lamp expiry=3600");
    receives(lamp, "CONNACK present=0");
}

/* A hands the session over before it has stored the end.  The client would be told that its session
 * is present, although the end has removed the subscriptions. */
static void
check_that_handover_revives_nothing(uint32_t ending_broker)
{
    start_cluster(3);
    disconnects(lamp_at(A, 3600));
    world_run_for(2000);
    net_isolate(1 << A);
    ends_session_at(ending_broker);
    world_run_for(10000);
    disk_set_slow(A, 300, 0);
    net_heal_all();
    expect_within(10000, read_metric(B, "links_open") == 2);
    receives(dials(B, "client=lamp expiry=3600"), "CONNACK present=0");
}

SCENARIO(a_handover_revives_no_session_that_has_ended_here)
{
    check_that_handover_revives_nothing(B);
}

SCENARIO(a_handover_revives_no_session_that_a_third_broker_has_ended)
{
    check_that_handover_revives_nothing(C);
}

/* A has the sessions of a fleet, which clean starts at B end behind a cut.  After the cut, A's slow
 * disk stores those ends late.  Broken if any device is told at `broker` that it has a session. */
static void
check_that_fleet_stays_ended(int waves, bool restarts, uint32_t broker)
{
    enum { WAVE = 250 };
    struct actor *device[WAVE];
    start_cluster(2);
    for (int round = 0; round < 2; round++) {
        for (int first = 0; first < waves * WAVE; first += WAVE) {
            for (int i = 0; i < WAVE; i++)
                device[i] = round == 0 ? dials(A, "client=d%d expiry=3600", first + i)
                                       : dials(B, "client=d%d clean", first + i);
            world_run_for(100);
            for (int i = 0; i < WAVE; i++) {
                receives(device[i], "CONNACK present=0");
                resets(device[i]);
            }
        }
        world_run_for(2000);
        if (round == 0)
            net_isolate(1 << A);
        world_run_for(30000);
    }
    if (restarts) {
        stop_broker(B);
        start_broker(B);
        world_run_for(15000);
    }
    disk_set_slow(A, 4000, 0);
    net_heal_all();
    expect_within(10000, read_metric(B, "links_open") == 1);
    for (int i = 0; i < WAVE; i++)
        device[i] = dials(broker, "client=d%d expiry=3600", i);
    for (int i = 0; i < WAVE; i++)
        receives(device[i], "CONNACK present=0");
}

SCENARIO(a_handover_revives_none_of_many_ended_sessions)
{
    check_that_fleet_stays_ended(6, false, B);
}

SCENARIO(a_handover_revives_no_session_that_ended_before_a_restart)
{
    check_that_fleet_stays_ended(1, true, B);
}

SCENARIO(a_broker_resumes_no_session_whose_end_is_on_its_way)
{
    check_that_fleet_stays_ended(1, false, A);
}

SCENARIO(a_broker_resumes_no_session_that_a_peer_ended_before_its_restart)
{
    check_that_fleet_stays_ended(1, true, A);
}

/* The client leaves a connection open at A, and ends its session at B behind a cut. */
static struct actor *
lamp_with_ended_session(void)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 3600);
    net_isolate(1 << A);
    world_run_for(12000);
    ends_session_at(B);
    net_heal_all();
    await_cluster();
    world_run_for(2000);
    return lamp;
}

/* The last packets of the old connection would pass for a sign of life, and revive the session. */
SCENARIO(a_delayed_disconnect_revives_no_session)
{
    struct actor *lamp = lamp_with_ended_session();
    disconnects(lamp);
    world_run_for(3000);
    reconnects(lamp, B, "present=0");
}

SCENARIO(a_delayed_publish_revives_no_session)
{
    struct actor *lamp = lamp_with_ended_session();
    sends(lamp, "PUBLISH topic=u payload=late");
    receives(lamp, "DISCONNECT reason=0x98");
    reconnects(lamp, A, "present=0");
}

/* A full disk cannot store the end of a session, so its records are still at every broker. */
static void
check_clean_start_on_full_disk(uint32_t home, uint32_t next)
{
    start_cluster(3);
    disconnects(lamp_at(home, 3600));
    world_run_for(2000);
    disk_set_full(A, true);
    expect_http(503, A, "POST /topics/u", "refused");
    ends_session_at(A);
    world_run_for(15000);
    struct actor *lamp = dials(next, "client=lamp expiry=3600");
    receives(lamp, "CONNACK present=0");
    post(B, "unwanted");
    receives_nothing(lamp, 1000);
}

SCENARIO(a_clean_start_on_a_full_disk_ends_the_session_at_a_peer)
{
    check_clean_start_on_full_disk(A, B);
}

SCENARIO(a_clean_start_on_a_full_disk_ends_the_session_there)
{
    check_clean_start_on_full_disk(A, A);
}

SCENARIO(a_clean_start_on_a_full_disk_ends_the_session_of_a_peer)
{
    check_clean_start_on_full_disk(C, B);
}

/* The disk of A is still full when A goes down, so neither the log nor the rows have the end. */
static void
end_session_before_going_down(uint32_t brokers, bool subscribes_first, bool crashes)
{
    start_cluster(brokers);
    disconnects(subscribes_first ? lamp_at(A, 3600) : connects(A, "client=lamp expiry=3600"));
    world_run_for(2000);
    disk_set_full(A, true);
    expect_http(503, A, "POST /topics/u", "refused");
    ends_session_at(A);
    world_run_for(2000);
    if (crashes)
        machine_kill(A);
    else
        stop_broker(A);
}

static void
check_that_restart_revives_nothing(bool subscribes_first, bool crashes)
{
    end_session_before_going_down(1, subscribes_first, crashes);
    disk_set_full(A, false);
    start_cluster(1);
    struct actor *lamp = dials(A, "client=lamp expiry=3600");
    receives(lamp, "CONNACK present=0");
    disconnects(lamp);
    stop_broker(A);
    start_cluster(1);
    reconnects(lamp, A, "present=1"); /* the end has not hit the next session */
}

SCENARIO(a_clean_start_on_a_full_disk_outlasts_a_stop)
{
    check_that_restart_revives_nothing(true, false);
}

SCENARIO(a_clean_start_on_a_full_disk_outlasts_a_crash)
{
    check_that_restart_revives_nothing(true, true);
}

SCENARIO(a_clean_start_on_a_full_disk_ends_a_session_without_records)
{
    check_that_restart_revives_nothing(false, false);
}

SCENARIO(a_clean_start_on_a_full_disk_holds_while_its_broker_is_down)
{
    end_session_before_going_down(2, true, true);
    world_run_for(15000);
    receives(dials(B, "client=lamp expiry=3600"), "CONNACK present=0");
}

/* A broker that has saved no session since its start would have set no room aside. */
SCENARIO(a_restored_broker_sets_room_aside_for_the_ends_of_its_sessions)
{
    start_cluster(1);
    disconnects(lamp_at(A, 3600));
    stop_broker(A);
    fs_remove(os_machine(A)->fs, "/data/fallback");
    start_cluster(1);
    world_run_for(2000);
    expect_that(fs_find(os_machine(A)->fs, "/data/fallback") != NULL);
}

/* A message of B would keep A from catching up, and A would refuse all persistent sessions. */
SCENARIO(a_full_broker_serves_after_a_clean_start_and_a_restart)
{
    start_cluster(2);
    disconnects(lamp_at(A, 3600));
    world_run_for(2000);
    disk_set_full(A, true);
    world_run_for(3000); /* A notices it, and pushes no message to B that it cannot store */
    ends_session_at(A);
    world_run_for(2000);
    machine_kill(A);
    world_run_for(15000);
    start_broker(A);
    world_run_for(5000);
    receives(dials(A, "client=lamp expiry=3600"), "CONNACK present=0 reason=0");
}

/* The peers have the records of the ended session, and would add its subscription to the new one.
 */
SCENARIO(an_end_that_a_peer_keeps_leaves_no_subscription)
{
    static const uint32_t next[] = {B, C, B};
    end_session_before_going_down(3, true, true);
    struct actor *lamp = connects(B, "client=lamp expiry=3600");
    for (uint32_t i = 0; i < 3; i++) {
        disconnects(lamp);
        world_run_for(2000);
        if (i == 2) {
            stop_broker(B);
            start_broker(B);
            world_run_for(15000);
        }
        reconnects(lamp, next[i], "present=1");
        post(B, "unwanted");
        receives_nothing(lamp, 1000);
    }
}

/* The fallback file would have room for only a part of the fleet. */
SCENARIO(a_full_disk_takes_the_ends_of_a_whole_fleet)
{
    enum { WAVE = 250, DEVICES = 20 * WAVE };
    struct actor *device[WAVE];
    start_cluster(1);
    for (int round = 0; round < 3; round++) {
        for (int first = 0; first < DEVICES; first += WAVE) {
            for (int i = 0; i < WAVE; i++)
                device[i] =
                    dials(A, "client=d%d %s", first + i, round == 1 ? "clean" : "expiry=3600");
            world_run_for(100);
            for (int i = 0; i < WAVE; i++) {
                receives(device[i], "CONNACK present=0");
                resets(device[i]);
            }
        }
        world_run_for(3000);
        if (round == 0) {
            disk_set_full(A, true);
            expect_http(503, A, "POST /topics/u", "refused");
        } else if (round == 1) {
            machine_kill(A);
            disk_set_full(A, false);
            start_cluster(1);
        }
    }
}

/* When the disk has room again, a crash may leave a session's record without its rows.  A lone
 * broker would not read that record at a Clean Start, and a later peer would resume it. */
SCENARIO(a_clean_start_at_a_lone_broker_ends_a_record_without_a_session)
{
    enum { ROUNDS = 10 };
    start_cluster(1);
    for (uint32_t i = 0; i < ROUNDS; i++) {
        disk_set_full(A, true);
        expect_http(503, A, "POST /topics/u", "refused");
        world_run_for(100 * i);
        subscribes(connects(A, "client=lamp%u expiry=3600", i), "filter=t qos=1");
        world_run_for(2000);
        disk_set_full(A, false);
        machine_kill_at(A, KILL_AFTER_SYNC, 2 + i % 2, false);
        expect_within(PATIENCE_MS, machine_state(A) != MACHINE_RUNNING);
        start_cluster(1);
        disconnects(connects(A, "client=lamp%u clean", i));
        world_run_for(2000);
    }
    start_broker(B);
    await_cluster();
    for (uint32_t i = 0; i < ROUNDS; i++)
        receives(dials(A, "client=lamp%u expiry=3600", i), "CONNACK present=0");
}

SCENARIOS_MAIN
