/* All of hearsay_test.c once more, in an event loop: each call that would wait is one that does
 * not, behind a poll() on the descriptor.  Broken: a failure would have another outcome there. */
#include "hearsay.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>

enum { LONGEST_MS = 30000, CALL_MS_MAX = 1000 };

static int64_t
now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* A busy machine makes a call slow, too, but only a call that waits gives up the processor. */
static long
count_sleeps(void)
{
    struct rusage used;
    return getrusage(RUSAGE_THREAD, &used) == 0 ? used.ru_nvcsw : 0;
}

/* Until there is one of `bits`.  false: not within that time. */
static bool
work_until(struct hearsay *h, int bits, int timeout_ms)
{
    int64_t end = now_ms() + timeout_ms;
    for (;;) {
        struct pollfd p      = {.fd = hearsay_fd(h), .events = POLLIN};
        int64_t       since  = now_ms();
        long          sleeps = count_sleeps();
        int           has    = hearsay_work(h);
        if (now_ms() - since > CALL_MS_MAX && count_sleeps() > sleeps)
            abort(); /* it waited */
        if (has & bits)
            return true;
        if (now_ms() >= end)
            return false;
        poll(&p, 1, (int)(end - now_ms()));
    }
}

static enum hearsay_status
loop_publish_end(struct hearsay *h, struct hearsay_receipt *r)
{
    if (hearsay_outstanding(h) > 0 && !work_until(h, HEARSAY_HAS_RECEIPT, LONGEST_MS))
        abort(); /* nothing woke it */
    return hearsay_publish_end(h, r);
}

static enum hearsay_status
loop_publish(struct hearsay *h, const struct hearsay_publish *p, struct hearsay_receipt *r)
{
    if (hearsay_outstanding(h) > 0)
        return hearsay_publish(h, p, r);
    enum hearsay_status status = hearsay_publish_begin(h, p);
    return status == HEARSAY_OK ? loop_publish_end(h, r) : status;
}

static enum hearsay_status
loop_next(struct hearsay *h, int timeout_ms, struct hearsay_message *m)
{
    (void)work_until(h, HEARSAY_HAS_MESSAGE, timeout_ms);
    return hearsay_next(h, 0, m);
}

#define hearsay_publish_end(h, r) loop_publish_end(h, r)
#define hearsay_publish(h, p, r) loop_publish(h, p, r)
#define hearsay_next(h, ms, m) loop_next(h, ms, m)

#include "client/hearsay_test.c"
