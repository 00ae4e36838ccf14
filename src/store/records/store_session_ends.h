/* store_session_ends.h - forgets MQTT sessions that ended long ago.
 *
 * The end of a session leaves a row of about 110 bytes in the record table.  The row tells a broker
 * that was away that its copy of the session is over.  Each session has a key of its own, so a
 * device that connects with Clean Start every minute would leave half a million rows in a year.
 *
 * Retention therefore deletes such a row once the end has left the log, and is older than
 * `session_end_ms` of struct retention.  A broker that returns later than that keeps its copy of
 * the session until the copy expires.  The ends of other keys, such as those of users, stay.
 *
 * The rows have no index, so a *sweep* looks at all records of sessions, a thousand in each step.
 * It then pauses for 2 ms for each row that it has seen. */
#ifndef STORE_RECORDS_STORE_SESSION_ENDS_H
#define STORE_RECORDS_STORE_SESSION_ENDS_H

#include "store/store.h"

#define SESSION_KEY_LEVEL "mqtt" /* the first level of the keys of sessions */

/* A zeroed struct is ready for use. */
struct ends_sweep {
    bool is_running;
    /* The last step looked at the keys after `from`, up to and including `upto`. */
    char        from[RECORD_KEY_BYTES_MAX + 1], upto[RECORD_KEY_BYTES_MAX + 1];
    uint64_t    rows; /* seen by the running or the last sweep */
    struct wall looked;
};

/* Looks at the next rows if a sweep is running or due, and sets *has_found to whether some of them
 * are to be deleted.  Passes on SQLite's errors. */
enum err session_ends_find(struct store *s, const struct retention *policy, struct wall now,
                           bool *has_found);
/* Deletes the rows that session_ends_find() has just found.  Call it inside a transaction.  If that
 * transaction fails, the next sweep finds the rows again. */
enum err session_ends_drop(struct store *s, const struct retention *policy);

#endif
