/* roster_moved.c - removes the old entry of a broker that has a new address after a restart.
 *
 * The address is a member's identity.  A container, a pod or a machine with DHCP may get a new
 * address at each start, and its old address would remain a member that never answers.  So a broker
 * stores a history of its last instances (address and nonce).  When it finds one of them in the
 * roster at another address, it makes the cluster forget that member.
 *
 * A broker whose disk was lost has no history, and goes by its host name instead.  It takes a
 * member for its former self if that member has the same name and port, and has been silent for a
 * minute during which this broker had links with other members.
 *
 * Both conclusions can be wrong: a data folder was copied, two brokers have the same name, or
 * another broker has got the old address.  Therefore the tombstone of such a member refuses nobody.
 * A forgotten broker that is still running becomes a member again with its next HELLO, or when it
 * reads its own tombstone.  The broker that forgot it keeps dialling its address, so that two
 * brokers that removed each other during a network cut meet again. */
#include "core/members/roster_part.h"

#include "core/log/batch.h"

#include <string.h>

/* ---- earlier instances ---- */

bool
roster_is_own_instance(const struct roster *r, const struct addr *addr, uint64_t nonce)
{
    if (nonce == 0 || addr_cmp(addr, &r->slot[ROSTER_SELF].addr) == 0)
        return false;
    for (uint32_t i = 0; i < r->past_count; i++)
        if (r->past[i].nonce == nonce && addr_cmp(&r->past[i].addr, addr) == 0)
            return true;
    return false;
}

static void
remove_from_history(struct roster *r, uint32_t at)
{
    r->past_count--;
    memmove(&r->past[at], &r->past[at + 1], (r->past_count - at) * sizeof r->past[0]);
    r->dirty = true;
}

/* Returns the index of the entry to drop from a full history.  Of several instances at one address,
 * peers remember only the last that they met.  So the older of those go first, and restarts at one
 * address do not push the previous address out. */
static uint32_t
pick_history_victim(const struct roster *r)
{
    for (uint32_t i = 0; i < r->past_count; i++)
        for (uint32_t k = i + 1; k < r->past_count; k++)
            if (addr_cmp(&r->past[i].addr, &r->past[k].addr) == 0)
                return i;
    return 0;
}

static void
add_to_history(struct roster *r, const struct addr *addr, uint64_t nonce)
{
    if (r->past_count == INSTANCES_MAX)
        remove_from_history(r, pick_history_victim(r));
    r->past[r->past_count++] = (struct roster_past){*addr, nonce};
}

void
roster_history_init(struct roster *r, const struct recovered *was)
{
    const struct roster_member *self = &r->slot[ROSTER_SELF];
    for (int order = 'a'; order < 'a' + INSTANCES_MAX; order++)
        for (uint32_t i = 0; was && i < was->member_count; i++) {
            const struct member_info *m = &was->member[i];
            if ((m->flags & MEMBER_PAST) && m->host.n == 1 && m->host.p[0] == order)
                add_to_history(r, &m->addr, m->nonce);
        }
    add_to_history(r, &self->addr, self->nonce);
}

void
roster_history_drop(struct roster *r, const struct addr *addr, uint64_t nonce)
{
    for (uint32_t i = 0; i < r->past_count; i++)
        if (r->past[i].nonce == nonce && addr_cmp(&r->past[i].addr, addr) == 0) {
            remove_from_history(r, i);
            return;
        }
}

bool
roster_has_moved(const struct roster *r)
{
    for (uint32_t i = 0; i < r->past_count; i++)
        if (addr_cmp(&r->past[i].addr, &r->slot[ROSTER_SELF].addr) != 0)
            return true;
    return false;
}

/* ---- names ---- */

static bool
has_name(const struct roster_member *m, struct str host, uint16_t port)
{
    return m->used && m->addr.port == port && m->host_bytes > 0 &&
           str_eq_nocase(roster_host(m), host);
}

int
roster_find_name(const struct roster *r, struct str host, const struct addr *but)
{
    for (int i = 0; i < MEMBERS_MAX; i++)
        if (has_name(&r->slot[i], host, but->port) && addr_cmp(&r->slot[i].addr, but) != 0)
            return i;
    return -1;
}

const struct addr *
roster_namesake(const struct roster *r)
{
    const struct roster_member *self = &r->slot[ROSTER_SELF];
    int                         at   = roster_find_name(r, roster_host(self), &self->addr);
    return at < 0 ? NULL : &r->slot[at].addr;
}

