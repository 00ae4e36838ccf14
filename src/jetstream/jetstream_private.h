/* jetstream_private.h - the state and functions that the files of the JetStream engine share.
 *
 * jetstream.h gives an overview of the engine.  Its files use these terms:
 *
 * - A log is one of the NATS streams among which the topics are divided by their hash.  The stream
 *   numbers its messages from 1 (`seq`).  The head of a log is the highest number that this broker
 *   knows of.
 * - The kept stream of a log is a second NATS stream, which holds the last message of each subject
 *   even after retention has removed that message from the log.  A log needs one only if it has a
 *   limit on age, bytes or messages, or if its first messages have already been removed.
 * - A poll is a request for the settings, leader and head of a log, sent about once a second.
 * - Each log is configured to republish every message that it stores on an ordinary NATS subject.
 *   The feed of a log receives those that this broker's sessions want.  The newest of them stay in
 *   memory, in the feed's tail.
 * - A session is the engine's side of one client subscription.  It is not an MQTT session.
 * - The engine is ready when the broker can serve clients, as /readyz reports.  At the start, all
 *   logs must be UP.  After that, one working log is enough, as long as no log is UNKNOWN.
 * - In the comments, a "server" is a NATS server.  `struct server` is this broker.
 *
 * A publish goes to its log (publishing.c), comes back through the feed of every broker that has a
 * matching subscriber (feed.c), and wakes the sessions there (sessions.c).  A session that needs
 * older messages than the tail holds fetches them with a reader (reader.h).
 *
 * All functions here run on the loop's thread.  A "tick" is the engine's timer, which fires every
 * JS_TICK_MS. */
#ifndef SERVER_JETSTREAM_JETSTREAM_PRIVATE_H
#define SERVER_JETSTREAM_JETSTREAM_PRIVATE_H

#include "core/topics/filters.h"
#include "core/topics/rules.h"
#include "server/deletion_request.h"
#include "jetstream/ordering.h"
#include "jetstream/replicas.h"
#include "jetstream/window.h"
#include "server/server_private.h"

enum {
    JS_STREAMS_MAX        = 64, /* a set of logs is a uint64_t, with one bit for each */
    JS_TICK_MS            = 100,
    JS_REQUEST_TIMEOUT_MS = 2000, /* how long a server may take to reply to a request */
    JS_HOLD_MS = 2000, /* how long clients wait for a log that is down, before they get 503 */
    /* How long the broker retries an operation that it has started.  An election takes the servers
     * up to 9 s. */
    JS_GIVE_UP_MS = 10000,
    /* How long feeds and NATS subscriptions stay without a session: long polls come and go. */
    JS_LINGER_MS = 15000,
    /* By how much the clocks of brokers and servers may differ, and how much later than its own
     * time a message may therefore be stored. */
    JS_CLOCK_SKEW_MS  = 5000,
    JS_STORE_DELAY_MS = JS_GIVE_UP_MS + JS_CLOCK_SKEW_MS,
    /* The budget for replies that were requested and have not arrived yet.  Readers have one such
     * budget, and the lookups of queries.c have another. */
    JS_PENDING_REPLY_BYTES = 16 << 20,
    JS_NAME_BYTES          = 240, /* size of a buffer for a stream name or subject prefix */
    JS_WHY_BYTES           = 640, /* size of a buffer for an error text */
};
/* The subscription slots of the NATS link: replies, messages of other brokers, changed records,
 * requests for MQTT clients, frames, notices, the echo of live messages, and from SLOT_FEEDS on one
 * slot for the feed of each log.  interests.c has all further slots. */
enum {
    SLOT_INBOX,
    SLOT_BROKERS,
    SLOT_RECORDS,
    SLOT_CLIENTS,
    SLOT_FRAMES,
    SLOT_NOTICES,
    SLOT_ECHO,
    SLOT_FEEDS
};

/* A growing first-in, first-out queue that holds one reference to each of its messages.  A ring of
 * all zeros is empty. */
struct message_ring {
    struct message **at;
    uint32_t         cap, first, count; /* `cap` is 0 or a power of two */
    size_t           bytes;             /* memory used by the messages */
};

/* STARTING: the broker has subscribed, but does not yet know at which seq the feed begins. */
enum feed_state { FEED_OFF, FEED_STARTING, FEED_ON };
struct feed {
    enum feed_state state;
    uint32_t        wanted;    /* the number of sessions that need this feed */
    struct mono     wanted_at; /* when a session last needed it */
    uint64_t        start;     /* while ON: the last seq before the feed began */
    /* While ON, the tail is the part of `window` with tail_floor < seq <= tail_end. */
    struct window  window;
    uint64_t       tail_floor, tail_end;
    uint64_t       head_at_tick, overdue; /* the head of the log at the last two ticks */
    struct reader *hole_reader; /* fetches the missing messages; NULL if there is no hole */

