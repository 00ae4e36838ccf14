#include "automation/alarms/notes.h"

#include "base/digits.h"
#include "base/mem.h"
#include "base/text.h"

#define PREFIX "note "
#define SEARCHED_PREFIX "searched "
#define SERIES_PREFIX "series "

struct series_note {
    uint64_t      key;
    uint32_t      fields_hash;
    struct series series;
};

struct note *
notes_find(const struct notes *all, uint64_t key)
{
    return map_get(&all->by_key, key);
}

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
    *note = (struct note){.key = key, .ms = ms};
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

const struct series *
notes_find_series(const struct notes *all, uint64_t key)
{
    const struct series_note *note = map_get(&all->series, key);
    return note ? &note->series : NULL;
}

void
notes_set_series(struct notes *all, uint64_t key, const struct series *series, uint32_t fields_hash)
{
    struct series_note *note = map_get(&all->series, key);
    if (!note && series && all->series.count < SERIES_NOTES_MAX)
        map_add(&all->series, key, note = mem_new(sizeof *note));
    if (note && series) {
        *note = (struct series_note){key, fields_hash, *series};
    } else if (note) {
        map_remove(&all->series, key, note);
        mem_free(note);
        all->has_changed = true;
    }
}

static uint64_t
take_number(struct str *words)
{
    uint64_t number;
    return str_to_u64(str_take_until(words, ' '), &number) ? number : 0;
}

static void
read_series(struct notes *all, struct str lines, uint32_t fields_hash)
{
    size_t at = 0;
    for (struct series_note *note; (note = map_next(&all->series, &at));)
        mem_free(note);
    map_fini(&all->series);
    map_init(&all->series);
    for (struct str line; text_next_line(&lines, &line);) {
        if (!str_starts(line, STR(SERIES_PREFIX)))
            continue;
        struct str     words = str_cut(line, strlen(SERIES_PREFIX), line.n);
        const uint64_t key   = take_number(&words);
        if (take_number(&words) != fields_hash)
            continue;
        struct series s;
        s.newest.rank.lamport = take_number(&words);
        s.newest.rank.stream  = take_number(&words);
        s.newest.time_ns      = (int64_t)take_number(&words);
        s.newest.era          = take_number(&words);
        s.arrival.ms          = (int64_t)(take_number(&words) & INT64_MAX);
        s.older_since.ms      = (int64_t)(take_number(&words) & INT64_MAX);
        notes_set_series(all, key, &s, fields_hash);
    }
}

static void
write_series(const struct notes *all, struct buf *lines)
{
    size_t at = 0;
    for (const struct series_note *note; (note = map_next(&all->series, &at));) {
        const struct series *s = &note->series;
        buf_sayf(lines, SERIES_PREFIX "%llu %u %llu %llu %llu %llu %lld %lld\n",
                 (unsigned long long)note->key, note->fields_hash,
                 (unsigned long long)s->newest.rank.lamport,
                 (unsigned long long)s->newest.rank.stream, (unsigned long long)s->newest.time_ns,
                 (unsigned long long)s->newest.era, (long long)s->arrival.ms,
                 (long long)s->older_since.ms);
    }
}

void
notes_read(struct notes *all, struct str lines, uint32_t fields_hash)
{
    size_t   at = 0;
    uint64_t key;
    for (struct note *note; (note = map_next(&all->by_key, &at));)
        mem_free(note);
    map_fini(&all->by_key);
    map_init(&all->by_key);
    read_series(all, lines, fields_hash);
    uint64_t searched    = 0;
    bool     has_dropped = false;
    for (struct str line; text_next_line(&lines, &line);) {
        struct str hash = str_cut(line, strlen(SEARCHED_PREFIX), line.n);
        if (str_starts(line, STR(SEARCHED_PREFIX)))
            searched = take_number(&hash);
        struct str words = str_cut(line, strlen(PREFIX) + DIGITS_HEX64 + 1, line.n);
        uint64_t   ms    = take_number(&words);
        if (!str_starts(line, STR(PREFIX)) || ms == 0 || ms > INT64_MAX ||
            !digits_read_hex64(line.p + strlen(PREFIX), &key) || !notes_set(all, key, (int64_t)ms))
            continue;
        struct note *note    = notes_find(all, key);
        note->fresh_lamport  = take_number(&words);
        note->value_lamport  = take_number(&words);
        note->own_ms         = take_number(&words);
        note->failed_lamport = take_number(&words);
        note->fields_hash    = take_number(&words);
        if (note->fields_hash != 0 && note->fields_hash != fields_hash) {
            notes_drop(all, key);
            has_dropped = true;
        }
    }
    all->searched    = has_dropped ? 0 : searched;
    all->has_changed = false;
}

void
notes_write(struct notes *all, struct buf *lines)
{
    size_t at = 0;
    for (const struct note *note; (note = map_next(&all->by_key, &at));) {
        buf_sayf(lines, PREFIX "%016llx %lld", (unsigned long long)note->key, (long long)note->ms);
        if (note->fields_hash != 0)
            buf_sayf(lines, " %llu %llu %llu %llu %llu", (unsigned long long)note->fresh_lamport,
                     (unsigned long long)note->value_lamport, (unsigned long long)note->own_ms,
                     (unsigned long long)note->failed_lamport,
                     (unsigned long long)note->fields_hash);
        buf_sayf(lines, "\n");
    }
    write_series(all, lines);
    if (all->searched != 0)
        buf_sayf(lines, SEARCHED_PREFIX "%llu\n", (unsigned long long)all->searched);
    all->has_changed = false;
}
