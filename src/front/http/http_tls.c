/* http_tls.c - the front for a client that starts a TLS handshake with a broker without TLS.
 *
 * Closing the connection would give the user no hint.  This front answers in plain HTTP instead.
 * The client's TLS library then reports a wrong version, or that the answer is not TLS, which
 * points to the mistake. */
#include "front/http/http.h"

#include "front/refusal.h"

static enum err
front_bytes(struct conn *c, struct str s)
{
    (void)s;
    conn_report_refusal(c, &(struct refusal){.kind = REFUSAL_CONNECTION, .code = "tls_unavailable"},
                        "it speaks TLS, but the broker has no certificate; switch TLS off in the "
                        "client, or set tls-cert");
    conn_write(c, STR("HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\n"
                      "Connection: close\r\n\r\n"
                      "This port speaks HTTP without TLS: write http://, or give the broker a "
                      "certificate with the option tls-cert.\n"));
    return ERR_PROTO;
}

static enum err
front_resume(struct conn *c)
{
    (void)c;
    return ERR_OK;
}

static void
front_close(struct conn *c)
{
    (void)c;
}

const struct front front_tls = {
    .name     = "tls",
    .bytes    = front_bytes,
    .end      = conn_finish,
    .resume   = front_resume,
    .deadline = conn_finish,
    .close    = front_close,
};
