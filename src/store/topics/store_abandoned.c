#include "store/topics/store_abandoned.h"

#include "base/hash.h"
#include "base/printable.h"
#include "core/types/types_expiry.h"
#include "store/store_private.h"
#include "store/store_trail.h"

#include <stdio.h>
#include <string.h>

#define DAY_MS UINT64_C(86400000)

enum {
    SAMPLES           = 256,
    HITS_MIN          = 8, /* fewer may be chance, and show no family */
    RETENTION_PERIODS = 8,
    FLOOD_TOPICS      = 500000,
    FLOOD_IDLE_MS     = 60000,
    LEVEL_BYTES       = 64, /* a longer level becomes a wildcard */
};

/* ---- the filter ---- */

/* Returns the first level, with the '/' after it if there is one. */
static struct str
first_level(struct str name)
{
    size_t slash = str_index(name, '/');
    return str_cut(name, 0, slash < name.n ? slash + 1 : name.n);
}

static bool
has_more_levels(struct str name)
{
    return str_index(name, '/') < name.n;
}

/* Sets *level to the most frequent first level, and returns how many names have it. */
static uint32_t
find_common_level(const struct str *name, uint32_t count, struct str *level)
{
    uint32_t most = 0;
    for (uint32_t i = 0; i + most < count; i++) {
        struct str candidate = first_level(name[i]);
        uint32_t   same      = 0;
        for (uint32_t k = i; k < count; k++)
            same += str_eq(first_level(name[k]), candidate);
        if (same > most) {
            most   = same;
            *level = candidate;
        }
    }
    return most;
}

static bool
is_harmless(struct str level)
{
    char text[LEVEL_BYTES];
    printable_copy(level, text, sizeof text);
    return str_eq(str_of(text), level) && !strchr(text, '\'');
}

/* The first level tells programs apart, so a quarter of the names make a family there.  Further
 * down, a level that is not shared by three quarters is one of the family's variables. */
void
abandoned_find_filter(struct str *name, uint32_t count, char filter[ABANDONED_FILTER_BYTES])
{
    size_t n = 0;
    while (count > 0 && n + LEVEL_BYTES + sizeof "#" <= ABANDONED_FILTER_BYTES) {
        struct str level = STR("");
        uint32_t   same = find_common_level(name, count, &level), deeper = 0, kept = 0;
        bool       is_common = same > 1 && 4 * same >= (n == 0 ? count : 3 * count);
        for (uint32_t i = 0; i < count; i++)
            if (!is_common || str_eq(first_level(name[i]), level))
                name[kept++] = name[i];
        for (uint32_t i = 0; i < kept; i++)
            if (has_more_levels(name[i]))
                name[deeper++] = str_cut(name[i], first_level(name[i]).n, name[i].n);
        if (deeper > 0 && deeper < kept)
            break;
        if (!is_common || !is_harmless(level))
            level = deeper > 0 ? STR("+/") : STR("+");
        n += (size_t)snprintf(filter + n, ABANDONED_FILTER_BYTES - n, "%.*s", STR_ARG(level));
        count = deeper;
    }
    if (count > 0)
        snprintf(filter + n, ABANDONED_FILTER_BYTES - n, "#");
}

/* ---- the sample ---- */

static uint64_t
idle_ms_per_message(uint64_t retention_ms)
{
    bool is_short = retention_ms > 0 && retention_ms < 2 * DAY_MS / RETENTION_PERIODS;
    return is_short ? RETENTION_PERIODS * retention_ms : 2 * DAY_MS;
}

/* Returns the age of the topic's newest message, or 0 if the topic cannot count as abandoned.  The
 * time is that of the message's origin, which is good enough for a warning. */
static uint64_t
read_idle_ms(struct store *s, const struct topic *topic, struct wall now)
{
    enum { WALL = 4, HEADERS = 7 }; /* columns */
    bool          is_in_log = topic->lsn >= s->lsn_first && topic->lsn > 0;
    sqlite3_stmt *q         = s->sql[is_in_log ? SQL_LATEST_LOG : SQL_LATEST_KEPT];
    enum err      e         = ERR_OK;
    uint64_t      idle_ms   = 0;
    uint32_t      lifetime_s;
    sql_bind_u64(q, 1, is_in_log ? topic->lsn : topic->id);
    while (sql_next(s->db, q, &e)) {
        int64_t at_ms = sqlite3_column_int64(q, WALL);
        bool ends = is_in_log && expiry_find(store_trail_skip(sql_bytes(q, HEADERS)), &lifetime_s);
        idle_ms   = ends || at_ms > now.ms ? 0 : (uint64_t)now.ms - (uint64_t)at_ms;
    }
    q = s->sql[SQL_STANDS];
    sql_bind_u64(q, 1, topic->id);
    while (e == ERR_OK && sql_next(s->db, q, &e))
        if (sql_u64(q, 0) > 0)
            idle_ms = 0;
    return e == ERR_OK ? idle_ms : 0;
}

void
abandoned_find(struct store *s, uint64_t retention_ms, struct wall now,
               struct abandoned_topics *found)
{
    struct str name[SAMPLES], fresh[SAMPLES]; /* `fresh`: abandoned only if there is a flood */
    uint32_t   hits = 0, fresh_count = 0, stride = s->topics.count / SAMPLES;
    *found = (struct abandoned_topics){0};
    if (!s->is_loaded || s->topics.count - s->topics.free_count < ABANDONED_NOTABLE / 2)
        return;
    for (uint32_t i = 0; i < SAMPLES; i++) {
        /* At fixed distances, the sample could fall into step with a program's pattern. */
        uint64_t            offset = hash64((struct str){(const uint8_t *)&i, sizeof i}) % stride;
        const struct topic *topic  = s->topics.at[(size_t)i * stride + offset];
        if (!topic || topic_is_internal(topics_name(topic)))
            continue;
        uint64_t idle_ms = read_idle_ms(s, topic, now), messages = topic->count ? topic->count : 1;
        if (idle_ms / messages >= idle_ms_per_message(retention_ms) || idle_ms >= 30 * DAY_MS)
            name[hits++] = topics_name(topic);
        else if (topic->count == 1 && idle_ms >= FLOOD_IDLE_MS)
            fresh[fresh_count++] = topics_name(topic);
    }
    if ((uint64_t)(hits + fresh_count) * stride >= FLOOD_TOPICS) {
        memcpy(name + hits, fresh, fresh_count * sizeof *fresh);
        hits += fresh_count;
    }
    if (hits < HITS_MIN)
        return;
    found->count = ((uint64_t)hits * s->topics.count / SAMPLES + 500) / 1000 * 1000;
    abandoned_find_filter(name, hits, found->filter);
}
