/* store_ended.h - streams that peers retired.
 *
 * Without these rows, a spare broker that was off for weeks would bring old messages back as new
 * ones, once all who know better restarted at the same time.  At most RETIRED_MAX; further ones are
 * remembered by the process alone. */
#ifndef STORE_RETENTION_STORE_ENDED_H
#define STORE_RETENTION_STORE_ENDED_H

#include "store/store_private.h"

enum err ended_write(struct store *s, const struct ended_list *list);

/* Fills s->recovered.  A damaged row is left out: peers tell it again. */
enum err ended_load(struct store *s);

#endif
