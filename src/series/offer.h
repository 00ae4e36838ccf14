/* offer.h - points that a client wants to write, before they are published.
 *
 * The statistics count a message only after it has been acknowledged.  A writer has to learn of a
 * point that cannot be kept, so /write first *offers* the points to the statistics. */
#ifndef SERIES_OFFER_H
#define SERIES_OFFER_H

#include "base/buf.h"
#include "series/sample.h"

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
};

struct offer {
    struct offered_point *point;
    uint32_t              count;
    struct buf            refusal; /* gets the reason for the first refusal, if it is empty */
};

#endif
