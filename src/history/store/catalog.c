/* catalog.c - the topics and series of the statistics, in memory and in statistics_series.
 *
 * A program that makes a topic for each request, or a key for each body, would use up the limit of
 * series, and new devices would get none.  Such series are *fleeting*: they have rows on one day
 * only.  And their topics share a *pattern*, in which a '+' stands for each level with a digit.  So
 * at the house's limit (owners.h), the pattern with the most fleeting series loses the newest of
 * them, and gets no new ones until the next start.  A series that does not exist is read from the
 * log. */
#include "history/store/keeper.h"

#include "base/mem.h"
#include "history/store/newest.h"
#include "base/trace.h"
#include "core/topics/filter.h"
#include "history/decode/influx_topic.h"
#include "history/store/field_types.h"

#include <stdlib.h>

enum {
    EVICTED_SERIES = 1000, /* at a time */
    /* Beyond this many fields, a topic gets new ones only from a body that has even more. */
    FIELDS_ONE_BY_ONE = 256,
    SWEEP_MS          = 60000, /* between two searches that find nothing to evict */
};

/* ---- finding ---- */

struct field_key {
    const struct kept_topic *topic;
    struct str               field;
};

static uint64_t
hash_id(int64_t id)
{
    return (uint64_t)id * UINT64_C(0x9e3779b97f4a7c15);
}

static uint64_t
hash_field(const struct kept_topic *t, struct str field)
{
    return hash64(field) ^ hash_id(t->messages.id);
}

static bool
has_name(const void *topic, const void *name)
{
    return str_eq(((const struct kept_topic *)topic)->name, *(const struct str *)name);
}

static bool
has_field(const void *series, const void *key)
{
    const struct kept_series *s = series;
    const struct field_key   *k = key;
    return s->topic == k->topic && str_eq(s->field, k->field);
}

struct kept_topic *
catalog_topic(const struct statistics *st, struct str name)
{
    return map_find(&st->topics, hash64(name), has_name, &name);
}

struct kept_series *
catalog_series(const struct statistics *st, const struct kept_topic *t, struct str field)
{
    return map_find(&st->fields, hash_field(t, field), has_field, &(struct field_key){t, field});
}

struct kept_series *
catalog_by_id(const struct statistics *st, int64_t id)
{
    return map_get(&st->ids, hash_id(id));
}

struct kept_topic *
catalog_topic_by_id(const struct statistics *st, int64_t id)
{
    struct kept_series *s = catalog_by_id(st, id);
    return s && s == &s->topic->messages ? s->topic : NULL;
}

/* ---- in memory ---- */

static void
init_series(struct statistics *st, struct kept_series *s, struct kept_topic *t, int64_t id)
{
    s->id        = id;
    s->topic     = t;
    s->first_day = FAR_MS / DAY_MS;
    s->last_day  = -FAR_MS / DAY_MS;
    st->last_id  = time_max(st->last_id, id);
    map_add(&st->ids, hash_id(id), s);
}

static void
append_topic(struct statistics *st, struct kept_topic *t)
{
    *(st->last_topic ? &st->last_topic->next : &st->first_topic) = t;
    st->last_topic                                               = t;
}

static struct kept_topic *
make_topic(struct statistics *st, struct str name, int64_t id)
{
    struct kept_topic *t    = mem_new(sizeof *t + name.n);
    uint8_t           *text = (uint8_t *)(t + 1);
    t->name                 = str_copy(&text, name);
    t->first_block_day      = -FAR_MS / DAY_MS;
    t->owner                = owners_admit(st, name);
    t->owner->count[OWNED_TOPICS]++;
    if (st->settings.rules)
        t->rule = reading_rules_find(st->settings.rules, name);
    init_series(st, &t->messages, t, id);
    map_add(&st->topics, hash64(name), t);
    append_topic(st, t);
    return t;
}

