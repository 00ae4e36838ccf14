#include "series/series.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"

#include <math.h>

/* A split row gives about one point, and each piece begins either a row or a step. */
enum { PIECES_A_POINT = 3 };

/* ---- sorted lists ---- */

/* Returns the index of the first name that is not before this one. */
static uint32_t
find_name(const struct series_topic *list, uint32_t count, struct str name)
{
    uint32_t low = 0, high = count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (str_compare(list[middle].name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct series_topic *
series_find_topic(const struct series_set *set, struct str name)
{
    uint32_t index = find_name(set->topic, set->topic_count, name);
    return index < set->topic_count && str_eq(set->topic[index].name, name) ? &set->topic[index]
                                                                            : NULL;
}

/* Returns NULL if the name is new and the list is full. */
static struct series_topic *
find_or_add_name(struct series_topic *list, uint32_t *count, uint32_t count_max, struct str name)
{
    uint32_t low = find_name(list, *count, name);
    if (low < *count && str_eq(list[low].name, name))
        return &list[low];
    if (*count == count_max)
        return NULL;
    memmove(&list[low + 1], &list[low], (*count - low) * sizeof *list);
    ++*count;
    uint8_t *text = mem_new(name.n + 1);
    list[low]     = (struct series_topic){.name = {text, name.n}};
    str_copy(&text, name);
    return &list[low];
}

/* Returns true if the point is new. */
static bool
merge_point(struct series_points *list, int64_t start_ms, const struct summary *values)
{
    uint32_t low = 0, high = list->count;
    if (high > 0 && list->at[high - 1].start_ms <= start_ms)
        low = high - 1;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (list->at[middle].start_ms == start_ms) {
            summary_merge(&list->at[middle].values, values);
            return false;
        }
        if (list->at[middle].start_ms < start_ms)
            low = middle + 1;
        else
            high = middle;
    }
    if (list->count == list->cap) {
        list->cap = 2 * list->cap + 16;
        list->at  = mem_resize(list->at, list->cap * sizeof *list->at);
    }
    memmove(&list->at[low + 1], &list->at[low], (list->count++ - low) * sizeof *list->at);
    list->at[low] = (struct series_point){.start_ms = start_ms};
    summary_merge(&list->at[low].values, values);
    return true;
}

static void
free_points(struct series_points *list)
{
    mem_free(list->at);
    *list = (struct series_points){0};
}

/* ---- points ---- */

static uint32_t
find_points_max(const struct series_set *set)
{
    return set->points_max > 0 ? set->points_max : SERIES_POINTS_MAX;
}

/* Finds or adds the series to which a topic's readings go: its own, the sum, or both.  Returns
 * their number, which is less if there are too many topics; the outcome then says so. */
static uint32_t
find_or_add_series(struct series_set *set, struct str topic, uint32_t field,
                   struct series *found[2])
{
    const struct str name[]     = {set->grouping == AS_SUM ? STR("") : topic, STR("")};
    uint32_t         topics_max = set->topics_max > 0 ? set->topics_max : SERIES_TOPICS_MAX;
    uint32_t         count      = set->grouping == BY_TOPIC_AND_AS_SUM ? 2 : 1;
    if (!set->topic)
        set->topic = mem_new(topics_max * sizeof *set->topic);
    for (uint32_t i = 0; i < count; i++) {
        struct series_topic *t =
            find_or_add_name(set->topic, &set->topic_count, topics_max, name[i]);
        if (!t) {
            set->outcome = SERIES_TOO_MANY_TOPICS;
            return i;
        }
        if (!t->field)
            t->field = mem_new(set->field_count * sizeof *t->field);
        found[i] = &t->field[field];
    }
    return count;
}

static void
add_to_step(struct series_set *set, struct series *s, int64_t ms, const struct summary *values)
{
    if (!span_has(set->range, ms))
        return;
    set->point_count += merge_point(&s->points, grid_step_at(&set->grid, ms).from, values);
    if (set->point_count > find_points_max(set))
        set->outcome = SERIES_TOO_MANY_POINTS;
}

static void
add_piece(struct series_set *set, struct series_points *list, int64_t ms,
          const struct summary *values)
{
    set->piece_count += merge_point(list, ms, values);
    if (set->piece_count > PIECES_A_POINT * find_points_max(set))
        set->outcome = SERIES_TOO_MANY_POINTS;
}

/* ---- rows ---- */

/* Returns the span of the shortest row that the statistics have for this time. */
static struct span
find_row(const struct series_set *set, int64_t ms)
{
    return span_around(ms, ms < set->source.steps_from_ms ? HOUR_MS : STEP_MS);
}

bool
series_fits(struct series_set *set, struct span row)
{
    return span_includes(set->range, row) && span_includes(grid_step_at(&set->grid, row.from), row);
}

static void
note_split_row(struct series_set *set, struct span row)
{
    struct series_source *from = &set->source;
    struct span          *hull = row.from < set->range.from     ? &from->edge[0]
                                 : row.until > set->range.until ? &from->edge[1]
                                                                : &from->inner;
    *hull                      = span_hull(*hull, row);
}

void
series_add_row(struct series_set *set, struct str topic, uint32_t field, struct span row,
               const struct summary *values)
{
    struct series *s[2];
    bool           is_whole = series_fits(set, row);
    if (is_whole)
        set->source.value_count += values->count;
    else if (!series_fits(set, (struct span){row.from, values->last_ms + 1}))
        note_split_row(set, row);
    for (uint32_t i = find_or_add_series(set, topic, field, s); i-- > 0;)
        if (is_whole)
            add_to_step(set, s[i], row.from, values);
        else
            add_piece(set, &s[i]->split_rows, row.from, values);
}

void
series_add_messages(struct series_set *set, struct span row, uint64_t count)
{
    if (series_fits(set, row))
        set->source.message_count += count;
    else
        note_split_row(set, row);
}

void
series_name_field(struct series_set *set, struct str path)
{
    if (set->named_field_count < SERIES_NAMED_FIELDS_MAX)
        find_or_add_name(set->named_field, &set->named_field_count, SERIES_NAMED_FIELDS_MAX, path);
}

void
series_claim_topic(struct series_set *set, struct str topic)
{
    map_add(&set->source.topics, hash64(topic), set);
}

void
series_end_rows(struct series_set *set)
{
    struct series_source *from     = &set->source;
    uint64_t              expected = from->message_count * set->field_count;
    /* Imported readings have no messages. */
    set->skipped  = expected > from->value_count ? expected - from->value_count : 0;
    from->edge[0] = span_hull(span_hull(from->edge[0], from->inner),
                              span_common(set->range, (struct span){-FAR_MS, from->kept_from_ms}));
    if (set->need == NEEDS_MESSAGES || set->need == NEEDS_NAMES)
        from->edge[0] = set->need == NEEDS_MESSAGES ? set->range : SPAN_NONE;
    if (!span_is_empty(from->inner) || span_meets(from->edge[0], from->edge[1])) {
        from->edge[0] = span_hull(from->edge[0], from->edge[1]);
        from->edge[1] = SPAN_NONE;
    }
}

/* ---- passes ---- */

static bool
is_claimed(const struct series_set *set, struct str topic)
{
    return map_get(&set->source.topics, hash64(topic)) != NULL;
}

static bool
is_at_edge(const struct series_set *set)
{
    return set->pass == PASS_FIRST_EDGE || set->pass == PASS_LAST_EDGE;
}

bool
series_wants_topic(const struct series_set *set, struct str topic)
{
    return set->pass == PASS_NONE || set->pass == PASS_NEWER ||
           is_claimed(set, topic) == is_at_edge(set);
}

/* Adds either each split row or its pieces to the points. */
static void
settle_split_rows(struct series_set *set, struct series *s)
{
    struct series_point *pieces = s->pieces.at;
    for (uint32_t i = 0, first = 0; i < s->split_rows.count; i++) {
        const struct series_point *row   = &s->split_rows.at[i];
        uint64_t                   count = 0;
        while (first < s->pieces.count && pieces[first].start_ms < row->start_ms)
            first++;
        uint32_t end = first;
        for (;
             end < s->pieces.count && span_has(find_row(set, row->start_ms), pieces[end].start_ms);
             end++)
            count += pieces[end].values.count;
        if (count >= row->values.count)
            continue;
        add_to_step(set, s, row->start_ms, &row->values);
        for (; first < end; first++)
            pieces[first].values.count = 0;
    }
    for (uint32_t i = 0; i < s->pieces.count; i++)
        if (pieces[i].values.count > 0)
            add_to_step(set, s, pieces[i].start_ms, &pieces[i].values);
    free_points(&s->split_rows);
    free_points(&s->pieces);
}

static void
free_topic(struct series_set *set, struct series_topic *t)
{
    for (uint32_t i = 0; t->field && i < set->field_count; i++) {
        free_points(&t->field[i].points);
        free_points(&t->field[i].split_rows);
        free_points(&t->field[i].pieces);
    }
    mem_free(t->field);
    mem_free((void *)(uintptr_t)t->name.p);
}

/* A topic goes if all of its readings have turned out to lie outside the range. */
static void
settle_edges(struct series_set *set)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < set->topic_count; i++) {
        uint32_t point_count = 0;
        for (uint32_t k = 0; k < set->field_count; k++) {
            settle_split_rows(set, &set->topic[i].field[k]);
            point_count += set->topic[i].field[k].points.count;
        }
        if (point_count > 0)
            set->topic[kept++] = set->topic[i];
        else
            free_topic(set, &set->topic[i]);
    }
    set->topic_count = kept;
}

