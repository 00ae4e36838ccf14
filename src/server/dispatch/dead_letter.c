/* dead_letter.c - publishes a message that a work group or a bridge has given up on.
 *
 * The dead letter goes to the topic $dead/NAME/TOPIC. Its headers tell an operator the original
 * topic and id, the reason, and the number of attempts. */
#include "core/groups/groups_letters.h"
#include "core/topics/filter.h"
#include "core/types/types_expiry.h"
#include "core/types/types_retained.h"
#include "core/types/types_text.h"
#include "server/copied_headers.h"
#include "server/dispatch/dispatch.h"

#define TOPIC_HEADER "meta-dead-topic: "

/* A dead letter neither expires nor is retained.  Anybody who may read a topic can cause one, and
 * must not be able to store messages that retention never removes. */
static void
copy_headers(struct buf *to, struct str headers)
{
    struct buf copy;
    buf_init(&copy, 0);
    copied_headers_write(&copy, headers, STR(RETAIN_HEADER));
    expiry_drop(to, buf_str(&copy));
    buf_fini(&copy);
}

enum err
dispatch_publish_dead_letter(struct server *s, struct str name, uint64_t generation,
                             const struct entry *e, const char *reason, uint32_t attempt)
{
    struct buf topic, headers, key;
    char       id[MARK_TEXT_BYTES];
    buf_init(&topic, 0);
    buf_init(&headers, 0);
    buf_init(&key, 0);
    mark_text(e->mark, id);
    buf_sayf(&topic, "$dead/%.*s/%.*s", STR_ARG(name), STR_ARG(e->topic));
    if (topic_problem(buf_str(&topic))) { /* too long or too deep */
        buf_reset(&topic);
        buf_sayf(&topic, "$dead/%.*s", STR_ARG(name));
    }
    copy_headers(&headers, e->headers);
    size_t own = headers.n;
    buf_sayf(&headers,
             TOPIC_HEADER "%.*s\nmeta-dead-id: %s\nmeta-dead-reason: %s\n"
                          "meta-dead-attempts: %u\n",
             STR_ARG(e->topic), id, reason, attempt);
    struct publish_args args = {
        .topic = buf_str(&topic), .headers = buf_str(&headers), .body = e->body, .keep = true};
    if (headers.n > HEADERS_BYTES_MAX) /* the original headers do not fit as well */
        args.headers = str_cut(args.headers, own, headers.n);
    /* Without batches, a retry or another broker may publish the same dead letter again. */
    buf_sayf(&key, "dead %.*s %s", STR_ARG(name), id);
    if (generation > 0) /* after a rewind, the message may rightly fail once more */
        buf_sayf(&key, " %llu", (unsigned long long)generation);
    if (!server_services(s)->has_batches)
        args.key = buf_str(&key);
    enum err err = server_publish_own(s, &args);
    buf_fini(&key);
    buf_fini(&topic);
    buf_fini(&headers);
    return err;
}

/* The job may have had such lines itself, so only those from the last TOPIC_HEADER on are dropped.
 */
struct str
server_unwrap_dead_letter(const struct entry *letter, struct buf *headers)
{
    struct str topic = str_cut(letter->topic, sizeof DEAD_TOPICS - 1, letter->topic.n);
    struct str added = STR(""), named = STR("");
    struct buf job = {0};
    for (struct str rest = letter->headers; rest.n > 0; str_take_until(&rest, '\n'))
        if (str_starts(rest, STR(TOPIC_HEADER))) {
            added = rest;
            named = str_cut(rest, sizeof TOPIC_HEADER - 1, str_index(rest, '\n'));
        }
    copied_headers_write(&job, str_cut(letter->headers, 0, letter->headers.n - added.n),
                         STR(AGAIN_TOPIC_HEADER));
    copied_headers_write(&job, added, STR("meta-dead-"));
    copy_headers(headers, buf_str(&job));
    buf_fini(&job);
    str_take_until(&topic, '/');
    return topic.n > 0 || topic_problem(named) ? topic : named;
}
