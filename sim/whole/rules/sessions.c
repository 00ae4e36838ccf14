/* The rules about MQTT sessions: whether they are present, and what they deliver. */
#include "sim/whole/rules/losses.h"

#include "base/check.h"
#include "base/mem.h"

bool
judge_was_not_saved(const struct judge *j, uint32_t broker, int64_t at)
{
    const struct timeline *t       = j->timeline;
    uint32_t               refuses = DISK_REFUSALS;
    int64_t                bound   = BOUND_session_not_saved;
    int64_t                down_at = timeline_next(t, CRASHES | STOPS, 1u << broker, at - bound);
    if (timeline_lasted(t, STOPS, 1u << broker, at, at)) /* a stop takes a second or more */
        down_at = at;
    if (down_at == NEVER)
        return false;
    do {
        if (!timeline_lasted(t, refuses, 1u << broker, at - bound, at + bound))
            return false;
        at += bound;
    } while (at < down_at);
    return true;
}

static bool
is_interest_not_saved(struct judge *j, const struct interest *i)
{
    return judge_excuses(j, EXCEPTION_session_not_saved,
                         judge_was_not_saved(j, i->connection->broker, i->granted_at));
}

/* ---- presence ---- */

/* Between the accepted connections `last` and `c`, did the client send a CONNECT that got no answer
 * and would have changed whether there is a session? */
static bool
is_presence_in_doubt(const struct connection *last, const struct connection *c)
{
    for (const struct connection *between = last->next; between != c; between = between->next)
        if (between->reason == 0 &&
            (between->is_clean || between->keeps_session != last->keeps_session))
            return true;
    return false;
}

static void
check_is_kept(struct judge *j, const struct connection *last, const struct connection *c)
{
    EACH_ROW(interest, i, j->history, interests) {
        if (i->connection->client != c->client || i->connection->session != last->session ||
            i->ended_at <= c->accepted_at)
            continue;
        enum spread spread =
            timeline_spread(j->timeline, i->connection->broker, i->granted_at, c->broker,
                            c->opened_at, BOUND_session_change_not_replicated);
        if (judge_excuses(j, EXCEPTION_session_change_not_replicated,
                          spread == SPREAD_HELD_UP || judge_left_interest_behind(j, i)) ||
            is_interest_not_saved(j, i))
            continue;
        judge_violate(j, RULE_session_is_kept,
                      "%s left %c at %.3f, and had no session at %c at %.3f", c->client->name,
                      LETTER(last->broker), SECONDS(last->ended_at), LETTER(c->broker),
                      SECONDS(c->accepted_at));
        return;
    }
}

/* `last` has ended the session, and `c` has found it present. */
static void
check_is_gone(struct judge *j, const struct connection *last, const struct connection *c)
{
    const struct timeline *t     = j->timeline;
    int64_t                bound = BOUND_session_change_not_replicated;
    int64_t ended_at             = last->is_clean ? last->accepted_at : last->ended_at + LATENCY_MS;
    /* A session that ends with its connection lasts until the broker has noticed that end. */
    if (last->ending != ENDING_DISCONNECT || c->opened_at < last->ended_at + LATENCY_MS ||
        judge_was_disturbed(j, last, last->ended_at, last->ended_at + LATENCY_MS))
        return;
    /* After a power cut, the client may have sent its DISCONNECT to a connection that was dead. */
    bool is_held_up = timeline_began(t, CRASHES, 1u << last->broker, ended_at, ended_at + bound) ||
                      timeline_began(t, CRASHES, 1u << last->broker, last->accepted_at,
                                     last->accepted_at + bound) ||
                      timeline_spread(t, last->broker, ended_at, c->broker, c->opened_at, bound) ==
                          SPREAD_HELD_UP;
    /* A broker that has been cut off from `last` since the client resumed there cannot tell which
     * connection came later, and keeps the session (front/mqtt/image/ownership.h). */
    for (const struct connection *old = last->previous; old; old = old->previous)
        is_held_up |=
            old->keeps_session && old->has_session &&
            timeline_stayed_parted(t, old->broker, last->broker, old->accepted_at, ended_at);
    /* A broker cannot end a session of which it has not heard. */
    for (const struct connection *old = last->previous; old; old = old->previous)
        is_held_up |=
            old->keeps_session &&
            timeline_spread(t, old->broker, earlier_of(old->ended_at, old->opened_at + bound),
                            last->broker, last->opened_at, bound) == SPREAD_HELD_UP;
    if (!judge_excuses(j, EXCEPTION_session_change_not_replicated, is_held_up))
        judge_violate(j, RULE_ended_session_is_gone,
                      "%s ended its session at %c at %.3f, and found it at %c at %.3f",
                      c->client->name, LETTER(last->broker), SECONDS(last->ended_at),
                      LETTER(c->broker), SECONDS(c->accepted_at));
}

