#include "sim/whole/rules/timeline.h"

#include "base/mem.h"

enum {
    STEP_MS = 50,
    /* A shorter pause, cut or delay makes no timeout of a broker expire. */
    APART_MS = 500,
    /* After a cut, TCP retransmits within the length of the cut.  After a long one, the brokers
     * have dropped their link, and dial again within this time. */
    RELINK_MS = 8000,
    REDIAL_MS = 2000, /* after a reset */
    /* A reset that hits a dial leaves the dialler waiting for an answer, for so long. */
    HELLO_MS = 5000,
    /* A broker tries a disk that has failed after a pause, which doubles between these two times.
     */
    PROBE_MS     = 1000,
    PROBE_MAX_MS = 30000,
    TRUST_MS     = 7000, /* a broker accepts writes within this time after its disk has hung */
    START_MS     = 1000, /* a broker that has started links with its peers within this time */
    /* The same if the broker has a new address, or its peers were told to forget it. */
    REJOIN_MS = 12000,
};

/* Each byte is a set of brokers. */
struct step {
    uint8_t running;
    uint8_t starting;  /* it began to listen less than START_MS ago */
    uint8_t started;   /* it began to listen in this step */
    uint8_t stopping;  /* it is stopping in good order, and may have closed its links already */
    uint8_t stopped;   /* it finished an orderly stop in this step */
    uint8_t disk_lost; /* in this step */
    /* For each broker, those from which a fault parts it, and those from which it is apart. */
    uint8_t parted[WORLD_BROKERS_MAX], apart[WORLD_BROKERS_MAX];
};

struct timeline {
    const struct history *history;
    struct step          *steps;
    int64_t               last; /* index of the last step */
};

static int64_t
time_of(uint64_t world_ms)
{
    return world_ms == WORLD_NEVER ? NEVER : (int64_t)world_ms;
}

static struct step *
step_at(const struct timeline *t, int64_t at)
{
    int64_t index = at < 0 ? 0 : at / STEP_MS;
    return &t->steps[index < t->last ? index : t->last];
}

