#include "server/config/config_list.h"

#include "base/mem.h"
#include "server/config/config_value.h"

#include <stdlib.h>

#define HIDDEN "(hidden)"

/* A file may have 1,000 alarms, and publishers wait while a reload writes its lines. */
enum { LOGGED_ALARM_CHANGES_MAX = 100 };

/* ---- secrets ---- */

/* Appends the scheme, host and port of each URL.  Any other part may be a secret, and a password
 * may contain the characters that end a host. */
static void
write_hosts(struct str urls, struct buf *out)
{
    if (str_holds(urls, STR("@"))) {
        buf_sayf(out, HIDDEN);
        return;
    }
    for (size_t i = 0; i < urls.n; i++) {
        size_t piece = str_starts(str_cut(urls, i, urls.n), STR("://")) ? 3 : 1;
        if (piece == 1 && strchr("/?#", urls.p[i])) {
            buf_sayf(out, i + 1 < urls.n ? "/" HIDDEN : "/");
            return;
        }
        buf_sayf(out, "%.*s", STR_ARG(str_cut(urls, i, i + piece)));
        i += piece - 1;
    }
}

static void
write_shown(struct str name, struct str value, struct buf *out)
{
    if (value.n > 0 && str_lists(STR("nats-password, header, hash, body"), name))
        buf_sayf(out, HIDDEN);
    else if (str_lists(STR("url, keys-url, heartbeat-url, nats, nats-monitor"), name))
        write_hosts(value, out);
    else
        buf_append(out, value);
}

/* ---- making the list ---- */

struct lister {
    struct config_list *list;
    struct str          section;
    struct config_given given;
    struct buf          value, shown;
};

static void
add_entry(void *ctx, struct str name, struct str value)
{
    struct lister      *l    = ctx;
    struct config_list *list = l->list;
    if (list->count == list->cap) {
        list->cap = 2 * list->cap + CONFIG_ROWS;
        list->at  = mem_resize(list->at, list->cap * sizeof *list->at);
    }
    buf_reset(&l->shown);
    write_shown(name, value, &l->shown);
    list->at[list->count++] = (struct config_entry){
        l->section, arena_copy(&list->texts, name), arena_copy(&list->texts, value),
        arena_copy(&list->texts, buf_str(&l->shown)), l->given};
}

/* Adds the text in l->value, and empties that. */
static void
add_value(struct lister *l, const char *name)
{
    add_entry(l, str_of(name), buf_str(&l->value));
    buf_reset(&l->value);
}

static void
begin_section(struct lister *l, const char *kind, struct str name)
{
    buf_sayf(&l->value, "[%s \"%.*s\"]", kind, STR_ARG(name));
    l->section = arena_copy(&l->list->texts, buf_str(&l->value));
    buf_reset(&l->value);
}

static struct config_given
given_by_file(bool is_kept, int line)
{
    return is_kept ? (struct config_given){CONFIG_BY_GUARD, 0}
                   : (struct config_given){CONFIG_BY_FILE, line};
}

static void
list_rule(struct lister *l, const struct topic_rule *rule, int line)
{
    begin_section(l, "topic", rule->filter);
    l->given = given_by_file(line == 0, line);
    add_entry(l, STR("store"), rule->store ? STR("yes") : STR("no"));
    if (rule->keep > 0) {
        buf_sayf(&l->value, "%u", rule->keep);
        add_value(l, "keep");
    }
    if (rule->retention_ms > 0) {
        config_time_text(rule->retention_ms, &l->value);
        add_value(l, "retention");
    }
    if (rule->expire_s > 0) {
        config_time_text(rule->expire_s * UINT64_C(1000), &l->value);
        add_value(l, "expire");
    }
    if (rule->omits_lines)
        add_entry(l, STR("messages"), STR("no"));
    if (rule->has_sender)
        add_entry(l, STR("sender"), STR("yes"));
    if (rule->has_events)
        add_entry(l, STR("cloudevents"), STR("yes"));
    if (rule->readings_s > 0) {
        config_time_text(rule->readings_s * UINT64_C(1000), &l->value);
        add_value(l, "readings");
    }
    if (rule->statistics_s > 0) {
        config_time_text(rule->statistics_s * UINT64_C(1000), &l->value);
        add_value(l, "statistics");
    }
    if (rule->statistics != TOPIC_STATISTICS_UNSAID && rule->statistics_s == 0)
        add_entry(l, STR("statistics"),
                  rule->statistics == TOPIC_STATISTICS_YES ? STR("yes") : STR("no"));
    if (rule->time_field[0] != '\0')
        add_entry(l, STR("time-field"), str_of(rule->time_field));
    if (rule->time_zone[0] != '\0')
        add_entry(l, STR("time-zone"), str_of(rule->time_zone));
    if (rule->counter[0] != '\0')
        add_entry(l, STR("counter"), str_of(rule->counter));
    if (rule->stale_after_s > 0) {
        config_time_text(rule->stale_after_s * UINT64_C(1000), &l->value);
        add_value(l, "stale-after");
    }
}

