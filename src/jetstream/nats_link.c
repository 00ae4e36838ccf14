/* nats_link.c - the threads and buffers behind nats_link.h.
 *
 * Three threads meet here: the loop's thread, the link's own thread, which connects and sends, and
 * the thread on which libnats calls back.  They exchange serialised records through two shared
 * buffers, `out` and `in`, under one lock:
 *
 *     loop:     writing --> out --> sending    link's thread
 *     libnats:               in --> reading    loop
 *
 * The receiving side takes everything that waits at once, by swapping buffers.  So passing a
 * message needs no allocation, and a whole batch needs only one wake-up.
 *
 * Connections are numbered, and a batch is submitted only if the connection for which the loop
 * wrote it is still the current one.  Otherwise a message that the loop has given up on could leave
 * on the next connection, after newer messages. */
#include "jetstream/nats_link.h"

#ifndef HAS_LIBNATS /* normally defined by the Makefile */
#define HAS_LIBNATS __has_include(<nats/nats.h>)
#endif

void
nats_link_listen(struct nats_link *l, uint32_t slot, struct str subject)
{
    nats_link_listen_in_group(l, slot, subject, STR(""));
}

#if !HAS_LIBNATS

enum err
nats_link_check(struct buf *problem)
{
    buf_sayf(problem, "engine = jetstream needs libnats, and this program was built without it: "
                      "install the package libnats-dev (tools/setup --nats), then run make again");
    return ERR_INVALID;
}

struct nats_link *
nats_link_new(struct loop *loop, const struct nats_link_config *config)
{
    (void)loop, (void)config;
    CHECK(!"nats: a link without libnats");
    return NULL;
}

void
nats_link_free(struct nats_link *l)
{
    (void)l;
}

void
nats_link_send(struct nats_link *l, const struct nats_message *m)
{
    (void)l, (void)m;
}

void
nats_link_listen_in_group(struct nats_link *l, uint32_t slot, struct str subject, struct str group)
{
    (void)l, (void)slot, (void)subject, (void)group;
}

void
nats_link_flush(struct nats_link *l, uint32_t batch_ms)
{
    (void)l, (void)batch_ms;
}

#else

#include "base/mem.h"
#include "io/clock.h"
#include "io/entropy.h"

#include <dlfcn.h>
#include <nats/nats.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#define TEXT_OF(number) #number
#define LIBRARY_OF(major, minor) "libnats.so." TEXT_OF(major) "." TEXT_OF(minor)
#define LIBRARY LIBRARY_OF(NATS_VERSION_MAJOR, NATS_VERSION_MINOR)

enum {
    CONNECT_MS = 2000,
    /* The pause after all servers have been tried.  It doubles each time, up to RETRY_MS_MAX. */
    RETRY_MS     = 250,
    RETRY_MS_MAX = 2000,
    PING_MS      = 1000,
    /* After this many unanswered pings the server counts as hung, and the link tries the next
     * one. */
    PINGS_MAX         = 3,
    WRITE_MS          = 3000,
    CLOSE_MS          = 1000,
    IN_BYTES_MAX      = 64 << 20, /* above this, incoming messages are dropped */
    IDLE_BUFFER_BYTES = 1 << 20,  /* an empty buffer that is larger than this is freed */
    TURN_RECORDS      = 512,      /* handled in one turn, so that clients are served too */
    WHY_BYTES         = 400,
    LOCK_SPINS        = 50,
};

/* Pointers to the functions of libnats, which nats_link_check() fills in. */
static struct {
#define FUNCTION(name) typeof(&(name)) name; /* NOLINT(bugprone-macro-parentheses): a field */
#include "jetstream/libnats.def"
#undef FUNCTION
} libnats;

enum record_kind { RECORD_MESSAGE, RECORD_LISTEN, RECORD_UP, RECORD_DOWN, RECORD_REFUSED };
enum { TEXTS = 3 + NATS_HEADER_COUNT };

