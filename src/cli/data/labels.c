#include "cli/data/labels.h"

#include "base/hash.h"
#include "base/text.h"
#include "cli/print/plain.h"
#include "cli/print/view.h"

#include <stdio.h>
#include <stdlib.h>

#define TOPIC "$imports"

enum { TEXT_BYTES_MAX = 40, HEAD_BYTES = 2 * 17, LINE_BYTES_MAX = HEAD_BYTES + TEXT_BYTES_MAX + 1 };

static struct label *
find_key(struct labels *l, uint64_t key)
{
    struct label *label = map_get(&l->all, key);
    if (label || l->all.count == LABELS_MAX)
        return label;
    label  = arena_take(&l->arena, sizeof *label);
    *label = (struct label){.key = key};
    map_add(&l->all, key, label);
    return label;
}

struct label *
labels_find(struct labels *l, struct str topic, struct str field, struct str title)
{
    return find_key(l, (hash64(topic) * 31 + hash64(field)) * 31 + hash64(title));
}

bool
label_has_text(const struct label *label, struct str text)
{
    return label->source != LABEL_NONE && label->hash == hash64(text);
}

static void
keep_text(struct labels *l, struct label *label, struct str text)
{
    struct buf plain = {0};
    plain_add(&plain, str_cut(text, 0, TEXT_BYTES_MAX), PLAIN_LINE);
    uint8_t *room = arena_take(&l->arena, plain.n + 1);
    label->text   = plain.n > 0 ? str_copy(&room, buf_str(&plain)) : STR("");
    buf_fini(&plain);
}

void
labels_set(struct labels *l, struct label *label, struct str text)
{
    if (!label_has_text(label, text)) {
        label->is_new = true;
        label->hash   = hash64(text);
        keep_text(l, label, text);
    }
    label->source = LABEL_FROM_FILE;
}

static void
read_body(struct labels *l, struct str body, uint64_t lamport)
{
    for (struct str line; text_next_line(&body, &line);) {
        char head[HEAD_BYTES + 1], *end;
        snprintf(head, sizeof head, "%.*s", STR_ARG(line));
        const uint64_t key = strtoull(head, &end, 16), hash = strtoull(end, &end, 16);
        struct label  *label = end == head + HEAD_BYTES - 1 ? find_key(l, key) : NULL;
        if (!label || label->lamport > lamport)
            continue;
        *label = (struct label){LABEL_FROM_BROKER, .key = key, .hash = hash, .lamport = lamport};
        keep_text(l, label, str_cut(line, HEAD_BYTES, line.n));
    }
}

enum hearsay_status
labels_fetch(struct labels *l, struct hearsay *h)
{
    struct buf          next = {0}, room = {0};
    enum hearsay_status status;
    do {
        const struct hearsay_pair from = {"from", (const char *)next.p};
        struct view               page, message;
        const char               *body;
        size_t                    bytes;
        status = hearsay_get(h, "/retained/" TOPIC "/+", &from, next.n > 0, &body, &bytes);
        if (status != HEARSAY_OK || !view_open(&page, (struct str){(const uint8_t *)body, bytes}))
            break;
        struct str rest = view_items(view_get(&page, "messages"));
        for (struct json_value item; view_next(&rest, &item) && view_open(&message, item.raw);)
            read_body(l, view_text(&message, "body", &room), view_count(&message, "lamport"));
        const struct str token = view_text(&page, "next", &room);
        buf_reset(&next);
        if (token.n > 0)
            buf_sayf(&next, "%.*s%c", STR_ARG(token), '\0');
    } while (next.n > 0);
    buf_fini(&next);
    buf_fini(&room);
    return status;
}

static enum hearsay_status
publish_body(struct hearsay *h, struct str body, struct buf *ids)
{
    char                   topic[sizeof TOPIC "/" + 16];
    struct hearsay_receipt receipt;
    snprintf(topic, sizeof topic, TOPIC "/%016llx", (unsigned long long)hash64(body));
    hearsay_set_retain(h, 1);
    enum hearsay_status status = hearsay_publish(
        h, &(struct hearsay_publish){.topic = topic, .body = body.p, .body_bytes = body.n},
        &receipt);
    hearsay_set_retain(h, 0);
    if (status == HEARSAY_OK && receipt.stored)
        buf_sayf(ids, "%s,", receipt.id);
    return status;
}

enum hearsay_status
labels_publish(const struct labels *l, struct hearsay *h, size_t bytes_max, struct buf *ids)
{
    struct buf          body   = {0};
    enum hearsay_status status = HEARSAY_OK;
    size_t              at     = 0;
    const struct label *label;
    do {
        label = map_next(&l->all, &at);
        if (label && label->is_new)
            buf_sayf(&body, "%016llx %016llx %.*s\n", (unsigned long long)label->key,
                     (unsigned long long)label->hash, STR_ARG(label->text));
        if (label ? body.n + LINE_BYTES_MAX > bytes_max : body.n > 0) {
            status = publish_body(h, buf_str(&body), ids);
            buf_reset(&body);
        }
    } while (label && status == HEARSAY_OK);
    buf_fini(&body);
    return status;
}

void
labels_fini(struct labels *l)
{
    map_fini(&l->all);
    arena_fini(&l->arena);
}
