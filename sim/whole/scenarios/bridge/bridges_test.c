/* Bridges between clusters lose nothing, keep the order, and make a Hearsay hub store nothing
 * twice. */
#include "sim/whole/scenarios/kit_bridges.h"

/* ---- outages ---- */

SCENARIO(a_backlog_outlives_a_power_cut_and_an_outage)
{
    start_site_and_hub(1, "out = t/# -> site/t/#\nin-flight = 50");
    machine_kill(HUB);
    for (int i = 0; i < 300; i++)
        post(A, "t", text_of("%d", i));
    post(A, "other", "x");
    machine_cut_power(A);
    start_broker(A);
    world_run_for(60000);
    expect_text(retained(A, STATE), "0");
    expect_text(report_of(A, "backlog"), "300");
    start_broker(HUB);
    expect_soon(stored(HUB, "site/t"), stored(A, "t"));
    expect_soon(report_of(A, "backlog"), "0");
}

SCENARIO(reconnects_back_off_with_jitter)
{
    start_site_and_hub(1, "out = t");
    world_run_for(10000); /* a stable connection resets the backoff */
    machine_kill(HUB);
    world_run_for(100);
    uint64_t shortest_ms = UINT64_MAX, longest_ms = 0;
    for (int attempt = 0; attempt < 16; attempt++) {
        const char *failures = report_of(A, "failures");
        uint64_t    begin_ms = world_now_ms();
        expect_soon(is_text(report_of(A, "failures"), failures) ? "waits" : "failed", "failed");
        uint64_t delay_ms = world_now_ms() - begin_ms;
        expect_that(attempt > 0 || delay_ms < 1500);
        if (attempt < 6)
            continue;
        shortest_ms = delay_ms < shortest_ms ? delay_ms : shortest_ms;
        longest_ms  = delay_ms > longest_ms ? delay_ms : longest_ms;
    }
    expect_that(shortest_ms > 7000 && longest_ms < 17000 && longest_ms - shortest_ms > 1500);
}

/* Ten windows need ten round trips, and no new message has to push them. */
SCENARIO(a_backlog_drains_at_the_speed_of_the_link)
{
    start_site_and_hub(1, "out = t\nin-flight = 20");
    machine_kill(HUB);
    for (int i = 0; i < 200; i++)
        post(A, "t", "x");
    net_delay(HUB, A, 100);
    start_broker(HUB);
    expect_within(PATIENCE_MS, is_text(report_of(A, "state"), "up"));
    world_run_for(1300);
    expect_text(report_of(A, "sent"), "200");
}

/* A position that moved when a message was sent would lose this one. */
SCENARIO(a_message_without_an_acknowledgement_is_sent_again)
{
    start_site_and_hub(1, "out = t");
    struct actor *sensor = connects(A, "client=sensor");
    net_isolate(1u << HUB);
    sends(sensor, "PUBLISH topic=t payload=0 qos=0");
    publishes(sensor, "topic=t payload=1 qos=1");
    publishes(sensor, "topic=t payload=2 qos=2");
    world_run_for(15000);
    stop_broker(A);
    machine_cut_power(HUB);
    net_heal_all();
    start_broker(HUB);
    start_broker(A);
    expect_soon(stored(HUB, "t"), "0 1 2");
}

SCENARIO(a_hub_stores_a_repeat_once)
{
    start_site_and_hub(1, "out = t");
    struct actor *sensor = connects(A, "client=sensor");
    net_cut(HUB, A);
    sends(sensor, "PUBLISH topic=t payload=0 qos=0");
    publishes(sensor, "topic=t payload=1 qos=1");
    publishes(sensor, "topic=t payload=2 qos=2");
    expect_soon(stored(HUB, "t"), "0 1 2");
    machine_cut_power(HUB); /* after a kill, its kernel would still deliver the acknowledgements */
    start_broker(HUB);
    net_heal_all();
    post(A, "t", "3");
    expect_soon(stored(HUB, "t"), "0 1 2 3");
}

/* The hub's session still holds the packet id of "old", and would take "new" for its repeat. */
SCENARIO(a_packet_id_of_an_earlier_connection_swallows_no_message)
{
    start_site_and_hub(1, "out = t\nin = c");
    struct actor *sensor = connects(A, "client=sensor");
    net_cut(HUB, A);
    publishes(sensor, "topic=t payload=old qos=2 expiry=40");
    world_run_for(45000);
    publishes(sensor, "topic=t payload=new qos=2");
    net_heal_all();
    expect_soon(query(HUB, "SELECT body FROM log WHERE CAST(body AS TEXT) = 'new'"), "new");
}

