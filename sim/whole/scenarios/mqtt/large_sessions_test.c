/* A session moves to another broker even if its filters do not fit in a handover. */
#include "sim/whole/scenarios/kit.h"

#include "core/types/types_take.h"

/* So many filters of this length leave about 200 bytes of a handover free. */
enum { FILTER_BYTES = 500, FITTING = HANDOVER_BODY_BYTES_MAX / (FILTER_BYTES + 2) };

#define LAMP "client=lamp expiry=3600 receive_maximum=1 user=owner password=secret-of-owner"

/* Returns a client at A whose window is closed by the unacknowledged message "first". */
static struct actor *
busy_lamp_connects(void)
{
    start_cluster(2);
    expect_http(200, A, "POST /users/owner",
                new_user("secret-of-owner", "\"publish\":[\"#\"],\"subscribe\":[\"#\"]"));
    struct actor *lamp = connects(A, LAMP);
    subscribes(lamp, "filter=t qos=1");
    expect_http(201, A, "POST /topics/t", "first");
    receives(lamp, "PUBLISH payload=first");
    return lamp;
}

/* This number rises when the link between the brokers breaks. */
static int64_t
dial_count(void)
{
    world_run_for(3000);
    return read_metric(A, "dials_total") + read_metric(B, "dials_total");
}

/* While a message is in flight, a session remembers the filters that its client has dropped. */
static void
adds_and_drops_filters(struct actor *a, int first, int count, int bytes)
{
    for (int i = first; i < first + count; i++) {
        sends(a, "SUBSCRIBE filter=%0*d qos=1", bytes, i);
        sends(a, "UNSUBSCRIBE filter=%0*d", bytes, i);
    }
    for (int i = 0; i < count; i++) {
        receives(a, "SUBACK reason=1");
        receives(a, "UNSUBACK reason=0");
    }
}

/* A client with many long filters, whose retained messages are still to be sent, would lose its
 * session or these messages when it moves, or would break the link between the brokers. */
SCENARIO(retained_messages_of_too_many_filters_follow_a_move)
{
    enum { FILTERS = FITTING + 10 };
    struct actor *lamp   = busy_lamp_connects();
    struct actor *writer = connects(A, "client=writer clean");
    publishes(writer, "topic=%0*d payload=a qos=1 retain", FILTER_BYTES, 0);
    publishes(writer, "topic=%0*d payload=z qos=1 retain", FILTER_BYTES, FILTERS - 1);
    for (int i = 0; i < FILTERS; i++)
        sends(lamp, "SUBSCRIBE filter=%0*d qos=1", FILTER_BYTES, i);
    for (int i = 0; i < FILTERS; i++)
        receives(lamp, "SUBACK reason=1");
    int64_t dials = dial_count();

    reconnects(lamp, B, "present=1");
    accepts(lamp, "payload=first dup=1");
    accepts(lamp, "retain=1");
    accepts(lamp, "retain=1");
    expect_within(PATIENCE_MS, is_text(sorted(payloads(lamp)), "a first z"));
    expect_number(dial_count(), dials);
}

/* A handover whose filters just fit would have no room for the fields behind them, and would break
 * the link.  The session grows across the limit in steps that are shorter than those fields. */
SCENARIO(a_session_of_any_length_moves)
{
    struct actor *lamp = busy_lamp_connects();
    adds_and_drops_filters(lamp, 0, FITTING, FILTER_BYTES);
    adds_and_drops_filters(lamp, 0, 1, 130);
    int64_t dials = dial_count();
    for (int step = 0; step < 8; step++) {
        adds_and_drops_filters(lamp, step, 1, 7);
        reconnects(lamp, step % 2 == 0 ? B : A, "present=1");
        receives(lamp, "PUBLISH payload=first dup=1");
    }
    expect_number(dial_count(), dials);
}

/* A replica without its filters would have a garbled owner, and so be ignored.  Or it would lack
 * the stamp which tells that an equal publish is a new message. */
SCENARIO(a_replica_without_its_filters_keeps_owner_and_stamp)
{
    struct actor *lamp = busy_lamp_connects();
    adds_and_drops_filters(lamp, 0, FITTING + 10, FILTER_BYTES);
    publishes(lamp, "topic=mine payload=x qos=2 id=7");
    machine_kill(A);
    reconnects(lamp, B, "present=1");
    receives(lamp, "PUBLISH payload=first dup=1");
    publishes(lamp, "topic=mine payload=x qos=2 id=7 dup");
    expect_text(stored(B, "mine"), "x x");
}

SCENARIOS_MAIN