static void
list_section(struct lister *l, const struct config_section *section, bool is_kept)
{
    begin_section(l, section->kind, str_of(section->name));
    for (uint32_t i = 0; i < section->setting_count; i++) {
        const struct config_setting *setting = &section->setting[i];
        l->given = given_by_file(is_kept || setting->is_kept, setting->line);
        add_entry(l, str_of(setting->name), str_of(setting->value));
    }
}

void
config_list_init(struct config_list *list, const struct config *c)
{
    struct lister l = {.list = list, .section = STR("")};
    *list           = (struct config_list){0};
    arena_init(&list->texts);
    buf_init(&l.value, 0);
    buf_init(&l.shown, 0);
    for (const struct config_row *r = row; r < row + CONFIG_ROWS; r++) {
        l.given = config_given_of(c, r);
        config_value_text(c, r, &l.value);
        add_value(&l, r->name);
    }
    for (uint32_t i = 0; i < c->topics.count; i++)
        list_rule(&l, &c->topics.rule[i], c->topics.line[i]);
    for (uint32_t i = 0; i < c->sections.count; i++)
        list_section(&l, c->sections.at[i], i >= c->sections.count - c->sections.kept_count);
    for (uint32_t i = 0; i < c->users.count; i++) {
        begin_section(&l, "user", config_users_name(&c->users, i));
        l.given = given_by_file(i >= c->users.count - c->users.kept_count, 0);
        config_users_list(&c->users, i, add_entry, &l);
    }
    buf_fini(&l.value);
    buf_fini(&l.shown);
}

void
config_list_fini(struct config_list *list)
{
    mem_free(list->at);
    arena_fini(&list->texts);
}

/* ---- comparing two lists ---- */

static int
compare_options(const struct config_entry *a, const struct config_entry *b)
{
    int order = str_compare(a->section, b->section);
    return order != 0 ? order : str_compare(a->name, b->name);
}

/* The lines of a repeated option keep their order.  Those of users have no numbers. */
static int
compare_entries(const void *x, const void *y)
{
    const struct config_entry *a = x, *b = y;
    int                        order = compare_options(a, b);
    order                            = order != 0 ? order : a->given.line - b->given.line;
    return order != 0 ? order : str_compare(a->value, b->value);
}

/* One list, and the values that it has for one option. */
struct side {
    const struct config_entry *next, *end;
    struct buf                 value, shown;
};

static void
open_side(struct side *s, struct config_list *list)
{
    qsort(list->at, list->count, sizeof *list->at, compare_entries);
    *s = (struct side){.next = list->at, .end = list->at + list->count};
    buf_init(&s->value, 0);
    buf_init(&s->shown, 0);
}

static void
take_values(struct side *s, const struct config_entry *option)
{
    buf_reset(&s->value);
    buf_reset(&s->shown);
    for (; s->next < s->end && compare_options(s->next, option) == 0; s->next++) {
        buf_append(&s->value, s->next->value);
        buf_append(&s->value, STR("\n"));
        buf_append(&s->shown, s->shown.n > 0 ? STR(", ") : STR(""));
        buf_append(&s->shown, s->next->shown);
    }
    if (s->shown.n == 0)
        buf_append(&s->shown, STR("(none)"));
}

void
config_list_log_changes(struct config_list *before, struct config_list *after)
{
    struct side was, now;
    uint32_t    alarm_changes = 0;
    open_side(&was, before);
    open_side(&now, after);
    while (was.next < was.end || now.next < now.end) {
        bool is_old_first =
            now.next == now.end || (was.next < was.end && compare_options(was.next, now.next) < 0);
        const struct config_entry *option = is_old_first ? was.next : now.next;
        take_values(&was, option);
        take_values(&now, option);
        if (str_eq(buf_str(&was.value), buf_str(&now.value)))
            continue;
        bool is_counted = str_starts(option->section, STR("[alarm ")) ||
                          str_starts(option->section, STR("[republish "));
        if (!is_counted || ++alarm_changes <= LOGGED_ALARM_CHANGES_MAX)
            tracef(TRACE_INFO, "%.*s%s%.*s has changed from %.*s to %.*s", STR_ARG(option->name),
                   option->section.n > 0 ? " of " : "", STR_ARG(option->section),
                   STR_ARG(buf_str(&was.shown)), STR_ARG(buf_str(&now.shown)));
    }
    if (alarm_changes > LOGGED_ALARM_CHANGES_MAX)
        tracef(TRACE_INFO,
               "further changes in alarms and republish sections: %u; 'hearsay config' shows the "
               "result",
               alarm_changes - LOGGED_ALARM_CHANGES_MAX);
    buf_fini(&was.value);
    buf_fini(&was.shown);
    buf_fini(&now.value);
    buf_fini(&now.shown);
}
