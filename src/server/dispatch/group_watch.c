#include "server/dispatch/group_watch.h"

#include "front/group_report.h"
#include "server/dispatch/dispatch.h"

enum { REPEAT_MS = 60000 }; /* a group gets at most one line of each kind in this time */

static void
log_warnings(const struct server *s, struct group *g)
{
    const struct group_status *status = group_status(g);
    struct group_logged       *logged = group_logged(g);
    char                       sentence[GROUP_SENTENCE_BYTES];
    for (enum group_warning w = 0; w < GROUP_WARNINGS; w++) {
        uint64_t level = !group_has_warning(g, w)  ? 0
                         : w == GROUP_WARNING_LOST ? status->removed
                         : w == GROUP_WARNING_DEAD ? status->dead
                                                   : 1;
        if (level > logged[w].level) {
            if (!mono_reached(server_now(s), logged[w].quiet_until))
                continue;
            group_report_warning(g, w, sentence);
            tracef(TRACE_WARN, "the work group %s", sentence);
            logged[w].quiet_until = mono_after(server_now(s), REPEAT_MS);
        }
        logged[w].level = level;
    }
}

static void
log_ignored_pause(const struct server *s, struct group *g)
{
    char sentence[GROUP_SENTENCE_BYTES];
    bool is_ignored = group_is_pause_ignored(s, g, sentence);
    if (is_ignored && group_logged(g)[GROUP_LOGGED_PAUSE].level == 0)
        tracef(TRACE_WARN, "the work group %s", sentence);
    group_logged(g)[GROUP_LOGGED_PAUSE].level = is_ignored;
}

/* Partial figures would look like a queue that empties and fills again. */
static struct group *
next_counted(const struct server *s, size_t *at)
{
    for (struct group *g; (g = groups_next(server_groups(s), at));)
        if (group_has_figures(g) && group_is_job_queue(g))
            return g;
    return NULL;
}

void
group_watch_log(struct server *s)
{
    size_t at = 0;
    for (struct group *g; (g = next_counted(s, &at));)
        log_warnings(s, g);
    at = 0;
    for (struct group *g; (g = groups_next(server_groups(s), &at));)
        log_ignored_pause(s, g);
}

void
group_watch_render_metrics(const struct server *s, struct buf *out)
{
    size_t at = 0;
    if (groups_count(server_groups(s)) == 0)
        return;
#define METRIC(name, type, value, help)                                                            \
    buf_sayf(out, "# HELP hearsay_" #name " " help "\n# TYPE hearsay_" #name " " #type "\n");      \
    at = 0;                                                                                        \
    for (const struct group *g; (g = next_counted(s, &at));)                                       \
        buf_sayf(out, "hearsay_" #name "{group=\"%.*s\"} %llu\n", STR_ARG(group_name(g)),          \
                 (unsigned long long)(value));
#include "server/dispatch/group_metrics.def"
#undef METRIC
}
