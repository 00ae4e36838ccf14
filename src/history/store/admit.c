#include "history/store/admit.h"

#include "core/types/types_text.h"
#include "history/store/field_types.h"
#include "history/store/kinds.h"
#include "history/store/outdated.h"

enum verdict {
    ADMITTED,
    TOO_MANY_TEXTS, /* this and the next refuse only texts */
    NO_ROOM_FOR_TEXTS,
    OTHER_TYPE, /* from here on, the whole point is refused */
    TOO_OLD,
    BARE_HOUR,
    TOO_MANY_FIELDS, /* from here on, a limit is the cause */
    TOO_MANY_SERIES,
    DISK_FILLED,
    DISK_CROWDED,
};

/* Without the readings of a row, nobody can tell whether a point adds to it or replaces one.  A
 * row that waits for a repair still counts removed readings, so it says nothing. */
static bool
is_bare(struct statistics *st, struct kept_topic *t, int64_t ms)
{
    if (ms >= st->state.closed_until_ms || !outdated_check_rows(st, t, ms))
        return false;
    for (const struct kept_series *s = t->messages.next; s; s = s->next)
        if (s->is_bare && !repair_is_due_for(s, span_around(ms, HOUR_MS)))
            return true;
    return false;
}

/* Only numbers get series. */
static uint32_t
count_new_fields(const struct statistics *st, const struct kept_topic *t,
                 const struct offered_point *p)
{
    const struct kept_series *expected = t ? t->messages.next : NULL;
    uint32_t                  count    = 0;
    for (uint32_t i = 0; i < p->field_count; i++) {
        if (p->field[i].kind == READING_TEXT)
            continue;
        if (t && (!expected || !str_eq(expected->field, p->field[i].path)))
            expected = catalog_series(st, t, p->field[i].path);
        count += !expected;
        expected = expected ? expected->next : NULL;
    }
    return count;
}

/* A point gets all its series or none. */
static enum verdict
reserve_series(struct statistics *st, const struct kept_topic *t, const struct offered_point *p)
{
    uint32_t count = count_new_fields(st, t, p);
    if (t && count == 0)
        return ADMITTED;
    if (t && t->field_count + count > STATISTICS_FIELDS_MAX)
        return TOO_MANY_FIELDS;
    if (!families_have_room(st, p->topic, count + !t) || !catalog_admit_topic(st, p->topic))
        return TOO_MANY_SERIES;
    for (const struct offered_field *f = p->field; f < p->field + p->field_count; f++)
        if (f->kind != READING_TEXT && !catalog_admit(st, p->topic, f->path, STATISTICS_FIELDS_MAX))
            return TOO_MANY_SERIES;
    return ADMITTED;
}

/* Queries find a text only through the note of its field, and only in a block. */
static enum verdict
reserve_texts(struct statistics *st, struct kept_topic *t, const struct offered_point *p)
{
    enum verdict verdict = ADMITTED;
    for (const struct offered_field *f = p->field; f < p->field + p->field_count; f++) {
        if (f->kind == READING_TEXT && forecast_has_no_room(st, t))
            return NO_ROOM_FOR_TEXTS;
        if (f->kind == READING_TEXT && !kinds_admit(st, t, f->path))
            verdict = TOO_MANY_TEXTS;
    }
    return verdict;
}

static enum verdict
admit_point(struct statistics *st, const struct offered_point *p)
{
    int64_t            ms = time_index(p->time_ns, MS_NS);
    struct kept_topic *t  = catalog_topic(st, p->topic);
    if (!(t ? t->rule : reading_rules_find(st->settings.rules, p->topic)).is_counted)
        return ADMITTED;
    if (ms < trim_kept_from(st, t, p->topic))
        return TOO_OLD;
    const struct owner *owner = t ? t->owner : owners_find(st, p->topic);
    if (owner && owner->fills_disk)
        return DISK_FILLED;
    if (owner && owner->fills_free_space && p->is_packed)
        return DISK_CROWDED;
    if (t && is_bare(st, t, ms))
        return BARE_HOUR;
    enum types_verdict types   = field_types_judge(st, p, NULL);
    enum verdict       verdict = types == TYPES_CONFLICT ? OTHER_TYPE : reserve_series(st, t, p);
    if (verdict != ADMITTED)
        return verdict;
    if (types == TYPES_NEW)
        field_types_reserve(st, p);
    return reserve_texts(st, t ? t : catalog_topic(st, p->topic), p);
}

/* Telegraf looks for the words "points beyond retention policy". */
static void
explain_verdict(struct statistics *st, const struct offered_point *p, enum verdict verdict,
                struct buf *out)
{
    char time[WALL_TEXT_BYTES];
    wall_text((struct wall){time_index(p->time_ns, MS_NS)}, time);
    switch (verdict) {
    case ADMITTED:
    case DISK_CROWDED:
        break;
    case TOO_MANY_TEXTS:
        buf_sayf(out,
                 "'%.*s' keeps its numbers, but no strings in new fields, because a topic may have "
                 "%d fields, and all topics %d: use the same names in each line",
                 STR_ARG(p->topic), TOPIC_NOTES_MAX, NOTES_MAX);
        break;
    case NO_ROOM_FOR_TEXTS:
        buf_sayf(out,
                 "'%.*s' keeps the sums of its numbers, but no strings, because the statistics "
                 "have no room for single readings: see 'hearsay status'",
                 STR_ARG(p->topic));
        break;
    case TOO_OLD:
        buf_sayf(out,
                 "points beyond retention policy: %s is older than the option statistics allows; "
                 "check the parameter precision",
                 time);
        break;
    case BARE_HOUR:
        buf_sayf(out,
                 "points beyond retention policy: '%.*s' has only sums left of the hour of %s; "
                 "replace the whole hour with 'hearsay import --history --database'",
                 STR_ARG(p->topic), time);
        break;
    case OTHER_TYPE:
        (void)field_types_judge(st, p, out);
        break;
    case TOO_MANY_FIELDS:
        buf_sayf(out, "'%.*s' would have more than %d fields: use the same names in each line",
                 STR_ARG(p->topic), STATISTICS_FIELDS_MAX);
        break;
    case TOO_MANY_SERIES:
        buf_sayf(out, "max-series-per-database limit exceeded: '%.*s' gets no new series, because ",
                 STR_ARG(p->topic));
        families_explain_limit(st, p->topic, out);
        break;
    case DISK_FILLED:
        buf_sayf(out,
                 "the database is full: " STATISTICS_FILE " takes three quarters of its file "
                 "system, and '%.*s#' exceeds its share. Use a larger disk, delete series, or set "
                 "a shorter time for statistics in a [topic] section",
                 STR_ARG(owners_prefix(p->topic)));
        break;
    }
}

void
statistics_admit(struct statistics *st, struct offer *offer)
{
    if (!st->db)
        return;
    for (struct offered_point *p = offer->point; p < offer->point + offer->count; p++) {
        const uint64_t refused = st->refused;
        enum verdict   verdict = admit_point(st, p);
        st->refused            = refused; /* the caller counts the whole point */
        if (st->error != ERR_OK) /* the statistics pause, and the log keeps the points for them */
            break;
        offer->lacks_room = verdict == DISK_CROWDED;
        if (offer->lacks_room)
            break;
        p->is_refused = verdict >= OTHER_TYPE;
        offer->over_limit_count += verdict >= TOO_MANY_FIELDS ? p->field_count : 0;
        if (offer->refusal.n == 0)
            explain_verdict(st, p, verdict, &offer->refusal);
    }
    (void)keeper_settle(st);
}
