#include "core/broker.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/trace.h"
#include "core/log/batch.h"
#include "core/broker_part.h"
#include "core/types/page.h"
#include "core/types/vector.h"

#include <string.h>

/* ---- life ---- */

static struct str
own_copy(struct str s)
{
    uint8_t *p = mem_new(s.n + 1);
    if (s.n > 0)
        memcpy(p, s.p, s.n);
    return (struct str){p, s.n};
}

/* "host:port", as people know this broker; a host too long for an origin is cut. */
static struct str
origin_of(struct str host, const struct addr *self)
{
    char text[ADDR_TEXT_BYTES];
    addr_text(self, text);
    size_t n = 0, colon = 0;
    for (; text[n]; n++)
        if (text[n] == ':')
            colon = n;
    size_t   port_n = n - colon;
    size_t   host_n = host.n <= UINT8_MAX - port_n ? host.n : UINT8_MAX - port_n;
    uint8_t *p      = mem_new(host_n + port_n + 1);
    memcpy(p, host.p, host_n);
    memcpy(p + host_n, text + colon, port_n);
    return (struct str){p, host_n + port_n};
}

/* With two members, the peer that has erased a message is the only one to ask. */
static bool
wants_erased(void *ctx, struct str topic)
{
    struct broker           *b    = ctx;
    const struct topic_rule *rule = rules_find(&b->rules, topic);
    return (rule->keep | rule->retention_ms) == 0 && roster_count(&b->roster) > 2;
}

struct broker *
broker_new(const struct broker_config *config, struct mono now)
{
    struct broker *b = mem_new(sizeof *b);
    CHECK(config->nonce > 0 && config->self.family != 0);
    b->cluster    = own_copy(config->cluster);
    b->host       = own_copy(config->host);
    b->origin     = origin_of(b->host, &config->self);
    b->self       = config->self;
    b->nonce      = config->nonce;
    b->now        = now;
    b->retire_ms  = config->retire_ms;
    b->disk_works = true;
    b->has_room   = true;
    b->known_at   = mono_after(now, KNOWN_MS);
    b->ping_at = b->probe_at = b->retry_at = b->members_at = b->mended_at = MONO_NEVER;
    out_init(&b->out);
    commits_init(&b->commits);
    journal_init(&b->journal, config->recovered, config->options.tail_bytes);
    b->journal.retire_ms  = config->retire_ms;
    b->journal.names_lost = config->names_lost;
    journal_recover_ended(&b->journal, config->recovered);
    stamp_init(&b->clock, b->journal.stamp);
    own_init(&b->own, b->origin, config->seed);
    rules_init(&b->rules, config->options.rule, config->options.rule_count);
    queue_init(&b->live);
    gossip_init(&b->gossip);
    b->gossip.wants_erased     = wants_erased;
    b->gossip.wants_erased_ctx = b;
    b->gossip.deferral         = &b->deferral;
    b->deferral.interval_ms    = config->options.sync_interval_ms;
    log_recover(b, config->recovered);
    past_recover(b);
    gossip_recover(&b->gossip, &b->journal, config->recovered);
    compare_init(&b->compare);
    takeover_init(&b->takeover);
    b->gone_stamp = b->journal.stamp;
    gossip_set_causal_wait(&b->gossip, config->options.causal_wait_ms);
    sessions_init(&b->sessions);
    awaits_init(&b->awaits, config->seed);
    roster_init(&b->roster,
                &(struct roster_config){.self      = config->self,
                                        .host      = b->host,
                                        .nonce     = config->nonce,
                                        .seed      = config->seed ^ config->nonce,
                                        .recovered = config->recovered},
                now);
    bully_init(&b->bully, &b->self, b->nonce, config->recovered, now);
    ready_init(&b->ready,
               &(struct ready_config){.has_log      = b->journal.lsn > 0,
                                      .is_refill    = config->is_refill,
                                      .accept_empty = config->options.accept_empty,
                                      .seeds        = config->places},
               now);
    newcomer_init(&b->newcomer, config->is_newcomer, config->places, now);
    b->compare.own_flags = config->is_newcomer ? RECORDS_WAITING | RECORDS_LOOKING : 0;
    readiness_tell(b);
    report_init(&b->report, now);
    return b;
}

