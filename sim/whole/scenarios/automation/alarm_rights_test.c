/* A reader that began before an alarm existed gets no states of topics that it may not read. */
#include "sim/whole/scenarios/kit.h"

#include <string.h>

enum { SETTLE_MS = 3000 };

#define GUEST "user=guest password=guest-secret"

static void
start_with_guest(void)
{
    open_cluster(1, true);
    start_cluster(1);
    expect_http(200, A, "POST /users/admin", new_user("admin-secret", "\"role\":\"admin\""));
    log_in("admin-secret");
    expect_http(200, A, "POST /users/guest",
                new_user("guest-secret", "\"subscribe\":[\"$alarms/#\"]"));
    expect_http(200, A, "POST /groups/g?topic=$alarms/%23", "");
    log_in("guest-secret");
}

static void
add_alarm(void)
{
    world_run_for(100);
    machine_set_sections(A, "[alarm \"a\"]\ntopic = safe\nwhen = value() > 0\n");
    machine_reload(A);
}

static void
raise_new_alarm(void)
{
    add_alarm();
    world_run_for(SETTLE_MS);
    log_in("admin-secret");
    expect_http(201, A, "POST /topics/safe", "1");
    expect_within(PATIENCE_MS, *stored(A, "$alarms/a/safe") != '\0');
}

static void
expect_state_in_group(void)
{
    struct request *take = expect_http(200, A, "POST /groups/g/take?wait=5", "");
    expect_text(member_of(take, "messages.0.attempt"), "1");
}

SCENARIO(a_waiting_take_leaves_the_state_to_other_workers)
{
    start_with_guest();
    struct request *take = http_begin(A, "POST /groups/g/take?wait=20", "");
    raise_new_alarm();
    expect_number(status_of(take), 204);
    expect_state_in_group();
}

SCENARIO(an_mqtt_worker_leaves_the_state_to_other_workers)
{
    start_with_guest();
    struct actor *guest = connects(A, "client=guest " GUEST);
    subscribes(guest, "filter=$share/g/$alarms/# qos=1");
    raise_new_alarm();
    receives_nothing(guest, SETTLE_MS);
    expect_state_in_group();
}

SCENARIO(a_share_gives_the_state_to_a_member_with_the_right)
{
    start_with_guest();
    struct actor *guest = connects(A, "client=guest " GUEST);
    struct actor *admin = connects(A, "client=admin user=admin password=admin-secret");
    subscribes(guest, "filter=$share/team/$alarms/# qos=1");
    subscribes(admin, "filter=$share/team/$alarms/# qos=1");
    raise_new_alarm();
    receives(admin, "PUBLISH topic=$alarms/a/safe");
    receives_nothing(guest, SETTLE_MS);
}

SCENARIO(subscribers_do_not_get_the_state)
{
    start_with_guest();
    struct actor *here = connects(A, "client=here " GUEST);
    struct actor *away = connects(A, "client=away expiry=3600 " GUEST);
    subscribes(here, "filter=$alarms/# qos=0");
    subscribes(away, "filter=$alarms/# qos=1");
    disconnects(away);
    struct request *poll = http_begin(A, "GET /topics/$alarms/%23?wait=20", "");
    raise_new_alarm();
    reconnects(away, A, "present=1");
    receives_nothing(here, SETTLE_MS);
    receives_nothing(away, SETTLE_MS);
    expect_number(status_of(poll), 204);
}

/* These reads wait for the commit of a message that has just arrived. */
SCENARIO(reads_that_wait_for_the_disk_are_judged_again)
{
    start_with_guest();
    struct actor *admin = connects(A, "client=admin user=admin password=admin-secret");
    for (int i = 0; i < 50; i++) { /* only a busy broker defers its commits */
        sends(admin, "PUBLISH topic=noise payload=x");
        world_run_for(10);
    }
    disk_set_slow(A, SETTLE_MS, 0);
    sends(admin, "PUBLISH topic=$alarms/a/safe payload=open retain=1");
    world_run_for(100);
    struct request *range    = http_begin(A, "GET /topics/$alarms/%23?last=5", "");
    struct request *latest   = http_begin(A, "GET /latest/$alarms/a/safe", "");
    struct request *standing = http_begin(A, "GET /retained/$alarms/%23", "");
    add_alarm();
    expect_number(status_of(range), 503);
    expect_number(status_of(latest), 404);
    expect_that(status_of(standing) == 200 && !strstr(body_of(standing), "open"));
}

static void
expect_state_shown(const char *secret, bool is_shown)
{
    static const char *const requests[] = {
        "GET /alarms", "GET /retained/$alarms/a/door", "GET /latest/$alarms/a/door",
        "GET /topics/$alarms/a/door?last=5", "GET /topics/$alarms/%23?cursor=earliest&wait=0"};
    log_in(secret);
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        struct request *r = http_begin(B, requests[i], "");
        expect_number(status_of(r) == 200 && strstr(body_of(r), "gold"), is_shown);
    }
}

/* Broker B lacks the section, and the old state still quotes the topic after a change. */
SCENARIO(a_state_needs_the_right_to_each_topic_that_its_alarm_has_read)
{
    static const char alarm[] = "[alarm \"a\"]\ntopic = door\nwhen = value() > 0\n";
    open_cluster(2, true);
    machine_set_sections(A, text_of("%smessage = text_of('safe')\n", alarm));
    start_cluster(2);
    expect_http(200, A, "POST /users/admin", new_user("admin-secret", "\"role\":\"admin\""));
    log_in("admin-secret");
    expect_http(200, A, "POST /users/guest", new_user("guest-secret", "\"subscribe\":[\"door\"]"));
    expect_http(200, A, "POST /users/owner",
                new_user("owner-secret", "\"subscribe\":[\"door\",\"safe\"]"));
    expect_http(201, A, "POST /topics/safe", "gold");
    expect_http(201, A, "POST /topics/door", "1");
    expect_within(PATIENCE_MS, *stored(B, "$alarms/a/door") != '\0');
    expect_state_shown("owner-secret", true);
    expect_state_shown("guest-secret", false);
    machine_set_sections(A, alarm);
    for (uint32_t broker = A; broker <= B; broker++) {
        stop_broker(broker);
        start_broker(broker);
        world_run_for(UINT64_C(3) * SETTLE_MS);
    }
    expect_state_shown("owner-secret", true);
    expect_state_shown("guest-secret", false);
}

SCENARIO(a_state_needs_the_right_to_all_topics_of_its_device)
{
    open_cluster(2, true);
    machine_set_sections(A, "[alarm a]\ntopic = door\nwhen = value() > 0\nno-data = 1s\n"
                            "device = safe/+\ntitle = gold\n");
    start_cluster(2);
    expect_http(200, A, "POST /users/admin", new_user("admin-secret", "\"role\":\"admin\""));
    log_in("admin-secret");
    expect_http(200, A, "POST /users/guest",
                new_user("guest-secret", "\"subscribe\":[\"door\",\"safe/1\"]"));
    expect_http(200, A, "POST /users/owner",
                new_user("owner-secret", "\"subscribe\":[\"door\",\"safe/#\"]"));
    world_run_for(SETTLE_MS);
    expect_within(PATIENCE_MS, *stored(B, "$alarms/a/door") != '\0');
    expect_state_shown("owner-secret", true);
    expect_state_shown("guest-secret", false);
}

SCENARIOS_MAIN
