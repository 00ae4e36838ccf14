/* restarts.h - notices the members that keep crashing, so that their wills do not wait for them.
 *
 * After a restart, the wills of the earlier process are left to the next one, which first gives
 * their clients MQTT_RETURN_MS to return.  A broker that crashes every few seconds never gets that
 * far, and is never unreachable for that long either.
 *
 * A process is *part of a loop* during its first RESTARTS_YOUNG_MS, if its predecessor also began
 * within RESTARTS_LOOP_MS.  It will then not send an old will for some more seconds, so the
 * coordinator may do that.  The wait of such a will begins when this broker first finds the will's
 * record beside a later process, since the true end of the earlier one is not known. */
#ifndef FRONT_MQTT_WILLS_RESTARTS_H
#define FRONT_MQTT_WILLS_RESTARTS_H

#include "front/cluster.h"

enum {
    /* Half of MQTT_RETURN_MS, so that the process itself cannot be sending the same will. */
    RESTARTS_YOUNG_MS = 5000,
    /* A process that lives this long has had ample time to send the wills of its predecessor. */
    RESTARTS_LOOP_MS = 60000,
    /* The wills of further processes wait until those of these ones are sent. */
    RESTARTS_ENDED_MAX = 64,
};

/* A zeroed struct is the initial state. */
struct restarts {
    struct member_process {
        struct addr addr;
        uint64_t    nonce;
        struct mono loop_until;  /* a further restart before this time makes a loop */
        struct mono young_until; /* 0 unless the process is part of a loop */
    } member[MEMBERS_MAX];
    struct ended_process {
        uint64_t    nonce;
        struct mono since;
        struct mono kept_until; /* RESTARTS_LOOP_MS after a scan has last met one of its wills */
    } ended[RESTARTS_ENDED_MAX];
};

/* Call this each second.  Returns true if any member's process is part of a loop. */
bool restarts_review(struct restarts *r, const struct cluster_view *view, struct mono now);
bool restarts_is_in_loop(const struct restarts *r, uint64_t nonce, struct mono now);
/* Notes that a scan has met a will of this ended process.  Returns the time since the first one. */
uint64_t restarts_note_will(struct restarts *r, uint64_t nonce, struct mono now);

#endif
