#include "core/broker_part.h"

#include "base/arena.h"
#include "base/blob.h"
#include "base/trace.h"
#include "core/log/batch.h"

enum {
    MEMBERS_FULL_MS = 5000, /* everything about everybody, in case a frame was missed */
    ROW_SPARED_MS   = 3000, /* over a narrow uplink, of a row that says nothing new */
    FULL_SPARED_MS  = 15000,
    GATHERED_MS     = 3000, /* after a start or a new link: rows tell who is in reach by then */
};

static const struct addr *
addr_of(const struct broker *b, uint8_t slot)
{
    const struct roster_member *m = roster_member(&b->roster, slot);
    return m ? &m->addr : NULL;
}

/* ---- members and rows ---- */

static void
send_members(struct broker *b, uint32_t link, uint32_t rows, bool all)
{
    struct roster_frame *space = arena_take(&b->out.arena, sizeof *space);
    const struct frame   frame = {.kind    = FRAME_MEMBERS,
                                  .members = roster_frame(&b->roster, b->now, rows, all, space)};
    if (frame.members.member_count + frame.members.row_count > 0)
        out_send(&b->out, link, &frame);
}

void
cluster_introduce(struct broker *b, uint32_t link)
{
    send_members(b, link, ROSTER_ALL, true);
}

static void
introduce_to_all(struct broker *b)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (b->link[i].state == LINK_UP)
            cluster_introduce(b, i);
}

void
cluster_alias(struct broker *b, const struct addr *dialled, const struct addr *announced)
{
    if (roster_alias(&b->roster, dialled, announced))
        introduce_to_all(b);
}

/* A row lives for 10 s, and others notice within 3 s of silence that somebody is gone. */
static void
send_own_row(struct broker *b)
{
    const struct roster_row *row = &roster_member(&b->roster, ROSTER_SELF)->row;
    bool is_news                 = row->heard != b->row_told.heard || row->able != b->row_told.able;
    if (gossip_is_narrow(&b->gossip) && !is_news && mono_since(b->now, b->row_at) < ROW_SPARED_MS)
        return;
    b->row_at   = b->now;
    b->row_told = *row;
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (b->link[i].state == LINK_UP)
            send_members(b, i, 1u << ROSTER_SELF, false);
}

static void
relay(struct broker *b, uint32_t from, const struct roster_news *news)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        const struct link *l    = &b->link[i];
        uint32_t           rows = 0;
        if (l->state != LINK_UP || i == from)
            continue;
        for (uint8_t slot = 0; slot < MEMBERS_MAX; slot++)
            if (news->rows >> slot & 1 && roster_should_relay(&b->roster, b->now, slot, l->member))
                rows |= 1u << slot;
        if (rows > 0 || news->members)
            send_members(b, i, rows, news->members);
    }
}

/* Links with whom is no member any more.  Who is there although its address was left dials again
 * at once, and is welcome. */
static void
close_forgotten(struct broker *b)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        const struct link *l = &b->link[i];
        if (l->state != LINK_UP)
            continue;
        const struct addr *at = addr_of(b, l->member);
        if (at && addr_cmp(at, &l->addr) == 0)
            continue;
        const struct member_info *t = roster_tombstone(&b->roster, &l->addr);
        if (t && t->nonce > NONCE_LEFT)
            link_refuse(b, i, REFUSE_FORGOTTEN);
        else
            link_refuse(b, i, REFUSE_DUPLICATE); /* nobody is told of it */
    }
}

static void
lament(void)
{
    tracef(TRACE_ERROR, "an operator has removed this broker from the cluster: restart it to "
                        "rejoin, or stop it");
}

/* ---- forgetting ---- */

static void
send_forget(struct broker *b, uint32_t from, const struct member_info *info)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (b->link[i].state == LINK_UP && i != from)
            out_send(&b->out, i,
                     &(struct frame){.kind   = FRAME_FORGET,
                                     .forget = {.addr    = info->addr,
                                                .version = info->version,
                                                .nonce   = info->nonce}});
}

