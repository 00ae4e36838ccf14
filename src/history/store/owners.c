#include "history/store/owners.h"

#include "base/mem.h"
#include "base/varint_buf.h"
#include "history/decode/influx_topic.h"
#include "history/store/kinds.h"

/* Among this many databases, an empty one is remembered if the log may have its lost rows. */
enum { REMEMBERED_MAX = 1000 };

struct str
owners_prefix(struct str topic)
{
    size_t start = strlen(INFLUX_TOPIC_PREFIX);
    if (!influx_topic_has_prefix(topic))
        return STR("");
    size_t end = start + str_index(str_cut(topic, start, topic.n), '/');
    return str_cut(topic, 0, end < topic.n ? end + 1 : start);
}

static uint64_t
hash_owner(struct str topic)
{
    return influx_topic_has_prefix(topic) ? hash64(owners_prefix(topic)) | 1 : 0;
}

static struct owner *
admit_by_hash(struct owners *all, uint64_t hash)
{
    if (hash == 0)
        return &all->house;
    struct owner *o = map_get(&all->databases, hash);
    if (o)
        return o;
    o               = mem_new(sizeof *o);
    *o              = (struct owner){all->house.next, hash, .from_ms = {-FAR_MS, -FAR_MS}};
    all->house.next = o;
    map_add(&all->databases, hash, o);
    return o;
}

struct owner *
owners_find(struct statistics *st, struct str topic)
{
    uint64_t hash = hash_owner(topic);
    return hash == 0 ? &st->owners.house : map_get(&st->owners.databases, hash);
}

struct owner *
owners_admit(struct statistics *st, struct str topic)
{
    return admit_by_hash(&st->owners, hash_owner(topic));
}

/* On the side that has more than half, an owner grows into the last tenth only while it is smaller
 * than the room that is left.  A copy of another file gets whatever that file has admitted.
 * The databases have an extra tenth of the notes, so that one alone gets the whole limit. */
bool
owners_have_room(struct statistics *st, struct str topic, enum owned kind, int64_t count)
{
    const size_t  used[] = {st->fields.count, st->topics.count, st->kinds.count};
    const int64_t limit  = kind == OWNED_NOTES ? NOTES_MAX : STATISTICS_SERIES_MAX;
    const int64_t tenth = limit / 10, total = (int64_t)used[kind] + count;
    if (total <= limit - tenth)
        return true;
    const struct owner *o        = owners_find(st, topic);
    const bool          is_house = o == &st->owners.house;
    const int64_t       own      = (o ? o->count[kind] : 0) + count;
    const int64_t       house    = is_house ? own : st->owners.house.count[kind];
    const int64_t       extra    = kind == OWNED_NOTES ? time_min(total - house, tenth) : 0;
    const int64_t       left     = limit - total + time_min(house, tenth) + extra;
    const bool          is_copy  = st->damaged || st->settings.is_refilling;
    if (is_copy || (is_house ? house : total - house) <= limit / 2)
        return left >= 0;
    return left >= time_min(own, tenth);
}

void
owners_clear(struct statistics *st)
{
    for (struct owner *o = st->owners.house.next, *next; o; o = next) {
        next = o->next;
        mem_free(o);
    }
    map_fini(&st->owners.databases);
    st->owners = (struct owners){.house.from_ms = {-FAR_MS, -FAR_MS}};
}

static int64_t
take_bounded(struct str *saved)
{
    uint64_t number = 0;
    if (!varint_take(saved, &number))
        return -FAR_MS;
    return time_max(-FAR_MS, time_min(zigzag_decode(number), FAR_MS));
}

/* An earlier release changes the rows and `aged_ms`, but not these sizes.  The rows are then
 * counted again. */
void
owners_load(struct statistics *st, struct str saved)
{
    bool has_sizes = take_bounded(&saved) == st->state.aged_ms;
    for (uint64_t hash; varint_take(&saved, &hash);) {
        struct owner *o = admit_by_hash(&st->owners, hash);
        for (int table = 0; table < ROW_TABLES; table++) {
            o->row_bytes[table] = has_sizes * time_max(0, take_bounded(&saved));
            o->from_ms[table]   = take_bounded(&saved);
        }
    }
    for (int table = 0; table < ROW_TABLES; table++)
        st->owners.uncounted_key[table] = has_sizes || st->state.aged_ms == 0 ? NO_KEY : INT64_MIN;
}

void
owners_save(struct statistics *st, struct buf *out)
{
    varint_append(out, zigzag_encode(rows_are_counted(st) ? st->state.aged_ms : -FAR_MS));
    OWNERS_EACH (o, st) {
        varint_append(out, o->hash);
        for (int table = 0; table < ROW_TABLES; table++) {
            varint_append(out, zigzag_encode(o->row_bytes[table]));
            varint_append(out, zigzag_encode(o->from_ms[table]));
        }
        for (struct owner *empty; (empty = o->next) && empty->count[OWNED_TOPICS] == 0 &&
                                  (empty->from_ms[HOURS] <= st->state.kept_from_ms ||
                                   st->owners.databases.count > REMEMBERED_MAX);) {
            o->next = empty->next;
            map_remove(&st->owners.databases, empty->hash, empty);
            mem_free(empty);
        }
    }
}
