/* line_object.h - parses one line of POST /topics.
 *
 * The body of POST /topics is NDJSON with one message on each line, such as
 *
 *   {"topic":"lamp/1","body":"on","retain":true}
 *
 * A line has "topic", either "body" or "body_base64", and any members of base/publish.def; other
 * members are ignored.  Options in the head of the request, such as the expiry, are the defaults
 * for all lines.  (The head's key and `after` are not: http_lines.c handles them itself.)  This is
 * the complete parser, and any thread may call it.  line_simple.h has a fast path for the most
 * common lines. */
#ifndef FRONT_HTTP_LINE_OBJECT_H
#define FRONT_HTTP_LINE_OBJECT_H

#include "front/publish_options.h"

/* A parsed line. */
struct line_read {
    struct publish_args    args; /* the parser sets topic, body, headers, memory and delayed_by */
    struct publish_options options; /* in: the request's defaults; out: the options of this line */
    /* In: the publisher is an administrator, whose lines may have the members for copies of other
     * users' messages.  With "copied_key_hash" (key_hash.h), anybody else could make readers drop a
     * message as a repeat. */
    bool is_by_admin;
    bool has_key_hash; /* out: the line has "copied_key_hash", whether or not it counts */
    /* The caller may keep the result of line_object_read() here.  The parser does not touch it. */
    const char *why;
};

/* Parses `line` into *read, whose `options` the caller has set to the request's defaults.  It also
 * checks the topic, and the sizes of the body and the headers.  Returns NULL on success.  Otherwise
 * returns a sentence that says what is wrong with the line, and *read is only partly set.  The
 * sentence is static or is facts->message_long.
 *
 * `facts` supplies the size limit for bodies.  `meta` holds the request's Hearsay-Meta-* headers in
 * their stored form; each is added unless the line has a header of the same name.  The function
 * overwrites `scratch` and `headers`, two initialised buffers without a limit, and the strings that
 * it sets in *read point into those two and into `line`.  read->args.memory is `scratch` if the
 * body is there, and otherwise NULL.
 *
 * read->args.headers already includes the headers for the expiry and the retain flag.  The caller
 * still has to call publish_options_problem(), to wait for `after`, and to copy the key and the
 * stamp from the options to `args`. */
const char *line_object_read(const struct server_facts *facts, struct str meta, struct buf *scratch,
                             struct buf *headers, struct str line, struct line_read *read);

#endif
