/* front.h - between the server and the protocols spoken on its port.
 *
 * A front turns the bytes of a conn into calls of server_*() and what comes back
 * into bytes.  It runs on the loop's thread.  Its own state hangs on the conn.
 *
 * Two rules keep the order:
 *  1. Inside answer(), awaited(), topics() and latest() a front only writes (conn_*).
 *     To go on with bytes it has kept, it calls conn_again(); resume() follows in the
 *     same turn.
 *  2. When server_publish() says BUSY the front keeps the request where it is and
 *     stops parsing.  The server stops reading this conn and calls resume() as
 *     soon as it is worth trying again.
 *
 * Nothing here frees a conn under the caller's feet: conn_close() and conn_finish()
 * only mark it; close() is called at the end of the turn. */
#ifndef FRONT_FRONT_H
#define FRONT_FRONT_H

#include "base/trace.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/parsed.h"
#include "core/types/types.h"
#include "core/types/types_request.h"
#include "core/types/types_store.h"
#include "front/cluster.h"
#include "front/encoded_output.h"
#include "front/output_format.h"
#include "front/feature.h"
#include "front/limit_text.h"
#include "front/large_body.h"
#include "front/lifecycle.h"
#include "front/mqtt_server.h"
#include "front/publish.h"
#include "front/shared_output.h"
#include "io/loop.h"

struct server;
struct conn;
struct hosts_logged;
struct sub;

struct topic_row {
    struct str name;
    uint64_t   count, newest_lsn;
};
/* A part of the topics. */
struct topic_list {
    enum err                err; /* NOTFOUND: topics_ask.after is no topic here */
    uint32_t                count;
    const struct topic_row *at;
    uint32_t                next; /* topics_ask.at of the next part; `places`: there is none */
    uint32_t                places, total; /* topics, asked for or not */
};

struct front {
    const char *name;
    bool        minds_expiry; /* server_pull() gives it what has expired, too */
    /* The first byte of the protocol is about to come.  The conn's deadline is set
     * to CLIENT_HEAD_MS from now.  May be NULL. */
    void (*open)(struct conn *c);
    /* All of `s` was taken (or kept).  Anything but OK: the conn is finished, after
     * what was written left. */
    enum err (*bytes)(struct conn *c, struct str s);
    /* Returns the memory to which bytes() would copy the next *bytes of input, or NULL.  If bytes()
     * is then called with that memory, the input is in its place already.  May be NULL. */
    uint8_t *(*input_room)(struct conn *c, size_t *bytes);
    /* How a connection thread is to parse what it reads next: see conn_parsed().  May be NULL. */
    struct parser (*parser)(const struct conn *c);
    /* So many bytes that came are kept, since a request is not whole or has to wait.  NULL: few. */
    size_t (*kept)(const struct conn *c);
    /* The client sends no more.  What it sent is still to be answered: the front
     * calls conn_finish() when nothing is left to do. */
    void (*end)(struct conn *c);
    /* After BUSY or conn_again(): go on with kept bytes.  Errors as for bytes(). */
    enum err (*resume)(struct conn *c);
    /* For each publish that was OK, in their order. */
    void (*answer)(struct conn *c, uint64_t ref, const struct outcome *o);
    void (*awaited)(struct conn *c, uint64_t ref, bool reached, uint32_t copies);
    /* server_pull() until it says false.  Called again when there is more and the conn
     * has room.  Here everything may be called. */
    void (*ready)(struct conn *c, struct sub *sub);
    /* All that was written left, after some of it had to wait.  May be NULL. */
    void (*drained)(struct conn *c);
    /* The client sends no more, or is not read, and may be gone: it is noticed when something is
     * sent, such as by conn_send_ahead().  May be NULL. */
    void (*doubted)(struct conn *c);
    /* The conn's deadline passed (it is unset now).  NULL where none is set. */
    void (*deadline)(struct conn *c);
    /* NULL where nobody asks. */
    void (*topics)(struct conn *c, uint64_t ref, const struct topic_list *topics);
    /* OK: *newest, borrowed for the call.  NOTFOUND: no message.  BUSY: there is no memory for
     * it now.  Others: it cannot be read.  NULL where nobody asks. */
    void (*latest)(struct conn *c, uint64_t ref, enum err err, const struct entry *newest);
    /* The entries that stand for their topics, borrowed for the call.  `next`: where to go on, or
     * empty.  Errors as for latest().  NULL where nobody asks. */
    void (*standing)(struct conn *c, uint64_t ref, enum err err, const struct page *page,
                     struct str next);
    /* Those of the operator changed: what was borrowed of facts that may ends now.  May be NULL. */
    void (*options)(struct conn *c);
    /* Its user was changed or removed: what it may have begun ends.  May be NULL. */
    void (*ousted)(struct conn *c);
    /* Returns the client id for the log, or an empty text.  May be NULL. */
    struct str (*client_id)(const struct conn *c);
    /* Is a request of a user still unanswered?  See front/stranger.h.  May be NULL. */
    bool (*owes_answer)(const struct conn *c);
    /* Instead of answer(), for a conn that is closing.  May be NULL. */
    void (*missed)(struct conn *c, uint64_t ref, const struct outcome *o);
    /* The conn is gone, and its subscriptions are still there to be asked.  May be NULL. */
    void (*gone)(struct conn *c);
    /* All that is in conn_out() leaves now, and may be written anew in there; the next time there
     * is none of it.  For a protocol within another.  May be NULL. */
    void (*leaving)(struct conn *c, struct buf *out);
    /* May the output leave now, unseen by leaving()?  Else it is copied to conn_out().  NULL: yes.
     */
    bool (*may_share)(struct conn *c, struct encoded_output *output);
    /* By conn_finish(): the last that can be written.  May be NULL. */
    void (*finishing)(struct conn *c);
    /* ... Free the state.  Subscriptions and awaits have ended by themselves. */
    void (*close)(struct conn *c);
};

