#include "core/types/types_take.h"

#include "base/blob.h"

#include <string.h>

/* Copies the bytes to *at, advances *at, and returns the copy.  Returns NULL for 0 bytes. */
static const void *
copy_and_advance(uint8_t **at, const void *from, size_t bytes)
{
    return str_copy(at, (struct str){from, bytes}).p;
}

struct handover *
handover_copy(const struct handover *h)
{
    size_t           seen = h->seen_count * sizeof *h->seen, sent = h->sent_count * sizeof *h->sent;
    struct handover *copy = blob_new(sizeof *copy + seen + sent + h->body.n);
    uint8_t         *at   = (uint8_t *)(copy + 1);
    *copy                 = *h;
    copy->seen            = copy_and_advance(&at, h->seen, seen);
    copy->sent            = copy_and_advance(&at, h->sent, sent);
    copy->body.p          = copy_and_advance(&at, h->body.p, h->body.n);
    return copy;
}
