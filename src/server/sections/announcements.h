/* announcements.h - lets each broker show the sections of the others, and how they differ.
 *
 * An operator looks at one broker, but a hook may be failing at another, and an alarm may run there
 * with an old bound.  So each broker announces its sections after a change, and every 10 s.
 * An announcement has the nonce of its process, and then lines with a tab before their values:
 *
 *     hook phone        a digest of the section
 *     topic rules       a digest of all rules for topics
 *     option readings   a digest of this option of the statistics
 *     >hook phone       the section's report as JSON, unless this broker only stands by
 *
 * Announcements are frames and not records, so they cost no write, and a broker with a full disk
 * can still send them.  Such a broker also learns from them which peer can take its sections over
 * (runner.h).  There is no announcement from a broker that is out of reach or runs release 0.3.0.
 */
#ifndef SERVER_SECTIONS_ANNOUNCEMENTS_H
#define SERVER_SECTIONS_ANNOUNCEMENTS_H

#include "base/buf.h"

#define ANNOUNCEMENT_FRAME "= " /* the text of each such GROUP frame begins with this */

struct announcements;
struct connector_report;
struct server;

struct announcements *announcements_new(struct server *s);
/* The loop must have ended. */
void announcements_free(struct announcements *all);
/* Call it after the options or the sections in force have changed. */
void announcements_refresh(struct server *s);
/* Ignores a frame that is malformed, or is not from a process in reach. */
void announcements_on_frame(struct server *s, struct str text);

/* Returns whether the process has announced the section "KIND NAME". */
bool announcements_have_section(const struct server *s, uint64_t nonce, struct str label);
/* Returns the JSON report of the other broker that runs this section, or an empty text.  The text
 * is valid until the loop goes on. */
struct str announcements_find_runner(const struct server *s, const struct connector_report *here);
/* Appends the keys `remote_connectors` and `differences` of GET /cluster, unless they are empty. */
void announcements_render(const struct server *s, struct buf *out);
/* Logs the differences, for a reload. */
void announcements_log_differences(const struct server *s);

#endif
