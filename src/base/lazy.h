/* lazy.h - a part of a struct that takes no memory until it is first written.
 *
 * A broker may have 100,000 clients, of which few use QoS 2, history or shared subscriptions.  The
 * state of such a feature is a "lazy part": a pointer to const, which at first points to zeros that
 * all parts share.  So readers need no test for NULL, and the compiler rejects a writer that has
 * not called LAZY_EDIT().
 *
 *     s->history = LAZY_ZEROS;
 *     if (s->history->lsn == 0) {
 *         struct mqtt_history *history = LAZY_EDIT(s->history);
 *         history->lsn = 7;
 *     }
 *     LAZY_FREE(s->history);
 *
 * LAZY_EDIT() changes the pointer, so a reader must not keep a copy across a call that may write.
 * The macros evaluate their argument several times. */
#ifndef BASE_LAZY_H
#define BASE_LAZY_H

#include "base/mem.h"

#include <stddef.h>
#include <stdint.h>

enum { LAZY_BYTES_MAX = 256 }; /* a larger part does not compile */

#define LAZY_ZEROS ((const void *)lazy_zeros)

/* Returns a writable pointer to the part, which is valid until LAZY_FREE(). */
#define LAZY_EDIT(part)                                                                            \
    ((void *)(uintptr_t)(lazy_is_allocated(part) ? (part) : ((part) = mem_new(LAZY_BYTES(part)))))

/* Frees the part, but nothing that it points to.  Afterwards, it reads as zeros again. */
#define LAZY_FREE(part) (lazy_free(part), (void)((part) = LAZY_ZEROS))

extern alignas(max_align_t) const uint8_t lazy_zeros[LAZY_BYTES_MAX];

static inline bool
lazy_is_allocated(const void *part)
{
    return part != LAZY_ZEROS;
}

/* ---- private ---- */

#define LAZY_BYTES(part) sizeof(char[sizeof *(part) <= LAZY_BYTES_MAX ? (int)sizeof *(part) : -1])

void lazy_free(const void *part);

#endif
