/* dead_letter.c - publishes a message that a work group or a bridge has given up on.
 *
 * The dead letter goes to the topic $dead/NAME/TOPIC. Its headers tell an operator the original
 * topic and id, the reason, and the number of attempts. */
#include "base/utf8.h"
#include "core/groups/groups_letters.h"
#include "core/topics/filter.h"
#include "core/types/types_expiry.h"
#include "core/types/types_retained.h"
#include "core/types/types_text.h"
#include "server/copied_headers.h"
#include "server/dispatch/dispatch.h"
#include "server/keys.h"

#define TOPIC_HEADER "meta-dead-topic: "
/* A line behind this prefix has no effect on the letter.  A retry removes the prefix. */
#define SAVED "dead-"

enum {
    LETTER_HEADERS_BYTES = HEADERS_BYTES_MAX - KEY_LINE_BYTES,
    SHORT_REASON_BYTES   = 80,
};

/* A dead letter neither expires nor is retained.  Anybody who may read a topic can cause one, and
 * must not be able to store messages that retention never removes. */
static void
copy_headers(struct buf *to, struct str headers)
{
    struct buf copy = {0}, lasting = {0};
    copied_headers_write(&copy, headers, STR(RETAIN_HEADER));
    expiry_drop(&lasting, buf_str(&copy));
    copied_headers_write(to, buf_str(&lasting), STR(AGAIN_HEADERS));
    buf_fini(&copy);
    buf_fini(&lasting);
}

static void
write_own_lines(struct buf *to, const struct entry *e, struct str reason, uint32_t attempt)
{
    struct str key = again_find_header(e->headers, STR(KEY_HEADER));
    char       id[MARK_TEXT_BYTES];
    uint32_t   expiry_s;
    mark_text(e->mark, id);
    buf_sayf(to,
             TOPIC_HEADER "%.*s\nmeta-dead-id: %s\nmeta-dead-reason: %.*s\n"
                          "meta-dead-attempts: %u\n",
             STR_ARG(e->topic), id, STR_ARG(reason), attempt);
    buf_sayf(to, SAVED AGAIN_OF_HEADER "%s %lld\n", id, (long long)e->wall.ms);
    if (key.n == 0)
        key = again_find_header(e->headers, STR(AGAIN_KEY_HEADER));
    if (key.n > 0)
        buf_sayf(to, SAVED AGAIN_KEY_HEADER "%.*s\n", STR_ARG(str_cut(key, 0, KEY_LINE_BYTES)));
    if (expiry_find(e->headers, &expiry_s))
        buf_sayf(to, SAVED EXPIRY_HEADER "%u\n", expiry_s);
}

/* Metadata goes first, because a worker needs the type and the encoding to read the body. */
static void
drop_longest_line(struct buf *headers)
{
    struct buf kept  = {0};
    size_t     start = 0, end = 0, highest = 0;
    for (struct str rest = buf_str(headers); rest.n > 0;) {
        size_t     at   = headers->n - rest.n;
        struct str line = str_take_until(&rest, '\n');
        size_t     rank = line.n + (str_starts(line, STR("meta-")) ? HEADERS_BYTES_MAX : 0);
        if (rank < highest)
            continue;
        highest = rank;
        start   = at;
        end     = headers->n - rest.n;
    }
    CHECK(buf_add(&kept, str_cut(buf_str(headers), 0, start)) == ERR_OK);
    CHECK(buf_add(&kept, str_cut(buf_str(headers), end, headers->n)) == ERR_OK);
    buf_fini(headers);
    *headers = kept;
}

static void
write_headers(struct buf *to, const struct entry *e, struct str reason, uint32_t attempt)
{
    struct buf own = {0};
    copy_headers(to, e->headers);
    write_own_lines(&own, e, reason, attempt);
    if (to->n + own.n > LETTER_HEADERS_BYTES) {
        reason = str_cut(reason, 0, SHORT_REASON_BYTES);
        while (!utf8_is_valid(reason))
            reason.n--;
        buf_reset(&own);
        write_own_lines(&own, e, reason, attempt);
    }
    while (to->n > 0 && to->n + own.n > LETTER_HEADERS_BYTES)
        drop_longest_line(to);
    CHECK(buf_add(to, buf_str(&own)) == ERR_OK);
    buf_fini(&own);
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
    write_headers(&headers, e, str_of(reason), attempt);
    struct publish_args args = {
        .topic = buf_str(&topic), .headers = buf_str(&headers), .body = e->body, .keep = true};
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
    for (struct str rest = letter->headers; rest.n > 0; str_take_until(&rest, '\n'))
        if (str_starts(rest, STR(TOPIC_HEADER))) {
            added = rest;
            named = str_cut(rest, sizeof TOPIC_HEADER - 1, str_index(rest, '\n'));
        }
    copy_headers(headers, str_cut(letter->headers, 0, letter->headers.n - added.n));
    for (; added.n > 0; str_take_until(&added, '\n')) {
        struct str line = str_cut(added, 0, str_index(added, '\n') + 1);
        if (str_starts(line, STR(SAVED)))
            CHECK(buf_add(headers, str_cut(line, strlen(SAVED), line.n)) == ERR_OK);
        else if (!str_starts(line, STR("meta-dead-")))
            copy_headers(headers, line);
    }
    str_take_until(&topic, '/');
    return topic.n > 0 || topic_problem(named) ? topic : named;
}
