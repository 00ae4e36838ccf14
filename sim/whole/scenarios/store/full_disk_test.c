/* A broker whose disk is full or failing. */
#include "sim/whole/scenarios/kit.h"

/* The broker would retry the records of a handover without a pause, and use a whole core. */
SCENARIO(a_handover_waits_idly_for_the_disk)
{
    start_cluster(2);
    struct actor *lamp = connects(A, "client=lamp expiry=3600");
    subscribes(lamp, "filter=t qos=1");
    disk_set_full(A, true);
    expect_within(PATIENCE_MS, status_of(http_begin(A, "POST /topics/u", "x")) == 507);
    reconnects(lamp, B, "present=1");
    world_run_for(10000);
    disk_set_full(A, false);
    expect_within(PATIENCE_MS, status_of(http_begin(A, "POST /topics/t", "on")) == 201);
    receives(lamp, "PUBLISH payload=on");
}

/* The failing disk keeps identifiers that the client has released.  After a restart, new messages
 * with them would be acknowledged and dropped.  One identifier is in the row, and one only in the
 * log. */
SCENARIO(an_unsaved_pubrel_does_not_swallow_a_new_message)
{
    start_cluster(1);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    sends(meter, "PUBLISH topic=t payload=1 qos=2 id=1");
    receives(meter, "PUBREC id=1");
    world_run_for(1000);
    sends(meter, "PUBLISH topic=t payload=2 qos=2 id=2");
    receives(meter, "PUBREC id=2");
    disk_set_failing(A, 100);
    for (int id = 1; id <= 2; id++) {
        sends(meter, "PUBREL id=%d", id);
        receives_nothing(meter, 100); /* this client gives up waiting for PUBCOMP */
    }
    machine_kill(A);
    disk_set_failing(A, 0);
    start_broker(A);
    reconnects(meter, A, "present=1");
    publishes(meter, "topic=t payload=3 qos=2 id=1 dup=1");
    publishes(meter, "topic=t payload=4 qos=2 id=2");
    expect_text(stored(A, "t"), "1 2 3 4");
}

/* A withheld PUBCOMP would hold up the client's other packets, or would never be sent. */
SCENARIO(only_pubcomp_waits_for_a_failing_disk)
{
    open_cluster(1, false);
    machine_set_option(A, "[topic \"now\"]\nstore", "no");
    start_cluster(1);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    struct actor *other = connects(A, "client=other");
    subscribes(meter, "filter=now qos=2");
    sends(meter, "PUBLISH topic=t payload=x qos=2 id=7");
    receives(meter, "PUBREC id=7");
    disk_set_failing(A, 100);
    sends(meter, "PUBREL id=7");
    receives_nothing(meter, 3000);
    publishes(other, "topic=now payload=y qos=2");
    accepts(meter, "payload=y qos=2");
    sends(meter, "UNSUBSCRIBE filter=now");
    receives(meter, "UNSUBACK");
    publishes(meter, "topic=now payload=z qos=2 id=8"); /* the disk never had this identifier */
    disk_set_failing(A, 0);
    receives(meter, "PUBCOMP id=7 reason=0");
}

/* The PUBCOMPs that wait for the disk would take memory without a limit. */
SCENARIO(a_client_is_owed_a_limited_number_of_pubcomps)
{
    start_cluster(1);
    struct actor *meter = connects(A, "client=meter expiry=3600");
    disk_set_failing(A, 100);
    for (int id = 1; id <= UINT16_MAX; id++) {
        sends(meter, "PUBREL id=%d", id);
        if (id % 1000 == 0)
            world_run_for(10);
    }
    receives_nothing(meter, 1000);
    sends(meter, "PUBREL id=1");
    is_disconnected(meter);
}

/* ---- QoS 0 messages bypass the disk ---- */

static void
set_full(uint32_t broker, bool is_full)
{
    disk_set_full(broker, is_full);
    expect_within(PATIENCE_MS,
                  status_of(http_begin(broker, "POST /topics/u", "x")) == (is_full ? 507 : 201));
    world_run_for(1000);
}

