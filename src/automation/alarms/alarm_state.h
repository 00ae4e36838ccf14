/* alarm_state.h - the body of the message that is the state of an alarm (docs/reference/ALARMS.md).
 */
#ifndef FRONT_ALARM_STATE_H
#define FRONT_ALARM_STATE_H

#include "base/str.h"

/* The body is a JSON object that begins with one of these. */
#define ALARM_STATE_ON "{\"state\":\"on\""
#define ALARM_STATE_OFF "{\"state\":\"off\""

/* Marks a state which says that a named sensor has stopped reporting, or reports again.  A power
 * cut causes such a state in each alarm of the web UI, so hooks merge them across alarms. */
#define ALARM_OUTAGE_HEADER "alarm-outage: 1\n"

static inline bool
alarm_state_is_on(struct str body)
{
    return str_starts(body, STR(ALARM_STATE_ON));
}

#endif
