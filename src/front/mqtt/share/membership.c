/* membership.c - the draw, and the reassignment of messages whose winner has left.  See
 * membership.h.
 *
 * find_deliverer() follows one message through time.  It draws among the members at the message's
 * stamp.  If the winner has left since, it draws again among the members at the stamp of that
 * departure, and so on, until it finds a broker that has not left.
 *
 * A departing broker's vector `finished` is trusted only if that broker knew all changes up to the
 * draw that it won.  Otherwise it may have skipped the message as another broker's. */
#include "front/mqtt/share/membership.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/types/vector.h"

#include <string.h>

/* Most draws for one message.  After these, every broker delivers the message. */
enum { REASSIGNMENTS_MAX = 64 };
#define STAYS UINT64_MAX

/* ---- the known changes ---- */

static void
copy_vector(struct vector *to, const struct vector *from)
{
    vector_init(to);
    enum err e = vector_copy(to, from);
    CHECK(e == ERR_OK); /* the copy is no longer than its valid original */
}

static void
free_changes(struct membership_broker *b)
{
    for (uint32_t i = 0; i < b->change_count; i++)
        vector_fini(&b->change[i].finished);
    vector_fini(&b->progress);
}

void
membership_fini(struct membership *t)
{
    for (uint32_t i = 0; i < t->count; i++)
        free_changes(&t->at[i]);
    mem_free(t->at);
    *t = (struct membership){0};
}

void
membership_copy(struct membership *to, const struct membership *from)
{
    *to = (struct membership){.count = from->count, .cap = from->count};
    if (from->count > 0)
        to->at = mem_new(from->count * sizeof *to->at);
    for (uint32_t i = 0; i < from->count; i++) {
        to->at[i] = from->at[i];
        vector_init(&to->at[i].progress);
        for (uint32_t k = 0; k < to->at[i].change_count; k++)
            copy_vector(&to->at[i].change[k].finished, &from->at[i].change[k].finished);
    }
}

static const struct membership_broker *
find_broker(const struct membership *t, uint64_t id)
{
    for (uint32_t i = 0; i < t->count; i++)
        if (t->at[i].id == id)
            return &t->at[i];
    return NULL;
}

struct membership_broker *
membership_get_broker(struct membership *t, uint64_t id)
{
    const struct membership_broker *known = find_broker(t, id);
    if (known)
        return &t->at[known - t->at];
    if (t->count == t->cap) {
        t->cap = t->cap > 0 ? 2 * t->cap : 4;
        t->at  = mem_resize(t->at, t->cap * sizeof *t->at);
    }
    t->at[t->count] = (struct membership_broker){.id = id};
    return &t->at[t->count++];
}

/* Orders the changes of one broker.  Stamps can be equal, because the coordinator also writes
 * changes for a lost broker; the stream of the record then decides. */
static bool
is_later(const struct membership_change *a, const struct membership_change *b)
{
    return a->stamp > b->stamp || (a->stamp == b->stamp && a->mark.stream > b->mark.stream);
}

bool
membership_add_change(struct membership *t, uint64_t id, const struct membership_change *change)
{
    struct membership_broker *b  = membership_get_broker(t, id);
    uint32_t                  at = 0;
    while (at < b->change_count && is_later(&b->change[at], change))
        at++;
    if ((at < b->change_count && !is_later(change, &b->change[at])) || at == MEMBERSHIP_CHANGES_MAX)
        return false;
    if (b->change_count == MEMBERSHIP_CHANGES_MAX)
        vector_fini(&b->change[--b->change_count].finished);
    memmove(&b->change[at + 1], &b->change[at], (b->change_count++ - at) * sizeof b->change[0]);
    b->is_truncated |= b->change_count == MEMBERSHIP_CHANGES_MAX;
    b->change[at] = *change;
    copy_vector(&b->change[at].finished, &change->finished);
    return true;
}

/* ---- the broker that delivers a message ---- */

/* Returns the broker's number of members after all its changes up to `stamp`. If those changes are
 * forgotten, `me` assumes that it had one member and the others none, so that no message is
 * lost. */
static uint32_t
members_at(const struct membership_broker *b, uint64_t me, uint64_t stamp)
{
    for (uint32_t i = 0; i < b->change_count; i++)
        if (b->change[i].stamp <= stamp)
            return b->change[i].members;
    return b->id == me && b->is_truncated;
}

