#include "core/members/lag.h"

#include "core/members/roster.h"
#include "core/types/vector.h"

/* A longer pause than STEP_MS_MAX is a stall of this process, in which it could hear nobody. */
enum { STEP_MS_MAX = 2000 };

static uint64_t
head_at(const struct stream *s, uint32_t slot)
{
    return slot == ROSTER_SELF ? s->held : s->known[slot];
}

/* Returns the head that the member should reach.  A peer need not fetch what retention has removed
 * here, and no longer announces a stream that it has retired. */
static uint64_t
find_due_head(const struct lag *lag, const struct stream *s, uint32_t slot)
{
    if (slot != ROSTER_SELF && s->known[slot] == 0 && lag->retired_stamp > 0 &&
        s->visible_stamp <= lag->retired_stamp)
        return 0;
    if (slot != ROSTER_SELF)
        return s->durable > s->floor && s->durable > s->over_at ? s->durable : 0;
    uint64_t head = 0;
    for (uint32_t i = 0; i < MEMBERS_MAX && !list_is_empty(&s->lacking); i++)
        head = s->known[i] > head ? s->known[i] : head;
    return head;
}

static void
compare_peers(struct lag *lag, const struct stream *s, uint64_t seq, uint32_t peers)
{
    for (uint32_t slot = 0; slot < MEMBERS_MAX; slot++)
        *(s->known[slot] >= seq ? &lag->ahead : &lag->alike) |= peers & 1u << slot;
}

/* Returns true if the member still lacks a message of the round. */
static bool
check_round(struct lag *lag, const struct lag_round *round, const struct journal *j, uint32_t slot,
            uint32_t peers)
{
    bool is_open = false;
    for (uint32_t i = 0; i < round->wanted.count; i++) {
        const struct mark    m = round->wanted.at[i];
        const struct stream *s = journal_find(j, m.stream);
        if (!s || head_at(s, slot) >= m.seq || head_at(s, slot) >= find_due_head(lag, s, slot))
            continue;
        is_open = true;
        if (slot == ROSTER_SELF && round->age_ms >= LAG_BEHIND_MS)
            compare_peers(lag, s, m.seq, peers);
    }
    return is_open;
}

static void
begin_round(const struct lag *lag, struct lag_round *round, const struct journal *j, uint32_t slot)
{
    /* However late the HEADS are, the missing messages get LAG_LEVEL_MS to arrive. */
    const uint64_t late_ms_max = LAG_BEHIND_MS - LAG_LEVEL_MS;
    const uint64_t late_ms = lag->heads_late_ms < late_ms_max ? lag->heads_late_ms : late_ms_max;
    const struct stream *s;
    round->age_ms = 0;
    for (uint32_t at = 0; (s = pool_next(&j->streams, &at));)
        if (head_at(s, slot) < find_due_head(lag, s, slot))
            (void)!vector_raise(&round->wanted, (struct mark){s->id, find_due_head(lag, s, slot)});
    if (slot == ROSTER_SELF && round->wanted.count > 0)
        round->age_ms = late_ms;
}

static void
review_member(struct lag *lag, const struct journal *j, uint32_t slot, uint32_t peers,
              uint64_t passed_ms)
{
    struct lag_round *unused    = NULL;
    bool              has_young = false;
    for (struct lag_round *r = lag->round[slot]; r < lag->round[slot] + LAG_ROUNDS; r++) {
        r->age_ms += passed_ms;
        if (check_round(lag, r, j, slot, peers)) {
            lag->behind |= (uint32_t)(r->age_ms >= LAG_BEHIND_MS) << slot;
            has_young |= r->age_ms < LAG_LEVEL_MS;
            continue;
        }
        if (r->age_ms <= LAG_LEVEL_MS)
            lag->behind &= ~(1u << slot);
        vector_reset(&r->wanted);
        unused = r;
    }
    if (unused && !has_young)
        begin_round(lag, unused, j, slot);
}

