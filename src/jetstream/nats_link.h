/* nats_link.h - one connection to a NATS cluster that never blocks the event loop.
 *
 * libnats speaks the protocol, logs in and does TLS, but its calls block.  The link therefore makes
 * those calls on a thread of its own.  The loop's thread only queues messages and receives
 * callbacks.  Whenever the connection ends, the link connects to the next server of its list.
 *
 * The link sends nothing twice, and does not restore subscriptions.  After the callback down(), any
 * message that was sent before may or may not have arrived.  After each up(), the caller must
 * subscribe again with nats_link_listen().
 *
 * libnats is loaded with dlopen() in nats_link_check(), so a broker with another engine neither
 * needs the library nor pays for it.  Call all functions of a link on the loop's thread. */
#ifndef SERVER_JETSTREAM_NATS_LINK_H
#define SERVER_JETSTREAM_NATS_LINK_H

#include "base/buf.h"
#include "io/loop.h"

/* A slot is a number, chosen by the caller, that holds one NATS subscription. */
enum { NATS_SERVERS_MAX = 32, NATS_SLOTS_MAX = 1 << 16 };
/* refused() reports this text before a connection ends because it has too many subscriptions. */
#define NATS_TOO_MANY_SUBSCRIPTIONS "maximum subscriptions exceeded"

/* The NATS headers that the broker writes or reads: X(name of the constant, name on the wire). */
#define NATS_HEADERS(X)                                                                            \
    X(EXPECTED, "Nats-Expected-Last-Subject-Sequence")                                             \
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

/* A message to or from NATS.  An empty text means that the field or header is absent.  Only `data`
 * may contain a zero byte. */
struct nats_message {
    struct str subject, reply, data;
    struct str header[NATS_HEADER_COUNT];
};

/* No string or callback may be NULL, and all strings must outlive the link. */
struct nats_link_config {
    /* The values of the broker's settings `nats`, `nats-user`, `nats-password` and so on.  An empty
     * string means that the setting is not given.  `servers` is a comma-separated list of URLs. */
    const char *servers, *user, *password, *credentials, *ca, *cert, *key;
    const char *name; /* the name of this client, as the servers show it to operators */
    /* A subject without subscribers.  The link sends a request to it to make libnats flush its
     * buffer. */
    const char *flush_subject;

    /* The callbacks run on the loop's thread, and their arguments are valid only during the call.
     *
     * up() reports a new connection.  `server` is "host:port", without any password, and
     * `payload_bytes_max` is that server's max_payload. */
    void (*up)(void *ctx, struct str server, size_t payload_bytes_max);
    /* Reports that the connection has ended, or that no server accepted a new one. */
    void (*down)(void *ctx, struct str why);
    /* Reports that the server refused an operation, such as the use of a forbidden subject. */
    void (*refused)(void *ctx, struct str why);
    /* Delivers a message that arrived for the subscription in `slot`. */
    void (*message)(void *ctx, uint32_t slot, const struct nats_message *m);
    void *ctx;
};

struct nats_link;

/* Loads libnats.  Returns INVALID if the library is missing or the program was built without it;
 * `problem` then names the package to install. */
MUST_USE enum err nats_link_check(struct buf *problem);
/* Creates a link, with a copy of *config, and starts to connect in the background; up() or down()
 * reports the outcome.  Never returns NULL.  nats_link_check() must have succeeded.  A process may
 * have only one link, because libnats has process-wide threads.
 *
 * The function does not validate `servers`, so check each URL with nats_url_problem() first.  URLs
 * after the first NATS_SERVERS_MAX are ignored. */
struct nats_link *nats_link_new(struct loop *loop, const struct nats_link_config *config);
/* Sends the messages that are still queued if the link is up, closes the connection and frees the
 * link.  This call blocks, but for a few seconds at most.  No callback runs during the call or
 * after it.  Do not call it from a callback of the link, or with NULL. */
void nats_link_free(struct nats_link *l);

/* Queues a copy of the message; nats_link_flush() says when it is sent.  Messages and
 * nats_link_listen() calls take effect in the order in which they were queued; while the link is
 * down, both are dropped.  The queue has no limit, so callers must limit how much they send without
 * a reply. */
void nats_link_send(struct nats_link *l, const struct nats_message *m);
/* Queues a subscription to `subject`, which replaces the previous subscription in `slot`.  An empty
 * subject only unsubscribes.  Incoming messages are dropped while 64 MiB of them wait for the
 * loop. */
void nats_link_listen(struct nats_link *l, uint32_t slot, struct str subject);
/* Does the same for a member of a queue group.  Of the group's subscriptions that match a message,
 * only one receives it. */
void nats_link_listen_in_group(struct nats_link *l, uint32_t slot, struct str subject,
                               struct str group);
/* If `batch_ms` is 0, hands the queue to the link's thread at once; messages that are queued later
 * wait for the next call.  With a larger value, a timer hands over the queue and delivers incoming
 * messages at that interval, which saves most thread wake-ups.  The timer needs no further calls,
 * and runs until a call with 0 stops it. */
void nats_link_flush(struct nats_link *l, uint32_t batch_ms);

/* Checks one URL of `servers`.  Returns NULL if the URL is valid, or else a text that says what is
 * wrong.  Sets *shown to the "host:port" part of `url`, without the login, for use in messages. */
const char *nats_url_problem(struct str url, struct str *shown);

#endif
