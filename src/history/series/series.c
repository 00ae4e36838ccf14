#include "history/series/series.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/deletions.h"
#include "history/decode/influx_topic.h"

#include <math.h>
#include <stdlib.h>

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

/* Returns the index of the first point that does not begin before the time. */
static uint32_t
find_point(const struct series_point *at, uint32_t count, int64_t start_ms)
{
    uint32_t low = 0, high = count;
    if (count > 0 && at[count - 1].start_ms <= start_ms)
        return count - (at[count - 1].start_ms == start_ms);
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (at[middle].start_ms < start_ms)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool
series_merge_point(struct series_points *list, int64_t start_ms, const struct summary *values)
{
    uint32_t index  = find_point(list->at, list->count, start_ms);
    bool     is_new = index == list->count || list->at[index].start_ms != start_ms;
    if (is_new && list->count == list->cap) {
        list->cap = 2 * list->cap + 2;
        list->at  = mem_resize(list->at, list->cap * sizeof *list->at);
    }
    if (is_new) {
        memmove(&list->at[index + 1], &list->at[index], (list->count++ - index) * sizeof *list->at);
        list->at[index] = (struct series_point){.start_ms = start_ms};
    }
    summary_merge(&list->at[index].values, values);
    return is_new;
}

/* ---- points ---- */

static void
add_to_topic(struct series_set *set, struct str name, uint32_t field, int64_t start_ms,
             const struct summary *values)
{
    uint32_t topics_max = set->topics_max > 0 ? set->topics_max : SERIES_TOPICS_MAX;
    if (!set->topic)
        set->topic = mem_new(topics_max * sizeof *set->topic);
    struct series_topic *t = find_or_add_name(set->topic, &set->topic_count, topics_max, name);
    if (!t) {
        set->outcome = SERIES_TOO_MANY_TOPICS;
        return;
    }
    if (!t->field)
        t->field = mem_new(set->field_count * sizeof *t->field);
    set->point_count += series_merge_point(&t->field[field].points, start_ms, values);
    if (set->point_count > series_points_max(set))
        set->outcome = SERIES_TOO_MANY_POINTS;
}

void
series_add_summary(struct series_set *set, struct str topic, uint32_t field, int64_t ms,
                   const struct summary *values)
{
    if (field == SERIES_MESSAGES) {
        set->message_count += values->count;
        return;
    }
    if (set->on_sum) {
        set->on_sum(
            set->ctx, topic,
            &(struct series_sum){SUM_EXACT, field, {ms, values->last_ms + 1}, *values, {0}});
        return;
    }
    int64_t start_ms = grid_step_at(&set->grid, ms).from;
    set->value_count += values->count;
    add_to_topic(set, topic, field, start_ms, values);
}

void
series_add_values(struct series_set *set, struct str topic, const struct sample *s,
                  const double *values)
{
    set->message_count += series_counts_messages(set);
    for (uint32_t i = 0, count = set->field_count; i < count; i++) {
        struct summary reading = summary_of(values[i], s->ms);
        reading.last_ns        = s->ns;
        if (!isnan(values[i]))
            series_add_summary(set, topic, i, s->ms, &reading);
    }
}

bool
series_fits(struct series_set *set, struct span times)
{
    return series_has_time(set, times.from, 0) &&
           series_has_time(set, times.until - 1, MS_NS - 1) &&
           span_includes(grid_step_at(&set->grid, times.from), times);
}

void
series_name_field(struct series_set *set, struct str path)
{
    if (set->named_field_count < SERIES_NAMED_FIELDS_MAX && series_rename_path(set, &path))
        find_or_add_name(set->named_field, &set->named_field_count, SERIES_NAMED_FIELDS_MAX, path);
}

/* Imported readings have no messages. */
uint64_t
series_skipped(const struct series_set *set)
{
    uint64_t expected = set->message_count * set->field_count;
    return expected > set->value_count ? expected - set->value_count : 0;
}

/* ---- fields and their renames ---- */

static uint32_t
find_field(const struct series_set *set, struct str path)
{
    if (set->merges_fields)
        return 0;
    uint8_t          room[FIELD_PATH_BYTES_MAX];
    const struct str name  = set->has_flat_names ? body_field_flatten(path, room) : path;
    uint32_t         index = 0;
    while (index < set->field_count && !str_eq(name, set->field[index]))
        index++;
    return index < set->field_count ? index : SERIES_NO_FIELD;
}

static bool
has_field(const void *set, struct str path)
{
    return find_field(set, path) != SERIES_NO_FIELD;
}

uint32_t
series_field_index(const struct series_set *set, struct str path)
{
    path = path.n > 0 ? path : STR("");
    return !set->leg || renames_follow(set->renames, set->leg, &path, has_field, set)
               ? find_field(set, path)
               : SERIES_NO_FIELD;
}

bool
series_rename_path(const struct series_set *set, struct str *path)
{
    *path = path->n > 0 ? *path : STR("");
    return !set->leg || renames_follow(set->renames, set->leg, path, NULL, NULL);
}

bool
series_counts_messages(const struct series_set *set)
{
    return !set->leg || renames_follow(set->renames, set->leg, &(struct str){0}, NULL, NULL);
}

void
series_enter_leg(struct series_set *set, const struct leg *leg)
{
    if (set->leg) {
        set->range         = set->outside_leg.range;
        set->from_lead_ns  = set->outside_leg.from_lead_ns;
        set->until_lead_ns = set->outside_leg.until_lead_ns;
    }
    set->leg = leg;
    if (!leg)
        return;
    set->outside_leg.range         = set->range;
    set->outside_leg.from_lead_ns  = set->from_lead_ns;
    set->outside_leg.until_lead_ns = set->until_lead_ns;
    if (leg->times.from >= set->range.from)
        set->from_lead_ns = 0;
    if (leg->times.until < set->range.until)
        set->until_lead_ns = 0;
    set->range = span_common(set->range, leg->times);
}

/* ---- messages ---- */

/* Rules and removals know a message by the topic under which it is stored. */
static struct entry
restore_topic(const struct series_set *set, const struct entry *e)
{
    struct entry stored = *e;
    stored.topic        = set->leg ? set->leg->from : e->topic;
    return stored;
}

struct search {
    const struct series_set *set;
    const struct entry      *message;
    struct str               text[SERIES_SET_FIELDS_MAX];
};

static void
note_if_sought(void *ctx, struct str path, struct str text)
{
    struct search      *search = ctx;
    const struct entry *e      = search->message;
    uint32_t            index  = series_field_index(search->set, path);
    if (index < search->set->field_count && !search->text[index].p &&
        !deletions_cover_field(search->set->deletions, e->topic, path.n > 0 ? path : STR(""),
                               e->mark, e->wall.ms))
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

static bool
wants_field(const void *set, struct str path)
{
    return series_field_index(set, path) != SERIES_NO_FIELD;
}

/* Decodes the fields of the set, without the readings that are removed. */
static struct sample
decode_wanted(struct series_set *set, const struct entry *e)
{
    const struct reading_rule rule =
        set->rules ? reading_rules_find(set->rules, e->topic) : (struct reading_rule){0};
    set->decoder.fields = (struct field_choice){wants_field, set};
    struct sample s     = decode_message(&set->decoder, e, &rule);
    s.ms                = rule.is_counted || s.is_point ? s.ms : e->wall.ms;
    sample_drop_removed(&s, e->topic, set->deletions);
    return s;
}

/* Of two fields with one name, the first counts. */
static int64_t
decode_values(struct series_set *set, const struct entry *e, double *values)
{
    const struct sample s = decode_wanted(set, e);
    for (uint32_t i = s.count; i-- > 0;)
        values[series_field_index(set, s.reading[i].field)] =
            reading_is_number(&s.reading[i]) ? reading_number(&s.reading[i]) : NAN;
    return s.ms;
}

int64_t
series_find_values(struct series_set *set, const struct entry *e, double *values)
{
    struct search search;
    uint32_t      count = set->field_count;
    search.set          = set;
    search.message      = e;
    for (uint32_t i = 0; i < count; i++) {
        search.text[i] = (struct str){0};
        values[i]      = NAN;
    }
    if ((set->rules || influx_topic_has_prefix(e->topic)) && span_has(SPAN_ALL, e->wall.ms))
        return decode_values(set, e, values);
    bool is_valid = body_fields_visit(e->body, note_if_sought, &search);
    for (uint32_t i = 0; is_valid && i < count; i++)
        if (!parse_value(set, search.text[i], &values[i]))
            values[i] = NAN;
    return e->wall.ms;
}

int64_t
series_time_of(const struct series_set *set, const struct entry *e)
{
    struct reading_rule rule =
        set->rules ? reading_rules_find(set->rules, e->topic) : (struct reading_rule){0};
    return rule.is_counted || influx_topic_has_prefix(e->topic) ? reading_time(e, &rule)
                                                                : e->wall.ms;
}

/* A word becomes an empty text. */
static struct reading
read_plain_value(const struct series_set *set, struct str text)
{
    uint8_t        room[READING_TEXT_BYTES_MAX];
    struct reading r = {0};
    if (parse_value(set, text, &r.number))
        return r;
    bool is_word = decode_value(STR(""), text, room).kind != READING_END;
    return (struct reading){.text = STR(""), .kind = is_word ? READING_TEXT : READING_END};
}

/* Without statistics, only a written point has types and a time of its own, and no text is kept. */
static void
pass_message_on(struct series_set *set, const struct entry *e, struct str topic)
{
    const struct reading *readings[SERIES_SET_FIELDS_MAX];
    struct reading        plain[SERIES_SET_FIELDS_MAX];
    struct sample         s = {.ms = e->wall.ms};
    memset((void *)readings, 0, set->field_count * sizeof(struct reading *));
    if ((set->rules || influx_topic_has_prefix(e->topic)) && span_has(SPAN_ALL, e->wall.ms)) {
        s = decode_wanted(set, e);
        for (uint32_t i = s.count; i-- > 0;)
            readings[series_field_index(set, s.reading[i].field)] = &s.reading[i];
    } else {
        struct search search;
        search.set     = set;
        search.message = e;
        memset(search.text, 0, set->field_count * sizeof *search.text);
        bool is_valid = body_fields_visit(e->body, note_if_sought, &search);
        for (uint32_t i = 0; is_valid && i < set->field_count; i++) {
            if (search.text[i].p)
                plain[i] = read_plain_value(set, search.text[i]);
            readings[i] = search.text[i].p ? &plain[i] : NULL;
        }
    }
    if (series_has_time(set, s.ms, s.ns))
        set->on_sample(set->ctx, topic, &s, readings);
}

bool
series_add(struct series_set *set, const struct entry *e)
{
    const struct entry stored = restore_topic(set, e);
    if (set->on_sample) {
        pass_message_on(set, &stored, e->topic);
        return set->outcome == SERIES_OK;
    }
    double              values[SERIES_SET_FIELDS_MAX];
    const uint32_t      count = set->field_count;
    const struct sample time  = {.ms = series_find_values(set, &stored, values)};
    CHECK(set->field_count == count);
    if (!span_has(set->range, time.ms))
        return set->outcome == SERIES_OK;
    series_add_values(set, e->topic, &time, values);
    if (set->need == NEEDS_ALL && set->topic_count == 0 &&
        set->named_field_count < SERIES_NAMED_FIELDS_MAX && visit_fields(set, e->body, NULL, NULL))
        visit_fields(set, e->body, name_if_value, set);
    return set->outcome == SERIES_OK;
}

/* ---- the end ---- */

static void
free_topic(struct series_set *set, struct series_topic *t)
{
    for (uint32_t i = 0; t->field && i < set->field_count; i++)
        mem_free(t->field[i].points.at);
    mem_free(t->field);
    mem_free((void *)(uintptr_t)t->name.p);
}

void
series_clear(struct series_set *set)
{
    for (uint32_t i = 0; i < set->topic_count; i++)
        free_topic(set, &set->topic[i]);
    for (uint32_t i = 0; i < set->named_field_count; i++)
        free_topic(set, &set->named_field[i]);
    set->outcome     = SERIES_OK;
    set->topic_count = set->named_field_count = set->point_count = 0;
    set->message_count = set->value_count = 0;
}

void
series_fini(struct series_set *set)
{
    series_clear(set);
    mem_free(set->topic);
    mem_free(set->grid.zone);
    decoder_fini(&set->decoder);
    blob_drop(set->rules);
}
