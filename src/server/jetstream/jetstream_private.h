/* jetstream_private.h - the engine from within, for the files that jetstream.h lists. */
#ifndef SERVER_JETSTREAM_JETSTREAM_PRIVATE_H
#define SERVER_JETSTREAM_JETSTREAM_PRIVATE_H

#include "core/topics/rules.h"
#include "server/jetstream/message.h"
#include "server/server_private.h"

enum {
    JS_STREAMS_MAX        = 64, /* a bit for each in a uint64_t */
    JS_TICK_MS            = 100,
    JS_REQUEST_TIMEOUT_MS = 2000, /* of a server */
    JS_HOLD_MS    = 2000,  /* a stream that is down keeps clients waiting; then they get 503 */
    JS_GIVE_UP_MS = 10000, /* for what has begun: an election takes the servers up to 9 s */
    JS_PENDING_REPLY_BYTES =
        16 << 20, /* of answers that readers wait for, and again of those that looks do */
    JS_NAME_BYTES = 240,
    JS_WHY_BYTES  = 640,
};
enum { SLOT_INBOX, SLOT_BROKERS, SLOT_FEEDS };

/* Messages in their order, with a reference of each. */
struct message_ring {
    struct message **at;
    uint32_t         cap, first, count;
    size_t           bytes;
};

enum feed_state { FEED_OFF, FEED_STARTING, FEED_ON };
struct feed {
    enum feed_state state;
    uint32_t        wanted;               /* by so many sessions */
    struct mono     wanted_at;            /* ... the last time */
    uint64_t        start;                /* ON: the head of the stream when it began */
    uint64_t        tail_floor, tail_end; /* ON: `tail` has all above the one, up to the other */
    uint64_t        head_at_tick;         /* at the last tick */
    struct message_ring tail, after_hole; /* ahead: behind a hole */
    struct reader      *hole_reader;      /* of that hole */
};

enum log_state {
    LOG_UNKNOWN, /* not checked yet, missing, or with foreign settings: nobody uses it */
    LOG_UP,
    LOG_DOWN, /* it takes no publishes for now, and may be read */
};
struct log {
    struct jetstream       *js;
    struct stream_partition partition;
    char                    name[JS_NAME_BYTES], prefix[JS_NAME_BYTES];
    enum log_state          state;
    char                    why[JS_WHY_BYTES]; /* it is not up */
    uint64_t                id;                /* in marks; 0: it was never checked */
    uint64_t                first, head; /* the oldest seq that it has, and the newest known */
    uint64_t                messages, bytes;
    char                    leader[64];
    uint32_t                replicas, alive;
    bool                    has_kept, is_kept_checked; /* the stream of its newest messages */
    bool                    is_refusing; /* DOWN without a majority: nobody need wait */
    bool                    is_problem_logged, are_limits_logged;
    bool                    is_polling;
    uint64_t                head_at_poll; /* `head` when the question left */
    uint64_t                poll_number, answered_poll,
        answered_head; /* by js.questions; the last with an answer */
    struct mono poll_at, polled_at, down_at, suspected_at;
    struct mono missing_since, behind_since; /* since when the servers say so; 0: they do not */
    struct mono leader_until;                /* some replica does not answer: ask the leader */
    struct list requests;
    struct list unanswered; /* publishes, in their order */
    struct mono answered_at;
    struct feed feed;
};

struct jetstream {
    struct server    *server;
    struct nats_link *link;
    struct log       *log;
    uint32_t          streams, replicas;
    uint64_t          nonce, clock, ahead_us; /* Lamport time; see js_next_stamp() */
    uint64_t          time_us;                /* of the last publish */
    struct vector     heads;
    struct rules      rules;
    struct loop_timer tick;
    uint64_t          polls;           /* where a stream stands, so far */
    uint64_t          ticks, activity; /* a sum that changes unless the broker is idle */
    bool              is_idle;         /* `activity` did not change during the last tick */
    bool              is_connected, was_ready, is_ready;
    size_t            payload_bytes_max;
    char              origin[HOST_BYTES_MAX + 8], connected_server[HOST_BYTES_MAX + 8];
    char              inbox[32], brokers_subject[JS_NAME_BYTES], flush_subject[JS_NAME_BYTES];
    char              why[JS_WHY_BYTES], link_why[JS_WHY_BYTES], refusal[JS_WHY_BYTES];
    char              copies_text[200], too_large_text[200];
    struct buf        cluster, subject, text; /* the name as a token; scratch */

