/* A client connects to another broker while its old one is alive. */
#include "sim/whole/scenarios/kit.h"

#define WILL "will_topic=state will_payload=offline will_qos=1"

static void
post(uint32_t broker, const char *body)
{
    expect_http(201, broker, "POST /topics/t", body);
}

/* A client that moves would lose its subscription, miss a message, or get one again. */
SCENARIO(a_client_moves_from_broker_to_broker)
{
    start_cluster(3);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    for (uint32_t at = A; at <= C; at++) {
        post(at, "before");
        accepts(lamp, "payload=before");
        disconnects(lamp);
        post(at, "between");
        reconnects(lamp, (at + 1) % 3, "present=1");
        accepts(lamp, "payload=between");
        receives_nothing(lamp, 500);
    }
}

/* The last message before a move would come again at the next broker. */
SCENARIO(a_move_repeats_nothing)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    world_run_for(2500);
    post(A, "last");
    accepts(lamp, "payload=last");
    disconnects(lamp);
    reconnects(lamp, B, "present=1");
    receives_nothing(lamp, 1000);
}

/* One message in flight that retention has removed would make a move repeat all later ones. */
SCENARIO(a_removed_message_in_flight_repeats_nothing)
{
    open_cluster(2, false);
    machine_set_option(B, "retention", "15s");
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    post(A, "old");
    receives(lamp, "PUBLISH payload=old");
    world_run_for(100);
    expect_within(120000, (world_run_for(1000), is_text(stored(B, "t"), "")));
    post(A, "new");
    accepts(lamp, "payload=new");
    world_run_for(100);
    reconnects(lamp, B, "present=1");
    receives_nothing(lamp, 1000);
}

/* A client would keep its old connection at a broker that the new one reaches only through two
 * others. */
SCENARIO(neighbours_pass_a_takeover_along_a_chain)
{
    start_cluster(4);
    struct actor *old = connects(A, "client=lamp expiry=3600");
    subscribes(old, "filter=t qos=1");
    for (uint32_t from = A; from <= D; from++)
        for (uint32_t to = A; to <= D; to++)
            if (from > to + 1 || to > from + 1)
                net_cut(from, to);
    world_run_for(15000);
    post(A, "in-flight");
    uint16_t id = receives(old, "PUBLISH payload=in-flight");

    struct actor *lamp = connects(D, "client=lamp expiry=3600");
    is_disconnected(old);
    receives(lamp, "PUBLISH payload=in-flight dup=1 id=%u", id);
}

/* The will of the old connection would follow what the client publishes on the new one. */
SCENARIO(the_old_will_is_stored_before_connack)
{
    start_cluster(2);
    connects(A, "client=lamp " WILL);
    world_run_for(1000);
    disk_set_slow(A, 300, 0);
    struct actor *lamp = connects(B, "client=lamp");
    publishes(lamp, "topic=state payload=online qos=1");
    world_run_for(3000);
    expect_text(stored(A, "state"), "offline online");
    /* B has waited for the deletion of the will's record too, and has not added a second one. */
    expect_text(query(A, "SELECT count(*) FROM messages WHERE headers LIKE 'record: mqtt-will%%' "
                         "AND length(body) = 0"),
                "1");
}

/* C would not answer a TAKE that A relays before C has heard of the link between A and B.  B would
 * then send the will from its record, while C keeps the old connection and its will. */
SCENARIO(a_broker_that_has_just_started_takes_a_client_through_a_neighbour)
{
    start_cluster(3);
    stop_broker(B);
    world_run_for(200);
    struct actor *old = connects(C, "client=lamp expiry=3600 " WILL);
    world_run_for(200);
    net_delay(B, C, 100);
    start_broker(B);
    world_run_for(30);
    struct actor *lamp = dials(B, "client=lamp expiry=3600");
    world_run_for(700);
    closes(lamp);
    is_disconnected(old);
    world_run_for(3000);
    expect_text(stored(A, "state"), "offline");
}

