#include "server/config/config_advice.h"

#include "base/text.h"
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"
#include "core/types/types_counter.h"
#include "core/types/types_points.h"
#include "core/types/types_statistics.h"
#include "server/config/config_value.h"

enum { MINUTE_MS = 60000, DAY_MS = 86400000 };

/* Returns the index of the last rule that matches any topic of the filter, or t->count. */
static uint32_t
find_last_overlap(const struct config_topics *t, struct str filter)
{
    for (uint32_t i = t->count; i-- > 0;)
        if (filter_overlaps(t->rule[i].filter, filter))
            return i;
    return t->count;
}

static void
advise_on_retention(const struct config *c, const struct topic_rule *rule)
{
    struct buf own, limit;
    buf_init(&own, 0);
    buf_init(&limit, 0);
    config_time_text(rule->retention_ms, &own);
    config_time_text(c->retention, &limit);
    tracef(TRACE_WARN,
           "[topic \"%.*s\"] cannot work: its retention is %.*s, but the log removes all messages "
           "after %.*s. Raise the broker's retention, and give the other topics a shorter one",
           STR_ARG(rule->filter), STR_ARG(buf_str(&own)), STR_ARG(buf_str(&limit)));
    buf_fini(&own);
    buf_fini(&limit);
}

static void
advise_on_minutes(const char *option, uint64_t ms)
{
    int minutes = (int)(ms / MINUTE_MS);
    if (ms > 0 && ms < DAY_MS && ms % MINUTE_MS == 0)
        tracef(TRACE_WARN,
               "%s is only %d minutes, which is less than a day. If you mean months, write %dmo",
               option, minutes, minutes);
}

static void
advise_on_readings(const struct config *c)
{
    if (c->given.statistics.source != CONFIG_BY_DEFAULT)
        advise_on_minutes("statistics", c->statistics);
    advise_on_minutes("readings", c->readings);
    if (c->readings > c->statistics)
        tracef(TRACE_WARN, "readings cannot work: it is longer than statistics, which also limits "
                           "the single readings. Raise statistics, or remove that option");
}

static void
advise_on_statistics(const struct topic_rule *rule)
{
    bool has_points = str_starts(rule->filter, STR("$influx/"));
    if (rule->statistics == TOPIC_STATISTICS_NO ||
        (str_starts(rule->filter, STR("$")) && !has_points))
        return;
    if (!topic_rule_has_statistics(rule))
        tracef(TRACE_WARN,
               "[topic \"%.*s\"] sets %s, which hides the statistics of its topics from all "
               "charts, and stops counting their readings. Add 'statistics = yes' to the section "
               "to keep them, or 'statistics = no' if you mean that",
               STR_ARG(rule->filter), rule->retention_ms > 0 ? "retention" : "expire");
    else if (!rule->store)
        tracef(rule->statistics == TOPIC_STATISTICS_YES || has_points ? TRACE_WARN : TRACE_INFO,
               "[topic \"%.*s\"] has store = no, so its topics get no new statistics. To count "
               "their readings, use 'keep = 1' instead",
               STR_ARG(rule->filter));
}

static void
advise_on_duration(const struct topic_rule *rule, const char *key, uint32_t seconds,
                   uint64_t limit_ms)
{
    advise_on_minutes(key, seconds * UINT64_C(1000));
    if (seconds * UINT64_C(1000) > limit_ms)
        tracef(TRACE_WARN,
               "[topic \"%.*s\"] cannot work: a section can only shorten the broker's option %s. "
               "Raise that option, and give the other topics a shorter time",
               STR_ARG(rule->filter), key);
}

/* Returns true if a third section decides for all topics that these two have in common. */
static bool
is_overlap_taken(const struct config_topics *t, uint32_t earlier, uint32_t later)
{
    for (uint32_t i = earlier + 1; i < t->count; i++)
        if (i != later && (filter_covers(t->rule[i].filter, t->rule[later].filter) ||
                           filter_covers(t->rule[i].filter, t->rule[earlier].filter)))
            return true;
    return false;
}

