#include "core/log/retained_table.h"

#include "base/mem.h"
#include "core/types/types_expiry.h"

#include <string.h>

enum { ITEMS_FIRST = 16, MS_PER_S = 1000 };

void
retained_table_fini(struct retained_table *t)
{
    for (uint32_t i = 0; i < t->count; i++)
        mem_free(t->at[i]);
    mem_free(t->at);
}

/* Returns the index of the first item whose topic is not below `topic`. */
static uint32_t
find_index(const struct retained_table *t, struct str topic)
{
    uint32_t low = 0, high = t->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (str_compare(t->at[middle]->entry.topic, topic) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct retained_item *
retained_table_find(const struct retained_table *t, struct str topic)
{
    uint32_t i = find_index(t, topic);
    return i < t->count && str_eq(t->at[i]->entry.topic, topic) ? t->at[i] : NULL;
}

static struct retained_item *
copy_message(const struct entry *e)
{
    struct retained_item *item   = mem_new(retained_bytes(e));
    struct entry         *copy   = &item->entry;
    struct str           *text[] = {&copy->origin, &copy->topic, &copy->headers, &copy->body};
    uint8_t              *room   = item->text;
    *copy                        = *e;
    for (size_t i = 0; i < sizeof text / sizeof(struct str *); i++) {
        if (text[i]->n > 0)
            memcpy(room, text[i]->p, text[i]->n);
        text[i]->p = room;
        room += text[i]->n;
    }
    return item;
}

struct retained_item *
retained_table_put(struct retained_table *t, const struct entry *e)
{
    struct retained_item *old = retained_table_find(t, e->topic);
    uint32_t              i   = find_index(t, e->topic);
    if (old) {
        t->bytes -= retained_bytes(&old->entry);
        mem_free(old);
    } else {
        if (t->count == t->cap) {
            t->cap = t->cap > 0 ? 2 * t->cap : ITEMS_FIRST;
            t->at  = mem_resize(t->at, t->cap * sizeof(struct retained_item *));
        }
        memmove(t->at + i + 1, t->at + i, (t->count++ - i) * sizeof(struct retained_item *));
    }
    t->bytes += retained_bytes(e);
    t->at[i] = copy_message(e);
    return t->at[i];
}

void
retained_table_remove(struct retained_table *t, struct retained_item *item)
{
    uint32_t i = find_index(t, item->entry.topic);
    memmove(t->at + i, t->at + i + 1, (--t->count - i) * sizeof(struct retained_item *));
    t->bytes -= retained_bytes(&item->entry);
    mem_free(item);
}

size_t
retained_bytes(const struct entry *e)
{
    return sizeof(struct retained_item) + e->origin.n + e->topic.n + e->headers.n + e->body.n;
}

struct msg
retained_make_copy(const struct entry *e, struct wall now, struct buf *headers)
{
    uint32_t seconds;
    buf_reset(headers);
    expiry_drop(headers, e->headers);
    if (expiry_find(e->headers, &seconds)) {
        int64_t waited_s = now.ms > e->wall.ms ? (now.ms - e->wall.ms) / MS_PER_S : 0;
        expiry_write(headers, waited_s < seconds ? (uint32_t)(seconds - waited_s) : 0);
    }
    return (struct msg){.topic = e->topic, .headers = buf_str(headers), .body = e->body};
}

bool
retained_is_older(const struct entry *a, const struct entry *b)
{
    if (a->lamport != b->lamport)
        return a->lamport < b->lamport;
    return a->mark.stream < b->mark.stream; /* a stream has each stamp only once */
}