/* The header of a record in a buffer.  The subject, the reply subject, the data and the NATS
 * headers follow it, each with a terminating zero byte. */
struct record {
    enum record_kind kind;
    uint32_t         number; /* the slot; for RECORD_UP, the number of the connection */
    uint32_t         payload_bytes_max;
    uint32_t         bytes[TEXTS];
};

struct slot {
    struct nats_link *link;
    natsSubscription *sub;
};

struct nats_link {
    struct nats_link_config config;
    struct loop_waker      *waker;
    pthread_t               thread;

    /* Used only by the loop's thread. */
    struct loop      *loop;
    struct loop_timer batch_timer;
    uint32_t          batch_ms;
    struct buf        writing, reading;
    uint32_t          current_number; /* the connection that the loop knows to be up; 0 if none */

    /* Used only by the link's thread. */
    struct buf  sending;
    struct slot slot[NATS_SLOTS_MAX];
    uint32_t    slot_count; /* the slots that have been initialised */
    struct str  server[NATS_SERVERS_MAX];
    uint32_t    server_count, server_next;

    /* Shared, and protected by `lock`. */
    pthread_mutex_t lock;
    pthread_cond_t  changed;
    struct buf      out, in;
    natsConnection *conn;
    uint32_t        number; /* the number of `conn` */
    bool            has_ended, stop_requested;
    /* Only the loop writes this member, so the loop may read it without the lock. */
    bool is_batching;
};

/* ---- records ---- */

static void
put_record(struct buf *to, struct record r, const struct nats_message *m)
{
    struct str text[TEXTS] = {m->subject, m->reply, m->data};
    size_t     bytes       = sizeof r;
    uint8_t   *at;
    memcpy(text + 3, m->header, sizeof m->header);
    for (int i = 0; i < TEXTS; i++) {
        r.bytes[i] = (uint32_t)text[i].n;
        bytes += text[i].n + 1;
    }
    CHECK(buf_room(to, bytes, &at) == ERR_OK);
    str_copy(&at, (struct str){(const uint8_t *)&r, sizeof r});
    for (int i = 0; i < TEXTS; i++) {
        str_copy(&at, text[i]);
        *at++ = '\0';
    }
    buf_grew(to, bytes);
}

/* Decodes the record at the front of `from` without consuming it, and returns its size in bytes.
 * The texts of *m point into the buffer. */
static size_t
get_record(const struct buf *from, struct record *r, struct nats_message *m)
{
    const uint8_t *begin = buf_str(from).p, *at = begin + sizeof *r;
    struct str     text[TEXTS];
    memcpy(r, begin, sizeof *r);
    for (int i = 0; i < TEXTS; i++) {
        text[i] = (struct str){at, r->bytes[i]};
        at += r->bytes[i] + 1;
    }
    *m = (struct nats_message){.subject = text[0], .reply = text[1], .data = text[2]};
    memcpy(m->header, text + 3, sizeof m->header);
    return (size_t)(at - begin);
}

static const char *
text_of(struct str terminated)
{
    return terminated.n > 0 ? (const char *)terminated.p : NULL;
}

/* Moves the contents of `full` to `empty` by exchanging the two buffers. */
static void
swap_buffers(struct buf *empty, struct buf *full)
{
    if (empty->cap > IDLE_BUFFER_BYTES)
        buf_clear_free(empty);
    struct buf was = *empty;
    *empty         = *full;
    *full          = was;
}

/* Queues a record for the loop's thread.  RECORD_UP and RECORD_DOWN are never dropped. */
static void
post_to_loop(struct nats_link *l, struct record r, const struct nats_message *m)
{
    pthread_mutex_lock(&l->lock);
    bool wakes = l->in.n == 0 && !l->is_batching;
    if (l->in.n < IN_BYTES_MAX || r.kind == RECORD_UP || r.kind == RECORD_DOWN)
        put_record(&l->in, r, m);
    if (wakes && !l->stop_requested)
        loop_wake(l->waker);
    pthread_mutex_unlock(&l->lock);
}

