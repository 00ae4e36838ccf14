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

/* The thread outlives the server, and so cannot read this time there. */
static struct mono stop_ends;

static void *
watch_syncs(void *unused)
{
    (void)unused;
    while (!mono_reached(mono_now(), stop_ends) || store_sync_wait_ms() < SYNC_MS_MAX)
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
    if (s->config->disk_timeout > 0 && pthread_create(&thread, NULL, watch_syncs, NULL) == 0)
        pthread_detach(thread);
}