static struct span
widen(struct span times, int64_t ms)
{
    return span_is_empty(times) ? times : (struct span){times.from - ms, times.until + ms};
}

struct span
series_next_pass(struct series_set *set, struct str filter)
{
    const struct series_source *from = &set->source;
    while (++set->pass <= PASS_LAST_EDGE) {
        int edge = (int)set->pass - PASS_FIRST_EDGE;
        if (!span_is_empty(from->edge[edge]) && from->topics.count > 0)
            return span_hull(widen(from->edge[edge], READING_LATE_MS), from->late[edge]);
    }
    settle_edges(set);
    if (set->pass == PASS_OTHER_TOPICS && from->cursor.count > 0 &&
        !(filter_is_literal(filter) && is_claimed(set, filter)))
        return widen(set->range, READING_LATE_MS);
    set->pass = PASS_NEWER;
    return (struct span){set->range.from - READING_AHEAD_MS, FAR_MS};
}

/* ---- messages ---- */

uint32_t
series_field_index(const struct series_set *set, struct str path)
{
    uint8_t          room[FIELD_PATH_BYTES_MAX];
    const struct str name  = set->has_flat_names ? body_field_flatten(path, room) : path;
    uint32_t         index = 0;
    while (index < set->field_count && !str_eq(name, set->field[index]))
        index++;
    return index;
}

