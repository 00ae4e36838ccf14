#include "automation/alarms/automation.h"

#include "base/blob.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/topics/alarm_topic.h"
#include "front/past.h"
#include "front/take.h"
#include "automation/alarms/freshness.h"
#include "automation/alarms/mutes.h"
#include "server/core_access.h"
#include "automation/alarms/task.h"
#include "server/sections/reconciler.h"
#include "server/sections/runner.h"
#include "server/sections/sections.h"
#include "server/sections/start.h"
#include "server/server_private.h"
#include "automation/alarms/self_alarm.h"
#include "front/calm.h"

#include <stdio.h>

#define READS_PREFIX "reads "
#define REMOVED_LINE "removed"

enum {
    TICK_MS = 500,
    /* A broker that has become able announces its sections within this time. */
    ANNOUNCING_MS = 2000,
    /* The uptime is saved four times in `silent`, but not more often than this. */
    UPTIME_SAVE_MS_MIN = 600000,
    NOTES_SAVE_MS_MIN  = 10000,
    /* After this many other topics, only administrators may read the states of an alarm. */
    OTHER_TOPICS_MAX = 64,
};

struct automation {
    struct list           sections;
    struct map            by_session; /* of struct section_task */
    struct map            by_id;      /* of struct listing */
    struct list           foreign;    /* the listings that have a record, but no section here */
    struct list           scanners;   /* see struct task_owner */
    struct list           searchers;  /* likewise */
    struct loop_timer     timer;
    struct lifecycle_hook hook;
    struct hearing        hearing;
    struct mono           complete_since; /* it leads, and has all records; or MONO_NEVER */
};

/* A listing holds the facts about one section name.  Removed sections keep their records, so no
 * regular work may visit all of them. */
struct listing {
    struct list                  foreign;
    const struct automaton_kind *kind;
    char                         name[SECTION_NAME_BYTES_MAX + 1];
    struct section              *section; /* may be NULL */
    struct filters              *reads; /* the other topics that the alarm has ever read, or NULL */
    bool has_record; /* the record says that the section exists, and has all of `reads` */
    /* All brokers lose a shared section at once, but learn only a little later that the others have
     * lost it, too.  Until this time, its last runner does not wait for all members. */
    struct mono dropped_until;
};

struct section {
    struct list       link;
    struct server    *server;
    struct listing   *listing;
    struct automaton *automaton;
    struct runner    *runner; /* NULL: the section has been removed, and its task ends the states */
    struct section_task    *task; /* NULL unless the section runs here */
    struct connector        connector;
    struct connector_report earlier; /* the counts of earlier tasks */
    struct mono             save_at, save_notes_at;
};

#define SECTION_OF(node) LIST_OF(node, struct section, link)

/* ---- records ---- */

/* The first line of a record. */
struct label {
    const struct automaton_kind *kind;
    struct str                   name;
};

static struct label
label_of(const struct automaton *a)
{
    return (struct label){a->kind, str_of(a->name)};
}

static uint64_t
id_of(struct label l)
{
    return position_id(l.kind->name, l.name);
}

/* Returns false for a deleted record, and for one of an unknown kind. */
static bool
read_label(struct str body, struct label *l)
{
    struct str line = str_cut(body, 0, str_index(body, '\n'));
    char       kind[SECTION_NAME_BYTES_MAX];
    snprintf(kind, sizeof kind, "%.*s", STR_ARG(str_cut(line, 0, str_index(line, ' '))));
    *l = (struct label){automaton_kind_of(kind), str_cut(line, strlen(kind) + 1, line.n)};
    return l->kind && config_section_is_name(l->name);
}

static struct listing *
obtain_listing(struct server *s, struct label l)
{
    struct listing *listing = map_get(&s->automation->by_id, id_of(l));
    if (listing)
        return listing;
    listing       = mem_new(sizeof *listing);
    listing->kind = l.kind;
    memcpy(listing->name, l.name.p, l.name.n);
    list_init(&listing->foreign);
    map_add(&s->automation->by_id, id_of(l), listing);
    return listing;
}

