/* access.h - which user a connection belongs to, and what that user may do (SECURITY.md).
 *
 * Every protocol has its own way to send credentials, but all share the same users and rights.  A
 * front (front.h) reads the credentials and passes them to conn_login().  A client that has not
 * logged in counts as the user "anonymous".  While the broker is open (server/access/gate.h), such
 * a client may do everything.
 *
 * The server itself checks each publish and each message that it delivers.  A front uses the
 * queries below to refuse a request early, with a reason in the words of its protocol, and to leave
 * out of a list the items that the client may not see. */
#ifndef FRONT_ACCESS_H
#define FRONT_ACCESS_H

#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"

struct conn;
struct http_headers;
struct server;

/* The credentials of a client.  If `user` and `secret` are both empty, the client has sent none.  A
 * secret without a user is a generated token, which identifies its user.  A JSON Web Token does so,
 * too, whatever `user` says. */
struct login {
    struct str user, secret;
    struct str client; /* the MQTT client id; empty for other protocols */
    /* For HTTP, where every request repeats the credentials: the text that they were read from.
     * See conn_has_login_text(). */
    struct str text;
    /* The request only reads the state of the broker, and must not wait for unreachable peers. */
    bool is_for_monitoring;
    /* If not NULL, a refusal may set *why to a static text that the client is allowed to see. */
    const char **why;
};

/* Checks the credentials, and gives the connection the rights of their user.  A login without
 * credentials makes the connection anonymous, and so does an unknown user on an open broker.  A
 * trusted client certificate can replace the secret.
 *
 *   OK           The connection has the new rights.
 *   REFUSED      The user is unknown or the secret is wrong.  The connection keeps its previous
 *                user, and the front must not serve the request as an anonymous one.
 *   BUSY         The check has to wait, for a slow hash or until the broker has caught up after its
 *                start (cluster.h).  The front keeps the request and stops parsing; when the server
 *                calls resume(), the front calls this again with the same credentials.
 *   UNAVAILABLE  The broker does not know its users yet; see server_login_obstacle(). */
MUST_USE enum err conn_login(struct conn *c, const struct login *l);
#define ACCESS_NEWCOMER_TEXT                                                                       \
    "this broker started empty, and serves no clients until it has the users of its cluster: "     \
    "start the other brokers. For a first start without them, set accept-empty = yes"
/* Returns the text for a client whose login has ended with UNAVAILABLE. */
const char *server_login_obstacle(const struct server *s);

/* Returns true if the connection was opened before the broker had caught up, and neither
 * conn_login() nor conn_decide() has succeeded since. */
bool conn_is_undecided(const struct conn *c);

/* Gives an undecided connection the rights of an anonymous client.  A front whose clients need not
 * log in calls this before it serves a request.  Returns OK once the connection is decided, or BUSY
 * or UNAVAILABLE as conn_login() does. */
MUST_USE enum err conn_decide(struct conn *c);

/* Returns true if the connection's last login succeeded with this `text` (see struct login), and
 * the user has not changed since.  The front can then skip conn_login(). */
bool conn_has_login_text(const struct conn *c, struct str text);

/* Returns the name of the connection's user.  The name may be empty if the client has not logged
 * in. */
struct str conn_user(const struct conn *c);

/* Sets the client's address from the X-Forwarded-For of one request, if a trusted proxy sent it. */
void conn_follow_forwarded(struct conn *c, const struct http_headers *headers);

/* Returns true if the connection's port admits only administrators and monitors. */
bool conn_is_at_operators_port(const struct conn *c);
#define OPERATORS_PORT_TEXT "this port is only for administrators and monitors"
/* The reason for a client without a login at such a port. */
#define OPERATORS_PORT_NO_LOGIN                                                                    \
    OPERATORS_PORT_TEXT " (operators-only), and the client has not logged in; log in as one of "   \
                        "them, or connect devices to another port"

/* Returns false if the connection came through a [listener] section, which serves only clients. */
bool conn_is_at_main_port(const struct conn *c);

/* Returns true if the client connects to the main port from a loopback address. */
bool conn_is_local(const struct conn *c);

/* Returns true if the client has not logged in as a named user. */
bool conn_is_anonymous(const struct conn *c);

/* Returns true if a client without a login would have no rights at the connection's port.  The
 * connection's own login does not matter.  Returns false while the broker waits for its users. */
bool conn_is_login_required(const struct conn *c);

/* Returns true if the connection has no rights at all.  Most such "strangers" are clients that
 * still have to log in (stranger.h). */
bool conn_is_stranger(const struct conn *c);

/* Returns true if the sender who->user (users.h), with the client id who->client, may publish to
 * `topic` now. This is for messages whose sender may be disconnected: wills and delayed messages.
 * An empty user means "anonymous", and the secret is not checked. */
bool server_may_publish_as(const struct server *s, const struct login *who, struct str topic);

/* The size limit for a request from a stranger. */
enum { LOGIN_BYTES_MAX = 8 << 10 };

/* ---- rights ---- */

