#include "automation/alarms/trial.h"

#include "base/mem.h"
#include "base/trace.h"
#include "automation/alarms/automaton.h"
#include "automation/alarms/join.h"
#include "automation/alarms/flaws.h"
#include "server/config/config.h"
#include "automation/hooks/hook_options.h"

#include <stdlib.h>

struct trial {
    struct config        config;
    struct automaton    *automaton; /* either this or the next one */
    struct hook_options *hook;
    struct failure_tally hook_failures;
    char                *filter[FILTERS_MAX + 1];
    trial_output        *output;
    void                *ctx;
};

static struct config_section *
find_section(const struct config *c, const char *kind, const char *name, struct buf *problem)
{
    struct config_section *found = NULL;
    struct buf             names = {0};
    uint32_t               count = 0;
    for (uint32_t i = 0; i < c->sections.count; i++) {
        struct config_section *s = c->sections.at[i];
        if (!automaton_kind_of(s->kind) && strcmp(s->kind, "hook") != 0)
            continue;
        buf_sayf(&names, "%s %s %s", names.n > 0 ? "," : "; it has", s->kind, s->name);
        if (strcmp(s->name, name) != 0 || (kind && strcmp(s->kind, kind) != 0))
            continue;
        found = s;
        count++;
    }
    if (count > 1)
        buf_sayf(problem,
                 "several sections have the name '%s': put alarm, republish or hook before it",
                 name);
    else if (count == 0)
        buf_sayf(problem, "'%s' has no %s with the name '%s'%.*s", c->config,
                 kind ? kind : "alarm, republish or hook", name, STR_ARG(buf_str(&names)));
    buf_fini(&names);
    return count == 1 ? found : NULL;
}

static enum err
pass_output(void *ctx, const struct publish_args *args)
{
    const struct trial *t = ctx;
    t->output(t->ctx, &(struct entry){.wall    = t->automaton->wall,
                                      .topic   = args->topic,
                                      .headers = args->headers,
                                      .body    = args->body});
    return ERR_OK;
}

struct trial *
trial_open(const char *file, const char *kind, const char *name, struct buf *problem)
{
    struct trial *t = mem_new(sizeof *t);
    char word[] = "--config", *const arguments[] = {word, word, (char *)(uintptr_t)file};
    struct config_section *section =
        config_load(&t->config, 3, arguments, config_getenv_home_only, problem) == CONFIG_RUN
            ? find_section(&t->config, kind, name, problem)
            : NULL;
    if (section && automaton_kind_of(section->kind))
        t->automaton = automaton_kind_of(section->kind)->read(section, problem);
    else if (section)
        t->hook = hook_options_read(section, problem);
    if (!t->automaton && !t->hook) {
        trial_close(t);
        return NULL;
    }
    const struct automaton *a         = t->automaton;
    uint32_t                own_count = a ? a->surveyed->count : t->hook->topic.count,
             count                    = own_count + (a ? a->others.count : 0);
    if (count > FILTERS_MAX) {
        buf_sayf(problem,
                 "a trial can read at most %d filters and other fields: remove a line `topic`",
                 FILTERS_MAX);
        trial_close(t);
        return NULL;
    }
    for (uint32_t i = 0; i < count; i++) {
        struct str filter = !a              ? str_of(t->hook->topic.at[i])
                            : i < own_count ? a->surveyed->at[i]
                                            : buf_str(&a->others.at[i - own_count].topic);
        t->filter[i]      = memcpy(mem_new(filter.n + 1), filter.p, filter.n);
    }
    if (automation_find_flaw(&t->config, section, problem) != ERR_OK)
        tracef(TRACE_WARN, "%.*s", STR_ARG(buf_str(problem)));
    if (t->automaton) {
        t->automaton->config  = &t->config;
        t->automaton->publish = pass_output;
        t->automaton->ctx     = t;
    }
    return t;
}

void
trial_close(struct trial *t)
{
    for (uint32_t i = 0; t->filter[i]; i++)
        mem_free(t->filter[i]);
    automaton_free(t->automaton);
    hook_options_free(t->hook);
    config_free(&t->config);
    mem_free(t);
}

const char *
trial_filter(const struct trial *t, uint32_t index)
{
    return t->filter[index];
}

/* Brokers have different clocks, so the trial's clock never runs backwards. */
static void
set_clock(struct automaton *a, int64_t ms)
{
    a->wall.ms = ms > a->wall.ms ? ms : a->wall.ms;
    a->now_ms  = (uint64_t)a->wall.ms;
}

void
trial_take(struct trial *t, const struct entry *e, trial_output *output, void *ctx)
{
    struct automaton *a      = t->automaton;
    struct entry      shaped = *e;
    if (!a) {
        if (e->topic.n > 0 && hook_options_shape(t->hook, &shaped, &t->hook_failures))
            output(ctx, &shaped);
        return;
    }
    t->output = output;
    t->ctx    = ctx;
    while (e->wall.ms > 0 && automaton_due_ms(a) <= (uint64_t)e->wall.ms) {
        set_clock(a, (int64_t)automaton_due_ms(a));
        automaton_fire(a);
    }
    set_clock(a, e->wall.ms);
    if (e->topic.n > 0)
        automaton_take(a, e, OCCASION_ARRIVAL);
    while (join_take_stale(a))
        continue;
}

uint64_t
trial_failures(const struct trial *t, const char **last)
{
    const struct failure_tally *f = t->automaton ? &t->automaton->failures : &t->hook_failures;
    *last                         = f->last;
    return f->count;
}