/* An empty set is NULL. */
static void
set_alarm_filter(struct filters **set, const char *name, struct str subject, bool is_member)
{
    struct buf text = {0};
    buf_append(&text, STR(ALARM_TOPICS));
    buf_append(&text, str_of(name));
    buf_append(&text, STR("/"));
    buf_append(&text, subject);
    const struct str filter     = buf_str(&text);
    bool             was_member = *set && filters_have(*set, filter);
    if (!was_member && filter_problem(filter))
        set_alarm_filter(set, name, STR("#"), is_member);
    else if (is_member && !was_member)
        automaton_add_filter(set, filter);
    else if (!is_member && was_member)
        filters_change(set, &(struct filter_change){.drop = &filter, .drop_count = 1});
    if (*set && (*set)->count == 0) {
        blob_drop(*set);
        *set = NULL;
    }
    buf_fini(&text);
}

/* Old states may quote a topic that the alarm no longer reads, and a concurrent write may have
 * replaced the record that names it.  So `reads` only grows. */
static void
add_read(struct server *s, struct listing *listing, struct str topic)
{
    automaton_add_filter(&listing->reads, filter_problem(topic) ? STR("#") : topic);
    set_alarm_filter(&s->alarms.reads, listing->name, topic, true);
}

/* A state reveals whether the topics of `device` are silent, unless they are its own subject. */
static void
add_reads_of(struct server *s, struct listing *listing, const struct automaton *a)
{
    for (uint32_t i = 0; i < a->others.count; i++)
        add_read(s, listing, buf_str(&a->others.at[i].topic));
    for (uint32_t i = 0; a->devices && i < a->devices->count; i++) {
        bool is_subject = false;
        for (uint32_t k = 0; k < a->rules.count; k++)
            is_subject |= str_eq(a->rule[k].from, a->devices->at[i]);
        if (!is_subject)
            add_read(s, listing, a->devices->at[i]);
    }
}

static void
write_reads(const struct listing *listing, struct buf *body)
{
    const struct filters *all = listing->reads;
    if (all && (all->count > OTHER_TOPICS_MAX || filters_have(all, STR("#"))))
        buf_sayf(body, READS_PREFIX "#\n");
    else
        for (uint32_t i = 0; all && i < all->count; i++)
            buf_sayf(body, READS_PREFIX "%.*s\n", STR_ARG(all->at[i]));
}

/* Call it after each change of a record or a section.  It also updates the rights of the states. */
static void
update_listing(struct server *s, uint64_t id)
{
    struct str      record = sections_get(s, SECTION_AUTOMATON, id);
    struct label    l;
    bool            is_labelled = read_label(record, &l), exists = is_labelled, reads_all = false;
    struct listing *listing =
        is_labelled ? obtain_listing(s, l) : map_get(&s->automation->by_id, id);
    uint32_t read_count = 0;
    if (!listing)
        return;
    for (struct str line; text_next_line(&record, &line);) {
        exists &= !str_eq(line, STR(REMOVED_LINE));
        if (!str_starts(line, STR(READS_PREFIX)) || line.n == strlen(READS_PREFIX))
            continue;
        add_read(s, listing, str_cut(line, strlen(READS_PREFIX), line.n));
        reads_all |= str_eq(line, STR(READS_PREFIX "#"));
        read_count++;
    }
    const struct automaton *a = listing->section ? listing->section->automaton : NULL;
    if (listing->kind == &alarm_kind) {
        if (a)
            add_reads_of(s, listing, a);
        set_alarm_filter(&s->alarms.existing, listing->name, STR("+/#"),
                         exists || (a && a->section));
        set_alarm_filter(&s->alarms.known, listing->name, STR("+/#"), is_labelled || a);
    }
    listing->has_record =
        exists && (reads_all || !listing->reads || read_count == listing->reads->count);
    if (!exists || a)
        list_remove(&listing->foreign);
    else if (list_is_empty(&listing->foreign))
        list_push_back(&s->automation->foreign, &listing->foreign);
}

static void
keep_ticking(struct server *s)
{
    if (s->automation->timer.slot == 0)
        server_timer(s, &s->automation->timer, mono_after(server_now(s), TICK_MS));
}

static void
on_record(struct server *s, uint64_t id)
{
    update_listing(s, id);
    keep_ticking(s);
}

static void
write_record(struct section *x, bool is_urgent)
{
    struct automaton *a       = x->automaton;
    struct buf        body    = {0};
    uint64_t          save_ms = automaton_silence_ms(a) / 4;
    buf_sayf(&body, "%s %s\n", a->kind->name, a->name);
    if (automaton_silence_ms(a) > 0 && x->task)
        uptime_write(task_uptime(x->task), &body);
    if (!x->task)
        notes_read(&a->notes, sections_get(x->server, SECTION_AUTOMATON, id_of(label_of(a))),
                   a->fields_hash);
    else if (a->kind == &alarm_kind)
        alarm_update_notes(a);
    notes_write(&a->notes, &body);
    write_reads(x->listing, &body);
    sections_put(x->server, SECTION_AUTOMATON, id_of(label_of(a)), buf_str(&body), is_urgent);
    x->listing->has_record = true;
    x->save_at             = mono_after(server_now(x->server),
                            save_ms > UPTIME_SAVE_MS_MIN ? save_ms : UPTIME_SAVE_MS_MIN);
    buf_fini(&body);
}

