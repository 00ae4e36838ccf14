/* refusal_log.h - keeps the last refusals, and decides which of them get a line in the log.
 *
 * A refused device tries again all day, and a stranger can be refused thousands of times a second.
 * Neither may fill the disk, or hide the line of another device.  There are two defences.
 *
 * Repeats are summed up.  A repeat has the same IP address, broker's port, names and cause as a
 * kept refusal.  The first sum is logged after 10 s, and each further one after twice as long, up
 * to 10 minutes.
 *
 * Lines have a budget.  One IP address gets 30 lines at once for one code, and then one a second.
 * All addresses together get 100 lines at once, and then three a second.  One more line a second
 * counts the refusals that were left out. */
#ifndef SERVER_CONN_REFUSAL_LOG_H
#define SERVER_CONN_REFUSAL_LOG_H

#include "front/refusal.h"

struct refusal_log;

struct refusal_report {
    struct refusal what;
    const char    *address, *text;
    struct mono    now;
    struct wall    wall;
    uint16_t       port; /* as in struct kept_refusal */
};

/* The log has a fixed size of about 1 MB, whose pages stay untouched until they are needed. */
struct refusal_log *refusal_log_new(void);
/* Logs how many refusals are not in any line yet, and frees the log. */
void refusal_log_free(struct refusal_log *log);

void refusal_log_add(struct refusal_log *log, const struct refusal_report *r);
/* Logs the sums that are due.  Call it a second after refusal_log_add(), and again each second
 * while it returns true. */
bool refusal_log_tick(struct refusal_log *log, struct mono now);
/* See server_earlier_refusal(). */
const struct kept_refusal *refusal_log_earlier(const struct refusal_log  *log,
                                               const struct kept_refusal *later);

#endif
