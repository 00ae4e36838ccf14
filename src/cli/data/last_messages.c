#include "cli/data/last_messages.h"

#include "base/check.h"
#include "cli/cli.h"
#include "cli/print/view.h"
#include "codec/base64.h"

#include <string.h>

enum {
    TOPICS_MAX = 100, /* in one GET /latest */
    /* Of their names.  A request's head has 16 KiB, and percent-encoding may triple a name. */
    NAMES_BYTES_MAX = 4000,
};

static int
fetch(const struct last_messages *l, const char *path, const struct hearsay_pair *param,
      size_t count, struct buf *answer)
{
    const char               *body;
    size_t                    bytes;
    const enum hearsay_status status = hearsay_get(l->h, path, param, count, &body, &bytes);
    buf_reset(answer);
    if (status == HEARSAY_OK)
        buf_append(answer, (struct str){(const uint8_t *)body, bytes});
    return status == HEARSAY_OK || hearsay_http_status(l->h) == 404
               ? EXIT_OK
               : cli_fail(l->command, l->h, status);
}

static struct str
items_of(const struct buf *answer, const char *key)
{
    struct view all;
    return view_open(&all, buf_str(answer)) ? view_items(view_get(&all, key)) : STR("");
}

/* Appends a message whose body the broker has cut, with the whole body. */
static int
add_large_message(const struct last_messages *l, const struct view *message, struct buf *items)
{
    struct buf path = {0}, room = {0}, body = {0};
    buf_sayf(&path, "/latest/%.*s%c", STR_ARG(view_text(message, "topic", &room)), '\0');
    const int code = fetch(l, (const char *)path.p, NULL, 0, &body);
    /* Another size means that a newer message has come, which the log has. */
    if (code == EXIT_OK && body.n == view_count(message, "whole_bytes")) {
        buf_append(items, items->n > 0 ? STR(",{") : STR("{"));
        for (uint32_t i = 0; i < message->all.count; i++) {
            const struct str         key   = message->all.at[i].key;
            const struct json_value *value = &message->all.at[i].value;
            const char              *quote = value->kind == JSON_KIND_STRING ? "\"" : "";
            if (!str_starts(key, STR("body")))
                buf_sayf(items, "\"%.*s\":%s%.*s%s,", STR_ARG(key), quote, STR_ARG(value->raw),
                         quote);
        }
        buf_append(items, STR("\"body_base64\":\""));
        CHECK(base64_encode(items, buf_str(&body)) == ERR_OK);
        buf_append(items, STR("\"}"));
    }
    buf_fini(&path);
    buf_fini(&room);
    buf_fini(&body);
    return code;
}

/* Appends the names of the next topics to `names`, each with a NUL, and returns their number. */
static size_t
take_topics(struct last_messages *l, struct buf *names)
{
    struct json_value item;
    struct view       topic;
    struct buf        room  = {0};
    size_t            count = 0;
    while (count < TOPICS_MAX && names->n < NAMES_BYTES_MAX && view_next(&l->rest, &item))
        if (view_open(&topic, item.raw) && view_count(&topic, "newest_lsn") > 0 &&
            (l->looks_at_all || view_count(&topic, "messages") == 0)) {
            buf_sayf(names, "%.*s%c", STR_ARG(view_text(&topic, "topic", &room)), '\0');
            count++;
        }
    buf_fini(&room);
    return count;
}

int
last_messages_read(struct last_messages *l, struct buf *items, bool *has_more)
{
    struct hearsay_pair param[TOPICS_MAX];
    struct buf          names = {0}, answer = {0};
    struct json_value   item;
    struct view         message;
    int                 code = EXIT_OK;
    buf_reset(items);
    if (l->list.n == 0) {
        code    = fetch(l, "/topics", NULL, 0, &l->list);
        l->rest = items_of(&l->list, "topics");
    }
    const size_t count = take_topics(l, &names);
    const char  *name  = (const char *)names.p;
    for (size_t i = 0; i < count; i++, name += strlen(name) + 1)
        param[i] = (struct hearsay_pair){"topic", name};
    if (count > 0)
        code = fetch(l, "/latest", param, count, &answer);
    for (struct str rest = items_of(&answer, "messages");
         code == EXIT_OK && view_next(&rest, &item) && view_open(&message, item.raw);) {
        if (view_get(&message, "retain"))
            continue;
        if (view_get(&message, "whole_bytes"))
            code = add_large_message(l, &message, items);
        else
            buf_sayf(items, "%s%.*s", items->n > 0 ? "," : "", STR_ARG(item.raw));
    }
    *has_more = count > 0;
    buf_fini(&names);
    buf_fini(&answer);
    return code;
}

void
last_messages_fini(struct last_messages *l)
{
    buf_fini(&l->list);
}
