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
 * for the same messages again (core/missed.h).
 *
 * The front keeps the request in its input, so no later publish of the connection overtakes it. */
#include "server/embedded/embedded.h"

#include "core/gossip/gossip.h"
#include "core/types/vector.h"
#include "server/keys.h"

/* Sets *lacking to the announced heads of the streams in which this broker lacks messages. */
static void
find_lacking(const struct gossip *g, struct vector *lacking)
{
    LIST_EACH(node, &g->lacking)
    {
        const struct stream *st = LIST_OF(node, struct stream, lacking);
        if (stream_shown(st) <= st->held)
            continue;
        enum err e = vector_raise(lacking, (struct mark){st->id, stream_shown(st)});
        (void)e; /* a vector has room for all streams of the journal */
    }
}

bool
key_wait_begin(struct conn *c)
{
    struct server *s = c->server;
    if (c->key_wait == KEY_WAIT_OVER)
        return false;
    struct await_args args = {.kind     = AWAIT_AFTER,
                              .deadline = mono_after(server_now(s), KEY_WAIT_MS)};
    vector_init(&args.vector);
    if (broker_disk_works(server_broker(s))) /* otherwise the publish is refused anyway */
        find_lacking(broker_gossip(server_broker(s)), &args.vector);
    c->key_wait = KEY_WAIT_RUNNING; /* key_wait_end() may be called within the next call */
    if (args.vector.count == 0 || server_begin_await(c, &args, 0, true) != ERR_OK)
        c->key_wait = KEY_WAIT_OVER;
    vector_fini(&args.vector);
    return c->key_wait == KEY_WAIT_RUNNING;
}

void
key_wait_end(struct conn *c)
{
    c->key_wait = KEY_WAIT_OVER;
    conn_again(c);
}
