/* nats_link.h - one connection to a NATS cluster, for the loop's thread, which never waits for it.
 *
 * libnats speaks the protocol, logs in and does TLS.  Its calls block, so a thread of the link
 * makes them, and connects to the next server whenever the connection ends.  Nothing is sent twice
 * and no subscription survives: what was sent before down() may or may not have arrived.
 *
 * The library is loaded when a link is made, so a broker with another engine pays nothing for it.
 */
#ifndef SERVER_JETSTREAM_NATS_LINK_H
#define SERVER_JETSTREAM_NATS_LINK_H

#include "base/buf.h"
#include "io/loop.h"

enum { NATS_SERVERS_MAX = 32, NATS_SLOTS_MAX = 66 };

/* The headers that the broker writes or reads. */
#define NATS_HEADERS(X)                                                                            \
    X(ID, "Nats-Msg-Id")                                                                           \
    X(ORIGIN, "Hearsay")                                                                           \
    X(STORED, "Hearsay-Headers")                                                                   \
    X(SUBJECT, "Nats-Subject")                                                                     \
    X(SEQUENCE, "Nats-Sequence")                                                                   \
    X(TIME, "Nats-Time-Stamp")                                                                     \
    X(SOURCE, "Nats-Stream-Source")                                                                \
    X(STATUS, "Status")
enum nats_header {
#define X(name, text) NATS_HEADER_##name,
    NATS_HEADERS(X)
#undef X
        NATS_HEADER_COUNT
};
extern const char *const nats_header_name[NATS_HEADER_COUNT];

/* What is empty is not there.  Only `data` may contain a zero byte. */
struct nats_message {
    struct str subject, reply, data;
    struct str header[NATS_HEADER_COUNT];
};

struct nats_link_config {
    /* Borrowed while the link lives; empty: not given.  `servers` has commas between them. */
    const char *servers, *user, *password, *credentials, *ca, *cert, *key;
    const char *name;          /* of this client, for the servers' operators */
    const char *flush_subject; /* a subject that nobody subscribes to */

    /* On the loop's thread.  A server is "host:port", without a password. */
    void (*up)(void *ctx, struct str server, size_t payload_bytes_max);
    /* The connection ended, or none of the servers took a new one. */
    void (*down)(void *ctx, struct str why);
    /* The server refused something, such as a subject that this user may not use. */
    void (*refused)(void *ctx, struct str why);
    void (*message)(void *ctx, uint32_t slot, const struct nats_message *m);
    void *ctx;
};

struct nats_link;

/* Is libnats there?  INVALID: `problem` names the package. */
MUST_USE enum err nats_link_check(struct buf *problem);
/* After nats_link_check().  One for each process: libnats has threads of its own. */
struct nats_link *nats_link_new(struct loop *loop, const struct nats_link_config *config);
/* Sends what is left, and waits some seconds at most. */
void nats_link_free(struct nats_link *l);

/* These two are carried out in their order, at the next nats_link_flush(), and dropped unless the
 * link is up.  Callers bound how much they send without an answer. */
void nats_link_send(struct nats_link *l, const struct nats_message *m);
/* In the place of what this slot subscribed to before; empty: nothing.  Messages are dropped while
 * the loop is 64 MiB behind. */
void nats_link_listen(struct nats_link *l, uint32_t slot, struct str subject);
/* `batch_ms` above 0: until the next call, messages go both ways at this interval instead of at
 * once, which saves most wake-ups. */
void nats_link_flush(struct nats_link *l, uint32_t batch_ms);

/* NULL, or what is wrong with this item of `servers`.  *shown: its "host:port". */
const char *nats_url_problem(struct str url, struct str *shown);

#endif