    /* If not NULL, this reader fetches the messages between `backfill_floor` and the tail. */
    struct reader *backfill;
    uint64_t       backfill_floor;
    struct mono    backfill_allowed_at; /* lies in the future after a failure */
    uint64_t       crowd;               /* the sessions that have read older messages lately */
    struct mono    crowd_at;            /* the last such read */

    /* A sample: one message whose notice has not arrived yet, or 0, and when the message came. */
    uint64_t    unannounced_seq;
    struct mono unannounced_at;
    uint64_t    missed_seq;              /* the last sample whose notice did not come in time */
    struct mono wary_until, whole_until; /* set by the first and the second missing notice */
    bool        is_whole;                /* the broker receives all messages of the log */
};

enum log_state {
    LOG_UNKNOWN, /* not checked yet, never created, or with wrong settings: unusable */
    LOG_UP,      /* accepts publishes */
    LOG_DOWN,    /* accepts no publishes for now, but may still be readable */
};
enum { BUCKET_RECORDS, BUCKET_CLIENTS, BUCKET_COUNT };
/* What this broker knows about one log or bucket.  streams.c keeps it up to date. */
struct log {
    struct jetstream       *js;
    struct stream_partition partition;
    const char             *bucket; /* the short name of a bucket (bucket.h); NULL for a log */
    bool is_creation_refused;       /* the stream is missing, and the servers do not create it */
    /* The name of the stream, and the beginning of all its subjects. */
    char           name[JS_NAME_BYTES], prefix[JS_NAME_BYTES];
    enum log_state state;
    char           why[JS_WHY_BYTES]; /* the reason why the log is not UP, for clients */
    /* The random number that identifies the stream in message ids and cursors; 0 until the first
     * successful poll. */
    uint64_t id;
    uint64_t first, head;           /* the oldest seq that the log has, and the newest known */
    uint64_t messages, bytes;       /* the size of the log at the last poll */
    uint64_t age_ms_max, bytes_max; /* the stream's limits; 0: none */
    uint64_t dedup_ms;              /* how long the stream remembers a Nats-Msg-Id */
    char     leader[64];            /* the name of the leading server; empty if there is none */
    uint32_t replicas, alive;       /* the number of replicas, and how many respond */
    /* The names of the servers that hold the replicas, and of those that lag or are silent.  Each
     * name ends with a newline. */
    char                 holders[JS_WHY_BYTES], lagging[JS_WHY_BYTES];
    struct replica_check replica_check;
    /* Whether the log needs a kept stream, and whether that stream is known to exist with the right
     * settings. */
    bool     has_kept, is_kept_checked;
    bool     is_refusing; /* DOWN without a majority: refuse clients at once */
    bool     is_problem_logged, are_limits_logged; /* each warning is logged once */
    bool     is_polling;                           /* a poll is in flight */
    uint64_t head_at_poll;                         /* `head` at the time when that poll was sent */
    uint64_t poll_number, answered_poll,
        /* `poll_number` is the number of the latest poll, counted by jetstream.polls.
         * `answered_poll` is the number of the last poll that reported the log's state, and
         * `answered_head` the head after it. */
        answered_head;
    /* When the next poll is due, when the last one was sent, when the log last ceased to be UP, and
     * when log_suspect() was last called. */
    struct mono poll_at, polled_at, down_at, suspected_at;
    /* `missing_since` is the time when the servers began to report that the stream does not exist.
     * `behind_since` is the time when they began to report a last seq below `head_at_poll`, which
     * may mean that they have lost messages.  Each is 0 while there is no such report. */
    struct mono missing_since, behind_since;
    /* Readers normally use the "direct get" of NATS, a read request that any replica may answer.
     * After a replica has failed to answer one, they ask the leader until this time. */
    struct mono leader_until;
    struct list requests;     /* the pending polls, for js_drop_requests() */
    struct list unanswered;   /* the publishes without an acknowledgement, oldest first */
    struct mono answered_at;  /* when the stream last acknowledged a publish */
    bool        is_throttled; /* the leader is overloaded, so publishes wait for a tick */
    uint64_t    own_head;     /* the last message that this broker has stored */
    struct feed feed;
};

