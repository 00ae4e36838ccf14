#include "bridge/crossings.h"

#include "base/digits.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"

uint64_t
crossing_hash(struct str body)
{
    return hash64(body) | 1;
}

bool
crossing_outranks(const struct crossing *row, const struct entry *e)
{
    return e->lamport < row->lamport ||
           (e->lamport == row->lamport && e->mark.stream < row->stream);
}

bool
crossing_yields_to(const struct crossing *row, const struct entry *e)
{
    return e->lamport > row->lamport ||
           (e->lamport == row->lamport && row->way == CROSSED_OUT && e->mark.stream > row->stream);
}

struct crossing *
crossings_find(const struct crossings *all, struct str topic)
{
    return map_get(&all->rows, hash64(topic));
}

static struct crossing *
find_or_add_row(struct crossings *all, uint64_t topic)
{
    struct crossing *row = map_get(&all->rows, topic);
    if (!row) {
        row        = mem_new(sizeof *row);
        row->topic = topic;
        map_add(&all->rows, topic, row);
    }
    return row;
}

struct crossing *
crossings_find_or_add(struct crossings *all, struct str topic)
{
    return find_or_add_row(all, hash64(topic));
}

void
crossings_prune(struct crossings *all, crossing_test *keeps, const void *ctx)
{
    struct map       kept = {0};
    struct crossing *row;
    for (size_t at = 0; (row = map_next(&all->rows, &at));) {
        if (keeps && keeps(row, ctx))
            map_add(&kept, row->topic, row);
        else
            mem_free(row);
    }
    map_fini(&all->rows);
    all->rows = kept;
}

void
crossings_write(const struct crossings *all, struct buf *record)
{
    const struct crossing *row;
    uint64_t               cleared = crossing_hash(STR(""));
    uint32_t               count   = 0;
    for (size_t at = 0; count < CROSSINGS_SAVED_MAX && (row = map_next(&all->rows, &at));) {
        if (row->way != CROSSED_IN || row->body == 0 || row->body == cleared)
            continue;
        buf_sayf(record, "%016llx %016llx\n", (unsigned long long)row->topic,
                 (unsigned long long)row->body);
        count++;
    }
}

void
crossings_read(struct crossings *all, struct str record)
{
    for (struct str line; text_next_line(&record, &line);) {
        uint64_t topic, body;
        if (line.n != 2 * DIGITS_HEX64 + 1 || !digits_read_hex64(line.p, &topic) ||
            !digits_read_hex64(line.p + DIGITS_HEX64 + 1, &body))
            continue;
        struct crossing *row = find_or_add_row(all, topic);
        row->body            = body;
        row->way             = CROSSED_IN;
    }
}
