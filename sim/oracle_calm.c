/* oracle_calm.c - what is promised once faults have stopped, within its bounds: L1, L2, L4 - L7,
 * L9. */
#include "base/check.h"
#include "core/log/batch.h"
#include "core/broker_part.h"
#include "core/gossip/gossip_part.h"
#include "core/types/vector.h"
#include "sim/oracle.h"
#include "sim/oracle_part.h"

enum {
    /* A dead link is found, dialled anew, and a rival waited for. */
    LINKED_MS = LINK_SILENT_MS + 2000 + LINK_RIVAL_MS + 2000,
    /* Two rounds of HEADS, and the transfer. */
    LEVEL_MS      = 2 * HEADS_IDLE_MS + 2000,
    LAST_STALL_MS = 60000, /* longer than any stall */
    ROUNDS_MAX    = 3,
    /* What died with a disk is waited for, and gaps for who may be in reach. */
    LOST_MS = CAUSAL_WAIT_MS + OFFER_WAIT_MS,
    /* Able again, canvassed, deferred to one in vain, outbid. */
    LED_MS = BULLY_START_MS + 2 * BULLY_CANVASS_MS + 2 * BULLY_DEFER_MS + BULLY_OUTBID_MS + 2000,

    /* What was left is silent for a minute after its last row; who forgot each other dial and look
     * names up every ten seconds, after all of the above. */
    MEMBERS_MS = ROSTER_LIFE_MS + ROSTER_REPLACED_MS + 2 * ROSTER_CALL_MS + LINKED_MS,

    QUIET_MS    = 20000,
    CHANGES_MAX = 2, /* of the coordinator, by one restart */
};

/* ---- L1, L4 ---- */

static bool
is_linked_with(const struct sim *s, uint32_t i, uint32_t k)
{
    for (uint32_t n = 0; n < s->conn_count; n++) {
        const struct sim_conn *c = &s->conn[n];
        bool is = (c->node[0] == i && c->node[1] == k) || (c->node[0] == k && c->node[1] == i);
        if (is && !c->dead && c->open[0] && c->open[1] &&
            s->node[c->node[0]].broker->link[c->link[0]].state == LINK_UP &&
            s->node[c->node[1]].broker->link[c->link[1]].state == LINK_UP)
            return true;
    }
    return false;
}

static bool
knows(const struct sim *s, uint32_t i, uint32_t k)
{
    return roster_find(&s->node[i].broker->roster, &s->node[k].addr) >= 0;
}

/* All pairs of which one is a member to the other: who was forgotten everywhere is not. */
static bool
are_linked(struct sim *s)
{
    for (uint32_t i = 0; i < s->config.brokers; i++)
        for (uint32_t k = i + 1; k < s->config.brokers; k++)
            if (s->node[i].broker && s->node[k].broker && (knows(s, i, k) || knows(s, k, i)) &&
                !is_linked_with(s, i, k))
                return false;
    return true;
}

static bool
disks_work(struct sim *s)
{
    for (uint32_t i = 0; i < s->config.brokers; i++)
        if (s->node[i].broker && !broker_disk_works(s->node[i].broker))
            return false;
    return true;
}

/* The highest of all. */
static bool
is_led_by_one(struct sim *s)
{
    uint32_t               leaders = 0;
    const struct sim_node *highest = NULL;
    for (uint32_t i = 0; i < s->config.brokers; i++) {
        const struct sim_node *n = &s->node[i];
        if (!n->broker)
            continue;
        if (!highest || addr_cmp(&n->addr, &highest->addr) > 0)
            highest = n;
        leaders += bully_is_leading(broker_bully(n->broker));
    }
    return leaders == 1 && sim_has_coordinator(s) &&
           bully_is_leading(broker_bully(highest->broker));
}

static uint64_t
lost_ms(const struct sim *s)
{
    for (uint32_t i = 0; i < s->config.brokers; i++)
        if (s->node[i].is_replaced)
            return LOST_MS;
    return 0;
}

