/* topic_list.c - lists the topics of the store for a front, one part at a time.
 *
 * The parameters and the result of each part travel beside the job, as store/topics/store_list.h
 * describes. queries.c runs the job. */
#include "server/server_private.h"

#include "server/embedded/embedded.h"
#include "store/topics/store_list.h"

#include <string.h>

enum err
embedded_topics_part(struct conn *c, const struct topics_ask *ask, uint64_t *number)
{
    struct topics_part part = {.prefix_bytes = (uint32_t)ask->prefix.n,
                               .after_bytes  = (uint32_t)ask->after.n,
                               .at           = ask->at,
                               .limit        = ask->limit};
    if (ask->prefix.n > TOPIC_BYTES_MAX || ask->after.n > TOPIC_BYTES_MAX)
        return ERR_INVALID;
    if (ask->at == 0 && server_is_output_full(c->server))
        return ERR_LIMIT;
    if (ask->prefix.n > 0)
        memcpy(part.text, ask->prefix.p, ask->prefix.n);
    if (ask->after.n > 0)
        memcpy(part.text + ask->prefix.n, ask->after.p, ask->after.n);
    if (ask->at == 0 && !ask->is_early)
        server_commit_deferred(c->server, STR(""));
    *number    = store_queue_part(c->server->embedded->store, &part);
    enum err e = server_topics(c, *number);
    if (e != ERR_OK)
        store_cancel_part(c->server->embedded->store);
    return e;
}

void
embedded_topics_found(struct conn *c, uint64_t number, struct topic_list *list)
{
    const struct topics_part *part = store_part(c->server->embedded->store, number);
    list->err                      = part->err;
    list->next                     = part->at;
    list->places                   = part->places;
    list->total                    = part->total;
}
