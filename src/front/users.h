/* users.h - questions about a user who acted earlier and need not be connected now: the owner of
 * an MQTT session, or the sender of a delayed message.
 *
 * A user who is missing has not always been removed: the broker may still wait for the users of its
 * cluster, or have failed to read one.  While that is possible, server_knows_users() (access.h)
 * returns false, and a missing user has the status UNKNOWN.  Code that gets this status must
 * neither grant the user's rights nor delete anything that belongs to the user. */
#ifndef FRONT_USERS_H
#define FRONT_USERS_H

#include "base/str.h"

struct conn;
struct server;

/* The names for a client without a login, and for the local administrator.
 *
 * An administrator can add a real user "anonymous", whose rights then apply to all clients without
 * a login.  The local administrator's name cannot clash with a user's, because user names contain
 * no colon. */
#define CALLER_ANONYMOUS "anonymous"
#define CALLER_LOCAL_ADMIN "local:admin"

/* Returns the name of the connection's user, or one of the two names above.  The name is never
 * empty, and is borrowed until the connection logs in again, logs out or closes.  If the user is
 * removed, the connection keeps the name until then. */
struct str conn_caller_name(const struct conn *c);

/* A "sender" is stored with a will or a delayed message, so that server_may_publish_as() can check
 * the rights later.  It is conn_user().  For the user of a token, the separator and more text
 * follow. */
enum { SENDER_SEPARATOR = '\t', SENDER_BYTES_MAX = 260 };

/* The result is borrowed like that of conn_caller_name(). */
struct str conn_sender(const struct conn *c);

static inline struct str
sender_name(struct str sender)
{
    return str_cut(sender, 0, str_index(sender, SENDER_SEPARATOR));
}

static inline bool
sender_is_of_token(struct str sender)
{
    return sender_name(sender).n < sender.n;
}

enum user_status {
    USER_STATUS_UNKNOWN, /* missing, but perhaps not removed */
    USER_STATUS_REMOVED,
    USER_STATUS_ORDINARY,
    USER_STATUS_ADMIN,
};

/* Returns whether a user with this name exists, and whether that user is an administrator.
 * CALLER_LOCAL_ADMIN is always an administrator.  CALLER_ANONYMOUS is looked up like any other
 * name, so it is missing unless that user has been added.  A token's user is always ordinary. */
enum user_status server_user_status(const struct server *s, struct str name);

/* Returns the id of the user with this name, or 0 if the user is missing. */
uint64_t server_user_id(const struct server *s, struct str name);

/* Returns the name of the user with this id, which comes from access_user_id()
 * (server/access/access.h).  The name is borrowed until the users change.  Returns an empty string
 * if the user is missing, which proves a removal only if server_knows_users() is true.  Clients
 * without a login and the local administrator have no id to look up. */
struct str server_user_name(const struct server *s, uint64_t id);

#endif
