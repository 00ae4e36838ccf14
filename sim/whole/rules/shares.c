/* The rules about shared subscriptions.  Each lane has at most one share, so all deliveries of a
 * message to clients with ROLE_MEMBER belong to the same share. */
#include "sim/whole/rules/losses.h"

static bool
is_to_member(const struct delivery *d)
{
    return d->connection->client->role == ROLE_MEMBER;
}

/* Returns a subscription to the lane's share that has lasted through the whole run, or NULL. */
static const struct interest *
find_anchor(const struct history *h, uint32_t lane)
{
    EACH_ROW(interest, i, h, interests) {
        const struct client *client = i->connection->client;
        if (client->role == ROLE_MEMBER && i->lane == lane && client->stays &&
            i->granted_at <= h->prepared_at && i->ended_at == NEVER &&
            i->connection->session == client->last->session)
            return i;
    }
    return NULL;
}

/* Did a member that receives with QoS 2 lose its session after this time? */
static bool
has_lost_member(const struct history *h, uint32_t lane, int64_t after)
{
    EACH_ROW(interest, i, h, interests) {
        if (i->connection->client->role != ROLE_MEMBER || i->lane != lane || i->qos < 2)
            continue;
        EACH_LINKED(connection, c, i->connection)
            if (c->previous && c->session != c->previous->session && c->accepted_at >= after)
                return true;
    }
    return false;
}

/* The share may have kept the message for any of its members. */
static bool
was_removed_unread(const struct judge *j, const struct message *m)
{
    EACH_ROW(interest, i, j->history, interests)
        if (i->connection->client->role == ROLE_MEMBER && i->lane == m->lane &&
            losses_was_removed_unread(j, m, i->connection->client, NEVER))
            return true;
    return false;
}

static void
check_is_delivered(struct judge *j, const struct message *m)
{
    const struct history  *h         = j->history;
    const struct delivery *swallowed = NULL;
    if (m->qos == 0 || !losses_was_stored(j, m) || m->attempts->sent_at < h->prepared_at)
        return;
    EACH_LINKED(delivery, d, m->deliveries) {
        if (is_to_member(d) && !d->is_swallowed)
            return;
        swallowed = is_to_member(d) ? d : swallowed;
    }
    if (swallowed)
        judge_violate(j, RULE_packet_id_is_free,
                      "%s got %s from %c at %.3f with a packet id that it held",
                      swallowed->connection->client->name, m->text,
                      LETTER(swallowed->connection->broker), SECONDS(swallowed->at));
    else if (find_anchor(h, m->lane) &&
             !judge_excuses(j, EXCEPTION_removed_by_retention, was_removed_unread(j, m)) &&
             !judge_excuses(j, EXCEPTION_lost_with_member_session,
                            m->qos == 2 && has_lost_member(h, m->lane, m->attempts->sent_at)))
        judge_violate(j, RULE_share_misses_nothing,
                      "no member got %s with QoS %u, sent to %c at %.3f", m->text, m->qos,
                      LETTER(m->attempts->broker), SECONDS(m->attempts->sent_at));
}

/* Returns the latest time at which the delivery may still have been in flight for a broker. */
static int64_t
in_flight_until(const struct judge *j, const struct delivery *d)
{
    int64_t settled_at = judge_settled_at(j, d);
    if (settled_at != NEVER || d->qos < 2 || d->finished_at == NEVER)
        return settled_at;
    /* If PUBCOMP was lost, the next connection that lasts finishes the exchange. */
    for (const struct connection *c = d->finished_on; (c = judge_next_accepted(c));)
        if (c->ended_at > c->accepted_at + PROMPT_MS &&
            !judge_was_disturbed(j, c, c->accepted_at, c->accepted_at + PROMPT_MS))
            return c->accepted_at + PROMPT_MS;
    return NEVER;
}

/* Returns the earliest time at which a broker may have chosen the member for this delivery.  A QoS
 * 2 message with the DUP flag was in flight on an earlier connection, even if it never arrived. */
static int64_t
in_flight_from(const struct delivery *d)
{
    if (d->qos == 2 && d->has_dup_flag)
        return d->message->attempts->sent_at;
    return d->at - d->unread_ms - LATENCY_MS;
}

/* Returns the brokers at which the delivery may have been in flight in the span.  With QoS 2, the
 * exchange moves with the member's session, also while the member is not connected. */
static uint32_t
in_flight_at(const struct delivery *d, int64_t from, int64_t until)
{
    uint32_t brokers = 1u << d->connection->broker;
    if (d->qos < 2)
        return brokers;
    EACH_LINKED(connection, c, d->connection)
        if (c->opened_at <= until)
            brokers |= 1u << c->broker;
    for (const struct connection *c                                  = d->connection;
         d->has_dup_flag && c->previous && c->accepted_at >= from; c = c->previous)
        brokers |= 1u << c->previous->broker;
    return brokers;
}

