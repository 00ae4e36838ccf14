/* The rules about work groups.  One group has the messages of the kind MESSAGE_JOB, and an ordered
 * one those of MESSAGE_ORDERED_JOB. */
#include "base/stall.h"
#include "sim/whole/rules/losses.h"

enum {
    IDLE_MS  = 1000, /* of the rule group_keeps_working */
    GRANT_MS = 5000, /* a coordinator may grant jobs to a dead broker for this long */
};

static int64_t
released_at(const struct lease *l)
{
    const struct delivery *d = l->delivery;
    return d ? earlier_of(d->finished_at, d->connection->ended_at) : l->released_at;
}

/* Returns when the worker had told its broker that the job is done, or NEVER. */
static int64_t
done_sent_at(const struct lease *l)
{
    return l->result != JOB_DONE ? NEVER : l->delivery ? l->delivery->finished_at : l->released_at;
}

/* Returns when the broker certainly knew that the job is done, or NEVER. */
static int64_t
done_at(const struct judge *j, const struct lease *l)
{
    if (l->result != JOB_DONE)
        return NEVER;
    return l->delivery ? judge_settled_at(j, l->delivery) : l->confirmed_at;
}

/* Returns until when the worker was entitled to take the job for its own. */
static int64_t
held_until(const struct judge *j, const struct lease *l)
{
    return earlier_of(released_at(l), timeline_after(j->timeline, l->renewed_from,
                                                     j->history->lease_ms - LATENCY_MS));
}

static int64_t
first_done_sent_at(const struct message *m)
{
    int64_t at = NEVER;
    EACH_LINKED(lease, l, m->leases)
        at = earlier_of(at, done_sent_at(l));
    return at;
}

/* Returns the brokers that were the coordinator at some time in the span. */
static uint32_t
find_coordinators(const struct history *h, int64_t from, int64_t to)
{
    uint32_t brokers = 0;
    EACH_ROW(term, term, h, terms)
        brokers |= (uint32_t)(term->from <= to && term->to >= from) << term->broker;
    return brokers;
}

/* Has retention removed the job's dead letter, or had it removed the job by the time `by`?  One
 * broker is enough, because a job counts as done if it is gone at the broker of its next worker. */
static bool
was_removed(const struct judge *j, const struct message *m, int64_t by)
{
    EACH_LINKED(stay, s, m->stays)
        if (s->is_dead_letter && losses_has_aged_out(j, s))
            return true;
    return losses_removed_at(j, m, NULL, ANY_BROKER) <= by;
}

/* Did a bit flip in a dead letter of the job?  Call it if no log has an intact one. */
static bool
is_dead_letter_damaged(const struct history *h, const struct message *m)
{
    EACH_ROW(incident, i, h, incidents)
        if (str_starts(str_of(i->topic), STR("$dead/")) &&
            history_find_message(h, str_of(i->body)) == m)
            return true;
    return false;
}

static void
check_is_finished(struct judge *j, const struct message *m)
{
    if (m->copies && !m->dead_letters && first_done_sent_at(m) == NEVER &&
        !judge_excuses(j, EXCEPTION_removed_by_retention,
                       was_removed(j, m, j->history->ended_at)) &&
        !judge_excuses(j, EXCEPTION_lost_with_disk, is_dead_letter_damaged(j->history, m)))
        judge_violate(j, RULE_job_is_finished, "%s, stored by %c at %.3f, is neither done nor dead",
                      m->text, LETTER(m->copies->origin), SECONDS(m->copies->stored_at));
}

