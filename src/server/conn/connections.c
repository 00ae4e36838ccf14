#include "server/conn/connections.h"

#include "base/mem.h"
#include "server/conn/refusal_log.h"
#include "server/server_private.h"

void
connections_init(struct server *s)
{
    struct connections *all = &s->conns;
    pool_init(&all->pool, sizeof(struct conn), CONNS_MAX + LINKS_MAX);
    pool_init(&all->subs, sizeof(struct sub), SESSIONS_MAX);
    pool_init(&all->waits, sizeof(struct wait), AWAITS_MAX);
    list_init(&all->again);
    list_init(&all->busy);
    list_init(&all->recheck);
    list_init(&all->parked);
    list_init(&all->longs);
    input_init(s);
    read_turns_init(s);
    client_rates_init(s);
    all->refusals = refusal_log_new();
    delivery_init(&all->out, s->facts.cluster);
    buf_init(&all->refusal, 0);
}

void
connections_fini(struct connections *all)
{
    for (uint32_t i = 0; i < all->policy_count; i++)
        config_section_drop(all->policy[i].section);
    read_turns_fini(&all->turns);
    client_rates_fini(&all->rates);
    mem_free(all->programs);
    delivery_clear(&all->out);
    tls_keys_free(all->tls);
    refusal_log_free(all->refusals);
    pool_fini(&all->pool);
    pool_fini(&all->subs);
    pool_fini(&all->waits);
    cursor_cache_clear(&all->texts.receipt_cursor);
    buf_fini(&all->refusal);
    buf_fini(&all->piece_text);
    buf_fini(&all->piece_chunk);
}
