/* install.h - fills a new session from an image (image/image.h), whichever format that came in. The
 * functions copy the texts that they keep. */
#ifndef FRONT_MQTT_CONTROL_INSTALL_H
#define FRONT_MQTT_CONTROL_INSTALL_H

#include "front/mqtt/mqtt.h"

/* Gives the session the image's id, expiry interval, handshakes and resend filters.  The position,
 * the digests and the ownership depend on where the image comes from, and are left to the caller.
 */
void mqtt_install_image(struct mqtt_session *s, const struct session_image *image);

/* Returns the session's table for a subscription with this filter. */
struct subscriptions *mqtt_install_table(struct mqtt_session *s, struct str filter);

/* Adds a subscription that the session does not have yet, and returns it.  The caller makes the
 * session a member of the share, if it is one, and asks for the retained messages. */
struct subscription *mqtt_install_subscription(struct mqtt_session             *s,
                                               const struct image_subscription *from);

#endif