/* The job of `done` was handed out or set aside again, by `broker` at the time `at`. */
static void
check_comeback(struct judge *j, const struct lease *done, uint32_t broker, int64_t at,
               const char *how)
{
    const struct timeline *t     = j->timeline;
    int64_t                since = done_at(j, done);
    if (at <= since + LATENCY_MS)
        return;
    enum spread spread =
        timeline_spread(t, done->confirmed_by, since, broker, at, BOUND_done_not_replicated);
    /* The answer to a take may have been on its way, and a late `done` races with the next lease.
     */
    bool is_held_up = spread == SPREAD_HELD_UP ||
                      timeline_were_apart(t, done->taken_at, since + BOUND_done_not_replicated) ||
                      (spread == SPREAD_UNDER_WAY && released_at(done) > held_until(j, done)) ||
                      (done->delivery && timeline_began(t, CRASHES, 1u << done->broker, since,
                                                        since + BOUND_done_not_replicated));
    /* A broker that has lost the group with its disk takes the workers for a plain share, until a
     * peer with the group returns. */
    uint32_t here = 1u << done->broker;
    bool     lacked_group =
        done->delivery && timeline_began(t, NEW_DISKS, here, 0, done->taken_at) &&
        timeline_lasted(t, CRASHES | STOPS, ~here, done->taken_at - PROMPT_MS, done->taken_at);
    if (!judge_excuses(j, EXCEPTION_done_not_replicated, is_held_up) &&
        !judge_excuses(j, EXCEPTION_lost_with_disk, lacked_group))
        judge_violate(j, RULE_done_job_stays_done,
                      "%s was done at %c at %.3f, and was %s by %c at %.3f", done->message->text,
                      LETTER(done->confirmed_by), SECONDS(since), how, LETTER(broker), SECONDS(at));
}

/* Returns the earliest time at which the broker can have granted the lease.  A fault of the network
 * may have held the answer back, even beyond the broker's death. */
static int64_t
granted_at(const struct judge *j, const struct lease *l)
{
    return timeline_was_path_slow(j->timeline, l->broker, l->worker->site, l->asked_at, l->taken_at)
               ? l->asked_at
               : l->taken_at;
}

static void
check_stays_done(struct judge *j, const struct message *m)
{
    EACH_LINKED(lease, done, m->leases) {
        if (done_at(j, done) == NEVER)
            continue;
        EACH_LINKED(lease, again, done->next)
            check_comeback(j, done, again->broker, granted_at(j, again), "handed out");
        if (m->dead_letters && judge_has_true_time(j, m->dead_letters))
            check_comeback(j, done, m->dead_letters->origin, m->dead_letters->stored_at,
                           "set aside");
        return;
    }
}

/* Could the worker of an earlier lease, which a crash has wiped out, have ended `l` by `at`? */
static bool
has_late_namesake(const struct judge *j, const struct lease *l, int64_t at)
{
    for (const struct lease *old = l->message->leases; old != l; old = old->next)
        if (!old->delivery && !old->sends_token && old->attempt == l->attempt &&
            old->result >= JOB_FAILED && old->released_at <= at &&
            old->confirmed_at >= l->taken_at &&
            timeline_began(j->timeline, CRASHES, 1u << old->broker, old->taken_at - LATENCY_MS,
                           l->taken_at))
            return true;
    return false;
}

/* A broker that stops while its disk refuses writes cannot record its leases, as in a crash. */
static bool
has_stopped_without_disk(const struct timeline *t, uint32_t broker, int64_t from, int64_t to)
{
    int64_t at = timeline_next(t, STOPS, 1u << broker, from);
    return at <= to && timeline_lasted(t, 1 << INCIDENT_FULL_DISK, 1u << broker, at, at);
}

/* Was `second` handed out while `first` was held, although nothing had ended that lease? */
static bool
overlaps(struct judge *j, const struct lease *first, const struct lease *second)
{
    const struct timeline *t = j->timeline;
    if (second->taken_at < first->taken_at || second->taken_at >= held_until(j, first))
        return false;
    /* A fault may have ended the lease, or have delayed the answer with which it began. */
    int64_t from = first->taken_at - LATENCY_MS;
    if (timeline_began(t, CRASHES, 1u << first->broker, from, second->taken_at) ||
        has_stopped_without_disk(t, first->broker, from, second->taken_at) ||
        timeline_was_disturbed(t, first->broker, first->worker->site, from,
                               first->ends_with_connection ? second->taken_at : first->taken_at))
        return false;
    if (judge_excuses(j, EXCEPTION_late_call_after_crash,
                      has_late_namesake(j, first, second->taken_at)))
        return false;
    return !judge_excuses(
        j, EXCEPTION_two_workers_while_apart,
        timeline_were_apart(t, first->taken_at - BOUND_two_workers_while_apart, second->taken_at) ||
            timeline_were_two_down(t, from, second->taken_at));
}

