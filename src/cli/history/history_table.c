/* history_table.c - the two passes over a table (table.h), and the readings of a row. */
#include "cli/history/table.h"

#include "base/hash.h"
#include "base/mem.h"
#include "cli/data/formula.h"
#include "cli/history/reading_text.h"
#include "cli/stop.h"
#include "codec/base64.h"

#include <ctype.h>
#include <math.h>

enum { REMARKS_BYTES_MAX = 64 << 10 };

#define NO_TIME "it has no time in the form of the other rows; correct it, or give --time-format"

static struct str
cell_of(const struct table_file *f, enum column_role role)
{
    return table_cell(&f->row, f->table.single[role]);
}

/* ---- Hearsay's own tables ---- */

static void
add_message(struct table_file *f, struct entry e)
{
    const struct str coded = cell_of(f, COLUMN_BASE64);
    buf_reserve(&f->scratch, coded.n + 1);
    e.body = cell_of(f, COLUMN_BODY);
    if (coded.n > 0 && base64_decode(coded, f->scratch.p, &e.body) != ERR_OK)
        history_complain(f->in, "its body_base64 is not base64");
    else if (coded.n == 0 && f->table.single[COLUMN_BODY] == NO_COLUMN)
        history_complain(f->in, "its body_base64 is empty, and the table lacks the column 'body'");
    else if (coded.n == 0 && f->row.count <= f->table.single[COLUMN_BODY])
        history_complain(f->in, "it ends before the column 'body'; is the file complete?");
    else
        history_add_message(f->in, &e, table_cell(&f->row, f->table.id_column));
}

/* Returns a copy in f->scratch, which must have room for it.  A blank after the separator hides the
 * apostrophe of a formula from csv_unescape_cell(). */
static struct str
unescape_cell(struct table_file *f, struct str text)
{
    const struct str rest = str_cut(text, 1, text.n);
    const size_t     from = f->scratch.n;
    CHECK(buf_add(&f->scratch, str_starts(text, STR("'")) && formula_begins(rest) ? rest : text) ==
          ERR_OK);
    return reading_text_unescape(&f->scratch, str_cut(buf_str(&f->scratch), from, SIZE_MAX));
}

/* Without --decimal, a cell may have the other mark if it can be read in only one way. */
static bool
choose_number(const struct table_file *f, const struct column *c, const struct cell_number *n,
              double *value)
{
    *value = n->value[n->fits[c->mark] ? c->mark : !c->mark];
    if (c->has_no_thousands && n->fits[!c->mark] && fabs(n->value[!c->mark]) < fabs(*value))
        *value = n->value[!c->mark];
    return n->kind == CELL_NUMBER && (n->fits[c->mark] || f->in->layout.decimal == '\0');
}

/* Reads a row of `hearsay export --history`. */
static void
add_exported_row(struct table_file *f, int64_t ns)
{
    const struct table *t     = &f->table;
    size_t              value = 0;
    while (value < t->width && !title_is_value(t->column[value].title))
        value++;
    if (value == t->width || t->single[COLUMN_TOPIC] == NO_COLUMN ||
        t->single[COLUMN_FIELD] == NO_COLUMN) {
        history_refuse(f->in, "a table with the column " READING_KIND_TITLE
                              " also needs topic, field and value");
        return;
    }
    buf_reset(&f->scratch);
    buf_reserve(&f->scratch, cell_of(f, COLUMN_TOPIC).n + cell_of(f, COLUMN_FIELD).n +
                                 table_cell(&f->row, value).n + 1);
    const struct str topic     = unescape_cell(f, cell_of(f, COLUMN_TOPIC)),
                     text      = unescape_cell(f, table_cell(&f->row, value));
    const struct cell_number n = cell_number_parse(text);
    struct reading           r = {.field = unescape_cell(f, cell_of(f, COLUMN_FIELD))};
    /* Two equal readings may share a time, but a copy also has the same place among such rows. */
    const uint64_t moment = hash64(topic) * 31 + (uint64_t)ns;
    f->moment_rows        = moment == f->moment ? f->moment_rows + 1 : 0;
    f->moment             = moment;
    f->in->source         = (uint32_t)(hash64(text) + 2 * f->moment_rows) | 1;
    if (!reading_text_parse_kind(cell_of(f, COLUMN_KIND), &r.kind))
        history_complain(f->in, "its " READING_KIND_TITLE
                                " is none of number, integer, boolean, text and end");
    else if (r.kind == READING_NUMBER
                 ? n.unit.n > 0 || !choose_number(f, &t->column[value], &n, &r.number)
                 : !reading_text_parse_value(topic, text, &r))
        history_complain(
            f->in, "its value does not fit its " READING_KIND_TITLE
                   ": write a plain number, true or false, or a text of at most 64 bytes in UTF-8");
    else if (history_accepts(f->in, topic, time_index(ns, NS_PER_MS)))
        history_add_reading(f->in, topic, ns, r);
    f->in->text_count += r.kind == READING_TEXT;
}