void
broker_free(struct broker *b)
{
    if (!b)
        return;
    ready_fini(&b->ready);
    lag_fini(&b->lag);
    past_release(&b->past);
    supplied_release(&b->supplied);
    vector_fini(&b->latest);
    retained_table_fini(&b->own_retained);
    awaits_fini(&b->awaits);
    sessions_fini(&b->sessions);
    takeover_fini(&b->takeover);
    compare_fini(&b->compare);
    gossip_fini(&b->gossip);
    live_fini(b);
    rules_fini(&b->rules);
    retained_table_fini(&b->unstored.retained);
    blob_drop(b->deletions);
    own_fini(&b->own);
    journal_fini(&b->journal);
    commits_fini(&b->commits);
    out_fini(&b->out);
    mem_free((void *)(uintptr_t)b->cluster.p);
    mem_free((void *)(uintptr_t)b->host.p);
    mem_free((void *)(uintptr_t)b->origin.p);
    mem_free(b);
}

struct intake
broker_intake(struct broker *b)
{
    return (struct intake){&b->gossip, &b->journal, &b->commits, &b->out, b->now};
}

/* ---- publishing ---- */

static enum err
on_publish(struct broker *b, const struct fact *f)
{
    struct msg m = {
        .topic = f->publish.topic, .headers = f->publish.headers, .body = f->publish.body};
    if (b->stopping)
        return ERR_REFUSED;
    bool stored   = rules_apply(&b->rules, &m) || f->publish.keep || headers_have_retain(m.headers);
    bool may_wait = f->publish.bypasses_hang ? broker_is_disk_healthy(b) : broker_disk_works(b);
    bool bypasses_disk = stored && f->publish.is_deferred && !may_wait && unstored_mark(b, &m);
    stored &= !bypasses_disk;
    b->answer.live = !stored;
    if (!stored && f->publish.after_serial > b->answered)
        return ERR_BUSY;
    if (stored && (!broker_disk_works(b) || m.body.n >= b->gossip.too_large))
        return ERR_FULL;
    if (stored && b->stream_problem && !f->publish.is_deferred)
        return ERR_FULL;
    struct queue *q = stored ? &b->own.queue : &b->live;
    if (f->publish.has_sequel && !queue_takes_two(q))
        return ERR_BUSY;
    enum err e = f->publish.memory ? queue_add_from(q, &m, f->publish.memory, &b->answer.serial)
                                   : queue_add(q, &m, &b->answer.serial);
    if (e != ERR_OK)
        return e;
    if (f->publish.has_sequel)
        queue_join_next(q);
    if (stored && (!f->publish.is_deferred || f->publish.keep))
        b->urgent_serial = b->answer.serial;
    stamp_client(&b->clock, f->publish.stamp);
    if (!stored && f->publish.after)
        followers_add(&b->followers, b->answer.serial, f->publish.after, &b->journal.visible);
    if (stored)
        unstored_on_queued(b, b->answer.serial, f->publish.is_deferred);
    else if (bypasses_disk)
        unstored_count(b, 1);
    else
        b->live_published++;
    return ERR_OK;
}

/* Nothing of what waits was sealed, so nothing of it is stored anywhere. */
static void
refuse_queue(struct broker *b)
{
    live_spread(b);
    uint64_t serial;
    uint32_t count = unstored_drain_queue(b, &serial);
    log_answer(b, serial, count, ERR_FULL, NULL);
}

/* A stream is given up long before the peers that hear it may retire it.  It is also given up if a
 * peer of an older release has retired it behind a network cut, since that peer revives none. */
static bool
must_end_stream(const struct broker *b)
{
    return (b->retire_ms > 0 && mono_since(b->now, b->sealed) >= b->retire_ms / 2) ||
           (b->own.stream != 0 && b->own.stream == b->unheard_stream);
}

static void
end_stream_if_due(struct broker *b)
{
    if (must_end_stream(b) && b->own.stream != 0 && b->commits.own == 0)
        own_burn(&b->own, &b->journal);
}

