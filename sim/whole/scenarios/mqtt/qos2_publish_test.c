/* A QoS 2 publish that its client repeats after a crash of the broker is stored once. */
#include "sim/whole/scenarios/kit.h"

#include "front/mqtt/cluster/qos2_dedup.h"
#include "front/mqtt/mqtt.h"

static void
restart_after_crash(uint32_t broker)
{
    expect_within(PATIENCE_MS, machine_state(broker) != MACHINE_RUNNING);
    start_broker(broker);
}

static void
repeats_publish(struct actor *meter, uint32_t broker, const char *connack)
{
    reconnects(meter, broker, connack);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7 dup=1");
    receives(meter, "PUBREC id=7 reason=0");
    sends(meter, "PUBREL id=7");
    receives(meter, "PUBCOMP id=7");
}

/* Kills the broker after the first of the commits that a publish needs, or after a later one. */
static void
crash_during_publish(struct actor *meter, uint32_t commits)
{
    line_hold(line_of(meter), false, true);
    machine_kill_at(A, KILL_AFTER_SYNC, commits, false);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    restart_after_crash(A);
}

/* The message would reach the disk before the row that makes the next start look for it. */
SCENARIO(the_first_publish_of_a_broker_is_stored_once)
{
    start_cluster(1);
    for (uint32_t commits = 1; commits <= 2; commits++) {
        struct actor *meter = connects(A, "client=meter%u expiry=3600", commits);
        world_run_for(70000); /* so long that the broker turns the scan off */
        reconnects(meter, A, "present=1");
        world_run_for(1000);
        crash_during_publish(meter, commits);
        repeats_publish(meter, A, "present=1");
        expect_text(stored(A, "t"), commits == 1 ? "x" : "x x");
    }
}

/* The message would reach the disk before its session, so the next start would ignore it. */
SCENARIO(the_first_publish_of_a_session_is_stored_once)
{
    start_cluster(1);
    struct actor *other = connects(A, "client=other expiry=3600");
    publishes(other, "topic=u payload=y qos=2");
    world_run_for(1000);
    disconnects(other);
    world_run_for(1000); /* no batch is due that would take the new session along */
    struct actor *meter = connects(A, "client=meter expiry=3600");
    crash_during_publish(meter, 1);
    repeats_publish(meter, A, "");
    expect_text(stored(A, "t"), "x");
}

/* B gets a gap in place of the only copy, and would acknowledge the repeat without storing it. */
SCENARIO(a_repeat_is_stored_if_the_first_publish_was_damaged)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "mqtt-acks", "2");
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    world_run_for(1000);
    net_isolate(1 << A);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    receives_nothing(meter, 1000);
    stop_broker(A);
    disk_flip_bit_in(A, "t");
    net_heal_all();
    start_broker(A);
    await_cluster();
    world_run_for(3000);
    repeats_publish(meter, B, "present=1");
    expect_text(stored(B, "t"), "x");
}

/* While PUBREC waits for copies, the scan would move past a message that no row knows. */
SCENARIO(a_publish_that_waits_for_copies_is_stored_once)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "mqtt-acks", "2");
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    publishes(meter, "topic=u payload=y qos=2");
    world_run_for(1000);
    net_cut(B, A);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    receives_nothing(meter, 100);
    connects(A, "expiry=3600"); /* its row is written with the position of the scan */
    receives_nothing(meter, 1000);
    machine_kill(A);
    net_heal_all();
    restart_after_crash(A);
    await_cluster();
    repeats_publish(meter, A, "present=1");
    expect_text(stored(A, "t"), "x");
}

/* A broker sends a message to its peers before the commit, so a power cut can leave the message
 * with the peers alone.  Returns the client, which has got no PUBREC for such a message. */
static struct actor *
lose_publish_to_power_cut(void)
{
    struct actor *meter = connects(A, "client=meter expiry=3600");
    publishes(meter, "topic=u payload=y qos=2");
    world_run_for(1000);
    disk_set_slow(A, 400, 0);
    expect_http(201, B, "POST /topics/u", "keeps the disk of A busy");
    world_run_for(50);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    expect_within(200, is_text(stored(B, "t"), "x"));
    machine_cut_power(A);
    disk_set_slow(A, 0, 0);
    expect_text(stored(A, "t"), "");
    return meter;
}

