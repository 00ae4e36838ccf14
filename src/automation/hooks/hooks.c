#include "automation/hooks/hooks.h"

#include "base/mem.h"
#include "core/types/vector.h"
#include "front/hook_group.h"
#include "io/http_client.h"
#include "server/dispatch/dispatch.h"
#include "automation/hooks/hook_queue.h"
#include "automation/hooks/hook_flaps.h"
#include "automation/hooks/hook_sender.h"
#include "automation/hooks/hook_tester.h"
#include "server/sections/reconciler.h"
#include "server/sections/runner.h"
#include "server/sections/start.h"
#include "automation/sharing/records.h"

#include <stdio.h>

#define KIND "hook"

enum {
    HOOKS_MAX      = 64,
    WINDOW_SUM_MAX = 2000, /* parallel times batch, over all hooks */
    MERGE_ROOM_MAX = 900,  /* with the other leases of its hook, about one full request */
    DEFINE_MS      = 1000, /* a definition that has not taken effect is repeated after this time */
    WARNING_MS     = 60000,
    /* A coordinator that hands out messages sends a status each second. */
    STATUS_AGE_MS_MAX = 10000,
};
static_assert(2 * WINDOW_SUM_MAX + HOOKS_MAX * HOOK_LOOKAHEAD < GROUP_LEASES_MAX,
              "hooks that are all down must leave some leases to clients");

struct hooks {
    struct list        all;
    struct hook_tester tester;
};

struct hook {
    struct list          link;
    struct server       *server;
    struct hook_options *options;
    struct hook_sender  *sender;
    struct runner       *runner;
    struct connector     connector;
    char                 group_name[GROUP_NAME_BYTES_MAX + 1];
    enum hook_duty       duty;

    /* While the group is being created or changed. */
    struct loop_timer define_timer;
    bool              has_start; /* the next two stay fixed, however long the creation takes */
    struct vector     start;
    struct wall       since;

    const char *obstacle; /* why the hook cannot work whatever its endpoint does, or NULL */
    struct wall obstacle_time;
    /* Messages that were lost while this broker ran the hook, how many of them the log has
     * reported, and the group's own count when it was last read. */
    uint64_t    removed, removed_logged, removed_in_group;
    struct mono removed_warning_at;
};

#define HOOK_OF(node) LIST_OF(node, struct hook, link)

static struct group *
find_group(const struct hook *h)
{
    return groups_find(server_groups(h->server), str_of(h->group_name));
}

static uint64_t
group_id_of(const struct hook *h)
{
    return hash64(str_of(h->group_name));
}

/* ---- the group ---- */

/* Returns true if the hook's group now has another name than before. */
static bool
choose_group_name(struct hook *h)
{
    const struct group *g = h->group_name[0] != '\0' ? find_group(h) : NULL;
    char                usual[sizeof h->group_name], spare[sizeof h->group_name];
    if (g && group_belongs_to_hook(g))
        return false;
    snprintf(usual, sizeof usual, HOOK_GROUP_PREFIX "%s", h->options->section->name);
    snprintf(spare, sizeof spare, HOOK_SPARE_PREFIX "%s", h->options->section->name);
    const struct group *usual_group = groups_find(server_groups(h->server), str_of(usual));
    const struct group *spare_group = groups_find(server_groups(h->server), str_of(spare));
    bool                is_spare    = spare_group && group_belongs_to_hook(spare_group);
    if (usual_group)
        is_spare = !group_belongs_to_hook(usual_group);
    if (strcmp(h->group_name, is_spare ? spare : usual) == 0)
        return false;
    memcpy(h->group_name, is_spare ? spare : usual, sizeof h->group_name);
    if (is_spare)
        tracef(TRACE_INFO, "hook %s: its work group is %s, because a client has made %s",
               h->options->section->name, spare, usual);
    return true;
}

/* The sender limits its own leases, so `in_flight` only has to be large enough. */
static struct group_options
make_group_options(const struct hook_options *o)
{
    return (struct group_options){.lease_ms   = HOOK_LEASE_MS,
                                  .retry_ms   = o->retry_ms,
                                  .attempts   = o->attempts,
                                  .in_flight  = GROUP_OPEN_MAX / 2,
                                  .ordered_by = o->ordered_by};
}

static bool
matches_section(const struct hook *h, const struct group *g)
{
    struct group_options wanted = make_group_options(h->options);
    return memcmp(&wanted, group_options_of(g), sizeof wanted) == 0 &&
           str_eq(group_filter(g), buf_str(&h->options->filters));
}

