/* Tests that a client keeps its connection and its session when a broker hears of it late. */
#include "sim/whole/scenarios/kit.h"

#define SECRET "secret-of-ada-0123456789abcdef0123456789"
#define ADMIN "\"role\":\"admin\""

static struct actor *
lamp_at(uint32_t broker)
{
    struct actor *lamp = connects(broker, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    acknowledges(lamp, true);
    return lamp;
}

static void
expect_subscription(struct actor *lamp, uint32_t broker)
{
    expect_http(201, broker, "POST /topics/t", "on");
    expect_within(5000, is_text(payloads(lamp), "on"));
}

/* Cuts A off so briefly that its link with B survives, and lets A's Lamport clock run ahead. */
static void
cut_off_busy_a(void)
{
    net_isolate(1 << A);
    for (int i = 0; i < 20; i++)
        expect_http(201, A, "POST /topics/other", "x");
}

/* ---- requests for a session that a cut has held up ---- */

/* A connection that the client left long ago would close its present one after a short cut. */
SCENARIO(a_delayed_takeover_spares_a_later_connection)
{
    start_cluster(2);
    cut_off_busy_a();
    disconnects(connects(A, "client=lamp expiry=3600"));
    struct actor *lamp = lamp_at(B);
    net_heal_all();
    receives_nothing(lamp, 10000);
    expect_subscription(lamp, A);
}

/* So would a CONNECT that the client gave up, to which the other broker never answered. */
SCENARIO(a_delayed_takeover_spares_a_client_that_has_returned)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(B);
    cut_off_busy_a();
    struct actor *attempt = dials(A, "client=lamp expiry=3600");
    world_run_for(300);
    closes(attempt);
    vanishes(lamp);
    reconnects(lamp, B, "present=1");
    net_heal_all();
    receives_nothing(lamp, 10000);
}

/* A broker does not read a connection whose packets wait for the disk.  It would vouch for that
 * connection, although the client has closed it and has moved on. */
SCENARIO(a_closed_connection_that_is_not_read_spares_a_later_one)
{
    start_cluster(2);
    cut_off_busy_a();
    struct actor *old = connects(A, "client=lamp clean");
    disk_set_slow(A, 4000, 0);
    sends(old, "PUBLISH topic=t payload=x qos=1");
    sends(old, "SUBSCRIBE filter=t qos=1");
    world_run_for(100);
    closes(old);
    struct actor *lamp = connects(B, "client=lamp clean");
    net_heal_all();
    receives_nothing(lamp, 10000);
}

/* Such a CONNECT would count as a return within the delay of a later connection's will. */
SCENARIO(a_delayed_takeover_spares_the_will_of_a_later_connection)
{
    start_cluster(2);
    disconnects(lamp_at(B));
    cut_off_busy_a();
    connects(B, "client=other expiry=3600"); /* B stops waiting for A */
    struct actor *attempt = dials(A, "client=lamp expiry=3600");
    world_run_for(20);
    closes(attempt);
    struct actor *lamp =
        connects(B, "client=lamp expiry=3600 will_topic=state will_payload=offline "
                    "will_qos=1 will_retain will_delay=5");
    publishes(lamp, "topic=state payload=online qos=1 retain");
    closes(lamp);
    net_heal_all();
    world_run_for(20000);
    expect_text(stored(A, "state"), "online offline");
}

/* A clean start from before a short cut's end would end the session that the client made later. */
SCENARIO(a_delayed_clean_start_spares_a_later_session)
{
    start_cluster(2);
    cut_off_busy_a();
    disconnects(connects(A, "client=lamp clean"));
    struct actor *lamp = lamp_at(B);
    disconnects(lamp);
    net_heal_all();
    world_run_for(10000);
    reconnects(lamp, B, "present=1");
    expect_subscription(lamp, A);
}

/* So it would if the client returned to its open connection's broker, which then asks nobody. */
SCENARIO(a_delayed_clean_start_spares_a_session_that_was_resumed_in_place)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(B);
    world_run_for(1000);
    cut_off_busy_a();
    disconnects(connects(A, "client=lamp clean"));
    vanishes(lamp);
    reconnects(lamp, B, "present=1");
    disconnects(lamp);
    net_heal_all();
    world_run_for(10000);
    reconnects(lamp, B, "present=1");
    expect_subscription(lamp, A);
}