/* Returns true if the section has the setting.  A rule that reload-guard keeps has no lines. */
static bool
has_line(const struct config *c, uint32_t index, const char *name)
{
    struct str text      = str_of(c->file_text ? c->file_text : "");
    bool       is_inside = false;
    for (struct config_line l = {0}; config_next_line(&text, &l);) {
        if (l.type == CONFIG_HEADER)
            is_inside = l.number == c->topics.line[index];
        if (is_inside && l.type == CONFIG_SETTING && str_eq_nocase(l.name, str_of(name)))
            return true;
    }
    return false;
}

static void
list_setting(struct buf *list, const char *name, struct str value)
{
    buf_sayf(list, "%s'%s = %.*s'", list->n > 0 ? " and " : "", name, STR_ARG(value));
}

static void
list_duration(struct buf *list, const char *name, uint64_t ms)
{
    struct buf text = {0};
    config_time_text(ms, &text);
    list_setting(list, name, buf_str(&text));
    buf_fini(&text);
}

/* Returns true if the declaration gives the field a kind.  A NULL field stands for all others. */
static bool
declares_field(struct str declaration, struct str field)
{
    for (struct str name; declaration.n > 0;) {
        (void)counter_declaration_take(&declaration, &name);
        if (!name.p || (field.p && str_eq(name, field)))
            return true;
    }
    return false;
}

static void
list_cancelled_counters(const struct topic_rule *old, const struct topic_rule *rule,
                        struct buf *list)
{
    struct buf lost = {0};
    for (struct str rest = str_of(old->counter), field; rest.n > 0;) {
        const enum counter_kind kind = counter_declaration_take(&rest, &field);
        if (declares_field(str_of(rule->counter), field))
            continue;
        buf_sayf(&lost, "%s", lost.n > 0 ? ", " : "");
        if (field.p)
            buf_sayf(&lost, "%.*s:", STR_ARG(field));
        buf_sayf(&lost, "%s", counter_kind_names[kind]);
    }
    if (lost.n > 0)
        list_setting(list, "counter", buf_str(&lost));
    buf_fini(&lost);
}

/* These settings concern only stored messages. */
static void
list_cancelled_keeping(const struct topic_rule *old, const struct topic_rule *rule,
                       struct buf *list)
{
    const bool has_statistics = topic_rule_has_statistics(rule);
    if (old->retention_ms > 0 && rule->retention_ms == 0 && !rule->keeps_all)
        list_duration(list, "retention", old->retention_ms);
    if (old->keep > 0 && rule->keep == 0 && !rule->keeps_all)
        buf_sayf(list, "%s'keep = %u'", list->n > 0 ? " and " : "", old->keep);
    if (old->statistics_s > 0 && rule->statistics == TOPIC_STATISTICS_UNSAID)
        list_duration(list, "statistics", old->statistics_s * UINT64_C(1000));
    else if (old->statistics != TOPIC_STATISTICS_UNSAID &&
             rule->statistics == TOPIC_STATISTICS_UNSAID &&
             topic_rule_has_statistics(old) != has_statistics)
        list_setting(list, "statistics", has_statistics ? STR("no") : STR("yes"));
    if (old->readings_s > 0 && rule->readings_s == 0 && rule->statistics != TOPIC_STATISTICS_NO)
        list_duration(list, "readings", old->readings_s * UINT64_C(1000));
    if (old->omits_lines && !rule->omits_lines && !rule->wants_lines)
        list_setting(list, "messages", STR("no"));
    if (old->time_field[0] && !rule->time_field[0])
        list_setting(list, "time-field", str_of(old->time_field));
    if (old->time_zone[0] && !rule->time_zone[0])
        list_setting(list, "time-zone", str_of(old->time_zone));
    if (old->stale_after_s > 0 && rule->stale_after_s == 0)
        list_duration(list, "stale-after", old->stale_after_s * UINT64_C(1000));
    list_cancelled_counters(old, rule, list);
}

