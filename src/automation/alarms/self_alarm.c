#include "automation/alarms/self_alarm.h"

#include "base/text.h"
#include "core/topics/filter.h"
#include "automation/alarms/automaton.h"
#include "server/core_access.h"
#include "automation/health/troubles.h"
#include "automation/sharing/records.h"
#include "server/server_private.h"

#define SECTION                                                                                    \
    "[alarm \"" SELF_ALARM_NAME "\"]\n"                                                            \
    "topic = $SYS/brokers/#\n"                                                                     \
    "topic = $SYS/sections/#\n"                                                                    \
    "when = body <> 'ok'\n"                                                                        \
    "message = body\n"

enum err
self_alarm_add(const struct server *s, struct config_sections *all, struct buf *problem)
{
    const struct config_section *rival =
        config_sections_find(&s->config->sections, alarm_kind.name, STR(SELF_ALARM_NAME));
    if (!s->config->self_alarms || s->engine != &engine_embedded)
        return ERR_OK;
    if (rival)
        return config_section_refuse(rival, NULL, problem, SELF_ALARM_NAME_TAKEN);
    return shared_parse(STR(SECTION), all, problem);
}

/* The reading is as new as every state that this broker has read. */
static void
give_reading(struct server *s, struct automaton *a, struct str subject, struct str body)
{
    const struct entry e = {.lamport = broker_clock(server_broker(s)),
                            .wall    = a->wall,
                            .topic   = subject,
                            .headers = STR(""),
                            .body    = body};
    if (!topic_problem(subject) && bridge_rules_match(&a->rules, subject))
        automaton_take(a, &e, OCCASION_ARRIVAL);
}

bool
self_alarm_is(const struct server *s, const struct automaton *a)
{
    return s->config->self_alarms && a->kind == &alarm_kind &&
           strcmp(a->name, SELF_ALARM_NAME) == 0;
}

void
self_alarm_feed(struct server *s, struct automaton *a)
{
    struct buf lines = {0}, sought = {0};
    size_t     at = 0;
    if (!self_alarm_is(s, a))
        return;
    buf_sayf(&lines, "\n");
    troubles_list_all(s, &lines);
    for (struct row *row; (row = map_next(&a->rows.by_topic, &at));) {
        struct str subject = rows_topic(&a->rows, row);
        buf_reset(&sought);
        buf_sayf(&sought, "\n%.*s ", STR_ARG(subject));
        if (!str_holds(buf_str(&lines), buf_str(&sought)) && !troubles_may_be_unlisted(s, subject))
            give_reading(s, a, subject, STR("ok"));
    }
    for (struct str rest = buf_str(&lines), line; text_next_line(&rest, &line);) {
        size_t blank = str_index(line, ' ');
        give_reading(s, a, str_cut(line, 0, blank), str_cut(line, blank + 1, line.n));
    }
    buf_fini(&lines);
    buf_fini(&sought);
}