SCENARIO(a_new_bridge_begins_before_the_first_acknowledged_message)
{
    open_site(1);
    start_cluster(1);
    post(A, "t", "before");
    set_bridge(A, HUB, "out = t");
    machine_reload(A);
    post(A, "t", "after");
    machine_cut_power(A);
    start_broker(A);
    start_broker(HUB);
    expect_soon(stored(HUB, "t"), "after");
}

SCENARIO(an_incoming_message_is_acknowledged_only_when_it_is_durable)
{
    start_site_and_hub(1, "in = c");
    disk_set_slow(A, 2000, 0);
    post(HUB, "c", "1");
    post(HUB, "c", "2");
    world_run_for(500);
    machine_cut_power(A);
    disk_set_slow(A, 0, 0);
    post(HUB, "c", "3");
    start_broker(A);
    expect_soon(stored(A, "c"), "1 2 3");
}

SCENARIO(a_full_disk_at_either_end_only_delays_messages)
{
    start_site_and_hub(1, "out = t\nin = c");
    for (int is_out = 0; is_out < 2; is_out++) {
        uint32_t    from = is_out ? A : HUB, to = is_out ? HUB : A;
        const char *topic = is_out ? "t" : "c";
        disk_set_full(to, true);
        world_run_for(3000);
        for (int i = 1; i <= 5; i++) {
            post(from, topic, text_of("%d", i));
            world_run_for(10000);
        }
        expect_text(stored(to, topic), "");
        disk_set_full(to, false);
        post(from, topic, "6");
        expect_soon(stored(to, topic), "1 2 3 4 5 6");
    }
    expect_text(stored(A, "$dead/up/t"), "");
}

SCENARIO(messages_that_retention_removed_are_counted)
{
    start_site_and_hub(1, "out = t");
    machine_set_option(A, "retention", "1m");
    machine_reload(A);
    machine_kill(HUB);
    for (int i = 0; i < 300; i++)
        post(A, "t", "x");
    world_run_for(300000);
    stop_broker(A);
    start_broker(A);
    start_broker(HUB);
    post(A, "t", "new");
    expect_soon(stored(HUB, "t"), "new");
    uint64_t removed;
    expect_that(str_to_u64(str_of(report_of(A, "removed")), &removed));
    expect_that(removed >= 300 && removed < 310); /* the broker's own messages count, too */
}

SCENARIO(an_idle_bridge_writes_nothing)
{
    start_site_and_hub(2, "out = t\nin = c");
    post(A, "t", "1");
    world_run_for(30000);
    const char *end = query(A, "SELECT max(lsn) FROM messages");
    world_run_for(150000);
    expect_text(query(A, "SELECT max(lsn) FROM messages"), end);
}

/* A key or a position that caused a commit would wear out the SD card of a small site. */
SCENARIO(bridged_qos_0_stays_deferred_at_both_ends)
{
    start_site_and_hub(1, "out = t");
    struct actor *sensor = connects(A, "client=sensor"), *reader = connects(HUB, "client=reader");
    subscribes(reader, "filter=t");
    sends(sensor, "PUBLISH topic=t payload=first"); /* a broker never defers its first one */
    receives(reader, "PUBLISH payload=first");
    disk_set_slow(A, 500, 0);
    disk_set_slow(HUB, 500, 0);
    for (int i = 0; i < 300; i++) {
        sends(sensor, "PUBLISH topic=t payload=%d", i);
        world_run_for(100);
        expect_that(*next_packet(reader) != '\0');
        receives(reader, "PUBLISH payload=%d", i);
    }
}

/* The first message has one copy, so acknowledging its repeat would break the promise of mqtt-acks.
 */
SCENARIO(a_repeat_waits_for_its_copies_at_the_hub)
{
    open_site(2);
    machine_set_option(A, "mqtt-acks", "2");
    set_bridge(C, A, "out = t");
    start_cluster(2);
    start_broker(C);
    disk_set_full(B, true);
    world_run_for(3000);
    post(C, "t", "1");
    world_run_for(60000);
    expect_text(stored(A, "t"), "1");
    expect_text(report_of(C, "sent"), "0");
    disk_set_full(B, false);
    expect_soon(report_of(C, "sent"), "1");
    expect_text(stored(B, "t"), "1");
}

SCENARIO(a_message_that_is_deleted_while_it_waits_is_not_sent)
{
    start_site_and_hub(1, "out = t");
    machine_kill(HUB);
    post(A, "t", "deleted");
    expect_http(200, A, "DELETE /topics/t", "");
    post(A, "t", "kept");
    start_broker(HUB);
    expect_soon(stored(HUB, "t"), "kept");
}

