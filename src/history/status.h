/* status.h - what operators see of the statistics.  front/layer.h has the contracts. */
#ifndef HISTORY_STATUS_H
#define HISTORY_STATUS_H

#include "front/layer.h"

void history_render_status(const struct conn *asker, struct buf *out);
void history_render_metrics(const struct server *s, struct buf *out);
void history_find_fault(struct server *s, const char *broker, struct layer_fault *fault);

#endif
