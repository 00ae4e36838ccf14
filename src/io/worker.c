#include "io/worker.h"

#include "base/check.h"
#include "base/mem.h"
#include "io/loop_private.h"

#include <pthread.h>
#include <signal.h>
#include <string.h>

enum {
    SHARE_US = 300, /* of a turn, for jobs that are done */
    JOB_US   = 2,   /* roughly */
};

/* A list of jobs that only grows, until it is taken whole. */
struct jobs {
    void   **at;
    uint32_t count, cap;
};

struct worker {
    struct worker_config config;
    pthread_t            thread;
    pthread_mutex_t      lock;
    pthread_cond_t       given;
    bool                 stop; /* under the lock, as are the next two */
    struct jobs          waiting;
    struct jobs          finished;
    struct loop_waker   *waker;
    struct jobs          staged;    /* the loop's: see worker_stage() */
    struct jobs          returning; /* the loop's, like `finished` emptied */
    uint32_t             returned;  /* of them */
    bool                 is_late;   /* they were left to the next turn */

    /* The second stage.  The last three members are under the lock. */
    pthread_t      finisher;
    pthread_cond_t passed;
    struct jobs    unfinished;
    uint32_t       finishing_count; /* the unfinished jobs, and those that the finisher has taken */
    bool           stops_finisher;
};

static void
add(struct jobs *j, void *const *job, uint32_t count)
{
    if (j->count + count > j->cap) {
        while (j->count + count > j->cap)
            j->cap = j->cap > 0 ? 2 * j->cap : 16;
        j->at = mem_resize(j->at, j->cap * sizeof(void *));
    }
    memcpy(j->at + j->count, job, count * sizeof(void *));
    j->count += count;
}

static void
swap(struct jobs *a, struct jobs *b)
{
    struct jobs t = *a;
    *a            = *b;
    *b            = t;
}

/* Jobs before a slow one do not wait for it. */
static uint32_t
count_together(const struct worker *w, const struct jobs *taken, uint32_t from)
{
    uint32_t end = from + 1;
    while (end < taken->count && !(w->config.is_slow && w->config.is_slow(taken->at[end])))
        end++;
    return end - from;
}

/* Hands jobs that have run to the second stage, or else to the loop. */
static void
pass_on(struct worker *w, void *const *job, uint32_t count)
{
    bool is_finished = !w->config.finish || w->config.is_finished(w->config.ctx);
    pthread_mutex_lock(&w->lock);
    is_finished &= w->finishing_count == 0;
    add(is_finished ? &w->finished : &w->unfinished, job, count);
    w->finishing_count += is_finished ? 0 : count;
    pthread_mutex_unlock(&w->lock); /* first, because the thread that wakes needs the lock */
    if (is_finished)
        loop_wake(w->waker);
    else
        pthread_cond_signal(&w->passed);
}

static void *
run_finisher(void *arg)
{
    struct worker *w     = arg;
    struct jobs    taken = {0};
    for (;; taken.count = 0) {
        pthread_mutex_lock(&w->lock);
        while (w->unfinished.count == 0 && !w->stops_finisher)
            pthread_cond_wait(&w->passed, &w->lock);
        swap(&taken, &w->unfinished);
        pthread_mutex_unlock(&w->lock);
        if (taken.count == 0)
            break;
        w->config.finish(w->config.ctx, taken.at, taken.count);
        pthread_mutex_lock(&w->lock);
        add(&w->finished, taken.at, taken.count);
        w->finishing_count -= taken.count;
        pthread_mutex_unlock(&w->lock);
        loop_wake(w->waker);
    }
    mem_free(taken.at);
    return NULL;
}

static void
stop_finisher(struct worker *w)
{
    pthread_mutex_lock(&w->lock);
    w->stops_finisher = true;
    pthread_cond_signal(&w->passed);
    pthread_mutex_unlock(&w->lock);
    pthread_join(w->finisher, NULL);
}

static void
run_jobs(struct worker *w, const struct jobs *taken)
{
    for (uint32_t at = 0, count; at < taken->count; at += count) {
        count = count_together(w, taken, at);
        w->config.run(w->config.ctx, taken->at + at, count);
        pass_on(w, taken->at + at, count);
        if (w->config.after)
            w->config.after(w->config.ctx);
    }
}

