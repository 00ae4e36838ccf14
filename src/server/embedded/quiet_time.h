/* quiet_time.h - gives the brokers of a cluster one quiet time, the longest that any of them needs.
 *
 * A stream that retires leaves the cursors.  A member with a longer retention still has the
 * stream's messages, and cannot tell whether such a cursor has read all of them or none.  So each
 * broker tells the others the quiet time of its own options, and retires no stream before the
 * longest one has passed.  Retention removes the messages as early as ever.
 *
 * The broker saves that time as local state, because it may restart behind a network cut.  It
 * lowers the time only when it has heard from all members.  Releases up to 0.4.0 take no part. */
#ifndef SERVER_EMBEDDED_QUIET_TIME_H
#define SERVER_EMBEDDED_QUIET_TIME_H

#include "base/err.h"
#include "base/limits.h"
#include "core/types/types.h"

#define QUIET_TIME_FRAME "~ "   /* a GROUP frame; the milliseconds follow as a decimal number */
#define QUIET_TIME_KEY "Q"      /* of the local state */
enum { QUIET_TIME_COMMIT = 1 }; /* the id of its COMMIT_NOTES; those of MQTT have 0 */

struct server;

struct quiet_time {
    uint64_t own_ms;    /* from server_retire_ms() */
    uint64_t longer_ms; /* the longest of the members if that exceeds `own_ms`, or else 0 */
    /* The streams that had retired when `longer_ms` was set have been quiet since this time. */
    struct wall since;
    uint64_t    saved_ms;  /* `longer_ms` as the store has got it; UINT64_MAX after a failure */
    bool        is_saving; /* a commit is under way */
    struct quiet_member {
        uint64_t nonce, ms;                 /* the process that has told its time, and that time */
        uint64_t told_nonce, told_link_ups; /* when this broker last told its own */
    } member[MEMBERS_MAX];                  /* by slot in the roster */
};

/* Takes the saved state.  Call it before the store's thread starts. */
void quiet_time_restore(struct server *s, struct str body);
/* Passes the quiet time to the store and to core.  Call it before core hears of retirements. */
void quiet_time_apply(struct server *s);
/* Tells the members, and follows what they have told.  Call it once a second. */
void quiet_time_tick(struct server *s);
void quiet_time_on_frame(struct server *s, const struct addr *from, struct str text);
void quiet_time_on_saved(struct server *s, enum err err);

#endif
