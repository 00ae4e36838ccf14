/* names.c - a table of topics and fields, and the measurements to which the topics belong. */
#include "front/influx/run.h"

#include "base/hash.h"
#include "base/mem.h"

#include <stdlib.h>

enum { NAMES_BYTES_MAX = 32 << 20 };

static uint64_t
hash_name(struct str topic, struct str field)
{
    return hash64(topic) * 31 + hash64(field);
}

static bool
is_same_name(const void *a, const void *b)
{
    const struct influx_name *x = a, *y = b;
    return str_eq(x->topic, y->topic) && str_eq(x->field, y->field);
}

struct influx_name *
names_find(const struct influx_names *names, struct str topic, struct str field)
{
    return map_find(&names->by_name, hash_name(topic, field), is_same_name,
                    &(struct influx_name){.topic = topic, .field = field});
}

struct influx_name *
names_add(struct influx_names *names, struct str topic, struct str field)
{
    struct influx_name *name = names_find(names, topic, field);
    if (name)
        return name;
    names->is_partial |= names->count == INFLUX_SERIES_MAX || names->bytes > NAMES_BYTES_MAX;
    if (names->is_partial)
        return NULL;
    if (names->count == names->cap) {
        names->cap = 2 * names->cap + 16;
        names->at  = (struct influx_name **)mem_resize((void *)names->at,
                                                       names->cap * sizeof(struct influx_name *));
    }
    name          = mem_new(sizeof *name + topic.n + field.n);
    uint8_t *text = (uint8_t *)(name + 1);
    name->topic   = str_copy(&text, topic);
    name->field   = str_copy(&text, field);
    names->bytes += topic.n + field.n;
    names->at[names->count++] = name;
    map_add(&names->by_name, hash_name(topic, field), name);
    return name;
}

static int
compare_names(const void *a, const void *b)
{
    const struct influx_name *x = *(struct influx_name *const *)a,
                             *y = *(struct influx_name *const *)b;
    int order                   = str_compare(x->topic, y->topic);
    return order != 0 ? order : str_compare(x->field, y->field);
}

void
names_sort(struct influx_names *names)
{
    if (names->count > 0)
        qsort((void *)names->at, names->count, sizeof(struct influx_name *), compare_names);
}

void
names_fini(struct influx_names *names)
{
    for (uint32_t i = 0; i < names->count; i++) {
        buf_fini(&names->at[i]->rows);
        mem_free(names->at[i]);
    }
    mem_free((void *)names->at);
    map_fini(&names->by_name);
}

static int
compare_texts(const void *a, const void *b)
{
    return str_compare(*(const struct str *)a, *(const struct str *)b);
}

uint32_t
names_sort_texts(struct str *texts, uint32_t count)
{
    uint32_t kept = 0;
    qsort(texts, count, sizeof *texts, compare_texts);
    for (uint32_t i = 0; i < count; i++)
        if (kept == 0 || !str_eq(texts[i], texts[kept - 1]))
            texts[kept++] = texts[i];
    return kept;
}

static void
add_own_measurements(struct influx_run *r, const struct str *topics, uint32_t count, int side)
{
    for (uint32_t i = 0; i < count && r->has_topic_sources; i++)
        if (topics[i].n > 0 && str_compare(topics[i], CONSUMER) * (int64_t)side > 0 &&
            condition_has_measurement(r, topics[i]))
            r->group[r->group_count++] = (struct influx_group){topics[i], topics[i]};
}

void
names_make_groups(struct influx_run *r, const struct str *topics, uint32_t count)
{
    r->group = mem_new((2 * (size_t)count + 1) * sizeof *r->group);
    add_own_measurements(r, topics, count, -1);
    for (uint32_t i = 0; r->has_consumer && i < count && (i == 0 || topics[0].n > 0); i++)
        r->group[r->group_count++] = (struct influx_group){CONSUMER, topics[i]};
    add_own_measurements(r, topics, count, 1);
}
