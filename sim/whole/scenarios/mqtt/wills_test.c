/* Wills are published once, and the state of a device ends up true for every reader. */
#include "sim/whole/scenarios/kit.h"

#include <string.h>

#define LAMP "client=lamp will_topic=state will_payload=offline will_qos=1 will_retain"

/* Connects the lamp, which reports that it is online. */
static struct actor *
lamp_connects(uint32_t broker, const char *more_fields)
{
    struct actor *lamp = connects(broker, LAMP " %s", more_fields);
    publishes(lamp, "topic=state payload=online qos=1 retain");
    return lamp;
}

static struct actor *
board_connects(uint32_t broker)
{
    struct actor *board = connects(broker, "client=board%u", broker);
    subscribes(board, "filter=state qos=1");
    acknowledges(board, true);
    return board;
}

static const char *
last_word(const char *words)
{
    const char *blank = strrchr(words, ' ');
    return blank ? blank + 1 : words;
}

static void
heal_and_settle(void)
{
    net_heal_all();
    await_cluster();
    world_run_for(12000);
}

/* Checks the state at A and B: in the log, over HTTP, and for a new subscriber. */
static void
expect_state(const char *state)
{
    for (uint32_t broker = A; broker <= B; broker++) {
        expect_text(last_word(stored(broker, "state")), state);
        struct request *r = expect_http(200, broker, "GET /retained/state", "");
        expect_text(member_of(r, "messages.0.body"), state);
        struct actor *newcomer = connects(broker, "client=newcomer");
        subscribes(newcomer, "filter=state qos=0");
        receives(newcomer, "PUBLISH payload=%s retain=1", state);
        disconnects(newcomer);
    }
}

/* Expects that `outdated` arrives at the broker, and that the publisher of `state` repeats it
 * before any other broker would. */
static void
expect_repair_by_publisher(uint32_t broker, const char *outdated, const char *state)
{
    expect_within(PATIENCE_MS, is_text(last_word(stored(broker, "state")), outdated));
    expect_within(6500, is_text(last_word(stored(broker, "state")), state));
}

/* ---- each will once ---- */

/* A broker discards a record that has outlasted its will, so only that deletion shows the fault. */
static void
expect_no_discarded_record(void)
{
    expect_text(query(A, "SELECT count(*) FROM messages WHERE headers LIKE 'record: mqtt-will%%' "
                         "AND headers NOT LIKE '%%sent: 1%%' AND length(body) = 0"),
                "0");
}

/* The old broker and the new one would both publish the will. */
SCENARIO(a_takeover_stores_the_will_once)
{
    start_cluster(2);
    struct actor *old = lamp_connects(A, "clean");
    world_run_for(1000);
    disk_set_slow(A, 100, 0);
    lamp_connects(B, "clean");
    is_disconnected(old);
    world_run_for(30000);
    expect_text(stored(A, "state"), "online offline online");
    expect_text(stored(B, "state"), "online offline online");
}

/* A broker would send a saved will again if it crashed just after it had fetched that will. */
SCENARIO(a_saved_will_that_is_in_the_log_is_not_sent_again)
{
    start_cluster(2);
    lamp_connects(B, "clean");
    world_run_for(15000);
    machine_kill(B);
    expect_within(PATIENCE_MS, is_text(stored(A, "state"), "online offline"));
    disk_set_slow(B, 100, 0);
    start_broker(B);
    expect_within(PATIENCE_MS, is_text(stored(B, "state"), "online offline"));
    machine_kill(B);
    start_broker(B);
    world_run_for(30000);
    expect_text(stored(A, "state"), "online offline");
}

/* A crash between the will and the deletion of its record would have the peer send the will again.
 */
SCENARIO(a_will_is_stored_with_the_deletion_of_its_record)
{
    enum { LAMPS = 200 }; /* more than the records that a broker writes in one turn */
    struct actor *lamp[LAMPS];
    start_cluster(2);
    for (int i = 0; i < LAMPS; i++)
        lamp[i] = connects(A, "client=lamp%d will_topic=state will_payload=off will_qos=1", i);
    world_run_for(5000);
    disk_set_slow(A, 100, 0);
    for (int i = 0; i < LAMPS; i++)
        resets(lamp[i]);
    for (int step = 0; step < 50; step++, world_run_for(20))
        expect_text(query(A, "SELECT (SELECT count(*) FROM log WHERE topic = 'state') + count(*) "
                             "FROM records WHERE key LIKE 'mqtt-will/%%'"),
                    text_of("%d", LAMPS));
    expect_text(query(A, "SELECT count(*) FROM records WHERE key LIKE 'mqtt-will/%%'"), "0");
}

/* A client that leaves a stopping broker would find its will's record, but not the deletion. */
SCENARIO(a_stop_stores_the_will_once)
{
    start_cluster(2);
    struct actor *old = lamp_connects(A, "clean");
    world_run_for(1000);
    machine_stop(A);
    is_disconnected(old);
    lamp_connects(B, "clean");
    expect_within(6000, machine_state(A) == MACHINE_DOWN);
    start_broker(A);
    heal_and_settle();
    expect_text(stored(A, "state"), "online offline online");
    expect_no_discarded_record();
}

/* A broker with an empty disk fetches the log while it compares its records.  It would take the
 * will's record from the log, and then skip the deletion because the comparison has covered it. */
SCENARIO(a_broker_with_an_empty_disk_does_not_revive_a_sent_will)
{
    enum { LAMPS = 40 };
    struct actor *lamp[LAMPS];
    start_cluster(2);
    /* Large births spread the records over the log, so that some arrive at the critical moment. */
    for (int i = 0; i < LAMPS; i++) {
        lamp[i] =
            connects(B, "client=lamp%d expiry=3600 will_topic=state/%d will_payload=off", i, i);
        publishes(lamp[i], "topic=state/%d payload=on pad=200000 qos=1", i);
    }
    stop_broker(B);
    disk_erase(B);
    start_broker(B);
    for (int i = 0; i < LAMPS; i++)
        reconnects(lamp[i], B, NULL);
    heal_and_settle();
    expect_text(query(A, "SELECT count(*) FROM log WHERE CAST(body AS TEXT) = 'off'"),
                text_of("%d", LAMPS));
    expect_no_discarded_record();
}

/* A restarted broker would publish a will from its disk that another broker has published. */
SCENARIO(a_restarted_broker_compares_records_before_it_sends_a_will)
{
    start_cluster(2);
    resets(lamp_connects(A, "expiry=3600 will_delay=2"));
    world_run_for(1000);
    machine_kill(A);
    expect_within(PATIENCE_MS, is_text(stored(B, "state"), "online offline"));
    net_delay(B, A, 100);
    start_broker(A);
    heal_and_settle();
    expect_text(stored(A, "state"), "online offline");
}

/* The clients of a broker would stay "online" for ever if it came back too soon to count as dead,
 * and without its disk. */
SCENARIO(a_broker_with_an_empty_folder_sends_its_old_wills)
{
    start_cluster(2);
    lamp_connects(A, "clean");
    world_run_for(1000);
    machine_kill(A);
    disk_erase(A);
    start_broker(A);
    world_run_for(9000);
    expect_text(stored(B, "state"), "online");
    expect_within(3000, is_text(stored(B, "state"), "online offline"));
    world_run_for(30000);
    expect_text(stored(A, "state"), "online offline");
    expect_text(query(B, "SELECT key FROM records WHERE key LIKE 'mqtt-will/%%'"), "");
}

/* A crash right after the first "online" would lose the will, in a cluster or at a single broker.
 */