/* ---- other tables ---- */

static void
append_level(struct buf *topic, struct str name)
{
    CHECK(buf_add(topic, topic->n > 0 ? STR("/") : STR("")) == ERR_OK);
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] < ' ' || name.p[i] == '+' || name.p[i] == '#' ||
            (topic->n == 0 && name.p[i] == '$'))
            buf_sayf(topic, "%%%02X", name.p[i]);
        else
            CHECK(buf_add(topic, str_cut(name, i, i + 1)) == ERR_OK);
}

/* The column "tags" of the influx shell has cells such as "host=pi,topic=home/hall". */
static void
append_tags(struct table_file *f, struct str tags)
{
    const struct str prefix       = STR("topic=");
    bool             needs_others = true;
    for (struct str rest = tags, tag; str_next_item(&rest, &tag);)
        if (str_starts(tag, prefix)) {
            append_level(&f->topic, str_cut(tag, prefix.n, tag.n));
            needs_others = f->table.other_tags_vary;
        }
    for (struct str tag; needs_others && str_next_item(&tags, &tag);)
        if (!str_starts(tag, prefix))
            append_level(&f->topic, str_cut(tag, str_index(tag, '=') + 1, tag.n));
}

static struct str
make_topic(struct table_file *f)
{
    const struct table *t = &f->table;
    struct str          base =
        t->single[COLUMN_TOPIC] != NO_COLUMN ? cell_of(f, COLUMN_TOPIC) : f->in->topic;
    if (base.n == 0 && t->has_dates_in_titles) /* Home Assistant's sums have only a type */
        base = table_cell(&f->row, 1);
    if (!t->has_names)
        return base;
    buf_reset(&f->topic);
    CHECK(buf_add(&f->topic, base) == ERR_OK);
    for (size_t i = 0; i < t->width; i++) {
        struct str name = table_cell(&f->row, i);
        if (t->column[i].role != COLUMN_NAME || name.n == 0)
            continue;
        if (str_eq(t->column[i].title, STR("tags")) && str_index(name, '=') < name.n)
            append_tags(f, name);
        else
            append_level(&f->topic, name);
    }
    return f->topic.n > 0 ? buf_str(&f->topic) : STR("");
}

/* Converts a number to the unit of --unit or of its title, if that has the same base. */
static struct unit
choose_unit(const struct table_file *f, const struct column *c, struct str name, double *number)
{
    const struct option_value *given  = f->in->layout.units;
    const struct unit          own    = name.n > 0 ? unit_parse(name) : c->title_unit;
    struct unit                wanted = str_eq(c->title_unit.base, own.base) ? c->title_unit : own;
    for (unsigned i = 0; given && i < given->count; i++) {
        const struct unit unit = unit_parse(str_of(given->text[i]));
        if (own.name.n == 0 && c->has_units && given->count == 1)
            return unit;
        wanted = str_eq(unit.base, own.base) ? unit : wanted;
    }
    *number = unit_scale(*number, own.factor / wanted.factor);
    return wanted;
}

