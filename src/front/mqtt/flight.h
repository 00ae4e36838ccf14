/* flight.h - the table of messages that are in flight to one client.
 *
 * A "flight" is a message that the broker sent with QoS 1 or 2 and whose handshake is not complete.
 * The broker must find the flight when the client acknowledges its packet id, and must send the
 * message again if the client reconnects (MQTT-4.4.0-1).  A flight holds the message's position in
 * the log, not a copy.
 *
 * The table's size is a power of two, and the low bits of a packet id are its slot, so a lookup
 * needs no search.  A new flight gets the next id whose slot is free.  For example, with 8 slots
 * and id 3 still in flight, id 10 is followed by id 12.  After 65535, the ids start again at 1.
 * In a cluster, new ids come from a smaller window (cluster/packet_ids.h).
 *
 * A zeroed struct flights is an empty table.  Adding a flight may move the others, so pointers to
 * flights are valid only until then. */
#ifndef FRONT_MQTT_FLIGHT_H
#define FRONT_MQTT_FLIGHT_H

#include "core/types/types.h"

#include <stdint.h>

/* A client with this many flights receives no more messages until it acknowledges some. */
enum { FLIGHTS_MAX = 4096 };

/* The `share` of a flight that a share at another broker has sent.  No share has this number. */
#define MQTT_SHARE_ELSEWHERE UINT32_MAX

struct flight {
    uint64_t    lsn;          /* position in the log; 0 if the log does not have the message */
    struct mark mark;         /* the message's id in the cluster; stream 0 if unknown */
    uint64_t    order;        /* rises in the order of sending */
    uint32_t    share;        /* number of the share that delivered the message, or 0 */
    uint32_t    attempt;      /* delivery attempt, as the work group counts */
    uint64_t    group;        /* id of the work group that delivered the message, or 0 */
    uint16_t    id;           /* packet id; 0 if the slot is free */
    bool        has_pubrec;   /* PUBREC has arrived, so only PUBREL is resent, not the message */
    bool        wants_pubrec; /* sent with QoS 2 */
    bool        is_retained;  /* sent as a retained message for a new subscription */
    bool        is_sought;    /* retained, and gone from the log; see mqtt_retained_resend() */
    bool        is_history;   /* sent as history; this flag is not saved across a restart */
    bool        is_inherited; /* first sent on an earlier connection */
    bool        takes_quota;  /* counts towards the Receive Maximum of the current connection */
};

struct flights {
    struct flight *at;            /* the slots */
    uint32_t       cap, count;    /* number of slots, and of flights */
    uint32_t       history_count; /* flights with is_history */
    /* Flights for which flight_is_awaited() was true when deliver/awaited.c last counted. */
    uint32_t awaited_count;
    uint64_t sent;    /* `order` of the newest flight */
    uint16_t id_last; /* the packet id that flight_add() chose last */
    /* The window of consecutive ids from which flight_add() chooses.  If id_first is 0, it chooses
     * from all ids. */
    uint16_t id_first, id_count;
    /* If it is not NULL, the table counts its slots in this sum of the whole broker. */
    _Atomic size_t *total_bytes;
};

/* Removes all flights and frees the slots, but not the struct itself.  The table is then empty and
 * stays usable.  Every field is zero except total_bytes, id_last and the window, so the packet ids
 * continue where they stopped. */
void flights_free(struct flights *f);

/* Searches the window for an id that is not in flight.  Returns 0 if there is none. */
uint16_t flights_find_free_id(const struct flights *f);

/* Returns true if the window is certain to have an id for one more flight.  Awaited flights may
 * outnumber the window, but most of them have ids outside of it. */
static inline bool
flights_have_id(const struct flights *f)
{
    return f->id_first == 0 || f->count < f->id_count ||
           (f->awaited_count > 0 && flights_find_free_id(f) != 0);
}

/* Returns the first flight in the slot `from` or a later one, or NULL. */
static inline struct flight *
flights_next(const struct flights *all, size_t from)
{
    for (size_t i = from; all->count > 0 && i < all->cap; i++)
        if (all->at[i].id != 0)
            return &all->at[i];
    return NULL;
}

/* Declares `f`, and visits each flight in no particular order.  The body may end flights. */
#define FLIGHTS_EACH(f, all)                                                                       \
    for (struct flight *f = flights_next(all, 0); f;                                               \
         f                = flights_next(all, (size_t)(f - (all)->at) + 1))

/* Does this QoS 2 flight wait for its message to reach the broker (deliver/awaited.h)? */
static inline bool
flight_is_awaited(const struct flight *f)
{
    return f->id != 0 && f->lsn == 0 && f->wants_pubrec && !f->has_pubrec && f->mark.seq != 0 &&
           !f->is_sought;
}

/* Adds a flight with a new packet id (MQTT-2.2.1-4), and returns it.  `wants_pubrec` is true for
 * QoS 2.  Besides the two arguments, the flight has its `id` and `order`; its other fields are
 * zero, for the caller to set.  A caller that sets is_history must also increment f->history_count.
 * A CHECK fails if the table already holds FLIGHTS_MAX flights, or if flights_have_id() is
 * false. */
struct flight *flight_add(struct flights *f, uint64_t lsn, bool wants_pubrec);

/* Like flight_add(), but with a given packet id, as when a session is restored.  The id must not be
 * 0 or in flight already; use flight_find() to check.  f->id_last does not change. */
struct flight *flight_put(struct flights *f, uint16_t id, uint64_t lsn, bool wants_pubrec);

/* Returns the flight with this packet id, or NULL. */
struct flight *flight_find(const struct flights *f, uint16_t id);

/* Removes a flight, and updates both counts.  `flight` must point into the table, not to a copy
 * from flights_sorted(), and must not be used afterwards.  The other flights do not move, so a loop
 * over the slots may call this. */
void flight_end(struct flights *f, struct flight *flight);

/* Gives up a flight whose message cannot be sent again.  A flight with QoS 1 ends.  One with QoS 2
 * stays, as if PUBREC had arrived, because the client may hold its packet id until it gets PUBREL.
 * Returns true if the flight stays. */
bool flight_give_up(struct flights *f, struct flight *flight);

/* Returns an array with copies of all f->count flights, sorted by lsn and then by the order of
 * sending.  The caller frees it with mem_free().  Returns NULL if the table is empty. */
struct flight *flights_sorted(const struct flights *f);

#endif
