/* broker_view.c - queries that the caller may make between two steps of the broker, for status
 * output and for the receipts of publishes.  broker.h declares them. */
#include "core/broker_part.h"

const struct vector *
broker_vector(const struct broker *b)
{
    return &b->journal.durable;
}

uint64_t
broker_stamp(const struct broker *b)
{
    return b->journal.durable_stamp;
}

uint64_t
broker_clock(const struct broker *b)
{
    return b->clock.now;
}

const struct roster *
broker_roster(const struct broker *b)
{
    return &b->roster;
}

const struct bully *
broker_bully(const struct broker *b)
{
    return &b->bully;
}

const struct journal *
broker_journal(const struct broker *b)
{
    return &b->journal;
}

const struct gossip *
broker_gossip(const struct broker *b)
{
    return &b->gossip;
}

bool
broker_has_copies(const struct broker *b, const struct copies_ask *ask, uint32_t *copies)
{
    const struct await_view view = {&b->journal, &b->gossip, &b->roster};
    return await_has_copies(&view, ask, copies);
}

struct str
broker_origin(const struct broker *b)
{
    return b->origin;
}

bool
broker_stores(struct broker *b, struct str topic)
{
    return rules_find(&b->rules, topic)->store;
}

struct live_counts
broker_live(const struct broker *b)
{
    return (struct live_counts){
        .published     = b->live_published,
        .came          = b->gossip.live_in,
        .delivered     = b->sessions.live_deliveries,
        .lost          = b->sessions.shelf.lost,
        .missed        = b->gossip.live_missed,
        .waiting_bytes = b->sessions.shelf.bytes,
    };
}

bool
broker_can_publish(const struct broker *b)
{
    return broker_disk_works(b) && !b->stopping && queue_takes(&b->own.queue);
}

bool
broker_disk_works(const struct broker *b)
{
    return b->disk_works && b->has_room;
}

bool
broker_is_disk_healthy(const struct broker *b)
{
    return broker_disk_works(b) && !b->disk_hangs;
}

bool
broker_is_drained(const struct broker *b)
{
    return b->own.queue.count == 0 && b->commits.own == 0 && !unstored_copies_delay_stop(b) &&
           (!b->stopping || b->commits.visible_bytes == 0 || !b->disk_works);
}
