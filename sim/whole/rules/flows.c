/* The rules about a broker that is behind: clean sessions, hooks, retained states and deletions. */
#include "sim/whole/rules/losses.h"

static uint32_t
count_brokers(const struct history *h)
{
    uint32_t count = 0;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        count += h->started_at[broker] != NEVER;
    return count;
}

/* Did the process that ran at `at` start after `from`? */
static bool
has_started_since(const struct judge *j, uint32_t broker, int64_t from, int64_t at)
{
    return j->history->started_at[broker] > from ||
           timeline_lasted(j->timeline, CRASHES | STOPS, 1u << broker, from, at);
}

/* May the broker take the earlier message for one of the present at the time `at`?  One that has
 * started since knows better as soon as it meets a peer that has the message. */
static bool
excuses_ignorance(struct judge *j, const struct attempt *earlier, uint32_t broker, int64_t at)
{
    const struct timeline *t           = j->timeline;
    int64_t                from        = earlier->answered_at;
    bool                   has_started = has_started_since(j, broker, from + LATENCY_MS, at);
    bool                   peers_lacked =
        count_brokers(j->history) > 2 && (timeline_were_two_down(t, from, at + CALM_MS) ||
                                          timeline_were_apart(t, from, at + CALM_MS));
    bool is_unreached = timeline_spread(t, earlier->broker, from, broker, at,
                                        BOUND_unknown_across_cut) != SPREAD_REACHED;
    return judge_excuses(j, EXCEPTION_unknown_across_cut,
                         has_started ? peers_lacked : is_unreached);
}

/* Only its wall clock tells a broker how long it was down (core/past.h).  If that clock was set
 * back, no broker can tell the message from one that was published behind a cut after `at`. */
static bool
has_lost_its_age(const struct judge *j, const struct attempt *a, int64_t at, int64_t delivered_at)
{
    int64_t set_ms = 0;
    EACH_ROW(incident, i, j->history, incidents)
        if (i->kind == INCIDENT_CLOCK_STEP && i->broker == a->broker &&
            (int64_t)i->began_ms >= a->sent_at && (int64_t)i->began_ms <= delivered_at)
            set_ms += i->amount;
    return a->answered_at - set_ms + LATENCY_MS > at &&
           has_started_since(j, a->broker, at, delivered_at);
}

/* A message that its publisher has repeated may have a second copy, which is a new message. */
static void
check_delivery(struct judge *j, const struct delivery *d)
{
    const struct connection *c = d->connection;
    const struct attempt    *a = d->message->attempts;
    if (c->client->role != ROLE_GATE || a->next || a->answer != ANSWER_STORED ||
        a->answered_at + LATENCY_MS > c->accepted_at ||
        excuses_ignorance(j, a, c->broker, c->accepted_at) ||
        judge_excuses(j, EXCEPTION_unknown_across_cut,
                      has_lost_its_age(j, a, c->accepted_at, d->at)))
        return;
    judge_violate(j, RULE_subscription_gets_nothing_older,
                  "%s connected to %c at %.3f, and got %s, which %c had acknowledged at %.3f",
                  c->client->name, LETTER(c->broker), SECONDS(c->accepted_at), d->message->text,
                  LETTER(a->broker), SECONDS(a->answered_at));
}

static void
check_door(struct judge *j, const struct message *m)
{
    const struct attempt *a = judge_acknowledged(m);
    if (!a || !m->predecessor || m->predecessor->retained_by == 0 ||
        judge_excuses(j, EXCEPTION_lost_with_disk, judge_were_disks_lost(j, a)) ||
        excuses_ignorance(j, m->predecessor->attempts, a->broker, a->sent_at))
        return;
    judge_violate(j, RULE_newer_state_stays,
                  "%s, acknowledged by %c at %.3f, has lost against %s of %.3f at %c", m->text,
                  LETTER(a->broker), SECONDS(a->answered_at), m->predecessor->text,
                  SECONDS(m->predecessor->attempts->answered_at),
                  LETTER(__builtin_ctz(m->predecessor->retained_by)));
}

