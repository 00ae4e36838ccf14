/* The rules about wills.  Each connection of a device has a will with a text of its own. */
#include "sim/whole/rules/losses.h"

/* Returns the latest time at which a broker without a fault notices that the connection is lost. */
static int64_t
noticed_at(const struct connection *c)
{
    bool is_silent = c->ending == ENDING_VANISHED || c->ending == ENDING_LEFT_OPEN;
    return c->ended_at + (is_silent ? c->keep_alive_ms * 3 / 2 : 0);
}

static bool
was_never_saved(const struct judge *j, const struct connection *c)
{
    const struct timeline *t        = j->timeline;
    int64_t                saved_at = c->accepted_at + BOUND_will_not_saved;
    if (timeline_began(t, CRASHES, 1u << c->broker, c->opened_at, saved_at))
        return true;
    /* A disk that takes nothing saves neither the will nor its message. */
    if (timeline_lasted(t, DISK_TROUBLES, 1u << c->broker, c->opened_at, saved_at) &&
        timeline_began(t, CRASHES | STOPS, 1u << c->broker, c->opened_at, NEVER))
        return true;
    /* The will may have been on one disk only, or the message that a stop has made of it. */
    int64_t stop_at = timeline_next(t, STOPS, 1u << c->broker, c->accepted_at);
    return timeline_is_lost(t, c->broker, c->accepted_at, BOUND_will_not_saved) ||
           (stop_at <= noticed_at(c) &&
            !timeline_began(t, CRASHES, 1u << c->broker, c->accepted_at, stop_at) &&
            timeline_is_lost(t, c->broker, stop_at, BOUND_will_not_saved));
}

bool
judge_may_seem_earlier(const struct judge *j, const struct connection *c)
{
    if (!timeline_began(j->timeline, CLOCK_STEPS, ANY_BROKER, 0, c->accepted_at))
        return false;
    for (const struct connection *old = c->previous; old; old = old->previous)
        if (timeline_spread(j->timeline, old->broker, earlier_of(old->accepted_at, old->ended_at),
                            c->broker, c->accepted_at,
                            BOUND_clocks_order_connections) == SPREAD_HELD_UP)
            return true;
    return false;
}

static void
check_is_sent(struct judge *j, const struct connection *c)
{
    const struct timeline *t   = j->timeline;
    int64_t                due = noticed_at(c) + c->will_delay_ms;
    if (c->ending == ENDING_NONE || c->ending == ENDING_DISCONNECT ||
        due + PROMPT_MS > j->history->ended_at)
        return;
    /* A client that returns to its session within the delay discards the will. */
    if (c->will_delay_ms > 0 && c->next && c->next->opened_at <= due + PROMPT_MS)
        return;
    const struct connection *next = judge_next_accepted(c);
    int64_t                  back = next ? next->accepted_at : c->next ? c->next->ended_at : NEVER;
    int64_t sent_at = c->heard_at - LATENCY_MS; /* the last packet may outlive its broker */
    bool    is_dropped =
        c->next && (judge_was_disturbed(j, c, sent_at, earlier_of(back, due + PROMPT_MS)) ||
                    timeline_were_apart(t, c->heard_at, earlier_of(back, due + PROMPT_MS)));
    /* A broker that fetches a whole log gets the answers to its takeovers late. */
    is_dropped |= next && timeline_began(t, NEW_DISKS, 1u << next->broker, back - CALM_MS, back);
    /* A crash before the will's commit restores the will, and the client's return discards it. */
    int64_t published_at = earlier_of(back, due);
    is_dropped |= next && next->next &&
                  timeline_began(t, CRASHES, 1u << c->broker, published_at,
                                 published_at + BOUND_will_not_saved);
    /* If the will's message was lost with the only disk that had it, another broker would send the
     * will again from its record, unless the client returns first. */
    bool is_lost = c->next && timeline_is_lost(t, c->broker, due, BOUND_will_not_saved);
    if (!judge_excuses(
            j, EXCEPTION_removed_by_retention,
            losses_is_removed_everywhere(j, (struct change){c->will, c->broker, c->heard_at,
                                                            due + BOUND_will_waits_for_cluster})) &&
        !judge_excuses(j, EXCEPTION_will_not_saved, was_never_saved(j, c) || is_lost) &&
        !judge_excuses(j, EXCEPTION_will_dropped_on_return, is_dropped) &&
        !judge_excuses(j, EXCEPTION_clocks_order_connections, judge_may_seem_earlier(j, c)))
        judge_violate(j, RULE_will_is_sent,
                      "%s was connected to %c from %.3f to %.3f; %s is in no log", c->client->name,
                      LETTER(c->broker), SECONDS(c->accepted_at), SECONDS(c->ended_at),
                      c->will->text);
}

