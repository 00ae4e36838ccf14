#include "front/inquiry.h"

#include "base/utf8.h"
#include "base/varint.h"
#include "codec/json.h"
#include "core/topics/filter.h"
#include "front/render.h"

enum { SEARCHED_BYTES = 256 };

bool
inquiry_matches(const struct inquiry *q, struct str text)
{
    text = str_cut(text, 0, SEARCHED_BYTES);
    for (size_t at = 0; at + q->text.n <= text.n; at++)
        if (str_eq_nocase(str_cut(text, at, at + q->text.n), q->text))
            return true;
    return false;
}

void
inquiry_put_number(struct buf *out, uint64_t number)
{
    uint8_t bytes[VARINT_BYTES_MAX];
    render(out, (struct str){bytes, varint_put(bytes, number)});
}

bool
inquiry_get_number(struct str *from, uint64_t *number)
{
    size_t used = varint_get(*from, number);
    *from       = str_cut(*from, used, from->n);
    return used > 0;
}

static void
put_text(struct buf *out, struct str text)
{
    inquiry_put_number(out, text.n);
    render(out, text);
}

static bool
get_text(struct str *from, struct str *text)
{
    uint64_t bytes = 0;
    if (!inquiry_get_number(from, &bytes) || bytes > from->n)
        return false;
    *text = str_cut(*from, 0, (size_t)bytes);
    *from = str_cut(*from, text->n, from->n);
    return true;
}

void
inquiry_put(struct buf *out, const struct inquiry *q)
{
    inquiry_put_number(out, q->kind);
    inquiry_put_number(out, q->flags);
    inquiry_put_number(out, q->limit);
    inquiry_put_number(out, q->from);
    put_text(out, q->text);
    put_text(out, q->admin);
}

bool
inquiry_get(struct str *from, struct inquiry *q)
{
    return inquiry_get_number(from, &q->kind) && inquiry_get_number(from, &q->flags) &&
           inquiry_get_number(from, &q->limit) && inquiry_get_number(from, &q->from) &&
           get_text(from, &q->text) && get_text(from, &q->admin) && q->kind >= INQUIRY_SESSIONS &&
           q->kind <= INQUIRY_UNDO && q->limit <= INQUIRY_ROWS_MAX;
}

bool
inquiry_put_row(struct buf *rows, const struct inquiry_row *row, size_t bytes_max)
{
    size_t before = rows->n;
    inquiry_put_number(rows, row->order);
    put_text(rows, row->object);
    put_text(rows, row->filters);
    if (rows->n > bytes_max)
        rows->n = before;
    return rows->n > before;
}

bool
inquiry_get_row(struct str *from, struct inquiry_row *row)
{
    return inquiry_get_number(from, &row->order) && get_text(from, &row->object) &&
           get_text(from, &row->filters);
}

/* The object is copied into an HTTP answer, with further members before its last byte. */
static bool
is_valid_object(struct str object)
{
    struct json_members members;
    const char         *why;
    return str_starts(object, STR("{\"")) && object.p[object.n - 1] == '}' &&
           utf8_is_valid(object) && json_parse(object, &members, &why) == ERR_OK;
}

bool
inquiry_rows_are_valid(struct str rows)
{
    struct inquiry_row row;
    while (rows.n > 0) {
        if (!inquiry_get_row(&rows, &row) || !is_valid_object(row.object))
            return false;
        while (row.filters.n > 0) {
            size_t end = str_index(row.filters, '\n');
            if (filter_problem(str_cut(row.filters, 0, end)))
                return false;
            row.filters = str_cut(row.filters, end + 1, row.filters.n);
        }
    }
    return true;
}
