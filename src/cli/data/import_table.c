#include "cli/data/import_table.h"

#include "base/text.h"
#include "cli/data/csv_cell.h"
#include "codec/json_write.h"

enum { TITLE_ROWS_MAX = 20 };

static const char *const column_name[IMPORT_COLUMNS] = {"topic", "type", "body", "body_base64"};

static bool
is_title_of(int column, struct str title)
{
    struct str all = str_of(column == COLUMN_BASE64 ? CSV_BASE64_TITLES : column_name[column]);
    return str_lists_nocase(all, title);
}

/* Returns how many of the two necessary columns the line has. */
static int
read_header(struct import_table *t, struct str line)
{
    for (struct cell c = {0}; !c.ends_row;) {
        c            = csv_next_cell(&line, t->separator);
        t->is_padded = str_starts(c.text, STR(" "));
        t->width++;
        for (int i = 0; i < IMPORT_COLUMNS; i++) {
            if (!is_title_of(i, text_clean_value(c.text)))
                continue;
            t->has_doubled_column |= t->position[i] != 0;
            t->position[i] = t->width;
        }
    }
    return (t->position[COLUMN_TOPIC] > 0) +
           (t->position[COLUMN_BODY] + t->position[COLUMN_BASE64] > 0);
}

/* Finds the first row that has at least so many of the two necessary columns. */
static bool
find_header(struct import_table *t, struct str text, int columns)
{
    struct str line;
    (void)text_skip_bom(&text);
    for (uint64_t row = 1; row <= TITLE_ROWS_MAX && text_next_line(&text, &line); row++)
        for (const char *separator = ",;\t"; *separator != '\0'; separator++) {
            *t = (struct import_table){.rest = text, .row = row, .separator = (uint8_t)*separator};
            if (read_header(t, line) >= columns)
                return true;
        }
    return false;
}

bool
import_table_open(struct import_table *t, struct str text)
{
    return find_header(t, text, 2);
}

const char *
import_table_missing_column(struct str text)
{
    struct import_table t;
    if (!find_header(&t, text, 1))
        return NULL;
    return column_name[t.position[COLUMN_TOPIC] > 0 ? COLUMN_BODY : COLUMN_TOPIC];
}

/* Returns false if a cell is not UTF-8. */
static bool
write_message(const struct cell cell[IMPORT_COLUMNS], struct buf *object)
{
    struct json_writer w;
    struct buf         text;
    buf_init(&text, 0);
    buf_reset(object);
    json_write_begin(&w, object);
    json_write_open(&w, '{');
    for (int i = 0; i < IMPORT_COLUMNS; i++) {
        if (cell[i].text.n == 0 && (i != COLUMN_BODY || cell[COLUMN_BASE64].text.n > 0))
            continue;
        csv_unescape_cell(&cell[i], &text);
        json_write_key(&w, str_of(column_name[i]));
        json_write_text(&w, text.n > 0 ? buf_str(&text) : STR(""));
    }
    json_write_close(&w, '}');
    buf_fini(&text);
    return json_write_end(&w) == ERR_OK;
}

/* Returns NULL if a row of `width` cells, none of which has a body, stands for an empty message. */
static const char *
check_empty_body(const struct import_table *t, size_t width)
{
    if (t->position[COLUMN_BODY] == 0)
        return "its body_base64 is empty, and the table lacks the column 'body': give the column "
               "with the texts that title, or add an empty one";
    if (width < t->position[COLUMN_BODY])
        return "it ends before the column 'body'; is the file complete? For an empty message, add "
               "the missing separators";
    return NULL;
}

/* Tables that were joined have several headers, perhaps with different columns.  If `row` is
 * one, this function takes its columns and returns true.  A row that keeps the width but names
 * fewer columns is a message, whose cells happen to be "topic" and "body". */
static bool
adopt_header(struct import_table *t, struct str row)
{
    struct import_table next = {
        .rest = t->rest, .is_whole = t->is_whole, .row = t->row, .separator = t->separator};
    if (text_skip_bom(&row) || read_header(&next, row) < 2)
        return false;
    for (int i = 0; next.width == t->width && i < IMPORT_COLUMNS; i++)
        if (t->position[i] != 0 && next.position[i] == 0)
            return false;
    *t = next;
    return true;
}

/* Reads one row into `cell`.  Returns NULL, or what is wrong with the row. */
static const char *
read_row(struct import_table *t, struct cell cell[IMPORT_COLUMNS], bool *is_empty)
{
    struct cell c           = {0};
    bool        is_too_wide = false;
    *is_empty               = true;
    t->row++;
    size_t position = 0;
    while (!c.ends_row) {
        position++;
        c = csv_next_cell(&t->rest, t->separator);
        if (t->is_padded && !c.ends_row && str_starts(t->rest, STR(" ")))
            t->rest = str_cut(t->rest, 1, t->rest.n);
        bool is_blank = str_trim(c.text).n == 0;
        if (c.is_damaged)
            return "a cell begins with a quote but does not end with one; is the file complete?";
        is_too_wide |= position > t->width && !is_blank;
        *is_empty &= is_blank;
        for (int i = 0; i < IMPORT_COLUMNS; i++)
            if (t->position[i] == position && (i == COLUMN_BODY || i == COLUMN_TOPIC || !is_blank))
                cell[i] = c;
    }
    if (*is_empty)
        return NULL;
    if (is_too_wide)
        return "it has more cells than the header; put quotes around a cell that contains the "
               "separator";
    if (t->has_doubled_column)
        return "the header has one of the titles topic, type, body and body_base64 twice; rename "
               "the column that is not meant";
    if (cell[COLUMN_TOPIC].text.n == 0)
        return "it has no topic; remove the row. If your spreadsheet shows each message in a "
               "single cell, open the export again and choose the comma as separator";
    return cell[COLUMN_BODY].text.n + cell[COLUMN_BASE64].text.n == 0
               ? check_empty_body(t, position)
               : NULL;
}

enum err
import_table_next(struct import_table *t, struct buf *object, const char **why)
{
    while (t->rest.n > 0) {
        struct cell               cell[IMPORT_COLUMNS] = {0};
        bool                      is_empty;
        const struct import_table before = *t;
        *why                             = read_row(t, cell, &is_empty);
        if (t->rest.n == 0 && !t->is_whole) {
            *t = before;
            return ERR_MORE;
        }
        if (adopt_header(t, str_cut(before.rest, 0, before.rest.n - t->rest.n)))
            continue;
        if (*why)
            return ERR_INVALID;
        if (is_empty)
            continue;
        if (write_message(cell, object))
            return ERR_OK;
        *why = "it is not UTF-8; save the table as \"CSV UTF-8\"";
        return ERR_INVALID;
    }
    return t->is_whole ? ERR_NOTFOUND : ERR_MORE;
}
