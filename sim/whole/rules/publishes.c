/* The rules about the log, and about what becomes of a publish. */
#include "sim/whole/rules/losses.h"

/* flows.c has the rules for these messages. */
static bool
is_erasable(const struct message *m)
{
    return m->kind == MESSAGE_DOOR || m->kind == MESSAGE_SECRET;
}

static void
check_logs(struct judge *j)
{
    const struct history *h       = j->history;
    uint32_t              brokers = 0;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (h->started_at[broker] != NEVER)
            brokers |= 1u << broker;
    if (!h->has_recovered)
        judge_violate(j, RULE_cluster_recovers, "the cluster is not whole after the faults");
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (h->unheard[broker] != 0)
            judge_violate(j, RULE_brokers_hear_each_other, "%c does not get a new message of %c",
                          LETTER(broker), LETTER(__builtin_ctz(h->unheard[broker])));
    EACH_ROW(copy, c, h, copies) {
        if (!c->message) {
            judge_violate(j, RULE_stored_was_published, "nobody has published %016llx-%llu",
                          (unsigned long long)c->id.stream, (unsigned long long)c->id.seq);
            continue;
        }
        for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
            if ((brokers ^ c->holders) >> broker & 1 && !is_erasable(c->message) &&
                !judge_excuses(j, EXCEPTION_removed_by_retention,
                               losses_removed_at(j, c->message, &c->id, 1u << broker) != NEVER))
                judge_violate(j, RULE_logs_are_equal, "%s, stored by %c at %.3f, is missing at %c",
                              c->message->text, LETTER(c->origin), SECONDS(c->stored_at),
                              LETTER(broker));
    }
}

static void
check_answer(struct judge *j, const struct attempt *a)
{
    int64_t due = a->sent_at + PROMPT_MS;
    if (a->message->qos == 0 || (a->answer == ANSWER_STORED && a->answered_at <= due) ||
        due > j->history->ended_at || !timeline_was_calm(j->timeline, a->sent_at, due))
        return;
    /* The client may have left first, or may not have been reading. */
    if (a->answer != ANSWER_REFUSED && a->connection &&
        (a->connection->ended_at < due || a->message->publisher->is_slow_reader))
        return;
    judge_violate(j, RULE_publish_is_answered, "%s, sent to %c at %.3f, %s", a->message->text,
                  LETTER(a->broker), SECONDS(a->sent_at),
                  a->answer == ANSWER_REFUSED ? "was refused" : "got no answer in time");
}

/* A working link does not repair a damaged message; only reading the message starts a repair.  So
 * the copies need not have been lost at the same time if a bit has flipped in one of them. */
static bool
was_last_copy_lost(const struct judge *j, struct change change, int64_t bound_ms)
{
    const struct message *m          = change.message;
    bool                  is_damaged = false;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        is_damaged |= losses_damaged_at(j, m->topic, m->text, broker, 0) != NEVER;
    return losses_is_lost_everywhere(j, change, bound_ms) &&
           (is_damaged || timeline_is_lost(j->timeline, change.broker, change.to, bound_ms));
}

bool
judge_were_disks_lost(const struct judge *j, const struct attempt *a)
{
    const struct message *m    = a->message;
    uint32_t              lost = 0;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        lost += losses_lost_at(j, (struct change){m, broker, a->sent_at, NEVER}) != NEVER;
    if (lost < a->disks)
        return false;
    /* The answer to a repeated message may rest on the copy of an earlier attempt. */
    EACH_LINKED(attempt, other, m->attempts)
        if (was_last_copy_lost(j, (struct change){m, other->broker, other->sent_at, other->sent_at},
                               BOUND_lost_with_disk + LATENCY_MS))
            return true;
    return was_last_copy_lost(j, (struct change){m, a->broker, a->sent_at, a->answered_at},
                              BOUND_lost_with_disk);
}

static void
check_is_stored(struct judge *j, const struct message *m)
{
    const struct attempt *a = judge_acknowledged(m);
    if (!a || m->copies ||
        judge_excuses(j, EXCEPTION_not_due_by_clock,
                      m->kind == MESSAGE_DELAYED && judge_is_not_due(j, m)) ||
        judge_excuses(j, EXCEPTION_removed_by_retention,
                      losses_is_removed_everywhere(
                          j, (struct change){m, a->broker, a->sent_at, a->answered_at})) ||
        judge_excuses(j, EXCEPTION_lost_with_disk, judge_were_disks_lost(j, a)))
        return;
    judge_violate(j, RULE_acknowledged_is_stored, "%s, acknowledged by %c at %.3f, is in no log",
                  m->text, LETTER(a->broker), SECONDS(a->answered_at));
}

/* A broker that lacks the message forgets its identifier, and may pass the session back like that.
 * The CONNECT moves the session even if the client does not wait for the answer. */
static bool
has_visited_other_side(const struct judge *j, const struct attempt *first,
                       const struct attempt *again)
{
    for (const struct connection *c = first->connection; c && c != again->connection; c = c->next)
        if (c->broker != first->broker &&
            timeline_spread(j->timeline, first->broker, first->sent_at, c->broker, c->opened_at,
                            BOUND_lost_with_disk) == SPREAD_HELD_UP)
            return true;
    return false;
}