/* Could a fault have kept the count of the job's attempts from a broker that needed it?  The count
 * is with the brokers that have leased the job or set it aside, and with the coordinator. */
static bool
may_have_lost_count(const struct judge *j, const struct message *m)
{
    uint32_t brokers = 0;
    int64_t  from = m->leases ? m->leases->taken_at : m->attempts->sent_at, to = from;
    EACH_LINKED(lease, l, m->leases) {
        brokers |= 1u << l->broker | 1u << l->confirmed_by;
        to = l->taken_at;
    }
    EACH_LINKED(copy, c, m->dead_letters) {
        brokers |= 1u << c->origin;
        if (c != m->dead_letters)
            to = later_of(to, judge_has_true_time(j, c) && judge_has_true_time(j, m->dead_letters)
                                  ? c->stored_at
                                  : NEVER);
    }
    from -= BOUND_attempts_counted_again;
    brokers |= find_coordinators(j->history, from, to);
    return timeline_lasted(j->timeline, CRASHES | STOPS | DISK_TROUBLES, brokers, from, to) ||
           timeline_were_apart_from(j->timeline, brokers, brokers, from, to);
}

static void
check_attempts(struct judge *j, const struct message *m)
{
    uint32_t attempts = 0;
    EACH_LINKED(lease, l, m->leases) {
        attempts += l->result != JOB_POSTPONED;
        if (l->next && overlaps(j, l, l->next))
            judge_violate(j, RULE_job_has_one_worker,
                          "%s took %s at %c at %.3f, and %s at %c at %.3f", l->worker->name,
                          m->text, LETTER(l->broker), SECONDS(l->taken_at), l->next->worker->name,
                          LETTER(l->next->broker), SECONDS(l->next->taken_at));
    }
    bool is_dead_twice = m->dead_letters && m->dead_letters->next;
    if (attempts <= j->history->attempts_max && !is_dead_twice)
        return;
    if (!judge_excuses(j, EXCEPTION_attempts_counted_again, may_have_lost_count(j, m)))
        judge_violate(j, RULE_job_has_limited_attempts, "%s had %u attempts%s", m->text, attempts,
                      is_dead_twice ? " and two dead letters" : "");
}

/* Had the broker joined or lost its disk, and not yet met a broker that knew the group?  It then
 * serves an MQTT worker as a member of a plain shared subscription. */
static bool
was_group_unknown(const struct judge *j, const struct lease *l)
{
    int64_t made_at = j->history->prepared_at - 2 * BOUND_lost_with_disk;
    bool    began_empty =
        j->history->started_at[l->broker] > j->history->prepared_at ||
        timeline_began(j->timeline, NEW_DISKS, 1u << l->broker, made_at, l->taken_at);
    return began_empty && timeline_spread(j->timeline, 0, made_at, l->broker, l->taken_at,
                                          BOUND_lost_with_disk) == SPREAD_HELD_UP;
}