/* RIGHT_MONITOR allows reading /cluster, /sessions, /metrics and the topics under $SYS/. */
enum right { RIGHT_MONITOR, RIGHT_ADMIN };

/* Returns true if the connection has this right.  An administrator has all rights. */
bool conn_has_right(const struct conn *c, enum right right);

/* Returns true if the user has the role "viewer".  Such a user may read, but must leave no trace
 * that concerns other clients: it changes no work group, joins no share, and keeps no session. */
bool conn_is_viewer(const struct conn *c);
/* Returns true if the user has a rule that denies reading, which also binds a role. */
bool conn_has_denied_topics(const struct conn *c);

/* Returns true if the topic is the state of an alarm, which no client may publish. */
bool server_is_alarm_topic(const struct server *s, struct str topic);
#define ALARM_TOPIC_REFUSAL                                                                        \
    "only the broker publishes below $alarms/NAME/ while the alarm NAME exists; choose another "   \
    "topic"

/* Returns true if the connection may publish to `topic`. */
bool conn_may_publish(const struct conn *c, struct str topic);

/* Returns true if the connection may publish to at least one topic that `filter` matches. */
bool conn_may_publish_some(const struct conn *c, struct str filter);

/* Returns true if the connection may publish to every topic that `filter` matches. */
bool conn_may_publish_all(const struct conn *c, struct str filter);

/* While this is set, server_standing() also returns topics that the connection may not read.  It is
 * for a front that clears retained messages, and shows nothing of the pages to its client. */
void conn_set_clearing(struct conn *c, bool is_clearing);

/* Returns true if the connection may receive the messages of `topic`. */
bool conn_may_read(const struct conn *c, struct str topic);

/* Returns true if the connection may read at least one topic that `filter` matches.  A subscription
 * delivers only the topics that the connection may read. */
bool conn_may_subscribe(const struct conn *c, struct str filter);

/* Returns true if the connection may read every topic that `filter` matches. */
bool conn_may_read_all(const struct conn *c, struct str filter);

/* Returns true if the connection may take the messages of `filter` as a member of a share. */
bool conn_may_join_share(const struct conn *c, struct str filter);

/* ---- administration of users ---- */

/* Asks whether a user may publish to a topic, or read the topics of a filter. */
struct right_question {
    struct str user, client; /* `client` is the MQTT client id, and may be empty */
    struct str topic;        /* a valid topic or filter */
    bool       is_publish;
};
enum right_extent { EXTENT_NONE, EXTENT_SOME, EXTENT_ALL };

/* Returns how many of the topics are allowed, and appends to `reason` which rule decides that. */
enum right_extent server_explain_right(const struct server *s, const struct right_question *q,
                                       struct buf *reason);

/* Appends one JSON object for each user to `out`, sorted by name and separated by commas.  The
 * caller writes the brackets. */
void server_list_users(const struct server *s, struct buf *out);

/* Returns true if clients without a login may do everything. */
bool server_is_open(const struct server *s);

/* If the broker is open and listens on more than loopback, returns a warning that says how to close
 * the broker.  Otherwise returns NULL.  Any client may see the warning, since every client of an
 * open broker has all rights.  The text belongs to the server, and is valid until the broker stops
 * being open. */
const char *server_open_warning(const struct server *s);

/* Returns true if the broker's list of users is complete, so that a user who is not in it does not
 * exist.  Returns false while the broker is waiting for the users of its cluster, or if it could
 * not read all the users that it has stored. */
bool server_knows_users(const struct server *s);

/* Returns a static warning for administrators if the broker has users but no cluster key, the
 * shared secret with which brokers authenticate each other.  Anybody could then pose as a broker
 * and read all messages.  Otherwise returns NULL, as it always does with an engine that has no
 * peers. */
const char *server_access_warning(const struct server *s);

/* A request to add, change or remove a user.  If neither flag is set, the user is changed. */
struct user_change {
    struct str name, object; /* `object` is JSON; properties that it omits keep their values */
    bool       add, remove;
};

/* Publishes the records that make up the change.  For each record it increments *answers, and the
 * server later calls the front's answer(ref).  The call can fail after it has published some of the
 * records, so the front must expect *answers callbacks even after an error.
 *
 *   OK        All records were published.
 *   BUSY      The log is busy, or the broker has not caught up yet.  Check the login again after
 *             resume(), and then repeat the call.
 *   INVALID   The name or the object is not valid; *why is the reason.
 *   NOTFOUND  The user to change or remove does not exist.
 *   STALE     The user to add exists already.
 *   REFUSED   A reachable broker runs an older release that does not support users.  That broker
 *             would ignore the change, and go on serving every client without a login.  If *why
 *             is set, a member does not know the kind of rules that the user would have.
 *   LIMIT     The cluster has too many users.
 *
 * Other errors are those of server_publish(). */
MUST_USE enum err server_change_user(struct conn *c, const struct user_change *change, uint64_t ref,
                                     uint32_t *answers, const char **why);

#endif
