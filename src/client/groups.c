/* groups.c - the calls of libhearsay for work groups: hearsay_group(), hearsay_take(),
 * hearsay_set_hold(), hearsay_set_worker(), hearsay_settle() and hearsay_fail().
 *
 * Each call is one HTTP request below /groups/NAME (docs/reference/WORK.md), sent on the handle's
 * connection for publishing.  include/hearsay.h has their contracts. */
#include "client/handle.h"

#include "client/fitness.h"
#include "client/request.h"
#include "io/clock.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { NAME_BYTES_MAX = 64, PATH_BYTES = NAME_BYTES_MAX + 20, WAIT_S_MAX = 60 };
enum { REASON_BYTES = 600 }; /* more than a broker keeps */

/* Writes "/groups/GROUP" and then `verb` into `path`.  Returns false, and sets the handle's error
 * text, if `group` is not a valid name.  An unchecked name could turn the path into that of another
 * request. */
static bool
make_path(struct hearsay *h, char path[PATH_BYTES], const char *group, const char *verb)
{
    static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
                                  "-_.";
    size_t            n         = group ? strspn(group, allowed) : 0;
    h->http_status              = 0;
    if (n == 0 || n > NAME_BYTES_MAX || group[n] != '\0') {
        handle_say(h, HEARSAY_INVALID,
                   "the name of a group has 1 to 64 letters, digits, '-', '_' and '.'");
        return false;
    }
    snprintf(path, PATH_BYTES, "/groups/%s%s", group, verb);
    return true;
}

enum hearsay_status
hearsay_group(struct hearsay *h, const char *group, const struct hearsay_pair *param,
              size_t param_count)
{
    char                path[PATH_BYTES];
    const char         *body;
    size_t              n;
    struct request_call what = {
        .method = "POST", .path = path, .param = param, .param_count = param_count};
    if (!make_path(h, path, group, ""))
        return HEARSAY_INVALID;
    enum hearsay_status status = handle_call(h, &what, &body, &n);
    handle_arm(h);
    return status;
}

/* Parses the response to a take into *m.  The response's buffer is first swapped out of the
 * connection, so that *m stays valid while other calls use the connection. */
static enum hearsay_status
parse_taken_message(struct hearsay *h, struct hearsay_message *m)
{
    struct buf  body = h->pub.body;
    const char *why  = "the answer has no message";
    h->pub.body      = h->given_body;
    h->given_body    = body;
    if (page_start_given(&h->given, buf_str(&h->given_body), &why) != ERR_OK ||
        page_message(&h->given, m, &why) != ERR_OK)
        return handle_say(h, HEARSAY_BROKEN, "%s does not answer like a Hearsay broker: %s",
                          brokers_now(&h->pub.brokers)->text, why);
    snprintf(h->given_token, sizeof h->given_token, "%.*s", STR_ARG(h->given.lease_token));
    snprintf(h->given_id, sizeof h->given_id, "%s", m->id);
    snprintf(h->given_attempt, sizeof h->given_attempt, "%llu",
             (unsigned long long)h->given.attempt);
    return HEARSAY_OK;
}

void
hearsay_set_hold(struct hearsay *h, int hold)
{
    h->leases_outlast_connection = hold == 0;
}

void
hearsay_set_worker(struct hearsay *h, const char *name)
{
    snprintf(h->worker.name, sizeof h->worker.name, "%s", name ? name : "");
    h->worker.is_chosen = name != NULL;
    h->worker.pid       = 0;
}

/* The process id is checked each time, because a program may fork after it has opened the handle.
 */
const char *
handle_worker_name(struct hearsay *h)
{
    if (h->worker.is_chosen || h->worker.pid == getpid())
        return h->worker.name;
    char host[HOST_NAME_MAX + 1] = "";
    (void)gethostname(host, sizeof host - 1);
    h->worker.pid = getpid();
    snprintf(h->worker.name, sizeof h->worker.name, "%.100s:%ld", host, h->worker.pid);
    return h->worker.name;
}

/* Asks the broker for one message.  A message whose connection fails goes to another worker when
 * its lease ends, so handle_call() may safely repeat the request at the next broker. */
static enum hearsay_status
request_message(struct hearsay *h, const char *path, int wait_s, struct hearsay_message *m)
{
    char                      wait[16];
    const struct hearsay_pair param[] = {{"wait", wait},
                                         {"hold", h->leases_outlast_connection ? "0" : "1"},
                                         {"worker", handle_worker_name(h)}};
    struct request_call       what    = {.method = "POST", .path = path, .param = param};
    const char               *body;
    size_t                    n;
    what.param_count = sizeof param / sizeof *param;
    what.wait_ms     = wait_s * 1000;
    snprintf(wait, sizeof wait, "%d", wait_s);
    enum hearsay_status status = handle_call(h, &what, &body, &n);
    if (status == HEARSAY_OK)
        return h->http_status == 204 ? handle_say(h, HEARSAY_TIMEOUT, "no message came in time")
                                     : parse_taken_message(h, m);
    if (status == HEARSAY_REFUSED && h->http_status == 503) { /* another broker may be ready */
        line_close(&h->pub);
        (void)brokers_failed(&h->pub.brokers, mono_now());
    }
    return status;
}

