#include "cli/history/section_move.h"

#include "base/arena.h"
#include "base/check.h"
#include "codec/http_url.h"
#include "codec/json_write.h"
#include "core/topics/alarm_topic.h"
#include "server/sections/rule.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <fnmatch.h>
#include <pcre2.h>

/* The pattern matches value('FIELD'), value_of('TOPIC', 'FIELD') and their kin, or else 'TEXT'. */
#define LITERAL "'((?:[^']|'')*)'"
#define READ "\\b(value|text)(?:_of\\s*\\(\\s*" LITERAL "|\\s*\\()[\\s,]*(?:" LITERAL ")?\\s*\\)"
enum { MATCH, FUNCTION, TOPIC, FIELD, TEXT, GROUPS };

struct move {
    const struct replacement *r;
    bool                      is_republish, is_changed;
    struct arena              arena;
    struct buf                text; /* the new value of an option */
    const char               *problem;
    /* The first passes find these facts. */
    bool has_old, has_new, has_others, has_states; /* the option `topic` matches these topics */
    bool reads_moved, reads_unmoved;               /* fields of the section's own messages */
    bool is_moving;                                /* the section has to watch the new topic */
};

static struct str
double_quotes(struct move *m, struct str text)
{
    uint8_t *start = arena_take(&m->arena, 2 * text.n + 1), *end = start;
    for (size_t i = 0; i < text.n; i++)
        str_copy(&end, text.p[i] == '\'' ? STR("''") : str_cut(text, i, i + 1));
    return (struct str){start, (size_t)(end - start)};
}

/* The web UI calls a device without a name by its topic, as in "shed/a: Temperature". */
static bool
is_label(struct str text, struct str topic)
{
    const struct str rest = str_cut(text, topic.n, text.n);
    return str_starts(text, topic) &&
           (rest.n == 0 || str_starts(rest, STR(": ")) || str_starts(rest, STR(" › ")));
}

/* `text` is a literal of SQL, which may have the wildcards of LIKE or GLOB. */
static bool
matches_levels(struct str text, struct str topic)
{
    struct buf pattern = {0}, path = {0};
    buf_sayf(&pattern, "*/%.*s/*%c", STR_ARG(text), 0);
    buf_sayf(&path, "//%.*s/%c", STR_ARG(topic), 0);
    for (uint8_t *at = pattern.p; *at != 0; at++)
        *at = *at == '%' ? '*' : *at == '_' ? '?' : *at;
    bool is_match = fnmatch((const char *)pattern.p, (const char *)path.p, 0) == 0;
    buf_fini(&pattern);
    buf_fini(&path);
    return is_match;
}

static bool
is_within(struct str text, struct str topic)
{
    return str_starts(text, topic) && (text.n == topic.n || text.p[topic.n] == '/');
}

/* A filter or literal that stays must not select the old topic without the new one.  The states of
 * a topic's alarms, and the topics below it, count as the topic. */
static void
check_leftover(struct move *m, struct str text, bool (*matches)(struct str, struct str))
{
    const struct str from = m->r->from.topic, to = m->r->to.topic;
    text = str_starts(text, STR(ALARM_TOPICS)) ? alarm_topic_strip(text) : text;
    if ((matches(text, from) && !matches(text, to)) ||
        (!m->r->from.field.p && is_within(text, from) && !is_within(text, to)))
        m->problem = "it selects the old topic in a way that has to be changed by hand";
}

/* Appends what replaces one match in an expression.  Returns false if the match stays. */
static bool
move_match(struct move *m, struct str value, const struct str *group)
{
    const struct replacement *r = m->r;
    const struct str from = double_quotes(m, r->from.topic), to = double_quotes(m, r->to.topic);
    bool             is_own = group[TOPIC].n == 0;
    if (group[FUNCTION].n == 0) {
        /* A key of json_object() may have the same name as the topic. */
        bool reads_topic = str_holds(value, STR("topic"));
        if (!m->is_moving || !is_label(group[TEXT], from) ||
            (group[MATCH].p != value.p && !reads_topic)) {
            if ((m->is_moving || m->has_states) && (reads_topic || str_holds(value, STR("level("))))
                check_leftover(m, group[TEXT], matches_levels);
            return false;
        }
        buf_sayf(&m->text, "'%.*s%.*s'", STR_ARG(to),
                 STR_ARG(str_cut(group[TEXT], from.n, SIZE_MAX)));
        return true;
    }
    if (is_own ? !m->has_old : !str_eq(group[TOPIC], from)) {
        check_leftover(m, group[TOPIC], str_eq);
        return false;
    }
    bool is_moved = !r->from.field.p || str_eq(group[FIELD], double_quotes(m, r->from.field));
    m->reads_moved |= is_own && is_moved;
    m->reads_unmoved |= is_own && !is_moved;
    const struct str field     = r->to.field.p ? double_quotes(m, r->to.field) : group[FIELD];
    bool             is_scaled = r->factor.n > 0 && str_eq_nocase(group[FUNCTION], STR("value"));
    if (is_moved && r->factor.n > 0 && !is_scaled)
        m->problem = "text() cannot be scaled: check that it expects the new unit";
    if (!is_moved || (is_own && !is_scaled && str_eq(field, group[FIELD])))
        return false;
    if (is_scaled && str_eq(from, to) && str_eq(field, group[FIELD]))
        m->problem = "check that it expects the new unit";
    buf_sayf(&m->text, "%s%.*s%s(", is_scaled ? "(" : "", STR_ARG(group[FUNCTION]),
             is_own ? "" : "_of");
    if (!is_own)
        buf_sayf(&m->text, "'%.*s'%s", STR_ARG(to), field.n > 0 ? ", " : "");
    buf_sayf(&m->text, field.n > 0 ? "'%.*s')" : "%.*s)", STR_ARG(field));
    if (is_scaled)
        buf_sayf(&m->text, " / %.*s)", STR_ARG(r->factor));
    return true;
}

