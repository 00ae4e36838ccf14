/* births.h - keeps the state of a device true while its session is at this broker.
 *
 * The session has a copy of the client's last birth (rank.h).  If the broker stores a state message
 * of that client from another broker, it compares the ranks:
 *
 *     lower rank            the birth is published again
 *     the will of the same  the will is false, because the client is still connected; the birth is
 *     connection            published again, ranked above the will
 *     a later connection    the session is "outranked", and its will is not published
 *
 * Wrong wall clocks can make an earlier connection look later.  So an outranked connection gets a
 * new rank as soon as its client sends another packet, and the birth is published again.  But if
 * the other brokers have published this connection's will, they knew its rank, and the client has
 * most likely left.  The first packet then proves nothing, because TCP may have held it up during
 * the partition, and only a second one counts.
 *
 * Some clients announce themselves on other topics: a Sparkplug node's will is NDEATH, and its
 * birth is NBIRTH.  The broker cannot know which messages to repeat, but the client sends them
 * whenever it connects.  So if any will of the client comes from another broker after the client
 * has published on this connection, and there is no birth to repeat, the broker closes the
 * connection.  It publishes no further will, which could follow the new announcement and start all
 * this again.
 *
 * states.h schedules and publishes these repairs, and takes over when the connection ends. */
#ifndef FRONT_MQTT_WILLS_BIRTHS_H
#define FRONT_MQTT_WILLS_BIRTHS_H

#include "front/mqtt/mqtt.h"

enum { BIRTH_BYTES_MAX = 4096 };

/* The last message that a connected client has published on the topic of its will.  The strings are
 * in the same allocation as the struct. */
struct stored_birth {
    struct str headers, body;
};

/* Like server_publish(), for a message of a connected client to the topic of its will.  Adds the
 * rank, and makes sure that the will would survive a crash by the time the client learns that this
 * message is stored.  After OK, the message is the session's birth, unless it has more than 4096
 * bytes.  `meta` is the source of args->headers.  Overwrites the scratch buffers of the MQTT
 * server. */
MUST_USE enum err mqtt_birth_publish(struct conn *c, const struct publish_args *args,
                                     const struct mqtt_meta *meta, uint64_t ref);

/* Schedules the birth of a connected client to be published again, and its will's record if that is
 * missing.  `was_will_sent` says that another broker has published the will.  If the will is
 * retained and the birth is not, the broker then also removes the retained message. */
void mqtt_birth_repair(struct mqtt_session *s, bool was_will_sent);

/* Call this before a will is discarded because the client has sent DISCONNECT, or has returned
 * within the will's delay.  The birth message, if any, becomes the client's last word (states.h).
 * If a false will has yet to be removed, the message that removes it takes the birth's place. */
void mqtt_birth_keep(struct mqtt_session *s);

/* Returns the client's session if it has a ranked will on this topic, and otherwise NULL. */
struct mqtt_session *mqtt_birth_find_session(const struct mqtt_server *mqtt, uint64_t client,
                                             struct str topic);

/* Applies the table above to a state message, or a will's record, with this rank. */
void mqtt_birth_compare(struct mqtt_session *s, uint64_t rank);

/* For states.c: makes the repair that a connected session needs, if any.  Returns false if it has
 * to be called again, because the session is outranked or the log is busy.  It may close the
 * connection, and thereby free the will and replace the client's last word. */
bool mqtt_birth_settle(struct mqtt_session *s);

#endif