static struct kept_series *
make_series(struct statistics *st, struct kept_topic *t, struct str field, int64_t id)
{
    struct kept_series *s    = mem_new(sizeof *s + field.n);
    uint8_t            *text = (uint8_t *)(s + 1);
    s->field                 = field.n > 0 ? str_copy(&text, field) : STR("");
    struct kept_series *last = &t->messages;
    while (last->next)
        last = last->next;
    last->next = s;
    t->field_count++;
    t->owner->count[OWNED_SERIES]++;
    init_series(st, s, t, id);
    map_add(&st->fields, hash_field(t, field), s);
    return s;
}

static void
free_topic(struct statistics *st, struct kept_topic *t)
{
    buffer_drop(st, t->waiting);
    kinds_free(st, t);
    t->owner->count[OWNED_TOPICS]--;
    for (struct kept_series *s = t->messages.next, *next; s; s = next) {
        next = s->next;
        mem_free(s);
    }
    for (struct stale *stale = t->stale, *next; stale; stale = next) {
        next = stale->next;
        mem_free(stale);
    }
    mem_free(t);
}

void
catalog_clear(struct statistics *st)
{
    for (struct kept_topic *t; (t = st->first_topic);) {
        st->first_topic = t->next;
        free_topic(st, t);
    }
    st->last_topic = NULL;
    owners_clear(st);
    families_forget(st);
    field_types_forget(st);
    map_fini(&st->topics);
    map_fini(&st->fields);
    map_fini(&st->ids);
    map_fini(&st->kinds);
    st->topics = st->fields = st->ids = st->kinds = (struct map){0};
    st->last_id                                   = 0;
    st->block_bytes                               = 0;
    buf_reset(&st->dirty);
    buf_reset(&st->busy_topics);
    st->packed_topic_count   = 0;
    st->is_newest_step_empty = false;
}

/* A topic has a lower id than its series. */
void
catalog_load(struct statistics *st)
{
    sqlite3_stmt *q = st->sql[SERIES_ALL];
    while (keeper_next(st, q)) {
        int64_t            id = sqlite3_column_int64(q, 0), first_day = sqlite3_column_int64(q, 3);
        int64_t            last_day = sqlite3_column_int64(q, 4);
        bool               is_topic = sqlite3_column_type(q, 2) == SQLITE_NULL;
        struct str         name = keeper_text(q, 1), field = keeper_text(q, 2);
        struct kept_topic *t = catalog_topic(st, name);
        if (id <= st->last_id || id > INT32_MAX * INT64_C(1000000) || topic_problem(name) ||
            field.n > FIELD_PATH_BYTES_MAX || time_max(first_day, last_day) > FAR_MS / DAY_MS ||
            time_min(first_day, last_day) < -FAR_MS / DAY_MS ||
            (is_topic ? t != NULL : !t || catalog_series(st, t, field))) {
            keeper_fail(st, st->is_damaged ? ERR_OK : ERR_CORRUPT);
            continue;
        }
        struct kept_series *s =
            is_topic ? &make_topic(st, name, id)->messages : make_series(st, t, field, id);
        s->first_day = first_day;
        s->last_day  = last_day;
        s->topic->is_partial |= sqlite3_column_int64(q, 5) != 0;
    }
    for (q = st->sql[SIZES_ALL]; keeper_next(st, q);) {
        struct kept_topic *t = catalog_topic_by_id(st, sqlite3_column_int64(q, 0));
        if (!t)
            continue;
        t->points_until                   = (uint64_t)sqlite3_column_int64(q, 2);
        st->block_bytes += t->block_bytes = time_max(
            0, time_min(sqlite3_column_int64(q, 1), INT64_MAX / 2 / STATISTICS_SERIES_MAX));
    }
    if (st->is_damaged) /* copying the blocks makes the notes and the ends again */
        return;
    kinds_load(st);
    rows_load_ends(st);
}

/* ---- in the file ---- */

void
catalog_save(struct statistics *st, const struct kept_series *s)
{
    keeper_change(st, BIND(st, SERIES_SET, s->id, s->first_day, s->last_day,
                           s == &s->topic->messages && s->topic->is_partial));
}