/* A new section begins now, even if it takes a while to choose its broker. */
static void
fix_beginnings(void *ctx)
{
    struct server *s = ctx;
    if (!sections_are_loaded(s) || list_is_empty(&s->automation->sections))
        return;
    LIST_EACH(node, &s->automation->sections)
    {
        struct section *x = SECTION_OF(node);
        struct position position;
        if (!x->runner)
            continue;
        if (!x->listing->has_record)
            write_record(x, true);
        position_load(&position, s, automaton_as_owner(x->automaton));
        position_fini(&position);
    }
    sections_flush_portion(s);
}

/* ---- one section ---- */

static void
save_notes(void *ctx)
{
    struct section *x = ctx;
    if (x->runner)
        write_record(x, false);
}

static void
start_task(struct section *x)
{
    struct uptime      uptime;
    struct automation *all = x->server->automation;
    struct str record = sections_get(x->server, SECTION_AUTOMATON, id_of(label_of(x->automaton)));
    uptime_read(&uptime, record);
    notes_read(&x->automaton->notes, record, x->automaton->fields_hash);
    const struct task_owner owner = {x->automaton,
                                     &all->hearing,
                                     &all->by_session,
                                     &all->scanners,
                                     &all->searchers,
                                     save_notes,
                                     x};
    x->task                       = task_start(x->server, owner, &uptime);
    x->save_at                    = server_now(x->server);
}

static void
stop_task(struct section *x)
{
    if (!x->task)
        return;
    if (x->runner)
        write_record(x, true);
    task_report(x->task, &x->earlier);
    task_stop(x->task);
    x->task = NULL;
}

static void
on_runner_change(void *ctx, bool runs_here)
{
    (runs_here ? start_task : stop_task)(ctx);
}

static void
fill_report(void *ctx, struct connector_report *report)
{
    const struct section   *x      = ctx;
    const struct automaton *a      = x->automaton;
    struct str              broker = runner_origin(x->runner);
    bool is_elsewhere              = broker.n > 0 && !str_eq(broker, server_origin(x->server));
    *report =
        (struct connector_report){.kind     = a->kind->name,
                                  .name     = a->name,
                                  .target   = "",
                                  .broker   = broker,
                                  .state    = is_elsewhere ? CONNECTOR_STANDBY : CONNECTOR_STARTING,
                                  .sent     = x->earlier.sent,
                                  .removed  = x->earlier.removed,
                                  .failures = a->failures.count,
                                  .last_error      = a->failures.last,
                                  .last_error_time = a->failures.last_time,
                                  .alarms_on       = a->on_count,
                                  .watched_topics  = a->watched_count,
                                  .last_value_time = a->last_value_time};
    freshness_count(x->automaton);
    report->no_value_since       = a->census.oldest;
    report->topics_without_value = a->census.lacking_count;
    if (x->task)
        task_report(x->task, report);
}

static struct section *
add_section(struct server *s, struct automaton *a)
{
    struct section *x = mem_new(sizeof *x);
    x->server         = s;
    x->automaton      = a;
    x->connector      = (struct connector){.report = fill_report, .ctx = x};
    list_push_back(&s->automation->sections, &x->link);
    x->listing          = obtain_listing(s, label_of(a));
    x->listing->section = x;
    update_listing(s, id_of(label_of(a)));
    if (!a->section) {
        start_task(x);
        return x;
    }
    x->runner = runner_new(s, a->kind->name, a->name, on_runner_change, x);
    server_add_connector(s, &x->connector);
    position_note_start(s, automaton_as_owner(a));
    return x;
}

static void
free_section(struct section *x)
{
    stop_task(x);
    if (x->runner) {
        server_remove_connector(&x->connector);
        runner_free(x->runner);
    }
    list_remove(&x->link);
    x->listing->section = NULL;
    update_listing(x->server, id_of(label_of(x->automaton)));
    automaton_free(x->automaton);
    mem_free(x);
}

/* ---- removed sections ---- */

