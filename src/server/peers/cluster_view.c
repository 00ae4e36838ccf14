/* cluster_view.c - describes the cluster for the fronts (front/cluster.h), and finds members by
 * their HOST:PORT. */
#include "server/server_private.h"

#include "core/log/batch.h"
#include "core/members/bully.h"
#include "core/gossip/gossip.h"
#include "core/log/journal.h"
#include "core/members/roster.h"
#include "front/take.h"
#include "server/embedded/embedded.h"
#include "server/core_access.h"

#include <string.h>

/* Returns the number of messages on this broker's disk that the member in `slot` is not known to
 * have. */
static uint64_t
lag_of(const struct journal *j, uint8_t slot)
{
    uint64_t       lag = 0;
    uint32_t       at  = 0;
    struct stream *s;
    while ((s = pool_next(&j->streams, &at)))
        lag += s->visible > s->known[slot] ? s->visible - s->known[slot] : 0;
    return lag;
}

/* Returns the time since the member was last heard from, either over a link or through a roster row
 * that other brokers passed on. Returns CLUSTER_UNKNOWN if it was never heard. */
static uint64_t
heard_ms(const struct roster_member *m, struct mono now)
{
    uint64_t direct = m->heard_until.ms > 0 ? m->heard_until.ms - ROSTER_HEARD_MS : 0;
    uint64_t row    = m->row.until.ms > 0 ? m->row.until.ms - ROSTER_LIFE_MS : 0;
    uint64_t last   = direct > row ? direct : row;
    return last == 0 ? CLUSTER_UNKNOWN : mono_since(now, (struct mono){last});
}

static struct cluster_member
member_of(const struct server *s, uint8_t slot)
{
    const struct roster        *r     = broker_roster(server_broker(s));
    const struct bully         *bully = broker_bully(server_broker(s));
    const struct roster_member *m     = roster_member(r, slot);
    struct mono                 now   = server_now(s);
    struct token                token = bully_token(bully);
    bool                        self  = slot == ROSTER_SELF;
    bool is_coordinator      = bully_has_coordinator(bully) && addr_cmp(&token.addr, &m->addr) == 0;
    struct cluster_member it = {
        .addr        = m->addr,
        .host        = roster_host(m),
        .nonce       = m->nonce,
        .self        = self,
        .linked      = m->linked,
        .reachable   = roster_reachable(r, now) & (1u << slot),
        .able        = m->row.able && !mono_reached(now, m->row.until),
        .away        = m->away,
        .coordinator = is_coordinator,
        .records     = broker_knows_records(server_broker(s), slot),
        .large       = broker_takes_long(server_broker(s), slot),
        .shares      = broker_knows_shares(server_broker(s), slot),
        .lag         = CLUSTER_UNKNOWN,
        .heard_ms    = heard_ms(m, now),
        .illness     = broker_illness(server_broker(s), slot),
    };
    if (m->linked)
        it.lag = lag_of(broker_journal(server_broker(s)), slot);
    if (self) {
        it.able     = roster_is_able(r, now);
        it.lag      = 0;
        it.heard_ms = 0;
    }
    return it;
}

/* Converts a bit set of roster slots into a bit set of indexes of cluster_view.member, which omits
 * the empty slots. */
static uint32_t
view_bits_of(const struct roster *r, uint32_t slots)
{
    uint32_t bits = 0, at = 0;
    for (int i = 0; i < MEMBERS_MAX; i++) {
        if (!roster_member(r, (uint8_t)i))
            continue;
        bits |= (slots >> i & 1u) << at;
        at++;
    }
    return bits;
}

