#include "store/wal/store_sync.h"

#include "store/store_private.h"

#include <errno.h>
#include <time.h>

void
wal_sync_init(struct wal_sync *w)
{
    pthread_mutex_init(&w->lock, NULL);
    pthread_cond_init(&w->has_ended, NULL);
}

void
wal_sync_attach(struct wal_sync *w, sqlite3_file *wal, _Atomic uint64_t *count)
{
    w->wal   = wal;
    w->count = count;
}

void
wal_sync_fini(struct wal_sync *w)
{
    pthread_mutex_destroy(&w->lock);
    pthread_cond_destroy(&w->has_ended);
}

/* These belong to the process, because their reader watches while the stores are freed. */
static _Atomic uint32_t running_syncs;
static _Atomic uint64_t waiting_since_ms;

static uint64_t
read_clock_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

int
watched_sync(sqlite3_file *file, int flags)
{
    if (running_syncs == 0)
        waiting_since_ms = read_clock_ms();
    running_syncs++;
    int rc           = file->pMethods->xSync(file, flags);
    waiting_since_ms = read_clock_ms();
    running_syncs--;
    return rc;
}

uint64_t
store_sync_wait_ms(void)
{
    if (running_syncs == 0)
        return 0;
    uint64_t since_ms = waiting_since_ms; /* before the clock, so that it is not later */
    return read_clock_ms() - since_ms;
}

static void
sync_or_exit(struct wal_sync *w)
{
    errno = 0;
    if (watched_sync(w->wal, SQLITE_SYNC_NORMAL) != SQLITE_OK)
        sql_exit_after_failed_sync(errno);
    ++*w->count;
}

static void
await_request(struct wal_sync *w, uint64_t wanted)
{
    pthread_mutex_lock(&w->lock);
    while (w->is_running && w->covered < wanted)
        pthread_cond_wait(&w->has_ended, &w->lock);
    if (w->covered < wanted) {
        uint64_t before_sync = w->requested;
        w->is_running        = true;
        pthread_mutex_unlock(&w->lock);
        sync_or_exit(w);
        pthread_mutex_lock(&w->lock);
        w->covered    = before_sync;
        w->is_running = false;
        pthread_cond_broadcast(&w->has_ended);
    }
    pthread_mutex_unlock(&w->lock);
}

void
wal_sync_postpone(struct wal_sync *w)
{
    w->postponed = ++w->requested;
}

void
wal_sync_now(struct wal_sync *w)
{
    await_request(w, ++w->requested);
}

void
store_postpone_syncs(struct store *s)
{
    s->postpones_syncs = true;
}

bool
store_is_synced(const struct store *s)
{
    return s->sync.covered >= s->sync.postponed;
}

void
store_sync(struct store *s)
{
    await_request(&s->sync, s->sync.postponed);
}
