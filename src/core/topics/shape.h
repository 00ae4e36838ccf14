/* shape.h - finds the wildcard filters that match a topic by lookup, instead of trying each one.
 *
 * The shape of a filter says how many levels it has and which of them are wildcards.  Among all
 * filters of one shape, only one text can match a given topic.  For example, of the filters with
 * three levels and `+` in the middle, only `site/+/temp` matches `site/7/temp`.  Thousands of
 * filters usually have just a few shapes, so the caller builds that one text for each shape and
 * looks it up in a hash table.  This is tuple space search (Srinivasan, Suri and Varghese, SIGCOMM
 * 1999). */
#ifndef CORE_TOPICS_SHAPE_H
#define CORE_TOPICS_SHAPE_H

#include "base/limits.h"
#include "base/str.h"

struct shape {
    uint32_t plus;     /* bit i: level i is '+' */
    uint8_t  levels;   /* number of levels, not counting a final '#' */
    bool     has_rest; /* the filter ends with '#' */
};

/* The distinct shapes of a set of filters.  No function removes a shape, so the list may include
 * some that no filter has any more.  A zeroed struct is an empty list. */
struct shapes {
    struct shape *at;
    uint32_t      count, cap;
};

/* Size of the buffer for shape_filter(), which is enough for any topic and shape. */
enum { SHAPED_BYTES_MAX = TOPIC_BYTES_MAX + TOPIC_LEVELS_MAX + 2 };

/* Returns the shape of a filter, which must be valid according to filter.h.  For example, `a/+/#`
 * has 2 levels, `plus` 2, and `has_rest`. */
struct shape shape_of(struct str filter);
/* Builds in `text` the only filter of shape `s` that matches the topic, and returns it as a slice
 * of `text`, without a terminating zero.  Returns an empty string if no filter of this shape can
 * match:
 * - The topic has fewer than s->levels levels, or has more although the shape has no '#'.
 * - The topic begins with '$' and the shape with a wildcard (MQTT-4.7.2-1).
 * - The topic is empty, or longer than TOPIC_BYTES_MAX. */
struct str shape_filter(const struct shape *s, struct str topic, uint8_t text[SHAPED_BYTES_MAX]);

/* Returns true if the list has the shape of this valid filter. */
bool shapes_have(const struct shapes *all, struct str filter);
/* Adds the shape of a valid filter to the list, unless it is already there.  The caller eventually
 * frees all->at with mem_free(). */
void shapes_add(struct shapes *all, struct str filter);
/* Returns true if the list has more than 2 * `filters` + 16 shapes, where `filters` is the number
 * of wildcard filters that the caller has now.  Most shapes are then unused, so the caller should
 * rebuild the list, for example by setting all->count to 0 and adding its current wildcard filters
 * again. */
bool shapes_are_stale(const struct shapes *all, uint32_t filters);

#endif
