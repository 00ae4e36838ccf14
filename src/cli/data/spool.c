#include "cli/data/spool.h"

#include "base/hash.h"
#include "base/varint_buf.h"
#include "store/statistics/statistics.h"

#include <sqlite3.h>

/* New names with texts end at this count, which leaves room for all series with numbers. */
enum { TEXT_NAMES_MAX = 3 * STATISTICS_SERIES_MAX, ROW_BYTES_MAX = 2000 };

struct spool_name {
    struct spool_name *topic; /* NULL if it is a topic itself */
    struct str         text;
    uint64_t           id;
    uint32_t           series_count; /* for a field, 1 if it has a number */
    int64_t            last_ns;
};

void
spool_open(struct spool *s)
{
    *s = (struct spool){0};
    s->has_failed =
        sqlite3_open("", &s->db) != SQLITE_OK ||
        sqlite3_exec(s->db,
                     "PRAGMA temp_store = FILE; PRAGMA journal_mode = OFF;"
                     "BEGIN; CREATE TABLE spool (topic, time, readings)",
                     NULL, NULL, NULL) != SQLITE_OK ||
        sqlite3_prepare_v2(s->db, "INSERT INTO spool VALUES (?, ?, ?)", -1, &s->insert, NULL) !=
            SQLITE_OK ||
        sqlite3_prepare_v2(s->db, "SELECT time, readings FROM spool ORDER BY topic, time, rowid",
                           -1, &s->select, NULL) != SQLITE_OK;
}

void
spool_close(struct spool *s)
{
    sqlite3_finalize(s->insert);
    sqlite3_finalize(s->select);
    sqlite3_close(s->db);
    arena_fini(&s->arena);
    map_fini(&s->names);
    map_fini(&s->names_by_id);
    buf_fini(&s->row);
}

static bool
is_same_name(const void *a, const void *b)
{
    const struct spool_name *x = a, *y = b;
    return x->topic == y->topic && str_eq(x->text, y->text);
}

static struct spool_name *
find_name(struct spool *s, struct spool_name *topic, struct str text, bool may_add)
{
    const struct spool_name key  = {topic, text, .id = s->names.count + 1};
    uint64_t                hash = hash64(text) + (topic ? hash64(topic->text) * 31 : 0);
    struct spool_name      *name = map_find(&s->names, hash, is_same_name, &key);
    if (name || !may_add)
        return name;
    name          = arena_take(&s->arena, sizeof *name + text.n);
    uint8_t *room = (uint8_t *)(name + 1);
    *name         = key;
    name->text    = str_copy(&room, text);
    map_add(&s->names, hash, name);
    map_add(&s->names_by_id, name->id, name);
    return name;
}

static void
write_row(struct spool *s)
{
    if (s->row.n > 0 && !s->has_failed) {
        sqlite3_bind_int64(s->insert, 1, (int64_t)s->topic->id);
        sqlite3_bind_int64(s->insert, 2, s->time_ns);
        sqlite3_bind_blob(s->insert, 3, s->row.p, (int)s->row.n, SQLITE_STATIC);
        s->has_failed = sqlite3_step(s->insert) != SQLITE_DONE;
        sqlite3_reset(s->insert);
    }
    buf_reset(&s->row);
}

void
spool_add(struct spool *s, const struct spooled *item)
{
    const struct reading *r         = &item->reading;
    bool                  is_number = reading_is_number(r);
    bool                  has_room =
        is_number ? s->series_count < STATISTICS_SERIES_MAX : s->names.count < TEXT_NAMES_MAX;
    struct spool_name *topic = find_name(s, NULL, item->topic, has_room);
    has_room &= !is_number || (topic && topic->series_count < STATISTICS_FIELDS_MAX);
    struct spool_name *field = topic ? find_name(s, topic, r->field, has_room) : NULL;
    if (!field || (is_number && field->series_count == 0 && !has_room)) {
        s->refused_count += r->kind != READING_END;
        return;
    }
    if (is_number && field->series_count == 0) {
        field->series_count++;
        topic->series_count++;
        s->series_count++;
    }
    if (topic != s->topic || item->time_ns != s->time_ns || s->row.n > ROW_BYTES_MAX)
        write_row(s);
    s->topic   = topic;
    s->time_ns = item->time_ns;
    varint_append(&s->row, field->id);
    varint_append(&s->row, r->kind);
    if (r->kind == READING_TEXT)
        varint_append_text(&s->row, r->text);
    else
        varint_append(&s->row, (uint64_t)r->integer);
}

void
spool_rewind(struct spool *s)
{
    size_t at = 0;
    write_row(s);
    sqlite3_reset(s->select);
    s->unread = STR("");
    for (struct spool_name *name; (name = map_next(&s->names, &at));)
        name->last_ns = INT64_MIN;
}

bool
spool_next(struct spool *s, struct spooled *item)
{
    struct reading *r  = &item->reading;
    uint64_t        id = 0, kind = 0, bits = 0;
    if (s->unread.n == 0) {
        int result    = s->has_failed ? SQLITE_IOERR : sqlite3_step(s->select);
        s->has_failed = result != SQLITE_ROW && result != SQLITE_DONE;
        if (result != SQLITE_ROW)
            return false;
        s->time_ns  = sqlite3_column_int64(s->select, 0);
        s->unread.p = sqlite3_column_blob(s->select, 1);
        s->unread.n = (size_t)sqlite3_column_bytes(s->select, 1);
    }
    CHECK(varint_take(&s->unread, &id) && varint_take(&s->unread, &kind));
    CHECK(kind == READING_TEXT || varint_take(&s->unread, &bits));
    struct spool_name *field = map_get(&s->names_by_id, id);
    *r = (struct reading){field->text, .integer = (int64_t)bits, .kind = (enum reading_kind)kind};
    CHECK(kind != READING_TEXT || varint_take_text(&s->unread, &r->text));
    item->topic   = field->topic->text;
    item->time_ns = field->last_ns = time_max(s->time_ns, field->last_ns + 1);
    return true;
}