static void
advise_on_cancelled(const struct config *c, uint32_t earlier, uint32_t later)
{
    const struct config_topics *t   = &c->topics;
    const struct topic_rule    *old = &t->rule[earlier], *rule = &t->rule[later];
    struct buf                  list = {0};
    if (!filter_overlaps(old->filter, rule->filter) || is_overlap_taken(t, earlier, later))
        return;
    if (!old->store && rule->store && !has_line(c, later, "store"))
        list_setting(&list, "store", STR("no"));
    if (rule->store)
        list_cancelled_keeping(old, rule, &list);
    if (old->expire_s > 0 && rule->expire_s == 0)
        list_duration(&list, "expire", old->expire_s * UINT64_C(1000));
    if (old->has_sender && !rule->has_sender && !rule->lacks_sender)
        list_setting(&list, "sender", STR("yes"));
    if (old->has_events && !rule->has_events && !rule->lacks_events)
        list_setting(&list, "cloudevents", STR("yes"));
    if (list.n > 0)
        tracef(
            TRACE_WARN,
            "[topic \"%.*s\"] cancels %.*s of [topic \"%.*s\"], because only the last section that "
            "matches a topic counts. Repeat that in the later section, or give it another value "
            "there ('keep = all' for no limit)",
            STR_ARG(rule->filter), STR_ARG(buf_str(&list)), STR_ARG(old->filter));
    buf_fini(&list);
}

static void
advise_on_rule(const struct config *c, uint32_t index)
{
    const struct topic_rule *rule = &c->topics.rule[index];
    if (text_looks_like_list(rule->filter))
        tracef(TRACE_WARN,
               "[topic \"%.*s\"] is one filter with a comma in it. If you mean a list, write a "
               "section for each filter",
               STR_ARG(rule->filter));
    for (uint32_t later = index + 1; later < c->topics.count; later++) {
        advise_on_cancelled(c, index, later);
        if (!filter_covers(c->topics.rule[later].filter, rule->filter))
            continue;
        tracef(TRACE_WARN,
               "[topic \"%.*s\"] cannot work: only the last section that matches a topic counts, "
               "and [topic \"%.*s\"] matches all of its topics. Move it below that section",
               STR_ARG(rule->filter), STR_ARG(c->topics.rule[later].filter));
        return;
    }
    advise_on_duration(rule, "statistics", rule->statistics_s, c->statistics);
    advise_on_duration(rule, "readings", rule->readings_s,
                       c->statistics > 0 ? statistics_readings_ms(c->readings, c->retention) : 0);
    if (rule->statistics_s > 0 && rule->readings_s > rule->statistics_s)
        tracef(TRACE_WARN,
               "[topic \"%.*s\"] cannot work: readings are removed with their statistics, whose "
               "time is shorter. Raise statistics, or lower readings",
               STR_ARG(rule->filter));
    if (c->statistics > 0)
        advise_on_statistics(rule);
    if (!rule->store && (rule->keep > 0 || rule->retention_ms > 0))
        tracef(TRACE_WARN,
               "[topic \"%.*s\"] cannot work: with store = no, there are no new messages for keep "
               "or retention. Remove one of these lines",
               STR_ARG(rule->filter));
    else if (c->retention > 0 && rule->retention_ms > c->retention)
        advise_on_retention(c, rule);
}

static void
advise_on_hook(const struct config *c, const struct config_section *hook, struct str filter)
{
    uint32_t last = find_last_overlap(&c->topics, filter);
    if (last < c->topics.count && !c->topics.rule[last].store &&
        filter_covers(c->topics.rule[last].filter, filter))
        tracef(TRACE_WARN,
               "[hook \"%s\"] cannot work: a hook posts only stored messages, and [topic \"%.*s\"] "
               "has store = no. Store these topics, or remove the hook",
               hook->name, STR_ARG(c->topics.rule[last].filter));
}