/* How far all are together. */
static uint64_t
progress(const struct sim *s)
{
    uint64_t sum = 0;
    for (uint32_t k = 0; k < s->stream_count; k++)
        for (uint32_t i = 0; i < s->config.brokers; i++)
            sum += s->stream[k].at[i].head;
    return sum;
}

static bool
somebody_retains(const struct sim *s)
{
    for (uint32_t i = 0; i < s->config.brokers; i++)
        if (disk_retains(&s->node[i].retention))
            return true;
    return false;
}

/* Where each has lost something else, the gaps of one are filled from the others in as many
 * rounds as there are gaps behind one another: each is to be over in time. */
static bool
becomes_level(struct sim *s)
{
    uint64_t before, rounds = somebody_retains(s) ? ROUNDS_MAX : 1;
    do {
        before = progress(s);
        if (sim_until(s, sim_is_level, LEVEL_MS + lost_ms(s)))
            return true;
    } while (--rounds > 0 && progress(s) > before);
    return false;
}

/* For who reads the story: who is not linked, and what each holds of the streams that differ. */
static void
tell_differences(struct sim *s)
{
    for (uint32_t i = 0; i < s->config.brokers; i++)
        for (uint32_t k = 0; k < s->config.brokers; k++)
            if (i != k && s->node[i].broker && s->node[k].broker && !is_linked_with(s, i, k))
                sim_tell(s, "%s %s %s, and is not linked", s->node[i].host,
                         knows(s, i, k) ? "knows" : "does not know", s->node[k].host);
    for (uint32_t k = 0; k < s->stream_count; k++) {
        const struct sim_stream *st   = &s->stream[k];
        uint64_t                 most = 0, least = UINT64_MAX;
        for (uint32_t i = 0; i < s->config.brokers; i++) {
            uint64_t head = s->node[i].broker ? st->at[i].head : most;
            most          = head > most ? head : most;
            least         = head < least ? head : least;
        }
        for (uint32_t i = 0; least < most && i < s->config.brokers; i++)
            sim_tell(s, "%s has %016llx up to %llu", s->node[i].host, (unsigned long long)st->id,
                     (unsigned long long)st->at[i].head);
    }
}

/* What was held up on its way has arrived. */
static bool
nothing_stalls(struct sim *s)
{
    for (uint32_t n = 0; n < s->conn_count; n++)
        if (s->conn[n].stall_ms[0] > s->now_ms || s->conn[n].stall_ms[1] > s->now_ms)
            return false;
    return true;
}

void
oracle_settles(struct sim *s)
{
    bool flows = sim_until(s, nothing_stalls, LAST_STALL_MS);
    CHECK(flows);
    sim_must(s, sim_until(s, disks_work, PROBE_MAX_MS + 1000), "L3: a disk works, unnoticed", 0);
    sim_must(s, sim_until(s, are_linked, LINKED_MS), "L1: who can talk does not", 0);
    bool is_level = becomes_level(s);
    if (!is_level)
        tell_differences(s);
    sim_must(s, is_level, "L1: the vectors differ", 0);
    sim_must(s, sim_until(s, is_led_by_one, LED_MS), "L4: there is not one coordinator", 0);
}

/* ---- L9 ---- */

static uint32_t
up(const struct sim *s)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->config.brokers; i++)
        count += s->node[i].broker != NULL;
    return count;
}

static bool
all_are_members(struct sim *s)
{
    for (uint32_t i = 0; i < s->config.brokers; i++)
        for (uint32_t k = 0; k < s->config.brokers; k++)
            if (s->node[i].broker && s->node[k].broker && !knows(s, i, k))
                return false;
    return true;
}

static bool
nobody_else_is(struct sim *s)
{
    for (uint32_t i = 0; i < s->config.brokers; i++)
        if (s->node[i].broker && roster_count(&s->node[i].broker->roster) != up(s))
            return false;
    return all_are_members(s);
}

static bool
is_somebody_full(const struct sim *s)
{
    for (uint32_t i = 0; i < s->config.brokers; i++)
        if (s->node[i].broker && roster_count(&s->node[i].broker->roster) == MEMBERS_MAX)
            return true;
    return false;
}

