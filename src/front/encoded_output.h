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

struct encoded_output {
    struct parcel *bytes; /* NULL: the entry is empty */
    /* The MQTT front counts the packets in `bytes` once, for $SYS.  0: it has not done so yet. */
    uint64_t packets, payload_bytes;
};

#endif
