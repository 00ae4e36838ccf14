/* types_points.h - the internal messages that carry imported readings through the log.
 *
 * The body is a list of blocks (history/series/block.h), each after its length as a varint.  Their
 * points get the id and the times of the message.  The headers tell a deletion what the body holds.
 *
 * A *packed write* uses the same topic for the lines of a request to /write.  Its only header has a
 * filter that matches all their topics, and history/decode/packed_write.h describes its body. */
#ifndef CORE_TYPES_TYPES_POINTS_H
#define CORE_TYPES_TYPES_POINTS_H

#include "base/str.h"

#define INFLUX_TOPIC_PREFIX "$influx/"
#define POINTS_TOPIC "$hearsay/points"
#define POINTS_TOPIC_HEADER "meta-points-topic: "
#define POINTS_FROM_HEADER "meta-points-from: " /* the earliest point, in milliseconds */
#define POINTS_KEY_HEADER "meta-points-key: "   /* makes the headers of each message unique */
#define POINTS_FILTER_HEADER "meta-points-filter: "

/* Returns the filter of a packed write, or an empty text for any other message. */
static inline struct str
points_write_filter(struct str topic, struct str headers)
{
    if (!str_eq(topic, STR(POINTS_TOPIC)) || !str_starts(headers, STR(POINTS_FILTER_HEADER)))
        return STR("");
    return str_cut(headers, sizeof POINTS_FILTER_HEADER - 1, str_index(headers, '\n'));
}

#endif