/* A full roster has no slot for more addresses that were left until it has forgotten others: these
 * are silent for another minute. */
static bool
forget_all_others(struct sim *s)
{
    bool was_full;
    int  rounds = ROUNDS_MAX;
    do {
        was_full = is_somebody_full(s);
        if (sim_until(s, nobody_else_is, LINKED_MS))
            return true;
        was_full |= is_somebody_full(s); /* by now the brokers have exchanged their members */
        if (sim_until(s, nobody_else_is, MEMBERS_MS - LINKED_MS))
            return true;
    } while (was_full && --rounds > 0);
    return false;
}

/* For who reads the story: whom each has for members. */
static void
tell_members(struct sim *s)
{
    for (uint32_t i = 0; i < s->config.brokers; i++)
        for (uint8_t slot = 0; slot < MEMBERS_MAX && s->node[i].broker; slot++) {
            const struct roster_member *m = roster_member(&s->node[i].broker->roster, slot);
            char                        text[ADDR_TEXT_BYTES];
            if (!m)
                continue;
            addr_text(&m->addr, text);
            sim_tell(s, "%s has the member %.*s at %s%s", s->node[i].host, STR_ARG(roster_host(m)),
                     text, m->linked ? ", linked" : "");
        }
}

void
oracle_members(struct sim *s)
{
    bool all = sim_until(s, all_are_members, MEMBERS_MS);
    bool are = all && forget_all_others(s);
    if (!are)
        tell_members(s);
    sim_must(s, all, "L9: a living broker stays out", 0);
    sim_must(s, are, "L9: an address that was left counts", 0);
    for (uint32_t i = 0; i < s->config.brokers; i++)
        sim_must(s,
                 !s->node[i].broker || roster_majority(&s->node[i].broker->roster) == up(s) / 2 + 1,
                 "L9: another number than half of the living is the majority", i);
}

/* ---- L7 ---- */

/* Some broker that is up has the text of it. */
static bool
is_somewhere(const struct sim *s, struct mark m)
{
    const struct batch *b;
    uint64_t            lsn;
    for (uint32_t i = 0; i < s->config.brokers; i++)
        for (uint32_t k = 0; s->node[i].broker && (b = store_mem_batch(s->node[i].disk, k, &lsn));
             k++)
            if (b->stream == m.stream && !batch_is_gap(b) && b->first <= m.seq &&
                m.seq <= batch_last(b) && !(b->msg[m.seq - b->first].flags & MSG_DIGEST_ONLY))
                return true;
    return false;
}

/* What came as a digest, as to an older release, was fetched. */
static void
text_is_here(struct sim *s, uint32_t i)
{
    const struct batch *b;
    uint64_t            lsn;
    for (uint32_t k = 0; (b = store_mem_batch(s->node[i].disk, k, &lsn)); k++)
        for (uint32_t n = 0; n < b->count; n++)
            sim_must(s,
                     !(b->msg[n].flags & MSG_DIGEST_ONLY) ||
                         !is_somewhere(s, (struct mark){b->stream, b->first + n}),
                     "L7: it lacks a message of which it has the digest", i);
}

static void
nothing_waits_at(struct sim *s, uint32_t i)
{
    const struct broker *b = s->node[i].broker;
    if (!s->damaged)
        text_is_here(s, i);
    sim_must(s, b->gossip.held_back.used == 0 && b->gossip.offers.used == 0,
             "L7: something is held back", i);
    sim_must(s, s->damaged || list_is_empty(&b->gossip.lacking), "L7: something is lacked", i);
    uint32_t compared = b->compare.state == COMPARE_STORING;
    sim_must(s, b->commits.count == compared && b->own.queue.count == 0,
             "L7: something is not stored", i);
    sim_must(s, b->awaits.pool.used == 0, "L7: somebody waits for copies, or a cursor", i);
    sim_must(s,
             list_is_empty(&b->sessions.ready) && list_is_empty(&b->sessions.wants_disk) &&
                 list_is_empty(&b->sessions.failed) && b->sessions.reads == 0,
             "L7: a subscriber waits", i);
}

