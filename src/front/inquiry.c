#include "front/inquiry.h"

#include "base/utf8.h"
#include "base/varint_buf.h"
#include "codec/json.h"
#include "core/topics/filter.h"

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
inquiry_put(struct buf *out, const struct inquiry *q)
{
    varint_append(out, q->kind);
    varint_append(out, q->flags);
    varint_append(out, q->limit);
    varint_append(out, q->from);
    varint_append_text(out, q->text);
    varint_append_text(out, q->admin);
}

bool
inquiry_get(struct str *from, struct inquiry *q)
{
    return varint_take(from, &q->kind) && varint_take(from, &q->flags) &&
           varint_take(from, &q->limit) && varint_take(from, &q->from) &&
           varint_take_text(from, &q->text) && varint_take_text(from, &q->admin) &&
           q->kind >= INQUIRY_SESSIONS && q->kind <= INQUIRY_PROGRAMS &&
           q->limit <= INQUIRY_ROWS_MAX;
}

bool
inquiry_put_row(struct buf *rows, const struct inquiry_row *row, size_t bytes_max)
{
    size_t before = rows->n;
    varint_append(rows, row->order);
    varint_append_text(rows, row->object);
    varint_append_text(rows, row->filters);
    if (rows->n > bytes_max)
        rows->n = before;
    return rows->n > before;
}

bool
inquiry_get_row(struct str *from, struct inquiry_row *row)
{
    return varint_take(from, &row->order) && varint_take_text(from, &row->object) &&
           varint_take_text(from, &row->filters);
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
            if (filter_problem(str_take_until(&row.filters, '\n')))
                return false;
        }
    }
    return true;
}