static bool
is_linked(uint32_t broker)
{
    return is_text(member_of(http_begin(broker, "GET /cluster", ""), "members.1.linked"), "true");
}

/* The broker would store the repeat while it is still fetching or writing the first message. */
static void
repeat_after_link_is_back(uint32_t delay_ms, uint32_t sync_ms)
{
    start_cluster(2);
    struct actor *meter = lose_publish_to_power_cut();
    stop_broker(B);
    restart_after_crash(A);
    reconnects(meter, A, "present=1");
    world_run_for(5000);
    net_delay(A, B, delay_ms);
    disk_set_slow(A, sync_ms, 0);
    start_broker(B);
    expect_within(PATIENCE_MS, is_linked(A));
    world_run_for(50);
    expect_text(stored(A, "t"), "");
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7 dup=1");
    receives(meter, "PUBREC id=7 reason=0");
    world_run_for(3000);
    expect_text(stored(A, "t"), "x");
}

SCENARIO(a_repeat_waits_for_an_announced_publish)
{
    repeat_after_link_is_back(300, 0);
}

SCENARIO(a_repeat_waits_for_a_publish_that_is_being_written)
{
    repeat_after_link_is_back(0, 300);
}

/* Lets A fetch a lost publish back from B, and kills A again before the client returns. */
static struct actor *
restart_after_fetch(void)
{
    start_cluster(2);
    world_run_for(70000); /* so long that the next start turns the scan off */
    struct actor *meter = lose_publish_to_power_cut();
    restart_after_crash(A);
    for (int kills = 0; kills < 2; kills++) { /* a row that is written again must keep it, too */
        await_cluster();
        expect_within(PATIENCE_MS, is_text(stored(A, "t"), "x"));
        connects(A, "expiry=3600"); /* its row is written with the position of the scan */
        world_run_for(1000);
        machine_kill(A);
        restart_after_crash(A);
    }
    await_cluster();
    return meter;
}

/* The broker would know the fetched publish only in memory, and store the repeat. */
SCENARIO(a_fetched_publish_is_stored_once_after_another_crash)
{
    repeats_publish(restart_after_fetch(), A, "present=1");
    expect_text(stored(A, "t"), "x");
}

/* The saved digest would swallow a new message that equals the fetched one. */
SCENARIO(a_fetched_publish_is_forgotten_after_pubrel)
{
    struct actor *meter = restart_after_fetch();
    repeats_publish(meter, A, "present=1");
    machine_kill(A);
    restart_after_crash(A);
    await_cluster();
    repeats_publish(meter, A, "present=1"); /* the first attempt never reached the broker */
    expect_text(stored(A, "t"), "x x");
}

/* Makes sure that the broker's next connection wins against those across a cut. */
static void
advance_stamps(uint32_t broker)
{
    for (int i = 0; i < 50; i++)
        hang_up(expect_http(201, broker, "POST /topics/other", "x"));
}

static void
repeat_after_visit_to_b(uint32_t first_broker, bool restarts_b)
{
    start_cluster(2);
    struct actor *meter = connects(first_broker, "client=meter expiry=3600");
    subscribes(meter, "filter=u qos=1");
    reconnects(meter, A, "present=1");
    world_run_for(2000);
    net_isolate(1 << B);
    line_hold(line_of(meter), false, true);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    expect_within(1000, is_text(stored(A, "t"), "x"));
    advance_stamps(B);
    reconnects(meter, B, "present=1");
    disconnects(meter);
    world_run_for(60000); /* the link closes, so A learns of the visit only from the records */
    net_heal_all();
    world_run_for(10000);
    if (restarts_b) {
        machine_kill(B);
        restart_after_crash(B);
        await_cluster();
    }
    repeats_publish(meter, A, "present=1");
    expect_text(stored(A, "t"), "x");
}