/* `before` and `m` have the same ordering key, and were published in this order at one broker. */
static void
check_order(struct judge *j, const struct message *before, const struct message *m)
{
    const struct lease   *first  = m->leases;
    const struct attempt *a      = judge_acknowledged(before);
    struct change         stored = {before, a->broker, a->sent_at, a->answered_at};
    if (first && before->copies && !before->dead_letters &&
        first_done_sent_at(before) > first->taken_at &&
        !judge_excuses(j, EXCEPTION_removed_by_retention,
                       was_removed(j, before, first->taken_at)) &&
        !judge_excuses(j, EXCEPTION_lost_with_disk,
                       losses_lost_at(j, stored) <= m->attempts->sent_at ||
                           is_dead_letter_damaged(j->history, before) ||
                           was_group_unknown(j, first)))
        judge_violate(j, RULE_jobs_keep_order, "%s took %s at %c at %.3f, before %s was done",
                      first->worker->name, m->text, LETTER(first->broker), SECONDS(first->taken_at),
                      before->text);
    EACH_LINKED(lease, held, before->leases)
        EACH_LINKED(lease, next, m->leases)
            if (overlaps(j, held, next))
                judge_violate(
                    j, RULE_jobs_keep_order, "%s took %s at %c at %.3f, while %s held %s at %c",
                    next->worker->name, m->text, LETTER(next->broker), SECONDS(next->taken_at),
                    held->worker->name, before->text, LETTER(held->broker));
}

/* May the job have gone to a connection that its worker had abandoned before the time `at`?  The
 * attempt number of the lease `next` would show that, unless a fault has reset the count. */
static bool
may_hide_lost_lease(const struct judge *j, int64_t due_at, int64_t at, const struct lease *next)
{
    const struct history *h = j->history;
    /* Such a lease, and the delay after it, keep the job from other workers for at most this long.
     */
    int64_t kept_ms = h->lease_ms + (h->retry_ms << h->attempts_max) + BOUND_attempts_counted_again;
    uint32_t coordinators = find_coordinators(h, due_at, next->taken_at);
    EACH_ROW(connection, c, j->history, connections) {
        bool is_silent = c->ending == ENDING_VANISHED || c->ending == ENDING_LEFT_OPEN;
        /* The worker's next connection, or the keep-alive, ends the abandoned one. */
        const struct connection *back      = judge_next_accepted(c);
        int64_t                  closed_at = earlier_of(back ? back->accepted_at : NEVER,
                                       c->ended_at + c->keep_alive_ms * 3 / 2 + PROMPT_MS);
        if (c->client->role != ROLE_WORKER || !is_silent || c->ended_at > at ||
            closed_at < due_at || at > closed_at + kept_ms)
            continue;
        uint32_t brokers = 1u << c->broker | 1u << next->broker | coordinators;
        if (timeline_began(j->timeline, CRASHES, brokers, due_at, next->taken_at) ||
            timeline_were_apart_from(j->timeline, brokers, brokers, due_at, next->taken_at))
            return true;
    }
    return false;
}

/* After a stall, a coordinator first waits to hear whether it has a successor (base/stall.h). */
static bool
recovers_from_stall(const struct history *h, uint32_t coordinators, int64_t at)
{
    EACH_ROW(incident, i, h, incidents)
        if (i->kind == INCIDENT_PAUSE && coordinators >> i->broker & 1 &&
            i->ended_ms - i->began_ms > STALL_MS && i->ended_ms <= (uint64_t)at &&
            (uint64_t)at - i->ended_ms <= STALL_RECOVERY_MS)
            return true;
    return false;
}