static void
fix_start(struct hook *h)
{
    vector_reset(&h->start);
    if (dispatch_is_group_damaged(h->server, h->group_name)) {
        tracef(TRACE_WARN,
               "hook %s: its work group is damaged, so it may post all messages that the log still "
               "has; check the disk",
               h->options->section->name);
        h->since = (struct wall){0};
        return;
    }
    if (!hook_options_starts_at_latest(h->options, server_wall(h->server), &h->since))
        return;
    struct start start;
    start_read(h->server, group_id_of(h), true, &start);
    vector_fini(&h->start);
    h->start = start.cursor;
}

static void
define_group(struct hook *h, bool is_new)
{
    const struct group_definition definition = {.name    = str_of(h->group_name),
                                                .filter  = buf_str(&h->options->filters),
                                                .options = make_group_options(h->options),
                                                .start   = is_new ? &h->start : NULL,
                                                .since   = h->since};
    if (dispatch_define_group(h->server, &definition) != ERR_BUSY)
        loop_timer_set(h->server->loop, &h->define_timer,
                       mono_after(server_now(h->server), DEFINE_MS));
}

/* A hook does not wait for a hanging disk, since it has to post the alarm about that disk. */
static bool
lacks_disk(const struct server *s)
{
    return !server_services(s)->can_store(s) || server_readiness(s).disk_hangs;
}

static const char *
find_obstacle(const struct hook *h, const struct group *g)
{
    const struct server *s = h->server;
    if (g && !group_belongs_to_hook(g))
        return "clients' work groups have both names that it can use, hook.NAME and hook_.NAME: "
               "remove one, or rename the hook";
    if (!g && groups_count(server_groups(s)) >= GROUPS_MAX)
        return "it needs a work group, and there are 1000 already: remove some";
    if (!server_may_group(s))
        return GROUP_OLDER_BROKER;
    if (h->options->topic.count > 1 && server_broker(s) && !broker_may_alarm(server_broker(s)))
        return "a broker of the cluster runs an older release, in which a hook has one topic: "
               "upgrade that broker";
    if (s->facts.engine.lacks[FEATURE_GROUPS])
        return s->facts.engine.lacks[FEATURE_GROUPS];
    if (lacks_disk(s))
        return s->engine != &engine_embedded
                   ? "the NATS servers cannot store its progress: see 'hearsay status'"
                   : "the disk is full, fails or hangs, so its progress cannot be stored: check "
                     "the disk";
    return NULL;
}

/* The group's count begins anew with each coordinator, so it can also fall. */
static void
count_removed(struct hook *h, const struct group *g)
{
    struct mono now   = server_now(h->server);
    uint64_t    count = group_status(g)->removed;
    if (count > h->removed_in_group && runner_is_here(h->runner))
        h->removed += count - h->removed_in_group;
    h->removed_in_group = count;
    if (h->removed == h->removed_logged || !mono_reached(now, h->removed_warning_at))
        return;
    tracef(TRACE_WARN,
           "hook %s: %llu messages expired or were removed before they could be posted. If "
           "retention removed them, keep messages for longer",
           h->options->section->name, (unsigned long long)(h->removed - h->removed_logged));
    h->removed_logged     = h->removed;
    h->removed_warning_at = mono_after(now, WARNING_MS);
}

/* Creates or changes the group if necessary, and returns what the sender should do meanwhile. */
static enum hook_duty
prepare_group(struct hook *h)
{
    struct server      *s         = h->server;
    const struct group *g         = find_group(h);
    bool                runs_here = runner_is_here(h->runner);
    /* A broker that still fetches old messages does not know which one is the latest. */
    if (server_stop_phase(s) != STOP_NONE || !server_has_caught_up(s) ||
        (!g && !server_readiness(s).has_caught_up))
        return DUTY_GIVE_UP;

    bool is_missing = !g || !group_belongs_to_hook(g);
    if (is_missing && !h->has_start)
        fix_start(h);
    h->has_start = is_missing;

    const char *obstacle = find_obstacle(h, g);
    if (obstacle && obstacle != h->obstacle) {
        tracef(TRACE_WARN, "hook %s: paused here, because %s", h->options->section->name, obstacle);
        h->obstacle_time = server_wall(s);
    }
    h->obstacle = obstacle;
    if (obstacle)
        return runs_here && lacks_disk(s) ? DUTY_NO_DISK : DUTY_GIVE_UP;

    if (g && matches_section(h, g)) {
        loop_timer_stop(s->loop, &h->define_timer);
        count_removed(h, g);
        return !runs_here                           ? DUTY_GIVE_UP
               : start_must_wait(s, group_id_of(h)) ? DUTY_WAIT
                                                    : DUTY_SEND;
    }
    if ((!g || runs_here) && h->define_timer.slot == 0)
        define_group(h, !g);
    return g && runs_here ? DUTY_WAIT : DUTY_GIVE_UP;
}

