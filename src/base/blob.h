/* blob.h - an immutable run of memory shared by reference counts.
 *
 * A blob is filled by its maker before anyone else sees it; then any thread may hold it.  What
 * all blobs of a process take is counted in blob_bytes_used(), which is held
 * against a budget where bodies come in. */
#ifndef BASE_BLOB_H
#define BASE_BLOB_H

#include <stddef.h>

/* Zeroed memory with one reference.  Aligned as malloc's. */
void *blob_new(size_t bytes);
/* The same without the zeroing, for a maker that fills the blob anyway. */
void *blob_new_unzeroed(size_t bytes);
void  blob_keep(void *blob);
/* Drops one reference; the last one frees.  NULL is fine. */
void blob_drop(void *blob);
/* Returns false if the caller has the only reference, and so may change the blob. */
bool blob_is_shared(const void *blob);
/* Only for its maker: `memory` came from malloc, is freed with the blob, and so many bytes
 * of it count as the blob's. */
void   blob_own(void *blob, void *memory, size_t bytes);
size_t blob_bytes(const void *blob);
size_t blob_bytes_used(void);

#endif
