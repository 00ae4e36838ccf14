/* history.h - all that the checker may know of a run: what the clients did and saw, the record of
 * the faults, and the brokers' files.  Of a broker's memory, it knows only whether the broker was
 * the coordinator.
 *
 * Times are milliseconds since the run began, and NEVER if the event has not happened.  Each table
 * is in the order in which its rows were added, and rows do not move. */
#ifndef SIM_WHOLE_RULES_HISTORY_H
#define SIM_WHOLE_RULES_HISTORY_H

#include "sim/whole/world.h"

/* Small enough that durations can be added to it. */
#define NEVER (INT64_MAX / 4)

enum rule {
#define RULE(name, promise) RULE_##name,
#define EXCEPTION(name, bound_ms, text)
#include "sim/whole/rules/rules.def"
    RULE_END
};

enum role {
    ROLE_SUBSCRIBER, /* has ordinary subscriptions to lanes, and may publish */
    ROLE_MEMBER,     /* of the share of its lane */
    ROLE_DEVICE,     /* has a will and a retained state */
    ROLE_WATCHER,    /* follows the states of all devices */
    ROLE_NEWCOMER,   /* subscribes to the states at the end */
    ROLE_WORKER,
    ROLE_USER, /* logs in with an account that will be removed */
    ROLE_POSTER,
    ROLE_READER, /* reads all lanes over HTTP */
    ROLE_GATE,   /* subscribes to a lane with a clean session */
};

struct client {
    char               name[24];
    enum role          role;
    uint32_t           site;
    bool               is_slow_reader; /* it sometimes reads nothing for seconds */
    struct account    *account;        /* of ROLE_USER */
    struct connection *first, *last;   /* of an MQTT client */
    /* At the end: the client wants a connection, and whether it has all that it asked for. */
    bool stays, is_served;
    /* Of ROLE_DEVICE: the retained state in each broker's file at the end, or NULL. */
    struct message *state_at[WORLD_BROKERS_MAX];
    struct message *blank;
};

enum ending {
    ENDING_NONE,
    ENDING_DISCONNECT,
    ENDING_DROPPED,   /* the client closed or reset the connection */
    ENDING_VANISHED,  /* the broker was not told */
    ENDING_LEFT_OPEN, /* the client went elsewhere, and only waits for the broker to close it */
    ENDING_TIMEOUT,   /* the client dropped it because the broker did not answer */
    ENDING_BY_BROKER,
};

/* An MQTT connection on which the client has sent CONNECT. */
struct connection {
    struct client     *client;
    struct connection *previous, *next; /* of the same client */
    uint32_t           broker;
    bool               is_clean, keeps_session; /* the session is to outlast the connection */
    int64_t            keep_alive_ms, will_delay_ms;
    struct message    *will, *birth, *farewell;

    bool     has_session; /* Session Present */
    uint32_t session;     /* counts the client's sessions; see history_accept() */
    uint8_t  reason;      /* of a CONNACK that refuses, or of the broker's DISCONNECT */

    int64_t     opened_at, accepted_at, heard_at; /* heard: the last packet from the broker */
    int64_t     ended_at, closed_at;              /* closed: by the broker, after LEFT_OPEN */
    enum ending ending;
    /* The last span in which the client read nothing, or zeros. */
    int64_t stalled_at, resumed_at;
};

/* Data messages are published to a few lanes, and each subscription is for one lane. */
enum { LANES = 3, LANE_OF_STATES = LANES };

struct interest {
    struct connection *connection; /* that got the SUBACK */
    uint32_t           lane;
    uint8_t            qos;
    int64_t            granted_at, ended_at; /* ended: the client sent UNSUBSCRIBE */
};

enum message_kind {
    MESSAGE_DATA,
    MESSAGE_KEYED,
    MESSAGE_DELAYED,
    MESSAGE_JOB,
    MESSAGE_ORDERED_JOB, /* its lane is its ordering key */
    MESSAGE_DOOR,        /* retained, with `keep = 1`; its lane is the number of its door */
    MESSAGE_SECRET,      /* will be deleted; it has a lane of its own */
    MESSAGE_BIRTH,
    MESSAGE_FAREWELL, /* a device's last state before DISCONNECT */
    MESSAGE_WILL,
    MESSAGE_BLANK, /* the empty message with which a broker removes a false will */
};

/* Each message has a text of its own, which tells its number wherever it turns up. */
struct message {
    uint32_t          number;
    enum message_kind kind;
    struct client    *publisher;
    char              topic[48], text[32];
    uint32_t          lane;
    uint8_t           qos; /* 1 for HTTP */
    int64_t           delay_ms;
    bool              is_posted;   /* the endpoint of the hook has accepted it */
    struct message   *predecessor; /* of a MESSAGE_DOOR: the acknowledged state that it replaces */
    uint32_t          retained_by; /* a bit for each broker at which it is retained in the end */
    /* The first row of each list; they are linked by `next`. */
    struct attempt  *attempts;
    struct copy     *copies, *dead_letters;
    struct delivery *deliveries;
    struct lease    *leases;
    struct stay     *stays;
};

