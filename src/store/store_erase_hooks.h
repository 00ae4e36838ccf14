/* store_erase_hooks.h - what the other parts of the store tell the eraser (erase/eraser.h).
 * Functions that return an error pass on SQLite's errors. */
#ifndef STORE_STORE_ERASE_HOOKS_H
#define STORE_STORE_ERASE_HOOKS_H

#include "store/store_private.h"

struct eraser *eraser_new(void);
void           eraser_free(struct eraser *x);
/* Loads the list of the parts of the log that have work.  Call it when the topics are loaded. */
enum err eraser_load(struct store *s);
/* Saves that list in the current transaction.  An outdated list only makes a start read more. */
enum err eraser_save(struct store *s);

/* Looks up the rule and the deletions of a topic that is new in memory. */
void eraser_on_topic(struct store *s, struct topic *topic);
/* If a deletion covers messages of `b`, returns a copy of the batch that has their deleted form,
 * and otherwise NULL.  The copy borrows from `b`; release it with mem_free(). */
struct batch *eraser_apply_deletions(struct store *s, const struct batch *b);
/* Message `i` of `b` is about to be counted for `topic`, at the end of the log. */
void eraser_on_append(struct store *s, struct topic *topic, const struct batch *b, uint32_t i);
/* The erased message `m` was written with the lsn, mark and stamp of `e`.  Writes its tombstone, if
 * it has one. */
enum err eraser_on_erased(struct store *s, const struct msg *m, const struct entry *e);
/* Erases the message `older` under `keep = 1`, unless it is held, or is the topic's retained
 * message. */
enum err eraser_replace(struct store *s, const struct topic *topic, struct located older);
/* Returns true if store_hold() keeps retention from the message at `lsn`.  The hold is then
 * overdue. */
bool eraser_blocks_retention(struct store *s, uint64_t lsn);
/* Removes a deleted message from its topic's count, and as the topic's newest message. */
enum err eraser_detach(struct store *s, struct topic *topic, struct located deleted);
/* Has the next round look at the message at `lsn`, if it is in the log. */
void eraser_review(struct store *s, uint64_t lsn);
/* Has the next round look at the topic's rows in `kept` and `standing`. */
void eraser_review_copies(struct store *s, const struct topic *topic);
/* A peer has supplied the message `m` of `topic`, as a repair or in a LATEST frame. */
void eraser_on_supplied(struct store *s, struct topic *topic, const struct msg *m);

#endif