/* Could the broker have lost the member by the time `at`, with this delivery unacknowledged? */
static bool
was_returned(const struct judge *j, const struct delivery *d, int64_t at)
{
    /* The broker may notice the end of the connection before the client does. */
    return d->qos < 2 && judge_settled_at(j, d) == NEVER && in_flight_from(d) <= at &&
           (d->connection->ended_at <= later_of(at, d->at) + LATENCY_MS ||
            judge_was_disturbed(j, d->connection, d->at - d->unread_ms, at));
}

/* Did a broker crash with this delivery in flight or just finished, before the time `at`?  The loss
 * of its disk counts too while the delivery is in flight. */
static bool
was_hit_by_crash(const struct judge *j, const struct delivery *d, int64_t at)
{
    int64_t  from = in_flight_from(d), until = earlier_of(in_flight_until(j, d), at);
    uint32_t brokers = in_flight_at(d, from, until);
    return timeline_crashed(j->timeline, brokers, from, until + BOUND_share_repeats_after_crash) ||
           timeline_began(j->timeline, 1 << INCIDENT_EMPTY_DISK | 1 << INCIDENT_OLD_DISK, brokers,
                          from, until);
}

/* Had the broker started empty, and not yet met a broker that knew the share?  Such a broker
 * begins a new share, whose progress is discarded when the older share comes back. */
static bool
was_share_unknown(const struct judge *j, const struct delivery *d)
{
    int64_t bound_ms = BOUND_share_repeats_while_apart;
    return timeline_spread(j->timeline, 0, j->history->prepared_at - 2 * bound_ms,
                           d->connection->broker, d->at - d->unread_ms, bound_ms) == SPREAD_HELD_UP;
}

/* The deliveries are in the order in which the members read them.  If `again` was under way for a
 * long time, it may be the original, and `first` the repeat. */
static bool
may_repeat(struct judge *j, const struct delivery *first, const struct delivery *again)
{
    const struct timeline *t = j->timeline;
    bool may_be_swapped      = (again->unread_ms > 0 || (again->qos == 2 && again->has_dup_flag)) &&
                          in_flight_from(again) <= first->at;
    if (was_returned(j, first, again->at) || (may_be_swapped && was_returned(j, again, first->at)))
        return true;
    if (judge_excuses(j, EXCEPTION_share_repeats_after_crash,
                      was_hit_by_crash(j, first, again->at) ||
                          (may_be_swapped && was_hit_by_crash(j, again, first->at))))
        return true;
    /* A broker without peers is apart from nobody while its disk fails. */
    if (judge_excuses(
            j, EXCEPTION_session_not_saved,
            judge_was_not_saved(j, first->connection->broker,
                                earlier_of(first->finished_at, first->connection->ended_at)) ||
                (first->finished_on &&
                 judge_was_not_saved(j, first->finished_on->broker, first->finished_at))))
        return true;

    /* The member's session has gone on from an old copy, and resends what that has in flight. */
    if (judge_excuses(j, EXCEPTION_qos2_repeated_without_replica,
                      again->qos == 2 && again->has_dup_flag &&
                          again->connection->client == first->connection->client &&
                          judge_has_changed_brokers(first->connection, again->connection) &&
                          timeline_were_two_down(t, first->at, again->at) &&
                          timeline_lasted(t, CRASHES | STOPS,
                                          in_flight_at(first, first->at, again->at),
                                          first->at - PROMPT_MS, again->at)))
        return true;

    /* Both sides may have taken the message for theirs long before a member had room for it. */
    int64_t from  = first->message->attempts->sent_at;
    int64_t until = earlier_of(in_flight_until(j, first), again->at);
    int64_t to    = until + BOUND_share_repeats_while_apart;
    return judge_excuses(j, EXCEPTION_share_repeats_while_apart,
                         timeline_were_apart(t, from - BOUND_share_repeats_while_apart, to) ||
                             timeline_were_two_down(t, from, to) || was_share_unknown(j, first) ||
                             timeline_spread(t, first->connection->broker, until,
                                             again->connection->broker,
                                             again->at - again->unread_ms,
                                             BOUND_share_repeats_while_apart) == SPREAD_HELD_UP);
}

static bool
is_of_share(const struct delivery *first, const struct delivery *d)
{
    (void)first;
    return is_to_member(d) && !d->is_swallowed;
}

static void
check_repeats(struct judge *j, const struct message *m)
{
    const struct delivery *first = m->deliveries, *last;
    while (first && !is_of_share(NULL, first))
        first = first->next;
    const struct delivery *d =
        first ? judge_find_repeat(j, first, is_of_share, may_repeat, &last) : NULL;
    if (d)
        judge_violate(j, RULE_share_delivers_once,
                      "%s got %s with QoS %u from %c at %.3f and finished it at %.3f; %s got it "
                      "from %c at %.3f",
                      last->connection->client->name, m->text, last->qos,
                      LETTER(last->connection->broker), SECONDS(last->at),
                      SECONDS(last->finished_at), d->connection->client->name,
                      LETTER(d->connection->broker), SECONDS(d->at));
}

void
judge_shares(struct judge *j)
{
    EACH_ROW(message, m, j->history, messages)
        if (m->kind == MESSAGE_DATA) {
            check_is_delivered(j, m);
            check_repeats(j, m);
        }
}