#define EACH_STEP(s, t, from, to)                                                                  \
    for (struct step * (s) = step_at(t, from), *s##_last = step_at(t, to); (s) <= s##_last; (s)++)
#define EACH_BROKER(broker) for (uint32_t broker = 0; (broker) < WORLD_BROKERS_MAX; (broker)++)

static bool
is_kind(const struct incident *i, uint32_t kinds)
{
    return kinds >> i->kind & 1;
}

static uint8_t
contacts_of(const struct step *s, uint32_t broker)
{
    if (!(s->running >> broker & 1))
        return 0;
    return (uint8_t)(s->running & ~s->parted[broker] & ~(1u << broker));
}

/* ---- building the steps ---- */

static void
part(struct timeline *t, uint32_t broker, uint32_t others, int64_t from, int64_t to, bool is_apart)
{
    EACH_STEP(s, t, from, to)
        EACH_BROKER(other) {
            if (other == broker || !(others >> other & 1))
                continue;
            s->parted[broker] |= (uint8_t)(1u << other);
            s->parted[other] |= (uint8_t)(1u << broker);
            s->apart[broker] |= (uint8_t)((uint32_t)is_apart << other);
            s->apart[other] |= (uint8_t)((uint32_t)is_apart << broker);
        }
}

static void
mark_start(struct timeline *t, uint32_t broker, int64_t at)
{
    if (at == NEVER)
        return;
    step_at(t, at)->started |= (uint8_t)(1u << broker);
    EACH_STEP(s, t, at, NEVER)
        s->running |= (uint8_t)(1u << broker);
    EACH_STEP(s, t, at, at + START_MS)
        s->starting |= (uint8_t)(1u << broker);
}

static void
mark_downtime(struct timeline *t, const struct incident *i)
{
    int64_t began = time_of(i->began_ms), down = time_of(i->down_ms);
    if (down == NEVER)
        return;
    /* A crash ends the contact within its step.  A stop is in contact to its end. */
    bool is_orderly =
        i->kind == INCIDENT_STOP && !timeline_began(t, CRASHES, 1u << i->broker, began, down);
    EACH_STEP(s, t, down + (is_orderly ? STEP_MS : 0), NEVER)
        s->running &= (uint8_t) ~(1u << i->broker);
    if (is_orderly)
        step_at(t, down)->stopped |= (uint8_t)(1u << i->broker);
    int64_t back = time_of(i->ended_ms);
    mark_start(t, i->broker, back < down + STEP_MS && !is_orderly ? down + STEP_MS : back);
}

/* Returns when the broker, which is down at `at`, listens again. */
static int64_t
next_start(const struct timeline *t, uint32_t broker, int64_t at)
{
    EACH_ROW(incident, i, t->history, incidents)
        if (is_kind(i, CRASHES | STOPS) && i->broker == broker && time_of(i->ended_ms) >= at)
            return time_of(i->ended_ms);
    return at;
}

/* Returns when a cut between the same two brokers is over for TCP, whose timeouts go on doubling if
 * the next cut begins before a retransmission has got through. */
static int64_t
cut_end(const struct timeline *t, const struct incident *cut)
{
    int64_t began = 0, end = -1;
    for (const struct incident *i = t->history->incidents; i <= cut; i++) {
        if (i->kind != INCIDENT_CUT ||
            (1u << i->broker | 1u << i->other) != (1u << cut->broker | 1u << cut->other))
            continue;
        int64_t ended = time_of(i->ended_ms);
        began         = time_of(i->began_ms) > end ? time_of(i->began_ms) : began;
        ended += ended - began + APART_MS < RELINK_MS ? ended - began + APART_MS : RELINK_MS;
        end = ended > end ? ended : end;
    }
    return end;
}

/* Returns when the broker writes again after its disk was full or failing. */
static int64_t
disk_trouble_end(const struct timeline *t, const struct incident *i)
{
    uint32_t kinds    = 1 << INCIDENT_FULL_DISK | 1 << INCIDENT_FAILING_DISK;
    int64_t  ended    = time_of(i->ended_ms);
    int64_t  pause_ms = PROBE_MS + ended - timeline_next(t, kinds, 1u << i->broker, 0);
    return ended + (pause_ms < PROBE_MAX_MS ? pause_ms : PROBE_MAX_MS) + APART_MS;
}

static int64_t
reset_end(const struct timeline *t, const struct incident *reset)
{
    int64_t at = time_of(reset->began_ms);
    for (const struct incident *i = t->history->incidents; i < reset; i++)
        if (is_kind(i, CRASHES | STOPS | 1 << INCIDENT_CUT | 1 << INCIDENT_RESET) &&
            reset->other != SITE_OUTSIDE && time_of(i->ended_ms) >= at - REDIAL_MS)
            return at + HELLO_MS + REDIAL_MS;
    return at + REDIAL_MS;
}

/* Returns when the effects of the incident are over. */
static int64_t
effects_end(const struct timeline *t, const struct incident *i)
{
    int64_t began = time_of(i->began_ms), ended = time_of(i->ended_ms);
    if (ended == NEVER)
        return NEVER;
    if (i->kind == INCIDENT_CUT)
        return cut_end(t, i);
    if (i->kind == INCIDENT_PAUSE)
        return ended + (ended - began < REDIAL_MS ? LATENCY_MS : REDIAL_MS);
    if (i->kind == INCIDENT_DELAY || i->kind == INCIDENT_SLOW_DISK)
        return ended + 2 * i->amount;
    if (i->kind == INCIDENT_HUNG_DISK)
        return ended + TRUST_MS;
    if (is_kind(i, DISK_TROUBLES))
        return disk_trouble_end(t, i);
    if (i->kind == INCIDENT_RESET)
        return reset_end(t, i);
    if (i->kind == INCIDENT_LEAP) /* it makes each link and each dial time out */
        return began + RELINK_MS;
    if (i->kind == INCIDENT_NEW_ADDRESS || i->kind == INCIDENT_FORGET)
        return next_start(t, i->broker, began) + REJOIN_MS;
    return ended;
}

static void
mark_incident(struct timeline *t, const struct incident *i)
{
    int64_t began = time_of(i->began_ms), end = effects_end(t, i);
    switch (i->kind) {
    case INCIDENT_STOP:
    case INCIDENT_KILL:
    case INCIDENT_POWER_CUT:
        mark_downtime(t, i);
        break;
    case INCIDENT_PAUSE:
        part(t, i->broker, ANY_BROKER, began, end, time_of(i->ended_ms) - began >= APART_MS);
        break;
    case INCIDENT_CUT:
    case INCIDENT_RESET:
        part(t, i->broker, 1u << i->other, began, end, true);
        break;
    case INCIDENT_DELAY: /* a handover takes two round trips */
        part(t, i->broker, 1u << i->other, began, end, 4 * i->amount >= APART_MS);
        break;
    case INCIDENT_SLOW_DISK: /* and some syncs */
        part(t, i->broker, ANY_BROKER, began, end, 4 * i->amount >= APART_MS);
        break;
    case INCIDENT_FULL_DISK:
    case INCIDENT_FAILING_DISK:
    case INCIDENT_HUNG_DISK:
    case INCIDENT_NEW_ADDRESS:
    case INCIDENT_FORGET:
        part(t, i->broker, ANY_BROKER, began, end, true);
        break;
    case INCIDENT_LEAP:
        EACH_BROKER(broker)
            part(t, broker, ANY_BROKER, began, end, true);
        break;
    case INCIDENT_EMPTY_DISK:
    case INCIDENT_OLD_DISK:
    case INCIDENT_FLIPPED_BIT:
        step_at(t, began)->disk_lost |= (uint8_t)(1u << i->broker);
        break;
    case INCIDENT_RELOAD:
    case INCIDENT_CLOCK_STEP:
    case INCIDENT_LOST_STATISTICS:
    case INCIDENT_KINDS:
        break;
    }
}

/* A broker that is stopping makes no new links. */
static void
part_during_stop(struct timeline *t, const struct incident *stop)
{
    int64_t  began  = time_of(stop->began_ms);
    uint32_t linked = ANY_BROKER;
    EACH_STEP(s, t, began - LATENCY_MS, time_of(stop->down_ms)) {
        linked &= s->running & ~(uint32_t)s->started; /* a restart may fit into one step */
        if (s < step_at(t, began))
            continue;
        s->stopping |= (uint8_t)(1u << stop->broker);
        part(t, stop->broker, ~linked, (s - t->steps) * STEP_MS, (s - t->steps) * STEP_MS, true);
    }
}

/* The options of the other brokers do not name one that joins later, so after a start they may have
 * to wait until it dials them. */
static void
part_from_latecomer(struct timeline *t, uint32_t latecomer)
{
    int64_t joined_at = t->history->started_at[latecomer];
    part(t, latecomer, ANY_BROKER, joined_at, joined_at + REDIAL_MS, true);
    EACH_ROW(incident, i, t->history, incidents)
        if (is_kind(i, CRASHES | STOPS) && i->broker != latecomer &&
            time_of(i->ended_ms) >= joined_at &&
            (time_of(i->began_ms) <= joined_at + CALM_MS ||
             timeline_began(t, DISK_LOSSES, 1u << i->broker, time_of(i->began_ms),
                            time_of(i->ended_ms))))
            part(t, latecomer, 1u << i->broker, time_of(i->ended_ms),
                 time_of(i->ended_ms) + RELINK_MS, true);
}

struct timeline *
timeline_new(const struct history *h)
{
    struct timeline *t = mem_new(sizeof *t);
    t->history         = h;
    t->last            = h->ended_at / STEP_MS;
    t->steps           = mem_new((size_t)(t->last + 1) * sizeof *t->steps);
    EACH_BROKER(broker)
        mark_start(t, broker, h->started_at[broker]);
    EACH_ROW(incident, i, h, incidents)
        mark_incident(t, i);
    EACH_ROW(incident, i, h, incidents)
        if (i->kind == INCIDENT_STOP)
            part_during_stop(t, i);
    EACH_BROKER(broker)
        if (h->started_at[broker] > h->prepared_at && h->started_at[broker] != NEVER)
            part_from_latecomer(t, broker);
    return t;
}

void
timeline_free(struct timeline *t)
{
    mem_free(t->steps);
    mem_free(t);
}

/* ---- questions about incidents ---- */

int64_t
timeline_next(const struct timeline *t, uint32_t kinds, uint32_t brokers, int64_t from)
{
    EACH_ROW(incident, i, t->history, incidents)
        if (is_kind(i, kinds) && brokers >> i->broker & 1 && time_of(i->began_ms) >= from)
            return time_of(i->began_ms);
    return NEVER;
}

bool
timeline_began(const struct timeline *t, uint32_t kinds, uint32_t brokers, int64_t from, int64_t to)
{
    int64_t at = timeline_next(t, kinds, brokers, from);
    return at != NEVER && at <= to;
}

static bool
overlaps(const struct timeline *t, const struct incident *i, int64_t from, int64_t to)
{
    return time_of(i->began_ms) <= to && effects_end(t, i) >= from;
}

bool
timeline_crashed(const struct timeline *t, uint32_t brokers, int64_t from, int64_t to)
{
    EACH_ROW(incident, i, t->history, incidents)
        if (i->kind == INCIDENT_PAUSE && from <= time_of(i->began_ms) &&
            time_of(i->began_ms) <= to &&
            timeline_began(t, CRASHES, brokers & 1u << i->broker, time_of(i->began_ms),
                           time_of(i->ended_ms)))
            return true;
    return timeline_began(t, CRASHES, brokers, from, to);
}

bool
timeline_lasted(const struct timeline *t, uint32_t kinds, uint32_t brokers, int64_t from,
                int64_t to)
{
    EACH_ROW(incident, i, t->history, incidents)
        if (is_kind(i, kinds) && brokers >> i->broker & 1 && overlaps(t, i, from, to))
            return true;
    return false;
}

int64_t
timeline_after(const struct timeline *t, int64_t from, int64_t ms)
{
    int64_t at = from + ms;
    EACH_ROW(incident, i, t->history, incidents) {
        int64_t leapt_at = time_of(i->began_ms);
        if (i->kind == INCIDENT_LEAP && leapt_at >= from && leapt_at < at)
            at = at - i->amount > leapt_at ? at - i->amount : leapt_at;
    }
    return at;
}

static bool
is_on_path(const struct incident *i, uint32_t broker, uint32_t site)
{
    return (i->broker == broker && i->other == site) || (i->broker == site && i->other == broker);
}

bool
timeline_was_path_slow(const struct timeline *t, uint32_t broker, uint32_t site, int64_t from,
                       int64_t to)
{
    EACH_ROW(incident, i, t->history, incidents)
        if (is_kind(i, 1 << INCIDENT_CUT | 1 << INCIDENT_DELAY) && is_on_path(i, broker, site) &&
            overlaps(t, i, from, to))
            return true;
    return false;
}

bool
timeline_was_disturbed(const struct timeline *t, uint32_t broker, uint32_t site, int64_t from,
                       int64_t to)
{
    EACH_ROW(incident, i, t->history, incidents) {
        bool matters =
            i->kind == INCIDENT_RESET
                ? is_on_path(i, broker, site) || (i->broker == broker && i->other == SITE_OUTSIDE)
                : i->broker == broker &&
                      is_kind(i, CRASHES | STOPS | DISK_TROUBLES | 1 << INCIDENT_PAUSE);
        if (matters && overlaps(t, i, from, to))
            return true;
    }
    return timeline_was_path_slow(t, broker, site, from, to);
}

int64_t
timeline_quiet_at(const struct timeline *t, int64_t from, int64_t quiet_ms)
{
    /* The incidents are in the order in which they began, so one pass is enough. */
    EACH_ROW(incident, i, t->history, incidents)
        if (!is_kind(i, 1 << INCIDENT_RELOAD | CLOCK_STEPS) &&
            overlaps(t, i, from, from + quiet_ms))
            from = effects_end(t, i);
    return from + quiet_ms;
}

bool
timeline_was_calm(const struct timeline *t, int64_t from, int64_t to)
{
    EACH_BROKER(broker) {
        int64_t started_at = t->history->started_at[broker];
        if (started_at > t->history->prepared_at && started_at >= from - CALM_MS &&
            started_at <= to)
            return false;
    }
    return timeline_quiet_at(t, from - CALM_MS, to - from + CALM_MS) == to;
}

/* ---- questions about steps ---- */

bool
timeline_has_changed(const struct timeline *t, uint32_t brokers, int64_t from, int64_t to)
{
    EACH_STEP(s, t, from, to)
        if ((s->started & brokers) != 0)
            return true;
    return timeline_began(t, CRASHES | STOPS, brokers, from, to);
}

bool
timeline_were_apart(const struct timeline *t, int64_t from, int64_t to)
{
    return timeline_were_apart_from(t, ANY_BROKER, ANY_BROKER, from, to);
}

bool
timeline_were_apart_from(const struct timeline *t, uint32_t brokers, uint32_t others, int64_t from,
                         int64_t to)
{
    EACH_STEP(s, t, from, to)
        EACH_BROKER(broker)
            if ((s->running & brokers) >> broker & 1 &&
                (s->apart[broker] & s->running & others) != 0)
                return true;
    return false;
}

uint32_t
timeline_contacts(const struct timeline *t, uint32_t broker, int64_t from, int64_t to)
{
    uint32_t contacts = 0;
    EACH_STEP(s, t, from + STEP_MS, to > from + STEP_MS ? to : from + STEP_MS)
        contacts |= contacts_of(s, broker);
    return contacts;
}

bool
timeline_stayed_parted(const struct timeline *t, uint32_t broker, uint32_t other, int64_t from,
                       int64_t to)
{
    EACH_STEP(s, t, from, to)
        if (!(s->parted[broker] >> other & 1))
            return false;
    return from <= to;
}

bool
timeline_was_isolated(const struct timeline *t, uint32_t broker, int64_t from, int64_t to)
{
    if (timeline_contacts(t, broker, from, to) != 0)
        return false;
    EACH_BROKER(other)
        if (other != broker && t->history->started_at[other] <= from)
            return true;
    return false;
}

uint32_t
timeline_fewest_contacts(const struct timeline *t, uint32_t broker, int64_t from, int64_t to)
{
    int fewest = WORLD_BROKERS_MAX;
    EACH_STEP(s, t, from, to)
        if (__builtin_popcount(contacts_of(s, broker)) < fewest)
            fewest = __builtin_popcount(contacts_of(s, broker));
    return (uint32_t)fewest;
}

bool
timeline_was_cloned(const struct timeline *t, uint32_t broker, int64_t from, int64_t to)
{
    EACH_ROW(incident, i, t->history, incidents)
        if (i->kind == INCIDENT_OLD_DISK && i->other == broker && i->broker != broker &&
            i->amount >= from && i->amount <= to)
            return true;
    return false;
}

bool
timeline_were_two_down(const struct timeline *t, int64_t from, int64_t to)
{
    uint32_t members = 0, went_down = 0, lost_disks = 0;
    EACH_BROKER(broker)
        if (t->history->started_at[broker] <= to)
            members |= 1u << broker;
    EACH_STEP(s, t, from, to) {
        uint32_t absent = members & (s->starting | ~(uint32_t)s->running);
        if (__builtin_popcount(absent) >= 2)
            return true;
        went_down |= absent | s->stopping;
        lost_disks |= s->disk_lost;
    }
    return lost_disks != 0 && (__builtin_popcount(went_down) >= 2 || members == lost_disks);
}

/* The spread of one change. */
struct rumour {
    uint32_t reached;
    uint32_t in_contact; /* brokers that have been in contact with a reached one all the time */
    int64_t  contact_ms[WORLD_BROKERS_MAX];
};

/* Does the broker, which starts in step `s`, compare its records with one that has the change? */
static bool
catches_up(const struct timeline *t, const struct step *s, uint32_t broker, uint32_t reached)
{
    uint32_t others = s->running & ~(1u << broker);
    if (others == 0 || (others & ~reached) != 0 || (others & s->starting) != 0)
        return false;
    for (const struct step *end = s + START_MS / STEP_MS; s <= end && s <= t->steps + t->last; s++)
        if ((others & ~(uint32_t)contacts_of(s, broker)) != 0)
            return false;
    return true;
}

static struct rumour
follow_rumour(const struct timeline *t, uint32_t origin, int64_t made_at, int64_t at,
              int64_t bound_ms)
{
    struct rumour r = {.reached = 1u << origin, .in_contact = ANY_BROKER};
    EACH_STEP(s, t, made_at, at > made_at ? at : made_at) {
        uint32_t sources = r.reached &= ~(uint32_t)s->disk_lost;
        EACH_BROKER(broker) {
            uint32_t heard = contacts_of(s, broker) & sources;
            if (heard == 0)
                r.in_contact &= ~(1u << broker);
            r.contact_ms[broker] = heard != 0 ? r.contact_ms[broker] + STEP_MS : 0;
            if (s->stopping >> broker & 1)
                continue;
            /* Within the step of the change, the broker may have started before the change. */
            bool starts_later = s->started >> broker & 1 && s > step_at(t, made_at);
            if (r.contact_ms[broker] > bound_ms + STEP_MS ||
                ((heard & s->stopped & ~(uint32_t)s->starting) != 0 &&
                 !(s->starting >> broker & 1)) ||
                (starts_later && catches_up(t, s, broker, sources)))
                r.reached |= 1u << broker;
        }
    }
    return r;
}

enum spread
timeline_spread(const struct timeline *t, uint32_t origin, int64_t made_at, uint32_t broker,
                int64_t at, int64_t bound_ms)
{
    struct rumour r = follow_rumour(t, origin, made_at, at, bound_ms);
    if (r.reached >> broker & 1)
        return SPREAD_REACHED;
    return r.in_contact >> broker & 1 ? SPREAD_UNDER_WAY : SPREAD_HELD_UP;
}

bool
timeline_is_lost(const struct timeline *t, uint32_t origin, int64_t made_at, int64_t bound_ms)
{
    return follow_rumour(t, origin, made_at, NEVER, bound_ms).reached == 0;
}
