#include "io/tls_dial.h"

#include "base/mem.h"
#include "io/portable.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string.h>
#include <unistd.h>

/* The library that belongs to the headers, such as libssl.so.3. */
#define LIBRARY "libssl.so." OPENSSL_MSTR(OPENSSL_SHLIB_VERSION)

enum { TEXT_BYTES_MAX = 16 << 10 /* plaintext in one TLS record */ };

struct openssl {
#define FUNCTION(name) typeof(&(name)) name; /* NOLINT(bugprone-macro-parentheses): a field */
#include "io/openssl.def"
#undef FUNCTION
};

struct tls_trust {
    void          *library;
    struct openssl call;
    SSL_CTX       *ctx;
};

struct tls_dial {
    const struct openssl *call;
    SSL                  *ssl;
    BIO                  *in, *out;
    const char           *problem;
};

/* ---- OpenSSL ---- */

/* libssl depends on libcrypto, so dlsym() finds the functions of both through one handle. */
static bool
load_openssl(struct tls_trust *t)
{
    t->library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    if (!t->library)
        return false;
#define FUNCTION(name)                                                                             \
    void *name##_at = dlsym(t->library, #name);                                                    \
    if (!name##_at)                                                                                \
        return false;                                                                              \
    memcpy(&t->call.name, &name##_at, sizeof name##_at);
#include "io/openssl.def"
#undef FUNCTION
    return true;
}

static enum err
load_authorities(struct tls_trust *t, const char *authority, struct buf *problem)
{
    const struct openssl *c = &t->call;
    t->ctx                  = c->SSL_CTX_new(c->TLS_client_method());
    CHECK(t->ctx);
    c->SSL_CTX_ctrl(t->ctx, SSL_CTRL_SET_MIN_PROTO_VERSION, TLS1_2_VERSION, NULL);
    c->SSL_CTX_set_verify(t->ctx, SSL_VERIFY_PEER, NULL);
    if (!authority) {
        c->SSL_CTX_set_default_verify_paths(t->ctx);
        return ERR_OK;
    }
    if (access(authority, R_OK) != 0)
        buf_sayf(problem, "%s: '%s'", strerror(errno), authority);
    else if (c->SSL_CTX_load_verify_file(t->ctx, authority) != 1)
        buf_sayf(problem, "'%s' holds no certificate in PEM format", authority);
    else
        return ERR_OK;
    c->ERR_clear_error();
    return ERR_INVALID;
}

enum err
tls_trust_load(struct tls_trust **out, const char *authority, struct buf *problem)
{
    struct tls_trust *t = mem_new(sizeof *t);
    enum err          e = load_openssl(t) ? load_authorities(t, authority, problem) : ERR_INVALID;
    if (!t->ctx)
        buf_sayf(problem, "TLS needs " LIBRARY ": install OpenSSL %d (the package libssl%d)",
                 OPENSSL_VERSION_MAJOR, OPENSSL_SHLIB_VERSION);
    if (e == ERR_OK)
        *out = t;
    else
        tls_trust_free(t);
    return e;
}

void
tls_trust_free(struct tls_trust *t)
{
    if (!t)
        return;
    if (t->ctx)
        t->call.SSL_CTX_free(t->ctx);
    if (t->library)
        dlclose(t->library);
    mem_free(t);
}

/* ---- a connection ---- */

static bool
is_address(const char *host)
{
    unsigned char to[16];
    return inet_pton(AF_INET, host, to) == 1 || inet_pton(AF_INET6, host, to) == 1;
}

struct tls_dial *
tls_dial_new(const struct tls_trust *t, const char *host)
{
    const struct openssl *c = &t->call;
    struct tls_dial      *d = mem_new(sizeof *d);
    d->call                 = c;
    d->ssl                  = c->SSL_new(t->ctx);
    d->in                   = c->BIO_new(c->BIO_s_mem());
    d->out                  = c->BIO_new(c->BIO_s_mem());
    CHECK(d->ssl && d->in && d->out);
    c->SSL_set_bio(d->ssl, d->in, d->out);
    c->SSL_set_connect_state(d->ssl);
    X509_VERIFY_PARAM *wanted = c->SSL_get0_param(d->ssl);
    int                named;
    if (is_address(host)) {
        named = c->X509_VERIFY_PARAM_set1_ip_asc(wanted, host);
    } else {
        char name[256]; /* a copy, because SSL_ctrl() takes no const pointer */
        snprintf(name, sizeof name, "%s", host);
        named = c->X509_VERIFY_PARAM_set1_host(wanted, host, 0) == 1 ||
                c->X509_VERIFY_PARAM_set1_host(wanted, PORTABLE_UNCERTIFIED_HOST, 0) == 1;
        c->SSL_ctrl(d->ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name);
    }
    CHECK(named == 1);
    return d;
}

void
tls_dial_free(struct tls_dial *d)
{
    if (!d)
        return;
    d->call->SSL_free(d->ssl);
    mem_free(d);
}

const char *
tls_dial_problem(const struct tls_dial *d)
{
    return d->problem;
}

const char *
tls_dial_advice(const struct tls_dial *d)
{
    switch (d->call->SSL_get_verify_result(d->ssl)) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        return "; renew it at the broker";
    case X509_V_ERR_CERT_NOT_YET_VALID:
        return "; check the clocks of both machines";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return "; use a name that the broker's certificate has";
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
        return "; name the ca.crt of who signed the broker's certificate (--cafile, "
               "hearsay_set_tls)";
    default:
        return strcmp(d->problem, "wrong version number") == 0 ||
                       strcmp(d->problem, "packet length too long") == 0
                   ? "; without TLS at this port, the URL begins with http://"
                   : "";
    }
}

bool
tls_dial_is_ready(const struct tls_dial *d)
{
    return d->call->SSL_is_init_finished(d->ssl);
}

static void
drain_ciphertext(struct tls_dial *d, struct buf *ciphertext)
{
    for (size_t n; (n = d->call->BIO_ctrl_pending(d->out)) > 0;) {
        uint8_t *room;
        n = n < TEXT_BYTES_MAX ? n : TEXT_BYTES_MAX;
        CHECK(buf_room(ciphertext, n, &room) == ERR_OK);
        int got = d->call->BIO_read(d->out, room, (int)n);
        CHECK(got > 0);
        buf_grew(ciphertext, (size_t)got);
    }
}

static enum err
record_failure(struct tls_dial *d)
{
    const struct openssl *c        = d->call;
    long                  verified = c->SSL_get_verify_result(d->ssl);
    d->problem = verified != X509_V_OK ? c->X509_verify_cert_error_string(verified)
                                       : c->ERR_reason_error_string(c->ERR_peek_last_error());
    if (!d->problem)
        d->problem = "the connection broke";
    c->ERR_clear_error();
    return ERR_PROTO;
}

enum err
tls_dial_receive(struct tls_dial *d, struct str bytes, struct buf *text, struct buf *ciphertext)
{
    enum err e = ERR_MORE;
    d->call->ERR_clear_error();
    if (bytes.n > 0) {
        int n = d->call->BIO_write(d->in, bytes.p, (int)bytes.n);
        CHECK(n == (int)bytes.n);
    }
    while (e == ERR_MORE) {
        uint8_t *room;
        size_t   n = 0;
        if (buf_room(text, TEXT_BYTES_MAX, &room) != ERR_OK) {
            e = ERR_LIMIT;
            break;
        }
        int done = d->call->SSL_read_ex(d->ssl, room, TEXT_BYTES_MAX, &n);
        int why  = done == 1 ? SSL_ERROR_NONE : d->call->SSL_get_error(d->ssl, done);
        if (why == SSL_ERROR_NONE)
            buf_grew(text, n);
        else
            e = why == SSL_ERROR_WANT_READ     ? ERR_OK
                : why == SSL_ERROR_ZERO_RETURN ? ERR_STALE
                                               : record_failure(d);
    }
    drain_ciphertext(d, ciphertext);
    return e;
}

enum err
tls_dial_encrypt(struct tls_dial *d, struct str text, struct buf *ciphertext)
{
    size_t n = 0;
    d->call->ERR_clear_error();
    enum err e =
        d->call->SSL_write_ex(d->ssl, text.p, text.n, &n) == 1 ? ERR_OK : record_failure(d);
    drain_ciphertext(d, ciphertext);
    return e;
}
