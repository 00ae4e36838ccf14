/* gossip_digest_only.c - fetches the content of messages of which only the digest arrived.
 *
 * A broker of an older release gets only the digest of a large message.  So does a broker that
 * pulls the message from such a broker, or that has no room for it on its disk.  Names in gossip.h
 * call these messages "bare".  Erased messages (types_erased.h) are not fetched, unless a peer has
 * erased one by a rule that this broker does not have.  That one counts as bare until each linked
 * member that may have it was asked.
 *
 * Once this broker can take large messages, it fetches the missing content one batch at a time, in
 * the same way as it repairs damage (gossip_repair.h).  A digest that arrives now is added to the
 * list of repairs at once.  Digests that an earlier process stored, or that did not fit into that
 * list, are found by scanning the log.
 *
 * Subscribers need not wait for room on the disk.  A message that does not fit stays among the
 * newest batches in memory, and a subscriber that comes later makes the broker borrow it from a
 * peer: see gossip_repair.h.
 *
 * Until the content is here, no peer may count this disk as a copy of the message.  `stream.bare`
 * is the highest seq that may be affected, and HEADS announces it as a gap:
 *
 *   seq    1     2       3       4        bare = 3, so HEADS says head 4, gap 3
 *   here   full  digest  digest  full     after 2 and 3 arrive, bare = 0 and HEADS says head 4
 *
 * Invariant: while bares.from is 0, every digest-only message is in the list of repairs, so every
 * message that is not in the list is complete. */
#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/trace.h"
#include "core/log/batch.h"
#include "core/gossip/gossip_part.h"
#include "core/types/types_erased.h"

/* A broker without digest-only messages saves its scan position after this many lsns.  So at
 * startup it scans at most about this many in vain. */
enum { WHOLE_STEP = 4096 };

static void
schedule_scan(struct gossip *g, uint64_t lsn, struct mono at)
{
    struct bares *all = &g->bares;
    all->at           = all->from > 0 ? mono_min(all->at, at) : at;
    if (all->from == 0) /* otherwise the pending scan starts earlier, and will reach `lsn` */
        all->from = lsn;
}

void
gossip_look_for_bare(struct gossip *g, struct journal *j, uint64_t from)
{
    struct stream *s;
    g->bares.whole = from > 0 ? from - 1 : j->durable_lsn;
    if (from == 0)
        return;
    for (uint32_t at = 0; (s = pool_next(&j->streams, &at));)
        s->bare = s->visible; /* until the scan is done, any message may be a digest */
    schedule_scan(g, from, (struct mono){0});
}

/* A new peer may have content that no other peer had.  The scan starts again after a short wait, in
 * which the peer announces what it has. */
void
bare_link_up(struct gossip *g, struct mono now)
{
    struct bares *all = &g->bares;
    all->wait_ms      = REPAIR_WAIT_MS;
    if (all->from == 0)
        return;
    all->is_partial = false;
    all->from       = all->whole + 1;
    all->is_anew    = all->is_looking;
    all->at         = mono_after(now, REPAIR_WAIT_MS);
}

/* ---- digests that arrive ---- */

size_t
bare_too_large(const struct gossip *g, const struct batch *b)
{
    return batch_is_long(b) && b->msg->body.n >= g->too_large ? b->msg->body.n : 0;
}

static bool
is_missed(const struct gossip *g, const struct msg *m)
{
    return m->flags == (MSG_ERASED | MSG_NAMED) && g->wants_erased(g->wants_erased_ctx, m->topic);
}

bool
bare_misses_erased(const struct gossip *g, const struct batch *b)
{
    for (uint32_t i = 0; i < b->count; i++)
        if (is_missed(g, &b->msg[i]))
            return true;
    return false;
}

static struct batch *
make_missed_bare(const struct gossip *g, const struct batch *b)
{
    struct msg *msg = mem_new(b->count * sizeof *msg);
    for (uint32_t i = 0; i < b->count; i++) {
        msg[i] = b->msg[i];
        if (is_missed(g, &msg[i]))
            msg[i] = (struct msg){.flags = MSG_DIGEST_ONLY, .digest = b->msg[i].digest};
    }
    struct batch *bare = batch_with_messages(b, msg);
    mem_free(msg);
    return bare;
}

struct batch *
bare_arrival(const struct intake *in, const struct arrival *it)
{
    struct batch  *b         = it->batch;
    struct stream *s         = journal_find(in->j, b->stream);
    size_t         too_large = bare_too_large(in->g, b);
    uint32_t       but       = too_large > 0 ? 0 : UINT32_C(1) << in->g->link[it->link].member;
    if (too_large > 0)
        b = batch_without_long(b);
    else if (bare_misses_erased(in->g, b))
        b = make_missed_bare(in->g, b);
    if (b != it->batch && it->pulled) /* the peer gets back the credit for all that it has sent */
        in->g->link[it->link].credit_due += batch_cost(it->batch) - batch_cost(b);
    const struct damage d = {b->stream, b->first, batch_last(b), b->chain, 0, true, false};
    if (batch_is_whole(b))
        return b;
    s->bare                = batch_last(b);
    in->j->has_stored_hole = true;
    backfill_add(in->g, (struct mark){s->id, b->first}, batch_last(b), too_large == 0);
    (void)repair_note_bare(in->g, &d, but, too_large, in->now);
    return b;
}

