#include "server/automation/mutes.h"

#include "base/hash.h"
#include "base/text.h"
#include "core/topics/alarm_topic.h"
#include "core/topics/filter_cover.h"
#include "front/access.h"
#include "front/releases.h"
#include "server/automation/automation.h"
#include "server/sections/sections.h"
#include "server/server_private.h"
#include "server/services.h"

#include <stdio.h>

/* A mute that begins further in the future comes from a wrong clock, and might last for years. */
enum { AHEAD_MS_MAX = 3600000 };

struct mute_reader {
    struct str  rest;
    int64_t     now_ms, from_ms;
    struct mute mute;
};

static struct mute_reader
open_record(const struct server *s, struct str body)
{
    struct mute_reader r = {.rest = body, .now_ms = server_wall(s).ms};
    text_next_line(&r.rest, &r.mute.alarm);
    return r;
}

static struct str
find_record(const struct server *s, struct str alarm)
{
    return sections_get(s, SECTION_MUTE, hash64(alarm));
}

static bool
take_time(struct str *line, int64_t *ms)
{
    uint64_t number   = 0;
    size_t   blank    = str_index(*line, ' ');
    bool     is_valid = str_to_u64(str_cut(*line, 0, blank), &number) && number <= INT64_MAX / 2;
    *line             = str_cut(*line, blank + 1, line->n);
    *ms               = (int64_t)number;
    return is_valid;
}

static bool
next_mute(struct mute_reader *r)
{
    struct str *line = &r->mute.filter;
    while (text_next_line(&r->rest, line))
        if (take_time(line, &r->from_ms) && take_time(line, &r->mute.until.ms) &&
            r->from_ms <= r->now_ms + AHEAD_MS_MAX && (line->n == 0 || !filter_problem(*line)))
            return true;
    return false;
}

static bool
is_in_force(const struct mute_reader *r)
{
    return r->mute.until.ms > r->now_ms;
}

static bool
covers(struct str wide, struct str filter)
{
    return wide.n == 0 || (filter.n > 0 && filter_covers(wide, filter));
}

struct wall
mutes_end(const struct server *s, struct str alarm, struct str topic)
{
    struct wall end = {0};
    for (struct mute_reader r = open_record(s, find_record(s, alarm)); next_mute(&r);)
        if (r.mute.until.ms > end.ms && covers(r.mute.filter, topic))
            end = r.mute.until;
    return end;
}

uint64_t
mutes_version(const struct server *s, struct str alarm)
{
    uint64_t version = hash64(find_record(s, alarm));
    for (struct mute_reader r = open_record(s, find_record(s, alarm)); next_mute(&r);)
        version += is_in_force(&r);
    return version;
}

void
server_visit_mutes(const struct server *s, void (*visit)(void *ctx, struct mute m), void *ctx)
{
    if (!s->automation)
        return;
    LIST_EACH(node, &s->sections->records[SECTION_MUTE])
    {
        struct str body = buf_str(&LIST_OF(node, struct section_record, link)->body);
        for (struct mute_reader r = open_record(s, body); next_mute(&r);)
            if (is_in_force(&r) && config_section_is_name(r.mute.alarm))
                visit(ctx, r.mute);
    }
}

/* ---- changes ---- */

static enum err
check_change(struct server *s, struct str alarm)
{
    char topic[sizeof ALARM_TOPICS "/x" + SECTION_NAME_BYTES_MAX];
    snprintf(topic, sizeof topic, ALARM_TOPICS "%.*s/x", STR_ARG(alarm));
    if (s->automation && !sections_are_loaded(s))
        return ERR_UNAVAILABLE;
    if (!config_section_is_name(alarm) || !server_is_alarm_topic(s, str_of(topic)))
        return ERR_NOTFOUND;
    return server_services(s)->can_store(s) ? ERR_OK : ERR_FULL;
}

static void
write_line(struct buf *body, int64_t from_ms, struct mute m)
{
    buf_sayf(body, "%lld %lld %.*s\n", (long long)from_ms, (long long)m.until.ms,
             STR_ARG(m.filter));
}

/* Frees the body.  It is saved only if `e` is OK. */
static enum err
finish_change(struct server *s, struct str alarm, struct buf *body, enum err e)
{
    if (e == ERR_OK) {
        sections_put(s, SECTION_MUTE, hash64(alarm), buf_str(body), true);
        sections_flush(s);
    }
    buf_fini(body);
    return e;
}

enum err
server_mute(struct server *s, struct mute wanted)
{
    struct buf body  = {0};
    uint32_t   count = 1;
    enum err   e     = check_change(s, wanted.alarm);
    if (e != ERR_OK || server_find_known_older_member(s, RELEASE_0_4_0))
        return e != ERR_OK ? e : ERR_REFUSED;
    const struct mute_reader first = open_record(s, find_record(s, wanted.alarm));
    buf_sayf(&body, "%.*s\n", STR_ARG(wanted.alarm));
    write_line(&body, first.now_ms, wanted);
    for (struct mute_reader r = first; next_mute(&r);)
        count += is_in_force(&r) && !covers(wanted.filter, r.mute.filter);
    e = count > MUTES_MAX ? ERR_LIMIT : ERR_OK;
    for (struct mute_reader r = first; next_mute(&r);)
        if (!covers(wanted.filter, r.mute.filter) && (is_in_force(&r) || count++ < MUTES_MAX))
            write_line(&body, r.from_ms, r.mute);
    return finish_change(s, wanted.alarm, &body, e);
}

enum err
server_unmute(struct server *s, struct str alarm, struct str filter)
{
    struct buf body = {0};
    enum err   e    = check_change(s, alarm);
    if (e != ERR_OK)
        return e;
    buf_sayf(&body, "%.*s\n", STR_ARG(alarm));
    for (struct mute_reader r = open_record(s, find_record(s, alarm)); next_mute(&r);) {
        if (is_in_force(&r) && covers(filter, r.mute.filter))
            r.mute.until.ms = r.now_ms;
        else if (is_in_force(&r) && covers(r.mute.filter, filter))
            e = ERR_INVALID;
        write_line(&body, r.from_ms, r.mute);
    }
    return finish_change(s, alarm, &body, e);
}

void
mutes_remove(struct server *s, struct str alarm)
{
    sections_put(s, SECTION_MUTE, hash64(alarm), STR(""), true);
}
