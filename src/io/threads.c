#include "io/threads.h"

#include "base/mem.h"
#include "base/trace.h"
#include "io/loop_private.h"
#include "io/worker.h"

#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum {
    BATCH_TASKS = 16,
    TASKS_MAX   = 128,  /* tasks in progress on one thread */
    ALIVE_MAX   = 1024, /* tasks in all, including returned ones; each may hold 320 KiB */
    POOL_MAX    = 32,
    /* The load is the processor time of the loop and the threads together, over a window. */
    WINDOW_MS    = 20,
    BUSY_PERCENT = 90, /* of one core: at this load, the loop starts to use the threads */
    CALM_PERCENT = 75, /* below this load, it stops using them */
    /* Handing work over makes it about a quarter more expensive.  With two cores, which the disk
     * and other programs use as well, that pays only if the loop and the threads together really
     * get this much processor time.  If they do not, the loop backs off and works alone for a
     * while. */
    PAYING_PERCENT = 135,
    BURST_PERCENT  = 110, /* the same for bursts of sends, which are cheap to hand over */
    BACKOFF_MS_MIN = 200,
    BACKOFF_MS_MAX = 3200,
};

struct batch_of_tasks {
    struct list tasks;
    uint32_t    count;
    uint64_t    busy_us;
};

struct thread {
    struct threads        *all;
    struct worker         *worker;     /* NULL until the thread starts */
    struct batch_of_tasks *gathering;  /* tasks that wait for threads_flush(), or NULL */
    uint32_t               tasks;      /* added and not yet returned */
    bool                   has_failed; /* the thread could not be started */
};

struct backoff {
    uint32_t    ms; /* length of the last backoff */
    struct mono ends;
};

struct threads {
    struct loop *loop;
    bool         is_eager, is_busy, has_gathered, has_few_cores, expects_burst;
    /* Bursts of sends have their own backoff: threads may pay off for them and not for other
     * work. */
    struct backoff        backoff, burst_backoff, *on_trial;
    struct list           returned, pool;
    uint32_t              alive, pool_count;
    struct threads_counts counts;
    struct mono           window_began;
    uint64_t              window_busy_us; /* processor time of loop and threads at window_began */
    pthread_mutex_t       lock;           /* for threads_wait() */
    pthread_cond_t        done;
    uint32_t              count;
    struct thread         at[];
};

#define TASK_OF(node) LIST_OF(node, struct task, in_list)