static void
check_presence(struct judge *j, const struct connection *c)
{
    const struct connection *last = judge_previous_accepted(c);
    if (c->accepted_at == NEVER || c->is_clean || !last || is_presence_in_doubt(last, c))
        return;
    if (last->keeps_session && !c->has_session)
        check_is_kept(j, last, c);
    if (!last->keeps_session && c->has_session)
        check_is_gone(j, last, c);
}

/* ---- losses ---- */

/* May the client have reached a damaged copy of the message while no peer could repair that? */
static bool
was_damaged_without_peer(const struct judge *j, const struct client *client,
                         const struct message *m)
{
    EACH_LINKED(connection, c, client->first)
        if (losses_was_beyond_repair(j, m, c->broker, c->accepted_at, c->ended_at))
            return true;
    return false;
}

/* Returns when the client got a message that was sent after `m` on the same connection, or NEVER.
 * Its session had skipped `m` by then, so a later removal of `m` explains nothing. */
static int64_t
find_skip(const struct history *h, const struct client *client, const struct message *m)
{
    const struct attempt *a = m->attempts;
    if (a->next || !a->connection || a->answer != ANSWER_STORED)
        return NEVER;
    EACH_ROW(delivery, d, h, deliveries) {
        const struct attempt *later = d->message->attempts;
        if (d->connection->client == client && d->qos > 0 && d->message->lane == m->lane &&
            later > a && !later->next && later->connection == a->connection)
            return d->at;
    }
    return NEVER;
}

static void
check_misses_nothing(struct judge *j, const struct interest *i)
{
    const struct client *client = i->connection->client;
    if (client->role != ROLE_SUBSCRIBER || !client->stays || i->ended_at != NEVER ||
        i->connection->session != client->last->session)
        return;
    EACH_ROW(message, m, j->history, messages) {
        if (m->kind != MESSAGE_DATA || m->lane != i->lane || m->qos == 0 ||
            !losses_was_stored(j, m) || m->attempts->sent_at <= i->granted_at)
            continue;
        const struct delivery *swallowed    = NULL;
        bool                   is_delivered = false;
        EACH_LINKED(delivery, d, m->deliveries)
            if (d->connection->client == client) {
                swallowed = d->is_swallowed ? d : swallowed;
                is_delivered |= !d->is_swallowed;
            }
        if (is_delivered)
            continue;
        if (swallowed)
            judge_violate(j, RULE_packet_id_is_free,
                          "%s got %s from %c at %.3f with a packet id that it held", client->name,
                          m->text, LETTER(swallowed->connection->broker), SECONDS(swallowed->at));
        else if (!judge_excuses(
                     j, EXCEPTION_removed_by_retention,
                     losses_was_removed_unread(j, m, client, find_skip(j->history, client, m))) &&
                 !judge_excuses(j, EXCEPTION_session_change_not_replicated,
                                judge_left_interest_behind(j, i)) &&
                 !is_interest_not_saved(j, i) &&
                 !judge_excuses(j, EXCEPTION_damaged_without_peer,
                                was_damaged_without_peer(j, client, m)))
            judge_violate(j, RULE_session_misses_nothing,
                          "%s subscribed at %.3f, and never got %s, sent to %c at %.3f",
                          client->name, SECONDS(i->granted_at), m->text,
                          LETTER(m->attempts->broker), SECONDS(m->attempts->sent_at));
    }
}

