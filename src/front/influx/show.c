/* show.c - answers SHOW from the table of names.  Each row goes through add_row(), which applies
 * LIMIT and OFFSET, and opens its series.  A series without rows would crash some of Grafana's
 * parsers. */
#include "front/influx/run.h"

#include "base/mem.h"
#include "front/render.h"

enum { GROUPS_A_CALL = 4096 };

/* Writes a row with a text between two pieces of JSON. */
static void
add_row(struct influx_run *r, struct str series, const char *columns, struct str before,
        struct str text, struct str after)
{
    const struct influx_statement *s   = r->statement;
    struct buf                    *out = &r->query->out;
    if (r->row_index++ < s->offset || (s->limit > 0 && r->written_rows == s->limit))
        return;
    if (r->written_rows == 0) {
        answer_begin_series(r, series);
        buf_sayf(out, "\"columns\":[%s]", columns);
    }
    answer_begin_row(r);
    render(out, before);
    render_text(out, text);
    render(out, after);
}

/* Any name of a database works, but the shell's `use` only takes one that is listed. */
static void
add_databases(struct influx_run *r)
{
    struct str names[] = {STR("hearsay"), STR("telegraf"), r->query->request.database};
    uint32_t   count   = names_sort_texts(names, names[2].n > 0 ? 3 : 2);
    for (uint32_t i = 0; i < count; i++)
        add_row(r, STR("databases"), "\"name\"", STR(""), names[i], STR(""));
}

static void
add_field(struct influx_run *r, struct str measurement, struct str field)
{
    add_row(r, measurement, "\"fieldKey\",\"fieldType\"", STR(""), field, STR(",\"float\""));
}

static void
add_fields(struct influx_run *r, const struct influx_group *g)
{
    const struct influx_names *names = &r->names;
    uint32_t                   low = 0, high = names->count;
    if (str_eq(g->measurement, CONSUMER)) {
        struct str *fields = mem_new((names->count + 1) * sizeof *fields);
        for (uint32_t i = 0; i < names->count; i++)
            fields[i] = names->at[i]->field;
        for (uint32_t i = 0, count = names_sort_texts(fields, names->count); i < count; i++)
            add_field(r, CONSUMER, fields[i]);
        mem_free(fields);
        return;
    }
    while (low < high)
        if (str_compare(names->at[(low + high) / 2]->topic, g->topic) < 0)
            low = (low + high) / 2 + 1;
        else
            high = (low + high) / 2;
    for (; low < names->count && str_eq(names->at[low]->topic, g->topic); low++)
        add_field(r, g->measurement, names->at[low]->field);
}

/* Appends a name as the line protocol has it. */
static void
append_escaped(struct buf *key, struct str name, const char *special)
{
    for (size_t i = 0; i < name.n; i++) {
        render(key, strchr(special, name.p[i]) ? STR("\\") : STR(""));
        render(key, str_cut(name, i, i + 1));
    }
}

static void
add_series_key(struct influx_run *r, const struct influx_group *g)
{
    struct buf key = {0};
    append_escaped(&key, g->measurement, ", ");
    render(&key, STR(",topic="));
    append_escaped(&key, g->topic, ", =");
    add_row(r, STR(""), "\"key\"", STR(""), buf_str(&key), STR(""));
    buf_fini(&key);
}

static void
add_group(struct influx_run *r, const struct influx_group *g)
{
    enum influx_statement_kind kind   = r->statement->kind;
    bool                       is_new = g == r->group || !str_eq(g->measurement, g[-1].measurement);
    if (is_new && kind != STATEMENT_MEASUREMENTS && kind != STATEMENT_SERIES) {
        answer_end_series(r);
        r->row_index = 0;
    }
    if (kind == STATEMENT_SERIES)
        add_series_key(r, g);
    else if (kind == STATEMENT_TAG_VALUES)
        add_row(r, g->measurement, "\"key\",\"value\"", STR("\"topic\","), g->topic, STR(""));
    else if (is_new && kind == STATEMENT_MEASUREMENTS)
        add_row(r, STR("measurements"), "\"name\"", STR(""), g->measurement, STR(""));
    else if (is_new && kind == STATEMENT_TAG_KEYS)
        add_row(r, g->measurement, "\"tagKey\"", STR(""), TOPIC_TAG, STR(""));
    else if (is_new)
        add_fields(r, g);
}

static void
make_groups(struct influx_run *r)
{
    const struct influx_statement *s      = r->statement;
    struct str                    *topics = mem_new((r->names.count + 1) * sizeof *topics);
    uint32_t                       count  = 0;
    names_sort(&r->names);
    for (uint32_t i = 0; i < r->names.count; i++)
        if (count == 0 || !str_eq(topics[count - 1], r->names.at[i]->topic))
            topics[count++] = r->names.at[i]->topic;
    if (s->keys && condition_list_matches(r, s->keys, TOPIC_TAG) == s->has_other_keys)
        count = 0;
    names_make_groups(r, topics, count);
    mem_free(topics);
}

bool
show_write(struct influx_run *r)
{
    if (r->statement->kind == STATEMENT_DATABASES)
        add_databases(r);
    else if (r->statement->kind == STATEMENT_POLICIES)
        add_row(r, STR(""), "\"name\",\"duration\",\"shardGroupDuration\",\"replicaN\",\"default\"",
                STR(""), STR("autogen"), STR(",\"0s\",\"168h0m0s\",1,true"));
    else if (!r->group)
        make_groups(r);
    for (uint32_t i = 0; r->group_index < r->group_count; i++) {
        if (i == GROUPS_A_CALL)
            return false;
        add_group(r, &r->group[r->group_index++]);
    }
    answer_end_series(r);
    return true;
}
