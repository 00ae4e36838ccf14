#include "server/server_notify.h"

#include "io/notify.h"
#include "server/server_private.h"

enum { NOTICES_PER_PERIOD = 2 }; /* notices within each watchdog period of systemd */

static void
notify_alive(void *ctx)
{
    struct server *s = ctx;
    notify_supervisor(NOTICE_ALIVE);
    loop_timer_set(s->loop, &s->alive,
                   mono_after(server_now(s), notify_watchdog_ms() / NOTICES_PER_PERIOD));
}

void
server_notify_ready(struct server *s)
{
    s->alive = (struct loop_timer){.fire = notify_alive, .ctx = s};
    notify_supervisor(NOTICE_READY);
    if (notify_watchdog_ms() > 0)
        notify_alive(s);
}
