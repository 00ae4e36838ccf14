/* exclusions.h - finds the topics that the broker's configuration gives `statistics = no`.
 *
 * The answer to a page of points does not say which rule or limit has kept a point out.  So the
 * command reads the [topic] sections from GET /config.  Brokers of all releases have that route,
 * and the right to import includes the right to read it. */
#ifndef CLI_HISTORY_EXCLUSIONS_H
#define CLI_HISTORY_EXCLUSIONS_H

#include "cli/history/spool.h"
#include "hearsay.h"

/* Sets `is_excluded` of the spool's topics.  A section that hides the statistics of its topics only
 * by its `retention` or `expire` excludes none, and neither does a broker that fails to answer. */
void exclusions_mark_topics(struct spool *spool, struct hearsay *h);

#endif