static void
crash_after_the_birth(uint32_t brokers)
{
    start_cluster(brokers);
    struct actor *lamp = dials(A, LAMP " clean");
    sends(lamp, "PUBLISH topic=state payload=online qos=1 retain");
    receives(lamp, "CONNACK reason=0");
    receives(lamp, "PUBACK");
    machine_cut_power(A);
    start_broker(A);
    expect_within(15000, is_text(stored(A, "state"), "online offline"));
}

SCENARIO(an_acknowledged_birth_has_its_will_in_a_cluster)
{
    crash_after_the_birth(2);
}

SCENARIO(an_acknowledged_birth_has_its_will_at_a_single_broker)
{
    crash_after_the_birth(1);
}

/* A device that died while the disk was full would stay "online" for ever. */
SCENARIO(a_will_waits_for_room_on_the_disk)
{
    start_cluster(1);
    struct actor *lamp = lamp_connects(A, "clean");
    world_run_for(1000);
    disk_set_full(A, true);
    world_run_for(3000);
    resets(lamp);
    world_run_for(5000);
    expect_text(stored(A, "state"), "online");
    disk_set_full(A, false);
    world_run_for(20000);
    expect_text(stored(A, "state"), "online offline");
}

/* After a false will, the will gets a new record.  A crash before its row is written would make two
 * wills of the row and the record. */
SCENARIO(a_crash_just_after_a_repair_sends_the_will_once)
{
    start_cluster(2);
    struct actor *lamp = lamp_connects(A, "clean");
    world_run_for(1000);
    net_isolate(1u << A);
    expect_within(PATIENCE_MS, is_text(stored(B, "state"), "online offline"));
    net_heal_all();
    expect_within(PATIENCE_MS, is_text(stored(A, "state"), "online offline online"));
    machine_kill(A);
    start_broker(A);
    world_run_for(500);
    reconnects(lamp, A, "present=0");
    world_run_for(20000);
    expect_text(stored(B, "state"), "online offline online offline");
}

/* A goes down when it has stored an outdated state, and before it has noted that a repair is due.
 * Its readers would be left with that state. */
SCENARIO(a_crash_just_before_a_repair_does_not_cancel_it)
{
    start_cluster(2);
    net_isolate(1u << A);
    disconnects(lamp_connects(B, "clean"));
    struct actor *lamp = lamp_connects(A, "clean");
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    world_run_for(2000);
    disk_set_slow(A, 0, 200);
    net_heal_all();
    expect_within(PATIENCE_MS, is_text(stored(A, "state"), "online asleep online"));
    machine_kill(A);
    disk_set_slow(A, 0, 0);
    start_broker(A);
    expect_within(PATIENCE_MS, is_text(stored(A, "state"), "online asleep online asleep"));
    world_run_for(2000);
    stop_broker(A);
    start_broker(A);
    world_run_for(15000);
    expect_text(stored(A, "state"), "online asleep online asleep");
}

/* A coordinator that wakes up would take the other brokers for dead, and send their wills. */
SCENARIO(a_paused_coordinator_sends_no_false_will)
{
    start_cluster(2);
    uint32_t coordinator = coordinator_at(A), other = A + B - coordinator;
    lamp_connects(other, "clean");
    world_run_for(40000);
    machine_pause(coordinator);
    net_isolate(1u << coordinator);
    world_run_for(15000);
    machine_resume(coordinator);
    world_run_for(1500);
    heal_and_settle();
    expect_text(stored(coordinator, "state"), "online");
}

/* A broker that stood still would say "offline" of a client that is connected elsewhere. */
SCENARIO(a_paused_broker_sends_no_old_will)
{
    start_cluster(3);
    struct actor *old = lamp_connects(A, "clean");
    world_run_for(1000);
    machine_pause(A);
    closes(old);
    world_run_for(3000);
    lamp_connects(B, "clean");
    machine_resume(A);
    heal_and_settle();
    for (uint32_t broker = A; broker <= C; broker++) /* B has sent the one will */
        expect_text(stored(broker, "state"), "online offline online");
}

/* A device that died together with its broker would stay "online", or one that came back in time
 * would be reported as dead. */
SCENARIO(a_restarted_broker_sends_the_wills_of_clients_that_stay_away)
{
    start_cluster(1);
    lamp_connects(A, "clean");
    struct actor *back = connects(A, "client=back version=4 will_topic=other will_payload=offline");
    world_run_for(1000);
    machine_kill(A);
    start_broker(A);
    reconnects(back, A, "present=1");
    expect_within(11000, is_text(stored(A, "state"), "online offline"));
    world_run_for(10000);
    expect_text(stored(A, "other"), "");
}

/* Each restart would keep a device that is gone "online" for the whole delay once more. */
SCENARIO(the_delay_of_a_will_runs_while_the_broker_is_down)
{
    start_cluster(1);
    resets(lamp_connects(A, "expiry=3600 will_delay=60"));
    world_run_for(500);
    machine_kill(A);
    world_run_for(50000);
    start_broker(A);
    world_run_for(9000);
    expect_text(stored(A, "state"), "online");
    expect_within(1000, is_text(stored(A, "state"), "online offline"));
}

/* A will that a crash left only in its record would replace the farewell of a later connection,
 * also if the broker has restarted since it stored that farewell. */
SCENARIO(a_will_in_a_record_yields_to_a_later_connection)
{
    start_cluster(2);
    disconnects(lamp_connects(A, "expiry=3600 will_delay=3"));
    world_run_for(2000);
    net_isolate(1u << A);
    lamp_connects(A, "expiry=3600 will_delay=3");
    machine_kill(A);
    struct actor *lamp = lamp_connects(B, "expiry=3600 will_delay=3");
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    net_heal_all();
    start_broker(A);
    expect_within(PATIENCE_MS, is_text(retained(A, "state"), "asleep"));
    machine_kill(A); /* before it can delete the record */
    start_broker(A);
    heal_and_settle();
    world_run_for(5000);
    expect_state("asleep");
    expect_that(!strstr(stored(A, "state"), "offline"));
    expect_text(query(B, "SELECT key FROM records WHERE key LIKE 'mqtt-will/%%'"), "");
}

/* A state from a time when the clock ran ahead would suppress the wills of later connections. */
SCENARIO(a_will_in_a_record_does_not_yield_to_a_wrong_clock)
{
    start_cluster(2);
    machine_step_clock(A, 3600000);
    resets(lamp_connects(A, "clean"));
    world_run_for(1000);
    machine_step_clock(A, -3600000);
    world_run_for(70000); /* A forgets the last word, and with the restart its rank */
    stop_broker(A);
    start_broker(A);
    await_cluster();
    connects(A, "client=lamp clean will_topic=state will_payload=gone will_retain");
    world_run_for(1000);
    machine_kill(A);
    expect_within(PATIENCE_MS, is_text(retained(B, "state"), "gone"));
}

/* The cluster still lists the old address of a broker that has moved with another one's disk.
 * The coordinator would take the broker for dead, and send the wills of its clients every second.
 */
SCENARIO(a_former_address_of_a_broker_causes_no_false_will)
{
    start_cluster(3);
    stop_broker(A);
    disk_back_up(B);
    disk_restore(A, B);
    machine_move(A);
    start_broker(A);
    stop_broker(C); /* the broker with the highest address becomes the coordinator */
    machine_move(C);
    start_broker(C);
    world_run_for(15000);
    expect_number(coordinator_at(B), C);
    lamp_connects(A, "clean");
    world_run_for(30000);
    expect_text(stored(B, "state"), "online");
}

