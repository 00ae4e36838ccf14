/* table_header.c - splits a table into rows, and finds its header and the columns of its time. */
#include "cli/history/table.h"

#include "base/text.h"
#include "base/utf8.h"
#include "base/varint_buf.h"
#include "cli/data/csv_cell.h"

#include <ctype.h>
#include <endian.h>

enum { ROWS_JUDGED = 200, SURE_ROWS = 3 };

/* The first of these titles is the best. */
#define TIME_TITLES "time,_time,timestamp,datetime,last_changed,date/time,date,zeit,datum"
#define START_WORDS "start,from,begin,von,beginn,van,vanaf,od"
#define END_WORDS "end,to,until,stop,bis,ende,tot,do,fin"
#define CLOCK_WORDS                                                                                \
    "time,hour,interval,period,slot,zeit,uhrzeit,tijd,heure,hora,ora,cas,tid," START_WORDS
#define EPOCH_WORDS                                                                                \
    "time,timestamp,datetime,date,day,ts,epoch,unix,unixtime,utc,zeit,zeitstempel,datum"
#define DURATION_WORDS "run,running,operating,on,up,idle,total,elapsed,charging,sleep,duration"
#define TIME_WORDS CLOCK_WORDS "," EPOCH_WORDS

/* ---- rows ---- */

static void
count_used_cells(struct table_row *row)
{
    row->used_count = row->count;
    while (row->used_count > 0 && row->cell[row->used_count - 1].n == 0)
        row->used_count--;
}

static void
split_row(struct table_row *row)
{
    struct str rest = buf_str(&row->bytes);
    for (row->count = 0; rest.n > 0 && row->count < COLUMNS_MAX; row->count++)
        CHECK(varint_take_text(&rest, &row->cell[row->count]));
    row->is_damaged = rest.n > 0;
    count_used_cells(row);
}

static inline struct str
trim_cell(struct str text)
{
    text = str_trim(text);
    while (text.n >= 2 && str_eq(str_cut(text, text.n - 2, text.n), STR("\xc2\xa0")))
        text.n -= 2;
    return text;
}

static void
append_cell(struct table_file *f, struct table_row *row, struct str text)
{
    text = trim_cell(text);
    if (text.n >= 3 && str_starts(text, STR("=\"")) && text.p[text.n - 1] == '"')
        text = str_cut(text, 2, text.n - 1); /* this keeps a spreadsheet from rounding an id */
    if (utf8_is_valid(text)) {
        varint_append_text(&row->bytes, text);
        return;
    }
    /* Windows-1252 differs from Latin-1 in these 32 characters. */
    static const uint16_t special[] = u"€?‚ƒ„…†‡ˆ‰Š‹Œ?Ž?"
                                      u"?‘’“”•–—˜™š›œ?žŸ";
    struct buf converted = {0};
    for (size_t i = 0; i < text.n; i++) {
        uint8_t  room[4];
        uint32_t c = text.p[i] >> 5 == 4 ? special[text.p[i] - 0x80] : text.p[i];
        CHECK(buf_add(&converted, (struct str){room, utf8_encode(c, room)}) == ERR_OK);
    }
    varint_append_text(&row->bytes, buf_str(&converted));
    buf_fini(&converted);
    f->is_windows_text = true;
}

static struct str
skip_character(struct str text)
{
    do
        text = str_cut(text, 1, text.n);
    while (text.n > 0 && text.p[0] >> 6 == 2);
    return text;
}

/* Gives the aligned output of the influx shell the columns of its CSV.  The dashes under the titles
 * show where the columns begin, so the line with the dashes yields the header. */
