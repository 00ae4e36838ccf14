/* The rules about idempotency keys, delayed messages and the cursors of HTTP readers. */
#include "sim/whole/rules/losses.h"

enum { KEYS_KEPT_MS = 24 * 3600 * 1000 };

/* Was `second` published at a broker to which nobody had announced `first`? */
static bool
was_not_announced(const struct judge *j, const struct copy *first, const struct copy *second)
{
    const struct timeline *t = j->timeline;
    EACH_LINKED(attempt, a, first->message->attempts)
        EACH_LINKED(attempt, again, first->message->attempts) {
            if (a == again || a->broker != first->origin || again->broker != second->origin ||
                a->answer == ANSWER_REFUSED || again->answer == ANSWER_REFUSED)
                continue;
            /* A broker accepts publishes as soon as it listens, before it has any link. */
            int64_t stored_at = earlier_of(a->answered_at, again->sent_at);
            bool    is_new    = timeline_lasted(t, CRASHES | STOPS, 1u << again->broker,
                                                again->sent_at - PROMPT_MS, again->sent_at) ||
                          j->history->started_at[again->broker] > again->sent_at - CALM_MS;
            if (a->broker == again->broker
                    ? timeline_began(t, DISK_LOSSES, 1u << a->broker, a->sent_at, again->sent_at) ||
                          (a->answer == ANSWER_NONE && judge_was_left_with_peers(j, a, again))
                    : is_new ||
                          timeline_were_apart(t, again->sent_at - PROMPT_MS,
                                              again->sent_at + PROMPT_MS) ||
                          timeline_spread(t, a->broker, stored_at, again->broker, again->sent_at,
                                          BOUND_key_not_announced) != SPREAD_REACHED)
                return true;
            /* Only the first attempts at the two brokers can have made the copies. */
            if (a->broker != again->broker && a->answer == ANSWER_STORED &&
                again->answer == ANSWER_STORED && a->sent_at < again->sent_at)
                return false;
        }
    return false;
}

static uint32_t
origins_of(const struct copy *first, const struct copy *second)
{
    return 1u << first->origin | 1u << second->origin;
}

/* A key may be old, or seem so because its first broker's clock was behind, or its second broker's
 * is ahead. */
static bool
may_be_expired(const struct judge *j, const struct copy *first, const struct copy *second)
{
    if (timeline_after(j->timeline, first->stored_at, KEYS_KEPT_MS) <= second->stored_at)
        return true;
    EACH_ROW(incident, i, j->history, incidents)
        if (i->kind == INCIDENT_CLOCK_STEP && origins_of(first, second) >> i->broker & 1 &&
            (i->amount >= KEYS_KEPT_MS || i->amount <= -KEYS_KEPT_MS))
            return true;
    return false;
}

static void
check_key(struct judge *j, const struct message *m)
{
    for (const struct copy *first = m->copies; first && first->next; first = first->next)
        if (!judge_excuses(j, EXCEPTION_key_expired_by_clock,
                           may_be_expired(j, first, first->next)) &&
            !judge_excuses(j, EXCEPTION_key_not_announced,
                           was_not_announced(j, first, first->next) ||
                               (timeline_began(j->timeline, CLOCK_STEPS,
                                               origins_of(first, first->next), 0, NEVER) &&
                                was_not_announced(j, first->next, first))))
            judge_violate(j, RULE_key_is_stored_once,
                          "%s is stored by %c at %.3f and by %c at %.3f", m->text,
                          LETTER(first->origin), SECONDS(first->stored_at),
                          LETTER(first->next->origin), SECONDS(first->next->stored_at));
}

/* The least and the most by which a wall clock was ahead. */
struct lead {
    int64_t least_ms, most_ms;
};

static struct lead
find_lead(const struct judge *j, uint32_t broker, int64_t from, int64_t to)
{
    struct lead lead = {0};
    int64_t     ms   = 0;
    EACH_ROW(incident, i, j->history, incidents) {
        if (i->kind != INCIDENT_CLOCK_STEP || i->broker != broker || (int64_t)i->began_ms > to)
            continue;
        ms += i->amount;
        if ((int64_t)i->began_ms < from)
            lead = (struct lead){ms, ms};
        else
            lead = (struct lead){earlier_of(lead.least_ms, ms), later_of(lead.most_ms, ms)};
    }
    return lead;
}