static uint64_t
own_busy_us(void)
{
    struct timespec t = {0};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

/* ---- on a connection thread ---- */

static void
run_read(struct task *task)
{
    uint8_t    bytes[READ_BYTES];
    struct str received = {bytes, task->text.n};
    if (task->is_given) {
        memcpy(bytes, buf_str(&task->text).p, received.n);
        buf_reset(&task->text);
    } else {
        ssize_t n = recv(task->fd, bytes, sizeof bytes, 0);
        if (n <= 0) {
            task->err = n == 0 ? ERR_REFUSED : errno == EAGAIN || errno == EINTR ? ERR_OK : ERR_IO;
            return;
        }
        received.n    = (size_t)n;
        task->is_full = received.n == sizeof bytes;
    }
    task->err = task->tls ? tls_receive(task->tls, received, &task->text, &task->ciphertext)
                          : buf_add(&task->text, received);
    if (task->parsed.by.parse && task->text.n > task->parsed.by.skip_bytes)
        task->parsed.by.parse(
            str_cut(buf_str(&task->text), task->parsed.by.skip_bytes, task->text.n), &task->parsed);
}

static void
run_task(struct threads *all, struct task *task)
{
    if (task->outbox)
        task->err = outbox_send(task->outbox, task->fd, task->tls, &task->ciphertext);
    else
        run_read(task);
    if (!task->tls) /* threads_wait() is only used for tasks with TLS */
        return;
    pthread_mutex_lock(&all->lock);
    task->is_done = true;
    pthread_cond_signal(&all->done);
    pthread_mutex_unlock(&all->lock);
}

static void
run_batches(void *ctx, void *const *job, uint32_t count)
{
    struct thread *t     = ctx;
    uint64_t       began = own_busy_us();
    for (uint32_t i = 0; i < count; i++) {
        struct batch_of_tasks *b = job[i];
        LIST_EACH(at, &b->tasks)
        {
            run_task(t->all, TASK_OF(at));
        }
    }
    ((struct batch_of_tasks *)job[0])->busy_us = own_busy_us() - began;
}

/* ---- on the loop's thread ---- */

static void
on_batch_done(void *ctx, void *job)
{
    struct thread         *t = ctx;
    struct batch_of_tasks *b = job;
    LIST_EACH(at, &b->tasks)
    {
        list_remove(at);
        list_push_back(&t->all->returned, at);
    }
    t->tasks -= b->count;
    t->all->counts.busy_us += b->busy_us;
    mem_free(b);
}

/* Each batch returns as soon as it is done, so the loop handles it while the thread runs the
 * next. */
static bool
returns_alone(const void *job)
{
    (void)job;
    return true;
}

/* Returns false if the process may not start more threads.  The loop then does this thread's work
 * for good. */
static bool
start_thread(struct thread *t)
{
    char name[16];
    if (t->worker || t->has_failed)
        return !t->has_failed;
    snprintf(name, sizeof name, "conn-%u", (unsigned)(uint8_t)(t - t->all->at));
    t->worker     = worker_try_start(&(struct worker_config){.loop     = t->all->loop,
                                                             .name     = name,
                                                             .jobs_max = TASKS_MAX,
                                                             .run      = run_batches,
                                                             .done     = on_batch_done,
                                                             .is_slow  = returns_alone,
                                                             .ctx      = t});
    t->has_failed = !t->worker;
    if (t->has_failed)
        tracef(TRACE_WARN,
               "the connection thread %s cannot start, so the main thread does its work: raise the "
               "limit on tasks, or lower the option threads",
               name);
    return !t->has_failed;
}

static void
submit_batch(struct thread *t)
{
    CHECK(worker_give(t->worker, t->gathering) == ERR_OK);
    t->gathering = NULL;
}

static struct thread *
thread_of(struct threads *all, int fd)
{
    return &all->at[(uint32_t)fd % all->count];
}

bool
threads_are_in_use(const struct loop *l)
{
    return l->threads && (l->threads->is_busy || l->threads->is_eager);
}

bool
threads_are_eager(const struct loop *l)
{
    return l->threads && l->threads->is_eager;
}

struct task *
threads_new_task(struct loop *l, int fd)
{
    struct threads *all = l->threads;
    if (!threads_are_in_use(l) || thread_of(all, fd)->tasks == TASKS_MAX ||
        all->alive == ALIVE_MAX || !start_thread(thread_of(all, fd)))
        return NULL;
    struct task *task;
    if (all->pool_count > 0) {
        task = TASK_OF(all->pool.prev);
        list_remove(&task->in_list);
        all->pool_count--;
    } else {
        task = mem_new(sizeof *task);
        buf_init(&task->ciphertext, 0);
        buf_init(&task->text, 0);
        buf_init(&task->parsed.results, 0);
        buf_init(&task->parsed.texts, 0);
    }
    *task = (struct task){.fd         = fd,
                          .ciphertext = task->ciphertext,
                          .text       = task->text,
                          .parsed     = {.input   = &task->text,
                                         .results = task->parsed.results,
                                         .texts   = task->parsed.texts}};
    list_init(&task->in_list);
    all->alive++;
    return task;
}

static void
free_task(struct task *task)
{
    buf_fini(&task->ciphertext);
    buf_fini(&task->text);
    parsed_fini(&task->parsed);
    mem_free(task);
}

void
threads_free_task(struct loop *l, struct task *task)
{
    struct threads *all = l->threads;
    if (!task)
        return;
    list_remove(&task->in_list);
    all->alive--;
    if (all->pool_count == POOL_MAX) {
        free_task(task);
        return;
    }
    buf_reset(&task->ciphertext);
    buf_reset(&task->text);
    buf_reset(&task->parsed.results);
    buf_reset(&task->parsed.texts);
    list_push_back(&all->pool, &task->in_list);
    all->pool_count++;
}

void
threads_add(struct loop *l, struct task *task)
{
    struct threads *all = l->threads;
    struct thread  *t   = thread_of(all, task->fd);
    if (!t->gathering) {
        t->gathering = mem_new(sizeof *t->gathering);
        list_init(&t->gathering->tasks);
    }
    list_push_back(&t->gathering->tasks, &task->in_list);
    all->counts.sends += task->outbox != NULL;
    all->counts.reads += task->outbox == NULL;
    all->has_gathered = true;
    t->tasks++;
    if (++t->gathering->count == BATCH_TASKS)
        submit_batch(t);
}

void
threads_flush(struct loop *l)
{
    struct threads *all = l->threads;
    if (!all || !all->has_gathered)
        return;
    for (uint32_t i = 0; i < all->count; i++)
        if (all->at[i].gathering)
            submit_batch(&all->at[i]);
    all->has_gathered = false;
}

void
threads_wait(struct loop *l, const struct task *task)
{
    struct threads *all = l->threads;
    CHECK(task->tls);
    threads_flush(l);
    pthread_mutex_lock(&all->lock);
    while (!task->is_done)
        pthread_cond_wait(&all->done, &all->lock);
    pthread_mutex_unlock(&all->lock);
}

bool
threads_have_returned(const struct loop *l)
{
    return l->threads && !list_is_empty(&l->threads->returned);
}

struct task *
threads_next_returned(struct loop *l)
{
    if (!threads_have_returned(l))
        return NULL;
    struct task *task = TASK_OF(l->threads->returned.next);
    list_remove(&task->in_list);
    return task;
}

void
threads_return_again(struct loop *l, struct task *task)
{
    if (list_is_empty(&task->in_list))
        list_push_back(&l->threads->returned, &task->in_list);
    loop_again(l);
}

void
threads_expect_burst(struct loop *l)
{
    if (l->threads)
        l->threads->expects_burst = true;
}

static void
begin_backoff(struct backoff *r, struct mono now)
{
    r->ms   = r->ms == 0 ? BACKOFF_MS_MIN : 2 * r->ms;
    r->ms   = r->ms < BACKOFF_MS_MAX ? r->ms : BACKOFF_MS_MAX;
    r->ends = mono_after(now, r->ms);
}

/* A loop that shares its core with other programs never reaches BUSY_PERCENT, which is right:
 * another thread would only compete with it.  For a burst of sends, the loop tries the threads at
 * once, without measuring. */
void
threads_measure_load(struct loop *l)
{
    struct threads *all = l->threads;
    if (!all || all->count == 0)
        return;
    uint64_t window_ms = mono_since(loop_now(l), all->window_began);
    bool     is_burst =
        !all->is_busy && all->expects_burst && mono_reached(loop_now(l), all->burst_backoff.ends);
    all->expects_burst = false;
    if (window_ms < WINDOW_MS && !is_burst)
        return;
    uint64_t busy_us = own_busy_us() + all->counts.busy_us;
    uint64_t base_us = all->window_busy_us + l->spin.spent_us; /* spinning is no work */
    uint64_t percent = is_burst || busy_us < base_us ? 0 : (busy_us - base_us) / 10 / window_ms;
    l->spin.spent_us = 0;
    if (!all->is_busy) {
        all->on_trial = is_burst ? &all->burst_backoff : &all->backoff;
        all->is_busy =
            is_burst || (percent >= BUSY_PERCENT && mono_reached(loop_now(l), all->backoff.ends));
    } else if (!all->has_few_cores ||
               percent >= (all->on_trial == &all->burst_backoff ? BURST_PERCENT : PAYING_PERCENT)) {
        all->is_busy      = percent >= CALM_PERCENT;
        all->on_trial->ms = 0;
    } else {
        all->is_busy = false;
        begin_backoff(all->on_trial, loop_now(l));
    }
    all->window_began   = loop_now(l);
    all->window_busy_us = busy_us;
}

struct threads_counts
threads_counts(const struct loop *l)
{
    return l->threads ? l->threads->counts : (struct threads_counts){0};
}

/* ---- start and stop ---- */

/* A container sees all cores of its host, but may be limited to the time of a few.  The file holds
 * "QUOTA PERIOD" or "max PERIOD" (docs.kernel.org/admin-guide/cgroup-v2.html). */
static uint64_t
cores_of_quota(void)
{
    char  line[64] = "", *end;
    FILE *file     = fopen("/sys/fs/cgroup/cpu.max", "re");
    if (!file)
        return UINT64_MAX;
    bool is_read = fgets(line, sizeof line, file) != NULL;
    fclose(file);
    uint64_t quota = strtoull(line, &end, 10), period = strtoull(end, NULL, 10);
    return is_read && quota > 0 && period > 0 ? (quota + period - 1) / period : UINT64_MAX;
}

uint32_t
threads_default_count(void)
{
    cpu_set_t set;
    uint64_t  cores = sched_getaffinity(0, sizeof set, &set) == 0 ? (uint64_t)CPU_COUNT(&set) : 1;
    uint64_t  quota = cores_of_quota();
    cores           = quota < cores ? quota : cores;
    return cores > THREADS_MAX ? THREADS_MAX : (uint32_t)cores - 1;
}

void
threads_open(struct loop *l, uint32_t count, bool is_eager)
{
    CHECK(!l->threads && count <= THREADS_MAX);
    if (count == 0)
        return;
    struct threads *all = mem_new(sizeof *all + count * sizeof *all->at);
    all->loop           = l;
    all->count          = count;
    all->is_eager       = is_eager;
    all->has_few_cores  = threads_default_count() < 2;
    list_init(&all->returned);
    list_init(&all->pool);
    pthread_mutex_init(&all->lock, NULL);
    pthread_cond_init(&all->done, NULL);
    for (uint32_t i = 0; i < count; i++)
        all->at[i].all = all;
    l->threads = all;
}

void
threads_trim(struct loop *l)
{
    struct threads *all = l->threads;
    if (!all)
        return;
    LIST_EACH(at, &all->pool)
    {
        free_task(TASK_OF(at));
    }
    list_init(&all->pool);
    all->pool_count = 0;
}

void
threads_stop(struct loop *l)
{
    struct threads *all = l->threads;
    if (!all)
        return;
    threads_flush(l);
    for (uint32_t i = 0; i < all->count; i++)
        if (all->at[i].worker)
            worker_stop(all->at[i].worker);
    all->count    = 0;
    all->is_eager = all->is_busy = false;
}

void
threads_free(struct loop *l)
{
    if (!l->threads)
        return;
    threads_trim(l);
    pthread_mutex_destroy(&l->threads->lock);
    pthread_cond_destroy(&l->threads->done);
    mem_free(l->threads);
    l->threads = NULL;
}