/* A client would wait for a broker that hangs, which would later send its will a second time. */
SCENARIO(a_paused_owner_delays_a_client_by_a_second)
{
    start_cluster(2);
    struct actor *old = connects(A, "client=lamp expiry=3600 " WILL);
    world_run_for(1000);
    machine_pause(A);
    uint64_t      began_ms = world_now_ms();
    struct actor *lamp     = connects(B, "client=lamp expiry=3600");
    expect_that(world_now_ms() - began_ms < 1200);
    publishes(lamp, "topic=state payload=online qos=1");
    world_run_for(3000);

    machine_resume(A);
    is_disconnected(old);
    receives_nothing(lamp, 10000);
    expect_text(stored(A, "state"), "offline online");
}

/* A broker that wakes up would take the client's old connection for the latest, and resume a stale
 * session, which repeats the messages that the client has got elsewhere. */
SCENARIO(a_broker_asks_its_peers_after_a_pause)
{
    start_cluster(2);
    struct actor *old = connects(A, "client=lamp expiry=3600");
    subscribes(old, "filter=t qos=1");
    world_run_for(1000);
    machine_pause(A);
    struct actor *away = connects(B, "client=lamp expiry=3600");
    expect_http(201, B, "POST /topics/t", "seen");
    accepts(away, "payload=seen");
    disconnects(away);
    net_delay(B, A, 200);
    struct actor *back = dials(A, "client=lamp expiry=3600");
    world_run_for(2000);

    machine_resume(A);
    receives(back, "CONNACK present=1");
    receives_nothing(back, 5000);
}

/* A client that connects to two brokers at once would have two connections, or none. */
SCENARIO(of_two_connects_at_once_one_stays)
{
    start_cluster(2);
    struct actor *first  = dials(A, "client=lamp expiry=3600");
    struct actor *second = dials(B, "client=lamp expiry=3600");
    world_run_for(3000);
    expect_number(is_connected(first) + is_connected(second), 1);
}

/* A client that has connected on both sides of a cut would keep both connections after it. */
SCENARIO(the_older_connection_is_closed_after_a_cut)
{
    start_cluster(2);
    struct actor *old = connects(A, "client=lamp");
    world_run_for(1000);
    net_isolate(1 << A);
    world_run_for(15000);
    struct actor *lamp = connects(B, "client=lamp");
    net_heal_all();
    is_disconnected(old);
    receives_nothing(lamp, 5000);
}

/* Both connections would stay open for ever if the brokers dial each other at once after the cut,
 * and replace the link on which one of them has asked whether the client is still connected. */
SCENARIO(the_older_connection_is_closed_when_two_dials_cross)
{
    start_cluster(2);
    for (uint32_t round = 0; round < 4; round++) {
        net_isolate(1 << B);
        world_run_for(10000 + 1000 * round);
        struct actor *old = connects(A, "client=lamp%u", round);
        for (int i = 0; i < 30; i++) /* the connection at B gets the higher stamp */
            post(B, "noise");
        struct actor *lamp = connects(B, "client=lamp%u", round);
        world_run_for(1000);
        net_heal_all();
        expect_within(15000, !is_connected(old));
        receives_nothing(lamp, 10000);
    }
}

/* A client with hundreds of filters would lose its latest changes together with its broker. */
SCENARIO(changes_among_many_filters_reach_the_other_brokers)
{
    start_cluster(2);
    struct actor *gateway = connects(A, "client=gateway expiry=3600");
    for (int i = 0; i < 150; i++)
        subscribes(gateway, "filter=d/%d qos=0", i);
    for (int i = 150; i < 300; i++) /* more at once than a table collects */
        sends(gateway, "SUBSCRIBE filter=d/%d qos=0", i);
    world_run_for(1000);
    sends(gateway, "SUBSCRIBE filter=brief filter=last qos=0");
    sends(gateway, "UNSUBSCRIBE filter=brief");
    world_run_for(1000);
    sends(gateway, "SUBSCRIBE filter=d/7 qos=1");
    world_run_for(1000);
    expect_text(query(B, "SELECT count(*) || ' ' || sum(json_extract(body, '$.qos')) FROM records"
                         " WHERE key LIKE 'mqtt/%%/%%/%%'"),
                "301 1");
}

