/* rights.h - decides what a user may do with a topic or a filter.
 *
 * An administrator may do everything, and so may every caller of an open broker.  For other users,
 * a matching deny rule (core/topics/deny.h) refuses.  Otherwise a matching filter allows, and so
 * do the roles "monitor" for reading below $SYS/ and "viewer" for all reading.  The order of the
 * rules never matters.
 *
 * The state of an alarm is read with the right to its subject (core/topics/alarm_topic.h) and to
 * each other topic that the alarm has read, and no client may publish it.
 *
 * Most of the questions are declared in front/access.h. */
#ifndef SERVER_ACCESS_RIGHTS_H
#define SERVER_ACCESS_RIGHTS_H

#include "core/topics/readable.h"
#include "server/access/users.h"

struct conn;

/* Returns true if the user, with this MQTT client id, may publish to the topic. */
bool rights_allow_publish(const struct user *u, struct str client, struct str topic);

/* Hands the rules for reading to a job on another thread, which ends with readable_drop().  Call it
 * only if conn_may_read_all() has failed.  The result is complete for the topics that the filters
 * in `asked` match. */
struct readable rights_share_reading(const struct conn *c, const struct str *asked,
                                     uint32_t asked_count);
/* Does the same with the rules for publishing. */
struct readable rights_share_publishing(const struct conn *c, const struct str *asked,
                                        uint32_t asked_count);
/* Returns a number that changes when a new alarm may have changed the client's rights to these
 * filters.  The result of a read on another thread is valid only if the number is unchanged. */
uint64_t rights_reading_version(const struct conn *c, const struct str *asked,
                                uint32_t asked_count);

#endif
