/* state.h - what the history keeps in `server.history`, with either engine.
 *
 * The statistics have their own state (server/statistician_private.h), with `embedded` only. */
#ifndef HISTORY_STATE_H
#define HISTORY_STATE_H

#include "history/server/databases.h"
#include "history/server/query_budget.h"
#include "history/server/renaming.h"

struct history_state {
    struct renaming          renaming;
    struct created_databases created_databases;
    struct query_budget     *queries;
    int64_t                  point_time_ns; /* the last result of server_take_point_time_ns() */
    bool                     has_warned_of_points; /* that no statistics keep */

    /* For history_find_fault(), whose calls count the seconds. */
    uint64_t watched_s;
    uint64_t missed_count, loss_until_s;     /* of messages that were gone before they counted */
    uint64_t refused_count, refusal_until_s; /* of readings that a limit has kept out */
};

#endif
