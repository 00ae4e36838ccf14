/* broker_ready.c - connects the broker with four modules that watch the cluster.
 *
 * This file gathers the state of links, roster and disk for ready.h (may clients be sent here?),
 * lag.h (which members are behind?), gossip_lost.h (are missing messages lost for good?) and
 * report.h (which changes are logged for the operator?), and acts on their answers. */
#include "core/broker_part.h"
#include "core/gossip/gossip_lost.h"
#include "core/log/stream_quota.h"

#include "base/trace.h"

enum { STREAMS_CHECK_MS = 1000 };

bool
readiness_is_announced(const struct broker *b, uint32_t link, const struct frame *f)
{
    return f->kind == FRAME_HEADS && f->heads.flags & HEADS_FULL &&
           b->link[link].state == LINK_UP && !b->gossip.link[link].told_all;
}

void
readiness_dial_failed(struct broker *b, const struct addr *addr)
{
    int slot = roster_find(&b->roster, addr);
    if (slot <= ROSTER_SELF)
        return;
    struct mono began = roster_member(&b->roster, (uint8_t)slot)->dial.began;
    ready_on_dial_failed(&b->ready, (uint32_t)slot, mono_since(b->now, began));
}

static bool
have_all_announced(const struct gossip *g)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (g->link[i].up && !g->link[i].told_all)
            return false;
    return true;
}

static void
check_records(struct broker *b, const struct roster_view *roster)
{
    const struct compare *c    = &b->compare;
    struct records_view   view = {
          .members    = roster_members(&b->roster) & ~(1u << ROSTER_SELF),
          .linked     = roster->linked,
          .able       = roster->able,
          .all_tried  = roster->all_tried,
          .stores     = c->state == COMPARE_STORING,
          .disk_works = broker_disk_works(b),
    };
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        if (b->link[i].state != LINK_UP)
            continue;
        if (c->at[i].was_compared || !c->at[i].is_up)
            view.compared |= 1u << b->link[i].member;
        else if (c->state != COMPARE_IDLE && c->link == i)
            view.comparing = 1u << b->link[i].member;
    }
    ready_check_records(&b->ready, &view, b->now);
}

void
readiness_check_streams(struct broker *b)
{
    if (b->own.stream != 0)
        return;
    const char *problem =
        stream_quota_problem(&b->journal, b->origin, roster_count(&b->roster) > 1);
    b->streams_check_at = mono_after(b->now, STREAMS_CHECK_MS);
    if (problem == b->stream_problem)
        return;
    if (problem)
        tracef(TRACE_ERROR, "publishes are refused for lack of a stream: %s", problem);
    else
        tracef(TRACE_INFO, "this broker may begin a stream, and accepts publishes again");
    b->stream_problem = problem;
    readiness_tell(b);
}

static uint32_t
find_peers_without_disk(const struct broker *b, uint32_t linked)
{
    uint32_t found = 0;
    for (uint32_t slot = ROSTER_SELF + 1; slot < MEMBERS_MAX; slot++)
        if (linked >> slot & 1 && broker_illness(b, (uint8_t)slot) == ILLNESS_NO_STORE)
            found |= 1u << slot;
    return found;
}

void
readiness_tick(struct broker *b)
{
    struct roster_view roster;
    if (mono_reached(b->now, b->streams_check_at))
        readiness_check_streams(b);
    if (b->ready.is_ready && b->ready.has_records)
        return;
    roster_view(&b->roster, b->now, &roster);
    check_records(b, &roster);
    const struct ready_view view = {
        .journal       = &b->journal,
        .members       = roster_members(&b->roster) & ~(1u << ROSTER_SELF),
        .linked        = roster.linked,
        .ill           = find_peers_without_disk(b, roster.linked),
        .all_tried     = roster.all_tried,
        .all_announced = have_all_announced(&b->gossip),
        .lacks         = gossip_lack(&b->gossip) > 0,
        .stores        = b->commits.carriers > b->commits.own,
    };
    if (ready_turn(&b->ready, &view, b->now))
        readiness_tell(b);
}

