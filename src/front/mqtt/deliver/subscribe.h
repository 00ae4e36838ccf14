/* subscribe.h - handles SUBSCRIBE and UNSUBSCRIBE, and registers the filters of a resumed session.
 *
 * The session lists the client's MQTT subscriptions (subscriptions.h).  To receive messages, the
 * conn also registers their filters with the server, all in one struct sub.  The functions here
 * keep the two in step.
 *
 * A client can have thousands of filters, and handling them all at once would stall the other
 * clients.  Two jobs are therefore spread over several turns of the event loop:
 *
 *     filter request   one SUBSCRIBE or UNSUBSCRIBE packet, at 250 filters a turn
 *     resubscribe      registering all filters of a session, at 1000 filters a turn */
#ifndef FRONT_MQTT_DELIVER_SUBSCRIBE_H
#define FRONT_MQTT_DELIVER_SUBSCRIBE_H

#include "codec/mqtt.h"

struct conn;
struct mqtt_conn;

/* These two functions handle a SUBSCRIBE and an UNSUBSCRIBE packet.  OK means that all filters are
 * handled and the answer is written; it has a reason code for each refused filter.  BUSY means that
 * filters are left: the caller keeps the packet in the input, and calls again in the next turn. */
MUST_USE enum err mqtt_subscribe(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p);
MUST_USE enum err mqtt_unsubscribe(struct conn *c, struct mqtt_conn *m,
                                   const struct mqtt_packet *p);

/* If a filter request is unfinished, sets *p and *used as mqtt_get() would, without parsing the
 * packet again, and returns true.  The packet must still be at the start of `in`. */
bool mqtt_filter_request_get(const struct mqtt_conn *m, struct str in, struct mqtt_packet *p,
                             size_t *used);

/* Returns true if the next turn will handle further filters of a packet. */
bool mqtt_filter_request_is_running(const struct mqtt_conn *m);

/* Frees the conn's filter request, if there is one.  Call it when the conn closes; mqtt_subscribe()
 * and mqtt_unsubscribe() call it themselves before they return OK.  The filters that were handled
 * so far stay in effect, and the packet gets no answer. */
void mqtt_filter_request_free(struct mqtt_conn *m);

/* Called after CONNECT.  Prepares the resend (deliver.h), begins the resubscribe at the client's
 * position, and starts delivery if the resubscribe finishes at once. */
void mqtt_resume_subscriptions(struct conn *c, struct mqtt_conn *m);

/* Registers the next filters, and sets m->resubscribe to NULL after the last.  m->resubscribe must
 * not be NULL.  If the server refuses the filters, the next resume() closes the conn. */
void mqtt_resubscribe_step(struct conn *c, struct mqtt_conn *m);

/* Makes the conn read the log again, beginning with `lsn`, by replacing m->sub through a
 * resubscribe.  For example, server_pull() may return a message that cannot be sent yet, because
 * the client has too many unacknowledged messages.  A rewind makes the server return that message
 * again. */
void mqtt_rewind(struct conn *c, struct mqtt_conn *m, uint64_t lsn);

/* The resend finds unacknowledged messages through m->sub, so m->sub also has the session's
 * resend_filters, such as those from which the client has unsubscribed since.  Call this when the
 * resend is complete.  It removes these filters from m->sub, unless the client subscribes to
 * them. */
void mqtt_drop_resend_filters(struct conn *c, struct mqtt_conn *m);

#endif