/* A broker that has stood still holds wills back for some seconds.  It would lose the will of a
 * client that connects again in that time, there or elsewhere. */
SCENARIO(a_will_that_waits_after_a_pause_precedes_the_next_connection)
{
    start_cluster(2);
    machine_pause(A);
    world_run_for(4000);
    machine_resume(A);
    world_run_for(500);
    resets(lamp_connects(A, "expiry=3600"));
    vanishes(lamp_connects(A, "expiry=3600"));
    lamp_connects(B, "expiry=3600");
    world_run_for(10000);
    expect_text(stored(B, "state"), "online offline online offline online");
}

/* A will whose delay ran out while its broker stood still would be sent, although the client had
 * returned in time at another broker. */
SCENARIO(a_paused_broker_sends_no_will_whose_client_has_returned)
{
    start_cluster(2);
    resets(lamp_connects(A, "expiry=3600 will_delay=3"));
    world_run_for(500);
    machine_pause(A);
    lamp_connects(B, "expiry=3600 will_delay=3");
    world_run_for(5000);
    machine_resume(A);
    heal_and_settle();
    expect_text(stored(A, "state"), "online online");
}

/* Restarts A while B does not answer, so that A cannot catch up for 10 s. */
static void
restart_alone(void)
{
    start_cluster(2);
    net_isolate(1u << A);
    machine_kill(A);
    start_broker(A);
}

/* A broker that waits for its peers would write the record of a will, but not its deletion.  After
 * a crash, the client's next broker would send the will in spite of DISCONNECT. */
SCENARIO(a_broker_that_has_not_caught_up_leaves_no_will_behind)
{
    restart_alone();
    world_run_for(2000);
    disconnects(lamp_connects(A, "clean"));
    world_run_for(2000);
    expect_text(
        query(A, "SELECT key FROM records WHERE key LIKE 'mqtt-will/%%' AND body LIKE '%%lamp%%'"),
        "");
    machine_kill(A);
    net_heal_all();
    start_broker(A);
    await_cluster();
    lamp_connects(B, "clean");
    expect_within(PATIENCE_MS, strstr(stored(B, "state"), "online online") != NULL);
    expect_that(!strstr(stored(B, "state"), "offline"));
}

/* A broker that waits for its peers would hold back the wills of its new clients, too. */
SCENARIO(a_broker_that_has_not_caught_up_sends_new_wills)
{
    restart_alone();
    resets(lamp_connects(A, "clean"));
    expect_within(500, is_text(stored(A, "state"), "online offline"));
}

/* A broker that stood still during a takeover would accept the CONNECT long after the client has
 * given up.  Its will would then replace the state of the client's later connection. */
SCENARIO(a_connect_that_was_abandoned_during_its_takeover_has_no_will)
{
    start_cluster(2);
    net_delay(A, B, 100);
    struct actor *lamp = dials(A, LAMP " clean");
    world_run_for(20);
    machine_pause(A);
    closes(lamp);
    net_isolate(1 << A);
    world_run_for(10000);
    lamp = lamp_connects(B, "clean");
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    machine_resume(A);
    world_run_for(3000);
    heal_and_settle();
    expect_text(stored(A, "state"), "online asleep");
    expect_state("asleep");
}

/* The broker cannot see that the client has given up if the end of the connection is lost. */
SCENARIO(a_connect_that_has_waited_through_a_stall_does_not_outrank_a_later_one)
{
    start_cluster(2);
    machine_pause(A);
    world_run_for(5000);
    struct actor *lamp = dials(A, LAMP " clean keep_alive=10");
    world_run_for(2000);
    vanishes(lamp);
    lamp = lamp_connects(B, "clean");
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    world_run_for(120000);
    machine_resume(A);
    world_run_for(60000);
    expect_state("asleep");
}

/* A client that has only been patient would lose its will to the state of an earlier connection. */
SCENARIO(a_client_that_speaks_after_a_stall_has_the_latest_connection)
{
    start_cluster(2);
    machine_pause(A);
    world_run_for(5000);
    struct actor *lamp = lamp_connects(B, "clean");
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    lamp = dials(A, LAMP " clean keep_alive=10");
    world_run_for(2000);
    machine_resume(A);
    receives(lamp, "CONNACK");
    sends(lamp, "PINGREQ");
    receives(lamp, "PINGRESP");
    resets(lamp);
    world_run_for(60000);
    expect_state("offline");
}

/* ---- the true state ---- */

/* New subscribers would get no state once the dead broker was back. */
SCENARIO(a_true_will_stays_retained_when_its_broker_returns)
{
    start_cluster(2);
    lamp_connects(A, "clean");
    world_run_for(1000);
    machine_kill(A);
    expect_within(PATIENCE_MS, is_text(retained(B, "state"), "offline"));
    start_broker(A);
    await_cluster();
    expect_state("offline");
    world_run_for(30000);
    expect_text(stored(A, "state"), "online offline");
}

/* Cuts A from B for so long that B publishes the will of a client of A. */
static void
cut_until_the_false_will(void)
{
    world_run_for(1000);
    net_isolate(1u << A);
    expect_within(PATIENCE_MS, is_text(retained(B, "state"), "offline"));
}

/* A device that has died while its broker was unreachable would have no will, or its broker would
 * send the will again when it is back. */
SCENARIO(a_broker_that_was_taken_for_dead_does_not_repeat_a_will)
{
    start_cluster(3);
    struct actor *board = board_connects(C);
    struct actor *lamp  = connects(A, LAMP " clean");
    world_run_for(2000);
    machine_pause(A);
    world_run_for(20000);
    expect_text(payloads(board), "offline");
    closes(lamp);
    machine_resume(A);
    world_run_for(20000);
    expect_text(payloads(board), "offline");
}

/* A device that has crossed a cut would stay "offline" there, because its former broker has sent
 * the will of the old connection. */
SCENARIO(the_will_of_an_older_connection_is_corrected)
{
    start_cluster(2);
    struct actor *board = board_connects(B);
    struct actor *old   = lamp_connects(A, "clean");
    world_run_for(2000);
    net_isolate(1u << A);
    publishes(connects(B, LAMP " clean"), "topic=state payload=back qos=1 retain");
    closes(old);
    world_run_for(2000);
    forgets_payloads(board);
    net_heal_all();
    expect_within(PATIENCE_MS, is_text(last_word(stored(B, "state")), "back") && *payloads(board));
    world_run_for(2000);
    expect_text(payloads(board), "offline back");
    expect_state("back");
}

/* A device that was connected all the time would stay "offline" after a cut, or raise an alarm at
 * its own broker. */
SCENARIO(the_birth_follows_a_false_will)
{
    start_cluster(2);
    struct actor *near = board_connects(A), *far = board_connects(B);
    struct actor *lamp = lamp_connects(A, "clean");
    cut_until_the_false_will();
    heal_and_settle();
    expect_state("online");
    expect_text(payloads(near), "online online");
    expect_text(payloads(far), "online offline online");

    machine_kill(A); /* the will has its record again */
    is_disconnected(lamp);
    expect_within(PATIENCE_MS, is_text(retained(B, "state"), "offline"));
}

/* A connected device that publishes no state would be "offline" for ever after a cut. */
SCENARIO(a_false_will_without_a_birth_is_removed)
{
    start_cluster(2);
    connects(A, LAMP " clean");
    cut_until_the_false_will();
    heal_and_settle();
    expect_text(retained(A, "state"), "");
    expect_text(retained(B, "state"), "");
}

#define NODE "client=node clean will_topic=node/death will_payload=death"

