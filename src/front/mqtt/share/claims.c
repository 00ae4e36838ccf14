#include "front/mqtt/share/claims.h"

#include "base/mem.h"
#include "core/types/types_frame.h"
#include "core/types/vector.h"
#include "front/drain.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/share/custody.h"
#include "front/mqtt/share/share_private.h"
#include "front/render.h"

static_assert((int)PARTNERS_MAX <= (int)PROGRESS_SLOTS, "each broker with members gets a slot");

enum frame_type { TYPE_STATUS = 1, TYPE_GOODBYE };
enum status_flag {
    STATUS_ASKS    = 1, /* the sender wants an answer */
    STATUS_PARTIAL = 2, /* further frames have the progress of the other slots */
    STATUS_OFFER   = 4, /* only the progress counts, and only for a share with the same life */
};

static struct share_peers *
peers_of(const struct mqtt_share *s)
{
    return &server_mqtt(s->server)->memberships->peers;
}

/* Returns the newest status of the current process of a peer.  It is empty if there is none. */
static struct peer_claim
status_of(const struct mqtt_share *s, uint32_t peer)
{
    uint64_t nonce = peers_of(s)->at[peer].nonce;
    return peer < s->claims.peer_count && s->claims.peer[peer].nonce == nonce
               ? s->claims.peer[peer]
               : (struct peer_claim){.nonce = nonce};
}

/* Returns the claim of a peer, which is empty unless the peer is present. */
static struct claim
claim_of(const struct mqtt_share *s, uint32_t peer)
{
    return share_peer_is_present(&peers_of(s)->at[peer]) ? status_of(s, peer).claim
                                                         : (struct claim){0};
}

/* ---- questions and answers ---- */

static void
next_serial(struct mqtt_share *s)
{
    s->claims.own.serial = ++server_mqtt(s->server)->memberships->last_serial;
    s->claims.has_news   = false;
}

uint64_t
claims_ask(struct mqtt_share *s)
{
    next_serial(s);
    share_schedule_step(s, 0);
    return s->claims.own.serial;
}

bool
claims_is_answered(const struct mqtt_share *s, uint64_t serial)
{
    for (uint32_t i = 0; i < peers_of(s)->count; i++)
        if (share_peer_is_present(&peers_of(s)->at[i]) && status_of(s, i).answered < serial)
            return false;
    return share_peers_are_known(s->server);
}

uint64_t
claims_unanswered(const struct mqtt_share *s)
{
    uint64_t peers = 0;
    for (uint32_t i = 0; i < peers_of(s)->count; i++)
        if (share_peer_can_answer(&peers_of(s)->at[i]) &&
            status_of(s, i).answered < s->claims.own.serial)
            peers |= UINT64_C(1) << i;
    return peers;
}

bool
claims_has_remote_sessions(const struct mqtt_share *s)
{
    for (uint32_t i = 0; i < peers_of(s)->count; i++)
        if (claim_of(s, i).sessions > 0)
            return true;
    return false;
}

void
claims_on_progress(struct mqtt_share *s)
{
    if (s->claims.has_news)
        return;
    /* All shares use the same beat, so that their frames and disk writes go together. */
    struct mono now    = server_now(s->server);
    uint64_t    ms     = server_stop_phase(s->server) != STOP_NONE
                             ? 0
                             : CLAIMS_PROGRESS_MS - now.ms % CLAIMS_PROGRESS_MS;
    s->claims.has_news = true;
    s->claims.news_at  = mono_after(now, ms);
    share_schedule_step(s, ms);
}

/* ---- this broker's claim ---- */

bool
claims_are_left_to_peer(const struct mqtt_share *s)
{
    for (uint32_t i = 0; i < peers_of(s)->count; i++) {
        if (!peers_of(s)->at[i].is_able || claim_of(s, i).members == 0)
            continue;
        const struct readiness ready = server_readiness(s->server);
        return ready.is_relieved || ready.is_slow || !server_has_caught_up(s->server);
    }
    return false;
}

/* A member that has lost its socket or its right to read gets no messages, and does not count. */
static uint32_t
count_members(const struct mqtt_share *s)
{
    uint32_t               n        = 0;
    const struct partners *partners = server_partners(s->server);
    if (s->is_work || server_stop_phase(s->server) != STOP_NONE ||
        (partners && !partners->is_active) || claims_are_left_to_peer(s))
        return 0;
    for (uint32_t i = 0; i < s->count; i++)
        n += s->member[i]->conn && !conn_is_broken(s->member[i]->conn) &&
             conn_may_join_share(s->member[i]->conn, s->filter);
    return n;
}

