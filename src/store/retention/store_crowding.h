/* store_crowding.h - warns when the points of one database push other messages out of the log. */
#ifndef STORE_RETENTION_STORE_CROWDING_H
#define STORE_RETENTION_STORE_CROWDING_H

#include "store/store_private.h"

/* Call it when retention has removed messages because of the log's size. */
void crowding_check(struct store *s, struct wall now);

#endif