/* Connects a client that announces itself on another topic than that of its will. */
static struct actor *
node_connects(uint32_t broker, const char *more_fields)
{
    struct actor *node = connects(broker, NODE " %s", more_fields);
    sends(node, "PUBLISH qos=0 topic=node/birth payload=birth");
    world_run_for(2000);
    return node;
}

static struct actor *
host_connects(uint32_t broker)
{
    struct actor *host = connects(broker, "client=host%u", broker);
    subscribes(host, "filter=node/# qos=0");
    acknowledges(host, true);
    return host;
}

static void
cut_until_the_node_seems_dead(void)
{
    net_isolate(1u << A);
    expect_within(PATIENCE_MS, is_text(stored(B, "node/death"), "death"));
    net_heal_all();
}

/* A Sparkplug node would stay dead for its host, or be closed and buried again and again. */
SCENARIO(a_false_will_closes_a_client_that_has_no_birth_to_repeat)
{
    start_cluster(2);
    struct actor *near = host_connects(A), *far = host_connects(B);
    struct actor *node = node_connects(A, "");
    cut_until_the_node_seems_dead();
    receives(node, "DISCONNECT reason=0x98");
    is_disconnected(node);
    world_run_for(10000);
    node = node_connects(A, "");
    receives_nothing(node, 90000);
    expect_text(payloads(near), "birth death birth");
    expect_text(payloads(far), "birth death birth");

    machine_kill(A); /* the new connection has a will again */
    expect_within(PATIENCE_MS, is_text(payloads(far), "birth death birth death"));
}

/* A node that has crossed a cut would stay dead when the will of its old connection arrives. */
SCENARIO(the_late_will_of_an_older_connection_closes_such_a_client_once)
{
    start_cluster(2);
    struct actor *host = host_connects(B), *old = node_connects(A, "");
    net_isolate(1u << A);
    closes(old);
    struct actor *node = node_connects(B, "");
    forgets_payloads(host);
    net_heal_all();
    is_disconnected(node);
    receives_nothing(node_connects(B, ""), 90000);
    expect_text(payloads(host), "death birth");
}

/* Each move to another broker, and each cut, would cost a client a further connection. */
SCENARIO(a_will_closes_no_client_that_has_not_published_before_it)
{
    start_cluster(2);
    struct actor *host = host_connects(B);
    node_connects(A, "");
    receives_nothing(node_connects(B, ""), 20000);
    expect_text(payloads(host), "birth death birth");

    struct actor *listener = connects(A, LAMP " clean");
    cut_until_the_false_will();
    heal_and_settle();
    receives_nothing(listener, 1000);
}

/* A node that has come back would keep a retained death. */
SCENARIO(a_retained_false_will_is_removed_for_a_closed_client)
{
    start_cluster(2);
    struct actor *node = node_connects(A, "will_retain");
    cut_until_the_node_seems_dead();
    is_disconnected(node);
    receives_nothing(node_connects(B, "will_retain"), 30000);
    expect_text(stored(A, "node/death"), "death ");
    expect_text(retained(B, "node/death"), "");
}

/* The removal would hide for ever that the node has died during the cut. */
SCENARIO(the_removed_will_returns_if_the_closed_client_does_not)
{
    start_cluster(2);
    vanishes(node_connects(A, "will_retain"));
    cut_until_the_node_seems_dead();
    heal_and_settle();
    expect_text(stored(A, "node/death"), "death  death");
    expect_text(retained(B, "node/death"), "death");
}

/* The false will would replace the farewell of a device that left during the cut, also if its
 * broker restarted before the cut healed. */
SCENARIO(a_farewell_follows_a_false_will)
{
    start_cluster(2);
    struct actor *lamp = lamp_connects(A, "clean");
    cut_until_the_false_will();
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    world_run_for(100000);
    machine_kill(A);
    start_broker(A);
    heal_and_settle();
    expect_state("asleep");

    world_run_for(70000); /* nothing is kept for ever */
    expect_text(query(A, "SELECT count(*) FROM notes WHERE hex(key) LIKE '6C%%'"), "0");
}

/* A false will would stay, and subscribers would disagree about the state, if the device returned
 * within the will's delay and published no state on its new connection. */
SCENARIO(a_birth_outlives_a_connection_without_one)
{
    start_cluster(2);
    struct actor *far  = board_connects(B);
    struct actor *lamp = lamp_connects(A, "expiry=3600 will_delay=3");
    cut_until_the_false_will();
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    reconnects(lamp, A, "present=1");
    disconnects(lamp);
    heal_and_settle();
    expect_state("asleep");
    expect_text(last_word(payloads(far)), "asleep");
}

/* The birth on the disk of a crashed broker would follow its will, if the device had connected
 * again meanwhile without publishing a state. */
SCENARIO(a_will_outlives_a_connection_without_a_birth)
{
    start_cluster(2);
    struct actor *far  = board_connects(B);
    struct actor *lamp = connects(A, LAMP " clean");
    world_run_for(1000);
    net_isolate(1u << A);
    publishes(lamp, "topic=state payload=online qos=1 retain");
    machine_cut_power(A);
    disconnects(connects(B, LAMP " clean"));
    net_heal_all();
    start_broker(A);
    expect_repair_by_publisher(B, "online", "offline");
    heal_and_settle();
    expect_state("offline");
    expect_text(last_word(payloads(far)), "offline");
}

/* A will that a full disk had refused would be lost, although the next birth was refused too. */
SCENARIO(a_waiting_will_outlives_a_connection_without_a_birth)
{
    start_cluster(2);
    struct actor *lamp = lamp_connects(A, "clean");
    world_run_for(1000);
    disk_set_full(A, true);
    world_run_for(3000);
    resets(lamp);
    world_run_for(2000);
    disconnects(connects(A, LAMP " clean"));
    disk_set_full(A, false);
    world_run_for(20000);
    expect_state("offline");
}

/* The "online" that a device left on one side of a cut would arrive after its will on the other. */
SCENARIO(a_device_crosses_a_cut_and_dies)
{
    start_cluster(2);
    struct actor *near = board_connects(A), *far = board_connects(B);
    net_isolate(1u << A);
    vanishes(lamp_connects(A, "clean"));
    world_run_for(2000);
    resets(lamp_connects(B, "clean"));
    world_run_for(2000);
    heal_and_settle();
    expect_state("offline");
    expect_text(last_word(payloads(near)), "offline");
    expect_text(last_word(payloads(far)), "offline");
}

/* The will of the connection that a device left behind a cut would replace its farewell. */
SCENARIO(a_device_crosses_a_cut_and_falls_asleep)
{
    start_cluster(2);
    net_isolate(1u << A);
    vanishes(lamp_connects(A, "clean keep_alive=120"));
    world_run_for(2000);
    struct actor *lamp = lamp_connects(B, "clean");
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    heal_and_settle();
    expect_state("asleep");
    world_run_for(200000); /* the old connection times out */
    expect_state("asleep");
}

/* The birth on the disk of a crashed broker would arrive after the will that another one sent. */
SCENARIO(a_birth_from_before_a_crash_does_not_follow_the_will)
{
    start_cluster(2);
    struct actor *far  = board_connects(B);
    struct actor *lamp = connects(A, LAMP " clean");
    world_run_for(1000);
    net_isolate(1u << A);
    publishes(lamp, "topic=state payload=online qos=1 retain");
    machine_cut_power(A);
    expect_within(PATIENCE_MS, is_text(payloads(far), "offline"));
    net_heal_all();
    start_broker(A);
    expect_repair_by_publisher(B, "online", "offline");
    heal_and_settle();
    expect_state("offline");
    expect_text(last_word(payloads(far)), "offline");
}

