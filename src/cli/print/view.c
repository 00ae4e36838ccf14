#include "cli/print/view.h"

#include "base/mem.h"
#include "cli/cli.h"
#include "cli/print/plain.h"

#include <stdio.h>

int
view_ask_with(struct view *v, struct hearsay *h, const char *command, const char *path,
              const struct hearsay_pair *param, size_t param_count, bool as_it_is)
{
    const char         *body;
    size_t              n;
    enum hearsay_status status = hearsay_get(h, path, param, param_count, &body, &n);
    if (status != HEARSAY_OK)
        return cli_fail(command, h, status);
    if (as_it_is) {
        printf("%s%s", body, n > 0 && body[n - 1] == '\n' ? "" : "\n");
        return -1;
    }
    if (view_open(v, (struct str){(const uint8_t *)body, n}))
        return -1;
    fprintf(stderr, "hearsay %s: %s does not answer like a Hearsay broker\n", command,
            hearsay_broker(h));
    return EXIT_ERROR;
}

int
view_ask(struct view *v, struct hearsay *h, const char *command, const char *path, bool as_it_is)
{
    return view_ask_with(v, h, command, path, NULL, 0, as_it_is);
}

bool
view_open(struct view *v, struct str json)
{
    const char *why;
    v->all.count = 0;
    return json_parse(json, &v->all, &why) == ERR_OK;
}

const struct json_value *
view_get(const struct view *v, const char *key)
{
    return json_member(&v->all, str_of(key));
}

struct str
view_text(const struct view *v, const char *key, struct buf *room)
{
    const struct json_value *value = view_get(v, key);
    struct str               text  = STR("");
    if (value) {
        buf_reserve(room, value->raw.n + 1);
        (void)json_text(value, room->p, &text);
    }
    return text;
}

struct str
view_raw(const struct view *v, const char *key)
{
    const struct json_value *value = view_get(v, key);
    return value ? value->raw : STR("");
}

bool
view_has_text(const struct view *v, const char *key, struct str text)
{
    return view_get(v, key) && json_text_is(view_get(v, key), text);
}

uint64_t
view_count(const struct view *v, const char *key)
{
    return json_count(&v->all, str_of(key));
}

struct str
view_items(const struct json_value *array)
{
    return array && array->kind == JSON_KIND_ARRAY ? json_items(array) : (struct str){0};
}

bool
view_next(struct str *rest, struct json_value *item)
{
    return rest->n > 0 && json_items_next(rest, item);
}

void
view_show(const struct json_value *value, struct buf *out)
{
    struct str text = STR("-");
    uint8_t   *room = NULL;

    if (value && value->kind == JSON_KIND_STRING) {
        room = mem_new(value->raw.n + 1);
        if (!json_text(value, room, &text))
            text = value->raw;
    } else if (value && value->kind == JSON_KIND_TRUE)
        text = STR("yes");
    else if (value && value->kind == JSON_KIND_FALSE)
        text = STR("no");
    else if (value && value->kind != JSON_KIND_NULL)
        text = value->raw;
    plain_add(out, text, PLAIN_LINE);
    mem_free(room);
}

void
view_show_member(struct buf *out, const char *before, const struct view *v, const char *key)
{
    buf_sayf(out, "%s", before);
    view_show(view_get(v, key), out);
}
