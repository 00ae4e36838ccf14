/* links.c - a link between brokers: an HTTP upgrade, then frames (docs/internals/PEER.md).
 *
 *   dialled:   CONNECTING -> ASKED (the request is sent) -> LINKED
 *   accepted:  LINKED at once, by server_become_peer()
 *   BROKEN     bytes that are no frames came: core says why and closes */
#include "front/front.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/trace.h"
#include "codec/http_response.h"
#include "codec/http_write.h"
#include "codec/parts.h"
#include "core/log/batch.h"
#include "front/access.h"
#include "server/peers/peer_queue.h"
#include "server/access/access.h"
#include "server/peers/peers.h"
#include "server/sections/shared.h"

#include <string.h>

enum {
    DIAL_MS         = 5000,
    PEER_TIMEOUT_MS = 10000,
    BYTES_MS        = 50,       /* core is told so often that part of a frame came */
    FEED_BYTES      = 64 << 10, /* data that a socket has in hand, when it takes it at once */
    FEED_MS         = 5,        /* it takes longer: then one frame or slice */
    FEED_SLOW_BYTES = 4 << 10,  /* ... of 1/8 s at 256 kbit/s */
    FEED_REST_MS    = 1000,     /* the system has room again, which says nothing of the line */
    HEADS_TURN      = 1024,     /* streams that core hears of for the first time in a turn */
    KEY_TOLD_MS     = 60000,
};

#define PEER_PROTOCOL "hearsay-peer/1"
#define SWITCHING                                                                                  \
    "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " PEER_PROTOCOL "\r\n\r"  \
    "\n"

enum peer_state { PEER_CONNECTING, PEER_ASKED, PEER_LINKED, PEER_BROKEN, PEER_STATE_COUNT };

#define TO(s) (1u << PEER_##s)
static const uint8_t allowed[PEER_STATE_COUNT] = {
    [PEER_CONNECTING] = TO(ASKED),
    [PEER_ASKED]      = TO(LINKED),
    [PEER_LINKED]     = TO(BROKEN),
    [PEER_BROKEN]     = 0,
};

struct peer {
    enum peer_state state;
    bool            dialled;
    struct addr     addr;      /* dialled: whom */
    struct addr     announced; /* in its HELLO */
    uint32_t        link;
    size_t          head_seen;
    struct buf      in;      /* bytes of a head or a frame that is not whole */
    struct mono     told;    /* core, that some came */
    bool            greeted; /* its HELLO came */
    bool            obeys;   /* ... and said that it knows users */
    bool            denies;  /* ... and deny rules */
    struct parts    parts;
    uint32_t        heads_told; /* of the HEADS that comes next: to core, in turns before */
    /* what goes */
    struct peer_queue queue;
    struct mono       fed;   /* when the socket got some of it last */
    size_t            quick; /* bytes that it took at once, without a break */
};

static void
enter(struct peer *p, enum peer_state next)
{
    CHECK(allowed[p->state] & (1u << next));
    p->state = next;
}

static struct peer *
make(void)
{
    struct peer *p = mem_new(sizeof *p);
    buf_init(&p->in, 2 * FRAME_BYTES_MAX);
    parts_init(&p->parts);
    peer_queue_init(&p->queue);
    return p;
}

static void
unmake(struct peer *p)
{
    buf_fini(&p->in);
    parts_fini(&p->parts);
    peer_queue_fini(&p->queue);
    mem_free(p);
}

/* A slot that is free; LINKS_MAX: none. */
static uint32_t
free_link(const struct server *s)
{
    uint32_t link = 0;
    while (link < LINKS_MAX && s->peers->link[link])
        link++;
    return link;
}

static void
open_link(struct conn *c, uint32_t link)
{
    struct peer   *p     = c->state;
    struct server *s     = c->server;
    struct fact    fact  = {.kind = FACT_LINK_OPENED, .link = {link, p->dialled, p->addr}};
    p->link              = link;
    s->peers->link[link] = c;
    s->counters.links_open++;
    sock_set_peer(c->sock, PEER_TIMEOUT_MS);
    conn_deadline(c, MONO_NEVER);
    server_step(s, &fact);
}

/* ---- cluster keys ---- */