static void *
work(void *arg)
{
    struct worker *w     = arg;
    struct jobs    taken = {0};

    pthread_mutex_lock(&w->lock);
    for (;;) {
        while (w->waiting.count == 0 && !w->stop)
            pthread_cond_wait(&w->given, &w->lock);
        if (w->waiting.count == 0)
            break;
        swap(&taken, &w->waiting);
        pthread_mutex_unlock(&w->lock);

        run_jobs(w, &taken);
        taken.count = 0;
        pthread_mutex_lock(&w->lock);
    }
    pthread_mutex_unlock(&w->lock);
    mem_free(taken.at);
    return NULL;
}

/* What is finished since, once all before it has returned. */
static void
take_finished(struct worker *w)
{
    if (w->returned < w->returning.count)
        return;
    w->returned = w->returning.count = 0;
    pthread_mutex_lock(&w->lock);
    swap(&w->returning, &w->finished);
    pthread_mutex_unlock(&w->lock);
    loop_spin_on_jobs_returned(&w->config.loop->spin, w->returning.count);
}

static void
hand_back(void *ctx)
{
    struct worker     *w     = ctx;
    struct turn_budget share = turns_budget(loop_turns(w->config.loop), SHARE_US);
    w->is_late               = !w->is_late && turns_is_long(loop_turns(w->config.loop));
    if (w->is_late) { /* only once: with thousands of busy connections, many turns are long */
        loop_wake(w->waker);
        return;
    }
    /* A call that begins with jobs left over takes no new ones, but may use up their wake-up. */
    bool had_rest = w->returned < w->returning.count;
    take_finished(w);
    while (w->returned < w->returning.count && !budget_is_spent(&share, JOB_US))
        w->config.done(w->config.ctx, w->returning.at[w->returned++]);
    if (had_rest || w->returned < w->returning.count)
        loop_wake(w->waker);
}

static void
free_worker(struct worker *w)
{
    loop_waker_free(w->waker);
    pthread_mutex_destroy(&w->lock);
    pthread_cond_destroy(&w->given);
    pthread_cond_destroy(&w->passed);
    mem_free(w->unfinished.at);
    mem_free(w->staged.at);
    mem_free(w->waiting.at);
    mem_free(w->finished.at);
    mem_free(w->returning.at);
    mem_free(w);
}

struct worker *
worker_try_start(const struct worker_config *config)
{
    CHECK(strlen(config->name) < 16);
    struct worker *w = mem_new(sizeof *w);
    w->config        = *config;
    w->waker         = loop_waker_new(config->loop, hand_back, w);
    pthread_mutex_init(&w->lock, NULL);
    pthread_cond_init(&w->given, NULL);
    pthread_cond_init(&w->passed, NULL);

    /* Signals are the loop's alone. */
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    bool runs = pthread_create(&w->thread, NULL, work, w) == 0;
    if (runs && config->finish) {
        CHECK(pthread_create(&w->finisher, NULL, run_finisher, w) == 0);
        pthread_setname_np(w->finisher, config->finisher_name);
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (!runs) {
        free_worker(w);
        return NULL;
    }
    pthread_setname_np(w->thread, config->name);
    return w;
}

struct worker *
worker_start(const struct worker_config *config)
{
    struct worker *w = worker_try_start(config);
    CHECK(w);
    return w;
}

void
worker_stage(struct worker *w, void *job)
{
    add(&w->staged, &job, 1);
}

enum err
worker_give(struct worker *w, void *job)
{
    return worker_offer(w, job, w->config.jobs_max);
}

enum err
worker_offer(struct worker *w, void *job, uint32_t waiting_max)
{
    CHECK(job && waiting_max <= w->config.jobs_max);
    enum err e = ERR_BUSY;
    pthread_mutex_lock(&w->lock);
    if (w->waiting.count < waiting_max) {
        loop_spin_on_jobs_given(&w->config.loop->spin, w->staged.count + 1,
                                w->config.is_small && w->config.is_small(job));
        if (w->staged.count > 0)
            add(&w->waiting, w->staged.at, w->staged.count);
        w->staged.count = 0;
        add(&w->waiting, &job, 1);
        e = ERR_OK;
    }
    pthread_mutex_unlock(&w->lock);
    if (e == ERR_OK)
        pthread_cond_signal(&w->given); /* unlocked: who wakes needs the lock */
    return e;
}

void
worker_stop(struct worker *w)
{
    pthread_mutex_lock(&w->lock);
    w->stop = true;
    pthread_cond_signal(&w->given);
    pthread_mutex_unlock(&w->lock);
    pthread_join(w->thread, NULL);
    if (w->config.finish)
        stop_finisher(w);
    /* No turn follows that could have more time. */
    for (take_finished(w); w->returned < w->returning.count; take_finished(w))
        w->config.done(w->config.ctx, w->returning.at[w->returned++]);
    free_worker(w);
}
