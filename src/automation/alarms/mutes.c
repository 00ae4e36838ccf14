#include "automation/alarms/mutes.h"

#include "base/hash.h"
#include "base/text.h"
#include "core/topics/alarm_topic.h"
#include "front/access.h"
#include "front/releases.h"
#include "automation/alarms/automation.h"
#include "automation/alarms/mute_list.h"
#include "server/sections/sections.h"
#include "server/server_private.h"
#include "server/services.h"

#include <stdio.h>

/* A mute that begins further in the future comes from a wrong clock, and might last for years. */
enum { AHEAD_MS_MAX = 3600000 };

struct mute_reader {
    struct str  rest;
    int64_t     now_ms;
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
next_mute(struct mute_reader *r)
{
    for (struct mute_line line; mute_list_next(&r->rest, &line);) {
        r->mute.filter   = line.filter;
        r->mute.until.ms = line.until_ms;
        if (line.from_ms <= r->now_ms + AHEAD_MS_MAX)
            return true;
    }
    return false;
}

static bool
is_in_force(const struct mute_reader *r)
{
    return r->mute.until.ms > r->now_ms;
}

struct wall
mutes_end(const struct server *s, struct str alarm, struct str topic)
{
    struct wall end = {0};
    for (struct mute_reader r = open_record(s, find_record(s, alarm)); next_mute(&r);)
        if (r.mute.until.ms > end.ms && mute_list_covers(r.mute.filter, topic))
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
save_change(struct server *s, struct mute m)
{
    struct buf body = {0};
    mute_list_change(find_record(s, m.alarm), m.alarm,
                     (struct mute_line){server_wall(s).ms, m.until.ms, m.filter}, &body);
    sections_put(s, SECTION_MUTE, hash64(m.alarm), buf_str(&body), true);
    sections_flush(s);
    buf_fini(&body);
}

enum err
server_mute(struct server *s, struct mute wanted)
{
    uint32_t others = 0, replaced = 0;
    enum err e = check_change(s, wanted.alarm);
    if (e != ERR_OK || server_find_known_older_member(s, RELEASE_0_4_0))
        return e != ERR_OK ? e : ERR_REFUSED;
    for (struct mute_reader r = open_record(s, find_record(s, wanted.alarm)); next_mute(&r);) {
        bool is_covered = mute_list_covers(wanted.filter, r.mute.filter);
        others += is_in_force(&r) && !is_covered;
        replaced += is_in_force(&r) && is_covered;
    }
    if (others >= MUTES_MAX && replaced == 0) /* a merge may have passed the limit */
        return ERR_LIMIT;
    save_change(s, wanted);
    return ERR_OK;
}

enum err
server_unmute(struct server *s, struct str alarm, struct str filter)
{
    enum err e = check_change(s, alarm);
    if (e != ERR_OK)
        return e;
    for (struct mute_reader r = open_record(s, find_record(s, alarm)); next_mute(&r);)
        if (is_in_force(&r) && !mute_list_covers(filter, r.mute.filter) &&
            mute_list_covers(r.mute.filter, filter))
            return ERR_INVALID;
    save_change(s, (struct mute){alarm, filter, {0}});
    return ERR_OK;
}

bool
mutes_merge(const struct server *s, struct str winner, struct str loser, struct buf *out)
{
    return mute_list_merge(winner, loser, server_wall(s).ms + AHEAD_MS_MAX, out);
}

void
mutes_remove(struct server *s, struct str alarm)
{
    sections_put(s, SECTION_MUTE, hash64(alarm), STR(""), true);
}