/* What we were elsewhere, and whose place we take. */
static void
leave_addresses(struct broker *b)
{
    struct member_info left;
    char               was[ADDR_TEXT_BYTES], is[ADDR_TEXT_BYTES];
    while (roster_left_next(&b->roster, b->now, &left)) {
        addr_text(&left.addr, was);
        addr_text(&b->self, is);
        tracef(TRACE_INFO, "this broker moved from %s to %s: the cluster forgets the old address",
               was, is);
        send_forget(b, LINKS_MAX, &left);
    }
}

/* Our address was forgotten, though not this instance: tell everybody that we are here.  Who reads
 * why that was wants to know of the other one. */
static void
come_back(struct broker *b, uint32_t from, const struct member_info *info)
{
    char               is[ADDR_TEXT_BYTES], other[ADDR_TEXT_BYTES];
    const struct addr *at = roster_namesake(&b->roster);
    if (info->nonce == NONCE_LEFT) {
        addr_text(&b->self, is);
        addr_text(at ? at : &b->link[from].addr, other);
        tracef(TRACE_WARN,
               "%s was forgotten as a former address of the broker at %s, but stays a member, "
               "because this broker uses it. Give each broker its own --host and data folder",
               is, other);
    }
    introduce_to_all(b);
}

/* Closes our link with an address at which a peer lists another instance with a higher version.  We
 * may have missed the tombstone between the two.  The linked instance may then have moved, and its
 * disk would count as a copy at both addresses.  If it still runs there, it dials again. */
static void
close_superseded(struct broker *b, const struct member_info *listed)
{
    int slot = roster_find(&b->roster, &listed->addr);
    if (slot <= ROSTER_SELF || listed->flags & MEMBER_FORGOTTEN)
        return;
    const struct roster_member *m = roster_member(&b->roster, (uint8_t)slot);
    if (listed->version <= m->version || listed->nonce == m->nonce)
        return;
    uint32_t link = link_of(b, (uint8_t)slot);
    if (link < LINKS_MAX)
        link_refuse(b, link, REFUSE_DUPLICATE);
}

void
cluster_members(struct broker *b, uint32_t from, const struct frame_members *m)
{
    for (uint32_t i = 0; i < m->member_count; i++)
        close_superseded(b, &m->member[i]);
    struct roster_news news = roster_merge_frame(&b->roster, b->now, m);
    if (news.forgotten)
        lament();
    if (news.back)
        come_back(b, from, news.back);
    for (uint32_t i = 0; i < m->member_count; i++) {
        struct member_info left;
        if (!roster_left_at_peer(&b->roster, b->now, &m->member[i], &left))
            continue;
        send_forget(b, LINKS_MAX, &left);
        news.changed = true;
    }
    if (news.changed) {
        leave_addresses(b);
        close_forgotten(b);
    }
    if (news.rows > 0 || news.members)
        relay(b, from, &news);
}

void
cluster_forget(struct broker *b, uint32_t from, const struct member_info *info)
{
    enum err e = roster_merge(&b->roster, b->now, info);
    if (e == ERR_REFUSED)
        lament();
    if (e != ERR_OK)
        return;
    if (addr_cmp(&info->addr, &b->self) == 0) {
        come_back(b, from, info);
        return;
    }
    const struct member_info *kept = roster_tombstone_to_relay(&b->roster, &info->addr);
    if (kept)
        send_forget(b, from, kept);
    close_forgotten(b);
}

enum err
cluster_operator_forgets(struct broker *b, const struct addr *addr)
{
    enum err e = roster_forget(&b->roster, addr);
    if (e != ERR_OK)
        return e;
    const struct member_info *tombstone = roster_tombstone(&b->roster, addr);
    if (tombstone)
        send_forget(b, LINKS_MAX, tombstone);
    close_forgotten(b);
    return ERR_OK;
}

/* ---- election ---- */

