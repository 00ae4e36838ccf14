#include "client/fitness.h"

#include "client/handle.h"
#include "io/clock.h"

enum {
    REVIEW_MS = 5000,
    PROBE_MS  = 2000,
    /* Brokers up to 0.5.0 refuse for=jobs, and list each such request among their refusals. */
    OLDER_RELEASE_MS = 600000,
};

/* Returns the status of the answer, or 0 if there is none.  The probe has a connection of its own,
 * because a broker may close that of a health check. */
static int
probe_broker(struct hearsay *h, unsigned index, bool asks_for_jobs)
{
    const struct broker_at   *at   = &h->pub.brokers.at[index];
    const struct hearsay_pair jobs = {"for", "jobs"};
    const struct request_call what = {
        .method = "GET", .path = "/readyz", .param = &jobs, .param_count = asks_for_jobs};
    struct line probe;
    int         status = 0;
    line_init(&probe, &h->trust);
    probe.brokers.at[0] = *at;
    probe.brokers.count = 1;
    probe.connect_ms = probe.answer_ms = PROBE_MS;
    if (line_open(&probe, MONO_NEVER) == ERR_OK &&
        request_call(&probe.out, (struct request_to){at->text, ""}, &what) == ERR_OK) {
        line_expect(&probe, line_put(&probe), PROBE_MS);
        if (line_answer(&probe, METHOD_GET, mono_after(mono_now(), PROBE_MS)) == ERR_OK)
            status = probe.status;
    }
    line_fini(&probe);
    return status;
}

static int
find_status(struct hearsay *h, unsigned index)
{
    struct mono *older_until = &h->fitness.older_until[index];
    if (mono_reached(mono_now(), *older_until)) {
        int status = probe_broker(h, index, true);
        if (status != 400)
            return status;
        *older_until = mono_after(mono_now(), OLDER_RELEASE_MS);
    }
    return probe_broker(h, index, false);
}

static void
move_to_fit_broker(struct hearsay *h)
{
    struct brokers *all = &h->pub.brokers;
    for (unsigned step = 1; step < all->count; step++) {
        unsigned index = (all->now + step) % all->count;
        if (find_status(h, index) != 200)
            continue;
        line_close(&h->pub);
        all->now = index;
        brokers_worked(all);
        return;
    }
}

void
fitness_review_broker(struct hearsay *h)
{
    if (h->pub.brokers.count < 2 || h->outstanding > 0 ||
        !mono_reached(mono_now(), h->fitness.review_at))
        return;
    /* The first call only starts the clock, so that a short-lived worker pays for no probe. */
    if (h->fitness.review_at.ms != 0 && find_status(h, h->pub.brokers.now) == 503)
        move_to_fit_broker(h);
    h->fitness.review_at = mono_after(mono_now(), REVIEW_MS);
}
