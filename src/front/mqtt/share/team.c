#include "front/mqtt/share/team.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/types/vector.h"

#include <string.h>

enum { HANDS_MAX = 64 }; /* through which a message may go */
#define STAYS UINT64_MAX

/* ---- what is known ---- */

static void
copy_vector(struct vector *to, const struct vector *from)
{
    vector_init(to);
    enum err e = vector_copy(to, from);
    CHECK(e == ERR_OK); /* no longer than the one that there is */
}

static void
free_steps(struct team_broker *b)
{
    for (uint32_t i = 0; i < b->steps; i++)
        vector_fini(&b->step[i].had);
    vector_fini(&b->place);
}

void
team_fini(struct team *t)
{
    for (uint32_t i = 0; i < t->count; i++)
        free_steps(&t->at[i]);
    mem_free(t->at);
    *t = (struct team){0};
}

void
team_copy(struct team *to, const struct team *from)
{
    *to = (struct team){.count = from->count, .cap = from->count};
    if (from->count > 0)
        to->at = mem_new(from->count * sizeof *to->at);
    for (uint32_t i = 0; i < from->count; i++) {
        to->at[i] = from->at[i];
        vector_init(&to->at[i].place);
        for (uint32_t k = 0; k < to->at[i].steps; k++)
            copy_vector(&to->at[i].step[k].had, &from->at[i].step[k].had);
    }
}

static const struct team_broker *
find(const struct team *t, uint64_t id)
{
    for (uint32_t i = 0; i < t->count; i++)
        if (t->at[i].id == id)
            return &t->at[i];
    return NULL;
}

struct team_broker *
team_broker(struct team *t, uint64_t id)
{
    const struct team_broker *known = find(t, id);
    if (known)
        return &t->at[known - t->at];
    if (t->count == t->cap) {
        t->cap = t->cap > 0 ? 2 * t->cap : 4;
        t->at  = mem_resize(t->at, t->cap * sizeof *t->at);
    }
    t->at[t->count] = (struct team_broker){.id = id};
    return &t->at[t->count++];
}

/* Another broker may have said something of it at the same stamp. */
static bool
is_later(const struct team_step *a, const struct team_step *b)
{
    return a->stamp > b->stamp || (a->stamp == b->stamp && a->mark.stream > b->mark.stream);
}

bool
team_add_step(struct team *t, uint64_t id, const struct team_step *step)
{
    struct team_broker *b  = team_broker(t, id);
    uint32_t            at = 0;
    while (at < b->steps && is_later(&b->step[at], step))
        at++;
    if ((at < b->steps && !is_later(step, &b->step[at])) || at == TEAM_STEPS)
        return false;
    if (b->steps == TEAM_STEPS)
        vector_fini(&b->step[--b->steps].had);
    memmove(&b->step[at + 1], &b->step[at], (b->steps++ - at) * sizeof b->step[0]);
    b->is_cut |= b->steps == TEAM_STEPS;
    b->step[at] = *step;
    copy_vector(&b->step[at].had, &step->had);
    return true;
}

/* ---- who has a message ---- */

/* Behind the steps up to this stamp.  Of so long ago that nobody knows any more, `me` has to look
 * after itself. */
static uint32_t
members_at(const struct team_broker *b, uint64_t me, uint64_t stamp)
{
    for (uint32_t i = 0; i < b->steps; i++)
        if (b->step[i].stamp <= stamp)
            return b->step[i].members;
    return b->id == me && b->is_cut;
}

static const struct team_broker *
draw(const struct team *t, uint64_t me, struct mark m, uint64_t stamp)
{
    const struct team_broker *winner = NULL;
    uint64_t                  best   = 0;
    for (uint32_t i = 0; i < t->count; i++) {
        uint32_t tickets = members_at(&t->at[i], me, stamp);
        for (uint32_t k = 0; k < tickets && k < TEAM_MEMBERS_MAX; k++) {
            const uint64_t ticket[] = {t->at[i].id, k, m.stream, m.seq};
            uint64_t       number   = hash64((struct str){(const uint8_t *)ticket, sizeof ticket});
            if (winner && number <= best)
                continue;
            winner = &t->at[i];
            best   = number;
        }
    }
    return winner;
}

/* How a broker left that was there at some stamp. */
struct leaving {
    uint64_t             stamp; /* STAYS: it did not */
    const struct vector *had;
};

static struct leaving
find_leaving(const struct team_broker *b, uint64_t stamp)
{
    struct leaving l = {.stamp = STAYS};
    for (uint32_t i = 0; i < b->steps && b->step[i].stamp > stamp; i++)
        if (b->step[i].members == 0)
            l = (struct leaving){b->step[i].stamp, &b->step[i].had};
    return l;
}

/* When the next one came, of whatever broker. */
static uint64_t
next_came(const struct team *t, uint64_t stamp)
{
    uint64_t at = STAYS;
    for (uint32_t i = 0; i < t->count; i++)
        for (uint32_t k = 0; k < t->at[i].steps; k++) {
            const struct team_step *s = &t->at[i].step[k];
            if (s->members > 0 && s->stamp > stamp && s->stamp < at &&
                members_at(&t->at[i], 0, s->stamp) > 0)
                at = s->stamp;
        }
    return at;
}