static void
send_election(struct broker *b, uint32_t slots, enum frame_kind kind)
{
    for (uint8_t slot = 0; slot < MEMBERS_MAX; slot++) {
        uint32_t link = slots >> slot & 1 ? link_of(b, slot) : LINKS_MAX;
        if (link < LINKS_MAX)
            out_send(&b->out, link,
                     &(struct frame){.kind     = kind,
                                     .election = {.stamp = stamp_tick(&b->clock),
                                                  .token = bully_token(&b->bully)}});
    }
}

static void
act(struct broker *b, const struct bully_do *what)
{
    send_election(b, what->election, FRAME_ELECTION);
    send_election(b, what->ok, FRAME_OK);
    send_election(b, what->coordinator, FRAME_COORDINATOR);
    if (what->persist)
        commits_add(
            &b->commits, &b->out,
            &(struct pending){
                .commit = {.kind = COMMIT_ELECTION, .token = what->token, .epoch = what->epoch}});
}

static bool
is_election(enum frame_kind kind)
{
    return kind == FRAME_ELECTION || kind == FRAME_OK || kind == FRAME_COORDINATOR;
}

void
cluster_election(struct broker *b, uint32_t from, const struct frame *f)
{
    struct roster_view   view;
    struct bully_message m = {
        .kind  = f->kind,
        .from  = b->link[from].member,
        .token = is_election(f->kind)    ? f->election.token
                 : f->kind == FRAME_PING ? f->ping.token
                                         : f->heads.token,
    };
    if (is_election(f->kind)) {
        stamp_client(&b->clock, f->election.stamp);
        stamp_tick(&b->clock);
    } else {
        /* Nearly all pings and HEADS carry what we have accepted: nothing to think about. */
        struct token accepted = bully_token(&b->bully);
        if (token_cmp(&accepted, &m.token) == 0)
            return;
    }
    roster_view(&b->roster, b->now, &view);
    struct bully_do what = bully_receive(&b->bully, b->now, &view, &m);
    act(b, &what);
}

void
cluster_persisted(struct broker *b, const struct commit *c, enum err err)
{
    if (c->kind == COMMIT_MEMBERS) {
        b->saving_members = false;
        if (err != ERR_OK)
            roster_unsaved(&b->roster);
        return;
    }
    struct roster_view view;
    roster_view(&b->roster, b->now, &view);
    struct bully_do what = bully_persisted(&b->bully, b->now, &view, &c->token, err);
    act(b, &what);
}

void
cluster_save(struct broker *b)
{
    struct commit c = {.kind = COMMIT_ELECTION};
    if (bully_save(&b->bully, &c.token, &c.epoch))
        commits_add(&b->commits, &b->out, &(struct pending){.commit = c});
}

static void
save_members(struct broker *b)
{
    if (!b->disk_works || b->saving_members || !roster_is_dirty(&b->roster))
        return;
    b->saving_members = true;
    cluster_save(b);
    commits_add(
        &b->commits, &b->out,
        &(struct pending){.commit = {.kind = COMMIT_MEMBERS, .members = roster_list(&b->roster)}});
}

/* ---- what peers have, for whoever looks at our file ---- */

static struct known_vector *
known_of(const struct broker *b, uint32_t link)
{
    const struct vector *visible = &b->journal.visible;
    struct known_vector *known   = blob_new(sizeof *known + visible->count * sizeof(struct mark));
    known->addr                  = b->link[link].addr;
    for (uint32_t i = 0; i < visible->count; i++) {
        const struct stream *s = journal_find(&b->journal, visible->at[i].stream);
        if (s->known[b->link[link].member] > 0)
            known->at[known->count++] =
                (struct mark){s->id, stream_durable_at(s, b->link[link].member)};
    }
    return known;
}

static bool
has_news(const struct broker *b, uint32_t link)
{
    return b->link[link].state == LINK_UP && b->gossip.link[link].news;
}