/* Of two connections on both sides of a cut, the one with the higher Lamport time stays open. */
static void
advance_lamport_clock(uint32_t broker)
{
    for (int i = 0; i < 100; i++)
        expect_http(201, broker, "POST /topics/noise", "x");
}

/* A clock that runs ahead would make a dead connection win over the live one. */
SCENARIO(a_connected_device_wins_against_a_wrong_clock)
{
    start_cluster(2);
    machine_step_clock(A, 3600000);
    net_isolate(1u << A);
    resets(lamp_connects(A, "clean"));
    advance_lamport_clock(B);
    struct actor *lamp = lamp_connects(B, "clean");
    heal_and_settle();
    sends(lamp, "PINGREQ");
    receives(lamp, "PINGRESP");
    world_run_for(2000);
    expect_state("online");
}

/* Returns an open connection at A, whose ping was held up while the lamp went to sleep at B. */
static struct actor *
ping_after_takeover(void)
{
    start_cluster(2);
    struct actor *old = lamp_connects(A, "expiry=3600 keep_alive=60");
    world_run_for(1000);
    net_isolate(1u << A);
    line_hold(line_of(old), true, false);
    sends(old, "PINGREQ");
    world_run_for(15000); /* the link has closed, so A never gets the TAKE */
    struct actor *lamp = lamp_connects(B, "expiry=3600");
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    net_heal_all();
    expect_within(PATIENCE_MS, is_text(last_word(stored(A, "state")), "asleep"));
    world_run_for(10);
    line_hold(line_of(old), false, false);
    receives(old, "PINGRESP");
    return old;
}

/* A packet that TCP repeats after a cut would make an abandoned connection the latest one. */
SCENARIO(a_late_packet_does_not_revive_a_connection_that_was_taken_over)
{
    ping_after_takeover();
    world_run_for(120000);
    expect_state("asleep");
}

/* A device that shares its client id with another one would stay asleep for ever. */
SCENARIO(a_connection_that_was_taken_over_wins_if_it_goes_on)
{
    struct actor *old = ping_after_takeover();
    world_run_for(5000);
    sends(old, "PINGREQ");
    world_run_for(2000);
    expect_state("online");
}

/* The connection that stays open after a cut may be the dead one.  If the device then dies, neither
 * broker would publish a will. */
SCENARIO(a_connection_that_yields_to_a_dead_one_keeps_its_will)
{
    start_cluster(2);
    net_isolate(1u << A);
    advance_lamport_clock(A);
    vanishes(lamp_connects(A, "clean keep_alive=20"));
    struct actor *lamp = lamp_connects(B, "clean");
    net_heal_all();
    is_disconnected(lamp);
    world_run_for(40000);
    expect_state("offline");
}

/* ---- limits ---- */

/* A device would rely on a will that no broker can store. */
SCENARIO(a_will_that_is_too_large_is_refused)
{
    open_cluster(1, false);
    machine_set_option(A, "max-message", "1K");
    start_cluster(1);
    receives(dials(A, LAMP " will_pad=1024"), "CONNACK reason=0x95");
    receives(dials(A, LAMP " will_property_pad=13000"), "CONNACK reason=0x95");
    receives(dials(A, LAMP " version=4 will_pad=1024"), "CONNACK reason=5");
    resets(connects(A, LAMP " will_pad=1000"));
    expect_within(1000, !is_text(stored(A, "state"), ""));
}

/* The deletion of a will's row would reach the disk before the will, which waits behind another
 * commit, and a crash between the two would lose the will. */
SCENARIO(the_row_of_a_will_stays_until_the_will_is_stored)
{
    start_cluster(1);
    for (uint32_t syncs = 1; syncs <= 3; syncs++) {
        struct actor *lamp = connects(A, "client=lamp will_topic=state/%u will_payload=off", syncs);
        struct actor *meter = connects(A, "client=meter");
        struct actor *other = connects(A, "client=other will_topic=other will_payload=off");
        world_run_for(5000);
        disk_set_slow(A, 400, 0);
        machine_kill_at(A, KILL_AFTER_SYNC, syncs, false);
        disconnects(other); /* the deletion of its will keeps the disk busy */
        sends(meter, "PUBLISH topic=t payload=1 qos=1");
        world_run_for(10);
        resets(lamp);
        world_run_for(10);
        dials(A, "client=new%u expiry=3600", syncs); /* its row is written without a delay */
        expect_within(PATIENCE_MS, machine_state(A) == MACHINE_DOWN);
        disk_set_slow(A, 0, 0);
        start_broker(A);
        expect_within(PATIENCE_MS, stored(A, text_of("state/%u", syncs))[0] != '\0');
    }
}

/* A crash would leave the row of a delayed will without its session, and the will would be sent
 * although its client returns in time. */
SCENARIO(a_delayed_will_is_saved_with_its_session)
{
    start_cluster(1);
    struct actor *lamp = connects(A, LAMP " expiry=3600 will_delay=60");
    subscribes(connects(A, "client=other expiry=3600"), "filter=other qos=1");
    machine_kill(A);
    start_broker(A);
    reconnects(lamp, A, "present=1");
    world_run_for(70000);
    expect_text(stored(A, "state"), "");
}

/* The saved session would still have the time at which the client had left before, and the delay
 * would count from then. */
SCENARIO(the_delay_of_a_will_does_not_count_from_an_earlier_connection)
{
    start_cluster(1);
    struct actor *lamp = connects(A, LAMP " expiry=3600 will_delay=60");
    resets(lamp);
    world_run_for(50000);
    reconnects(lamp, A, "present=1");
    subscribes(connects(A, "client=other expiry=3600"), "filter=other qos=1");
    machine_kill(A);
    start_broker(A);
    world_run_for(55000);
    expect_text(stored(A, "state"), "");
    expect_within(10000, is_text(stored(A, "state"), "offline"));
}

/* A new broker begins with low stamps, so an old will would win against a birth there. */
SCENARIO(a_will_of_a_lone_broker_yields_to_a_birth_at_a_new_one)
{
    start_cluster(1);
    struct actor *lamp = lamp_connects(A, "clean");
    for (int i = 0; i < 20; i++)
        publishes(lamp, "topic=other payload=x qos=1");
    stop_broker(A);
    start_broker(B);
    lamp_connects(B, "clean");
    start_broker(A);
    heal_and_settle();
    expect_state("online");
}

/* A restarted broker would forget that a peer's clock is ahead.  A new connection would rank below
 * an earlier one at that peer, whose will would then replace the new state. */
SCENARIO(a_restart_keeps_the_rank_of_a_clock_that_is_ahead)
{
    start_cluster(2);
    machine_step_clock(B, 3600000);
    resets(lamp_connects(B, "clean"));
    world_run_for(1000);
    stop_broker(A);
    start_broker(A);
    await_cluster();
    lamp_connects(A, "clean");
    world_run_for(5000);
    expect_text(stored(A, "state"), "online offline online");
}

/* A clone sends the will from its copy of the row, and the original would send it from the record.
 */
SCENARIO(a_will_that_is_the_retained_state_is_not_sent_again)
{
    start_cluster(3);
    struct actor *lamp = lamp_connects(A, "clean");
    world_run_for(12000);
    stop_broker(B);
    machine_kill(A);
    vanishes(lamp);
    disk_back_up(A);
    disk_restore(B, A);
    disk_erase(A);
    start_broker(B);
    world_run_for(3000);
    start_broker(A);
    world_run_for(30000);
    expect_text(stored(C, "state"), "online offline");
}