static bool
is_earlier_copy_removed(const struct judge *j, const struct copy *c, int64_t at)
{
    int64_t sent_at = c->message->attempts->sent_at;
    EACH_LINKED(stay, s, c->message->stays)
        if (s->stored_at - find_lead(j, s->origin, sent_at, s->seen_at).most_ms < at &&
            !history_is_same_id(s->id, c->id) && losses_has_aged_out(j, s))
            return true;
    return false;
}

/* The clock of the accepting broker sets the due time, and each coordinator compares that with its
 * own clock.  `at` is the true time of the copy. */
static bool
is_early(const struct judge *j, const struct copy *sent, int64_t at)
{
    EACH_LINKED(attempt, a, sent->message->attempts) {
        int64_t wait_ms =
            sent->message->delay_ms - 1 +
            find_lead(j, a->broker, a->sent_at, earlier_of(a->answered_at, at)).least_ms -
            find_lead(j, sent->origin, a->sent_at, at).most_ms;
        if (at >= timeline_after(j->timeline, a->sent_at, later_of(wait_ms, -1)))
            return false;
    }
    return true;
}

static bool
is_late(struct judge *j, const struct copy *sent, int64_t at)
{
    const struct timeline *t = j->timeline;
    const struct attempt  *a = sent->message->attempts;
    if (a->answer != ANSWER_STORED)
        return false;
    int64_t least_ms = find_lead(j, sent->origin, a->sent_at, at).least_ms;
    EACH_ROW(term, term, j->history, terms)
        if (term->from <= at && term->to >= a->sent_at)
            least_ms = earlier_of(least_ms, find_lead(j, term->broker, a->sent_at, at).least_ms);
    int64_t skew_ms = find_lead(j, a->broker, a->sent_at, a->answered_at).most_ms - least_ms;
    int64_t due     = a->answered_at + later_of(sent->message->delay_ms + skew_ms, 0);
    return at > due + PROMPT_MS &&
           !judge_excuses(j, EXCEPTION_removed_by_retention,
                          is_earlier_copy_removed(j, sent, at)) &&
           !judge_excuses(j, EXCEPTION_delay_waits_for_cluster,
                          !timeline_was_calm(t, due, due + PROMPT_MS) &&
                              at <= timeline_quiet_at(t, due, BOUND_delay_waits_for_cluster));
}

bool
judge_is_not_due(const struct judge *j, const struct message *m)
{
    int64_t end = j->history->ended_at - BOUND_not_due_by_clock;
    EACH_LINKED(attempt, a, m->attempts) {
        int64_t accepted_by = earlier_of(a->answered_at, judge_acknowledged(m)->answered_at);
        int64_t lead_ms     = find_lead(j, a->broker, a->sent_at, accepted_by).most_ms;
        EACH_ROW(term, term, j->history, terms) {
            int64_t skew_ms = lead_ms - find_lead(j, term->broker, end, NEVER).least_ms;
            if (term->to >= end && skew_ms > 0 &&
                timeline_after(j->timeline, accepted_by, m->delay_ms + skew_ms) > end)
                return true;
        }
    }
    return false;
}

/* A copy has the time of its origin's clock, and a clock that was set back shows some times twice.
 * So each span between two steps of that clock is tried. */
static bool
is_on_time(struct judge *j, const struct copy *sent)
{
    for (int64_t from = 0, to; from != NEVER; from = to) {
        to         = timeline_next(j->timeline, CLOCK_STEPS, 1u << sent->origin, from + 1);
        int64_t at = sent->stored_at - find_lead(j, sent->origin, from + 1, from).most_ms;
        if (at >= from && at <= to && !is_early(j, sent, at) && !is_late(j, sent, at))
            return true;
    }
    /* The history cannot tell on which side of a leap a wrong clock has shown a time. */
    return !judge_has_true_time(j, sent) &&
           timeline_began(j->timeline, 1 << INCIDENT_LEAP, ANY_BROKER, 0, NEVER);
}