/* A broker that has rebuilt the session without the identifier would hand it back as complete. */
SCENARIO(a_short_visit_to_another_broker_does_not_hide_a_publish)
{
    repeat_after_visit_to_b(A, false);
}

/* The same would happen if that broker restarted before it hands the session back. */
SCENARIO(a_restart_does_not_make_a_rebuilt_session_complete)
{
    repeat_after_visit_to_b(A, true);
}

/* The same would happen if that broker continues a copy that it has lent earlier. */
SCENARIO(a_revived_copy_does_not_hide_a_publish)
{
    repeat_after_visit_to_b(B, false);
}

/* A publish that the broker knows only from its row would count as older than a stale replica. */
SCENARIO(a_stale_replica_does_not_hide_a_saved_publish)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    publishes(meter, "topic=u payload=y qos=2");
    world_run_for(2000);
    net_isolate(1 << B);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    receives_nothing(meter, 500);
    machine_kill(A);
    net_reset(A, B);
    reconnects(meter, B, "present=1");
    net_heal_all();
    restart_after_crash(A);
    await_cluster();
    repeats_publish(meter, A, "present=1");
    expect_text(stored(A, "t"), "x");
}

/* After a cut, an abandoned connection's session would replace the one that knows the publish. */
SCENARIO(an_older_connection_does_not_hide_a_publish)
{
    start_cluster(2);
    struct actor *meter = connects(B, "client=meter expiry=3600");
    subscribes(meter, "filter=u qos=1");
    world_run_for(2000);
    net_isolate(1 << B);
    advance_stamps(B);
    reconnects(meter, B, "present=1");
    vanishes(meter);
    reconnects(meter, A, "present=1");
    line_hold(line_of(meter), false, true);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    world_run_for(100);
    net_heal_all();
    await_cluster();
    world_run_for(20000);
    repeats_publish(meter, A, "present=1");
    expect_text(stored(A, "t"), "x");
}

/* A peer that has the replica, but not its message, would vouch for the message.  The repeat would
 * be acknowledged and dropped. */
SCENARIO(a_replica_does_not_vouch_for_a_lost_publish)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    subscribes(meter, "filter=u qos=1");
    reconnects(meter, B, "present=1"); /* A keeps a lent copy */
    publishes(meter, "topic=u2 payload=y qos=2");
    world_run_for(2000);
    disk_set_failing(A, 100);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    receives_nothing(meter, 200);
    machine_kill(B);
    disk_erase(B);
    world_run_for(100);
    disk_set_failing(A, 0);
    world_run_for(3000);
    expect_http(201, A, "POST /topics/other", "the last publish of A");
    start_broker(B);
    await_cluster();
    expect_text(stored(A, "t"), "");
    repeats_publish(meter, B, "present=1");
    expect_text(stored(B, "t"), "x");
}

/* A broker that is killed during a cut cannot ask its peer, and would store the repeat although
 * the first message is on its own disk. */
static void
repeat_after_kill_in_cut(uint32_t commits)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    publishes(meter, "topic=u payload=y qos=2");
    world_run_for(2000);
    net_isolate(1 << B);
    crash_during_publish(meter, commits);
    expect_text(stored(A, "t"), "x");
    repeats_publish(meter, A, "present=1");
    net_heal_all();
    await_cluster();
    expect_text(stored(A, "t"), "x");
    expect_within(PATIENCE_MS, is_text(stored(B, "t"), "x"));
}

SCENARIO(a_kill_in_a_cut_after_the_first_commit_stores_once)
{
    repeat_after_kill_in_cut(1);
}

SCENARIO(a_kill_in_a_cut_after_the_second_commit_stores_once)
{
    repeat_after_kill_in_cut(2);
}

/* The handover would hide the fetched publish from a peer that has it in its log. */
SCENARIO(a_fetched_publish_is_stored_once_at_another_broker)
{
    repeats_publish(restart_after_fetch(), B, "present=1");
    expect_text(stored(B, "t"), "x");
}

