#include "server/config/config_advice.h"

#include "base/text.h"
#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"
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

static void
advise_on_cancelled(const struct config_topics *t, uint32_t earlier, uint32_t later)
{
    const struct topic_rule *old = &t->rule[earlier], *rule = &t->rule[later];
    struct buf               lines = {0};
    if (!rule->store || !filter_overlaps(old->filter, rule->filter))
        return;
    if (old->retention_ms > 0 && rule->retention_ms == 0 && !rule->keeps_all) {
        buf_sayf(&lines, "'retention = ");
        config_time_text(old->retention_ms, &lines);
        buf_sayf(&lines, "'");
    }
    if (old->keep > 0 && rule->keep == 0 && !rule->keeps_all)
        buf_sayf(&lines, "%s'keep = %u'", lines.n > 0 ? " and " : "", old->keep);
    if (old->statistics != TOPIC_STATISTICS_UNSAID && rule->statistics == TOPIC_STATISTICS_UNSAID &&
        topic_rule_has_statistics(old) != topic_rule_has_statistics(rule))
        buf_sayf(&lines, "%s'statistics = %s'", lines.n > 0 ? " and " : "",
                 topic_rule_has_statistics(old) ? "yes" : "no");
    if (topic_rule_has_statistics(rule) &&
        ((old->readings_s > 0 && rule->readings_s == 0) ||
         (old->statistics_s > 0 && rule->statistics == TOPIC_STATISTICS_UNSAID)))
        buf_sayf(&lines, "%sthe time for statistics or readings", lines.n > 0 ? " and " : "");
    if (old->has_sender && !rule->has_sender && !rule->lacks_sender)
        buf_sayf(&lines, "%s'sender = yes'", lines.n > 0 ? " and " : "");
    if (old->has_events && !rule->has_events && !rule->lacks_events)
        buf_sayf(&lines, "%s'cloudevents = yes'", lines.n > 0 ? " and " : "");
    if (old->omits_lines && !rule->omits_lines && !rule->wants_lines)
        buf_sayf(&lines, "%s'messages = no'", lines.n > 0 ? " and " : "");
    if (lines.n > 0 && !is_overlap_taken(t, earlier, later))
        tracef(
            TRACE_WARN,
            "[topic \"%.*s\"] cancels %.*s of [topic \"%.*s\"], because only the last section that "
            "matches a topic counts. Repeat that in the later section, or give it another value "
            "there ('keep = all' for no limit)",
            STR_ARG(rule->filter), STR_ARG(buf_str(&lines)), STR_ARG(old->filter));
    buf_fini(&lines);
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
        advise_on_cancelled(&c->topics, index, later);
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

void
config_advise_on_points(const struct config *c, const struct config_section *section)
{
    for (uint32_t i = 0; i < section->setting_count; i++) {
        const struct str filter = str_of(section->setting[i].value);
        if (!section_kind_lists("topic, out", str_of(section->setting[i].name)) ||
            filter_problem(filter))
            continue;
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
