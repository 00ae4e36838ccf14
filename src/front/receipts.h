/* receipts.h - answers to publishes that come in a stream: on a JSON socket, or as NDJSON.
 *
 * One commit answers hundreds of them at once.  A busy loop only notes what they say, and the
 * connection's thread encodes them (front/shared_output.h). */
#ifndef FRONT_RECEIPTS_H
#define FRONT_RECEIPTS_H

#include "front/render.h"

struct conn;

/* What render_ack() makes. */
void receipts_write_ack(struct conn *c, struct mark m, uint64_t lamport, enum causal causal,
                        struct str ref);
/* What render_receipt() makes, perhaps as a chunk of HTTP.  `scratch` has no limit. */
void receipts_write_line(struct conn *c, const struct receipt *r, bool is_chunked,
                         struct buf *scratch);

#endif
