#include "automation/alarms/flaws.h"

#include "base/trace.h"
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"
#include "automation/alarms/automaton.h"
#include "server/config/config.h"
#include "server/config/config_advice.h"
#include "automation/expressions/expression_types.h"

/* Of several rules that match a topic, the last one counts. */
static bool
is_never_stored(const struct config *config, struct str filter)
{
    for (uint32_t i = config->topics.count; i-- > 0;) {
        const struct topic_rule *rule = &config->topics.rule[i];
        if (rule->store ? filter_overlaps(rule->filter, filter)
                        : filter_covers(rule->filter, filter))
            return !rule->store;
    }
    return false;
}

static bool
has_no_messages(const struct config *config, struct str filter)
{
    for (uint32_t i = config->topics.count; i-- > 0;) {
        const struct topic_rule *rule = &config->topics.rule[i];
        if ((rule->omits_lines ? filter_covers : filter_overlaps)(rule->filter, filter))
            return rule->omits_lines;
    }
    return false;
}

static bool
find_topic_flaw(const struct config *config, bool needs_store, struct str filter,
                struct buf *advice)
{
    if (str_starts(filter, STR("$SYS/")))
        buf_sayf(advice,
                 "the topics below $SYS/ are never stored, so no section sees them: to watch "
                 "the broker, set self-alarms = yes");
    else if (str_starts(filter, STR("$share/")))
        buf_sayf(advice,
                 "a section cannot join a shared subscription: leave out $share/ and the group");
    else if (has_no_messages(config, filter))
        buf_sayf(advice,
                 "'%.*s' has messages = no, so no section sees its points: add a later [topic] "
                 "section with messages = yes for it",
                 STR_ARG(filter));
    else if (needs_store && is_never_stored(config, filter))
        buf_sayf(advice,
                 "'%.*s' is never stored, so the section forgets it at each start, and misses "
                 "messages during a failover: in its [topic] section, write keep = 1 instead of "
                 "store = no",
                 STR_ARG(filter));
    return advice->n > 0;
}

static bool
find_line_flaw(const struct config *config, const struct config_section *section,
               const struct config_setting *line, struct buf *advice)
{
    const struct automaton_kind *kind = automaton_kind_of(section->kind);
    struct str                   name = str_of(line->name), value = str_of(line->value);
    /* Live readings reach `when`, but a silence has to be measured across a start. */
    bool needs_store =
        config_section_setting(section, "silent") || config_section_setting(section, "no-data");
    if (kind && (str_eq(name, STR("topic")) || str_eq(name, STR("device"))))
        return find_topic_flaw(config, needs_store, value, advice);
    if (str_eq(name, STR("field")) && expression_types_path_flaw(value)) {
        buf_sayf(advice, "%s", expression_types_path_flaw(value));
        return true;
    }
    bool is_condition = str_eq(name, STR("when")) || str_eq(name, STR("until"));
    if (!is_condition && !str_eq(name, STR("body")) && !str_eq(name, STR("changed")) &&
        !str_eq(name, STR("level")) && !str_eq(name, STR("query")) &&
        !(str_eq(name, STR("message")) && strpbrk(line->value, "('")))
        return false;

    struct other_fields others  = {0};
    struct buf          ignored = {0}; /* a `message` that does not compile is a plain sentence */
    struct expression  *x       = NULL;
    unsigned            use =
        (is_condition ? EXPRESSION_IS_CONDITION : 0u) | (kind ? 0u : EXPRESSION_IS_SECRET);
    bool is_valid = is_condition
                        ? !other_fields_collect(&others, value)
                        : expression_read_line(section, line, &others, &x, &ignored) == ERR_OK;
    bool has_flaw = is_valid && expression_types_find_flaw(value, use, advice);
    for (uint32_t i = 0; !has_flaw && i < others.count; i++)
        has_flaw = find_topic_flaw(config, true, buf_str(&others.at[i].topic), advice);
    expression_free(x);
    other_fields_fini(&others);
    buf_fini(&ignored);
    return has_flaw;
}

static enum err
check_line(const struct config *config, const struct config_section *section, uint32_t index,
           struct buf *problem)
{
    const struct config_setting *line   = &section->setting[index];
    struct buf                   advice = {0};
    enum err                     e      = ERR_OK;
    if (find_line_flaw(config, section, line, &advice))
        e = config_section_refuse(section, line->name, problem, "%.*s", STR_ARG(buf_str(&advice)));
    buf_fini(&advice);
    return e;
}

enum err
automation_find_flaw(const struct config *config, const struct config_section *section,
                     struct buf *problem)
{
    for (uint32_t i = 0; i < section->setting_count; i++)
        if (check_line(config, section, i, problem) != ERR_OK)
            return ERR_INVALID;
    return ERR_OK;
}

/* This is no flaw, because earlier releases have shared such sections. */
static void
advise_on_other_topics(const struct config *config, const struct config_section *section,
                       const struct config_setting *line)
{
    struct other_fields others = {0};
    if (section_kind_lists("when, until, message, body, changed, level", str_of(line->name)) &&
        !other_fields_collect(&others, str_of(line->value)))
        for (uint32_t i = 0; i < others.count; i++)
            config_advise_on_point_topic(config, section, buf_str(&others.at[i].topic));
    other_fields_fini(&others);
}

void
automation_warn_of_flaws(const struct config *config)
{
    struct buf problem = {0};
    for (uint32_t i = 0; i < config->sections.count; i++)
        for (uint32_t line = 0; line < config->sections.at[i]->setting_count; line++) {
            buf_reset(&problem);
            if (check_line(config, config->sections.at[i], line, &problem) != ERR_OK)
                tracef(TRACE_WARN, "%.*s", STR_ARG(buf_str(&problem)));
            advise_on_other_topics(config, config->sections.at[i],
                                   &config->sections.at[i]->setting[line]);
        }
    buf_fini(&problem);
}