static void
post_reason(struct nats_link *l, enum record_kind kind, const char *why)
{
    post_to_loop(l, (struct record){.kind = kind}, &(struct nats_message){.data = str_of(why)});
}

/* ---- on the threads of libnats ---- */

static void
on_message(natsConnection *conn, natsSubscription *sub, natsMsg *msg, void *ctx)
{
    const struct slot  *slot = ctx;
    struct nats_message m    = {.subject = str_of(libnats.natsMsg_GetSubject(msg)),
                                .data    = {(const uint8_t *)libnats.natsMsg_GetData(msg),
                                            (size_t)libnats.natsMsg_GetDataLength(msg)}};
    (void)conn, (void)sub;
    for (int i = 0; i < NATS_HEADER_COUNT; i++) {
        const char **value = NULL;
        int          count = 0;
        /* A publisher may use the same header names as the server.  The server adds its own headers
         * last, so the last value is the one to trust. */
        if (libnats.natsMsgHeader_Values(msg, nats_header_name[i], &value, &count) == NATS_OK &&
            count > 0 && value[count - 1])
            m.header[i] = str_of(value[count - 1]);
        free((void *)value);
    }
    post_to_loop(slot->link,
                 (struct record){RECORD_MESSAGE, .number = (uint32_t)(slot - slot->link->slot)},
                 &m);
    libnats.natsMsg_Destroy(msg);
}

static void
on_error(natsConnection *conn, natsSubscription *sub, natsStatus status, void *ctx)
{
    const char *why = NULL;
    (void)sub;
    if (status == NATS_SLOW_CONSUMER) /* the engine reads dropped messages again from the streams */
        return;
    libnats.natsConnection_GetLastError(conn, &why);
    post_reason(ctx, RECORD_REFUSED, why && *why ? why : libnats.natsStatus_GetText(status));
}

static void
on_closed(natsConnection *conn, void *ctx)
{
    struct nats_link *l = ctx;
    pthread_mutex_lock(&l->lock);
    l->has_ended |= conn == l->conn;
    pthread_cond_signal(&l->changed);
    pthread_mutex_unlock(&l->lock);
}

/* ---- on the link's thread ---- */

static natsStatus
set_login(natsOptions *o, const struct nats_link_config *c, bool wants_tls)
{
    natsStatus s = NATS_OK;
    if (*c->user)
        s = libnats.natsOptions_SetUserInfo(o, c->user, c->password);
    if (s == NATS_OK && *c->credentials)
        s = libnats.natsOptions_SetUserCredentialsFromFiles(o, c->credentials, NULL);
    if (s == NATS_OK && (wants_tls || *c->ca || *c->cert))
        s = libnats.natsOptions_SetSecure(o, true);
    if (s == NATS_OK && *c->ca)
        s = libnats.natsOptions_LoadCATrustedCertificates(o, c->ca);
    if (s == NATS_OK && *c->cert)
        s = libnats.natsOptions_LoadCertificatesChain(o, c->cert, *c->key ? c->key : c->cert);
    return s;
}

/* Returns the last error text of libnats, without the source location at its beginning. */
static const char *
last_reason(natsStatus status)
{
    const char *why = libnats.nats_GetLastError(NULL), *behind = why ? strstr(why, "): ") : NULL;
    return behind ? behind + sizeof "):" : why && *why ? why : libnats.natsStatus_GetText(status);
}

