/* Where a client continues when its broker stops, dies or loses its disk. */
#include "sim/whole/scenarios/kit.h"

static struct actor *
lamp_at(uint32_t broker, int qos)
{
    struct actor *lamp = connects(broker, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=%d", qos);
    return lamp;
}

static void
post(uint32_t broker, const char *body)
{
    expect_http(201, broker, "POST /topics/t", body);
}

static void
restart(uint32_t broker)
{
    stop_broker(broker);
    start_broker(broker);
    await_cluster();
}

/* An orderly stop would repeat what a client has acknowledged since the last checkpoint. */
SCENARIO(a_stop_hands_over_the_exact_position)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 1);
    world_run_for(2500);
    post(A, "one");
    accepts(lamp, "payload=one");
    stop_broker(A);
    reconnects(lamp, B, "present=1");
    post(B, "two");
    accepts(lamp, "payload=two");
}

/* An acknowledgement that is on its way when the broker gets SIGTERM would be lost. */
SCENARIO(a_stop_waits_for_acknowledgements)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 1);
    post(A, "one");
    receives(lamp, "PUBLISH payload=one");
    machine_stop(A);
    world_run_for(100);
    post(B, "two");
    receives_nothing(lamp, 400);
    sends(lamp, "PUBACK");
    is_disconnected(lamp);
    reconnects(lamp, B, "present=1");
    accepts(lamp, "payload=two dup=0");
}

/* A rolling restart would forget the unfinished handshakes of a client that is offline. */
SCENARIO(a_rolling_restart_keeps_the_handshakes_of_an_offline_client)
{
    start_cluster(2);
    struct actor *lamp   = lamp_at(A, 2);
    struct actor *writer = connects(A, "client=writer clean");
    publishes(writer, "topic=t payload=one qos=2");
    publishes(writer, "topic=t payload=two qos=2");
    uint16_t one = receives(lamp, "PUBLISH payload=one");
    uint16_t two = receives(lamp, "PUBLISH payload=two");
    sends(lamp, "PUBREC id=%u", one);
    receives(lamp, "PUBREL id=%u", one);
    sends(lamp, "PUBLISH topic=mine payload=once qos=2 id=7");
    receives(lamp, "PUBREC id=7");
    resets(lamp);

    restart(A);
    restart(B);
    stop_broker(A);
    reconnects(lamp, B, "present=1");
    receives(lamp, "PUBREL id=%u", one);
    receives(lamp, "PUBLISH payload=two dup=1 id=%u", two);
    publishes(lamp, "topic=mine payload=once qos=2 id=7 dup");
    receives_nothing(lamp, 1000);
    expect_text(stored(B, "mine"), "once");
}

/* A client that acknowledges out of order would get the later message again after a stop. */
SCENARIO(a_stop_hands_over_the_messages_in_flight)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 1);
    post(A, "one");
    post(A, "two");
    uint16_t one = receives(lamp, "PUBLISH payload=one");
    accepts(lamp, "payload=two");
    stop_broker(A);
    reconnects(lamp, B, "present=1");
    receives(lamp, "PUBLISH payload=one dup=1 id=%u", one);
    receives_nothing(lamp, 1000);
}

/* A session would be lost with a disk, or get everything since its subscription again. */
SCENARIO(a_session_survives_the_replacement_of_a_disk)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 1);
    world_run_for(2500);
    post(A, "old");
    accepts(lamp, "payload=old");
    world_run_for(2500);
    machine_kill(A);
    disk_erase(A);
    post(B, "meanwhile");

    start_broker(A);
    reconnects(lamp, A, "present=1");
    accepts(lamp, "payload=meanwhile");
    receives_nothing(lamp, 2000);
}