enum answer { ANSWER_NONE, ANSWER_STORED, ANSWER_REFUSED };

/* One PUBLISH packet or POST request. */
struct attempt {
    struct message    *message;
    struct attempt    *next;
    struct connection *connection; /* NULL for HTTP */
    uint32_t           broker;
    uint32_t           disks; /* that have the message if the answer is ANSWER_STORED */
    int64_t            sent_at, answered_at;
    enum answer        answer;
};

struct message_id {
    uint64_t stream, seq;
};

static inline bool
history_is_same_id(struct message_id a, struct message_id b)
{
    return a.stream == b.stream && a.seq == b.seq;
}

/* A message in the brokers' files at the end. */
struct copy {
    struct message   *message; /* NULL if nobody has published this topic and body */
    struct copy      *next;    /* by time */
    struct message_id id;
    uint32_t          origin, holders; /* a broker, and a bit for each broker */
    int64_t           stored_at;       /* by the origin's clock */
    /* In its origin's log, it follows a newer message of that origin without the mark `late`. */
    bool is_misplaced;
};

/* In a run with retention, most messages are gone in the end, so the checker also looks at each log
 * at this interval. */
enum { LOOK_MS = 1000 };

/* The time that one copy of a message spent in one broker's log.  A look also sees a commit that is
 * not synced yet, so a stay alone does not prove that the message was durable. */
struct stay {
    struct message   *message;
    struct stay      *next;
    struct message_id id;
    uint32_t          broker, origin;
    bool              is_dead_letter;
    int64_t           stored_at;        /* by the origin's clock */
    int64_t           seen_at, gone_at; /* the last look that found the copy, and the next one */
};

/* A span in which the broker took itself for the coordinator. */
struct term {
    uint32_t broker;
    int64_t  from, to;
};

/* A PUBLISH packet that a client received, unless it repeats a QoS 2 message that it still holds.
 */
struct delivery {
    struct message    *message;
    struct delivery   *next;
    struct connection *connection;
    uint8_t            qos;
    /* The client dropped the message, since it held another one with this packet id. */
    bool    is_swallowed;
    bool    has_dup_flag;
    int64_t at, unread_ms; /* a slow reader may have left the packet unread for so long before */
    /* When and where the client sent PUBACK or PUBCOMP. */
    int64_t            finished_at;
    struct connection *finished_on;
};

enum job_result {
    JOB_KEPT,    /* the worker said nothing, so the lease ran out */
    JOB_DROPPED, /* the worker closed the connection that held the job */
    JOB_FAILED,
    JOB_POSTPONED, /* with `later`, which uses up no attempt */
    JOB_DONE,
};

struct lease {
    struct message  *message;
    struct lease    *next;
    struct client   *worker;
    struct delivery *delivery; /* for an MQTT worker, whose lease has no further times */
    bool             ends_with_connection, sends_token;
    uint32_t         broker, attempt;
    enum job_result  result;
    int64_t          asked_at, taken_at, released_at; /* the first two: the take and its answer */
    /* The lease has begun anew between these two times; both are `taken_at` without `extend`. */
    int64_t renewed_from, renewed_to;
    /* When and by which broker `done` was answered. */
    int64_t  confirmed_at;
    uint32_t confirmed_by;
    /* Behind a load balancer, a result may go to a broker that is down or cut off.  It has
     * certainly reached the holder by this time, which may be NEVER.  For other workers, the time
     * is 0. */
    int64_t arrived_at;
};

/* A worker of the plain group waited in vain. */
struct idle_wait {
    struct client *worker;
    uint32_t       broker;
    int64_t        from, to;
};

/* What an HTTP reader got: one message, or a gap up to `gap_end`. */
struct reading {
    struct client    *reader;
    struct message_id id;
    uint64_t          gap_end;
    int64_t           at;
    uint32_t          broker;
    struct message   *message; /* NULL for a gap, or if nobody has published it */
};

/* A request to delete a message, which the broker had shown before and has confirmed. */
struct removal {
    struct message *message;
    uint32_t        broker;
    int64_t         sent_at, answered_at;
};

/* A broker has shown a MESSAGE_SECRET in answer to a request of this time. */
struct sighting {
    struct message *message;
    uint32_t        broker;
    int64_t         at;
};

struct account {
    char     name[24];
    uint32_t added_by, removed_by; /* brokers */
    int64_t  added_at, removal_sent_at, removed_at;
    uint32_t holders; /* a bit for each broker that lists the user at the end */
};

struct login {
    struct account *account;
    uint32_t        broker;
    int64_t         sent_at, answered_at;
    bool            is_accepted;
};

/* A scripted exchange that tries one rule of the protocol, or a packet that broke one. */
struct probe {
    enum rule rule;
    uint32_t  broker;
    int64_t   began_at, ended_at;
    bool      is_interrupted; /* the exchange failed before the step that matters */
    char      failure[200];   /* "" if the broker was right */
};

/* The retained messages of a topic at both ends of the bridge, in the end.  "" means none. */
struct mirror {
    char    topic[16], ours[16], theirs[16];
    int64_t emptied_at; /* when a client last sent an empty message */
};

