#include "cli/print/table.h"

#include "base/utf8.h"
#include "cli/print/colour.h"

#include <stdio.h>

/* Terminal columns, near enough: one a code point. */
static size_t
width(struct str s)
{
    size_t   columns = 0;
    uint32_t code_point;
    while (s.n > 0) {
        size_t n = utf8_decode(s, &code_point);
        s        = str_cut(s, n > 0 ? n : 1, s.n);
        columns++;
    }
    return columns;
}

static void
pad(size_t columns)
{
    while (columns-- > 0)
        putchar(' ');
}

/* The last column is not padded: no line ends with blanks. */
static void
print_cell(struct str text, const char *colour, size_t columns, bool right, bool last)
{
    size_t fill = columns > width(text) ? columns - width(text) : 0;
    if (right)
        pad(fill);
    printf("%s%.*s%s", colour, STR_ARG(text), *colour ? colour_escape(COLOUR_RESET) : "");
    if (!right && !last)
        pad(fill);
    if (!last)
        printf("  ");
}

/* "now" is what a broker says of whom it hears each second. */
static void
show_ago(const struct json_value *value, const char *never, struct buf *cell)
{
    enum { NOW_MS = 3000, MINUTE = 60, HOUR = 60 * MINUTE, DAY = 24 * HOUR };
    uint64_t ms;
    if (!value || !json_u64(value, &ms)) {
        buf_sayf(cell, "%s", value ? never : "-");
        return;
    }
    unsigned long long s = ms / 1000;
    if (ms < NOW_MS)
        buf_sayf(cell, "now");
    else if (s < 2 * MINUTE)
        buf_sayf(cell, "%llu s ago", s);
    else if (s < 2 * HOUR)
        buf_sayf(cell, "%llu min ago", s / MINUTE);
    else if (s < 2 * DAY)
        buf_sayf(cell, "%llu h ago", s / HOUR);
    else
        buf_sayf(cell, "%llu days ago", s / DAY);
}

/* a/#, b */
static void
show_texts(const struct json_value *value, struct buf *cell)
{
    struct json_value item;
    struct str        rest = view_items(value);
    while (view_next(&rest, &item)) {
        buf_sayf(cell, cell->n > 0 ? ", " : "");
        view_show(&item, cell);
    }
    if (value && value->kind != JSON_KIND_ARRAY)
        view_show(value, cell);
    if (cell->n == 0)
        buf_sayf(cell, "-");
}

static void
show_cell(const struct view *row, const struct table_column *column, struct buf *cell)
{
    bool self = false;
    bool none =
        column->others && view_get(row, "self") && json_bool(view_get(row, "self"), &self) && self;
    buf_reset(cell);
    if (column->ago)
        show_ago(none ? NULL : view_get(row, column->key), column->never ? column->never : "never",
                 cell);
    else if (column->texts)
        show_texts(view_get(row, column->key), cell);
    else
        view_show(none ? NULL : view_get(row, column->key), cell);
}

enum { COLUMNS_MAX = 12 };

static void
measure(struct str items, const struct table_column *column, unsigned count, size_t *widest)
{
    struct json_value item;
    struct view       row;
    struct buf        cell;

    buf_init(&cell, 0);
    for (unsigned i = 0; i < count; i++)
        widest[i] = width(str_of(column[i].title));
    while (view_next(&items, &item)) {
        if (!view_open(&row, item.raw))
            continue;
        for (unsigned i = 0; i < count; i++) {
            show_cell(&row, &column[i], &cell);
            size_t is = width(buf_str(&cell));
            widest[i] = is > widest[i] ? is : widest[i];
        }
    }
    buf_fini(&cell);
}

void
table_print(struct str items, const struct table_column *column, unsigned count)
{
    size_t            widest[COLUMNS_MAX] = {0};
    struct json_value item;
    struct view       row;
    struct buf        cell;

    CHECK(count <= COLUMNS_MAX);
    measure(items, column, count, widest);
    for (unsigned i = 0; i < count; i++)
        print_cell(str_of(column[i].title), colour_escape(COLOUR_HEADING), widest[i],
                   column[i].right, i + 1 == count);
    putchar('\n');
    buf_init(&cell, 0);
    while (view_next(&items, &item)) {
        if (!view_open(&row, item.raw))
            continue;
        for (unsigned i = 0; i < count; i++) {
            show_cell(&row, &column[i], &cell);
            bool is_bad = column[i].bad && str_eq(buf_str(&cell), str_of(column[i].bad));
            print_cell(buf_str(&cell), is_bad ? colour_escape(COLOUR_BAD) : "", widest[i],
                       column[i].right, i + 1 == count);
        }
        putchar('\n');
    }
    buf_fini(&cell);
}
