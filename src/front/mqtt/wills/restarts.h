/* restarts.h - notices the members whose restarts fail, so that their wills do not wait for them.
 *
 * After a restart, the wills of the earlier process are left to the next one, which first gives
 * their clients MQTT_RETURN_MS to return.  A broker that crashes every few seconds never gets that
 * far, and is never unreachable for that long either.  On a slow disk, the next process may need a
 * minute until it has its peers' records, without which it sends no will.
 *
 * So the coordinator sends the old wills of a member whose process is *failing*:
 *
 *   - during its first RESTARTS_YOUNG_MS, if its predecessor also began within RESTARTS_LOOP_MS;
 *   - after that time, and up to RESTARTS_LOOP_MS, while it is not able to lead.
 *
 * The true end of the will's process is not known.  So the will's wait begins at the time from
 * which the first such process could be failing.  A process that can send the will has done so
 * before that wait is over. */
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
        struct mono loop_until; /* a further restart before this time makes a loop */
        struct mono fails_from; /* the earliest time at which the process may be failing */
        bool        is_failing;
    } member[MEMBERS_MAX];
    struct ended_process {
        uint64_t    nonce;
        struct mono since;
        struct mono kept_until; /* RESTARTS_LOOP_MS after a scan has last met one of its wills */
    } ended[RESTARTS_ENDED_MAX];
};

/* Call this each second.  Returns true if any member's process is failing. */
bool restarts_review(struct restarts *r, const struct cluster_view *view, struct mono now);
/* Returns the member whose present process has this nonce and is failing, or NULL. */
const struct member_process *restarts_find_failing(const struct restarts *r, uint64_t nonce);
/* Notes that a scan has met a will of this ended process, beside a failing successor.  Returns how
 * long the will has waited. */
uint64_t restarts_note_will(struct restarts *r, uint64_t nonce,
                            const struct member_process *successor, struct mono now);

#endif
