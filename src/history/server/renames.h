/* renames.h - lets an administrator rename a series at all brokers (history/series/renames.h).
 *
 * These calls need FEATURE_CORRECTIONS. */
#ifndef FRONT_RENAMES_H
#define FRONT_RENAMES_H

#include "front/front.h"
#include "history/series/renames.h"

/* The result is borrowed for the turn, and may be NULL. */
struct renames *server_renames(struct server *s);
/* Returns NULL, or why the rename is not possible. */
const char *server_check_rename(struct server *s, const struct rename *r);
/* Publishes a checked rename, or its undoing if r->to is zeroed, like server_publish(). */
MUST_USE enum err server_rename(struct conn *c, const struct rename *r, uint64_t ref);
/* Publishes r->is_same_meter for a stored rename, in the same way. */
MUST_USE enum err server_declare_meter(struct conn *c, const struct rename *r, uint64_t ref);

#endif