    struct pool requests;
    struct list pending, deferred;

    struct pool publishes;
    uint64_t    serial, answer_ms; /* how long the last acknowledgement took */
    size_t      publish_bytes;
    struct mark repeated; /* the first message of the last publish that was repeated, and ... */
    struct buf  repeated_origin;

    struct list readers_waiting, readers_holding, readers_backing_off;
    uint32_t    readers_running, readers_max;
    size_t      read_bytes;

    struct pool      sessions;
    struct subs      subs;
    struct subs_hits hits;
    struct list      ready, waiting;
    uint64_t         waiting_for, lsn; /* a bit for each stream; see sessions.c */
    struct message  *lent;

    struct list          queries, catalogs, lookups_waiting;
    uint32_t             query_count, catalog_count, lookups_pending;
    const struct vector *reply_heads; /* in the place of `heads`, during an answer; or NULL */
    struct topic_list    listed;      /* during an answer */

    struct js_brokers *brokers;
    struct js_monitor *monitor;
    struct {
        uint64_t connects, retries, reads;
    } counts;
};

static inline struct mono
js_now(const struct jetstream *js)
{
    return loop_now(js->server->loop);
}

static inline bool
js_has_elapsed(const struct jetstream *js, struct mono since, uint64_t ms)
{
    return mono_since(js_now(js), since) >= ms;
}

static inline void
js_append(struct buf *to, struct str text)
{
    CHECK(buf_add(to, text) == ERR_OK);
}

/* ---- jetstream.c ---- */

/* The turn has work for the engine. */
void js_schedule_turn(struct jetstream *js);
/* Sets the reason for fronts, and returns UNAVAILABLE. */
enum err js_unavailable(struct jetstream *js, const char *why);
/* The Lamport clock: its next time; it has seen this one. */
uint64_t js_next_stamp(struct jetstream *js, uint64_t now_us);
void     js_observe_stamp(struct jetstream *js, uint64_t stamp);
/* js_users.c: those of the configuration file are the users from now on. */
void js_load_users(struct server *s);

/* ---- requests.c ---- */

/* `reply` NULL: none came in time. */
typedef void js_reply_fn(void *ctx, uint32_t tag, const struct nats_message *reply);
struct js_request {
    const char  *call;    /* behind "$JS.API."; NULL: nothing is sent, and it only waits */
    const char  *stream;  /* behind that; or NULL */
    bool         is_kept; /* of the stream with the newest messages of that one */
    struct str   body;
    uint64_t     wait_ms;  /* 0, without a call: until the end of this turn */
    struct list *owner;    /* for js_drop_requests() */
    js_reply_fn *on_reply; /* once, and never within js_send_request() */
    void        *ctx;
    uint32_t     tag;
};
#define KEPT_SUFFIX "-kept"
void js_requests_init(struct jetstream *js);
void js_send_request(struct jetstream *js, const struct js_request *r);
void js_drop_requests(struct jetstream *js, struct list *owner);
/* The subject for an answer, in `room`: `kind` is 'r' for a request, or 'p' for a publish. */
enum { JS_REPLY_BYTES = 64 };
struct str js_reply_subject(const struct jetstream *js, char kind, uint64_t handle, uint8_t attempt,
                            char room[JS_REPLY_BYTES]);
void       js_on_reply(struct jetstream *js, const struct nats_message *m);
/* `all`: no answer will come any more. */
void js_expire_requests(struct jetstream *js, bool all);
void js_run_deferred(struct jetstream *js);

/* ---- streams.c ---- */

void log_init(struct jetstream *js, uint32_t index);
void log_tick(struct log *l);
/* Ask where it stands, now or as soon as the last question has its answer. */
void log_poll_soon(struct log *l);
/* It takes no publishes until its leader has answered a question. */
void log_suspect(struct log *l, const char *why);
void log_raise_head(struct log *l, uint64_t seq);
/* Is there a stream with its newest messages?  `is_missing`: a server has just said no. */
bool log_has_kept(struct log *l, bool is_missing);
/* Clients are refused, since waiting is futile or has taken too long. */
bool log_refuses_clients(const struct log *l);

