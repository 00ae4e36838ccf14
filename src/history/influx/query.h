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
 * that step.
 *
 * The work includes the parsing, so all of it can happen off the loop's thread. */
#ifndef FRONT_INFLUX_QUERY_H
#define FRONT_INFLUX_QUERY_H

#include "base/buf.h"
#include "front/range.h"
#include "history/series/query_room.h"

struct influx_query;
struct reading_rules;

struct influx_request {
    struct str            text, parameters, database;
    int64_t               epoch_ns; /* the unit of the answer's times; 0: RFC 3339 */
    struct wall           now;
    struct reading_rules *rules;       /* NULL: the broker has no statistics */
    bool                  keeps_texts; /* of MQTT topics, by the option `readings` */
    struct str            databases;   /* further ones to list, each followed by a zero byte */
    struct reading_rules *topic_rules; /* the same as `rules`, but never NULL */
    struct query_room    *room;        /* has to outlive the query */
};

/* Copies the texts, and takes its own reference to the rules. */
struct influx_query *influx_query_new(const struct influx_request *request);
void                 influx_query_free(struct influx_query *q);

/* Frees the query, and returns one that begins the same request again. */
struct influx_query *influx_query_renew(struct influx_query *q);

/* Works for some milliseconds.  Returns true if the query now has a piece, needs a read, or is
 * complete. */
bool influx_query_work(struct influx_query *q);
bool influx_query_has_piece(const struct influx_query *q);
/* The result is valid until the next work.  If its statement fails later, the error follows it. */
struct str influx_query_take_piece(struct influx_query *q);
/* Returns NULL if the query is complete. */
const struct range *influx_query_next_read(struct influx_query *q);
/* These two are the members of struct range_visitor. */
bool influx_query_visit(struct influx_query *q, const struct entry *e);
bool influx_query_wants_topic(struct influx_query *q, struct str topic);

/* Returns the remaining JSON of a complete query, whose memory the caller may take.  Returns NULL,
 * and sets *problem, if the request cannot be parsed. */
struct buf *influx_query_answer(struct influx_query *q, const char **problem);
/* Returns the next database that a complete query has created, or else p is NULL.  Begin with
 * *index = 0. */
struct str influx_query_next_created(const struct influx_query *q, uint32_t *index);

#endif
