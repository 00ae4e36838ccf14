/* oracle_ready.c - S20: who says that it is ready holds what its peers had announced.  L8: what is
 * lost is named. */
#include "base/mem.h"
#include "core/broker_part.h"
#include "core/types/vector.h"
#include "sim/oracle.h"
#include "sim/oracle_part.h"

/* Found every member linked, asked what it saw, and took the gap of others. */
enum { NAMED_MS = 2 * WHOLE_MS + OFFER_WAIT_MS + HEADS_IDLE_MS };

/* What was announced to a process that is not ready yet. */
struct sim_ready {
    struct vector announced;
    uint64_t      told[LINKS_MAX]; /* links whose peers have told all, by gossip's ids */
    bool          is_ready;
};

void
oracle_ready_begins(struct sim_node *n)
{
    oracle_ready_fini(n);
    n->ready = mem_new(sizeof *n->ready);
    vector_init(&n->ready->announced);
}

void
oracle_ready_fini(struct sim_node *n)
{
    if (n->ready)
        vector_fini(&n->ready->announced);
    mem_free(n->ready);
    n->ready = NULL;
}

/* What a peer has told when its first full HEADS were taken; no later news. */
static void
note_announced(struct sim *s, uint32_t i, const struct gossip_link *l)
{
    struct journal      *j = &s->node[i].broker->journal;
    const struct stream *js;
    for (uint32_t at = 0; (js = pool_next(&j->streams, &at));) {
        if (js->known[l->member] == 0 || js->live)
            continue;
        enum err e =
            vector_raise(&s->node[i].ready->announced, (struct mark){js->id, js->known[l->member]});
        sim_must(s, e == ERR_OK, "S18: too many streams", i);
    }
}

/* Returns true if a member that is up has the message.  A gap in its place does not count, because
 * it goes with its stream in time.  Broker `i` cannot wait for a broker that is not in its roster:
 * one that has moved behind a cut, and whose address another broker has taken, looks like one whose
 * disk was lost (case 4 of ready.h).  L9 checks that such a broker becomes a member again. */
static bool
is_to_be_had(struct sim *s, uint32_t i, struct mark m)
{
    for (uint32_t k = 0; k < s->config.brokers; k++) {
        const struct sim_held *at = past_held(s, m.stream, k);
        bool is_member = roster_find(&s->node[i].broker->roster, &s->node[k].addr) > ROSTER_SELF;
        if (is_member && s->node[k].broker && at && at->head >= m.seq && at->floor < m.seq)
            return true;
    }
    return false;
}

/* Returns true if case 3 of ready.h may apply: a broker that started with a log stops waiting for
 * messages that do not arrive, and does so sooner if none of its links leads to a steady broker
 * with a working disk. */
static bool
may_give_up(const struct broker *b)
{
    uint64_t wait_ms = READY_ALONE_MS;
    for (uint32_t k = 0; k < LINKS_MAX; k++)
        if (b->gossip.link[k].up && !(b->gossip.link[k].their_flags & HEADS_NO_STORE) &&
            !b->link[k].their_health.keeps_stalling)
            wait_ms = READY_STUCK_MS;
    return b->ready.config.has_log && mono_since(b->now, b->ready.start) >= wait_ms;
}

void
oracle_ready(struct sim *s, uint32_t i)
{
    const struct broker *b = s->node[i].broker;
    struct sim_ready    *r = s->node[i].ready;
    for (uint32_t k = 0; k < LINKS_MAX; k++) {
        const struct gossip_link *l = &b->gossip.link[k];
        if (!l->up || !l->told_all || r->told[k] == l->id)
            continue;
        r->told[k] = l->id;
        if (!b->ready.is_ready) /* else its peer tells of news alone */
            note_announced(s, i, l);
    }
    bool is_news = b->ready.is_ready && !r->is_ready;
    r->is_ready  = b->ready.is_ready;
    for (uint32_t k = 0; is_news && !may_give_up(b) && k < r->announced.count; k++) {
        struct mark            m  = r->announced.at[k];
        const struct sim_held *at = past_held(s, m.stream, i);
        const struct stream   *js = journal_find(&b->journal, m.stream);
        sim_must(s,
                 (at && at->head >= m.seq) || !js || stream_is_closed(js) || !is_to_be_had(s, i, m),
                 "S20: ready, and it lacks what a peer announced", i);
    }
}

/* ---- L8 ---- */

static bool
is_all_named(struct sim *s)
{
    for (uint32_t i = 0; i < s->config.brokers; i++) {
        struct journal      *j = s->node[i].broker ? &s->node[i].broker->journal : NULL;
        const struct stream *js;
        for (uint32_t at = 0; j && (js = pool_next(&j->streams, &at));)
            if (js->waived > js->visible && !js->frozen && !js->live)
                return false;
    }
    return sim_is_level(s);
}

void
oracle_names_lost(struct sim *s)
{
    sim_must(s, sim_until(s, is_all_named, NAMED_MS), "L8: something is lost, and nobody is told",
             0);
}