static void
take_aligned_row(struct table_file *f, struct str line, struct table_row *row)
{
    bool        is_header = str_starts(line, STR("----"));
    struct buf *kept      = str_starts(line, STR("name: "))   ? &f->measurement
                            : str_starts(line, STR("tags: ")) ? &f->tags
                            : str_starts(line, STR("time "))  ? &f->aligned_titles
                            : is_header                       ? &f->dashes
                                                              : NULL;
    if (kept) {
        buf_reset(kept);
        CHECK(buf_add(kept, line) == ERR_OK);
    }
    if ((kept && !is_header) || line.n == 0)
        return;
    line = is_header ? buf_str(&f->aligned_titles) : line;
    append_cell(f, row, is_header ? STR("name") : str_cut(buf_str(&f->measurement), 6, SIZE_MAX));
    if (f->tags.n > 0)
        append_cell(f, row, is_header ? STR("tags") : str_cut(buf_str(&f->tags), 6, SIZE_MAX));
    struct str rest = line;
    for (size_t i = 1; i < f->dashes.n; i++) {
        rest = skip_character(rest);
        if (f->dashes.p[i] == '-' && f->dashes.p[i - 1] == ' ') {
            append_cell(f, row, str_cut(line, 0, line.n - rest.n));
            line = rest;
        }
    }
    append_cell(f, row, line);
}

/* Looks at eight bytes at a time.  It stops at the separator, at a byte outside '(' to 0x7f, such
 * as a quote or a line break, and when fewer than eight bytes are left. */
static inline size_t
skip_ordinary_bytes(struct str text, size_t at, uint8_t separator)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    for (uint64_t word; text.n - at >= sizeof word; at += sizeof word) {
        memcpy(&word, text.p + at, sizeof word);
        word = le64toh(word);
        const uint64_t stops =
            (word | (word - '(' * ones) | ((word ^ separator * ones) - ones)) & 0x80 * ones;
        if (stops != 0)
            return at + (size_t)__builtin_ctzll(stops) / 8;
    }
    return at;
}

/* Takes a row that is UTF-8 and has no quotes or apostrophes, as most rows are.  For any other row,
 * it takes nothing and returns false. */
static bool
take_plain_row(struct str *rest, uint8_t separator, struct table_row *row)
{
    const struct str text = *rest;
    size_t           from = 0, count = 0, at = 0;
    bool             is_ascii = true;
    for (;; at++) {
        at              = skip_ordinary_bytes(text, at, separator);
        const uint8_t c = at < text.n ? text.p[at] : '\n';
        if (c == '"' || c == '\'' || count == COLUMNS_MAX)
            return false;
        is_ascii &= c < 0x80;
        if (c != separator && c != '\r' && c != '\n')
            continue;
        row->cell[count++] = trim_cell(str_cut(text, from, at));
        from               = at + 1;
        if (c != separator)
            break;
    }
    if (!is_ascii && !utf8_is_valid(str_cut(text, 0, at)))
        return false;
    *rest      = str_cut(text, from + str_starts(str_cut(text, at, text.n), STR("\r\n")), text.n);
    row->count = count;
    row->is_damaged = false;
    count_used_cells(row);
    return true;
}

static void
take_cells(struct table_file *f, struct str *rest, uint8_t separator, struct table_row *row)
{
    bool       is_damaged = false;
    struct str line;
    buf_reset(&row->bytes);
    if (str_starts(*rest, STR(TEXT_BOM)))
        (void)text_skip_bom(rest);
    if (separator == ' ' && text_next_line(rest, &line))
        take_aligned_row(f, line, row);
    if (separator != ' ' && take_plain_row(rest, separator, row))
        return;
    for (struct cell c = {0}; separator != ' ' && !c.ends_row;) {
        c = csv_next_cell(rest, separator);
        is_damaged |= c.is_damaged;
        if (str_index(c.text, '\'') < c.text.n ||
            (c.is_quoted && str_index(c.text, '"') < c.text.n)) {
            csv_unescape_cell(&c, &f->scratch);
            c.text = buf_str(&f->scratch);
        }
        append_cell(f, row, c.text);
    }
    split_row(row);
    row->is_damaged |= is_damaged;
}

void
table_take_row(struct table_file *f, struct str *rest, struct table_row *row)
{
    take_cells(f, rest, f->separator, row);
}

void
table_keep_row(struct table_row *to, const struct table_row *from)
{
    buf_reset(&to->bytes);
    for (size_t i = 0; i < from->count; i++)
        varint_append_text(&to->bytes, from->cell[i]);
    split_row(to);
}

/* ---- the time ---- */