static void
check_is_prompt(struct judge *j, const struct connection *c, const struct copy *sent)
{
    const struct timeline *t   = j->timeline;
    int64_t                due = noticed_at(c) + c->will_delay_ms + PROMPT_MS;
    if (c->ending == ENDING_DISCONNECT || sent->stored_at <= due)
        return;
    int64_t wait_ms = BOUND_will_waits_for_cluster + c->will_delay_ms;
    if (!judge_excuses(j, EXCEPTION_will_waits_for_cluster,
                       !timeline_was_calm(t, c->ended_at, due) &&
                           sent->stored_at <= timeline_quiet_at(t, c->ended_at, wait_ms)))
        judge_violate(j, RULE_will_is_prompt, "%s left %c at %.3f, and %c sent %s at %.3f",
                      c->client->name, LETTER(c->broker), SECONDS(c->ended_at),
                      LETTER(sent->origin), c->will->text, SECONDS(sent->stored_at));
}

/* Could the will's sender not know what the client had told `broker` at `told_at`? */
static bool
had_not_heard(const struct judge *j, const struct copy *sent, const struct connection *c,
              int64_t told_at)
{
    const struct timeline *t = j->timeline;
    return judge_was_disturbed(j, c, told_at, told_at + LATENCY_MS) ||
           /* After a power cut, a client may go on writing to the connection. */
           timeline_began(t, CRASHES, 1u << c->broker, c->accepted_at,
                          told_at + LATENCY_MS + BOUND_false_will) ||
           timeline_spread(t, c->broker, told_at + LATENCY_MS, sent->origin, sent->stored_at,
                           BOUND_false_will) == SPREAD_HELD_UP;
}

/* With mqtt-acks, a broker closes the connection of a publish for which it gets too few copies.
 * Did the client's DISCONNECT cross that close?  The will is then due, and may wait for the cluster
 * like any other. */
static bool
was_closed_first(const struct judge *j, const struct connection *c, const struct copy *sent)
{
    int64_t wait_ms = BOUND_will_waits_for_cluster + c->will_delay_ms;
    if (!j->history->has_mqtt_acks || sent->origin != c->broker ||
        sent->stored_at > timeline_quiet_at(j->timeline, c->ended_at, wait_ms))
        return false;
    EACH_ROW(attempt, a, j->history, attempts)
        if (a->connection == c && a->message->qos > 0 && a->answer == ANSWER_NONE &&
            !timeline_was_calm(j->timeline, a->sent_at, c->ended_at))
            return true;
    return false;
}

/* Returns why the will should not have been sent at that time, or NULL.  Sets *is_unaware if its
 * sender could not know that. */
static const char *
find_objection(const struct judge *j, const struct connection *c, const struct copy *sent,
               bool *is_unaware)
{
    const struct connection *next = judge_next_accepted(c);
    int64_t                  at   = sent->stored_at;
    *is_unaware                   = timeline_were_apart(j->timeline, at - PROMPT_MS, at);
    if (c->ending == ENDING_DISCONNECT) {
        *is_unaware |= had_not_heard(j, sent, c, c->ended_at) || was_closed_first(j, c, sent);
        /* The client's next CONNECT may overtake its DISCONNECT. */
        return c->next && c->next->opened_at < c->ended_at + LATENCY_MS ? NULL
                                                                        : "had sent DISCONNECT";
    }
    if (c->heard_at > at + LATENCY_MS)
        return "was connected";
    if (c->will_delay_ms == 0 || (next && !next->has_session))
        return NULL;
    int64_t due_at = timeline_after(j->timeline, c->heard_at, c->will_delay_ms);
    if (at < due_at - LATENCY_MS)
        return "had a delay";
    if (!next || next->accepted_at > at - LATENCY_MS)
        return NULL;
    *is_unaware |= had_not_heard(j, sent, next, next->accepted_at);
    /* The will was due if the client returned only after the delay. */
    return next->accepted_at < due_at ? "had returned" : NULL;
}

static void
check_is_not_early(struct judge *j, const struct connection *c, const struct copy *sent)
{
    bool        is_unaware;
    const char *objection  = find_objection(j, c, sent, &is_unaware);
    int64_t     at         = sent->stored_at;
    bool        is_at_stop = sent->origin == c->broker &&
                      timeline_lasted(j->timeline, STOPS, 1u << c->broker, at, at) &&
                      (c->ending != ENDING_DISCONNECT || c->ended_at + LATENCY_MS > at);
    /* A disk without room holds such a will back until a later process can publish it.  The stop
     * may have ended the connection, or only the will's delay. */
    int64_t stop_at = timeline_lasted(j->timeline, STOPS, 1u << c->broker, c->ended_at, c->ended_at)
                          ? c->ended_at
                          : timeline_next(j->timeline, STOPS, 1u << c->broker, c->ended_at);
    is_at_stop |= sent->origin == c->broker && c->ending != ENDING_DISCONNECT && stop_at <= at &&
                  timeline_lasted(j->timeline, DISK_TROUBLES, 1u << c->broker, stop_at, stop_at);
    if (objection && !judge_excuses(j, EXCEPTION_will_at_stop, is_at_stop) &&
        !judge_excuses(j, EXCEPTION_false_will, is_unaware))
        judge_violate(j, RULE_will_is_not_early,
                      "%c sent %s at %.3f, although %s %s; it was at %c from %.3f to %.3f",
                      LETTER(sent->origin), c->will->text, SECONDS(at), c->client->name, objection,
                      LETTER(c->broker), SECONDS(c->accepted_at), SECONDS(c->ended_at));
}

