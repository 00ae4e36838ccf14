/* The rules about the retained states of devices.  A device publishes "online" on each connection,
 * has the will "offline", and may publish "asleep" before it sends DISCONNECT.  Two states count as
 * equal if they have the same word. */
#include "sim/whole/rules/losses.h"

static bool
are_alike(const struct message *a, const struct message *b)
{
    return (a ? a->kind : MESSAGE_BLANK) == (b ? b->kind : MESSAGE_BLANK);
}

static const char *
text_or_none(const struct message *state)
{
    return state ? state->text : "no state";
}

/* Returns the state that the device has after its last accepted connection `c`, or NULL if the
 * broker has not acknowledged that state. */
static const struct message *
true_state(const struct connection *c)
{
    const struct message *said = c->farewell ? c->farewell : c->birth;
    if (c->ending != ENDING_NONE && c->ending != ENDING_DISCONNECT)
        return c->will;
    return said && judge_acknowledged(said) && !c->next ? said : NULL;
}

static void
check_is_true(struct judge *j, const struct connection *c, const struct message *state)
{
    const struct message *truth = true_state(c);
    if (!truth || are_alike(state, truth))
        return;
    /* The rules about publishes and wills judge a message that is missing from the log, and a will
     * that was sent in spite of DISCONNECT. */
    if (!truth->copies || (c->ending == ENDING_DISCONNECT && state == c->will))
        return;
    if (judge_excuses(j, EXCEPTION_clocks_order_connections, judge_may_seem_earlier(j, c)))
        return;
    judge_violate(j, RULE_state_is_true, "%s has %s instead of %s; it was at %c from %.3f to %.3f",
                  c->client->name, text_or_none(state), truth->text, LETTER(c->broker),
                  SECONDS(c->accepted_at), SECONDS(c->ended_at));
}

static bool
has_lost_interest(const struct judge *j, const struct client *watcher)
{
    EACH_ROW(interest, i, j->history, interests)
        if (i->connection->client == watcher && i->connection->session == watcher->last->session &&
            judge_left_interest_behind(j, i))
            return true;
    return false;
}

/* Was the watcher's last state lost with a disk, or the repair that should have followed it?  With
 * wrong clocks, only the broker of an earlier connection may think that a repair is due. */
static bool
is_lost_with_disk(const struct judge *j, const struct client *device, const struct delivery *last)
{
    if (!last)
        return false;
    struct change seen = {last->message, last->connection->broker,
                          last->at - last->unread_ms - LATENCY_MS, last->at};
    if (!last->message->copies && losses_lost_at(j, seen) != NEVER)
        return true;
    EACH_LINKED(connection, c, device->first)
        if (timeline_began(j->timeline, NEW_DISKS, 1u << c->broker, last->at, NEVER))
            return !last->message->copies || judge_may_seem_earlier(j, device->last);
    return false;
}

static void
check_is_seen(struct judge *j, const struct client *device, const struct client *watcher,
              const struct message *state)
{
    const struct delivery *last = NULL;
    EACH_ROW(delivery, d, j->history, deliveries)
        if (d->connection->client == watcher && d->message->publisher == device && !d->is_swallowed)
            last = d;
    const struct message *seen      = last ? last->message : NULL;
    const struct message *published = state ? state : device->blank;
    if (are_alike(seen, state) || !watcher->is_served)
        return;
    if (watcher->role == ROLE_NEWCOMER)
        judge_violate(j, RULE_newcomer_sees_state, "%s has %s, but a new subscriber at %c got %s",
                      device->name, text_or_none(state), LETTER(watcher->last->broker),
                      text_or_none(seen));
    else if (!judge_excuses(j, EXCEPTION_removed_by_retention,
                            published && losses_was_removed_unread(j, published, watcher, NEVER)) &&
             !judge_excuses(j, EXCEPTION_lost_with_disk, is_lost_with_disk(j, device, last)) &&
             !judge_excuses(j, EXCEPTION_session_change_not_replicated,
                            has_lost_interest(j, watcher)))
        judge_violate(j, RULE_watcher_sees_state, "%s has %s, but %s last got %s, from %c at %.3f",
                      device->name, text_or_none(state), watcher->name, text_or_none(seen),
                      last ? LETTER(last->connection->broker) : '-',
                      SECONDS(last ? last->at : NEVER));
}

/* If a bit flips in a state that no peer has, its broker has no state and the peers keep the
 * previous one. */
static bool
is_only_copy_damaged(const struct judge *j, const struct connection *c, const struct message *state)
{
    int64_t made_at = state == c->birth ? c->accepted_at : c->ended_at;
    return state && !state->copies && !c->client->state_at[c->broker] &&
           losses_damaged_at(j, state->topic, state->text, c->broker, 0) != NEVER &&
           timeline_is_lost(j->timeline, c->broker, made_at, BOUND_lost_with_disk);
}

static void
check_device(struct judge *j, const struct client *device)
{
    const struct history    *h     = j->history;
    const struct message    *state = device->state_at[0];
    const struct connection *c     = device->last;
    if (c && c->accepted_at == NEVER)
        c = judge_previous_accepted(c);
    if (c && judge_excuses(j, EXCEPTION_lost_with_disk,
                           is_only_copy_damaged(j, c, c->birth) ||
                               is_only_copy_damaged(j, c, c->farewell) ||
                               is_only_copy_damaged(j, c, c->will)))
        return;
    for (uint32_t broker = 1; broker < WORLD_BROKERS_MAX; broker++)
        if (h->started_at[broker] != NEVER && device->state_at[broker] != state) {
            judge_violate(j, RULE_states_are_equal, "%s has %s at A, and %s at %c", device->name,
                          text_or_none(state), text_or_none(device->state_at[broker]),
                          LETTER(broker));
            return;
        }
    if (c)
        check_is_true(j, c, state);
    EACH_ROW(client, watcher, h, clients)
        if (watcher->role == ROLE_WATCHER || watcher->role == ROLE_NEWCOMER)
            check_is_seen(j, device, watcher, state);
}

void
judge_states(struct judge *j)
{
    EACH_ROW(client, c, j->history, clients)
        if (c->role == ROLE_DEVICE)
            check_device(j, c);
}