/* The check of a delayed request would leave the client with two connections. */
SCENARIO(a_delayed_takeover_counts_if_the_client_is_still_there)
{
    start_cluster(2);
    cut_off_busy_a();
    struct actor *old  = connects(B, "client=lamp expiry=3600");
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    net_heal_all();
    is_disconnected(old);
    receives_nothing(lamp, 10000);
}

/* A CONNECT that its client gave up while the login waited would close the live connection. */
SCENARIO(a_connect_may_be_abandoned_while_its_login_waits)
{
    const char *connect = "client=lamp expiry=3600 user=ada password=" SECRET;
    start_cluster(2);
    expect_http(200, A, "POST /users/boss", new_user(SECRET "0", ADMIN));
    log_in(SECRET "0");
    expect_http(200, A, "POST /users/anonymous", "{\"add\":true}");
    /* The user does not exist yet, and A delays further logins after these failures. */
    struct actor *attempt = dials(A, "%s", connect);
    for (world_run_for(1500); !is_text(next_packet(attempt), ""); world_run_for(1500))
        attempt = dials(A, "%s", connect);
    closes(attempt);
    expect_http(200, B, "POST /users/ada", new_user(SECRET, ADMIN));
    struct actor *lamp = connects(B, "%s", connect);
    receives_nothing(lamp, 15000);
}

/* ---- sessions that have to stay ---- */

/* A quiet client would lose its session to a clean start that preceded its connection. */
SCENARIO(an_earlier_end_spares_the_session_of_a_quiet_client)
{
    for (int is_closed = 0; is_closed < 2; is_closed++) {
        if (!is_closed)
            start_cluster(2);
        struct actor *lamp = lamp_at(A);
        disconnects(lamp);
        world_run_for(2000);
        net_isolate(1 << A);
        world_run_for(12000);
        disconnects(connects(B, "client=lamp clean"));
        reconnects(lamp, A, "present=1");
        net_heal_all();
        await_cluster();
        world_run_for(2000);
        (is_closed ? closes : vanishes)(lamp);
        world_run_for(2000);
        reconnects(lamp, A, "present=1");
        expect_subscription(lamp, A);
        disconnects(lamp);
    }
}

/* The clients of a dead broker would lose their sessions when the last broker forgets it. */
SCENARIO(the_last_broker_resumes_the_sessions_of_a_former_member)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(B);
    world_run_for(2500);
    machine_kill(B);
    world_run_for(10000);
    expect_http(200, A, text_of("DELETE /cluster/%s:%d", machine_name(B), WORLD_PORT), "");
    reconnects(lamp, A, "present=1");
    expect_subscription(lamp, A);
}

/* Two brokers that start and accept a client at the same moments would give both sessions one id,
 * and take the end of one session for that of the other. */
SCENARIO(brokers_in_lockstep_choose_different_session_ids)
{
    start_cluster(2);
    dials(A, "client=lamp expiry=3600");
    dials(B, "client=fan expiry=3600");
    world_run_for(2500);
    expect_text(query(A, "SELECT count(DISTINCT substr(key, 23)) FROM records WHERE key LIKE "
                         "'mqtt/%%'"),
                "2");
}

/* A client with a short timeout could never connect again, because each CONNECT would wait anew for
 * a message that was lost with a disk. */
SCENARIO(connects_do_not_all_wait_for_a_lost_message)
{
    start_cluster(2);
    struct actor *source = connects(A, "client=source expiry=3600");
    publishes(source, "topic=t payload=kept qos=2");
    world_run_for(2500);
    disk_set_full(B, true);
    sends(source, "PUBLISH topic=t payload=lost qos=2");
    world_run_for(2000);
    machine_kill(A);
    disk_set_full(B, false);
    disk_erase(A);
    start_broker(A);
    await_cluster();
    world_run_for(5000);
    for (int i = 0; i < 3; i++) {
        reconnects(source, B, NULL);
        world_run_for(1000);
    }
    uint64_t began_ms = world_now_ms();
    reconnects(source, B, "present=1");
    expect_that(world_now_ms() - began_ms < 200);
}

/* ---- sessions that have to go ---- */