static bool
can_publish(const struct broker *b)
{
    return !b->newcomer.is_waiting && broker_disk_works(b) && !b->stream_problem;
}

static uint32_t
find_able_peers(const struct broker *b, struct mono now)
{
    struct roster_view view;
    roster_view(&b->roster, now, &view);
    return view.reachable & view.able & ~(1u << ROSTER_SELF);
}

enum standby
broker_standby(const struct broker *b, struct mono now)
{
    const uint32_t       able = find_able_peers(b, now);
    const struct stream *s;
    for (uint32_t at = 0; able != 0 && (s = pool_next(&b->journal.streams, &at));)
        for (uint32_t rest = able; rest != 0; rest &= rest - 1)
            if (stream_durable_at(s, (uint32_t)__builtin_ctz(rest)) > s->durable)
                return STANDBY_AHEAD;
    return able != 0 ? STANDBY_ABLE : STANDBY_NONE;
}

/* A load balancer cuts the clients of a broker that is not ready.  So a hanging disk is a reason
 * only if they can do better: at the member to which this broker has given way, or perhaps at one
 * that it cannot reach. */
static bool
should_clients_leave_hanging_disk(const struct broker *b, struct mono now)
{
    return b->disk_hangs && (!broker_disk_works(b) || (roster_members(&b->roster) &
                                                       ~roster_reachable(&b->roster, now)) != 0);
}

/* Two brokers that are behind each other both stay able, because neither would do better.  So do
 * brokers that lack the same messages: the sender's uplink is then the bottleneck, and the
 * cluster's work should not move behind it. */
static bool
is_behind_able_peer(const struct broker *b, struct mono now)
{
    uint32_t better = b->lag.ahead & ~b->lag.behind;
    uint32_t able   = better != 0 ? find_able_peers(b, now) : 0;
    return (able & better) != 0 && (able & b->lag.alike) == 0;
}

void
readiness_tell(struct broker *b)
{
    roster_disk(&b->roster, b->ready.is_ready && can_publish(b) && !b->disk_hangs &&
                                !is_behind_able_peer(b, b->now));
}

static void
review_lag(struct broker *b)
{
    uint32_t peers = 0;
    for (uint32_t i = 0; i < b->link_end; i++)
        if (b->gossip.link[i].up && b->gossip.link[i].told_all)
            peers |= 1u << b->gossip.link[i].member;
    lag_review(&b->lag, &b->journal, peers, b->now);
    readiness_tell(b);
}

bool
broker_is_link_behind(const struct broker *b, uint32_t link)
{
    return link < b->link_end && b->gossip.link[link].up &&
           b->lag.behind >> b->gossip.link[link].member & 1;
}

enum illness
broker_illness(const struct broker *b, uint8_t slot)
{
    uint32_t link = link_of(b, slot);
    if (slot == ROSTER_SELF ? !broker_is_disk_healthy(b)
                            : link < LINKS_MAX && b->gossip.link[link].their_flags & HEADS_NO_STORE)
        return ILLNESS_NO_STORE;
    return b->lag.behind >> slot & 1 ? ILLNESS_BEHIND : ILLNESS_NONE;
}

static bool
is_coordinator_behind(const struct broker *b)
{
    const struct token token = bully_token(&b->bully);
    int                slot  = b->lag.behind != 0 ? roster_find(&b->roster, &token.addr) : -1;
    return slot >= 0 && b->lag.behind >> slot & 1;
}

static struct readiness
find_readiness(const struct broker *b, struct mono now)
{
    if (b->stopping)
        return (struct readiness){.kind = READINESS_STOPPING};
    /* Disk problems are reported first, because missing messages cannot be stored without a
     * disk. */
    uint64_t missing = b->ready.is_ready ? 0 : ready_missing(&b->ready, &b->journal);
    if (should_clients_leave_hanging_disk(b, now) || (!b->disk_works && !b->is_full))
        return (struct readiness){.kind = READINESS_DISK, .missing = missing};
    if (!broker_disk_works(b) && (!b->ready.is_ready || find_able_peers(b, now) != 0))
        return (struct readiness){.kind = READINESS_FULL, .missing = missing};
    if (b->newcomer.is_waiting)
        return (struct readiness){.kind = READINESS_NEWCOMER, .missing = missing};
    if (!b->ready.is_ready)
        return (struct readiness){.kind    = roster_linked(&b->roster) ? READINESS_CATCHING_UP
                                                                       : READINESS_SEEKING,
                                  .missing = missing};
    return (struct readiness){.kind = b->stream_problem ? READINESS_STREAMS : READINESS_READY};
}

