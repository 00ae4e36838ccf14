/* hook_tester.h - makes the requests of automation/hooks/hook_sample.h, one at a time. */
#ifndef SERVER_HOOKS_HOOK_TESTER_H
#define SERVER_HOOKS_HOOK_TESTER_H

#include "automation/hooks/hook_sample.h"
#include "automation/hooks/hook_options.h"

/* A zeroed struct is the initial state. */
struct hook_tester {
    struct server      *server;
    struct http_client *client;
    uint64_t            conn; /* the handle of the client that waits */
    hook_sample_done   *done; /* NULL unless a test is open */
};

/* Has the results of server_post_sample(). */
MUST_USE enum err hook_tester_post(struct hook_tester *t, const struct hook_options *o,
                                   struct conn *c, const struct hook_sample *sample,
                                   hook_sample_done *done, const char **why);
/* Abandons an open test. */
void hook_tester_fini(struct hook_tester *t);

#endif