/* A handshake uses the keys that the broker had when it began, so its result is not enough. */
static bool
is_trusted(const struct conn *c)
{
    const struct server *s = c->server;
    return sock_is_of_cluster(c->sock) ? sock_has_present_key(c->sock, s->conns.tls)
                                       : !config_demands_key(s->config);
}

bool
peer_close_if_untrusted(struct server *s, uint32_t link, struct addr *announced)
{
    struct conn *c = s->peers->link[link];
    if (!c || is_trusted(c))
        return false;
    *announced = ((const struct peer *)c->state)->announced;
    conn_close(c); /* not conn_finish(), which would still send it what is queued */
    return true;
}

bool
peer_is_linked(const struct server *s, const struct addr *announced)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        const struct conn *c = s->peers->link[i];
        const struct peer *p = c && !conn_is_closing(c) ? c->state : NULL;
        if (p && addr_cmp(&p->announced, announced) == 0)
            return true;
    }
    return false;
}

/* ---- what comes ---- */

static void
break_link(struct conn *c, const char *problem)
{
    struct peer    *p    = c->state;
    struct fact     fact = {.kind = FACT_LINK_BROKE, .link = {.link = p->link}};
    struct endpoint from;
    char            text[ENDPOINT_TEXT_BYTES];
    sock_remote(c->sock, &from);
    endpoint_text(&from, text);
    /* Core complains of it, of each address now and then: a stranger must not fill a disk with
     * lines.  What was wrong is for who looks. */
    tracef(TRACE_DEBUG, "link with %s: %s", text, problem ? problem : "malformed frame");
    enter(p, PEER_BROKEN);
    server_step(c->server, &fact);
}

/* Not told each time: a stranger must not fill a disk with lines. */
static void
complain(struct server *s, const struct endpoint *of, const char *why)
{
    char text[ENDPOINT_TEXT_BYTES];
    if (!mono_reached(server_now(s), s->peers->key_told_again))
        return;
    s->peers->key_told_again = mono_after(server_now(s), KEY_TOLD_MS);
    endpoint_text(of, text);
    tracef(TRACE_WARN, "no link with the broker at %s: %s", text, why);
}

/* An older release would serve everybody, whoever may read here.  True: it was told, and goes. */
static bool
refuse_older(struct conn *c)
{
    const struct peer *p     = c->state;
    const struct frame frame = {
        .kind   = FRAME_REFUSE,
        .refuse = {.reason = REFUSE_VERSION,
                   .text   = p->obeys
                                 ? STR("this cluster has deny rules or long lists of rules, which "
                                         "your release does not know: upgrade it")
                                 : STR("this cluster has users, which your release does not know: "
                                         "upgrade it")}};
    struct endpoint from;
    if (!p->greeted || !access_has_users(c->server) ||
        (p->obeys && (p->denies || !access_has_extended_rules(c->server))))
        return false;
    sock_remote(c->sock, &from);
    complain(
        c->server, &from,
        p->obeys
            ? "its release knows neither deny rules nor lists of more than 32 rules: upgrade it"
            : "its release knows no users, and would serve everybody: upgrade it");
    CHECK(wire_encode(conn_out(c), &frame) == ERR_OK);
    conn_finish(c);
    return true;
}

void
peer_users_came(struct server *s)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (s->peers->link[i] && !conn_is_closing(s->peers->link[i]))
            refuse_older(s->peers->link[i]);
}

/* What else a frame means to the link itself.  OK: it is core's now. */
static enum err
take_frame(struct peer *p, struct wire_scratch *s, struct frame *frame)
{
    if (frame->kind == FRAME_HELLO) {
        p->greeted      = true;
        p->announced    = frame->hello.addr;
        p->queue.slices = frame->hello.capabilities & CAN_PART;
        p->obeys        = frame->hello.capabilities & CAN_USERS;
        p->denies       = frame->hello.capabilities & CAN_DENY;
    }
    if (frame->kind == FRAME_PART && p->greeted) {
        const struct frame_part part = frame->part;
        return parts_add(&p->parts, &part, s, frame);
    }
    if (frame->kind != FRAME_PART && (p->parts.kind == 0 || !frame_is_data(frame->kind)))
        return ERR_OK;
    s->problem = p->greeted ? "data between the parts of a frame" : "a part before HELLO";
    if (frame->kind == FRAME_PUSH)
        blob_drop(frame->push.batch);
    if (frame->kind == FRAME_LIVE)
        blob_drop(frame->live.batch);
    return ERR_PROTO;
}

