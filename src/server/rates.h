/* rates.h - the broker's load during the last five minutes.
 *
 * /metrics has only the present values of the counters, so a page that has just opened could draw
 * no curve.  The broker therefore samples four figures every two seconds, and keeps them in a ring
 * in memory.  A zeroed struct is an empty ring. */
#ifndef SERVER_RATES_H
#define SERVER_RATES_H

#include "front/rates.h"

enum { RATES_SAMPLES = 151 }; /* 150 intervals */

struct rates_sample {
    struct mono time;
    uint64_t    publishes, deliveries, connections, file_bytes;
};

struct rates {
    struct rates_sample ring[RATES_SAMPLES];
    uint64_t            sample_count; /* since the start */
    struct wall         backup_time;  /* set by the engine; 0 if it knows of no backup */
};

/* Takes a sample if one is due.  The engine calls it once a second. */
void rates_tick(struct server *s);

#endif
