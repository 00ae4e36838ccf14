#include "core/past.h"

#include "core/broker_part.h"
#include "core/types/types_points.h"
#include "core/types/types_record.h"
#include "core/types/vector.h"

/* Both clocks count whole milliseconds, and each is read twice. */
enum { ROUNDING_MS = 2 };

#define WALL_MS_MAX ((int64_t)(RAISED_STAMP_MAX / STAMPS_PER_MS))

void
past_release(struct past *p)
{
    for (uint32_t slot = 0; slot < MEMBERS_MAX; slot++)
        vector_fini(&p->peer[slot].heads);
    vector_fini(&p->first_heads);
    vector_fini(&p->heads);
    vector_fini(&p->missing);
    anchors_fini(&p->anchors);
}

static bool
expects_peers(const struct broker *b)
{
    return roster_count(&b->roster) > 1 || b->ready.config.seeds > 0 || b->ready.is_nameless;
}

bool
past_is_behind(const struct broker *b)
{
    return !b->past.has_caught_up && (expects_peers(b) || !b->ready.config.has_log);
}

struct past_view
broker_past(const struct broker *b)
{
    const struct past *p = &b->past;
    return (struct past_view){.phase         = p->phase,
                              .is_behind     = past_is_behind(b),
                              .arrivals      = p->arrivals,
                              .heads         = &p->heads,
                              .first_heads   = &p->first_heads,
                              .last_lsn      = p->last_lsn,
                              .last_supplied = SUPPLIED_BEFORE + b->supplied.count};
}

/* ---- ages ---- */

static bool
is_sane(struct wall time)
{
    return time.ms > 0 && time.ms < WALL_MS_MAX;
}

/* Returns the lowest clock_ahead_ms, or INT64_MAX if no peer has been met. */
static int64_t
find_slowest_clock(const struct past *p)
{
    int64_t ahead_ms = INT64_MAX;
    for (uint32_t slot = 0; slot < MEMBERS_MAX; slot++)
        if (p->greeted >> slot & 1 && p->peer[slot].clock_ahead_ms < ahead_ms)
            ahead_ms = p->peer[slot].clock_ahead_ms;
    return ahead_ms;
}

uint64_t
broker_peer_clock_lag_ms(const struct broker *b)
{
    int64_t own_ms = b->wall.ms - (int64_t)b->now.ms, slowest_ms = find_slowest_clock(&b->past);
    return slowest_ms < own_ms ? (uint64_t)(own_ms - slowest_ms) : 0;
}

int64_t
broker_published_by(const struct broker *b, const struct entry *e)
{
    const struct past *p = &b->past;
    if (e->lsn > p->last_lsn || e->live != 0 || !vector_has(&p->heads, e->mark))
        return PAST_NOT;
    int64_t announced_ms = PAST_NOT, ahead_ms = find_slowest_clock(p);
    for (uint32_t slot = 0; slot < MEMBERS_MAX; slot++) {
        const struct past_peer *peer = &p->peer[slot];
        if (vector_has(&peer->heads, e->mark) && (int64_t)peer->announced_at.ms < announced_ms)
            announced_ms = (int64_t)peer->announced_at.ms;
    }
    struct anchored_time time = anchors_date(&p->anchors, e->mark, e->wall);
    if (announced_ms == PAST_NOT)
        return time.ms == INT64_MAX ? PAST_NOT : time.ms + ANCHOR_DRIFT_MS;
    if (!time.is_exact && is_sane(e->wall) && e->wall.ms - ahead_ms < time.ms)
        time.ms = e->wall.ms - ahead_ms;
    return time.ms < announced_ms - ROUNDING_MS ? time.ms + ROUNDING_MS : announced_ms;
}

void
past_recover(struct broker *b)
{
    const struct vector *visible = &b->journal.visible;
    for (uint32_t i = 0; i < visible->count; i++) {
        const struct anchor bound = {
            .mark     = visible->at[i],
            .stamp    = journal_find(&b->journal, visible->at[i].stream)->visible_stamp,
            .is_bound = true};
        if (bound.mark.seq > 0)
            anchors_add(&b->past.anchors, bound, b->now);
    }
}

/* `at` has to last until the next step. */
static void
send_ages(struct broker *b, uint32_t link, const struct anchor *at, uint32_t count)
{
    if (count > 0 && b->link[link].state == LINK_UP && b->link[link].capabilities & CAN_AGES)
        out_send(&b->out, link, &(struct frame){.kind = FRAME_AGES, .ages = {at, count}});
}

