/* erase_arrival.c - applies the deletions to messages that are being written, and notes on the
 * agendas when the other messages will be due. */
#include "store/erase/eraser.h"

#include "base/mem.h"
#include "core/types/types_expiry.h"
#include "store/store_tombstones.h"

#include <string.h>

enum { ROW_BYTES = 140 }; /* of a message and its batch, besides the texts */

static struct entry
make_entry(const struct batch *b, uint32_t i)
{
    return (struct entry){.mark    = {b->stream, b->first + i},
                          .lamport = b->lamport_first + i,
                          .wall    = b->wall,
                          .topic   = b->msg[i].topic,
                          .headers = b->msg[i].headers,
                          .body    = b->msg[i].body};
}

static bool
is_covered(const struct store *s, const struct batch *b, uint32_t i)
{
    const struct store_deletions *d = &s->eraser->deletions;
    const struct entry            e = make_entry(b, i);
    if (!msg_has_topic(&b->msg[i]) || str_starts(e.topic, STR(TOMBSTONE_PREFIX)))
        return false;
    const struct topic *topic = topics_find(&s->topics, e.topic);
    return (topic ? topic->may_be_deleted : d->concerns(d->ctx, e.topic)) && d->covers(d->ctx, &e);
}

struct batch *
eraser_apply_deletions(struct store *s, const struct batch *b)
{
    struct copy {
        struct batch batch;
        struct msg   msg[]; /* followed by room for the name of each message's tombstone */
    } *copy = NULL;
    for (uint32_t i = 0; s->eraser->deletions.version != 0 && i < b->count; i++) {
        if (!is_covered(s, b, i))
            continue;
        if (!copy) {
            copy = mem_new(sizeof *copy + b->count * (sizeof *b->msg + TOMBSTONE_NAME_BYTES));
            copy->batch     = *b;
            copy->batch.msg = memcpy(copy->msg, b->msg, b->count * sizeof *b->msg);
        }
        uint8_t *names = (uint8_t *)(copy->msg + b->count);
        copy->msg[i]   = msg_deleted(&b->msg[i], names + (size_t)i * TOMBSTONE_NAME_BYTES);
    }
    return copy ? &copy->batch : NULL;
}

enum err
eraser_on_erased(struct store *s, const struct msg *m, const struct entry *e)
{
    struct hash128 key;
    if (!(m->flags & MSG_WAS_RETAINED))
        return ERR_OK;
    if (!tombstone_parse(m->topic, &key))
        key = tombstone_key(m->topic);
    return tombstones_put(s, key, e);
}

void
eraser_review(struct store *s, uint64_t lsn)
{
    if (lsn >= s->lsn_first && lsn <= s->lsn)
        agenda_note(&s->eraser->log, lsn / RANGE_LSNS, AGENDA_NOW);
}

void
eraser_review_copies(struct store *s, const struct topic *topic)
{
    agenda_note(&s->eraser->copies, topic->id / RANGE_TOPICS, AGENDA_NOW);
}

void
eraser_on_supplied(struct store *s, struct topic *topic, const struct msg *m)
{
    uint32_t seconds;
    if (topic->has_rule)
        eraser_review(s, topic->lsn);
    if (!expiry_find(m->headers, &seconds))
        return;
    erase_note_arrival(s, topic, m->headers);
    eraser_review_copies(s, topic);
}

void
eraser_on_append(struct store *s, struct topic *topic, const struct batch *b, uint32_t i)
{
    struct eraser    *x = s->eraser;
    const struct msg *m = &b->msg[i];
    uint32_t          seconds;
    bool              expires = m->headers.n > 0 && expiry_find(m->headers, &seconds);
    x->appended_bytes += ROW_BYTES + m->headers.n + m->body.n;
    if (!topic->has_rule && !expires)
        return;
    struct entry e = make_entry(b, i);
    e.lsn          = s->lsn;
    x->arrived_cost += COST_ERASE + COST_MOVE + m->body.n / STORE_PAGE_BYTES * COST_PAGE;
    eraser_review(s, e.lsn);
    if (topic->has_rule) /* the topic's newest message may lose its protection */
        eraser_review(s, topic->lsn);
    if (!(m->flags & MSG_DIGEST_ONLY))
        erase_rank(s, topic, &e);
    if (expires)
        erase_note_arrival(s, topic, m->headers);
    if (expires && headers_have_retain(m->headers))
        eraser_review_copies(s, topic);
}
