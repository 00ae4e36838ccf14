#include "history/series/chart.h"

#include "base/mem.h"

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

bool
chart_has_topic(const struct chart *c, struct str name)
{
    uint32_t index = find_name(c->topic, c->topic_count, name);
    return index < c->topic_count && str_eq(c->topic[index].name, name);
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

void
chart_add(struct chart *c, struct str topic, uint32_t field, int64_t ms,
          const struct summary *values)
{
    struct series_topic *t = find_or_add_name(c->topic, &c->topic_count, SERIES_TOPICS_MAX, topic);
    if (!t) {
        c->has_too_many_topics = c->fold.is_stopped = true;
        return;
    }
    if (!t->field)
        t->field = mem_new(c->field_count * sizeof *t->field);
    struct series_points *list     = &t->field[field];
    int64_t               start_ms = grid_step_at(&c->grid, ms).from;
    uint32_t              index    = find_point(list->at, list->count, start_ms);
    if (index == list->count || list->at[index].start_ms != start_ms) {
        if (list->count == list->cap) {
            c->fold.bytes += (list->cap + 2) * sizeof *list->at;
            series_fold_take_room(&c->fold);
            list->cap = 2 * list->cap + 2;
            list->at  = mem_resize(list->at, list->cap * sizeof *list->at);
        }
        memmove(&list->at[index + 1], &list->at[index], (list->count++ - index) * sizeof *list->at);
        list->at[index] = (struct series_point){.start_ms = start_ms};
        c->fold.is_stopped |=
            ++c->point_count > SERIES_POINTS_MAX || list->count > SERIES_LENGTH_MAX;
    }
    summary_merge(&list->at[index].values, values);
    c->value_count += values->count;
}

static void
on_sample(void *chart, const struct feed *feed, const struct sample *s,
          const struct reading *const *readings)
{
    for (uint32_t i = 0; i < feed->query->field_count; i++)
        if (readings[i] && reading_is_number(readings[i])) {
            struct summary one = summary_of(reading_number(readings[i]), s->ms);
            one.last_ns        = s->ns;
            chart_add(chart, feed->leg.to, i, s->ms, &one);
        }
}

static void
on_sum(void *chart, const struct feed *feed, const struct series_sum *sum)
{
    if (sum->field == SERIES_MESSAGES)
        ((struct chart *)chart)->message_count += sum->values.count;
    else if (sum->values.count > 0)
        chart_add(chart, feed->leg.to, sum->field, sum->times.from, &sum->values);
    else
        ((struct chart *)chart)->has_cut_rows |= sum->kind == SUM_BARE;
}

static void
on_name(void *chart, struct str topic, struct str path, unsigned kinds)
{
    struct chart *c = chart;
    (void)topic;
    if (!(kinds & (KIND_TEXT | KIND_END)))
        find_or_add_name(c->named_field, &c->named_field_count, SERIES_NAMED_FIELDS_MAX, path);
}

static void
on_clear(void *chart)
{
    chart_clear(chart);
}

void
chart_begin(struct chart *c, const struct series_query *q, struct query_room *room)
{
    chart_clear(c);
    *c = (struct chart){{c, on_sample, on_sum, on_name, on_clear, .room = room},
                        q->field,
                        q->field_count,
                        .grid = q->grid};
}

void
chart_clear(struct chart *c)
{
    for (struct series_topic *t = c->topic; t < c->topic + c->topic_count; t++) {
        for (uint32_t i = 0; i < c->field_count; i++)
            mem_free(t->field[i].at);
        mem_free(t->field);
        mem_free((void *)(uintptr_t)t->name.p);
    }
    for (uint32_t i = 0; i < c->named_field_count; i++)
        mem_free((void *)(uintptr_t)c->named_field[i].name.p);
    c->topic_count = c->named_field_count = c->point_count = 0;
    c->message_count = c->value_count = c->fold.bytes = 0;

    c->has_cut_rows = false;
}

/* Points do not count as messages. */
uint64_t
chart_skipped(const struct chart *c)
{
    uint64_t expected = c->message_count * c->field_count;
    return expected > c->value_count ? expected - c->value_count : 0;
}