/* ---- repeats ---- */

/* Returns when the client left a broker that, because of a fault, still took the session for its
 * own at the time of the delivery, or NEVER.  If that broker's state wins, the session changes
 * brokers although the client need not. */
static int64_t
rival_since(const struct judge *j, const struct delivery *d)
{
    /* Two brokers that have both had the session need a moment to settle which one keeps it. */
    int64_t  heard_by = d->at - PROMPT_MS, since = NEVER;
    uint32_t visited = 1u << d->connection->broker;
    for (const struct connection *c = d->connection; c->previous; c = c->previous) {
        const struct connection *old = c->previous;
        if (!(visited >> old->broker & 1) &&
            timeline_spread(j->timeline, c->broker, c->opened_at, old->broker, heard_by,
                            BOUND_session_change_not_replicated) == SPREAD_HELD_UP)
            since = earlier_of(old->ended_at, c->opened_at);
        visited |= (uint32_t)(old->accepted_at != NEVER) << old->broker;
    }
    return since;
}

/* Returns the first time from `at` on at which no broker is down. */
static int64_t
all_running_at(const struct history *h, int64_t at)
{
    EACH_ROW(incident, i, h, incidents)
        if ((CRASHES | STOPS) >> i->kind & 1 && i->began_ms <= (uint64_t)at &&
            i->ended_ms > (uint64_t)at)
            at = i->ended_ms == WORLD_NEVER ? h->ended_at : (int64_t)i->ended_ms;
    return at;
}

/* Returns the brokers that may have had the session between the two deliveries: those that the
 * client visited, those that had not heard that it had left them, and their clones. */
static uint32_t
find_hosts(const struct judge *j, const struct delivery *first, const struct delivery *again)
{
    uint32_t hosts = 0;
    EACH_LINKED(connection, c, first->connection->client->first) {
        const struct connection *next = judge_next_accepted(c);
        if (c->opened_at <= again->at &&
            (c >= first->connection || !next ||
             timeline_spread(j->timeline, next->broker, next->accepted_at, c->broker,
                             first->at - PROMPT_MS,
                             BOUND_session_change_not_replicated) != SPREAD_REACHED))
            hosts |= 1u << c->broker;
    }
    EACH_ROW(incident, i, j->history, incidents)
        if (i->kind == INCIDENT_OLD_DISK && (int64_t)i->began_ms <= again->at &&
            hosts >> i->other & 1)
            hosts |= 1u << i->broker;
    return hosts;
}

/* Hosts that run hand a session over directly.  The other brokers, which keep its replica, matter
 * only if a host was out of reach at some time before the repeat. */
static bool
were_out_of_reach(const struct timeline *t, uint32_t hosts, int64_t from, int64_t to,
                  int64_t repeated_at)
{
    bool needs_replica =
        timeline_lasted(t, CRASHES | STOPS | DISK_TROUBLES, hosts, from - PROMPT_MS, repeated_at) ||
        timeline_were_apart_from(t, hosts, hosts, from, repeated_at);
    return needs_replica && (timeline_were_apart_from(t, hosts, ANY_BROKER, from, to) ||
                             timeline_were_two_down(t, from, to));
}

/* A broker that starts from a backup knows as much as one that has been down since the backup, and
 * so does an empty one whose disk takes only a part of the past.  Has a fault kept it from learning
 * of the time `at` again, ever since it was restored? */
