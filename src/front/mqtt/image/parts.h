/* parts.h - the lists that several formats of a session (image.h) encode in the same way. */
#ifndef FRONT_MQTT_IMAGE_PARTS_H
#define FRONT_MQTT_IMAGE_PARTS_H

#include "front/mqtt/image/image.h"

/* The flags of a flight.  A row adds FLIGHT_SHARED times the index of the share. */
enum { FLIGHT_RECEIVED = 1, FLIGHT_WANTS_PUBREC = 2, FLIGHT_RETAINED = 4, FLIGHT_SHARED = 8 };

uint64_t image_flight_flags(const struct flight *f);
/* Returns a flight with these flags.  A flight of a share gets MQTT_SHARE_ELSEWHERE. */
struct flight image_flight_of(uint16_t id, uint64_t flags);

/* A count, and the packet ids of the receipts.  A format that outlives a crash passes false for
 * `with_unstored`: if the crash loses such a message, its repeat must not count as a duplicate. */
void image_put_ids(struct buf *out, const struct session_image *image, bool with_unstored);
void image_get_ids(struct str *from, struct session_image *image);

/* The packet id and the digest of up to 4096 receipts, and a zero. */
void image_put_digests(struct buf *out, const struct session_image *image);
void image_get_digests(struct str *from, struct session_image *image);

/* The packet id, the digest and the Lamport time of each fetched publish, and a zero. */
void image_put_fetched(struct buf *out, const struct session_image *image);
void image_get_fetched(struct str *from, struct session_image *image);

/* A filter and a topic.  This part is left out if it is empty and nothing follows.  A release that
 * does not know it sends the subscription's retained messages from the first topic. */
void image_put_retained_position(struct buf *out, const struct session_image *image);
void image_get_retained_position(struct str *from, struct session_image *image);

/* A count, the stamps of the lineage, the retained position, and the owed topics.  This part comes
 * last, and is left out if it is empty. */
void image_put_tail(struct buf *out, const struct session_image *image);
void image_get_tail(struct str *from, struct session_image *image);

/* A count, and the texts of a list of filters. */
void image_put_filters(struct buf *out, const struct buf *filters);
void image_get_filters(struct str *from, struct buf *filters);

/* The topic, the headers, the body and the user of a will or a birth. */
void               image_put_message(struct buf *out, const struct stored_will *will);
struct stored_will image_get_message(struct str *from);

#endif
