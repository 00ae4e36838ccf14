/* A subscriber that crosses a network cut and returns ends with the true state of each topic. */
#include "sim/whole/scenarios/kit.h"

#include <string.h>

/* The board gets "online" and then "asleep" from A, which is cut off in between.  It visits B,
 * which repeats "online".  Then it returns to A, which has nothing new for it. */
static struct actor *
visit_other_side(const char *subscription)
{
    start_cluster(2);
    struct actor *lamp  = connects(A, "client=lamp clean");
    struct actor *board = connects(A, "client=board expiry=3600");
    publishes(lamp, "topic=state/door payload=shut qos=1 retain");
    subscribes(board, "filter=state/# qos=1 %s", subscription);
    acknowledges(board, true);
    world_run_for(3000);
    disconnects(board);
    publishes(lamp, "topic=state/lamp payload=online qos=1 retain");
    world_run_for(3000);

    net_isolate(1 << A);
    forgets_payloads(board);
    reconnects(board, A, "present=1");
    publishes(lamp, "topic=state/lamp payload=asleep qos=1 retain");
    world_run_for(1000);
    expect_text(payloads(board), "online asleep");
    reconnects(board, B, "present=1");
    expect_within(5000, is_text(payloads(board), "online asleep online"));
    reconnects(board, A, "present=1");
    world_run_for(3000);
    expect_text(payloads(board), "online asleep online");
    forgets_payloads(board);
    return board;
}

static void
heal_and_settle(void)
{
    net_heal_all();
    await_cluster();
    world_run_for(3000);
}

/* The board would show "online" for ever.  The door's state is not in doubt, so it is not sent. */
SCENARIO(a_subscriber_that_has_returned_gets_the_true_state)
{
    struct actor *board = visit_other_side("");
    acknowledges(board, false);
    net_heal_all();
    accepts(board, "topic=state/lamp payload=asleep retain=1");
    receives_nothing(board, 20000);
}

SCENARIO(a_subscriber_that_is_away_when_the_cut_ends_gets_the_true_state)
{
    struct actor *board = visit_other_side("");
    disconnects(board);
    heal_and_settle();
    reconnects(board, A, "present=1");
    expect_within(5000, is_text(payloads(board), "asleep"));
}

SCENARIO(a_restart_does_not_cancel_the_true_state)
{
    struct actor *board = visit_other_side("");
    disconnects(board);
    heal_and_settle();
    stop_broker(A);
    start_broker(A);
    reconnects(board, A, "present=1");
    expect_within(5000, is_text(payloads(board), "shut asleep"));
}

/* The copy at A has sent "asleep", but loses against the copy at B, which has sent "online" last.
 * During a second cut, the client would continue from the lent copy, which has nothing new. */
SCENARIO(a_subscriber_that_continues_from_a_lent_copy_gets_the_true_state)
{
    struct actor *board = visit_other_side("");
    struct actor *noise = connects(B, "client=noise clean");
    for (int i = 0; i < 50; i++) /* the next connection at B has the higher stamp */
        publishes(noise, "topic=noise payload=n qos=1");
    reconnects(board, B, "present=1");
    disconnects(board);
    heal_and_settle();
    net_isolate(1 << A);
    forgets_payloads(board);
    reconnects(board, A, "present=1");
    heal_and_settle();
    expect_that(strstr(payloads(board), "asleep"));
}

/* B continues from a replica that has got "off", while its own log ends with "on". */
SCENARIO(a_broker_that_lags_repeats_no_older_state)
{
    struct actor *board = visit_other_side("");
    heal_and_settle();
    subscribes(board, "filter=state/# qos=2");
    struct actor *lamp = connects(A, "client=lamp clean");
    world_run_for(1000);
    forgets_payloads(board);
    publishes(lamp, "topic=state/lamp payload=on qos=2 retain");
    world_run_for(100);
    disk_set_full(B, true);
    publishes(lamp, "topic=state/lamp payload=off qos=2 retain");
    world_run_for(500);
    machine_pause(A);
    reconnects(board, B, "present=1");
    world_run_for(500);
    expect_text(payloads(board), "on off");
}

/* B repeats "online" while A is down.  Its disk is full, so no record tells A of that visit. */
SCENARIO(a_subscriber_that_has_visited_a_full_disk_gets_the_true_state)
{
    start_cluster(2);
    struct actor *lamp  = connects(A, "client=lamp clean");
    struct actor *board = connects(A, "client=board expiry=3600");
    subscribes(board, "filter=state/# qos=1");
    acknowledges(board, true);
    disconnects(board);
    publishes(lamp, "topic=state/lamp payload=online qos=1 retain");
    world_run_for(3000);
    disk_set_full(B, true);
    world_run_for(2000);
    reconnects(board, A, "present=1");
    publishes(lamp, "topic=state/lamp payload=asleep qos=1 retain");
    world_run_for(2000);
    machine_kill(A);
    reconnects(board, B, "present=1");
    expect_within(5000, is_text(payloads(board), "online asleep online"));
    forgets_payloads(board);
    start_broker(A);
    world_run_for(4000);
    stop_broker(B);
    reconnects(board, A, "present=1");
    disk_set_full(B, false);
    start_broker(B);
    heal_and_settle();
    expect_text(payloads(board), "asleep");
}

/* Only the broker that has noticed the crossing knows which states are in doubt. */
SCENARIO(a_subscriber_that_moves_on_after_the_cut_gets_all_states)
{
    struct actor *board = visit_other_side("");
    disconnects(board);
    heal_and_settle();
    reconnects(board, B, "present=1");
    expect_within(5000, is_text(payloads(board), "shut asleep"));
}

/* Such a client may take each message for a command, and must not get old ones. */
SCENARIO(a_subscriber_that_wants_no_retained_messages_gets_none)
{
    struct actor *board = visit_other_side("retain_handling=2");
    disconnects(board);
    stop_broker(A);
    start_broker(A);
    heal_and_settle();
    reconnects(board, B, "present=1");
    world_run_for(5000);
    expect_text(payloads(board), "");
}

/* A client that stays on its side has missed nothing, and has seen nothing twice. */
SCENARIO(a_subscriber_that_stays_on_its_side_gets_no_state_again)
{
    start_cluster(2);
    struct actor *board = connects(A, "client=board expiry=3600");
    subscribes(board, "filter=state/# qos=1");
    world_run_for(3000);
    net_isolate(1 << A);
    reconnects(board, A, "present=1");
    expect_http(201, A, "POST /topics/state/lamp\nHearsay-Retain: 1", "asleep");
    accepts(board, "payload=asleep");
    net_heal_all();
    receives_nothing(board, 20000);
}

SCENARIOS_MAIN