/* Seldom, since nothing depends on it: an idle cluster writes nothing. */
static void
save_known(struct broker *b)
{
    if (!broker_disk_works(b) || !mono_reached(b->now, b->known_at))
        return;
    /* While deferred messages flow, the vectors join their commits. */
    bool is_saving_commits = !mono_reached(b->now, b->deferral.refilled_at);
    for (uint32_t i = 0; i < b->link_end; i++) {
        if (!has_news(b, i))
            continue;
        const struct commit c = {.kind = COMMIT_KNOWN, .known = known_of(b, i)};
        commits_add(&b->commits, &b->out,
                    &(struct pending){.commit = c, .is_deferred = is_saving_commits});
        b->gossip.link[i].news = false;
        b->known_at            = mono_after(b->now, KNOWN_MS);
    }
}

static struct mono
known_deadline(const struct broker *b)
{
    for (uint32_t i = 0; broker_disk_works(b) && i < b->link_end; i++)
        if (has_news(b, i))
            return b->known_at;
    return MONO_NEVER;
}

/* ---- time ---- */

static void
call(struct broker *b)
{
    struct effect e = {.kind = EFFECT_DIAL};
    while (roster_call_next(&b->roster, b->now, &e.dial.addr, &e.dial.host)) {
        if (b->stopping)
            roster_dial_failed(&b->roster, b->now, &e.dial.addr);
        else
            out_add(&b->out, &e);
    }
}

static void
dial(struct broker *b)
{
    uint8_t slot;
    while (roster_dial_next(&b->roster, b->now, &slot)) {
        const struct roster_member *m = roster_member(&b->roster, slot);
        if (b->stopping) {
            roster_dial_failed(&b->roster, b->now, &m->addr);
            continue;
        }
        out_add(&b->out, &(struct effect){.kind = EFFECT_DIAL,
                                          .dial = {.addr = m->addr, .host = roster_host(m)}});
    }
}

void
cluster_tick(struct broker *b)
{
    struct roster_view view;
    if (roster_tick(&b->roster, b->now) && !b->said_goodbye)
        send_own_row(b); /* a row after AWAY would take it back */
    if (mono_reached(b->now, b->members_at) || b->members_at.ms == UINT64_MAX) {
        if (b->members_at.ms != UINT64_MAX && !b->said_goodbye)
            introduce_to_all(b);
        b->members_at =
            mono_after(b->now, gossip_is_narrow(&b->gossip) ? FULL_SPARED_MS : MEMBERS_FULL_MS);
    }
    leave_addresses(b);
    dial(b);
    call(b);
    roster_view(&b->roster, b->now, &view);
    struct bully_do what = bully_tick(&b->bully, b->now, &view);
    act(b, &what);
    save_members(b);
    save_known(b);
}

struct mono
cluster_deadline(const struct broker *b)
{
    struct mono at = mono_min(bully_deadline(&b->bully), roster_deadline(&b->roster, b->now));
    return mono_min(mono_min(at, b->members_at), known_deadline(b));
}

bool
cluster_is_linked(const struct broker *b)
{
    uint32_t there = roster_linked(&b->roster) | 1u << ROSTER_SELF;
    return (roster_members(&b->roster) & ~there) == 0;
}

bool
cluster_is_gathered(const struct broker *b)
{
    uint32_t    there = roster_linked(&b->roster) | 1u << ROSTER_SELF;
    struct mono since = b->roster.start;
    /* Who is back and not let in yet: its older link tells of the process before. */
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (b->link[i].state == LINK_RIVAL)
            return false;
    if (cluster_is_linked(b))
        return true;
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (b->link[i].state == LINK_UP && b->link[i].opened.ms > since.ms)
            since = b->link[i].opened;
    return mono_reached(b->now, mono_after(since, GATHERED_MS)) &&
           (roster_reachable(&b->roster, b->now) & ~there) == 0;
}

void
cluster_goodbye(struct broker *b)
{
    b->said_goodbye = true;
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (b->link[i].state == LINK_UP)
            out_send(&b->out, i, &(struct frame){.kind = FRAME_AWAY});
}