/* The state of the engine.  There is one for each broker. */
struct jetstream {
    struct server    *server;
    struct nats_link *link;
    struct log       *log;               /* an array of `streams` logs */
    uint32_t          streams, replicas; /* the options streams and nats-replicas */
    /* `nonce` is a random id of this process.  `clock` is the Lamport clock, which follows the wall
     * clock in microseconds.  When the broker sees a stamp that is later than `clock`, it stores
     * that stamp's lead over the wall clock in `ahead_us`, and its own stamps keep that lead. */
    uint64_t          nonce, clock, ahead_us;
    uint64_t          time_us; /* the wall-clock time that the last publish was given */
    struct vector     heads;   /* the head of each log, by the log's id */
    struct rules      rules;   /* the [topic] sections of the configuration */
    struct loop_timer tick;
    uint64_t          polls; /* the number of polls sent so far, for all logs */
    /* `ticks` counts the ticks.  `activity` is a sum of counters, which stays the same only while
     * the broker is idle. */
    uint64_t           ticks, activity;
    struct stall_watch stall;
    bool               is_idle; /* `activity` did not change during the last second */
    /* `was_ready` stays true once the engine has been ready. */
    bool   is_connected, was_ready, is_ready;
    size_t payload_bytes_max; /* the server's max_payload; 0 until connected */
    /* "host:port" of this broker, and of the server that it is connected to. */
    char origin[HOST_BYTES_MAX + 8], connected_server[HOST_BYTES_MAX + 8];
    /* The prefix of reply subjects, the subject of heartbeats, and
     * nats_link_config.flush_subject. */
    char inbox[32], brokers_subject[JS_NAME_BYTES], flush_subject[JS_NAME_BYTES];
    /* Error texts: the one that fronts show for UNAVAILABLE, the reason why the link is down, and
     * the last operation that the server refused on this connection. */
    char why[JS_WHY_BYTES], link_why[JS_WHY_BYTES], refusal[JS_WHY_BYTES];
    /* Two error texts for clients.  `copies_text` refuses a publish whose `acks` asks for more
     * copies on disk than a majority of the replicas.  `too_large_text` refuses a message that does
     * not fit into max_payload. */
    char copies_text[200], too_large_text[200];
    /* `cluster` is the cluster's name as a subject token.  `subject` and `text` are scratch
     * buffers. */
    struct buf cluster, subject, text;

    /* requests.c.  `pending` lists the requests that wait for a reply or a timeout, and `deferred`
     * those that complete at the end of this turn. */
    struct pool requests;
    struct list pending, deferred;

    /* publishing.c */
    struct pool        publishes;
    uint64_t           last_own; /* the handle of the broker's own latest publish */
    struct js_ordering ordering;
    struct map
        last_by_key; /* each connection's last publish with an ordering key, until it is done */
    struct list unapplied; /* stored records that this broker's copy does not have yet */
    /* `serial` counts publishes, for their Nats-Msg-Id.  `answer_ms` is how long the last
     * acknowledgement took. */
    uint64_t serial, answer_ms;
    size_t   publish_bytes; /* memory used by the messages in `publishes` */
    /* For the last publish that repeated an idempotency key: the mark and the origin of the message
     * that first used the key. */
    struct mark repeated;
    struct buf  repeated_origin;

    /* The feeds' subscriptions: the beginning of their subjects, and their queue group. */
    char               live_prefix[JS_NAME_BYTES], queue_group[20];
    struct interests  *interests;
    struct announcing *announcing;

    /* reader.c.  `readers_holding` lists the readers with queued messages, least recently used
     * first. */
    struct list readers_waiting, readers_holding, readers_backing_off;
    uint32_t    readers_running, readers_max; /* rounds in flight, and their current limit */
    size_t      read_bytes;                   /* memory used by the queues of all readers */

    /* sessions.c */
    struct pool      sessions;
    struct subs      subs; /* finds the sessions whose filters match a topic */
    struct subs_hits hits; /* scratch for the result of that search */
    /* The sessions that js_next_ready() will return, and those that wait for news of a log. */
    struct list ready, waiting;
    /* `waiting_for` has a bit for each log that a session waits for.  `lsn` is the number of the
     * next pin (see sessions.c). */
    uint64_t        waiting_for, lsn;
    struct message *lent; /* keeps the last result of js_pull() alive */

