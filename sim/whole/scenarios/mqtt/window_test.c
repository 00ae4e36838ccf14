/* A client that states no Receive Maximum is sent as many messages as it can work off. */
#include "sim/whole/scenarios/kit.h"

static void
publish_jobs(int count)
{
    struct actor *shop = connects(A, "client=shop clean");
    for (int i = 0; i < count; i++)
        sends(shop, "PUBLISH topic=jobs payload=%d qos=1", i);
    for (int i = 0; i < count; i++)
        receives(shop, "PUBACK");
    disconnects(shop);
}

/* Connects a client whose session has a backlog. */
static struct actor *
returns_to_backlog(const char *fields, const char *filter, int count)
{
    start_cluster(1);
    struct actor *a = connects(A, "client=worker %s", fields);
    subscribes(a, "filter=%s qos=1", filter);
    disconnects(a);
    publish_jobs(count);
    reconnects(a, A, "present=1");
    return a;
}

/* Takes the messages that have arrived, acknowledges none, and returns their number. */
static int
take_waiting(struct actor *a)
{
    int count = 0;
    for (world_run_for(50); !is_text(next_packet(a), ""); count++)
        receives(a, "PUBLISH");
    return count;
}

static void
work_off(struct actor *a, int count, uint64_t each_ms)
{
    for (int i = 0; i < count; i++) {
        receives(a, "PUBLISH");
        world_run_for(each_ms);
        sends(a, "PUBACK");
    }
}

/* Returns the time that the client needs for these batches. */
static uint64_t
work_off_batches(struct actor *a, int batch_count, int size)
{
    uint64_t began_ms = world_now_ms();
    uint16_t ids[1000];
    for (int batch = 0; batch < batch_count; batch++) {
        for (int i = 0; i < size; i++)
            ids[i] = receives(a, "PUBLISH");
        for (int i = 0; i < size; i++)
            sends(a, "PUBACK id=%u", ids[i]);
    }
    return world_now_ms() - began_ms;
}

/* PINGRESP would wait behind half a minute of work. */
SCENARIO(a_slow_client_gets_about_a_second_of_work)
{
    struct actor *worker = returns_to_backlog("version=4", "jobs", 1500);
    work_off(worker, 200, 20);
    int ahead = take_waiting(worker);
    expect_that(ahead >= 20 && ahead <= 50);
}

/* The pauses of a handler would pass for those of a client that collects a batch. */
SCENARIO(a_very_slow_client_gets_20_messages)
{
    struct actor *worker = returns_to_backlog("version=4 keep_alive=60", "jobs", 500);
    work_off(worker, 10, 2000);
    expect_number(take_waiting(worker), 20);
}

/* A client that has given up its connection would be buried again on each new one. */
SCENARIO(a_resend_begins_with_a_small_window)
{
    struct actor *worker = returns_to_backlog("version=4", "jobs", 500);
    world_run_for(5000);
    expect_number(take_waiting(worker), 500);
    reconnects(worker, A, "present=1");
    expect_number(take_waiting(worker), 20);
    acknowledges(worker, true);
    for (uint16_t id = 1; id <= 20; id++)
        sends(worker, "PUBACK id=%u", id);
    expect_within(1000, str_holds(str_of(payloads(worker)), STR("499")));
}

/* A client that was fast with one burst would be buried by the next, which takes it longer. */
SCENARIO(the_window_starts_small_again_after_a_pause)
{
    struct actor *worker = returns_to_backlog("version=4", "jobs", 1000);
    expect_that(work_off_batches(worker, 100, 10) < 300);
    world_run_for(2000);
    publish_jobs(1000);
    expect_number(take_waiting(worker), 20);
}

/* The client would wait for the rest of its batch for ever, or once for each batch. */
SCENARIO(a_client_that_acknowledges_in_batches_waits_only_once)
{
    struct actor *worker = returns_to_backlog("version=4", "jobs", 5000);
    expect_that(work_off_batches(worker, 1, 500) < 2000);
    expect_that(work_off_batches(worker, 9, 500) < 200);
    world_run_for(10000);
    publish_jobs(1000);
    expect_that(work_off_batches(worker, 2, 500) < 200);
}