/* A peer that has restarted since it stored the publish would learn nothing from the handover. */
SCENARIO(a_fetched_publish_is_stored_once_at_a_restarted_broker)
{
    struct actor *meter = restart_after_fetch();
    machine_kill(B);
    restart_after_crash(B);
    await_cluster();
    repeats_publish(meter, B, "present=1");
    expect_text(stored(B, "t"), "x");
}

static void
reuse_id_after_power_cut(uint32_t failing_percent)
{
    start_cluster(1);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    receives(meter, "PUBREC id=7 reason=0");
    world_run_for(1000);
    disk_set_slow(A, 400, 0);
    disk_set_failing(A, failing_percent);
    sends(meter, "PUBREL id=7");
    if (failing_percent > 0) {
        receives_nothing(meter, 3000);
        reconnects(meter, A, "present=1");
        sends(meter, "PUBREL id=7"); /* only the disk still has the identifier */
        receives_nothing(meter, 3000);
        disk_set_failing(A, 0);
    }
    receives(meter, "PUBCOMP id=7");
    machine_cut_power(A);
    disk_set_slow(A, 0, 0);
    restart_after_crash(A);
    reconnects(meter, A, "present=1");
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    receives(meter, "PUBREC id=7 reason=0");
    expect_text(stored(A, "t"), "x x");
}

/* PUBCOMP would overtake the saved release, so an equal new message would count as a repeat. */
SCENARIO(an_equal_publish_is_new_after_pubcomp_and_a_power_cut)
{
    reuse_id_after_power_cut(0);
}

/* The same would happen if PUBCOMP did not wait for a disk that refuses to save the release. */
SCENARIO(an_equal_publish_is_new_after_an_unsaved_pubrel)
{
    reuse_id_after_power_cut(100);
}

/* Gives the meter a session at B whose stamp is higher than any that A will use. */
static struct actor *
move_to_b_while_a_is_down(void)
{
    start_pair_with_high_stamps();
    struct actor *meter = connects(A, "client=meter expiry=3600");
    subscribes(meter, "filter=u qos=1");
    world_run_for(2000);
    stop_broker(A);
    advance_stamps(B);
    reconnects(meter, B, "present=1");
    return meter;
}

static void
return_to_a_while_b_is_down(struct actor *meter)
{
    stop_broker(B);
    start_broker(A);
    reconnects(meter, A, "present=1");
}

/* A stores the publish, but its PUBREC does not reach the meter. */
static void
publish_without_answer(struct actor *meter)
{
    line_hold(line_of(meter), false, true);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    expect_within(PATIENCE_MS, is_text(stored(A, "t"), "x"));
}

/* Afterwards only the disk of A knows of the publish, but the session at B has the higher stamp. */
static struct actor *
let_stale_session_win(void)
{
    struct actor *meter = move_to_b_while_a_is_down();
    publishes(meter, "topic=other payload=y qos=2");
    return_to_a_while_b_is_down(meter);
    publish_without_answer(meter);
    stop_broker(A);
    start_broker(A);
    start_broker(B);
    await_cluster();
    return meter;
}

/* A stale session with a higher stamp would replace the one that knows of the publish. */
SCENARIO(a_publish_is_stored_once_after_a_stale_session_has_won)
{
    repeats_publish(let_stale_session_win(), A, "present=1");
    expect_text(stored(A, "t"), "x");
}

/* Once the stale session has replaced the saved one, the broker would know of the publish only in
 * memory. */
SCENARIO(a_publish_is_stored_once_after_a_stale_session_has_won_and_a_restart)
{
    struct actor *meter = let_stale_session_win();
    reconnects(meter, A, "present=1");
    world_run_for(70000);
    machine_kill(A);
    start_broker(A);
    repeats_publish(meter, A, "present=1");
    expect_text(stored(A, "t"), "x");
}

/* The first repeat would make the broker forget the other publishes, although the connection ends
 * before the client has repeated those. */