/* A hook keeps up with the log while the cluster is calm.  In a fault, any broker may run it. */
static void
check_hook(struct judge *j, const struct message *m)
{
    const struct attempt *a = judge_acknowledged(m);
    if (!a || m->is_posted || !losses_was_stored(j, m))
        return;
    /* The acknowledged attempt may be the QoS 2 repeat of a message that was stored long before. */
    int64_t stored_at = a->sent_at;
    EACH_LINKED(stay, s, m->stays)
        stored_at = earlier_of(stored_at, s->stored_at);
    int64_t removed_at = losses_removed_at(j, m, NULL, ANY_BROKER);
    if (judge_excuses(j, EXCEPTION_removed_by_retention,
                      removed_at != NEVER &&
                          !timeline_was_calm(j->timeline, stored_at, removed_at)))
        return;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (judge_excuses(j, EXCEPTION_damaged_without_peer,
                          losses_was_beyond_repair(j, m, broker, a->sent_at, NEVER)))
            return;
    judge_violate(j, RULE_hook_gets_each, "%s, acknowledged by %c at %.3f, was never posted",
                  m->text, LETTER(a->broker), SECONDS(a->answered_at));
}

/* Did the origin lose this very message, so that a peer had to return it? */
static bool
was_returned(const struct judge *j, const struct copy *c)
{
    struct change change = {c->message, c->origin, c->stored_at, c->stored_at};
    if (!judge_has_true_time(j, c)) {
        change.from = c->message->attempts ? c->message->attempts->sent_at : 0;
        change.to   = NEVER;
    }
    int64_t commit_ms = c->message->qos == 0 ? BOUND_deferred_lost_in_crash : 0;
    return losses_lost_at(j, change) != NEVER ||
           timeline_lasted(j->timeline, DISK_REFUSALS, 1u << c->origin, change.from,
                           judge_find_commit_end(j, c->origin, change.to + commit_ms + LATENCY_MS));
}

static void
check_place(struct judge *j, const struct copy *c)
{
    if (c->is_misplaced &&
        !judge_excuses(j, EXCEPTION_returned_after_disk_fault, was_returned(j, c)))
        judge_violate(j, RULE_broker_keeps_its_order,
                      "%s, stored by %c at %.3f, follows a newer message in its log",
                      c->message->text, LETTER(c->origin), SECONDS(c->stored_at));
}

static void
check_removal(struct judge *j, const struct removal *r)
{
    const struct timeline *t = j->timeline;
    if (judge_excuses(
            j, EXCEPTION_lost_with_disk,
            losses_is_record_lost(j, r->broker, r->answered_at, BOUND_deletion_not_replicated)))
        return;
    if (r->message->copies || r->message->retained_by != 0)
        judge_violate(j, RULE_deleted_stays_deleted, "%s, deleted by %c at %.3f, is in a file",
                      r->message->text, LETTER(r->broker), SECONDS(r->answered_at));
    EACH_ROW(sighting, s, j->history, sightings)
        if (s->message == r->message && s->at > r->answered_at &&
            !judge_excuses(j, EXCEPTION_deletion_not_replicated,
                           timeline_spread(t, r->broker, r->answered_at, s->broker, s->at,
                                           BOUND_deletion_not_replicated) != SPREAD_REACHED))
            judge_violate(j, RULE_deleted_stays_deleted,
                          "%s, deleted by %c at %.3f, was shown by %c at %.3f", r->message->text,
                          LETTER(r->broker), SECONDS(r->answered_at), LETTER(s->broker),
                          SECONDS(s->at));
}

void
judge_flows(struct judge *j)
{
    EACH_ROW(delivery, d, j->history, deliveries)
        check_delivery(j, d);
    EACH_ROW(message, m, j->history, messages) {
        if (m->kind == MESSAGE_DOOR)
            check_door(j, m);
        if (m->kind == MESSAGE_DATA && j->history->has_hook)
            check_hook(j, m);
    }
    EACH_ROW(copy, c, j->history, copies)
        check_place(j, c);
    EACH_ROW(removal, r, j->history, removals)
        check_removal(j, r);
}