/* Had a fault kept the message from the broker until the time `at`?  A start compares only the
 * records, so the messages that a broker has missed take up to PROMPT_MS longer to arrive. */
static bool
was_held_up(const struct timeline *t, const struct copy *message, uint32_t broker, int64_t at)
{
    uint32_t origin  = message->origin;
    int64_t  made_at = message->stored_at;
    return timeline_spread(t, origin, made_at, broker, at, PROMPT_MS) == SPREAD_HELD_UP ||
           timeline_spread(t, origin, made_at, broker, at - PROMPT_MS, PROMPT_MS) == SPREAD_HELD_UP;
}

/* Had a fault kept another state of the device from the sender of `second` until after `first`? */
static bool
repairs_state(const struct judge *j, const struct copy *first, const struct copy *second)
{
    const struct timeline *t = j->timeline;
    if (!judge_has_true_time(j, first) || !judge_has_true_time(j, second))
        return judge_was_unaware(j, first, second, 0);
    /* Retention may have removed the other state, which is older than the will. */
    EACH_ROW(stay, s, j->history, stays)
        if (s->message != first->message && s->message->publisher == first->message->publisher &&
            losses_has_aged_out(j, s) && first->origin == second->origin &&
            timeline_were_apart(t, first->stored_at, second->stored_at))
            return true;
    EACH_ROW(copy, other, j->history, copies) {
        if (!other->message || other->message == first->message ||
            other->message->publisher != first->message->publisher)
            continue;
        /* A message with a wrong time may be from any moment at which the brokers were apart. */
        if (!judge_has_true_time(j, other) &&
            timeline_were_apart(t, second->stored_at - BOUND_will_repairs_state, second->stored_at))
            return true;
        int64_t from = earlier_of(other->stored_at, first->stored_at);
        /* A peer returns a message that its origin has lost in a crash. */
        bool is_returned = other->origin == second->origin &&
                           timeline_began(t, CRASHES, 1u << other->origin, other->stored_at,
                                          other->stored_at + BOUND_will_sent_by_two);
        if (other->stored_at <= second->stored_at &&
            !timeline_was_calm(t, from, second->stored_at) &&
            second->stored_at <= timeline_quiet_at(t, other->stored_at, BOUND_will_repairs_state) &&
            (other->stored_at >= first->stored_at || is_returned ||
             was_held_up(t, other, second->origin, first->stored_at)))
            return true;
    }
    return false;
}

static void
check_is_sent_once(struct judge *j, const struct connection *c)
{
    for (const struct copy *first = c->will->copies; first->next; first = first->next) {
        const struct copy *second = first->next;
        /* After a false will, the connection still has its true one. */
        bool was_false =
            c->heard_at > first->stored_at + LATENCY_MS &&
            timeline_were_apart(j->timeline, first->stored_at - PROMPT_MS, first->stored_at);
        /* Two brokers may send the will at the same moment if one is a clone of the other, or if
         * one restarts from a crash while the client connects to the other. */
        bool is_simultaneous =
            first->origin != second->origin && second->stored_at <= first->stored_at + LATENCY_MS &&
            (timeline_was_cloned(j->timeline, c->broker, c->accepted_at, first->stored_at) ||
             timeline_began(j->timeline, CRASHES, 1u << c->broker,
                            first->stored_at - BOUND_will_sent_by_two, first->stored_at));
        /* The will also replaces the birth of a later connection that seems to be earlier. */
        const struct connection *next = judge_next_accepted(c);
        bool                     is_misordered =
            next && next->accepted_at <= second->stored_at && judge_may_seem_earlier(j, next);
        if (!judge_excuses(j, EXCEPTION_false_will, was_false) &&
            !judge_excuses(j, EXCEPTION_will_repairs_state, repairs_state(j, first, second)) &&
            !judge_excuses(j, EXCEPTION_clocks_order_connections, is_misordered) &&
            !judge_excuses(j, EXCEPTION_will_sent_by_two,
                           is_simultaneous ||
                               judge_was_unaware(j, first, second, BOUND_will_sent_by_two)))
            judge_violate(j, RULE_will_is_sent_once,
                          "%s of %s, which was at %c, was sent by %c at %.3f and by %c at %.3f",
                          c->will->text, c->client->name, LETTER(c->broker), LETTER(first->origin),
                          SECONDS(first->stored_at), LETTER(second->origin),
                          SECONDS(second->stored_at));
    }
}

void
judge_wills(struct judge *j)
{
    EACH_ROW(connection, c, j->history, connections) {
        if (!c->will || c->accepted_at == NEVER)
            continue;
        const struct copy *sent = c->will->copies;
        if (!sent) {
            check_is_sent(j, c);
            continue;
        }
        check_is_sent_once(j, c);
        if (judge_has_true_time(j, sent)) {
            check_is_prompt(j, c, sent);
            check_is_not_early(j, c, sent);
        }
    }
}
