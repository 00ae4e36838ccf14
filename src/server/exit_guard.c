/* exit_guard.c - times the calls to the disk, and ends a stopping process whose disk hangs.
 *
 * server_free() waits for the store's threads and closes the files, and no timer of the loop can
 * interrupt that.  So a thread watches from outside.  To end the process is as safe as a crash, but
 * it loses the QoS 0 messages that are not written yet, so a disk that is merely slow may finish.
 */
#include "base/trace.h"
#include "io/clock.h"
#include "server/server_private.h"
#include "store/store.h"

#include <pthread.h>
#include <unistd.h>

/* A stop cannot wait for disk-timeout.  So a call counts as hanging when it has taken twice as long
 * as the previous sync, plus GRACE_MS. */
enum { GRACE_MS = 1500, POLL_US = 20000, DISK_THREADS_MAX = 32 };

/* These variables belong to the process, because the guard outlives the server. */
static struct mono      stop_ends;
static _Atomic uint64_t last_sync_ms;
static _Atomic uint64_t
    began_ms[DISK_THREADS_MAX][DISK_CALL_KINDS]; /* 0: no such call is running */
static _Atomic uint32_t thread_count;

static void
on_disk_call(enum disk_call kind, bool begins)
{
    static thread_local _Atomic uint64_t *own_began_ms;
    if (!own_began_ms)
        own_began_ms = began_ms[thread_count++ % DISK_THREADS_MAX];
    if (!begins && kind == DISK_SYNC)
        last_sync_ms = mono_now().ms - own_began_ms[kind];
    own_began_ms[kind] = begins ? mono_now().ms : 0;
}

void
server_watch_disk_calls(void)
{
    store_observe_calls(on_disk_call);
}

static struct mono
find_oldest_call(enum disk_call kind)
{
    struct mono oldest = MONO_NEVER;
    for (uint32_t i = 0; i < DISK_THREADS_MAX; i++) {
        const struct mono began = {began_ms[i][kind]};
        if (began.ms != 0)
            oldest = mono_min(oldest, began);
    }
    return oldest;
}

struct mono
server_oldest_read(void)
{
    return find_oldest_call(DISK_READ);
}

static bool
is_call_hanging(void)
{
    struct mono began = mono_min(find_oldest_call(DISK_READ), find_oldest_call(DISK_SYNC));
    return mono_since(mono_now(), began) >= 2 * last_sync_ms + GRACE_MS;
}

static void *
exit_on_hang(void *unused)
{
    (void)unused;
    while (!mono_reached(mono_now(), stop_ends) || !is_call_hanging())
        thread_sleep_us(POLL_US);
    tracef(TRACE_ERROR, "exiting without closing the files, because the disk does not answer. "
                        "Acknowledged messages are stored; check the disk");
    _exit(1);
}

void
server_guard_exit(const struct server *s)
{
    pthread_t thread;
    stop_ends = mono_after(s->lifecycle.stop_began, STOP_MS);
    if (s->config->disk_timeout > 0 && pthread_create(&thread, NULL, exit_on_hang, NULL) == 0)
        pthread_detach(thread);
}