static const struct membership_broker *
draw_broker(const struct membership *t, uint64_t me, struct mark m, uint64_t stamp)
{
    const struct membership_broker *winner = NULL;
    uint64_t                        best   = 0;
    for (uint32_t i = 0; i < t->count; i++) {
        uint32_t tickets = members_at(&t->at[i], me, stamp);
        for (uint32_t k = 0; k < tickets && k < MEMBERSHIP_TICKETS_MAX; k++) {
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

/* The first departure of a broker after some stamp, that is, its first change to 0 members. */
struct leaving {
    uint64_t             stamp; /* STAYS: the broker has not left */
    const struct vector *finished;
};

static struct leaving
find_leaving(const struct membership_broker *b, uint64_t stamp)
{
    struct leaving l = {.stamp = STAYS};
    for (uint32_t i = 0; i < b->change_count && b->change[i].stamp > stamp; i++)
        if (b->change[i].members == 0)
            l = (struct leaving){b->change[i].stamp, &b->change[i].finished};
    return l;
}

/* Returns the stamp of the first change after `stamp` that gives any broker members, or STAYS. */
static uint64_t
next_join_stamp(const struct membership *t, uint64_t stamp)
{
    uint64_t at = STAYS;
    for (uint32_t i = 0; i < t->count; i++)
        for (uint32_t k = 0; k < t->at[i].change_count; k++) {
            const struct membership_change *s = &t->at[i].change[k];
            if (s->members > 0 && s->stamp > stamp && s->stamp < at &&
                members_at(&t->at[i], 0, s->stamp) > 0)
                at = s->stamp;
        }
    return at;
}

/* Did the departing broker know all changes up to `stamp`? If not, it may have skipped its own
 * messages as those of another broker. */
static bool
knew_all(const struct membership *t, const struct leaving *l, uint64_t stamp)
{
    for (uint32_t i = 0; i < t->count; i++)
        for (uint32_t k = 0; k < t->at[i].change_count; k++)
            if (t->at[i].change[k].stamp <= stamp &&
                !vector_has(l->finished, t->at[i].change[k].mark))
                return false;
    return true;
}

/* Has any broker made so many changes since `stamp` that its members at that time are forgotten? */
static bool
is_forgotten(const struct membership *t, uint64_t stamp)
{
    for (uint32_t i = 0; i < t->count; i++)
        if (t->at[i].is_truncated && t->at[i].change[t->at[i].change_count - 1].stamp > stamp)
            return true;
    return false;
}

bool
membership_is_empty(const struct membership *t)
{
    uint32_t change_count = 0;
    for (uint32_t i = 0; i < t->count; i++)
        change_count += t->at[i].change_count;
    return change_count == 0;
}

/* Returns the broker that is responsible for the message now, or 0 if no broker has members.  Sets
 * *is_done if a broker that has left had finished the message. */
static uint64_t
find_deliverer(const struct membership *t, uint64_t me, struct membership_message m, bool *is_done)
{
    uint64_t stamp = m.stamp - 1;
    *is_done       = false;
    for (int i = 0; i < REASSIGNMENTS_MAX; i++) {
        const struct membership_broker *b = draw_broker(t, me, m.mark, stamp);
        if (!b) {
            stamp = next_join_stamp(t, stamp);
            if (stamp == STAYS)
                return 0;
            continue;
        }
        struct leaving l = find_leaving(b, stamp);
        if (l.stamp == STAYS)
            return b->id;
        *is_done |=
            vector_has(l.finished, m.mark) && knew_all(t, &l, stamp) && !is_forgotten(t, stamp);
        stamp = l.stamp;
    }
    return me;
}

bool
membership_is_mine(const struct membership *t, uint64_t me, struct membership_message m)
{
    bool is_done;
    return find_deliverer(t, me, m, &is_done) == me;
}

bool
membership_is_newly_mine(const struct membership *before, const struct membership *now, uint64_t me,
                         struct membership_message m)
{
    bool was_done, is_done;
    return find_deliverer(now, me, m, &is_done) == me && !is_done &&
           find_deliverer(before, me, m, &was_done) != me;
}

uint32_t
membership_member_count(const struct membership *t, uint64_t id)
{
    const struct membership_broker *b = find_broker(t, id);
    return b ? members_at(b, 0, STAYS) : 0;
}

/* ---- the start of a backlog scan ---- */

/* Have other brokers taken over the unfinished messages of this departure?  The heirs are the
 * brokers that had members then, or else the first that got one later.  Each heir must still be
 * there, or must have known of the departure when it left. */
static bool
is_settled(const struct membership *t, const struct leaving *l)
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
            stamp = next_join_stamp(t, stamp);
    }
    return any;
}

void
membership_lower_vector(struct vector *v, const struct vector *to, bool is_first)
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

/* Can the new `change` reassign messages that the departure `left` has left unfinished?  It can if
 * the change precedes the departure, and so alters its heirs; if the change is itself a departure
 * that did not know of `left`; or if no heir has taken over yet. */
static bool
is_affected(const struct membership *t, const struct membership_change *left,
            const struct membership_change *change)
{
    return left->stamp >= change->stamp ||
           (change->members == 0 && !vector_has(&change->finished, left->mark)) ||
           !is_settled(t, &(struct leaving){left->stamp, &left->finished});
}

/* Lowers *above to the stamp of the first change that the departing broker did not know.  After
 * that change, the broker may have skipped its own messages, although they are within
 * `finished`. */
static void
lower_stamp(const struct membership *t, const struct membership_change *left, uint64_t *above)
{
    for (uint32_t i = 0; i < t->count; i++)
        for (uint32_t k = 0; k < t->at[i].change_count; k++) {
            const struct membership_change *s = &t->at[i].change[k];
            if (s->stamp <= left->stamp && s->stamp < *above &&
                !vector_has(&left->finished, s->mark))
                *above = s->stamp;
        }
}

static void
lower_to_leavers(const struct membership *t, const struct membership_change *change,
                 struct scan_start *start)
{
    for (uint32_t i = 0; i < t->count; i++)
        for (uint32_t k = 0; k < t->at[i].change_count; k++) {
            const struct membership_change *left = &t->at[i].change[k];
            if (left->members > 0 || !is_affected(t, left, change))
                continue;
            membership_lower_vector(&start->behind, &left->finished, !start->is_known);
            start->is_known = true;
            lower_stamp(t, left, &start->above);
        }
}

void
membership_find_scan_start(const struct membership *before, const struct membership *now,
                           const struct membership_change *change, struct scan_start *start)
{
    *start = (struct scan_start){.above = change->stamp};
    lower_to_leavers(before, change, start);
    lower_to_leavers(now, change, start); /* `now` includes the change itself */
}