/* A batch that came twice, and was stored as a gap meanwhile, is dropped when its wait is over. */
static bool
nothing_is_held_back(struct sim *s)
{
    for (uint32_t i = 0; i < s->config.brokers; i++)
        if (s->node[i].broker && s->node[i].broker->gossip.held_back.used > 0)
            return false;
    return true;
}

void
oracle_nothing_waits(struct sim *s)
{
    (void)sim_until(s, nothing_is_held_back, CAUSAL_WAIT_MS);
    for (uint32_t i = 0; i < s->config.brokers; i++)
        if (s->node[i].broker)
            nothing_waits_at(s, i);
    for (uint32_t k = 0; k < s->publish_count; k++) {
        const struct sim_publish *p = &s->publish[k];
        sim_must(s, p->outcome != SIM_PENDING || p->life != s->node[p->node].life,
                 "L7: a publish is never answered", p->node);
    }
}

/* ---- L5 ---- */

/* What an idle link may carry in QUIET_MS, to and fro, and besides a HEADS each way for each
 * step of retention. */
static const uint32_t idle_frames[FRAME_KIND_END] = {
    [FRAME_PING]    = 4 * (QUIET_MS / LINK_PING_MS + 1),
    [FRAME_MEMBERS] = 2 * (QUIET_MS / 1000 + QUIET_MS / 5000 + 2),
    [FRAME_HEADS]   = 2 * (QUIET_MS / HEADS_IDLE_MS + 2),
    [FRAME_SUMS]    = 4, /* what is left of earlier comparisons, */
    [FRAME_RECORDS] = 4, /* ... and their answers */
    [FRAME_RETIRED] = 2, /* and one each way for each stream that retires */
    [FRAME_HEALTH]  = 4, /* each side says once that its stalls have ended, and its lag */
};

/* What is damaged is asked of others, again and again. */
static bool
is_of_repair(enum frame_kind kind)
{
    return kind == FRAME_PULL || kind == FRAME_PUSH || kind == FRAME_GAP || kind == FRAME_CREDIT ||
           kind == FRAME_LATEST || kind == FRAME_COMPLETE;
}

static uint64_t
moves(const struct sim *s)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < s->config.brokers; i++)
        n += s->node[i].broker ? s->node[i].broker->journal.changes : 0;
    return n;
}

static uint64_t
retirements(const struct sim *s)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < s->config.brokers; i++)
        n += s->node[i].broker ? s->node[i].broker->journal.retirements : 0;
    return n;
}

/* Large messages that links broke under come later than their digests, and newest messages that did
 * not come with their gap are asked for a minute after it. */
static bool
is_fetching(const struct sim *s)
{
    for (uint32_t i = 0; i < s->config.brokers; i++) {
        const struct gossip *g = s->node[i].broker ? broker_gossip(s->node[i].broker) : NULL;
        if (g && (g->bares.from > 0 || !repair_is_over(&g->repairs) || g->left_out.count > 0 ||
                  g->backfill.count > 0))
            return true;
    }
    return false;
}

/* Other commits may be under way in an idle cluster, such as that of a comparison of records. */
static bool
is_storing_messages(const struct sim *s)
{
    for (uint32_t i = 0; i < s->config.brokers; i++)
        for (uint32_t k = 0; k < s->node[i].waiting_count; k++)
            if (s->node[i].waiting[k].kind == COMMIT_BATCH ||
                s->node[i].waiting[k].kind == COMMIT_GAPS)
                return true;
    return false;
}

static uint32_t
count_pulled_links(const struct sim *s)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->config.brokers; i++)
        for (uint32_t k = 0; s->node[i].broker && k < LINKS_MAX; k++)
            count += broker_gossip(s->node[i].broker)->link[k].asked;
    return count;
}

/* A broker that has kept stalling takes the office back only after a calm (base/stall.h). */
static void
await_end_of_stalls(struct sim *s)
{
    bool has_stalled = false;
    for (uint32_t i = 0; i < s->config.brokers; i++)
        has_stalled |= s->node[i].broker &&
                       broker_roster(s->node[i].broker)->stall.repeated_ms >= STALL_CHRONIC_MS;
    if (has_stalled)
        sim_run(s, STALL_CALM_MS + STALL_RECOVERY_MS);
}

