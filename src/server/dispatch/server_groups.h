/* server_groups.h - work groups (core/groups/groups.h): their sessions, records and frames. */
#ifndef SERVER_DISPATCH_SERVER_GROUPS_H
#define SERVER_DISPATCH_SERVER_GROUPS_H

#include "front/groups.h"
#include "server/core_access.h"
#include "server/server_private.h"

/* Reads what the log knows of them. */
void server_groups_open(struct server *s, uint64_t nonce);
void server_groups_close(struct server *s);
void server_groups_turn(struct server *s);
/* There is something to do. */
void server_groups_wake(struct server *s);
/* Brokers in reach, this one among them; how many. */
uint32_t server_groups_near(const struct server *s, struct addr at[MEMBERS_MAX]);
/* Where it reads for a group; *seen by vector_init().  False: another broker does. */
bool server_group_place(const struct server *s, struct group *g, struct vector *seen);
/* All that is due; the rest in the next turn, or when the disk works again. */
void server_group_write_all(struct server *s, struct group *g);
/* Is there something to do in this turn still? */
bool server_groups_wait(const struct server *s);
/* A session that belongs to no conn has something. */
void server_group_ready(struct server *s, uint64_t ref);
/* A record whose key begins with GROUP_RECORDS is on disk. */
void server_group_told(struct server *s, const struct record *r);
void server_group_heard(struct server *s, const struct effect *e);
/* `e` is put aside after so many attempts. */
enum err server_publish_dead(struct server *s, const struct group *g, const struct entry *e,
                             const char *reason, uint32_t attempt);
/* Its client sends no more, and may be gone: it gets no messages until server_group_trust(), which
 * follows when it has proved to be there. */
void server_group_doubt(struct conn *c);
void server_group_trust(struct conn *c);
/* The conn is gone. */
void server_group_drop(struct conn *c);
/* What it waits for since server_group_wait() was called last goes to the client as it comes. */
void server_group_sees_each(struct conn *c);

#endif
