/* all_clear.h - the sentences with which the broker's own alarms end.
 *
 * A trouble also ends when an operator removes its broker or section, so no sentence claims that
 * these work again. */
#ifndef SERVER_HEALTH_ALL_CLEAR_H
#define SERVER_HEALTH_ALL_CLEAR_H

#include "base/buf.h"

/* Appends the sentence for a subject of troubles.h. */
void all_clear_write(struct str subject, struct buf *out);

#endif