/* False: there is no room for another stream or stamp. */
static bool
seal_batches(struct broker *b)
{
    live_spread(b);
    while (b->own.queue.count > 0 && broker_disk_works(b) && b->commits.own < OWN_BATCHES_MAX &&
           (b->commits.own == 0 || queue_has_full_batch(&b->own.queue))) {
        struct sealed sealed;
        readiness_check_streams(b);
        past_before_seal(b);
        if (b->stream_problem ||
            own_seal(&b->own, &b->journal, &b->clock, b->wall, &sealed) != ERR_OK)
            return false;
        b->sealed = b->now;
        overtaken_on_sealed(&b->overtaken, &b->journal, sealed.batch);
        past_on_sealed(b, sealed.batch);
        /* The first batch of a stream goes out only once it is durable: if its commit
         * failed, nobody would ever have heard of the stream. */
        const struct stream *s           = journal_find(&b->journal, sealed.batch->stream);
        bool                 pushed      = s->visible > 0;
        bool                 is_deferred = sealed.serial > b->urgent_serial &&
                           deferral_admit(&b->deferral, &b->commits, &b->out, sealed.batch);
        if (pushed)
            gossip_push(&b->gossip, &b->out, sealed.batch, is_deferred);
        cluster_save(b);
        commits_add(&b->commits, &b->out,
                    &(struct pending){.commit      = {.kind = COMMIT_BATCH},
                                      .batch       = sealed.batch,
                                      .own         = true,
                                      .pushed      = pushed,
                                      .serial      = sealed.serial,
                                      .is_deferred = is_deferred});
    }
    return true;
}

static void
seal(struct broker *b)
{
    bool has_room;
    if (log_is_recovering(b))
        return;
    do {
        has_room = seal_batches(b);
        log_show_deferred(b);
    } while (has_room && b->commits.own == 0 && b->own.queue.count > 0 && broker_disk_works(b));
    if (has_room || b->commits.own > 0) /* first those that were sealed are answered */
        return;
    if (!b->stream_problem)
        tracef(TRACE_ERROR, "publishes refused: the Lamport clock has no stamps left. Copy the "
                            "messages to a new cluster");
    refuse_queue(b);
}

/* ---- the disk ---- */

static void
tell_disk(struct broker *b)
{
    unstored_on_disk(b);
    gossip_disk(&b->gossip, &b->journal, broker_disk_works(b), b->now);
    sessions_set_disk_failing(&b->sessions, !b->disk_works);
    live_release(b);
    readiness_tell(b);
}

static void
disk_failed(struct broker *b, enum err err)
{
    if (!b->disk_works)
        return; /* one of those that were handed over before we knew */
    b->is_full = err == ERR_FULL;
    tracef(TRACE_INFO,
           "publishes are refused until the disk accepts writes again; the previous line says why");
    /* Each time a stream is burned, and streams are kept for ever: a disk that has room
     * for a moment now and then must not use them up. */
    bool flaps    = b->probe_ms > 0 && mono_since(b->now, b->disk_worked) < FLAPPING_MS;
    b->probe_ms   = !flaps                           ? PROBE_MS
                    : b->probe_ms < PROBE_MAX_MS / 2 ? b->probe_ms * 2
                                                     : PROBE_MAX_MS;
    b->disk_works = false;
    b->probe_at   = mono_after(b->now, b->probe_ms);
    own_burn(&b->own, &b->journal);
    journal_roll_back(&b->journal);
    commits_flush(&b->commits, &b->out); /* the store refuses them, too, in their order */
    sessions_on_commit(&b->sessions, UINT64_MAX);
    tell_disk(b);
}

static void
probed(struct broker *b, enum err err)
{
    b->probing = false;
    if (err != ERR_OK) {
        b->probe_at = mono_after(b->now, b->probe_ms);
        return;
    }
    b->disk_worked = b->now;
    tracef(TRACE_INFO, "the disk works again");
    b->disk_works = true;
    commits_retry(&b->commits, &b->out);
    tell_disk(b);
}

static void
batch_persisted(struct broker *b, const struct pending *p, uint64_t lsn,
                const struct rulings *rulings)
{
    log_on_stored(b, p, lsn, rulings);
    live_release(b);
    if (!p->own || p->is_visible)
        return;
    /* The store gets its next batch first, or it would be idle while we answer and deliver this
     * one.  Burning a stream and refusing publishes are left to the turn. */
    if (b->commits.own == 0 && !must_end_stream(b))
        seal_batches(b);
    log_answer(b, p->serial, p->batch->count, ERR_OK, p);
}

static void
gaps_persisted(struct broker *b, const struct gap_list *gaps, uint64_t lsn)
{
    for (uint32_t i = 0; i < gaps->count; i++) {
        journal_persist(&b->journal, gaps->at[i], lsn + i, false);
        if (i == 0) /* it wakes everybody, and the rest lies behind it */
            sessions_wake(&b->sessions, &b->journal, gaps->at[i], lsn);
        stamp_merge(&b->clock, batch_stamp(gaps->at[i]));
        past_on_visible(b, gaps->at[i]);
    }
}

