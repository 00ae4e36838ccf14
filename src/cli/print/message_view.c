#include "cli/print/message_view.h"

#include "base/utf8.h"
#include "cli/print/plain.h"

#include <stdio.h>

enum { KEY_COLUMNS = 12 };

static void
print_and_free(struct buf *text)
{
    if (text->n > 0)
        fwrite(buf_str(text).p, 1, text->n, stdout);
    buf_fini(text);
}

void
message_view_print(const struct view *message)
{
    struct buf out = {0}, room = {0};
    for (size_t i = 0; i < message->all.count; i++) {
        const struct json_member *member = &message->all.at[i];
        if (str_eq(member->key, STR("body")))
            continue;
        plain_add(&out, member->key, PLAIN_LINE);
        int fill = member->key.n < KEY_COLUMNS ? KEY_COLUMNS - (int)member->key.n : 0;
        buf_sayf(&out, "%*s  ", fill, "");
        view_show(&member->value, &out);
        buf_sayf(&out, "\n");
    }
    struct str body = view_text(message, "body", &room);
    if (body.n > 0) {
        buf_sayf(&out, "\n");
        plain_add(&out, body, PLAIN_TEXT);
        if (body.p[body.n - 1] != '\n')
            buf_sayf(&out, "\n");
    }
    buf_fini(&room);
    print_and_free(&out);
}

void
message_view_print_json(struct str json)
{
    struct buf out = {0};
    while (json.n > 0) {
        uint32_t code_point;
        size_t   bytes = utf8_decode(json, &code_point);
        if (bytes == 0)
            buf_sayf(&out, "\\ufffd");
        else if (!plain_is_control(code_point))
            buf_append(&out, str_cut(json, 0, bytes));
        else if (code_point > ' ') /* the others can only be white space between tokens */
            buf_sayf(&out, "\\u%04x", (unsigned)code_point);
        json = str_cut(json, bytes > 0 ? bytes : 1, json.n);
    }
    buf_sayf(&out, "\n");
    print_and_free(&out);
}