static bool
is_dropped_tag(const struct config *c, struct str key)
{
    for (struct str rest = str_of(c->influx_drop_tags), item;
         rest.n > 0 && str_next_item(&rest, &item);)
        if (str_eq(item, key))
            return true;
    return false;
}

/* Returns NULL, or why no line can get a topic that this filter below $influx/ matches.  Tags are
 * sorted before they are percent-encoded, so the order of encoded keys says nothing. */
static const char *
find_point_problem(const struct config *c, struct str filter)
{
    enum { LEVELS_BEFORE_TAGS = 4 };
    struct str last_key = STR("");
    uint32_t   count    = 0;
    for (size_t from = 0; from <= filter.n; count++) {
        const struct str rest  = str_cut(filter, from, filter.n);
        const struct str level = str_cut(rest, 0, str_index(rest, '/'));
        const struct str key   = str_cut(level, 0, str_index(level, '='));
        from += level.n + 1;
        if (str_eq(level, STR("#")))
            return NULL;
        if (str_eq(level, STR("+")))
            continue;
        if (level.n == 0 || (key.n < level.n) != (count >= LEVELS_BEFORE_TAGS))
            return "their topics are $influx/DATABASE/POLICY/MEASUREMENT/TAG=VALUE/..., where the "
                   "policy is usually autogen";
        if (count < LEVELS_BEFORE_TAGS || str_index(key, '%') < key.n)
            continue;
        if (is_dropped_tag(c, key))
            return "influx-drop-tags removes one of its tags from each line. Leave that level out";
        if (str_compare(last_key, key) >= 0)
            return "the tags in a topic are sorted by their keys. Change the order of the levels";
        last_key = key;
    }
    return count < LEVELS_BEFORE_TAGS
               ? "their topics begin with $influx/DATABASE/POLICY/MEASUREMENT, where the policy is "
                 "usually autogen. Add the missing levels, or /#"
               : NULL;
}

void
config_advise_on_point_topic(const struct config *c, const struct config_section *section,
                             struct str filter)
{
    const char *problem =
        str_starts(filter, STR(INFLUX_TOPIC_PREFIX)) ? find_point_problem(c, filter) : NULL;
    if (problem)
        tracef(TRACE_WARN, "[%s \"%s\"] cannot work: '%.*s' matches no points, because %s",
               section->kind, section->name, STR_ARG(filter), problem);
}

/* The body of a point is an object with its fields, even if it has only one. */
static void
advise_on_whole_values(const struct config_section *section, struct str filter)
{
    for (const struct config_setting *s = section->setting;
         s < section->setting + section->setting_count; s++)
        if (section_kind_lists("when, until", str_of(s->name)) && strstr(s->value, "value()") &&
            !strstr(s->value, "value('") && str_starts(filter, STR(INFLUX_TOPIC_PREFIX)))
            tracef(TRACE_WARN,
                   "[%s \"%s\"] cannot work: in %s, value() is NULL for the points of '%.*s'. Name "
                   "the field, as in value('value')",
                   section->kind, section->name, s->name, STR_ARG(filter));
}

/* Returns the filter of a line that may be a rule such as "a/# -> b/#". */
static struct str
cut_source_filter(const char *value)
{
    const char *arrow = strstr(value, " ->");
    return arrow ? str_trim(str_cut(str_of(value), 0, (size_t)(arrow - value))) : str_of(value);
}

void
config_advise_on_points(const struct config *c, const struct config_section *section)
{
    for (uint32_t i = 0; i < section->setting_count; i++) {
        const struct str name   = str_of(section->setting[i].name);
        const struct str filter = cut_source_filter(section->setting[i].value);
        if (!section_kind_lists("topic, out, device", name) || filter_problem(filter))
            continue;
        config_advise_on_point_topic(c, section, filter);
        if (str_eq(name, STR("topic")))
            advise_on_whole_values(section, filter);
        for (uint32_t k = c->topics.count; k-- > 0;) {
            const struct topic_rule *rule = &c->topics.rule[k];
            if (rule->omits_lines && filter_overlaps(rule->filter, filter))
                tracef(TRACE_WARN,
                       "[%s \"%s\"] cannot work: it sees no points of [topic \"%.*s\"], which has "
                       "messages = no. Add a later section with messages = yes for the topics "
                       "that it needs, and name only those",
                       section->kind, section->name, STR_ARG(rule->filter));
            if (filter_covers(rule->filter, filter))
                break;
        }
    }
}