/* A restarted broker would take the late answer about one client for that about another.  It would
 * rebuild that session from the records, and repeat messages. */
SCENARIO(an_answer_to_the_previous_process_is_ignored)
{
    start_cluster(2);
    struct actor *gate = connects(A, "client=gate expiry=3600");
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(gate, "filter=g qos=1");
    subscribes(lamp, "filter=t qos=1");
    world_run_for(3000);
    expect_http(201, A, "POST /topics/t", "on");
    accepts(lamp, "payload=on");
    world_run_for(10);
    disk_set_slow(A, 400, 0);
    dials(B, "client=gate expiry=3600");
    world_run_for(10);
    machine_kill(B);
    machine_start(B);
    world_run_for(100);
    reconnects(lamp, B, "present=1");
    receives_nothing(lamp, 5000);
}

/* The broker would not wait for the session if its TAKE was on a link that another one replaced.
 * B starts at varying times, so that now and then both brokers dial at once. */
SCENARIO(a_session_moves_while_two_dials_cross)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    net_delay(A, B, 20);
    net_delay(B, A, 20);
    for (uint32_t down_ms = 1000; down_ms < 2500; down_ms += 25) {
        stop_broker(B);
        world_run_for(down_ms);
        expect_http(201, A, "POST /topics/t", "on");
        receives(lamp, "PUBLISH payload=on dup=0");
        start_broker(B);
        reconnects(lamp, B, "present=1");
        accepts(lamp, "payload=on dup=1");
        world_run_for(100);
        reconnects(lamp, A, "present=1");
    }
}

/* The member of a share would lose its session if it leaves a broker that has just started, and
 * that has yet to tell its peers about the share. */
SCENARIO(a_member_leaves_a_broker_that_has_just_started)
{
    start_cluster(2);
    struct actor *member = connects(A, "client=member expiry=3600");
    subscribes(member, "filter=$share/g/t qos=1");
    for (uint32_t after_ms = 0; after_ms <= 1000; after_ms = 3 * after_ms + 10) {
        world_run_for(2000);
        machine_kill(A);
        start_broker(A);
        world_run_for(after_ms);
        reconnects(member, B, "present=1");
        post(B, "job");
        accepts(member, "payload=job");
        world_run_for(100);
        reconnects(member, A, "present=1");
    }
}

/* A broker that has just started would give a client a new session, which misses messages, although
 * it cannot know yet whether the client has one.  Or it would refuse the other clients too. */
SCENARIO(a_broker_that_is_catching_up_makes_no_lasting_session)
{
    start_cluster(2);
    struct actor *known = connects(B, "client=known version=4");
    subscribes(known, "filter=t qos=1");
    stop_broker(B);
    struct actor *writer = connects(A, "client=writer clean");
    for (int i = 0; i < 30; i++)
        publishes(writer, "topic=backlog payload=x pad=200000 qos=1");
    net_delay(A, B, 300);
    start_broker(B);

    struct actor *unknown = dials(B, "client=unknown version=4");
    struct actor *clean   = dials(B, "client=clean version=4 clean");
    reconnects(known, B, NULL);
    receives(unknown, "CONNACK reason=3");
    is_disconnected(unknown);
    receives(clean, "CONNACK present=0 reason=0");
    receives(known, "CONNACK present=1 reason=0");
    expect_http(503, B, "GET /readyz", "");
    await_cluster();
    reconnects(unknown, B, "present=0");
}

/* The answer of A would wait behind the backlog, and B would send the will again from its record.
 */
SCENARIO(a_backlog_on_the_link_repeats_no_will)
{
    start_cluster(2);
    connects(A, "client=lamp clean " WILL);
    world_run_for(2000);
    net_narrow(A, B, 100000);
    for (int i = 0; i < 100; i++)
        post(A, text_of("%02500d", i));
    connects(B, "client=lamp clean");
    world_run_for(10000);
    expect_text(stored(B, "state"), "offline");
}

SCENARIOS_MAIN
