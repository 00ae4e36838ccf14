/* A session belongs to the user who created it, also while the cluster has faults. */
#include "sim/whole/scenarios/kit.h"

#define ADA "secret-of-ada-0123456789abcdef"
#define AS_OWNER "expiry=3600 user=owner password=secret-of-owner"
#define AS_OTHER "expiry=3600 user=other password=secret-of-other"
#define RIGHTS "\"publish\":[\"#\"],\"subscribe\":[\"#\"]"

/* Starts a cluster with the ordinary users "owner" and "other".  Requests log in as an
 * administrator. */
static void
start_with_users(uint32_t brokers)
{
    start_cluster(brokers);
    expect_http(200, A, "POST /users/ada", new_user(ADA, "\"role\":\"admin\""));
    log_in(ADA);
    expect_http(200, A, "POST /users/owner", new_user("secret-of-owner", RIGHTS));
    expect_http(200, A, "POST /users/other", new_user("secret-of-other", RIGHTS));
    world_run_for(1000);
}

/* A broker that cannot read the record of a user would give that user's sessions to anybody. */
SCENARIO(an_unreadable_owner_is_not_a_removed_one)
{
    start_with_users(1);
    disconnects(connects(A, "client=lamp " AS_OWNER));
    stop_broker(A);
    disk_back_up(A);
    disk_damage_record(A, "\"name\":\"owner\"");
    start_broker(A);
    struct actor *other = dials(A, "client=lamp " AS_OTHER);
    receives(other, "CONNACK reason=0x87");

    stop_broker(A);
    disk_restore(A, A);
    start_broker(A);
    expect_http(200, A, "DELETE /users/owner", "");
    reconnects(other, A, "present=0");
}

/* The replica of a session would go to another user, if no record names the owner. */
SCENARIO(a_replica_is_for_its_owner_alone)
{
    start_with_users(2);
    older_broker_links(A, STR(""));
    struct actor *lamps[2];
    for (int i = 0; i < 2; i++) {
        lamps[i] = connects(A, "client=lamp%d " AS_OWNER, i);
        subscribes(lamps[i], "filter=t%d qos=2", i);
        sends(lamps[i], "PUBLISH topic=t%d payload=x qos=2 id=300", i);
    }
    world_run_for(100);
    machine_kill(A);
    expect_text(query(B, "SELECT key FROM records WHERE key LIKE 'mqtt/%%'"), "");
    receives(dials(B, "client=lamp0 " AS_OTHER), "CONNACK present=0 reason=0");
    reconnects(lamps[1], B, "present=1");
}

/* A user who takes a client id on the other side of a cut could disconnect the owner when the cut
 * heals, or keep the owner from its session afterwards. */
SCENARIO(a_cut_costs_the_owner_nothing)
{
    start_with_users(2);
    net_isolate(1 << A);
    world_run_for(10000);
    struct actor *lamp = connects(A, "client=lamp " AS_OWNER);
    for (int i = 0; i < 20; i++) /* the connection at B gets the higher stamp */
        expect_http(201, B, "POST /topics/noise", "x");
    connects(B, "client=lamp " AS_OTHER);
    net_heal_all();
    await_cluster();
    receives_nothing(lamp, 5000);
    disconnects(lamp);
    reconnects(lamp, A, "present=1");
}

SCENARIOS_MAIN
