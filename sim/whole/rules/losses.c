#include "sim/whole/rules/losses.h"

static bool
is_member(const struct judge *j, uint32_t broker)
{
    return broker < WORLD_BROKERS_MAX && j->history->started_at[broker] != NEVER;
}

/* ---- flipped bits ---- */

static bool
has_hit(const struct incident *i, const char *topic, const char *text)
{
    struct str body = str_of(i->body); /* it may be padded with dots */
    return i->kind == INCIDENT_FLIPPED_BIT && strcmp(i->topic, topic) == 0 &&
           str_eq(str_cut(body, 0, str_index(body, '.')), str_of(text));
}

int64_t
losses_damaged_at(const struct judge *j, const char *topic, const char *text, uint32_t broker,
                  int64_t from)
{
    uint32_t damaged = 0; /* a backup of these brokers passes the damage on */
    EACH_ROW(incident, i, j->history, incidents) {
        if (!has_hit(i, topic, text) && !(i->kind == INCIDENT_OLD_DISK && damaged >> i->other & 1))
            continue;
        if (i->broker == broker && (int64_t)i->began_ms >= from)
            return (int64_t)i->began_ms;
        damaged |= 1u << i->broker;
    }
    return NEVER;
}

/* Returns the brokers that certainly had an intact copy at that time, or else all that may have. */
static uint32_t
find_intact_copies(const struct judge *j, const struct message *m, int64_t at)
{
    const struct attempt *a      = judge_acknowledged(m);
    uint32_t              intact = 0, reached = 0;
    for (uint32_t broker = 0; is_member(j, broker); broker++) {
        if (losses_lost_at(j, (struct change){m, broker, m->attempts->sent_at, NEVER}) != NEVER ||
            losses_removed_at(j, m, NULL, 1u << broker) != NEVER)
            continue;
        intact |= 1u << broker;
        if (a && timeline_spread(j->timeline, a->broker, a->answered_at, broker, at,
                                 BOUND_lost_with_disk) == SPREAD_REACHED)
            reached |= 1u << broker;
    }
    return reached != 0 ? reached : intact;
}

bool
losses_was_beyond_repair(const struct judge *j, const struct message *m, uint32_t broker,
                         int64_t from, int64_t to)
{
    int64_t  damaged_at = losses_damaged_at(j, m->topic, m->text, broker, 0);
    int64_t  bound_ms   = BOUND_damaged_without_peer;
    uint32_t intact     = find_intact_copies(j, m, damaged_at);
    /* After one reader has waited in vain, the next one does not wait. */
    for (int64_t at = later_of(from - bound_ms, damaged_at);
         at <= earlier_of(to, j->history->ended_at); at += LATENCY_MS)
        if ((timeline_contacts(j->timeline, broker, at, at + bound_ms) & intact) == 0 &&
            !timeline_lasted(j->timeline, CRASHES | STOPS, 1u << broker, at + LATENCY_MS,
                             at + bound_ms))
            return true;
    return false;
}

/* ---- disks ---- */

static bool
is_deferred(struct change change)
{
    return change.message && change.message->qos == 0;
}

/* The backup of another broker may lack anything. */
static bool
may_backup_lack(const struct judge *j, const struct incident *restore, struct change change)
{
    int64_t committed_at =
        change.to + (is_deferred(change) ? BOUND_deferred_lost_in_crash : 0) + LATENCY_MS;
    return restore->other != restore->broker || restore->amount <= committed_at ||
           timeline_lasted(j->timeline, STALLS | DISK_TROUBLES, 1u << change.broker, change.to,
                           committed_at);
}

int64_t
losses_lost_at(const struct judge *j, struct change change)
{
    const struct message *m = change.message;
    int64_t               damaged_at =
        m ? losses_damaged_at(j, m->topic, m->text, change.broker, change.from) : NEVER;
    EACH_ROW(incident, i, j->history, incidents)
        if (i->broker == change.broker && (int64_t)i->began_ms >= change.from &&
            (i->kind == INCIDENT_EMPTY_DISK ||
             (i->kind == INCIDENT_OLD_DISK && may_backup_lack(j, i, change))))
            return earlier_of(damaged_at, (int64_t)i->began_ms);
    return damaged_at;
}

