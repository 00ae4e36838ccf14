/* names.c - tables whose keys are pairs of texts. */
#include "history/influx/run.h"

#include "base/hash.h"
#include "base/mem.h"

#include <stdlib.h>

enum { OVERHEAD_BYTES = 48 }; /* of an allocation, in the heap and in its table */

static void *
allocate(struct influx_run *r, size_t bytes)
{
    r->query->shared->names_bytes += bytes + OVERHEAD_BYTES;
    if (r->query->shared->names_bytes > INFLUX_NAMES_BYTES_MAX)
        influx_fail(r, "the names and texts of the statement take more than 128 MiB: choose fewer "
                       "series, or shorten the range");
    influx_hold_memory(r);
    return mem_new(bytes);
}

static uint64_t
hash_name(struct str owner, struct str text)
{
    return hash64(owner) * 31 + hash64(text);
}

static bool
is_same_name(const void *a, const void *b)
{
    const struct influx_name *x = a, *y = b;
    return str_eq(x->owner, y->owner) && str_eq(x->text, y->text);
}

struct influx_name *
names_find(const struct influx_names *names, struct str owner, struct str text)
{
    return map_find(&names->by_name, hash_name(owner, text), is_same_name,
                    &(struct influx_name){.owner = owner, .text = text});
}

struct influx_name *
names_add(struct influx_run *r, struct influx_names *names, struct str owner, struct str text)
{
    struct influx_name *name = names_find(names, owner, text);
    if (name)
        return name;
    if (names->count == names->cap) {
        names->cap = 2 * names->cap + 16;
        names->at  = (struct influx_name **)mem_resize((void *)names->at,
                                                       names->cap * sizeof(struct influx_name *));
    }
    name                      = allocate(r, sizeof *name + owner.n + text.n);
    uint8_t *room             = (uint8_t *)(name + 1);
    name->owner               = owner.n > 0 ? str_copy(&room, owner) : STR("");
    name->text                = text.n > 0 ? str_copy(&room, text) : STR("");
    names->at[names->count++] = name;
    names->bytes += sizeof *name + owner.n + text.n + OVERHEAD_BYTES;
    map_add(&names->by_name, hash_name(owner, text), name);
    return name;
}

static int
compare_names(const void *a, const void *b)
{
    const struct influx_name *x = *(struct influx_name *const *)a,
                             *y = *(struct influx_name *const *)b;
    int order                   = str_compare(x->owner, y->owner);
    return order != 0 ? order : str_compare(x->text, y->text);
}

void
names_sort(struct influx_names *names)
{
    if (names->count > 0)
        qsort((void *)names->at, names->count, sizeof(struct influx_name *), compare_names);
}

void
names_clear(struct influx_run *r, struct influx_names *names)
{
    for (uint32_t i = 0; i < names->count; i++) {
        mem_free(names->at[i]->data);
        mem_free(names->at[i]);
    }
    mem_free((void *)names->at);
    map_fini(&names->by_name);
    r->query->shared->names_bytes -= names->bytes;
    *names = (struct influx_names){0};
}

void *
names_attach(struct influx_run *r, struct influx_name *name, size_t bytes)
{
    name->data = allocate(r, bytes);
    return name->data;
}

struct influx_value
names_keep_value(struct influx_run *r, struct influx_value value)
{
    if (value.type != TYPE_TEXT)
        return value;
    return value_of_text(names_add(r, &r->query->shared->texts, STR(""), value_text(value))->text);
}