/* config_section_read() has refused the values that are clearly lists. */
static void
advise_on_commas(const struct config_section *section)
{
    static const char *const single[] = {"topic", "out", "in", "audience", "role"};
    for (const struct config_setting *s = section->setting;
         s < section->setting + section->setting_count; s++)
        for (size_t i = 0; i < sizeof single / sizeof *single; i++)
            if (strcmp(s->name, single[i]) == 0 && !s->is_quoted && strchr(s->value, ','))
                tracef(TRACE_WARN,
                       "[%s \"%s\"]: %s = %s is one value with a comma in it, and no list. If you "
                       "mean that, put quotes around it",
                       section->kind, section->name, s->name, s->value);
}

/* In the other kinds of section, a repeated option is an error. */
static void
advise_on_repeats(struct str text)
{
    struct buf seen = {0};
    for (struct config_line l = {0}; config_next_line(&text, &l);) {
        bool is_repeated = false;
        if (l.type == CONFIG_HEADER)
            buf_reset(&seen);
        if (l.type != CONFIG_SETTING ||
            !(l.kind->form == CONFIG_TOPIC ||
              (l.kind->form == CONFIG_USER && section_kind_lists("hash, role", l.name))))
            continue;
        for (struct str rest = buf_str(&seen), name; str_next_item(&rest, &name);)
            is_repeated |= str_eq_nocase(name, l.name);
        if (is_repeated)
            tracef(TRACE_WARN,
                   "[%s \"%.*s\"]: %.*s is given twice, and line %d replaces the earlier value. "
                   "Remove one of them",
                   l.kind->name, STR_ARG(l.section), STR_ARG(l.name), l.number);
        else
            buf_sayf(&seen, "%.*s,", STR_ARG(l.name));
    }
    buf_fini(&seen);
}

void
config_advise(const struct config *c)
{
    const struct config_section *hook;
    for (uint32_t i = 0; i < c->topics.count; i++)
        advise_on_rule(c, i);
    for (uint32_t at = 0; (hook = config_sections_next(&c->sections, "hook", &at));)
        for (uint32_t i = 0; i < hook->setting_count; i++)
            if (strcmp(hook->setting[i].name, "topic") == 0)
                advise_on_hook(c, hook, str_of(hook->setting[i].value));
    for (uint32_t i = 0; i < c->sections.count; i++) {
        advise_on_commas(c->sections.at[i]);
        config_advise_on_points(c, c->sections.at[i]);
    }
    advise_on_repeats(str_of(c->file_text ? c->file_text : ""));
    advise_on_readings(c);
    if (c->topic_retention > 0 && c->retention == 0 && c->retention_bytes == 0)
        tracef(TRACE_WARN, "topic-retention cannot work: a topic ends only when the log has none "
                           "of its messages. Set retention or retention-bytes, too");
    if (c->tls_crl_required && c->tls_client_ca[0] == '\0')
        tracef(TRACE_WARN, "tls-crl-required cannot work: without tls-client-ca, the broker "
                           "verifies no certificates of clients. Name their authority with it");
    if (c->nats[0] != '\0' && strcmp(c->engine, "embedded") == 0)
        tracef(TRACE_WARN, "the option nats is ignored: add engine = jetstream to use it");
    if (c->self_alarms && strcmp(c->engine, "embedded") != 0)
        tracef(TRACE_WARN, "jetstream: with this engine, self-alarms reports only work groups; "
                           "use heartbeat-url or the metrics for the rest");
}