/* Was the broker of a repeated QoS 2 PUBLISH unable to learn of the earlier attempt? */
static bool
could_not_ask(const struct judge *j, const struct attempt *first, const struct attempt *again)
{
    const struct timeline *t    = j->timeline;
    int64_t                from = first->sent_at, to = again->sent_at + LATENCY_MS;
    if (timeline_began(t, DISK_LOSSES, 1u << first->broker, from, to) &&
        timeline_spread(t, first->broker, from, again->broker, to, BOUND_lost_with_disk) ==
            SPREAD_HELD_UP)
        return true;
    if (first->broker == again->broker)
        return has_visited_other_side(j, first, again);
    return timeline_were_apart(t, from, to) || timeline_were_two_down(t, from, to) ||
           timeline_began(t, CRASHES, 1u << first->broker, from, from + LATENCY_MS);
}

/* A commit that fails may have reached the disk or the peers all the same.  The broker has to treat
 * the repeat as new, because otherwise the message might be lost. */
static bool
may_have_failed(const struct judge *j, const struct attempt *first)
{
    return timeline_lasted(j->timeline, DISK_REFUSALS, 1u << first->broker, first->sent_at,
                           first->sent_at + PROMPT_MS);
}

bool
judge_was_left_with_peers(const struct judge *j, const struct attempt *first,
                          const struct attempt *again)
{
    const struct timeline *t      = j->timeline;
    uint32_t               broker = 1u << first->broker;
    int64_t                to     = again->sent_at + LATENCY_MS;
    int64_t                crash  = timeline_next(t, CRASHES, broker, first->sent_at);
    int64_t                broken = may_have_failed(j, first) ? first->sent_at : crash;
    if (broken > to ||
        !(timeline_were_apart(t, broken, to) || timeline_were_two_down(t, broken, to)))
        return false;
    EACH_LINKED(copy, c, first->message->copies)
        if (c->origin == first->broker && c->stored_at <= broken + LATENCY_MS &&
            c->stored_at >= broken - LATENCY_MS)
            return true;
    return timeline_lasted(t, STALLS, broker, broken - LATENCY_MS, broken);
}

/* Counts the repeated attempts whose broker may not have finished the commit. */
static uint32_t
count_broken_commits(const struct judge *j, const struct message *m)
{
    uint32_t count = 0;
    EACH_LINKED(attempt, first, m->attempts) {
        if (first->answer != ANSWER_NONE)
            continue;
        bool is_broken = false;
        for (const struct attempt *again = first->next; again; again = again->next)
            is_broken |= may_have_failed(j, first) || judge_was_left_with_peers(j, first, again);
        count += is_broken;
    }
    return count;
}

static void
check_copies(struct judge *j, const struct message *m)
{
    uint32_t copies = 0, sent = 0, excused = 0;
    EACH_LINKED(copy, c, m->copies)
        copies++;
    EACH_LINKED(attempt, a, m->attempts)
        sent += a->answer != ANSWER_REFUSED;
    if (copies > 0 && sent == 0)
        judge_violate(j, RULE_stored_was_published, "%s was refused, but is stored", m->text);
    /* Other rules count the copies of messages that brokers publish themselves, or have a key. */
    if (copies < 2 || m->kind == MESSAGE_BIRTH || m->kind == MESSAGE_FAREWELL ||
        m->kind == MESSAGE_KEYED || m->kind == MESSAGE_DELAYED || (m->qos < 2 && copies <= sent))
        return;
    EACH_LINKED(attempt, again, m->attempts) {
        bool is_excused = false;
        for (const struct attempt *first = m->attempts; first != again; first = first->next)
            is_excused |= could_not_ask(j, first, again);
        excused += is_excused;
    }
    if (!judge_excuses(j, EXCEPTION_unacknowledged_stored_again, copies <= 1 + excused) &&
        !judge_excuses(j, EXCEPTION_stored_after_broken_commit,
                       copies <= sent && copies <= 1 + excused + count_broken_commits(j, m)))
        judge_violate(j, RULE_stored_once,
                      "%s of %s with QoS %u is stored by %c at %.3f and by %c at %.3f", m->text,
                      m->publisher->name, m->qos, LETTER(m->copies->origin),
                      SECONDS(m->copies->stored_at), LETTER(m->copies->next->origin),
                      SECONDS(m->copies->next->stored_at));
}

/* Is the attempt the only one of its message, and the only source of its copy? */
static bool
is_sole_source(const struct attempt *a)
{
    const struct message *m = a->message;
    return a->connection && m->attempts == a && !a->next && m->copies && !m->copies->next &&
           m->kind == MESSAGE_DATA;
}

static void
check_order(struct judge *j, const struct attempt *a)
{
    if (!is_sole_source(a))
        return;
    for (const struct attempt *before = a; before-- != j->history->attempts;) {
        if (before->sent_at < a->connection->opened_at)
            return;
        if (before->connection != a->connection || !is_sole_source(before))
            continue;
        struct message_id first = before->message->copies->id, second = a->message->copies->id;
        if (first.stream == second.stream && first.seq > second.seq)
            judge_violate(j, RULE_stored_in_order, "%s, sent to %c at %.3f, is stored before %s",
                          a->message->text, LETTER(a->broker), SECONDS(a->sent_at),
                          before->message->text);
        return;
    }
}

void
judge_stored(struct judge *j)
{
    EACH_ROW(message, m, j->history, messages)
        if (!is_erasable(m))
            check_is_stored(j, m);
}

void
judge_publishes(struct judge *j)
{
    check_logs(j);
    EACH_ROW(attempt, a, j->history, attempts) {
        check_answer(j, a);
        check_order(j, a);
    }
    EACH_ROW(message, m, j->history, messages)
        if (m->kind != MESSAGE_WILL && m->kind != MESSAGE_BLANK && !is_erasable(m))
            check_copies(j, m);
}