bool
title_has_word(struct str title, const char *list)
{
    for (size_t from = 0, to = 0; from < title.n; from = to += to == from) {
        while (to < title.n && (isalpha(title.p[to]) || title.p[to] >= 0x80) &&
               !(to > from && isupper(title.p[to]) && islower(title.p[to - 1])))
            to++;
        if (to > from && word_find(list, str_cut(title, from, to)))
            return true;
    }
    return false;
}

bool
title_is_of_epoch(struct str title)
{
    return title_has_word(title, EPOCH_WORDS);
}

bool
title_is_clock(struct str title)
{
    return title_has_word(title, CLOCK_WORDS ",hr,stunde,uur,minute,quarter");
}

size_t
table_find_column(const struct table_row *header, struct str name)
{
    uint64_t number;
    for (size_t i = 0; i < header->count; i++)
        if (str_eq_nocase(header->cell[i], name))
            return i;
    return str_to_u64(name, &number) && number >= 1 && number <= header->count ? (size_t)number - 1
                                                                               : NO_COLUMN;
}

/* A spreadsheet may write a date as 2026-01-02 00:00:00, beside a column with the time of day. */
static void
drop_clock(struct buf *date)
{
    date->n = str_index(buf_str(date), ':');
    while (date->n > 0 && isdigit(date->p[--date->n]))
        continue;
}

/* In a table with a row for each sensor, most rows repeat the time of the row before. */
static bool
parse_time_text(struct table_file *f, struct str text, struct cell_time *time)
{
    if (text.n == 0 || !str_eq(text, buf_str(&f->time_text))) {
        buf_reset(&f->time_text);
        CHECK(buf_add(&f->time_text, text) == ERR_OK);
        f->is_time = cell_time_parse(buf_str(&f->time_text), f->in->layout.time_format, &f->time);
    }
    *time = f->time;
    return f->is_time;
}

bool
table_parse_time(struct table_file *f, struct str title, struct cell_time *time)
{
    if (f->table.time_count == 1 && title.n == 0)
        return parse_time_text(f, table_cell(&f->row, f->table.time[0]), time);
    struct buf *text = &f->joined_time;
    buf_reset(text);
    for (size_t i = 0; i <= f->table.time_count; i++) {
        const struct str part =
            i < f->table.time_count ? table_cell(&f->row, f->table.time[i]) : title;
        if (part.n == 0 && i < f->table.time_count)
            return false;
        if (i == 1 && str_index(buf_str(text), ':') < text->n && cell_time_is_clock(part))
            drop_clock(text);
        CHECK(buf_add(text, i > 0 && part.n > 0 ? STR(" ") : STR("")) == ERR_OK);
        CHECK(buf_add(text, i > 0 && part.n > 0 ? cell_time_cut_span(part) : part) == ERR_OK);
    }
    return parse_time_text(f, buf_str(text), time);
}

/* Returns how likely the column is to have the date of the readings, or 0.  A column that is called
 * "time" also wins if this row's cell is wrong, so that one bad cell cannot select another one. */
static int
rank_date_column(const struct table_file *f, size_t i)
{
    const struct str title = f->header.cell[i], cell = table_cell(&f->row, i);
    struct cell_time time;
    int              place = word_find(TIME_TITLES, title);
    if (!cell_time_parse(cell, f->in->layout.time_format, &time))
        return !cell_time_is_clock(cell) && (place || word_find(START_WORDS, title))
                   ? 20 - place / 4
                   : 0;
    if (time.is_number && !place)
        return title_has_word(title, EPOCH_WORDS) ? 2 : i == 0 && !title_is_name(title);
    if (title_has_word(title, END_WORDS))
        return 3;
    if (place || title_has_word(title, START_WORDS))
        return 30 + 20 * time.has_clock - (place ? place : 10);
    return 4 + title_has_word(title, TIME_WORDS);
}

/* Of two full times, the first stays unless the second has a title such as "time", or starts an
 * interval.  A title such as "boot time" or "start_time" alone does not show that. */
static bool
may_replace_time(const struct table_file *f, size_t chosen, size_t other)
{
    struct cell_time time;
    for (size_t i = 0; i < f->header.count; i++)
        if (title_has_word(f->header.cell[i], END_WORDS))
            return true;
    return word_find(TIME_TITLES "," START_WORDS, f->header.cell[other]) ||
           !cell_time_parse(table_cell(&f->row, chosen), f->in->layout.time_format, &time) ||
           time.is_number || !time.has_clock;
}

