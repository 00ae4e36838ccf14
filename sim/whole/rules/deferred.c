/* The rules about messages that a broker delivers before they are on its disk. */
#include "sim/whole/rules/losses.h"

/* A client got the message from this broker at the time `at`. */
static bool
may_be_gone(struct judge *j, const struct message *m, uint32_t broker, int64_t at)
{
    struct change change = {m, broker, m->attempts->sent_at, at};
    /* A broker without room delivers a message that it has borrowed from a peer. */
    if (timeline_lasted(j->timeline, 1 << INCIDENT_FULL_DISK, 1u << broker, change.from, at) &&
        losses_lost_at(j, change) == NEVER)
        change.broker = m->attempts->broker;
    return judge_excuses(j, EXCEPTION_removed_by_retention,
                         losses_is_removed_everywhere(j, change)) ||
           judge_excuses(j, EXCEPTION_lost_with_disk,
                         losses_is_lost_everywhere(j, change, BOUND_lost_with_disk));
}

static void
check_read_is_stored(struct judge *j, const struct reading *r)
{
    if (r->gap_end > 0)
        return;
    EACH_ROW(copy, c, j->history, copies)
        if (c->id.stream == r->id.stream && c->id.seq == r->id.seq)
            return;
    if (!r->message || !may_be_gone(j, r->message, r->broker, r->at))
        judge_violate(j, RULE_read_is_stored, "%s got %016llx-%llu at %.3f, which is in no log",
                      r->reader->name, (unsigned long long)r->id.stream,
                      (unsigned long long)r->id.seq, SECONDS(r->at));
}

int64_t
judge_find_commit_end(const struct judge *j, uint32_t broker, int64_t due)
{
    while (due < j->history->ended_at &&
           timeline_lasted(j->timeline, STALLS, 1u << broker, due - LATENCY_MS, due))
        due += PROMPT_MS;
    return due;
}

/* Each broker that has delivered the message has had it, so each must have lost it. */
static void
check_delivered_is_stored(struct judge *j, const struct delivery *d)
{
    const struct attempt *a      = d->message->attempts;
    uint32_t              broker = d->connection->broker;
    if (d->message->copies || may_be_gone(j, d->message, broker, d->at))
        return;
    int64_t stored_by =
        judge_find_commit_end(j, broker, d->at + BOUND_deferred_lost_in_crash + LATENCY_MS);
    if (judge_excuses(j, EXCEPTION_deferred_lost_in_crash,
                      timeline_crashed(j->timeline, 1u << broker, a->sent_at, stored_by)) ||
        judge_excuses(j, EXCEPTION_delivered_without_disk,
                      timeline_lasted(j->timeline, DISK_REFUSALS, 1u << broker | 1u << a->broker,
                                      a->sent_at - BOUND_delivered_without_disk, stored_by)))
        return;
    judge_violate(j, RULE_delivered_is_stored, "%s, which %s got from %c at %.3f, is in no log",
                  d->message->text, d->connection->client->name, LETTER(broker), SECONDS(d->at));
}

static bool
has_one_broker(const struct client *client)
{
    EACH_LINKED(connection, c, client->first)
        if (c->broker != client->first->broker)
            return false;
    return true;
}

/* The rule delivered_once covers a client that moves, and a disk that is lost, cloned or in
 * trouble. */
static void
check_no_repeat(struct judge *j, const struct delivery *first)
{
    const struct connection *c = first->connection;
    if (c->client->role != ROLE_SUBSCRIBER || !has_one_broker(c->client))
        return;
    EACH_LINKED(delivery, again, first->next) {
        if (again->connection->client != c->client ||
            timeline_was_cloned(j->timeline, c->broker, 0, again->at) ||
            timeline_lasted(j->timeline, DISK_LOSSES | DISK_TROUBLES, 1u << c->broker, 0,
                            again->at))
            continue;
        int64_t saved_by =
            judge_find_commit_end(j, c->broker, c->accepted_at + BOUND_connection_not_saved);
        if (!judge_excuses(j, EXCEPTION_connection_not_saved,
                           timeline_crashed(j->timeline, 1u << c->broker, c->opened_at, saved_by)))
            judge_violate(j, RULE_crash_repeats_no_qos0, "%s got %s from %c at %.3f and at %.3f",
                          c->client->name, first->message->text, LETTER(c->broker),
                          SECONDS(first->at), SECONDS(again->at));
    }
}

void
judge_deferred(struct judge *j)
{
    EACH_ROW(reading, r, j->history, readings)
        check_read_is_stored(j, r);
    EACH_ROW(delivery, d, j->history, deliveries)
        if (d->message->kind == MESSAGE_DATA && d->message->qos == 0) {
            check_delivered_is_stored(j, d);
            check_no_repeat(j, d);
        }
}
