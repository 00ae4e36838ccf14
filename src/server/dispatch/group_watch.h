/* group_watch.h - shows the figures and warnings of work groups in the metrics and in the log. */
#ifndef SERVER_DISPATCH_GROUP_WATCH_H
#define SERVER_DISPATCH_GROUP_WATCH_H

#include "base/buf.h"

struct server;

/* Logs the new warnings, and further losses.  Call it once a second. */
void group_watch_log(struct server *s);
void group_watch_render_metrics(const struct server *s, struct buf *out);

#endif