    /* js_live.c, and the live publishes of publishing.c that wait for their echo */
    struct {
        struct window window;
        uint64_t      count, backlog_count; /* messages so far; sessions for which some wait */
        uint64_t      published, lost;
        uint64_t      echo_asked; /* `published` when the last echo was sent */
        struct list   unconfirmed;
        char          echo_subject[JS_NAME_BYTES];
    } live;

    /* heads.c and js_ranges.c */
    struct list head_waits;
    uint32_t    cursor_wait_count;
    struct {
        struct list waiting, running;
        uint32_t    count, running_count;
    } ranges;

    /* removal.h */
    struct deletions     *deletions;
    struct js_delete_job *delete_jobs[DELETE_JOBS_MAX];
    struct {
        struct deletion_walk *walk;
        struct mono           paused_until;
        bool                  has_work;
    } erasing;
    struct trimming    *trimming;
    struct topic_sweep *topic_sweeps; /* NULL, or one for each log */
    bool                has_removing_rules;
    bool may_use_reserve; /* the current publish, a deletion or a will, ignores disk-reserve */

    /* queries.c and catalog.c */
    struct list queries, catalogs, lookups_waiting;
    uint32_t    query_count, catalog_count, lookups_pending;
    /* During a front's latest() callback, the vector to report instead of `heads`; otherwise
     * NULL. */
    const struct vector *reply_heads;
    struct topic_list    listed; /* the page of topics, during a front's topics() callback */

    /* bucket.c */
    struct log bucket[BUCKET_COUNT];
    uint32_t   removal_count;
    bool       is_removal_refused;

    struct js_partners *partners;
    struct js_work     *work;

    struct js_records *records;
    struct js_leases  *leases;
    struct js_users   *users;
    struct js_orphans *orphans;
    struct list        store_calls; /* of clients.c */
    struct js_brokers *brokers;
    struct js_monitor *monitor;
    struct {
        uint64_t connects, retries, reads, shared, received, suspicions; /* for metrics.def */
    } counts;
};

/* Returns the loop's monotonic time, which is refreshed once a turn. */
static inline struct mono
js_now(const struct jetstream *js)
{
    return loop_now(js->server->loop);
}

/* Returns whether at least `ms` milliseconds have passed since the time `since`. */
static inline bool
js_has_elapsed(const struct jetstream *js, struct mono since, uint64_t ms)
{
    return mono_since(js_now(js), since) >= ms;
}

/* Returns the log whose id is `stream`, or NULL. */
static inline struct log *
js_find_log(const struct jetstream *js, uint64_t stream)
{
    for (uint32_t i = 0; i < js->streams; i++)
        if (js->log[i].id == stream)
            return &js->log[i];
    return NULL;
}

/* ---- jetstream.c ---- */

/* Returns the connection with this pool handle, or NULL if it or the server is closing. */
struct conn *js_find_conn(const struct jetstream *js, uint64_t handle);
/* Makes the loop call the engine at the end of this turn.  The engine then completes the deferred
 * requests and flushes the NATS link. */
void js_schedule_turn(struct jetstream *js);
/* Sets the error text that fronts show to clients, and returns UNAVAILABLE.  The text is `why`,
 * unless the link is down or the server has refused an operation: those reasons take precedence. */
enum err js_unavailable(struct jetstream *js, const char *why);
/* Advances the Lamport clock and returns its new value, which is `now_us` plus js->ahead_us, but at
 * least one more than the previous value.  `now_us` is the wall clock in microseconds. */
uint64_t js_next_stamp(struct jetstream *js, uint64_t now_us);
/* Raises the Lamport clock to `stamp`, a time seen in a message, but by no more than
 * STAMP_AHEAD_MAX. */
void js_observe_stamp(struct jetstream *js, uint64_t stamp);

/* ---- requests.c ---- */

/* Receives the reply to a request, which is valid only during the call.  `reply` is NULL if the
 * request timed out, the connection was lost, or the request was only a timer. */
typedef void js_reply_fn(void *ctx, uint32_t tag, const struct nats_message *reply);
/* A request to the JetStream API, on the subject "$JS.API.CALL" or "$JS.API.CALL.STREAM".  A
 * request without a `call` sends nothing, and serves as a timer. */
