#include "io/loop_spin.h"

#include "io/clock.h"
#include "io/loop_private.h"

#include <poll.h>

enum {
    SHORT_TURN_US = 120,
    INPUT_SPIN_US = 200, /* enough for a nearby client to wake and answer */
    JOB_SPIN_US   = 800, /* enough for a small commit on a fast disk */
};

void
loop_spin_on_send(struct loop_spin *s, const struct sock *sock)
{
    s->sent_to[1] = s->sent_to[0];
    s->sent_to[0] = (uintptr_t)sock;
}

void
loop_spin_on_input(struct loop_spin *s, const struct sock *sock)
{
    s->is_conversation = (uintptr_t)sock == s->sent_to[0] || (uintptr_t)sock == s->sent_to[1];
}

void
loop_spin_on_jobs_given(struct loop_spin *s, uint32_t count, bool is_small)
{
    s->job_count += count;
    s->is_job_quick = s->job_count == 1 && is_small &&
                      mono_us_now() - s->returned_us <= SHORT_TURN_US + INPUT_SPIN_US;
}

void
loop_spin_on_jobs_returned(struct loop_spin *s, uint32_t count)
{
    s->job_count -= count;
    s->returned_us = mono_us_now();
}

static bool
has_event(void *loop)
{
    struct pollfd backend = {.fd = uv_backend_fd(&((struct loop *)loop)->uv), .events = POLLIN};
    return poll(&backend, 1, 0) != 0;
}

void
loop_spin_before_wait(struct loop *l, uint64_t turn_us)
{
    struct loop_spin *s       = &l->spin;
    bool              has_job = s->job_count > 0;
    if (!l->threads || !s->is_conversation || turn_us > SHORT_TURN_US ||
        (has_job && !s->is_job_quick) || uv_backend_timeout(&l->uv) == 0)
        return;
    uint32_t spent_us = has_job ? spinner_wait(&s->for_job, JOB_SPIN_US, has_event, l)
                                : spinner_wait(&s->for_input, INPUT_SPIN_US, has_event, l);
    s->spent_us += spent_us;
    turns_exclude(&l->turns, spent_us);
}
