/* gzip.h - inflates a body in the gzip format (RFC 1952) piece by piece, with zlib. */
#ifndef FRONT_HTTP_GZIP_H
#define FRONT_HTTP_GZIP_H

#include "base/buf.h"

struct gzip;

/* The input has less than 4 GiB, and has to outlive the reader.  It may have several members. */
struct gzip *gzip_new(struct str input);
/* Appends at most `bytes`.  Returns MORE until the end, and then OK, or PROTO for damaged input.
 * Only the end shows whether the earlier pieces were right. */
MUST_USE enum err gzip_read(struct gzip *g, struct buf *out, size_t bytes);
/* Accepts NULL. */
void gzip_free(struct gzip *g);

#endif