/* A program may take several messages before it settles the first. */
static bool
has_leases_on_connection(const struct hearsay *h)
{
    return h->unsettled_count > 0 && h->taken_via == h->pub.opened;
}

enum hearsay_status
hearsay_take(struct hearsay *h, const char *group, int wait_s, struct hearsay_message *m,
             int *attempt)
{
    char path[PATH_BYTES];
    if (!make_path(h, path, group, "/take"))
        return HEARSAY_INVALID;
    if (wait_s < 0 || wait_s > WAIT_S_MAX)
        return handle_say(h, HEARSAY_INVALID, "a worker can wait for 0 to 60 seconds");
    if (!has_leases_on_connection(h))
        fitness_review_broker(h);
    enum hearsay_status status = request_message(h, path, wait_s, m);
    if (status == HEARSAY_OK) {
        snprintf(h->given_group, sizeof h->given_group, "%s", group);
        h->unsettled_count = has_leases_on_connection(h) ? h->unsettled_count : 0;
        h->unsettled_count += !h->leases_outlast_connection;
        h->taken_via = h->pub.opened;
    }
    if (status == HEARSAY_OK && attempt)
        *attempt = h->given.attempt < INT_MAX ? (int)h->given.attempt : INT_MAX;
    handle_arm(h);
    return status;
}

static enum hearsay_status
send_result(struct hearsay *h, const char *group, const char *id, enum hearsay_ending how, int ms,
            const char *reason, bool is_final)
{
    static const char *const verb[] = {"/done", "/fail", "/later", "/extend"};
    char                     path[PATH_BYTES], time[24];
    struct hearsay_pair      param[6] = {{"id", id}};
    /* handle_call() sends a request that has a `type` only once.  Without a token, a
     * repeated call could end the next lease. */
    struct request_call what = {.method      = "POST",
                                .path        = path,
                                .param       = param,
                                .param_count = 1,
                                .type        = "application/x-www-form-urlencoded"};
    const char         *body;
    size_t              n;
    if ((unsigned)how > HEARSAY_EXTEND || !id || ms < 0) {
        h->http_status = 0;
        return handle_say(h, HEARSAY_INVALID, "expected the id of a message, and a time from 0 ms");
    }
    if (!make_path(h, path, group, verb[how]))
        return HEARSAY_INVALID;
    snprintf(time, sizeof time, "%dms", ms);
    if (ms > 0 && how != HEARSAY_DONE)
        param[what.param_count++] =
            (struct hearsay_pair){how == HEARSAY_EXTEND ? "lease" : "delay", time};
    if (reason)
        param[what.param_count++] = (struct hearsay_pair){"reason", reason};
    if (is_final)
        param[what.param_count++] = (struct hearsay_pair){"final", "1"};
    /* After a lost connection, another worker may have the message.  The token keeps this call from
     * ending or extending that worker's lease.  A broker of an older release knows only the number
     * of the attempt, and counts a late "done". */
    bool is_given = strcmp(id, h->given_id) == 0 && strcmp(group, h->given_group) == 0;
    if (is_given && h->given_token[0] != '\0')
        param[what.param_count++] = (struct hearsay_pair){"lease_token", h->given_token};
    if (is_given && how != HEARSAY_DONE)
        param[what.param_count++] = (struct hearsay_pair){"attempt", h->given_attempt};
    enum hearsay_status status = handle_call(h, &what, &body, &n);
    if (how != HEARSAY_EXTEND && h->unsettled_count > 0 &&
        (status == HEARSAY_OK || h->http_status == 409))
        h->unsettled_count--;
    handle_arm(h);
    return status;
}

enum hearsay_status
hearsay_settle(struct hearsay *h, const char *group, const char *id, enum hearsay_ending how,
               int ms)
{
    return send_result(h, group, id, how, ms, NULL, false);
}

enum hearsay_status
hearsay_fail(struct hearsay *h, const char *group, const char *id, const char *reason, int is_final)
{
    char cut[REASON_BYTES];
    snprintf(cut, sizeof cut, "%s", reason ? reason : "");
    return send_result(h, group, id, HEARSAY_FAIL, 0, reason ? cut : NULL, is_final != 0);
}