static void
finish_removal(struct server *s, struct label l)
{
    struct buf body = {0};
    uint64_t   id   = id_of(l);
    tracef(TRACE_INFO, "%s %.*s: removed", l.kind->name, STR_ARG(l.name));
    if (l.kind == &alarm_kind) {
        buf_sayf(&body, "alarm %.*s\n" REMOVED_LINE "\n", STR_ARG(l.name));
        write_reads(obtain_listing(s, l), &body);
        mutes_remove(s, l.name);
    }
    sections_put(s, SECTION_BRIDGE, id, STR(""), true);
    sections_put(s, SECTION_AUTOMATON, id, buf_str(&body), true);
    buf_fini(&body);
    update_listing(s, id);
}

static void
begin_removal(struct server *s, struct label l)
{
    start_close(s, start_subject_of_bridge(id_of(l)));
    if (l.kind == &alarm_kind)
        add_section(s, alarm_new_removed(l.name));
    else
        finish_removal(s, l);
}

/* Returns true if each member has had the time to announce its sections. */
static bool
knows_all_sections(struct server *s)
{
    struct automation *all = s->automation;
    const bool         is_complete =
        sections_are_loaded(s) && server_past(s).phase == PAST_NONE && server_leads(s);
    all->complete_since = is_complete ? mono_min(all->complete_since, server_now(s)) : MONO_NEVER;
    return mono_since(server_now(s), all->complete_since) >= ANNOUNCING_MS &&
           server_calm_ms(s, CALM_UNREACHABLE | CALM_NOT_SERVING) >= ANNOUNCING_MS;
}

/* Returns true if there is a section that this broker lacks. */
static bool
remove_orphans(struct server *s)
{
    bool has_foreign = !list_is_empty(&s->automation->foreign), knows_all = knows_all_sections(s);
    LIST_EACH(node, &s->automation->foreign)
    {
        const struct listing *listing = LIST_OF(node, struct listing, foreign);
        const struct label    l       = {listing->kind, str_of(listing->name)};
        if ((knows_all || !mono_reached(server_now(s), listing->dropped_until)) &&
            !runner_has_other_candidate(s, l.kind->name, l.name))
            begin_removal(s, l);
    }
    return has_foreign;
}

static void
on_tick(void *ctx)
{
    struct server *s = ctx;
    if (server_stop_phase(s) != STOP_NONE)
        return;
    hearing_update(&s->automation->hearing, s);
    LIST_EACH(node, &s->automation->sections)
    {
        struct section *x = SECTION_OF(node);
        struct label    l = label_of(x->automaton);
        if (x->automaton->notes.has_changed && mono_reached(server_now(s), x->save_notes_at)) {
            x->save_at       = server_now(s);
            x->save_notes_at = mono_after(server_now(s), NOTES_SAVE_MS_MIN);
        }
        if (x->runner && x->task &&
            (!x->listing->has_record || mono_reached(server_now(s), x->save_at)))
            write_record(x, !x->listing->has_record);
        if (x->runner)
            continue;
        bool is_back = runner_has_other_candidate(s, l.kind->name, l.name);
        bool is_done = task_is_idle(x->task);
        if (is_done && !is_back)
            finish_removal(s, l);
        if (is_done || is_back)
            free_section(x);
    }
    if (remove_orphans(s) || !list_is_empty(&s->automation->sections))
        server_timer(s, &s->automation->timer, mono_after(server_now(s), TICK_MS));
    else
        s->automation->complete_since = MONO_NEVER;
}

/* ---- the configuration ---- */

static void *
prepare_section(const struct server *s, struct config_section *section, struct buf *problem)
{
    if (s->engine == &engine_embedded)
        return automaton_kind_of(section->kind)->read(section, problem);
    config_section_refuse(section, NULL, problem,
                          "the engine jetstream has no alarms and no republishing: "
                          "remove the section, or use the engine embedded");
    return NULL;
}

static void
discard_section(void *automaton)
{
    automaton_free(automaton);
}

static void *
apply_section(struct server *s, void *running, void *a)
{
    struct section *x = obtain_listing(s, label_of(a))->section;
    if (!running) {
        if (x) /* it still ends the states of a removed section */
            free_section(x);
        return add_section(s, a);
    }
    bool was_running = x->task;
    stop_task(x);
    automaton_free(x->automaton);
    x->automaton = a;
    update_listing(s, id_of(label_of(a)));
    if (was_running)
        start_task(x);
    return x;
}