struct js_request {
    const char  *call;    /* such as "STREAM.INFO"; NULL for a timer */
    const char  *stream;  /* the name of the log; NULL if the call takes none */
    bool         is_kept; /* address the log's kept stream instead of the log */
    struct str   body;
    uint64_t     wait_ms;  /* the timeout; a timer of 0 fires at the end of this turn */
    struct list *owner;    /* the caller's list of requests, for js_drop_requests() */
    js_reply_fn *on_reply; /* called once, with `ctx` and `tag` */
    void        *ctx;
    uint32_t     tag;
    const struct nats_message *message; /* if not NULL, this is sent instead of a call */
};
#define KEPT_SUFFIX "-kept" /* appended to a log's name, this names its kept stream */
/* Initialises the pool and the lists of requests. */
void js_requests_init(struct jetstream *js);
/* Sends the request, or starts the timer.  The texts of `r` are needed only during this call.
 * r->on_reply() is called exactly once unless the request is dropped, and never before this
 * function has returned.  Timeouts are checked at each tick; while the link is down, a request
 * fails at the next tick. */
void js_send_request(struct jetstream *js, const struct js_request *r);
/* Cancels all requests in the list `owner`, without calling their callbacks. */
void js_drop_requests(struct jetstream *js, struct list *owner);
enum { JS_REPLY_BYTES = 64 };
/* Writes the subject on which a reply is expected into `room`, and returns it.  `kind` is 'r' for a
 * request or 'p' for a publish, `handle` is its pool handle, and `attempt` (0 to 25) tells the
 * retries of a publish apart. */
struct str js_reply_subject(const struct jetstream *js, char kind, uint64_t handle, uint8_t attempt,
                            char room[JS_REPLY_BYTES]);
/* Passes a message that arrived on a reply subject to its request or publish.  A reply that comes
 * too late is ignored. */
void js_on_reply(struct jetstream *js, const struct nats_message *m);
/* Completes the requests whose time is up, with a NULL reply.  Pass `all` when the connection is
 * lost: every request that was sent then fails at once, while timers keep running. */
void js_expire_requests(struct jetstream *js, bool all);
/* Fires the timers of 0 ms.  The engine calls this at the end of a turn. */
void js_run_deferred(struct jetstream *js);

/* ---- streams.c ---- */

/* Initialises js->log[index], in the state UNKNOWN. */
void log_init(struct jetstream *js, uint32_t index);
/* The same for js->bucket[index]. */
void log_init_bucket(struct jetstream *js, uint32_t index);
/* Polls the log if a poll is due, and logs a warning once if the log is down and refuses
 * clients. */
void log_tick(struct log *l);
/* Polls the log now, or after the poll that is in flight has been answered. */
void log_poll_soon(struct log *l);
/* Marks a log that was UP as DOWN, because of `why`.  The log accepts publishes again when a poll
 * that was sent after this call finds it healthy. */
void log_suspect(struct log *l, const char *why);
/* Records that the log has a message with this `seq`.  The head never moves back through this
 * call. */
void log_raise_head(struct log *l, uint64_t seq);
/* Returns whether the log has a kept stream that can be read.  Pass `is_missing` if a server has
 * just reported that the kept stream does not exist; the next poll then checks it again. */
bool log_has_kept(struct log *l, bool is_missing);
/* Returns whether clients get an error instead of waiting for the log.  That is so if the log is
 * UNKNOWN, has lost its majority, or has been DOWN for JS_HOLD_MS. */
bool log_refuses_clients(const struct log *l);
/* Calls js_unavailable() for a request that this log has failed to answer. */
enum err log_unavailable(const struct log *l);

/* ---- publishing.c ---- */

/* These two create and free the pool of publishes.  Publishes that remain at the end get no
 * answer. */
void publishing_init(struct jetstream *js);
void publishing_fini(struct jetstream *js);
/* Implements engine.publish: copies the message and sends it to the log of its topic, at once if
 * the log is UP and otherwise when it recovers.  `c` is NULL for the broker's own publishes, such
 * as wills.  Returns:
 *   OK           server_answer() follows, for each connection in the order of its publishes
 *   REFUSED      the broker is stopping
 *   UNAVAILABLE  the log refuses clients
 *   FULL         the servers have less free space than disk-reserve
 *   BUSY         too many publishes are in flight, or the log refuses and `c` is NULL; retry later
 *   LIMIT        the message with its headers exceeds the servers' max_payload */
enum err publishing_start(struct server *s, struct conn *c, const struct publish_args *args,
                          const struct asker *who);
/* Returns the message.id_hash of a publish of this connection with this idempotency key. */
uint64_t publishing_id_hash(const struct conn *c, struct str key);
/* Returns whether the number and the bytes of the publishes in flight allow another one. */
bool publishing_has_room(const struct server *s);
/* Handles a stream's reply to a publish.  `handle` and `attempt` come from the reply subject. */
void publishing_on_ack(struct jetstream *js, uint64_t handle, uint8_t attempt,
                       const struct nats_message *ack);
