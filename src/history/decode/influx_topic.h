/* influx_topic.h - the topics that stand for the series of InfluxDB's data model.
 *
 * A line that is written to the database `home` becomes a message:
 *
 *     air,room=hall,unit=m/s speed=2,count=7i 1767323045000000000
 *
 *     topic    $influx/home/autogen/air/room=hall/unit=m%2Fs
 *     header   meta-time-ns: 1767323045000000000
 *     body     {"speed":2.0,"count":7}
 *
 * The tags are sorted by their keys, so a series has exactly one topic.  In all names, %XX stands
 * for each of the bytes % / + # =, for control characters, and for bytes that are not UTF-8. */
#ifndef SERIES_INFLUX_TOPIC_H
#define SERIES_INFLUX_TOPIC_H

#include "base/buf.h"
#include "base/limits.h"
#include "core/types/types_points.h"

#define INFLUX_DEFAULT_POLICY "autogen"
#define INFLUX_TIME_HEADER "meta-time-ns: "

enum { INFLUX_TAGS_MAX = TOPIC_LEVELS_MAX - 4 };

struct influx_tag {
    struct str key, value;
};

/* The names of a series, without any escapes.  None of them is empty. */
struct influx_key {
    struct str        database, policy, measurement;
    uint32_t          tag_count;
    struct influx_tag tag[INFLUX_TAGS_MAX]; /* sorted by their keys, which differ */
};

static inline bool
influx_topic_has_prefix(struct str topic)
{
    return str_starts(topic, STR(INFLUX_TOPIC_PREFIX));
}

/* Appends one name with its escapes, as a level of a topic or of a filter. */
void influx_topic_add_name(struct buf *out, struct str name);
/* Appends the topic.  Returns false if that is longer than TOPIC_BYTES_MAX. */
bool influx_topic_build(struct buf *out, const struct influx_key *key);
/* The names lie in `room`.  Returns false for a topic that influx_topic_build() cannot make. */
bool influx_topic_parse(struct str topic, uint8_t room[TOPIC_BYTES_MAX], struct influx_key *key);
/* Returns the value of a tag, or an empty text. */
struct str influx_key_find_tag(const struct influx_key *key, struct str name);

#endif
