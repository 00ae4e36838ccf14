/* loop_spin.h - decides when the loop spins for its next event instead of sleeping (spinner.h).
 *
 * Spinning only helps a conversation, in which each side waits for the other.  Under a broader load
 * it would take the core from a thread that has work, and under a steady stream it would only waste
 * energy.  So the loop spins only after a short turn, and only if its last input came from one of
 * the two sockets to which it sent last.  It then waits for one of two events:
 *
 *   - for the next input, if no worker has a job;
 *   - for the only job, if that is small and was given right after the previous job came back.
 *
 * A loop without connection threads has no core to spare, and never spins.  Workers never spin,
 * because on two cores they would keep a local client from running.
 *
 * Call all functions on the loop's thread. */
#ifndef IO_LOOP_SPIN_H
#define IO_LOOP_SPIN_H

#include "io/spinner.h"

struct loop;
struct sock;

struct loop_spin {
    struct spinner for_input, for_job;
    uintptr_t      sent_to[2]; /* addresses of sockets, which may have closed since */
    bool           is_conversation;
    bool           is_job_quick; /* the last job is one to spin for */
    uint32_t       job_count;    /* given to workers, and not yet handed back */
    uint64_t       returned_us;  /* the monotonic time at which a job last came back */
    uint64_t       spent_us;     /* in spins, since threads_measure_load() reset it */
};

void loop_spin_on_send(struct loop_spin *s, const struct sock *sock);
void loop_spin_on_input(struct loop_spin *s, const struct sock *sock);
void loop_spin_on_jobs_given(struct loop_spin *s, uint32_t count, bool is_small);
void loop_spin_on_jobs_returned(struct loop_spin *s, uint32_t count);
/* Spins if that is likely to pay.  Call it last before the loop waits, with the length of the turn
 * that has just ended.  It delays a timer by less than a millisecond. */
void loop_spin_before_wait(struct loop *l, uint64_t turn_us);

#endif
