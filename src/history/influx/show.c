/* show.c - answers SHOW.  It first collects the items of all series in r->list, by measurement,
 * which sorts them and removes repetitions.  A series of the answer opens with its first row, since
 * one without rows would crash some of Grafana's parsers. */
#include "history/influx/run.h"

#include "front/render.h"

enum { ITEMS_A_CALL = 4096 };

static const struct {
    const char *name; /* of the only series; NULL if each measurement has its own */
    const char *columns;
} forms[] = {
    [STATEMENT_DATABASES] = {"databases", "\"name\""},
    [STATEMENT_POLICIES] =
        {"", "\"name\",\"duration\",\"shardGroupDuration\",\"replicaN\",\"default\""},
    [STATEMENT_MEASUREMENTS] = {"measurements", "\"name\""},
    [STATEMENT_FIELD_KEYS]   = {NULL, "\"fieldKey\",\"fieldType\""},
    [STATEMENT_TAG_KEYS]     = {NULL, "\"tagKey\""},
    [STATEMENT_TAG_VALUES]   = {NULL, "\"key\",\"value\""},
    [STATEMENT_SERIES]       = {"", "\"key\""},
};

/* ---- collecting ---- */

/* Appends a name as the line protocol has it. */
static void
append_escaped(struct buf *key, struct str name, const char *special)
{
    for (size_t i = 0; i < name.n; i++) {
        render(key, name.p[i] != 0 && strchr(special, name.p[i]) ? STR("\\") : STR(""));
        render(key, str_cut(name, i, i + 1));
    }
}

static void
add_series_key(struct influx_run *r, const struct influx_series *s, struct str measurement)
{
    struct buf key = {0};
    append_escaped(&key, measurement, ", ");
    for (uint32_t i = 0; i < s->tag_count; i++) {
        render(&key, STR(","));
        append_escaped(&key, s->tag[i].key, ", =");
        render(&key, STR("="));
        append_escaped(&key, s->tag[i].value, ", =");
    }
    names_add(r, &r->list, measurement, buf_str(&key));
    buf_fini(&key);
}

static void
add_tags(struct influx_run *r, const struct influx_series *s, struct str measurement)
{
    const struct influx_statement *statement = r->statement;
    struct buf                     item      = {0};
    for (const struct influx_tag *tag = s->tag; tag < s->tag + s->tag_count; tag++) {
        if (statement->keys &&
            condition_list_matches(r, statement->keys, tag->key) == statement->has_other_keys)
            continue;
        buf_reset(&item);
        render(&item, tag->key);
        if (statement->kind == STATEMENT_TAG_VALUES) {
            render(&item, STR("\0"));
            render(&item, tag->value);
        }
        names_add(r, &r->list, measurement, buf_str(&item))->key_bytes = (uint32_t)tag->key.n;
    }
    buf_fini(&item);
}

/* A measurement is only a candidate until the condition has seen all its series. */
static void
add_measurement(struct influx_run *r, struct influx_series s, struct str measurement)
{
    struct influx_name *name =
        names_add(r, r->measurement_condition ? &r->candidates : &r->list, STR(""), measurement);
    s.measurement = measurement;
    if (r->measurement_condition)
        condition_note_series(r, r->measurement_condition, &s,
                              name->data ? name->data
                                         : names_attach(r, name, r->condition_node_count + 1));
}

static void
add_items(struct influx_run *r, enum influx_input input, const struct influx_name *field)
{
    const struct influx_series *s    = names_find(&r->series[input], field->owner, STR(""))->data;
    enum influx_statement_kind  kind = r->statement->kind;
    struct str                  measurements[2];
    if (input == INPUT_WRITTEN ? !s->is_chosen : !condition_allows(r, s))
        return;
    for (uint32_t i = 0, count = sources_find_measurements(r, s, measurements); i < count; i++)
        if (kind == STATEMENT_DATABASES || kind == STATEMENT_POLICIES)
            names_add(r, &r->list, STR(""), kind == STATEMENT_POLICIES ? s->policy : s->database);
        else if (kind == STATEMENT_MEASUREMENTS)
            add_measurement(r, *s, measurements[i]);
        else if (kind == STATEMENT_FIELD_KEYS)
            names_add(r, &r->list, measurements[i], field->text)->kinds |= field->kinds;
        else if (kind == STATEMENT_SERIES)
            add_series_key(r, s, measurements[i]);
        else
            add_tags(r, s, measurements[i]);
}