/* ---- publishing.c ---- */

void     publishing_init(struct jetstream *js);
void     publishing_fini(struct jetstream *js);
enum err publishing_start(struct server *s, struct conn *c, const struct publish_args *args,
                          const struct asker *who);
bool     publishing_has_room(const struct server *s);
void     publishing_on_ack(struct jetstream *js, uint64_t handle, uint8_t attempt,
                           const struct nats_message *ack);
/* The stream is up again. */
void publishing_resume(struct log *l);
void publishing_tick(struct log *l);
/* For nats_link_flush(). */
uint32_t publishing_batch_ms(const struct jetstream *js);

/* ---- feed.c ---- */

void            ring_push(struct message_ring *r, struct message *m); /* with its reference */
struct message *ring_at(const struct message_ring *r, uint32_t index);
struct message *ring_pop(struct message_ring *r); /* the first, with its reference */
void            ring_clear(struct message_ring *r);

void feed_add_session(struct log *l);
void feed_update_subscription(struct log *l);
void feed_on_message(struct log *l, const struct nats_message *m);
/* The servers have said where the stream stands. */
void feed_on_state(struct log *l);
/* What it has is of another stream of that name. */
void feed_reset(struct log *l);
void feed_tick(struct log *l);
void feed_fini(struct log *l);

/* ---- sessions.c ---- */

void js_sessions_init(struct jetstream *js);
void js_sessions_fini(struct jetstream *js);
/* The feed has one more. */
void js_sessions_on_message(struct log *l, const struct message *m);
/* The feed is about to leave out what follows l->feed.fed. */
void js_sessions_on_jump(struct log *l);
/* The stream is a new one, or has lost its end: nobody has seen more of it than this. */
void js_sessions_rewind(struct log *l, uint64_t seq);
/* Something has happened to these streams: sessions that wait for them look again. */
void js_sessions_wake(struct jetstream *js, uint64_t streams);
/* For front/mqtt/retained.c: 0, unless the conn's subscription has the message still to deliver. */
uint64_t js_retained_lsn(const struct conn *c, const struct log *l, const struct message *m);

enum err js_subscribe(struct conn *c, struct sub *sub, const struct subscribe_args *args,
                      const struct sub *parked);
void     js_unsubscribe(struct server *s, uint64_t session);
enum err js_change_filters(struct server *s, uint64_t session, const struct filter_change *change);
uint64_t js_session_lsn(const struct server *s, uint64_t session);
bool     js_next_ready(struct server *s, uint64_t *session, uint64_t *ref);
enum err js_pull(struct server *s, uint64_t session, struct entry *entry);
bool     js_cursor(struct conn *c, struct sub *sub, struct vector *cursor, uint64_t *stamp);
enum err js_caught_up(struct conn *c, struct sub *sub, struct vector *scratch);

/* ---- queries.c ---- */

enum err js_query_latest(struct conn *c, struct str topic, uint64_t ref);
enum err js_query_retained(struct conn *c, struct str filter, struct str from, size_t bytes,
                           uint64_t ref);
void     js_queries_fini(struct jetstream *js);

/* ---- brokers.c ---- */

void js_brokers_init(struct jetstream *js);
void js_brokers_fini(struct jetstream *js);
/* Tells the others of this broker; `leaves`: for the last time. */
void js_brokers_send_heartbeat(struct jetstream *js, bool is_leaving);
void js_brokers_on_message(struct jetstream *js, struct str text);
/* Of all brokers that were heard lately, this is the one to create streams. */
bool     js_is_first_broker(const struct jetstream *js);
enum err js_announce_takeover(struct conn *c, const struct take_args *args, uint64_t *stamp);
void     js_cluster(const struct server *s, struct cluster_view *view);
bool     js_is_member(const struct server *s, struct str text);
void     js_render_metrics(const struct server *s, struct buf *out);

/* ---- monitor.c ---- */

MUST_USE enum err js_monitor_check(const struct config *c, struct buf *problem);
void              js_monitor_init(struct jetstream *js);
void              js_monitor_tick(struct jetstream *js);
bool              js_is_full(const struct jetstream *js);
void              js_monitor_fini(struct jetstream *js);
const char       *js_monitor_durability(const struct jetstream *js); /* for people */

#endif
