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
/* Loads the users from the store, and writes a new secret to the file local-admin. Failures are
 * only logged. The embedded engine calls it after gate_load(), when the store is open and its
 * thread has not started yet. */
void access_open(struct server *s);
/* Waits for the queued password checks, and ends their thread. Call it exactly once, before the
 * loop is freed. No login may be checked afterwards. */
void access_stop(struct access *a);
/* Frees the state and drops its references to all users. Call it after access_stop(), when all
 * connections are closed. */
void access_free(struct access *a);

/* Reads from the store the users whose records the commit has changed, and the users whose last
 * read failed. Call it on the store's thread, after a successful commit. Returns a list that the
 * caller must pass to access_apply_updates(), or NULL if there is no user to read. A user who
 * cannot be read is listed without rights and without the hash of a password or secret, and is read
 * again in the next call. */
struct user_update *access_read_updates(struct server *s, const struct commit *c);
/* Applies the updates to the users in memory, and frees the list. Call it on the loop's thread. If
 * the list is NULL, the function does nothing. Otherwise it also lets the gate (gate.h) decide
 * again. It closes the links to brokers whose release cannot enforce the users' rights.
 *
 * The connections of a changed or removed user are not touched in this call, and may use their old
 * rights until a timer has checked them. That check begins within 50 ms, or follows a check that is
 * under way, and covers 4096 connections in each turn of the loop. It calls the front's ousted()
 * for each affected connection, and the front closes the connection or logs it out. */
void access_apply_updates(struct server *s, struct user_update *updates);

/* Begins to accept the tokens of the [jwt] sections. Call it once the engine is open. */
void access_load_issuers(struct server *s);
/* Applies the options that SIGHUP has reloaded, also to the clients that are connected. */
void access_on_options(struct server *s);

/* Returns whether the broker knows at least one user. The local administrator does not count. */
bool access_has_users(const struct server *s);
/* Returns whether a user has rules that only brokers with CAN_DENY know. */
bool access_has_extended_rules(const struct server *s);
/* Returns the id of the user who has logged in on the connection. This is the random ID in the keys
 * of the user's records (users.h). It is the same on all brokers, and survives restarts and changes
 * of the user. A user who is removed and added again gets a new id. Returns 0 for an anonymous
 * caller, for the local administrator, and after access_drop_user(). The id of a token's user is
 * hash64() of its name. */
uint64_t access_user_id(const struct conn *c);
/* Replaces the connection's user with that of a client without a login. The client then has all
 * rights if the gate (gate.h) is open, and none while the gate waits. If the gate is closed, it has
 * the rights of the user "anonymous", or none if that user does not exist. Call it for a new
 * connection, and after a logout. */
void access_set_anonymous(struct conn *c);
/* Drops the connection's references to its user and filters. A connection without a user has all
 * rights, so the connection must then be closed or get another user. */
void access_drop_user(struct conn *c);

#endif