/* A clean start at a broker with a lent copy would leave the records, and so the session. */
SCENARIO(a_clean_start_ends_a_session_that_was_lent_to_a_dead_broker)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(A);
    reconnects(lamp, B, "present=1");
    world_run_for(2500);
    machine_kill(B);
    disconnects(connects(A, "client=lamp clean"));
    world_run_for(2000);
    reconnects(lamp, A, "present=0");
}

/* A session that began during a fault would outlast every later clean start behind a cut. */
SCENARIO(a_clean_start_ends_a_known_session_that_began_during_a_fault)
{
    start_cluster(3);
    machine_kill(C);
    world_run_for(1000);
    struct actor *lamp = lamp_at(A);
    disconnects(lamp);
    world_run_for(2000);
    net_isolate(1 << A);
    world_run_for(12000);
    disconnects(connects(B, "client=lamp clean"));
    net_heal_all();
    await_cluster();
    world_run_for(3000);
    reconnects(lamp, B, "present=0");
}

/* A session that came to a broker only to end there would leave its subscriptions on the disk, and
 * the client's next session would have them after a restart. */
SCENARIO(a_session_that_moves_and_ends_leaves_no_subscription)
{
    start_cluster(2);
    disconnects(lamp_at(B));
    disconnects(connects(A, "client=lamp expiry=0"));
    world_run_for(2000);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    disconnects(lamp);
    stop_broker(A);
    start_broker(A);
    reconnects(lamp, A, "present=1");
    expect_http(201, A, "POST /topics/t", "on");
    receives_nothing(lamp, 2000);
}

/* A session that was resumed with an expiry interval of 0 would survive the crash of its broker,
 * which would rebuild it from its records. */
SCENARIO(a_session_that_ends_with_its_connection_does_not_survive_a_crash)
{
    start_cluster(2);
    disconnects(lamp_at(A));
    connects(A, "client=lamp expiry=0");
    world_run_for(2000);
    machine_kill(A);
    start_broker(A);
    await_cluster();
    receives(dials(A, "client=lamp expiry=3600"), "CONNACK present=0");
}

/* Such a session would continue at another broker after its own had died. */
SCENARIO(a_session_that_ends_with_its_connection_does_not_survive_elsewhere)
{
    start_cluster(2);
    disconnects(lamp_at(A));
    struct actor *lamp = connects(A, "client=lamp expiry=0");
    acknowledges(lamp, true);
    world_run_for(2000);
    expect_subscription(lamp, B);
    machine_kill(A);
    world_run_for(1000);
    receives(dials(B, "client=lamp expiry=3600"), "CONNACK present=0");
}

/* A broker that had not caught up would keep a clean start to itself, and the session's broker
 * would start and resume the session. */
SCENARIO(a_clean_start_counts_before_its_broker_has_caught_up)
{
    start_cluster(2);
    struct actor *lamp = lamp_at(B);
    world_run_for(2500);
    machine_cut_power(A);
    machine_cut_power(B);
    start_broker(A);
    disconnects(connects(A, "client=lamp clean"));
    world_run_for(1000);
    reconnects(lamp, A, NULL);
    net_delay(A, B, 20);
    net_delay(B, A, 20);
    start_broker(B);
    receives(lamp, "CONNACK present=0");
}

/* ---- connections that are replaced at once ---- */

/* A client would get DISCONNECT as its first packet, if its CONNACK still waited for the disk. */
SCENARIO(no_disconnect_precedes_connack)
{
    start_cluster(1);
    disconnects(lamp_at(A));
    disk_set_slow(A, 500, 0);
    struct actor *first = dials(A, "client=lamp clean");
    world_run_for(100);
    connects(A, "client=lamp clean");
    expect_within(5000, !is_connected(first));
    expect_text(next_packet(first), "");
}

/* A client that returns to the broker at which it has left a connection open would lose the
 * subscription that it has made elsewhere, although that broker has the records. */
SCENARIO(an_open_connection_does_not_hide_a_newer_session)
{
    start_cluster(3);
    connects(A, "client=lamp expiry=3600");
    world_run_for(2000);
    net_cut(A, B);
    net_cut(B, A);
    disconnects(lamp_at(B));
    world_run_for(1000);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    acknowledges(lamp, true);
    expect_subscription(lamp, A);
}

SCENARIOS_MAIN
