/* families.c - keeps a tag that differs in each line from using up the limit of series.
 *
 * A *family* is the topics below $influx/ that differ only in the values of their tags.  It grows
 * only while it is smaller than the room that is left.  So a first runaway family gets nearly half
 * of the limit, a second one a quarter, and a small family still finds room.  Unlike other series
 * (catalog.c), these are never evicted, because their writer was told that they are kept.
 *
 * The sizes are a cache, which is built from the catalog when a new series asks for room. */
#include "history/store/keeper.h"

#include "base/mem.h"
#include "base/trace.h"
#include "history/decode/influx_topic.h"

enum {
    DATABASE_SERIES_MAX = STATISTICS_SERIES_MAX / 10 * 9, /* the rest is for other databases */
    SUSPECT_TOPICS      = 1000,
};

struct family {
    uint32_t topic_count, series_count; /* a topic that has only texts counts as one series */
    uint32_t widest_tag;                /* 1 + the index of the tag with the most values, or 0 */
};

static uint64_t
hash_family(struct str topic)
{
    uint8_t text[TOPIC_BYTES_MAX];
    size_t  bytes       = 0;
    bool    is_in_value = false;
    for (size_t i = 0; i < topic.n && i < sizeof text; i++) {
        is_in_value = topic.p[i] == '=' || (is_in_value && topic.p[i] != '/');
        text[bytes] = topic.p[i];
        bytes += !is_in_value;
    }
    return hash64((struct str){text, bytes});
}

static struct family *
admit_family(struct statistics *st, uint64_t hash)
{
    struct family *f = map_get(&st->families.by_hash, hash);
    if (!f) {
        f = mem_new(sizeof *f);
        map_add(&st->families.by_hash, hash, f);
    }
    return f;
}

/* The table also has an entry for each whole database. */
static struct family *
grow_family(struct statistics *st, struct str topic, bool is_new_topic, uint32_t series_count)
{
    struct family *f = admit_family(st, hash_family(topic));
    admit_family(st, ~hash64(owners_prefix(topic)))->series_count += series_count;
    f->topic_count += is_new_topic;
    f->series_count += series_count;
    st->families.series_count += series_count;
    if (f->series_count > st->families.largest_count)
        st->families.largest_count = f->series_count;
    return f;
}

static struct family *
find_family(struct statistics *st, struct str topic)
{
    if (!st->families.is_built)
        TOPICS_EACH (t, st)
            if (influx_topic_has_prefix(t->name))
                grow_family(st, t->name, true, t->field_count > 0 ? t->field_count : 1);
    st->families.is_built = true;
    return map_get(&st->families.by_hash, hash_family(topic));
}

void
families_forget(struct statistics *st)
{
    size_t at = 0;
    for (void *f; (f = map_next(&st->families.by_hash, &at));)
        mem_free(f);
    map_fini(&st->families.by_hash);
    st->families = (struct families){0};
}

static uint32_t
find_widest_tag(struct statistics *st, uint64_t family)
{
    struct map values                 = {0};
    uint32_t   count[INFLUX_TAGS_MAX] = {0}, widest = 0;
    TOPICS_EACH (t, st) {
        uint8_t           room[TOPIC_BYTES_MAX];
        struct influx_key key;
        if (hash_family(t->name) != family || !influx_topic_parse(t->name, room, &key))
            continue;
        for (uint32_t i = 0; i < key.tag_count; i++) {
            uint64_t hash = hash64(key.tag[i].value) + i;
            if (map_get(&values, hash))
                continue;
            map_add(&values, hash, t);
            count[i]++;
            widest = count[i] > count[widest] ? i : widest;
        }
    }
    map_fini(&values);
    return widest;
}

/* Returns false if no tag is to blame. */
static bool
blame_tag(struct statistics *st, struct str topic, struct buf *out)
{
    struct family    *f = find_family(st, topic);
    uint8_t           room[TOPIC_BYTES_MAX];
    struct influx_key key;
    if (!f || f->topic_count < SUSPECT_TOPICS || !influx_topic_parse(topic, room, &key))
        return false;
    if (f->widest_tag == 0)
        f->widest_tag = 1 + find_widest_tag(st, hash_family(topic));
    if (f->widest_tag > key.tag_count)
        return false;
    buf_sayf(out, "the measurement '");
    influx_topic_add_name(out, key.measurement);
    buf_sayf(out, "' has %u of the %d possible series, and its tag '", f->series_count,
             STATISTICS_SERIES_MAX);
    influx_topic_add_name(out, key.tag[f->widest_tag - 1].key);
    buf_sayf(out, "' has the most values. If that tag differs in each line, write it as a field or "
                  "name it in the option influx-drop-tags, and remove its series with 'hearsay "
                  "delete'");
    return true;
}

void
families_explain_limit(struct statistics *st, struct str topic, struct buf *out)
{
    if (!blame_tag(st, topic, out))
        buf_sayf(out, "the limit of %d series is nearly reached; remove some with 'hearsay delete'",
                 STATISTICS_SERIES_MAX);
}

bool
families_have_room(struct statistics *st, struct str topic, uint32_t count)
{
    const struct family *f        = find_family(st, topic);
    const struct family *database = map_get(&st->families.by_hash, ~hash64(owners_prefix(topic)));
    const uint32_t       needed   = (f ? f->series_count : 0) + 2 * count;
    return owners_have_room(st, topic, OWNED_SERIES, count) &&
           (database ? database->series_count : 0) + needed <= DATABASE_SERIES_MAX &&
           st->families.series_count + needed <= STATISTICS_SERIES_MAX;
}

bool
families_are_all_small(struct statistics *st)
{
    const uint32_t *house = st->owners.house.count;
    (void)find_family(st, STR(""));
    return time_max(house[OWNED_SERIES], house[OWNED_TOPICS]) + st->families.series_count +
               st->families.largest_count <
           DATABASE_SERIES_MAX - 2 * STATISTICS_FIELDS_MAX;
}

bool
families_take_room(struct statistics *st, struct str topic, bool is_new_topic)
{
    if (!influx_topic_has_prefix(topic))
        return true;
    if (!families_have_room(st, topic, 1))
        return false;
    struct family *f = grow_family(st, topic, is_new_topic, 1);
    if (is_new_topic &&
        (f->topic_count == SUSPECT_TOPICS || f->topic_count % (10 * SUSPECT_TOPICS) == 0)) {
        struct buf text = {0};
        f->widest_tag   = 0;
        if (blame_tag(st, topic, &text))
            tracef(TRACE_WARN, "statistics: %.*s", STR_ARG(buf_str(&text)));
        buf_fini(&text);
    }
    return true;
}
