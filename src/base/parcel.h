/* parcel.h - encoded messages that any number of sockets send from the same memory.
 *
 * A parcel is immutable once its maker has handed it on, and any thread may keep, read or drop it.
 * It may begin as a draft: notes that say what to encode.  The first thread that needs the bytes
 * encodes them, for all. */
#ifndef BASE_PARCEL_H
#define BASE_PARCEL_H

#include "base/buf.h"

struct parcel;

/* Appends to `out` what the notes stand for.  Runs on any thread, so it uses nothing else. */
typedef void parcel_encoder(struct str entries, struct buf *out);

/* Both have one reference.  The first holds a copy of the bytes. */
struct parcel *parcel_of(struct str bytes);
struct parcel *parcel_draft(parcel_encoder *encode);

/* By the maker of a draft: room for `bytes` more of notes, which stand for about `encoded_bytes`.
 * `blob` (base/blob.h), or NULL, is kept until they are encoded. */
uint8_t *parcel_add_entry(struct parcel *p, size_t bytes, size_t encoded_bytes, void *blob);

bool parcel_is_draft_of(const struct parcel *p, parcel_encoder *encode);

void parcel_keep(struct parcel *p);
void parcel_drop(struct parcel *p); /* NULL is fine */

/* Borrowed for as long as the reference lasts. */
struct str parcel_bytes(struct parcel *p);
/* The length of parcel_bytes(), without encoding anything: of a draft, its maker's estimate. */
size_t parcel_size(const struct parcel *p);
/* The memory of all parcels of the process, each counted once. */
size_t parcel_bytes_used(void);

#endif