/* Returns the highest head that two of the peers have. */
static uint64_t
find_shared_head(const struct stream *s, uint32_t peers)
{
    uint64_t highest = 0, second = 0;
    for (; peers != 0 && !list_is_empty(&s->lacking); peers &= peers - 1) {
        const uint64_t head  = s->known[__builtin_ctz(peers)];
        const uint64_t lower = head < highest ? head : highest;
        second               = lower > second ? lower : second;
        highest              = head > highest ? head : highest;
    }
    return second;
}

static void
review_own_line(struct lag *lag, const struct journal *j, uint32_t peers, uint64_t passed_ms)
{
    struct lag_round    *round = &lag->shared;
    const struct stream *s;
    lag->has_narrow_line &= lag_is_noticeable(lag);
    round->age_ms += passed_ms;
    for (uint32_t i = 0; i < round->wanted.count; i++) {
        s = journal_find(j, round->wanted.at[i].stream);
        if (s && s->held < round->wanted.at[i].seq && s->held < find_shared_head(s, peers)) {
            lag->has_narrow_line |= round->age_ms > LAG_LEVEL_MS;
            return;
        }
    }
    vector_reset(&round->wanted);
    round->age_ms = 0;
    for (uint32_t at = 0; (s = pool_next(&j->streams, &at));)
        if (s->held < find_shared_head(s, peers))
            (void)!vector_raise(&round->wanted, (struct mark){s->id, find_shared_head(s, peers)});
}

void
lag_await_heads(struct lag *lag, uint32_t slot, struct mono since)
{
    if (lag->heads_awaited_since[slot].ms == 0)
        lag->heads_awaited_since[slot] = since;
}

void
lag_on_heads(struct lag *lag, uint32_t slot, struct mono now)
{
    struct mono *since = &lag->heads_awaited_since[slot];
    if (since->ms != 0 && mono_since(now, *since) > lag->heads_late_ms)
        lag->heads_late_ms = mono_since(now, *since);
    *since = (struct mono){0};
}

void
lag_review(struct lag *lag, const struct journal *j, uint32_t peers, uint32_t reachable,
           struct mono now)
{
    uint64_t passed_ms = mono_since(now, lag->looked_at);
    uint32_t judged    = peers != 0 ? peers | 1u << ROSTER_SELF : 0;
    passed_ms          = passed_ms < STEP_MS_MAX ? passed_ms : STEP_MS_MAX;
    lag->looked_at     = now;
    lag->was_behind |= lag->behind >> ROSTER_SELF & 1;
    lag->behind &= judged;
    if (lag->was_behind && (reachable | peers) & ~(1u << ROSTER_SELF))
        lag->behind |= 1u << ROSTER_SELF;
    lag->was_behind &= peers == 0;
    for (uint32_t slot = 0; slot < MEMBERS_MAX; slot++) {
        if (!((reachable | peers) >> slot & 1) &&
            mono_since(now, lag->heads_awaited_since[slot]) > LAG_PARTITION_MS)
            lag->heads_awaited_since[slot] = (struct mono){0};
        if (judged >> slot & 1)
            review_member(lag, j, slot, peers, passed_ms);
        else if (slot != ROSTER_SELF || !lag->was_behind)
            for (uint32_t i = 0; i < LAG_ROUNDS; i++)
                vector_reset(&lag->round[slot][i].wanted);
    }
    review_own_line(lag, j, peers, passed_ms);
    if (!(lag->behind >> ROSTER_SELF & 1) && !lag->was_behind)
        lag->ahead = lag->alike = 0;
    lag->heads_late_ms = 0;
}

bool
lag_is_noticeable(const struct lag *lag)
{
    const struct lag_round *own = lag->round[ROSTER_SELF];
    for (const struct lag_round *r = own; r < own + LAG_ROUNDS; r++)
        if (r->wanted.count > 0 && r->age_ms > LAG_LEVEL_MS)
            return true;
    return lag->behind >> ROSTER_SELF & 1;
}

void
lag_fini(struct lag *lag)
{
    vector_fini(&lag->shared.wanted);
    for (uint32_t slot = 0; slot < MEMBERS_MAX; slot++)
        for (uint32_t i = 0; i < LAG_ROUNDS; i++)
            vector_fini(&lag->round[slot][i].wanted);
}