/* The clock of a broker with a new disk is behind, so it would not get its client's replica. */
SCENARIO(handshakes_survive_the_replacement_of_a_disk)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 2);
    publishes(connects(A, "client=writer clean"), "topic=t payload=one qos=2");
    uint16_t id = receives(lamp, "PUBLISH payload=one");
    for (int i = 0; i < 50; i++) { /* each connection advances the clock, but stores nothing */
        vanishes(lamp);
        reconnects(lamp, A, "present=1");
    }
    world_run_for(1500);
    machine_kill(A);
    disk_erase(A);

    start_broker(A);
    reconnects(lamp, A, "present=1");
    receives(lamp, "PUBLISH payload=one dup=1 id=%u", id);
}

/* A client that only publishes would lose its session, and with it its unacknowledged messages. */
SCENARIO(a_session_without_subscriptions_survives_its_broker)
{
    start_cluster(2);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    world_run_for(1500);
    machine_kill(A);
    reconnects(meter, B, "present=1");
}

/* A client whose first attempt to connect fails would find the replica of its session gone. */
SCENARIO(a_replica_survives_a_broken_takeover)
{
    start_cluster(3);
    struct actor *lamp = lamp_at(A, 2);
    publishes(connects(A, "client=writer clean"), "topic=t payload=one qos=2");
    uint16_t id = receives(lamp, "PUBLISH payload=one");
    world_run_for(100);
    machine_cut_power(A);
    reconnects(lamp, B, NULL);
    world_run_for(500); /* B still waits for A */
    reconnects(lamp, C, "present=1");
    receives(lamp, "PUBLISH payload=one dup=1 id=%u", id);
}

/* A client that lags by more than its broker has in memory would miss all that it has not read. */
SCENARIO(the_checkpoint_does_not_replace_the_cursor_of_a_slow_client)
{
    open_cluster(2, false);
    machine_set_option(A, "tail-bytes", "64K");
    start_cluster(2);
    struct actor *lamp   = connects(A, "client=lamp expiry=3600 receive_maximum=1");
    struct actor *writer = connects(A, "client=writer clean");
    subscribes(lamp, "filter=t qos=1");
    post(A, "one");
    post(A, "two");
    post(A, "three");
    receives(lamp, "PUBLISH payload=one");
    world_run_for(15000);
    for (int i = 0; i < 100; i++)
        publishes(writer, "topic=noise payload=x pad=4000 qos=1");
    world_run_for(3000);
    sends(lamp, "PUBACK");
    receives(lamp, "PUBLISH payload=two");
    disconnects(lamp);
    world_run_for(1000);
    machine_kill(A);

    reconnects(lamp, B, "present=1");
    accepts(lamp, "payload=two");
    accepts(lamp, "payload=three");
}

/* The first checkpoint after a second broker has joined would pass a client that lags. */
SCENARIO(the_first_checkpoint_waits_for_a_slow_client)
{
    start_cluster(1);
    struct actor *lamp = connects(A, "client=lamp expiry=3600 receive_maximum=1");
    subscribes(lamp, "filter=t qos=1");
    post(A, "one");
    post(A, "two");
    receives(lamp, "PUBLISH payload=one");
    start_broker(B);
    world_run_for(100);
    connects(A, "client=other expiry=3600");
    world_run_for(4000);
    machine_kill(A);
    reconnects(lamp, B, "present=1");
    accepts(lamp, "payload=one");
}

/* After a restart, the cursor of a client that lags would lack the streams that it had finished
 * before, and the next broker would send all their messages again. */
SCENARIO(the_cursor_of_a_lagging_client_keeps_finished_streams)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600 receive_maximum=1");
    subscribes(lamp, "filter=t qos=1");
    post(B, "old");
    accepts(lamp, "payload=old");
    post(A, "one");
    post(A, "two");
    post(A, "three");
    receives(lamp, "PUBLISH payload=one");
    stop_broker(A);
    start_broker(A);
    reconnects(lamp, A, "present=1");
    accepts(lamp, "payload=one");
    accepts(lamp, "payload=two");
    world_run_for(12000); /* the broker renews the cursor */
    machine_kill(A);
    reconnects(lamp, B, "present=1");
    acknowledges(lamp, true);
    world_run_for(5000);
    expect_text(payloads(lamp), "old one two three");
}

