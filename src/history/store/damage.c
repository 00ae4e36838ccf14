/* damage.c - puts a damaged file aside, and copies its readable rows into a new one.
 *
 * The file may be the only copy of many years, and one bad page can hide thousands of good ones.
 * So the broker removes the file only if every row could be read and copied.  Otherwise the
 * file is *kept* under a numbered name, until the operator takes it away.
 *
 *     statistics.db  ->  statistics.db.damaged  ->  statistics.db.damaged-1
 *                        while its rows are copied
 *
 * A crash makes the copy begin again, which is harmless, because the higher count wins. */
#include "history/store/keeper.h"

#include "base/mem.h"
#include "base/trace.h"
#include "history/store/outdated.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    KEPT_FILES_MAX = 9,     /* with further damage, the statistics pause */
    COPIED_ROWS    = 10000, /* in one call */
    CHECK_STEPS    = 10000, /* of SQLite, between two looks at is_interrupted */
};

/* ---- files ---- */

static const char *
add_suffix(const char *path, const char *suffix, char name[PATH_MAX])
{
    if (snprintf(name, PATH_MAX, "%s%s", path, suffix) >= PATH_MAX)
        name[0] = '\0'; /* a name that is cut short could be that of another file */
    return name;
}

/* Number 0 is the name under which version 0.3.0 kept a file. */
static bool
find_kept_file(const char *path, int number, char name[PATH_MAX])
{
    snprintf(name, PATH_MAX,
             number > 0 ? "%s" DAMAGED_SUFFIX "-%d" : "%s" DAMAGED_SUFFIX ".unreadable", path,
             number);
    return access(name, F_OK) == 0;
}

uint32_t
damage_count_kept_files(const char *path)
{
    char     name[PATH_MAX];
    uint32_t count = 0;
    for (int number = 0; number <= KEPT_FILES_MAX; number++)
        count += find_kept_file(path, number, name);
    return count;
}

/* The WAL goes first, since SQLite would discard one that it finds beside a new file. */
static bool
move_file(const char *from, const char *to)
{
    char from_side[PATH_MAX], to_side[PATH_MAX];
    if (rename(add_suffix(from, "-wal", from_side), add_suffix(to, "-wal", to_side)) != 0 &&
        errno != ENOENT)
        return false;
    unlink(add_suffix(from, "-shm", from_side));
    return rename(from, to) == 0;
}

bool
damage_keep_file(const char *path, const char *file)
{
    char name[PATH_MAX];
    for (int number = 1; number <= KEPT_FILES_MAX; number++)
        if (!find_kept_file(path, number, name))
            return move_file(file, name);
    errno = EEXIST;
    return false;
}

/* SQLite also takes a file of one byte for an empty one. */
bool
damage_is_file_empty(const char *path)
{
    struct stat file;
    return stat(path, &file) == 0 && S_ISREG(file.st_mode) && file.st_size <= 1;
}

void
statistics_keep_lost_file(const char *path, const char *marker)
{
    char name[PATH_MAX];
    bool is_copying = access(add_suffix(path, DAMAGED_SUFFIX, name), F_OK) == 0;
    bool is_missing = access(path, F_OK) != 0 && errno == ENOENT;
    if (!is_copying && (is_missing || damage_is_file_empty(path)) &&
        damage_keep_file(path, is_missing ? marker : path))
        tracef(TRACE_ERROR,
               "statistics: %s is %s, so the broker begins a new file, and leaves an empty "
               "%s-NUMBER as a reminder. " STATISTICS_DAMAGE_ADVICE,
               path, is_missing ? "missing" : "empty", name);
}

/* A file that goes bad during a copy may have readings of its own, so it is kept, too. */
void
damage_put_aside(struct statistics *st)
{
    char name[PATH_MAX];
    bool is_copying = access(add_suffix(st->path, DAMAGED_SUFFIX, name), F_OK) == 0;
    bool has_name   = damage_count_kept_files(st->path) + is_copying < KEPT_FILES_MAX;
    if (has_name && (is_copying ? damage_keep_file(st->path, st->path) : move_file(st->path, name)))
        tracef(TRACE_ERROR,
               "statistics: %s is damaged. The broker begins a new file, and copies the readable "
               "rows into it. Check the disk",
               st->path);
    else if (st->failure != ERR_CORRUPT)
        tracef(TRACE_ERROR,
               "statistics: they pause, because %s is damaged and cannot be put aside. Check the "
               "disk, and move the files %s-* out of the folder",
               st->path, name);
    st->kept_file_count = damage_count_kept_files(st->path);
}

