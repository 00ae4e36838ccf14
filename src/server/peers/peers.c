#include "server/peers/peers.h"

#include "base/mem.h"
#include "server/peers/inquiries.h"

struct peers *
peers_new(struct server *s)
{
    struct peers *all = mem_new(sizeof *all);
    all->retry        = (struct loop_timer){.fire = server_on_retry, .ctx = s};
    wire_scratch_init(&all->scratch);
    buf_init(&all->cache.bytes, 0);
    buf_init(&all->asked, 0);
    all->inquiries = inquiries_new(s);
    return all;
}

void
peers_free(struct peers *all)
{
    push_cache_clear(&all->cache);
    buf_fini(&all->cache.bytes);
    wire_scratch_fini(&all->scratch);
    buf_fini(&all->asked);
    inquiries_free(all->inquiries);
    mem_free(all);
}
