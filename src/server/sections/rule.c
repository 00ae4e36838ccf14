#include "server/sections/rule.h"

#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"

static size_t
count_bytes(struct str s, uint8_t byte)
{
    size_t count = 0;
    for (size_t i = 0; i < s.n; i++)
        count += s.p[i] == byte;
    return count;
}

/* Cuts a last word "qos=N" off the text.  Returns false if N is no QoS. */
static bool
take_qos(struct str *text, uint8_t *qos)
{
    size_t at = text->n;
    while (at > 0 && text->p[at - 1] != ' ' && text->p[at - 1] != '\t')
        at--;
    struct str word = str_cut(*text, at, text->n), value = str_cut(word, strlen("qos="), word.n);
    *qos = BRIDGE_QOS_UNSET;
    if (at == 0 || !str_starts(word, STR("qos=")))
        return true;
    *text = str_trim(str_cut(*text, 0, at));
    if (value.n == 1 && value.p[0] >= '0' && value.p[0] <= '2')
        *qos = (uint8_t)(value.p[0] - '0');
    else if (str_eq(value, STR("keep")))
        *qos = BRIDGE_QOS_KEEP;
    return *qos != BRIDGE_QOS_UNSET;
}

const char *
bridge_rule_parse(struct str text, struct bridge_rule *rule)
{
    size_t arrow = 0;
    if (!take_qos(&text, &rule->qos))
        return "end the rule with qos=0, qos=1, qos=2 or qos=keep";
    rule->name = text;
    while (arrow < text.n && !str_starts(str_cut(text, arrow, text.n), STR("->")))
        arrow++;
    rule->from = str_trim(str_cut(text, 0, arrow));
    rule->to   = arrow < text.n ? str_trim(str_cut(text, arrow + 2, text.n)) : rule->from;
    if (rule->from.n == 0 || rule->to.n == 0 || str_holds(rule->to, STR("->")) ||
        str_holds(text, STR(", ")))
        return "write FILTER or FILTER -> FILTER, with one rule on each line";
    const char *problem = client_filter_problem(rule->from);
    if (problem || (problem = client_filter_problem(rule->to)))
        return problem;
    if (str_starts(rule->from, STR("$share/")))
        return "a bridge cannot join a shared subscription: leave out $share/ and the group";
    if (count_bytes(rule->from, '+') != count_bytes(rule->to, '+') ||
        count_bytes(rule->from, '#') != count_bytes(rule->to, '#'))
        return "both sides of -> need the same wildcards, as in sensors/# -> site7/sensors/#";
    return NULL;
}

/* The caller removes the '/' after the last level. */
static void
add_level(struct buf *out, struct str level)
{
    CHECK(buf_add(out, level) == ERR_OK && buf_add(out, STR("/")) == ERR_OK);
}

static bool
is_wildcard(struct str level)
{
    return filter_level_is(level, '+') || filter_level_is(level, '#');
}

bool
bridge_rule_map(const struct bridge_rule *rule, struct str topic, struct buf *out)
{
    struct str from = rule->from, to = rule->to;
    bool       topic_has_more = true, from_has_more;
    buf_reset(out);
    for (bool to_has_more = true; to_has_more;) {
        struct str level = filter_level(&to, &to_has_more);
        if (!is_wildcard(level)) {
            add_level(out, level);
            continue;
        }
        while (!is_wildcard(filter_level(&from, &from_has_more)))
            filter_level(&topic, &topic_has_more);
        if (filter_level_is(level, '+'))
            add_level(out, filter_level(&topic, &topic_has_more));
        else if (topic_has_more) /* '#' also matches its parent, and then stands for no level */
            add_level(out, topic);
    }
    out->n -= out->n > 0;
    return out->n > 0 && (buf_str(out).p[0] != '$' || rule->to.p[0] == '$');
}

/* Writes the filter for the topics that two overlapping filters have in common. */
static void
intersect_filters(struct str a, struct str b, struct buf *out)
{
    for (bool a_has_more = true, b_has_more = true; a_has_more && b_has_more;) {
        if (filter_level_is(a, '#') || filter_level_is(b, '#')) {
            add_level(out, filter_level_is(a, '#') ? b : a);
            break;
        }
        struct str of_a = filter_level(&a, &a_has_more), of_b = filter_level(&b, &b_has_more);
        add_level(out, filter_level_is(of_a, '+') ? of_b : of_a);
    }
    out->n--;
}

bool
bridge_rule_map_filter(const struct bridge_rule *rule, struct str filter, struct buf *out)
{
    struct buf common;
    if (!filter_overlaps(filter, rule->from))
        return false;
    buf_init(&common, 0);
    intersect_filters(filter, rule->from, &common);
    bool is_mapped = bridge_rule_map(rule, buf_str(&common), out);
    buf_fini(&common);
    return is_mapped && !filter_problem(buf_str(out));
}

void
bridge_rule_add_levels(struct buf *filter, uint32_t count)
{
    for (; count > 0 && buf_str(filter).p[filter->n - 1] != '#'; count--)
        CHECK(buf_add(filter, STR("/+")) == ERR_OK);
}

const struct bridge_rule *
bridge_rules_match(const struct bridge_rules *rules, struct str topic)
{
    for (uint32_t i = 0; i < rules->count; i++)
        if (filter_match(rules->at[i].from, topic))
            return &rules->at[i];
    return NULL;
}
