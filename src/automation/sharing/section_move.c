/* section_move.c - makes one pass over a copy of the section for each old topic.
 *
 * The *own fields* of a section are those that it reads from the messages of its `topic` lines.
 * Their successors decide the *target*, which is the topic that these lines have to match. */
#include "automation/sharing/section_move.h"

#include "automation/expressions/expression_form.h"
#include "automation/sharing/section_text.h"
#include "base/arena.h"
#include "codec/http_url.h"
#include "core/topics/alarm_topic.h"
#include "server/sections/rule.h"

struct move {
    const struct replacements *all;
    struct config_section      section;
    struct arena               arena;
    struct buf                 text; /* the new value of a setting */
    const char                *problem;
    /* The present pass. */
    struct str old, target;
    bool       is_watched; /* a `topic` line matches `old` */
    bool       is_alone;   /* those lines match nothing else */
};

static struct value_name
find_successor(const struct move *m, struct str field)
{
    struct value_name found = {m->old, field};
    for (const struct replacement *r = m->all->at; r < m->all->at + m->all->count; r++) {
        if (!str_eq(r->from.topic, m->old))
            continue;
        if (!r->from.field.p)
            found.topic = r->to.topic;
        else if (field.p && str_eq(r->from.field, field))
            return r->to;
    }
    return found;
}

static struct value_name
require_successor(struct move *m, struct str field)
{
    const struct value_name next = find_successor(m, field);
    if (next.topic.n > 0)
        return next;
    m->problem = "it reads a value that the new sensor lacks";
    return (struct value_name){m->old, field};
}

static struct value_name
move_own_field(struct move *m, struct str field)
{
    const struct value_name next = require_successor(m, field);
    if (!m->problem && m->target.n > 0 && !str_eq(m->target, next.topic))
        m->problem = "the values that it reads would be at different topics";
    if (!m->is_alone && !str_eq(field, next.field))
        m->problem = "it reads the same field of other topics, too";
    m->target = next.topic;
    return next;
}

static char *
take_text(struct move *m)
{
    char *copy = arena_take(&m->arena, m->text.n + 1);
    if (m->text.n > 0)
        memcpy(copy, buf_str(&m->text).p, m->text.n);
    buf_reset(&m->text);
    return copy;
}

/* ---- expressions ---- */

/* Returns the text of a literal.  For any other token, `p` is NULL. */
static struct str
unquote(struct move *m, struct str token)
{
    if (token.n < 2 || token.p[0] != '\'')
        return (struct str){0};
    uint8_t *text  = arena_take(&m->arena, token.n);
    size_t   bytes = 0;
    for (size_t i = 1; i + 1 < token.n; i += 1u + (token.p[i] == '\''))
        text[bytes++] = token.p[i];
    return (struct str){text, bytes};
}

static void
write_quoted(struct buf *out, const char *before, struct str text, const char *after)
{
    buf_append(out, str_of(before));
    for (size_t i = 0; i < text.n; i++)
        buf_append(out, text.p[i] == '\'' ? STR("''") : str_cut(text, i, i + 1));
    buf_append(out, str_of(after));
}

/* Takes the arguments of value() or value_of() from *rest and writes new ones, if they change. */
static void
move_arguments(struct move *m, bool has_topic, struct str *rest)
{
    struct str after = *rest, argument[2] = {STR(""), STR("")};
    struct str token = expression_form_token(&after);
    if (!str_eq(token, STR("(")))
        return;
    for (int i = 0; i < 2 && str_eq(token, i == 0 ? STR("(") : STR(",")); i++) {
        token = expression_form_token(&after);
        if (unquote(m, token).p) {
            argument[i] = unquote(m, token);
            token       = expression_form_token(&after);
        }
    }
    if (!str_eq(token, STR(")")) || !(has_topic ? str_eq(argument[0], m->old) : m->is_watched))
        return;
    const struct value_name next =
        has_topic ? require_successor(m, argument[1]) : move_own_field(m, argument[0]);
    if (str_eq(next.field, argument[has_topic]) && (!has_topic || str_eq(next.topic, m->old)))
        return;
    buf_append(&m->text, STR("("));
    if (has_topic)
        write_quoted(&m->text, "'", next.topic, next.field.n > 0 ? "', " : "'");
    if (next.field.n > 0)
        write_quoted(&m->text, "'", next.field, "'");
    buf_append(&m->text, STR(")"));
    *rest = after;
}

static bool
has_level(struct str topic, struct str level)
{
    while (topic.n > 0)
        if (str_eq(str_take_until(&topic, '/'), level))
            return true;
    return false;
}

/* A literal means a topic only if `topic` is the last thing that the expression has read, since a
 * field or an alarm may have the same name. */
