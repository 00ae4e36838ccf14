/* access.h - users and logins, as the rest of the server sees them.
 *
 * Users are replicated records in the store (users.h), but rights are checked for every message, so
 * the broker also keeps all users in memory. This interface loads them at the start and keeps them
 * current. After each commit, the store's thread calls access_read_updates(), and the loop's thread
 * passes the result to access_apply_updates().
 *
 * The fronts use front/access.h to log clients in and to check their rights. */
#ifndef SERVER_ACCESS_ACCESS_H
#define SERVER_ACCESS_ACCESS_H

#include "server/server_private.h"

/* Returns the access state of a server, without any users yet. access_free() frees it. */
struct access *access_new(struct server *s);
/* Loads the users from the store, and writes a new secret to the file local-admin. Call it when the
 * store is open and its thread has not started yet. */
void access_open(struct server *s);
/* Stops the thread that checks passwords. No login may be checked afterwards. */
void access_stop(struct access *a);
void access_free(struct access *a);

/* Reads from the store the users whose records the commit has changed, and the users whose last
 * read failed. Call it on the store's thread, after the commit. Returns a list for
 * access_apply_updates(), or NULL if there are no such users. */
struct user_update *access_read_updates(struct server *s, const struct commit *c);
/* Applies the updates to the users in memory, and frees the list, which may be NULL. Connections of
 * a changed user are ended shortly afterwards. Call it on the loop's thread. */
void access_apply_updates(struct server *s, struct user_update *updates);

/* Returns whether the broker knows at least one user. */
bool access_has_users(const struct server *s);
/* Returns the id of the user who has logged in on the connection. Returns 0 for an anonymous caller
 * and for the local administrator. */
uint64_t access_user_id(const struct conn *c);
/* Gives the connection the rights of a caller without a login. Call it for a new connection, and
 * after a logout. */
void access_set_anonymous(struct conn *c);
/* Drops the connection's references to its user and filters. A connection without a user has all
 * rights, so the connection must then be closed or get another user. */
void access_drop_user(struct conn *c);

#endif