/* A broker that joins hears of thousands of streams in one HEADS, and makes room for each: too much
 * for one turn.  It hears of some of them in a HEADS that lists no more, and of all in the last
 * turn. False: this is the last one. */
static bool
tell_some_heads(struct conn *c, const struct frame *frame)
{
    struct peer *p     = c->state;
    uint32_t     known = broker_journal(server_broker(c->server))->streams.used;
    struct frame some  = *frame;
    struct fact  fact  = {.kind = FACT_FRAME, .frame = {p->link, &some}};
    if (frame->kind != FRAME_HEADS || frame->heads.count <= p->heads_told ||
        (p->heads_told == 0 && frame->heads.count <= known + HEADS_TURN)) {
        p->heads_told = 0;
        return false;
    }
    some.heads.flags &= (uint8_t)~HEADS_FULL;
    some.heads.head += p->heads_told;
    some.heads.count -= p->heads_told;
    if (some.heads.count > HEADS_TURN)
        some.heads.count = HEADS_TURN;
    p->heads_told += some.heads.count;
    conn_pause(c);
    conn_deadline(c, mono_after(server_now(c->server), 1)); /* a later turn */
    server_step(c->server, &fact);
    return true;
}

/* Whole frames off the front of `in`; how many bytes they were. */
static size_t
take_frames(struct conn *c, struct str in)
{
    struct server *s    = c->server;
    struct peer   *p    = c->state;
    size_t         done = 0;
    while (done < in.n && p->state == PEER_LINKED && !conn_is_closing(c)) {
        struct frame frame;
        size_t       used = 0;
        enum err     e    = wire_decode(str_cut(in, done, in.n), &s->peers->scratch, &frame, &used);
        if (e == ERR_MORE)
            break;
        if (e == ERR_OK)
            e = take_frame(p, &s->peers->scratch, &frame);
        if (e == ERR_PROTO) {
            break_link(c, s->peers->scratch.problem);
            break;
        }
        if (e == ERR_OK && frame.kind == FRAME_HELLO && refuse_older(c))
            return in.n;
        if (e == ERR_OK && tell_some_heads(c, &frame))
            break;
        done += used;
        if (e != ERR_OK) /* of no known kind, or not whole yet */
            continue;
        struct fact fact = {.kind = FACT_FRAME, .frame = {p->link, &frame}};
        server_step(s, &fact);
        parts_trim(&p->parts);
        if (done < in.n && conn_is_late(c)) { /* resume() goes on */
            conn_pause(c);
            break;
        }
    }
    return done;
}

/* Is a frame under way, of which `rest` came last?  Over a slow link that may last. */
static void
tell_bytes(struct conn *c, struct str rest)
{
    struct peer        *p     = c->state;
    const struct parts *parts = &p->parts;
    struct mono         now   = server_now(c->server);
    struct fact         fact  = {.kind = FACT_BYTES, .bytes = {.link = p->link}};
    if ((rest.n == 0 && parts->kind == 0) || p->state != PEER_LINKED || conn_is_closing(c) ||
        mono_since(now, p->told) < BYTES_MS)
        return;
    p->told         = now;
    fact.bytes.kind = wire_peek(rest, &fact.bytes.first);
    if (parts->kind != 0) {
        fact.bytes.kind  = (enum frame_kind)parts->kind;
        fact.bytes.first = wire_peek_payload(fact.bytes.kind, buf_str(&parts->payload));
    }
    server_step(c->server, &fact);
}

/* The answer to our request.  MORE: not whole yet. */
static enum err
take_answer(struct conn *c)
{
    struct peer         *p = c->state;
    struct http_response r;
    size_t               used;
    const char          *why = "";
    enum err             e = http_response_decode(buf_str(&p->in), &p->head_seen, &r, &used, &why);
    if (e == ERR_MORE)
        return p->in.n > HTTP_HEAD_BYTES_MAX ? ERR_PROTO : ERR_MORE;
    if (e != ERR_OK) {
        tracef(TRACE_DEBUG, "no link: the other side did not answer with HTTP: %s", why);
        return ERR_PROTO;
    }
    if (r.status != 101 || !str_eq_nocase(r.upgrade, STR(PEER_PROTOCOL))) {
        tracef(TRACE_DEBUG, "no link: the other side answered with status %d", r.status);
        return ERR_PROTO;
    }
    if (!is_trusted(c)) {
        tracef(TRACE_DEBUG, "no link: the cluster keys have changed since the dial");
        return ERR_PROTO;
    }
    uint32_t link = free_link(c->server);
    if (link == LINKS_MAX)
        return ERR_LIMIT;
    buf_consume(&p->in, used);
    enter(p, PEER_LINKED);
    open_link(c, link);
    return ERR_OK;
}

