#include "history/store/field_types.h"

#include "base/mem.h"
#include "history/decode/line_protocol.h"

enum { FIELDS_MAX = 2 * STATISTICS_SERIES_MAX }; /* further fields take any type */
enum { TYPE_COUNT = READING_TEXT + 1, MEASUREMENT_LEVELS = 4 };

#define WEEK_MS (7 * DAY_MS)
#define MONDAY_MS (4 * DAY_MS) /* the first one of 1970 */

struct field_type {
    struct span days[TYPE_COUNT];
};

static uint64_t
hash_measurement(struct str topic)
{
    size_t end = 0;
    for (int i = 0; i < MEASUREMENT_LEVELS && end < topic.n; i++)
        end += 1 + str_index(str_cut(topic, end + 1, topic.n), '/');
    return hash64(str_cut(topic, 0, end)) * UINT64_C(0x9e3779b97f4a7c15);
}

static void
add_days(struct statistics *st, uint64_t hash, enum reading_kind kind, struct span days)
{
    struct field_type *f = map_get(&st->field_types, hash);
    if (!f && st->field_types.count < FIELDS_MAX) {
        f = mem_new(sizeof *f);
        for (int i = 0; i < TYPE_COUNT; i++)
            f->days[i] = SPAN_NONE;
        map_add(&st->field_types, hash, f);
    }
    if (f)
        f->days[kind] = span_hull(f->days[kind], days);
}

void
field_types_note(struct statistics *st, const struct kept_topic *t, const struct field_kinds *k)
{
    if (!st->has_field_types || !influx_topic_has_prefix(t->name))
        return;
    unsigned kinds = k->kinds | (k->kinds & KIND_LONG ? KIND_INTEGER : 0);
    for (enum reading_kind kind = READING_NUMBER; kind <= READING_TEXT; kind++)
        if (kinds & 1u << kind)
            add_days(st, hash_measurement(t->name) + hash64(k->field), kind, k->days);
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
    if (!st->has_field_types) {
        st->has_field_types = true;
        TOPICS_EACH (t, st)
            KINDS_EACH (k, t)
                field_types_note(st, t, k);
    }
    uint64_t measurement = hash_measurement(p->topic);
    int64_t  monday_ms = time_floor(time_index(p->time_ns, MS_NS) - MONDAY_MS, WEEK_MS) + MONDAY_MS;
    const struct span  week    = {monday_ms, monday_ms + WEEK_MS};
    enum types_verdict verdict = TYPES_KNOWN;
    for (const struct offered_field *own = p->field; own < p->field + p->field_count; own++) {
        const struct field_type *f = map_get(&st->field_types, measurement + hash64(own->path));
        if (f && span_meets(f->days[own->kind], week))
            continue;
        verdict = TYPES_NEW;
        for (int kind = 0; f && kind < TYPE_COUNT; kind++)
            if (span_meets(f->days[kind], week)) {
                if (why)
                    explain_conflict(p, own, kind, why);
                return TYPES_CONFLICT;
            }
    }
    return verdict;
}

void
field_types_reserve(struct statistics *st, const struct offered_point *p)
{
    uint64_t          measurement = hash_measurement(p->topic);
    const struct span day         = span_around(time_index(p->time_ns, MS_NS), DAY_MS);
    for (const struct offered_field *own = p->field; own < p->field + p->field_count; own++)
        add_days(st, measurement + hash64(own->path), own->kind, day);
}
