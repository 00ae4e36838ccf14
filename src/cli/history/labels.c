#include "cli/history/labels.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/print/plain.h"
#include "cli/print/view.h"
#include "core/topics/side_record.h"

#include <stdio.h>
#include <stdlib.h>

enum { TEXT_BYTES_MAX = 40, HEAD_BYTES = 2 * 17, LINE_BYTES_MAX = HEAD_BYTES + TEXT_BYTES_MAX + 1 };

/* Each text that the broker has for a label gets a further entry, whose key shows that it exists.
 */
enum { ENTRIES_MAX = 2 * LABELS_MAX };

enum { OWN_RECORDS_MAX = 4 }; /* of one label and text; further imports share a lasting record */

static uint64_t
key_of_text(uint64_t key, uint64_t hash)
{
    return ~key * 31 + hash;
}

static bool
is_same_label(const void *a, const void *b)
{
    const struct label *x = a, *y = b;
    return x->key == y->key && str_eq(x->topic, y->topic);
}

static struct label *
find_key(const struct labels *l, struct str topic, uint64_t key)
{
    return map_find(&l->all, key, is_same_label, &(struct label){.key = key, .topic = topic});
}

static struct label *
add_key(struct labels *l, struct str topic, uint64_t key)
{
    struct label *label = find_key(l, topic, key);
    if (label || l->all.count == ENTRIES_MAX)
        return label;
    if (topic.n > 0 && !str_eq(topic, l->latest_topic)) {
        uint8_t *room   = arena_take(&l->arena, topic.n);
        l->latest_topic = str_copy(&room, topic);
    }
    label  = arena_take(&l->arena, sizeof *label);
    *label = (struct label){.key = key, .topic = topic.n > 0 ? l->latest_topic : STR("")};
    map_add(&l->all, key, label);
    return label;
}

static uint64_t
key_of_label(struct str topic, struct str field, struct str title)
{
    return (hash64(topic) * 31 + hash64(field)) * 31 + hash64(title);
}

struct label
labels_peek_unit(const struct labels *l, struct str topic, struct str field, bool is_oldest)
{
    const uint64_t      key = key_of_label(topic, field, STR(""));
    const struct label *own = find_key(l, topic, key), *plain = find_key(l, STR(""), key);
    const struct label *found = plain && (!own || plain->lamport >= own->lamport) ? plain : own;
    if (!found || found->source != LABEL_FROM_BROKER)
        return (struct label){0};
    struct label        copy  = *found;
    const struct label *entry = find_key(l, found->topic, key_of_text(key, found->hash));
    if (is_oldest && entry)
        copy.import = entry->import;
    return copy;
}

struct label *
labels_find(struct labels *l, struct str topic, struct str field, struct str title)
{
    const uint64_t      key   = key_of_label(topic, field, title);
    const struct label *plain = find_key(l, STR(""), key);
    struct label       *label = add_key(l, topic, key);
    if (label && plain && label->source != LABEL_FROM_FILE && plain->lamport >= label->lamport) {
        topic        = label->topic;
        *label       = *plain;
        label->topic = topic;
    }
    if (label) {
        label->is_used = true;
        label->is_name = title.n > 0;
    }
    return label;
}

static uint32_t
count_records(const struct labels *l, const struct label *label, uint64_t hash)
{
    const uint64_t      key = key_of_text(label->key, hash);
    const struct label *own = find_key(l, label->topic, key), *plain = find_key(l, STR(""), key);
    return (own ? own->record_count : 0) + (plain ? plain->record_count : 0);
}

bool
labels_have_had(const struct labels *l, const struct label *label, struct str text)
{
    return count_records(l, label, hash64(text)) > 0;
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
    label->text = arena_copy(&l->arena, buf_str(&plain));
    buf_fini(&plain);
}

void
labels_set(struct labels *l, struct label *label, struct str text)
{
    if (!label_has_text(label, text)) {
        label->hash = hash64(text);
        keep_text(l, label, text);
    }
    label->source = LABEL_FROM_FILE;
}

static void
read_body(struct labels *l, struct str topic, struct str body, uint64_t lamport, struct str import)
{
    for (struct str line; text_next_line(&body, &line);) {
        char head[HEAD_BYTES + 1], *end;
        snprintf(head, sizeof head, "%.*s", STR_ARG(line));
        const uint64_t key = strtoull(head, &end, 16), hash = strtoull(end, &end, 16);
        struct label  *label = end == head + HEAD_BYTES - 1 ? add_key(l, topic, key) : NULL;
        struct label  *entry = label ? add_key(l, topic, key_of_text(key, hash)) : NULL;
        if (entry)
            entry->record_count++;
        if (entry && import.n > 0 && (entry->import.n == 0 || lamport < entry->lamport)) {
            entry->import  = import;
            entry->lamport = lamport;
        }
        if (!entry || label->lamport > lamport)
            continue;
        *label =
            (struct label){LABEL_FROM_BROKER,     .key = key,      .hash = hash, .lamport = lamport,
                           .topic = label->topic, .import = import};
        keep_text(l, label, str_cut(line, HEAD_BYTES, line.n));
    }
}

