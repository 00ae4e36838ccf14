/* parcel.h - encoded output that any number of sockets can send from the same memory.
 *
 * When a message goes to a thousand subscribers, the broker should not encode or copy it a thousand
 * times.  A "parcel" is a reference-counted string of bytes that all of their sockets share.  Once
 * its content is complete, it is immutable, and any thread may keep, read or drop it.
 *
 * A parcel can also move the work of encoding off the event loop.  It then begins as a "draft": a
 * list of entries that describe what to encode, and a function that encodes them.  The first thread
 * that needs the bytes runs the function, and all other threads use the result. */
#ifndef BASE_PARCEL_H
#define BASE_PARCEL_H

#include "base/buf.h"

struct parcel;

/* Encodes all entries of a draft, and appends the result to `out`, which has no limit.  `entries`
 * is the memory of all parcel_add_entry() calls, in order and without separators or padding.  The
 * function runs at most once for a draft.  It may run on any thread, so it must use only its
 * arguments and the blobs that the draft keeps. */
typedef void parcel_encoder(struct str entries, struct buf *out);

/* Returns a new parcel with a copy of `bytes`.  The caller owns its one reference. */
struct parcel *parcel_of(struct str bytes);

/* Returns a new, empty draft, which parcel_bytes() will encode with `encode`.  The caller owns its
 * one reference. */
struct parcel *parcel_draft(parcel_encoder *encode);

/* Appends an entry of `bytes` bytes to a draft, and returns the entry's memory for the caller to
 * fill.  The memory is valid only until the next parcel_add_entry() or parcel_bytes().  It is
 * aligned for a type only if the sizes of all earlier entries are multiples of that alignment.  Add
 * all entries on one thread, before the draft is queued for sending, shared or encoded; no CHECK
 * enforces this.
 *
 * `encoded_bytes` estimates the entry's length after encoding; it need not be exact.  If the entry
 * points into a blob (base/blob.h), pass that as `blob`, and the draft keeps a reference until it
 * is encoded or freed.  Otherwise pass NULL. */
uint8_t *parcel_add_entry(struct parcel *p, size_t bytes, size_t encoded_bytes, void *blob);

/* Returns true if the parcel was created as a draft with this encoder, even if it has been encoded
 * since. */
bool parcel_is_draft_of(const struct parcel *p, parcel_encoder *encode);

/* Adds a reference, which the caller must later release with parcel_drop(). */
void parcel_keep(struct parcel *p);

/* Drops a reference, and frees the parcel with the last one.  `p` may be NULL. */
void parcel_drop(struct parcel *p);

/* Returns the parcel's bytes, which stay valid as long as the caller's reference.  A draft is
 * encoded first; if another thread is encoding it, the call waits. */
struct str parcel_bytes(struct parcel *p);

/* Returns the length of the encoded bytes, without encoding or waiting.  For a draft that is not
 * encoded yet, it returns the sum of the estimates instead, so the result may change later. */
size_t parcel_size(const struct parcel *p);

/* Returns the bytes that all parcels of the process have allocated for their encoded output,
 * counting each parcel once.  A draft that is not encoded yet counts with the sum of its estimates
 * instead.  Each draft updates the total only when that sum has grown by 4 KiB, so the total may
 * lack up to 4 KiB for each draft.  The memory of a draft's entries and blobs is not counted.  Any
 * thread may call this. */
size_t parcel_bytes_used(void);

#endif