bool
table_rules_out_time(const struct table_file *f, size_t column)
{
    const struct str chosen = table_cell(&f->header, f->table.time[0]),
                     other  = f->header.cell[column];
    return f->in->layout.time_columns || f->table.title_time.n > 0 ||
           word_find(TIME_TITLES, chosen) || title_is_value(other) || str_eq(chosen, other) ||
           (title_has_word(other, END_WORDS) && !title_has_word(chosen, END_WORDS)) ||
           title_has_word(chosen, "utc,gmt") != title_has_word(other, "utc,gmt");
}

/* A column such as "sunrise" or "run time" does not have the time of the readings. */
static size_t
find_clock_column(const struct table_file *f, size_t date)
{
    size_t found = NO_COLUMN;
    for (size_t i = f->header.count; i-- > 0;) {
        const struct str title = f->header.cell[i];
        if (cell_time_is_clock(table_cell(&f->row, i)) &&
            (found == NO_COLUMN || !title_has_word(title, END_WORDS)) &&
            (word_find(TIME_WORDS, title) || title_has_word(title, START_WORDS) ||
             (i == date + 1 && !title_has_word(title, DURATION_WORDS) &&
              (title.n == 0 || title_has_word(title, TIME_WORDS)))))
            found = i;
    }
    return found;
}

bool
table_choose_time(struct table_file *f)
{
    const struct option_value *given = f->in->layout.time_columns;
    struct table              *t     = &f->table;
    struct cell_time           time;
    int                        best = 0;
    /* The energy dashboard of Home Assistant has a row for each series. */
    t->time_count         = 0;
    t->unknown_zone_title = STR("");
    t->has_dates_in_titles =
        str_eq(table_cell(&f->header, 0), STR("entity_id")) &&
        cell_time_parse(table_cell(&f->header, f->header.count - 1), NULL, &time);
    if (t->has_dates_in_titles)
        return true;
    for (unsigned i = 0; given && i < given->count; i++)
        t->time[t->time_count++] = table_find_column(&f->header, str_of(given->text[i]));
    for (size_t i = 0; !given && i < f->header.count; i++)
        if (rank_date_column(f, i) > best && (best == 0 || may_replace_time(f, t->time[0], i))) {
            best          = rank_date_column(f, i);
            t->time[0]    = i;
            t->time_count = 1;
        }
    if (!table_parse_time(f, STR(""), &time))
        return false;
    if (!given && !time.has_clock && find_clock_column(f, t->time[0]) != NO_COLUMN)
        t->time[t->time_count++] = find_clock_column(f, t->time[0]);
    const size_t next = t->time[t->time_count - 1] + 1;
    if (!given && word_find("AM,PM", table_cell(&f->row, next)) &&
        (time.has_clock || t->time_count > 1) &&
        word_find(",am/pm,ampm,am_pm", table_cell(&f->header, next)))
        t->time[t->time_count++] = next;
    for (size_t i = 0; !given && !time.has_offset && i < f->header.count; i++) {
        const struct str title = f->header.cell[i], cell = table_cell(&f->row, i);
        if (word_find("zone", title)
                ? word_find("UTC,GMT", cell) > 0
                : cell.n > 0 &&
                      word_find("timezone,time zone,time_zone,tz,utc offset,utc_offset,zeitzone",
                                title)) {
            t->time[t->time_count++] = i;
            if (!table_parse_time(f, STR(""), &time)) {
                t->time_count--;
                t->unknown_zone_title = title;
            }
            break;
        }
    }
    return true;
}

/* ---- the header ---- */

struct row_shape {
    size_t filled_count, number_count, date_count, unit_count;
    bool   has_time_title, has_time_word;
};