static bool
is_stuck_at_backup(const struct judge *j, const struct connection *c, int64_t at)
{
    EACH_ROW(incident, i, j->history, incidents) {
        int64_t restored_at = (int64_t)i->began_ms;
        if (i->broker != c->broker || restored_at > c->opened_at)
            continue;
        if (i->kind == INCIDENT_OLD_DISK && i->amount <= at &&
            timeline_was_isolated(j->timeline, c->broker, restored_at, c->opened_at))
            return true;
        if (i->kind == INCIDENT_EMPTY_DISK &&
            timeline_lasted(j->timeline, DISK_REFUSALS, 1u << c->broker, c->opened_at,
                            c->opened_at))
            return true;
    }
    return false;
}

/* A broker that has started empty while all others are down gives a client a second session.  When
 * the two are merged, the client goes back to the position of the older one. */
static bool
is_from_second_session(const struct judge *j, const struct delivery *d)
{
    EACH_ROW(incident, i, j->history, incidents)
        if (i->kind == INCIDENT_EMPTY_DISK && i->broker == d->connection->broker &&
            (int64_t)i->began_ms <= d->at &&
            timeline_was_isolated(j->timeline, i->broker, (int64_t)i->began_ms,
                                  d->connection->opened_at))
            return true;
    return false;
}

/* May the client have answered `first` at a broker that could not save that answer?  It may have
 * done so on any connection before that of `again`. */
static bool
was_answer_not_saved(const struct judge *j, const struct delivery *first,
                     const struct delivery *again)
{
    for (const struct connection *c                                           = first->connection;
         c && c != again->connection && c->opened_at <= first->finished_at; c = c->next) {
        int64_t crashed_at = timeline_next(j->timeline, CRASHES, 1u << c->broker, c->accepted_at);
        int64_t at         = earlier_of(first->finished_at, earlier_of(c->ended_at, crashed_at));
        if (c->accepted_at != NEVER && judge_was_not_saved(j, c->broker, at))
            return true;
    }
    return false;
}

static bool
may_repeat(struct judge *j, const struct delivery *first, const struct delivery *again)
{
    const struct timeline *t          = j->timeline;
    int64_t                settled_at = judge_settled_at(j, first);
    if (first->connection == again->connection)
        return false;
    if (first->qos < 2 && settled_at == NEVER)
        return true;

    int64_t bound =
        first->qos < 2 ? BOUND_qos1_repeated_after_fault : BOUND_qos2_repeated_without_replica;
    /* A slow reader gets the last packets of its connection long after the broker has crashed. */
    const struct connection *c = first->connection;
    int64_t  crashed_at        = timeline_next(t, CRASHES, 1u << c->broker, c->accepted_at);
    int64_t  from              = earlier_of(first->at - first->unread_ms, crashed_at) - LATENCY_MS;
    int64_t  to                = earlier_of(settled_at + bound, again->at);
    int64_t  rival_at          = rival_since(j, first);
    uint32_t hosts             = find_hosts(j, first, again);
    bool     has_moved         = timeline_began(t, NEW_DISKS, hosts, from, again->at) ||
                     judge_has_changed_brokers(first->connection, again->connection) ||
                     rival_at != NEVER;
    /* A broker that is down learns nothing.  So a fault begins when the first broker went down, and
     * lasts until the client's former broker has heard of its move. */
    int64_t known_at      = earlier_of(all_running_at(j->history, to), again->at);
    bool    lacks_replica = has_moved && (were_out_of_reach(t, hosts, earlier_of(from, rival_at),
                                                            known_at, again->at) ||
                                       is_stuck_at_backup(j, again->connection, known_at));
    lacks_replica |= is_from_second_session(j, first);
    if (first->qos == 2 ? judge_excuses(j, EXCEPTION_qos2_repeated_without_replica, lacks_replica)
                        : judge_excuses(j, EXCEPTION_qos1_repeated_after_fault,
                                        lacks_replica || timeline_crashed(t, hosts, from, to)))
        return true;
    return judge_excuses(j, EXCEPTION_session_not_saved, was_answer_not_saved(j, first, again));
}