void
catalog_save_sizes(struct statistics *st)
{
    TOPICS_EACH (t, st) {
        if (t->has_new_size)
            keeper_change(
                st, BIND(st, SIZE_PUT, t->messages.id, t->block_bytes, (int64_t)t->points_until));
        t->has_new_size = false;
    }
}

static void
extend_days(struct statistics *st, struct kept_series *s, int64_t day)
{
    if (day >= s->first_day && day <= s->last_day)
        return;
    s->first_day = time_min(s->first_day, day);
    s->last_day  = time_max(s->last_day, day);
    catalog_save(st, s);
}

/* The days of a topic include those of its fields. */
void
catalog_extend(struct statistics *st, struct kept_series *s, int64_t ms)
{
    newest_raise(s->topic, ms, 0);
    extend_days(st, s, time_index(ms, DAY_MS));
    extend_days(st, &s->topic->messages, time_index(ms, DAY_MS));
}

static void
insert_series(struct statistics *st, const struct kept_series *s)
{
    sqlite3_stmt *q = BIND(st, SERIES_ADD, s->id, s->first_day, s->last_day);
    keeper_bind_text(q, 4, s->topic->name);
    if (s == &s->topic->messages)
        sqlite3_bind_null(q, 5);
    else
        keeper_bind_text(q, 5, s->field);
    keeper_change(st, q);
}

static void
forget_series(struct statistics *st, struct kept_series *s)
{
    rows_drop_ends(st, s, SPAN_ALL);
    keeper_change(st, BIND(st, SERIES_DROP, s->id));
    families_forget(st);
    map_remove(&st->ids, hash_id(s->id), s);
}

static void
remove_topic(struct statistics *st, struct kept_topic *t)
{
    rows_drop_series(st, &t->messages, FAR_MS);
    while (blocks_drop_oldest(st, t, INT64_MAX / 2))
        continue;
    keeper_change(st, BIND(st, SIZE_DROP, t->messages.id));
    if (t->kinds)
        keeper_change(st, BIND(st, KINDS_CLEAR, t->messages.id));
    if (t->stale)
        keeper_change(st, BIND(st, STALE_DROP, t->messages.id));
    forget_series(st, &t->messages);
    map_remove(&st->topics, hash64(t->name), t);
    free_topic(st, t);
}

void
catalog_remove(struct statistics *st, series_test *is_gone, void *ctx)
{
    rows_flush(st);
    st->last_topic = NULL;
    for (struct kept_topic **place = &st->first_topic, *t; (t = *place);) {
        for (struct kept_series **link = &t->messages.next, *s; (s = *link);) {
            if (!is_gone(st, s, ctx)) {
                link = &s->next;
                continue;
            }
            *link = s->next;
            t->field_count--;
            t->owner->count[OWNED_SERIES]--;
            forget_series(st, s);
            map_remove(&st->fields, hash_field(t, s->field), s);
            mem_free(s);
        }
        if (t->field_count == 0 && (t->is_partial || (t->block_bytes <= 0 && !t->waiting))) {
            *place = t->next;
            remove_topic(st, t);
        } else {
            kinds_prune(st, t);
            place          = &t->next;
            st->last_topic = t;
        }
    }
}

/* ---- patterns ---- */

struct pattern {
    uint8_t text[TOPIC_BYTES_MAX + 2];
    size_t  bytes;
};

static bool
has_digit(struct str level)
{
    for (size_t i = 0; i < level.n; i++)
        if (level.p[i] >= '0' && level.p[i] <= '9')
            return true;
    return false;
}

/* A *wide* pattern has only the first level, for ids that have no digits. */
static struct str
make_pattern(struct str topic, bool is_wide, struct pattern *p)
{
    uint8_t *end = p->text;
    for (bool has_more = true; has_more;) {
        bool       is_first = end == p->text;
        struct str level    = filter_level(&topic, &has_more);
        str_copy(&end, has_digit(level) && (!is_first || !has_more) ? STR("+") : level);
        str_copy(&end, !has_more ? STR("") : is_wide ? STR("/#") : STR("/"));
        has_more &= !is_wide;
    }
    p->bytes = (size_t)(end - p->text);
    return (struct str){p->text, p->bytes};
}