static void
add_cell(struct table_file *f, const struct column *c, struct str cell, struct spooled item)
{
    uint8_t                  room[READING_TEXT_BYTES_MAX];
    const struct cell_number n = cell_number_parse(cell);
    struct reading          *r = &item.reading;
    r->field                   = history_find_path(
                          f->in, item.topic,
        f->table.single[COLUMN_FIELD] != NO_COLUMN ? cell_of(f, COLUMN_FIELD) : c->field, false);
    if (choose_number(f, c, &n, &r->number)) {
        const struct str name = n.unit.n > 0 ? n.unit : table_cell(&f->row, c->unit_column);
        struct unit      unit = c->title_unit;
        if (name.n > 0 || f->in->layout.units)
            unit = choose_unit(f, c, name, &r->number);
        f->table.hour_count[f->table.hour]++;
        history_add_measured(f->in, &item, unit.name.n > 0 ? &unit : NULL);
    } else if (n.kind == CELL_NUMBER ||
               (n.kind == CELL_MALFORMED && (c->is_strict || (c->kind_count[CELL_NUMBER] > 0 &&
                                                              cell_number_is_misspelled(cell))))) {
        char why[200];
        snprintf(
            why, sizeof why,
            "'%.*s' in the column '%.*s' has an unknown unit, or is not a number like the others",
            STR_ARG(str_cut(cell, 0, 40)), STR_ARG(str_cut(c->title, 0, 40)));
        history_complain(f->in, why);
    } else if (!str_eq(cell, STR("-"))) { /* a dash does not end the number before it */
        history_add_reading(f->in, item.topic, item.time_ns, decode_value(r->field, cell, room));
    }
}

static bool
find_time(struct table_file *f, struct str title, struct spooled *item)
{
    struct cell_time time;
    if (table_parse_time(f, title, &time) &&
        table_find_instant(f, &time,
                           time.has_offset && !time.may_be_span
                               ? 0
                               : hash64(item->topic) * 31 + hash64(cell_of(f, COLUMN_FIELD)),
                           &item->time_ns))
        return true;
    history_complain(f->in, NO_TIME);
    return false;
}

/* Tables that stand side by side repeat the title of the time. */
static bool
has_own_time(const struct table_file *f, size_t column)
{
    const size_t time = f->table.time[0];
    return !f->in->layout.time_columns && column > time + f->table.time_count &&
           column + 1 < f->row.used_count && f->row.cell[column].n > 0 &&
           f->header.cell[time].n > 0 && str_eq(f->header.cell[column], f->header.cell[time]) &&
           !str_eq(f->row.cell[column], f->row.cell[time]);
}

static void
list_name_cells(struct table_file *f)
{
    buf_reset(&f->in->name_cells);
    for (size_t i = 0; i < f->row.used_count; i++) {
        const struct column *c = &f->table.column[i];
        if (!c->may_have_names || f->row.cell[i].n == 0 ||
            (c->kind_count[CELL_MISSING] > 0 &&
             cell_number_parse(f->row.cell[i]).kind == CELL_MISSING))
            continue;
        const struct name_cell cell = {c->title.n > 0 ? c->title : STR("?"), f->row.cell[i], i,
                                       f->in->layout.name_columns || c->has_permanent_names};
        CHECK(buf_add(&f->in->name_cells, (struct str){(const uint8_t *)&cell, sizeof cell}) ==
              ERR_OK);
    }
}