static void
move_expression(struct move *m, struct str rest)
{
    const struct str next    = find_successor(m, (struct str){0}).topic;
    struct str       subject = STR("");
    while (rest.n > 0) {
        const struct str before = rest, token = expression_form_token(&rest);
        const struct str text  = m->is_watched && next.n > 0 ? unquote(m, token) : STR("");
        size_t           bytes = token.n > 0 ? (size_t)(token.p - before.p) + token.n : before.n;
        buf_append(&m->text, str_cut(before, 0, bytes));
        if (str_lists_nocase(STR("topic, level, body, value, text, value_of, text_of"), token))
            subject = token;
        if (str_lists_nocase(STR("value, text, value_of, text_of"), token)) {
            move_arguments(m, str_holds(token, STR("_")), &rest);
        } else if (str_eq_nocase(subject, STR("topic")) && str_eq(text, m->old)) {
            m->text.n -= token.n;
            write_quoted(&m->text, "'", next, "'");
        } else if (str_eq_nocase(subject, STR("level")) && text.n > 0 && has_level(m->old, text) &&
                   !has_level(next, text)) {
            m->problem = "it recognises the old topic by one of its levels";
        }
    }
}

/* ---- topics ---- */

/* Returns false unless the setting is a valid `topic` line.  Only republishing has a `to`.  For a
 * hook on the states of one topic, `from` is that topic. */
static bool
read_rule(const struct move *m, const struct config_setting *s, struct bridge_rule *rule)
{
    const struct str text = str_of(s->value);
    if (strcmp(s->name, "topic") != 0)
        return false;
    if (strcmp(m->section.kind, "republish") == 0)
        return !bridge_rule_parse(text, rule);
    bool is_state = str_starts(text, STR(ALARM_TOPICS)) && str_eq(alarm_topic_strip(text), m->old);
    *rule         = (struct bridge_rule){.from = is_state ? alarm_topic_strip(text) : text};
    return !filter_problem(text);
}

static bool
find_rule(const struct move *m, struct str topic, struct bridge_rule *rule)
{
    for (uint32_t i = 0; i < m->section.setting_count; i++)
        if (read_rule(m, &m->section.setting[i], rule) && filter_match(rule->from, topic))
            return true;
    return false;
}

/* Replaces a slice of the setting's value with the target. */
static void
insert_target(struct move *m, struct config_setting *s, struct str slice)
{
    size_t at = (size_t)((const char *)slice.p - s->value);
    buf_sayf(&m->text, "%.*s%.*s%s", (int)at, s->value, STR_ARG(m->target),
             s->value + at + slice.n);
    s->value = take_text(m);
}

/* A filter stays for its other topics, so the target gets a line of its own. */
static void
move_topics(struct move *m)
{
    struct bridge_rule rule;
    struct buf         copy = {0};
    for (uint32_t i = 0; i < m->section.setting_count; i++)
        if (read_rule(m, &m->section.setting[i], &rule) && str_eq(rule.from, m->old))
            insert_target(m, &m->section.setting[i], rule.from);
    if (find_rule(m, m->target, &rule) || !find_rule(m, m->old, &rule))
        return;
    buf_append(&m->text, m->target);
    if (rule.to.n > 0 && bridge_rule_map(&rule, m->old, &copy))
        buf_sayf(&m->text, " -> %.*s", STR_ARG(buf_str(&copy)));
    buf_fini(&copy);
    static char name[] = "topic";
    m->section.setting[m->section.setting_count++] =
        (struct config_setting){.name = name, .value = take_text(m)};
}

/* From tele/a/SENSOR to tele/b/SENSOR, the filter tele/a/STATE becomes tele/b/STATE.  If more than
 * one level differs, the target is the only topic of the new device that is known. */
static void
move_device(struct move *m, struct config_setting *s)
{
    struct str old = m->old, target = m->target, filter = str_of(s->value);
    uint32_t   differences = 0;
    for (bool has_more = true; has_more || old.n + target.n > 0;) {
        const struct str from = str_take_until(&old, '/'), to = str_take_until(&target, '/');
        differences += str_eq(from, to) ? 0 : from.n > 0 && to.n > 0 ? 1 : 2;
        if (!has_more)
            continue;
        const struct str level = filter_level(&filter, &has_more);
        buf_append(&m->text, str_eq(level, from) ? to : level);
        buf_append(&m->text, has_more ? STR("/") : STR(""));
    }
    s->value = take_text(m);
    if (differences > 1)
        insert_target(m, s, str_of(s->value));
}

/* ---- what the web UI writes into an alarm ---- */

static struct str
decode(struct move *m, struct str raw)
{
    struct str text;
    return http_url_decode(raw, arena_take(&m->arena, raw.n + 1), &text) == ERR_OK ? text : raw;
}