/* The saved will of a broker that had no peers would beat a later state. */
SCENARIO(a_restored_will_of_a_lone_broker_yields_to_a_later_state)
{
    start_cluster(1);
    struct actor *lamp = lamp_connects(A, "clean");
    world_run_for(1000);
    machine_kill(A);
    closes(lamp);
    start_broker(B);
    lamp = lamp_connects(B, "clean");
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    start_broker(A);
    heal_and_settle();
    expect_state("asleep");
}

/* A stop would forget the rows of a commit that has failed, and the next start would send the will.
 */
SCENARIO(a_stop_saves_what_the_disk_has_refused)
{
    start_cluster(1);
    struct actor *lamp = lamp_connects(A, "clean");
    world_run_for(1000);
    disk_set_failing(A, 100);
    disconnects(lamp);
    world_run_for(100);
    disk_set_failing(A, 0);
    stop_broker(A);
    start_broker(A);
    world_run_for(30000);
    expect_text(stored(A, "state"), "online");
}

/* A broker that did not know of its peer would let the peer's older will replace a later state. */
SCENARIO(a_later_state_at_a_lone_broker_beats_a_will_elsewhere)
{
    start_cluster(1);
    net_cut(A, B);
    net_cut(B, A);
    start_broker(B);
    struct actor *old = lamp_connects(B, "clean");
    for (int i = 0; i < 20; i++)
        publishes(old, "topic=other payload=x qos=1");
    struct actor *lamp = lamp_connects(A, "clean");
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    resets(old);
    world_run_for(1000);
    heal_and_settle();
    expect_state("asleep");
}

/* A full disk keeps the record of a will that is sent later, and CONNECT would send it again. */
SCENARIO(a_will_that_outlasts_a_full_disk_and_a_stop_is_sent_once)
{
    start_cluster(2);
    lamp_connects(A, "clean");
    world_run_for(1000);
    disk_set_failing(A, 100);
    expect_http(503, A, "POST /topics/other", "x");
    net_delay(A, B, 1500); /* the disk recovers while the broker waits to close its link */
    machine_stop(A);
    world_run_for(5);
    disk_set_failing(A, 0);
    world_run_for(3000);
    net_heal_all();
    world_run_for(3000);
    start_broker(A);
    expect_within(3000, is_text(stored(A, "state"), "online offline"));
    lamp_connects(A, "clean");
    world_run_for(15000);
    expect_text(stored(A, "state"), "online offline online");
}

/* The restarted broker passes its will to the coordinator without the id of the will's record. */
SCENARIO(a_will_that_a_proxy_has_sent_is_not_sent_again_from_its_record)
{
    start_cluster(3);
    lamp_connects(A, "clean");
    world_run_for(11000);
    disk_set_full(A, true);
    world_run_for(5000);
    expect_http(507, A, "POST /topics/other", "x");
    machine_stop(A);
    world_run_for(1000);
    machine_start(A);
    expect_within(8000, is_text(stored(B, "state"), "online offline"));
    lamp_connects(B, "clean");
    world_run_for(15000);
    expect_text(stored(B, "state"), "online offline online");
}

/* When the disk works again, the broker goes on refusing messages for a moment. */
static void
lose_lamp_while_disk_fails(void)
{
    start_cluster(2);
    struct actor *lamp = lamp_connects(A, "clean");
    world_run_for(1000);
    disk_set_failing(A, 100);
    expect_http(503, A, "POST /topics/other", "x");
    resets(lamp);
    world_run_for(3000);
    disk_set_failing(A, 0);
}

/* The stop would delete the will's record, and leave the will only on the broker's own disk. */
SCENARIO(a_will_that_waits_for_the_disk_survives_its_loss)
{
    start_cluster(2);
    struct actor *lamp = lamp_connects(A, "clean");
    world_run_for(1000);
    for (uint32_t broker = A; broker <= B; broker++) { /* or else B would store the will for A */
        disk_set_failing(broker, 100);
        expect_http(503, broker, "POST /topics/other", "x");
    }
    resets(lamp);
    world_run_for(2500);
    disk_set_failing(B, 0);
    world_run_for(500); /* B has just recovered, and A does not know that yet */
    disk_set_failing(A, 0);
    stop_broker(A);
    disk_erase(A);
    start_broker(A);
    expect_within(30000, is_text(stored(B, "state"), "online offline"));
}

/* A record that stayed would make the client's next broker send the will again. */
SCENARIO(a_will_that_has_waited_for_the_disk_loses_its_record)
{
    lose_lamp_while_disk_fails();
    expect_within(30000, is_text(stored(B, "state"), "online offline"));
    world_run_for(500);
    lamp_connects(B, "clean");
    world_run_for(15000);
    expect_text(stored(B, "state"), "online offline online");
}

/* A takeover would send a will from a backup again, before the broker has checked its record.  The
 * backlog keeps the log from revealing first that the will has been sent. */
SCENARIO(a_takeover_waits_until_restored_wills_are_checked)
{
    start_cluster(2);
    struct actor *lamp = lamp_connects(A, "clean");
    world_run_for(1000);
    disk_back_up(A);
    for (int i = 0; i < 12; i++)
        publishes(lamp, "topic=other payload=x pad=500000 qos=1");
    stop_broker(A);
    disk_restore(A, A);
    disk_set_slow(A, 20, 0);
    start_broker(A);
    world_run_for(3);
    lamp_connects(B, "expiry=3600");
    world_run_for(15000);
    expect_text(stored(B, "state"), "online offline online");
}

/* The will of an old connection would stay the state of a device if its broker sent the will from a
 * backup, and so had forgotten the farewell of a later connection. */
SCENARIO(a_farewell_that_the_backup_lacks_follows_its_will)
{
    start_cluster(2);
    struct actor *lamp = lamp_connects(A, "clean");
    world_run_for(1000);
    disk_back_up(A);
    disconnects(lamp);
    lamp = lamp_connects(A, "clean");
    publishes(lamp, "topic=state payload=asleep qos=2 retain");
    disconnects(lamp);
    stop_broker(A);
    disk_restore(A, A);
    net_isolate(1u << A);
    start_broker(A);
    expect_within(PATIENCE_MS, is_text(stored(A, "state"), "online offline"));
    heal_and_settle();
    expect_state("asleep");
}

/* The same would happen if the farewell was not retained, and so old that the peer has forgotten
 * its rank. */
SCENARIO(an_old_farewell_that_is_not_retained_follows_its_will)
{
    start_cluster(2);
    struct actor *lamp = lamp_connects(A, "clean");
    world_run_for(1000);
    disk_back_up(A);
    disconnects(lamp);
    lamp = connects(A, LAMP " clean");
    for (int i = 0; i < 30; i++) /* the farewell has the higher Lamport time */
        publishes(lamp, "topic=state payload=asleep qos=1");
    disconnects(lamp);
    world_run_for(90000);
    stop_broker(A);
    disk_restore(A, A);
    net_isolate(1u << A);
    start_broker(A);
    expect_within(PATIENCE_MS, is_text(stored(A, "state"), "online offline"));
    heal_and_settle();
    expect_text(last_word(stored(B, "state")), "asleep");
}

/* The same would happen if the broker did not remember that it had sent the will. */
SCENARIO(a_farewell_follows_a_will_that_its_sender_has_forgotten)
{
    start_cluster(3);
    struct actor *lamp = lamp_connects(A, "expiry=3600");
    world_run_for(1000);
    stop_broker(C);
    disk_back_up(A);
    disconnects(lamp);
    lamp = lamp_connects(A, "expiry=3600");
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    stop_broker(A);
    net_isolate(1u << B);
    disk_restore(A, A);
    start_broker(A);
    start_broker(C);
    expect_within(PATIENCE_MS, is_text(stored(C, "state"), "online offline"));
    stop_broker(A);
    disk_restore(A, A);
    net_heal_all();
    net_isolate(1u << C);
    start_broker(A);
    world_run_for(100);
    heal_and_settle();
    expect_state("asleep");
}