static void
send_all_ages(struct broker *b, uint32_t link)
{
    const struct anchors *all = &b->past.anchors;
    struct anchor        *at  = arena_take(&b->out.arena, all->count * sizeof *at);
    for (uint32_t i = 0; i < all->count; i++)
        at[i] = anchors_get(all, i, b->now);
    send_ages(b, link, at, all->count);
}

/* Notes the anchors, and passes the new ones on over all links but `source`. */
static void
spread_ages(struct broker *b, const struct frame_ages *ages, uint32_t source)
{
    struct anchor *news  = arena_take(&b->out.arena, ages->count * sizeof *news);
    uint32_t       count = 0;
    for (uint32_t i = 0; i < ages->count; i++)
        if (anchors_add(&b->past.anchors, ages->at[i], b->now))
            news[count++] = ages->at[i];
    for (uint32_t link = 0; link < b->link_end; link++)
        if (link != source)
            send_ages(b, link, news, count);
}

void
past_on_ages(struct broker *b, uint32_t link, const struct frame *f)
{
    spread_ages(b, &f->ages, link);
}

void
past_on_sealed(struct broker *b, const struct batch *batch)
{
    const struct anchor anchor = {
        .mark = {batch->stream, batch->first}, .stamp = batch->lamport_first, .wall = batch->wall};
    if (anchors_are_outdated(&b->past.anchors, batch, b->now))
        spread_ages(b, &(struct frame_ages){&anchor, 1}, LINKS_MAX);
}

/* ---- events ---- */

/* Includes the messages that wait for a commit, since a peer may have delivered them already. */
static uint64_t
find_highest_stamp(const struct broker *b)
{
    const struct stream *s;
    uint64_t stamp = b->journal.stamp > b->unstored.stamp ? b->journal.stamp : b->unstored.stamp;
    for (uint32_t at = 0; (s = pool_next(&b->journal.streams, &at));)
        stamp = s->held_stamp > stamp ? s->held_stamp : stamp;
    return stamp;
}

void
past_on_link(struct broker *b, uint32_t link)
{
    uint8_t           slot  = b->link[link].member;
    struct past      *p     = &b->past;
    struct past_peer *peer  = &p->peer[slot];
    uint64_t          stamp = find_highest_stamp(b);
    if (b->link[link].capabilities & CAN_CLOCKS)
        out_send(&b->out, link, &(struct frame){.kind = FRAME_CLOCKS, .clocks = {b->wall, stamp}});
    send_all_ages(b, link);
    if (p->announced >> slot & 1)
        return;
    /* An older release does not tell its time, so our own has to do. */
    peer->clock_ahead_ms = b->wall.ms - (int64_t)b->now.ms;
    peer->awaited_until  = mono_after(b->now, READY_ALONE_MS);
    p->greeted |= 1u << slot;
    if (p->phase == PAST_NONE)
        p->phase = PAST_COMPARING;
}

void
past_on_clocks(struct broker *b, uint32_t link, const struct frame *f)
{
    uint8_t      slot = b->link[link].member;
    struct past *p    = &b->past;
    if (f->clocks.stamp <= RAISED_STAMP_MAX) {
        stamp_merge(&b->clock, f->clocks.stamp);
        repeats_on_stamp(&b->repeats, slot, f->clocks.stamp);
        p->has_peer_stamp = true;
    }
    if (!(p->announced >> slot & 1) && is_sane(f->clocks.wall))
        p->peer[slot].clock_ahead_ms = f->clocks.wall.ms - (int64_t)b->now.ms;
}

void
past_on_heads(struct broker *b, uint32_t link, const struct frame_heads *heads)
{
    uint8_t           slot = b->link[link].member;
    struct past      *p    = &b->past;
    struct past_peer *peer = &p->peer[slot];
    send_all_ages(b, link); /* the peer may have dropped them while it checked an older link */
    if (p->announced >> slot & 1)
        return;
    p->announced |= 1u << slot;
    peer->announced_at = b->now;
    for (uint32_t i = 0; i < heads->count; i++) {
        struct mark m = {heads->head[i].stream, heads->head[i].head};
        if (!journal_awaits(&b->journal, m) || vector_raise(&p->heads, m) != ERR_OK)
            continue;
        CHECK(vector_raise(&peer->heads, m) == ERR_OK &&
              vector_raise(&p->first_heads, m) == ERR_OK && vector_raise(&p->missing, m) == ERR_OK);
    }
}