/* The credentials and certificates are read on each attempt, so renewing them needs no restart. */
static natsStatus
connect_to_server(struct nats_link *l, struct str url, natsConnection **conn)
{
    natsOptions *o    = NULL;
    char        *text = mem_new(url.n + 1);
    memcpy(text, url.p, url.n);
    natsStatus s = libnats.natsOptions_Create(&o);
    if (s == NATS_OK) {
        libnats.natsOptions_SetName(o, l->config.name);
        libnats.natsOptions_SetAllowReconnect(o, false);
        libnats.natsOptions_SetTimeout(o, CONNECT_MS);
        libnats.natsOptions_SetPingInterval(o, PING_MS);
        libnats.natsOptions_SetMaxPingsOut(o, PINGS_MAX);
        libnats.natsOptions_SetWriteDeadline(o, WRITE_MS);
        /* One delivery thread for all subscriptions keeps their messages in order. */
        libnats.natsOptions_UseGlobalMessageDelivery(o, true);
        libnats.natsOptions_SetClosedCB(o, on_closed, l);
        libnats.natsOptions_SetErrorHandler(o, on_error, l);
        s = libnats.natsOptions_SetURL(o, text);
    }
    if (s == NATS_OK)
        s = set_login(o, &l->config, str_starts(url, STR("tls://")));
    if (s == NATS_OK)
        s = libnats.natsConnection_Connect(conn, o);
    libnats.natsOptions_Destroy(o);
    mem_free(text);
    return s;
}

static bool
is_stopping(struct nats_link *l)
{
    pthread_mutex_lock(&l->lock);
    bool stop_requested = l->stop_requested;
    pthread_mutex_unlock(&l->lock);
    return stop_requested;
}

/* Tries each server once, and returns the first connection.  If all fail, reports RECORD_DOWN and
 * returns NULL.  The report prefers the error of a server that answered, which says more than that
 * of a server that is unreachable. */
static natsConnection *
connect_to_any(struct nats_link *l, struct str *server)
{
    char why[WHY_BYTES] = "no server is reachable: start one, or check the option nats";
    for (uint32_t i = 0; i < l->server_count && !is_stopping(l); i++) {
        natsConnection *conn = NULL;
        struct str      url  = l->server[l->server_next++ % l->server_count];
        (void)nats_url_problem(url, server);
        natsStatus s = connect_to_server(l, url, &conn);
        if (s == NATS_OK)
            return conn;
        if (s == NATS_CONNECTION_AUTH_FAILED || s == NATS_NOT_PERMITTED)
            snprintf(why, sizeof why,
                     "%.*s refuses the login: check nats-user, nats-password and nats-credentials",
                     STR_ARG(*server));
        else if (s != NATS_NO_SERVER && s != NATS_TIMEOUT)
            snprintf(why, sizeof why,
                     "no connection with %.*s (%.200s): check the options nats, nats-ca, nats-cert "
                     "and nats-credentials",
                     STR_ARG(*server), last_reason(s));
    }
    post_reason(l, RECORD_DOWN, why);
    return NULL;
}

static natsStatus
publish_message(natsConnection *conn, const struct nats_message *m)
{
    natsMsg   *msg = NULL;
    natsStatus s   = libnats.natsMsg_Create(&msg, text_of(m->subject), text_of(m->reply),
                                            (const char *)m->data.p, (int)m->data.n);
    for (int i = 0; i < NATS_HEADER_COUNT && s == NATS_OK; i++)
        if (m->header[i].n > 0)
            s = libnats.natsMsgHeader_Set(msg, nats_header_name[i], text_of(m->header[i]));
    if (s == NATS_OK)
        s = libnats.natsConnection_PublishMsg(conn, msg);
    libnats.natsMsg_Destroy(msg);
    return s;
}

/* `m` has the subject, and the queue group as its data. */
static natsStatus
subscribe_slot(struct nats_link *l, natsConnection *conn, uint32_t index,
               const struct nats_message *m)
{
    struct slot *slot = &l->slot[index];
    while (l->slot_count <= index)
        l->slot[l->slot_count++].link = l;
    libnats.natsSubscription_Destroy(slot->sub);
    slot->sub = NULL;
    if (m->subject.n == 0)
        return NATS_OK;
    if (m->data.n > 0)
        return libnats.natsConnection_QueueSubscribe(&slot->sub, conn, text_of(m->subject),
                                                     text_of(m->data), on_message, slot);
    return libnats.natsConnection_Subscribe(&slot->sub, conn, text_of(m->subject), on_message,
                                            slot);
}

