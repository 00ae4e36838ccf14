/* store_notes.h - the table `notes`; nobody outside src/store/ sees it. */
#ifndef STORE_RECORDS_STORE_NOTES_H
#define STORE_RECORDS_STORE_NOTES_H

#include "core/types/types_notes.h"
#include "store/store_private.h"

/* The column `hash`. */
uint64_t notes_hash(struct str key, struct str body);
/* Within a transaction. */
enum err notes_write(struct store *s, const struct note_list *list);

#endif
