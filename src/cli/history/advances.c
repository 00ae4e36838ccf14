#include "cli/history/advances.h"

#include "base/arena.h"
#include "history/series/chart.h"
#include "history/series/renames.h"

#include <stdlib.h>

enum { SHOWN_MAX = 10 };

struct search {
    struct hearsay       *h;
    const struct options *o;
    struct arena          arena;
    struct series_name    from, to;
    const char           *at;
    /* By default, the boundary is the reading that shows the advance.  With --at, that reading may
     * have any time, so the search covers all times, and subtracts those of earlier renames. */
    const char *since;
    double      factor;
    unsigned    count;
};

static const char *
copy_text(struct search *s, struct str text)
{
    char *copy = arena_take(&s->arena, text.n + 1);
    if (text.n > 0)
        memcpy(copy, text.p, text.n);
    copy[text.n] = '\0';
    return copy;
}

static const char *
copy_member(struct search *s, const struct view *v, const char *key)
{
    struct buf  room = {0};
    const char *text = copy_text(s, view_text(v, key, &room));
    buf_fini(&room);
    return text;
}

static double
read_number(struct search *s, const struct view *v, const char *key)
{
    return strtod(copy_text(s, view_raw(v, key)), NULL);
}

/* `until` may be NULL.  The answer lies in the arena. */
static bool
ask_increase(struct search *s, struct str topic, const char *const *field, size_t field_count,
             const char *until, struct view *answer)
{
    struct hearsay_pair param[4 + SERIES_FIELDS_MAX] = {
        {"with", "increase"}, {"step", "36500d"}, {"since", s->since}, {"until", until}};
    size_t      count = until ? 4 : 3, bytes;
    struct buf  path  = {0};
    const char *body;
    for (size_t i = 0; i < field_count; i++)
        param[count++] = (struct hearsay_pair){"field", field[i]};
    buf_sayf(&path, "/series/%.*s%c", STR_ARG(topic), '\0');
    enum hearsay_status status =
        hearsay_get(s->h, (const char *)path.p, param, count, &body, &bytes);
    buf_fini(&path);
    return status == HEARSAY_OK && view_open(answer, arena_copy(&s->arena, str_of(body)));
}

/* Returns the part of the new name's left-out advances that this rename has caused. */
static double
find_own_advance(struct search *s, const struct view *series, const char *field)
{
    double            advance   = read_number(s, series, "left_out_increase");
    const char       *old_field = s->from.field.p ? copy_text(s, s->from.field) : field;
    struct view       answer, old;
    struct json_value item;
    if (s->since == s->at || !ask_increase(s, s->from.topic, &old_field, 1, s->at, &answer))
        return advance;
    struct str rest = view_items(view_get(&answer, "series"));
    if (!view_next(&rest, &item) || !view_open(&old, item.raw))
        return advance;
    if (str_eq(view_raw(&old, "left_out_time"), view_raw(series, "left_out_time")))
        return 0;
    return advance - s->factor * read_number(s, &old, "left_out_increase");
}

static void
report_series(struct search *s, const struct view *series, const char *field)
{
    if (!view_get(series, "left_out_increase") || view_get(series, "unlike_counter"))
        return;
    double advance = find_own_advance(s, series, field);
    if (advance <= 0 || ++s->count > SHOWN_MAX)
        return;
    struct buf name = {0};
    view_show(view_get(series, "topic"), &name);
    if (view_raw(series, "field").n > 0) {
        view_show_member(&name, "#", series, "field");
    } else if (*field) {
        buf_sayf(&name, "#");
        for (const char *c = field; *c; c++) /* a stranger may have chosen the name */
            buf_sayf(&name, "%c", *c >= ' ' && *c < 0x7f ? *c : '?');
    }
    cli_sayf(s->o,
             "the increase of %.*s leaves out an advance of %.10g between the two names, so it is "
             "marked as doubtful\n",
             STR_ARG(buf_str(&name)), advance);
    buf_fini(&name);
}

static void
report_fields(struct search *s, const char *const *field, size_t count)
{
    struct view       answer, series;
    struct json_value item;
    if (count == 0 || !ask_increase(s, s->to.topic, field, count, NULL, &answer))
        return;
    for (struct str rest = view_items(view_get(&answer, "series"));
         view_next(&rest, &item) && view_open(&series, item.raw);)
        report_series(s, &series, count > 1 ? copy_member(s, &series, "field") : field[0]);
}

/* The broker names the fields of a topic if it finds no value, as for a newline as the path. */
static void
report_topic(struct search *s)
{
    const char       *field[SERIES_FIELDS_MAX] = {"\n"};
    size_t            count                    = 0;
    struct view       answer;
    struct json_value item;
    if (!ask_increase(s, s->to.topic, field, 1, NULL, &answer))
        return;
    for (struct str rest = view_items(view_get(&answer, "fields")); view_next(&rest, &item);) {
        struct str name;
        if (json_text(&item, arena_take(&s->arena, item.raw.n + 1), &name))
            field[count++] = copy_text(s, name);
        if (count == SERIES_FIELDS_MAX) {
            report_fields(s, field, count);
            count = 0;
        }
    }
    report_fields(s, field, count);
}

void
advances_report(struct hearsay *h, const struct options *o, const struct view *rename)
{
    struct search s = {h, o, .factor = 1};
    if (view_count(rename, "readings") == 0 || series_name_parse(str_of(o->operand[0]), &s.from) ||
        series_name_parse(str_of(o->operand[1]), &s.to))
        return;
    s.at    = copy_member(&s, rename, "at");
    s.since = options_text(o, "at") ? "0" : s.at;
    if (view_get(rename, "factor") && !series_names_are_equal(s.from, s.to))
        s.factor = read_number(&s, rename, "factor");
    if (s.to.field.p)
        report_fields(&s, &(const char *){copy_text(&s, s.to.field)}, 1);
    else
        report_topic(&s);
    if (s.count > SHOWN_MAX)
        cli_sayf(o, "%u fields have such an advance in all\n", s.count);
    if (s.count > 0)
        cli_sayf(o,
                 "if both names are the same meter, run: hearsay rename '%s' '%s' --same-meter\n",
                 o->operand[0], o->operand[1]);
    arena_fini(&s.arena);
}
