/* access.h - what the rest of the server has to do with users; see front/access.h. */
#ifndef SERVER_ACCESS_ACCESS_H
#define SERVER_ACCESS_ACCESS_H

#include "server/server_private.h"

struct access *access_new(struct server *s);
/* The store is open, and its thread does not run yet. */
void access_open(struct server *s);
/* No login is checked any more. */
void access_stop(struct access *a);
void access_free(struct access *a);

/* On the store's thread, behind a commit: the users that it changed; NULL: none. */
struct user_update *access_read_updates(struct server *s, const struct commit *c);
/* On the loop's. */
void access_apply_updates(struct server *s, struct user_update *updates);

bool access_has_users(const struct server *s);
/* Of the user who has logged in; 0: nobody has, or the owner of the broker's folder. */
uint64_t access_user_id(const struct conn *c);
/* Nobody has logged in yet. */
void access_set_anonymous(struct conn *c);
/* The conn is nobody's any more. */
void access_drop_user(struct conn *c);

#endif