/* With nothing kept, frames are taken where they lie; else behind what is kept. */
static enum err
peer_bytes(struct conn *c, struct str bytes)
{
    struct peer *p = c->state;
    c->server->counters.link_bytes_in += bytes.n;
    if (p->state == PEER_BROKEN)
        return ERR_OK;
    if (p->state == PEER_LINKED && p->in.n == 0) {
        size_t used = take_frames(c, bytes);
        bytes       = str_cut(bytes, used, bytes.n);
        if (p->state == PEER_BROKEN)
            return ERR_OK;
        tell_bytes(c, bytes);
        return buf_add(&p->in, bytes);
    }
    enum err e = buf_add(&p->in, bytes);
    if (e == ERR_OK && p->state == PEER_ASKED)
        e = take_answer(c);
    if (e == ERR_MORE)
        return ERR_OK;
    if (e == ERR_OK && p->state == PEER_LINKED) {
        buf_consume(&p->in, take_frames(c, buf_str(&p->in)));
        tell_bytes(c, buf_str(&p->in));
    }
    if (p->in.n == 0 && p->in.cap > CONN_ROOM_BYTES)
        buf_clear_free(&p->in);
    return e;
}

static enum err
peer_resume(struct conn *c)
{
    struct peer *p = c->state;
    conn_unpause(c);
    buf_consume(&p->in, take_frames(c, buf_str(&p->in)));
    return ERR_OK;
}

/* A request that upgrades waits for all before it: nothing of the front before is owed. */
static void
peer_answer(struct conn *c, uint64_t ref, const struct outcome *o)
{
    (void)c;
    (void)ref;
    (void)o;
}

static void
peer_awaited(struct conn *c, uint64_t ref, bool reached, uint32_t copies)
{
    (void)c;
    (void)ref;
    (void)reached;
    (void)copies;
}

static void
peer_deadline(struct conn *c)
{
    struct peer *p = c->state;
    if (p->state != PEER_LINKED) {
        conn_close(c); /* no 101 in time */
        return;
    }
    conn_unpause(c);
    buf_consume(&p->in, take_frames(c, buf_str(&p->in)));
}

/* Its system answered, and the handshake failed. */
static void
on_key_refused(const struct conn *c)
{
    const struct peer *p       = c->state;
    struct server     *s       = c->server;
    struct endpoint    dialled = endpoint_of(&p->addr);
    if (s->config->cluster_key_optional)
        s->peers->keyless[s->peers->keyless_next++ % LINKS_MAX] = p->addr;
    else if (!sock_is_tls_settled(c->sock))
        complain(s, &dialled,
                 "it did not answer the TLS handshake: check that it runs and has a cluster-key");
    else
        complain(s, &dialled,
                 "it does not have the key of this cluster: set the same cluster-key there");
}

static void
peer_closed(struct conn *c)
{
    struct peer   *p    = c->state;
    struct server *s    = c->server;
    struct fact    fact = {.kind = FACT_DIAL_FAILED, .link = {.addr = p->addr}};
    if (p->state == PEER_LINKED || p->state == PEER_BROKEN) {
        fact.kind               = FACT_LINK_CLOSED;
        fact.link.link          = p->link;
        s->peers->link[p->link] = NULL;
        s->counters.links_open--;
    } else {
        s->counters.dials_failed++;
        if (p->state == PEER_ASKED && sock_has_tls(c->sock) && !sock_is_of_cluster(c->sock))
            on_key_refused(c);
    }
    c->state = NULL;
    unmake(p);
    server_step(s, &fact);
}

/* ---- dialling ---- */