static struct row_shape
find_shape(const struct table_row *row)
{
    struct row_shape s = {0};
    struct cell_time time;
    for (const struct str *cell = row->cell; cell < row->cell + row->count; cell++) {
        if (cell->n == 0)
            continue;
        bool is_date = cell_time_parse(*cell, NULL, &time);
        s.filled_count++;
        s.date_count += is_date;
        s.number_count +=
            !is_date && !isalpha(cell->p[0]) && cell_number_parse(*cell).kind == CELL_NUMBER;
        s.unit_count += cell->p[0] == '[' || cell->p[0] == '(' || unit_is_known(*cell) ||
                        str_eq(*cell, STR("-")) || title_has_word(*cell, "yyyy,hh,utc");
        s.has_time_title |= word_find(TIME_TITLES ",entity_id", *cell) > 0;
        s.has_time_word |= title_has_word(*cell, TIME_WORDS) && !word_find("utc", *cell);
    }
    return s;
}

bool
table_is_header(const struct table_file *f)
{
    const struct row_shape s     = find_shape(&f->row);
    const struct str       title = table_cell(&f->header, f->table.time[0]);
    return !f->in->layout.header && s.filled_count >= 2 && s.date_count == 0 &&
           (s.has_time_title || (title.n > 0 && table_find_column(&f->row, title) != NO_COLUMN));
}

static size_t
count_distinct_cells(const struct table_row *row)
{
    size_t count = 0;
    for (size_t i = 0; i < row->count; i++)
        count += row->cell[i].n > 0 && table_find_column(row, row->cell[i]) == i;
    return count;
}

/* Returns true if the header so far has a different word above each column of f->row, except
 * perhaps the first.  With two columns, a remark such as "Customer,Smith" has that, too. */
static bool
has_titles_for_row(const struct table_file *f, struct row_shape old)
{
    const size_t width = f->header.used_count;
    return width >= 2 && f->row.used_count <= width && f->row.count >= width &&
           old.number_count + old.date_count == 0 && !str_starts(f->header.cell[0], STR("#")) &&
           count_distinct_cells(&f->header) + (f->header.cell[0].n == 0) == width &&
           (width > 2 || old.has_time_title || (old.has_time_word && f->row.cell[0].n == 0));
}

/* Decides whether f->row, which is row `number`, is the header so far, or the units under it.  Of
 * several rows with an empty corner, the one with the most different cells has the titles.  A row
 * such as "TS,RN,Deg C" or ",Avg,Avg" only describes the columns of better titles above it. */
static void
consider_header(struct table_file *f, struct row_shape s, uint64_t number)
{
    const struct row_shape old = find_shape(&f->header);
    bool       follows         = number == f->header_rows + 1 && f->row.count <= f->header.count;
    bool       is_old_sure     = old.has_time_title && old.date_count == 0;
    bool       is_worse        = s.has_time_word ? is_old_sure && s.number_count > 0
                                                 : is_old_sure || s.date_count > 0 ||
                                          (s.number_count > 0 && f->row.count <= f->header.count);
    const bool is_below_titles =
        follows && s.number_count + s.date_count == 0 && has_titles_for_row(f, old);
    const int  lead = old.has_time_title + old.has_time_word - s.has_time_title - s.has_time_word;
    const bool has_twins      = is_below_titles && count_distinct_cells(&f->row) < s.filled_count;
    const bool lacks_names    = has_twins || s.unit_count > old.unit_count,
               lacks_corner   = f->row.cell[0].n == 0;
    const bool only_describes = lead > 0
                                    ? old.has_time_title || lacks_corner || lacks_names
                                    : lead == 0 && lacks_names && (lacks_corner || s.has_time_word);
    if (follows && s.unit_count > 0 && s.unit_count == s.filled_count && !s.has_time_word) {
        table_keep_row(&f->units, &f->row);
    } else if (is_below_titles && (lacks_corner || !isdigit(f->row.cell[0].p[0])) &&
               only_describes) {
        if (s.unit_count > 0 && f->units.count == 0)
            table_keep_row(&f->units, &f->row);
    } else if (f->row.used_count < 2 || (is_worse && !s.has_time_title)) {
        return;
    } else if (!follows || f->row.cell[0].n + f->header.cell[0].n > 0 || s.has_time_word ||
               count_distinct_cells(&f->row) >= count_distinct_cells(&f->header)) {
        const bool has_only_units = f->header.cell[0].n == 0 && s.unit_count + 1 >= s.filled_count;
        table_keep_row(&f->header, &f->row);
        f->units.count = 0;
        f->lost_titles_row =
            is_below_titles && (has_twins || has_only_units || lead > 0) ? f->header_rows : 0;
    }
    f->header_rows = number;
}

