/* encoded_output.h - messages that were encoded once for several subscribers.
 *
 * Subscribers with the same filters, output format and log position usually receive the same bytes.
 * The server therefore encodes these bytes for the first of them, and keeps them in a cache for the
 * others (server/conn/runs.h).  The cache is not used with the engine `jetstream`, nor for a
 * subscriber who may not read all topics that its filters match.  This header has the part of a
 * cache entry that a front may see. */
#ifndef FRONT_ENCODED_OUTPUT_H
#define FRONT_ENCODED_OUTPUT_H

#include "base/parcel.h"

/* The `render` function of server_deliver() returns this value if its output must not be reused,
 * because it is valid only for this subscriber or only at this moment.  The server then caches none
 * of the messages that it encoded together with this one. */
#define ENCODED_OUTPUT_PRIVATE UINT64_MAX

/* A cache entry, as the server lends it to a front's may_share() callback (front.h).  The cache
 * owns the reference to `bytes`. */
struct encoded_output {
    struct parcel *bytes; /* NULL in an unused entry, which a front never sees */
    /* The number of MQTT PUBLISH packets in `bytes`, and the size of their payloads, for $SYS.  The
     * MQTT front counts them once and keeps the result here; `packets` is 0 until then. */
    uint64_t packets, payload_bytes;
};

#endif
