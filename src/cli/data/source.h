/* source.h - all messages of a broker, from the oldest on, as JSON objects (docs/HTTP.md).
 *
 * First come the retained messages that its log has no more, then the log in its order, up to where
 * it was at the start: a busy broker has no other end.  With engine = jetstream the streams have no
 * common order, so newer messages are passed over until every stream has reached that place. */
#ifndef CLI_DATA_SOURCE_H
#define CLI_DATA_SOURCE_H

#include "cli/args/options.h"
#include "cli/print/view.h"

enum { SOURCE_FILTERS_MAX = 16 };

/* A stream of the broker. */
struct source_stream {
    uint64_t id, head, floor; /* the log has what lies above the floor, up to the head */
};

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
    struct source_stream *stream; /* sorted by id */
    size_t                stream_count;
    struct buf            filters;    /* the texts of those that were not given */
    struct buf            cursor;     /* behind the page */
    struct buf            page, next; /* the answer; where to go on among retained messages */
    struct str            rest;       /* of the page */
    unsigned              retained_filter_index; /* the filter whose retained messages are read */
    char                  broker[300];           /* the broker whose streams these are */
    uint32_t              tag;                   /* of its cursors */
    bool                  is_unordered, is_last_page, follows;
    uint64_t              expected, missing; /* messages; gone before they could be read */
    enum source_state { SOURCE_RETAINED, SOURCE_LOG, SOURCE_ENDED } state;
};

/* `filter`: what was given, or none for all topics.  The exit code; the reason was said. */
int source_open(struct source *s, const char *command, struct hearsay *h,
                const struct option_value *filter);
/* The handle stays. */
void source_close(struct source *s);
/* After the end: the log goes on, up to where it is now. */
int source_extend(struct source *s);
/* After the end: the next page of new messages, for which it waits up to a second.  source_next()
 * ends with that page.  The streams stay as they were known. */
int source_follow(struct source *s);
/* True: the next message, until the next call.  False: the end, or *code is another than EXIT_OK,
 * and the reason was said. */
bool source_next(struct source *s, struct source_message *m, int *code);
/* NULL: the log has nothing of this stream. */
const struct source_stream *source_stream(const struct source *s, uint64_t id);
/* Does the log have this message, or did retention take it? */
bool source_has(const struct source *s, uint64_t stream, uint64_t seq);

/* "5f0c6a1b2d3e4f50-17"; false: it is none. */
bool source_parse_id(const struct json_value *id, uint64_t *stream, uint64_t *seq);

#endif
