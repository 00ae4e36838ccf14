/* query.h - answers a request in InfluxQL, as InfluxDB 1.x would (docs/reference/INFLUXQL.md).
 *
 * A query is no engine of its own.  It translates its statements into reads of front/range.h, most
 * of them with a source of readings, and writes their results as InfluxDB's JSON.  The caller
 * repeats two steps until no read is left:
 *
 *     1. It calls influx_query_work() until that returns true.
 *     2. It runs the read of influx_query_next_read(), with influx_query_visit() as its visitor.
 *
 * A long answer comes in pieces.  If one is ready after step 1, the caller sends it, and repeats
 * that step.  It does the same after it has carried out the change that step 1 has asked for.
 *
 * The work includes the parsing, so all of it can happen off the loop's thread. */
#ifndef FRONT_INFLUX_QUERY_H
#define FRONT_INFLUX_QUERY_H

#include "base/buf.h"
#include "front/range.h"
#include "history/series/query_room.h"
#include "history/series/summary.h"

struct influx_query;
struct reading_rules;
struct renames;

struct influx_request {
    struct str            text, parameters, database;
    int64_t               epoch_ns; /* the unit of the answer's times; 0: RFC 3339 */
    struct wall           now;
    struct reading_rules *rules;            /* NULL: the broker has no statistics */
    bool                  keeps_texts;      /* of MQTT topics, by the option `readings` */
    struct str            databases;        /* the result of databases_list() */
    struct reading_rules *topic_rules;      /* the same as `rules`, but never NULL */
    struct query_room    *room;             /* has to outlive the query */
    struct str            policy;           /* for the sources that name none; may be empty */
    bool                  may_read;         /* the client may read some topic */
    bool                  may_write_unread; /* it may write points, and may not read all */
    bool                  is_get;
    struct renames       *renames; /* may be NULL */
    const char           *warning; /* a static sentence for each statement that reads, or NULL */
};

enum influx_change_kind {
    CHANGE_DATABASE, /* creates a database, and sets its default policy unless its p is NULL */
    CHANGE_TOPICS,   /* deletes everything that the filters of the targets match */
    CHANGE_READINGS, /* removes the readings of the targets */
};

struct influx_change {
    enum influx_change_kind kind;
    struct str              database, policy;
    struct delete_targets  *targets; /* of front/deletions.h, but their count may be 0 */
};

/* The things that a request does, besides listing or creating databases and policies. */
struct influx_needs {
    bool reads; /* before any CREATE */
    bool sets_default, deletes;
};

/* Copies the texts, and takes its own references to the rules and the renames. */
struct influx_query *influx_query_new(const struct influx_request *request);
void                 influx_query_free(struct influx_query *q);

/* Frees the query, and returns one that begins the same request again. */
struct influx_query *influx_query_renew(struct influx_query *q);

/* Works for some milliseconds.  Returns true if the query now has a piece, needs a read or a
 * change, or is complete. */
bool influx_query_work(struct influx_query *q);
bool influx_query_has_piece(const struct influx_query *q);
/* The result is valid until the next work.  If its statement fails later, the error follows it. */
struct str influx_query_take_piece(struct influx_query *q);
/* Returns NULL if the query is complete. */
const struct range *influx_query_next_read(struct influx_query *q);
/* These two are the members of struct range_visitor. */
bool influx_query_visit(struct influx_query *q, const struct entry *e);
bool influx_query_wants_topic(struct influx_query *q, struct str topic);
/* Makes the current statement warn that its read has passed over damaged messages. */
void influx_query_note_unreadable(struct influx_query *q);

/* Returns the remaining JSON of a complete query, whose memory the caller may take.  Returns NULL,
 * and sets *problem, if the request cannot be parsed. */
struct buf *influx_query_answer(struct influx_query *q, const char **problem);

/* Call it after the first work, and before any change. */
struct influx_needs influx_query_needs(const struct influx_query *q);
/* Returns the change that the query waits for, or NULL.  It is valid until the next work. */
const struct influx_change *influx_query_next_change(struct influx_query *q);
/* Takes the outcome of that change.  Both texts may be NULL. */
void influx_query_end_change(struct influx_query *q, const char *error, const char *warning);
/* Replaces the request's `databases` for the further statements. */
void influx_query_set_databases(struct influx_query *q, struct str databases);

#endif