extern const struct front front_http, front_json, front_mqtt, front_mqtt_web, front_peer, front_tls;

/* ---- the conn ---- */

/* The lines of this thread are about a request of this conn now; 0: the conn as a whole.  What
 * comes back is for trace_about() when that is over. */
struct trace_about conn_about(const struct conn *c, uint64_t request);
void              *conn_state(const struct conn *c);
void               conn_set_state(struct conn *c, void *state);
struct server     *conn_server(const struct conn *c);
/* Append to it; it leaves in one send at the end of the turn. */
struct buf    *conn_out(struct conn *c);
void           conn_write(struct conn *c, struct str s);
struct parsed *conn_parsed(const struct conn *c); /* of what bytes() is given; may be NULL */
/* One byte of `next`, with which whatever is written next will begin, leaves now; see sock.h. */
void conn_send_ahead(struct conn *c, struct str next);
void conn_send_blank(struct conn *c); /* where nothing may follow: see sock_send_blank() */
/* Is there room for more of what a client did not ask for just now?  (256 KiB) */
bool conn_has_room(const struct conn *c);
/* For how many bytes; who has nothing to send may take one message that is longer. */
size_t conn_room(const struct conn *c);
/* An answer in the making has so many bytes; 0: it was written, or never will be. */
void conn_hold(struct conn *c, size_t bytes);
/* How long it may become; 0: no more than it must. */
size_t conn_answer_room(const struct conn *c);
bool   conn_lacks_tls(const struct conn *c); /* and is refused for that */
/* The front's own brake on reading, besides those of the server. */
void conn_pause(struct conn *c);
void conn_unpause(struct conn *c);
void conn_again(struct conn *c); /* resume() is called, once, before this turn ends */
/* For fronts to ask between two requests.  True: this turn is over; stop, and resume() follows. */
bool conn_is_late(struct conn *c);
/* The conn speaks another protocol from now on, and what it asked for was answered.  This front's
 * close() was called.  `rest`: what came behind the request. */
void conn_switch(struct conn *c, const struct front *front, struct str rest);
/* One deadline for each conn; MONO_NEVER: none. */
void conn_deadline(struct conn *c, struct mono at);
/* What was written still leaves; nothing more is read or called but close(). */
void conn_finish(struct conn *c);
/* At once. */
void conn_close(struct conn *c);
bool conn_is_closing(const struct conn *c);
/* Has end() been called? */
bool conn_has_ended(const struct conn *c);
/* Has the client closed its half of the connection, even if end() is still to be called? */
bool conn_is_hung_up(const struct conn *c);

/* ---- subscribe ---- */

struct subscribe_args {
    const struct str   *filter; /* valid; copied */
    uint32_t            filter_count;
    enum subscribe_from from;
    struct vector       cursor; /* FROM_CURSOR */
    uint64_t            cursor_stamp;
    struct wall         since;         /* FROM_SINCE */
    uint64_t            lsn;           /* FROM_LSN */
    uint64_t            stamp;         /* the client's Lamport time; 0: none */
    uint64_t            parked;        /* by server_park(): it ends; 0: none */
    bool                is_early;      /* it gets deferred messages before they are on disk */
    bool                takes_relayed; /* the front obeys server_was_relayed() */
    bool                ignores_gaps;  /* the client is not told of gaps */
};
/* LIMIT: SUBSCRIPTIONS_PER_CONN or SESSIONS_MAX.  UNAVAILABLE: see feature.h. */
MUST_USE enum err server_subscribe(struct conn *c, const struct subscribe_args *args, uint64_t ref,
                                   struct sub **sub);
