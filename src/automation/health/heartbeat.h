/* heartbeat.h - calls `heartbeat-url`, so that another service notices when the calls stop.
 *
 * No broker can report the death of the last one.  Healthchecks and Uptime Kuma both accept a GET
 * as a sign of life.  The URL is enough to fake a call, so the broker's messages show only the
 * host. */
#ifndef SERVER_HEALTH_HEARTBEAT_H
#define SERVER_HEALTH_HEARTBEAT_H

#include "io/http_client.h"

/* A zeroed struct is ready for use. */
struct heartbeat {
    struct http_client *client;
    struct mono         next_at;
    uint64_t            url_hash; /* of the last call; a new URL is called at once */
    bool                is_failing;
};

/* Accepts an empty URL, which means that there is no heartbeat. */
MUST_USE enum err heartbeat_check(const char *url, struct buf *problem);
/* Call it each second while all is well, with a URL that has passed the check. */
void heartbeat_send_if_due(struct heartbeat *h, struct loop *loop, const char *url);
void heartbeat_fini(struct heartbeat *h);

#endif