/* Sends the records in l->sending.  Returns false if the connection has broken.
 *
 * libnats holds publishes back for a millisecond in order to send more at once, but it sends a
 * request, and everything before it, immediately.  So each batch ends with a request to a subject
 * without subscribers, and the link does not wait for the reply. */
static bool
send_batch(struct nats_link *l, natsConnection *conn)
{
    natsStatus s = NATS_OK;
    while (l->sending.n > 0 && (s == NATS_OK || s == NATS_MAX_PAYLOAD)) {
        struct record       r;
        struct nats_message m;
        size_t              bytes = get_record(&l->sending, &r, &m);
        s                         = r.kind == RECORD_LISTEN ? subscribe_slot(l, conn, r.number, &m)
                                                            : publish_message(conn, &m);
        buf_consume(&l->sending, bytes);
    }
    buf_reset(&l->sending);
    if (s != NATS_OK && s != NATS_MAX_PAYLOAD)
        return false;
    natsMsg *answer = NULL;
    s = libnats.natsConnection_Request(&answer, conn, l->config.flush_subject, "", 0, 0);
    libnats.natsMsg_Destroy(answer);
    return s == NATS_OK || s == NATS_TIMEOUT || s == NATS_NO_RESPONDERS;
}

/* Sends the loop's batches until the connection ends or the link stops, and then closes the
 * connection. */
static void
serve_connection(struct nats_link *l, natsConnection *conn, struct str server)
{
    char why[WHY_BYTES];
    pthread_mutex_lock(&l->lock);
    l->conn      = conn;
    l->has_ended = false;
    buf_reset(&l->out);
    struct record up = {RECORD_UP, .number = ++l->number};
    pthread_mutex_unlock(&l->lock);
    up.payload_bytes_max = (uint32_t)libnats.natsConnection_GetMaxPayload(conn);
    post_to_loop(l, up, &(struct nats_message){.data = server});

    for (bool is_continued = true; is_continued;) {
        pthread_mutex_lock(&l->lock);
        while (l->out.n == 0 && !l->has_ended && !l->stop_requested)
            pthread_cond_wait(&l->changed, &l->lock);
        is_continued = l->out.n > 0 && !l->has_ended;
        if (is_continued)
            swap_buffers(&l->sending, &l->out);
        pthread_mutex_unlock(&l->lock);
        is_continued = is_continued && send_batch(l, conn);
    }
    if (is_stopping(l))
        libnats.natsConnection_FlushTimeout(conn, CLOSE_MS);
    const char *error = NULL;
    libnats.natsConnection_GetLastError(conn, &error);
    if (error && strstr(error, NATS_TOO_MANY_SUBSCRIPTIONS))
        post_reason(l, RECORD_REFUSED, NATS_TOO_MANY_SUBSCRIPTIONS);
    snprintf(why, sizeof why, "the connection with %.*s ended; the broker tries the next server",
             STR_ARG(server));
    post_reason(l, RECORD_DOWN, why);

    pthread_mutex_lock(&l->lock);
    l->conn = NULL;
    pthread_mutex_unlock(&l->lock);
    libnats.natsConnection_Close(conn);
    for (uint32_t i = 0; i < l->slot_count; i++)
        subscribe_slot(l, conn, i, &(struct nats_message){0});
    libnats.natsConnection_Destroy(conn);
}

static void
sleep_unless_stopping(struct nats_link *l, uint64_t ms)
{
    uint64_t              end_us = mono_us_now() + ms * 1000;
    const struct timespec end    = {(time_t)(end_us / 1000000), (long)(end_us % 1000000 * 1000)};
    pthread_mutex_lock(&l->lock);
    while (!l->stop_requested && pthread_cond_timedwait(&l->changed, &l->lock, &end) == 0)
        continue;
    pthread_mutex_unlock(&l->lock);
}

/* libnats frees each message on a thread of its own, which it starts in nats_Open() and wakes for
 * every message.  That thread inherits SCHED_BATCH from this call, so it does not preempt others
 * when it is woken, and frees many messages at a time. */
