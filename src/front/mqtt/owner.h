/* owner.h - an MQTT session belongs to the user who created it.
 *
 * A client id is no secret.  Without an owner, any user could connect with the id of a device and
 * so end its session, take its waiting messages, or set off its will.  When a CONNECT finds an
 * existing session, the first row that applies decides.  The "caller" is the user who sends the
 * CONNECT.
 *
 *     the owner is the caller, or is unknown (an older release created the session)  RESUME
 *     the caller is an administrator                                                 REPLACE
 *     the owner is "anonymous", or was removed                                       REPLACE
 *     the owner is an administrator, and its client is not connected                 REPLACE
 *     otherwise, and also while the broker cannot look up the owner                  DENY
 *
 * The owner is stored as a name, so a user who is removed and added again keeps its sessions.  The
 * name is in the saved session, in the session's record, and in a handover to another broker.
 *
 * In a cluster, the caller's broker asks the other brokers for the session, and the broker that has
 * the session decides (cluster/handover.c).  If that broker is down, the caller's broker decides
 * from the records (mqtt_owner_judge_takeover()).  If the asking broker runs an older release, its
 * request does not name the caller, and it always gets the session. */
#ifndef FRONT_MQTT_OWNER_H
#define FRONT_MQTT_OWNER_H

#include "front/take.h"
#include "front/users.h"

struct mqtt_session;

/* The longest name of a user. */
enum { OWNER_BYTES_MAX = 64 };

struct mqtt_owner {
    uint8_t bytes; /* length of the name; 0 if the owner is unknown */
    uint8_t name[OWNER_BYTES_MAX];
};

enum owner_verdict {
    OWNER_RESUME,  /* CONNECT proceeds as the client asked */
    OWNER_REPLACE, /* CONNECT ends the session, as with Clean Start */
    OWNER_DENY,    /* CONNECT is refused, and the session stays as it is */
};

static inline struct str
mqtt_owner_name(const struct mqtt_owner *owner)
{
    return (struct str){owner->name, owner->bytes};
}

/* Returns the owner with this name or sender (front/users.h), truncated to OWNER_BYTES_MAX. */
struct mqtt_owner mqtt_owner_of(struct str name);

/* Returns the conn's user as the table above needs it: a hash of the name, and whether the user is
 * an administrator.  A conn without a login has the name "anonymous".  On an open broker such a
 * conn has all rights, and so counts as an administrator. */
struct client_user mqtt_caller_of(const struct conn *c);

/* Applies the table above to a session of this broker. */
enum owner_verdict mqtt_owner_verdict(const struct mqtt_session *s, struct client_user caller);
/* The same for a session that is not in memory. */
enum owner_verdict mqtt_owner_judge(const struct server *server, const struct mqtt_owner *owner,
                                    bool is_connected, struct client_user caller);

/* Makes the conn's user the owner of the session that the conn has just created or resumed.  It
 * checks no rights, so get the verdict first.  Call it before s->conn is set to the conn.
 *
 * If a saved session had no owner, the function schedules the session to be saved again and its
 * record to be rewritten.  It does not wait for the disk. */
void mqtt_owner_claim(struct mqtt_session *s, const struct conn *c);

/* Decides about a CONNECT from everything that the cluster has for the client id.  `own` is this
 * broker's session, or NULL.  *taken holds the session and the records that the other brokers
 * supplied.  On DENY, *owner is the user who owns the session.
 *
 * During a network partition, each side may have created a session for a different user.  If one of
 * these sessions belongs to the user who is connecting, the verdict is RESUME, and the function
 * removes the sessions and records of all other users from *taken.  It releases the references that
 * it removes or replaces.  The code that calls it still has to release those that *taken holds
 * afterwards. */
enum owner_verdict mqtt_owner_judge_takeover(const struct conn *c, const struct mqtt_session *own,
                                             struct taken *taken, struct mqtt_owner *owner);

/* Reports a CONNECT that is refused because the session belongs to `owner` (front/refusal.h). */
void mqtt_owner_log_denial(struct conn *c, struct str client, const struct mqtt_owner *owner);

#endif
