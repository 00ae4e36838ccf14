/* layer.c - every way in which the broker calls this layer; README.md has the overview. */
#include "front/layer.h"
#include "base/mem.h"
#include "history/http/routes.h"
#include "history/server/statistician_private.h"
#include "history/server/statistics.h"
#include "history/state.h"
#include "history/status.h"
#include "server/embedded/embedded.h"

static void
create_state(struct server *s)
{
    s->history          = mem_new(sizeof *s->history);
    s->history->queries = query_budget_open(s->memory.query_bytes);
}

static enum err
check_options(const struct server *s, struct buf *problem)
{
    const struct config *c = s->config;
    for (uint32_t i = 0; i < c->topics.count; i++) {
        const struct topic_rule *rule = &c->topics.rule[i];
        const char              *need = NULL;
        if (s->engine != &engine_embedded)
            need = "the engine embedded, since jetstream keeps no readings: remove the line";
        else if (!str_starts(rule->filter, STR(INFLUX_TOPIC_PREFIX)))
            need = "a filter such as $influx/DATABASE/#: for other topics, use keep = 1";
        else if (c->readings == 0 || c->statistics == 0)
            need = "the option readings, which keeps the points: set it at all brokers";
        else if (!rule->store || rule->statistics == TOPIC_STATISTICS_NO)
            need = "statistics, which keep the points: remove store = no and statistics = no";
        if (rule->omits_lines && need) {
            buf_sayf(problem, "[topic \"%.*s\"]: messages = no needs %s", STR_ARG(rule->filter),
                     need);
            return ERR_INVALID;
        }
    }
    return ERR_OK;
}

static enum err
load_files(struct server *s, struct buf *problem)
{
    enum err e = statistician_open(s, problem);
    return e == ERR_OK ? renaming_open(s, problem) : e;
}

/* Before any link opens, the file has to note that the broker began empty. */
static void
commit_start(struct server *s)
{
    if (s->statistician)
        statistician_commit_soon(s);
}

static void
run_tick(struct server *s)
{
    const struct embedded *e = s->embedded;
    bool has_room = (e->disk.has_room && !e->disk.is_scarce) || e->deleting.awaits_statistics;
    if (s->statistician)
        statistician_tick(s, has_room, e->disk.free_bytes);
    query_budget_tick(s->history->queries);
}

static void
review_limits(struct server *s)
{
    statistician_review_limits(s, s->reloads.shrinks_statistics);
    query_budget_resize(s->history->queries, s->memory.query_bytes);
}

static void
free_state(struct server *s)
{
    statistician_close(s);
    renaming_fini(&s->history->renaming);
    query_budget_close(s->history->queries);
    mem_free(s->history);
    s->history = NULL;
}

const struct layer history_layer = {
    .name             = "history",
    .routes           = &history_routes,
    .create           = create_state,
    .check_options    = check_options,
    .prepare_folder   = statistician_unpack_backup,
    .load             = load_files,
    .start            = commit_start,
    .turn             = statistician_review_history,
    .tick             = run_tick,
    .apply_options    = statistician_apply_options,
    .on_reloaded      = review_limits,
    .on_batch_stored  = statistician_on_batch,
    .on_overdue_hold  = statistician_on_overdue_hold,
    .record_prefix    = RENAME_RECORDS,
    .on_record        = renaming_on_record,
    .frame_prefix     = STATISTICS_FRAME,
    .on_frame         = statistician_on_frame,
    .deletions        = &history_deletions,
    .stop_threads     = statistician_stop,
    .close            = free_state,
    .find_unreadiness = server_history_problem,
    .find_fault       = history_find_fault,
    .render_status    = history_render_status,
    .render_metrics   = history_render_metrics,
    .has_statistics   = statistician_is_on,
};