/* Returns this broker's part of the slots.  The brokers with members get consecutive ranges, in the
 * order of their ids.  Each gets one slot, and the other slots are divided in proportion to the
 * members. */
static uint64_t
choose_slots(const struct mqtt_share *s, uint32_t members)
{
    uint64_t own_id  = share_own_id(s->server);
    uint64_t brokers = 1, brokers_before = 0, total = members, members_before = 0;
    if (members == 0)
        return 0;
    for (uint32_t i = 0; i < peers_of(s)->count; i++) {
        uint32_t theirs    = claim_of(s, i).members;
        bool     is_before = peers_of(s)->at[i].id < own_id;
        brokers += theirs > 0;
        total += theirs;
        brokers_before += is_before && theirs > 0;
        members_before += is_before ? theirs : 0;
    }
    uint64_t divided = PROGRESS_SLOTS - brokers;
    uint64_t first   = brokers_before + divided * members_before / total;
    uint64_t last    = brokers_before + divided * (members_before + members) / total;
    return PROGRESS_ALL_SLOTS << first & PROGRESS_ALL_SLOTS >> (PROGRESS_SLOTS - 1 - last);
}

/* A member need not be connected for this.  A proposal would give way to any established life, even
 * to a later one, and so could lose the first messages of the share. */
static void
establish_life(struct mqtt_share *s)
{
    if (s->life.state != SHARE_PROPOSED || s->claims.own.sessions == 0 ||
        !claims_is_answered(s, s->claims.claim_serial))
        return;
    mqtt_membership_apply_older(s);
    s->life.state = SHARE_ESTABLISHED;
    share_on_progress(s);
    claims_ask(s);
}

static void
activate_free_slots(struct mqtt_share *s)
{
    struct claims *c    = &s->claims;
    uint64_t       free = c->own.slots & ~c->active;
    if (free == 0 || s->life.state != SHARE_ESTABLISHED || !claims_is_answered(s, c->claim_serial))
        return;
    for (uint32_t i = 0; i < peers_of(s)->count; i++)
        free &= ~claim_of(s, i).slots;
    c->active |= free;
    share_on_returned(s, free);
}

bool
claims_has_unheard_peer(const struct mqtt_share *s)
{
    for (uint32_t i = 0; i < peers_of(s)->count; i++) {
        struct share_peer p = peers_of(s)->at[i];
        p.is_lost = false; /* a peer still counts as lost just after its link has opened */
        if (p.is_linked && share_peer_is_present(&p) &&
            (i >= s->claims.peer_count || s->claims.peer[i].nonce == 0))
            return true;
    }
    return false;
}

void
claims_update(struct mqtt_share *s)
{
    share_peers_refresh(server_mqtt(s->server));
    struct claims *c        = &s->claims;
    uint32_t       members  = count_members(s);
    uint32_t       sessions = s->is_work ? 0 : s->count;
    uint64_t       slots    = choose_slots(s, members);
    uint64_t       kept     = claims_has_unheard_peer(s) ? 0 : slots;
    c->link_ups             = peers_of(s)->link_ups;
    if (c->active & ~kept) {
        share_update_progress(s);
        c->active &= kept;
        s->reader.slots &= kept;
        claims_ask(s);
    }
    if (slots != c->own.slots || members != c->own.members || sessions != c->own.sessions) {
        bool claims_more = slots & ~c->own.slots;
        c->own           = (struct claim){claims_ask(s), slots, members, sessions};
        if (claims_more)
            c->claim_serial = c->own.serial;
    }
    establish_life(s);
    if (kept != 0)
        activate_free_slots(s);
}

/* ---- sending ---- */

static void
begin_frame(struct mqtt_server *mqtt, enum frame_type type)
{
    struct buf *b = &mqtt->memberships->frame;
    buf_reset(b);
    render(b, STR(MQTT_SHARE_FRAME));
    mqtt_field_put(b, type);
    mqtt_field_put(b, server_nonce(mqtt->server));
}

