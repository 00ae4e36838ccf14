/* gossip_retired.c - tells peers which streams are retired, and handles their announcements.
 *
 * A broker that was off for a long time may still hold streams that all other brokers have retired,
 * or may never have heard of them.  It would bring those streams back into the cluster.  So each
 * link begins with RETIRED frames, which list the sender's retired streams with the seq at which
 * each ended for the sender.  If some broker has more of a stream, the sender was merely cut off,
 * and the stream is revived.  Its retired head is still announced and is saved, because cursors
 * that have dropped the stream may come to any broker at any time.
 *
 * Peers may keep the newest message of a topic even after its stream has retired.  They send these
 * messages with the first PULL of a link, and no vector shows which broker lacks them.  So a broker
 * sets `lacks_retired` when it joins a cluster, or learns of a retired stream that it did not have
 * in full.  It then pulls once from every peer.  It clears the flag only when all members are
 * linked and have sent their messages, because any one peer may have just joined as well. */
#include "core/gossip/gossip.h"

#include "base/blob.h"
#include "core/gossip/gossip_part.h"

/* Adds the stream to the list for the store, because after a restart no peer may be there to
 * announce it again.  A stream that has expired here in full is left out: no part of it can come
 * back, and no cursor that has dropped it can get its messages again. */
static void
add_unless_expired(struct ended_list *news, const struct retired *r, const struct stream *s,
                   uint64_t quiet_ms)
{
    if (!s || s->floor < r->head)
        news->at[news->count++] = (struct ended){r->id, r->head, r->stamp, quiet_ms};
}

static void
set_lacks_retired(struct gossip *g)
{
    g->left_out.is_news |= !g->left_out.lacks_retired;
    g->left_out.lacks_retired = true;
}

/* Returns true if the frame names a stream that this broker does not hold in full. */
static bool
names_incomplete_stream(const struct journal *j, const struct frame_retired *retired)
{
    for (uint32_t i = 0; i < retired->count; i++) {
        const struct stream *s = journal_find(j, retired->at[i].id);
        if (!s || s->held < retired->at[i].head)
            return true;
    }
    return false;
}

/* Takes over the list.  Returns false if the store cannot take it now. */
static bool
save_ended(const struct intake *in, struct ended_list *list)
{
    bool may_save = in->g->disk_works && in->c->count < COMMITS_MAX;
    if (may_save && list->count > 0)
        commits_add(in->c, in->out,
                    &(struct pending){.commit = {.kind = COMMIT_ENDED, .ended = list}});
    else
        blob_drop(list);
    return may_save;
}

void
retired_save_heads(const struct intake *in)
{
    const struct journal *j = in->j;
    const struct stream  *s;
    if (!in->g->disk_works)
        return;
    struct ended_list *list = blob_new(sizeof *list + j->streams.used * sizeof(struct ended));
    list->count             = 0;
    for (uint32_t at = 0; (s = pool_next(&j->streams, &at));) {
        const struct retired *r = journal_retired_head(j, s);
        if (r && s->revival > in->g->revivals_saved)
            list->at[list->count++] = (struct ended){r->id, r->head, r->stamp, j->retire_ms};
    }
    if (save_ended(in, list))
        in->g->revivals_saved = j->revivals;
}

/* Returns true if this broker seems to be new in its cluster: all of its messages have the same
 * origin, which may be this broker itself. */
static bool
is_joiner(const struct journal *j)
{
    const struct vector *v     = &j->visible;
    const struct stream *first = v->count > 0 ? journal_find(j, v->at[0].stream) : NULL;
    for (uint32_t i = 1; i < v->count; i++)
        if (!str_eq(journal_find(j, v->at[i].stream)->origin, first->origin))
            return false;
    return true;
}

/* A cursor without a retired stream has seen it if the cursor's stamp has reached the stream's.
 * But this broker has issued cursors without the missed messages, perhaps with later stamps.  So
 * the stream gets a stamp above all of those, as if its last message arrived now.  A new broker
 * lacks every retired stream, but its readers began after their end, and have missed nothing. */
static uint64_t
find_stamp_for_missed(const struct journal *j)
{
    return j->lsn_first == 1 && is_joiner(j) ? 0 : j->stamp + (j->stamp < STAMP_MAX);
}

/* Drops a stream of which only an announcement has come.  The disk would never retire it, so no
 * reader would get its gap. */
