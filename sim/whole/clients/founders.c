/* The clients of the faults `twin_group` and `lost_group`, which create one work group at two
 * brokers, and the two rules about such groups.
 *
 * All these groups read the topic "task".  Some have workers from their creation on, and the others
 * are worked off only at the end of the run. */
#include "sim/whole/clients/cast.h"

#include "base/mem.h"

#include <sqlite3.h>
#include <stdio.h>

enum { GROUPS_MAX = 4, CREATIONS = 2, TASKS_MAX = 2000, ANSWER_MS = 15000, OLD_TASKS = 5 };

struct task {
    int64_t  sent_at, acknowledged_at;
    uint32_t broker;
    bool     is_gone; /* a disk or retention has taken it, which other rules look after */
};

struct founder {
    struct founded *group;
    struct caller   caller;
    bool            is_earliest, has_workers;
    bool            has_restarted; /* its broker may be behind */
    int64_t         sent_at, answered_at;
    char            ids[1024];
};

struct founded {
    uint32_t       index, founder_count;
    bool           is_restored; /* the second broker comes from a backup */
    struct founder founders[CREATIONS];
    int64_t        last_taken_at[TASKS_MAX]; /* 0: never */
};

static struct {
    struct caller  poster;
    struct task    tasks[TASKS_MAX];
    uint32_t       task_count, group_count;
    struct founded groups[GROUPS_MAX];
} run;

/* ---- tasks ---- */

static void
on_posted(void *unused)
{
    (void)unused;
    if (run.poster.status == 201)
        run.tasks[run.task_count - 1].acknowledged_at = cast_now();
}

static void
post_task(void *unused)
{
    char body[16];
    (void)unused;
    if (run.poster.is_waiting || run.task_count == TASKS_MAX)
        return;
    struct task *t = &run.tasks[run.task_count];
    *t             = (struct task){cast_now(), NEVER, cast_any_broker(), false};
    snprintf(body, sizeof body, "%u", run.task_count++);
    caller_request(&run.poster, t->broker, "POST /topics/task", str_of(body), 1000);
}

void
troupe_founders(void)
{
    caller_init(&run.poster, "taskmaster", SITE_OUTSIDE, on_posted, NULL);
    run.poster.secret = cast.secret;
    for (uint32_t i = 0; i < OLD_TASKS; i++) {
        post_task(NULL);
        caller_await(&run.poster);
    }
    cast_repeat(50, 400, post_task, NULL);
}

/* ---- founders, which go on as workers ---- */

/* Notes the jobs in the answer of a take, and writes the call that finishes them. */
static bool
note_jobs(struct founded *g, const struct caller *c, char *request, size_t room)
{
    int      length = snprintf(request, room, "POST /groups/twin%u/done?id=", g->index);
    uint32_t i      = 0;
    for (uint64_t number; str_to_u64(caller_member(c, "messages.%u.body", i), &number); i++) {
        g->last_taken_at[number] = cast_now();
        length += snprintf(request + length, room - (size_t)length, "%s%.*s", i > 0 ? "," : "",
                           STR_ARG(caller_member(c, "messages.%u.id", i)));
    }
    return i > 0;
}

static void
send_take(const struct founded *g, struct caller *c, uint32_t broker)
{
    char request[64];
    snprintf(request, sizeof request, "POST /groups/twin%u/take?wait=4&limit=20", g->index);
    caller_request(c, broker, request, STR(""), ANSWER_MS);
}

static void
take(void *founder)
{
    struct founder *f = founder;
    if (cast.phase == PHASE_BUSY)
        send_take(f->group, &f->caller, f->caller.broker);
}

static void
on_answer(void *founder)
{
    struct founder *f = founder;
    if (f->answered_at == 0) {
        bool is_new =
            f->caller.status == 200 && str_eq(caller_member(&f->caller, "new"), STR("true"));
        f->answered_at = is_new ? cast_now() : NEVER;
        world_count("groups created by founders", is_new);
    }
    if (note_jobs(f->group, &f->caller, f->ids, sizeof f->ids))
        caller_request(&f->caller, f->caller.broker, f->ids, STR(""), ANSWER_MS);
    else if (f->has_workers)
        cast_later(cast_between(100, 1500), take, f);
}

uint32_t
workload_name_group(bool is_restored)
{
    if (run.group_count == GROUPS_MAX)
        return NO_GROUP;
    run.groups[run.group_count].index       = run.group_count;
    run.groups[run.group_count].is_restored = is_restored;
    return run.group_count++;
}

void
workload_create_group(uint32_t broker, uint32_t group)
{
    struct founded *g = &run.groups[group];
    struct founder *f = &g->founders[g->founder_count++];
    char            request[128];
    *f = (struct founder){.group       = g,
                          .is_earliest = world_chance(35),
                          .has_workers = world_chance(60),
                          .has_restarted =
                              machine_start_count(broker) > 1 || broker >= cast.plan->world.brokers,
                          .sent_at = cast_now()};
    caller_init(&f->caller, "founder", broker, on_answer, f);
    f->caller.secret = cast.secret;
    snprintf(request, sizeof request,
             "POST /groups/twin%u?topic=task&lease=2s&attempts=1000&retry=0s&start=%s", group,
             f->is_earliest ? "earliest" : "latest");
    caller_request(&f->caller, broker, request, STR(""), ANSWER_MS);
}