/* Did it know all steps up to this stamp when it left?  Else it may have taken what was its to
 * deliver for that of another one. */
static bool
knew_all(const struct team *t, const struct leaving *l, uint64_t stamp)
{
    for (uint32_t i = 0; i < t->count; i++)
        for (uint32_t k = 0; k < t->at[i].steps; k++)
            if (t->at[i].step[k].stamp <= stamp && !vector_has(l->had, t->at[i].step[k].mark))
                return false;
    return true;
}

/* Has somebody made so many steps since that nobody knows any more who was there? */
static bool
is_forgotten(const struct team *t, uint64_t stamp)
{
    for (uint32_t i = 0; i < t->count; i++)
        if (t->at[i].is_cut && t->at[i].step[t->at[i].steps - 1].stamp > stamp)
            return true;
    return false;
}

bool
team_is_new(const struct team *t)
{
    uint32_t steps = 0;
    for (uint32_t i = 0; i < t->count; i++)
        steps += t->at[i].steps;
    return steps == 0;
}

/* 0: nobody.  *is_done: one who left had done it. */
static uint64_t
follow(const struct team *t, uint64_t me, struct team_message m, bool *is_done)
{
    uint64_t stamp = m.stamp - 1;
    *is_done       = false;
    for (int i = 0; i < HANDS_MAX; i++) {
        const struct team_broker *b = draw(t, me, m.mark, stamp);
        if (!b) {
            stamp = next_came(t, stamp);
            if (stamp == STAYS)
                return 0;
            continue;
        }
        struct leaving l = find_leaving(b, stamp);
        if (l.stamp == STAYS)
            return b->id;
        *is_done |= vector_has(l.had, m.mark) && knew_all(t, &l, stamp) && !is_forgotten(t, stamp);
        stamp = l.stamp;
    }
    return me;
}

bool
team_is_mine(const struct team *t, uint64_t me, struct team_message m)
{
    bool is_done;
    return follow(t, me, m, &is_done) == me;
}

bool
team_is_due(const struct team *before, const struct team *now, uint64_t me, struct team_message m)
{
    bool was_done, is_done;
    return follow(now, me, m, &is_done) == me && !is_done && follow(before, me, m, &was_done) != me;
}

uint32_t
team_members(const struct team *t, uint64_t id)
{
    const struct team_broker *b = find(t, id);
    return b ? members_at(b, 0, STAYS) : 0;
}

/* ---- what was left ---- */

/* Do all that were there look after what was left, or did they until they left?  If nobody was,
 * that is for the first that came then. */
static bool
is_settled(const struct team *t, const struct leaving *l)
{
    uint64_t stamp = l->stamp;
    bool     any   = false;
    for (int round = 0; round < 2 && !any && stamp != STAYS; round++) {
        for (uint32_t i = 0; i < t->count; i++) {
            if (members_at(&t->at[i], 0, stamp) == 0)
                continue;
            struct leaving heir = find_leaving(&t->at[i], stamp);
            if (heir.stamp != STAYS && !knew_all(t, &heir, stamp))
                return false;
            any = true;
        }
        if (!any)
            stamp = next_came(t, stamp);
    }
    return any;
}

void
team_lower(struct vector *v, const struct vector *to, bool is_first)
{
    if (is_first) {
        vector_fini(v);
        copy_vector(v, to);
        return;
    }
    for (uint32_t i = v->count; i > 0; i--) {
        struct mark m = v->at[i - 1];
        uint64_t    n = vector_seq(to, m.stream);
        if (n < m.seq && vector_set(v, (struct mark){m.stream, n}) != ERR_OK)
            CHECK(!"team: a lower mark takes no room");
    }
}

/* May somebody else have to look after what was left by this step of `t`, since `step` is known? */
static bool
concerns(const struct team *t, const struct team_step *left, const struct team_step *step)
{
    return left->stamp >= step->stamp || /* it says who was there then */
           (step->members == 0 &&
            !vector_has(&step->had, left->mark)) || /* unknown to who leaves */
           !is_settled(t, &(struct leaving){left->stamp, &left->had});
}

/* Who left had taken messages in `had` for those of others, as far as they are behind a step that
 * it did not know. */
static void
lower_stamp(const struct team *t, const struct team_step *left, uint64_t *above)
{
    for (uint32_t i = 0; i < t->count; i++)
        for (uint32_t k = 0; k < t->at[i].steps; k++) {
            const struct team_step *s = &t->at[i].step[k];
            if (s->stamp <= left->stamp && s->stamp < *above && !vector_has(&left->had, s->mark))
                *above = s->stamp;
        }
}

static void
lower_left(const struct team *t, const struct team_step *step, struct team_place *place)
{
    for (uint32_t i = 0; i < t->count; i++)
        for (uint32_t k = 0; k < t->at[i].steps; k++) {
            const struct team_step *left = &t->at[i].step[k];
            if (left->members > 0 || !concerns(t, left, step))
                continue;
            team_lower(&place->behind, &left->had, !place->is_known);
            place->is_known = true;
            lower_stamp(t, left, &place->above);
        }
}

void
team_find_place(const struct team *before, const struct team *now, const struct team_step *step,
                struct team_place *place)
{
    *place = (struct team_place){.above = step->stamp};
    lower_left(before, step, place);
    lower_left(now, step, place); /* with the step itself */
}
