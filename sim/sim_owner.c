/* sim_owner.c - clients whose broker keeps their place, as that of MQTT clients: what they left at
 * one broker comes to the next.
 *
 * Such a client is a subscriber that knows no cursor.  It has a will, "N is off", and says "N is
 * on" when it is connected, on topic "state".  Its filters are records "mqtt/N/0", "mqtt/N/1"... */
#include "sim/sim_owner.h"

#include "base/check.h"
#include "core/types/types_record.h"
#include "core/types/vector.h"
#include "sim/oracle_part.h"

#include <stdio.h>

static struct sim_owned *
owned_at(struct sim *s, uint32_t i, uint64_t key)
{
    CHECK(0 < key && key <= SIM_SUBS_MAX);
    return &s->node[i].owner.owned[key - 1];
}

static void
say(struct sim *s, uint32_t i, uint32_t client, const char *what)
{
    char text[32];
    snprintf(text, sizeof text, "%u is %s", client, what);
    sim_hand_in(s, i, "state", text);
}

void
sim_add_filter(struct sim *s, uint32_t client)
{
    char header[48];
    snprintf(header, sizeof header, RECORD_LINE "mqtt/%u/%u\n", client, s->sub[client].filters++);
    owned_at(s, s->sub[client].node, client + 1)->filters++;
    sim_publish_record(s, s->sub[client].node, header);
}

static void
hang_up(struct sim *s, uint32_t i, struct sim_owned *o)
{
    o->is_connected = false;
    node_step(s, i, &(struct fact){.kind = FACT_TAKE_DROP, .take_drop = o->take});
}

/* What its broker remembers of its place, as an MQTT front does. */
static void
leave(struct sim *s, uint32_t client)
{
    struct sim_sub      *sub = &s->sub[client];
    struct sim_owned    *o   = owned_at(s, sub->node, client + 1);
    const struct broker *b   = s->node[sub->node].broker;
    if (sub->open && b && o->is_connected) {
        bool placed =
            broker_cursor((struct broker *)(uintptr_t)b, sub->session, &o->seen, &o->seen_stamp);
        CHECK(placed);
        o->lsn = broker_lsn(b, sub->session);
        if (o->lsn <= broker_journal(b)->lsn || !vector_covers(broker_vector(b), &o->seen))
            o->lsn = 0;
    }
    sim_leave(s, client);
}

static bool
is_better(const struct sim_arrival *a, const struct sim_owned *own)
{
    return a->kind != HANDOVER_NOTHING && (!own->is_here || a->given_stamp > own->stamp ||
                                           (own->lent && a->kind == HANDOVER_SESSION));
}

static void
see(struct sim *s, uint32_t client, const struct vector *seen, uint64_t stamp)
{
    enum err e = vector_copy(&s->sub[client].cursor, seen);
    CHECK(e == ERR_OK);
    s->sub[client].stamp = stamp;
}

/* It is connected to broker i, which has what the others gave. */
static void
arrive(struct sim *s, uint32_t i, const struct sim_arrival *a)
{
    struct sim_owned *o      = owned_at(s, i, a->client + 1);
    bool              theirs = is_better(a, o);
    sim_tell(s, "%s has client %u, %s", s->node[i].host, a->client,
             theirs       ? "where it was"
             : o->is_here ? "which it had before"
                          : "and nothing of it");
    if (theirs)
        see(s, a->client, &a->place, a->place_stamp);
    else if (o->is_here)
        see(s, a->client, &o->seen, o->seen_stamp);
    o->filters = a->filters;
    o->is_here = o->is_connected = true;
    o->lent                      = false;
    o->stamp                     = a->stamp;
    o->take                      = a->take;
    say(s, i, a->client, "on");
    sim_move(s, a->client, i);
}

void
sim_connect(struct sim *s, uint32_t client, uint32_t i)
{
    struct sim_owned *o = owned_at(s, i, client + 1);
    char              records[32];
    snprintf(records, sizeof records, "mqtt/%u/\n", client);
    const struct fact take = {.kind = FACT_TAKE,
                              .take = {.key     = client + 1,
                                       .ref     = client,
                                       .is_here = o->is_connected,
                                       .records = str_of(records)}};
    sim_tell(s, "client %u connects to %s", client, s->node[i].host);
    leave(s, client);
    s->sub[client].repeats = true;
    if (o->is_connected)
        hang_up(s, i, o);
    struct effects answer = node_step(s, i, &take);
    if (answer.err == ERR_NOTFOUND)
        arrive(s, i,
               &(struct sim_arrival){.client  = client,
                                     .filters = o->filters,
                                     .stamp   = answer.stamp,
                                     .take    = answer.take});
    else
        CHECK(answer.err == ERR_OK);
    node_turn(s, i);
}