static struct stream *
find_unless_empty(struct journal *j, uint64_t stream)
{
    struct stream *s = journal_find(j, stream);
    if (s && s->held == 0 && s->waived == 0 && !s->live && !s->frozen && stream_shown(s) == 0)
        journal_drop(j, s);
    return journal_find(j, stream);
}

/* A broker with a longer retention than the sender's, or with none, does not retire the listed
 * streams.  Such a broker only checks whether the sender may keep messages that are missing. */
void
gossip_on_retired(const struct intake *in, const struct frame_retired *retired)
{
    if (in->j->retire_ms == 0 || retired->quiet_ms < in->j->retire_ms) {
        if (names_incomplete_stream(in->j, retired))
            set_lacks_retired(in->g);
        return;
    }
    struct ended_list *news  = blob_new(sizeof *news + retired->count * sizeof(struct ended));
    uint64_t           stamp = find_stamp_for_missed(in->j);
    for (uint32_t i = 0; i < retired->count; i++) {
        struct retired r     = retired->at[i];
        struct stream *s     = find_unless_empty(in->j, r.id);
        uint64_t       shown = s ? stream_shown(s) : 0;
        if (!s && r.stamp < stamp)
            r.stamp = stamp;
        if (!journal_told_retired(in->j, &r, shown))
            continue;
        add_unless_expired(news, &r, s, retired->quiet_ms);
        if (!s || s->held < r.head) {
            set_lacks_retired(in->g);
            in->g->missed_streams++;
        }
        if (!s)
            continue;
        gossip_judge_lack(in->g, s, in->now);
        /* Batches that wait for more of the stream need not wait any longer. */
        stream_released(in->g, s);
    }
    /* Save `lacks_retired` first: after a restart, these streams are no longer news that would set
     * the flag. */
    latest_note(in);
    save_ended(in, news);
    release(in);
}

static void
send_retired(const struct journal *j, struct out *out, uint32_t link, const struct retired *at,
             uint32_t n)
{
    if (n > 0)
        out_send(out, link,
                 &(struct frame){.kind    = FRAME_RETIRED,
                                 .retired = {.quiet_ms = j->retire_ms, .at = at, .count = n}});
}

/* At most this many RETIRED frames precede one HEADS, so that a slow link has time for other data.
 * The rest precede the following HEADS. */
enum { SLICES_MAX = 16 };

void
retired_tell(struct gossip_link *l, struct journal *j, struct out *out, uint32_t link)
{
    struct retired       *slice = NULL;
    const struct retired *r     = NULL;
    uint32_t              n = 0, slices = 0;
    if (l->retired_told == j->retirements)
        return;
    if (l->retired_at == 0)
        l->retired_upto = j->retirements;
    while (slices < SLICES_MAX && (r = pool_next(&j->retired, &l->retired_at))) {
        if (r->serial <= l->retired_told)
            continue;
        if (n == 0)
            slice = arena_take(&out->arena, RETIRED_SLICE_MAX * sizeof *slice);
        slice[n++] = *r;
        if (n == RETIRED_SLICE_MAX) {
            send_retired(j, out, link, slice, n);
            slices++;
            n = 0;
        }
    }
    send_retired(j, out, link, slice, n);
    if (r)
        return;
    l->retired_told = l->retired_upto;
    l->retired_at   = 0;
}

/* ---- messages that peers keep of retired streams ---- */

bool
retired_pick(struct gossip *g, const struct journal *j, uint32_t *link)
{
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1)) {
        const struct gossip_link *l = &g->link[i];
        if (!l->told_all || l->asked)
            continue;
        *link = i;
        if (!g->left_out.lacks_retired && j->retire_ms > 0 && is_joiner(j))
            set_lacks_retired(g);
        return g->left_out.lacks_retired;
    }
    return false;
}

/* Older releases do not send COMPLETE after the last kept message, so for them the PULL is
 * enough. */
static bool
has_sent_all(const struct gossip_link *l)
{
    return l->asked && (l->complete || !(l->peer.capabilities & CAN_COMPLETE));
}

void
retired_turn(struct gossip *g, const struct gossip_side *side)
{
    struct left_outs *all = &g->left_out;
    if (!all->lacks_retired || !side->all_linked || g->latest_storing > 0 || g->up == 0)
        return;
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1))
        if (!has_sent_all(&g->link[i]))
            return;
    all->lacks_retired = false;
    all->is_news       = true;
}
