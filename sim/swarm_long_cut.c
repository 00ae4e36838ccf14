/* swarm_long_cut.c - a network cut that outlasts the retirement of streams.
 *
 * Both sides go on publishing, so each retires streams that the other still appends to.  A broker
 * that restarts meanwhile ends its stream, which its own side may then retire as well, further on.
 * Clients cross the cut with their cursors.  The cut often heals as a chain, in which brokers have
 * to relay, and brokers crash while they revive the streams. */
#include "sim/swarm_part.h"

enum { ROUNDS_UNTIL_RETIRED = 8, HEALING_STEPS = 12 };

static void
restart_one(struct swarm *w)
{
    uint32_t i = any(w, w->o->brokers);
    sim_crash(w->s, i);
    swarm_start(w, i);
}

static void
move_client(struct swarm *w)
{
    uint32_t k   = any(w, SUBS);
    w->sub_at[k] = any(w, w->o->brokers);
    sim_move(w->s, w->sub[k], w->sub_at[k]);
}

static void
publish_everywhere(struct swarm *w)
{
    char body[SWARM_BODY_BYTES];
    for (uint32_t i = 0; i < w->o->brokers; i++)
        sim_publish(w->s, i, swarm_topic[any(w, TOPICS)], swarm_body(w, body));
}

/* `side` has a bit for each broker. */
static void
cut_in_two(struct swarm *w, uint32_t side)
{
    for (uint32_t i = 0; i < w->o->brokers; i++)
        for (uint32_t k = i + 1; k < w->o->brokers; k++)
            if ((side >> i & 1) != (side >> k & 1))
                sim_cut(w->s, i, k);
}

void
swarm_long_cut(struct swarm *w)
{
    uint32_t count    = w->o->brokers;
    uint32_t rounds   = ROUNDS_UNTIL_RETIRED + 1 + any(w, ROUNDS_UNTIL_RETIRED);
    bool     restarts = one_in(w, 2);
    sim_tell(w->s, "---- a cut outlasts the retirement of streams");
    publish_everywhere(w);
    sim_run(w->s, any(w, 1000));
    cut_in_two(w, 1 + any(w, (UINT32_C(1) << count) - 2));
    for (uint32_t round = 0; round < rounds; round++) {
        sim_run(w->s, w->o->retire_ms / ROUNDS_UNTIL_RETIRED);
        publish_everywhere(w);
        sim_run(w->s, any(w, 200));
        if (restarts && one_in(w, 4))
            restart_one(w);
        if (one_in(w, 3))
            move_client(w);
    }
    uint32_t absent = any(w, SUBS); /* its cursor misses the revival, unless it moves before */
    sim_move(w->s, w->sub[absent], w->sub_at[absent]); /* a crash may have disconnected it */
    sim_run(w->s, 100);
    sim_hear_cursor(w->s, w->sub[absent]);
    sim_leave(w->s, w->sub[absent]);
    sim_tell(w->s, "---- it heals");
    if (one_in(w, 2))
        sim_heal_all(w->s);
    for (uint32_t i = 0; i + 1 < count; i++)
        sim_heal(w->s, i, i + 1);
    for (uint32_t step = 0; step < HEALING_STEPS; step++) {
        publish_everywhere(w);
        sim_run(w->s, any(w, 2000));
        if (restarts && one_in(w, 6))
            restart_one(w);
        if (one_in(w, 2))
            move_client(w);
    }
    sim_move(w->s, w->sub[absent], w->sub_at[absent]);
    swarm_mend(w);
}
