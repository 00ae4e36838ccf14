/* influx_kit.h - runs a query in InfluxQL over a few messages in memory, for tests and the fuzzer.
 */
#ifndef TESTS_INFLUX_KIT_H
#define TESTS_INFLUX_KIT_H

#include "base/blob.h"
#include "core/topics/filter.h"
#include "history/decode/reading.h"
#include "history/influx/query.h"

#include <stdio.h>

static inline void
influx_kit_read(struct influx_query *q, const struct range *range)
{
    static const struct {
        const char *topic;
        int64_t     ms;
        const char *body;
    } log[] = {
        {"a", 1000, "{\"x\":1,\"y\":{\"z\":[10]}}"},
        {"b c", 1500, "0.5"},
        {"a", 2000, "{\"x\":4,\"on\":true}"},
        {"z", 2000, "{\"x\":-2}"},
        {"a", 2000, "{\"x\":5}"},
        {"text", 3000, "no number"},
        {"a", 5000, "{\"x\":2,\"on\":\"OFF\"}"},
        {"$influx/d/autogen/air/room=a", 1000, "{\"x\":1.5,\"n\":-3,\"s\":\"on\"}"},
        {"$influx/d/autogen/air/room=a", 4000, "{\"x\":4.5,\"n\":8,\"ok\":true}"},
        {"$influx/d/autogen/air/room=b", 2000, "{\"x\":2.5,\"n\":8,\"s\":\"off\"}"},
        {"$influx/d/year/air", 3000, "{\"n\":9223372036854775807}"},
        {"$influx/d/autogen/door/room=a", 1000, "{\"n\":1}"},
        {"$influx/d/autogen/door/room=b", 2000, "{\"n\":2}"},
    };
    const size_t count = sizeof log / sizeof *log;
    for (size_t n = 0; n < count; n++) {
        size_t i = range->is_backward ? count - 1 - n : n;
        char   header[50];
        snprintf(header, sizeof header, "meta-time-ns: %lld000000\n", (long long)log[i].ms);
        const struct entry e = {.headers = str_of(header),
                                .topic   = str_of(log[i].topic),
                                .wall    = {log[i].ms},
                                .body    = str_of(log[i].body)};
        if (e.wall.ms >= range->since.ms && e.wall.ms < range->until.ms &&
            filter_match(range->filter[0], e.topic) && influx_query_wants_topic(q, e.topic) &&
            !influx_query_visit(q, &e))
            return;
    }
}

/* Appends the JSON, or why the request cannot be parsed.  The present is 6 s after 1970. */
static inline void
influx_kit_ask(struct influx_request request, struct buf *answer)
{
    const char       *problem;
    struct query_pool pool = {.bytes = 384 << 20};
    struct query_room room = {.pool = &pool};
    request.room           = request.room ? request.room : &room;
    request.now.ms         = 6000;
    request.topic_rules    = reading_rules_new(NULL, 0);
    struct influx_query *q = influx_query_new(&request);
    blob_drop(request.topic_rules);
    for (const struct range *range;; influx_kit_read(q, range)) {
        while (!influx_query_work(q) || influx_query_has_piece(q) || influx_query_next_change(q)) {
            if (influx_query_has_piece(q))
                CHECK(buf_add(answer, influx_query_take_piece(q)) == ERR_OK);
            while (influx_query_next_change(q))
                influx_query_end_change(q, NULL, NULL);
        }
        if (!(range = influx_query_next_read(q)))
            break;
    }
    const struct buf *json = influx_query_answer(q, &problem);
    CHECK(buf_add(answer, json ? buf_str(json) : str_of(problem)) == ERR_OK);
    influx_query_free(q);
}

#endif