static void
add_row(struct table_file *f)
{
    struct table  *t    = &f->table;
    struct spooled item = {.topic = make_topic(f)};
    if (t->title_time.n == 0 && !find_time(f, STR(""), &item))
        return;
    list_name_cells(f);
    f->in->source = 0;
    for (size_t i = 0; t->repeats_are_copies && i < f->row.used_count; i++)
        f->in->source = (uint32_t)((f->in->source + hash64(f->row.cell[i])) * 31) | 1;
    t->hour_count[t->hour] += t->single[COLUMN_KIND] != NO_COLUMN || table_has_messages(t);
    if (t->single[COLUMN_KIND] != NO_COLUMN) {
        add_exported_row(f, item.time_ns);
        return;
    }
    if (table_has_messages(t))
        add_message(
            f, (struct entry){.topic = item.topic, .wall = {time_index(item.time_ns, NS_PER_MS)}});
    bool is_accepted = false;
    for (size_t i = 0; i < f->row.used_count; i++) {
        const struct column *c = &t->column[i];
        if (c->role == COLUMN_UNUSED && has_own_time(f, i))
            history_refuse(f->in,
                           "column %zu begins a second table with other times: import each table "
                           "with its --time-column and --column",
                           i + 1);
        if (c->role != COLUMN_VALUES || f->row.cell[i].n == 0)
            continue;
        item.topic = c->topic.p ? c->topic : item.topic;
        if (t->title_time.n > 0 && !find_time(f, c->has_time_title ? c->title : STR(""), &item))
            continue;
        if (!is_accepted || c->topic.p || c->has_time_title)
            is_accepted = history_accepts(f->in, item.topic, time_index(item.time_ns, NS_PER_MS));
        if (is_accepted)
            add_cell(f, c, f->row.cell[i], item);
    }
}

/* ---- the second pass ---- */

/* A sum without a label is the first or the last row, and borrows the time of another row. */
static bool
is_sum_row(const struct table_file *f, uint64_t index)
{
    const struct table *t = &f->table;
    return (index == 0 ? t->first_clashes : index + 1 == t->row_count && t->last_clashes) &&
           (t->clash_count == 1 || !table_clashes_often(t)) && !t->has_names &&
           t->single[COLUMN_TOPIC] == NO_COLUMN && table_row_has_sums(f, true);
}

static void
convert_rows(struct table_file *f)
{
    struct history_input *in   = f->in;
    const uint64_t        line = in->line;
    in->spool.has_failed |= !table_copy_rewind(&f->copy);
    for (uint64_t i = 0; i < f->table.row_count && in->failure == ERR_OK && !in->spool.has_failed &&
                         stop_signal() == 0;
         i++) {
        if (!table_copy_read(&f->copy, &f->row, &in->line))
            in->spool.has_failed = true;
        else if (is_sum_row(f, i))
            history_note(in, "line %llu: left out, since it has the sums of the other rows",
                         (unsigned long long)in->line);
        else
            add_row(f);
        progress_share(&in->progress, "converting", i, f->table.row_count);
    }
    in->line = line;
    in->spool.has_failed |= !table_copy_reset(&f->copy);
}

static void
finish_table(struct table_file *f)
{
    struct table *t = &f->table;
    map_fini(&t->first_rows);
    map_fini(&t->owners);
    if (t->row_count > 0 && f->in->failure == ERR_OK && stop_signal() == 0) {
        table_judge(f);
        f->in->spool.checks_returns |=
            !table_has_messages(t) && t->single[COLUMN_KIND] == NO_COLUMN;
        history_begin_step(f->in);
        convert_rows(f);
        table_judge_instants(f);
    }
    map_fini(&t->folds);
    mem_free(t->zone);
    arena_fini(&t->arena);
    *t = (struct table){0};
}

/* ---- the first pass ---- */

/* A remark such as "Exported at 10:00 UTC" does not give the zone of the rows. */
static void
keep_zone_remark(struct table_file *f, struct str text)
{
    if (f->remarks.n < REMARKS_BYTES_MAX &&
        (title_has_word(text, "zone,timezone,tz,zeitzone,times,timestamps") ||
         str_holds(text, STR(" in UTC"))))
        buf_sayf(&f->remarks, "%.*s\n", STR_ARG(text));
}

static bool
repeats_header(const struct table_file *f)
{
    for (size_t i = 0; i < f->row.used_count; i++)
        if (!str_eq(f->row.cell[i], table_cell(&f->header, i)))
            return false;
    return f->row.used_count == f->header.used_count;
}

