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
/* To a clock that was never set, all mutes of the past would seem new. */
#define SET_CLOCK_MS INT64_C(1000000000000)

struct timed_mute {
    int64_t     from_ms;
    struct mono seen_at;
};

struct mute_reader {
    const struct server *server;
    struct str           lines, rest;
    int64_t              now_ms;
    struct mute          mute;
    struct timed_mute    timed; /* its `from_ms` is 0 unless `mute` is timed */
};

static struct mute_reader
open_record(const struct server *s, struct str body)
{
    struct mute_reader r = {s, .rest = body, .now_ms = server_wall(s).ms};
    text_next_line(&r.rest, &r.mute.alarm);
    r.lines = r.rest;
    return r;
}

static struct str
find_record(const struct server *s, struct str alarm)
{
    return sections_get(s, SECTION_MUTE, hash64(alarm));
}

static struct timed_mute
find_timing(const struct mute_reader *r, int64_t from_ms)
{
    const struct buf        *all   = &r->server->sections->timed_mutes;
    const struct timed_mute *timed = (const void *)all->p;
    for (size_t i = 0; i < all->n / sizeof *timed; i++)
        if (timed[i].from_ms == from_ms)
            return timed[i];
    return (struct timed_mute){from_ms > r->now_ms + AHEAD_MS_MAX ? from_ms : 0,
                               server_now(r->server)};
}

/* A mute that an unmute has cut short has no time left, however late this broker hears of it. */
static int64_t
find_time_left_ms(const struct mute_reader *r, struct mute_line line)
{
    struct mute_line later;
    for (struct str rest = r->lines; mute_list_next(&rest, &later);)
        if (later.from_ms == line.until_ms && mute_list_covers(later.filter, line.filter))
            return 0;
    return line.until_ms - line.from_ms -
           (int64_t)mono_since(server_now(r->server), r->timed.seen_at);
}

static bool
next_mute(struct mute_reader *r)
{
    for (struct mute_line line; mute_list_next(&r->rest, &line);) {
        r->mute.filter   = line.filter;
        r->mute.until.ms = line.until_ms;
        r->timed =
            line.until_ms > r->now_ms ? find_timing(r, line.from_ms) : (struct timed_mute){0};
        if (r->timed.from_ms != 0)
            r->mute.until.ms = r->now_ms + find_time_left_ms(r, line);
        if (r->timed.from_ms == 0 || r->now_ms >= SET_CLOCK_MS)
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

void
mutes_tick(struct server *s)
{
    struct buf timed = {0};
    if (!s->automation)
        return;
    LIST_EACH(node, &s->sections->records[SECTION_MUTE])
    {
        const struct section_record *record = LIST_OF(node, struct section_record, link);
        struct buf                   ended = {0}, body = {0};
        for (struct mute_reader r = open_record(s, buf_str(&record->body)); next_mute(&r);) {
            if (r.timed.from_ms == 0)
                continue;
            CHECK(buf_add(&timed, (struct str){(const uint8_t *)&r.timed, sizeof r.timed}) ==
                  ERR_OK);
            if (!is_in_force(&r) && ended.n == 0)
                buf_sayf(&ended, "%.*s\n%lld %lld %.*s\n", STR_ARG(r.mute.alarm),
                         (long long)r.timed.from_ms, (long long)r.now_ms, STR_ARG(r.mute.filter));
        }
        if (ended.n > 0 && sections_are_loaded(s) &&
            mutes_merge(s, buf_str(&record->body), buf_str(&ended), &body))
            sections_put(s, SECTION_MUTE, record->id, buf_str(&body), true);
        buf_fini(&ended);
        buf_fini(&body);
    }
    buf_fini(&s->sections->timed_mutes);
    s->sections->timed_mutes = timed;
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