static void
peer_open(struct conn *c)
{
    struct peer *p = c->state;
    char         text[ADDR_TEXT_BYTES];
    addr_text(&p->addr, text);
    struct http_header header[] = {
        {STR("Connection"), STR("Upgrade")},
        {STR("Upgrade"), STR(PEER_PROTOCOL)},
    };
    struct http_call call = {
        .method       = STR("GET"),
        .target       = STR("/peer"),
        .host         = str_of(text),
        .header       = header,
        .header_count = sizeof header / sizeof *header,
    };
    CHECK(http_call_write(conn_out(c), &call) == ERR_OK);
    enter(p, PEER_ASKED);
    conn_deadline(c, mono_after(server_now(c->server), DIAL_MS));
}

/* While some brokers have the key and others do not yet, both ways are tried in turn. */
static bool
is_next_plain(struct server *s, const struct addr *addr)
{
    for (uint32_t i = 0; i < LINKS_MAX && s->config->cluster_key_optional; i++) {
        if (addr_cmp(&s->peers->keyless[i], addr) != 0)
            continue;
        s->peers->keyless[i] = (struct addr){0};
        return true;
    }
    return false;
}

void
peer_dial(struct server *s, const struct addr *addr)
{
    struct endpoint to = endpoint_of(addr);
    struct conn    *c  = life_is_ending(s->life) ? NULL : conn_dial(s, &to, &front_peer, DIAL_MS);
    s->counters.dials++;
    if (!c) {
        if (s->peers->dial_failed_count < LINKS_MAX)
            s->peers->dial_failed[s->peers->dial_failed_count++] = *addr;
        loop_touch(s->loop);
        return;
    }
    struct peer *p = make();
    p->dialled     = true;
    p->addr        = *addr;
    c->state       = p;
    if (s->config->cluster_key[0] != '\0' && !is_next_plain(s, addr))
        sock_dial_tls(c->sock, s->conns.tls);
}

void
peer_on_refused(struct conn *c)
{
    const struct peer *p = c->state;
    if (c->front == &front_peer && p->state == PEER_CONNECTING)
        refusals_add(c->server, &p->addr);
}

void
peer_dials_failed(struct server *s)
{
    while (s->peers->dial_failed_count > 0) {
        struct fact fact = {.kind = FACT_DIAL_FAILED,
                            .link = {.addr = s->peers->dial_failed[--s->peers->dial_failed_count]}};
        s->counters.dials_failed++;
        server_step(s, &fact);
    }
}

/* It learns why, and nothing else. */
static enum err
refuse_keyless(struct conn *c, struct str answer, const char *log_line)
{
    const struct frame frame = {.kind   = FRAME_REFUSE,
                                .refuse = {.reason = REFUSE_KEY, .text = answer}};
    struct endpoint    from;
    conn_write(c, STR(SWITCHING));
    CHECK(wire_encode(conn_out(c), &frame) == ERR_OK);
    sock_remote(c->sock, &from);
    complain(c->server, &from, log_line);
    conn_finish(c);
    return ERR_REFUSED;
}

enum err
server_become_peer(struct conn *c, struct str rest)
{
    struct server *s    = c->server;
    uint32_t       link = free_link(s);
    if (!is_trusted(c))
        return refuse_keyless(
            c, STR("this cluster has a key: set cluster-key at your broker, too"),
            "it came without the key of this cluster: set the same cluster-key there");
    if (s->config->cluster_key[0] == '\0' && s->config->admin_password_file[0] != '\0')
        return refuse_keyless(
            c, STR("this broker requires a login: set the same cluster-key at both brokers"),
            "with admin-password-file, both brokers need the same cluster-key");
    if (s->config->cluster_key[0] == '\0' && !shared_obstacle(s) && !conn_is_local(c))
        return refuse_keyless(
            c, STR("this broker shares sections: set the same cluster-key at both brokers"),
            "with shared-sections, both brokers need the same cluster-key");
    if (link == LINKS_MAX)
        return ERR_LIMIT;
    /* `rest` lies in the state of the front that is about to go. */
    struct peer *p = make();
    p->state       = PEER_LINKED;
    if (buf_add(&p->in, rest) != ERR_OK) {
        unmake(p);
        return ERR_LIMIT;
    }
    conn_write(c, STR(SWITCHING));
    conn_become(c, &front_peer);
    c->state = p;
    open_link(c, link);
    buf_consume(&p->in, take_frames(c, buf_str(&p->in)));
    return ERR_OK;
}

/* ---- what goes ---- */