/* A row without a time is a further header, a remark, a sum, or an error. */
static void
read_other_row(struct table_file *f)
{
    const struct str time = table_cell(&f->row, f->table.time[0]), first = f->row.cell[0];
    size_t           filled_count = 0;
    bool             has_digits   = time.n > 0 && isdigit(time.p[0]);
    if (repeats_header(f))
        return;
    if (table_is_header(f)) {
        table_keep_row(&f->next_header, &f->row);
        finish_table(f);
        table_keep_row(&f->header, &f->next_header);
        f->units.count = 0;
        return;
    }
    for (size_t i = 0; i < f->row.used_count; i++) {
        filled_count += f->row.cell[i].n > 0;
        has_digits |= cell_number_parse(f->row.cell[i]).kind == CELL_NUMBER;
    }
    keep_zone_remark(f, first);
    bool is_label = str_index(first, ':') < first.n && isalpha(first.p[0]) && !has_digits;
    if (str_starts(first, STR("#")) || is_label || (time.n == 0 && table_row_has_sums(f, false)) ||
        (title_has_word(first, "total,totals,sum,summe,gesamt,totaal,average") &&
         (time.n == 0 || time.p == first.p)) ||
        !(has_digits || (filled_count > 1 && f->row.count >= f->header.count)))
        f->remark_count++;
    else
        history_complain(f->in, NO_TIME);
}

static void
survey_row(struct table_file *f)
{
    struct table    *t = &f->table;
    struct cell_time time;
    if (f->row.used_count == 0 && !f->row.is_damaged)
        return;
    if (!t->column && table_choose_time(f))
        table_begin(f);
    if (!f->row.is_damaged && (!t->column || !table_parse_time(f, t->title_time, &time))) {
        read_other_row(f);
    } else if (f->row.is_damaged || f->row.used_count > t->width) {
        history_complain(f->in, "it has a stray quote, or more cells than the header; put quotes "
                                "around a cell that contains the separator");
    } else {
        table_survey_row(f, &time);
        f->in->spool.has_failed |= !table_copy_write(&f->copy, &f->row, f->in->line);
    }
}

static bool
ends_in_quotes(struct str text)
{
    size_t count = 0;
    for (size_t i = str_index(text, '"'); i < text.n; i++)
        count += text.p[i] == '"';
    return count % 2 == 1;
}

static void
read_rows(struct table_file *f)
{
    uint64_t number = 0, above_count = 0;
    for (struct str text;
         history_next_line(f->in, f->separator == ' ' ? NULL : ends_in_quotes, &text);) {
        do { /* a file whose lines end with CR alone is one line */
            struct str row = text;
            table_take_row(f, &text, &f->row);
            row.n -= text.n;
            if (++number > f->header_rows) {
                survey_row(f);
            } else if (number + (f->units.count > 0) < f->header_rows && f->row.used_count > 0) {
                above_count++;
                keep_zone_remark(f, row);
            }
        } while (text.n > 0);
    }
    finish_table(f);
    if (f->is_windows_text)
        history_note(f->in, "texts: not UTF-8, so read as Windows-1252");
    if (above_count + f->remark_count > 0)
        history_note(f->in, "rows left out: %llu above the header, and %llu with remarks or sums",
                     (unsigned long long)above_count, (unsigned long long)f->remark_count);
}

bool
history_read_table(struct history_input *in, struct str head)
{
    struct table_file *f = mem_new(sizeof *f);
    f->in                = in;
    bool has_header      = table_find_header(f, head);
    if (has_header && !(f->copy.file = spool_new_file()))
        in->spool.has_failed = true;
    if (f->copy.file) {
        read_rows(f);
        fclose(f->copy.file);
    }
    struct buf *all[] = {&f->row.bytes,   &f->header.bytes, &f->units.bytes,       &f->remarks,
                         &f->measurement, &f->tags,         &f->aligned_titles,    &f->dashes,
                         &f->scratch,     &f->joined_time,  &f->time_text,         &f->topic,
                         &f->zone_name,   &f->copy.chunk,   &f->next_header.bytes, NULL};
    for (struct buf **b = all; *b; b++)
        buf_fini(*b);
    mem_free(f);
    return has_header;
}
