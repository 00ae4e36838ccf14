#include "front/group_report.h"

#include "core/groups/groups_creations.h"
#include "core/groups/groups_letters.h"
#include "core/types/types_text.h"
#include "front/groups.h"
#include "front/hook_group.h"
#include "front/releases.h"
#include "front/render.h"

#include <stdio.h>

const char *const group_warning_name[GROUP_WARNINGS] = {
    [GROUP_WARNING_LOST] = "lost",           [GROUP_WARNING_RETENTION] = "retention",
    [GROUP_WARNING_LIMIT] = "limit",         [GROUP_WARNING_DEAD] = "dead",
    [GROUP_WARNING_LATE] = "late",           [GROUP_WARNING_DEAD_RETENTION] = "dead_retention",
    [GROUP_WARNING_TOPICS] = "other_topics", [GROUP_WARNING_SKIPPED] = "skipped",
};

bool
group_is_job_queue(const struct group *g)
{
    return !group_belongs_to_hook(g) && !group_of_ledger(g);
}

bool
group_has_figures(const struct group *g)
{
    return group_status(g)->known && !group_status(g)->is_counting;
}

bool
group_has_warning(const struct group *g, enum group_warning w)
{
    return (group_status(g)->warnings | group_creation_warnings(g)) >> w & 1;
}

bool
group_warning_raises_alarm(const struct group *g, enum group_warning w)
{
    return w < GROUP_WARNING_DEAD_RETENTION ||
           (w == GROUP_WARNING_DEAD_RETENTION && group_options_of(g)->alarm_dead);
}

uint64_t
group_waiting_count(const struct group *g)
{
    const struct group_status *s = group_status(g);
    return s->backlog > s->leased + s->retrying ? s->backlog - s->leased - s->retrying : 0;
}

uint64_t
group_oldest_age_ms(const struct group *g, struct wall now)
{
    int64_t oldest_ms = group_status(g)->oldest_ms;
    return oldest_ms > 0 && oldest_ms < now.ms ? (uint64_t)(now.ms - oldest_ms) : 0;
}

void
group_report_warning(const struct group *g, enum group_warning w,
                     char sentence[GROUP_SENTENCE_BYTES])
{
    const struct group_status *s = group_status(g);
    int    bytes = snprintf(sentence, GROUP_SENTENCE_BYTES, "%.*s ", STR_ARG(group_name(g)));
    char  *rest  = sentence + bytes;
    size_t room  = GROUP_SENTENCE_BYTES - (size_t)bytes;
    switch (w) {
    case GROUP_WARNING_LOST:
        snprintf(rest, room,
                 "has lost %llu unfinished job%s so far to retention, expiry or deletion: unless "
                 "that was intended, check its workers, or keep messages for longer",
                 (unsigned long long)s->removed, s->removed == 1 ? "" : "s");
        break;
    case GROUP_WARNING_RETENTION:
        snprintf(rest, room,
                 "will soon lose jobs to retention: check its workers, or raise retention and "
                 "retention-bytes");
        break;
    case GROUP_WARNING_LIMIT:
        snprintf(rest, room,
                 "is at its limit of %d open jobs, and starts no others: find out why they fail or "
                 "wait, or lower its attempts",
                 GROUP_OPEN_MAX);
        break;
    case GROUP_WARNING_DEAD:
        snprintf(rest, room,
                 "has %llu dead letter%s: fix the cause, and run 'hearsay groups retry %.*s'",
                 (unsigned long long)s->dead, s->dead == 1 ? "" : "s", STR_ARG(group_name(g)));
        break;
    case GROUP_WARNING_LATE:
        snprintf(rest, room, "has a job that has waited for more than %llu s: %s",
                 (unsigned long long)group_options_of(g)->alarm_after_ms / 1000,
                 group_is_paused(g) ? "resume the group" : "check its workers");
        break;
    case GROUP_WARNING_DEAD_RETENTION:
        snprintf(rest, room,
                 "will soon lose dead letters to retention: run 'hearsay groups retry %.*s', or "
                 "raise retention and retention-bytes",
                 STR_ARG(group_name(g)));
        break;
    case GROUP_WARNING_TOPICS:
        snprintf(rest, room,
                 "was created twice with different topics or ordered_by, and keeps those of the "
                 "first creation: give the other workers a group of their own");
        break;
    case GROUP_WARNING_SKIPPED:
        snprintf(rest, room,
                 "was created twice, or at a broker that was behind, and has skipped jobs: rewind "
                 "the group to run them, which also repeats finished jobs");
        break;
    case GROUP_WARNINGS:
        break;
    }
}

