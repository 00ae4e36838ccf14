#include "history/store/field_types.h"

#include "base/mem.h"
#include "history/decode/line_protocol.h"

enum { ENTRIES_MAX = 5 * STATISTICS_SERIES_MAX }; /* beyond that, the table begins again */
enum { TYPE_COUNT = READING_TEXT + 1, MEASUREMENT_LEVELS = 4 };
/* An entry has a bit for each type, and one for a week whose readings have all been searched. */
enum { IS_SEARCHED = 1 << TYPE_COUNT, ALL_TYPES = IS_SEARCHED - 1 };

#define WEEK_MS (7 * DAY_MS)
#define MONDAY_MS (4 * DAY_MS) /* the first one of 1970 */
#define SPREAD UINT64_C(0x9e3779b97f4a7c15)

/* ---- the table ---- */

static unsigned
get_bits(const struct statistics *st, uint64_t hash)
{
    const unsigned *entry = map_get(&st->field_types, hash);
    return entry ? *entry : 0;
}

static void
add_bits(struct statistics *st, uint64_t hash, unsigned bits)
{
    unsigned *entry = map_get(&st->field_types, hash);
    if (!entry) {
        entry = mem_new(sizeof *entry);
        map_add(&st->field_types, hash, entry);
    }
    *entry |= bits;
}

static struct str
cut_measurement(struct str topic)
{
    size_t end = 0;
    for (int i = 0; i < MEASUREMENT_LEVELS && end < topic.n; i++)
        end += 1 + str_index(str_cut(topic, end + 1, topic.n), '/');
    return str_cut(topic, 0, end);
}

/* The key of a field is this hash plus that of its path.  For one week, add hash_week(). */
static uint64_t
hash_measurement(struct str topic)
{
    return hash64(cut_measurement(topic)) * SPREAD;
}

static int64_t
find_monday_ms(int64_t ms)
{
    return time_floor(ms - MONDAY_MS, WEEK_MS) + MONDAY_MS;
}

static uint64_t
hash_week(int64_t ms)
{
    return (uint64_t)(find_monday_ms(ms) / DAY_MS) * SPREAD;
}

static unsigned
find_types_of_note(const struct field_kinds *k)
{
    return (k->kinds | (k->kinds & KIND_LONG ? KIND_INTEGER : 0)) & ALL_TYPES;
}

static void
add_type(struct statistics *st, uint64_t field, enum reading_kind kind, int64_t ms)
{
    add_bits(st, field, 1u << kind);
    add_bits(st, field + hash_week(ms), 1u << kind);
}

void
field_types_note(struct statistics *st, const struct kept_topic *t, const struct reading *r,
                 int64_t ms)
{
    if (st->has_field_types && st->field_types.count <= ENTRIES_MAX &&
        influx_topic_has_prefix(t->name) && r->kind != READING_END)
        add_type(st, hash_measurement(t->name) + hash64(r->field), r->kind, ms);
}

void
field_types_forget(struct statistics *st)
{
    size_t at = 0;
    for (void *f; (f = map_next(&st->field_types, &at));)
        mem_free(f);
    map_fini(&st->field_types);
    st->field_types     = (struct map){0};
    st->has_field_types = false;
}

/* ---- searching a week ---- */

/* Returns the types that the topic's field has in these days, but stops at one of `enough`.  Bare
 * rows stand for all of the note's types of numbers. */
static unsigned
search_topic(struct statistics *st, const struct kept_topic *t, const struct field_kinds *k,
             struct span days, unsigned enough)
{
    struct scan scan  = kinds_begin_scan(k, days);
    unsigned    types = 0;
    while (!(types & enough) && scan_next(st, t, &scan))
        for (const struct sample *s = scan.samples.at; s < scan.samples.at + scan.samples.count;
             s++)
            if (s->count > 0 && !(t->stale && repair_is_deleted(st, t->name, s)))
                types |= 1u << s->reading->kind & ALL_TYPES;
    scan_fini(&scan);
    const struct kept_series *series = t->stale ? NULL : catalog_series(st, t, k->field);
    for (int64_t ms = days.from; series && types == 0 && ms < days.until; ms += DAY_MS) {
        struct summary hour[HOURS_A_DAY];
        rows_get_day(st, series, time_index(ms, DAY_MS), hour);
        for (int i = 0; i < HOURS_A_DAY; i++)
            types |= hour[i].count > 0 ? find_types_of_note(k) & ~(unsigned)KIND_TEXT : 0;
    }
    return types;
}

