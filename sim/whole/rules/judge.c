#include "sim/whole/rules/judge.h"

#include "sim/whole/rules/losses.h"

#include <stdarg.h>
#include <stdio.h>

enum { COPIES_MAX = 64 };

const char *
judge_rule_name(enum rule rule)
{
    static const char *const names[] = {
#define RULE(name, promise) #name,
#define EXCEPTION(name, bound_ms, text)
#include "sim/whole/rules/rules.def"
    };
    return names[rule];
}

/* Did each of the first brokers get an empty or an old disk after this time? */
static bool
were_disks_replaced(const struct judge *j, int64_t from)
{
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (j->history->started_at[broker] <= from &&
            !timeline_began(j->timeline, NEW_DISKS, 1u << broker, from, NEVER))
            return false;
    return true;
}

void
judge_history(const struct history *h, struct verdict *verdict)
{
    struct timeline *timeline = timeline_new(h);
    struct judge     j        = {h, timeline, verdict};
    memset(verdict, 0, sizeof *verdict);
    judge_stored(&j);
    /* A cluster that has lost its users, groups and sessions with all its disks is a new one, or
     * has gone back in time.  It still has to keep the messages that it acknowledges afterwards. */
    int64_t made_at = h->prepared_at - 2 * BOUND_lost_with_disk;
    if (!judge_excuses(&j, EXCEPTION_lost_with_disk,
                       timeline_is_lost(timeline, 0, made_at, BOUND_lost_with_disk) &&
                           were_disks_replaced(&j, made_at))) {
        judge_publishes(&j);
        judge_connections(&j);
        judge_sessions(&j);
        judge_deferred(&j);
        judge_shares(&j);
        judge_wills(&j);
        judge_states(&j);
        judge_jobs(&j);
        judge_posts(&j);
        judge_flows(&j);
        judge_bridges(&j);
        judge_logins(&j);
        judge_protocol(&j);
    }
    timeline_free(timeline);
}

void
judge_violate(struct judge *j, enum rule rule, const char *format, ...)
{
    if (j->verdict->violations[rule]++ > 0)
        return;
    va_list args;
    va_start(args, format);
    vsnprintf(j->verdict->first_violation[rule], sizeof j->verdict->first_violation[rule], format,
              args);
    va_end(args);
}

bool
judge_excuses(struct judge *j, enum exception exception, bool applies)
{
    j->verdict->exceptions[exception] += applies;
    return applies;
}

const struct attempt *
judge_acknowledged(const struct message *m)
{
    EACH_LINKED(attempt, a, m->attempts)
        if (a->answer == ANSWER_STORED)
            return a;
    return NULL;
}

uint32_t
judge_copies_met(const struct judge *j, const struct message *m)
{
    uint32_t copies = 0, perhaps_gone = 0;
    EACH_LINKED(copy, c, m->copies)
        copies++;
    EACH_LINKED(attempt, a, m->attempts)
        perhaps_gone += losses_removed_at(j, m, NULL, 1u << a->broker) != NEVER ||
                        timeline_is_lost(j->timeline, a->broker, a->sent_at, BOUND_lost_with_disk);
    if (!m->attempts || !m->attempts->next)
        return copies > 1 ? copies : 1;
    return copies + perhaps_gone > 1 ? copies + perhaps_gone : 1;
}

bool
judge_has_true_time(const struct judge *j, const struct copy *c)
{
    return !timeline_began(j->timeline, CLOCK_STEPS, 1u << c->origin, 0, NEVER);
}

/* Did the broker crash before it had run for `bound_ms` from `from` on?  A pause does not count.
 * A backup is the disk that a crash would have left, so restoring it is a crash at its time. */