static uint64_t
hash_pattern(struct str topic, bool is_wide)
{
    struct pattern p;
    return hash64(make_pattern(topic, is_wide, &p));
}

static bool
is_fleeting(const struct kept_series *s)
{
    return s->first_day >= s->last_day && !influx_topic_has_prefix(s->topic->name);
}

/* The series whose topics have one pattern. */
struct crowd {
    uint64_t       hash;
    size_t         count;
    bool           is_wide;
    struct pattern pattern;
    int64_t        evicted_from; /* the lowest id of the series that have to go */
};

static struct crowd
find_largest_crowd(struct statistics *st, bool is_wide, bool only_fleeting)
{
    size_t      *counts  = mem_new((st->topics.count + 1) * sizeof *counts);
    struct map   by_hash = {0};
    struct crowd largest = {.is_wide = is_wide};
    TOPICS_EACH (t, st) {
        uint64_t hash  = hash_pattern(t->name, is_wide);
        size_t  *count = map_get(&by_hash, hash);
        if (!count) {
            count = &counts[by_hash.count];
            map_add(&by_hash, hash, count);
        }
        for (const struct kept_series *s = t->messages.next; s; s = s->next)
            *count += !only_fleeting || is_fleeting(s);
        if (*count > largest.count && hash != largest.hash)
            largest.hash = hash64(make_pattern(t->name, is_wide, &largest.pattern));
        if (*count > largest.count)
            largest.count = *count;
    }
    map_fini(&by_hash);
    mem_free(counts);
    return largest;
}

void
catalog_name_largest(struct statistics *st, struct buf *out)
{
    const struct crowd crowd = find_largest_crowd(st, false, false);
    buf_sayf(out, "the topics '%.*s' have %zu of the %zu series", (int)crowd.pattern.bytes,
             (const char *)crowd.pattern.text, crowd.count, st->fields.count);
}

/* ---- limits ---- */

static bool
is_in_crowd(const struct kept_series *s, const struct crowd *crowd)
{
    return is_fleeting(s) && hash_pattern(s->topic->name, crowd->is_wide) == crowd->hash;
}

static void
mark_partial(struct statistics *st, struct kept_topic *t)
{
    if (t->is_partial)
        return;
    t->is_partial = true;
    catalog_save(st, &t->messages);
}

static bool
evict_if_newest(struct statistics *st, struct kept_series *s, void *ctx)
{
    const struct crowd *crowd = ctx;
    if (s->id < crowd->evicted_from || !is_in_crowd(s, crowd))
        return false;
    rows_drop_series(st, s, FAR_MS);
    mark_partial(st, s->topic);
    return true;
}

static int
compare_descending(const void *a, const void *b)
{
    return (*(const int64_t *)a < *(const int64_t *)b) -
           (*(const int64_t *)a > *(const int64_t *)b);
}

static void
evict_newest(struct statistics *st, struct crowd *crowd)
{
    int64_t *ids   = mem_new(crowd->count * sizeof *ids);
    size_t   count = 0;
    TOPICS_EACH (t, st)
        for (const struct kept_series *s = t->messages.next; s; s = s->next)
            if (is_in_crowd(s, crowd))
                ids[count++] = s->id;
    qsort(ids, count, sizeof *ids, compare_descending);
    crowd->evicted_from = ids[EVICTED_SERIES - 1];
    catalog_remove(st, evict_if_newest, crowd);
    mem_free(ids);
}

#define LIMIT_REMEDY                                                                               \
    "Leave topics out with statistics = no in a [topic] section, and remove their series with "    \
    "'hearsay delete'"

static bool
is_blocked(const struct statistics *st, struct str topic)
{
    if (st->blocked_count == 0)
        return false;
    uint64_t narrow = hash_pattern(topic, false), wide = hash_pattern(topic, true);
    for (uint32_t i = 0; i < st->blocked_count; i++)
        if (st->blocked[i] == narrow || st->blocked[i] == wide)
            return true;
    return false;
}

