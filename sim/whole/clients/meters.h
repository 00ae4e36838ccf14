/* meters.h - what the meters have sent (meters.c), for the rules that check it (meters_rules.c).
 *
 * A reading has two fields, as in {"all":17,"r17_":1}.  The second one belongs to this reading
 * alone, so its row shows whether a broker has counted the reading once.  The first one makes rows
 * that many readings share, and tells the single readings apart.
 *
 * Points have one of a few times, their *slots*, so they replace each other's field "all".  A meter
 * first asks a broker for the present value of a slot, and then sends its correction there.
 * Each imported point is an import of its own, which the operator may undo. */
#ifndef SIM_WHOLE_CLIENTS_METERS_H
#define SIM_WHOLE_CLIENTS_METERS_H

#include "sim/whole/clients/cast.h"

enum {
    METER_ANSWER_MS    = 6000,
    METER_READINGS_MAX = 240, /* fewer than a topic may have fields */
    METER_SLOTS        = 3,
    METER_TEXT_BYTES   = 160,
};

enum meter_topic {
    TOPIC_PLAIN,
    TOPIC_BRIEF,     /* `keep` erases its messages */
    TOPIC_PRIVATE,   /* the operator deletes it again and again */
    TOPIC_WRITTEN,   /* has points from /write and from imports */
    TOPIC_CORRECTED, /* has points from imports, and the name of the next one */
    TOPIC_ROWS, /* has imported rows, and no single readings; it may be deleted before the run */
    TOPIC_COUNT
};
extern const char *const meter_topic_names[TOPIC_COUNT];

struct meter_reading {
    enum meter_topic            topic;
    uint32_t                    broker, slot;
    const struct meter_reading *replaced; /* the point that the broker showed just before */
    bool                        is_acknowledged;
    uint64_t                    answered_ms;
    uint64_t                    import; /* the identity of its import, or 0 */
    bool                        may_be_deleted, is_deleted;
    bool                        may_be_lost; /* after the loss of a file, no other file had it */
    bool                        may_be_forgotten; /* the same for the files of its own broker */
    uint32_t                    logged_by, counted_by, listed_by; /* a bit for each broker */
};

struct meters {
    bool                 is_active, has_lost_deletion;
    struct meter_reading reading[METER_READINGS_MAX];
    uint32_t             reading_count;
};
extern struct meters meters;

static inline bool
meters_have_points(enum meter_topic topic)
{
    return topic == TOPIC_WRITTEN || topic == TOPIC_CORRECTED;
}

/* Asks for the single readings of the topic's field "all". */
void meters_ask(struct caller *c, uint32_t broker, enum meter_topic topic);
/* Returns false if the answer to meters_ask() has no value with this index. */
bool meters_read_value(const struct caller *c, uint32_t index, uint64_t *number);

#endif
