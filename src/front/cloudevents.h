/* cloudevents.h - lets CloudEvents in binary mode cross between HTTP and MQTT, for topics with
 * `cloudevents = yes`.
 *
 * The HTTP binding puts an attribute into the header `ce-type`, and the MQTT binding into the user
 * property `type` (CloudEvents 1.0.2, section 3.1.3 of each).  A stored message has a place for
 * both: HTTP's readers get its meta-* lines, and MQTT's readers get the user properties of its
 * hidden header (mqtt/headers.h).  So the broker that accepts an event fills in the other place,
 * and every broker then delivers the event correctly, whatever its own settings are:
 *
 *     meta-ce-type: paid      as it was published over HTTP
 *     mqtt: 1 JgAEdHlwZQ...   added: the user property "type"
 *     cloudevent: 1           added: the event has both forms
 *
 * HTTP's binding asks for percent-encoding, which most SDKs neither apply nor undo (context.h).  To
 * suit both kinds, a value is encoded only if a header cannot hold it, and decoded only if a header
 * could not have held the result.  So "/a%2Fb" and "100%" cross unchanged, and "%E2%82%AC" becomes
 * the euro sign. */
#ifndef FRONT_CLOUDEVENTS_H
#define FRONT_CLOUDEVENTS_H

#include "base/buf.h"

#define CLOUDEVENT_HEADER "cloudevent: 1\n"

struct server;

/* If `headers` are those of an event in binary mode that has only one form, writes the headers with
 * both forms to `out`, and returns true.  They may be longer than HEADERS_BYTES_MAX.  `out` must be
 * empty and have no limit. */
bool cloudevents_convert(struct str headers, struct buf *out);

/* Returns true if the topic has `cloudevents = yes`. */
bool server_converts_events(const struct server *s, struct str topic);
/* Returns `headers`, or their conversion in the empty buffer `room` if the topic asks for it. */
struct str server_convert_event(const struct server *s, struct str topic, struct str headers,
                                struct buf *room);

#endif
