/* report.c - logs changes in the cluster for the operator: see report.h. */
#include "core/members/report.h"

#include "base/trace.h"
#include "core/log/batch.h"

#include <string.h>

enum { NAME_BYTES = HOST_BYTES_MAX + ADDR_TEXT_BYTES };

void
report_init(struct report *r, struct mono now)
{
    *r = (struct report){.start = now, .look = now, .led = now};
}

bool
report_is_due(const struct report *r, struct mono now)
{
    return mono_reached(now, r->look);
}

/* Writes "host:port" with the host name that the member's operator configured, or with the IP
 * address if no name is known. */
static void
format_member_name(const struct roster *r, const struct addr *addr, char name[NAME_BYTES])
{
    char                        text[ADDR_TEXT_BYTES];
    int                         slot = roster_find(r, addr);
    const struct roster_member *m    = slot >= 0 ? roster_member(r, (uint8_t)slot) : NULL;
    addr_text(addr, text);
    size_t host = m ? m->host_bytes : 0, n = 0, colon = 0;
    for (; text[n]; n++)
        if (text[n] == ':')
            colon = n;
    size_t from = host > 0 ? colon : 0;
    if (host > 0)
        memcpy(name, m->host, host);
    memcpy(name + host, text + from, n + 1 - from);
}

/* ---- members ---- */

static enum report_state
state_of(const struct roster_member *m, bool is_reachable, enum report_state before)
{
    if (m->away)
        return REPORT_STOPPED;
    if (is_reachable)
        return m->linked ? REPORT_LINKED : REPORT_REACHED;
    return before == REPORT_UNMET ? REPORT_UNMET : REPORT_GONE;
}

/* Returns when a row or a frame of the member last arrived, or `now` if that is unknown. */
static struct mono
heard_last(const struct roster_member *m, struct mono now)
{
    uint64_t heard = m->heard_until.ms > ROSTER_HEARD_MS ? m->heard_until.ms - ROSTER_HEARD_MS : 0;
    return heard > 0 && heard < now.ms ? (struct mono){heard} : now;
}

static void
log_lost(const struct report_member *it, const char *name, struct mono now)
{
    const char *why = it->is_silent ? "no data arrived for 10 s" : "the connection ended";
    if (it->now == REPORT_STOPPED)
        tracef(TRACE_INFO, "member %s has stopped", name);
    else if (it->now == REPORT_REACHED)
        tracef(TRACE_INFO, "link with %s lost: %s; other members still reach it", name, why);
    else if (it->logged == REPORT_UNMET)
        tracef(TRACE_INFO, "member %s is unreachable since this broker started", name);
    else
        tracef(TRACE_INFO, "member %s is unreachable: nothing was heard of it for %llu s", name,
               (unsigned long long)(mono_since(now, it->since) / 1000));
}

static void
log_back(const struct report_member *it, const char *name)
{
    unsigned long long s = mono_since(it->since, it->gone) / 1000;
    if (!it->is_met)
        tracef(TRACE_INFO, "member %s is %s", name,
               it->now == REPORT_LINKED ? "linked" : "reached through others");
    else if (it->logged == REPORT_REACHED)
        tracef(TRACE_INFO, "member %s is linked again after %llu s", name, s);
    else
        tracef(TRACE_INFO, "member %s is reachable again after %llu s", name, s);
}

static bool
has_settled(const struct report *r, const struct report_member *it, struct mono now)
{
    if (it->now == REPORT_UNMET)
        return mono_reached(now, mono_after(r->start, REPORT_UNMET_MS)) &&
               mono_reached(now, mono_after(it->seen, REPORT_UNMET_MS));
    bool     is_guess = it->now == REPORT_REACHED && it->logged == REPORT_LINKED;
    uint32_t ms       = is_guess && it->settle_ms < REPORT_ROWS_MS ? REPORT_ROWS_MS : it->settle_ms;
    return mono_reached(now, mono_after(it->seen, ms));
}

