/* settling.c - decides whether /write may pack its lines, and when a packed write leaves the log.
 *
 * A packed write (history/decode/packed_write.h) is *settled* once the statistics of every member
 * have committed it.  A broker that has such writes, or may get some, asks the members for their
 * committed cursors, and passes the lowest to the store.  So a member that is away finds the writes
 * in the log.  A member that loses its file after it has answered fetches the readings instead. */
#include "history/server/statistician_private.h"

#include "base/trace.h"
#include "base/varint_buf.h"
#include "core/members/roster.h"
#include "core/types/vector.h"
#include "front/releases.h"
#include "history/server/offers.h"
#include "history/server/statistics.h"
#include "server/core_access.h"
#include "server/services.h"

enum { ASK_MS = 10000 };

/* Older releases ignore these types.  docs/internals/PEER.md has the bytes. */
#define QUESTION STATISTICS_FRAME "\x07"
#define CURSOR STATISTICS_FRAME "\x08"
#define NO_READINGS STATISTICS_FRAME "\x09"

static bool
has_setting(const struct server *s)
{
    for (uint32_t i = 0; i < s->config->topics.count; i++)
        if (s->config->topics.rule[i].omits_lines)
            return true;
    return false;
}

/* Returns NULL if the slot has no other member.  A report holds only for the process that has sent
 * it. */
static struct member_report *
find_report(const struct server *s, int slot)
{
    const struct roster_member *m =
        slot > ROSTER_SELF ? roster_member(broker_roster(server_broker(s)), (uint8_t)slot) : NULL;
    if (!m)
        return NULL;
    struct member_report *r = &s->statistician->settling.report[slot];
    if (r->nonce != m->nonce) {
        vector_fini(&r->committed);
        *r = (struct member_report){.nonce = m->nonce};
    }
    r->addr = m->addr;
    return r;
}

const char *
settling_find_obstacle(const struct server *s)
{
    if (!has_setting(s))
        return NULL;
    for (int slot = 0; slot < MEMBERS_MAX; slot++) {
        const struct member_report *r = find_report(s, slot);
        if (r && r->lacks_readings)
            return "a member lacks the option readings: set it at all brokers";
    }
    return server_find_older_member(s, RELEASE_0_5_0);
}

struct reading_rules *
server_keep_packing_rules(struct server *s)
{
    if (!server_keeps_texts(s) || !has_setting(s))
        return NULL;
    struct settling *x        = &s->statistician->settling;
    const char      *obstacle = settling_find_obstacle(s);
    if (obstacle && mono_reached(server_now(s), x->warning_at)) {
        x->warning_at = mono_after(server_now(s), HOUR_MS);
        tracef(TRACE_WARN, "messages = no cannot work: %s", obstacle);
    }
    return obstacle ? NULL : server_keep_reading_rules(s);
}

/* No frame can be sent from an effect, so the next tick answers. */
bool
settling_take_frame(struct server *s, const struct addr *from, struct str text)
{
    bool is_question = str_eq(text, STR(QUESTION)), has_cursor = str_starts(text, STR(CURSOR));
    if (!is_question && !has_cursor && !str_eq(text, STR(NO_READINGS)))
        return false;
    struct member_report *r = find_report(s, roster_find(broker_roster(server_broker(s)), from));
    if (r && is_question) {
        r->has_asked = true;
    } else if (r) {
        r->lacks_readings = !has_cursor;
        vector_reset(&r->committed);
        text = str_cut(text, strlen(CURSOR), text.n);
        for (struct mark m; varint_take(&text, &m.stream) && varint_take(&text, &m.seq);)
            if (m.stream == 0 || vector_raise(&r->committed, m) != ERR_OK)
                break;
    }
    return true;
}

static void
send_cursor(struct server *s, const struct addr *to)
{
    const struct vector *cursor = statistician_finished(s);
    struct buf           text   = {0};
    buf_append(&text, server_keeps_texts(s) ? STR(CURSOR) : STR(NO_READINGS));
    for (uint32_t i = 0; server_keeps_texts(s) && i < cursor->count; i++) {
        varint_append(&text, cursor->at[i].stream);
        varint_append(&text, cursor->at[i].seq);
    }
    server_services(s)->send_frame(s, to, buf_str(&text));
    buf_fini(&text);
}

void
settling_tick(struct server *s)
{
    struct settling *x       = &s->statistician->settling;
    struct vector    settled = {0};
    bool is_needed = server_keeps_texts(s) && (has_setting(s) || server_has_packed_writes(s));
    bool asks =
        is_needed && (mono_reached(server_now(s), x->ask_at) || x->link_ups != server_link_ups(s));
    if (asks) {
        x->ask_at   = mono_after(server_now(s), ASK_MS);
        x->link_ups = server_link_ups(s);
    }
    if (is_needed)
        CHECK(vector_copy(&settled, statistician_finished(s)) == ERR_OK);
    for (int slot = 0; slot < MEMBERS_MAX; slot++) {
        struct member_report *r = find_report(s, slot);
        if (!r)
            continue;
        if (asks)
            server_services(s)->send_frame(s, &r->addr, STR(QUESTION));
        if (r->has_asked)
            send_cursor(s, &r->addr);
        r->has_asked = false;
        vector_lower(&settled, &r->committed);
    }
    if (!vector_covers(&settled, &x->settled) || !vector_covers(&x->settled, &settled))
        server_settle_writes(s, &settled);
    vector_fini(&x->settled);
    x->settled = settled;
}

void
settling_close(struct server *s)
{
    vector_fini(&s->statistician->settling.settled);
    for (int slot = 0; slot < MEMBERS_MAX; slot++)
        vector_fini(&s->statistician->settling.report[slot].committed);
}