void
gossip_room(struct gossip *g, size_t too_large, struct mono now)
{
    bool takes_more = too_large > g->too_large;
    g->too_large    = too_large;
    if (!takes_more)
        return;
    repair_room(g, now);
    latest_room(g, now);
    backfill_on_room(g, now);
    bare_link_up(g, now);
}

void
gossip_stored(struct gossip *g, const struct batch *b, uint64_t lsn, struct mono now)
{
    if (!batch_is_whole(b) && !repair_is_noted(&g->repairs, b))
        schedule_scan(g, lsn, mono_after(now, REPAIR_WAIT_MS)); /* the list of repairs was full */
}

/* ---- digests in the log ---- */

static void
read_next_page(struct gossip *g, const struct journal *j, struct out *out)
{
    struct bares *all  = &g->bares;
    struct read   read = {.start     = READ_BARE,
                          .lsn       = all->from > j->lsn_first ? all->from : j->lsn_first,
                          .lsn_last  = j->durable_lsn,
                          .bytes_max = SIZE_MAX,
                          .count_max = REPAIRS_MAX};
    uint64_t      id   = GOSSIP_READER | GOSSIP_REPAIR | ++g->ids;
    all->is_looking = g->repairs.reading = true;
    g->reads++;
    out_add(out, &(struct effect){.kind = EFFECT_READ, .read = {id, read}});
}

static void
log_fetching_once(struct bares *all)
{
    if (!all->has_said)
        tracef(TRACE_INFO, "this broker has only the digests of some messages, as an older release "
                           "has of large ones. It fetches these messages from the other brokers");
    all->has_said = true;
}

void
bare_on_page(struct gossip *g, const struct page *page, struct mono now)
{
    struct bares *all  = &g->bares;
    uint64_t      next = page ? page->lsn_next : all->from;
    all->is_looking = g->repairs.reading = false;
    for (uint32_t i = 0; page && i < page->count; i++) {
        const struct entry *e = &page->entry[i];
        const struct damage d = {e->mark.stream, e->mark.seq, e->mark.seq, {{0}}, 0, true, false};
        log_fetching_once(all);
        if (repair_note_bare(g, &d, 0, 0, now))
            continue;
        next = e->lsn;
        break;
    }
    if (!page) /* the disk cannot be read now */
        all->at = mono_after(now, REPAIR_WAIT_MS);
    if (!all->is_anew && next > all->from)
        all->from = next;
    all->is_anew = false;
}

static bool
may_scan(const struct gossip *g)
{
    return g->bares.from > 0 && g->disk_works && !g->repairs.reading && g->reads < LINKS_MAX &&
           repair_has_room(&g->repairs);
}

/* Lowers `bare` of each stream to its highest seq in the list of repairs.  The scan is complete, so
 * every message that is not in that list has its content. */
static void
lower_digest_only_marks(struct gossip *g, struct journal *j, struct mono now)
{
    struct stream *s;
    for (uint32_t at = 0; (s = pool_next(&j->streams, &at));) {
        uint64_t upto = s->bare > 0 ? repair_upto(&g->repairs, s->id) : 0;
        if (upto >= s->bare)
            continue;
        s->bare = upto;
        backfill_trim(g, s);
        if (s->visible == 0)
            continue;
        journal_note_change(j, s);
        gossip_changed(g, now);
    }
    g->repairs.fewer = false;
}

/* While no message is digest-only, stores the current lsn from time to time.  After a restart, the
 * scan can begin there. */
static void
store_whole_lsn(const struct intake *in)
{
    struct bares *all = &in->g->bares;
    if (all->from > 0 || in->j->durable_lsn < all->whole + WHOLE_STEP || !in->g->disk_works ||
        !repair_is_over(&in->g->repairs))
        return;
    all->whole = in->j->durable_lsn;
    commits_add(in->c, in->out,
                &(struct pending){.commit = {.kind = COMMIT_WHOLE, .lsn = all->whole}});
}

void
bare_turn(const struct intake *in)
{
    struct gossip  *g   = in->g;
    struct journal *j   = in->j;
    struct mono     now = in->now;
    struct bares   *all = &g->bares;
    if (all->from > j->durable_lsn) {
        all->from        = 0;
        g->repairs.fewer = true;
    }
    if (all->from == 0 && all->is_partial) {
        all->is_partial = false;
        schedule_scan(g, all->whole + 1, mono_after(now, all->wait_ms));
        all->wait_ms =
            all->wait_ms < REPAIR_WAIT_MAX_MS / 2 ? 2 * all->wait_ms : REPAIR_WAIT_MAX_MS;
    }
    if (all->from == 0 && g->repairs.fewer)
        lower_digest_only_marks(g, j, now);
    if (may_scan(g) && mono_reached(now, all->at))
        read_next_page(g, j, in->out);
    store_whole_lsn(in);
}

struct mono
bare_deadline(const struct gossip *g)
{
    return may_scan(g) ? g->bares.at : MONO_NEVER;
}
