/* alarm_fields.h - the fields that an alarm watches.
 *
 * A topic often has several readings, and a dashboard should mark only the one that an alarm is
 * about.  Its user may not read sections, so GET /alarms can name the fields with each state. */
#ifndef FRONT_ALARM_FIELDS_H
#define FRONT_ALARM_FIELDS_H

#include "base/buf.h"

struct server;

/* Appends a JSON list: the alarm's `field`, or the paths that its `when` gives to value() and
 * text().  The list is empty if this broker lacks the alarm's section, or if the alarm may depend
 * on any part of a message. */
void server_render_alarm_fields(const struct server *s, struct str alarm, struct buf *out);
/* Returns a hash of the fields that a condition reads, in any order and however often.  It is never
 * 0. */
uint32_t alarm_fields_hash(struct str condition);

#endif
