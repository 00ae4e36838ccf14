/* encoded_output.h - messages that were encoded once for several subscribers.
 *
 * Subscribers with the same filters, output format and log position receive the same bytes.  The
 * server therefore encodes these bytes for the first of them, and keeps them in a cache for the
 * others (server/conn/runs.h).  This header has the part of a cache entry that a front may see. */
#ifndef FRONT_ENCODED_OUTPUT_H
#define FRONT_ENCODED_OUTPUT_H

#include "base/parcel.h"

/* The `render` function of server_deliver() returns this value if the bytes that it wrote are valid
 * for this subscriber only.  The server then does not cache them. */
#define ENCODED_OUTPUT_PRIVATE UINT64_MAX

/* A cache entry, as the server lends it to a front's may_share() callback (front.h).  The cache
 * owns the reference to `bytes`. */
struct encoded_output {
    struct parcel *bytes; /* NULL: the entry is empty */
    /* The number of MQTT packets in `bytes`, and the size of their payloads, for $SYS.  The MQTT
     * front counts them once and keeps the result here; `packets` is 0 until then. */
    uint64_t packets, payload_bytes;
};

#endif
