/* fields.h - finds a field in a body, and parses that body only once for all sections.
 *
 * Each section reads the log at its own pace, up to 1024 messages at a time.  So a cache of 1 MiB
 * keeps the fields of the recent bodies.  The whole body is the key, so no entry is ever stale.
 * A body with more than 64 KiB, counting the paths of its fields, is parsed for each call.
 *
 * The parser is that of the statistics (history/decode/reading.h).  Their samples would not do,
 * because text() also reads dates, long texts, and a number as it is written. */
#ifndef SERVER_EXPRESSIONS_FIELDS_H
#define SERVER_EXPRESSIONS_FIELDS_H

#include "base/str.h"

struct field_text {
    struct str text;      /* a slice of the body, without quotes and with its escapes */
    bool       is_string; /* it stands in quotes */
};

struct fields_cache;

/* Returns *cache, which it allocates if that is NULL.  mem_free() frees it. */
struct fields_cache *fields_obtain_cache(struct fields_cache **cache);
/* Sets *found to the first field with this path; an empty path is the whole body.  Returns false if
 * there is no such field, if it is `null`, or if the body is invalid.  `cache` may be NULL.  A
 * `null` sets *found nevertheless. */
bool fields_find(struct fields_cache *cache, struct str body, struct str path,
                 struct field_text *found);
/* Returns true for the words that sensors send instead of a value, such as "unavailable". */
bool fields_is_placeholder(struct str text);
/* Returns how often a body was not in the cache, for tests. */
uint64_t fields_parse_count(const struct fields_cache *cache);

#endif
