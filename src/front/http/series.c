/* series.c - see series.h. */
#include "front/http/series.h"

#include "base/mem.h"
#include "front/http/body_fields.h"
#include "front/render.h"

enum { POINTS_PER_WRITE = 512 };

struct series_point {
    int64_t     step;
    struct wall last_time;
    double      min, max, sum, last;
    uint64_t    count;
};

/* ---- adding ---- */

/* Returns NULL if the name is new and the sorted list is full. */
static struct series *
find_or_add_name(struct series *list, uint32_t *count, uint32_t count_max, struct str name)
{
    uint32_t low = 0, high = *count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        int      order  = str_compare(list[middle].name, name);
        if (order == 0)
            return &list[middle];
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (*count == count_max)
        return NULL;
    memmove(&list[low + 1], &list[low], (*count - low) * sizeof *list);
    ++*count;
    list[low] = (struct series){.name = {memcpy(mem_new(name.n + 1), name.p, name.n), name.n}};
    return &list[low];
}

static struct series_point *
find_or_add_point(struct series *s, int64_t step)
{
    uint32_t low = 0, high = s->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (s->point[middle].step == step)
            return &s->point[middle];
        if (s->point[middle].step < step)
            low = middle + 1;
        else
            high = middle;
    }
    if (s->count == s->cap) {
        s->cap   = 2 * s->cap + 16;
        s->point = mem_resize(s->point, s->cap * sizeof *s->point);
    }
    memmove(&s->point[low + 1], &s->point[low], (s->count - low) * sizeof *s->point);
    s->count++;
    s->point[low] = (struct series_point){.step = step};
    return &s->point[low];
}

static void
note_field(void *ctx, struct str path, struct str text)
{
    struct series_set *set = ctx;
    double             value;
    if (set->seen_field_count < SERIES_FIELDS_MAX && body_field_parse(text, &value))
        find_or_add_name(set->seen_field, &set->seen_field_count, SERIES_FIELDS_MAX, path);
}

enum series_outcome
series_add(struct series_set *set, const struct entry *e)
{
    double value;
    if (!body_field_find(e->body, set->field, &value)) {
        set->skipped++;
        if (set->topic_count == 0 && body_fields_visit(e->body, NULL, NULL))
            body_fields_visit(e->body, note_field, set);
        return SERIES_OK;
    }
    struct series *s = find_or_add_name(set->topic, &set->topic_count, SERIES_TOPICS_MAX, e->topic);
    if (!s)
        return SERIES_TOO_MANY_TOPICS;
    struct series_point *p      = find_or_add_point(s, series_step_of(e->wall, set->step_ms));
    bool                 is_new = p->count++ == 0;
    p->sum += value;
    if (is_new || value < p->min)
        p->min = value;
    if (is_new || value > p->max)
        p->max = value;
    if (is_new || e->wall.ms >= p->last_time.ms) {
        p->last      = value;
        p->last_time = e->wall;
    }
    set->point_count += is_new;
    return set->point_count > SERIES_POINTS_MAX ? SERIES_TOO_MANY_POINTS : SERIES_OK;
}

void
series_fini(struct series_set *set)
{
    for (uint32_t i = 0; i < set->topic_count; i++) {
        mem_free((void *)(uintptr_t)set->topic[i].name.p);
        mem_free(set->topic[i].point);
    }
    for (uint32_t i = 0; i < set->seen_field_count; i++)
        mem_free((void *)(uintptr_t)set->seen_field[i].name.p);
}

/* ---- writing ---- */

/* Rounding errors of the sum must not carry the mean beyond the extremes. */
static double
compute_mean(const struct series_point *p)
{
    double mean = p->sum / (double)p->count;
    if (mean < p->min)
        return p->min;
    return mean > p->max ? p->max : mean;
}

/* Quotes as in RFC 4180.  Some spreadsheets also begin a cell after a semicolon, even between
 * quotes, and some ignore blanks before a formula. */
static void
write_csv_topic(struct buf *out, struct str topic)
{
    bool needs_quotes = str_holds(topic, STR(",")) || str_holds(topic, STR("\""));
    bool begins_cell  = true;
    render(out, needs_quotes ? STR("\"") : STR(""));
    for (size_t i = 0; i < topic.n; i++) {
        uint8_t c = topic.p[i];
        if (begins_cell && (c == '=' || c == '-' || c == '@')) /* no topic contains a '+' */
            render(out, STR("'"));
        render(out, c == '"' ? STR("\"\"") : str_cut(topic, i, i + 1));
        begins_cell = c == ';' || (begins_cell && (c == ' ' || c == '"'));
    }
    render(out, needs_quotes ? STR("\"") : STR(""));
}

static void
write_next_point(const struct series_set *set, struct buf *out)
{
    const struct series       *s = &set->topic[set->written_topic];
    const struct series_point *p = &s->point[set->written_point];
    char                       time[WALL_TEXT_BYTES];
    wall_text((struct wall){p->step * set->step_ms}, time);
    if (set->is_csv) {
        buf_sayf(out, "%s,", time);
        write_csv_topic(out, s->name);
        buf_sayf(out, ",%.15g,%.15g,%.15g,%.15g,%llu\r\n", p->min, compute_mean(p), p->max, p->last,
                 (unsigned long long)p->count);
        return;
    }
    if (set->written_point == 0) {
        render(out, set->written_topic > 0 ? STR(",{\"topic\":") : STR("{\"topic\":"));
        render_text(out, s->name);
        render(out, STR(",\"points\":["));
    }
    buf_sayf(out,
             "{\"time\":\"%s\",\"min\":%.15g,\"mean\":%.15g,\"max\":%.15g,\"last\":%.15g,"
             "\"count\":%llu}",
             time, p->min, compute_mean(p), p->max, p->last, (unsigned long long)p->count);
    render(out, set->written_point + 1 < s->count ? STR(",") : STR("]}"));
}

static void
write_json_end(const struct series_set *set, struct buf *out)
{
    render(out, STR("],\"skipped\":"));
    render_u64(out, set->skipped);
    if (set->topic_count > 0)
        return;
    render(out, STR(",\"fields\":["));
    for (uint32_t i = 0; i < set->seen_field_count; i++) {
        render(out, i > 0 ? STR(",") : STR(""));
        render_text(out, set->seen_field[i].name);
    }
    render(out, STR("]"));
}

bool
series_write(struct series_set *set, struct buf *out)
{
    if (set->written_topic == 0 && set->written_point == 0)
        render(out,
               set->is_csv ? STR("time,topic,min,mean,max,last,count\r\n") : STR("\"series\":["));
    for (uint32_t i = 0; set->written_topic < set->topic_count; i++) {
        if (i == POINTS_PER_WRITE)
            return false;
        write_next_point(set, out);
        if (++set->written_point == set->topic[set->written_topic].count) {
            set->written_topic++;
            set->written_point = 0;
        }
    }
    if (!set->is_csv)
        write_json_end(set, out);
    return true;
}
