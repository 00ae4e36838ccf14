#include "automation/hooks/hook_flaps.h"

#include "automation/hooks/hook_queue.h"
#include "base/mem.h"

enum {
    FIRING_DEBT_MS = 40 * 60000,
    FREE_DEBT_MS   = 3 * FIRING_DEBT_MS,
    BURST_MS       = 60000, /* a lane merges the firings of this time, so they count as one */
    ROWS_MAX       = 20000, /* a further topic replaces the one that has been quiet for longest */
};

struct flap_row {
    struct list     link;
    uint64_t        topic;
    uint64_t        lamport;      /* of the newest state */
    enum hook_level level;        /* likewise */
    uint64_t        news_lamport; /* of the newest "on" that was not a relapse */
    struct mono     paid_at, burst_until;
    enum hook_level shown; /* by the endpoint; LEVEL_OFF also stands for "not known" */
    struct mono     shown_at;
};

#define ROW_OF(node) LIST_OF(node, struct flap_row, link)

void
hook_flaps_init(struct hook_flaps *f)
{
    *f = (struct hook_flaps){0};
    list_init(&f->rows);
}

static void
remove_row(struct hook_flaps *f, struct flap_row *r)
{
    list_remove(&r->link);
    map_remove(&f->by_topic, r->topic, r);
    mem_free(r);
}

void
hook_flaps_fini(struct hook_flaps *f)
{
    LIST_EACH(node, &f->rows)
    {
        remove_row(f, ROW_OF(node));
    }
    map_fini(&f->by_topic);
}

static struct flap_row *
obtain_row(struct hook_flaps *f, uint64_t topic)
{
    struct flap_row *r = map_get(&f->by_topic, topic);
    if (r)
        return r;
    if (f->by_topic.count == ROWS_MAX)
        remove_row(f, ROW_OF(f->rows.next));
    r        = mem_new(sizeof *r);
    r->topic = topic;
    map_add(&f->by_topic, topic, r);
    list_push_back(&f->rows, &r->link);
    return r;
}

static struct mono
all_clear_time(const struct flap_row *r)
{
    return (struct mono){r->paid_at.ms > FREE_DEBT_MS ? r->paid_at.ms - FREE_DEBT_MS : 0};
}

void
hook_flaps_on_state(struct hook_flaps *f, const struct hook_state *state, struct mono now)
{
    struct flap_row *r = obtain_row(f, state->topic);
    if (state->lamport <= r->lamport)
        return;
    const bool fires      = state->level != LEVEL_OFF && r->level == LEVEL_OFF;
    const bool is_relapse = fires && !mono_reached(now, all_clear_time(r));
    r->lamport            = state->lamport;
    r->level              = state->level;
    list_move_back(&f->rows, &r->link);
    if (state->level != LEVEL_OFF && !is_relapse)
        r->news_lamport = state->lamport;
    if (!fires || !mono_reached(now, r->burst_until))
        return;
    r->burst_until = mono_after(now, BURST_MS);
    r->paid_at     = mono_min(mono_after(now, mono_since(r->paid_at, now) + FIRING_DEBT_MS),
                              mono_after(now, FREE_DEBT_MS + HOOK_FLAPS_WAIT_MS_MAX));
}

struct mono
hook_flaps_due_time(const struct hook_flaps *f, const struct hook_state *state)
{
    const struct flap_row *r = map_get(&f->by_topic, state->topic);
    return r && state->level == LEVEL_OFF && state->lamport == r->lamport ? all_clear_time(r)
                                                                          : (struct mono){0};
}

bool
hook_flaps_is_redundant(const struct hook_flaps *f, const struct hook_state *state,
                        uint64_t lane_quiet_ms)
{
    const struct flap_row *r = map_get(&f->by_topic, state->topic);
    if (!r || r->news_lamport == 0 || state->lamport <= r->news_lamport)
        return false;
    if (state->level == LEVEL_OFF)
        return state->lamport < r->lamport;
    return state->level == r->shown && !mono_reached(f->doubted_until, r->shown_at) &&
           lane_quiet_ms < HOOK_FLAPS_WAIT_MS_MAX;
}

void
hook_flaps_on_sending(struct hook_flaps *f, const struct hook_state *state)
{
    struct flap_row *r = map_get(&f->by_topic, state->topic);
    if (r)
        r->shown = LEVEL_OFF;
}

void
hook_flaps_on_accepted(struct hook_flaps *f, const struct hook_state *state, struct mono now)
{
    struct flap_row *r = map_get(&f->by_topic, state->topic);
    if (!r)
        return;
    r->shown    = state->level;
    r->shown_at = now;
}

void
hook_flaps_doubt(struct hook_flaps *f, struct mono until)
{
    if (mono_reached(until, f->doubted_until))
        f->doubted_until = until;
}
