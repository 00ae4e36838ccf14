/* limits.h - learns the limits that a far side does not announce.
 *
 * Cloud services lack parts of MQTT, and rarely say so.  They hang up on QoS 2 or on the retain
 * flag, leave a SUBSCRIBE unanswered, or drop what exceeds 100 messages a second.  An ordinary
 * outage looks the same at first.  So the bridge gives a feature up only after this sequence, and
 * never once the far side has accepted it:
 *
 *     a message with it fails twice,  it is accepted without it,  the next one with it fails
 *
 * The log then names the option that makes the choice permanent.  Without that option, the bridge
 * learns again after a restart.  connect.c does the same for the parts of CONNECT. */
#ifndef SERVER_BRIDGE_LIMITS_H
#define SERVER_BRIDGE_LIMITS_H

#include "base/instant.h"

struct bridge;
struct item;

enum support { SUPPORT_UNKNOWN, SUPPORT_DOUBTED, SUPPORT_LACKING, SUPPORT_PROVEN };

/* A zeroed struct is the initial state. */
struct learned_limits {
    enum support qos2, retain;
    uint32_t     subscribe_failures; /* connections that ended while a SUBACK was missing */
    bool         refuses_merged_filters;

    /* The messages of the present second, and of the one before it. */
    struct mono second_at;
    uint32_t    second_count, earlier_count;
    bool        is_fast; /* the far side has acknowledged far more than any cloud's limit */
    uint64_t    rate;    /* messages a second, or 0 */
    uint32_t    loss_count;
    struct mono raise_at;
};

/* Lowers the QoS and the retain flag of an attempt to fit the far side's limits. */
void limits_fit(struct bridge *b, struct item *item, uint8_t *qos, bool *retain);
/* Counts an attempt. */
void limits_on_sent(struct bridge *b, struct item *item);
/* The far side has answered the item with PUBACK, PUBREC or PINGRESP. */
void limits_on_accepted(struct bridge *b, const struct item *item, bool is_oldest);
/* Had the item's last attempt a feature that the far side may lack? */
bool limits_may_explain(const struct bridge *b, const struct item *item);
bool limits_allow_retain(const struct bridge *b);
/* Returns the most messages a second, or 0. */
uint64_t limits_rate(const struct bridge *b);

uint8_t limits_subscription_qos(const struct bridge *b);
void    limits_on_subscribed(struct bridge *b);

/* Would a limit explain why the far side answers pings, but not the oldest packet? */
bool limits_suspect_drop(const struct bridge *b);
/* Learns from a connection that the far side has ended, or on which it ignores a packet.  `reason`
 * is that of its DISCONNECT, or 0.  Sets *advice to the likely cause and its remedy, or to NULL.
 * Returns true if a limit is to blame for certain, and so no single message is. */
bool limits_on_failure(struct bridge *b, uint8_t reason, bool is_ignored, const char **advice);
void limits_tick(struct bridge *b);

#endif