bool
losses_is_lost_everywhere(const struct judge *j, struct change change, int64_t bound_ms)
{
    const struct timeline *t       = j->timeline;
    int64_t                lost_at = losses_lost_at(j, change);
    if (lost_at == NEVER)
        return false;
    for (uint32_t peer = 0; is_member(j, peer); peer++) {
        if (peer == change.broker ||
            timeline_spread(t, change.broker, change.to, peer, lost_at, bound_ms) != SPREAD_REACHED)
            continue;
        bool is_lost_from_memory =
            is_deferred(change) &&
            timeline_lasted(t, CRASHES | DISK_TROUBLES, 1u << peer, change.from,
                            lost_at + BOUND_deferred_lost_in_crash);
        if (!is_lost_from_memory &&
            losses_lost_at(j, (struct change){change.message, peer, change.from, lost_at}) == NEVER)
            return false;
    }
    return true;
}

bool
losses_is_record_lost(const struct judge *j, uint32_t origin, int64_t made_at, int64_t bound_ms)
{
    return timeline_is_lost(j->timeline, origin, made_at, bound_ms) &&
           losses_is_lost_everywhere(j, (struct change){NULL, origin, made_at, made_at}, bound_ms);
}

/* ---- retention ---- */

/* Returns a true time that is not later than the one from which the age of the copy counts. */
static int64_t
find_birth(const struct judge *j, const struct stay *s)
{
    if (!timeline_began(j->timeline, CLOCK_STEPS, 1u << s->origin, 0, s->seen_at))
        return s->stored_at;
    return s->message->attempts ? s->message->attempts->sent_at : 0;
}

static int64_t
find_old_age(const struct judge *j, const struct stay *s, uint32_t broker)
{
    return timeline_after(j->timeline, find_birth(j, s),
                          j->history->retention_ms[broker] - BOUND_removed_by_retention);
}

bool
losses_has_aged_out(const struct judge *j, const struct stay *s)
{
    return s->gone_at != NEVER && s->gone_at >= find_old_age(j, s, s->broker);
}

/* A broker that has to fetch an old copy gets a gap instead, or removes the copy before the next
 * look.  Returns the earliest time for that, or NEVER if no fault made it fetch so late. */
static int64_t
find_late_fetch(const struct judge *j, const struct stay *copy, uint32_t broker)
{
    const struct timeline *t       = j->timeline;
    int64_t                born_at = find_birth(j, copy), old_at = NEVER;
    bool                   has_had = false, has_lost = false;
    for (uint32_t member = 0; is_member(j, member); member++)
        old_at = earlier_of(old_at, find_old_age(j, copy, member));
    if (old_at > j->history->ended_at)
        return NEVER;
    EACH_LINKED(stay, s, copy->message->stays)
        if (s->broker == broker && history_is_same_id(s->id, copy->id)) {
            has_had = true;
            has_lost |= s->gone_at != NEVER &&
                        timeline_lasted(t, NEW_DISKS | 1 << INCIDENT_POWER_CUT | DISK_TROUBLES,
                                        1u << broker, s->seen_at, s->gone_at);
        }
    bool was_held_up = j->history->started_at[broker] > born_at ||
                       !timeline_was_calm(t, born_at, later_of(old_at, copy->seen_at));
    return (has_had ? has_lost : was_held_up) ? old_at : NEVER;
}

/* A broker that was down keeps old messages for another hour, but passes over them once a peer has
 * retired their stream.  Returns the earliest time for that, or NEVER. */
static int64_t
find_retirement(const struct judge *j, const struct stay *s)
{
    int64_t quiet_ms = later_of(QUIET_MIN_MS, j->history->retention_ms[s->broker]);
    int64_t at       = timeline_after(j->timeline, find_birth(j, s), quiet_ms);
    return at <= j->history->ended_at ? at : NEVER;
}