/* Adds to the known types of the week, until it finds the field's own. */
static unsigned
search_week(struct statistics *st, const struct offered_point *p, const struct offered_field *field,
            unsigned types)
{
    const struct str  measurement = cut_measurement(p->topic);
    const int64_t     monday_ms   = find_monday_ms(time_index(p->time_ns, MS_NS));
    const struct span week        = {monday_ms, monday_ms + WEEK_MS};
    const unsigned    own         = 1u << field->kind;
    TOPICS_EACH (t, st) {
        if (!str_starts(t->name, measurement) || cut_measurement(t->name).n != measurement.n)
            continue;
        const struct field_kinds *k       = kinds_find(st, t, field->path);
        const unsigned            further = k ? find_types_of_note(k) & ~types : 0;
        const bool                is_one  = (further & (further - 1)) == 0;
        if (further != 0 && span_meets(k->days, week))
            types |= search_topic(st, t, k, span_common(k->days, week), is_one ? further : own);
        if (types & own)
            return types;
    }
    return types | IS_SEARCHED;
}

/* ---- judging ---- */

static void
explain_conflict(const struct offered_point *p, const struct offered_field *field, int other_kind,
                 struct buf *why)
{
    static const char *const names[TYPE_COUNT] = {"float", "integer", "boolean", "string"};
    uint8_t                  name_room[FIELD_PATH_BYTES_MAX], room[TOPIC_BYTES_MAX];
    struct influx_key        key;
    CHECK(influx_topic_parse(p->topic, room, &key));
    const struct str name = body_field_flatten(field->path, name_room);
    buf_sayf(why, "field type conflict: input field \"");
    line_append_printable(why, name);
    buf_sayf(why, "\" on measurement \"");
    line_append_printable(why, key.measurement);
    buf_sayf(why, "\" is type %s, already exists as type %s", names[field->kind],
             names[other_kind]);
}

enum types_verdict
field_types_judge(struct statistics *st, const struct offered_point *p, struct buf *why)
{
    if (!st->has_field_types || (st->field_types.count > ENTRIES_MAX && !why)) {
        field_types_forget(st);
        st->has_field_types = true;
        TOPICS_EACH (t, st)
            KINDS_EACH (k, t)
                if (influx_topic_has_prefix(t->name))
                    add_bits(st, hash_measurement(t->name) + hash64(k->field),
                             find_types_of_note(k));
    }
    const uint64_t     measurement = hash_measurement(p->topic);
    const uint64_t     week        = hash_week(time_index(p->time_ns, MS_NS));
    enum types_verdict verdict     = TYPES_KNOWN;
    for (const struct offered_field *f = p->field; f < p->field + p->field_count; f++) {
        const uint64_t field = measurement + hash64(f->path);
        const unsigned own   = 1u << f->kind;
        unsigned       types = get_bits(st, field + week);
        if (!(types & (own | IS_SEARCHED)) && (get_bits(st, field) & ~own)) {
            types = search_week(st, p, f, types);
            add_bits(st, field + week, types);
        }
        if (types & own)
            continue;
        if (types & ALL_TYPES) {
            if (why)
                explain_conflict(p, f, __builtin_ctz(types), why);
            return TYPES_CONFLICT;
        }
        verdict = TYPES_NEW;
    }
    return verdict;
}

void
field_types_reserve(struct statistics *st, const struct offered_point *p)
{
    const uint64_t measurement = hash_measurement(p->topic);
    for (const struct offered_field *f = p->field; f < p->field + p->field_count; f++)
        add_type(st, measurement + hash64(f->path), f->kind, time_index(p->time_ns, MS_NS));
}
