/* reload.h - lets the fronts reload the broker's options, and show them. */
#ifndef FRONT_RELOAD_H
#define FRONT_RELOAD_H

#include "front/front.h"

struct reload_result {
    struct wall time;
    /* The first error, or "".  The options, the certificates or the peers were then refused. */
    const char *problem;
    struct str  log; /* a JSON array of the lines that the reload has logged */
};

typedef void reload_answer(struct conn *c, const struct reload_result *result);

/* Reloads in the next turn of the loop, as SIGHUP does, and then calls answer() unless the
 * connection has closed.  A connection may wait for one answer at a time.  No right is checked.
 * With `shrinks_statistics`, a successful reload applies lowered limits of the statistics at once.
 */
void server_ask_for_reload(struct conn *c, bool shrinks_statistics, reload_answer *answer);

/* Returns the result of the last reload, which is valid until the next one.  Before the first, it
 * has no problem. */
struct reload_result server_last_reload(const struct server *s);

/* Appends the JSON object that answers GET /config (docs/reference/CONFIG.md). */
void server_render_config(const struct server *s, struct buf *out);

/* Returns the number of settings that are in force only because reload-guard keeps them. */
uint32_t server_count_kept_settings(const struct server *s);

#endif