/* Subscribers would be left with an old will that arrives late, if the broker with the true state
 * had crashed, and the device had connected again without publishing a state. */
SCENARIO(a_late_will_is_corrected_for_a_silent_connection)
{
    start_cluster(3);
    struct actor *board = board_connects(A);
    lamp_connects(C, "expiry=3600 will_delay=5");
    world_run_for(1000);
    net_isolate(1u << C);
    stop_broker(C);
    struct actor *lamp = lamp_connects(B, "expiry=3600 will_delay=5");
    for (int i = 0; i < 10; i++) /* the retained message has the higher Lamport time */
        publishes(lamp, "topic=state payload=online qos=1 retain");
    world_run_for(1000);
    machine_kill(B);
    connects(A, LAMP " expiry=3600 will_delay=5");
    start_broker(B);
    start_broker(C);
    heal_and_settle();
    expect_that(strstr(payloads(board), "offline"));
    expect_text(last_word(payloads(board)), "online");
    expect_state("online");
}

/* The lamp leaves C during a cut, and reports at B that it is online.  B crashes.  The lamp returns
 * at `broker` within the will's delay, and leaves in good order without a word.  So no session and
 * no last word has its birth.  C, which is still cut off, has published the old will.
 * That will has the higher Lamport time if the birth is retained, and otherwise the lower one. */
static void
lose_the_birth_in_a_crash(uint32_t broker, bool is_retained)
{
    struct actor *old = lamp_connects(C, "expiry=3600 will_delay=5");
    world_run_for(1000);
    net_isolate(1u << C);
    struct actor *lamp = connects(B, LAMP " expiry=3600 will_delay=5");
    for (int i = 0; i < 30; i++)
        publishes(is_retained ? old : lamp, "topic=other payload=x qos=1");
    publishes(lamp, "topic=state payload=online qos=1 %s", is_retained ? "retain" : "");
    world_run_for(1000);
    machine_kill(B);
    start_broker(B);
    disconnects(connects(broker, LAMP " expiry=3600 will_delay=5"));
    closes(old);
    expect_within(PATIENCE_MS, is_text(stored(C, "state"), "online offline"));
}

/* An old will would stay the state of a device whose later birth was lost from memory. */
SCENARIO(a_late_will_is_corrected_after_the_device_has_left)
{
    start_cluster(3);
    struct actor *board = board_connects(A);
    lose_the_birth_in_a_crash(A, true);
    heal_and_settle();
    expect_text(last_word(payloads(board)), "online");
    expect_state("online");
}

/* The same would happen if the brokers that have stored the birth forgot it in a restart. */
SCENARIO(a_late_will_is_corrected_after_all_other_brokers_restart)
{
    start_cluster(3);
    world_run_for(2000);
    lose_the_birth_in_a_crash(B, false);
    world_run_for(90000);
    for (uint32_t broker = A; broker <= B; broker++) {
        machine_kill(broker);
        start_broker(broker);
    }
    heal_and_settle();
    expect_text(last_word(stored(A, "state")), "online");
    expect_text(last_word(stored(C, "state")), "online");
}

/* The same would happen if the broker with the true state had lost its disk. */
SCENARIO(a_late_will_is_corrected_without_the_last_broker)
{
    start_cluster(3);
    struct actor *old = lamp_connects(C, "clean");
    world_run_for(1000);
    net_isolate(1u << C);
    struct actor *lamp = connects(B, LAMP " clean");
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    stop_broker(B);
    disk_erase(B);
    start_broker(B);
    closes(old);
    heal_and_settle();
    expect_state("asleep");
}

/* The same would happen if a backup had an old will, and the other broker had long forgotten the
 * farewell. */
SCENARIO(a_will_from_an_old_backup_is_corrected_with_the_retained_message)
{
    start_pair_with_high_stamps();
    struct actor *board = board_connects(B);
    struct actor *lamp  = lamp_connects(A, "clean");
    world_run_for(1000);
    disk_back_up(A);
    disconnects(lamp);
    lamp = connects(B, LAMP " clean");
    for (int i = 0; i < 30; i++) /* the retained message has the higher Lamport time */
        publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    world_run_for(90000);
    stop_broker(A);
    disk_restore(A, A);
    net_isolate(1u << A);
    start_broker(A);
    expect_within(PATIENCE_MS, is_text(stored(A, "state"), "online offline"));
    heal_and_settle();
    expect_text(last_word(payloads(board)), "asleep");
    expect_state("asleep");
}

/* B withholds the will from its subscribers, because the lamp's connection still seems open.  They
 * would never get it if B then closed that connection, and the new one published no state. */
SCENARIO(a_withheld_will_is_repeated_if_it_turns_out_true)
{
    start_cluster(3);
    struct actor *board = board_connects(B);
    struct actor *old   = lamp_connects(B, "expiry=3600");
    world_run_for(1000);
    net_isolate(1u << B);
    vanishes(old);
    connects(C, LAMP " expiry=3600");
    world_run_for(1000);
    net_heal(A, B); /* the will arrives through A, and the news of the takeover only later */
    net_heal(B, A);
    expect_within(PATIENCE_MS, is_text(stored(B, "state"), "online offline"));
    heal_and_settle();
    expect_text(last_word(payloads(board)), "offline");
    expect_state("offline");
}

/* A false will would stay the retained message of a device without a birth, if the device left in
 * good order before its broker had removed that message. */
SCENARIO(a_false_will_is_removed_after_a_disconnect)
{
    start_cluster(2);
    struct actor *lamp = connects(A, LAMP " clean");
    world_run_for(1000);
    net_isolate(1u << A);
    expect_within(30000, is_text(stored(B, "state"), "offline"));
    net_heal_all();
    expect_within(30000, is_text(stored(A, "state"), "offline"));
    disconnects(lamp);
    heal_and_settle();
    for (uint32_t broker = A; broker <= B; broker++)
        expect_text(query(broker, "SELECT count(*) FROM standing WHERE length(body) > 0"), "0");
}

/* The coordinator would publish the will of a dead broker's client after the farewell of a later
 * connection, of which it knows only from the retained message. */
SCENARIO(the_coordinator_drops_a_will_that_a_farewell_has_followed)
{
    start_cluster(3);
    net_isolate(1u << B);
    lamp_connects(A, "clean");
    world_run_for(1000);
    machine_kill(A);
    struct actor *lamp = connects(B, LAMP " clean");
    for (int i = 0; i < 10; i++) /* the farewell has a higher Lamport time than the will's record */
        publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    net_heal_all();
    world_run_for(30000);
    expect_text(retained(C, "state"), "asleep");
    expect_that(!strstr(stored(C, "state"), "offline"));
    expect_text(query(C, "SELECT key FROM records WHERE key LIKE 'mqtt-will/%%'"), "");
}

/* ---- a broker that starts while another one is down ---- */

/* Starts A after a crash of all three brokers.  A has the session of a meter, and may lack deferred
 * messages, so it waits for its peers.  They do not answer. */
static void
start_one_after_a_power_cut(void)
{
    start_cluster(3);
    publishes(connects(A, "client=meter expiry=3600"), "topic=watts payload=1 qos=0");
    world_run_for(3000);
    for (uint32_t broker = A; broker <= C; broker++)
        machine_cut_power(broker);
    start_broker(A);
}