/* Any name of a database works, but the shell's `use` only takes one that is listed. */
static void
add_defaults(struct influx_run *r)
{
    const struct influx_request *request = &r->query->request;
    if (r->statement->kind == STATEMENT_DATABASES) {
        names_add(r, &r->list, STR(""), STR("hearsay"));
        names_add(r, &r->list, STR(""), STR("telegraf"));
        if (request->database.n > 0 && request->may_read)
            names_add(r, &r->list, STR(""), request->database);
        for (struct str rest = request->databases; rest.n > 0; str_take_until(&rest, '\0'))
            names_add(r, &r->list, STR(""), str_take_until(&rest, '\0'));
    }
    const struct str alias = sources_default_policy(r, r->statement->sources->database);
    if (r->statement->kind == STATEMENT_POLICIES && (r->list.count != 1 || alias.n > 0))
        names_add(r, &r->list, STR(""), DEFAULT_POLICY);
    if (r->statement->kind == STATEMENT_POLICIES && alias.n > 0)
        names_add(r, &r->list, STR(""), alias);
}

static bool
is_default_policy(const struct influx_run *r, struct str policy)
{
    const struct str alias = sources_default_policy(r, r->statement->sources->database);
    return r->list.count == 1 || str_eq(policy, alias.n > 0 ? alias : DEFAULT_POLICY);
}

/* ---- writing ---- */

static void
write_item(struct influx_run *r, const struct influx_name *item)
{
    static const char *const       types[] = {[TYPE_TEXT]    = "string",
                                              [TYPE_BOOLEAN] = "boolean",
                                              [TYPE_INTEGER] = "integer",
                                              [TYPE_FLOAT]   = "float"};
    const struct influx_statement *s       = r->statement;
    struct buf                    *out     = &r->query->out;
    struct str                     text    = item->text;
    if (r->row_index++ < s->offset || (s->limit > 0 && r->written_rows == s->limit))
        return;
    if (r->written_rows == 0) {
        answer_begin_series(r, forms[s->kind].name ? str_of(forms[s->kind].name) : item->owner);
        buf_sayf(out, "\"columns\":[%s]", forms[s->kind].columns);
    }
    answer_begin_row(r);
    if (s->kind == STATEMENT_TAG_VALUES) {
        render_text(out, str_cut(text, 0, item->key_bytes));
        render(out, STR(","));
        text = str_cut(text, item->key_bytes + 1, text.n);
    }
    render_text(out, text);
    if (s->kind == STATEMENT_FIELD_KEYS)
        buf_sayf(out, ",\"%s\"", types[sources_type_of(item->kinds)]);
    else if (s->kind == STATEMENT_POLICIES)
        buf_sayf(out, ",\"0s\",\"168h0m0s\",1,%s", is_default_policy(r, text) ? "true" : "false");
}

/* Counts the item, and writes the count after the last item of its series. */
static void
count_item(struct influx_run *r, struct influx_name *const *item)
{
    bool is_total = r->statement->listing == LISTING_TOTAL;
    r->row_index++;
    if (item + 1 < r->list.at + r->list.count &&
        (is_total || str_eq(item[0]->owner, item[1]->owner)))
        return;
    answer_begin_series(r, is_total ? STR("") : item[0]->owner);
    buf_sayf(&r->query->out, "\"columns\":[\"%s\"]", is_total ? "cardinality estimation" : "count");
    answer_begin_row(r);
    render_u64(&r->query->out, r->row_index);
    answer_end_series(r);
    r->row_index = 0;
}

/* r->shown_index runs through the names of both inputs, one step for sorting, and then the list. */
bool
show_write(struct influx_run *r)
{
    uint32_t written_count = r->names[INPUT_WRITTEN].count,
             name_count    = written_count + r->names[INPUT_MQTT].count;
    for (int work = 0; r->shown_index <= name_count + r->list.count; work++, r->shown_index++) {
        uint32_t i = r->shown_index;
        if (work == ITEMS_A_CALL || r->query->out.n >= INFLUX_PIECE_BYTES || influx_has_failed(r))
            return false;
        if (i < written_count) {
            add_items(r, INPUT_WRITTEN, r->names[INPUT_WRITTEN].at[i]);
        } else if (i < name_count) {
            add_items(r, INPUT_MQTT, r->names[INPUT_MQTT].at[i - written_count]);
        } else if (i == name_count) {
            for (uint32_t k = 0; k < r->candidates.count; k++)
                if (condition_allows_measurement(r->measurement_condition,
                                                 r->candidates.at[k]->data))
                    names_add(r, &r->list, STR(""), r->candidates.at[k]->text);
            add_defaults(r);
            names_sort(&r->list);
        } else if (r->statement->listing != LISTING_ITEMS) {
            count_item(r, &r->list.at[i - name_count - 1]);
        } else {
            struct influx_name **item = &r->list.at[i - name_count - 1];
            if (!forms[r->statement->kind].name && item > r->list.at &&
                !str_eq(item[-1]->owner, item[0]->owner)) {
                answer_end_series(r);
                r->row_index = 0;
            }
            write_item(r, *item);
        }
    }
    answer_end_series(r);
    return true;
}
