/* types_text.h - addresses, marks and origins as people and clients read them. */
#ifndef CORE_TYPES_TYPES_TEXT_H
#define CORE_TYPES_TYPES_TEXT_H

#include "core/types/types.h"

/* What clients are told of an origin: nothing where it is ORIGIN_UNKNOWN. */
struct str origin_shown(struct str origin);

enum { ADDR_TEXT_BYTES = 56 };
/* "127.0.0.1:3000" or "[::1]:3000", zero-terminated. */
void addr_text(const struct addr *a, char text[ADDR_TEXT_BYTES]);

enum { MARK_TEXT_BYTES = 38 };
/* 16 hex digits of the stream, '-', seq in decimal: a message's id, zero-terminated; its
 * length. */
size_t mark_text(struct mark m, char text[MARK_TEXT_BYTES]);

#endif