/* ---- which broker runs it ---- */

SCENARIO(another_broker_takes_over_and_keeps_the_bridge)
{
    start_site_and_hub(2, "out = t\nin = c");
    uint32_t first = find_runner(), second = A + B - first;
    post(second, "t", "1");
    expect_soon(stored(HUB, "t"), "1");
    machine_kill(first);
    post(second, "t", "2");
    post(HUB, "c", "on");
    expect_soon(stored(HUB, "t"), "1 2");
    start_broker(first);
    world_run_for(20000);
    expect_number(find_runner(), second);
    expect_text(stored(first, "c"), "on");
    expect_text(retained(first, STATE), "1");
}

/* A broker with a full disk gets no messages from its peers. */
SCENARIO(a_bridge_leaves_a_broker_with_a_full_disk)
{
    start_site_and_hub(2, "out = t");
    uint32_t full = find_runner();
    disk_set_full(full, true);
    world_run_for(3000);
    post(A + B - full, "t", "1");
    expect_soon(stored(HUB, "t"), "1");
    world_run_for(5000);
    expect_number(find_runner(), A + B - full);
}

/* With MQTT 3.1.1, the hub would store each repeat. */
SCENARIO(a_rolling_restart_repeats_nothing)
{
    start_site_and_hub(2, "out = t\nprotocol = 3.1.1");
    net_delay(HUB, A, 200);
    net_delay(HUB, B, 200);
    for (int i = 1; i <= 3; i++) {
        uint32_t runner = find_runner();
        post(runner, "t", text_of("%d", i));
        stop_broker(runner);
        start_broker(runner);
        world_run_for(10000);
    }
    expect_text(stored(HUB, "t"), "1 2 3");
}

SCENARIO(each_side_of_a_cut_delivers_its_own_messages)
{
    start_site_and_hub(2, "out = t/#");
    net_cut(A, B);
    net_cut(B, A);
    post(A, "t/a", "1");
    post(B, "t/b", "1");
    expect_soon(stored(HUB, "t/a"), "1");
    expect_soon(stored(HUB, "t/b"), "1");
    world_run_for(20000);
    net_heal_all();
    world_run_for(40000);
    find_runner();
    expect_text(query(HUB, "SELECT body FROM log WHERE topic LIKE 't/%%'"), "1 1");
    expect_text(retained(A, STATE), "1");
}

SCENARIO(a_bridge_without_a_broker_is_shown_as_down)
{
    start_site_and_hub(2, "out = t");
    set_bridge(B, HUB, NULL);
    machine_reload(B);
    expect_soon(report_of(A, "state"), "up");
    net_isolate(1u << B);
    expect_soon(retained(B, STATE), "0");
    net_heal_all();
    expect_soon(retained(B, STATE), "1");
    machine_kill(A);
    expect_soon(retained(B, STATE), "0");
}

/* ---- options ---- */

SCENARIO(a_bridge_needs_no_user_at_its_own_broker)
{
    start_site_and_hub(1, "in = c");
    post(A, "t\nHearsay-Retain: 1", "state");
    machine_set_option(A, "require-login", "yes");
    set_bridge(A, HUB, "in = c\nout = t");
    machine_reload(A);
    world_run_for(15000);
    post(HUB, "c", "1");
    expect_soon(stored(A, "c"), "1");
    expect_text(stored(HUB, "t"), "state");
}

SCENARIO(a_reload_keeps_the_position)
{
    start_site_and_hub(1, "out = t\nprotocol = 3.1.1");
    post(A, "t", "1");
    world_run_for(100);
    set_bridge(A, HUB, NULL);
    machine_reload(A);
    post(A, "t", "2");
    expect_soon(retained(A, STATE), "");
    post(A, "u\nHearsay-Retain: 1", "state");
    set_bridge(A, HUB, "out = t\nprotocol = 3.1.1");
    machine_reload(A);
    expect_soon(stored(HUB, "t"), "1 2");
    set_bridge(A, HUB, "out = t\nout = u\nprotocol = 3.1.1");
    machine_reload(A);
    post(A, "t", "3");
    expect_soon(stored(HUB, "t"), "1 2 3");
    expect_text(retained(HUB, "u"), "state");
}

