/* Brokers that divide the messages of a share, without sockets.  Each broker receives the messages
 * and membership changes of the others in an order of its own, as far as they do not depend on each
 * other. */
#include "front/mqtt/share/membership.h"

#include "base/mem.h"
#include "base/prng.h"
#include "core/types/vector.h"
#include "tests/unit.h"

enum { BROKERS = 4, ITEMS = 1000, SHIFTS = 2 };

/* A message, or a membership change. */
struct item {
    uint32_t      source;
    uint64_t      seq, stamp;
    uint64_t      deps[BROKERS];
    bool          is_step;
    uint64_t      of; /* the broker that has so many members */
    uint32_t      members;
    struct vector finished;
    uint32_t      delivered;
};

/* A backlog scan. */
struct shift {
    struct membership before, now;
    struct vector     from; /* the scan skips the messages in this vector */
    uint32_t          at, until;
};

struct node {
    uint64_t          id, clock;
    struct membership membership;
    struct item      *log[ITEMS];
    uint32_t          count, at;    /* in the log; next to be looked at */
    uint64_t          has[BROKERS]; /* of each source */
    uint32_t          members;
    struct shift      shift[SHIFTS];
    uint32_t          shifts;
    bool              is_dead;    /* or stands still */
    struct vector     told;       /* the progress that it has published */
    uint32_t          told_above; /* ... if it is beyond this one */
};

struct world {
    struct node node[BROKERS];
    struct item item[BROKERS][ITEMS];
    uint32_t    items[BROKERS];
    struct prng r;
};

static struct membership_message
message_of(const struct item *i)
{
    return (struct membership_message){{i->source + 1, i->seq}, i->stamp};
}

static void
had_before(const struct node *n, uint32_t end, struct vector *finished)
{
    vector_reset(finished);
    for (uint32_t i = 0; i < end; i++)
        assert_int_equal(
            vector_raise(finished, (struct mark){n->log[i]->source + 1, n->log[i]->seq}), 0);
}

static uint32_t
first_above(const struct node *n, uint64_t stamp)
{
    uint32_t i = 0;
    while (i < n->count && n->log[i]->stamp <= stamp)
        i++;
    return i;
}

/* ---- what a broker does ---- */

static void
drop_shifts(struct node *n, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        membership_fini(&n->shift[i].before);
        membership_fini(&n->shift[i].now);
        vector_fini(&n->shift[i].from);
    }
    n->shifts -= count;
    memmove(n->shift, n->shift + count, n->shifts * sizeof *n->shift);
    memset(n->shift + n->shifts, 0, count * sizeof *n->shift);
}

static void
look_again(struct node *n, const struct membership *before, const struct vector *from)
{
    bool          joins = n->shifts == SHIFTS; /* those that wait become one */
    struct shift *s     = &n->shift[joins ? SHIFTS - 1 : n->shifts++];
    if (joins)
        membership_fini(&s->now);
    else
        membership_copy(&s->before, before);
    membership_lower_vector(&s->from, from, !joins);
    membership_copy(&s->now, &n->membership);
    s->at    = 0;
    s->until = n->at;
}

static void
take_step(struct node *n, const struct item *i)
{
    struct membership        before;
    struct vector            from;
    struct scan_start        place;
    struct membership_change change = {i->stamp, i->members, {i->source + 1, i->seq}, i->finished};
    membership_copy(&before, &n->membership);
    vector_init(&from);
    membership_add_change(&n->membership, i->of, &change);
    membership_find_scan_start(&before, &n->membership, &change, &place);
    had_before(n, first_above(n, place.above), &from);
    if (place.is_known)
        membership_lower_vector(&from, &place.behind, false);
    if (n->members > 0 && !membership_is_empty(&before))
        look_again(n, &before, &from);
    vector_fini(&from);
    vector_fini(&place.behind);
    membership_fini(&before);
}

static void
store(struct node *n, struct item *i)
{
    assert_true(n->count < ITEMS);
    n->log[n->count++] = i;
    n->has[i->source]  = i->seq;
    n->clock           = i->stamp > n->clock ? i->stamp : n->clock;
    if (i->is_step)
        take_step(n, i);
}

static struct item *
publish(struct world *w, struct node *n, struct item item)
{
    uint32_t     source = (uint32_t)n->id - 1;
    struct item *i      = &w->item[source][w->items[source]++];
    *i                  = item;
    i->source           = source;
    i->seq              = w->items[source];
    i->stamp            = ++n->clock;
    memcpy(i->deps, n->has, sizeof i->deps);
    i->deps[source] = 0;
    return i;
}

/* Finds the vector within which the broker has finished all its messages. */
static void
find_had(const struct node *n, struct vector *finished)
{
    had_before(n, n->at, finished);
    for (uint32_t k = 0; k < n->shifts; k++)
        membership_lower_vector(finished, &n->shift[k].from, false);
}

/* Announces the number of members, if the others believe another number. */
static void
tell_members(struct world *w, struct node *n)
{
    if (membership_member_count(&n->membership, n->id) == n->members)
        return;
    struct item *i =
        publish(w, n, (struct item){.is_step = true, .of = n->id, .members = n->members});
    if (n->members == 0)
        find_had(n, &i->finished);
    n->told_above = n->count;
    store(n, i);
}

static void
set_members(struct world *w, struct node *n, uint32_t members)
{
    if (n->members == 0)
        n->at = n->count;
    n->members = members;
    tell_members(w, n);
    if (members == 0)
        drop_shifts(n, n->shifts);
}