/* Divides the leases that the windows of all hooks leave over among the hooks with `merge`. */
static void
share_merge_room(struct server *s)
{
    int64_t spare = 2 * WINDOW_SUM_MAX + HOOKS_MAX * HOOK_LOOKAHEAD, count = 0;
    LIST_EACH(node, &s->hooks->all)
    {
        const struct hook_options *o = HOOK_OF(node)->options;
        spare -= (int64_t)(2 * o->parallel * hook_options_batch_size(o) + HOOK_LOOKAHEAD);
        count += o->merges;
    }
    int64_t  share = count > 0 && spare > count ? spare / count : 1;
    uint32_t room  = share < MERGE_ROOM_MAX ? (uint32_t)share : MERGE_ROOM_MAX;
    LIST_EACH(node, &s->hooks->all)
    {
        hook_sender_set_merge_room(HOOK_OF(node)->sender,
                                   HOOK_OF(node)->options->merges ? room : 0);
    }
}

void
hooks_turn(struct server *s)
{
    if (!s->hooks)
        return;
    LIST_EACH(node, &s->hooks->all)
    {
        struct hook *h = HOOK_OF(node);
        if (choose_group_name(h)) {
            hook_sender_free(h->sender);
            h->sender = hook_sender_new(s, h->group_name, h->options);
            share_merge_room(s);
        }
        h->duty = prepare_group(h);
        hook_sender_turn(h->sender, h->duty);
    }
}

void
hooks_on_batch(struct server *s, struct batch *batch, uint64_t lsn)
{
    (void)lsn;
    if (!s->hooks)
        return;
    LIST_EACH(node, &s->hooks->all)
    {
        hook_sender_on_batch(HOOK_OF(node)->sender, batch);
    }
}

enum err
server_post_sample(struct conn *c, const struct hook_sample *sample, hook_sample_done *done,
                   const char **why)
{
    *why = "this broker has no hook of this name that works: see 'hearsay status'";
    if (!c->server->hooks)
        return ERR_NOTFOUND;
    LIST_EACH(node, &c->server->hooks->all)
    {
        struct hook *h = HOOK_OF(node);
        if (str_eq(sample->hook, str_of(h->options->section->name)))
            return hook_tester_post(&c->server->hooks->tester, h->options, c, sample, done, why);
    }
    return ERR_NOTFOUND;
}

/* Returns why messages do not reach the hook although it asks for them, or NULL. */
static const char *
find_starvation(const struct server *s, const struct group *g)
{
    if (server_readiness(s).are_jobs_late)
        return "its messages are late, because this broker or the coordinator is behind: check "
               "its network and its disk";
    if (mono_since(server_now(s), group_status(g)->arrived_at) > STATUS_AGE_MS_MAX)
        return "no coordinator hands out its messages: look for a member that is not able";
    return NULL;
}

static void
report_hook(void *ctx, struct connector_report *report)
{
    const struct hook  *h = ctx;
    const struct group *g = find_group(h);
    report->kind          = KIND;
    report->name          = h->options->section->name;
    report->target        = h->options->target;
    report->broker        = runner_origin(h->runner);
    report->removed       = h->removed;
    hook_sender_report(h->sender, report);
    if (g && group_belongs_to_hook(g)) {
        if (group_status(g)->backlog > report->backlog) /* the status may be a second old */
            report->backlog = group_status(g)->backlog;
        if (!group_status(g)->known && report->state == CONNECTOR_UP)
            report->state = CONNECTOR_STARTING;
        /* An all-clear that waits on purpose is no lag, and only the sender can tell. */
        const struct wall oldest = {group_status(g)->oldest_ms};
        if (!h->options->merges || (runner_is_here(h->runner) && h->duty != DUTY_SEND) ||
            server_wall(h->server).ms - oldest.ms > HOOK_FLAPS_WAIT_MS_MAX)
            hook_report_waiting_message(report, oldest);
    }
    if (!runner_is_here(h->runner)) {
        bool is_elsewhere =
            report->broker.n > 0 && !str_eq(report->broker, server_origin(h->server));
        report->state = is_elsewhere ? CONNECTOR_STANDBY : CONNECTOR_STARTING;
    } else if (h->obstacle) {
        report->state           = CONNECTOR_PAUSED;
        report->last_error      = h->obstacle;
        report->last_error_time = h->obstacle_time;
    } else if (h->duty != DUTY_SEND) {
        report->state = CONNECTOR_STARTING;
    } else if (g && report->state == CONNECTOR_UP && find_starvation(h->server, g)) {
        report->state           = CONNECTOR_PAUSED;
        report->last_error      = find_starvation(h->server, g);
        report->last_error_time = server_wall(h->server);
    }
}

