#include "server/config/config_topics.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/topics/filter.h"
#include "core/types/types_counter.h"
#include "core/types/types_expiry.h"
#include "io/zone.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { KEEP_MAX = 1000000 }; /* the store needs 24 bytes of memory for each message that it keeps */

void
config_topics_init(struct config_topics *t, size_t file_bytes)
{
    t->text = mem_new(file_bytes + 1);
    t->rule = mem_new(TOPIC_RULES_MAX * sizeof *t->rule);
    t->said = mem_new(TOPIC_RULES_MAX * sizeof *t->said);
    t->line = mem_new(TOPIC_RULES_MAX * sizeof *t->line);
}

const char *
config_topics_begin_section(struct config_topics *t, struct str escaped, int line)
{
    if (t->count == TOPIC_RULES_MAX)
        return "at most 256 [topic] sections: use filters, with + and #";
    uint8_t   *to     = t->text + strlen((const char *)t->text);
    struct str filter = {to, 0};
    for (size_t i = 0; i < escaped.n; i++) {
        i += escaped.p[i] == '\\' && i + 1 < escaped.n && strchr("\"\\", escaped.p[i + 1]);
        to[filter.n++] = escaped.p[i];
    }
    t->line[t->count]   = line;
    t->rule[t->count++] = (struct topic_rule){.filter = filter, .store = true};
    return filter_problem(filter);
}

const char *
config_topics_line(struct config_topics *t, uint32_t number, const char *name, const char *value)
{
    struct str text = text_clean_value(str_of(value));
    if (str_eq_nocase(str_of(name), STR("keep"))) {
        uint64_t keep = 0;
        if (!str_eq_nocase(text, STR("all")) &&
            (!str_to_u64(text, &keep) || keep == 0 || keep > KEEP_MAX))
            return "it must be a number of messages from 1 to 1000000, or all";
        t->rule[number].keep      = (uint32_t)keep;
        t->rule[number].keeps_all = keep == 0;
    } else if (str_eq_nocase(str_of(name), STR("retention"))) {
        uint32_t seconds;
        if (!expiry_read(text, &seconds))
            return "it " EXPIRY_TIMES;
        t->rule[number].retention_ms = seconds * UINT64_C(1000);
    } else if (str_eq_nocase(str_of(name), STR("expire"))) {
        if (!expiry_read(text, &t->rule[number].expire_s))
            return "it " EXPIRY_TIMES;
    } else if (str_eq_nocase(str_of(name), STR("statistics"))) {
        bool is_on = true, is_flag = text_to_flag(text, &is_on);
        t->rule[number].statistics_s = 0;
        if (!is_flag && !expiry_read(text, &t->rule[number].statistics_s))
            return "it must be yes or no, or a time such as 90d";
        t->rule[number].statistics = is_on || !is_flag ? TOPIC_STATISTICS_YES : TOPIC_STATISTICS_NO;
    } else if (str_eq_nocase(str_of(name), STR("readings"))) {
        if (!expiry_read(text, &t->rule[number].readings_s))
            return "it must be a time such as 7d";
    } else if (str_eq_nocase(str_of(name), STR("time-field"))) {
        if (text.n == 0 || text.n >= TIME_FIELD_BYTES)
            return "it must be a path of at most 63 bytes into a JSON body, such as last_seen";
        snprintf(t->rule[number].time_field, TIME_FIELD_BYTES, "%.*s", STR_ARG(text));
    } else if (str_eq_nocase(str_of(name), STR("time-zone"))) {
        if (text.n >= TIME_ZONE_BYTES || !zone_exists(text))
            return "it must be UTC, an offset such as +01:00, or a zone such as Europe/Berlin from "
                   "the package tzdata";
        snprintf(t->rule[number].time_zone, TIME_ZONE_BYTES, "%.*s", STR_ARG(text));
    } else if (str_eq_nocase(str_of(name), STR("stale-after"))) {
        if (!expiry_read(text, &t->rule[number].stale_after_s))
            return "it " EXPIRY_TIMES;
    } else if (str_eq_nocase(str_of(name), STR("counter"))) {
        if (!counter_declaration_is_valid(text))
            return "it " COUNTER_FORMS;
        snprintf(t->rule[number].counter, COUNTER_TEXT_BYTES, "%.*s", STR_ARG(text));
    } else if (str_eq_nocase(str_of(name), STR("sender"))) {
        if (!text_to_flag(text, &t->rule[number].has_sender))
            return "it must be yes or no";
        t->rule[number].lacks_sender = !t->rule[number].has_sender;
        t->has_senders |= t->rule[number].has_sender;
    } else if (str_eq_nocase(str_of(name), STR("cloudevents"))) {
        if (!text_to_flag(text, &t->rule[number].has_events))
            return "it must be yes or no";
        t->rule[number].lacks_events = !t->rule[number].has_events;
        t->has_events |= t->rule[number].has_events;
    } else if (str_eq_nocase(str_of(name), STR("messages"))) {
        if (!text_to_flag(text, &t->rule[number].wants_lines))
            return "it must be yes or no";
        t->rule[number].omits_lines = !t->rule[number].wants_lines;
    } else if (!str_eq_nocase(str_of(name), STR("store"))) {
        return "the settings of a topic are store, keep, retention and expire, and statistics, "
               "readings, time-field, time-zone, stale-after, counter, messages, sender and "
               "cloudevents";
    } else if (!text_to_flag(text, &t->rule[number].store)) {
        return "it must be yes or no";
    }
    t->said[number] = true;
    return NULL;
}

void
config_topics_settle(struct config_topics *t)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < t->count; i++) {
        if (!t->said[i])
            continue;
        t->line[n]   = t->line[i];
        t->rule[n++] = t->rule[i];
    }
    t->count = n;
}

void
config_topics_keep(struct config_topics *t, uint32_t index, const struct topic_rule *rule)
{
    CHECK(index <= t->count && t->count < TOPIC_RULES_MAX);
    memmove(t->rule + index + 1, t->rule + index, (t->count - index) * sizeof *t->rule);
    memmove(t->line + index + 1, t->line + index, (t->count - index) * sizeof *t->line);
    t->rule[index] = *rule;
    t->line[index] = 0;
    t->has_senders |= rule->has_sender;
    t->has_events |= rule->has_events;
    t->count++;
    size_t bytes = 0;
    for (uint32_t i = 0; i < t->count; i++)
        bytes += t->rule[i].filter.n;
    uint8_t *text = mem_new(bytes), *end = text;
    for (uint32_t i = 0; i < t->count; i++)
        t->rule[i].filter = str_copy(&end, t->rule[i].filter);
    mem_free(t->text);
    t->text = text;
}

const struct topic_rule *
config_topics_find(const struct config_topics *t, struct str topic)
{
    for (uint32_t i = t->count; i-- > 0;)
        if (filter_match(t->rule[i].filter, topic))
            return &t->rule[i];
    return NULL;
}

void
config_topics_free(struct config_topics *t)
{
    mem_free(t->rule);
    mem_free(t->said);
    mem_free(t->line);
    mem_free(t->text);
    *t = (struct config_topics){0};
}
