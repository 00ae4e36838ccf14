/* store_mem_flip.c - messages of store_mem that lose their text, for the simulator and tests. */
#include "base/blob.h"
#include "core/types/types_replaced.h"
#include "store/memory/store_mem_part.h"

#include <string.h>

/* As it would be read: without the text of message i, which has the flags.  Others hold the batch
 * too. */
static struct batch *
without(const struct batch *b, uint32_t i, uint8_t flags)
{
    size_t msgs = b->count * sizeof *b->msg, deps = b->deps_count * sizeof *b->deps;
    size_t text = b->origin.n;
    for (uint32_t k = 0; k < b->count; k++)
        text += b->msg[k].topic.n + b->msg[k].headers.n + b->msg[k].body.n;
    struct batch *c    = blob_new(sizeof *c + msgs + deps + text);
    struct msg   *msg  = (struct msg *)(void *)(c + 1);
    struct mark  *mark = (struct mark *)(void *)(msg + b->count);
    uint8_t      *at   = (uint8_t *)(mark + b->deps_count);
    if (deps > 0)
        memcpy(mark, b->deps, deps);
    *c        = *b;
    c->origin = str_copy(&at, b->origin);
    c->deps   = mark;
    c->msg    = msg;
    for (uint32_t k = 0; k < b->count; k++) {
        const struct msg *from = &b->msg[k];
        msg[k] = (struct msg){.digest = from->digest, .flags = k == i ? flags : from->flags};
        if (msg[k].flags & MSG_DIGEST_ONLY)
            continue;
        msg[k].topic   = str_copy(&at, from->topic);
        msg[k].headers = str_copy(&at, from->headers);
        msg[k].body    = str_copy(&at, from->body);
    }
    return c;
}

static struct kept_batch *
lose_text(struct store_mem *m, struct mark mark, uint8_t flags)
{
    for (uint32_t i = 0; i < m->count; i++) {
        struct batch *b = m->at[i].batch;
        if (b->stream != mark.stream || batch_is_gap(b) || mark.seq < b->first ||
            mark.seq > batch_last(b))
            continue;
        m->at[i].batch = without(b, (uint32_t)(mark.seq - b->first), flags);
        blob_drop(b);
        return &m->at[i];
    }
    return NULL;
}

bool
store_mem_flip(struct store_mem *m, struct mark mark)
{
    struct kept_batch *k = lose_text(m, mark, MSG_DIGEST_ONLY);
    if (k)
        k->is_hurt = true;
    return k != NULL;
}

bool
store_mem_replace(struct store_mem *m, struct mark mark)
{
    return lose_text(m, mark, MSG_DIGEST_ONLY | MSG_REPLACED) != NULL;
}