SCENARIO(a_publish_is_stored_once_after_a_stale_session_has_won_and_another_repeat)
{
    struct actor *meter = move_to_b_while_a_is_down();
    return_to_a_while_b_is_down(meter);
    line_hold(line_of(meter), false, true);
    sends(meter, "PUBLISH topic=other payload=y qos=2 id=6");
    publish_without_answer(meter);
    stop_broker(A);
    start_broker(A);
    start_broker(B);
    await_cluster();
    reconnects(meter, A, "present=1");
    sends(meter, "PUBLISH topic=other payload=y qos=2 id=6 dup=1");
    receives(meter, "PUBREC id=6");
    world_run_for(70000);
    machine_kill(A);
    start_broker(A);
    repeats_publish(meter, A, "present=1");
    expect_text(stored(A, "t"), "x");
}

/* The stale session would also win if the client had left its connection open, so that the broker
 * yields the session only when the client returns. */
static void
check_repeat_after_open_connection(uint32_t broker)
{
    struct actor *meter = move_to_b_while_a_is_down();
    publishes(meter, "topic=other payload=y qos=2");
    return_to_a_while_b_is_down(meter);
    publish_without_answer(meter);
    vanishes(meter);
    start_broker(B);
    await_cluster();
    repeats_publish(meter, broker, "present=1");
    expect_text(stored(broker, "t"), "x");
}

SCENARIO(a_publish_is_stored_once_after_an_open_connection_was_outranked)
{
    check_repeat_after_open_connection(A);
}

/* The stale session wins at its own broker, which learns of the publish only from the handover. */
SCENARIO(a_publish_is_stored_once_at_the_broker_of_a_stale_session)
{
    check_repeat_after_open_connection(B);
}

/* The stale session still waits for PUBREL with the same identifier.  Its digest would replace that
 * of the later publish. */
SCENARIO(a_stale_session_that_wins_does_not_hide_a_reused_identifier)
{
    struct actor *meter = move_to_b_while_a_is_down();
    sends(meter, "PUBLISH topic=other payload=y qos=2 id=7");
    receives(meter, "PUBREC id=7");
    return_to_a_while_b_is_down(meter);
    sends(meter, "PUBREL id=7");
    receives(meter, "PUBCOMP id=7");
    publish_without_answer(meter);
    closes(meter);
    start_broker(B);
    await_cluster();
    repeats_publish(meter, A, "present=1");
    expect_text(stored(A, "t"), "x");
}

/* The meter has left a publish with the same identifier at B, which stores it late, and with a
 * higher stamp.  The row would keep its digest instead of that of the session's own publish. */
SCENARIO(a_late_publish_does_not_hide_an_unfinished_one_after_a_restart)
{
    start_cluster(2);
    struct actor *meter = connects(B, "client=meter expiry=3600");
    world_run_for(2000);
    net_isolate(1 << B);
    advance_stamps(B);
    sends(meter, "PUBLISH topic=u payload=z qos=2 id=7");
    receives(meter, "PUBREC id=7");
    sends(meter, "PUBREL id=7");
    receives(meter, "PUBCOMP id=7");
    closes(meter);
    reconnects(meter, A, "present=1");
    publish_without_answer(meter);
    closes(meter);
    net_heal_all();
    expect_within(PATIENCE_MS, is_text(stored(A, "u"), "z"));
    stop_broker(B);
    stop_broker(A);
    start_broker(A);
    repeats_publish(meter, A, "present=1");
    expect_text(stored(A, "t"), "x");
}

/* The meter leaves a fork with a high stamp at B, and then an unfinished publish in a fork at A.
 * A hands its fork over to C before it has heard of the one at B. */
static void
lend_fork_before_rival_is_known(bool restarts_a)
{
    struct actor *meter = connects(A, "client=meter expiry=3600");
    subscribes(meter, "filter=u qos=2");
    world_run_for(2000);
    reconnects(meter, B, "present=1");
    net_isolate(1 << B);
    net_reset(A, B);
    net_reset(C, B);
    advance_stamps(B);
    reconnects(meter, B, "present=1");
    closes(meter);
    reconnects(meter, A, "present=1");
    publish_without_answer(meter);
    reconnects(meter, C, "present=1");
    machine_kill(C);
    if (restarts_a)
        stop_broker(A);
    net_heal_all();
    if (restarts_a)
        start_broker(A);
    world_run_for(15000);
    reconnects(meter, A, "present=1");
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7 dup=1");
    world_run_for(3000);
}