/* ---- adding, changing and removing hooks ---- */

static void
on_define_timer(void *loop)
{
    loop_touch(loop);
}

static void
on_runner_changed(void *ctx, bool runs_here)
{
    struct hook *h = ctx;
    tracef(TRACE_INFO, "hook %s: this broker %s it", h->options->section->name,
           runs_here ? "runs" : "no longer runs");
    if (runs_here) /* the endpoint may have recovered while another broker ran the hook */
        hook_sender_configure(h->sender, h->options);
    loop_again(h->server->loop);
}

static struct hook *
add_hook(struct server *s, struct hook_options *options)
{
    struct hook *h = mem_new(sizeof *h);
    h->server      = s;
    h->options     = options;
    h->duty        = DUTY_GIVE_UP;
    choose_group_name(h);
    h->sender       = hook_sender_new(s, h->group_name, options);
    h->runner       = runner_new(s, KIND, options->section->name, on_runner_changed, h);
    h->connector    = (struct connector){.report = report_hook, .ctx = h};
    h->define_timer = (struct loop_timer){.fire = on_define_timer, .ctx = s->loop};
    vector_init(&h->start);
    server_add_connector(s, &h->connector);
    list_push_back(&s->hooks->all, &h->link);
    share_merge_room(s);
    if (hook_options_starts_at_latest(options, server_wall(s), &h->since) &&
        !dispatch_is_group_damaged(s, h->group_name))
        start_note_section(s, group_id_of(h), find_group(h));
    return h;
}

static void
free_hook(struct hook *h)
{
    list_remove(&h->link);
    server_remove_connector(&h->connector);
    loop_timer_stop(h->server->loop, &h->define_timer);
    runner_free(h->runner);
    hook_sender_free(h->sender);
    hook_options_free(h->options);
    vector_fini(&h->start);
    mem_free(h);
}

static void *
prepare_hook(const struct server *s, struct config_section *section, struct buf *problem)
{
    (void)s;
    return hook_options_read(section, problem);
}

static void
discard_hook(void *options)
{
    hook_options_free(options);
}

static const char *
check_limits(const struct section_plan *plan)
{
    uint64_t count = 0, window_sum = 0;
    for (uint32_t i = 0; i < plan->sections.count; i++) {
        if (plan->at[i].module != &hook_module)
            continue;
        const struct hook_options *o = plan->at[i].prepared;
        window_sum += o->parallel * hook_options_batch_size(o);
        count++;
    }
    if (count > HOOKS_MAX)
        return "a broker can have 64 hooks: remove some, or move them to another broker";
    if (window_sum > WINDOW_SUM_MAX)
        return "parallel times batch, added up over all hooks, is more than 2000: lower them";
    return http_client_load();
}

static void *
apply_hook(struct server *s, void *running, void *options)
{
    struct hook *h = running;
    if (!s->hooks) {
        s->hooks = mem_new(sizeof *s->hooks);
        list_init(&s->hooks->all);
    }
    const struct hook_options *o = options;
    if (o->when || o->body || o->query)
        fields_obtain_cache(&s->fields);
    expression_use_cache(o->when, &s->fields);
    expression_use_cache(o->body, &s->fields);
    expression_use_cache(o->query, &s->fields);
    if (!h)
        return add_hook(s, options);
    hook_sender_configure(h->sender, options);
    hook_options_free(h->options);
    h->options = options;
    share_merge_room(s);
    return h;
}

static void
remove_hook(struct server *s, void *running)
{
    struct hook *h = running;
    tracef(TRACE_INFO, "hook %s: removed; the group %s keeps its position",
           h->options->section->name, h->group_name);
    if (!find_group(h))
        start_close(s, group_id_of(h));
    free_hook(h);
    share_merge_room(s);
}

/* With hooks_turn(), a new hook starts before the next publish. */
const struct section_module hook_module = {KIND,
                                           prepare_hook,
                                           discard_hook,
                                           apply_hook,
                                           remove_hook,
                                           hooks_turn,
                                           check_limits,
                                           .options     = hook_option_table,
                                           .reads_files = true};

void
hooks_close(struct server *s)
{
    if (!s->hooks)
        return;
    LIST_EACH(node, &s->hooks->all)
    {
        free_hook(HOOK_OF(node));
    }
    hook_tester_fini(&s->hooks->tester);
    mem_free(s->hooks);
    s->hooks = NULL;
}
