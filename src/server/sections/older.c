#include "server/sections/older.h"

#include "base/digits.h"
#include "base/hash.h"
#include "core/broker_deletions.h"
#include "core/members/roster.h"
#include "core/types/types_text.h"
#include "front/releases.h"
#include "server/core_access.h"
#include "server/sections/sections.h"
#include "server/server_private.h"
#include "server/services.h"

#include <stdio.h>

static const struct {
    const char *name;
    uint32_t    capability;
} releases[RELEASE_END] = {
#define RELEASE(id, name, capability) [RELEASE_##id] = {name, capability},
#include "core/types/releases.def"
#undef RELEASE
};

static enum release_number
release_of(uint64_t capabilities)
{
    enum release_number r = RELEASE_0_3_0;
    while (r < RELEASE_OWN && capabilities & releases[r + 1].capability)
        r++;
    return r;
}

static uint64_t
hash_name(const struct roster_member *m)
{
    return hash64(roster_host(m)) + m->addr.port;
}

static uint64_t
hash_address(const struct addr *addr)
{
    return hash64((struct str){addr->ip, sizeof addr->ip}) + addr->port;
}

/* Returns the release that the records give for the member. */
static enum release_number
recall_release(const struct server *s, const struct roster_member *m)
{
    uint64_t            capabilities;
    enum release_number recorded = RELEASE_UNKNOWN;
    if (str_to_u64(sections_get(s, SECTION_RELEASE, hash_address(&m->addr)), &capabilities))
        recorded = release_of(capabilities);
    if (sections_get(s, SECTION_UPGRADED, hash_name(m)).n > 0)
        return recorded > RELEASE_0_4_0 ? recorded : RELEASE_0_4_0;
    return recorded < RELEASE_0_4_0 ? recorded : RELEASE_UNKNOWN;
}

/* Release 0.4.0 writes its records only with one of these options. */
static bool
expects_records(const struct server *s)
{
    return s->config->shared_sections || s->config->statistics > 0;
}

/* ---- writing ---- */

/* Without a link, another broker may have met a later instance of the member.  The record is then
 * only lowered, so that two brokers do not overwrite each other for ever. */
static void
note_member(struct server *s, const struct roster_member *m, uint32_t capabilities, bool is_present)
{
    uint64_t            id         = hash_address(&m->addr);
    enum release_number release    = release_of(capabilities);
    bool                has_record = sections_get(s, SECTION_RELEASE, id).n > 0;
    if (!is_present && has_record && release >= recall_release(s, m))
        return;
    if (release < RELEASE_0_4_0)
        sections_put(s, SECTION_UPGRADED, hash_name(m), STR(""), true);
    bool is_needed = expects_records(s) || !list_is_empty(&s->sections->records[SECTION_AUTOMATON]);
    if (!has_record && !(is_needed && server_may_promise(s)))
        return;
    char digits[DIGITS_U64_MAX];
    sections_put(s, SECTION_RELEASE, id,
                 (struct str){(const uint8_t *)digits, digits_u64(digits, capabilities)}, true);
    if (release >= RELEASE_0_4_0)
        sections_put(s, SECTION_UPGRADED, hash_name(m), STR("1"), true);
}

void
older_note_members(struct server *s)
{
    const struct broker *core = server_broker(s);
    if (!core || !sections_are_loaded(s))
        return;
    const struct roster *roster = broker_roster(core);
    uint32_t             linked = roster_linked(roster);
    if (linked != 0)
        note_member(s, roster_member(roster, ROSTER_SELF), CAPABILITIES, true);
    for (uint8_t slot = ROSTER_SELF + 1; slot < (uint8_t)MEMBERS_MAX; slot++)
        if (broker_has_met_member(core, slot))
            note_member(s, roster_member(roster, slot), broker_member_capabilities(core, slot),
                        linked >> slot & 1);
    /* The next broker at the address of a forgotten member may run any release. */
    for (uint32_t i = 0; i < roster->tombstone_count; i++)
        if (roster_find(roster, &roster->tombstone[i].addr) < 0)
            sections_put(s, SECTION_RELEASE, hash_address(&roster->tombstone[i].addr), STR(""),
                         true);
}

