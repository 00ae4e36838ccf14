/* history_table.c - reads a table with a column of times, also after a spreadsheet has saved it.
 *
 * The columns "topic", "field" and "body" mean what they say.  Every other column has readings: of
 * a field of the row's topic, or, in a table without topics, of the series that its title names. */
#include "cli/data/history_input.h"

#include "base/mem.h"
#include "base/text.h"
#include "cli/data/csv_cell.h"
#include "cli/data/formula.h"
#include "cli/data/reading_text.h"
#include "codec/base64.h"

#include <stdio.h>

enum { TITLE_ROWS_MAX = 20, COLUMNS_MAX = 2000, TIME_BYTES = 48 };

enum role { ROLE_TIME, ROLE_TOPIC, ROLE_FIELD, ROLE_BODY, ROLE_BASE64, ROLE_KIND, ROLES };

/* The first title in a list is the best. */
static const char *const titles_of[ROLES] = {
    [ROLE_TIME]   = "time, _time, timestamp, datetime, last_changed, date/time, date",
    [ROLE_TOPIC]  = "topic, entity_id",
    [ROLE_FIELD]  = "field, _field",
    [ROLE_BODY]   = "body, payload",
    [ROLE_BASE64] = CSV_BASE64_TITLES,
    [ROLE_KIND]   = (READING_KIND_TITLE ", stored as, stored-as, storedas"),
};

struct table {
    uint8_t    separator;
    uint64_t   header_row;
    size_t     width;
    size_t     column[ROLES]; /* COLUMNS_MAX: the table has none */
    struct buf title[COLUMNS_MAX], cell[COLUMNS_MAX];
};

/* ---- rows ---- */

static bool
ends_in_quotes(struct str text)
{
    size_t count = 0;
    for (size_t i = 0; i < text.n; i++)
        count += text.p[i] == '"';
    return count % 2 == 1;
}

/* Returns the number of cells, or COLUMNS_MAX + 1 for a damaged row. */
static size_t
read_cells(struct str *rest, uint8_t separator, struct buf *cells)
{
    size_t count = 0;
    for (struct cell c = {0}; !c.ends_row;) {
        c = csv_next_cell(rest, separator);
        if (count < COLUMNS_MAX)
            csv_unescape_cell(&c, &cells[count]);
        count = c.is_damaged || count >= COLUMNS_MAX ? COLUMNS_MAX + 1 : count + 1;
    }
    return count;
}

static struct str
text_of(const struct buf *cell)
{
    return cell->n > 0 ? str_trim(buf_str(cell)) : STR("");
}

static struct str
cell_of(const struct table *t, enum role role)
{
    return t->column[role] < COLUMNS_MAX ? text_of(&t->cell[t->column[role]]) : STR("");
}

/* Also takes 02.01.2026 and 2026/01/02.  In 1/2/2026, nothing tells the day from the month. */
static bool
parse_time(struct str text, int64_t *ms)
{
    char     date[TIME_BYTES], iso[2 * TIME_BYTES];
    unsigned part[3];
    uint64_t number;
    size_t   end = str_index(text, ' ');
    if (reading_parse_time(text, ms))
        return true;
    if (text.n >= sizeof date)
        return false;
    uint8_t    separator = str_index(text, '.') < end ? '.' : '/';
    struct str rest      = str_cut(text, 0, end - (end > 0 && text.p[end - 1] == ','));
    for (size_t i = 0; i < 3; i++) {
        if (!str_to_u64(str_cut(rest, 0, str_index(rest, separator)), &number) || number > 9999)
            return false;
        part[separator == '.' ? 2 - i : i] = (unsigned)number;
        rest                               = str_cut(rest, str_index(rest, separator) + 1, rest.n);
    }
    snprintf(date, sizeof date, "%04u-%02u-%02u", part[0], part[1], part[2]);
    snprintf(iso, sizeof iso, "%s%.*s", date, STR_ARG(str_cut(text, end, text.n)));
    return part[0] >= 1000 && rest.n == 0 && reading_parse_time(str_of(iso), ms);
}

/* A table whose cells commas do not separate may have decimal commas. */
static struct str
read_value(const struct table *t, struct buf *cell)
{
    struct str text  = text_of(cell);
    size_t     comma = str_index(text, ',');
    double     value;
    if (t->separator == ',' || comma == text.n || str_index(text, '.') < text.n)
        return text;
    uint8_t *mark = cell->p + (text.p - cell->p) + comma;
    *mark         = '.';
    if (!reading_parse(text, &value))
        *mark = ',';
    return text;
}

static size_t
count_digits(struct str text)
{
    size_t count = 0;
    while (count < text.n && text.p[count] >= '0' && text.p[count] <= '9')
        count++;
    return count;
}

/* Returns true for a number that is no value only because of its form, such as 1,250.5.  Skipping
 * it like a word would drop the largest readings unnoticed. */
