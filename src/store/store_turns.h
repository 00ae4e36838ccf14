/* store_turns.h - the lock that keeps our own readers out while the WAL begins anew.
 *
 * Readers may overlap without end, and POSIX lets a read-write lock starve its writer then.  So
 * each side passes a turnstile first.  The writer holds the turnstile while it waits, and therefore
 * waits only for the readers that have passed it already. */
#ifndef STORE_STORE_TURNS_H
#define STORE_STORE_TURNS_H

#include <pthread.h>

struct store_turns {
    pthread_mutex_t  turnstile;
    pthread_rwlock_t lock;
};

/* A thread must not take a second turn before it has ended its first. */
static inline void
store_turns_begin_read(struct store_turns *t)
{
    pthread_mutex_lock(&t->turnstile);
    pthread_rwlock_rdlock(&t->lock);
    pthread_mutex_unlock(&t->turnstile);
}

static inline void
store_turns_begin_write(struct store_turns *t)
{
    pthread_mutex_lock(&t->turnstile);
    pthread_rwlock_wrlock(&t->lock);
    pthread_mutex_unlock(&t->turnstile);
}

static inline void
store_turns_end(struct store_turns *t)
{
    pthread_rwlock_unlock(&t->lock);
}

#endif
