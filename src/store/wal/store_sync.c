#include "store/wal/store_sync.h"

#include "store/store_private.h"

#include <errno.h>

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

static store_call_observer *observer;

void
store_observe_calls(store_call_observer *on_call)
{
    observer = on_call;
}

int
watched_read(sqlite3_file *file, void *bytes, int count, sqlite3_int64 offset)
{
    if (observer)
        observer(DISK_READ, true);
    int rc = file->pMethods->xRead(file, bytes, count, offset);
    if (observer)
        observer(DISK_READ, false);
    return rc;
}

int
watched_sync(sqlite3_file *file, int flags)
{
    if (observer)
        observer(DISK_SYNC, true);
    int rc = file->pMethods->xSync(file, flags);
    if (observer)
        observer(DISK_SYNC, false);
    return rc;
}

static void
sync_or_exit(struct wal_sync *w)
{
    const struct mono began = w->clock ? w->clock() : (struct mono){0};
    errno                   = 0;
    if (watched_sync(w->wal, SQLITE_SYNC_NORMAL) != SQLITE_OK)
        sql_exit_after_failed_sync(errno);
    w->last_ms = w->clock ? mono_since(w->clock(), began) : 0;
    w->timed_ms += w->last_ms;
    w->timed_count++;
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

void
store_time_syncs(struct store *s, struct mono (*clock)(void))
{
    s->sync.clock = clock;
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
