#include "history/series/feed.h"

#include "base/mem.h"
#include "history/series/meter.h"

static uint32_t
find_field(const struct series_query *q, struct str path)
{
    uint8_t          room[FIELD_PATH_BYTES_MAX];
    const struct str name = q->match == MATCH_FLAT_NAME ? body_field_flatten(path, room) : path;
    for (uint32_t i = 0; i < q->field_count; i++)
        if (q->match == MATCH_ANY || str_eq(name, q->field[i]))
            return i;
    return SERIES_NO_FIELD;
}

static bool
has_field(const void *query, struct str path)
{
    return find_field(query, path) != SERIES_NO_FIELD;
}

uint32_t
feed_find_field(const struct feed *f, struct str path)
{
    path = path.n > 0 ? path : STR("");
    return !f->renames || renames_follow(f->renames, &f->leg, &path, has_field, f->query)
               ? find_field(f->query, path)
               : SERIES_NO_FIELD;
}

bool
feed_counts_messages(const struct feed *f)
{
    return f->query->need == NEEDS_ALL &&
           (!f->renames || renames_follow(f->renames, &f->leg, &(struct str){0}, NULL, NULL));
}

struct rename_effect
feed_find_effect(const struct feed *f, struct str path)
{
    struct str shown = path = path.n > 0 ? path : STR("");
    return f->renames && renames_follow(f->renames, &f->leg, &shown, has_field, f->query)
               ? renames_find_effect(f->renames, &f->leg, path, shown)
               : (struct rename_effect){1, 0};
}

bool
feed_mixes_units(const struct feed *f, struct str path, int64_t last_ms)
{
    struct feed later    = *f;
    later.leg.times.from = last_ms;
    return last_ms >= f->leg.times.until &&
           feed_find_field(&later, path) == feed_find_field(f, path) &&
           feed_find_effect(&later, path).factor != feed_find_effect(f, path).factor;
}

static void
feed_renamed_sample(const struct feed *f, const struct sample *s, const struct reading **readings)
{
    struct reading *scaled = NULL;
    for (uint32_t i = 0; i < f->query->field_count; i++) {
        const struct reading *r = readings[i];
        double factor = r && reading_is_number(r) ? feed_find_effect(f, r->field).factor : 1;
        if (!r || factor == 1)
            continue;
        scaled      = scaled ? scaled : mem_new(f->query->field_count * sizeof *scaled);
        scaled[i]   = (struct reading){r->field, .number = meter_scale(reading_number(r), factor),
                                       .kind = READING_NUMBER};
        readings[i] = &scaled[i];
    }
    f->fold->on_sample(f->fold->ctx, f, s, readings);
    mem_free(scaled);
}

/* Points with the same time may have different fields, and become one sample, as in InfluxDB.  Of
 * two fields with one name, the first counts. */
void
feed_samples(const struct feed *f, const struct sample *samples, size_t count)
{
    const struct reading *readings[SERIES_NO_FIELD + 1];
    uint32_t              field[DECODED_READINGS_MAX]; /* of each reading of `before` */
    const struct sample  *before = NULL, *end = samples + count;
    bool                  counts_messages = feed_counts_messages(f), has_readings = false;
    struct span           day         = SPAN_NONE;
    bool                  is_left_out = false; /* that day */
    for (const struct sample *s = samples; s < end && !f->fold->is_stopped; s++) {
        if (f->query->leaves_out && !span_has(day, s->ms)) {
            day         = span_around(s->ms, DAY_MS);
            is_left_out = feed_leaves_out(f, s->ms);
        }
        if (is_left_out || !feed_has_time(f, s->ms, s->ns))
            continue;
        if (counts_messages && !s->is_point) {
            static const struct series_sum one = {.field = SERIES_MESSAGES, .values.count = 1};
            feed_sum(f, STR(""), &one);
        }
        if (!has_readings)
            memset((void *)readings, 0, f->query->field_count * sizeof(struct reading *));
        for (uint32_t i = s->count; i-- > 0;) {
            const struct reading *r = &s->reading[i];
            if (!before || i >= before->count || !block_shares_field(r, &before->reading[i]))
                field[i] = feed_find_field(f, r->field);
            readings[r->is_hidden ? SERIES_NO_FIELD : field[i]] = r;
            has_readings |= !r->is_hidden;
        }
        before = s;
        if (s + 1 < end && s[1].is_point && s[1].ms == s->ms && s[1].ns == s->ns)
            continue;
        if (has_readings && f->renames)
            feed_renamed_sample(f, s, readings);
        else if (has_readings || f->query->probe == PROBE_NEWEST)
            f->fold->on_sample(f->fold->ctx, f, s, readings);
        has_readings = false;
    }
}

void
feed_sum(const struct feed *f, struct str path, const struct series_sum *sum)
{
    struct series_sum scaled;
    double            factor =
        f->renames && sum->field != SERIES_MESSAGES ? feed_find_effect(f, path).factor : 1;
    if (factor != 1) {
        scaled          = *sum;
        double *value[] = {&scaled.values.min,  &scaled.values.max,  &scaled.values.sum,
                           &scaled.values.last, &scaled.shape.first, &scaled.shape.average};
        for (size_t i = 0; i < sizeof value / sizeof *value; i++)
            *value[i] = meter_scale(*value[i], factor);
        sum = &scaled;
    }
    if (!f->fold->is_stopped)
        f->fold->on_sum(f->fold->ctx, f, sum);
}

void
feed_name(const struct feed *f, struct str path, unsigned kinds)
{
    const unsigned whole = KIND_INTEGER | KIND_LONG | KIND_BOOLEAN;
    struct str     shown = path = path.n > 0 ? path : STR("");
    if (f->renames && !renames_follow(f->renames, &f->leg, &shown, NULL, NULL))
        return;
    if (f->renames && (kinds & whole) &&
        renames_find_effect(f->renames, &f->leg, path, shown).factor != 1)
        kinds = (kinds & ~whole) | KIND_NUMBER;
    f->fold->on_name(f->fold->ctx, f->leg.to, shown, kinds);
}
