/* broker_checkpoint.c - sends and keeps checkpoints (PLACE frames): the log positions at which the
 * clients of a dead broker resume.  See takeover.h. */
#include "core/broker_part.h"

#include "base/blob.h"
#include "core/types/vector.h"

#include <string.h>

static struct client_checkpoint *
new_checkpoint(struct str origin, uint64_t stamp, const struct mark *seen, uint32_t count)
{
    struct client_checkpoint *p  = blob_new(sizeof *p + count * sizeof *seen + origin.n);
    uint8_t                  *at = (uint8_t *)(p->seen + count);
    p->stamp                     = stamp;
    p->count                     = count;
    p->origin_bytes              = (uint32_t)origin.n;
    if (count > 0)
        memcpy(p->seen, seen, count * sizeof *seen);
    str_copy(&at, origin);
    return p;
}

static struct str
origin_of(const struct client_checkpoint *p)
{
    return (struct str){(const uint8_t *)(p->seen + p->count), p->origin_bytes};
}

static struct vector
vector_of(const struct client_checkpoint *p)
{
    return (struct vector){(struct mark *)(uintptr_t)p->seen, p->count, p->count};
}

/* ---- this broker's checkpoint ---- */

static void
send_own_checkpoint(struct broker *b, uint32_t link)
{
    struct client_checkpoint *p = b->takeover.own_checkpoint;
    if (!p || b->link[link].state != LINK_UP || !(b->link[link].capabilities & CAN_TAKE))
        return;
    blob_keep(p); /* the effect points into the checkpoint */
    out_drop(&b->out, p);
    out_send(
        &b->out, link,
        &(struct frame){.kind = FRAME_PLACE, .place = {origin_of(p), p->stamp, p->seen, p->count}});
}

enum err
broker_tell_place(struct broker *b, const struct fact *f)
{
    struct vector v;
    if (f->place < b->journal.tail.lsn_first || f->place > b->journal.lsn + 1)
        return ERR_NOTFOUND;
    vector_init(&v);
    journal_vector_before(&b->journal, f->place, &v);
    blob_drop(b->takeover.own_checkpoint);
    b->takeover.own_checkpoint = new_checkpoint(b->origin, b->journal.stamp, v.at, v.count);
    vector_fini(&v);
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        send_own_checkpoint(b, i);
    return ERR_OK;
}

/* Frames sent over an earlier link to this peer may have been lost, so the peer gets the checkpoint
 * again, and will be told of all clients again. */
void
takeover_link_up(struct broker *b, uint32_t link)
{
    uint32_t     slot = 1u << b->link[link].member;
    struct take *t;
    b->takeover.silent &= ~slot;
    for (uint32_t at = 0; (t = pool_next(&b->takeover.takes, &at));)
        t->sent_to &= ~slot;
    b->takeover.announcing[link] = (struct announcing){.is_new = true};
    send_own_checkpoint(b, link);
}

/* ---- the checkpoints of other brokers ---- */

/* Makes the newest checkpoint usable if all messages before it are on this disk.  The checkpoints
 * of the broker's earlier processes are kept, because its new process may not know their
 * clients. */
static void
promote_checkpoint(struct broker *b, struct peer_checkpoints *t)
{
    const struct vector next = t->next ? vector_of(t->next) : (struct vector){0};
    if (!t->next || !vector_covers(&b->journal.durable, &next))
        return;
    if (t->usable[0] && t->usable[0]->nonce != t->next->nonce) {
        blob_drop(t->usable[CHECKPOINT_PROCESSES - 1]);
        for (uint32_t i = CHECKPOINT_PROCESSES - 1; i > 0; i--)
            t->usable[i] = t->usable[i - 1];
        t->usable[0] = NULL;
    }
    blob_drop(t->usable[0]);
    t->usable[0] = t->next;
    t->next      = NULL;
}

void
takeover_on_place(struct broker *b, uint32_t link, const struct frame *f)
{
    uint8_t                  slot = b->link[link].member;
    struct peer_checkpoints *t    = &b->takeover.checkpoints[slot];
    promote_checkpoint(b, t);
    blob_drop(t->next);
    t->next        = new_checkpoint(f->place.origin, f->place.stamp, f->place.seen, f->place.count);
    t->next->nonce = roster_member(&b->roster, slot)->nonce;
}

/* Lowers `p` so that it covers only the messages that both checkpoints cover. */
static void
intersect_checkpoint(struct client_checkpoint *p, const struct client_checkpoint *other)
{
    const struct vector v = vector_of(other);
    p->stamp              = p->stamp < other->stamp ? p->stamp : other->stamp;
    for (uint32_t i = 0; i < p->count; i++) {
        uint64_t seq = vector_seq(&v, p->seen[i].stream);
        if (seq < p->seen[i].seq)
            p->seen[i].seq = seq;
    }
}

static bool
copy_checkpoint(const struct client_checkpoint *p, struct vector *seen, uint64_t *stamp)
{
    enum err e = ERR_OK;
    *stamp     = p->stamp;
    for (uint32_t i = 0; i < p->count && e == ERR_OK; i++)
        if (p->seen[i].seq > 0)
            e = vector_raise(seen, p->seen[i]);
    return e == ERR_OK;
}

bool
broker_find_checkpoint(struct broker *b, const struct record *r, uint64_t nonce,
                       struct vector *seen, uint64_t *stamp)
{
    struct client_checkpoint *found = NULL;
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        struct peer_checkpoints *t = &b->takeover.checkpoints[i];
        promote_checkpoint(b, t);
        for (uint32_t k = 0; k < CHECKPOINT_PROCESSES && t->usable[k]; k++) {
            const struct client_checkpoint *p = t->usable[k];
            if (nonce != 0 ? p->nonce != nonce : !str_eq(origin_of(p), r->origin))
                continue;
            if (found)
                intersect_checkpoint(found, p);
            else
                found = new_checkpoint(origin_of(p), p->stamp, p->seen, p->count);
        }
    }
    bool is_found = found && copy_checkpoint(found, seen, stamp);
    blob_drop(found);
    return is_found;
}
