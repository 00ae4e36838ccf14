/* layer.c - every way in which the broker calls this layer; README.md has the overview. */
#include "front/layer.h"
#include "automation/alarms/automation.h"
#include "automation/alarms/flaws.h"
#include "automation/alarms/mutes.h"
#include "automation/alarms/task.h"
#include "automation/health/group_states.h"
#include "automation/health/heartbeat.h"
#include "automation/health/troubles.h"
#include "automation/hooks/hooks.h"
#include "automation/http/routes.h"
#include "automation/sharing/records.h"
#include "base/mem.h"
#include "server/server_private.h"

static enum err
check_options(const struct server *s, struct buf *problem)
{
    enum err e = heartbeat_check(s->config->heartbeat_url, problem);
    if (e == ERR_OK)
        automation_warn_of_flaws(s->config);
    return e;
}

static void
start_alarms(struct server *s)
{
    if (s->engine == &engine_embedded)
        automation_open(s);
    else
        group_states_open(s);
}

static void
on_tick(struct server *s)
{
    mutes_tick(s);
    troubles_tick(s);
}

static void
stop_requests(struct server *s)
{
    hooks_close(s);
    troubles_free(s);
}

static void
free_state(struct server *s)
{
    automation_free(s);
    group_states_close(s);
    mem_free(s->fields);
    s->fields = NULL;
}

const struct layer automation_layer = {
    .name                  = "automation",
    .routes                = &automation_routes,
    .check_options         = check_options,
    .start                 = start_alarms,
    .turn                  = hooks_turn,
    .tick                  = on_tick,
    .on_batch_stored       = hooks_on_batch,
    .session_ref           = TASK_SESSION_REF,
    .on_session_ready      = automation_on_session_ready,
    .stop                  = stop_requests,
    .close                 = free_state,
    .sections              = section_modules,
    .visit_shared_sections = shared_visit,
};
