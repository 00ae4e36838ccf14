/* key_wait.c - holds a publish with a new key back until the announced messages have arrived.
 *
 * A client that repeats a publish at another broker may be faster than the first message.  If a
 * peer has announced messages that this broker lacks, one of them may have the same key.  So the
 * broker fetches them first, and waits at most KEY_WAIT_MS.
 *
 * The wait is rare even in a busy cluster.  A broker pushes a batch before it announces it, and the
 * keys of a batch count from the moment at which the batch goes to the store (keys_on_storing()).
 * One wait also serves all requests that the connection has sent before it, so a client that
 * pipelines its publishes waits once for each read from its socket.  After a timeout, nobody waits
 * for a stream until the messages that were missing then have arrived.  A broker that lags by a
 * minute thus delays publishes once a minute, and not each of them.
 *
 * An MQTT publish with QoS 2 and the DUP flag waits in the same way.  Its first message may even be
 * this broker's own, because a broker pushes a batch while it writes it, and may crash in between.
 *
 * The front keeps the request in its input, so no later publish of the connection overtakes it. */
#include "server/embedded/embedded.h"

#include "core/gossip/gossip.h"
#include "core/types/vector.h"
#include "server/keys.h"

/* Adds to *lacking the announced heads of the streams in which this broker lacks messages.  Leaves
 * out the streams that have not reached their mark in `given_up`. */
static void
find_lacking(const struct server *s, const struct vector *given_up, struct vector *lacking)
{
    LIST_EACH(node, &broker_gossip(server_broker(s))->lacking)
    {
        const struct stream *st = LIST_OF(node, struct stream, lacking);
        if (stream_shown(st) <= st->held || st->held < vector_seq(given_up, st->id))
            continue;
        enum err e = vector_raise(lacking, (struct mark){st->id, stream_shown(st)});
        (void)e; /* a vector has room for all streams of the journal */
    }
}

/* Adds the messages that are on their way to the disk. */
static void
find_unstored(const struct server *s, struct vector *lacking)
{
    const struct journal *journal = broker_journal(server_broker(s));
    const struct stream  *st;
    for (uint32_t at = 0; (st = pool_next(&journal->streams, &at));) {
        if (st->held <= st->visible)
            continue;
        enum err e = vector_raise(lacking, (struct mark){st->id, st->held});
        (void)e; /* a vector has room for all streams of the journal */
    }
}

bool
key_wait_begin(struct conn *c, bool needs_stored)
{
    struct server *s = c->server;
    if (c->key_wait == KEY_WAIT_OVER)
        return false;
    struct await_args args = {.kind     = AWAIT_AFTER,
                              .deadline = mono_after(server_now(s), KEY_WAIT_MS)};
    vector_init(&args.vector);
    if (needs_stored && broker_disk_works(server_broker(s)))
        find_unstored(s, &args.vector);
    if (broker_disk_works(server_broker(s))) /* otherwise the publish is refused anyway */
        find_lacking(s, &s->embedded->keys_given_up, &args.vector);
    c->key_wait = KEY_WAIT_RUNNING; /* key_wait_end() may be called within the next call */
    if (args.vector.count == 0 || server_begin_await(c, &args, 0, true) != ERR_OK)
        c->key_wait = KEY_WAIT_OVER;
    vector_fini(&args.vector);
    return c->key_wait == KEY_WAIT_RUNNING;
}

void
key_wait_end(struct conn *c, bool has_arrived)
{
    if (!has_arrived) {
        vector_reset(&c->server->embedded->keys_given_up);
        find_lacking(c->server, &(struct vector){0}, &c->server->embedded->keys_given_up);
    }
    c->key_wait = KEY_WAIT_OVER;
    conn_again(c);
}