/* A broker would take any later session for the continuation of the one that it has lent. */
SCENARIO(another_fork_does_not_hide_the_publish_of_a_lent_copy)
{
    start_cluster(3);
    lend_fork_before_rival_is_known(false);
    expect_text(stored(A, "t"), "x");
}

SCENARIO(another_fork_does_not_hide_the_publish_of_a_restored_lent_copy)
{
    start_cluster(3);
    lend_fork_before_rival_is_known(true);
    expect_text(stored(A, "t"), "x");
}

/* An older member drops the lineage of a session.  A broker would take that session for another
 * fork, and drop a new message that equals an earlier one. */
SCENARIO(a_missing_lineage_drops_no_publish_beside_an_older_member)
{
    start_cluster(3);
    older_broker_links(A, STR(""));
    world_run_for(20000);
    lend_fork_before_rival_is_known(false);
    expect_text(stored(A, "t"), "x x");
}

/* A forked session leaves A with an unfinished publish, and goes back and forth between B and C.
 * The meter finishes the publish there, so an equal one at A is a new message. */
static void
return_with_lent_fork(uint32_t move_count)
{
    start_cluster(3);
    struct actor *meter = connects(B, "client=meter expiry=3600");
    subscribes(meter, "filter=u qos=1");
    world_run_for(2000);
    machine_kill(B);
    reconnects(meter, A, "present=1");
    restart_after_crash(B);
    await_cluster();
    publish_without_answer(meter);
    for (uint32_t i = 0; i < move_count; i++)
        reconnects(meter, i % 2 ? C : B, "present=1");
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7 dup=1");
    receives(meter, "PUBREC id=7 reason=0");
    sends(meter, "PUBREL id=7");
    receives(meter, "PUBCOMP id=7");
    repeats_publish(meter, A, "present=1");
    expect_text(stored(A, "t"), "x x");
}

/* A broker would take the continuation of its lent copy for another fork, and drop a message. */
SCENARIO(an_equal_publish_is_new_when_a_lent_fork_returns)
{
    return_with_lent_fork(1);
}

SCENARIO(an_equal_publish_is_new_when_a_lent_fork_returns_after_many_moves)
{
    return_with_lent_fork(6);
}

/* A broker with a copy of its peer's disk would hand its session over as if that knew of all
 * publishes in the log, including those that the client has made since the copy. */
SCENARIO(a_cloned_session_does_not_hide_a_later_publish)
{
    start_cluster(3);
    struct actor *meter = connects(B, "client=meter expiry=3600");
    subscribes(meter, "filter=u qos=1");
    publishes(meter, "topic=other payload=y qos=2");
    stop_broker(A);
    world_run_for(2000);
    disk_back_up(B);
    disk_restore(A, B);
    net_cut(A, B);
    net_cut(B, A);
    start_broker(A);
    line_hold(line_of(meter), false, true);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    expect_within(PATIENCE_MS, is_text(stored(C, "t"), "x"));
    machine_kill(B);
    net_heal_all();
    world_run_for(2000);
    start_broker(B);
    repeats_publish(meter, C, "present=1");
    expect_text(stored(C, "t"), "x");
}

/* A session may take a higher stamp while a late takeover closes its connection.  The broker would
 * then forget that the winner does not know of its publishes.  That needs a packet between the
 * rival's record and its TAKE, so this test makes the calls itself. */
SCENARIO(a_higher_stamp_does_not_undo_a_late_takeover)
{
    struct mqtt_session session = {MQTT_SESSION_LAZY_PARTS, .ownership = {.stamp = 5},
                                   .awaiting_pubrel_count = 1};
    start_cluster(1);
    mqtt_dedup_on_late_takeover(&session);
    session.ownership.stamp = 9;
    expect_that(mqtt_dedup_stamp_limit(&session, &(struct session_image){0}) == 5);
    LAZY_FREE(session.lineage);
}