struct readiness
broker_readiness(const struct broker *b, struct mono now)
{
    struct readiness r  = find_readiness(b, now);
    r.has_caught_up     = b->ready.is_ready;
    r.stream_problem    = b->stream_problem;
    r.holds_publishes   = log_is_recovering(b);
    r.accepts_publishes = !b->stopping && can_publish(b) && r.kind != READINESS_DISK;
    r.disk_hangs        = b->disk_hangs;
    r.is_relieved =
        broker_disk_works(b) ? is_behind_able_peer(b, now) : find_able_peers(b, now) != 0;
    r.are_jobs_late = b->lag.behind >> ROSTER_SELF & 1 || is_coordinator_behind(b);
    return r;
}

bool
broker_has_caught_up(const struct broker *b)
{
    return b->ready.is_ready;
}

bool
broker_has_records(const struct broker *b)
{
    return b->ready.has_records && !b->newcomer.is_waiting;
}

bool
broker_is_refused_by_all(const struct broker *b)
{
    return b->ready.is_refused_by_all;
}

/* ---- lost messages ---- */

/* A link across a network cut stays up until it has been silent for a long time.  So a member
 * counts as present only if it was also heard recently. */
static bool
are_all_members_linked(const struct broker *b)
{
    for (uint32_t slot = ROSTER_SELF + 1; slot < MEMBERS_MAX; slot++) {
        const struct roster_member *m = roster_member(&b->roster, (uint8_t)slot);
        if (m && (!m->linked || mono_reached(b->now, m->heard_until)))
            return false;
    }
    return b->ready.is_ready && !b->ready.is_nameless && broker_is_disk_healthy(b) &&
           have_all_announced(&b->gossip);
}

void
look_for_lost(struct broker *b)
{
    if (!mono_reached(b->now, b->lost_look))
        return;
    b->lost_look = mono_after(b->now, REPORT_LOOK_MS);
    if (!are_all_members_linked(b) || b->whole_links != b->gossip.link_ups) {
        b->whole       = b->now;
        b->whole_links = b->gossip.link_ups;
    }
    b->journal.is_whole = mono_since(b->now, b->whole) >= WHOLE_MS;
    if (b->journal.is_whole) {
        const struct intake in = broker_intake(b);
        gossip_declare_waived_lost(&in);
    }
}

/* ---- the operator's log ---- */

/* Returns the members whose last link was closed because no data arrived.  The slot of a closed
 * link still holds the time at which data last arrived. */
static uint32_t
find_silent_members(const struct broker *b)
{
    struct mono heard[MEMBERS_MAX] = {{0}};
    uint32_t    silent             = 0;
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        const struct link *l = &b->link[i];
        if (l->addr.family == 0 || l->heard.ms < heard[l->member].ms)
            continue;
        heard[l->member] = l->heard;
        silent &= ~(1u << l->member);
        if (l->state != LINK_UP && mono_since(b->now, l->heard) >= LINK_SILENT_MS)
            silent |= 1u << l->member;
    }
    return silent;
}

void
report_changes(struct broker *b)
{
    if (b->said_goodbye || !report_is_due(&b->report, b->now))
        return; /* after our goodbye the peers close their links, which is not worth logging */
    review_lag(b);
    struct report_view view = {.roster   = &b->roster,
                               .silent   = find_silent_members(b),
                               .accepted = bully_token(&b->bully),
                               .is_led   = bully_has_coordinator(&b->bully)};
    for (uint32_t rest = roster_linked(&b->roster); rest != 0; rest &= rest - 1)
        view.illness[__builtin_ctz(rest)] = broker_illness(b, (uint8_t)__builtin_ctz(rest));
    report_turn(&b->report, &view, b->now);
}
