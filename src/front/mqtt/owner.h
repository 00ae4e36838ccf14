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
 * the session decides (control/handover.c).  If that broker is down, the caller's broker decides
 * from the records (control/other_owners.h).  If the asking broker runs an older release, its
 * request does not name the caller, and it always gets the session. */
#ifndef FRONT_MQTT_OWNER_H
#define FRONT_MQTT_OWNER_H

#include "front/mqtt/image/image.h"
#include "front/take.h"
#include "front/users.h"

struct mqtt_session;

enum owner_verdict {
    OWNER_RESUME,  /* CONNECT proceeds as the client asked */
    OWNER_REPLACE, /* CONNECT ends the session, as with Clean Start */
    OWNER_DENY,    /* CONNECT is refused, and the session stays as it is */
};

/* Returns the conn's user as the table above needs it: a hash of the name, and whether the user is
 * an administrator.  A conn without a login has the name "anonymous".  On an open broker such a
 * conn has all rights, and so counts as an administrator. */
struct client_user mqtt_caller_of(const struct conn *c);

/* Applies the table above to a session of this broker. */
enum owner_verdict mqtt_owner_verdict(const struct mqtt_session *s, struct client_user caller);
/* The same for a session that is not in memory. */
enum owner_verdict mqtt_owner_judge(const struct server *server, const struct mqtt_owner *owner,
                                    bool is_connected, struct client_user caller);

/* Reports a CONNECT that is refused because the session belongs to `owner` (front/refusal.h). */
void mqtt_owner_log_denial(struct conn *c, struct str client, const struct mqtt_owner *owner);

#endif
