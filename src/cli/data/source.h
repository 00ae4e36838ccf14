/* source.h - reads all messages of a broker over HTTP, for `hearsay export` and `hearsay copy`.
 *
 * A source is an iterator over messages in their JSON form (docs/reference/HTTP.md).  It first
 * returns the retained messages that retention has removed from the log, and then the log in its
 * order.
 *
 * The log of a busy broker keeps growing, so the source needs a point at which to stop.  When it is
 * opened, it notes the head (the highest sequence number) of each stream, and it ends at the first
 * message beyond those heads.  With engine = jetstream the streams have no common order, so the
 * source instead skips newer messages until every stream has reached its noted head.
 *
 * The source sends its requests through a libhearsay handle, which may fail over to another broker.
 * That broker's log may have another order, so the source then returns newer messages too.  It ends
 * at the first empty page or, with JetStream, after the page that reaches all noted heads.
 *
 * A function that returns an int returns EXIT_OK or another exit code (cli.h), and has printed the
 * reason for the failure.  A failed request gives the code that cli_fail() chooses, such as
 * EXIT_UNREACHABLE or EXIT_REFUSED.  There is one exception: if a read of the log is answered with
 * 404, the code is -1 and nothing is printed. */
#ifndef CLI_DATA_SOURCE_H
#define CLI_DATA_SOURCE_H

#include "cli/args/options.h"
#include "cli/data/last_messages.h"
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
    uint32_t tag;         /* a hash of the cluster's name, which each cursor contains */
    /* `is_unordered`: the engine is JetStream.  `is_last_page`: with JetStream, the current page
     * reaches all heads.  `follows`: source_follow() has been called. */
    bool is_unordered, is_last_page, follows;
    /* `expected` is the number of messages that the log held when the source was opened, whether or
     * not they match the filters.  It serves the progress line, and is never updated.  `missing`
     * counts the messages that were removed or lost before they could be read. */
    uint64_t             expected, missing;
    struct last_messages last; /* has no handle unless source_add_last() has been called */
    enum source_state {
        SOURCE_RETAINED,
        SOURCE_LAST,
        SOURCE_LOG,
        SOURCE_RANGE,
        SOURCE_ENDED
    } state;
};

/* Initialises `s`, notes the heads of the broker `h`, and prepares to read from the beginning.
 * `command` is the name to show in errors.  The source borrows `command`, `h` and the filter
 * strings until it is closed.  The caller may send other requests on `h` between calls.  Call
 * source_close() even after a failure.
 *
 * `filter` holds the values of --topic; more than SOURCE_FILTERS_MAX give EXIT_USAGE.  If it has
 * none, the source builds its own filters to read all topics.  The first is "#", which matches no
 * topic that begins with '$'.  The source therefore adds a filter such as "$dead/#" for each first
 * level that begins with '$', and returns EXIT_ERROR if the broker has more than 15 of them. */
int source_open(struct source *s, const char *command, struct hearsay *h,
                const struct option_value *filter);
/* Like source_open(), but the source returns only the messages of `range`, through a subscription
 * on `h`.  It knows no streams, so only source_next() and source_close() may follow.  It ends with
 * EXIT_ERROR if the broker could not read all messages. */
int source_open_range(struct source *s, const char *command, struct hearsay *h,
                      const struct option_value *filter, const struct hearsay_range *range);
/* Adds a borrowed filter before the first source_next(), if it is new and there is room. */
void source_add_filter(struct source *s, const char *filter);
/* Makes the source return the last messages of quiet topics (last_messages.h) between the retained
 * messages and the log, whatever its filters are.  Call it before the first source_next(). */
void source_add_last(struct source *s);
/* Frees the source, but does not close its handle. */
void source_close(struct source *s);
/* Notes the broker's current heads as the new end, so that source_next() continues from where it
 * stopped and ends at those heads.  With JetStream, the newer messages that source_next() has
 * already skipped are not returned.  After a failure, the heads are unchanged and the call may be
 * repeated.
 *
 * Call it only after source_next() has reached the end, and not after source_follow().  The
 * function does not check this.  If it is called too early, retained messages may be left out. */
int source_extend(struct source *s);
/* Fetches one page of new messages, and waits up to a second for them.  Call it after source_next()
 * has reached the end.  source_next() then returns the messages of that page, if any, and ends
 * again, so call the two in a loop.  The noted heads do not change, but no longer limit the
 * messages.  After a failure, the call may be repeated.
 *
 * The messages beyond the heads that the source has fetched already are not lost.  If the end lay
 * in the middle of a page, the first call fetches nothing, and source_next() returns the rest of
 * that page.  With JetStream, the first call goes back to the noted heads, so that the skipped
 * messages are fetched again. */
int source_follow(struct source *s);
/* Returns true if the pages of source_follow() have covered all messages that the broker had when
 * `later` was opened. */
bool source_has_passed(const struct source *s, const struct source *later);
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
