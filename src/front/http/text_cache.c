#include "front/http/text_cache.h"

#include "base/check.h"
#include "codec/cursor.h"
#include "core/types/vector.h"

#include <string.h>

struct str
cursor_cache_text(struct cursor_cache *cache, uint32_t tag, const struct vector *v, uint64_t stamp)
{
    bool is_same =
        cache->text.n > 0 && stamp == cache->stamp && v->count == cache->vector.count &&
        (v->count == 0 || memcmp(v->at, cache->vector.at, v->count * sizeof *v->at) == 0);
    if (!is_same) {
        CHECK(vector_copy(&cache->vector, v) == ERR_OK);
        cache->stamp = stamp;
        buf_reset(&cache->text);
        CHECK(cursor_encode(&cache->text, tag, stamp, v) == ERR_OK);
    }
    return buf_str(&cache->text);
}

void
cursor_cache_clear(struct cursor_cache *cache)
{
    buf_clear_free(&cache->text);
    vector_fini(&cache->vector);
}

struct str
date_cache_text(struct date_cache *cache, struct wall now)
{
    int64_t second = now.ms / 1000 - (now.ms % 1000 < 0);
    if (cache->text[0] == '\0' || second != cache->second)
        http_date(now, cache->text);
    cache->second = second;
    return (struct str){(const uint8_t *)cache->text, HTTP_DATE_BYTES - 1};
}
