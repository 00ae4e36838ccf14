/* broker_checkpoint.c - sends and keeps checkpoints (PLACE frames): the log positions at which the
 * clients of a dead broker resume.  See takeover.h. */
#include "core/broker_part.h"

#include "base/blob.h"
#include "core/takeover/checkpoint.h"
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

static struct frame_place
frame_of(const struct client_checkpoint *p)
{
    return (struct frame_place){origin_of(p), p->stamp, p->seen, p->count, p->after, p->nonce};
}

static struct client_checkpoint *
checkpoint_of(const struct frame_place *f)
{
    struct client_checkpoint *p = new_checkpoint(f->origin, f->stamp, f->seen, f->count);
    p->after                    = f->after;
    p->nonce                    = f->nonce;
    return p;
}

/* Does this disk have the messages before the checkpoint, and the records of the slower clients? */
static bool
is_usable(const struct broker *b, const struct client_checkpoint *p)
{
    const struct vector v = vector_of(p);
    return vector_covers(&b->journal.visible, &v) &&
           (p->after.stream == 0 || vector_has(&b->journal.visible, p->after));
}

/* ---- sending checkpoints ---- */

static void promote_checkpoint(struct broker *b, struct peer_checkpoints *t);

static void
send_checkpoint(struct broker *b, uint32_t link, struct client_checkpoint *p)
{
    if (!p || b->link[link].state != LINK_UP || !(b->link[link].capabilities & CAN_TAKE))
        return;
    blob_keep(p); /* the effect points into the checkpoint */
    out_drop(&b->out, p);
    out_send(&b->out, link, &(struct frame){.kind = FRAME_PLACE, .place = frame_of(p)});
}

/* Sends the usable checkpoints of the processes with which this broker has no link.  They are
 * control frames, so they may take only a part of the link's queue. */
static void
pass_on_checkpoints(struct broker *b, uint32_t link)
{
    enum { MARKS_MAX = 65536 };
    struct takeover *t     = &b->takeover;
    uint32_t         marks = 0;
    for (uint32_t i = 0; i < MEMBERS_MAX; i++)
        promote_checkpoint(b, &t->checkpoints[i]);
    for (uint32_t k = 0; k <= CHECKPOINT_PROCESSES; k++)
        for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
            const struct roster_member *m = roster_member(&b->roster, (uint8_t)i);
            struct client_checkpoint   *p =
                k < CHECKPOINT_PROCESSES ? t->checkpoints[i].usable[k] : t->passed_on[i];
            if (p && !(m && m->linked && m->nonce == p->nonce) && (marks += p->count) <= MARKS_MAX)
                send_checkpoint(b, link, p);
        }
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
    /* A stamp beyond the disk would make that disk look like an old backup after a crash. */
    b->takeover.own_checkpoint = new_checkpoint(b->origin, b->journal.durable_stamp, v.at, v.count);
    vector_fini(&v);
    /* A slow client holds the checkpoint back, so it may lie before the record of another client.
     */
    uint64_t seq = vector_seq(&b->journal.visible, b->own.stream);
    if (seq > 0)
        b->takeover.own_checkpoint->after = (struct mark){b->own.stream, seq};
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        send_checkpoint(b, i, b->takeover.own_checkpoint);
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
    takeover_ask_again(b, b->link[link].member);
    confirm_ask_again(b, link);
    b->takeover.announcing[link] = (struct announcing){.is_new = true};
    send_checkpoint(b, link, b->takeover.own_checkpoint);
    if (b->link[link].capabilities & CAN_RELAY)
        pass_on_checkpoints(b, link);
}

/* ---- the checkpoints of other brokers ---- */

/* Makes the newest checkpoint usable if all messages before it are on this disk.  The checkpoints
 * of the broker's earlier processes are kept, because its new process may not know their
 * clients. */
static void
promote_checkpoint(struct broker *b, struct peer_checkpoints *t)
{
    if (!t->next || !is_usable(b, t->next))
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

/* Keeps a checkpoint that a peer has passed on, in place of an older one of the same process, or
 * else of the oldest one. */
static void
keep_passed_on(struct takeover *t, struct client_checkpoint *p)
{
    struct client_checkpoint **at = &t->passed_on[0];
    for (uint32_t i = 0; i < MEMBERS_MAX && *at && (*at)->nonce != p->nonce; i++) {
        const struct client_checkpoint *other = t->passed_on[i];
        if (!other || other->nonce == p->nonce || other->stamp < (*at)->stamp)
            at = &t->passed_on[i];
    }
    bool is_newer = !*at || (*at)->stamp < p->stamp;
    blob_drop(is_newer ? *at : p);
    if (is_newer)
        *at = p;
}

void
takeover_on_place(struct broker *b, uint32_t link, const struct frame *f)
{
    uint8_t                   slot = b->link[link].member;
    struct peer_checkpoints  *t    = &b->takeover.checkpoints[slot];
    struct client_checkpoint *p    = checkpoint_of(&f->place);
    if (p->nonce != 0) {
        p->precedes_comparison = !broker_has_records(b);
        keep_passed_on(&b->takeover, p);
        return;
    }
    p->nonce = roster_member(&b->roster, slot)->nonce;
    promote_checkpoint(b, t);
    blob_drop(t->next);
    t->next = p;
}

void
broker_restore_checkpoint(struct broker *b, const struct frame_place *saved)
{
    struct client_checkpoint *p = checkpoint_of(saved);
    p->precedes_comparison      = true; /* it was usable with this disk before */
    keep_passed_on(&b->takeover, p);
}

void
broker_visit_checkpoints(struct broker *b, void (*visit)(void *ctx, const struct frame_place *p),
                         void          *ctx)
{
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        struct peer_checkpoints        *t      = &b->takeover.checkpoints[i];
        const struct client_checkpoint *passed = b->takeover.passed_on[i];
        promote_checkpoint(b, t);
        for (uint32_t k = 0; k < CHECKPOINT_PROCESSES && t->usable[k]; k++) {
            const struct frame_place p = frame_of(t->usable[k]);
            visit(ctx, &p);
        }
        if (passed && (passed->precedes_comparison || is_usable(b, passed))) {
            const struct frame_place p = frame_of(passed);
            visit(ctx, &p);
        }
    }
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
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        struct client_checkpoint *p = b->takeover.passed_on[i];
        if (!p || p->nonce != nonce || (found && found->stamp >= p->stamp) ||
            !(p->precedes_comparison || is_usable(b, p)))
            continue;
        blob_drop(found);
        blob_keep(p);
        found = p;
    }
    bool is_found = found && copy_checkpoint(found, seen, stamp);
    blob_drop(found);
    return is_found;
}
