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

void
older_note_members(struct server *s)
{
    const struct broker *core = server_broker(s);
    if (!core || !sections_are_loaded(s))
        return;
    bool is_needed = s->config->shared_sections || s->config->statistics > 0;
    for (uint32_t slot = 0; slot < MEMBERS_MAX; slot++) {
        const struct roster_member *m = roster_member(broker_roster(core), (uint8_t)slot);
        if (!m || (slot != ROSTER_SELF && !m->linked))
            continue;
        if (broker_knows_deletion_kinds(core, (uint8_t)slot))
            sections_put(s, SECTION_OLDER, record_id_of(m), STR(""), true);
        else if (is_needed && server_may_promise(s))
            sections_put(s, SECTION_OLDER, record_id_of(m), STR("1"), true);
    }
}

bool
older_has_member(const struct server *s)
{
    const struct broker *core = server_broker(s);
    for (uint32_t slot = ROSTER_SELF + 1; slot < MEMBERS_MAX; slot++) {
        const struct roster_member *m = roster_member(broker_roster(core), (uint8_t)slot);
        if (!broker_knows_deletion_kinds(core, (uint8_t)slot) ||
            (m && !m->linked && sections_get(s, SECTION_OLDER, record_id_of(m)).n > 0))
            return true;
    }
    return false;
}