bool
group_is_pause_ignored(const struct server *s, const struct group *g, char *sentence)
{
    const char *older =
        group_is_paused(g) ? server_find_known_older_member(s, RELEASE_0_5_0) : NULL;
    if (older && sentence)
        snprintf(sentence, GROUP_SENTENCE_BYTES,
                 "%.*s may hand out jobs despite its pause, because %s", STR_ARG(group_name(g)),
                 older);
    return older != NULL;
}

/* No character of a sentence needs an escape. */
static void
render_warning(struct buf *out, uint32_t index, const char *code, const char *sentence)
{
    buf_sayf(out, "%s{\"code\":\"%s\",\"text\":\"The work group %s.\"}",
             index == 0 ? ",\"warnings\":[" : ",", code, sentence);
}

static void
render_warnings(const struct server *s, const struct group *g, struct buf *out)
{
    uint32_t count = 0;
    char     sentence[GROUP_SENTENCE_BYTES];
    for (enum group_warning w = 0; w < GROUP_WARNINGS && group_status(g)->known; w++) {
        if (!group_has_warning(g, w))
            continue;
        group_report_warning(g, w, sentence);
        render_warning(out, count++, group_warning_name[w], sentence);
    }
    if (group_is_pause_ignored(s, g, sentence))
        render_warning(out, count++, "pause", sentence);
    if (count > 0)
        render(out, STR("]"));
}

static void
render_counts(const struct group *g, struct buf *out)
{
    const struct group_status *s = group_status(g);
    char                       time[WALL_TEXT_BYTES];
    render_count(out, "backlog", s->backlog);
    render_count(out, "leased", s->leased);
    render_count(out, "wanted", s->waiting);
    render_count(out, "dead", s->dead);
    render_count(out, "removed", s->removed);
    wall_text((struct wall){s->oldest_ms}, time);
    render_string_or_null(out, "oldest", str_of(s->oldest_ms != 0 ? time : ""));
    render_count(out, "waiting", group_waiting_count(g));
    render_count(out, "retrying", s->retrying);
    render_count(out, "dead_removed", s->dead_removed);
    if (s->dead > 0 && s->newest_dead_ms != 0)
        render_time(out, "newest_dead", (struct wall){(int64_t)s->newest_dead_ms});
    if (s->is_counting)
        render(out, STR(",\"counting\":true"));
}

void
group_report_figures(const struct server *s, const struct group *g, struct buf *out)
{
    if (group_status(g)->known)
        render_counts(g, out);
    render_warnings(s, g, out);
}

void
group_report_all(const struct server *s, struct buf *out)
{
    size_t at = 0, count = 0;
    for (const struct group *g; (g = groups_next(server_groups(s), &at));) {
        if (!group_is_job_queue(g))
            continue;
        buf_sayf(out, "%s{\"group\":\"%.*s\",\"paused\":%s", count++ > 0 ? "," : ",\"groups\":[",
                 STR_ARG(group_name(g)), group_is_paused(g) ? "true" : "false");
        group_report_figures(s, g, out);
        render(out, STR("}"));
    }
    if (count > 0)
        render(out, STR("]"));
}

void
group_report_rates(struct str answers, struct wall now, struct buf *out)
{
    struct group_rate step[GROUP_RATE_STEPS] = {0};
    group_sum_rates(answers, step);
    buf_sayf(out, "\"step_ms\":%d", GROUP_RATE_STEP_MS);
    render_time(out, "time", now);
    render(out, STR(",\"steps\":["));
    size_t first = 0;
    while (first < GROUP_RATE_STEPS && !step[first].has_backlog && step[first].finished == 0 &&
           step[first].failed == 0)
        first++;
    for (size_t i = first; i < GROUP_RATE_STEPS; i++) {
        buf_sayf(out, "%s{\"finished\":%u,\"failed\":%u", i > first ? "," : "", step[i].finished,
                 step[i].failed);
        if (step[i].has_backlog)
            render_count(out, "backlog", step[i].backlog);
        render(out, STR("}"));
    }
    render(out, STR("]"));
}