/* The retained message closes the client's window.  The broker would read on all the same, step
 * back, and forget the client's position in the streams that it does not read again. */
SCENARIO(a_retained_message_does_not_spoil_the_position_of_a_moved_session)
{
    start_cluster(2);
    expect_http(201, A, "POST /topics/state\nHearsay-Retain: 1", "on");
    struct actor *board = connects(A, "client=board expiry=3600 receive_maximum=1");
    subscribes(board, "filter=news qos=1");
    expect_http(201, B, "POST /topics/news", "1");
    accepts(board, "payload=1");
    disconnects(board);
    world_run_for(2000);
    for (int i = 2; i <= 5; i++)
        expect_http(201, A, "POST /topics/news", text_of("%d", i));
    world_run_for(2000);

    reconnects(board, B, "present=1");
    uint16_t id = receives(board, "PUBLISH payload=2");
    subscribes(board, "filter=state qos=1");
    sends(board, "PUBACK id=%u", id);
    accepts(board, "payload=on retain=1");
    receives(board, "PUBLISH payload=3");
    forgets_payloads(board);
    reconnects(board, A, "present=1");
    acknowledges(board, true);
    world_run_for(2000);
    expect_text(payloads(board), "3 4 5");
}

/* A broker with a new disk fetches its sessions from its peers, but has no notes on them yet.
 * Broken if the broker therefore ends these sessions at its next start. */
SCENARIO(a_restart_after_the_loss_of_a_disk_ends_no_session)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A, 1);
    world_run_for(2000);
    machine_kill(A);
    disk_erase(A);
    start_broker(A);
    await_cluster();
    restart(A);
    post(B, "meanwhile");
    world_run_for(30000);
    reconnects(lamp, B, "present=1");
    accepts(lamp, "payload=meanwhile");
}

/* A client that has moved would lose the messages in flight at its new broker, if that dies. */
SCENARIO(the_cursor_of_a_moved_session_stays_before_its_messages_in_flight)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600 receive_maximum=2");
    subscribes(lamp, "filter=t qos=1");
    disconnects(lamp);
    for (int i = 1; i <= 5; i++)
        post(B, text_of("%d", i));
    reconnects(lamp, B, "present=1");
    accepts(lamp, "payload=1");
    receives(lamp, "PUBLISH payload=2");
    receives(lamp, "PUBLISH payload=3");
    closes(lamp);
    world_run_for(1000);
    machine_kill(B);
    reconnects(lamp, A, "present=1");
    acknowledges(lamp, true);
    world_run_for(1000);
    expect_text(payloads(lamp), "1 2 3 4 5");
}

static void
resume_without_a_checkpoint(uint32_t brokers_at_first)
{
    start_cluster(brokers_at_first);
    post(A, "old");
    struct actor *lamp = lamp_at(A, 1);
    if (brokers_at_first == 1)
        start_broker(B);
    expect_within(PATIENCE_MS,
                  *query(B, "SELECT key FROM records WHERE key LIKE 'mqtt/%%/%%/%%'") != '\0');
    machine_kill(A);
    machine_kill(B);
    start_broker(B);
    post(B, "meanwhile");
    reconnects(lamp, B, "present=1");
    accepts(lamp, "payload=meanwhile");
    receives_nothing(lamp, 1000);
}

/* The client of a dead broker would lose its session at a broker that has restarted since, and had
 * saved no checkpoint. */
SCENARIO(a_session_resumes_at_a_broker_without_a_checkpoint)
{
    resume_without_a_checkpoint(2);
}

/* The same would happen to a session that began while its broker had no peers. */
SCENARIO(a_session_of_a_lone_broker_resumes_without_a_checkpoint)
{
    resume_without_a_checkpoint(1);
}

SCENARIOS_MAIN