static bool
is_formatted_number(struct str text)
{
    static const char *const separators[] = {",", ".", " ", "'", "\xc2\xa0", "\xe2\x80\xaf"};
    double                   value;
    if (reading_parse(text, &value))
        return false;
    text             = str_cut(text, str_starts(text, STR("-")), text.n);
    size_t     first = count_digits(text);
    struct str rest  = str_cut(text, first, text.n);
    for (size_t i = 0; first >= 1 && first <= 3 && i < sizeof separators / sizeof *separators; i++)
        if (str_starts(rest, str_of(separators[i])) &&
            count_digits(str_cut(rest, strlen(separators[i]), rest.n)) == 3)
            return true;
    /* The digits of full width are U+FF10 to U+FF19. */
    return text.n >= 3 && str_starts(text, STR("\xef\xbc")) && text.p[2] >= 0x90 &&
           text.p[2] <= 0x99;
}

static bool
has_role(const struct table *t, size_t column)
{
    for (int role = 0; role < ROLES; role++)
        if (t->column[role] == column)
            return true;
    return false;
}

static void
add_message(struct history_input *in, struct table *t, size_t count, struct entry e)
{
    struct str coded = cell_of(t, ROLE_BASE64);
    struct buf room  = {0};
    buf_reserve(&room, coded.n + 1);
    e.body = cell_of(t, ROLE_BODY);
    if (coded.n > 0 && base64_decode(coded, room.p, &e.body) != ERR_OK)
        history_complain(in, "its body_base64 is not base64");
    else if (coded.n == 0 && t->column[ROLE_BODY] == COLUMNS_MAX)
        history_complain(in, "its body_base64 is empty, and the table lacks the column 'body'");
    else if (coded.n == 0 && count <= t->column[ROLE_BODY])
        history_complain(in, "it ends before the column 'body'; is the file complete?");
    else
        history_add_message(in, &e);
    buf_fini(&room);
}

static bool
is_value_title(struct str title)
{
    return str_eq_nocase(title, STR("value")) || str_eq_nocase(title, STR("_value")) ||
           str_eq_nocase(title, STR("state"));
}

static void
add_row(struct history_input *in, struct table *t, size_t count, int64_t ms)
{
    struct str topic = t->column[ROLE_TOPIC] < COLUMNS_MAX ? cell_of(t, ROLE_TOPIC) : in->topic;
    if (t->column[ROLE_BODY] < COLUMNS_MAX || t->column[ROLE_BASE64] < COLUMNS_MAX) {
        add_message(in, t, count, (struct entry){.topic = topic, .wall = {ms}});
        return;
    }
    uint8_t room[READING_TEXT_BYTES_MAX];
    bool    has_topic = t->column[ROLE_TOPIC] < COLUMNS_MAX || topic.n > 0;
    if (has_topic && !history_accepts(in, topic, ms))
        return;
    for (size_t i = 0; i < count; i++) {
        struct str name = text_of(&t->title[i]), value = read_value(t, &t->cell[i]);
        if (has_role(t, i) || name.n == 0 || value.n == 0)
            continue;
        if (!has_topic) {
            topic = str_cut(name, 0, str_index(name, '#'));
            name  = str_cut(name, topic.n + 1, name.n);
        } else if (t->column[ROLE_FIELD] < COLUMNS_MAX) {
            if (!is_value_title(name))
                continue;
            name = cell_of(t, ROLE_FIELD);
        } else if (is_value_title(name) && t->width <= 3) {
            name = STR("value");
        }
        if (is_formatted_number(value))
            history_complain(in, "a number has separators for thousands, or wide digits; give the "
                                 "column a plain format, and save the table again");
        else if (has_topic || history_accepts(in, topic, ms))
            history_add_reading(
                in, topic, history_time_ns(ms, cell_of(t, ROLE_TIME)),
                decode_value(history_find_path(in, topic, name, false), value, room));
    }
}

/* A blank after the separator hides the apostrophe of a formula from csv_unescape_cell(). */
static struct str
unescape_cell(struct table *t, size_t column)
{
    const struct str text = text_of(&t->cell[column]), rest = str_cut(text, 1, text.n);
    return reading_text_unescape(&t->cell[column],
                                 str_starts(text, STR("'")) && formula_begins(rest) ? rest : text);
}