static void
move_expression(struct move *m, struct str value)
{
    pcre2_code       *pattern = pcre2_compile((PCRE2_SPTR)READ "|" LITERAL, PCRE2_ZERO_TERMINATED,
                                              PCRE2_CASELESS, &(int){0}, &(size_t){0}, NULL);
    pcre2_match_data *match   = pcre2_match_data_create(GROUPS, NULL);
    CHECK(pattern && match);
    const size_t *at   = pcre2_get_ovector_pointer(match);
    size_t        done = 0;
    for (; pcre2_match(pattern, value.p, value.n, done, 0, match, NULL) > 0; done = at[1]) {
        struct str group[GROUPS];
        for (size_t i = 0; i < GROUPS; i++)
            group[i] = str_cut(value, at[2 * i], at[2 * i + 1]);
        buf_append(&m->text, str_cut(value, done, at[0]));
        if (!move_match(m, value, group))
            buf_append(&m->text, group[MATCH]);
    }
    buf_append(&m->text, str_cut(value, done, SIZE_MAX));
    pcre2_match_data_free(match);
    pcre2_code_free(pattern);
}

/* `part` is a slice of `value`. */
static void
insert_topic(struct move *m, struct str value, struct str part)
{
    size_t at = (size_t)(part.p - value.p);
    buf_sayf(&m->text, "%.*s%.*s%.*s", STR_ARG(str_cut(value, 0, at)), STR_ARG(m->r->to.topic),
             STR_ARG(str_cut(value, at + part.n, SIZE_MAX)));
}

/* A filter stays for its other topics, so the new topic gets a line of its own. */
static void
move_topic(struct move *m, struct str value)
{
    const struct str from = m->r->from.topic, to = m->r->to.topic;
    bool is_state = str_starts(value, STR(ALARM_TOPICS)) && str_eq(alarm_topic_strip(value), from);
    struct bridge_rule rule = {.from = is_state ? alarm_topic_strip(value) : value};
    struct buf         copy = {0};
    if (m->is_republish && !bridge_rule_parse(value, &rule) && str_eq(rule.to, from))
        m->problem = "it publishes to the old topic";
    m->has_old |= filter_match(rule.from, from);
    m->has_new |= filter_match(rule.from, to);
    m->has_others |= !str_eq(rule.from, from);
    m->has_states |= str_starts(value, STR(ALARM_TOPICS));
    if (!filter_match(rule.from, from)) {
        check_leftover(m, rule.from, filter_match);
    } else if (m->is_moving && str_eq(rule.from, from)) {
        insert_topic(m, value, rule.from);
    } else if (m->is_moving && !m->has_new) {
        buf_sayf(&m->text, "%.*s\n%.*s", STR_ARG(value), STR_ARG(to));
        if (rule.to.n > 0 && bridge_rule_map(&rule, from, &copy))
            buf_sayf(&m->text, " -> %.*s", STR_ARG(buf_str(&copy)));
    }
    buf_fini(&copy);
}

/* From tele/a/SENSOR to tele/b/SENSOR, the filter tele/a/STATE becomes tele/b/STATE.  If more than
 * one level differs, the new topic is the only one of its device that is known. */
static void
move_device(struct move *m, struct str filter)
{
    struct str from = m->r->from.topic, to = m->r->to.topic;
    unsigned   differences = 0;
    while (filter.n + from.n + to.n > 0) {
        const struct str old = str_take_until(&from, '/'), next = str_take_until(&to, '/');
        const struct str level = str_take_until(&filter, '/');
        differences += str_eq(old, next) ? 0 : old.n > 0 && next.n > 0 ? 1 : 2;
        buf_sayf(&m->text, filter.n > 0 ? "%.*s/" : "%.*s",
                 STR_ARG(str_eq(level, old) ? next : level));
    }
    if (differences > 1) {
        buf_reset(&m->text);
        buf_append(&m->text, m->r->to.topic);
    }
}

