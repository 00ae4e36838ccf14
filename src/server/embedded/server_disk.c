/* server_disk.c - what the threads saw of the disk and of broker.db, and what follows from it.
 *
 * A file that is broken in its structure cannot be mended while it is in use.  Where a linked
 * broker has all that is in it, this one ends with a reason, and its next start begins a new
 * file that is filled from the others.  Else it goes on with what can be read: its copy may be
 * the only one. */
#include "server/server_private.h"

#include "base/trace.h"
#include "core/gossip/gossip.h"
#include "server/embedded/embedded.h"

/* ---- room ---- */

void
server_tell_room(struct server *s)
{
    const struct store_disk *disk  = &s->embedded->disk;
    const struct disk_watch *watch = &s->embedded->disk_watch;
    s->facts.engine.unavailable    = s->facts.engine.full =
        watch->gives_way ? "the disk of this broker hangs: use another broker, or check the disk"
                            : NULL;
    server_step(s, &(struct fact){.kind = FACT_ROOM,
                                  .room = {.enough         = disk->has_room && !watch->gives_way,
                                           .too_large      = (size_t)disk->too_large,
                                           .is_scarce      = disk->is_scarce,
                                           .hangs          = disk_watch_sees_hang(watch),
                                           .is_overdue     = watch->is_overdue,
                                           .has_slow_syncs = s->embedded->sync_watch.is_slow,
                                           .sync_ms        = s->embedded->sync_watch.told_ms}});
}

void
server_review_disk(struct server *s)
{
    struct disk_watch   *watch    = &s->embedded->disk_watch;
    const struct broker *b        = server_broker(s);
    const bool           hangs    = disk_watch_sees_hang(watch);
    const bool           gave_way = watch->gives_way;
    disk_watch_choose(watch, hangs ? broker_standby(b, server_now(s)) : STANDBY_NONE,
                      s->config->disk_timeout);
    const struct store_writes writes = store_writes(s->embedded->store);
    bool has_changed = disk_watch_note_publishes(watch, s->own.taken, s->own.answered);
    has_changed |= sync_watch_on_second(&s->embedded->sync_watch, writes.wal_syncs,
                                        writes.wal_sync_ms, hangs ? 0 : watch->stuck_ms);
    if (has_changed || watch->gives_way != gave_way ||
        hangs != broker_readiness(b, server_now(s)).disk_hangs)
        server_tell_room(s);
    if (hangs && server_readiness(s).is_relieved)
        order_close_waiting(s);
}

void
server_looked(struct server *s, const struct store_disk *disk)
{
    bool turned = disk->has_room != s->embedded->disk.has_room ||
                  disk->is_scarce != s->embedded->disk.is_scarce ||
                  disk->too_large != s->embedded->disk.too_large;
    s->embedded->disk           = *disk;
    s->counters.disk_free_bytes = disk->free_bytes;
    s->counters.disk_bytes      = disk->total_bytes;
    s->counters.retained        = disk->standing;
    s->counters.file_bytes      = disk->file_bytes;
    s->counters.wal_bytes       = disk->wal_bytes;
    if (turned)
        server_tell_room(s);
}

/* ---- a file that is broken ---- */

static bool
others_have_all(const struct server *s, bool but_live)
{
    return gossip_is_covered(broker_gossip(s->embedded->broker),
                             broker_journal(s->embedded->broker), but_live);
}

void
server_on_broken_file(struct server *s)
{
    if (s->life != LIFE_SERVING)
        return;
    life_enter(&s->life, LIFE_BROKEN);
    tracef(TRACE_ERROR,
           "broker.db in %s is broken. This broker serves what it can still read, and exits when "
           "another one has all of its messages. Check the disk",
           s->data_dir);
}

static void
watch_file(struct server *s)
{
    if (s->embedded->disk.is_corrupt || broker_gossip(s->embedded->broker)->repairs.futile)
        server_on_broken_file(s);
    if (s->life != LIFE_BROKEN || !others_have_all(s, true))
        return;
    tracef(TRACE_ERROR, "broker.db is broken, and another broker has all of its messages: exiting. "
                        "The next start puts the file aside and fetches everything again");
    server_begin_stop(s, LIFE_FAILING);
}

bool
server_waits_for_others(const struct server *s)
{
    return life_has_failed(s->life) && !others_have_all(s, false);
}

/* The links are still there. */
void
server_condemn(struct server *s)
{
    if (s->life == LIFE_FAILING && others_have_all(s, false) &&
        store_condemn(s->embedded->store) == ERR_OK)
        life_enter(&s->life, LIFE_CONDEMNED);
}

bool
server_failed(const struct server *s)
{
    return life_has_failed(s->life);
}

/* ---- a file that is new in the place of a corrupt one ---- */

static void
watch_rebuild(struct server *s)
{
    if (!s->embedded->refilling)
        return;
    if (s->config->accept_empty)
        tracef(TRACE_WARN, "broker.db was corrupt: serving without the missing messages, because "
                           "of --accept-empty");
    else if (broker_has_caught_up(s->embedded->broker))
        tracef(TRACE_INFO, "broker.db has been filled again from the other brokers");
    else
        return;
    store_rebuilt(s->embedded->store);
    s->embedded->refilling = false;
}

void
server_rebuild_begins(struct server *s)
{
    if (s->embedded->refilling && !s->config->accept_empty)
        tracef(TRACE_WARN, "broker.db was corrupt: this broker is not ready until another one has "
                           "returned its messages; with --accept-empty yes it is ready at once");
    if (s->config->accept_empty)
        watch_rebuild(s);
}

void
server_watch(struct server *s)
{
    watch_file(s);
    watch_rebuild(s);
    server_unpark(s);
    rates_tick(s);
}
