/* broker_qos2_replica.c - sends and keeps QoS 2 replicas (SPARE frames): copies of the unfinished
 * handshakes of a client, which a peer keeps in memory in case the client's broker dies.  See
 * takeover.h.
 *
 * A peer keeps one replica for each client.  It acknowledges the replica only when the client's
 * last QoS 2 publish is on its disk too; otherwise the handshake would survive without its
 * message. */
#include "core/broker_part.h"

#include "base/blob.h"
#include "core/takeover/qos2_replica.h"
#include "core/types/vector.h"

enum { REPLICA_UNACKED_BYTES_MAX = 3 << 20 }; /* most unacknowledged bytes on one link */
/* The overhead of each replica, in bytes.  The sum is sent to the peer, so this is not the
 * size of the struct, which differs between architectures. */
enum { REPLICA_FIXED_BYTES = 80 };

struct qos2_replica {
    uint64_t         key, serial, bytes;
    struct handover *what; /* a blob */
    /* The checkpoint from which what->seen lists only the differences; a blob, or NULL. */
    struct client_checkpoint *checkpoint;
    uint8_t                   from; /* member slot of the client's broker */
    /* Link in takeover.unacked_replicas, until what->after is on this disk. */
    struct list in;
    /* After a take: the link in takeover.taken_replicas, and the time at which it is freed. */
    struct list taken;
    struct mono ends;
};

static bool
has_key(const void *spare, const void *key)
{
    return ((const struct qos2_replica *)spare)->key == *(const uint64_t *)key;
}

static void
free_replica(struct takeover *t, struct qos2_replica *s)
{
    blob_drop(s->what);
    blob_drop(s->checkpoint);
    list_remove(&s->in);
    list_remove(&s->taken);
    map_remove(&t->replica_by_key, s->key, s);
    pool_give(&t->replicas, s);
}

void
spares_init(struct takeover *t)
{
    pool_init(&t->replicas, sizeof(struct qos2_replica), TAKES_MAX);
    map_init(&t->replica_by_key);
    list_init(&t->unacked_replicas);
    list_init(&t->taken_replicas);
}

void
spares_fini(struct takeover *t)
{
    struct qos2_replica *s;
    for (uint32_t at = 0; (s = pool_next(&t->replicas, &at));)
        free_replica(t, s);
    pool_fini(&t->replicas);
    map_fini(&t->replica_by_key);
}

/* ---- replicas of this broker's clients ---- */

static bool
can_send_replica(const struct broker *b, uint32_t link)
{
    return b->link[link].state == LINK_UP && b->link[link].capabilities & CAN_SPARE;
}

/* Shortens the client's vector to the streams that have advanced since the last checkpoint, and
 * returns the flag that says so.  A vector may have thousands of streams, and most clients are near
 * the checkpoint.  If the client has not reached the checkpoint, returns 0 and changes nothing. */
static uint8_t
omit_checkpointed_marks(struct broker *b, struct handover *h)
{
    const struct client_checkpoint *p = b->takeover.own_checkpoint;
    if (!p)
        return 0;
    const struct vector checkpoint = {(struct mark *)(uintptr_t)p->seen, p->count, p->count};
    const struct vector seen = {(struct mark *)(uintptr_t)h->seen, h->seen_count, h->seen_count};
    if (!vector_covers(&seen, &checkpoint))
        return 0;
    struct mark *behind = arena_take(&b->out.arena, (h->seen_count + 1) * sizeof *behind);
    uint32_t     count  = 0;
    for (uint32_t i = 0; i < h->seen_count; i++)
        if (!vector_has(&checkpoint, h->seen[i]))
            behind[count++] = h->seen[i];
    h->seen       = behind;
    h->seen_count = count;
    return SPARE_BEHIND;
}

enum err
broker_spare(struct broker *b, const struct fact *f)
{
    struct handover *what  = handover_copy(f->spare.what);
    uint8_t          flags = omit_checkpointed_marks(b, what);
    uint64_t bytes = REPLICA_FIXED_BYTES + what->body.n + what->sent_count * sizeof(struct mark) +
                     what->seen_count * sizeof(struct mark);
    enum err e = ERR_NOTFOUND;
    /* see raise_checkpoint_stamp() */
    what->seen_stamp =
        f->spare.restored_stamp != 0 ? f->spare.restored_stamp : b->journal.durable_stamp;
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        struct replica_flow *to = &b->takeover.replica_flow[i];
        if (!can_send_replica(b, i))
            continue;
        e = ERR_OK;
        /* This peer lags; another one may keep the replica. */
        if (to->sent - to->kept > REPLICA_UNACKED_BYTES_MAX)
            continue;
        to->sent += bytes;
        out_send(&b->out, i,
                 &(struct frame){.kind  = FRAME_SPARE,
                                 .spare = {.flags  = flags,
                                           .key    = f->spare.key,
                                           .serial = f->spare.serial,
                                           .bytes  = to->sent,
                                           .what   = *what}});
    }
    out_drop(&b->out, what); /* the effects point into `what` */
    return e;
}

