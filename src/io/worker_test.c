#include "io/worker.h"

#include <pthread.h>
#include <semaphore.h>

#include "tests/spend.h"
#include "tests/unit.h"

enum { JOBS = 500 };

struct lab {
    struct loop    *loop;
    pthread_mutex_t gate;
    int             job[JOBS];
    int             runs, biggest, afters; /* on the worker's thread */
    int             done, out_of_order;
    pthread_t       done_on;
    sem_t           answered;
};

static void
run(void *ctx, void *const *job, uint32_t count)
{
    struct lab *lab = ctx;
    pthread_mutex_lock(&lab->gate);
    lab->runs++;
    if ((int)count > lab->biggest)
        lab->biggest = (int)count;
    for (uint32_t i = 0; i < count; i++)
        *(int *)job[i] += 1000;
    pthread_mutex_unlock(&lab->gate);
}

static bool
is_slow(const void *job)
{
    return *(const int *)job % 8 == 5;
}

static void
done(void *ctx, void *job)
{
    struct lab *lab = ctx;
    if (*(int *)job != 1000 + lab->done || job != &lab->job[lab->done])
        lab->out_of_order++;
    lab->done++;
    lab->done_on = pthread_self();
}

static struct worker *
start_with(struct lab *lab, uint32_t jobs_max, bool (*slow)(const void *job))
{
    *lab = (struct lab){.loop = loop_new(), .gate = PTHREAD_MUTEX_INITIALIZER};
    for (int i = 0; i < JOBS; i++)
        lab->job[i] = i;
    struct worker_config config = {.loop     = lab->loop,
                                   .name     = "test",
                                   .jobs_max = jobs_max,
                                   .run      = run,
                                   .done     = done,
                                   .is_slow  = slow,
                                   .ctx      = lab};
    return worker_start(&config);
}

static struct worker *
start(struct lab *lab, uint32_t jobs_max)
{
    return start_with(lab, jobs_max, NULL);
}

static void
test_jobs_group_and_come_back_in_order(void **state)
{
    /* Broken if commits that wait are not taken at once, or answers change places. */
    (void)state;
    struct lab     lab;
    struct worker *w = start(&lab, JOBS);
    pthread_mutex_lock(&lab.gate); /* the first ones are held while the rest gathers */
    for (int i = 0; i < JOBS; i++)
        assert_int_equal(worker_give(w, &lab.job[i]), ERR_OK);
    pthread_mutex_unlock(&lab.gate);
    while (lab.done < JOBS)
        loop_step(lab.loop);
    assert_int_equal(lab.out_of_order, 0);
    assert_true(lab.runs <= 2); /* what came before the gate was reached, and the rest */
    assert_true(lab.biggest >= JOBS / 2);
    assert_true(pthread_equal(lab.done_on, pthread_self()));
    worker_stop(w);
    loop_free(lab.loop);
}

static void
test_offered_jobs_leave_room_for_given_ones(void **state)
{
    /* Broken if background work can fill the reader's queue, so that the next read aborts. */
    (void)state;
    struct lab     lab;
    struct worker *w     = start(&lab, 8);
    int            count = 0;
    pthread_mutex_lock(&lab.gate); /* the thread takes the waiting jobs once at most */
    while (count < JOBS && worker_offer(w, &lab.job[count], 3) == ERR_OK)
        count++;
    assert_in_range(count, 3, 6);
    for (int i = 0; i < 5; i++)
        assert_int_equal(worker_give(w, &lab.job[count++]), ERR_OK);
    pthread_mutex_unlock(&lab.gate);
    worker_stop(w);
    assert_int_equal(lab.done, count);
    loop_free(lab.loop);
}

static void
test_nobody_waits_for_a_later_job_that_is_slow(void **state)
{
    /* Broken if publishes that are on disk are answered only when the broker has tidied up. */
    (void)state;
    struct lab     lab;
    struct worker *w = start_with(&lab, JOBS, is_slow);
    pthread_mutex_lock(&lab.gate);
    for (int i = 0; i < JOBS; i++)
        assert_int_equal(worker_give(w, &lab.job[i]), ERR_OK);
    pthread_mutex_unlock(&lab.gate);
    while (lab.done < JOBS)
        loop_step(lab.loop);
    assert_int_equal(lab.out_of_order, 0);
    assert_true(lab.runs >= JOBS / 8);
    assert_true(lab.biggest <= 8);
    worker_stop(w);
    loop_free(lab.loop);
}

static void
wait_for_the_answer(void *ctx)
{
    struct lab *lab = ctx;
    while (sem_wait(&lab->answered) != 0)
        ;
    lab->afters++;
}

static void
test_jobs_do_not_wait_for_what_follows_them(void **state)
{
    /* Broken if publishes that are on disk are answered only after the checkpoint that they made
     * due: then this test hangs. */
    (void)state;
    struct lab           lab    = {.loop = loop_new(), .gate = PTHREAD_MUTEX_INITIALIZER};
    struct worker_config config = {.loop     = lab.loop,
                                   .name     = "test",
                                   .jobs_max = 1,
                                   .run      = run,
                                   .done     = done,
                                   .after    = wait_for_the_answer,
                                   .ctx      = &lab};
    sem_init(&lab.answered, 0, 0);
    struct worker *w = worker_start(&config);
    assert_int_equal(worker_give(w, &lab.job[0]), ERR_OK);
    while (lab.done == 0)
        loop_step(lab.loop);
    sem_post(&lab.answered);
    worker_stop(w);
    assert_int_equal(lab.afters, 1);
    sem_destroy(&lab.answered);
    loop_free(lab.loop);
}

