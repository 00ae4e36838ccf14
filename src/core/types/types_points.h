/* types_points.h - the internal messages that carry imported readings through the log.
 *
 * The body is a list of blocks (history/series/block.h), each after its length as a varint.  Their
 * points get the id and the times of the message.  The headers tell a deletion what the body holds.
 */
#ifndef CORE_TYPES_TYPES_POINTS_H
#define CORE_TYPES_TYPES_POINTS_H

#define POINTS_TOPIC "$hearsay/points"
#define POINTS_TOPIC_HEADER "meta-points-topic: "
#define POINTS_FROM_HEADER "meta-points-from: " /* the earliest point, in milliseconds */
#define POINTS_KEY_HEADER "meta-points-key: "   /* makes the headers of each message unique */

#endif
