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
find_due_head(const struct stream *s, uint32_t slot)
{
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

/* Returns true if the member still lacks a message of its round. */
static bool
check_round(struct lag *lag, const struct journal *j, uint32_t slot, uint32_t peers)
{
    const struct vector *wanted  = &lag->round[slot].wanted;
    bool                 is_open = false;
    for (uint32_t i = 0; i < wanted->count; i++) {
        const struct stream *s = journal_find(j, wanted->at[i].stream);
        if (!s || head_at(s, slot) >= wanted->at[i].seq ||
            head_at(s, slot) >= find_due_head(s, slot))
            continue;
        is_open = true;
        if (slot == ROSTER_SELF && lag->round[slot].age_ms >= LAG_BEHIND_MS)
            compare_peers(lag, s, wanted->at[i].seq, peers);
    }
    return is_open;
}

static void
begin_round(struct lag_round *round, const struct journal *j, uint32_t slot)
{
    const struct stream *s;
    vector_reset(&round->wanted);
    round->age_ms = 0;
    for (uint32_t at = 0; (s = pool_next(&j->streams, &at));)
        if (head_at(s, slot) < find_due_head(s, slot))
            (void)!vector_raise(&round->wanted, (struct mark){s->id, find_due_head(s, slot)});
}

void
lag_review(struct lag *lag, const struct journal *j, uint32_t peers, struct mono now)
{
    uint64_t passed_ms = mono_since(now, lag->looked_at);
    uint32_t judged    = peers != 0 ? peers | 1u << ROSTER_SELF : 0;
    lag->looked_at     = now;
    lag->behind &= judged;
    for (uint32_t slot = 0; slot < MEMBERS_MAX; slot++) {
        struct lag_round *round = &lag->round[slot];
        if (!(judged >> slot & 1)) {
            vector_reset(&round->wanted);
            continue;
        }
        round->age_ms += passed_ms < STEP_MS_MAX ? passed_ms : STEP_MS_MAX;
        if (check_round(lag, j, slot, peers)) {
            lag->behind |= (uint32_t)(round->age_ms >= LAG_BEHIND_MS) << slot;
            continue;
        }
        if (round->age_ms <= LAG_LEVEL_MS)
            lag->behind &= ~(1u << slot);
        begin_round(round, j, slot);
    }
    if (!(lag->behind >> ROSTER_SELF & 1))
        lag->ahead = lag->alike = 0;
}

void
lag_fini(struct lag *lag)
{
    for (uint32_t slot = 0; slot < MEMBERS_MAX; slot++)
        vector_fini(&lag->round[slot].wanted);
}