/* long: it has a case for each kind of commit. */
static enum err
on_persisted(struct broker *b, const struct fact *f)
{
    enum err       err = f->persisted.err;
    struct pending p   = commits_take(&b->commits, f->persisted.id);
    switch (p.commit.kind) {
    case COMMIT_BATCH:
        if (err == ERR_OK)
            batch_persisted(b, &p, f->persisted.lsn_first, f->persisted.rulings);
        else if (p.is_visible)
            commits_set_aside(&b->commits, &p);
        else if (p.own)
            log_answer(b, p.serial, p.batch->count, ERR_UNKNOWN, &p);
        if (!p.is_visible)
            gossip_persisted(&b->gossip, &p, err != ERR_OK, b->now);
        break;
    case COMMIT_REPAIR:
        if (err == ERR_OK)
            tail_mend(&b->journal.tail, p.batch);
        gossip_persisted(&b->gossip, &p, err != ERR_OK, b->now);
        break;
    case COMMIT_LATEST:
        if (err == ERR_OK) {
            unstored_on_visible(b, p.batch);
            overruled_on_visible(b, p.batch, false);
            if (f->persisted.is_supplied)
                supplied_on_stored(&b->supplied, p.batch);
        }
        gossip_persisted(&b->gossip, &p, err != ERR_OK, b->now);
        break;
    case COMMIT_GAPS:
        if (err == ERR_OK)
            gaps_persisted(b, p.gaps, f->persisted.lsn_first);
        gossip_persisted(&b->gossip, &p, err != ERR_OK, b->now);
        break;
    case COMMIT_ELECTION:
    case COMMIT_MEMBERS:
        cluster_persisted(b, &p.commit, err);
        break;
    case COMMIT_WAIVED:
        if (err == ERR_OK)
            journal_waiver_persist(&b->journal, p.commit.mark);
        break;
    case COMMIT_CEILING:
        deferral_on_ceiling(&b->deferral, &p.commit, err);
        break;
    case COMMIT_FROZEN:
    case COMMIT_KNOWN:
    case COMMIT_ENDED:
    case COMMIT_NOTES:
    case COMMIT_RECORDS:
    case COMMIT_WHOLE:
    case COMMIT_LEFT_OUT:
    case COMMIT_BACKFILL:
        break;
    case COMMIT_PROBE:
        probed(b, err);
        break;
    }
    records_persisted(b, &p, err);
    if (err != ERR_OK && p.commit.kind != COMMIT_PROBE)
        disk_failed(b, err);
    if (p.is_copy)
        unstored_copies_on_persisted(b, &p, err);
    else if (err != ERR_OK && p.commit.kind == COMMIT_BATCH && !p.is_visible)
        unstored_on_failed(b, &p);
    log_show_deferred(b);
    /* Answers leave in the order of the publishes: what was sealed comes before what
     * still waited when the disk failed. */
    if (!broker_disk_works(b) && b->commits.own == 0)
        refuse_queue(b);
    blob_drop(p.batch);
    blob_drop(p.whole);
    gap_list_drop(p.gaps);
    return ERR_OK;
}

/* ---- waiting ---- */

static enum err
on_await(struct broker *b, const struct fact *f)
{
    return awaits_add(&b->awaits, &b->journal, &b->out, f, &b->answer.await);
}

static enum err
on_await_drop(struct broker *b, const struct fact *f)
{
    awaits_drop(&b->awaits, f->await_drop);
    return ERR_OK;
}

static enum err
on_page(struct broker *b, const struct fact *f)
{
    const struct intake in = broker_intake(b);
    if (f->page.page)
        gossip_damaged(&in, f->page.page);
    if (f->page.reader == 0) { /* the server has read the page by itself, and reports its damage */
        page_drop(f->page.page);
        return ERR_OK;
    }
    if ((f->page.reader & COMPARE_READER) == COMPARE_READER) {
        compare_on_page(&b->compare, &in, f->page.reader, f->page.page);
        page_drop(f->page.page);
        return ERR_OK;
    }
    if ((f->page.reader & TAKEOVER_READER) == TAKEOVER_READER) {
        takeover_page(b, f->page.reader, f->page.page);
        return ERR_OK;
    }
    if (f->page.reader & GOSSIP_READER) {
        gossip_on_page(&b->gossip, f->page.reader, f->page.page, b->now);
        return ERR_OK;
    }
    deliver_page(b, f->page.reader, f->page.page);
    return ERR_OK;
}