static void
expect_start(const char *start, const char *messages)
{
    open_site(1);
    start_cluster(1);
    start_broker(HUB);
    post(A, "t/lamp\nHearsay-Retain: 1", "on");
    post(A, "t/lamp\nHearsay-Retain: 1", "off");
    post(A, "t/x", "old");
    world_run_for(60000);
    post(A, "t/x", "recent");
    set_bridge(A, HUB, text_of("out = t/#\nstart = %s", start));
    machine_reload(A);
    post(A, "t/x", "new");
    expect_soon(query(HUB, "SELECT body FROM log WHERE topic LIKE 't/%%' ORDER BY lsn"), messages);
    expect_text(retained(HUB, "t/lamp"), "off");
}

SCENARIO(a_new_bridge_sends_the_retained_messages_first)
{
    expect_start("latest", "off new");
}

SCENARIO(a_retained_message_does_not_overtake_its_history)
{
    expect_start("earliest", "on off old recent new");
}

SCENARIO(a_bridge_starts_at_a_time)
{
    expect_start("30s", "off recent new");
}

static void
expect_ten_a_second(const char *limit)
{
    start_site_and_hub(1, text_of("out = t\nprotocol = 3.1.1\n%s", limit));
    struct actor *sensor = connects(A, "client=sensor");
    for (int i = 0; i < 100; i++)
        sends(sensor, "PUBLISH topic=t payload=x pad=92 qos=1"); /* 100 bytes with MQTT 3.1.1 */
    world_run_for(4850);
    expect_text(query(HUB, "SELECT count(*) FROM log WHERE topic = 't'"), "50");
}

SCENARIO(the_rate_is_limited_in_messages)
{
    expect_ten_a_second("rate = 10");
}

SCENARIO(the_rate_is_limited_in_bytes)
{
    expect_ten_a_second("byte-rate = 1000");
}

/* ---- refusals ---- */

#define ADMIN_SECRET "secret-of-the-hub"

/* The bridge has no login, so it has the rights of `anonymous`. */
static void
allow_at_hub(const char *filter, bool is_first)
{
    if (is_first)
        expect_http(200, HUB, "POST /users/ada", new_user(ADMIN_SECRET, "\"role\":\"admin\""));
    log_in(ADMIN_SECRET);
    expect_http(200, HUB, "POST /users/anonymous",
                text_of("{%s\"publish\":[\"%s\"]}", is_first ? "\"add\":true," : "", filter));
    log_in(NULL);
    world_run_for(5000);
}

SCENARIO(any_number_of_forbidden_messages_blocks_no_other)
{
    start_site_and_hub(1, "out = #\nin-flight = 8");
    allow_at_hub("good", true);
    for (int i = 0; i < 200; i++)
        post(A, "bad", text_of("%d", i));
    world_run_for(60000);
    expect_text(stored(A, "$dead/up/bad"), "");
    expect_text(report_of(A, "state"), "paused");
    post(A, "good", "1");
    post(A, "bad", "last");
    post(A, "good", "2");
    world_run_for(2000);
    expect_text(stored(HUB, "good"), "1 2");
    expect_text(stored(A, "$dead/up/bad"), stored(A, "bad"));
    expect_text(report_of(A, "state"), "up");
}

SCENARIO(a_hub_that_refuses_everything_gets_everything_later)
{
    start_site_and_hub(1, "out = t\nin-flight = 8");
    allow_at_hub("other", true);
    for (int i = 0; i < 100; i++) {
        post(A, "t", text_of("%d", i));
        world_run_for(500);
    }
    allow_at_hub("t", false);
    expect_soon(stored(HUB, "t"), stored(A, "t"));
    expect_text(stored(A, "$dead/up/t"), "");
}

static void
refuse_all_and_then_allow_good(void)
{
    start_site_and_hub(1, "out = #");
    allow_at_hub("other", true);
    for (int i = 1; i <= 3; i++) {
        post(A, "bad", "x");
        post(A, "worse", "x");
        post(A, "good", text_of("%d", i));
    }
    world_run_for(60000);
    allow_at_hub("good", false);
}

SCENARIO(a_new_probe_does_not_overtake_messages_that_are_allowed_by_now)
{
    refuse_all_and_then_allow_good();
    post(A, "good", "4");
    expect_soon(stored(HUB, "good"), "1 2 3 4");
}

SCENARIO(a_forbidden_message_does_not_block_earlier_probes)
{
    refuse_all_and_then_allow_good();
    expect_soon(stored(HUB, "good"), "1 2 3");
    expect_soon(stored(A, "$dead/up/bad"), "x x x");
}

