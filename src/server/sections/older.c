#include "server/sections/older.h"

#include "base/hash.h"
#include "core/broker_deletions.h"
#include "core/members/roster.h"
#include "server/core_access.h"
#include "server/sections/sections.h"
#include "server/server_private.h"

static uint64_t
record_id_of(const struct roster_member *m)
{
    return hash64((struct str){(const uint8_t *)m->host, m->host_bytes}) + m->addr.port;
}

static bool
keeps_records(const struct server *s)
{
    return s->config->shared_sections || s->config->statistics > 0;
}

void
older_note_members(struct server *s)
{
    const struct broker *core = server_broker(s);
    if (!core || !sections_are_loaded(s))
        return;
    uint32_t linked = roster_linked(broker_roster(core));
    for (uint8_t slot = 0; slot < MEMBERS_MAX && linked != 0; slot++) {
        if (slot != ROSTER_SELF && !(linked >> slot & 1))
            continue;
        uint64_t id = record_id_of(roster_member(broker_roster(core), slot));
        if (!broker_knows_deletion_kinds(core, slot))
            sections_put(s, SECTION_UPGRADED, id, STR(""), true);
        else if (keeps_records(s) && server_may_promise(s))
            sections_put(s, SECTION_UPGRADED, id, STR("1"), true);
    }
}

bool
older_has_member(const struct server *s)
{
    const struct broker *core = server_broker(s);
    for (uint8_t slot = ROSTER_SELF + 1; slot < (uint8_t)MEMBERS_MAX; slot++) {
        const struct roster_member *m = roster_member(broker_roster(core), slot);
        if (!broker_knows_deletion_kinds(core, slot))
            return true;
        if (m && keeps_records(s) && !broker_has_met_member(core, slot) &&
            sections_get(s, SECTION_UPGRADED, record_id_of(m)).n == 0)
            return true;
    }
    return false;
}