static void
open_library(void)
{
    struct sched_param before, none = {0};
    int                policy;
    bool               is_lowered = pthread_getschedparam(pthread_self(), &policy, &before) == 0 &&
                      policy == SCHED_OTHER &&
                      pthread_setschedparam(pthread_self(), SCHED_BATCH, &none) == 0;
    libnats.nats_Open(LOCK_SPINS);
    if (is_lowered)
        pthread_setschedparam(pthread_self(), policy, &before);
}

static void *
run_link_thread(void *ctx)
{
    struct nats_link *l        = ctx;
    uint64_t          retry_ms = RETRY_MS;
    open_library();
    while (!is_stopping(l)) {
        struct str      server;
        natsConnection *conn  = connect_to_any(l, &server);
        struct mono     began = mono_now();
        if (conn)
            serve_connection(l, conn, server);
        if (mono_since(mono_now(), began) > RETRY_MS_MAX) {
            retry_ms = RETRY_MS;
            continue;
        }
        sleep_unless_stopping(l, retry_ms);
        retry_ms = retry_ms < RETRY_MS_MAX ? 2 * retry_ms : retry_ms;
    }
    libnats.nats_ReleaseThreadMemory();
    libnats.nats_CloseAndWait(0); /* no callback runs after this */
    /* Unless libnats 3.4 is open when the process exits, it frees a list that OpenSSL then frees a
     * second time. */
    libnats.nats_Open(LOCK_SPINS);
    return NULL;
}

/* ---- on the loop's thread ---- */

static void
dispatch_record(struct nats_link *l, const struct record *r, const struct nats_message *m)
{
    const struct nats_link_config *c = &l->config;
    switch (r->kind) {
    case RECORD_MESSAGE:
        c->message(c->ctx, r->number, m);
        return;
    case RECORD_UP:
        l->current_number = r->number;
        c->up(c->ctx, m->data, r->payload_bytes_max);
        return;
    case RECORD_DOWN:
        l->current_number = 0;
        buf_reset(&l->writing);
        c->down(c->ctx, m->data);
        return;
    case RECORD_REFUSED:
        c->refused(c->ctx, m->data);
        return;
    case RECORD_LISTEN:
        return;
    }
}

static void
on_wake(void *ctx)
{
    struct nats_link *l = ctx;
    /* While old records remain, `in` may fill without a wake-up, so this function must run
     * again. */
    bool has_more = l->reading.n > 0;
    if (!has_more) {
        pthread_mutex_lock(&l->lock);
        swap_buffers(&l->reading, &l->in);
        pthread_mutex_unlock(&l->lock);
    }
    for (int i = 0; i < TURN_RECORDS && l->reading.n > 0; i++) {
        struct record       r;
        struct nats_message m;
        size_t              bytes = get_record(&l->reading, &r, &m);
        dispatch_record(l, &r, &m);
        buf_consume(&l->reading, bytes);
    }
    if (has_more || l->reading.n > 0)
        loop_wake(l->waker);
}

void
nats_link_send(struct nats_link *l, const struct nats_message *m)
{
    if (l->current_number != 0)
        put_record(&l->writing, (struct record){.kind = RECORD_MESSAGE}, m);
}

void
nats_link_listen_in_group(struct nats_link *l, uint32_t slot, struct str subject, struct str group)
{
    CHECK(slot < NATS_SLOTS_MAX);
    if (l->current_number != 0)
        put_record(&l->writing, (struct record){RECORD_LISTEN, .number = slot},
                   &(struct nats_message){.subject = subject, .data = group});
}

/* Passes the queued records to the link's thread, or drops them if their connection has ended. */
static void
submit_batch(struct nats_link *l)
{
    if (l->writing.n == 0)
        return;
    pthread_mutex_lock(&l->lock);
    if (l->conn && l->number == l->current_number && l->out.n == 0)
        swap_buffers(&l->out, &l->writing);
    else if (l->conn && l->number == l->current_number)
        CHECK(buf_add(&l->out, buf_str(&l->writing)) == ERR_OK);
    pthread_mutex_unlock(&l->lock);
    pthread_cond_signal(&l->changed);
    buf_reset(&l->writing);
}

