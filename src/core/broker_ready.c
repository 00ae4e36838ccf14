/* broker_ready.c - connects the broker with five modules that watch the cluster.
 *
 * This file gathers the state of links, roster and disk for ready.h (has this broker caught up?),
 * lag.h (which members are behind?), health.h (should this broker give way?), gossip_lost.h (are
 * missing messages lost for good?) and report.h (which changes are logged for the operator?), and
 * acts on their answers. */
#include "core/broker_part.h"
#include "core/gossip/gossip_lost.h"
#include "core/log/stream_quota.h"
#include "core/members/health.h"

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

static uint32_t
find_stalling_peers(const struct broker *b, uint32_t linked)
{
    uint32_t found = 0;
    for (const struct link *l = b->link; l < b->link + b->link_end; l++)
        if (l->state == LINK_UP && l->their_health.keeps_stalling)
            found |= 1u << l->member;
    return found & linked;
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
        .journal = &b->journal,
        .members = roster_members(&b->roster) & ~(1u << ROSTER_SELF),
        .linked  = roster.linked,
        .ill = find_peers_without_disk(b, roster.linked) | find_stalling_peers(b, roster.linked),
        .all_tried     = roster.all_tried,
        .all_announced = have_all_announced(&b->gossip),
        .lacks         = gossip_lack(&b->gossip) > 0,
        .stores        = b->commits.carriers > b->commits.own,
    };
    if (ready_turn(&b->ready, &view, b->now))
        readiness_tell(b);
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

/* ---- health ---- */

/* A peer may only seem behind because its HEADS come late, so its own word counts, too. */
static uint32_t
find_lagging_peers(const struct broker *b)
{
    uint32_t found = b->lag.behind;
    for (const struct link *l = b->link; l < b->link + b->link_end; l++)
        if (l->state == LINK_UP && l->capabilities & CAN_0_6_0 && !l->their_health.lags)
            found &= ~(1u << l->member);
    return found;
}

/* Two brokers that are behind each other both stay able, because neither would do better.  So do
 * brokers that lack the same messages, unless their own lines are narrow: the sender's uplink is
 * then the bottleneck, and the cluster's work should not move behind it. */
static void
add_facts_of_peers(const struct broker *b, struct mono now, struct health_facts *f)
{
    struct roster_view view;
    roster_view(&b->roster, now, &view);
    const uint32_t able    = view.reachable & view.able & ~(1u << ROSTER_SELF);
    const uint32_t known   = able | find_peers_without_disk(b, view.linked & view.reachable);
    f->has_member_in_doubt = (roster_members(&b->roster) & ~(1u << ROSTER_SELF) & ~known) != 0;
    f->has_able_peer       = able != 0;
    f->is_behind_able_peer = (able & b->lag.ahead & ~find_lagging_peers(b)) != 0 &&
                             ((able & b->lag.alike) == 0 || b->lag.has_narrow_line);
    for (const struct link *l = b->link; l < b->link + b->link_end; l++) {
        if (l->state != LINK_UP || !(able >> l->member & 1) || l->their_health.keeps_stalling)
            continue;
        if (!f->has_steady_peer || l->their_health.sync_ms < f->peer_sync_ms)
            f->peer_sync_ms = l->their_health.sync_ms;
        f->has_steady_peer = true;
    }
}

static struct health
judge_health(const struct broker *b, struct mono now)
{
    struct health_facts f = {
        .is_stopping    = b->stopping,
        .has_caught_up  = b->ready.is_ready,
        .is_newcomer    = b->newcomer.is_waiting,
        .has_link       = !b->ready.is_ready && roster_linked(&b->roster) != 0,
        .lacks_stream   = b->stream_problem != NULL,
        .disk           = !b->disk_works && !b->is_full ? HEALTH_DISK_FAILS
                          : !broker_disk_works(b)       ? HEALTH_DISK_FULL
                                                        : HEALTH_DISK_WORKS,
        .disk_hangs     = b->disk_hangs,
        .has_slow_syncs = b->has_slow_syncs,
        .is_overdue     = b->is_disk_overdue,
        .sync_ms        = b->sync_ms,
        .keeps_stalling = stall_is_chronic(&b->roster.stall, now),
        .was_slow       = b->illness == ILLNESS_SLOW,
    };
    /* Each turn of the dispatcher asks, and the view of the roster is expensive. */
    if (!broker_is_disk_healthy(b) || f.has_slow_syncs || f.keeps_stalling || b->lag.ahead != 0)
        add_facts_of_peers(b, now, &f);
    return health_judge(&f);
}