/* ---- the rules ---- */

static bool
has_lost_disk(uint32_t broker)
{
    for (uint32_t i = 0; i < incident_count(); i++)
        if (incident_at(i)->broker == broker && (incident_at(i)->kind == INCIDENT_EMPTY_DISK ||
                                                 incident_at(i)->kind == INCIDENT_OLD_DISK))
            return true;
    return false;
}

/* Returns true if the creation that was sent first is certain to count. */
static bool
is_first_certain(const struct founded *g)
{
    const struct founder *first = &g->founders[0], *second = &g->founders[1];
    return first->answered_at != NEVER && !first->has_restarted &&
           (g->founder_count == 1 || first->answered_at < second->sent_at) &&
           !plan_has(cast.plan, FAULT_clock) && !has_lost_disk(first->caller.broker);
}

static bool
has_clock_set_back(uint32_t broker)
{
    for (uint32_t i = 0; i < incident_count(); i++)
        if (incident_at(i)->broker == broker && incident_at(i)->kind == INCIDENT_CLOCK_STEP &&
            incident_at(i)->amount < 0)
            return true;
    return false;
}

static bool
is_owed(const struct founded *g, const struct task *t)
{
    for (uint32_t i = 0; i < (is_first_certain(g) ? 1 : g->founder_count); i++) {
        const struct founder *f = &g->founders[i];
        /* A broker that is behind can tell the others' new tasks from old ones only by time. */
        bool looks_old =
            f->has_restarted && t->broker != f->caller.broker && has_clock_set_back(t->broker);
        if (!f->is_earliest && (t->sent_at <= f->answered_at || looks_old))
            return false;
    }
    return t->acknowledged_at != NEVER && !t->is_gone;
}

/* A second group that starts at "earliest" may run old tasks until the brokers meet.  One that
 * starts at "latest" in a cut may get the tasks that were under way. */
static bool
is_reopened(const struct founded *g, uint32_t number, int64_t finishing_at)
{
    const struct founder *first = &g->founders[0], *second = &g->founders[1];
    const struct task    *t = &run.tasks[number];
    if (!is_first_certain(g) || first->is_earliest || t->acknowledged_at >= first->sent_at ||
        (number >= OLD_TASKS && t->broker != first->caller.broker))
        return false;
    bool may_run_apart = second->is_earliest || (number >= OLD_TASKS && !g->is_restored);
    return g->last_taken_at[number] > (may_run_apart ? finishing_at : 0);
}

static void
judge_group(struct founded *g, struct caller *c)
{
    char     request[1024];
    int64_t  finishing_at = cast_now() - 1;
    uint64_t removed = 0, missing = 0;
    uint32_t example = 0;
    for (;;) {
        send_take(g, c, 0);
        if (caller_await(c) != 200 || !note_jobs(g, c, request, sizeof request))
            break;
        caller_request(c, 0, request, STR(""), ANSWER_MS);
        caller_await(c);
    }
    snprintf(request, sizeof request, "GET /groups/twin%u", g->index);
    caller_request(c, 0, request, STR(""), ANSWER_MS);
    if (caller_await(c) == 404 && !is_first_certain(g))
        return;
    str_to_u64(caller_member(c, "removed"), &removed);
    for (uint32_t i = 0; i < run.task_count; i++) {
        if (is_owed(g, &run.tasks[i]) && g->last_taken_at[i] == 0 && missing++ == 0)
            example = i;
        if (is_reopened(g, i, finishing_at))
            world_violation("old_job_stays_closed",
                            "twin%u has handed out task %u, which is older than the group",
                            g->index, i);
    }
    if (missing > removed)
        world_violation("job_is_handed_out_or_counted",
                        "twin%u has not handed out %u tasks, such as %u, and counts %u as removed",
                        g->index, (unsigned)missing, example, (unsigned)removed);
    world_count("groups with two founders", g->founder_count == CREATIONS &&
                                                g->founders[0].answered_at != NEVER &&
                                                g->founders[1].answered_at != NEVER);
}

static void
forget_removed_tasks(uint32_t broker)
{
    bool          is_stored[TASKS_MAX] = {0};
    sqlite3_stmt *q;
    CHECK(sqlite3_prepare_v2(disk_open_database(broker),
                             "SELECT CAST(body AS INTEGER) FROM log WHERE topic = 'task'", -1, &q,
                             NULL) == SQLITE_OK);
    while (sqlite3_step(q) == SQLITE_ROW)
        is_stored[(uint32_t)sqlite3_column_int(q, 0) % TASKS_MAX] = true;
    sqlite3_finalize(q);
    for (uint32_t i = 0; i < run.task_count; i++)
        run.tasks[i].is_gone |= !is_stored[i];
}

void
founders_judge(struct caller *c)
{
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX && run.group_count > 0; broker++)
        if (machine_is_member(broker))
            forget_removed_tasks(broker);
    for (uint32_t i = 0; i < run.group_count; i++)
        if (run.groups[i].founder_count > 0)
            judge_group(&run.groups[i], c);
}
