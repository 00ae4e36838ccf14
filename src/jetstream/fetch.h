/* fetch.h - reads single messages by their marks, for the workers of a group.
 *
 * A session would bring all messages of the group to every broker that has a worker.  A fetch asks
 * the servers only for the messages that were granted.  server/services.h has the contracts. */
#ifndef SERVER_JETSTREAM_FETCH_H
#define SERVER_JETSTREAM_FETCH_H

#include "server/services.h"

struct fetch *js_fetch_open(struct server *s, const struct mark *marks, uint32_t count,
                            uint64_t ref);
enum err      js_fetch_next(struct fetch *f, struct entry *entry);
void          js_fetch_close(struct fetch *f);

#endif