bool
roster_is_named_after_us(const struct roster *r, const struct roster_member *m, struct str host)
{
    return has_name(&r->slot[ROSTER_SELF], host, m->addr.port) && !has_name(m, host, m->addr.port);
}

static bool
is_loopback(const struct addr *a)
{
    static const uint8_t one[16] = {[15] = 1};
    return a->family == 4 ? a->ip[0] == 127 : memcmp(a->ip, one, sizeof one) == 0;
}

/* An IP address as a host name cannot move to another address, so it says nothing about
 * identity. */
static bool
is_ip_literal(struct str host)
{
    for (size_t i = 0; i < host.n; i++)
        if ((host.p[i] < '0' || host.p[i] > '9') && host.p[i] != '.')
            return str_index(host, ':') < host.n; /* only an IPv6 address has a colon */
    return true;
}

static bool
is_silent(const struct roster_member *m, struct mono now)
{
    return !m->linked && mono_reached(now, m->row.until);
}

void
roster_replace_namesake(struct roster *r, struct mono now, const struct roster_instance *who)
{
    bool full = roster_count(r) == MEMBERS_MAX;
    for (uint32_t i = 1; i < MEMBERS_MAX; i++) {
        const struct roster_member *m = &r->slot[i];
        if (!has_name(m, who->host, who->addr.port) || addr_cmp(&m->addr, &who->addr) == 0 ||
            !is_silent(m, now) || (m->nonce != 0 && !full))
            continue;
        (void)bury_left(r, i);
        full = false;
    }
}

/* ---- members to forget ---- */

/* Returns true if the member has this broker's name, and has been silent for so long that it must
 * be an earlier instance of this broker.  Loopback addresses do not count, because every machine
 * has a localhost. */
static bool
is_replaced_by_us(const struct roster *r, struct mono now, const struct roster_member *m)
{
    const struct roster_member *self = &r->slot[ROSTER_SELF];
    if (!has_name(m, roster_host(self), self->addr.port) || is_ip_literal(roster_host(self)) ||
        is_loopback(&self->addr) || is_loopback(&m->addr))
        return false;
    if (!is_silent(m, now) || roster_linked(r) == 0)
        return false;
    uint64_t since = r->company.ms;
    since          = m->row.until.ms > since ? m->row.until.ms : since;
    since          = m->linked_until.ms > since ? m->linked_until.ms : since;
    return mono_reached(now, mono_after((struct mono){since}, ROSTER_REPLACED_MS));
}

/* Forgets the address of `old`, at which this broker ran with that nonce.  The address need not be
 * in the roster. */
static struct member_info
leave_address(struct roster *r, struct mono now, struct member_info old)
{
    const struct member_info left = {.addr    = old.addr,
                                     .version = roster_left_version(r, old.version),
                                     .nonce   = NONCE_LEFT,
                                     .flags   = MEMBER_FORGOTTEN};
    roster_history_drop(r, &old.addr, old.nonce);
    enum err e = roster_merge(r, now, &left);
    (void)e; /* the peers need the tombstone even if this roster has no room for it */
    e = call_add(r, now, &old.addr, roster_host(&r->slot[ROSTER_SELF]), CALL_LEFT);
    (void)e; /* cannot fail: for CALL_LEFT, the oldest call makes room */
    return left;
}

bool
roster_left_next(struct roster *r, struct mono now, struct member_info *left)
{
    for (uint32_t i = 1; i < MEMBERS_MAX; i++) {
        const struct roster_member *m = &r->slot[i];
        if (!m->used || m->linked)
            continue;
        bool was = roster_is_own_instance(r, &m->addr, m->nonce);
        if (!was && !is_replaced_by_us(r, now, m))
            continue;
        struct member_info old = {.addr = m->addr, .version = m->version, .nonce = m->nonce};
        *left                  = leave_address(r, now, old);
        return true;
    }
    return false;
}

bool
roster_left_at_peer(struct roster *r, struct mono now, const struct member_info *listed,
                    struct member_info *left)
{
    if (listed->flags & MEMBER_FORGOTTEN ||
        !roster_is_own_instance(r, &listed->addr, listed->nonce))
        return false;
    int                       slot      = roster_find(r, &listed->addr);
    const struct member_info *tombstone = roster_tombstone(r, &listed->addr);
    struct member_info        old       = *listed;
    if (slot >= 0 && r->slot[slot].nonce == listed->nonce)
        return false; /* roster_left_next() finds it */
    if (tombstone && tombstone->version >= listed->version)
        return false; /* our MEMBERS tell the peer */
    if (slot >= 0)
        old.version = r->slot[slot].version;
    *left = leave_address(r, now, old);
    return true;
}
