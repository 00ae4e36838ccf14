/* fitness.h - moves a worker away from a broker that is unfit for jobs.
 *
 * A broker with a slow or full disk still answers takes, so no failure makes a worker leave it.  A
 * worker with several brokers therefore asks its own for /readyz?for=jobs now and then.  After a
 * 503, it moves to the next broker that answers 200.  If there is none, it stays.
 *
 * This header is not part of the public interface of libhearsay. */
#ifndef CLIENT_FITNESS_H
#define CLIENT_FITNESS_H

#include "hearsay.h"

/* Call this before each take, unless the worker has leases that would end with its connection.  It
 * asks at most once in 5 s, and then waits up to 4 s for each broker.  It changes neither the
 * handle's error text nor its last answer. */
void fitness_review_broker(struct hearsay *h);

#endif