static void
check_delay(struct judge *j, const struct message *m)
{
    const struct copy    *sent = m->copies;
    const struct attempt *a    = m->attempts;
    if (!sent)
        return;
    for (const struct copy *first = sent; first->next; first = first->next)
        if (!judge_excuses(
                j, EXCEPTION_delayed_published_by_two,
                judge_was_unaware(j, first, first->next, BOUND_delayed_published_by_two)))
            judge_violate(j, RULE_delayed_is_published_once,
                          "%s was published by %c at %.3f and by %c at %.3f", m->text,
                          LETTER(first->origin), SECONDS(first->stored_at),
                          LETTER(first->next->origin), SECONDS(first->next->stored_at));
    if (!is_on_time(j, sent))
        judge_violate(j, RULE_delay_is_kept, "%s was due at %.3f, and %c published it at %.3f",
                      m->text, SECONDS(a->sent_at + m->delay_ms), LETTER(sent->origin),
                      SECONDS(sent->stored_at));
}

/* A broker measures the quiet time of a stream from the arrival of its messages.  May another
 * broker have retired the stream up to this message, without being able to tell this one? */
static bool
may_be_retired_elsewhere(const struct judge *j, const struct reading *r)
{
    if (!r->message || !r->message->attempts)
        return false;
    int64_t retired_at = timeline_after(j->timeline, r->message->attempts->sent_at, QUIET_MIN_MS);
    return retired_at <= r->at && !timeline_was_calm(j->timeline, r->at, r->at);
}

static void
check_reading_order(struct judge *j, const struct reading *r)
{
    for (const struct reading *before = r; before-- != j->history->readings;) {
        if (before->reader != r->reader || before->id.stream != r->id.stream || before->gap_end > 0)
            continue;
        if (before->id.seq >= r->id.seq &&
            !judge_excuses(j, EXCEPTION_retirement_not_told, may_be_retired_elsewhere(j, r)))
            judge_violate(j, RULE_reader_gets_each_once, "%s got %016llx-%llu at %.3f, after -%llu",
                          r->reader->name, (unsigned long long)r->id.stream,
                          (unsigned long long)r->id.seq, SECONDS(r->at),
                          (unsigned long long)before->id.seq);
        return;
    }
}

/* Returns the row with the message, or else one with a gap for it, or NULL. */
static const struct reading *
find_reading(const struct history *h, const struct client *reader, struct message_id id)
{
    const struct reading *gap = NULL;
    EACH_ROW(reading, r, h, readings) {
        if (r->reader != reader || r->id.stream != id.stream)
            continue;
        if (r->gap_end == 0 && r->id.seq == id.seq)
            return r;
        if (r->id.seq <= id.seq && id.seq <= r->gap_end)
            gap = r;
    }
    return gap;
}

static void
check_reader(struct judge *j, const struct client *reader)
{
    EACH_ROW(copy, c, j->history, copies) {
        if (!c->message || c->message->kind != MESSAGE_DATA)
            continue;
        const struct reading *r = find_reading(j->history, reader, c->id);
        if (!r)
            judge_violate(j, RULE_reader_gets_each_once,
                          "%s got neither %s, stored by %c at %.3f, nor a gap for it", reader->name,
                          c->message->text, LETTER(c->origin), SECONDS(c->stored_at));
        else if (r->gap_end > 0 &&
                 !judge_excuses(j, EXCEPTION_removed_by_retention,
                                losses_removed_at(j, c->message, &c->id, ANY_BROKER) <= r->at) &&
                 !judge_excuses(j, EXCEPTION_gap_after_disk_fault,
                                timeline_began(j->timeline, DISK_LOSSES | DISK_TROUBLES, ANY_BROKER,
                                               0, r->at)))
            judge_violate(j, RULE_gap_is_true,
                          "%s got a gap from %c at %.3f for %s, stored by %c at %.3f", reader->name,
                          LETTER(r->broker), SECONDS(r->at), c->message->text, LETTER(c->origin),
                          SECONDS(c->stored_at));
    }
}

void
judge_posts(struct judge *j)
{
    EACH_ROW(message, m, j->history, messages) {
        if (m->kind == MESSAGE_KEYED)
            check_key(j, m);
        if (m->kind == MESSAGE_DELAYED)
            check_delay(j, m);
    }
    EACH_ROW(reading, r, j->history, readings)
        if (r->gap_end == 0)
            check_reading_order(j, r);
    EACH_ROW(client, c, j->history, clients)
        if (c->role == ROLE_READER)
            check_reader(j, c);
}