static void
drop_section(struct server *s, void *running)
{
    struct section    *x       = running;
    const struct label l       = {x->listing->kind, str_of(x->listing->name)};
    bool               is_last = x->task && !runner_has_other_candidate(s, l.kind->name, l.name);
    if (x->task)
        x->listing->dropped_until = mono_after(server_now(s), ANNOUNCING_MS);
    if (is_last) { /* the removal deletes the position and the notes */
        task_abandon(x->task);
        x->task = NULL;
    }
    free_section(x);
    /* The runner may have lost the section at the same moment, and then removes it itself. */
    s->automation->complete_since = MONO_NEVER;
    if (is_last)
        begin_removal(s, l);
    else
        start_close(s, start_subject_of_bridge(id_of(l)));
}

static bool
are_tasks_idle(void *ctx)
{
    LIST_EACH(node, &((struct server *)ctx)->automation->sections)
    {
        const struct section_task *t = SECTION_OF(node)->task;
        if (t && !task_is_idle(t) && !task_is_waiting(t))
            return false;
    }
    return true;
}

void
automation_open(struct server *s)
{
    struct automation *all = s->automation = mem_new(sizeof *all);
    list_init(&all->sections);
    list_init(&all->foreign);
    list_init(&all->scanners);
    list_init(&all->searchers);
    all->complete_since = MONO_NEVER;
    all->timer          = (struct loop_timer){.fire = on_tick, .ctx = s};
    all->hook           = (struct lifecycle_hook){.ctx             = s,
                                                  .on_caught_up    = fix_beginnings,
                                                  .on_past_arrived = fix_beginnings,
                                                  .is_idle         = are_tasks_idle};
    server_add_hook(s, &all->hook);
    s->sections->on_automaton = on_record;
    s->sections->merge_mutes  = mutes_merge;
    LIST_EACH(node, &s->sections->records[SECTION_AUTOMATON])
    {
        update_listing(s, LIST_OF(node, struct section_record, link)->id);
    }
}

static void
settle_sections(struct server *s)
{
    if (!s->automation)
        return;
    keep_ticking(s);
    fix_beginnings(s);
}

static const char *
check_alarm_name(const char *name)
{
    return strcmp(name, SELF_ALARM_NAME) == 0 ? SELF_ALARM_NAME_TAKEN : NULL;
}

static uint32_t
list_republish_route(const struct section_plan *plan, uint32_t index, const struct config *config,
                     struct section_route route[2])
{
    const struct config_section *section = plan->sections.at[index];
    (void)config;
    *route = (struct section_route){section, "topic", .from = ROUTE_HERE, .to = ROUTE_HERE};
    route->rules.at = mem_new(section->setting_count * sizeof *route->rules.at);
    for (uint32_t i = 0; i < section->setting_count; i++) {
        route->level_count += strcmp(section->setting[i].name, "level") == 0;
        if (strcmp(section->setting[i].name, route->option) == 0)
            CHECK(!bridge_rule_parse(str_of(section->setting[i].value),
                                     &route->rules.at[route->rules.count++]));
    }
    return 1;
}

const struct section_module alarm_module     = {"alarm",
                                                prepare_section,
                                                discard_section,
                                                apply_section,
                                                drop_section,
                                                settle_sections,
                                                .options           = alarm_option_table,
                                                .rank              = 2,
                                                .add_built_in      = self_alarm_add,
                                                .check_shared_name = check_alarm_name};
const struct section_module republish_module = {
    "republish",     prepare_section,
    discard_section, apply_section,
    drop_section,    .options = republish_option_table,
    .rank = 3,       .list_routes = list_republish_route};

void
automation_free(struct server *s)
{
    if (!s->automation)
        return;
    LIST_EACH(node, &s->automation->sections)
    {
        free_section(SECTION_OF(node));
    }
    size_t at = 0;
    for (struct listing *listing; (listing = map_next(&s->automation->by_id, &at));) {
        blob_drop(listing->reads);
        mem_free(listing);
    }
    blob_drop(s->alarms.existing);
    blob_drop(s->alarms.known);
    blob_drop(s->alarms.reads);
    s->alarms = (struct alarm_topics){0};
    loop_timer_stop(s->loop, &s->automation->timer);
    list_remove(&s->automation->hook.link);
    map_fini(&s->automation->by_id);
    map_fini(&s->automation->by_session);
    mem_free(s->automation);
    s->automation = NULL;
}

void
automation_on_session_ready(struct server *s, uint64_t session)
{
    struct section_task *t = map_get(&s->automation->by_session, session);
    if (t)
        task_work(t);
}