/* ---- links ---- */

static enum err
on_link_opened(struct broker *b, const struct fact *f)
{
    link_opened(b, f->link.link, f->link.dialled, &f->link.addr);
    return ERR_OK;
}

static enum err
on_link_closed(struct broker *b, const struct fact *f)
{
    link_closed(b, f->link.link);
    return ERR_OK;
}

static enum err
on_link_broke(struct broker *b, const struct fact *f)
{
    link_refuse(b, f->link.link, REFUSE_PROTOCOL);
    return ERR_OK;
}

static enum err
on_frame(struct broker *b, const struct fact *f)
{
    const struct frame *frame        = f->frame.frame;
    bool                is_announced = readiness_is_announced(b, f->frame.link, frame);
    link_frame(b, f->frame.link, frame);
    if (b->sessions.revivals != b->journal.revivals)
        sessions_on_revivals(&b->sessions, &b->journal);
    if (is_announced) {
        ready_on_heads(&b->ready, &b->journal, &frame->heads, b->now);
        past_on_heads(b, f->frame.link, &frame->heads);
        repeats_on_heads(&b->repeats, &b->journal, b->link[f->frame.link].member, &frame->heads);
    }
    log_show_deferred(b);
    return ERR_OK;
}

static enum err
on_bytes(struct broker *b, const struct fact *f)
{
    link_bytes(b, f->bytes.link, f->bytes.kind, f->bytes.first);
    return ERR_OK;
}

static enum err
on_sent(struct broker *b, const struct fact *f)
{
    gossip_on_sent(&b->gossip, f->sent.link, f->sent.bytes_queued);
    return ERR_OK;
}

static enum err
on_dial_failed(struct broker *b, const struct fact *f)
{
    readiness_dial_failed(b, &f->link.addr);
    roster_dial_failed(&b->roster, b->now, &f->link.addr);
    return ERR_OK;
}

static enum err
on_seed(struct broker *b, const struct fact *f)
{
    enum err (*take)(struct roster *, struct mono, const struct addr *, struct str) =
        f->seed.join ? roster_join : roster_seed;
    ready_on_seed(&b->ready, f->seed.addr.family != 0);
    b->newcomer.has_all_addresses = f->seed.are_all_found;
    return take(&b->roster, b->now, &f->seed.addr, f->seed.host);
}

static enum err
on_forget(struct broker *b, const struct fact *f)
{
    return cluster_operator_forgets(b, &f->forget.addr);
}

/* ---- time and turns ---- */

static enum err
on_time(struct broker *b, const struct fact *f)
{
    (void)f;
    if (mono_reached(b->now, b->probe_at) && !b->probing) {
        b->probing  = true;
        b->probe_at = MONO_NEVER;
        commits_add(&b->commits, &b->out, &(struct pending){.commit = {.kind = COMMIT_PROBE}});
    }
    if (mono_reached(b->now, b->retry_at)) {
        b->retry_at = MONO_NEVER;
        sessions_retry(&b->sessions);
    }
    return ERR_OK;
}

/* Who lags now is served from disk; who comes next finds the newest still here. */
static void
trim_tail(struct broker *b)
{
    struct tail *t    = &b->journal.tail;
    size_t       left = t->bytes > TAIL_STEP_BYTES ? t->bytes - TAIL_STEP_BYTES : 0;
    tail_trim(t, left > TAIL_IDLE_BYTES ? left : TAIL_IDLE_BYTES);
    b->is_trimming = t->bytes > TAIL_IDLE_BYTES && t->lsn_first < t->lsn_pinned;
}