/* The web UI writes links that end with #charts?topic=TOPIC&field=FIELD&since=1d. */
static void
move_link(struct move *m, struct str rest)
{
    const struct series_name to    = m->r->to;
    struct str               topic = str_take_until(&rest, '&');
    const struct str         start = str_take_until(&topic, '=');
    if (http_url_decode(topic, arena_take(&m->arena, topic.n + 1), &topic) != ERR_OK ||
        !str_eq(topic, m->r->from.topic))
        return;
    if (to.field.p && str_starts(rest, STR("field=")))
        str_take_until(&rest, '&');
    buf_sayf(&m->text, "%.*s=", STR_ARG(start));
    CHECK(http_path_encode(&m->text, to.topic) == ERR_OK);
    buf_append(&m->text, to.field.n > 0 ? STR("&field=") : STR(""));
    CHECK(http_path_encode(&m->text, to.field) == ERR_OK);
    buf_sayf(&m->text, rest.n > 0 ? "&%.*s" : "%.*s", STR_ARG(rest));
}

/* Returns the new values of an option, with one on each line. */
static struct str
move_value(struct move *m, struct str name, struct str value)
{
    const struct replacement *r = m->r;
    buf_reset(&m->text);
    /* In an alarm with several topics, each `device` equals a line `topic`. */
    if (str_eq(name, STR("topic")) ||
        (str_eq(name, STR("device")) && m->is_moving && m->has_others)) {
        move_topic(m, value);
    } else if (str_lists(STR("when, until, message, body, query, changed, level"), name)) {
        if (m->has_old && str_eq(value, STR("(hidden)")) && !str_eq(r->from.field, r->to.field))
            m->problem = "check whether its secret options read the old field";
        move_expression(m, value);
    } else if (str_eq(name, STR("field")) && m->has_old && r->from.field.p) {
        bool is_moved = str_eq(value, r->from.field);
        m->reads_moved |= is_moved;
        m->reads_unmoved |= !is_moved;
        return is_moved ? r->to.field : value;
    } else if (str_eq(name, STR("device")) &&
               (m->is_moving || (!r->from.field.p && str_eq(value, r->from.topic)))) {
        move_device(m, value);
    } else if (str_eq(name, STR("device")) && !r->from.field.p) {
        check_leftover(m, value, str_eq);
    } else if (str_eq(name, STR("link")) && m->is_moving) {
        move_link(m, value);
    } else if (str_eq(name, STR("title")) && m->is_moving && is_label(value, r->from.topic)) {
        insert_topic(m, value, str_cut(value, 0, r->from.topic.n));
    }
    return m->text.n > 0 ? buf_str(&m->text) : value;
}

/* The broker accepts an array for any option. */
static void
write_options(struct move *m, const struct json_members *options, struct buf *out)
{
    struct json_writer w;
    buf_reset(out);
    json_write_begin(&w, out);
    json_write_open(&w, '{');
    for (const struct json_member *o = options->at; o < options->at + options->count; o++) {
        struct json_value item = o->value;
        struct str        rest = view_items(&o->value), value;
        json_write_key(&w, o->key);
        json_write_open(&w, '[');
        do {
            if (!json_text(&item, arena_take(&m->arena, item.raw.n + 1), &value))
                continue;
            struct str lines = move_value(m, o->key, value);
            m->is_changed |= !str_eq(lines, value);
            while (lines.n > 0)
                json_write_text(&w, str_take_until(&lines, '\n'));
        } while (view_next(&rest, &item));
        json_write_close(&w, ']');
    }
    json_write_close(&w, '}');
    if (json_write_end(&w) != ERR_OK)
        m->problem = "the new name is not UTF-8";
}

const char *
section_move(const struct view *section, const struct replacement *r, struct buf *out)
{
    struct move m = {.r = r, .is_republish = view_has_text(section, "kind", STR("republish"))};
    struct view options;
    if (!view_open(&options, view_raw(section, "options")))
        return "its options cannot be read";
    /* Options come in any order, so one pass finds the topics, and a second one the fields. */
    write_options(&m, &options.all, out);
    write_options(&m, &options.all, out);
    m.problem   = NULL;
    m.is_moving = m.has_old && (m.reads_moved || !r->from.field.p);
    write_options(&m, &options.all, out);
    CHECK(r->from.field.p || r->from.field.n == 0);
    if (m.reads_moved && m.has_others && (r->factor.n > 0 || !str_eq(r->from.field, r->to.field)))
        m.problem = "it reads the same field of other topics, too";
    if (m.reads_moved && m.reads_unmoved && !m.has_new)
        m.problem = "its values would be at different topics";
    if (m.has_old && !m.has_new && !m.is_moving && !m.reads_unmoved)
        m.problem = "it uses the whole topic, not one field";
    buf_fini(&m.text);
    arena_fini(&m.arena);
    return m.problem ? m.problem : m.is_changed ? "" : NULL;
}
