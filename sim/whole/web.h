/* web.h - the HTTP server that simulated brokers reach with their own requests, such as hooks.
 *
 * libcurl is a shared library and would use the real network, so os/calls/http_client.c replaces
 * all of io/http_client.h.  The server sits outside, where no cut between brokers affects it. */
#ifndef SIM_WHOLE_WEB_H
#define SIM_WHOLE_WEB_H

#include "base/str.h"

enum { WEB_REFUSED = -1, WEB_SILENT = 0 };

struct web_request {
    uint32_t    broker;
    const char *url;
    struct str  body;
};

struct web_answer {
    int      status;   /* an HTTP status, WEB_REFUSED or WEB_SILENT */
    uint64_t delay_ms; /* until the broker has the answer */
    uint64_t retry_after_ms;
};

/* Called at the moment of sending, in the broker's thread, so it must cause no fault. */
typedef struct web_answer web_handler(const struct web_request *request);

/* Without a handler, all connections are refused.  Returns the previous handler. */
web_handler      *web_set_handler(web_handler *handler);
struct web_answer web_serve(const struct web_request *request);

#endif