/* The store's thread would be quicker than the loop, so that the message was on the disk of the
 * killed broker, and unknown to the broker that gets the repeat. */
SCENARIO(a_publish_leaves_for_the_peers_before_its_commit)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    publishes(meter, "topic=t payload=first qos=2");
    world_run_for(15000);
    machine_delay_sends(A, 50);
    machine_kill_at(A, KILL_AFTER_SYNC, 1, false);
    sends(meter, "PUBLISH topic=t payload=second qos=2 id=9");
    expect_within(1000, machine_state(A) == MACHINE_DOWN);
    expect_text(stored(A, "t"), "first second");
    machine_delay_sends(A, 0);
    world_run_for(1000);
    reconnects(meter, B, "present=1");
    publishes(meter, "topic=t payload=second qos=2 id=9 dup");
    start_broker(A);
    await_cluster();
    world_run_for(6000);
    expect_text(stored(B, "t"), "first second");
}

/* A reads a publish from a connection that the meter has long left, and then the meter's CONNECT.
 * Meanwhile the meter has finished that publish at B, so it uses the packet id again. */
static void
reuse_id_after_a_pause(uint32_t wait_ms)
{
    start_cluster(2);
    struct actor *old = connects(A, "client=meter expiry=3600");
    publishes(old, "topic=other payload=first qos=2");
    world_run_for(2000);
    machine_pause(A);
    sends(old, "PUBLISH topic=other payload=old qos=2 id=9");
    net_isolate(1u << A);
    struct actor *away = connects(B, "client=meter expiry=3600");
    publishes(away, "topic=other payload=old qos=2 id=9 dup");
    resets(away);
    struct actor *back = dials(A, "client=meter expiry=3600");
    disk_set_slow(A, 1500, 0); /* A waits a second for B before it answers */
    world_run_for(100);
    machine_resume(A);
    receives(back, "CONNACK present=1");
    world_run_for(wait_ms);
    publishes(back, "topic=t payload=new qos=2 id=9");
    expect_text(stored(A, "t"), "new");
}

/* The new message would be acknowledged as a repeat of the one that is on its way to the disk. */
SCENARIO(a_reused_id_is_new_while_the_old_publish_is_pending)
{
    reuse_id_after_a_pause(0);
}

/* The old publish would count as one of the connection that was open when its commit ended. */
SCENARIO(a_reused_id_is_new_after_the_old_publish_was_stored)
{
    reuse_id_after_a_pause(2000);
}

/* The handover would list the identifier of a publish that the disk refuses afterwards.  The next
 * broker would then acknowledge the repeat, and drop it. */
SCENARIO(a_handover_does_not_vouch_for_a_publish_that_fails)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    publishes(meter, "topic=u payload=y qos=2");
    world_run_for(1000);
    disk_set_slow(A, 100, 0);
    disk_set_full(A, true);
    for (int i = 0; i < 8; i++) { /* these fill the batches that may be in flight */
        http_begin(A, "POST /topics/u", "keeps the disk of A busy");
        world_run_for(3);
    }
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    world_run_for(5);
    closes(meter);
    repeats_publish(meter, B, "present=1");
    disk_set_full(A, false);
    world_run_for(10000);
    expect_text(stored(B, "t"), "x");
}

/* A client leaves A without a PUBREC, and dials B, whose full disk has not taken the message. */
static struct actor *
move_ahead_of_publish(void)
{
    struct actor *meter = connects(A, "client=meter expiry=3600");
    publishes(meter, "topic=u payload=y qos=2");
    disk_set_full(B, true);
    world_run_for(2000);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    world_run_for(3000);
    closes(meter);
    return dials(B, "client=meter expiry=3600");
}

/* The next broker would acknowledge and drop the repeat of a message that has not reached it, even
 * though the only disk with that message is gone. */