void
spares_link_closed(struct broker *b, uint32_t link)
{
    bool is_alone                  = true;
    b->takeover.replica_flow[link] = (struct replica_flow){0};
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        is_alone &= i == link || !can_send_replica(b, i);
    if (is_alone)
        out_add(&b->out, &(struct effect){.kind = EFFECT_SPARED});
}

/* ---- replicas of other brokers' clients ---- */

static void
ack_replica(struct broker *b, const struct qos2_replica *s)
{
    uint32_t link = link_of(b, s->from);
    if (link < LINKS_MAX)
        out_send(&b->out, link,
                 &(struct frame){.kind  = FRAME_SPARE,
                                 .spare = {.flags  = SPARE_KEPT,
                                           .key    = s->key,
                                           .serial = s->serial,
                                           .bytes  = s->bytes}});
}

/* Is the message on this disk, or gone for good?  A client may have last published weeks ago and
 * only received since, so its stream may have been retired. */
static bool
is_visible(const struct broker *b, struct mark m)
{
    return m.stream == 0 || journal_has(&b->journal, m);
}

/* A replica tells the highest stamp on its sender's disk sooner than the next checkpoint does.  If
 * the sender returns with an older disk, the stamp of its last checkpoint reveals that to it. */
static void
raise_checkpoint_stamp(struct broker *b, uint8_t from, uint64_t stamp)
{
    const struct peer_checkpoints  *t      = &b->takeover.checkpoints[from];
    struct client_checkpoint *const last[] = {t->next, t->usable[0]};
    for (int i = 0; i < 2; i++)
        if (last[i] && last[i]->nonce == roster_member(&b->roster, from)->nonce &&
            last[i]->stamp < stamp)
            last[i]->stamp = stamp;
}

/* Returns NULL if the pool is full. */
static struct qos2_replica *
add_replica(struct takeover *t, uint64_t key, uint8_t from, const struct handover *what)
{
    struct qos2_replica *s = pool_take(&t->replicas);
    if (!s)
        return NULL;
    *s = (struct qos2_replica){.key = key, .from = from, .what = handover_copy(what)};
    map_add(&t->replica_by_key, key, s);
    list_init(&s->in);
    list_init(&s->taken);
    return s;
}

static void
keep_replica(struct broker *b, uint8_t from, const struct frame_spare *f)
{
    struct takeover         *t = &b->takeover;
    struct peer_checkpoints *p = &t->checkpoints[from];
    struct qos2_replica     *s = add_replica(t, f->key, from, &f->what);
    if (!s)
        return;
    s->serial     = f->serial;
    s->bytes      = f->bytes;
    s->checkpoint = f->flags & SPARE_BEHIND ? (p->next ? p->next : p->usable[0]) : NULL;
    if (s->checkpoint)
        blob_keep(s->checkpoint);
    if (is_visible(b, s->what->after))
        ack_replica(b, s);
    else
        list_push_back(&t->unacked_replicas, &s->in);
}

void
spare_frame(struct broker *b, uint32_t link, const struct frame *f)
{
    const struct frame_spare *s   = &f->spare;
    struct takeover          *t   = &b->takeover;
    struct qos2_replica      *old = map_find(&t->replica_by_key, s->key, has_key, &s->key);
    if (s->flags & SPARE_KEPT) {
        /* Acknowledgements can overtake each other, because an older replica may have waited
         * for its message.  It may even have come over an earlier link, which counted its own
         * bytes. */
        struct replica_flow *flow = &t->replica_flow[link];
        if (s->bytes > flow->kept && s->bytes <= flow->sent)
            flow->kept = s->bytes;
        out_add(&b->out, &(struct effect){.kind = EFFECT_SPARED, .spared = {s->key, s->serial}});
        return;
    }
    stamp_client(&b->clock, s->what.stamp);
    raise_checkpoint_stamp(b, b->link[link].member, s->what.seen_stamp);
    if (s->what.kind == HANDOVER_NOTHING && s->what.body.n > 0) {
        out_add(&b->out, &(struct effect){.kind = EFFECT_PEER_ENDS, .peer_ends = s->what.body});
        old = NULL;
    }
    /* The client has left the sender for another broker. */
    if (old && old->what->stamp > s->what.stamp)
        return;
    if (old)
        free_replica(t, old);
    if (s->what.kind != HANDOVER_NOTHING)
        keep_replica(b, b->link[link].member, s);
    else /* the session has ended; acknowledge for flow control */
        ack_replica(b, &(struct qos2_replica){.key    = s->key,
                                              .serial = s->serial,
                                              .bytes  = s->bytes,
                                              .from   = b->link[link].member});
}