/* Sends the log's unacknowledged publishes in their order, after the log has become UP.  A publish
 * fails with UNAVAILABLE instead if it has timed out.  It also fails if sending it again might
 * break the order of its topic, because a later publish of the same connection and topic may
 * already be stored. */
void publishing_resume(struct log *l);
/* Suspects a log whose acknowledgements are overdue.  While the log is not UP, fails the publishes
 * that have waited too long. */
void publishing_tick(struct log *l);
/* Answers the publishes of the records that have been applied, or have waited too long for it. */
void publishing_on_records(struct jetstream *js);
/* No server acknowledges a live message.  So at the end of a turn, the broker sends an echo to
 * itself, and answers the live publishes before it when it comes back.  The third function fails
 * those whose echo is overdue. */
void publishing_send_echo(struct jetstream *js);
void publishing_on_echo(struct jetstream *js, struct str text);
void publishing_expire_live(struct jetstream *js);
/* Returns the interval for nats_link_flush(): up to 6 ms under heavy load, and otherwise 0. */
uint32_t publishing_batch_ms(const struct jetstream *js);

/* ---- announcing.c ---- */

/* announcing_fini() sends the last notices, so call it before the NATS link is freed. */
void announcing_init(struct jetstream *js);
void announcing_fini(struct jetstream *js);
/* Subscribes to the notices of all brokers, after each new connection. */
void announcing_listen(struct jetstream *js);
/* Tells all brokers that the log has stored a message of this topic under this number. */
void announcing_add(struct log *l, uint64_t seq, struct str topic);
/* Passes a broker's notices to the feeds.  Malformed notices are ignored. */
void announcing_on_batch(struct jetstream *js, struct str batch);

/* ---- interests.c ---- */

void interests_init(struct jetstream *js);
void interests_fini(struct jetstream *js);
/* These two count the sessions that have a filter.  The first one subscribes at the servers. */
void interests_add(struct jetstream *js, struct str filter);
void interests_remove(struct jetstream *js, struct str filter);
/* Ends the subscriptions that no session has needed for JS_LINGER_MS. */
void interests_tick(struct jetstream *js);
/* Makes all subscriptions again, after each new connection. */
void interests_listen(struct jetstream *js);
/* Returns true if the server has refused a subscription, and the broker will do without them. */
bool interests_on_refusal(struct jetstream *js, struct str why);
/* Returns whether every filter has its subscription. */
bool interests_are_complete(const struct jetstream *js);

/* ---- ring.c ---- */

/* Appends `m` to the ring, which takes over the caller's reference. */
void ring_push(struct message_ring *r, struct message *m);
/* Returns the message at `index`, where 0 is the oldest.  The ring keeps its reference. */
struct message *ring_at(const struct message_ring *r, uint32_t index);
/* Removes the oldest message of a ring that is not empty.  The caller takes over the reference. */
struct message *ring_pop(struct message_ring *r);
/* The same for the newest message. */
struct message *ring_pop_newest(struct message_ring *r);
/* Releases all messages and the ring's memory.  The ring remains usable. */
void ring_clear(struct message_ring *r);

/* ---- feed.c ---- */

/* Counts one more session that needs the log's feed, and starts the feed if it is off. */
void feed_add_session(struct log *l);
/* Subscribes to the whole log at the NATS link, or unsubscribes, as `is_whole` says.  The
 * engine also calls this after each new connection. */
void feed_update_subscription(struct log *l);
/* Handles a message that a log has republished: adds it to the tail and wakes the matching
 * sessions, or holds it back until earlier messages have been fetched. */
void feed_on_message(struct jetstream *js, const struct nats_message *m);
/* Handles the news that the log has stored a message of `topic`, which may be invalid. */
void feed_on_notice(struct log *l, uint64_t seq, struct str topic);
/* Reports that a session needs the messages after `seen`, which lie before the tail.  If many
 * sessions do, as after a broker's death, the feed reads them once for all.  The call then returns
 * true, and the session should wait for js_sessions_wake() and look again.  Set `is_reading` if
 * the session has a reader already. */
bool feed_reach_back(struct log *l, uint64_t seen, bool is_reading);
/* Updates the feed after a poll: turns on a feed that was starting, and drops the messages that
 * retention has removed from the log. */
void feed_on_state(struct log *l);
/* Discards the feed's messages and restarts it at the head, because the log was created again or
 * has lost its newest messages. */
void feed_reset(struct log *l);
/* Fetches messages that the feed has missed, and stops a feed that no session has needed for 15
 * s. */
