/* These scenarios link a broker with a peer of an older release, and check what they exchange. */
#include "sim/whole/scenarios/kit.h"

/* Format, client, id 7, expiry, last packet identifier, flags, and four empty lists. */
#define BODY_BEFORE_STAMP "\1\4lamp\7\x64\0\0\0\0\0\0"
#define LARGE_STAMP "\x85\x80\x80\x80\x80\x80\x80\x08"

static void
take_session_from_older_broker(struct str body)
{
    start_cluster(1);
    expect_http(200, A, "POST /users/owner", new_user("secret-of-owner", ""));
    older_broker_links(A, body);
    receives(dials(A, "client=lamp expiry=3600 user=owner password=secret-of-owner"),
             "CONNACK present=1 reason=0");
}

/* The stamp in a handover from a release without owners would be read as the name of an owner. */
SCENARIO(an_older_handover_has_no_owner)
{
    take_session_from_older_broker(STR(BODY_BEFORE_STAMP LARGE_STAMP));
}

/* The same would happen if that release has omitted the filters, and has written a stray empty text
 * before the stamp. */
SCENARIO(an_older_handover_with_a_stray_text_has_no_owner)
{
    take_session_from_older_broker(STR(BODY_BEFORE_STAMP "\0" LARGE_STAMP));
}

/* The same would happen with a stamp that is small enough for the length of a name. */
SCENARIO(an_older_handover_with_a_small_stamp_has_no_owner)
{
    take_session_from_older_broker(STR(BODY_BEFORE_STAMP "\0\5"));
}

/* ---- births that outrank a later connection ----
 *
 * A device leaves A for C during a cut.  An older release at C would publish the device's state
 * again only if A deletes the record of the old will with the header "sent". */

#define LAMP "client=lamp expiry=3600 will_topic=state will_payload=offline will_qos=1 will_retain"

enum old_birth { BIRTH_IS_BEHIND, BIRTH_IS_AHEAD, BIRTH_IS_REPEATED_AHEAD };

static void
advance_lamport_clock(uint32_t broker, int count)
{
    struct actor *source = connects(broker, "clean");
    for (int i = 0; i < count; i++)
        publishes(source, "topic=noise payload=x qos=1");
}

static void
cross_a_cut(enum old_birth birth, bool restarts)
{
    start_cluster(3);
    net_isolate(1 << C);
    world_run_for(10000);
    struct actor *old = connects(A, LAMP " will_delay=%d", restarts ? 600 : 0);
    advance_lamport_clock(C, 30);
    publishes(connects(C, LAMP), "topic=state payload=new qos=1 retain");
    if (birth == BIRTH_IS_AHEAD)
        advance_lamport_clock(A, 60);
    publishes(old, "topic=state payload=old qos=1 retain");
    world_run_for(1000);
    if (birth == BIRTH_IS_REPEATED_AHEAD) {
        net_isolate(1 << A);
        expect_within(PATIENCE_MS, (world_run_for(500), is_text(retained(B, "state"), "offline")));
        advance_lamport_clock(A, 60);
        net_heal(A, B);
        net_heal(B, A);
        expect_within(PATIENCE_MS, (world_run_for(500), is_text(retained(B, "state"), "old")));
    }
    if (restarts) {
        machine_kill(A);
        start_broker(A);
        world_run_for(10000);
    }
    net_heal_all();
    await_cluster();
    world_run_for(15000);
    expect_that(!is_connected(old));
    expect_text(retained(A, "state"), "new");
    expect_text(query(A,
                      "SELECT count(*) FROM messages JOIN streams USING (stream)"
                      " WHERE origin LIKE '%s:%%'"
                      " AND headers LIKE 'record: mqtt-will%%sent: 1%%'",
                      machine_name(A)),
                birth == BIRTH_IS_BEHIND ? "0" : "1");
}

/* A device would show an old state for ever, because the birth of its old connection has a higher
 * Lamport time than its new connection. */
SCENARIO(a_birth_that_is_ahead_asks_for_the_state_again)
{
    cross_a_cut(BIRTH_IS_AHEAD, false);
}

/* The same would happen if the old broker has restarted, and no longer knows that Lamport time. */
SCENARIO(a_birth_that_is_ahead_asks_for_the_state_again_after_a_restart)
{
    cross_a_cut(BIRTH_IS_AHEAD, true);
}

/* The same would happen if only the repetition of the birth after a false will is ahead. */
SCENARIO(a_repeated_birth_that_is_ahead_asks_for_the_state_again)
{
    cross_a_cut(BIRTH_IS_REPEATED_AHEAD, false);
}

/* Each move across a cut would make an older broker publish the state again without need. */
SCENARIO(a_birth_that_is_behind_asks_for_nothing)
{
    cross_a_cut(BIRTH_IS_BEHIND, false);
}

/* The same would happen after each restart of the old broker. */
SCENARIO(a_birth_that_is_behind_asks_for_nothing_after_a_restart)
{
    cross_a_cut(BIRTH_IS_BEHIND, true);
}

SCENARIOS_MAIN
