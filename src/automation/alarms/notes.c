#include "automation/alarms/notes.h"

#include "base/digits.h"
#include "base/mem.h"
#include "base/text.h"

#define PREFIX "note "

struct note {
    uint64_t key;
    int64_t  ms;
};

int64_t
notes_get(const struct notes *all, uint64_t key)
{
    const struct note *note = map_get(&all->by_key, key);
    return note ? note->ms : 0;
}

bool
notes_set(struct notes *all, uint64_t key, int64_t ms)
{
    struct note *note = map_get(&all->by_key, key);
    if (ms == (note ? note->ms : 0))
        return true;
    if (!note && all->by_key.count == NOTES_MAX)
        return false;
    if (!note)
        map_add(&all->by_key, key, note = mem_new(sizeof *note));
    *note = (struct note){key, ms};
    if (ms == 0) {
        map_remove(&all->by_key, key, note);
        mem_free(note);
    }
    all->has_changed = true;
    return true;
}

void
notes_drop(struct notes *all, uint64_t key)
{
    bool had_changed = all->has_changed;
    notes_set(all, key, 0);
    all->has_changed = had_changed;
}

void
notes_read(struct notes *all, struct str lines)
{
    size_t   at = 0;
    uint64_t key, ms;
    for (struct note *note; (note = map_next(&all->by_key, &at));)
        mem_free(note);
    map_fini(&all->by_key);
    map_init(&all->by_key);
    for (struct str line; text_next_line(&lines, &line);)
        if (str_starts(line, STR(PREFIX)) &&
            str_to_u64(str_cut(line, strlen(PREFIX) + DIGITS_HEX64 + 1, line.n), &ms) &&
            ms <= INT64_MAX && digits_read_hex64(line.p + strlen(PREFIX), &key))
            notes_set(all, key, (int64_t)ms);
    all->has_changed = false;
}

void
notes_write(struct notes *all, struct buf *lines)
{
    size_t at = 0;
    for (const struct note *note; (note = map_next(&all->by_key, &at));)
        buf_sayf(lines, PREFIX "%016llx %lld\n", (unsigned long long)note->key,
                 (long long)note->ms);
    all->has_changed = false;
}
