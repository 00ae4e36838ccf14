/* exit_guard.c - ends a stopping process whose disk hangs.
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

/* A sync that is slow, but no longer than a whole stop, is not a hang. */
enum { SYNC_MS_MAX = STOP_MS + 250, POLL_US = 20000 };

/* These belong to the process, because the thread outlives the server. */
static struct mono      stop_ends;
static _Atomic int      running_syncs;
static _Atomic uint64_t waiting_since_ms;

static void
on_sync(bool begins)
{
    if (!begins || running_syncs == 0)
        waiting_since_ms = mono_now().ms;
    running_syncs += begins ? 1 : -1;
}

void
server_watch_syncs(void)
{
    store_observe_syncs(on_sync);
}

static void *
exit_on_hang(void *unused)
{
    (void)unused;
    while (!mono_reached(mono_now(), stop_ends) || running_syncs == 0 ||
           mono_now().ms < waiting_since_ms + SYNC_MS_MAX)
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
