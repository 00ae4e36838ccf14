/* trail.h - the user properties that a message gets when it crosses a bridge.
 *
 *     bridge-id     5f0c6a1b2d3e4f50-7           its id in the first cluster
 *     bridge-time   2026-01-02T03:04:05.678Z     when that cluster accepted it
 *     bridge-via    9a01c3e7,41d6...,c07b...     a hash of the body, and the clusters that it left
 *
 * The id lets the receiver store a repeated message once, and the list of clusters ends loops.
 *
 * Some programs copy all properties of a request into their response.  The response would then seem
 * to return to a cluster that it has never seen, and would be dropped.  So a trail counts only for
 * the body whose hash it has. */
#ifndef FRONT_MQTT_TRAIL_H
#define FRONT_MQTT_TRAIL_H

#include "base/buf.h"
#include "base/digits.h"
#include "core/types/types.h"

struct server;

#define TRAIL_PREFIX "bridge-"
#define TRAIL_ID TRAIL_PREFIX "id"
#define TRAIL_TIME TRAIL_PREFIX "time"
#define TRAIL_VIA TRAIL_PREFIX "via"
/* The last property of a retained message that a bridge sends again; see entry/resent.h. */
#define TRAIL_RESENT TRAIL_PREFIX "resent"
/* A property of CONNECT, with the id of the bridge's cluster in hex. */
#define TRAIL_CLUSTER TRAIL_PREFIX "cluster"
/* A property of CONNACK, with which a hub tells a bridge that it reads the trails. */
#define TRAIL_CONFIRMED TRAIL_PREFIX "trails"

enum { TRAIL_BRIDGES_MAX = 8 };

/* Appends the encoded `properties` of a message that leaves this cluster, with its trail begun or
 * extended.  `out` must have no limit. */
void trail_extend(struct buf *out, struct server *s, const struct entry *e, struct str properties);

/* The result of checking an incoming message's trail for loops and repeats. */
struct trail_verdict {
    bool is_loop;      /* it has been here, or has crossed TRAIL_BRIDGES_MAX bridges */
    bool is_from_here; /* the last cluster that it left is this one */
    /* An idempotency key from its id, topic and body; empty if it has no id. */
    char key[2 * DIGITS_HEX64 + 1];
};
struct trail_verdict trail_judge(const struct server *s, struct str properties, struct str topic,
                                 struct str body);

/* Returns true, and shortens *properties, if they end with TRAIL_RESENT. */
bool trail_take_resent(struct str *properties);
/* Returns true if the first message has a later TRAIL_TIME, and has come from another cluster. */
bool trail_is_later_elsewhere(struct str properties, struct str other_properties);
/* Returns true if the properties of a CONNECT are those of a bridge from this cluster. */
bool trail_connects_from_here(const struct server *s, struct str properties);
/* Returns true if the properties of a CONNACK have TRAIL_CONFIRMED. */
bool trail_is_confirmed(struct str properties);

#endif