int64_t
losses_removed_at(const struct judge *j, const struct message *m, const struct message_id *id,
                  uint32_t brokers)
{
    int64_t at = NEVER;
    EACH_LINKED(stay, s, m->stays) {
        if (id ? !history_is_same_id(s->id, *id) : s->is_dead_letter)
            continue;
        if (brokers >> s->broker & 1 && losses_has_aged_out(j, s))
            at = earlier_of(at, s->seen_at);
        if (brokers >> s->broker & 1)
            at = earlier_of(at, find_retirement(j, s));
        for (uint32_t broker = 0; is_member(j, broker); broker++)
            if (brokers >> broker & 1)
                at = earlier_of(at, find_late_fetch(j, s, broker));
    }
    return at;
}

/* A message that grows old while its commit stalls may come and go between two looks. */
static bool
may_have_passed_unseen(const struct judge *j, struct change change)
{
    int64_t old_ms = j->history->retention_ms[change.broker] - LOOK_MS - BOUND_removed_by_retention;
    int64_t old_at = timeline_after(j->timeline, change.from, old_ms);
    int64_t to     = change.to + (is_deferred(change) ? BOUND_deferred_lost_in_crash : 0);
    return to >= old_at && timeline_lasted(j->timeline, STALLS, 1u << change.broker, old_at, to);
}

bool
losses_is_removed_everywhere(const struct judge *j, struct change change)
{
    const struct message *m = change.message;
    if (!m->stays)
        return may_have_passed_unseen(j, change);
    for (uint32_t broker = 0; is_member(j, broker); broker++) {
        if (losses_removed_at(j, m, NULL, 1u << broker) == NEVER &&
            losses_damaged_at(j, m->topic, m->text, broker, 0) == NEVER)
            return false;
    }
    /* A peer may have fetched and removed the message unseen before this disk was lost. */
    EACH_LINKED(stay, s, m->stays)
        if (losses_has_aged_out(j, s) ||
            timeline_began(j->timeline, NEW_DISKS, 1u << s->broker, s->seen_at, s->gone_at))
            return true;
    return false;
}

bool
losses_was_stored(const struct judge *j, const struct message *m)
{
    EACH_LINKED(stay, s, m->stays)
        if (losses_has_aged_out(j, s) && judge_acknowledged(m) &&
            losses_damaged_at(j, m->topic, m->text, s->broker, 0) == NEVER)
            return true;
    return m->copies != NULL;
}

/* Did a calm cluster deliver a much newer message on the connection by the time `by`? */
static bool
was_passed_over(const struct judge *j, const struct message *m, const struct connection *c,
                int64_t by)
{
    int64_t born_at = 0;
    EACH_LINKED(stay, s, m->stays) {
        if (timeline_began(j->timeline, CLOCK_STEPS, 1u << s->origin, 0, s->seen_at))
            return false;
        born_at = later_of(born_at, s->stored_at);
    }
    if (c->accepted_at > born_at || c->ended_at < by ||
        !timeline_was_calm(j->timeline, born_at, by))
        return false;
    EACH_ROW(delivery, d, j->history, deliveries)
        if (d->connection == c && d->qos > 0 && d->at <= by && d->message->lane == m->lane &&
            d->message->attempts && d->message->attempts->sent_at > born_at + PROMPT_MS)
            return true;
    return false;
}

/* A broker that starts from the backup of another one takes over that broker's sessions. */
static uint32_t
find_session_hosts(const struct judge *j, const struct connection *c)
{
    uint32_t hosts = 1u << c->broker;
    EACH_ROW(incident, i, j->history, incidents)
        if (i->kind == INCIDENT_OLD_DISK && hosts >> i->other & 1 && i->amount >= c->accepted_at)
            hosts |= 1u << i->broker;
    return hosts;
}

bool
losses_was_removed_unread(const struct judge *j, const struct message *m,
                          const struct client *client, int64_t by)
{
    EACH_LINKED(connection, c, client->first) {
        const struct connection *next = judge_next_accepted(c);
        int64_t removed_at            = losses_removed_at(j, m, NULL, find_session_hosts(j, c));
        if (removed_at == NEVER || removed_at > by)
            continue;
        /* A broker keeps the session until it has heard that the client has moved. */
        if (!next || removed_at <= next->accepted_at ||
            timeline_spread(j->timeline, next->broker, next->accepted_at, c->broker, removed_at,
                            BOUND_session_change_not_replicated) != SPREAD_REACHED)
            return !was_passed_over(j, m, c, removed_at);
    }
    return false;
}
