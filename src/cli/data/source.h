/* source.h - reads all messages of a broker over HTTP, for `hearsay export` and `hearsay copy`.
 *
 * A source is an iterator over messages in their JSON form (docs/HTTP.md).  It first returns the
 * retained messages that retention has removed from the log, and then the log in its order.
 *
 * The log of a busy broker keeps growing, so the source needs a point at which to stop.  When it is
 * opened, it notes the head (the highest sequence number) of each stream, and it ends at the first
 * message beyond those heads.  With engine = jetstream the streams have no common order, so the
 * source instead skips newer messages until every stream has reached its noted head.  If the handle
 * fails over to another broker, whose log may have another order, newer messages are returned too.
 *
 * A function that returns an int returns an exit code (cli.h), and has printed the reason for any
 * failure. */
#ifndef CLI_DATA_SOURCE_H
#define CLI_DATA_SOURCE_H

#include "cli/args/options.h"
#include "cli/print/view.h"

enum { SOURCE_FILTERS_MAX = 16 };

/* A stream: the numbered sequence of messages that one broker process has accepted. */
struct source_stream {
    uint64_t id, head, floor; /* the log holds the numbers floor + 1 to head */
};

/* A message as JSON text and in parsed form, and the two parts of its id. */
struct source_message {
    struct str  json;
    struct view view;
    uint64_t    stream, seq;
};

struct source {
    const char           *command;
    struct hearsay       *h;
    const char           *filter[SOURCE_FILTERS_MAX];
    unsigned              filter_count;
    struct source_stream *stream; /* the broker's streams, sorted by id */
    size_t                stream_count;
    struct buf            filters; /* storage for the default filters */
    struct buf            cursor;  /* the position after the current page of the log */
    /* `page` is a copy of the last answer.  `next` is the topic at which the next page of
     * retained messages begins. */
    struct buf page, next;
    struct str rest; /* the unread messages in `page` */
    /* The filter whose retained messages are being read. */
    unsigned retained_filter_index;
    char     broker[300]; /* the broker that reported the heads */
    uint32_t tag;         /* the cluster's tag, which each cursor contains */
    /* `is_unordered`: the engine is JetStream.  `is_last_page`: with JetStream, the current page
     * reaches all heads.  `follows`: source_follow() has been called. */
    bool is_unordered, is_last_page, follows;
    /* `expected` is the number of messages in the log at the start, of all topics, for the progress
     * line.  `missing` counts those that were removed or lost before they could be read. */
    uint64_t expected, missing;
    enum source_state { SOURCE_RETAINED, SOURCE_LOG, SOURCE_ENDED } state;
};

/* Initialises `s`, notes the heads of the broker `h`, and prepares to read from the beginning.
 * `command` is the name to show in errors.  The source borrows `command`, `h` and the filter
 * strings until it is closed.  The caller may send other requests on `h` between calls.  Call
 * source_close() even after a failure.
 *
 * `filter` holds the values of --topic; more than SOURCE_FILTERS_MAX give EXIT_USAGE.  If it has
 * none, all topics are read, including those that begin with '$'.  Each first level of those
 * topics, such as "$dead", needs a filter of its own, so more than 15 such levels give
 * EXIT_ERROR. */
int source_open(struct source *s, const char *command, struct hearsay *h,
                const struct option_value *filter);
/* Frees the source, but does not close its handle. */
void source_close(struct source *s);
/* Notes the broker's current heads as the new end, so that source_next() returns the messages
 * that have arrived since.  Call it only after source_next() has reached the end, and not after
 * source_follow(). */
int source_extend(struct source *s);
/* Fetches one page of new messages, and waits up to a second for them.  Call it after
 * source_next() has reached the end.  source_next() then returns the messages of that page, if
 * any, and ends again, so call the two in a loop.  If the current page still has unread
 * messages, these come first and nothing is fetched.  The noted heads do not change, but no
 * longer limit the messages. */
int source_follow(struct source *s);
/* Returns true with the next message in *m, and blocks if it has to fetch a page.  The texts in
 * *m are valid until the next source_next(), source_follow() or source_close().  Returns false
 * at the end, with *code set to EXIT_OK, or after an error, with another exit code in *code. */
bool source_next(struct source *s, struct source_message *m, int *code);
/* Returns the stream with this id, or NULL if the broker did not report it.  The pointer is
 * valid until source_extend() or source_close(). */
const struct source_stream *source_stream(const struct source *s, uint64_t id);
/* Returns true if the stream is known and `seq` is above its floor, which means that retention
 * had not removed the message when the source last read the log.  It sends no request, and does
 * not compare `seq` with the head. */
bool source_has(const struct source *s, uint64_t stream, uint64_t seq);

/* Parses a message id such as "5f0c6a1b2d3e4f50-17" into stream and sequence number.  A stream
 * id alone gives the number 0.  Returns false if `id` is NULL or malformed.  *stream and *seq
 * are then unspecified. */
bool source_parse_id(const struct json_value *id, uint64_t *stream, uint64_t *seq);

#endif
