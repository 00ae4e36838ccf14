/* sock_tls.c - connects a sock to its TLS state (tls.h).
 *
 * Encrypted bytes cannot be withdrawn or reordered, so they wait in `flight`.  The sock encrypts at
 * most 64 KiB at a time, and encrypts more only when the socket has accepted those. */
#include "io/sock_private.h"

#include "base/trace.h"

enum {
    ENCRYPT_BYTES_MAX = 64 << 10,
    REFUSAL_MS        = 1000,
    LOG_EVERY_MS      = 60000,
};

void
sock_send_tls_output(struct sock *s)
{
    if (s->flight.n > 0 && !s->writing && sock_send_flight(s) && s->flight.n > 0)
        sock_begin_flight(s);
}

/* Allows one log line every `ms`, because refused brokers keep retrying.  If it returns
 * true, `from` holds the remote address. */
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

/* The sock's owner explains the failures of clients.  Others are logged at most once a minute,
 * except at the debug level. */
static void
log_tls_failure(const struct sock *s)
{
    struct loop *l = s->loop;
    char         from[ENDPOINT_TEXT_BYTES];
    const char  *remedy = tls_refuses_client(s->tls) ? tls_client_remedy(s->tls) : NULL;
    if (!remedy && tls_refuses_broker(s->tls)) {
        if (may_log(s, &l->key_told_again, LOG_EVERY_MS, from))
            tracef(TRACE_WARN,
                   "refused the key of the broker at %s: it is not that of this cluster; set the "
                   "same cluster-key at all brokers",
                   from);
        return;
    }
    if (s->events->tls_failed &&
        s->events->tls_failed(s->ctx, tls_problem(s->tls), remedy, tls_handshake_advice(s->tls)))
        return;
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
    s->tls_ended = true; /* OpenSSL's alert has told the other side why */
    sock_finish(s, REFUSAL_MS);
}

/* bytes() gets the plaintext of all records in one call, as it would without TLS. */
void
sock_receive_tls(struct sock *s, struct str bytes)
{
    struct buf *text      = &s->loop->text;
    bool        was_ready = tls_is_ready(s->tls);
    enum err    e         = tls_receive(s->tls, bytes, text, &s->flight);
    if (!was_ready && tls_is_ready(s->tls))
        sock_mark_dirty(s); /* output may have been waiting for the handshake */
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
    if (s->state == SOCK_DOOMED) /* without a route, sock_dial() fails at once */
        return;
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
sock_has_present_key(const struct sock *s, const struct tls_keys *keys)
{
    return sock_is_of_cluster(s) && tls_has_present_key(s->tls, keys);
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

/* A connection thread never touches the cached result, so only a new check waits for the task. */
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
sock_is_tls_settled(const struct sock *s)
{
    sock_wait_for_tls(s);
    return s->tls_ended || tls_is_ready(s->tls);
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