void
spares_tick(struct broker *b)
{
    struct takeover *t = &b->takeover;
    LIST_EACH(at, &t->taken_replicas)
    {
        struct qos2_replica *s = LIST_OF(at, struct qos2_replica, taken);
        if (!mono_reached(b->now, s->ends))
            break;
        free_replica(t, s);
    }
    if (list_is_empty(&t->unacked_replicas) || t->replica_changes == b->journal.changes)
        return;
    t->replica_changes = b->journal.changes;
    LIST_EACH(at, &t->unacked_replicas)
    {
        struct qos2_replica *s = LIST_OF(at, struct qos2_replica, in);
        if (!is_visible(b, s->what->after))
            continue;
        ack_replica(b, s);
        list_remove(at);
    }
}

/* Returns the replica of a connection before the one with this stamp, or NULL.  The client has left
 * that connection, so the replica is freed after SESSION_COPY_KEEP_MS. */
static struct qos2_replica *
find_superseded(struct broker *b, uint64_t key, uint64_t stamp)
{
    struct takeover     *t = &b->takeover;
    struct qos2_replica *s = map_find(&t->replica_by_key, key, has_key, &key);
    if (!s || s->what->stamp >= stamp)
        return NULL;
    if (list_is_empty(&s->taken)) {
        s->ends = mono_after(b->now, SESSION_COPY_KEEP_MS);
        list_push_back(&t->taken_replicas, &s->taken);
    }
    return s;
}

const struct handover *
broker_earlier_replica(struct broker *b, uint64_t key, uint64_t stamp)
{
    const struct qos2_replica *s = find_superseded(b, key, stamp);
    return s ? s->what : NULL;
}

/* Returns a blob with the replica and its whole vector. */
static struct handover *
complete_replica(const struct qos2_replica *s)
{
    struct handover h = *s->what;
    struct vector   seen;
    vector_init(&seen);
    for (uint32_t i = 0; s->checkpoint && i < s->checkpoint->count; i++)
        if (vector_raise(&seen, s->checkpoint->seen[i]) != ERR_OK)
            break; /* LIMIT: the client may get messages of the remaining streams again */
    for (uint32_t i = 0; i < h.seen_count; i++)
        if (vector_raise(&seen, h.seen[i]) != ERR_OK)
            break;
    h.seen               = seen.at;
    h.seen_count         = seen.count;
    struct handover *all = handover_copy(&h);
    vector_fini(&seen);
    return all;
}

struct handover *
spare_take(struct broker *b, uint64_t key, uint64_t stamp, bool is_clean)
{
    struct qos2_replica *s = find_superseded(b, key, stamp);
    if (!s)
        return NULL;
    struct handover *all = complete_replica(s);
    uint64_t         seq = vector_seq(&b->journal.visible, all->after.stream);
    if (seq > all->after.seq) /* the client may send any later message of this stream again, too */
        all->after.seq = seq;
    if (is_clean)
        free_replica(&b->takeover, s);
    return all;
}

/* ---- across a restart of this broker ---- */

void
broker_visit_orphaned_replicas(const struct broker *b,
                               void (*visit)(void *ctx, const struct orphaned_replica *r),
                               void *ctx)
{
    const struct qos2_replica *s;
    for (uint32_t at = 0; (s = pool_next(&b->takeover.replicas, &at));) {
        const struct roster_member *sender = roster_member(&b->roster, s->from);
        if (!sender || !list_is_empty(&s->taken) || link_of(b, s->from) < LINKS_MAX)
            continue;
        struct handover *what = complete_replica(s);
        visit(ctx, &(struct orphaned_replica){s->key, sender->addr, what});
        blob_drop(what);
    }
}

void
broker_restore_replica(struct broker *b, const struct orphaned_replica *r)
{
    struct takeover *t    = &b->takeover;
    int              from = roster_find(&b->roster, &r->from);
    if (from < 0 || map_find(&t->replica_by_key, r->key, has_key, &r->key))
        return;
    stamp_client(&b->clock, r->what->stamp);
    add_replica(t, r->key, (uint8_t)from, r->what);
}
