/* services.h - what work groups, delayed messages, bridges and hooks need of an engine.
 *
 * These modules are the same code with both engines.  They keep their state in records, and use the
 * calls of the fronts (engine.h).  In addition, they read the log without a connection, send frames
 * to other brokers, and follow a coordinator.  All calls run on the loop's thread. */
#ifndef SERVER_SERVICES_H
#define SERVER_SERVICES_H

#include "core/types/types_release.h"
#include "front/partners.h"

/* A session that belongs to the broker itself.  It is used with pull(), stall() and unsubscribe()
 * of struct engine. */
struct own_session {
    struct subscribe_args args;
    uint64_t              ref; /* for next_ready() */
    /* The lsn at which `args` begins, which may save a search; 0: unknown. */
    uint64_t lsn_hint;
    /* The engine may replace a run of messages with one entry, whose `lost` is their number. */
    bool only_counts;
    /* The caller wants no more messages than this, so longer reads are wasted; 0: unknown. */
    uint16_t count_hint;
    /* Messages of different topics must come in the order of their publishing, even if the engine
     * has to wait for that. */
    bool keeps_order;
};

/* The brokers that take part in work groups.  All addresses are those for send_frame(). */
struct coordination {
    struct token token;        /* of the coordinator; epoch 0: there is none */
    bool         is_confirmed; /* the token is this process's, and no successor is known */
    bool         is_alone;     /* there is no other broker that could succeed this one */
    uint32_t     count;
    struct addr  reachable[PARTNERS_MAX]; /* including this broker */
    uint32_t     slow;                    /* a bit for each of `reachable` that has ILLNESS_SLOW */
};

struct fetch;

struct services {
    /* The broker's own publishes of one turn are stored together, or fail together.  Otherwise,
     * a record that relies on a message has to wait until that message is stored. */
    bool has_batches;

    /* Returns the new session, or 0 if the engine cannot open one now. */
    uint64_t (*open_session)(struct server *s, const struct own_session *wanted);
    /* Like server_cursor(). */
    bool (*cursor)(const struct server *s, uint64_t session, struct vector *cursor,
                   uint64_t *stamp);
    /* Have two sessions with the same filters read up to the same position? */
    bool (*are_level)(const struct server *s, uint64_t session, uint64_t other);

    /* These three read messages by their marks.  They are NULL if a session does that well enough.
     * fetch_open() copies the marks.  fetch_next() returns the messages in that order, and a gap
     * for each that is gone; *entry is valid until the next call for this fetch.  After BUSY, the
     * engine calls dispatch_on_session_ready() with `ref`. */
    struct fetch *(*fetch_open)(struct server *s, const struct mark *marks, uint32_t count,
                                uint64_t ref);
    enum err (*fetch_next)(struct fetch *f, struct entry *entry);
    void (*fetch_close)(struct fetch *f);

    /* Returns all brokers, including this one and those for which server_cluster() has no room.
     * The caller frees the array; its texts are borrowed like those of a view. */
    struct cluster_member *(*list_brokers)(const struct server *s, uint32_t *count);
    /* Returns the address under which such a broker gets and sends frames. */
    struct addr (*frame_address)(const struct cluster_member *m);
    /* Returns the listening address of a running broker that has not shown the release `needed`
     * or a later one, or NULL.  The embedded engine has no such function (sections/older.h). */
    const struct addr *(*find_older_broker)(const struct server *s, enum release_number needed);
    /* Returns the release of another process, with RELEASE_0_4_0 for all earlier ones as well. Only
     * an engine with partners has this function. */
    enum release_number (*find_release)(const struct server *s, uint64_t nonce);
    /* Sends a frame to another broker, which may never get it.  Returns false without a route. */
    bool (*send_frame)(struct server *s, const struct addr *to, struct str text);
    void (*coordination)(const struct server *s, struct coordination *out);
    /* Fills in *m and returns true if the process with this nonce is reachable and is not leaving.
     * `view` is the result of server_cluster(), which need not list all brokers. */
    bool (*find_process)(const struct server *s, const struct cluster_view *view, uint64_t nonce,
                         struct cluster_member *m);

    /* Can the engine store records at present? */
    bool (*can_store)(const struct server *s);
    /* Has this broker applied the record with this mark, or can it never get that record? */
    bool (*has_record)(const struct server *s, struct mark m);
    /* Implements server_has_removed() of front/take.h. */
    bool (*has_removed)(const struct server *s, struct mark m);
    /* Returns how far a message has come towards the nearer of the limits on age and size; at 100,
     * retention removes it.  The estimate takes all messages to be equally large.  `lsn` and
     * `age_ms` are 0 if they are unknown. */
    uint64_t (*retention_percent)(const struct server *s, struct mark m, uint64_t lsn,
                                  uint64_t age_ms);

    /* These implement server_partners() and server_knows_log_end().  They are NULL for an engine
     * whose brokers each have a log of their own. */
    const struct partners *(*partners)(const struct server *s);
    bool (*knows_log_end)(struct conn *c);
};

extern const struct services embedded_services;

const struct services *server_services(const struct server *s);

#endif