static bool
crashed_within(const struct judge *j, uint32_t broker, int64_t from, int64_t bound_ms)
{
    int64_t to = from + bound_ms;
    EACH_ROW(incident, i, j->history, incidents)
        if (i->kind == INCIDENT_PAUSE && i->broker == broker && i->ended_ms != WORLD_NEVER &&
            (int64_t)i->began_ms >= from && (int64_t)i->began_ms <= to)
            to += (int64_t)(i->ended_ms - i->began_ms);
    EACH_ROW(incident, i, j->history, incidents)
        if (i->kind == INCIDENT_OLD_DISK && i->other == broker && i->amount >= from &&
            i->amount <= to)
            return true;
    return timeline_began(j->timeline, CRASHES, 1u << broker, from, to);
}

bool
judge_was_unaware(const struct judge *j, const struct copy *first, const struct copy *second,
                  int64_t bound_ms)
{
    const struct timeline *t = j->timeline;
    if (!judge_has_true_time(j, first) || !judge_has_true_time(j, second))
        return timeline_began(t, CRASHES, ANY_BROKER, 0, NEVER) ||
               timeline_were_apart(t, 0, NEVER) ||
               timeline_were_two_down(t, j->history->prepared_at, NEVER);
    /* The second origin may have taken its decision while it could not store the message. */
    return crashed_within(j, first->origin, first->stored_at, bound_ms) ||
           timeline_lasted(t, DISK_TROUBLES, 1u << first->origin | 1u << second->origin,
                           first->stored_at, first->stored_at + bound_ms) ||
           timeline_spread(t, first->origin, first->stored_at, second->origin, second->stored_at,
                           bound_ms) == SPREAD_HELD_UP;
}

const struct connection *
judge_previous_accepted(const struct connection *c)
{
    do
        c = c->previous;
    while (c && c->accepted_at == NEVER);
    return c;
}

const struct connection *
judge_next_accepted(const struct connection *c)
{
    do
        c = c->next;
    while (c && c->accepted_at == NEVER);
    return c;
}

bool
judge_was_disturbed(const struct judge *j, const struct connection *c, int64_t from, int64_t to)
{
    return timeline_was_disturbed(j->timeline, c->broker, c->client->site, from, to);
}

int64_t
judge_earliest_end(const struct connection *c)
{
    bool is_seen_late = c->ending == ENDING_BY_BROKER && c->ended_at <= c->resumed_at + LATENCY_MS;
    return is_seen_late ? c->stalled_at : c->ended_at;
}

int64_t
judge_settled_at(const struct judge *j, const struct delivery *d)
{
    int64_t at = d->finished_at + LATENCY_MS;
    if (d->finished_at == NEVER || judge_earliest_end(d->finished_on) < at ||
        judge_was_disturbed(j, d->finished_on, d->finished_at, at))
        return NEVER;
    return at;
}

const struct delivery *
judge_find_repeat(struct judge *j, const struct delivery *first,
                  bool (*is_related)(const struct delivery *first, const struct delivery *other),
                  bool (*may_repeat)(struct judge *j, const struct delivery *earlier,
                                     const struct delivery *again),
                  const struct delivery **previous)
{
    /* The latest delivery of each copy, the oldest first. */
    const struct delivery *latest[COPIES_MAX] = {first};
    uint32_t               count              = 1;
    EACH_LINKED(delivery, d, first->next) {
        if (!is_related(first, d))
            continue;
        uint32_t i = 0;
        while (i < count && !may_repeat(j, latest[i], d))
            i++;
        *previous = latest[count - 1];
        if (i == count && (count == COPIES_MAX || ++count > judge_copies_met(j, d->message)))
            return d;
        for (; i + 1 < count; i++)
            latest[i] = latest[i + 1];
        latest[i] = d;
    }
    return NULL;
}

bool
judge_left_interest_behind(const struct judge *j, const struct interest *i)
{
    /* A CONNECT that got no answer may have moved the session all the same. */
    EACH_LINKED(connection, c, i->connection->next)
        if (timeline_spread(j->timeline, i->connection->broker, i->granted_at, c->broker,
                            c->opened_at, BOUND_session_change_not_replicated) == SPREAD_HELD_UP &&
            (c->accepted_at != NEVER || c->reason == 0))
            return true;
    return false;
}
