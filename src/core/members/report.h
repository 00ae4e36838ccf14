/* report.h - logs changes in the cluster for the operator, without flooding the log.
 *
 * The operator wants one line when a member is lost or returns, and when the coordinator changes.
 * The line names that member as host:port.  A line for every lost connection would bury these
 * important lines.  So this module looks at the roster every REPORT_LOOK_MS, and gives each member
 * one of these states:
 *
 *   UNMET    the member has not been reachable since this broker learned of it
 *   LINKED   this broker has a link with it
 *   REACHED  it is reachable only through other members
 *   GONE     it is not reachable
 *   STOPPED  it announced that it was shutting down
 *
 * A new state is logged only after it has lasted for the member's settle time.  That time starts at
 * REPORT_SETTLE_MS and doubles with each line, up to REPORT_SETTLE_MAX_MS.  It is reset when the
 * member has stayed in the same state for REPORT_STEADY_MS.  So a member that keeps coming and
 * going causes at most a line a minute in the long run, and a brief loss of a link causes none.
 *
 * The illness of a linked member is logged at most once a minute, and then its recovery. */
#ifndef CORE_MEMBERS_REPORT_H
#define CORE_MEMBERS_REPORT_H

#include "core/members/roster.h"
#include "core/types/types_request.h"

enum {
    REPORT_LOOK_MS       = 1000,
    REPORT_UNMET_MS      = 10000, /* a member that stays UNMET this long is logged as unreachable */
    REPORT_SETTLE_MS     = 1000,
    REPORT_SETTLE_MAX_MS = 60000,
    /* Least settle time from LINKED to REACHED.  A member that has died can look REACHED for this
     * long, because the rows of the other members still name it. */
    REPORT_ROWS_MS   = ROSTER_HEARD_MS + 2 * ROSTER_ROW_MS,
    REPORT_STEADY_MS = 300000,
    /* A shorter time without a coordinator is a normal election, and is not logged. */
    REPORT_LEADERLESS_MS = 15000,
};

enum report_state {
    REPORT_UNMET,
    REPORT_LINKED,
    REPORT_REACHED,
    REPORT_GONE,
    REPORT_STOPPED,
    REPORT_STATE_COUNT
};

struct report_member {
    struct addr       addr;        /* family 0: this slot has no member */
    enum report_state logged, now; /* the state that was logged last, and the current one */
    struct mono       since;       /* as `seen`, but for GONE, when the member was last heard */
    struct mono       seen;        /* when this module first saw the current state */
    struct mono       gone;    /* start of the absence (GONE, REACHED or STOPPED) that was logged */
    enum illness      illness; /* the one that was logged last */
    struct mono       next_illness_at;
    uint32_t          settle_ms;
    bool              is_met;    /* it has been logged as linked or reached before */
    bool              is_silent; /* its link was lost because no data arrived */
};

struct report {
    struct report_member member[MEMBERS_MAX];
    /* `start` is when the process started, and `look` is when the next check is due. */
    struct mono  start, look;
    struct token logged; /* the coordinator that was logged last; epoch 0: none */
    struct mono  led;    /* when the cluster last had a coordinator */
};

/* The state of the cluster, as report_turn() needs it. */
struct report_view {
    const struct roster *roster;
    /* Bit mask of the members whose last link was closed because no data arrived. */
    uint32_t     silent;
    struct token accepted; /* the token of the coordinator that this broker accepts */
    bool         is_led;   /* the holder of that token is reachable */
    enum illness illness[MEMBERS_MAX];
};

/* Initialises *r, with the first check due at once.  `now` counts as the start of the process.  The
 * struct owns no memory. */
void report_init(struct report *r, struct mono now);
/* Returns true if report_turn() has never run, or last ran at least REPORT_LOOK_MS ago. */
bool report_is_due(const struct report *r, struct mono now);
/* Checks all members and the coordinator, writes a trace line for each change that has settled, and
 * schedules the next check.  A new coordinator is logged at once.  The lack of one is logged after
 * REPORT_LEADERLESS_MS, if a coordinator was logged before.  The lines have the level TRACE_INFO.
 * The function does not test report_is_due(); the caller does. */
void report_turn(struct report *r, const struct report_view *view, struct mono now);

#endif
