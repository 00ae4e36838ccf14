/* oracle_records.c - S22: a deleted record does not come back; S23: what was acknowledged counts;
 * L10: once all is quiet no record differs between two brokers. */
#include "core/types/types_record.h"
#include "core/types/vector.h"
#include "sim/oracle.h"
#include "sim/oracle_part.h"

#include <stdio.h>

enum { RECORDS_MS = 60000 }; /* asked again a few times, each later than the one before */

/* What server/access/users.h and front/mqtt/cluster/records.h write: a few records below a key
 * that is used once, changed and deleted, and then its end, at any broker and on any side of a cut.
 */
void
record_make(struct sim *s, struct sim_publish *p)
{
    enum { KEYS = 3, ROUND = 12 };
    uint32_t n = s->records++, session = n / ROUND;
    if (n % ROUND == ROUND - 1)
        snprintf(p->record, sizeof p->record, RECORD_ENDS_LINE "user/%u\n", session / 2);
    else if (n % ROUND == 0 && n > 0) /* perhaps where that end has not arrived yet */
        snprintf(p->record, sizeof p->record, RECORD_LINE "user/%u/0\n", (session - 1) / 2);
    else
        snprintf(p->record, sizeof p->record, RECORD_LINE "user/%u/%u\n", session, n % KEYS);
    if (n % 4 == 3 && n % ROUND != ROUND - 1)
        p->body[0] = 0;
}

static const struct record *
find(const struct sim *s, uint32_t i, struct str key)
{
    const struct record *r;
    for (uint32_t k = 0; (r = store_mem_record(s->node[i].disk, k)); k++)
        if (str_eq(r->key, key))
            return r;
    return NULL;
}

static bool
is_below(struct str key, struct str above)
{
    return str_eq(key, above) ||
           (key.n > above.n && str_starts(key, above) && key.p[above.n] == '/');
}

/* Does the message say that this row is not there? */
static bool
removes(const struct record *r, const struct batch *b, uint32_t i)
{
    struct str       key;
    enum record_kind kind    = record_of(b->msg[i].headers, &key);
    uint64_t         lamport = b->lamport_first + i;
    if (!str_eq(b->msg[i].topic, STR(RECORD_TOPIC)) || kind == RECORD_NONE)
        return false;
    if (kind == RECORD_ENDS)
        return is_below(r->key, key);
    return str_eq(key, r->key) && b->msg[i].body.n == 0 &&
           (lamport > r->lamport || (lamport == r->lamport && b->stream > r->mark.stream));
}

/* A peer gets a record before it is on its origin's disk.  So if that disk is slow, the transaction
 * that stores the record may also store rows of the peer in which it is deleted already. */
static bool
is_deleted_at_a_peer(const struct sim *s, uint32_t i, const struct record *r)
{
    for (uint32_t k = 0; k < s->stream_count; k++)
        for (uint32_t n = 0; n < s->stream[k].count; n++) {
            const struct sim_batch *it = &s->stream[k].batch[n];
            for (uint32_t at = 0; !(it->had >> i & 1) && at < it->batch->count; at++)
                if (removes(r, it->batch, at))
                    return true;
        }
    return false;
}

void
oracle_record_answered(struct sim *s, uint32_t i, const struct sim_publish *p)
{
    struct str              key;
    enum record_kind        kind = record_of(str_of(p->record), &key);
    const struct record    *r    = find(s, i, key);
    const struct sim_batch *it   = past_find(s, p->mark);
    uint64_t lamport = it ? it->batch->lamport_first + (p->mark.seq - it->batch->first) : STAMP_MAX;
    bool     has     = r && (r->ended || r->lamport >= lamport);
    for (size_t n = 0; n < key.n && !has; n++) /* or a level above has ended */
        has = key.p[n] == '/' && (r = find(s, i, str_cut(key, 0, n))) && r->ended;
    const struct record own = {.key = key, .mark = p->mark, .lamport = lamport};
    has                     = has || is_deleted_at_a_peer(s, i, &own);
    sim_must_where(s, kind != RECORD_NONE, has, "S23: answered, and it is not among the records",
                   i);
}

static bool
same_records(struct sim *s)
{
    int first = -1;
    for (uint32_t i = 0; i < s->config.brokers; i++) {
        uint32_t             n = 0, others = 0;
        const struct record *r, *other;
        if (!s->node[i].broker)
            continue;
        if (first < 0)
            first = (int)i;
        for (uint32_t k = 0; (r = store_mem_record(s->node[first].disk, k)); k++) {
            other = find(s, i, r->key);
            n += r->body.n > 0;
            if (r->body.n > 0 && (!other || record_hash(r) != record_hash(other)))
                return false;
        }
        for (uint32_t k = 0; (r = store_mem_record(s->node[i].disk, k)); k++)
            others += r->body.n > 0;
        if (n != others)
            return false;
    }
    return true;
}

/* Returns true if the broker that wrote the batch had read message `m`.  Its deps alone do not say
 * so, since they also cover messages of which that broker had only a gap or a digest. */
static bool
knew(const struct sim *s, const struct sim_stream *st, const struct sim_batch *it, struct mark m)
{
    uint32_t writer = (uint32_t)(st->owner & 0xff) - 1;
    if (st->id == m.stream)
        return it->batch->first > m.seq;
    return vector_has(&it->past, m) && (st->owner == 0 || past_find(s, m)->read >> writer & 1);
}

/* What died with all of its disks is left out: nobody may know of it.  Where retention takes what
 * deleted a record, that counts against those alone that its writer had seen. */
static bool
was_deleted(struct sim *s, uint32_t i, const struct record *r, bool retains)
{
    for (uint32_t k = 0; k < s->stream_count; k++) {
        const struct sim_stream *st = &s->stream[k];
        for (uint32_t n = 0; n < st->count; n++) {
            const struct batch *b = st->batch[n].batch;
            bool                counts =
                st->batch[n].had != 0 && (!retains || knew(s, st, &st->batch[n], r->mark));
            for (uint32_t at = 0; at < b->count && counts; at++) {
                if (!removes(r, b, at))
                    continue;
                sim_tell(s, "%.*s of %llu at %s, deleted at %llu", STR_ARG(r->key),
                         (unsigned long long)r->lamport, s->node[i].host,
                         (unsigned long long)b->lamport_first + at);
                return true;
            }
        }
    }
    return false;
}

void
oracle_records(struct sim *s, bool deleted, bool retains)
{
    const struct record *r;
    sim_must(s, sim_until(s, same_records, RECORDS_MS), "L10: the records of two brokers differ",
             0);
    deleted &= s->forgotten == 0; /* with a stream goes what was seen of it */
    for (uint32_t i = 0; i < s->config.brokers; i++)
        for (uint32_t k = 0;
             deleted && s->node[i].broker && (r = store_mem_record(s->node[i].disk, k)); k++)
            if (r->body.n > 0)
                sim_must(s, !was_deleted(s, i, r, retains), "S22: a deleted record came back", i);
}