void feed_tick(struct log *l);
/* Releases the feed's messages and frees its readers.  It does not change the feed's state,
 * and does not unsubscribe at NATS.  The feed can be started again afterwards, so this serves both
 * when a feed stops or is reset and when the engine is freed.  A feed needs no init function: all
 * zeros is a feed that is OFF. */
void feed_fini(struct log *l);

/* ---- sessions.c ---- */

/* These two create and free the pool of sessions and the index of their filters. */
void js_sessions_init(struct jetstream *js);
void js_sessions_fini(struct jetstream *js);
/* Returns whether a filter of some session matches the topic, which is valid or empty. */
bool js_sessions_want(struct jetstream *js, struct str topic);
/* Wakes the sessions whose filters match `m`.  The feed calls this when it adds `m` to its tail,
 * before it advances `tail_end`. */
void js_sessions_on_message(struct log *l, const struct message *m);
/* Wakes all sessions that use the log.  The feed calls this before it skips the messages after
 * `tail_end`, so that each session fetches them with its own reader. */
void js_sessions_on_jump(struct log *l);
/* Moves every session's position in the log back to `seq` at most, because the log was created
 * again or has lost its newest messages. */
void js_sessions_rewind(struct log *l, uint64_t seq);
/* Makes the sessions ready that wait for one of the logs in the bit mask `streams`. */
void js_sessions_wake(struct jetstream *js, uint64_t streams);
/* A retained message that was published after an MQTT client subscribed arrives through the
 * subscription anyway, so the MQTT front must not send it a second time.  If the connection's
 * subscription has yet to deliver the retained message `m`, this returns the lsn that `m` will have
 * there: the number of the session's last pin before `m` (see sessions.c).  Otherwise it returns
 * 0. */
uint64_t js_retained_lsn(const struct conn *c, const struct log *l, const struct message *m);

/* These two are js_subscribe() and js_cursor() without a struct sub.  `c` may be NULL, and
 * js_next_ready() reports the session with `ref`. */
enum err js_open_session(struct jetstream *js, struct conn *c, uint64_t ref,
                         const struct subscribe_args *args, uint64_t *session);
/* Makes a session without a connection follow the second rule of ordering.h. */
void js_session_keep_order(struct server *s, uint64_t session);
bool js_session_cursor(const struct server *s, uint64_t session, struct vector *cursor,
                       uint64_t *stamp);

/* The rest of this section implements the members of struct engine with the same names.  `session`
 * is the handle that js_subscribe() has stored in sub->session.
 *
 * js_subscribe() creates a session that starts where `args` says.  It returns UNAVAILABLE while any
 * log is UNKNOWN, or LIMIT if the broker has too many sessions or filters. */
enum err js_subscribe(struct conn *c, struct sub *sub, const struct subscribe_args *args,
                      const struct sub *parked);
/* Lets sessions at the same place share encoded output.  Its owner is the server. */
extern const struct place_calls js_places;
bool                            js_has_live(const struct server *s, uint64_t session);
/* Frees the session and its readers. */
void js_unsubscribe(struct server *s, uint64_t session);
/* Adds and removes filters of the session.  Returns LIMIT, and changes nothing, if there would be
 * too many filters. */
enum err js_change_filters(struct server *s, uint64_t session, const struct filter_change *change);
/* Returns the lsn of the session's position: the number of the last pin that it has reached in all
 * logs (see sessions.c). */
uint64_t js_session_lsn(const struct server *s, uint64_t session);
/* Takes the next session that may have something to deliver off the ready list.  Sets *ref to the
 * handle of its struct sub.  Returns false if the list is empty. */
bool js_next_ready(struct server *s, uint64_t *session, uint64_t *ref);
/* Sets *entry to the session's next message or gap, which is valid until the next js_pull() for any
 * session.  Returns MORE if there is nothing to deliver now, or BUSY if the session waits for a
 * read.  In both cases, the session returns to the ready list when it can continue. */
enum err js_pull(struct server *s, uint64_t session, struct entry *entry);
/* Sets *cursor to the session's position in each log, and *stamp to the highest Lamport time that
 * it has seen.  Returns false while the session still searches for its start time. */
bool js_cursor(struct conn *c, struct sub *sub, struct vector *cursor, uint64_t *stamp);
/* Checks whether the session has caught up with its logs.  The first call that finds the session
 * with nothing to deliver polls these logs, and the session has caught up once it has reached the
 * heads that the polls report.  Returns OK if so, or MORE if the session will return to the ready
 * list and the caller should ask again then.  Returns UNAVAILABLE if one of the logs refuses
 * clients and no reader is making progress. */