static void
move_link(struct move *m, struct config_setting *s)
{
    const char *start = strstr(s->value, "#charts?topic=");
    if (!start)
        return;
    start += strlen("#charts?topic=");
    struct str rest = str_of(start), field = STR("");
    if (!str_eq(decode(m, str_take_until(&rest, '&')), m->old))
        return;
    if (str_starts(rest, STR("field=")))
        field = decode(m, str_cut(str_take_until(&rest, '&'), strlen("field="), SIZE_MAX));
    const struct value_name next = find_successor(m, field);
    if (next.topic.n == 0 || (str_eq(next.topic, m->old) && str_eq(next.field, field)))
        return;
    buf_sayf(&m->text, "%.*s", (int)(start - s->value), s->value);
    CHECK(http_path_encode(&m->text, next.topic) == ERR_OK);
    buf_append(&m->text, next.field.n > 0 ? STR("&field=") : STR(""));
    CHECK(http_path_encode(&m->text, next.field) == ERR_OK);
    if (rest.n > 0)
        buf_sayf(&m->text, "&%.*s", STR_ARG(rest));
    s->value = take_text(m);
}

/* The web UI calls a device without a name by its topic, as in "shed/a: Temperature". */
static void
move_label(struct move *m, struct config_setting *s)
{
    const struct str text = str_of(s->value + (*s->value == '\''));
    const struct str rest = str_cut(text, m->old.n, text.n);
    if (str_starts(text, m->old) && !str_holds(m->target, STR("'")) &&
        (str_starts(rest, STR(": ")) || str_starts(rest, STR(" › "))))
        insert_target(m, s, str_cut(text, 0, m->old.n));
}

/* ---- the section ---- */

static void
move_fields(struct move *m, struct config_setting *s)
{
    const struct section_kind *kind  = section_kind_named(str_of(m->section.kind));
    const struct str           value = str_of(s->value), name = str_of(s->name);
    if (section_kind_lists(kind->expressions, name))
        move_expression(m, value);
    else if (m->is_watched && str_eq(name, STR("field")) && value.n > 0)
        buf_append(&m->text, move_own_field(m, value).field);
    else
        return;
    s->value = take_text(m);
    if (section_kind_lists(kind->secrets, name) && !str_eq(value, str_of(s->value)))
        m->problem = "its body has to change, and is secret";
}

static void
make_pass(struct move *m, const struct replacement *r)
{
    struct config_setting *first = m->section.setting, *end = first + m->section.setting_count;
    struct bridge_rule     rule;
    m->old        = r->from.topic;
    m->target     = STR("");
    m->is_watched = find_rule(m, m->old, &rule);
    m->is_alone   = true;
    for (const struct config_setting *s = first; s < end; s++) {
        if (!read_rule(m, s, &rule))
            continue;
        m->is_alone &= str_eq(rule.from, m->old);
        if (str_eq(rule.to, m->old))
            m->problem = "it publishes to the old topic";
    }
    for (struct config_setting *s = first; s < end; s++)
        move_fields(m, s);
    const struct str whole = find_successor(m, (struct str){0}).topic;
    if (m->is_watched && m->target.n == 0 && whole.n > 0 && !str_eq(whole, m->old))
        m->target = whole;
    if (m->is_watched && m->target.n == 0 &&
        (r->to.topic.n > 0 ? !find_rule(m, r->to.topic, &rule) : m->is_alone))
        m->problem = "it uses the whole topic, which has no successor";
    bool is_moving = m->target.n > 0 && !str_eq(m->target, m->old);
    if (is_moving)
        move_topics(m);
    for (struct config_setting *s = first; s < end; s++) {
        bool is_device = strcmp(s->name, "device") == 0;
        if (strcmp(s->name, "link") == 0) {
            move_link(m, s);
        } else if (is_moving && str_lists(STR("title, message"), str_of(s->name))) {
            move_label(m, s);
        } else if (is_device && is_moving && m->is_alone) {
            move_device(m, s);
        } else if (is_device && whole.n > 0 && str_eq(str_of(s->value), m->old)) {
            buf_append(&m->text, whole);
            s->value = take_text(m);
        }
    }
}

bool
section_move(const struct config_section *section, const struct replacements *all, struct buf *text,
             const char **problem)
{
    struct move m = {.all = all, .section = *section};
    m.section.setting =
        arena_take(&m.arena, (section->setting_count + all->count) * sizeof(struct config_setting));
    for (uint32_t i = 0; i < section->setting_count; i++)
        m.section.setting[i] = section->setting[i];
    for (const struct replacement *r = all->at; r < all->at + all->count; r++) {
        const struct replacement *first = all->at;
        while (!str_eq(first->from.topic, r->from.topic))
            first++;
        if (first == r)
            make_pass(&m, r);
    }
    bool is_use = m.problem || m.section.setting_count > section->setting_count;
    for (uint32_t i = 0; i < section->setting_count; i++)
        is_use |= strcmp(section->setting[i].value, m.section.setting[i].value) != 0;
    if (is_use)
        section_write_shown(&m.section, text);
    *problem = m.problem;
    buf_fini(&m.text);
    arena_fini(&m.arena);
    return is_use;
}
