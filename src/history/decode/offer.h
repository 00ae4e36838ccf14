/* offer.h - points that a client wants to write, before they are published.
 *
 * The statistics count a message only after it has been acknowledged.  A writer has to learn of a
 * point that cannot be kept, so /write first *offers* the points to the statistics. */
#ifndef SERIES_OFFER_H
#define SERIES_OFFER_H

#include "base/buf.h"
#include "history/decode/sample.h"

struct offered_field {
    struct str        path;
    enum reading_kind kind;
};

struct offered_point {
    struct str            topic, body;
    int64_t               time_ns;
    struct offered_field *field;
    uint32_t              field_count;
    bool                  is_refused;
    bool is_packed; /* the body has the values for a packed write, instead of JSON */
};

struct offer {
    struct offered_point *point;
    uint32_t              count;
    /* Gets the reason for the first refusal, if it is empty.  That may concern only the texts of a
     * point, which is then published for the sake of its numbers. */
    struct buf refusal;
    uint64_t   over_limit_count; /* grows by the readings of the points that a limit refuses */
    bool lacks_room; /* for a packed point, so the writer has to repeat the whole request later */
};

#endif