/* Nothing may step while effects are carried out: the rest is done in the turn. */
void
owner_taken(struct sim *s, uint32_t i, const struct effect *e)
{
    struct sim_owner *n = &s->node[i].owner;
    if (e->taken.err != ERR_OK) {
        sim_tell(s, "%s loses client %u", s->node[i].host, (uint32_t)e->taken.ref);
        return;
    }
    CHECK(n->arrival_count < SIM_SUBS_MAX);
    struct sim_arrival *a = &n->arrival[n->arrival_count++];
    *a                    = (struct sim_arrival){.client = (uint32_t)e->taken.ref};
    a->stamp              = e->taken.stamp;
    a->take               = e->taken.take;
    a->filters            = e->taken.records ? e->taken.records->rows : 0;
    if (!e->taken.what)
        return;
    const struct handover *h   = e->taken.what;
    const struct vector    at  = {(struct mark *)(uintptr_t)h->seen, h->seen_count, h->seen_count};
    enum err               err = vector_copy(&a->place, &at);
    CHECK(err == ERR_OK);
    a->kind        = h->kind;
    a->given_stamp = h->stamp;
    a->place_stamp = h->seen_stamp;
}

void
owner_asked(struct sim *s, uint32_t i, const struct effect *e)
{
    struct sim_owner *n = &s->node[i].owner;
    CHECK(n->question_count < SIM_SUBS_MAX);
    n->question[n->question_count++] =
        (struct sim_question){e->asked.give, e->asked.key, e->asked.stamp, e->asked.is_late};
}

static void
answer(struct sim *s, uint32_t i, const struct sim_question *q)
{
    struct sim_owned *o      = owned_at(s, i, q->key);
    struct handover   have   = {.kind = HANDOVER_NOTHING, .stamp = o->stamp};
    uint32_t          client = (uint32_t)q->key - 1;
    if (o->is_here && !o->lent && o->stamp >= q->stamp)
        have.kind = HANDOVER_NEWER;
    else if (o->is_here)
        have.kind = o->lent ? HANDOVER_LENT : HANDOVER_SESSION;
    if (have.kind == HANDOVER_SESSION && o->is_connected) {
        sim_tell(s, "%s closes the connection of client %u", s->node[i].host, client);
        if (s->sub[client].node == i)
            leave(s, client);
        if (!q->is_late)
            say(s, i, client, "off");
        hang_up(s, i, o);
    }
    o->lent |= have.kind == HANDOVER_SESSION;
    bool is_given = have.kind == HANDOVER_SESSION || have.kind == HANDOVER_LENT;
    if (is_given && o->lsn == 0) {
        have.seen       = o->seen.at;
        have.seen_count = o->seen.count;
        have.seen_stamp = o->seen_stamp;
    }
    node_step(s, i,
              &(struct fact){.kind = FACT_GIVE,
                             .give = {q->give, is_given ? o->lsn : 0, o->is_here, &have}});
}

bool
owner_turn(struct sim *s, uint32_t i)
{
    struct sim_owner *n         = &s->node[i].owner;
    uint32_t          questions = n->question_count, arrivals = n->arrival_count;
    if (s->node[i].paused)
        return false;
    n->question_count = n->arrival_count = 0; /* to arrive makes a turn */
    for (uint32_t k = 0; k < questions; k++)
        answer(s, i, &n->question[k]);
    for (uint32_t k = 0; k < arrivals; k++) {
        struct sim_arrival a = n->arrival[k];
        n->arrival[k].place  = (struct vector){0};
        arrive(s, i, &a);
        vector_fini(&a.place);
    }
    return questions + arrivals > 0;
}

void
sim_disconnect(struct sim *s, uint32_t client)
{
    uint32_t          i = s->sub[client].node;
    struct sim_owned *o = owned_at(s, i, client + 1);
    CHECK(o->is_connected);
    sim_tell(s, "client %u leaves %s", client, s->node[i].host);
    leave(s, client);
    hang_up(s, i, o);
}

/* What a process knew of clients is gone with it. */
void
owner_crash(struct sim *s, uint32_t i)
{
    struct sim_owner *n = &s->node[i].owner;
    for (uint32_t k = 0; k < n->arrival_count; k++)
        vector_fini(&n->arrival[k].place);
    n->arrival_count = n->question_count = 0;
    for (uint32_t k = 0; k < SIM_SUBS_MAX; k++) {
        vector_fini(&n->owned[k].seen);
        n->owned[k] = (struct sim_owned){0};
    }
}
