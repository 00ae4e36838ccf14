/* types_copies.h - the number of copies that a publish waits for, as users write it. */
#ifndef CORE_TYPES_TYPES_COPIES_H
#define CORE_TYPES_TYPES_COPIES_H

#include "base/str.h"

/* Parses "majority", "all" or a number from 1 to MEMBERS_MAX, and sets *copies to COPIES_MAJORITY,
 * COPIES_ALL or that number.  Returns false, and leaves *copies unchanged, for any other text. */
bool copies_parse(struct str value, int *copies);

#endif