SCENARIO(probes_do_not_send_a_whole_backlog_at_once)
{
    start_site_and_hub(1, "out = #\nin-flight = 1");
    allow_at_hub("good", true);
    struct actor *sensor = connects(A, "client=sensor");
    machine_pause(HUB);
    for (int i = 0; i < 12; i++)
        publishes(sensor, "topic=bad payload=x pad=100000 qos=1");
    post(A, "good", "1");
    machine_resume(HUB);
    world_run_for(3000);
    expect_text(stored(HUB, "good"), "");
    expect_soon(stored(HUB, "good"), "1");
}

/* A hub that starts from a copy of the site's disk would take every message for a loop. */
SCENARIO(a_bridge_into_its_own_cluster_drops_nothing)
{
    open_site(2);
    set_bridge(A, B, "out = t -> u");
    start_cluster(2);
    post(A, "t", "1");
    world_run_for(10000);
    expect_text(report_of(A, "state"), "down");
    expect_text(report_of(A, "backlog"), "1");
}

/* ---- loops ---- */

static void
expect_ring(const char *lines)
{
    open_site(1);
    for (uint32_t i = A; i <= C; i++) {
        set_bridge(i, (i + 1) % 3, lines);
        start_broker(i);
    }
    world_run_for(5000);
    for (uint32_t i = A; i <= C; i++) {
        struct actor *sensor = connects(i, "client=sensor");
        sends(sensor, "PUBLISH topic=t payload=%c0 qos=0", 'a' + i);
        publishes(sensor, "topic=t payload=%c1 qos=1", 'a' + i);
        publishes(sensor, "topic=t payload=%c2 qos=2", 'a' + i);
    }
    world_run_for(15000);
    for (uint32_t i = A; i <= C; i++)
        expect_text(sorted(stored(i, "t")), "a0 a1 a2 b0 b1 b2 c0 c1 c2");
}

SCENARIO(a_ring_of_outgoing_bridges_stores_each_message_once)
{
    expect_ring("out = #");
}

SCENARIO(a_ring_of_incoming_bridges_stores_each_message_once)
{
    expect_ring("in = #");
}

SCENARIO(a_ring_in_both_directions_stores_each_message_once)
{
    expect_ring("out = #\nin = #");
}

/* ---- random faults ---- */

static void
cause_fault(void)
{
    uint32_t broker = (uint32_t)world_random(3),
             other  = (broker + 1 + (uint32_t)world_random(2)) % 3;
    switch (world_random(6)) {
    case 0:
        machine_kill(broker);
        break;
    case 1:
        machine_cut_power(broker);
        break;
    case 2:
        stop_broker(broker);
        break;
    case 3:
        net_cut(broker, other);
        break;
    case 4:
        net_isolate(1u << broker);
        break;
    default:
        net_reset(broker, other);
    }
}

static const char *const topic_at[] = {"t/a", "t/b", "c"};

/* The answers do not matter: the far side has to get whatever the broker has stored. */
static void
publish_everywhere(int *number)
{
    for (int i = 0; i < 9; i++) {
        uint32_t broker = (uint32_t)i % 3;
        if (machine_state(broker) != MACHINE_RUNNING)
            continue;
        struct request *r = http_begin(broker, text_of("POST /topics/%s", topic_at[broker]),
                                       text_of("%d", ++*number));
        status_of(r);
        hang_up(r);
        world_run_for(world_random(10));
    }
}

static void
expect_all_through_faults(const char *lines)
{
    int number = 0;
    start_site_and_hub(2, lines);
    for (int round = 0; round < 40; round++) {
        net_delay(HUB, (uint32_t)world_random(2), 50);
        net_delay((uint32_t)world_random(2), HUB, 50);
        publish_everywhere(&number);
        cause_fault();
        publish_everywhere(&number);
        world_run_for(world_random(12000));
        net_heal_all();
        for (uint32_t i = A; i <= HUB; i++)
            if (machine_state(i) == MACHINE_DOWN)
                start_broker(i);
        world_run_for(world_random(8000));
    }
    expect_soon(stored(HUB, "t/a"), stored(A, "t/a"));
    expect_soon(stored(HUB, "t/b"), stored(B, "t/b"));
    /* A repeat may reach a broker of the site that lacks the first. */
    expect_soon(query(A, "SELECT DISTINCT body FROM log WHERE topic = 'c' ORDER BY body + 0"),
                stored(HUB, "c"));
    expect_that(strlen(stored(HUB, "t/a")) > 500);
}

SCENARIO(every_message_arrives_through_random_faults)
{
    expect_all_through_faults("out = t/#\nin = c\ntimeout = 5s");
}

SCENARIO(every_message_arrives_through_random_faults_with_qos_2)
{
    expect_all_through_faults("out = t/#\nin = c\ntimeout = 5s\nqos = 2");
}

SCENARIOS_MAIN