void
damage_begin_copy(struct statistics *st)
{
    char name[PATH_MAX];
    st->kept_file_count = damage_count_kept_files(st->path);
    st->damaged_place   = (struct page_place){0}; /* an error has undone the uncommitted rows */
    st->damaged_blocks_place = (struct block_place){-FAR_MS / DAY_MS, 0};
    if (!st->damaged && access(add_suffix(st->path, DAMAGED_SUFFIX, name), F_OK) == 0)
        st->damaged = keeper_open_damaged(name, st->log);
    if (st->damaged)
        keeper_note_stamp(st, st->damaged->stamp);
}

/* ---- the end of the copy ---- */

static int
is_interrupted(void *st)
{
    return atomic_load(&((struct statistics *)st)->is_interrupted);
}

/* A scan may pass over the rows of a bad page without an error, and tables that a user has added
 * are not copied. */
static bool
has_further_rows(struct statistics *st)
{
    static const char check[] =
        "SELECT NOT EXISTS (SELECT 1 FROM sqlite_schema s WHERE type = 'table' AND CASE"
        " WHEN s.name IN ('statistics_hours', 'statistics_steps', 'statistics_blocks')"
        " THEN (SELECT * FROM pragma_quick_check(s.name)) <> 'ok'"
        " ELSE NOT instr(?1, 'TABLE ' || s.name || ' (') AND s.name <> 'statistics_late' END)";
    sqlite3_stmt *q = NULL;
    sqlite3_progress_handler(st->damaged->db, CHECK_STEPS, is_interrupted, st);
    if (sqlite3_prepare_v2(st->damaged->db, check, -1, &q, NULL) != SQLITE_OK)
        return true;
    keeper_bind_text(q, 1, str_of(statistics_schema));
    bool is_sound = keeper_number(st->damaged, q, 0) == 1;
    sqlite3_finalize(q);
    return !is_sound;
}

/* The size limit may be a slip, if the limit before it could not be read. */
static bool
exceeds_new_limit(struct statistics *st)
{
    struct statistics *old = st->damaged;
    old->error             = ERR_OK;
    keeper_measure(old);
    return st->state.bytes_max > 0 && st->state.bytes_max != old->last_state.bytes_max &&
           old->file_bytes > st->state.bytes_max;
}

static void
end_copy(struct statistics *st)
{
    char name[PATH_MAX], side[PATH_MAX];
    keeper_commit(st);
    if (st->error != ERR_OK)
        return;
    bool is_kept = st->damaged->has_rows_left || has_further_rows(st) || exceeds_new_limit(st);
    keeper_free(st->damaged);
    st->damaged = NULL;
    add_suffix(st->path, DAMAGED_SUFFIX, name);
    if (!is_kept) {
        unlink(name);
        unlink(add_suffix(st->path, DAMAGED_SUFFIX "-wal", side));
        unlink(add_suffix(st->path, DAMAGED_SUFFIX "-shm", side));
        tracef(TRACE_INFO, "statistics: all rows of the damaged file are copied, so it is removed");
    } else if (damage_keep_file(st->path, name)) {
        tracef(TRACE_WARN,
               "statistics: the readable rows of the damaged file are copied. It may have more, so "
               "it is kept as %s-NUMBER. " STATISTICS_DAMAGE_ADVICE,
               name);
    } else {
        keeper_fail(st, ERR_IO);
    }
    st->kept_file_count = damage_count_kept_files(st->path);
}

/* ---- rows ---- */

/* Returns false if the row cannot be stored.  Rows are copied even if the rules give their topic no
 * statistics at present, because an undamaged file would have kept them, too. */
static bool
copy_row(struct statistics *st, enum row_table table, const struct page_place *at, sqlite3_stmt *q)
{
    const struct kept_series *old   = catalog_by_id(st->damaged, at->series);
    int64_t                   index = table == HOURS ? at->key * HOURS_A_DAY + at->hour : at->key;
    const struct span         times = row_span(table, index);
    struct summary            values;
    if (!old || !rows_read(q, 3, times, &values) || times.from < st->state.kept_from_ms)
        return false;
    const struct kept_topic *t = old->topic;
    if (repair_is_due_for(old, times))
        return true; /* a deletion covers it */
    struct kept_series *s = old == &t->messages
                                ? catalog_admit_topic(st, t->name)
                                : catalog_admit(st, t->name, old->field, STATISTICS_FIELDS_MAX);
    if (!s)
        return false;
    if (values.count <= rows_get(st, table, s, index).count)
        return true;
    rows_put_bare(st, table, s, index, &values);
    if (table == STEPS && times.from < st->state.closed_until_ms)
        rows_sum_hour(st, s, time_index(times.from, HOUR_MS));
    return true;
}

static bool
is_after(const struct page_place *a, const struct page_place *b)
{
    return a->key != b->key         ? a->key > b->key
           : a->series != b->series ? a->series > b->series
                                    : a->hour > b->hour;
}