void
past_on_visible(struct broker *b, const struct batch *batch)
{
    if (vector_has(&b->past.missing, (struct mark){batch->stream, batch->first}))
        b->past.last_lsn = b->journal.lsn;
}

static bool
needs_higher_stamps(const struct broker *b)
{
    const struct past *p = &b->past;
    return !p->has_caught_up && !p->has_peer_stamp && expects_peers(b) && is_sane(b->wall);
}

void
broker_set_stamp_floor(struct broker *b, uint64_t stamp)
{
    b->past.stamp_floor = stamp <= RAISED_STAMP_MAX ? stamp : 0;
}

void
past_raise_clock(struct broker *b)
{
    stamp_merge(&b->clock, b->past.stamp_floor);
    if (needs_higher_stamps(b))
        stamp_merge(&b->clock, (uint64_t)b->wall.ms * STAMPS_PER_MS);
}

void
past_before_seal(struct broker *b)
{
    if (!needs_higher_stamps(b) && b->clock.now >= b->past.stamp_floor)
        return;
    uint32_t          count;
    const struct msg *msg = queue_front(&b->own.queue, 0, &count);
    for (uint32_t i = 0; i < count; i++)
        if (!topic_is_internal(msg[i].topic) || str_eq(msg[i].topic, STR(POINTS_TOPIC)))
            past_raise_clock(b);
}

/* ---- phases ---- */

/* Returns true if the link's peer has announced its heads, and its records are compared. */
static bool
is_introduced(const struct broker *b, uint32_t link)
{
    const struct compare_link *c = &b->compare.at[link];
    return b->gossip.link[link].told_all &&
           (c->was_compared || !c->is_up ||
            mono_reached(b->now, b->past.peer[b->link[link].member].awaited_until));
}

/* Returns true if a linked peer has messages up to these heads that are not visible here. */
static bool
peer_has_more(const struct journal *j, const struct vector *heads)
{
    for (uint32_t i = heads->count; i-- > 0;) {
        const struct stream *s = journal_find(j, heads->at[i].stream);
        if (journal_awaits(j, heads->at[i]) &&
            (s->held > s->visible || !list_is_empty(&s->lacking)))
            return true;
    }
    return false;
}

/* The past grows only while a part of the first announcements is missing, so fetching it ends even
 * under steady traffic. */
static void
update_missing(struct broker *b)
{
    struct past   *p       = &b->past;
    struct vector *missing = &p->missing;
    if (peer_has_more(&b->journal, &p->first_heads)) {
        gossip_known(&b->journal, &p->heads);
        CHECK(vector_copy(missing, &p->heads) == ERR_OK);
    }
    while (missing->count > 0 && !journal_awaits(&b->journal, missing->at[missing->count - 1]))
        missing->count--;
}

/* No HEADS announce the kept messages of a retired stream, or those that were left out of a gap, so
 * they may arrive outside of any phase. */
static void
report_supplied(struct broker *b)
{
    struct past *p = &b->past;
    if (p->supplied_count == b->supplied.count || b->gossip.latest_storing > 0 ||
        !mono_reached(b->now, b->gossip.latest_until))
        return;
    p->supplied_count = b->supplied.count;
    p->arrivals++;
}

void
past_tick(struct broker *b)
{
    struct past    *p           = &b->past;
    enum past_phase phase       = PAST_NONE;
    bool            is_in_touch = false;
    if (p->phase == PAST_NONE)
        report_supplied(b);
    if (p->phase == PAST_NONE && p->missing.count == 0 && (p->has_caught_up || p->greeted == 0))
        return;
    for (uint32_t i = 0; i < b->link_end && broker_disk_works(b); i++) {
        if (b->link[i].state != LINK_UP)
            continue;
        if (is_introduced(b, i))
            is_in_touch = true;
        else if (!mono_reached(b->now, p->peer[b->link[i].member].awaited_until))
            phase = PAST_COMPARING;
    }
    update_missing(b);
    if (phase == PAST_NONE && broker_disk_works(b) &&
        (peer_has_more(&b->journal, &p->missing) || (is_in_touch && overruled_are_left(b))))
        phase = PAST_FETCHING;
    bool catches_up = phase == PAST_NONE && is_in_touch && !p->has_caught_up;
    p->arrivals += catches_up || (phase == PAST_NONE && p->phase != PAST_NONE);
    p->has_caught_up |= catches_up;
    p->phase = phase;
}