static void
log_change(struct report_member *it, const struct report_view *v, struct mono now)
{
    char name[NAME_BYTES];
    bool was_there = it->logged == REPORT_LINKED || it->logged == REPORT_UNMET;
    format_member_name(v->roster, &it->addr, name);
    if (it->now == REPORT_UNMET)
        it->now = REPORT_GONE;
    if (it->now == REPORT_LINKED || (it->now == REPORT_REACHED && it->logged != REPORT_LINKED))
        log_back(it, name);
    else
        log_lost(it, name, now);
    if (was_there)
        it->gone = it->since;
    it->is_met |= it->now == REPORT_LINKED || it->now == REPORT_REACHED;
    it->logged = it->now;
    it->settle_ms =
        it->settle_ms < REPORT_SETTLE_MAX_MS / 2 ? 2 * it->settle_ms : REPORT_SETTLE_MAX_MS;
}

static void
log_health(struct report_member *it, const struct report_view *v, uint32_t slot, struct mono now)
{
    char name[NAME_BYTES];
    bool is_ill = v->illness[slot] != ILLNESS_NONE;
    if (is_ill ? !mono_reached(now, it->next_illness_at)
               : !roster_member(v->roster, (uint8_t)slot)->row.able)
        return;
    if (is_ill)
        it->next_illness_at = mono_after(now, REPORT_SETTLE_MAX_MS);
    it->illness = v->illness[slot];
    format_member_name(v->roster, &it->addr, name);
    tracef(TRACE_INFO, "member %s %s", name, illness_text(it->illness));
}

static void
check_member(struct report *r, const struct report_view *v, uint32_t slot, bool is_reachable,
             struct mono now)
{
    struct report_member       *it = &r->member[slot];
    const struct roster_member *m  = roster_member(v->roster, (uint8_t)slot);
    if (!m) {
        it->addr.family = 0;
        return;
    }
    if (addr_cmp(&it->addr, &m->addr) != 0)
        *it = (struct report_member){
            .addr = m->addr, .since = now, .seen = now, .settle_ms = REPORT_SETTLE_MS};
    enum report_state is = state_of(m, is_reachable, it->logged);
    if (is != it->now) {
        it->now       = is;
        it->seen      = now;
        it->is_silent = v->silent >> slot & 1;
        it->since     = is == REPORT_GONE ? heard_last(m, now) : now;
    }
    if (it->now == it->logged && it->now != REPORT_UNMET) {
        if (mono_reached(now, mono_after(it->seen, REPORT_STEADY_MS)))
            it->settle_ms = REPORT_SETTLE_MS;
    } else if (has_settled(r, it, now)) {
        log_change(it, v, now);
    }
    if (is == REPORT_LINKED && it->illness != v->illness[slot])
        log_health(it, v, slot, now);
}

/* ---- the coordinator ---- */

static void
check_coordinator(struct report *r, const struct report_view *v, struct mono now)
{
    char name[NAME_BYTES];
    if (v->is_led) {
        r->led = now;
        if (token_cmp(&r->logged, &v->accepted) == 0)
            return;
        bool is_same = r->logged.epoch > 0 && r->logged.nonce == v->accepted.nonce;
        r->logged    = v->accepted;
        if (is_same)
            return; /* the same coordinator, with a new epoch */
        format_member_name(v->roster, &v->accepted.addr, name);
        tracef(TRACE_INFO, "coordinator is now %s (epoch %llu)", name,
               (unsigned long long)v->accepted.epoch);
    } else if (r->logged.epoch > 0 && mono_reached(now, mono_after(r->led, REPORT_LEADERLESS_MS))) {
        r->logged = (struct token){0};
        tracef(
            TRACE_INFO,
            "there is no coordinator: no reachable member is able to lead, see 'hearsay status'");
    }
}

void
report_turn(struct report *r, const struct report_view *v, struct mono now)
{
    uint32_t reachable = roster_reachable(v->roster, now);
    r->look            = mono_after(now, REPORT_LOOK_MS);
    for (uint32_t slot = ROSTER_SELF + 1; slot < MEMBERS_MAX; slot++)
        check_member(r, v, slot, reachable >> slot & 1, now);
    check_coordinator(r, v, now);
}
