/* store_local_state.h - the table `notes`; nobody outside src/store/ sees it. */
#ifndef STORE_RECORDS_STORE_LOCAL_STATE_H
#define STORE_RECORDS_STORE_LOCAL_STATE_H

#include "core/types/types_local_state.h"
#include "store/store_private.h"

/* The column `hash`. */
uint64_t local_state_hash(struct str key, struct str body);
/* Within a transaction. */
enum err local_state_write(struct store *s, const struct local_state_list *list);

#endif