/* The system takes the first ones at once over any line. */
static bool
is_fast(const struct peer *p)
{
    return p->quick >= FEED_BYTES;
}

/* The socket gets what it takes at once, and no more: what it has cannot be withdrawn, and holds
 * up what is urgent. */
static void
feed(struct conn *c)
{
    struct peer *p = c->state;
    struct buf   bytes;
    if (mono_since(server_now(c->server), p->fed) >= FEED_REST_MS)
        p->quick = 0;
    size_t max              = is_fast(p) ? FEED_BYTES : 1;
    size_t slice            = is_fast(p) ? SLICE_BYTES_MAX : FEED_SLOW_BYTES;
    p->queue.prefers_groups = !list_is_empty(&p->queue.group_items) &&
                              broker_is_link_behind(server_broker(c->server), p->link);
    buf_init(&bytes, 0);
    while (sock_bulk_bytes(c->sock) < max && peer_queue_take(&p->queue, slice, &bytes)) {
        c->server->counters.link_bytes_out += bytes.n;
        p->quick += bytes.n;
        sock_write_bulk(c->sock, buf_str(&bytes));
        buf_reset(&bytes);
        p->fed = server_now(c->server);
    }
    buf_fini(&bytes);
}

static void
queue(struct conn *c, struct str bytes, enum send_reason why)
{
    struct peer *p     = c->state;
    void        *frame = blob_new_unzeroed(bytes.n);
    memcpy(frame, bytes.p, bytes.n);
    peer_queue_add(&p->queue, frame, why);
    blob_drop(frame);
    feed(c);
}

/* Of a PUSH or a LIVE.  False: it is beyond the limits. */
static bool
encode_batch(struct server *s, const struct frame *frame)
{
    struct push_cache *cache = &s->peers->cache;
    bool               push  = frame->kind == FRAME_PUSH;
    struct batch      *batch = push ? frame->push.batch : frame->live.batch;
    uint8_t            flags = push ? frame->push.flags : frame->live.flags;
    if (cache->batch == batch && cache->flags == flags)
        return true;
    push_cache_clear(cache);
    if (wire_encode(&cache->bytes, frame) != ERR_OK)
        return false;
    cache->batch = batch;
    cache->flags = flags;
    blob_keep(cache->batch);
    return true;
}

/* It goes from where it lies. */
static bool
send_long(struct conn *c, const struct frame *frame, const struct large_body *of,
          enum send_reason why)
{
    struct peer *p = c->state;
    struct buf   head;
    buf_init(&head, 0);
    bool is_sound = wire_encode_long(&head, frame) == ERR_OK;
    if (is_sound) {
        void *blob = blob_new(head.n);
        memcpy(blob, buf_str(&head).p, head.n);
        peer_queue_add_large(&p->queue, blob, of->bytes, of->blob, why);
        blob_drop(blob);
        feed(c);
    }
    buf_fini(&head);
    return is_sound;
}

/* Mostly nothing waits, and the batch is small: then it need not be shared. */
static bool
send_batch(struct conn *c, const struct frame *frame)
{
    struct server     *s     = c->server;
    struct peer       *p     = c->state;
    struct push_cache *cache = &s->peers->cache;
    enum send_reason   why   = frame->kind == FRAME_LIVE         ? SEND_LIVE
                               : frame->push.flags & PUSH_PULLED ? SEND_PULLED
                                                                 : SEND_PUSH;
    struct batch      *batch = frame->kind == FRAME_LIVE ? frame->live.batch : frame->push.batch;
    if (batch_is_long(batch))
        return send_long(c, frame, &(struct large_body){.bytes = batch->msg->body, .blob = batch},
                         why);
    if (!encode_batch(s, frame))
        return false;
    struct str bytes = buf_str(&cache->bytes);
    if (list_is_empty(&p->queue.items) && bytes.n <= SLICE_BYTES_MAX &&
        sock_bulk_bytes(c->sock) + bytes.n <= (is_fast(p) ? FEED_BYTES : SLICE_BYTES_MAX)) {
        s->counters.link_bytes_out += bytes.n;
        sock_write_bulk(c->sock, bytes);
        return true;
    }
    queue(c, bytes, why);
    return true;
}