static void
test_full_queue_says_busy(void **state)
{
    /* Broken if a queue grows without bound, or a refused job is run anyway. */
    (void)state;
    struct lab     lab;
    struct worker *w     = start(&lab, 4);
    int            given = 0;
    pthread_mutex_lock(&lab.gate);
    while (given < 100 && worker_give(w, &lab.job[given]) == ERR_OK)
        given++;
    pthread_mutex_unlock(&lab.gate);
    assert_in_range(given, 4, 8); /* 4 waiting, up to 4 already taken */
    while (lab.done < given)
        loop_step(lab.loop);
    assert_int_equal(lab.job[given], given);
    worker_stop(w);
    loop_free(lab.loop);
}

static void
test_stop_finishes_what_was_given(void **state)
{
    /* Broken if a stop loses a commit or its answer. */
    (void)state;
    struct lab     lab;
    struct worker *w = start(&lab, JOBS);
    for (int i = 0; i < JOBS; i++)
        assert_int_equal(worker_give(w, &lab.job[i]), ERR_OK);
    worker_stop(w);
    assert_int_equal(lab.done, JOBS);
    assert_int_equal(lab.out_of_order, 0);
    loop_free(lab.loop);
}

static void
nothing(void *ctx)
{
    (void)ctx;
}

static void
test_stop_in_a_long_turn(void **state)
{
    /* Broken if a broker that stops under load waits for ever for a turn with more time. */
    (void)state;
    struct lab         lab;
    struct worker     *w     = start(&lab, JOBS);
    struct loop_waker *waker = loop_waker_new(lab.loop, nothing, NULL);
    loop_wake(waker);
    loop_step(lab.loop);
    spend_us(TURN_LONG_US + 1000);
    assert_true(turns_is_long(loop_turns(lab.loop)));
    for (int i = 0; i < JOBS; i++)
        assert_int_equal(worker_give(w, &lab.job[i]), ERR_OK);
    worker_stop(w);
    assert_int_equal(lab.done, JOBS);
    assert_int_equal(lab.out_of_order, 0);
    loop_waker_free(waker);
    loop_free(lab.loop);
}

static void
spend_share_of_turn(void *ctx, void *job)
{
    const struct lab *lab = ctx;
    if (lab->done == 0)
        spend_us(1000);
    done(ctx, job);
}

static void
report_run(void *ctx)
{
    struct lab *lab = ctx;
    sem_post(&lab->answered);
}

static void
give_and_await_run(struct worker *w, struct lab *lab, int index)
{
    assert_int_equal(worker_give(w, &lab->job[index]), ERR_OK);
    while (sem_wait(&lab->answered) != 0)
        ;
}

static void
test_a_job_returns_behind_those_that_a_turn_has_left(void **state)
{
    /* Broken if a commit that ends during a busy turn is answered only with the next commit. */
    (void)state;
    enum { LAST = 100 };
    struct lab           lab    = {.loop = loop_new(), .gate = PTHREAD_MUTEX_INITIALIZER};
    struct worker_config config = {.loop     = lab.loop,
                                   .name     = "test",
                                   .jobs_max = JOBS,
                                   .run      = run,
                                   .done     = spend_share_of_turn,
                                   .after    = report_run,
                                   .ctx      = &lab};
    sem_init(&lab.answered, 0, 0);
    struct worker     *w     = worker_start(&config);
    struct loop_waker *other = loop_waker_new(lab.loop, nothing, NULL);
    for (int i = 0; i < LAST; i++)
        give_and_await_run(w, &lab, i);
    while (lab.done == 0)
        loop_step(lab.loop);
    assert_true(lab.done < LAST);

    give_and_await_run(w, &lab, LAST);
    for (int turn = 0; turn < JOBS; turn++) {
        loop_wake(other); /* so that a lost wake-up fails the test, instead of blocking it */
        loop_step(lab.loop);
    }
    assert_int_equal(lab.done, LAST + 1);
    worker_stop(w);
    loop_waker_free(other);
    sem_destroy(&lab.answered);
    loop_free(lab.loop);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_jobs_group_and_come_back_in_order),
        cmocka_unit_test(test_nobody_waits_for_a_later_job_that_is_slow),
        cmocka_unit_test(test_jobs_do_not_wait_for_what_follows_them),
        cmocka_unit_test(test_full_queue_says_busy),
        cmocka_unit_test(test_offered_jobs_leave_room_for_given_ones),
        cmocka_unit_test(test_stop_finishes_what_was_given),
        cmocka_unit_test(test_stop_in_a_long_turn),
        cmocka_unit_test(test_a_job_returns_behind_those_that_a_turn_has_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
