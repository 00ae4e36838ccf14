#include "io/tls_client_cert.h"

#include "base/check.h"
#include "io/clock.h"

#include <openssl/err.h>
#include <string.h>

/* The data in a session is an int64_t, the time at which the verification expires, followed by the
 * intermediate certificates in DER format.  A ticket holds less than 64 KiB, so certificates beyond
 * this size are left out; such a client has to connect again after a reload. */
enum { RECORD_BYTES_MAX = 16 << 10 };

static int lists_index = -1; /* index of the revocation lists in the ex_data of an SSL_CTX */

static int64_t
wall_now_s(void)
{
    return (int64_t)(wall_now().ms / 1000);
}

/* Verifies a chain, and returns the earliest time at which one of its certificates expires or one
 * of its revocation lists becomes outdated.  Returns 0 if the chain is refused; `check` then has
 * the reason. */
static int64_t
verify_chain(X509_STORE_CTX *check, const struct tls_crls *lists)
{
    if (X509_verify_cert(check) != 1)
        return 0;
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(check);
    int     root                = sk_X509_num(chain) - 1;
    int64_t until_s             = INT64_MAX;
    for (int i = 0; i <= root; i++) {
        X509       *cert     = sk_X509_value(chain, i);
        const X509 *issuer   = sk_X509_value(chain, i < root ? i + 1 : root);
        int64_t     expire_s = tls_time_s(X509_get0_notAfter(cert));
        int         verdict  = tls_crls_check(lists, cert, issuer, wall_now_s(), &until_s);
        if (i == 0 && tls_crls_is_missing(lists, cert, issuer))
            verdict = X509_V_ERR_UNABLE_TO_GET_CRL;
        if (verdict != X509_V_OK) {
            X509_STORE_CTX_set_error(check, verdict);
            return 0;
        }
        until_s = expire_s < until_s ? expire_s : until_s;
    }
    return until_s;
}

/* ---- the data in a session ---- */

static bool
write_record(SSL_SESSION *session, int64_t until_s, const X509_STORE_CTX *check)
{
    uint8_t  record[RECORD_BYTES_MAX];
    uint8_t *end = record + sizeof until_s;
    memcpy(record, &until_s, sizeof until_s);
    for (int i = 1; i < X509_STORE_CTX_get_num_untrusted(check); i++) {
        const X509 *cert = sk_X509_value(X509_STORE_CTX_get0_chain(check), i);
        if (i2d_X509(cert, NULL) <= record + sizeof record - end)
            (void)i2d_X509(cert, &end);
    }
    return SSL_SESSION_set1_ticket_appdata(session, record, (size_t)(end - record)) == 1;
}

/* Returns the time at which the verification expires, or 0 if the session has no data.  Appends the
 * intermediate certificates to `intermediates`, unless that is NULL. */
static int64_t
read_record(SSL_SESSION *session, STACK_OF(X509) * intermediates)
{
    void   *record  = NULL;
    size_t  bytes   = 0;
    int64_t until_s = 0;
    if (SSL_SESSION_get0_ticket_appdata(session, &record, &bytes) != 1 || bytes < sizeof until_s)
        return 0;
    memcpy(&until_s, record, sizeof until_s);
    const uint8_t *next = (const uint8_t *)record + sizeof until_s;
    const uint8_t *end  = (const uint8_t *)record + bytes;
    for (X509 *cert; intermediates && next < end && (cert = d2i_X509(NULL, &next, end - next));)
        CHECK(sk_X509_push(intermediates, cert) > 0);
    return until_s;
}

/* ---- the handshake, which may run on any thread ---- */

static int
on_certificate(X509_STORE_CTX *check, void *lists)
{
    const SSL *ssl     = X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx());
    int64_t    until_s = verify_chain(check, lists);
    return until_s != 0 && write_record(SSL_get_session(ssl), until_s, check);
}

/* An ignored ticket leads to a full handshake, in which the client may show a newer certificate. */
static SSL_TICKET_RETURN
on_ticket(SSL *ssl, SSL_SESSION *session, const unsigned char *key_name, size_t key_name_bytes,
          SSL_TICKET_STATUS status, void *ctx)
{
    (void)ssl;
    (void)key_name;
    (void)key_name_bytes;
    (void)ctx;
    if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW)
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    if (SSL_SESSION_get0_peer(session) && read_record(session, NULL) <= wall_now_s())
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

static void
free_lists(void *parent, void *lists, CRYPTO_EX_DATA *data, int index, long number, void *ctx)
{
    (void)parent;
    (void)data;
    (void)index;
    (void)number;
    (void)ctx;
    tls_crls_free(lists);
}

void
tls_client_cert_enforce(SSL_CTX *ctx, struct tls_crls *lists)
{
    if (lists_index < 0)
        lists_index = SSL_CTX_get_ex_new_index(0, NULL, NULL, NULL, free_lists);
    CHECK(SSL_CTX_set_ex_data(ctx, lists_index, lists) == 1);
    SSL_CTX_set_cert_verify_callback(ctx, on_certificate, lists);
    CHECK(SSL_CTX_set_session_ticket_cb(ctx, NULL, on_ticket, NULL) == 1);
}

/* ---- an open connection ---- */

int64_t
tls_client_cert_until_s(SSL *ssl, SSL_CTX *ctx)
{
    if (ctx == SSL_get_SSL_CTX(ssl))
        return read_record(SSL_get_session(ssl), NULL);
    const struct tls_crls *lists = SSL_CTX_get_ex_data(ctx, lists_index);
    if (!lists) /* `ctx` has no authority for clients */
        return 0;
    X509_STORE_CTX *check         = X509_STORE_CTX_new();
    STACK_OF(X509) *intermediates = sk_X509_new_null();
    int64_t until_s               = 0;
    CHECK(check && intermediates);
    (void)read_record(SSL_get_session(ssl), intermediates);
    if (X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(ctx), SSL_get0_peer_certificate(ssl),
                            intermediates) == 1 &&
        X509_STORE_CTX_set_default(check, "ssl_client") == 1) {
        X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check),
                                         SSL_CTX_get_security_level(ctx));
        until_s = verify_chain(check, lists);
    }
    X509_STORE_CTX_free(check);
    sk_X509_pop_free(intermediates, X509_free);
    ERR_clear_error();
    return until_s;
}