enum finding { FOUND_NOTHING, FOUND_TITLES, FOUND_ROWS, FOUND_TOO_WIDE, FOUND_TABLE };

/* Remarks such as "Period,2025-05-01,31" may look like readings.  So under a header that does not
 * mention a time, the search goes on for a few rows. */
static enum finding
search_header(struct table_file *f, struct str head)
{
    const char *given     = f->in->layout.header;
    size_t      fit_count = 0, bare_count = 0; /* of readings under the header, and without one */
    bool        is_likely = false;
    f->lost_titles_row = f->header_rows = f->header.count = f->units.count = 0;
    if (given)
        take_cells(f, &(struct str){(const uint8_t *)given, strlen(given)},
                   strchr(given, ';') ? ';' : ',', &f->header);
    for (uint64_t number = 1; number <= ROWS_JUDGED && head.n > 0 && fit_count < SURE_ROWS;
         number++) {
        table_take_row(f, &head, &f->row);
        const struct row_shape s = find_shape(&f->row), header = find_shape(&f->header);
        if (f->row.is_damaged && f->row.count == COLUMNS_MAX && fit_count == 0)
            return FOUND_TOO_WIDE;
        if (f->row.is_damaged || f->row.count < 2)
            continue;
        if (f->header.count > 0 && table_choose_time(f)) {
            if (header.has_time_title && (header.date_count == 0 || s.number_count > 0))
                return FOUND_TABLE;
            is_likely = f->table.time[0] == 0 ||
                        title_has_word(f->header.cell[f->table.time[0]], TIME_WORDS);
            fit_count += is_likely || s.number_count > 0;
        } else if (s.date_count > 0 && s.number_count > 0 && f->header.count == 0) {
            if (++bare_count == SURE_ROWS)
                break;
        } else if (given) {
            f->header_rows = fit_count + s.number_count == 0 ? number : f->header_rows;
        } else if (fit_count == 0 || (s.has_time_word && !is_likely)) {
            consider_header(f, s, number);
            fit_count = f->header_rows == number ? 0 : fit_count;
        }
    }
    return fit_count > 0         ? FOUND_TABLE
           : bare_count > 0      ? FOUND_ROWS
           : f->header.count > 0 ? FOUND_TITLES
                                 : FOUND_NOTHING;
}

bool
table_find_header(struct table_file *f, struct str head)
{
    enum finding best       = FOUND_NOTHING;
    bool         is_aligned = str_starts(head, STR("name: ")) && str_holds(head, STR("\n----"));
    for (const char *next = is_aligned ? " " : ";\t,|"; *next != '\0' && best != FOUND_TABLE;
         next++) {
        f->separator       = (uint8_t)*next;
        enum finding found = search_header(f, head);
        best               = found > best ? found : best;
    }
    const struct str line = str_cut(head, 0, str_index(head, '\n'));
    f->begins_like_chart  = str_starts(line, STR("time,")) && line.p[line.n - 1] == '\r';
    f->begins_like_web_ui =
        (str_starts(line, STR("time,\"")) || str_starts(line, STR("time;\""))) &&
        line.p[line.n - 1] == '\r';
    f->is_windows_text = false; /* the head may end within a character */
    if (best == FOUND_TOO_WIDE)
        history_refuse(f->in, "the table exceeds the limit of %d columns: divide it", COLUMNS_MAX);
    if (best == FOUND_TABLE && f->lost_titles_row > 0)
        history_refuse(f->in,
                       "the titles may be in row %llu or in the next one: "
                       "name the columns, as in --header time,kitchen,hall",
                       (unsigned long long)f->lost_titles_row);
    if (best == FOUND_ROWS)
        history_refuse(f->in,
                       "the table has no header: name its columns, as in --header time,power");
    if (best == FOUND_TITLES)
        history_refuse(f->in, "no row has a time such as 2026-01-02 03:04:05 in " HISTORY_HEAD_LIMIT
                              ": name the column with --time-column, and its form with "
                              "--time-format, such as '%%d.%%m.%%Y %%Hh%%M' or excel");
    return best == FOUND_TABLE;
}
