/* conn_large.c - long bodies on their way to clients.
 *
 * Clients that get the same message share its memory, also when each read it from disk.  What all
 * of them hold is limited: beyond LARGE_BYTES_MAX and the newest messages, the client that has
 * taken nothing for longest is closed.  It may come back, and goes on where it was. */
#include "server/conn/conn.h"

#include "base/blob.h"
#include "base/mem.h"
#include "base/size.h"
#include "base/trace.h"
#include "front/pieces.h"
#include "server/server_private.h"

enum {
    LARGE_BYTES_MAX = 256 << 20, /* twice as much before somebody is closed who still takes some */
    STALLED_MS      = 10000,
};

struct large_source {
    struct sock_source source;
    struct list        in_server; /* whoever took nothing for longest is first */
    struct mono        progress_at;
    struct conn       *conn;
    struct pieces      pieces;
};

#define SOURCE(node) LIST_OF(node, struct large_source, in_server)

static void
record_progress(struct large_source *l)
{
    struct server *s = l->conn->server;
    list_remove(&l->in_server);
    list_push_back(&s->conns.longs, &l->in_server);
    l->progress_at = server_now(s);
}

static enum err
next_piece(struct sock_source *of, struct str *piece)
{
    struct large_source *l = (struct large_source *)of;
    record_progress(l);
    enum err e = pieces_next(&l->pieces, piece);
    of->left   = pieces_left(&l->pieces);
    return e;
}

static void
drop_source(struct sock_source *of)
{
    struct large_source *l = (struct large_source *)of;
    list_remove(&l->in_server);
    pieces_fini(&l->pieces);
    mem_free(l);
}

/* The same message as somebody else has it already. */
static struct large_body
find_shared_body(const struct server *s, const struct large_body *body)
{
    struct large_body shared = *body;
    LIST_EACH(at, &s->conns.longs)
    {
        const struct large_body *have = &SOURCE(at)->pieces.body;
        if (body->mark.stream == 0 || have->mark.stream != body->mark.stream ||
            have->mark.seq != body->mark.seq)
            continue;
        shared.bytes = have->bytes;
        shared.blob  = have->blob;
        break;
    }
    return shared;
}

static void
close_stalled_reader(struct server *s)
{
    size_t used = blob_bytes_used(), most = size_of_cache(s->config->tail_bytes) + LARGE_BYTES_MAX;
    if (used <= most || list_is_empty(&s->conns.longs))
        return;
    struct large_source *l = SOURCE(s->conns.longs.next);
    if (used <= most + LARGE_BYTES_MAX && mono_since(server_now(s), l->progress_at) < STALLED_MS)
        return;
    struct trace_about before = conn_about(l->conn, 0);
    tracef(TRACE_WARN,
           "a client that does not read a large message is closed, since others wait for "
           "the memory that it takes");
    trace_about(before);
    conn_close(l->conn);
    list_remove(&l->in_server); /* the next one has its turn */
}

void
conn_write_large(struct conn *c, const struct large_body *body)
{
    struct server       *s      = c->server;
    struct large_source *l      = mem_new(sizeof *l);
    struct large_body    shared = find_shared_body(s, body);
    l->source =
        (struct sock_source){.next = next_piece, .drop = drop_source, .left = body->bytes.n};
    l->conn = c;
    list_init(&l->in_server);
    record_progress(l);
    pieces_init(&l->pieces, &shared);
    sock_write_source(c->sock, &l->source);
    c->longs++;
    close_stalled_reader(s);
}

bool
conn_is_sending_large(struct conn *c)
{
    if (!sock_has_source(c->sock))
        return false;
    c->owes = true;
    return true;
}
