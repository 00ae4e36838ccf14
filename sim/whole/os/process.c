/* process.c - processes with their threads and descriptors. */
#include "sim/whole/os/os.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/parcel.h"
#include "sim/whole/os/fiber.h"
#include "sim/whole/os/fs.h"

#include <errno.h>

enum { FIRST_DESCRIPTOR = 3 };

#define THREAD_OF(node) LIST_OF(node, struct thread, in_process)

static struct thread *running;

/* ---- threads ---- */

/* Only the running process changes the counters of base/, so each change is its doing. */
void
process_count_memory(void)
{
    static size_t blobs_seen, parcels_seen;
    size_t        blobs = blob_bytes_used(), parcels = parcel_bytes_used();
    if (running) {
        running->process->blob_bytes += blobs - blobs_seen;
        running->process->parcel_bytes += parcels - parcels_seen;
    }
    blobs_seen   = blobs;
    parcels_seen = parcels;
}

static void
resume_thread(void *ctx)
{
    struct thread *t = ctx;
    t->is_due        = t->process->is_paused;
    if (t->is_due)
        return;
    process_count_memory();
    running = t;
    trace_about(t->about);
    fiber_resume(t->fiber);
    t->about = trace_about((struct trace_about){0});
    process_count_memory();
    running = NULL;
}

/* Now and then, the scheduler of a busy machine lets a thread wait. */
static void
schedule_thread(struct thread *t)
{
    bool is_late = world_vary(STREAM_THREADS, 1, 0, 49) == 0;
    t->waits_for = NULL;
    world_timer_set_us(&t->timer, world_vary(STREAM_THREADS, 10, 2, is_late ? 3000 : 60));
}

static void
abandon_thread(struct thread *t)
{
    t->has_ended = true;
    list_remove(&t->in_process);
    world_timer_stop(&t->timer);
    fiber_free(t->fiber);
}

static void
run_thread(void)
{
    running->run(running->ctx);
    thread_finish();
}

struct thread *
thread_start(struct process *p, void *(*run)(void *ctx), void *ctx)
{
    struct thread *t = mem_new(sizeof *t);
    t->process       = p;
    t->fiber         = fiber_new(run_thread);
    t->timer         = (struct world_timer){.fire = resume_thread, .ctx = t};
    t->is_main       = list_is_empty(&p->threads);
    t->run           = run;
    t->ctx           = ctx;
    list_push_back(&p->threads, &t->in_process);
    schedule_thread(t);
    return t;
}

[[noreturn]] void
thread_finish(void)
{
    if (!running->has_ended)
        abandon_thread(running);
    threads_wake(running->process, running);
    fiber_yield();
    check_failed("a thread runs after its end", __FILE__, __LINE__);
}

struct thread *
thread_running(void)
{
    return running;
}

void
threads_wake(struct process *p, const void *address)
{
    LIST_EACH(node, &p->threads)
    if (THREAD_OF(node)->waits_for == address)
        schedule_thread(THREAD_OF(node));
}

void
thread_wait(const void *address, uint64_t limit_us)
{
    struct thread *t     = running;
    int            error = errno; /* each real thread has its own */
    t->waits_for         = address;
    if (limit_us != WORLD_NEVER)
        world_timer_set_us(&t->timer, limit_us);
    fiber_yield();
    t->waits_for = NULL;
    errno        = error;
}

void
thread_work(uint64_t us)
{
    running->cpu_us += us;
    thread_wait(NULL, us);
}

void
thread_enter_kernel(void)
{
    if (running->process->machine->has_slow_cpu && world_draw(STREAM_THREADS, 0, 7) == 0)
        thread_work(world_draw(STREAM_THREADS, 50, 2500));
}

/* ---- processes ---- */

struct process *
process_start(struct machine *m, void *(*run)(void *m))
{
    CHECK(!m->process);
    m->process          = mem_new(sizeof *m->process);
    m->process->machine = m;
    list_init(&m->process->threads);
    thread_start(m->process, run, m);
    return m->process;
}

static void
close_descriptor(struct descriptor *d)
{
    if (d->kind != FD_FREE)
        d->close(d->object);
    d->kind = FD_FREE;
}

void
process_end(struct process *p)
{
    LIST_EACH(node, &p->threads)
    abandon_thread(THREAD_OF(node));
    for (int fd = 0; fd < DESCRIPTORS_MAX; fd++)
        close_descriptor(&p->descriptor[fd]);
    fs_release_locks(p->machine->fs);
    p->machine->process = NULL;
}

void
process_set_paused(struct process *p, bool is_paused)
{
    p->is_paused = is_paused;
    p->was_paused |= is_paused;
    LIST_EACH(node, &p->threads)
    if (!is_paused && THREAD_OF(node)->is_due)
        schedule_thread(THREAD_OF(node));
}

void
process_signal(struct process *p, int signum)
{
    p->signals |= UINT64_C(1) << signum;
    process_wake_loop(p);
}

struct process *
process_running(void)
{
    return running ? running->process : NULL;
}

void
process_wake_loop(struct process *p)
{
    threads_wake(p, p);
}

[[noreturn]] void
process_exit(int status)
{
    running->process->on_exit(running->process->machine, status);
    thread_finish();
}

void
process_pass(enum kill_point point)
{
    struct process *p = running->process;
    if (p->kill_countdown == 0 || p->kill_point != point || --p->kill_countdown > 0)
        return;
    p->on_kill_point(p->machine);
    thread_finish();
}

/* ---- descriptors ---- */

int
descriptor_new(enum descriptor_kind kind, void *object, void (*close)(void *object))
{
    struct descriptor *table = running->process->descriptor;
    int                fd    = FIRST_DESCRIPTOR;
    while (table[fd].kind != FD_FREE)
        CHECK(++fd < DESCRIPTORS_MAX);
    table[fd] = (struct descriptor){kind, object, close};
    return fd;
}

void *
descriptor_object(int fd, enum descriptor_kind kind)
{
    struct descriptor *table = running->process->descriptor;
    if (fd >= 0 && fd < DESCRIPTORS_MAX && table[fd].kind == kind)
        return table[fd].object;
    errno = EBADF;
    return NULL;
}

int
descriptor_close(int fd)
{
    struct descriptor *table = running->process->descriptor;
    if (fd < 0 || fd >= DESCRIPTORS_MAX || table[fd].kind == FD_FREE) {
        errno = EBADF;
        return -1;
    }
    close_descriptor(&table[fd]);
    return 0;
}
