#include "server/embedded/quiet_time.h"

#include "base/big_endian.h"
#include "base/blob.h"
#include "core/broker_deletions.h"
#include "core/broker_retirement.h"
#include "core/members/roster.h"
#include "core/types/types_local_state.h"
#include "server/embedded/embedded.h"
#include "server/services.h"

#include <stdio.h>

#define FOR_EVER_MS (UINT64_C(36500) * 86400000) /* the longest retention */

enum { NUMBER_BYTES = 8, BODY_BYTES = 2 * NUMBER_BYTES };

/* Returns the time for which all retired streams have been quiet.  Core states it to the peers,
 * which would give a stream up too early if it jumped to `longer_ms` at once. */
static uint64_t
find_proven_ms(const struct quiet_time *q, struct wall now)
{
    int64_t passed_ms = now.ms - q->since.ms;
    if (q->longer_ms == 0 || passed_ms < (int64_t)q->own_ms)
        return q->own_ms;
    return (uint64_t)passed_ms < q->longer_ms ? (uint64_t)passed_ms : q->longer_ms;
}

static uint64_t
keep_if_longer(const struct quiet_time *q, uint64_t ms)
{
    return q->own_ms > 0 && ms > q->own_ms ? ms : 0;
}

void
quiet_time_apply(struct server *s)
{
    const struct quiet_time *q = &s->embedded->quiet_time;
    s->embedded->retire_ms     = q->longer_ms > 0 ? q->longer_ms : q->own_ms;
    broker_set_retire_ms(s->embedded->broker, find_proven_ms(q, server_wall(s)));
}

/* ---- the local state ---- */

void
quiet_time_restore(struct server *s, struct str body)
{
    struct quiet_time *q = &s->embedded->quiet_time;
    if (body.n != BODY_BYTES)
        return;
    q->saved_ms  = be_get(body.p, NUMBER_BYTES);
    q->since.ms  = (int64_t)be_get(body.p + NUMBER_BYTES, NUMBER_BYTES);
    q->longer_ms = keep_if_longer(q, q->saved_ms);
    quiet_time_apply(s);
}

static void
save_state(struct server *s)
{
    struct quiet_time *q      = &s->embedded->quiet_time;
    struct buf         change = {0};
    uint8_t            body[BODY_BYTES];
    be_put(be_put(body, q->longer_ms, NUMBER_BYTES), (uint64_t)q->since.ms, NUMBER_BYTES);
    local_state_add(
        &change, &(struct local_state){LOCAL_STATE_PUT, STR(QUIET_TIME_KEY), {body, sizeof body}});
    struct local_state_list *list = blob_new(sizeof *list + change.n);
    list->bytes                   = change.n;
    memcpy(list->at, buf_str(&change).p, change.n);
    buf_fini(&change);
    q->saved_ms  = q->longer_ms;
    q->is_saving = true;
    server_persist(s,
                   &(struct commit){.kind = COMMIT_NOTES, .id = QUIET_TIME_COMMIT, .notes = list});
}

void
quiet_time_on_saved(struct server *s, enum err err)
{
    s->embedded->quiet_time.is_saving = false;
    if (err != ERR_OK)
        s->embedded->quiet_time.saved_ms = UINT64_MAX;
}

/* ---- the members ---- */

void
quiet_time_on_frame(struct server *s, const struct addr *from, struct str text)
{
    const struct roster *roster = broker_roster(server_broker(s));
    int                  slot   = roster_find(roster, from);
    uint64_t             ms;
    if (slot <= ROSTER_SELF || !str_to_u64(str_cut(text, strlen(QUIET_TIME_FRAME), text.n), &ms))
        return;
    struct quiet_member *known = &s->embedded->quiet_time.member[slot];
    known->nonce               = roster_member(roster, (uint8_t)slot)->nonce;
    known->ms                  = ms > 0 && ms < FOR_EVER_MS ? ms : FOR_EVER_MS;
}

/* A new link may have replaced the one that carried the last frame. */
static void
tell_if_due(struct server *s, const struct roster_member *m, struct quiet_member *known)
{
    char text[sizeof QUIET_TIME_FRAME "18446744073709551615"];
    if (known->told_nonce == m->nonce && known->told_link_ups == server_link_ups(s))
        return;
    known->told_nonce    = m->nonce;
    known->told_link_ups = server_link_ups(s);
    snprintf(text, sizeof text, QUIET_TIME_FRAME "%llu",
             (unsigned long long)s->embedded->quiet_time.own_ms);
    server_services(s)->send_frame(s, &m->addr, str_of(text));
}

void
quiet_time_tick(struct server *s)
{
    struct quiet_time   *q      = &s->embedded->quiet_time;
    const struct broker *core   = server_broker(s);
    const struct roster *roster = broker_roster(core);
    uint32_t reachable          = roster_reachable(roster, server_now(s)) | roster_linked(roster);
    uint64_t longest_ms         = 0;
    if (server_stop_phase(s) != STOP_NONE)
        return;
    for (uint8_t slot = ROSTER_SELF + 1; slot < (uint8_t)MEMBERS_MAX; slot++) {
        const struct roster_member *m     = roster_member(roster, slot);
        struct quiet_member        *known = &q->member[slot];
        if (!m || (broker_has_met_member(core, slot) &&
                   !(broker_member_capabilities(core, slot) & CAN_0_5_0)))
            continue;
        uint64_t ms = known->ms > 0 && known->nonce == m->nonce ? known->ms : q->longer_ms;
        longest_ms  = ms > longest_ms ? ms : longest_ms;
        if (reachable >> slot & 1)
            tell_if_due(s, m, known);
    }
    if (keep_if_longer(q, longest_ms) != q->longer_ms) {
        q->since.ms  = server_wall(s).ms - (int64_t)find_proven_ms(q, server_wall(s));
        q->longer_ms = keep_if_longer(q, longest_ms);
    }
    quiet_time_apply(s);
    if (q->saved_ms != q->longer_ms && !q->is_saving && server_services(s)->can_store(s))
        save_state(s);
}
