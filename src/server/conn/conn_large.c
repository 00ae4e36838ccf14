/* conn_large.c - sends large message bodies to clients, and limits the memory that they pin.
 *
 * A large body is not copied into the connection's output. The socket fetches it piece by piece
 * from the message's blob, which therefore stays in memory until the client has read it all.
 * Clients that receive the same message share one blob, even if each of them read the message from
 * disk.
 *
 * When all blobs together exceed the cache of newest messages by more than memory.large_bytes, the
 * server closes the client that has gone longest without reading, if that client has read nothing
 * for STALLED_MS. At twice the excess, it closes that client in any case. The client can reconnect
 * and continue from its position. */
#include "server/conn/conn.h"

#include "base/blob.h"
#include "base/mem.h"
#include "front/pieces.h"
#include "front/refusal.h"
#include "server/server_private.h"

enum { STALLED_MS = 10000, SHORT_PIECE_BYTES = 3 << 10 };

struct large_source {
    struct sock_source source;
    struct list        in_server; /* in the server's list, ordered by `progress_at`, oldest first */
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

static void
swap_buffers(struct connections *all, struct pieces *p)
{
    const struct buf text = p->text, chunk = p->chunk;
    p->text          = all->piece_text;
    p->chunk         = all->piece_chunk;
    all->piece_text  = text;
    all->piece_chunk = chunk;
}

/* The socket copies at once what it cannot send of a piece.  A stalled client keeps only that rest,
 * so the pieces become short when many clients stall. */
static enum err
next_piece(struct sock_source *of, struct str *piece)
{
    struct large_source *l = (struct large_source *)of;
    record_progress(l);
    bool is_short         = conn_answer_room(l->conn) / CONN_ROOM_SHARE < PIECE_BYTES;
    l->pieces.piece_bytes = is_short ? SHORT_PIECE_BYTES : PIECE_BYTES;
    swap_buffers(&l->conn->server->conns, &l->pieces);
    enum err e = pieces_next(&l->pieces, piece);
    swap_buffers(&l->conn->server->conns, &l->pieces);
    of->left = pieces_left(&l->pieces);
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

/* Returns `body`, changed to use the memory of another client's copy of the same message if there
 * is one. */
static struct large_body
find_shared_body(const struct server *s, const struct large_body *body)
{
    struct large_body shared = *body;
    LIST_EACH(at, &s->conns.longs)
    {
        const struct large_body *have = &SOURCE(at)->pieces.body;
        if (body->mark.stream == 0 || have->mark.stream != body->mark.stream ||
            have->mark.seq != body->mark.seq || have->bytes.n != body->bytes.n)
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
    size_t used = blob_bytes_used(), most = s->memory.tail_bytes + s->memory.large_bytes;
    if (used <= most || list_is_empty(&s->conns.longs))
        return;
    struct large_source *l = SOURCE(s->conns.longs.next);
    if (used <= most + s->memory.large_bytes &&
        mono_since(server_now(s), l->progress_at) < STALLED_MS)
        return;
    conn_report_refusal(
        l->conn, &(struct refusal){.kind = REFUSAL_CLOSED, .code = "too_slow", .is_warning = true},
        "it does not read a large message, and others wait for the memory that it takes; check the "
        "client and its network");
    conn_close(l->conn);
    list_remove(&l->in_server); /* so that the next call picks another client */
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
conn_must_share_body(const struct conn *c, const struct entry *e)
{
    return entry_is_large(e) ||
           (e->blob && e->body.n > SHORT_PAGE_BYTES && e->body.n > conn_answer_room(c) / 2);
}

bool
server_lacks_page_memory(const struct server *s)
{
    return blob_bytes_used() > s->memory.tail_bytes + s->memory.large_bytes / 2;
}

bool
conn_is_sending_large(struct conn *c)
{
    if (!sock_has_source(c->sock))
        return false;
    c->owes = true;
    return true;
}