/* May a fault have kept the job of the lease `next` from the broker during the span? */
static bool
may_pause(const struct judge *j, const struct lease *next, int64_t due_at, uint32_t broker,
          int64_t from, int64_t to)
{
    const struct timeline *t            = j->timeline;
    int64_t                since        = from - BOUND_group_pauses;
    uint32_t               origin       = next->message->attempts->broker;
    uint32_t               coordinators = find_coordinators(j->history, since, to);
    uint32_t               involved     = 1u << broker | 1u << origin | coordinators;
    for (const struct lease *l = next->message->leases; l != next; l = l->next)
        involved |= 1u << l->broker;
    /* A new coordinator waits for a report from every broker, and any of them may hold up an
     * election. */
    if (coordinators == 0)
        involved = ANY_BROKER;
    EACH_ROW(term, term, j->history, terms)
        if ((term->from >= since && term->from <= to) || (term->to >= since && term->to < to))
            involved = ANY_BROKER;
    /* Any other broker matters only if it fell silent with the grant for this job. */
    int64_t granted_from = later_of(since, due_at - GRANT_MS);
    if (timeline_crashed(t, ANY_BROKER, granted_from, to) ||
        timeline_were_apart_from(t, coordinators, ANY_BROKER, later_of(since, due_at), to))
        return true;
    /* A paused broker that runs alone is apart from no other broker. */
    return timeline_lasted(t, 1 << INCIDENT_PAUSE, 1u << broker, from, to) ||
           recovers_from_stall(j->history, coordinators, from) ||
           timeline_has_changed(t, involved, since, to) ||
           timeline_were_apart_from(t, involved, involved, since, to) ||
           timeline_lasted(t, DISK_TROUBLES, involved, since, to) ||
           timeline_spread(t, origin, due_at, broker, from, IDLE_MS) == SPREAD_HELD_UP;
}

/* The job was due from `due_at` until a worker took it with the lease `next`. */
static void
check_waits(struct judge *j, int64_t due_at, const struct lease *next)
{
    EACH_ROW(idle_wait, wait, j->history, idle_waits) {
        int64_t from = later_of(wait->from, due_at), to = earlier_of(wait->to, next->taken_at);
        if (to - from <= IDLE_MS + LATENCY_MS)
            continue;
        from = to - IDLE_MS - LATENCY_MS;
        if (judge_excuses(j, EXCEPTION_attempts_counted_again,
                          may_hide_lost_lease(j, due_at, to, next)))
            continue;
        if (!judge_excuses(j, EXCEPTION_group_pauses,
                           may_pause(j, next, due_at, wait->broker, from, to)))
            judge_violate(j, RULE_group_keeps_working,
                          "%s waited at %c from %.3f to %.3f, while %s was due from %.3f",
                          wait->worker->name, LETTER(wait->broker), SECONDS(wait->from),
                          SECONDS(wait->to), next->message->text, SECONDS(due_at));
    }
}

static void
check_is_handed_out(struct judge *j, const struct message *m)
{
    const struct history *h         = j->history;
    const struct attempt *published = judge_acknowledged(m);
    /* If an attempt number is missing, a lease got lost on its way to a worker.  After `later`,
     * that is also so if the number has risen by one. */
    if (published && m->leases && m->leases->attempt == 1)
        check_waits(j, published->answered_at, m->leases);
    EACH_LINKED(lease, l, m->leases) {
        if (!l->next || l->next->attempt != l->attempt + 1 || l->attempt == 0 ||
            l->attempt > h->attempts_max || l->result == JOB_POSTPONED)
            continue;
        int64_t ended_at = l->renewed_to + h->lease_ms;
        if (!l->delivery &&
            !timeline_was_disturbed(j->timeline, l->broker, l->worker->site, l->taken_at, ended_at))
            ended_at = earlier_of(ended_at, later_of(l->released_at, l->arrived_at));
        check_waits(j, ended_at + (h->retry_ms << (l->attempt - 1)), l->next);
    }
}

void
judge_jobs(struct judge *j)
{
    const struct message *last_of_key[LANES] = {0};
    EACH_ROW(message, m, j->history, messages) {
        if (m->kind != MESSAGE_JOB && m->kind != MESSAGE_ORDERED_JOB)
            continue;
        check_is_finished(j, m);
        check_stays_done(j, m);
        check_attempts(j, m);
        if (m->kind == MESSAGE_JOB) {
            check_is_handed_out(j, m);
        } else if (judge_acknowledged(m)) {
            if (last_of_key[m->lane])
                check_order(j, last_of_key[m->lane], m);
            last_of_key[m->lane] = m;
        }
    }
    if (j->history->backlog > 0)
        judge_violate(j, RULE_job_is_finished, "the brokers report a backlog of %u in all",
                      j->history->backlog);
}
