/* range.h - reads a range of the stored messages for a client (docs/reference/HISTORY.md).
 *
 * The server walks through the log on the reader's thread, in short steps, and shows each message
 * of the range to a visitor of the front.  It leaves out the messages that are deleted or expired,
 * and those that the client may not read.  It gives up when the connection closes.  A few reads
 * take turns, and further ones wait in a queue.  The engine `jetstream` reads no disk, and calls
 * the visitor on the loop's thread. */
#ifndef FRONT_RANGE_H
#define FRONT_RANGE_H

#include "base/err.h"
#include "core/types/types.h"

struct conn;
struct range_source;

enum { RANGE_LAST_MAX = 1000000 }; /* the most "last messages" that a client may ask for */
#define RANGE_NO_LSN UINT64_MAX    /* the engine has no single log, so only the vector counts */
#define RANGE_NO_SINCE ((struct wall){INT64_MIN})
#define RANGE_NO_UNTIL ((struct wall){INT64_MAX})

struct range {
    const struct str    *filter; /* 1 to FILTERS_MAX valid filters */
    uint32_t             filter_count;
    struct wall          since, until; /* of the messages' own times; `until` is exclusive */
    const struct vector *after;        /* if not NULL, only the messages that it does not cover */
    const struct vector *upto;         /* if not NULL, only the messages that it covers */
    uint32_t last; /* if not 0, a forward read begins so many messages before the range's end */
    bool     is_backward;
    bool     is_early; /* deferred messages are not written first, and so are left out */
    /* The visitor gets the deferred messages from memory, as the newest ones.  Of the result's
     * places, only `end` is then valid. */
    bool sees_deferred;
    /* The visitor needs only the newest message of each topic, but may get others, too. */
    bool is_newest_only;
    /* The request has already waited for an earlier read, so this one goes to the queue's front. */
    bool is_continuation;
    /* The right to publish counts instead of the right to read, for a filter with wildcards.  The
     * visitor must show nothing of the messages. */
    bool is_for_writer;
    /* The visitor also gets the messages that the client may not read, so the front has to check
     * the rights before it shows any. */
    bool ignores_rights;
    /* The only filter is "#", and it also matches the topics that begin with '$'. */
    bool has_every_topic;
    /* If not 0, the visitor needs no origins, and gets longer bodies as empty ones. */
    size_t brief_bytes;
    /* NULL, or how a layer takes part in the read (server/embedded/range_source.h), which then has
     * no `last`.  The engine `jetstream` ignores the source. */
    const struct range_source *source;
    void                      *source_ctx;
};

/* All pointers are borrowed for the call of done(). */
struct range_result {
    /* BUSY: clients leave too much output unread.  STALE: the client's rights have changed, so it
     * must not see what was visited.  Others: a read failed. */
    enum err          err;
    const struct str *filter;
    uint32_t          filter_count;
    uint32_t          last_found; /* how many of the `last` messages exist */
    uint64_t          unreadable; /* messages that are damaged, or have only a digest */
    /* Where the read has stopped, as an lsn and as the vector of the messages below that.  To
     * continue, pass the vector as `after`, or for a backward read as `upto`. */
    uint64_t             lsn;
    const struct vector *position;
    const struct vector *end;   /* of the log, when the read began */
    uint64_t             stamp; /* for a cursor with either vector */
};

/* The front embeds this in a struct of its own, which it must not touch until done() is called. */
struct range_visitor {
    /* Gets each message, borrowed, on the reader's thread.  Returns false to stop the read before
     * that message.  If it is NULL, the read only finds where the `last` messages begin, if
     * any, and then calls finish(). */
    bool (*visit)(struct range_visitor *v, const struct entry *e);
    /* Does a short piece of work after the last message, on the reader's thread.  It is called
     * until it returns true.  May be NULL. */
    bool (*finish)(struct range_visitor *v);
    /* Is called exactly once, on the loop's thread, and may call any function of the server.  `c`
     * is NULL if the connection has closed; the function then only frees its memory. */
    void (*done)(struct range_visitor *v, struct conn *c, const struct range_result *result);
    /* Returns false for topics that the read can leave out.  Any thread may call it, but never
     * while another function of the visitor runs.  May be NULL. */
    bool (*wants_topic)(struct range_visitor *v, struct str topic);
    /* The engine sets it before finish(), which cannot see the result yet, and never clears it. */
    bool has_met_unreadable;
};

/* Begins a read with a copy of *range; done() follows in a later turn.
 *  Returns BUSY, and never calls the visitor, if too many reads wait. */
MUST_USE enum err server_read_range(struct conn *c, const struct range *range,
                                    struct range_visitor *visitor);

#endif