/* ---- reading ---- */

static enum release_number
find_release(const struct server *s, uint8_t slot)
{
    const struct broker        *core     = server_broker(s);
    const struct roster_member *m        = roster_member(broker_roster(core), slot);
    enum release_number         recalled = recall_release(s, m);
    if (!broker_has_met_member(core, slot))
        return recalled;
    enum release_number met = release_of(broker_member_capabilities(core, slot));
    return !m->linked && recalled != RELEASE_UNKNOWN && recalled < met ? recalled : met;
}

enum release_number
server_member_release(const struct server *s, const struct cluster_member *m)
{
    if (m->self)
        return RELEASE_OWN;
    if (!server_broker(s))
        return server_services(s)->find_release(s, m->nonce);
    int slot = roster_find(broker_roster(server_broker(s)), &m->addr);
    return slot < 0 ? RELEASE_UNKNOWN : find_release(s, (uint8_t)slot);
}

const char *
server_member_version(const struct server *s, const struct cluster_member *m)
{
    enum release_number release = server_member_release(s, m);
    if (release == RELEASE_0_4_0 && !server_broker(s))
        return "0.4.0 or earlier";
    return release == RELEASE_UNKNOWN ? "" : releases[release].name;
}

static const char *
describe_member(const struct server *s, const struct roster_member *m, enum release_number release,
                enum release_number needed)
{
    char  address[ADDR_TEXT_BYTES];
    char *text = s->sections->older_member;
    addr_text(&m->addr, address);
    if (release == RELEASE_UNKNOWN)
        snprintf(text, sizeof s->sections->older_member,
                 "the member %s has not shown its release and may run %s, but this needs %s at "
                 "all brokers: upgrade and start it, or run 'hearsay forget %s' if it is gone for "
                 "good",
                 address, releases[needed - 1].name, releases[needed].name, address);
    else
        snprintf(text, sizeof s->sections->older_member,
                 "the member %s was last seen running an older release (%s), but this needs %s at "
                 "all brokers: upgrade and start it, or run 'hearsay forget %s' if it is gone for "
                 "good",
                 address, releases[release].name, releases[needed].name, address);
    return text;
}

/* With the engine `jetstream`, 0.4.0 does not show its release, and accepts its own features beside
 * any broker. */
static const char *
find_running_broker_before(const struct server *s, enum release_number needed)
{
    const struct addr *older =
        needed > RELEASE_0_4_0 ? server_services(s)->find_older_broker(s, needed) : NULL;
    if (!older)
        return NULL;
    char address[ADDR_TEXT_BYTES];
    addr_text(older, address);
    snprintf(
        s->sections->older_member, sizeof s->sections->older_member,
        "the broker %s runs %s or earlier, but this needs %s at all brokers: upgrade or stop it",
        address, releases[needed - 1].name, releases[needed].name);
    return s->sections->older_member;
}

static const char *
find_member_before(const struct server *s, enum release_number needed, bool unknown_is_older)
{
    if (server_partners(s))
        return find_running_broker_before(s, needed);
    if (!server_broker(s) || needed <= RELEASE_0_3_0)
        return NULL;
    for (uint8_t slot = ROSTER_SELF + 1; slot < (uint8_t)MEMBERS_MAX; slot++) {
        const struct roster_member *m       = roster_member(broker_roster(server_broker(s)), slot);
        enum release_number         release = m ? find_release(s, slot) : needed;
        if (release == RELEASE_UNKNOWN ? unknown_is_older : release < needed)
            return describe_member(s, m, release, needed);
    }
    return NULL;
}

/* In a cluster that has never kept records, 0.4.0 accepts its own features beside a member whose
 * release is unknown.  Such requests have to keep working. */
const char *
server_find_older_member(const struct server *s, enum release_number needed)
{
    return find_member_before(s, needed, needed > RELEASE_0_4_0 || expects_records(s));
}

const char *
server_find_known_older_member(const struct server *s, enum release_number needed)
{
    return find_member_before(s, needed, false);
}
