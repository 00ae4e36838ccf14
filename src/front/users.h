/* users.h - questions about a user who acted earlier and need not be connected now: the owner of
 * an MQTT session, or the sender of a delayed message.
 *
 * A user who is missing has not always been removed: the broker may still wait for the users of its
 * cluster, or have failed to read one.  Callers must grant nothing and destroy nothing then. */
#ifndef FRONT_USERS_H
#define FRONT_USERS_H

#include "base/str.h"

struct conn;
struct server;

/* The names of the two callers who need no record.  No user can have a name with a colon. */
#define CALLER_ANONYMOUS "anonymous"
#define CALLER_LOCAL_ADMIN "local:admin"

/* Returns the name of the connection's user, or one of the two names above.  The name is never
 * empty. */
struct str conn_caller_name(const struct conn *c);

enum user_status {
    USER_STATUS_UNKNOWN, /* missing, but perhaps not removed */
    USER_STATUS_REMOVED,
    USER_STATUS_ORDINARY,
    USER_STATUS_ADMIN,
};

/* Returns whether a user with this name exists, and whether that user is an administrator. */
enum user_status server_user_status(const struct server *s, struct str name);

/* Returns the name of the user with this id, or an empty string if the user is missing.  The name
 * is borrowed until the users change. */
struct str server_user_name(const struct server *s, uint64_t id);

#endif