void
readiness_tell(struct broker *b)
{
    const struct health h = judge_health(b, b->now);
    b->illness            = h.illness;
    roster_disk(&b->roster, h.is_able);
}

static void
send_health(struct broker *b)
{
    const struct frame f = {.kind   = FRAME_HEALTH,
                            .health = {b->sync_ms, b->illness == ILLNESS_SLOW,
                                       stall_is_chronic(&b->roster.stall, b->now),
                                       lag_is_noticeable(&b->lag)}};
    for (uint32_t i = 0; i < b->link_end; i++) {
        struct frame_health *told = &b->link[i].our_health;
        if (b->link[i].state != LINK_UP || !(b->link[i].capabilities & CAN_0_6_0) ||
            (told->sync_ms == f.health.sync_ms && told->is_slow == f.health.is_slow &&
             told->keeps_stalling == f.health.keeps_stalling && told->lags == f.health.lags))
            continue;
        *told = f.health;
        out_send(&b->out, i, &f);
    }
}

void
readiness_on_health(struct broker *b, uint32_t link, const struct frame *f)
{
    b->link[link].their_health = f->health;
}

static void
review_health(struct broker *b)
{
    uint32_t peers = 0;
    for (uint32_t i = 0; i < b->link_end; i++)
        if (b->gossip.link[i].up && b->gossip.link[i].told_all)
            peers |= 1u << b->gossip.link[i].member;
    lag_review(&b->lag, &b->journal, peers, roster_reachable(&b->roster, b->now), b->now);
    readiness_tell(b);
    send_health(b);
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
    /* A member that is slow or keeps stalling is often behind, too, but this names the cause. */
    if (slot == ROSTER_SELF && (b->illness == ILLNESS_SLOW || b->illness == ILLNESS_STALLING))
        return b->illness;
    if (slot != ROSTER_SELF && link < LINKS_MAX && !roster_member(&b->roster, slot)->row.able) {
        const struct frame_health *theirs = &b->link[link].their_health;
        if (theirs->is_slow || theirs->keeps_stalling)
            return theirs->is_slow ? ILLNESS_SLOW : ILLNESS_STALLING;
    }
    return b->lag.behind >> slot & 1 ? ILLNESS_BEHIND : ILLNESS_NONE;
}

static bool
is_coordinator_behind(const struct broker *b)
{
    const struct token token = bully_token(&b->bully);
    int                slot  = b->lag.behind != 0 ? roster_find(&b->roster, &token.addr) : -1;
    return slot >= 0 && b->lag.behind >> slot & 1;
}

struct readiness
broker_readiness(const struct broker *b, struct mono now)
{
    const struct health h = judge_health(b, now);
    return (struct readiness){
        .kind    = h.kind,
        .missing = b->ready.is_ready || b->stopping ? 0 : ready_missing(&b->ready, &b->journal),
        .has_caught_up     = b->ready.is_ready,
        .stream_problem    = b->stream_problem,
        .holds_publishes   = log_is_recovering(b),
        .accepts_publishes = h.accepts_publishes,
        .disk_hangs        = b->disk_hangs,
        .is_relieved       = h.is_relieved,
        .is_overdue        = h.is_overdue,
        .is_slow           = h.illness == ILLNESS_SLOW,
        .are_jobs_late     = b->lag.behind >> ROSTER_SELF & 1 || is_coordinator_behind(b),
    };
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
        gossip_revive_unretired(&in, roster_members(&b->roster) & ~(1u << ROSTER_SELF));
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
    review_health(b);
    struct report_view view = {.roster   = &b->roster,
                               .silent   = find_silent_members(b),
                               .accepted = bully_token(&b->bully),
                               .is_led   = bully_has_coordinator(&b->bully)};
    for (uint32_t rest = roster_linked(&b->roster); rest != 0; rest &= rest - 1)
        view.illness[__builtin_ctz(rest)] = broker_illness(b, (uint8_t)__builtin_ctz(rest));
    report_turn(&b->report, &view, b->now);
}