/* The house evicts only for a topic of its own, only beyond its half, and only if that helps. */
static bool
may_evict_for(struct statistics *st, struct str topic)
{
    return !influx_topic_has_prefix(topic) && st->blocked_count < BLOCKED_PATTERNS_MAX &&
           st->owners.house.count[OWNED_SERIES] > STATISTICS_SERIES_MAX / 2 &&
           owners_have_room(st, topic, OWNED_SERIES, 1 - EVICTED_SERIES);
}

void
catalog_make_room(struct statistics *st, struct str topic)
{
    if (owners_have_room(st, topic, OWNED_SERIES, 1) || st->now.boot_ms < st->sweep_at_ms ||
        catalog_topic(st, topic) || is_blocked(st, topic))
        return;
    derive_finish(st);
    struct crowd crowd = find_largest_crowd(st, false, true);
    if (crowd.count < EVICTED_SERIES)
        crowd = find_largest_crowd(st, true, true);
    if (crowd.count >= EVICTED_SERIES && may_evict_for(st, topic)) {
        tracef(TRACE_WARN,
               "statistics: the limit of %d series is reached, so the topics '%.*s', which have "
               "%zu short-lived ones, get no more. " LIMIT_REMEDY,
               STATISTICS_SERIES_MAX, (int)crowd.pattern.bytes, (const char *)crowd.pattern.text,
               crowd.count);
        st->blocked[st->blocked_count++] = crowd.hash;
        evict_newest(st, &crowd);
        return;
    }
    struct buf cause = {0};
    catalog_name_largest(st, &cause);
    tracef(st->sweep_at_ms == 0 ? TRACE_WARN : TRACE_DEBUG,
           "statistics: the limit of %d series is reached, so new ones are left out; "
           "%.*s. " LIMIT_REMEDY,
           STATISTICS_SERIES_MAX, STR_ARG(buf_str(&cause)));
    buf_fini(&cause);
    st->sweep_at_ms = st->now.boot_ms + SWEEP_MS;
}

struct kept_series *
catalog_admit_topic(struct statistics *st, struct str topic)
{
    struct kept_topic *t = catalog_topic(st, topic);
    if (!t && owners_have_room(st, topic, OWNED_TOPICS, 1) &&
        owners_have_room(st, topic, OWNED_SERIES, 1) && !is_blocked(st, topic) &&
        families_take_room(st, topic, true)) {
        t = make_topic(st, topic, st->last_id + 1);
        insert_series(st, &t->messages);
        if (!t->rule.is_counted) /* its past comes from a peer or a damaged file */
            repair_mark(st, t, SPAN_ALL, true);
    }
    return t ? &t->messages : NULL;
}

struct kept_series *
catalog_admit(struct statistics *st, struct str topic, struct str field, uint32_t siblings)
{
    struct kept_topic  *t = catalog_topic(st, topic);
    struct kept_series *s = t ? catalog_series(st, t, field) : NULL;
    if (s)
        return s;
    bool is_full = t && (t->field_count >= STATISTICS_FIELDS_MAX ||
                         (t->field_count >= FIELDS_ONE_BY_ONE && t->field_count >= siblings));
    if (is_full && !t->is_partial)
        tracef(TRACE_WARN,
               "statistics: the topic '%.*s' has %u fields, so new ones are left out. Use the same "
               "keys in each "
               "body, or leave the topic out with statistics = no in a [topic] section",
               STR_ARG(topic), t->field_count);
    if (is_full || !owners_have_room(st, topic, OWNED_SERIES, 1) || is_blocked(st, topic) ||
        !catalog_admit_topic(st, topic) ||
        (t && t->field_count > 0 && !families_take_room(st, topic, false))) {
        if (t)
            mark_partial(st, t);
        st->refused++;
        return NULL;
    }
    s = make_series(st, catalog_topic(st, topic), field, st->last_id + 1);
    insert_series(st, s);
    return s;
}
