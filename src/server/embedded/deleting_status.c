/* deleting_status.c - tells the other brokers which deletions this one has, and how far it has
 * erased their messages (deleting.h).  A frame may be lost, so a report is repeated. */
#include "server/embedded/deleting.h"

#include "core/broker_deletions.h"
#include "core/log/batch.h"
#include "core/members/roster.h"
#include "front/layer_deletions.h"
#include "front/releases.h"
#include "server/embedded/embedded.h"

#include <stdio.h>

enum { REPEAT_MS = 10000, FRAME_BYTES = 80 };

static struct erasure_report
own_report(const struct server *s)
{
    static const enum erasure_state state_of_phase[] = {
        [DELETION_GONE] = ERASURE_DONE,         [DELETION_LOG] = ERASURE_RUNNING,
        [DELETION_COPIES] = ERASURE_RUNNING,    [DELETION_WAL] = ERASURE_WIPING,
        [DELETION_FREE_PAGES] = ERASURE_WIPING, [DELETION_DAMAGED] = ERASURE_DAMAGED,
    };
    const struct deletions         *set = server_deletions(s);
    const struct deletion_progress *p   = &s->embedded->erasing.progress;
    struct erasure_report r = {.version = set ? set->version : 0, .state = ERASURE_RUNNING};
    if (disk_watch_sees_hang(&s->embedded->disk_watch))
        return (struct erasure_report){.version = r.version, .state = ERASURE_HANGING};
    if (p->version != r.version || s->embedded->deleting.obsolete.n > 0)
        return r;
    const struct layer_deletions *layer = layers_deletions(s);

    r.state = p->phase != DELETION_DAMAGED && layer && !layer->has_erased(s, r.version)
                  ? ERASURE_RUNNING
                  : state_of_phase[p->phase];
    r.percent =
        p->phase != DELETION_LOG || p->done > p->total ? 100 : p->done * 100 / (p->total + 1);
    return r;
}

static uint32_t
reachable_slots(const struct server *s)
{
    const struct roster *roster = broker_roster(server_broker(s));
    return roster_reachable(roster, server_now(s)) | roster_linked(roster);
}

static void
warn_of_older_members(const struct server *s)
{
    struct erasure member[MEMBERS_MAX];
    for (uint32_t i = embedded_erasures(s, member); i-- > 0;)
        if (member[i].state == ERASURE_UNSUPPORTED) {
            tracef(TRACE_WARN, "a member's release is too old for a deletion or an undo in this "
                               "cluster, so it cannot fetch statistics and may never become ready. "
                               "'hearsay delete --status' names it; upgrade it");
            return;
        }
}

void
deleting_report(struct server *s)
{
    struct deleting            *x = &s->embedded->deleting;
    const struct erasure_report r = own_report(s);
    char                        text[FRAME_BYTES];
    if ((r.version == 0 && r.state != ERASURE_HANGING) ||
        (r.version == x->sent.version && r.state == x->sent.state && r.percent == x->sent.percent &&
         x->link_ups == server_link_ups(s) && !mono_reached(server_now(s), x->repeat_at)))
        return;
    if (r.version != x->sent.version || x->link_ups != server_link_ups(s))
        warn_of_older_members(s);
    x->sent      = r;
    x->link_ups  = server_link_ups(s);
    x->repeat_at = mono_after(server_now(s), REPEAT_MS);
    snprintf(text, sizeof text, DELETING_FRAME "%llu %u %u 1", (unsigned long long)r.version,
             (unsigned)r.state, (unsigned)r.percent);
    uint32_t reachable = reachable_slots(s);
    for (uint32_t slot = ROSTER_SELF + 1; slot < MEMBERS_MAX; slot++) {
        const struct roster_member *m =
            roster_member(broker_roster(server_broker(s)), (uint8_t)slot);
        if (m && reachable >> slot & 1 && broker_knows_deletions(server_broker(s), (uint8_t)slot))
            server_step(s,
                        &(struct fact){.kind  = FACT_GROUP,
                                       .group = {.route = {.to = m->addr}, .text = str_of(text)}});
    }
}

static bool
read_number(struct str *text, uint64_t max, uint64_t *number)
{
    *text = str_cut(*text, str_index(*text, ' ') + 1, text->n);
    return str_to_u64(str_cut(*text, 0, str_index(*text, ' ')), number) && *number <= max;
}

