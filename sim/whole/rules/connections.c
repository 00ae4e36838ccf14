/* The rules about MQTT connections: which are accepted, and which are closed. */
#include "sim/whole/rules/judge.h"

#include "codec/mqtt.h"

static void
check_is_accepted(struct judge *j, const struct connection *c)
{
    int64_t due           = c->opened_at + PROMPT_MS;
    bool    was_impatient = c->ending != ENDING_BY_BROKER && c->ended_at < due;
    if (c->accepted_at > due && !was_impatient && due <= j->history->ended_at &&
        timeline_was_calm(j->timeline, c->opened_at, due))
        judge_violate(j, RULE_connect_is_accepted,
                      "%s connected to %c at %.3f, and got reason 0x%02X%s", c->client->name,
                      LETTER(c->broker), SECONDS(c->opened_at), c->reason,
                      c->reason == 0 ? " or no answer in time" : "");
}

/* Returns when the broker let go of a connection that the client had not closed.  A client does not
 * notice that a machine has lost its power.  And if the keep alive ends during a cut, TCP may take
 * a minute to deliver the close. */
static int64_t
closed_at(const struct judge *j, const struct connection *c)
{
    int64_t at         = c->closed_at,
            timeout_at = earlier_of(c->ended_at, j->history->ended_at) + 2 * c->keep_alive_ms;
    if (c->keep_alive_ms > 0 &&
        judge_was_disturbed(j, c, timeout_at - c->keep_alive_ms, timeout_at))
        at = earlier_of(at, timeout_at);
    return earlier_of(at, timeline_next(j->timeline, CRASHES, 1u << c->broker, c->opened_at));
}

static void
check_is_closed(struct judge *j, const struct connection *old)
{
    /* The close of a broker that stops is lost if its machine leaves the network. */
    int64_t old_until = earlier_of(
        closed_at(j, old), timeline_next(j->timeline, STOPS, 1u << old->broker, old->accepted_at));
    for (const struct connection *c = old; (c = judge_next_accepted(c));) {
        int64_t both_until = earlier_of(earlier_of(old_until, c->ended_at), j->history->ended_at);
        int64_t from = earlier_of(c->opened_at, old->accepted_at), due = c->accepted_at + PROMPT_MS;
        if (both_until <= due)
            continue;
        bool had_fault = timeline_were_apart(j->timeline, from, due) ||
                         judge_was_disturbed(j, old, c->opened_at, due);
        if (!judge_excuses(j, EXCEPTION_two_connections_while_apart,
                           had_fault &&
                               both_until <= timeline_quiet_at(j->timeline, c->accepted_at,
                                                               BOUND_two_connections_while_apart)))
            judge_violate(j, RULE_one_connection, "%s was connected to %c and %c from %.3f to %.3f",
                          c->client->name, LETTER(old->broker), LETTER(c->broker),
                          SECONDS(c->accepted_at), SECONDS(both_until));
    }
}

/* Has the broker of `old` joined lately, and had the broker of `c` only just started?  The latter
 * may not have heard of the former yet, and so asks nobody about the client. */
static bool
is_stranger_to(const struct judge *j, const struct connection *old, const struct connection *c)
{
    return j->history->started_at[old->broker] > j->history->prepared_at &&
           timeline_lasted(j->timeline, CRASHES | STOPS, 1u << c->broker,
                           c->accepted_at - PROMPT_MS, c->accepted_at);
}

/* Could another broker still take an earlier connection for open, which `c` has not replaced? */
static bool
has_older_rival(const struct judge *j, const struct connection *c)
{
    for (const struct connection *old = c->previous; old; old = old->previous) {
        bool was_told =
            old->ending != ENDING_VANISHED && old->ending != ENDING_LEFT_OPEN &&
            !timeline_lasted(j->timeline, 1 << INCIDENT_CUT | 1 << INCIDENT_DELAY,
                             1u << old->client->site, old->ended_at, old->ended_at + LATENCY_MS);
        if (old->broker == c->broker || closed_at(j, old) < c->ended_at - LATENCY_MS)
            continue;
        /* A client may close its side behind the CONNECT, so a broker that is held up still takes
         * that CONNECT for new when it gets to it. */
        bool was_held_up =
            old->accepted_at == NEVER &&
            timeline_lasted(j->timeline, STALLS, 1u << old->broker, old->opened_at,
                            old->opened_at) &&
            timeline_lasted(j->timeline, STALLS, 1u << old->broker, c->opened_at, c->ended_at);
        if (was_held_up ||
            (was_told ? is_stranger_to(j, old, c)
                      : timeline_were_apart(j->timeline, old->opened_at, c->accepted_at)))
            return true;
    }
    return false;
}

/* With mqtt-acks, a broker closes the connection of a publish for which it gets too few copies. */
static bool
lacked_copies(const struct judge *j, const struct connection *c)
{
    EACH_ROW(attempt, a, j->history, attempts)
        if (j->history->has_mqtt_acks && a->connection == c && a->message->qos > 0 &&
            a->answer == ANSWER_NONE && !timeline_was_calm(j->timeline, a->sent_at, c->ended_at))
            return c->reason == 0 || c->reason == MQTT_NOT_ACCEPTED;
    return false;
}

static void
check_stays(struct judge *j, const struct connection *c)
{
    int64_t closed_from = judge_earliest_end(c);
    /* A broker that was kept from reading may close the connection for its keep-alive. */
    int64_t from = later_of(
        c->opened_at, earlier_of(c->heard_at, closed_from - earlier_of(c->keep_alive_ms, CALM_MS)));
    if (judge_was_disturbed(j, c, from, c->ended_at) || lacked_copies(j, c) ||
        judge_excuses(j, EXCEPTION_older_connection_wins, has_older_rival(j, c)))
        return;
    judge_violate(j, RULE_connection_stays,
                  "%c closed the connection of %s at %.3f with reason 0x%02X; it began at %.3f",
                  LETTER(c->broker), c->client->name, SECONDS(c->ended_at), c->reason,
                  SECONDS(c->opened_at));
}

void
judge_connections(struct judge *j)
{
    EACH_ROW(connection, c, j->history, connections) {
        if (c->client->role == ROLE_USER)
            continue;
        check_is_accepted(j, c);
        if (c->accepted_at != NEVER && c->ending == ENDING_LEFT_OPEN)
            check_is_closed(j, c);
        if (c->accepted_at != NEVER && c->ending == ENDING_BY_BROKER)
            check_stays(j, c);
    }
    EACH_ROW(client, c, j->history, clients)
        if (c->stays && !c->is_served)
            judge_violate(j, RULE_client_is_served,
                          "%s lacks its connection, a SUBACK or the end of a publish", c->name);
}