static enum err
on_turn(struct broker *b, const struct fact *f)
{
    const struct await_view view = {&b->journal, &b->gossip, &b->roster};
    struct gossip_side      side = {.accepted = bully_token(&b->bully), .wall = b->wall};
    enum err                e    = on_time(b, f);
    const struct intake     in   = broker_intake(b); /* at the new time */
    if (b->is_trimming)                              /* before any effect points to what is there */
        trim_tail(b);
    log_begin_turn(b);
    live_release(b);
    live_spread(b);
    unstored_copies_tick(b);
    end_stream_if_due(b);
    if (b->commits.own == 0 || b->commits.bytes <= COMMITS_BYTES_MAX) /* long messages */
        seal(b);
    links_tick(b);
    newcomer_tick(b);
    readiness_tick(b);
    cluster_tick(b);
    report_changes(b);
    look_for_lost(b);
    gossip_waive(&in);
    side.gathered   = gossip_has_offers(&b->gossip) && cluster_is_gathered(b);
    side.all_linked = cluster_is_linked(b);

    b->gossip.silent_members = b->link_end > 0 ? ~roster_heard_members(&b->roster, b->now) : 0;
    gossip_turn(&in, &side);
    if (b->sessions.revivals != b->journal.revivals)
        sessions_on_revivals(&b->sessions, &b->journal);
    log_show_deferred(b); /* a waiver or a gap may have released some */
    compare_turn(&b->compare, &in);
    past_tick(b);
    overruled_tick(b);
    deliver_repaired(b);
    awaits_check(&b->awaits, &view, &b->out, b->now);
    takeover_tick(b);
    sessions_tidy(&b->sessions);
    deliver_read(b);
    log_end_turn(b);
    if (b->stopping && !b->said_goodbye && broker_is_drained(b))
        cluster_goodbye(b);
    return e;
}

static enum err
on_idle(struct broker *b, const struct fact *f)
{
    (void)f;
    trim_tail(b);
    queue_trim(&b->own.queue);
    queue_trim(&b->live);
    shelf_tidy(&b->sessions.shelf);
    sessions_lend(&b->sessions, &(struct tail_item){0});
    return ERR_OK;
}

/* Our own stream may be among the retired, when the machine slept for long and our clock with
 * it; unless a batch of it is on its way, with which it goes on. */
static enum err
on_retained(struct broker *b, const struct fact *f)
{
    const struct retained *r = f->retained;
    for (uint32_t i = 0; i < r->retired_count; i++)
        if (r->retired[i] == b->own.stream && b->commits.own == 0)
            own_burn(&b->own, &b->journal);
    uint32_t at = 0;
    for (uint64_t stream; (stream = journal_retire_postponed(&b->journal, &at)) != 0;)
        sessions_retired(&b->sessions, &b->journal, stream);
    if (roster_count(&b->roster) > 1)
        gossip_before_retention(&b->gossip, &b->journal, r, b->now);
    journal_retain(&b->journal, r);
    records_retained(b, r);
    for (uint32_t i = 0; i < r->retired_count; i++)
        sessions_retired(&b->sessions, &b->journal, r->retired[i]);
    gossip_changed(&b->gossip, b->now);
    return ERR_OK;
}

/* Too little: what was sealed still fits into the reserve; what was not is stored nowhere,
 * and so on until there is room again. */
static enum err
on_room(struct broker *b, const struct fact *f)
{
    gossip_room(&b->gossip, f->room.too_large > 0 ? f->room.too_large : SIZE_MAX, b->now);
    b->deferral.is_disk_scarce = f->room.is_scarce;
    b->has_slow_syncs          = f->room.has_slow_syncs;
    b->is_disk_overdue         = f->room.is_overdue;
    b->sync_ms                 = f->room.sync_ms;
    if (b->disk_hangs != f->room.hangs) {
        b->disk_hangs = f->room.hangs;
        gossip_set_hanging(&b->gossip, b->disk_hangs);
        unstored_on_disk(b);
        readiness_tell(b);
    }
    if (b->has_room == f->room.enough)
        return ERR_OK;
    b->has_room = f->room.enough;
    tell_disk(b);
    if (!b->has_room && b->commits.own == 0)
        refuse_queue(b);
    return ERR_OK;
}

/* What was published stays what it was then: stored, or not. */
static enum err
on_options(struct broker *b, const struct fact *f)
{
    tail_set_max(&b->journal.tail, f->options->tail_bytes);
    gossip_set_causal_wait(&b->gossip, f->options->causal_wait_ms);
    rules_fini(&b->rules);
    rules_init(&b->rules, f->options->rule, f->options->rule_count);
    if (b->deferral.interval_ms != f->options->sync_interval_ms)
        b->deferral.refilled_at = b->now;
    b->deferral.interval_ms = f->options->sync_interval_ms;
    ready_accept_empty(&b->ready, f->options->accept_empty);
    return ERR_OK;
}