/* Reads a row of `hearsay export --history`. */
static void
add_exported_row(struct history_input *in, struct table *t, int64_t ms)
{
    size_t value = 0;
    while (value < t->width && !is_value_title(text_of(&t->title[value])))
        value++;
    if (value == t->width || t->column[ROLE_TOPIC] == COLUMNS_MAX ||
        t->column[ROLE_FIELD] == COLUMNS_MAX) {
        history_complain(in, "a table with the column " READING_KIND_TITLE
                             " also needs topic, field and value");
        return;
    }
    const struct str topic = unescape_cell(t, t->column[ROLE_TOPIC]);
    struct reading   r     = {.field = unescape_cell(t, t->column[ROLE_FIELD])};
    if (!reading_text_parse_kind(cell_of(t, ROLE_KIND), &r.kind))
        history_complain(in, "its " READING_KIND_TITLE
                             " is none of number, integer, boolean, text and end");
    else if (!reading_text_parse_value(r.kind == READING_TEXT ? unescape_cell(t, value)
                                                              : read_value(t, &t->cell[value]),
                                       &r))
        history_complain(
            in, "its value does not fit its " READING_KIND_TITLE
                ": write a plain number, true or false, or a text of at most 64 bytes in UTF-8");
    else if (history_accepts(in, topic, ms))
        history_add_reading(in, topic, history_time_ns(ms, cell_of(t, ROLE_TIME)), r);
    in->text_count += r.kind == READING_TEXT;
}

static size_t
find_column(const struct table *t, enum role role)
{
    struct str titles = str_of(titles_of[role]);
    for (struct str title; str_next_item(&titles, &title);)
        for (size_t i = 0; i < t->width; i++)
            if (str_eq_nocase(text_of(&t->title[i]), title))
                return i;
    return COLUMNS_MAX;
}

/* Returns false if the row cannot be a header. */
static bool
read_titles(struct table *t, struct str *rest)
{
    size_t width = read_cells(rest, t->separator, t->title);
    if (width > COLUMNS_MAX)
        return false;
    t->width = width;
    for (int role = 0; role < ROLES; role++)
        t->column[role] = find_column(t, (enum role)role);
    return width >= 2;
}

/* Joined files have a header each, and their columns may differ. */
static void
read_row(struct history_input *in, struct table *t, struct str *rest)
{
    struct str row      = *rest;
    size_t     count    = read_cells(rest, t->separator, t->cell);
    bool       is_empty = count <= COLUMNS_MAX;
    int64_t    ms;
    for (size_t i = count; i < t->width; i++)
        buf_reset(&t->cell[i]);
    for (size_t i = 0; is_empty && i < count; i++)
        is_empty = text_of(&t->cell[i]).n == 0;
    while (count > t->width && count <= COLUMNS_MAX && text_of(&t->cell[count - 1]).n == 0)
        count--;
    if (is_empty)
        return;
    size_t time = t->column[ROLE_TIME];
    if (count <= COLUMNS_MAX && str_eq(cell_of(t, ROLE_TIME), text_of(&t->title[time]))) {
        read_titles(t, &row);
        t->column[ROLE_TIME] = time;
        return;
    }
    if (count > t->width)
        history_complain(in, "it has a stray quote, or more cells than the header; put quotes "
                             "around a cell that contains the separator");
    else if (!parse_time(cell_of(t, ROLE_TIME), &ms))
        history_complain(in, "it has no time such as 2026-01-02 03:04:05; give the column that "
                             "format, and save the table again");
    else if (t->column[ROLE_KIND] < COLUMNS_MAX)
        add_exported_row(in, t, ms);
    else
        add_row(in, t, count, ms);
}

/* ---- the header ---- */

/* A column of times with another title is recognised by the row below the header. */
static bool
read_header(struct table *t, struct str text)
{
    int64_t ms;
    if (!read_titles(t, &text))
        return false;
    if (t->column[ROLE_TIME] < COLUMNS_MAX)
        return true;
    size_t count = read_cells(&text, t->separator, t->cell);
    for (size_t i = 0; count == t->width && i < count; i++) {
        uint64_t number;
        if (text_of(&t->title[i]).n > 0 && !parse_time(text_of(&t->title[i]), &ms) &&
            (i == 0 || !str_to_u64(text_of(&t->cell[i]), &number)) &&
            parse_time(text_of(&t->cell[i]), &ms)) {
            t->column[ROLE_TIME] = i;
            return true;
        }
    }
    return false;
}

static bool
find_header(struct table *t, struct str head)
{
    struct str line;
    for (t->header_row = 1; t->header_row <= TITLE_ROWS_MAX && head.n > 0; t->header_row++) {
        for (const char *separator = ";\t,"; *separator != '\0'; separator++) {
            t->separator = (uint8_t)*separator;
            if (read_header(t, head))
                return true;
        }
        (void)text_next_line(&head, &line);
    }
    return false;
}

bool
history_read_table(struct history_input *in, struct str head)
{
    struct table *t          = mem_new(sizeof *t);
    bool          has_header = find_header(t, head);
    uint64_t      row        = 0;
    for (struct str text;
         has_header &&
         history_next_line(in, row >= t->header_row ? ends_in_quotes : NULL, &text);) {
        do { /* a file whose lines end with CR alone is one line */
            if (++row > t->header_row)
                read_row(in, t, &text);
            else
                (void)read_cells(&text, t->separator, t->cell);
        } while (text.n > 0);
    }
    for (size_t i = 0; i < COLUMNS_MAX; i++) {
        buf_fini(&t->title[i]);
        buf_fini(&t->cell[i]);
    }
    mem_free(t);
    return has_header;
}