/* A client has sent a retained message to one end of the bridge. */
struct switching {
    const struct mirror *mirror;
    char                 state[16];
    uint32_t             broker;
    int64_t              sent_at;
    bool                 is_deferred;
    bool                 is_erased_at_far_side; /* which has got an empty disk since */
};

#define HISTORY_TABLES(X)                                                                          \
    X(switching, switchings)                                                                       \
    X(client, clients)                                                                             \
    X(connection, connections)                                                                     \
    X(interest, interests)                                                                         \
    X(message, messages)                                                                           \
    X(attempt, attempts)                                                                           \
    X(copy, copies)                                                                                \
    X(stay, stays)                                                                                 \
    X(term, terms)                                                                                 \
    X(delivery, deliveries)                                                                        \
    X(lease, leases)                                                                               \
    X(idle_wait, idle_waits)                                                                       \
    X(reading, readings)                                                                           \
    X(removal, removals)                                                                           \
    X(sighting, sightings)                                                                         \
    X(mirror, mirrors)                                                                             \
    X(account, accounts)                                                                           \
    X(login, logins)                                                                               \
    X(probe, probes)                                                                               \
    X(incident, incidents)

struct history {
#define X(type, table)                                                                             \
    struct type *table;                                                                            \
    uint32_t     table##_count;
    HISTORY_TABLES(X)
#undef X
    int64_t started_at[WORLD_BROKERS_MAX]; /* first start of each broker */
    int64_t prepared_at;                   /* all brokers have the users, groups and shares */
    int64_t ended_at;
    int64_t retention_ms[WORLD_BROKERS_MAX]; /* NEVER if it is longer than any run */
    /* For each broker, a bit for each one whose message of the very end has not reached its log. */
    uint32_t unheard[WORLD_BROKERS_MAX];
    bool     has_recovered, has_mqtt_acks, has_hook;
    /* The settings of both work groups, and the sum of their backlogs at all brokers in the end. */
    int64_t  lease_ms, retry_ms;
    uint32_t attempts_max, backlog;
};

/* Loops over a table of the history, or over one of the lists of a message. */
#define EACH_ROW(type, row, history, table)                                                        \
    for (const struct type *row = (history)->table;                                                \
         (row) < (history)->table + (history)->table##_count; (row)++)
#define EACH_LINKED(type, row, first)                                                              \
    for (const struct type *row = (first); row; (row) = (row)->next)

struct history *history_new(void);
void            history_free(struct history *h);

/* Each of these adds a row.  Its other times are NEVER, and its other members 0. */
struct client     *history_add_client(struct history *h, const char *name, enum role role);
struct connection *history_add_connection(struct history *h, struct client *client, uint32_t broker,
                                          int64_t at);
struct interest   *history_add_interest(struct history *h, struct connection *c, uint32_t lane,
                                        uint8_t qos, int64_t at);
struct message    *history_add_message(struct history *h, enum message_kind kind,
                                       struct client *publisher, uint32_t lane, uint8_t qos);
struct attempt    *history_add_attempt(struct history *h, struct message *m, uint32_t broker,
                                       int64_t at);
/* `m` may be NULL. */
struct copy     *history_add_copy(struct history *h, struct message *m, bool is_dead_letter,
                                  struct message_id id, uint32_t origin, int64_t at);
struct delivery *history_add_delivery(struct history *h, struct message *m, struct connection *c,
                                      uint8_t qos, int64_t at);
struct lease    *history_add_lease(struct history *h, struct message *m, struct client *worker,
                                   uint32_t broker, uint32_t attempt, int64_t at);
struct account  *history_add_account(struct history *h, const char *name);
/* These copy their row. */
void         history_add_stay(struct history *h, const struct stay *row);
struct term *history_add_term(struct history *h, struct term row);
void         history_add_idle_wait(struct history *h, struct idle_wait row);
void         history_add_reading(struct history *h, struct reading row);
void         history_add_removal(struct history *h, struct removal row);
void         history_add_sighting(struct history *h, struct sighting row);
void         history_add_switching(struct history *h, struct switching row);
/* Adds the row if there is none. */
struct mirror *history_find_mirror(struct history *h, struct str topic);
void           history_add_login(struct history *h, struct login row);
void           history_add_probe(struct history *h, const struct probe *row);
void           history_add_incident(struct history *h, const struct incident *row);

/* Records a CONNACK that accepts the connection.  Returns whether the client can count on its
 * earlier session: after a CONNECT that would end that session, one that is present may be a new
 * one. */
bool history_accept(struct connection *c, bool has_session, int64_t at);

/* Returns the message that has this text, which may be padded with dots, or NULL. */
struct message *history_find_message(const struct history *h, struct str text);
/* Returns the MESSAGE_BLANK of the device with this topic, or NULL. */
struct message *history_find_blank(const struct history *h, struct str topic);
/* Reads an id such as "5f0c6a1b2d3e4f50-4". */
struct message_id history_parse_id(struct str text);

#endif
