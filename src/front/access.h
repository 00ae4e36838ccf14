/* access.h - who a client is, and what it may do; SECURITY.md.
 *
 * A caller that has not logged in is the user "anonymous", and may do everything while the broker
 * is open (server/access/gate.h).
 * The server itself checks each publish, each message that is delivered, and what is listed;
 * a front asks here to refuse in time, and with a reason. */
#ifndef FRONT_ACCESS_H
#define FRONT_ACCESS_H

#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"

struct conn;
struct server;

struct login {
    struct str user, secret; /* both empty: none.  Without a user: a secret that was generated */
    struct str client;       /* what an MQTT client calls itself */
    struct str text;         /* where requests repeat it: the text that it was read from */
};
/* From now on the conn is that user's.  REFUSED: it is not, and neither is it "anonymous".  BUSY:
 * keep the request and stop parsing; resume() follows, and then ask again with the same.
 * UNAVAILABLE: the broker admits nobody yet; ACCESS_NEWCOMER_TEXT says why. */
MUST_USE enum err conn_login(struct conn *c, const struct login *l);
#define ACCESS_NEWCOMER_TEXT                                                                       \
    "this broker started empty, and serves no clients until it has the users of its cluster: "     \
    "start the other brokers. For a first start without them, set accept-empty = yes"
/* True if the conn came while the broker admitted nobody, and has not logged in since.  A front
 * whose clients need not log in calls conn_decide() before it serves such a conn.  That returns OK,
 * or BUSY or UNAVAILABLE as conn_login() does. */
bool              conn_is_undecided(const struct conn *c);
MUST_USE enum err conn_decide(struct conn *c);
/* It logged in with this very text, and is still that user's. */
bool       conn_has_login_text(const struct conn *c, struct str text);
struct str conn_user(const struct conn *c);
bool       conn_is_local(const struct conn *c);     /* from a loopback address */
bool       conn_is_anonymous(const struct conn *c); /* it has not logged in */
/* It may do nothing yet: most such clients have not logged in, and must do so first. */
bool conn_is_stranger(const struct conn *c);
/* Of these names, for what is published in the name of a client that is away. */
bool server_may_publish_as(const struct server *s, const struct login *who, struct str topic);
enum { LOGIN_BYTES_MAX = 8 << 10 }; /* that a client may send before, while strangers are refused */

enum right { RIGHT_MONITOR, RIGHT_ADMIN };
bool conn_has_right(const struct conn *c, enum right right);
bool conn_may_publish(const struct conn *c, struct str topic);
bool conn_may_read(const struct conn *c, struct str topic);
/* Some of what the filter matches; that alone is delivered. */
bool conn_may_subscribe(const struct conn *c, struct str filter);
/* All of it. */
bool conn_may_read_all(const struct conn *c, struct str filter);

/* ---- of administrators ---- */

/* Append a list of JSON objects, by name. */
void server_list_users(const struct server *s, struct buf *out);
bool server_is_open(const struct server *s); /* callers without a login may do everything */
/* If it is open and listens beyond loopback: a warning, with the way to close it.  Else NULL. */
const char *server_open_warning(const struct server *s);
/* False while users may be missing that were not removed: the broker is waiting for those of its
 * cluster, or could not read all of its own. */
bool server_knows_users(const struct server *s);
/* What administrators should know; NULL: nothing. */
const char *server_access_warning(const struct server *s);

/* What a request wants of a user. */
struct user_change {
    struct str name, object; /* members of JSON; what is not there stays */
    bool       add, remove;
};
/* answer(ref) follows as often as *answers rises.  BUSY: as for server_publish().
 * INVALID: *why.  NOTFOUND.  STALE: there is one already.  REFUSED: a broker of an older release is
 * near, and would serve everybody.  LIMIT: there are too many. */
MUST_USE enum err server_change_user(struct conn *c, const struct user_change *change, uint64_t ref,
                                     uint32_t *answers, const char **why);

#endif