/* A GAP or a LATEST: for one peer alone. */
static bool
send_served(struct conn *c, const struct frame *frame)
{
    struct buf                 bytes;
    const struct frame_latest *l = &frame->latest;
    if (frame->kind == FRAME_LATEST && l->msg.body.n > BATCH_BODY_BYTES_MAX)
        return send_long(c, frame, &(struct large_body){.bytes = l->msg.body, .blob = l->blob},
                         SEND_PULLED);
    buf_init(&bytes, FRAME_BYTES_MAX);
    bool is_sound  = wire_encode(&bytes, frame) == ERR_OK;
    bool is_answer = frame->kind == FRAME_GIVE && frame->give.what.kind == HANDOVER_NOTHING;
    if (is_sound)
        queue(c, buf_str(&bytes),
              is_answer                    ? SEND_ANSWER
              : frame->kind == FRAME_GROUP ? SEND_GROUP
                                           : SEND_PULLED);
    buf_fini(&bytes);
    return is_sound;
}

static bool
send_control(struct conn *c, const struct frame *frame)
{
    struct buf *out    = conn_out(c);
    size_t      before = out->n;
    if (wire_encode(out, frame) != ERR_OK)
        return false;
    c->server->counters.link_bytes_out += out->n - before;
    if (out->n > LINK_CONTROL_BYTES_MAX) {
        tracef(TRACE_WARN,
               "a peer sends requests but does not read the answers: its link is closed. If this "
               "repeats, look for a broker that hangs");
        conn_close(c);
    }
    return true;
}

/* Own batches that still wait; the peer gets them elsewhere. */
static void
withdraw_pushes(struct conn *c)
{
    struct peer *p = c->state;
    struct buf   last; /* behind the slices that the socket has */
    buf_init(&last, 0);
    peer_queue_withdraw(&p->queue, SEND_PUSH, &last);
    sock_write_bulk(c->sock, buf_str(&last));
    buf_fini(&last);
}

void
peer_send(struct server *s, uint32_t link, const struct frame *frame)
{
    CHECK(link < LINKS_MAX);
    struct conn *c = s->peers->link[link];
    if (!c || conn_is_closing(c))
        return;
    if (frame->kind == FRAME_PART) {
        withdraw_pushes(c);
        return;
    }
    bool is_batch = frame->kind == FRAME_PUSH || frame->kind == FRAME_LIVE;
    if (is_batch                     ? send_batch(c, frame)
        : frame_is_data(frame->kind) ? send_served(c, frame)
                                     : send_control(c, frame))
        return;
    tracef(TRACE_ERROR,
           "link: this broker made a %s frame that exceeds the protocol's limits: please report it",
           wire_name(frame->kind));
    conn_close(c);
}

void
peer_close(struct server *s, uint32_t link)
{
    CHECK(link < LINKS_MAX);
    if (s->peers->link[link])
        conn_finish(s->peers->link[link]);
}

static void
tell_sent(struct conn *c)
{
    struct peer *p         = c->state;
    struct fact  fact      = {.kind = FACT_SENT, .sent = {.link = p->link}};
    fact.sent.bytes_queued = p->queue.bytes + sock_bulk_bytes(c->sock);
    server_step(c->server, &fact);
}

void
peer_bulk_sent(struct conn *c, size_t bytes_waiting)
{
    (void)bytes_waiting; /* there is more in our own queue */
    struct peer *p = c->state;
    if (c->front != &front_peer || p->state < PEER_LINKED)
        return;
    if (mono_since(server_now(c->server), p->fed) >= FEED_MS)
        p->quick = 0;
    feed(c);
    tell_sent(c);
}

void
peer_flush_links(struct server *s)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (s->peers->link[i])
            sock_send_now(s->peers->link[i]->sock);
}

size_t
peer_longest_queue_bytes(const struct server *s)
{
    size_t longest = 0;
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        const struct peer *p = s->peers->link[i] ? s->peers->link[i]->state : NULL;
        if (p && p->queue.bytes > longest)
            longest = p->queue.bytes;
    }
    return longest;
}

const struct front front_peer = {
    .name     = "peer",
    .open     = peer_open,
    .bytes    = peer_bytes,
    .end      = conn_finish,
    .resume   = peer_resume,
    .answer   = peer_answer,
    .awaited  = peer_awaited,
    .ready    = server_unsubscribe,
    .deadline = peer_deadline,
    .close    = peer_closed,
};