static bool
is_of_same_session(const struct delivery *a, const struct delivery *b)
{
    return !b->is_swallowed && a->connection->client == b->connection->client &&
           a->connection->session == b->connection->session;
}

static bool
is_first_in_session(const struct delivery *d)
{
    for (const struct delivery *other = d->message->deliveries; other != d; other = other->next)
        if (is_of_same_session(d, other))
            return false;
    return true;
}

static void
check_repeats(struct judge *j, const struct delivery *first)
{
    const struct delivery *last,
        *d = judge_find_repeat(j, first, is_of_same_session, may_repeat, &last);
    if (d)
        judge_violate(j, RULE_delivered_once,
                      "%s got %s with QoS %u from %c at %.3f, finished it at %.3f, and got it "
                      "from %c at %.3f",
                      d->connection->client->name, d->message->text, last->qos,
                      LETTER(last->connection->broker), SECONDS(last->at),
                      SECONDS(last->finished_at), LETTER(d->connection->broker), SECONDS(d->at));
}

/* ---- order ---- */

/* Returns the connection on which all attempts of the message were sent, or NULL. */
static const struct connection *
sole_connection(const struct message *m)
{
    EACH_LINKED(attempt, a, m->attempts)
        if (a->connection != m->attempts->connection)
            return NULL;
    return m->attempts->connection;
}

/* Did the client visit a broker that lacked the subscription for this message?  That broker has
 * skipped the message, which the session at the first broker may still deliver. */
static bool
may_have_skipped(const struct judge *j, const struct delivery *d)
{
    EACH_ROW(interest, i, j->history, interests)
        if (i->connection->client == d->connection->client && i->lane == d->message->lane &&
            i->granted_at < d->at && i->ended_at > d->at && judge_left_interest_behind(j, i))
            return true;
    return false;
}

/* A client may leave before it reads that mqtt-acks needs more brokers than are linked. */
static bool
may_be_refused(const struct timeline *t, const struct attempt *a)
{
    return a->answer == ANSWER_REFUSED ||
           (a->answer != ANSWER_STORED && a->disks > 1 &&
            timeline_fewest_contacts(t, a->broker, a->sent_at - LATENCY_MS,
                                     a->sent_at + LATENCY_MS) +
                    1 <
                a->disks);
}

/* A fault between a client and its broker delays the publish, which can spread only from the time
 * at which it is stored.  Did another fault then keep it from the broker of the `second` publish?
 */
static bool
was_held_up_twice(const struct judge *j, const struct attempt *first, const struct attempt *second)
{
    const struct copy *copy = first->message->copies;
    return copy && copy->origin == first->broker && copy->stored_at > first->sent_at &&
           judge_was_disturbed(j, first->connection, first->sent_at, first->sent_at + LATENCY_MS) &&
           timeline_spread(j->timeline, first->broker, copy->stored_at, second->broker,
                           second->sent_at, BOUND_publisher_moved_in_fault) == SPREAD_HELD_UP;
}

/* May retention have removed the first copy of a repeated publish before the delivery? */
static bool
may_be_second_copy(const struct judge *j, const struct message *m, const struct delivery *early)
{
    int64_t retention_ms = j->history->retention_ms[early->connection->broker];
    return m->attempts->next && m->qos < 2 &&
           timeline_after(j->timeline, m->attempts->sent_at, retention_ms) <= early->at;
}

