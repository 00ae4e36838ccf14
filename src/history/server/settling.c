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
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"
#include "core/types/types_statistics.h"
#include "core/types/vector.h"
#include "front/releases.h"
#include "history/server/offers.h"
#include "history/server/statistics.h"
#include "server/core_access.h"
#include "server/services.h"

enum { ASK_MS = 10000, QUESTION_BYTES_MAX = 4096 };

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
            return "a member lacks the option readings, or has a [topic] section that gives these "
                   "points no statistics: use the same options at all brokers";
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

const char *
settling_find_loss(const struct server *s)
{
    if (mono_reached(server_now(s), s->statistician->settling.loss_until))
        return NULL;
    return "points may be lost: the statistics have missed messages, and with messages = no each "
           "can be a whole write. If you have replaced " STATISTICS_FILE
           ", put the newer file back. If release 0.4.0 has run after a crash, write the points of "
           "the half hour before the crash again";
}

static bool
would_lose_points(const struct config_topics *t, struct str filters)
{
    for (struct str filter; varint_take_text(&filters, &filter) && !filter_problem(filter);) {
        uint32_t i = t->count;
        while (i > 0 && !filter_covers(t->rule[i - 1].filter, filter))
            i--;
        if (i > 0 && !topic_rule_has_statistics(&t->rule[i - 1]))
            return true;
    }
    return false;
}

/* No frame can be sent from an effect, so the next tick answers. */
bool
settling_take_frame(struct server *s, const struct addr *from, struct str text)
{
    bool is_question = str_starts(text, STR(QUESTION)), has_cursor = str_starts(text, STR(CURSOR));
    if (!is_question && !has_cursor && !str_eq(text, STR(NO_READINGS)))
        return false;
    struct member_report *r = find_report(s, roster_find(broker_roster(server_broker(s)), from));
    if (r && is_question) {
        r->has_asked = true;
        r->would_lose_points =
            would_lose_points(&s->config->topics, str_cut(text, strlen(QUESTION), text.n));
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
send_question(struct server *s, const struct addr *to)
{
    struct buf text = {0};
    buf_append(&text, STR(QUESTION));
    for (uint32_t i = 0; i < s->config->topics.count && text.n < QUESTION_BYTES_MAX; i++)
        if (s->config->topics.rule[i].omits_lines)
            varint_append_text(&text, s->config->topics.rule[i].filter);
    server_services(s)->send_frame(s, to, buf_str(&text));
    buf_fini(&text);
}

static void
send_cursor(struct server *s, const struct addr *to, bool keeps_points)
{
    const struct vector *cursor = statistician_finished(s);
    struct buf           text   = {0};
    buf_append(&text, keeps_points ? STR(CURSOR) : STR(NO_READINGS));
    for (uint32_t i = 0; keeps_points && i < cursor->count; i++) {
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
    uint64_t missed = is_needed ? server_statistics_report(s).status.missed : 0;
    if (missed > x->missed)
        x->loss_until = mono_after(server_now(s), HOUR_MS);
    x->missed = missed;
    if (is_needed)
        CHECK(vector_copy(&settled, statistician_finished(s)) == ERR_OK);
    for (int slot = 0; slot < MEMBERS_MAX; slot++) {
        struct member_report *r = find_report(s, slot);
        if (!r)
            continue;
        if (asks)
            send_question(s, &r->addr);
        if (r->has_asked)
            send_cursor(s, &r->addr, server_keeps_texts(s) && !r->would_lose_points);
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