void
embedded_cluster(const struct server *s, struct cluster_view *v)
{
    const struct broker *b     = server_broker(s);
    const struct roster *r     = broker_roster(b);
    struct token         token = bully_token(broker_bully(b));
    int                  slot  = roster_find(r, &token.addr);
    struct roster_view   seen;

    *v = (struct cluster_view){
        .ready            = server_readiness(s),
        .disk_works       = broker_is_disk_healthy(b),
        .lamport          = broker_clock(b),
        .stamp            = broker_stamp(b),
        .lack             = gossip_lack(broker_gossip(b)),
        .epoch            = token.epoch,
        .abandoned_count  = s->embedded->abandoned.count,
        .abandoned_filter = s->embedded->abandoned.filter,
        .election         = bully_state_text(broker_bully(b)),
        .has_coordinator  = bully_has_coordinator(broker_bully(b)),
        .coordinator      = {.addr = token.addr, .nonce = token.nonce},
    };
    if (slot >= 0)
        v->coordinator.host = roster_host(roster_member(r, (uint8_t)slot));
    roster_view(r, server_now(s), &seen);
    for (int i = 0; i < MEMBERS_MAX; i++) {
        if (!roster_member(r, (uint8_t)i))
            continue;
        v->member[v->member_count]       = member_of(s, (uint8_t)i);
        v->member[v->member_count].links = view_bits_of(r, seen.at[i].edges);
        if (i == ROSTER_SELF)
            v->self = &v->member[v->member_count];
        v->member_count++;
    }
}

bool
embedded_may_promise(const struct server *s)
{
    return broker_may_record(server_broker(s), server_now(s));
}

bool
embedded_is_member(const struct server *s, struct str text)
{
    const struct roster *r = broker_roster(server_broker(s));
    struct addr          addr;
    return server_find_member(s, text, &addr) && roster_find(r, &addr) >= 0;
}

bool
server_find_member(const struct server *s, struct str text, struct addr *addr)
{
    const struct roster *r = broker_roster(server_broker(s));
    struct endpoint      e;
    uint64_t             port;
    size_t               colon = text.n;
    while (colon > 0 && text.p[colon - 1] != ':')
        colon--;
    if (colon == 0 || !str_to_u64(str_cut(text, colon, text.n), &port) || port < 1 ||
        port > UINT16_MAX)
        return false;
    struct str host = str_cut(text, 0, colon - 1);
    for (int i = 0; i < MEMBERS_MAX; i++) {
        const struct roster_member *m = roster_member(r, (uint8_t)i);
        if (m && m->addr.port == port && str_eq_nocase(roster_host(m), host)) {
            *addr = m->addr;
            return true;
        }
    }
    if (endpoint_parse(host, (uint16_t)port, &e) != ERR_OK)
        return false;
    *addr = addr_of(&e);
    return true;
}

static bool
is_origin_of(const struct roster_member *m, struct str origin)
{
    uint64_t   port;
    struct str host = roster_host(m);
    return str_starts(origin, host) && origin.n > host.n && origin.p[host.n] == ':' &&
           str_to_u64(str_cut(origin, host.n + 1, origin.n), &port) && port == m->addr.port;
}

/* For a broker that is no longer a member, or was never heard from, the silence is counted from
 * this broker's start.  Several members have the same origin if the roster still lists a former
 * address of a broker; that broker is lost only if all of them are. */
uint64_t
server_process_at(const struct server *s, struct str origin)
{
    const struct roster *r    = broker_roster(server_broker(s));
    uint32_t             near = roster_reachable(r, server_now(s)) | roster_linked(r);
    for (uint32_t i = ROSTER_SELF + 1; i < MEMBERS_MAX; i++) {
        const struct roster_member *m = roster_member(r, (uint8_t)i);
        if (m && near >> i & 1 && is_origin_of(m, origin))
            return m->nonce;
    }
    return 0;
}

bool
embedded_is_lost(const struct server *s, struct str origin, uint64_t ms)
{
    const struct roster *r         = broker_roster(server_broker(s));
    struct mono          now       = server_now(s);
    uint64_t             up        = mono_since(now, s->facts.started);
    uint32_t             reachable = roster_reachable(r, now);
    uint32_t             members = 0, lost = 0;
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        const struct roster_member *m = roster_member(r, (uint8_t)i);
        if (!m || (origin.n > 0 && !is_origin_of(m, origin)))
            continue;
        uint64_t silent = heard_ms(m, now);
        members++;
        lost += i != ROSTER_SELF && !(reachable >> i & 1) && (silent < up ? silent : up) >= ms;
    }
    return origin.n == 0 ? lost > 0 : lost == members && up >= ms;
}
