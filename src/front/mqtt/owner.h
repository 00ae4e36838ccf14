/* owner.h - an MQTT session belongs to the user who made it.
 *
 * A client id is no secret.  Without an owner, any user could connect with the id of a device and
 * so end its session, take its waiting messages, or set off its will.  When a CONNECT meets a
 * session, the first row that applies decides:
 *
 *     the owner is the caller, or is not known (an older release made the session)   RESUME
 *     the caller is an administrator                                                 REPLACE
 *     the owner is "anonymous", or was removed                                       REPLACE
 *     the owner is an administrator, and its client is not connected                 REPLACE
 *     otherwise, also while the broker cannot read the owner                         DENY
 *
 * The owner is a name, so a user who is removed and added again keeps its sessions.  The name is in
 * the session's note, in its record, and in what goes along to another broker.  The broker that has
 * the session decides (handover.c); if it is down, the caller's broker decides by the records
 * (mqtt_owner_judge_takeover()).  An older broker does not say who its caller is, and gets the
 * session. */
#ifndef FRONT_MQTT_OWNER_H
#define FRONT_MQTT_OWNER_H

#include "front/take.h"
#include "front/users.h"

struct mqtt_session;

enum { OWNER_BYTES_MAX = 64 }; /* as of a user's name */

struct mqtt_owner {
    uint8_t bytes; /* 0: the owner is not known */
    uint8_t name[OWNER_BYTES_MAX];
};

/* Limits the log lines about refused clients. */
struct mqtt_denials {
    struct mono logged_until; /* when the lines so far would have ended at the steady rate */
    uint32_t    unlogged;     /* since the last line */
};

enum owner_verdict {
    OWNER_RESUME,  /* CONNECT does what it asks for */
    OWNER_REPLACE, /* CONNECT ends the session, as with Clean Start */
    OWNER_DENY,    /* CONNECT is refused, and the session stays as it is */
};

static inline struct str
mqtt_owner_name(const struct mqtt_owner *owner)
{
    return (struct str){owner->name, owner->bytes};
}

/* A name that is too long is cut. */
struct mqtt_owner  mqtt_owner_of(struct str name);
struct client_user mqtt_caller_of(const struct conn *c);
enum owner_verdict mqtt_owner_verdict(const struct mqtt_session *s, struct client_user caller);
/* The connection's user has made or resumed the session, whose client is not yet attached. */
void mqtt_owner_claim(struct mqtt_session *s, const struct conn *c);

/* Judges a CONNECT by all that this broker and the others have of the client; `own` is the session
 * here, or NULL.  DENY sets *owner.  Both sides of a network cut may have made a session, each for
 * another user: then each of these users is admitted, and RESUME takes all that is another user's
 * out of *taken, whose references are the caller's. */
enum owner_verdict mqtt_owner_judge_takeover(const struct conn *c, const struct mqtt_session *own,
                                             struct taken *taken, struct mqtt_owner *owner);

/* Logs a refused CONNECT with the remedy: ten lines at once, then one a second. */
void mqtt_owner_log_denial(struct conn *c, struct str client, const struct mqtt_owner *owner);

#endif
