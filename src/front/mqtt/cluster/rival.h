/* rival.h - finds out from the records that another broker has continued or ended a session.
 *
 * A broker that was down or cut off has missed the TAKE of a client that moved.  Its copy of the
 * session is stale: it must not be resumed, expire, or count as a member of a share.  So each
 * broker watches the session records of the others.  After its first move, a session's record has
 * the "stamp" of the client's latest connection, and the copy with the higher stamp is the newer
 * one:
 *
 *     the other broker's record   client offline here         client connected here
 *     has a lower stamp           ours is written again       ours is written again
 *     has a higher stamp          the copy here is lent       see below
 *     has ended                   the copy here ends          see below
 *
 * The Lamport clocks on the two sides of a network cut do not tell which connection came later.
 * The client does: a connection that it has abandoned stays silent.  So if the client sends a
 * packet after the rival record has arrived, this broker "reclaims" the session.  It takes a higher
 * stamp, and a new session id if the old one has ended, and writes the records again.  If the
 * connection ends without a packet, the middle column applies.
 *
 * There is one exception.  The other side of a cut may have ended the session before the client
 * came here, or only because its stale copy expired.  So a session whose client last resumed it
 * here during a cut is reclaimed, not ended, unless the client is connected to another broker.
 * The exception ends when all brokers have been in touch for 10 s, and this one lacks none of their
 * messages: an end that arrives after that is later than the connection.
 *
 * A rival's record also shows that the client has crossed a cut.  Suppose that it got the states 1
 * and 2 here, and then got 1 again on the other side, which lacked 2.  The copy here has nothing
 * new for it.  So the client gets the retained messages that lie after the rival's position. */
#ifndef FRONT_MQTT_CLUSTER_RIVAL_H
#define FRONT_MQTT_CLUSTER_RIVAL_H

#include <stdbool.h>
#include <stdint.h>

struct mqtt_session;
struct record;
struct server;

/* What the records of other brokers say about a session.  A later value overrides an earlier. */
enum rival { RIVAL_NONE, RIVAL_OLDER, RIVAL_NEWER, RIVAL_ENDED };

/* Notes the verdict of the record `r` in s->rival.  `r` is the record of this session, and another
 * broker wrote it.  The function publishes nothing, so it may be called during core's effects. */
void mqtt_rival_note(struct mqtt_session *s, const struct record *r);
/* Has the session been ended by a broker that may not have known of its latest connection?  That
 * is not so if the session's id began with that connection, because the broker knew the id. */
bool mqtt_rival_ended_unawares(const struct mqtt_session *s);
/* Acts on s->rival, as far as that is possible now.  The session may become a lent copy, but is not
 * freed before the next turn.  Does nothing until the broker has caught up. */
void mqtt_rival_settle(struct mqtt_session *s);
/* Call this when the connection ends, while s->conn is still set.  It reclaims the session if the
 * client has sent a packet since the rival record arrived, or if the exception above applies.
 * Otherwise, repeats of this connection's QoS 2 publishes stay recognisable if the rival wins. */
void mqtt_rival_on_disconnect(struct mqtt_session *s);

enum cluster_contact {
    CONTACT_PARTIAL, /* some broker is silent, is not ready, or cannot write */
    CONTACT_LAGGING, /* all brokers are in touch, but this one lacks some of their messages */
    CONTACT_CURRENT,
};

/* Returns how well this broker is informed about the others now. */
enum cluster_contact mqtt_rival_contact(struct server *server);
/* Call this once a second.  It calls mqtt_rival_settle(), and ends the exception above when due. */
void mqtt_rival_tick(struct mqtt_session *s, enum cluster_contact contact);

#endif