/* Sends a status with the progress of `slots`.  Returns false if that is too long for a frame. */
static bool
send_status(struct mqtt_share *s, uint32_t peer, uint64_t slots, uint32_t flags)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    struct buf         *b    = &mqtt->memberships->frame;
    begin_frame(mqtt, TYPE_STATUS);
    mqtt_field_put_text(b, s->name);
    mqtt_field_put(b, flags);
    mqtt_field_put(b, s->claims.own.serial);
    mqtt_field_put(b, s->claims.own.slots);
    mqtt_field_put(b, s->claims.own.members);
    mqtt_field_put(b, s->claims.own.sessions);
    mqtt_field_put(b, peers_of(s)->at[peer].nonce);
    mqtt_field_put(b, status_of(s, peer).claim.serial);
    share_life_encode(&s->life, b);
    share_progress_encode(&s->progress, slots, b);
    if (b->n > GROUP_FRAME_BYTES_MAX)
        return false;
    server_send_share_frame(s->server, &peers_of(s)->at[peer].addr, buf_str(b));
    return true;
}

static void
send_status_in_parts(struct mqtt_share *s, uint32_t peer, uint32_t flags)
{
    uint32_t partial = STATUS_PARTIAL | (flags & STATUS_OFFER);
    if (send_status(s, peer, PROGRESS_ALL_SLOTS, flags))
        return;
    for (uint32_t slot = 0; slot < PROGRESS_SLOTS; slot++)
        if (!send_status(s, peer, UINT64_C(1) << slot, slot < PROGRESS_SLOTS - 1 ? partial : flags))
            return;
}

/* Tells the linked peers which messages are finished, before this broker has caught up.  If the
 * broker stopped again first, those peers would deliver the messages a second time. */
static void
offer_progress(struct mqtt_share *s)
{
    for (uint32_t i = 0; i < peers_of(s)->count; i++)
        if (peers_of(s)->at[i].is_linked && peers_of(s)->at[i].knows_shares)
            send_status_in_parts(s, i, STATUS_OFFER);
}

void
claims_send(struct mqtt_share *s, bool repeats)
{
    struct claims *c   = &s->claims;
    struct mono    now = server_now(s->server);
    if (c->has_news && mono_reached(now, c->news_at))
        next_serial(s);
    else if (c->has_news)
        share_schedule_step(s, mono_since(c->news_at, now));
    /* Before it has caught up, the broker does not know whether a restored share still exists. */
    uint64_t unanswered = server_has_caught_up(s->server) ? claims_unanswered(s) : 0;
    uint64_t due        = repeats || c->sent_serial != c->own.serial ? unanswered : 0;
    for (uint32_t i = 0; i < c->peer_count; i++) {
        if (status_of(s, i).awaits_answer)
            due |= UINT64_C(1) << i;
        c->peer[i].awaits_answer = false;
    }
    if (server_has_caught_up(s->server))
        c->sent_serial = c->own.serial;
    else if (repeats && s->life.state == SHARE_ESTABLISHED)
        offer_progress(s);
    if (due != 0)
        share_update_progress(s);
    for (uint32_t i = 0; i < peers_of(s)->count; i++)
        if (due >> i & 1)
            send_status_in_parts(s, i, unanswered >> i & 1 ? STATUS_ASKS : 0);
}

void
claims_flush(struct mqtt_share *s)
{
    if (s->claims.has_news)
        next_serial(s);
    claims_send(s, false);
}

void
claims_say_goodbye(struct mqtt_server *mqtt, uint64_t except)
{
    for (uint32_t i = 0; i < mqtt->memberships->peers.count; i++) {
        struct share_peer *p = &mqtt->memberships->peers.at[i];
        if (except >> i & 1 || p->has_our_goodbye || !share_peer_can_answer(p))
            continue;
        begin_frame(mqtt, TYPE_GOODBYE);
        server_send_share_frame(mqtt->server, &p->addr, buf_str(&mqtt->memberships->frame));
        p->has_our_goodbye = true;
    }
}

/* ---- receiving ---- */

struct status {
    struct str            name;
    uint64_t              flags;
    struct claim          claim;
    uint64_t              answered_nonce, answered;
    struct share_life     life;
    struct share_progress progress;
};

/* `st->progress` must be newly initialised. */
static bool
decode_status(struct status *st, struct str text)
{
    st->name           = mqtt_field_get_text(&text);
    st->flags          = mqtt_field_get(&text);
    st->claim.serial   = mqtt_field_get(&text);
    st->claim.slots    = mqtt_field_get(&text);
    st->claim.members  = (uint32_t)mqtt_field_get(&text);
    st->claim.sessions = (uint32_t)mqtt_field_get(&text);
    st->answered_nonce = mqtt_field_get(&text);
    st->answered       = mqtt_field_get(&text);
    return share_life_decode(&st->life, &text) && share_progress_decode(&st->progress, text);
}

