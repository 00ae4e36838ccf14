/* store_fallback.h - the file `fallback`, which takes short notes while the disk is full.
 *
 * SQLite needs free space even to delete a row.  This file gets its size while the disk has room,
 * and is then overwritten in place.  It holds the keys of notes whose bodies are empty.  A start
 * and a backup both add these notes to those of the table.
 *
 * The file consists of slots of 64 bytes: the key's length in one byte, the key, zeros, and in the
 * last 8 bytes local_state_hash(), big-endian.  The first slot with the length 0 ends the list.  So
 * a write that a crash has torn costs none of the earlier keys that it repeats. */
#ifndef STORE_RECORDS_STORE_FALLBACK_H
#define STORE_RECORDS_STORE_FALLBACK_H

#include "core/types/types_local_state.h"
#include "store/store_private.h"

/* Replaces the keys in the file with those of the list, and syncs them.  It logs a failure, since
 * no caller could do better. */
void fallback_write(struct store *s, const struct local_state_list *list);
/* Visits the intact notes of the file in the folder `dir`.  Returns false if the file exists, and
 * is damaged or cannot be read. */
bool fallback_read(const char *dir, store_note_visitor *visit, void *ctx);

#endif