struct search {
    const struct series_set *set;
    struct str               text[SERIES_SET_FIELDS_MAX];
};

static void
note_if_sought(void *ctx, struct str path, struct str text)
{
    struct search *search = ctx;
    uint32_t       index  = series_field_index(search->set, path);
    if (index < search->set->field_count && !search->text[index].p)
        search->text[index] = text;
}

static bool
parse_value(const struct series_set *set, struct str text, double *value)
{
    return text.p && (set->rules ? reading_parse : body_field_parse)(text, value);
}

static bool
visit_fields(const struct series_set *set, struct str body, body_field_visitor *visit, void *ctx)
{
    return (set->rules ? reading_visit : body_fields_visit)(body, visit, ctx);
}

static void
name_if_value(void *ctx, struct str path, struct str text)
{
    double value;
    if (parse_value(ctx, text, &value))
        series_name_field(ctx, path);
}

bool
series_find_values(const struct series_set *set, struct str body, double *values)
{
    struct search search;
    search.set = set;
    memset(search.text, 0, set->field_count * sizeof *search.text);
    bool is_valid = visit_fields(set, body, note_if_sought, &search);
    for (uint32_t i = 0; i < set->field_count; i++)
        if (!is_valid || !parse_value(set, search.text[i], &values[i]))
            values[i] = NAN;
    return is_valid;
}

int64_t
series_time_of(const struct series_set *set, const struct entry *e)
{
    struct reading_rule rule =
        set->rules ? reading_rules_find(set->rules, e->topic) : (struct reading_rule){0};
    return rule.is_counted ? reading_time(e, rule.time_field) : e->wall.ms;
}

/* A piece outside the range only serves to count the readings of its row. */
static int64_t
find_piece(struct series_set *set, int64_t ms)
{
    int64_t start = find_row(set, ms).from;
    if (ms >= set->range.until)
        return time_max(start, set->range.until);
    if (ms < set->range.from)
        return start;
    return time_max(time_max(start, set->range.from), grid_step_at(&set->grid, ms).from);
}

bool
series_add(struct series_set *set, const struct entry *e)
{
    double  values[SERIES_SET_FIELDS_MAX];
    int64_t ms = series_time_of(set, e);
    bool    is_piece =
        is_at_edge(set) && ms >= set->source.kept_from_ms && set->need != NEEDS_MESSAGES;
    if (!series_wants_topic(set, e->topic) || (!is_piece && !span_has(set->range, ms)) ||
        (is_at_edge(set) && !span_has(set->source.edge[set->pass - PASS_FIRST_EDGE], ms)) ||
        (is_piece && series_fits(set, find_row(set, ms))))
        return set->outcome == SERIES_OK;
    bool is_valid = series_find_values(set, e->body, values);
    for (uint32_t i = 0, count = set->field_count; i < count; i++) {
        if (isnan(values[i])) {
            set->skipped += span_has(set->range, ms);
            continue;
        }
        const struct summary reading = summary_of(values[i], ms);
        struct series       *s[2];
        for (uint32_t k = find_or_add_series(set, e->topic, i, s); k-- > 0;)
            if (is_piece)
                add_piece(set, &s[k]->pieces, find_piece(set, ms), &reading);
            else
                add_to_step(set, s[k], ms, &reading);
    }
    if (is_valid && set->need == NEEDS_ALL && set->topic_count == 0 &&
        set->named_field_count < SERIES_NAMED_FIELDS_MAX)
        visit_fields(set, e->body, name_if_value, set);
    return set->outcome == SERIES_OK;
}

void
series_clear(struct series_set *set)
{
    for (uint32_t i = 0; i < set->topic_count; i++)
        free_topic(set, &set->topic[i]);
    for (uint32_t i = 0; i < set->named_field_count; i++)
        free_topic(set, &set->named_field[i]);
    vector_fini(&set->source.cursor);
    map_fini(&set->source.topics);
    set->source  = (struct series_source){0};
    set->outcome = SERIES_OK;
    set->skipped = set->topic_count = set->named_field_count = set->point_count = set->piece_count =
        0;
}

void
series_fini(struct series_set *set)
{
    series_clear(set);
    mem_free(set->topic);
    mem_free(set->grid.zone);
    blob_drop(set->rules);
}