void              server_unsubscribe(struct conn *c, struct sub *sub);
/* In place.  New ones may also match what lies between sub_lsn() and server_lsn().  LIMIT: nothing
 * changed. */
MUST_USE enum err server_change_filters(struct conn *c, struct sub *sub,
                                        const struct filter_change *change);
/* Where it goes on, for FROM_LSN. */
uint64_t sub_lsn(const struct sub *sub);
/* In its place: for PARK_MS what is live goes on to wait for it, and comes to the subscription of
 * this conn that says `parked`, if its filters are the same.  ready() is called no more. */
uint64_t server_park(struct conn *c, struct sub *sub);
uint64_t sub_ref(const struct sub *sub);
/* The next message or gap, borrowed until the next call.  False: nothing now, or the conn
 * has no room; ready() will be called again. */
bool server_pull(struct conn *c, struct sub *sub, struct entry *entry);
/* Like server_pull(), but returns expired messages even to a front without `minds_expiry`. */
bool server_pull_with_expired(struct conn *c, struct sub *sub, struct entry *entry);
/* Pull all that there is, in the bytes of a face.  `render` writes one entry to conn_out(), unless
 * output_format.h does, and answers with a note; but what it wrote for another who stood in the
 * same place is written again without it.  The last note that is not 0; of SSE and NDJSON, a
 * cursor_note(). */
uint64_t server_deliver(struct conn *c, struct sub *sub, enum output_format face,
                        uint64_t (*render)(struct conn *c, const struct entry *e));
/* The last pull ended because more has to be read from disk. */
bool sub_is_reading(const struct sub *sub);
/* It ended because others wait: ready() is called in the next turn. */
bool sub_is_late(const struct sub *sub);
/* Where a client goes on that saw all that was pulled; *cursor by vector_init().  False:
 * FROM_SINCE, and where that is was not read from disk yet. */
MUST_USE bool server_cursor(struct conn *c, struct sub *sub, struct vector *cursor,
                            uint64_t *stamp);

/* After a pull that found nothing.  OK: it has seen all that is stored.  MORE: ready() follows.
 * UNAVAILABLE: the rest cannot be read now.  *scratch by vector_init(). */
MUST_USE enum err server_caught_up(struct conn *c, struct sub *sub, struct vector *scratch);

/* ---- what is here ---- */

const struct vector *server_vector(const struct server *s); /* on disk, borrowed for the turn */
uint64_t             server_stamp(const struct server *s);  /* the highest on disk */
uint64_t             server_lsn(const struct server *s);    /* of the next visible message */
/* Returns server_vector() with the deferred messages that are not on disk yet. */
const struct vector *server_visible_vector(const struct server *s);
uint64_t             server_visible_stamp(const struct server *s);
/* Returns the seq above which all messages of the stream were deferred.  Only for a cluster. */
uint64_t server_last_urgent(const struct server *s, uint64_t stream);
/* Has this process stored a gap or a mere digest in place of a message?  Only for a cluster. */
bool server_has_stored_hole(const struct server *s);
/* May subscribers have had this message before a crash?  See core/delivery/repeats.h. */
bool server_may_repeat(const struct server *s, const struct entry *e);
/* Returns an lsn after which the log has no such message, or 0 if it has none at all. */
uint64_t server_last_repeat(const struct server *s);
/* May further such messages arrive from the peers? */
bool server_awaits_repeats(const struct server *s);
/* Did subscriptions with `takes_relayed` get this message while a disk was full? */
bool server_was_relayed(const struct server *s, const struct entry *e);
/* As unstored_is_waiting() in core/unstored.h. */
bool server_has_unstored(const struct server *s, struct str topic);
/* Is it visible, or was its stream retired here? */
bool server_has(const struct server *s, struct mark m);
/* Take out of a cursor with this highest stamp what was retired here. */
void server_drop_retired(const struct server *s, struct vector *cursor, uint64_t stamp);
/* Raises *v to the heads that linked peers have announced, in streams where this broker lags. */
void server_add_announced(const struct server *s, struct vector *v);
/* May records (core/types/types_record.h) be written?  Not near a member of an older release. */
bool server_may_promise(const struct server *s);
/* Is what is published to this topic stored? */
bool server_stores(const struct server *s, struct str topic);
/* What AWAIT_COPIES would find at once: `wanted` as there. */
bool server_has_copies(const struct server *s, const struct outcome *of, int wanted,
                       uint32_t *copies);
