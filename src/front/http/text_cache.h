/* text_cache.h - the texts that consecutive HTTP answers repeat, so that each is encoded once.
 *
 * All receipts of one commit have the same cursor, and all answers of one second the same date,
 * whichever connections they go to.  A zeroed cache is empty. */
#ifndef FRONT_HTTP_TEXT_CACHE_H
#define FRONT_HTTP_TEXT_CACHE_H

#include "codec/http_write.h"
#include "core/types/types.h"

struct server;

struct cursor_cache {
    struct buf    text; /* of the next two members; empty if there is none */
    struct vector vector;
    uint64_t      stamp;
};

/* Returns the text of a cursor, which is valid until the next call.  `tag` is that of
 * cursor_encode(), and must be the same in all calls for one cache. */
struct str cursor_cache_text(struct cursor_cache *cache, uint32_t tag, const struct vector *v,
                             uint64_t stamp);
/* Frees the memory, and leaves the cache empty. */
void cursor_cache_clear(struct cursor_cache *cache);

struct date_cache {
    char    text[HTTP_DATE_BYTES]; /* empty if there is none */
    int64_t second;
};

/* Returns the value of the header Date, which is valid until the next call. */
struct str date_cache_text(struct date_cache *cache, struct wall now);

/* The connections of a broker share these, on the loop's thread. */
struct text_caches {
    struct cursor_cache receipt_cursor;
    struct date_cache   date;
};
struct text_caches *server_text_caches(struct server *s);

#endif