void
deleting_on_frame(struct server *s, const struct addr *from, struct str text)
{
    struct erasure_report r;
    if (!read_number(&text, INT64_MAX, &r.version) ||
        !read_number(&text, ERASURE_HANGING, &r.state) || !read_number(&text, 100, &r.percent))
        return;
    if (!read_number(&text, 1, &r.can_retire))
        r.can_retire = 0;
    for (uint32_t slot = ROSTER_SELF + 1; slot < MEMBERS_MAX; slot++) {
        const struct roster_member *m =
            roster_member(broker_roster(server_broker(s)), (uint8_t)slot);
        if (!m || addr_cmp(&m->addr, from) != 0)
            continue;
        r.nonce                              = m->nonce;
        s->embedded->deleting.received[slot] = r;
    }
    if (r.version != own_report(s).version)
        broker_fetch_deletions(server_broker(s), from);
}

/* A member that is away counts for a newer kind, because it would skip that deletion when it
 * returns, and could then no longer exchange statistics with the others. */
enum err
deleting_check_members(const struct server *s, enum deletion_kind kind)
{
    uint32_t reachable = reachable_slots(s);
    for (uint32_t slot = ROSTER_SELF + 1; slot < MEMBERS_MAX; slot++) {
        if (reachable >> slot & 1 && !broker_knows_deletions(server_broker(s), (uint8_t)slot))
            return ERR_REFUSED;
    }
    return server_find_older_member(s, deletion_first_release(kind)) ? ERR_STALE : ERR_OK;
}

static bool
knows_all_deletions(const struct server *s, uint8_t slot)
{
    const struct deletions *set  = server_deletions(s);
    const struct broker    *core = server_broker(s);
    for (uint32_t i = 0; set && i < set->count; i++)
        if (set->at[i].kind == DELETE_UNDO
                ? broker_has_met_member(core, slot) &&
                      !(broker_member_capabilities(core, slot) & CAN_0_5_0)
                : set->at[i].kind != DELETE_EVERYTHING && !broker_knows_deletion_kinds(core, slot))
            return false;
    return broker_knows_deletions(core, slot);
}

uint32_t
embedded_erasures(const struct server *s, struct erasure at[MEMBERS_MAX])
{
    const struct erasure_report own   = own_report(s);
    uint32_t                    count = 0, reachable = reachable_slots(s);
    at[count++] =
        (struct erasure){s->facts.self, (enum erasure_state)own.state, (uint32_t)own.percent};
    for (uint32_t slot = ROSTER_SELF + 1; slot < MEMBERS_MAX; slot++) {
        const struct roster_member *m =
            roster_member(broker_roster(server_broker(s)), (uint8_t)slot);
        const struct erasure_report *r = &s->embedded->deleting.received[slot];
        if (!m)
            continue;
        struct erasure e      = {m->addr, ERASURE_PENDING, 0};
        bool           is_ill = broker_illness(server_broker(s), (uint8_t)slot) == ILLNESS_NO_STORE;
        bool is_current       = r->state == ERASURE_HANGING ? is_ill : r->version == own.version;
        if (own.version == 0)
            e = (struct erasure){m->addr, ERASURE_DONE, 100};
        else if (r->nonce == m->nonce && is_current)
            e = (struct erasure){m->addr, (enum erasure_state)r->state, (uint32_t)r->percent};
        if (!(reachable >> slot & 1))
            e.state = ERASURE_UNREACHABLE;
        else if (!knows_all_deletions(s, (uint8_t)slot))
            e.state = ERASURE_UNSUPPORTED;
        at[count++] = e;
    }
    return count;
}

bool
deleting_awaits_peer(const struct server *s)
{
    struct erasure member[MEMBERS_MAX];
    for (uint32_t i = embedded_erasures(s, member); i-- > 0;)
        if (member[i].state == ERASURE_PENDING)
            return true;
    return false;
}

bool
deleting_may_retire(const struct server *s)
{
    struct erasure member[MEMBERS_MAX];
    for (uint32_t i = embedded_erasures(s, member); i-- > 0;)
        if (member[i].state != ERASURE_DONE && member[i].state != ERASURE_WIPING)
            return false;
    for (uint32_t slot = ROSTER_SELF + 1; slot < MEMBERS_MAX; slot++)
        if (roster_member(broker_roster(server_broker(s)), (uint8_t)slot) &&
            !s->embedded->deleting.received[slot].can_retire)
            return false;
    return true;
}