void server_cluster(const struct server *s, struct cluster_view *view);

/* ---- wait ---- */

struct await_args {
    enum await_kind kind;
    struct vector   vector; /* AWAIT_COVERED */
    struct mark     mark;   /* AWAIT_COPIES */
    int             copies;
    bool            is_long; /* as its outcome said */
    struct mono     deadline;
};
/* OK: one awaited(ref) follows, perhaps at once.  LIMIT: AWAITS_MAX. */
MUST_USE enum err server_await(struct conn *c, const struct await_args *args, uint64_t ref);

/* ---- the rest ---- */

/* The topics in the order in which they came to be here. */
struct topics_ask {
    struct str prefix;   /* only those that begin so */
    struct str after;    /* behind the topic of this name; empty: from `at` on */
    uint32_t   at;       /* 0, or topic_list.next */
    uint32_t   limit;    /* so many at most */
    bool       is_early; /* start no commit: deferred messages need not be counted */
};
/* topics(ref) follows, with one part, of which server_topics_found() knows the rest.  BUSY: others
 * come first, ask again soon.  LIMIT: clients leave too much unread.  INVALID: no topic has so long
 * a name. */
MUST_USE enum err server_topics_part(struct conn *c, const struct topics_ask *ask,
                                     uint64_t *number);
void              server_topics_found(struct conn *c, uint64_t number, struct topic_list *list);
MUST_USE enum err server_topics(struct conn *c, uint64_t ref);
/* latest(ref) follows, of a valid topic.  With `is_early`, a deferred message comes from memory;
 * otherwise it is written first.  BUSY: too many questions wait. */
MUST_USE enum err server_latest(struct conn *c, struct str topic, bool is_early, uint64_t ref);
/* Each scope includes the messages of the one before it. */
enum standing_scope {
    STANDING_ON_DISK,
    STANDING_EARLY,   /* also messages that are not on disk yet */
    STANDING_CLEARED, /* also the empty messages that have cleared a topic, if the engine has them
                       */
    STANDING_ERASED,  /* also the tombstones, as empty messages that have expired */
};
/* standing(ref) follows, with what stands for topics that the valid filter matches, by name from
 * `from` on: about `bytes` of it.  BUSY: too many questions wait. */
MUST_USE enum err server_standing(struct conn *c, struct str filter, struct str from, size_t bytes,
                                  enum standing_scope scope, uint64_t ref);
/* The conn's request was GET /peer with Upgrade: hearsay-peer/1: it is a link from now on, and this
 * front's close() was called.  `rest` came behind the head.  LIMIT: no slot, the front answers 503.
 * REFUSED: it was told why, and ends. */
MUST_USE enum err server_become_peer(struct conn *c, struct str rest);
/* "host:port" as server_cluster() shows it, by number or by the name of a member.  False: it is
 * neither. */
MUST_USE bool server_find_member(const struct server *s, struct str text, struct addr *addr);
/* OK, NOTFOUND, INVALID (self). */
MUST_USE enum err server_forget(struct server *s, const struct addr *addr);

struct server_facts { /* what does not change while the server runs, but the last six */
    struct str          cluster, host, version;
    struct addr         self;
    struct mono         started;
    struct mqtt_limits  mqtt;
    struct str          cors, allowed_hosts; /* comma lists; see options() of a front */
    struct str          frame_ancestors;     /* likewise */
    const char         *disk_full;           /* why publishes get FULL, for people */
    size_t              message_bytes;       /* a longer message is refused, */
    const char         *message_long;        /* ... and why */
    struct engine_facts engine;
};

struct mono                server_now(const struct server *s);
struct wall                server_wall(const struct server *s);
const struct server_facts *server_facts(const struct server *s);
struct hosts_logged *server_hosts_told(struct server *s); /* for the protocol that has names */
/* A timer that no conn owns (io/loop.h); everything may be called when it fires. */
void server_timer(struct server *s, struct loop_timer *timer, struct mono at);
/* Append what GET /metrics says. */
void server_render_metrics(const struct server *s, struct buf *out);
/* /readyz, /cluster and /metrics all tell this. */
struct readiness server_readiness(const struct server *s);
/* Its file was corrupt, and no peer has given back what it has. */
bool server_is_rebuilding(const struct server *s);

#endif