static struct str
keep_import(struct labels *l, const struct view *message)
{
    struct view meta;
    return view_open(&meta, view_raw(message, "meta"))
               ? arena_copy(&l->arena, view_raw(&meta, "import"))
               : STR("");
}

enum hearsay_status
labels_fetch(struct labels *l, struct hearsay *h)
{
    struct buf          next = {0}, room = {0}, topic = {0};
    enum hearsay_status status;
    do {
        const struct hearsay_pair from = {"from", (const char *)next.p};
        struct view               page, message;
        const char               *body;
        size_t                    bytes;
        status = hearsay_get(h, "/retained/" IMPORT_TOPICS "#", &from, next.n > 0, &body, &bytes);
        if (status != HEARSAY_OK || !view_open(&page, (struct str){(const uint8_t *)body, bytes}))
            break;
        struct str rest = view_items(view_get(&page, "messages"));
        for (struct json_value item; view_next(&rest, &item) && view_open(&message, item.raw);)
            read_body(l, side_record_subject(view_text(&message, "topic", &topic)),
                      view_text(&message, "body", &room), view_count(&message, "lamport"),
                      keep_import(l, &message));
        const struct str token = view_text(&page, "next", &room);
        buf_reset(&next);
        if (token.n > 0)
            buf_sayf(&next, "%.*s%c", STR_ARG(token), '\0');
    } while (next.n > 0);
    buf_fini(&next);
    buf_fini(&room);
    buf_fini(&topic);
    return status;
}

enum { RECORD_TOPIC_BYTES = sizeof IMPORT_TOPICS + 17 + TOPIC_BYTES_MAX };

/* Returns false if the topic cannot be the record's subject. */
static bool
name_record(char room[RECORD_TOPIC_BYTES], struct str topic, uint64_t id)
{
    snprintf(room, RECORD_TOPIC_BYTES, IMPORT_TOPICS "%016llx/%.*s", (unsigned long long)id,
             STR_ARG(topic));
    if (!topic_problem(str_of(room)))
        return true;
    snprintf(room, RECORD_TOPIC_BYTES, IMPORT_TOPICS "%016llx", (unsigned long long)id);
    return false;
}

/* Takes all answers, also after a failure, because each stored record has an id to report. */
static enum hearsay_status
take_receipts(struct hearsay *h, enum hearsay_status status, struct buf *ids)
{
    while (hearsay_outstanding(h) > 0) {
        struct hearsay_receipt    receipt;
        const enum hearsay_status own = hearsay_publish_end(h, &receipt);
        if (own == HEARSAY_OK && receipt.stored && ids)
            buf_sayf(ids, "%s,", receipt.id);
        status = status == HEARSAY_OK ? own : status;
    }
    return status;
}

static int
compare_labels(const void *a, const void *b)
{
    const struct label *x = a, *y = b;
    const int           order = str_compare(x->topic, y->topic);
    if (order == 0 && x->is_lasting != y->is_lasting)
        return x->is_lasting - y->is_lasting;
    return order != 0 ? order : (x->key > y->key) - (x->key < y->key);
}

enum hearsay_status
labels_publish(const struct labels *l, struct hearsay *h, size_t bytes_max, const char *import,
               struct buf *ids)
{
    struct label       *list   = mem_new((l->all.count + 1) * sizeof *list);
    struct buf          body   = {0};
    enum hearsay_status status = HEARSAY_OK;
    size_t              at = 0, count = 0;
    char                room[RECORD_TOPIC_BYTES];
    for (const struct label *label; (label = map_next(&l->all, &at));)
        if (label->is_used) {
            list[count]              = *label;
            list[count++].is_lasting = count_records(l, label, label->hash) >= OWN_RECORDS_MAX;
        }
    qsort(list, count, sizeof *list, compare_labels);
    hearsay_set_retain(h, 1);
    for (size_t i = 0; i < count && status == HEARSAY_OK; i++) {
        const struct label *one = &list[i];
        const struct str    text =
            one->is_name && !name_record(room, one->topic, 0) ? STR("...") : one->text;
        buf_sayf(&body, "%016llx %016llx %.*s\n", (unsigned long long)one->key,
                 (unsigned long long)one->hash, STR_ARG(text));
        if (i + 1 < count && str_eq(one->topic, one[1].topic) &&
            one->is_lasting == one[1].is_lasting && body.n + LINE_BYTES_MAX <= bytes_max)
            continue;
        (void)name_record(room, one->topic,
                          hash64(buf_str(&body)) + (one->is_lasting ? 1 : hash64(str_of(import))));
        status = hearsay_publish_begin(
            h, &(struct hearsay_publish){.topic      = room,
                                         .body       = body.p,
                                         .body_bytes = body.n,
                                         .meta       = &(struct hearsay_pair){"import", import},
                                         .meta_count = !one->is_lasting});
        buf_reset(&body);
        if (hearsay_outstanding(h) == HEARSAY_OUTSTANDING_MAX)
            status = take_receipts(h, status, ids);
    }
    status = take_receipts(h, status, ids);
    hearsay_set_retain(h, 0);
    buf_fini(&body);
    mem_free(list);
    return status;
}

void
labels_fini(struct labels *l)
{
    map_fini(&l->all);
    arena_fini(&l->arena);
}
