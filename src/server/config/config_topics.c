#include "server/config/config_topics.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/topics/filter.h"
#include "core/types/types_expiry.h"
#include "series/zone.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HEAD "[topic"
#define SHORT "\1t " /* nobody writes that by hand */

enum { KEEP_MAX = 1000000 }; /* the store needs 24 bytes of memory for each message that it keeps */

/* What stands in quotes, to `to`; NULL: it does not end.  Else where it ended. */
static const char *
unquote(const char *at, uint8_t *to, struct str *filter)
{
    uint8_t *p = to;
    for (at++; *at != '"'; at++) {
        if (*at == '\\' && (at[1] == '"' || at[1] == '\\'))
            at++;
        if (*at == '\0' || *at == '\n')
            return NULL;
        *p++ = (uint8_t)*at;
    }
    *filter = (struct str){to, (size_t)(p - to)};
    return at + 1;
}

/* One head, at `at`: a new rule whose filter goes to *to.  NULL, or what is wrong. */
static const char *
read_head(struct config_topics *t, const char *at, uint8_t **to)
{
    static const char form[] = "write [topic \"FILTER\"], with \\\" and \\\\ for \" and \\";
    struct str        filter;
    at += strlen(HEAD);
    at += strspn(at, " \t");
    if (*at != '"')
        return form;
    at = unquote(at, *to, &filter);
    if (!at || *at++ != ']')
        return form;
    at += strspn(at, " \t\r");
    if (*at != '\0' && *at != '\n' && *at != ';' && *at != '#')
        return form;
    if (t->count == TOPIC_RULES_MAX)
        return "at most 256 [topic] sections: use filters, with + and #";
    const char *wrong = filter_problem(filter);
    if (wrong)
        return wrong;
    *to += filter.n;
    t->rule[t->count++] = (struct topic_rule){.filter = filter, .store = true};
    return NULL;
}

static bool
is_head(const char *line)
{
    size_t n = strlen(HEAD);
    return strncmp(line, HEAD, n) == 0 && strchr(" \t\"]", line[n]); /* or the text's end */
}

/* Puts the short head in the place of the long one. */
static char *
shorten(char *line, uint32_t number)
{
    char   head[16];
    size_t n = strcspn(line, "\n");
    size_t m = (size_t)snprintf(head, sizeof head, "[" SHORT "%u]", number);
    CHECK(m < sizeof head && m < n);
    memcpy(line, head, m);
    memmove(line + m, line + n, strlen(line + n) + 1);
    return line + m;
}

uint32_t
config_topics_heads(struct config_topics *t, struct buf *text, const char **why)
{
    char    *line = (char *)text->p + text->start;
    uint8_t *to = t->text = mem_new(text->n);
    t->rule               = mem_new(TOPIC_RULES_MAX * sizeof *t->rule);
    t->said               = mem_new(TOPIC_RULES_MAX * sizeof *t->said);
    t->line               = mem_new(TOPIC_RULES_MAX * sizeof *t->line);
    for (uint32_t number = 1; *line; number++) {
        if (is_head(line)) {
            *why = read_head(t, line, &to);
            if (*why)
                return number;
            t->line[t->count - 1] = (int)number;
            line                  = shorten(line, t->count - 1);
        }
        line += strcspn(line, "\n");
        line += *line == '\n';
    }
    return 0;
}

bool
config_topics_is(const struct config_topics *t, const char *section, uint32_t *number)
{
    size_t n = strlen(SHORT);
    if (strncmp(section, SHORT, n) != 0)
        return false;
    *number = (uint32_t)strtoul(section + n, NULL, 10);
    return *number < t->count;
}

const char *
config_topics_line(struct config_topics *t, uint32_t number, const char *name, const char *value)
{
    struct str text = text_clean_value(str_cut(str_of(value), 0, str_index(str_of(value), '#')));
    if (str_eq_nocase(str_of(name), STR("keep"))) {
        uint64_t keep = 0;
        if (!str_eq_nocase(text, STR("all")) &&
            (!str_to_u64(text, &keep) || keep == 0 || keep > KEEP_MAX))
            return "it must be a number of messages from 1 to 1000000, or all";
        t->rule[number].keep = (uint32_t)keep;
    } else if (str_eq_nocase(str_of(name), STR("retention"))) {
        uint32_t seconds;
        if (!expiry_read(text, &seconds))
            return "it " EXPIRY_TIMES;
        t->rule[number].retention_ms = seconds * UINT64_C(1000);
    } else if (str_eq_nocase(str_of(name), STR("expire"))) {
        if (!expiry_read(text, &t->rule[number].expire_s))
            return "it " EXPIRY_TIMES;
    } else if (str_eq_nocase(str_of(name), STR("statistics"))) {
        bool is_on;
        if (!text_to_flag(text, &is_on))
            return "it must be yes or no";
        t->rule[number].statistics = is_on ? TOPIC_STATISTICS_YES : TOPIC_STATISTICS_NO;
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
    } else if (!str_eq_nocase(str_of(name), STR("store"))) {
        return "the settings of a topic are store, keep, retention and expire, and statistics, "
               "time-field, time-zone and stale-after";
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

void
config_topics_free(struct config_topics *t)
{
    mem_free(t->rule);
    mem_free(t->said);
    mem_free(t->line);
    mem_free(t->text);
    *t = (struct config_topics){0};
}
