/* shared_output.h - bytes that many conns send from the same memory, or that another thread
 * encodes.
 *
 * They leave behind what was written to conn_out(), and before what will be.  The leaving() of a
 * front is called for what was written before, and never sees the shared bytes. */
#ifndef FRONT_SHARED_OUTPUT_H
#define FRONT_SHARED_OUTPUT_H

#include "base/parcel.h"
#include "core/types/types.h"

struct conn;

enum { SHARED_BODY_BYTES = 512 }; /* a shorter body is copied */

void conn_write_parcel(struct conn *c, struct parcel *p);
/* False: what is written now is recorded for others, or a copy is better for another reason. */
bool conn_may_write_slice(const struct conn *c, struct str bytes, const void *blob);
/* `blob` keeps the bytes. */
void conn_write_slice(struct conn *c, struct str bytes, void *blob);
/* A draft for notes that `encode` turns into the conn's next bytes; borrowed until anything else is
 * written.  NULL: the caller has to write the bytes itself. */
struct parcel *conn_draft(struct conn *c, parcel_encoder *encode);
/* Do connection threads work at present? */
bool conn_has_threads(const struct conn *c);
/* {"messages":[ and this message, for all the polls that it wakes.  The caller drops it. */
struct parcel *conn_page_start(struct conn *c, const struct entry *e);

#endif