void
oracle_quiet(struct sim *s)
{
    await_end_of_stalls(s);
    uint64_t before[FRAME_KIND_END], links = 0, moved = moves(s), retired = retirements(s);
    uint64_t repaired = s->repairs;
    uint32_t pulled   = count_pulled_links(s);
    uint32_t up       = 0;
    bool     repairs  = s->damaged || s->had_older || is_fetching(s);
    for (uint32_t i = 0; i < s->config.brokers; i++)
        up += s->node[i].broker != NULL;
    links = up * (up - 1) / 2;
    for (int kind = 0; kind < FRAME_KIND_END; kind++)
        before[kind] = s->frames[kind];
    uint64_t elected = s->frames[FRAME_COORDINATOR] + s->frames[FRAME_ELECTION];
    sim_tell(s, "calm");
    sim_run(s, QUIET_MS);
    sim_must(
        s, is_led_by_one(s) && s->frames[FRAME_COORDINATOR] + s->frames[FRAME_ELECTION] == elected,
        "L4: the coordinator is not stable", 0);
    sim_must(s, sim_vectors_are_equal(s) && !is_storing_messages(s), "L1: level no more", 0);
    moved   = moves(s) - moved;
    retired = retirements(s) - retired;
    /* When a stream retires, a broker may pull its newest messages, but only once for each link. */
    pulled = count_pulled_links(s) - pulled;
    repairs |= retired > 0 && pulled > 0 && s->frames[FRAME_PULL] - before[FRAME_PULL] == pulled;
    /* A repair may bring an old record, so its broker compares its records with each peer. */
    uint64_t compared = (s->repairs - repaired) * (up - 1);
    for (int kind = 0; kind < FRAME_KIND_END; kind++) {
        uint64_t most = links * (idle_frames[kind] + (kind == FRAME_HEADS     ? 2 * moved
                                                      : kind == FRAME_RETIRED ? 2 * retired
                                                                              : 0));
        uint64_t sent = s->frames[kind] - before[kind];
        if (kind == FRAME_SUMS || kind == FRAME_RECORDS)
            most += compared;
        if (repairs && is_of_repair((enum frame_kind)kind))
            continue;
        if (sent > most)
            sim_tell(s, "%llu %s, and %llu is most", (unsigned long long)sent,
                     wire_name((unsigned)kind), (unsigned long long)most);
        sim_must_where(s, sent > 0, sent <= most, "L5: an idle cluster talks on", 0);
    }
}

/* ---- L4: one restart ---- */

void
oracle_restart(struct sim *s, uint32_t i)
{
    sim_crash(s, i);
    for (uint32_t k = 0; k < s->config.brokers; k++)
        s->node[k].seen.changes_of_coordinator = 0;
    sim_run(s, 2000);
    sim_start(s, i);
    oracle_settles(s);
    sim_run(s, LED_MS);
    for (uint32_t k = 0; k < s->config.brokers; k++)
        sim_must(s, s->node[k].seen.changes_of_coordinator <= CHANGES_MAX,
                 "L4: one restart changed the coordinator more than twice", k);
    sim_must(s, is_led_by_one(s), "L4: a restart left it without one coordinator", i);
}

/* ---- L6 ---- */

static bool
has_what_others_have(struct sim *s)
{
    return sim_is_level(s) && are_linked(s);
}

void
oracle_rebuild(struct sim *s, uint32_t i)
{
    if (s->config.brokers == 1)
        return;
    sim_crash(s, i);
    sim_replace_disk(s, i, store_mem_new());
    sim_start(s, i);
    sim_must(s, sim_until(s, has_what_others_have, LINKED_MS + LEVEL_MS + LOST_MS),
             "L6: an emptied broker is not rebuilt", i);
    sim_must(s, sim_until(s, is_led_by_one, LED_MS), "L4: there is not one coordinator", i);
}