/* The client got `late`, although it had got `early`, which was published after it. */
static void
check_overtaking(struct judge *j, const struct delivery *late, const struct delivery *early)
{
    const struct message    *overtaker  = early->message;
    const struct timeline   *t          = j->timeline;
    const struct message    *m          = late->message;
    const struct connection *connection = sole_connection(m);
    bool                     is_held_up = false;
    /* A publish whose commit has failed may be stored all the same, and then has no place in the
     * order. */
    if (connection && m->attempts->answer != ANSWER_STORED &&
        timeline_lasted(t, DISK_REFUSALS, 1u << connection->broker, m->attempts->sent_at,
                        overtaker->attempts->sent_at))
        return;
    if (!connection || connection != sole_connection(overtaker)) {
        EACH_LINKED(attempt, second, overtaker->attempts)
            EACH_LINKED(attempt, first, m->attempts) {
                CHECK(first->connection && second->connection);
                /* Order is kept within a session, and a refused message has no place in it. */
                if (first->connection->session != second->connection->session ||
                    may_be_refused(t, first))
                    return;
                is_held_up |= timeline_spread(t, first->broker, first->sent_at, second->broker,
                                              second->sent_at,
                                              BOUND_publisher_moved_in_fault) == SPREAD_HELD_UP ||
                              was_held_up_twice(j, first, second) ||
                              timeline_lasted(t, DISK_TROUBLES, 1u << first->broker, first->sent_at,
                                              second->sent_at);
            }
    }
    if (!judge_excuses(j, EXCEPTION_publisher_moved_in_fault, is_held_up) &&
        !judge_excuses(j, EXCEPTION_session_change_not_replicated, may_have_skipped(j, late)) &&
        !judge_excuses(j, EXCEPTION_removed_by_retention, may_be_second_copy(j, m, early)) &&
        !judge_excuses(j, EXCEPTION_removed_by_retention,
                       late->connection != early->connection &&
                           losses_was_removed_unread(j, m, late->connection->client, early->at)))
        judge_violate(j, RULE_delivered_in_order, "%s got %s of %s from %c at %.3f, after %s",
                      late->connection->client->name, m->text, m->publisher->name,
                      LETTER(late->connection->broker), SECONDS(late->at), overtaker->text);
}

/* A session may also get messages from before its SUBACK, for which nothing is promised. */
static bool
follows_suback(const struct history *h, const struct delivery *d)
{
    EACH_ROW(interest, i, h, interests)
        if (i->connection->client == d->connection->client &&
            i->connection->session == d->connection->session && i->lane == d->message->lane &&
            i->granted_at < d->message->attempts->sent_at)
            return true;
    return false;
}

static void
check_deliveries(struct judge *j, const struct client *client)
{
    const struct history *h = j->history;
    /* For each publisher and lane, the delivery of its newest message so far. */
    struct newest {
        const struct delivery *of_lane[LANES];
    } *newest = mem_new(h->clients_count * sizeof *newest);
    EACH_ROW(delivery, d, h, deliveries) {
        const struct message *m = d->message;
        if (d->connection->client != client || d->is_swallowed || !is_first_in_session(d))
            continue;
        check_repeats(j, d);
        if (d->qos == 0 || !m->attempts->connection || !follows_suback(h, d))
            continue;
        const struct delivery **top = &newest[m->publisher - h->clients].of_lane[m->lane];
        if (*top && is_of_same_session(d, *top) && (*top)->message->number > m->number)
            check_overtaking(j, d, *top);
        else
            *top = d;
    }
    mem_free(newest);
}

void
judge_sessions(struct judge *j)
{
    EACH_ROW(connection, c, j->history, connections)
        check_presence(j, c);
    EACH_ROW(interest, i, j->history, interests)
        check_misses_nothing(j, i);
    EACH_ROW(client, c, j->history, clients)
        if (c->role == ROLE_SUBSCRIBER)
            check_deliveries(j, c);
}

bool
judge_has_changed_brokers(const struct connection *from, const struct connection *to)
{
    for (const struct connection *c = from; c != to && c->next; c = c->next)
        if (c->next->broker != from->broker)
            return true;
    return false;
}