enum err js_caught_up(struct conn *c, struct sub *sub, struct vector *scratch);

/* ---- queries.c ---- */

/* Starts to look up the newest message of `topic`, retained or not.  After OK, the front's latest()
 * callback receives the result with `ref`, unless the connection closes first.  Returns UNAVAILABLE
 * while any log is UNKNOWN, or BUSY if too many queries are open or clients have too much unread
 * output. */
enum err js_query_latest(struct conn *c, struct str topic, bool is_early, uint64_t ref);
/* Starts to look up one page of the retained messages that match `filter` and that the client may
 * read.  The page is sorted by topic, begins at the topic `from`, and holds about `bytes` bytes.
 * After OK, the front's callback for retained messages receives it.  Errors are as for
 * js_query_latest(). */
enum err js_query_retained(struct conn *c, struct str filter, struct str from, size_t bytes,
                           enum standing_scope scope, uint64_t ref);
/* Frees all open queries, without answering them. */
void js_queries_fini(struct jetstream *js);

/* ---- js_ranges.c ---- */

void js_ranges_init(struct jetstream *js);
/* Implements server_read_range(). */
enum err js_read_range(struct conn *c, const struct range *range, struct range_visitor *visitor);
/* Fails the reads that have made no progress for JS_GIVE_UP_MS. */
void js_ranges_tick(struct jetstream *js);
/* Ends all reads, after js_heads_check() in LIFE_CLOSED. */
void js_ranges_stop(struct jetstream *js);

/* ---- brokers.c ---- */

/* These two create and free the table of other brokers. */
void js_brokers_init(struct jetstream *js);
void js_brokers_fini(struct jetstream *js);
/* Sends this broker's address and readiness to the other brokers.  `is_leaving` marks the last
 * heartbeat of a broker that stops. */
void js_brokers_send_heartbeat(struct jetstream *js, bool is_leaving);
/* Handles a heartbeat or a takeover announcement of another broker.  Malformed JSON is ignored. */
void js_brokers_on_message(struct jetstream *js, struct str text);
/* Returns whether this broker has the lowest nonce of all that were heard in the last 3.5 s.  That
 * broker creates missing streams; the others do so only after a longer wait. */
bool js_is_first_broker(const struct jetstream *js);
/* Tells the other brokers that an MQTT client has connected here, so that they close its old
 * connection.  Sets *stamp to the Lamport time of the announcement.  Always returns NOTFOUND, which
 * tells the front that no broker will hand over a session. */
enum err js_announce_takeover(struct conn *c, const struct take_args *args, uint64_t *stamp);
/* Fills in *view for GET /cluster.  Its texts point into the engine, so use them at once. */
void js_cluster(const struct server *s, struct cluster_view *view);
/* Returns whether `text`, a "host:port" by name or address, is this broker or one that was heard in
 * the last 30 s. */
bool js_is_member(const struct server *s, struct str text);
/* Appends the metrics of metrics.def to `out`, in the text format of Prometheus. */
void js_render_metrics(const struct server *s, struct buf *out);

/* ---- monitor.c ---- */

/* Checks the URLs of the option nats-monitor.  Returns INVALID, with the reason in `problem`, if
 * one is malformed. */
MUST_USE enum err js_monitor_check(const struct config *c, struct buf *problem);
/* Creates the monitor, and starts its thread if the option nats-monitor is given. */
void js_monitor_init(struct jetstream *js);
/* Updates the result of js_is_full(), and polls the account and the monitoring ports once a
 * second. */
void js_monitor_tick(struct jetstream *js);
/* Returns whether the NATS account or a monitored server has less free space than disk-reserve. */
bool js_is_full(const struct jetstream *js);
/* Call it with the servers' answer to each write.  It notes a refusal for lack of room. */
void js_monitor_on_answer(struct jetstream *js, const struct api_answer *a);
/* Returns whether js_is_full(), or the servers have refused a write for lack of room just now. */
bool js_lacks_room(const struct jetstream *js);
/* Returns the room in the account or the fullest server, or UINT64_MAX if no limit is known. */
uint64_t js_free_bytes(const struct jetstream *js);
/* Waits for the monitor's thread to end, and frees the monitor. */
void js_monitor_fini(struct jetstream *js);
/* Returns a sentence for operators that says whether an acknowledged message is on disk. */
const char *js_monitor_durability(const struct jetstream *js);

#endif