/* The next probe may be 30 s away, and what waits in memory for the disk would be lost. */
static enum err
on_last_probe(struct broker *b, const struct fact *f)
{
    if (!b->disk_works && !b->probing && !b->made_last_probe) {
        b->made_last_probe = true;
        b->probe_at        = b->now;
        on_time(b, f);
    }
    return b->probing ? ERR_BUSY : ERR_OK;
}

static enum err
on_stop(struct broker *b, const struct fact *f)
{
    b->stopping = true;
    unstored_copies_on_stop(b);
    awaits_hurry(&b->awaits, mono_after(b->now, f->stop.copies_ms));
    return ERR_OK;
}

typedef enum err on_fact(struct broker *b, const struct fact *f);

static on_fact *const on[] = {
    [FACT_TIME]        = on_time,
    [FACT_TURN]        = on_turn,
    [FACT_PUBLISH]     = on_publish,
    [FACT_SUBSCRIBE]   = broker_subscribe,
    [FACT_UNSUBSCRIBE] = broker_unsubscribe,
    [FACT_AWAIT]       = on_await,
    [FACT_AWAIT_DROP]  = on_await_drop,
    [FACT_LINK_OPENED] = on_link_opened,
    [FACT_LINK_CLOSED] = on_link_closed,
    [FACT_LINK_BROKE]  = on_link_broke,
    [FACT_FRAME]       = on_frame,
    [FACT_BYTES]       = on_bytes,
    [FACT_SENT]        = on_sent,
    [FACT_DIAL_FAILED] = on_dial_failed,
    [FACT_SEED]        = on_seed,
    [FACT_PERSISTED]   = on_persisted,
    [FACT_PAGE]        = on_page,
    [FACT_FORGET]      = on_forget,
    [FACT_IDLE]        = on_idle,
    [FACT_RETAINED]    = on_retained,
    [FACT_ROOM]        = on_room,
    [FACT_OPTIONS]     = on_options,
    [FACT_TAKE]        = broker_take,
    [FACT_TAKE_DROP]   = broker_take_drop,
    [FACT_GIVE]        = broker_give,
    [FACT_PLACE]       = broker_tell_place,
    [FACT_SPARE]       = broker_spare,
    [FACT_GROUP]       = broker_group,
    [FACT_COMMIT]      = broker_commit,
    [FACT_LAST_PROBE]  = on_last_probe,
    [FACT_STOP]        = on_stop,
};

struct effects
broker_step(struct broker *b, struct mono now, struct wall wall, const struct fact *fact)
{
    CHECK(fact->kind < sizeof on / sizeof *on);
    out_reset(&b->out);
    b->answer = (struct effects){0};
    /* Mostly it is as late as at the last fact: a turn has many. */
    if (b->now.ms != now.ms || b->wall.ms != wall.ms || !b->journal.has_time)
        b->wall = journal_time(&b->journal, now, wall);
    if (stall_is_possible(&b->roster.stall, now))
        takeover_stalled(b, now);
    b->now = b->commits.now = now;
    /* Before anything is heard: what was queued while we slept proves nothing about
     * who was alive meanwhile. */
    if (roster_stalled(&b->roster, now)) {
        tracef(TRACE_WARN,
               "this process did not run for over a second: the machine slept, or is short of "
               "processor time");
        bully_stalled(&b->bully, now);
        gossip_stalled(&b->gossip, now);
        ready_stalled(&b->ready, now);
        readiness_tell(b);
    }
    b->answer.err   = on[fact->kind](b, fact);
    b->answer.at    = b->out.at;
    b->answer.count = b->out.count;
    return b->answer;
}

struct mono
broker_deadline(const struct broker *b)
{
    if (!list_is_empty(&b->sessions.leaving) || b->is_trimming)
        return (struct mono){0};
    struct mono at = mono_min(links_deadline(b), cluster_deadline(b));
    at             = mono_min(at, mono_min(gossip_deadline(&b->gossip), b->sessions.sweeps_due_at));
    at             = mono_min(at, mono_min(compare_deadline(&b->compare), takeover_deadline(b)));
    at             = mono_min(at, mono_min(b->awaits.deadline, ready_deadline(&b->ready)));
    at             = mono_min(at, mono_min(newcomer_deadline(&b->newcomer), live_deadline(b)));
    at = mono_min(at, mono_min(deferral_deadline(&b->deferral, &b->commits), b->recovery_ends));
    at = mono_min(at, unstored_copies_deadline(b));
    return mono_min(at, mono_min(b->probe_at, mono_min(b->retry_at, b->mended_at)));
}