static void
on_batch_timer(void *ctx)
{
    struct nats_link *l = ctx;
    submit_batch(l);
    loop_timer_set(l->loop, &l->batch_timer, mono_after(loop_now(l->loop), l->batch_ms));
    on_wake(l);
}

void
nats_link_flush(struct nats_link *l, uint32_t batch_ms)
{
    bool is_batching = batch_ms > 0;
    l->batch_ms      = batch_ms;
    if (!is_batching || l->writing.n > IDLE_BUFFER_BYTES / 2)
        submit_batch(l);
    if (is_batching == l->is_batching)
        return;
    pthread_mutex_lock(&l->lock);
    l->is_batching = is_batching;
    if (l->in.n > 0)
        loop_wake(l->waker);
    pthread_mutex_unlock(&l->lock);
    loop_timer_set(l->loop, &l->batch_timer,
                   is_batching ? mono_after(loop_now(l->loop), batch_ms) : MONO_NEVER);
}

enum err
nats_link_check(struct buf *problem)
{
    static void *library;
    if (!library)
        library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    bool is_whole = library;
#define FUNCTION(name)                                                                             \
    void *name##_at = library ? dlsym(library, #name) : NULL;                                      \
    is_whole        = is_whole && name##_at;                                                       \
    if (!libnats.name)                                                                             \
        memcpy(&libnats.name, &name##_at, sizeof name##_at);
#include "jetstream/libnats.def"
#undef FUNCTION
    if (!is_whole)
        buf_sayf(problem, "engine = jetstream needs " LIBRARY ", which cannot be loaded: install "
                          "the package libnats-dev (tools/setup --nats)");
    return is_whole ? ERR_OK : ERR_INVALID;
}

struct nats_link *
nats_link_new(struct loop *loop, const struct nats_link_config *config)
{
    struct nats_link *l     = mem_new(sizeof *l);
    struct str        list  = str_of(config->servers);
    struct buf *const all[] = {&l->writing, &l->reading, &l->sending, &l->out, &l->in, NULL};
    sigset_t          every, before;
    l->config      = *config;
    l->loop        = loop;
    l->batch_timer = (struct loop_timer){.fire = on_batch_timer, .ctx = l};
    l->waker       = loop_waker_new(loop, on_wake, l);
    for (int i = 0; all[i]; i++)
        buf_init(all[i], 0);
    while (l->server_count < NATS_SERVERS_MAX && str_next_item(&list, &l->server[l->server_count]))
        l->server_count++;
    /* A random start spreads the brokers over the servers. */
    l->server_next = (uint32_t)entropy_u64();
    pthread_mutex_init(&l->lock, NULL);
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&l->changed, &monotonic);
    pthread_condattr_destroy(&monotonic);

    /* The threads of libnats inherit this mask, so no signal interrupts their system calls. */
    sigfillset(&every);
    pthread_sigmask(SIG_SETMASK, &every, &before);
    CHECK(pthread_create(&l->thread, NULL, run_link_thread, l) == 0);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_setname_np(l->thread, "nats");
    return l;
}

void
nats_link_free(struct nats_link *l)
{
    struct buf *const all[] = {&l->writing, &l->reading, &l->sending, &l->out, &l->in, NULL};
    nats_link_flush(l, 0);
    pthread_mutex_lock(&l->lock);
    l->stop_requested = true;
    pthread_cond_signal(&l->changed);
    pthread_mutex_unlock(&l->lock);
    pthread_join(l->thread, NULL);
    loop_waker_free(l->waker);
    for (int i = 0; all[i]; i++)
        buf_fini(all[i]);
    pthread_cond_destroy(&l->changed);
    pthread_mutex_destroy(&l->lock);
    mem_free(l);
}

#endif
