/* How long a broker waits for clients and peers, and when it must not wait at all. */
#include "sim/whole/scenarios/kit.h"

#include "base/mem.h"

/* ---- clients that do not finish their first request ---- */

/* A connection that speaks no particular protocol. */
struct caller {
    struct line *line;
    uint64_t     opened_ms, closed_ms; /* the latter is 0 while the connection is open */
    bool         has_answer, has_408;
};

static void
on_bytes(void *caller, struct str bytes)
{
    struct caller *c = caller;
    c->has_408       = c->has_408 || (!c->has_answer && str_starts(bytes, STR("HTTP/1.1 408")));
    c->has_answer    = true;
}

static void
on_closed(void *caller, enum line_end why)
{
    (void)why;
    ((struct caller *)caller)->closed_ms = world_now_ms();
}

static struct caller *
calls(struct str first_bytes)
{
    static const struct line_events events = {.bytes = on_bytes, .closed = on_closed};
    struct caller                  *c      = mem_new(sizeof *c);
    c->opened_ms                           = world_now_ms();
    c->line                                = line_open(SITE_OUTSIDE, A, &events, c);
    if (first_bytes.n > 0)
        line_send(c->line, first_bytes);
    return c;
}

static bool
was_closed_after_10_s(const struct caller *c)
{
    return c->closed_ms > c->opened_ms + 9000 && c->closed_ms < c->opened_ms + 13000;
}

/* Strangers could occupy all connections by saying nothing, or little. */
SCENARIO(a_silent_client_is_closed_after_10_s)
{
    start_cluster(1);
    expect_http(200, A, "POST /users/anonymous", "{\"add\":true}"); /* closes the broker */
    const struct caller *callers[] = {calls(STR("")),
                                      calls(STR("G")),
                                      calls(STR("GET /topics HTTP/1.1\r\nHost:")),
                                      calls(STR("{")),
                                      calls(STR("{\"type\":\"login\"")),
                                      calls(STR("\x10")),
                                      calls(STR("\x10\x20\0\4MQTT")),
                                      NULL};
    world_run_for(15000);
    for (size_t i = 0; callers[i]; i++)
        expect_that(was_closed_after_10_s(callers[i]));
}

/* A client could keep its connection for ever by sending one byte of its request each second. */
SCENARIO(a_slow_request_is_closed_after_10_s)
{
    const struct str head = STR("POST /topics/x HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n");
    start_cluster(1);
    struct caller *c = calls(STR(""));
    for (size_t i = 0; i < head.n && c->closed_ms == 0; i++) {
        line_send(c->line, str_cut(head, i, i + 1));
        world_run_for(1000);
    }
    expect_that(was_closed_after_10_s(c) && c->has_408);
    expect_http(201, A, "POST /topics/x", "y");
}

/* Each client that had stalled in a large request would hold up the others for a whole turn. */
SCENARIO(stalled_uploads_give_way_after_5_s_each)
{
    enum { MIB = 1 << 20, FITTING = 32, WAITING = 4 };
    const struct str head =
        STR("POST /topics/x HTTP/1.1\r\nHost: x\r\nContent-Length: 4194304\r\n\r\n");
    const struct str body = {mem_new((size_t)4 * MIB), (size_t)4 * MIB};
    start_cluster(1);
    for (int i = 0; i < FITTING + WAITING; i++) {
        line_send(calls(head)->line, str_cut(body, 0, body.n - 1000));
        world_run_for(100);
    }
    struct caller *camera = calls(head);
    line_send(camera->line, body);
    world_run_for(2000);
    expect_that(!camera->has_answer);
    expect_within(WAITING * 6000, camera->has_answer);
    expect_http(200, A, "GET /latest/x", "");
}

/* ---- MQTT sessions ---- */

/* A strict client would hang up because it got an unacknowledged message again. */
SCENARIO(nothing_is_sent_twice_on_a_connection)
{
    start_cluster(1);
    struct actor *c = connects(A, "client=c version=4 clean=1");
    subscribes(c, "filter=t qos=1");
    expect_http(201, A, "POST /topics/t", "1");
    receives(c, "PUBLISH payload=1 qos=1");
    receives_nothing(c, 120000);
}

/* The time without a broker would not count towards the expiry of a session. */
SCENARIO(a_session_expires_while_its_broker_is_down)
{
    start_cluster(1);
    struct actor *brief   = connects(A, "client=brief expiry=60");
    struct actor *lasting = connects(A, "client=lasting expiry=1000");
    subscribes(brief, "filter=t qos=1");
    subscribes(lasting, "filter=t qos=1");
    disconnects(brief);
    disconnects(lasting);
    stop_broker(A);
    world_run_for(61000);
    start_broker(A);
    reconnects(brief, A, "present=0");
    reconnects(lasting, A, "present=1");
}

/* A client whose session has ended with its broker would be told that it goes on because its will
 * was saved, and so would not subscribe again. */
SCENARIO(a_saved_will_is_no_session)
{
    start_cluster(1);
    connects(A, "client=c clean=1 will_topic=state will_payload=gone will_qos=0");
    world_run_for(500);
    machine_kill(A);
    start_broker(A);
    receives(dials(A, "client=c clean=0"), "CONNACK present=0 reason=0");
    expect_within(1000, is_text(stored(A, "state"), "gone"));
}

/* ---- peers that do not answer ---- */

/* A client would be sent away because a peer took longer than the client may for its CONNECT. */
SCENARIO(the_wait_for_a_peer_does_not_count_against_a_client)
{
    open_cluster(2, false);
    machine_set_option(ALL_BROKERS, "mqtt-connect-time", "200ms");
    start_cluster(2);
    machine_pause(A);
    receives(dials(B, "client=c version=4"), "CONNACK present=0 reason=0");
}

/* Each QoS 2 message would wait for a replica at a broker that is not there. */
SCENARIO(qos2_does_not_wait_for_a_dead_peer)
{
    start_cluster(2);
    machine_kill(B);
    struct actor *reader = connects(A, "client=reader version=4");
    struct actor *writer = connects(A, "client=writer version=4");
    subscribes(reader, "filter=t qos=2");
    uint64_t began_ms = world_now_ms();
    for (int i = 0; i < 20; i++) {
        publishes(writer, "topic=t qos=2 payload=%d", i);
        accepts(reader, "payload=%d", i);
    }
    expect_that(world_now_ms() - began_ms < 1000);
}

/* A client whose broker was killed would wait for that broker before it could go on elsewhere. */
SCENARIO(a_takeover_does_not_wait_for_a_dead_broker)
{
    start_cluster(3);
    struct actor *c = connects(A, "client=c version=4");
    subscribes(c, "filter=t qos=1");
    world_run_for(1000);
    machine_kill(A);
    uint64_t began_ms = world_now_ms();
    reconnects(c, B, "present=1");
    expect_that(world_now_ms() - began_ms < 900);
}

/* The cluster would wait for a coordinator that stands still, or that broker would not catch up
 * and lead again afterwards. */
SCENARIO(a_paused_coordinator_is_replaced_and_returns)
{
    start_cluster(3);
    machine_pause(C);
    expect_within(10000, coordinator_at(A) == B && coordinator_at(B) == B);
    expect_http(201, A, "POST /topics/t", "meanwhile");
    world_run_for(20000);
    machine_resume(C);
    await_cluster();
    expect_within(10000, coordinator_at(A) == C && coordinator_at(B) == C);
    expect_text(stored(C, "t"), "meanwhile");
    expect_text(member_of(expect_http(201, C, "POST /topics/t?acks=all", "back"), "copies"), "3");
}

SCENARIOS_MAIN
