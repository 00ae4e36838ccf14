/* threads.c - POSIX threads and their locks, on top of thread_wait().
 *
 * A lock keeps its state in the first bytes of the caller's object, which are zero when it is new.
 * Each unlock wakes all waiters, and they compete again. */
#include "sim/whole/os/calls/calls.h"

#include <pthread.h>
#include <sched.h>
#include <signal.h>

struct lock {
    int holders; /* readers; -1: a writer, or the owner of a mutex */
    int waiting_writers;
};

static int
init_lock(void *object)
{
    *(struct lock *)object = (struct lock){0};
    return 0;
}

static int
lock_exclusively(void *object)
{
    struct lock *l = object;
    l->waiting_writers++;
    while (l->holders != 0)
        thread_wait(l, WORLD_NEVER);
    l->waiting_writers--;
    l->holders = -1;
    return 0;
}

static int
release_lock(void *object)
{
    struct lock *l = object;
    CHECK(l->holders != 0);
    l->holders = l->holders > 0 ? l->holders - 1 : 0;
    threads_wake(process_running(), l);
    return 0;
}

/* ---- threads ---- */

int
pthread_create(pthread_t *id, const pthread_attr_t *attributes, void *(*run)(void *), void *ctx)
{
    *id = (pthread_t)(uintptr_t)thread_start(process_running(), run, ctx);
    return 0;
}

int
pthread_join(pthread_t id, void **result)
{
    const struct thread *t = (const struct thread *)(uintptr_t)id;
    while (!t->has_ended)
        thread_wait(t, WORLD_NEVER);
    return 0;
}

int
pthread_setname_np(pthread_t id, const char *name)
{
    return 0;
}

int
pthread_sigmask(int how, const sigset_t *set, sigset_t *old)
{
    return 0;
}

/* Each machine has four cores. */
int
sched_getaffinity(pid_t pid, size_t bytes, cpu_set_t *cores)
{
    CPU_ZERO(cores);
    for (size_t i = 0; i < 4; i++)
        CPU_SET(i, cores);
    return 0;
}

/* ---- mutexes ---- */

int
pthread_mutex_init(pthread_mutex_t *mutex, const pthread_mutexattr_t *attributes)
{
    return init_lock(mutex);
}

int
pthread_mutex_destroy(pthread_mutex_t *mutex)
{
    return 0;
}

int
pthread_mutex_lock(pthread_mutex_t *mutex)
{
    return lock_exclusively(mutex);
}

int
pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    return release_lock(mutex);
}

/* ---- conditions ---- */

int
pthread_cond_init(pthread_cond_t *condition, const pthread_condattr_t *attributes)
{
    return 0;
}

int
pthread_cond_destroy(pthread_cond_t *condition)
{
    return 0;
}

int
pthread_cond_wait(pthread_cond_t *condition, pthread_mutex_t *mutex)
{
    release_lock(mutex);
    thread_wait(condition, WORLD_NEVER);
    return lock_exclusively(mutex);
}

int
pthread_cond_broadcast(pthread_cond_t *condition)
{
    threads_wake(process_running(), condition);
    return 0;
}

int
pthread_cond_signal(pthread_cond_t *condition)
{
    return pthread_cond_broadcast(condition);
}

/* ---- locks for readers and writers, which prefer writers ---- */

int
pthread_rwlock_init(pthread_rwlock_t *lock, const pthread_rwlockattr_t *attributes)
{
    return init_lock(lock);
}

int
pthread_rwlock_destroy(pthread_rwlock_t *lock)
{
    return 0;
}

int
pthread_rwlock_rdlock(pthread_rwlock_t *lock)
{
    struct lock *l = (void *)lock;
    while (l->holders < 0 || l->waiting_writers > 0)
        thread_wait(l, WORLD_NEVER);
    l->holders++;
    return 0;
}

int
pthread_rwlock_wrlock(pthread_rwlock_t *lock)
{
    return lock_exclusively(lock);
}

int
pthread_rwlock_unlock(pthread_rwlock_t *lock)
{
    return release_lock(lock);
}
