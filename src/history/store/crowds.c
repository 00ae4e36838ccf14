#include "history/store/crowds.h"

#include "base/hash.h"
#include "base/mem.h"

#include <stdlib.h>

enum { CROWD_NOTES_MAX = 16384 }; /* they take 5 MB, and describe up to 134 million samples */

struct note_key {
    int64_t block_id, ms;
};

struct note {
    struct note_key    key;
    struct crowd_block found;
    bool               has_samples;
};

static uint64_t
hash_key(const struct note_key *key)
{
    return hash64((struct str){(const uint8_t *)key, sizeof *key});
}

static bool
has_key(const void *note, const void *key)
{
    return memcmp(&((const struct note *)note)->key, key, sizeof(struct note_key)) == 0;
}

static struct note *
find_note(const struct statistics *st, struct note_key key)
{
    return map_find(&st->crowd_notes, hash_key(&key), has_key, &key);
}

bool
crowds_know(const struct statistics *st, int64_t block_id, int64_t ms)
{
    return block_id <= st->last_noted_block && find_note(st, (struct note_key){block_id, ms});
}

static bool
wants_no_field(const void *ctx, struct str path)
{
    (void)ctx, (void)path;
    return false;
}

/* A damaged block has no samples. */
static struct note *
add_note(struct statistics *st, const struct kept_topic *t, const struct listed_block *b,
         int64_t ms)
{
    struct samples list = {0};
    struct note   *note = mem_new(sizeof *note);
    note->key           = (struct note_key){b->id, ms};
    (void)blocks_read_part(st, t, b, (struct field_choice){.wants = wants_no_field},
                           span_around(ms, 1), &list);
    for (size_t i = 0; i < list.count; i++) {
        struct sample *s = &list.at[i];
        s->reading       = NULL;
        if (i == 0 || sample_compare(s, &note->found.first) < 0)
            note->found.first = *s;
        if (i == 0 || sample_compare(s, &note->found.last) > 0)
            note->found.last = *s;
        note->found.has_points |= s->is_point;
    }
    note->has_samples = list.count > 0;
    samples_fini(&list);
    map_add(&st->crowd_notes, hash_key(&note->key), note);
    if (b->id > st->last_noted_block)
        st->last_noted_block = b->id;
    return note;
}

static int
compare_first_samples(const void *a, const void *b)
{
    return sample_compare(&((const struct crowd_block *)a)->first,
                          &((const struct crowd_block *)b)->first);
}

size_t
crowds_list(struct statistics *st, const struct kept_topic *t, int64_t ms,
            struct crowd_block **list)
{
    struct listed_block *blocks;
    size_t               count = blocks_list(st, t, span_around(ms, 1), &blocks), kept = 0;
    if (st->crowd_notes.count > CROWD_NOTES_MAX + count)
        crowds_forget(st);
    *list = mem_new((count + 1) * sizeof **list);
    for (size_t i = 0; i < count; i++) {
        const struct note *note = find_note(st, (struct note_key){blocks[i].id, ms});
        if (!note)
            note = add_note(st, t, &blocks[i], ms);
        (*list)[kept]       = note->found;
        (*list)[kept].block = blocks[i];
        kept += note->has_samples;
    }
    qsort(*list, kept, sizeof **list, compare_first_samples);
    mem_free(blocks);
    return kept;
}

void
crowds_note_block(struct statistics *st, int64_t block_id)
{
    if (block_id <= st->last_noted_block)
        crowds_forget(st);
}

void
crowds_forget(struct statistics *st)
{
    size_t at = 0;
    for (struct note *note; (note = map_next(&st->crowd_notes, &at));)
        mem_free(note);
    map_fini(&st->crowd_notes);
    st->crowd_notes      = (struct map){0};
    st->last_noted_block = 0;
}
