/* A broker that has just started checks no login against the users that it had when it stopped. */
#include "sim/whole/scenarios/kit.h"

#define ADA "secret-of-ada-0123456789abcdef"
#define GUEST "secret-of-guest-0123456789abcdef"
#define ADMIN "\"role\":\"admin\""

/* Starts a closed cluster with the administrators ada and guest.  Requests log in as ada. */
static void
start_closed_cluster(uint32_t brokers)
{
    start_cluster(brokers);
    expect_http(200, A, "POST /users/ada", new_user(ADA, ADMIN));
    expect_http(200, A, "POST /users/guest", new_user(GUEST, ADMIN));
    log_in(ADA);
    expect_http(200, A, "POST /users/anonymous", "{\"add\":true}");
    world_run_for(1000);
}

/* A removed administrator could log in, and add another one, at a broker that has just started. */
SCENARIO(logins_wait_for_the_users_of_the_cluster)
{
    start_closed_cluster(2);
    stop_broker(B);
    expect_http(200, A, "DELETE /users/guest", "");
    machine_pause(A);
    start_broker(B);

    struct request *of_ada = http_begin(B, "GET /users", "");
    expect_http(200, B, "GET /cluster", ""); /* that login must not count for later requests */
    log_in(GUEST);
    struct request *change = http_begin(B, "POST /users/spare", new_user("spare", ADMIN));
    struct request *read   = http_begin(B, "GET /users", "");
    struct actor   *guest  = dials(B, "client=guest user=guest password=" GUEST);
    expect_http(200, B, "GET /healthz", "");
    expect_http(503, B, "GET /readyz", "");
    receives_nothing(guest, 3000);

    machine_resume(A);
    expect_number(status_of(change), 401);
    expect_number(status_of(read), 401);
    receives(guest, "CONNACK reason=0x86");
    expect_number(status_of(of_ada), 200);
}

/* Two brokers that start together would confirm each other's stale users. */
SCENARIO(a_peer_that_has_just_started_is_not_enough)
{
    start_closed_cluster(3);
    stop_broker(B);
    stop_broker(C);
    expect_http(200, A, "DELETE /users/guest", "");
    net_delay(A, B, 100);
    net_delay(A, C, 100);
    start_broker(B);
    start_broker(C);
    log_in(GUEST);
    expect_http(401, B, "GET /users", "");
}

/* A broker that was down while its cluster was closed would serve strangers after its start. */
SCENARIO(a_broker_that_was_open_asks_a_running_peer_first)
{
    start_cluster(2);
    stop_broker(B);
    expect_http(200, A, "POST /users/anonymous", "{\"add\":true}");
    net_delay(A, B, 100);
    start_broker(B);
    expect_http(401, B, "POST /topics/t", "from a stranger");
}

/* A stranger could add an administrator at a broker that was open, or its publishers would wait for
 * a peer that does not answer. */
SCENARIO(a_broker_that_was_open_changes_no_user)
{
    start_cluster(2);
    stop_broker(B);
    expect_http(200, A, "POST /users/anonymous", "{\"add\":true}");
    machine_pause(A);
    start_broker(B);
    struct request *change  = http_begin(B, "POST /users/spare", new_user("spare", ADMIN));
    struct request *publish = http_begin(B, "POST /topics/t", "x");
    expect_within(1300, is_answered(publish));
    expect_number(status_of(publish), 201);
    world_run_for(3000);

    machine_resume(A);
    expect_number(status_of(change), 401);
}

/* Clients would wait for longer than SECURITY.md says, or be dropped while they wait. */
SCENARIO(a_broker_gives_up_on_its_peers)
{
    start_closed_cluster(2);
    stop_broker(A);
    stop_broker(B);
    start_broker(B);
    struct request *login = http_begin(B, "GET /users", "");
    expect_within(1100, is_answered(login));
    expect_number(status_of(login), 200);

    stop_broker(B);
    net_isolate(1 << A);
    start_broker(B);
    uint64_t      started_ms = world_now_ms();
    struct actor *ada        = dials(B, "client=ada user=ada password=" ADA);
    login                    = http_begin(B, "GET /users", "");
    receives_nothing(ada, 9000);
    receives(ada, "CONNACK reason=0");
    expect_number(status_of(login), 200);
    expect_that(world_now_ms() - started_ms < 10100);
}

/* A new broker takes a gap only when it has heard from all members, or after five seconds.  It
 * would serve a removed user for that long, because the removal waits behind the gap. */
SCENARIO(a_removal_does_not_wait_behind_a_gap)
{
    open_cluster(3, false);
    machine_set_option(ALL_BROKERS, "retention", "10s");
    start_closed_cluster(3);
    for (int i = 0; i < 15; i++) {
        expect_http(201, A, "POST /topics/t", "x");
        world_run_for(1000);
    }
    stop_broker(B);
    disk_erase(B);
    net_cut(B, C);
    net_cut(C, B);
    start_broker(B);
    world_run_for(1000);
    expect_http(200, A, "DELETE /users/guest", "");
    world_run_for(1000);
    log_in(GUEST);
    expect_http(401, B, "GET /users", "");
}

/* The same, while a peer hangs and does not answer the comparison that an earlier record has
 * started. */
SCENARIO(a_removal_does_not_wait_for_a_peer_that_hangs)
{
    open_cluster(4, false);
    machine_set_option(ALL_BROKERS, "retention", "10s");
    start_closed_cluster(4);
    for (int i = 0; i < 15; i++) {
        expect_http(201, A, "POST /topics/t", "x");
        world_run_for(1000);
    }
    stop_broker(B);
    disk_erase(B);
    net_cut(B, C);
    net_cut(C, B);
    start_broker(B);
    world_run_for(1000);
    machine_pause(D);
    expect_http(200, A, "POST /users/other", new_user("secret-of-the-other-0123456789abcdef", ""));
    world_run_for(700);
    expect_http(200, A, "DELETE /users/guest", "");
    world_run_for(1000);
    log_in(GUEST);
    expect_http(401, B, "GET /users", "");
}

/* Only one wrong password is checked in 8 s, so the others would wait until they filled the table
 * of connections.  Unlike a CONNECT that waits for the start, they have a time limit. */
SCENARIO(connects_with_wrong_passwords_do_not_pile_up)
{
    start_closed_cluster(1);
    for (int i = 0; i < 50; i++)
        dials(A, "client=device%d user=guest password=old", i);
    world_run_for(100);
    struct actor *last = dials(A, "client=last user=guest password=old");
    receives_nothing(last, 29000);
    world_run_for(2000);
    is_disconnected(last);
}

/* A broker that has just linked would wait for pushes that cannot come.  If its peer crashed in
 * that time, it would not recognise the QoS 2 publishes that the peer's clients repeat. */
SCENARIO(a_broker_pulls_as_soon_as_it_has_a_link)
{
    start_cluster(2);
    for (uint32_t broker = A; broker <= B; broker++) /* a newcomer pulls in any case */
        expect_http(201, broker, "POST /topics/other?acks=2", "x");
    stop_broker(A);
    expect_http(201, B, "POST /topics/t", "missed");
    start_broker(A);
    expect_within(PATIENCE_MS, read_metric(A, "links_open") == 1);
    world_run_for(50);
    machine_kill(B);
    expect_within(1000, is_text(stored(A, "t"), "missed"));
}

SCENARIOS_MAIN
