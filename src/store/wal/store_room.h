/* store_room.h - what the disk still takes, and the WAL that has to be copied into the file:
 * nobody outside src/store/ sees it. */
#ifndef STORE_WAL_STORE_ROOM_H
#define STORE_WAL_STORE_ROOM_H

#include "store/store_private.h"

/* ---- store_room.c: free disk ---- */

/* Can so much be appended, by the last look, and the WAL be copied afterwards? */
bool room_takes(struct store *s, uint64_t bytes);
/* A group of so many bytes was refused for that, though the reserve is free; its longest text has
 * `text` bytes.  Says so. */
void room_refused(struct store *s, uint64_t bytes, uint64_t text);
/* After the look for a group of so many bytes. */
void room_for_group(struct store *s, uint64_t bytes);
/* A step of retention writes before it frees. */
void room_for_step(struct store *s);
/* Before a COMMIT: where room is scarce the file becomes as long as the copied WAL will make
 * it, so that nothing that is committed can leave a WAL that cannot be copied; FULL. */
MUST_USE enum err room_hold(struct store *s);

/* ---- store_copier.c: the WAL is copied beside commits ---- */

/* False: there is no thread for that. */
bool copier_begin(struct store *s);
/* After a commit: the thread's pace follows the growth of the WAL. */
void copier_keep_up(struct store *s);
/* Only what was committed meanwhile is left. */
bool copier_has_copied(const struct store *s);
/* ... and that is much, so the thread copies it, too.  False: the store's thread has to. */
bool copier_go_on(struct store *s);
/* Waits for what the thread is doing. */
void copier_wait(const struct store *s);
/* The same, before the store's own connection copies: it has to. */
void copier_settle(struct store *s);
void copier_end(struct store *s);

/* ---- store_tend.c: checkpoints ---- */

void tend_watch_wal(struct store *s);
/* Writes the counts of topics, or some of them, if they are due.  Call it in the transaction of a
 * commit, after its `messages` are counted.  Errors are those of tally_step(). */
MUST_USE enum err tend_within_commit(struct store *s, uint64_t messages);
/* Of retention, by itself: the WAL is copied by the next commit or store_tend(), if it can wait. */
void tend_after_step(struct store *s);
/* What the WAL takes of the disk is given back, unless somebody reads in it.  Returns true
 * if the WAL is empty now. */
bool tend_cut_wal(struct store *s);
void tend_close(struct store *s);

#endif