/* Each burst would have to open the window anew. */
SCENARIO(a_client_that_acknowledges_each_second_keeps_its_window)
{
    struct actor *worker = returns_to_backlog("version=4 keep_alive=60", "jobs", 800);
    for (int id = 1; id <= 800;) {
        int count = take_waiting(worker);
        world_run_for(1000);
        for (; count > 0; count--)
            sends(worker, "PUBACK id=%d", id++);
    }
    world_run_for(5000);
    publish_jobs(500);
    expect_number(take_waiting(worker), 500);
}

/* MQTT 3.1.1 has no Receive Maximum, so such a member would wait for ever. */
SCENARIO(a_member_of_a_share_may_acknowledge_in_batches)
{
    struct actor *worker = returns_to_backlog("version=4", "$share/s/jobs", 500);
    world_run_for(125000);
    expect_that(work_off_batches(worker, 10, 50) < 1000);
    world_run_for(10000);
    publish_jobs(500);
    expect_that(work_off_batches(worker, 10, 50) < 1000);
}

static struct actor *
is_flooded_with_qos_2(const char *options, int count)
{
    start_cluster(1);
    struct actor *worker = connects(A, "client=worker version=4 %s", options);
    struct actor *shop   = connects(A, "client=shop clean");
    subscribes(worker, "filter=jobs qos=2");
    for (int i = 0; i < count; i++)
        sends(shop, "PUBLISH topic=jobs payload=%d qos=2", i);
    return worker;
}

/* Its PUBCOMPs come in bursts, because each PUBREL waits behind the messages that were sent ahead.
 */
SCENARIO(a_slow_client_with_qos_2_is_not_buried_either)
{
    struct actor *worker = is_flooded_with_qos_2("", 1000);
    world_run_for(100);
    for (int packets = 0; packets < 600; packets++) {
        expect_within(1000, !is_text(next_packet(worker), ""));
        bool is_message = str_starts(str_of(next_packet(worker)), STR("PUBLISH"));
        receives(worker, is_message ? "PUBLISH" : "PUBREL");
        if (is_message)
            world_run_for(50);
        sends(worker, is_message ? "PUBREC" : "PUBCOMP");
    }
    int ahead = 0;
    for (world_run_for(50); !is_text(next_packet(worker), ""); ahead++)
        receives(worker,
                 str_starts(str_of(next_packet(worker)), STR("PUBLISH")) ? "PUBLISH" : "PUBREL");
    expect_that(ahead <= 40);
}

/* Its PUBRECs open the window, and no PUBCOMP would find it full and resume the delivery. */
SCENARIO(a_client_with_qos_2_goes_on_when_it_gets_faster)
{
    struct actor *worker = is_flooded_with_qos_2("clean keep_alive=60", 2000);
    world_run_for(1000);
    for (int i = 0; i < 20; i++) {
        receives(worker, "PUBLISH");
        world_run_for(100);
        sends(worker, "PUBREC");
    }
    for (int i = 0; i < 20; i++) {
        receives(worker, "PUBREL");
        sends(worker, "PUBCOMP");
    }
    world_run_for(100);
    acknowledges(worker, true);
    expect_within(5000, str_holds(str_of(payloads(worker)), STR("1999")));
}

SCENARIO(a_receive_maximum_applies_from_the_start)
{
    struct actor *worker = returns_to_backlog("expiry=60 receive_maximum=300", "jobs", 500);
    expect_number(take_waiting(worker), 300);
    receives_nothing(worker, 10000);
}

/* The first member would take the whole backlog, at once or during one long job. */
SCENARIO(all_members_of_a_share_get_work_from_a_backlog)
{
    struct actor *first = returns_to_backlog("version=4", "$share/s/jobs", 500);
    world_run_for(30000);
    expect_number(take_waiting(first), 20);
    struct actor *second = connects(A, "client=second version=4");
    subscribes(second, "filter=$share/s/jobs qos=1");
    expect_that(work_off_batches(second, 48, 10) < 1000);
}

/* A member with a long job would not get the command to stop it. */
SCENARIO(a_busy_member_of_a_share_gets_its_other_messages)
{
    struct actor *worker = returns_to_backlog("version=4", "$share/s/jobs", 100);
    expect_number(take_waiting(worker), 20);
    subscribes(worker, "filter=commands qos=1");
    expect_http(201, A, "POST /topics/commands", "stop");
    receives(worker, "PUBLISH payload=stop");
    receives_nothing(worker, 10000);
}

SCENARIOS_MAIN