bool
claims_learn(struct mqtt_share *s, const struct share_life *life,
             const struct share_progress *progress, bool has_sessions)
{
    uint64_t      returned = 0;
    struct vector floor;
    share_update_progress(s);
    switch (share_life_judge(&s->life, s->claims.own.sessions > 0, life, has_sessions)) {
    case SHARE_LIFE_KEEP:
        return false;
    case SHARE_LIFE_COMBINE:
        if (life->id != s->life.id)
            s->proposed_at = (struct mono){0};
        if (share_life_is_older(life, &s->life))
            s->life = *life;
        vector_init(&floor);
        share_progress_floor(progress, PROGRESS_ALL_SLOTS, true, &floor);
        share_progress_lower(&s->progress, &floor);
        vector_fini(&floor);
        return true;
    case SHARE_LIFE_REPLACE:
        share_replace_life(s, life);
        s->claims.claim_serial = claims_ask(s);
        share_progress_merge(&s->progress, progress, &returned);
        return true;
    case SHARE_LIFE_MERGE:
        break;
    }
    custody_on_peer_progress(s, progress);
    bool has_changed = share_progress_merge(&s->progress, progress, &returned);
    share_on_returned(s, returned);
    return has_changed;
}

static struct peer_claim *
make_room_for_status(struct claims *c, uint32_t peer)
{
    if (peer >= c->peer_count)
        c->peer = mem_resize(c->peer, (peer + 1) * sizeof *c->peer);
    while (c->peer_count <= peer)
        c->peer[c->peer_count++] = (struct peer_claim){0};
    return &c->peer[peer];
}

static void
apply_status(struct mqtt_share *s, uint32_t peer, const struct status *st)
{
    size_t brokers_max = server_partners(s->server) ? PARTNERS_MAX : MEMBERS_MAX;
    /* Each broker checks CUSTODY_HELD_MAX against its own progress, so the brokers together can
     * exceed that limit.  Only a faulty peer can make the list as long as this. */
    if (s->progress.by_mark.count > 2 * brokers_max * CUSTODY_HELD_MAX)
        return;
    /* Partners have one record in common, which those without members leave to the others. */
    if (claims_learn(s, &st->life, &st->progress, st->claim.sessions > 0) &&
        (s->count > 0 || !server_partners(s->server)))
        share_save(s);
    if (st->flags & (STATUS_PARTIAL | STATUS_OFFER))
        return;
    struct peer_claim *known = make_room_for_status(&s->claims, peer);
    *known                   = status_of(s, peer);
    if (st->claim.serial >= known->claim.serial) /* a relayed frame can be overtaken */
        known->claim = st->claim;
    if (st->answered_nonce == server_nonce(s->server) && st->answered > known->answered)
        known->answered = st->answered;
    known->awaits_answer |= st->flags & STATUS_ASKS;
    share_schedule_step(s, 0);
}

static struct mqtt_share *
find_share_of(struct mqtt_server *mqtt, const struct status *st)
{
    if (!(st->flags & STATUS_OFFER))
        return share_find_or_make(mqtt, st->name);
    struct mqtt_share *s = share_find(mqtt, st->name);
    return s && s->life.id == st->life.id ? s : NULL;
}

void
mqtt_server_on_share_frame(struct mqtt_server *mqtt, const struct addr *from, struct str text)
{
    text                    = str_cut(text, STR(MQTT_SHARE_FRAME).n, text.n);
    uint64_t           type = mqtt_field_get(&text);
    struct share_peer *peer = share_peers_find_sender(mqtt, from, mqtt_field_get(&text));
    struct status      st;
    size_t             at = 0;
    if (!peer)
        return;
    peer->unanswered_ticks = 0;
    if (type == TYPE_GOODBYE) {
        peer->has_left = true;
        for (struct mqtt_share *s; (s = map_next(&mqtt->shares, &at));)
            share_schedule_step(s, 0);
    }
    if (type != TYPE_STATUS)
        return;
    share_progress_init(&st.progress);
    struct mqtt_share *s = decode_status(&st, text) ? find_share_of(mqtt, &st) : NULL;
    if (s)
        apply_status(s, (uint32_t)(peer - mqtt->memberships->peers.at), &st);
    share_progress_fini(&st.progress);
}