SCENARIO(a_handover_does_not_vouch_for_a_publish_that_never_arrives)
{
    start_cluster(2);
    struct actor *meter = move_ahead_of_publish();
    world_run_for(500);
    machine_kill(A);
    disk_set_full(B, false);
    world_run_for(10000);
    receives(meter, "CONNACK present=1");
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7 dup=1");
    receives(meter, "PUBREC id=7 reason=0");
    expect_text(stored(B, "t"), "x");
}

/* B continues from a replica, and has only an earlier publish with the same identifier.  It would
 * pass that digest on, and A would take the repeat for a new message. */
SCENARIO(a_copy_does_not_take_an_earlier_publish_for_a_missing_one)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    subscribes(meter, "filter=command qos=2");
    publishes(meter, "topic=u payload=y qos=2 id=7");
    world_run_for(1000);
    disk_set_full(B, true);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    world_run_for(3000);
    stop_broker(A);
    reconnects(meter, B, "present=1");
    start_broker(A);
    world_run_for(15000);
    repeats_publish(meter, A, "present=1");
    expect_text(stored(A, "t"), "x");
}

/* B's row would have the identifier, and the next process would take the message for stored. */
SCENARIO(a_row_does_not_vouch_for_a_publish_that_never_arrives)
{
    start_cluster(2);
    struct actor *meter = move_ahead_of_publish();
    receives(meter, "CONNACK present=1");
    machine_kill(A);
    disk_set_full(B, false);
    world_run_for(10000);
    stop_broker(B);
    start_broker(B);
    world_run_for(15000);
    repeats_publish(meter, B, "present=1");
    expect_text(stored(B, "t"), "x");
}

/* B gets the session without its publish.  The client repeats that after it has reached B too. */
static void
repeat_after_late_arrival(uint32_t broker)
{
    start_cluster(2);
    struct actor *meter = move_ahead_of_publish();
    world_run_for(5000);
    disk_set_full(B, false);
    world_run_for(10000);
    receives(meter, "CONNACK present=1");
    closes(meter);
    repeats_publish(meter, broker, "present=1");
    world_run_for(1000);
    expect_text(stored(B, "t"), "x");
}

/* A publish that arrives after its session would be stored again when the client repeats it. */
SCENARIO(a_publish_that_arrives_after_its_session_is_stored_once)
{
    repeat_after_late_arrival(B);
}

SCENARIO(a_session_that_returns_knows_its_late_publish)
{
    repeat_after_late_arrival(A);
}

/* Returns a client that has got no PUBREC from its dead broker, although B has the message. */
static struct actor *
lose_pubrec_with_broker(void)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    publishes(meter, "topic=u payload=y qos=2");
    world_run_for(1000);
    disk_set_slow(A, 400, 0);
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    expect_within(300, is_text(stored(B, "t"), "x"));
    machine_kill(A);
    return meter;
}

/* A broker would store the repeat of a message that it has only by replication. */
SCENARIO(a_publish_of_a_dead_broker_is_stored_once)
{
    repeats_publish(lose_pubrec_with_broker(), B, "present=1");
    expect_text(stored(B, "t"), "x");
}

/* A new message would be dropped because it has the id of a dead broker's message, or because it
 * equals that message although the client has used the id since. */
SCENARIO(a_publish_of_a_dead_broker_swallows_no_other)
{
    struct actor *meter = lose_pubrec_with_broker();
    reconnects(meter, B, "present=1");
    publishes(meter, "topic=t payload=other qos=2 id=7 dup");
    publishes(meter, "topic=t payload=x qos=2 id=7 dup");
    expect_text(stored(B, "t"), "x other x");
}

/* A new message would be dropped because it equals one that the client has finished at its former
 * broker. */
SCENARIO(an_equal_publish_is_new_after_a_move)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    publishes(meter, "topic=t payload=x qos=2 id=7");
    repeats_publish(meter, B, "present=1");
    expect_text(stored(B, "t"), "x x");
}

SCENARIOS_MAIN