/* Returns true when the table is done.  The place only moves forward, whatever the table says. */
static bool
copy_rows(struct statistics *st, enum row_table table, struct span days)
{
    struct statistics      *old    = st->damaged;
    struct page_place      *place  = &st->damaged_place;
    const struct page_place before = *place;
    int64_t                 key_ms = table == HOURS ? DAY_MS : STEP_MS;
    int                     count  = 0;
    old->error                     = ERR_OK;
    sqlite3_stmt *q = BIND(old, table == HOURS ? HOURS_AFTER : STEPS_AFTER, place->key,
                           place->series, place->hour);
    for (; count < COPIED_ROWS && keeper_next(old, q); count++) {
        const struct page_place next = {place->part, sqlite3_column_int64(q, 0),
                                        sqlite3_column_int64(q, 1), sqlite3_column_int64(q, 2)};
        bool is_in_order             = is_after(&next, place) && next.key >= days.from / key_ms &&
                           next.key < days.until / key_ms && next.hour >= 0 &&
                           next.hour < HOURS_A_DAY;
        if (is_in_order)
            *place = next;
        old->has_rows_left |= !is_in_order || !copy_row(st, table, &next, q);
    }
    sqlite3_reset(q);
    if (old->error == ERR_OK && (count < COPIED_ROWS || is_after(place, &before)))
        return count < COPIED_ROWS;
    /* The next step or day may lie beyond the bad page.  Only those are tried that can be kept. */
    days = span_common(
        days, (struct span){table == HOURS ? st->state.kept_from_ms : st->state.steps_from_ms,
                            st->state.aged_ms + DAY_MS});
    old->has_rows_left = true;
    *place = (struct page_place){place->part, time_max(place->key + 1, days.from / key_ms), 0, 0};
    return place->key > days.until / key_ms;
}

/* ---- blocks ---- */

/* Peers are offered only the ids in `seen`, so the ids of the copied samples join that set. */
static void
copy_samples(struct statistics *st, struct str topic, const struct samples *list)
{
    for (struct sample *s = list->at; s < list->at + list->count; s++) {
        if (!ids_meet(&st->seen, id_range_of(s->id))) {
            ids_add(&st->seen, (struct id_range){s->id.stream, 1, s->id.seq});
            ids_add(&st->hole, (struct id_range){s->id.stream, 1, s->id.seq});
        }
        st->damaged->has_rows_left |= !count_sample(st, topic, s, SAMPLE_FETCHED) ||
                                      time_max(s->ms, s->message_ms) < st->blocks_from_ms;
    }
}

/* Copies one day of one topic.  Returns false when all are done. */
static bool
copy_blocks(struct statistics *st, struct span days)
{
    struct statistics   *old   = st->damaged;
    struct block_place  *place = &st->damaged_blocks_place;
    struct listed_block *list  = NULL;
    struct samples       all   = {0};
    old->error                 = ERR_OK;
    if (!old->sql[BLOCKS_NEXT]) /* the file has version 1 */
        return false;
    if (!blocks_next_place(old, place)) {
        old->has_rows_left |= old->error != ERR_OK;
        *place = (struct block_place){
            time_max(place->day + 1, time_max(days.from, st->state.kept_from_ms) / DAY_MS), 0};
        return old->error != ERR_OK &&
               place->day * DAY_MS < time_min(days.until, st->state.aged_ms + DAY_MS);
    }
    const struct kept_topic *t = catalog_topic_by_id(old, place->topic++);
    size_t count = t ? blocks_list(old, t, span_around(place->day * DAY_MS, DAY_MS), &list) : 0;
    old->has_rows_left |= !t || old->error != ERR_OK;
    for (size_t i = 0; i < count; i++, samples_reset(&all)) {
        old->error = ERR_OK;
        if (blocks_read(old, t, &list[i], (struct field_choice){0}, &all))
            copy_samples(st, t->name, &all);
        else
            old->has_rows_left = true;
    }
    samples_fini(&all);
    mem_free(list);
    return true;
}

void
damage_continue_copy(struct statistics *st)
{
    struct page_place *place = &st->damaged_place;
    struct span        days  = SPAN_NONE;
    TOPICS_EACH (t, st->damaged)
        days = span_hull(days, series_days(&t->messages));
    rows_flush(st);
    if (place->part == PAGES_START) {
        applied_inherit(st, st->damaged);
        outdated_inherit(st, st->damaged);
    }
    if (place->part == PAGES_END) {
        if (!copy_blocks(st, days))
            end_copy(st);
    } else if (place->part == PAGES_START ||
               copy_rows(st, place->part == PAGES_HOURS ? HOURS : STEPS, days))
        *place = (struct page_place){.part = place->part + 1, .key = INT64_MIN};
}
