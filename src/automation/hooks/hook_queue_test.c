/* After a restart, the leases of the waiting states may arrive one by one. */
#include "automation/hooks/hook_queue.h"

#include "tests/unit.h"

#define NOW ((struct mono){1000})

enum { LANE = 1, JOBS_MAX = 8 };

struct queue_fixture {
    struct hook_queue queue;
    struct hook_job  *picked[JOBS_MAX];
};

/* Returns the number of jobs in the next request, after a further lease if `seq` is not 0. */
static uint32_t
pick_after_lease(struct queue_fixture *f, uint64_t seq)
{
    if (seq != 0)
        hook_queue_add(&f->queue, (struct own_lease){{1, seq}, seq, 1}, NOW);
    return hook_queue_pick(&f->queue, NOW, 0, f->picked, JOBS_MAX);
}

/* Does what the sender does with a picked job that turns out to be an old state. */
static void
fetch_as_state(struct queue_fixture *f)
{
    f->picked[0]->published.ms = 1;
    f->picked[0]->lane         = LANE;
    hook_queue_release(&f->queue, f->picked[0]);
}

static void
begin_with_state(struct queue_fixture *f)
{
    hook_queue_init(&f->queue);
    hook_queue_configure(&f->queue, 1, 1, 1000, 0);
    f->queue.merge_room = JOBS_MAX;
    assert_int_equal(pick_after_lease(f, 1), 1);
    fetch_as_state(f);
}

static void
end_fixture(struct queue_fixture *f)
{
    while (f->queue.count > 0)
        hook_queue_remove(&f->queue, LIST_OF(f->queue.jobs.next, struct hook_job, link));
    hook_merge_fini(&f->queue.merger);
}

/* Broken if the first state goes alone, so that the others wait for another minute. */
static void
the_first_summary_has_all_leased_states(void **state)
{
    struct queue_fixture f;
    (void)state;
    begin_with_state(&f);
    for (uint64_t seq = 2; seq <= 3; seq++) {
        assert_int_equal(pick_after_lease(&f, seq), 1);
        assert_int_equal(f.picked[0]->lease.mark.seq, seq);
        fetch_as_state(&f);
    }
    assert_int_equal(pick_after_lease(&f, 0), 3);
    end_fixture(&f);
}

/* Broken if a steady stream of other messages keeps an alarm from the phone. */
static void
a_state_waits_for_at_most_one_accepted_request(void **state)
{
    struct queue_fixture f;
    (void)state;
    begin_with_state(&f);
    assert_int_equal(pick_after_lease(&f, 2), 1);
    const struct hook_outcome accepted = {f.queue.serial, .result = HOOK_ACCEPTED};
    assert_int_equal(hook_queue_judge(&f.queue, NOW, accepted, f.picked, 1), VERDICT_DONE);
    hook_queue_remove(&f.queue, f.picked[0]);
    assert_int_equal(pick_after_lease(&f, 3), 1);
    assert_int_equal(f.picked[0]->lane, LANE);
    end_fixture(&f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_summary_has_all_leased_states),
        cmocka_unit_test(a_state_waits_for_at_most_one_accepted_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