static struct actor *
listens(uint32_t broker, const char *client, const char *filter)
{
    struct actor *a = connects(broker, "client=%s", client);
    subscribes(a, "filter=%s qos=1", filter);
    acknowledges(a, true);
    world_run_for(1000);
    return a;
}

static void
says(struct actor *a, const char *fields)
{
    publishes(a, "%s", fields);
    world_run_for(200);
}

/* A lamp would miss commands while the disk is full, or carry them out again afterwards. */
SCENARIO(commands_pass_a_full_disk_once)
{
    start_cluster(2);
    struct actor   *near = listens(A, "near", "t"), *far = listens(B, "far", "t");
    struct actor   *hub = connects(A, "client=hub"), *phone = connects(B, "client=phone");
    struct request *poll = http_begin(B, "GET /topics/t?wait=30", "");
    set_full(A, true);
    says(hub, "topic=t payload=1 qos=0");
    expect_that(!is_answered(poll)); /* it gets only messages that are on disk */
    says(phone, "topic=t payload=2 qos=0");
    says(phone, "topic=t payload=3 qos=1");
    expect_text(payloads(near), "1 2");
    set_full(A, false);
    says(phone, "topic=t payload=4 qos=0");
    expect_within(PATIENCE_MS, is_text(stored(A, "t"), "2 3 4"));
    expect_text(payloads(near), "1 2 3 4");
    expect_text(payloads(far), "1 2 3 4");
}

/* The commands that are on their way to the disk when it fails would be lost or repeated. */
SCENARIO(commands_survive_the_commit_that_fails)
{
    start_cluster(2);
    struct actor *near = listens(A, "near", "t"), *far = listens(B, "far", "t");
    struct actor *hub = connects(A, "client=hub");
    says(hub, "topic=t payload=1 qos=1");
    disk_set_failing(A, 100);
    sends(hub, "PUBLISH topic=u payload=urgent qos=1");
    sends(hub, "PUBLISH topic=t payload=2 qos=0");
    world_run_for(500);
    expect_text(payloads(near), "1 2");
    disk_set_failing(A, 0);
    expect_within(PATIENCE_MS, is_text(stored(A, "t"), "1 2"));
    world_run_for(1000);
    expect_text(payloads(near), "1 2");
    expect_text(payloads(far), "1 2");
}

/* New subscribers would get an old state, or the state would be lost or repeated. */
SCENARIO(retained_messages_wait_for_room)
{
    start_cluster(2);
    struct actor *hub = connects(A, "client=hub"), *phone = connects(B, "client=phone");
    says(hub, "topic=s/a payload=old qos=1 retain=1");
    says(hub, "topic=s/b payload=deleted qos=1 retain=1");
    says(hub, "topic=s/c payload=c qos=1 retain=1");
    set_full(A, true);
    says(hub, "topic=s/a payload=replaced qos=0 retain=1");
    says(hub, "topic=s/a payload=a qos=0 retain=1");
    says(hub, "topic=s/b payload= qos=0 retain=1");
    says(phone, "topic=s/d payload=d qos=0 retain=1");
    struct actor *near = listens(A, "near", "s/#"), *far = listens(B, "far", "s/#");
    expect_text(payloads(near), "a c d");
    set_full(A, false);
    expect_within(PATIENCE_MS, is_text(stored(B, "s/a"), "old a"));
    world_run_for(1000);
    expect_text(retained(A, "s/b"), "");
    expect_text(payloads(near), "a c d");
    expect_text(payloads(far), "a c d");
}

/* The message that has waited would get a new stamp, and win over a newer one. */
SCENARIO(a_waiting_retained_message_yields_to_a_newer_one)
{
    start_cluster(2);
    struct actor *hub = connects(A, "client=hub"), *phone = connects(B, "client=phone");
    set_full(A, true);
    says(hub, "topic=s payload=older qos=0 retain=1");
    says(phone, "topic=s payload=newer qos=1 retain=1");
    set_full(A, false);
    world_run_for(5000);
    expect_text(stored(A, "s"), "newer");
    expect_text(payloads(listens(A, "near", "s")), "newer");
}

