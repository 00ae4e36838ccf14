/* report.h - what changes in the cluster, told to the operator: once, with names.
 *
 * Looked at each REPORT_LOOK_MS.  A member is
 *
 *   UNMET    nothing was heard of it yet       LINKED   there is a link with it
 *   REACHED  other members lead to it          GONE     nothing leads to it
 *   STOPPED  it said goodbye
 *
 * A change is told when it has lasted for a while: REPORT_SETTLE_MS, and twice as long after each
 * one that is told, up to REPORT_SETTLE_MAX_MS, until the member was steady for REPORT_STEADY_MS.
 * So one that comes and goes writes a line a minute, and a moment without a link none. */
#ifndef CORE_MEMBERS_REPORT_H
#define CORE_MEMBERS_REPORT_H

#include "core/members/roster.h"

enum {
    REPORT_LOOK_MS       = 1000,
    REPORT_UNMET_MS      = 10000, /* a member that does not appear after the start is told then */
    REPORT_SETTLE_MS     = 1000,
    REPORT_SETTLE_MAX_MS = 60000,
    REPORT_ROWS_MS       = ROSTER_HEARD_MS + 2 * ROSTER_ROW_MS, /* others name a dead member */
    REPORT_STEADY_MS     = 300000,
    REPORT_LEADERLESS_MS = 15000, /* an election takes some seconds: nobody is told of it */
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
    struct addr       addr; /* family 0: nobody is in this slot */
    enum report_state logged, now;
    struct mono       since; /* ... it is `now`; of GONE: when it was heard last */
    struct mono       seen;  /* ... it was seen to be */
    struct mono       gone;  /* told to be GONE, REACHED or STOPPED: since then */
    uint32_t          settle_ms;
    bool              is_met;    /* it was linked, or reached, once */
    bool              is_silent; /* why the link went, when it did */
};

struct report {
    struct report_member member[MEMBERS_MAX];
    struct mono          start, look;
    struct token         logged; /* coordinator; epoch 0: none */
    struct mono          led;    /* when there was one last */
};

struct report_view {
    const struct roster *roster;
    uint32_t             silent; /* slots whose last link was closed since nothing came over it */
    struct token         accepted;
    bool                 is_led; /* its holder is reachable */
};

void report_init(struct report *r, struct mono now);
bool report_is_due(const struct report *r, struct mono now);
void report_turn(struct report *r, const struct report_view *view, struct mono now);

#endif
