/* A sock whose other side speaks TLS.  What is sealed waits in `flight`, since it cannot be taken
 * back, and in pieces: the rest is sealed when the socket has taken them. */
#include "io/sock_private.h"

#include "base/trace.h"

enum {
    ENCRYPT_BYTES_MAX = 64 << 10,
    REFUSAL_MS        = 1000,
    LOG_EVERY_MS      = 60000,
    CERT_LOG_EVERY_MS = 1000
};

void
sock_send_tls_output(struct sock *s)
{
    if (s->flight.n > 0 && !s->writing && sock_send_flight(s) && s->flight.n > 0)
        sock_begin_flight(s);
}

/* At most once in so much time: devices and brokers try again and again. */
static bool
may_log(const struct sock *s, struct mono *again, uint64_t ms, char from[ENDPOINT_TEXT_BYTES])
{
    struct mono     now = loop_now(s->loop);
    struct endpoint at;
    if (!mono_reached(now, *again))
        return false;
    *again = mono_after(now, ms);
    sock_remote(s, &at);
    endpoint_text(&at, from);
    return true;
}

/* Strangers who look for open ports are not told of each time. */
static void
log_tls_failure(const struct sock *s)
{
    struct loop *l = s->loop;
    char         from[ENDPOINT_TEXT_BYTES];
    if (tls_refuses_client(s->tls)) {
        if (may_log(s, &l->cert_told_again, CERT_LOG_EVERY_MS, from))
            tracef(TRACE_WARN, "refused the certificate of the client at %s: %s; %s", from,
                   tls_problem(s->tls), tls_client_remedy(s->tls));
        return;
    }
    if (tls_refuses_broker(s->tls)) {
        if (may_log(s, &l->key_told_again, LOG_EVERY_MS, from))
            tracef(TRACE_WARN,
                   "refused the key of the broker at %s: it is not that of this cluster; set the "
                   "same cluster-key at all brokers",
                   from);
        return;
    }
    bool is_due = mono_reached(loop_now(l), l->tls_told_again);
    tracef(is_due ? TRACE_INFO : TRACE_DEBUG, "a connection with TLS is closed: %s",
           tls_problem(s->tls));
    if (is_due)
        l->tls_told_again = mono_after(loop_now(l), LOG_EVERY_MS);
}

void
sock_refuse_tls(struct sock *s)
{
    sock_wait_for_tls(s);
    log_tls_failure(s);
    s->tls_ended = true; /* the other side was told why */
    sock_finish(s, REFUSAL_MS);
}

/* What it says comes in one piece, as it does without TLS. */
void
sock_receive_tls(struct sock *s, struct str bytes)
{
    struct buf *text      = &s->loop->text;
    bool        was_ready = tls_is_ready(s->tls);
    enum err    e         = tls_receive(s->tls, bytes, text, &s->flight);
    if (!was_ready && tls_is_ready(s->tls))
        sock_mark_dirty(s); /* what waited for this */
    sock_send_tls_output(s);
    if (text->n > 0 && s->state == SOCK_OPEN)
        s->events->bytes(s->ctx, buf_str(text));
    buf_reset(text);
    if (e == ERR_REFUSED && s->state == SOCK_OPEN && !s->ended)
        sock_on_end(s);
    if (e == ERR_PROTO)
        sock_refuse_tls(s);
}

void
sock_begin_tls(struct sock *s, const struct tls_keys *keys, struct str first)
{
    CHECK(!s->tls);
    s->tls = tls_new(keys);
    if (!sock_offload_handshake(s, first))
        sock_receive_tls(s, first);
}

void
sock_dial_tls(struct sock *s, const struct tls_keys *keys)
{
    CHECK(!s->tls && s->state == SOCK_DIALLING);
    s->tls = tls_new_link(keys);
}

bool
sock_is_of_cluster(const struct sock *s)
{
    if (s->tls)
        sock_wait_for_tls(s);
    return s->tls && tls_is_of_cluster(s->tls);
}

bool
sock_client_name(const struct sock *s, uint32_t i, struct buf *name)
{
    if (s->tls)
        sock_wait_for_tls(s);
    return s->tls && tls_client_name(s->tls, i, name);
}

bool
sock_client_is_checked(const struct sock *s, const struct tls_keys *keys)
{
    return !s->tls || tls_client_is_checked(s->tls, keys);
}

/* A connection thread never touches the remembered answer, so only a new check waits for it. */
int64_t
sock_client_until_s(const struct sock *s, const struct tls_keys *keys)
{
    if (!sock_client_is_checked(s, keys))
        sock_wait_for_tls(s);
    return s->tls ? tls_client_until_s(s->tls, keys) : TLS_NO_CERTIFICATE;
}

bool
sock_has_tls(const struct sock *s)
{
    return s->tls != NULL;
}

bool
sock_send_encrypted(struct sock *s, struct str bytes, size_t *taken)
{
    *taken = bytes.n < ENCRYPT_BYTES_MAX ? bytes.n : ENCRYPT_BYTES_MAX;
    if (tls_encrypt(s->tls, str_cut(bytes, 0, *taken), &s->flight) == ERR_OK)
        return sock_send_flight(s);
    sock_doom(s, ERR_PROTO);
    return false;
}

void
sock_end_tls(struct sock *s)
{
    s->tls_ended = true;
    tls_end(s->tls, &s->flight);
    sock_send_tls_output(s);
}