/* A subscriber would believe the older state, which reaches it after the newer one. */
SCENARIO(a_subscriber_ends_with_the_newest_state)
{
    start_cluster(2);
    struct actor *near = listens(A, "near", "s"), *phone = connects(B, "client=phone");
    subscribes(near, "filter=s qos=1 retain_handling=2"); /* its session owes it no winners */
    set_full(A, true);
    says(phone, "topic=s payload=offline qos=1 retain=1");
    says(phone, "topic=s payload=online qos=0 retain=1");
    set_full(A, false);
    expect_within(PATIENCE_MS, is_text(payloads(near), "online offline online"));
}

/* A share would get a message as a live one, and again from the log. */
SCENARIO(a_share_gets_each_message_once_despite_a_full_disk)
{
    start_cluster(2);
    struct actor *worker = listens(A, "worker", "$share/g/t");
    struct actor *hub = connects(A, "client=hub"), *phone = connects(B, "client=phone");
    set_full(A, true);
    says(hub, "topic=t payload=1 qos=0 retain=1");
    says(phone, "topic=t payload=2 qos=0");
    set_full(A, false);
    world_run_for(15000);
    expect_text(retained(B, "t"), "1");
    expect_text(payloads(worker), "1 2");
}

/* A device would not appear online, or would stay online after its will. */
SCENARIO(a_birth_passes_a_full_disk_and_yields_to_the_will)
{
    start_cluster(2);
    struct actor *far  = listens(B, "far", "s");
    struct actor *lamp = connects(A, "client=lamp will_topic=s will_payload=offline will_retain=1");
    set_full(A, true);
    says(lamp, "topic=s payload=online qos=0 retain=1");
    expect_text(payloads(far), "online");
    resets(lamp);
    world_run_for(1000);
    set_full(A, false);
    world_run_for(15000);
    expect_text(retained(B, "s"), "offline");
    expect_text(payloads(far), "online offline");
}

/* Each SUBSCRIBE would cost a commit, or would miss the newest state. */
SCENARIO(a_deferred_retained_message_is_read_without_a_commit)
{
    start_cluster(1);
    struct actor *hub = connects(A, "client=hub");
    for (int i = 0; i < 35; i++) /* uses up the commits that a quiet broker has saved */
        says(hub, "topic=u payload=x qos=0");
    says(hub, "topic=s payload=old qos=1 retain=1");
    says(hub, "topic=s payload=new qos=0 retain=1");
    expect_text(payloads(listens(A, "near", "s")), "new");
    expect_text(retained(A, "s"), "old");
}

static void
count_lines(void *ctx, struct str bytes)
{
    for (size_t i = 0; i < bytes.n; i++)
        *(uint32_t *)ctx += bytes.p[i] == '\n';
}

static void
fail_on_close(void *ctx, enum line_end why)
{
    (void)ctx;
    kit_fail("the broker has closed the connection of a JSON subscriber (%d)", why);
}

/* Two readers with the same filter would share their output, although only the early one gets the
 * messages that bypass the disk.  The broker would abort. */
SCENARIO(early_and_durable_readers_share_no_live_output)
{
    static const struct line_events events = {.bytes = count_lines, .closed = fail_on_close};
    static uint32_t                 lines[3];
    open_cluster(1, false);
    machine_set_option(A, "[topic \"t/live\"]\nstore", "no");
    start_cluster(1);
    struct actor *hub = connects(A, "client=hub");
    for (uint32_t i = 0; i < 3; i++) {
        line_send(
            line_open(SITE_OUTSIDE, A, &events, &lines[i]),
            str_of(text_of("{\"type\":\"subscribe\",\"topic\":\"t/#\",\"early\":%d}\n", i != 1)));
        world_run_for(100);
        lines[i] = 0;
    }
    set_full(A, true);
    sends(hub, "PUBLISH topic=t/live payload=1 qos=0");
    says(hub, "topic=t/stored payload=2 qos=0");
    expect_number(lines[0], 2);
    expect_number(lines[1], 1);
    expect_number(lines[2], 2);
}

SCENARIOS_MAIN