/* The will of the second connection would replace the first one on the disk, while the message of
 * the first still waited in memory. */
SCENARIO(a_will_that_waits_for_the_log_survives_a_second_crash)
{
    start_one_after_a_power_cut();
    connects(A, LAMP " clean");
    connects(A, "client=lamp clean will_topic=other will_payload=offline");
    world_run_for(1100);
    machine_kill(A);
    for (uint32_t broker = A; broker <= C; broker++)
        start_broker(broker);
    heal_and_settle();
    expect_text(stored(A, "state"), "offline");
}

/* A cannot hand over the meter's session yet.  B would conclude that A hangs, and would tell it to
 * close the lamp's connection without the will. */
SCENARIO(a_starting_broker_sends_the_will_of_a_client_that_moves)
{
    start_one_after_a_power_cut();
    start_broker(B);
    world_run_for(200);
    connects(A, LAMP " clean");
    connects(B, "client=meter clean");
    connects(B, LAMP " clean");
    start_broker(C);
    heal_and_settle();
    expect_text(stored(A, "state"), "offline");
}

/* A clone of the disk has the will, but not its record, so the original broker would not learn that
 * the will has been sent. */
SCENARIO(a_restored_will_is_dropped_when_a_clone_has_sent_it)
{
    start_cluster(2);
    lamp_connects(A, "clean");
    world_run_for(2000);
    machine_kill(A);
    machine_kill(B);
    disk_back_up(A);
    disk_restore(B, A);
    start_broker(A);
    start_broker(B);
    world_run_for(4000);
    stop_broker(B);
    start_broker(B);
    heal_and_settle();
    expect_text(stored(A, "state"), "online offline");
}

/* A broker that has just met one peer would not ask the other, and would repeat its will. */
SCENARIO(a_starting_broker_asks_the_peer_that_it_meets_last)
{
    start_cluster(3);
    struct actor *lamp = lamp_connects(B, "expiry=3600");
    stop_broker(A);
    world_run_for(6000);
    net_delay(A, B, 100);
    net_delay(B, C, 200);
    resets(lamp);
    start_broker(A);
    reconnects(lamp, A, "present=1");
    heal_and_settle();
    expect_text(stored(C, "state"), "online offline");
}

/* A device would stay online for ever if its last connection had no birth, and an earlier one had
 * the higher stamp: the broker would take the earlier one for a return within the will's delay. */
SCENARIO(an_earlier_connection_does_not_cancel_a_delayed_will)
{
    start_cluster(2);
    disconnects(connects(B, "client=lamp expiry=3600"));
    world_run_for(2000);
    net_isolate(1 << A);
    world_run_for(15000);
    for (int i = 0; i < 50; i++)
        expect_http(201, A, "POST /topics/other", "raises the stamp of A");
    disconnects(lamp_connects(A, "expiry=3600 will_delay=3"));
    world_run_for(2000);
    struct actor *lamp = connects(B, LAMP " expiry=3600 will_delay=3");
    heal_and_settle();
    resets(lamp);
    world_run_for(15000);
    expect_state("offline");
}

/* A member that an operator has forgotten would return with an old will, and that will would
 * replace the state of a later connection to the last broker. */
SCENARIO(the_will_of_a_forgotten_member_replaces_no_later_state)
{
    start_cluster(2);
    lamp_connects(B, "clean");
    world_run_for(2500);
    machine_kill(A);
    machine_kill(B);
    disk_erase(A);
    start_broker(A);
    world_run_for(5000);
    expect_http(200, A, text_of("DELETE /cluster/%s:%d", machine_name(B), WORLD_PORT), "");
    struct actor *lamp = lamp_connects(A, "clean");
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    stop_broker(A);
    start_broker(A);
    start_broker(B);
    heal_and_settle();
    expect_state("asleep");
}

/* The restarted broker sends the will when the TAKE arrives.  If its answer is late, the client's
 * new broker must not send the same will from the record. */
SCENARIO(a_will_is_left_to_its_restarted_broker)
{
    start_cluster(2);
    struct actor *lamp =
        connects(A, "client=lamp will_topic=state will_payload=offline will_qos=1");
    world_run_for(1000);
    machine_kill(A);
    start_broker(A);
    await_cluster();
    net_delay(A, B, 1100);
    reconnects(lamp, B, "present=0");
    net_heal_all();
    world_run_for(15000);
    expect_text(stored(B, "state"), "offline");
}

/* The repeated birth waits behind a commit that hangs, and is dropped at the disk's timeout. */
SCENARIO(a_birth_is_repeated_again_if_the_disk_loses_the_repair)
{
    start_cluster(2);
    struct actor *board = board_connects(A), *old = lamp_connects(B, "clean");
    world_run_for(1000);
    net_isolate(1u << B);
    resets(old);
    world_run_for(15000);
    struct actor *lamp = lamp_connects(A, "clean");
    for (int i = 0; i < 20; i++) /* the will must not win at B, which would then repair it */
        publishes(lamp, "topic=state payload=online qos=1 retain");
    net_heal_all();
    expect_within(PATIENCE_MS, is_text(last_word(stored(A, "state")), "offline"));
    world_run_for(100);
    disk_set_hanging(A, true);
    sends(board, "PUBLISH topic=other payload=x qos=1 id=1");
    world_run_for(30000);
    disk_set_hanging(A, false);
    heal_and_settle();
    expect_state("online");
}

/* B takes A for dead, and cannot store the will.  It then asks A, where the lamp is connected. */
SCENARIO(a_proxy_publishes_no_will_of_its_own_client)
{
    start_cluster(2);
    lamp_connects(A, "");
    world_run_for(2000);
    disk_set_hanging(B, true);
    net_isolate(1 << B);
    world_run_for(15000);
    net_heal_all();
    world_run_for(30000);
    expect_text(retained(A, "state"), "online");
    disk_set_hanging(B, false);
    heal_and_settle();
    expect_state("online");
}

/* Retention has removed the false will from the log, so A gets it only as a retained value. */
SCENARIO(a_false_will_that_has_left_the_log_is_answered)
{
    open_cluster(2, false);
    machine_set_option(B, "retention", "2d");
    start_cluster(2);
    struct actor *lamp = lamp_connects(A, "");
    world_run_for(2000);
    net_isolate(1 << A);
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    stop_broker(A);
    expect_within(30000, is_text(retained(B, "state"), "offline"));
    world_leap(3 * UINT64_C(86400000));
    expect_within(60000, is_text(stored(B, "state"), ""));
    struct actor *board = board_connects(B);
    world_run_for(1000);
    forgets_payloads(board);
    net_heal_all();
    start_broker(A);
    heal_and_settle();
    expect_that(!strstr(payloads(board), "offline"));
    expect_text(retained(A, "state"), "asleep");
    expect_text(retained(B, "state"), "asleep");
}

/* A does not know B yet, and would rank the abandoned CONNECT above the later one at B. */
SCENARIO(a_connect_that_has_waited_at_a_lone_broker_does_not_outrank_a_later_one)
{
    start_cluster(1);
    machine_pause(A);
    start_broker(B);
    world_run_for(15000);
    struct actor *lamp = dials(A, LAMP " clean keep_alive=10");
    world_run_for(2000);
    closes(lamp);
    lamp = lamp_connects(B, "clean");
    publishes(lamp, "topic=state payload=asleep qos=1 retain");
    disconnects(lamp);
    world_run_for(2000);
    machine_resume(A);
    heal_and_settle();
    expect_state("asleep");
}

SCENARIOS_MAIN