/* The unfinished messages of a dead broker go to the others. */
static void
tell_death(struct world *w, struct node *n, const struct node *dead)
{
    struct vector mine;
    if (n->is_dead || !dead->is_dead || membership_member_count(&n->membership, dead->id) == 0)
        return;
    struct item *i = publish(w, n, (struct item){.is_step = true, .of = dead->id});
    vector_init(&mine);
    had_before(n, n->count, &mine);
    if (vector_covers(&mine, &dead->told)) /* else it counts for nothing yet */
        assert_int_equal(vector_copy(&i->finished, &dead->told), 0);
    vector_fini(&mine);
    store(n, i);
}

/* False: there is nothing to do. */
static bool
deliver(struct node *n)
{
    struct shift *s = n->shifts > 0 ? n->shift : NULL;
    if (n->is_dead || n->members == 0 || (!s && n->at == n->count))
        return false;
    struct item *i       = n->log[s ? s->at++ : n->at++];
    bool         is_ours = s ? !vector_has(&s->from, message_of(i).mark) &&
                           membership_is_newly_mine(&s->before, &s->now, n->id, message_of(i))
                             : membership_is_mine(&n->membership, n->id, message_of(i));
    i->delivered += !i->is_step && is_ours;
    if (s && s->at == s->until)
        drop_shifts(n, 1);
    return true;
}

/* The next of a source; false: there is none, or it depends on something else. */
static bool
receive(struct world *w, struct node *n, uint32_t source)
{
    if (n->is_dead || source + 1 == n->id || n->has[source] == w->items[source])
        return false;
    struct item *i = &w->item[source][n->has[source]];
    for (uint32_t k = 0; k < BROKERS; k++)
        if (i->deps[k] > n->has[k])
            return false;
    store(n, i);
    return true;
}

static void
settle(struct world *w)
{
    for (bool some = true; some;) {
        some = false;
        for (uint32_t i = 0; i < BROKERS; i++)
            for (uint32_t k = 0; k < BROKERS; k++)
                while (receive(w, &w->node[i], k) || deliver(&w->node[i]))
                    some = true;
    }
}

/* ---- a run ---- */

static void
act(struct world *w, uint32_t changes)
{
    struct node *n    = &w->node[prng_below(&w->r, BROKERS)];
    uint64_t     what = prng_below(&w->r, 100);
    if (changes > 0 && prng_below(&w->r, 100) == 0)
        n->is_dead = !n->is_dead;
    if (n->is_dead) {
        if (changes > 0)
            tell_death(w, &w->node[prng_below(&w->r, BROKERS)], n);
        return;
    }
    tell_members(w, n);
    if (what < changes)
        set_members(w, n, (uint32_t)prng_below(&w->r, 3));
    else if (what < 30)
        store(n, publish(w, n, (struct item){0}));
    else if (what < 70)
        receive(w, n, (uint32_t)prng_below(&w->r, BROKERS));
    else
        deliver(n);
    if (what % 4 == 0 && n->members > 0 && n->shifts == 0 && n->at > n->told_above)
        had_before(n, n->at, &n->told);
}

static void
check(const struct world *w, uint64_t seed, const uint32_t from[BROKERS], uint32_t most,
      uint32_t *sent, uint32_t *messages)
{
    for (uint32_t s = 0; s < BROKERS; s++)
        for (uint32_t i = from[s]; i < w->items[s]; i++) {
            const struct item *m = &w->item[s][i];
            if (!m->is_step && (m->delivered == 0 || m->delivered > most))
                fail_msg("seed %d: message %d of %d, stamp %d, was delivered %d times", (int)seed,
                         (int)m->seq, (int)s + 1, (int)m->stamp, (int)m->delivered);
            *sent += m->delivered;
            *messages += !m->is_step;
        }
}

static void
run(uint64_t seed, uint32_t *sent, uint32_t *messages)
{
    struct world *w             = mem_new(sizeof *w);
    uint32_t      from[BROKERS] = {0}, ignored = 0;
    w->r = (struct prng){seed};
    for (uint32_t i = 0; i < BROKERS; i++)
        w->node[i].id = i + 1;
    set_members(w, &w->node[0], 1);
    settle(w);
    for (int i = 0; i < 800; i++)
        act(w, 4);
    w->node[1].is_dead = false; /* the others may never come back */
    settle(w);
    for (uint32_t i = 0; i < BROKERS; i++)
        if (!w->node[i].is_dead)
            set_members(w, &w->node[i], i % 2 ? 2 : 0);
    for (uint32_t i = 0; i < BROKERS; i++)
        tell_death(w, &w->node[1], &w->node[i]);
    settle(w);
    check(w, seed, from, UINT32_MAX, sent, messages);
    /* No member joins or leaves any more, so each message must go to exactly one broker. */
    memcpy(from, w->items, sizeof from);
    for (int i = 0; i < 400; i++)
        act(w, 0);
    settle(w);
    check(w, seed, from, 1, &ignored, &ignored);
    for (uint32_t i = 0; i < BROKERS; i++) {
        drop_shifts(&w->node[i], w->node[i].shifts);
        membership_fini(&w->node[i].membership);
        vector_fini(&w->node[i].told);
        for (uint32_t k = 0; k < w->items[i]; k++)
            vector_fini(&w->item[i][k].finished);
    }
    mem_free(w);
}

/* Broken if a message of a share got lost while members joined and left brokers, or if two brokers
 * delivered a message although no member joined or left. */
static void
each_message_is_for_one(void **state)
{
    (void)state;
    uint32_t sent = 0, messages = 0;
    for (uint64_t seed = 1; seed <= 200; seed++)
        run(seed, &sent, &messages);
    assert_true(sent < 2 * messages); /* one message in 25 is a change */
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_message_is_for_one)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
