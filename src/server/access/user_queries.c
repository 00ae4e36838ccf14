/* user_queries.c - implements front/users.h: the names and the status of users, for the fronts. */
#include "front/users.h"

#include "server/access/access_private.h"

struct str
conn_caller_name(const struct conn *c)
{
    if (c->user == c->server->access->local)
        return STR(CALLER_LOCAL_ADMIN);
    return conn_is_anonymous(c) ? STR(CALLER_ANONYMOUS) : conn_user(c);
}

struct str
conn_sender(const struct conn *c)
{
    return c->token ? str_of(c->token->sender) : conn_user(c);
}

enum user_status
server_user_status(const struct server *s, struct str name)
{
    const struct user *u = str_eq(name, STR(CALLER_LOCAL_ADMIN))
                               ? s->access->local
                               : users_find(&s->access->users, name);
    if (u)
        return u->role == ROLE_ADMIN ? USER_STATUS_ADMIN : USER_STATUS_ORDINARY;
    if (str_index(name, ':') < name.n) /* only the token's issuer knows whether it still exists */
        return USER_STATUS_ORDINARY;
    return server_knows_users(s) ? USER_STATUS_REMOVED : USER_STATUS_UNKNOWN;
}

uint64_t
server_user_id(const struct server *s, struct str name)
{
    const struct user *u = users_find(&s->access->users, name);
    return u ? u->id : 0;
}

struct str
server_user_name(const struct server *s, uint64_t id)
{
    const struct user *u = users_find_id(&s->access->users, id);
    return u ? str_of(u->name) : STR("");
}
