/* preparse.h - packets that a connection thread parses ahead, once the client has its session. */
#ifndef FRONT_MQTT_PREPARSE_H
#define FRONT_MQTT_PREPARSE_H

#include "codec/mqtt.h"
#include "front/front.h"

/* Of a packet that has begun in the conn's input; 0: none has, or its length is not known. */
size_t mqtt_missing_bytes(const struct conn *c);
/* For struct front. */
struct parser mqtt_parser(const struct conn *c);
struct parser mqtt_web_parser(const struct conn *c);
/* The length of the frames at the front of `in` that the thread has opened, or 0.  A message has to
 * begin there. */
size_t mqtt_parsed_frames(const struct conn *c, struct str in, struct str *payload);
/* True: *p and *used are what mqtt_get() would make of `in`. */
bool mqtt_parsed_get(const struct conn *c, struct str in, struct mqtt_packet *p, size_t *used);

#endif
