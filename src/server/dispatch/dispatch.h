/* dispatch.h - work groups (core/groups/groups.h): their sessions, records and frames. */
#ifndef SERVER_DISPATCH_DISPATCH_H
#define SERVER_DISPATCH_DISPATCH_H

#include "front/groups.h"
#include "server/core_access.h"
#include "server/server_private.h"

/* Reads what the log knows of them. */
void dispatch_open(struct server *s, uint64_t nonce);
void dispatch_close(struct server *s);
void dispatch_turn(struct server *s);
/* There is something to do. */
void dispatch_wake(struct server *s);
/* Brokers in reach, this one among them; how many. */
uint32_t dispatch_reachable_brokers(const struct server *s, struct addr at[MEMBERS_MAX]);
/* Where it reads for a group; *seen by vector_init().  False: another broker does. */
bool dispatch_position(const struct server *s, struct group *g, struct vector *seen);
/* All that is due; the rest in the next turn, or when the disk works again. */
void dispatch_write_records(struct server *s, struct group *g);
/* Is there something to do in this turn still? */
bool dispatch_has_work(const struct server *s);
/* A session that belongs to no conn has something. */
void dispatch_on_session_ready(struct server *s, uint64_t ref);
/* A record whose key begins with GROUP_RECORDS is on disk. */
void dispatch_on_record(struct server *s, const struct record *r);
void dispatch_on_frame(struct server *s, const struct effect *e);
/* `e` is put aside after so many attempts. */
enum err dispatch_publish_dead_letter(struct server *s, const struct group *g,
                                      const struct entry *e, const char *reason, uint32_t attempt);
/* Its client sends no more, and may be gone: it gets no messages until dispatch_resume_worker(),
 * which follows when it has proved to be there. */
void dispatch_suspend_worker(struct conn *c);
void dispatch_resume_worker(struct conn *c);
/* The conn is gone. */
void dispatch_on_conn_closed(struct conn *c);
/* What it waits for since server_group_wait() was called last goes to the client as it comes. */
void dispatch_set_streaming(struct conn *c);

#endif
