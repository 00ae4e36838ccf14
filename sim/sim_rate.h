/* sim_rate.h - uplinks with a rate: all that a broker sends to anybody shares one line.
 *
 * The line takes a packet of 2 KiB at a time, from each connection in turn.  Within a connection
 * control frames go first, but never into a data frame: they wait for the end of it, or of its
 * slice where frames travel in slices. */
#ifndef SIM_SIM_RATE_H
#define SIM_SIM_RATE_H

#include "base/buf.h"
#include "base/list.h"
#include "core/types/types_frame.h"

struct sim;
struct sim_conn;

/* All that a broker sends, when that has a rate. */
struct sim_uplink {
    uint32_t     rate; /* bytes a second; 0: no limit, and nothing waits here */
    struct list  frames;
    struct list *on_it; /* the frame of the packet that is on the line; NULL: it was dropped */
    bool         busy;
    size_t       packet;
    uint64_t     last; /* connection that had its turn */
    uint64_t     owed; /* bytes x 1000 that took no whole millisecond yet */
    uint64_t     sent;
};

static inline bool
uplink_has_rate(const struct sim_uplink *u)
{
    return u->rate > 0 || !list_is_empty(&u->frames);
}
/* What waited at this end was lost or withdrawn: it is told soon what still waits. */
void net_left(struct sim *s, struct sim_conn *c, int end);

/* `bytes` are taken over. */
void uplink_add(struct sim *s, struct sim_conn *c, int end, const struct frame *f,
                struct buf *bytes);
/* Nothing more of this end waits for the line; `last`: but control frames leave yet, at once. */
void uplink_close(struct sim *s, struct sim_conn *c, int end, bool last);
/* Own batches that did not leave are dropped; SENT follows. */
void uplink_withdraw(struct sim *s, struct sim_conn *c, int end);
void uplink_drop_all(struct sim *s, uint32_t i);
/* EVENT_PACKET. */
void uplink_packet(struct sim *s, uint32_t i);

#endif
