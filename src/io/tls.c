#include "io/tls.h"

#include "base/mem.h"
#include "base/trace.h"
#include "io/portable.h"
#include "io/resolve.h"
#include "io/tls_client_cert.h"
#include "io/tls_psk.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct tls_keys {
    SSL_CTX              *ctx, *link; /* `link` dials other brokers; NULL without a cluster key */
    int64_t               expire_s;
    uint64_t              generation; /* counts the loads of this process, from 1 */
    struct tls_crl_period crl_period;
    struct hash128        derived_secret;
};

struct tls {
    SSL        *ssl;
    struct str  in;  /* during a call to OpenSSL: the unread input */
    struct buf *out; /* during a call to OpenSSL: the buffer for output */
    const char *problem;
    int         reason; /* OpenSSL's code for `problem` */
    /* The last result of tls_client_until_s(), and the generation of its keys, or 0. */
    int64_t  client_until_s;
    uint64_t client_generation;
};

/* ---- what OpenSSL reads and writes ---- */

static int
on_read(BIO *bio, char *to, int n)
{
    struct tls *t = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (t->in.n == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    size_t taken = t->in.n < (size_t)n ? t->in.n : (size_t)n;
    memcpy(to, t->in.p, taken);
    t->in = str_cut(t->in, taken, t->in.n);
    return (int)taken;
}

static int
on_write(BIO *bio, const char *from, int n)
{
    struct tls *t = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    CHECK(t->out); /* OpenSSL writes only during calls that provide a buffer */
    return buf_add(t->out, (struct str){(const uint8_t *)from, (size_t)n}) == ERR_OK ? n : -1;
}

static long
on_control(BIO *bio, int what, long number, void *at)
{
    (void)bio;
    (void)number;
    (void)at;
    return what == BIO_CTRL_FLUSH;
}

static BIO_METHOD *
bio_method(void)
{
    static BIO_METHOD *made;
    if (!made) {
        made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "hearsay");
        CHECK(made);
        BIO_meth_set_read(made, on_read);
        BIO_meth_set_write(made, on_write);
        BIO_meth_set_ctrl(made, on_control);
    }
    return made;
}

/* ---- certificates ---- */

static int
no_passphrase(char *to, int n, int writing, void *ctx)
{
    (void)to;
    (void)n;
    (void)writing;
    (void)ctx;
    return -1; /* otherwise OpenSSL would ask at the terminal */
}

/* ALPN: selects the first of our protocols that the client offers.  A client that offers only other
 * protocols may still speak one of ours, so the handshake continues without a selection. */
static int
on_protocols(SSL *ssl, const unsigned char **out, unsigned char *out_n, const unsigned char *in,
             unsigned in_n, void *ctx)
{
    static const unsigned char ours[] = "\x08http/1.1\x04mqtt";
    unsigned char             *chosen;
    (void)ssl;
    (void)ctx;
    int found = SSL_select_next_proto(&chosen, out_n, ours, sizeof ours - 1, in, in_n);
    *out      = chosen;
    return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

static enum err
find_file(const char *option, const char *name, struct buf *problem)
{
    struct stat seen;
    int         fd = open(name, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && fstat(fd, &seen) == 0 && S_ISDIR(seen.st_mode)) {
        close(fd);
        buf_sayf(problem, "%s: '%s' is a folder; name the file in it", option, name);
        return ERR_INVALID;
    }
    if (fd >= 0) {
        close(fd);
        return ERR_OK;
    }
    buf_sayf(problem, "%s: cannot read '%s': %s", option, name, strerror(errno));
    return ERR_INVALID;
}

static void
warn_if_open(const char *key)
{
    struct stat seen;
    if (stat(key, &seen) == 0 && seen.st_mode & S_IRWXO)
        tracef(TRACE_WARN, "every user of this machine can read the private key '%s': chmod o= %s",
               key, key);
}

static enum err
load_cluster(struct tls_keys *k, const char *file, struct buf *problem)
{
    struct tls_secrets s;
    if (find_file("cluster-key", file, problem) != ERR_OK ||
        tls_secrets_load(&s, file, problem) != ERR_OK)
        return ERR_INVALID;
    warn_if_open(file);
    k->link = SSL_CTX_new(TLS_client_method());
    CHECK(k->link);
    SSL_CTX_set_min_proto_version(k->link, TLS1_3_VERSION);
    SSL_CTX_set_mode(k->link, SSL_MODE_RELEASE_BUFFERS);
    tls_psk_accept(k->ctx, &s);
    tls_psk_dial(k->link, &s);
    k->derived_secret = tls_secret_derive(&s.at[0]);
    OPENSSL_cleanse(&s, sizeof s);
    return ERR_OK;
}

static enum err
load_cert(SSL_CTX *ctx, const char *cert, struct buf *problem)
{
    if (find_file("tls-cert", cert, problem) != ERR_OK)
        return ERR_INVALID;
    if (SSL_CTX_use_certificate_chain_file(ctx, cert) == 1)
        return ERR_OK;
    const char *why = ERR_reason_error_string(ERR_peek_last_error());
    buf_sayf(problem,
             "tls-cert: '%s' holds no certificate that can be used (%s); it has to be in PEM "
             "format, with -----BEGIN CERTIFICATE-----",
             cert, why ? why : "unknown format");
    return ERR_INVALID;
}

static enum err
load_key(SSL_CTX *ctx, const char *cert, const char *key, struct buf *problem)
{
    const char *from = key[0] != '\0' ? key : cert;
    if (find_file("tls-key", from, problem) != ERR_OK)
        return ERR_INVALID;
    ERR_clear_error();
    /* OpenSSL accepts a key of another type than the certificate's; only the second call notices
     * that. */
    if (SSL_CTX_use_PrivateKey_file(ctx, from, SSL_FILETYPE_PEM) == 1 &&
        SSL_CTX_check_private_key(ctx) == 1) {
        warn_if_open(from);
        return ERR_OK;
    }
    int why = ERR_GET_REASON(ERR_peek_last_error());
    if (ERR_GET_REASON(ERR_peek_error()) == X509_R_KEY_VALUES_MISMATCH ||
        why == X509_R_KEY_VALUES_MISMATCH || why == SSL_R_NO_CERTIFICATE_ASSIGNED)
        buf_sayf(problem, "tls-key: the key in '%s' does not belong to the certificate in '%s'",
                 from, cert);
    else if (key[0] == '\0')
        buf_sayf(problem, "tls-cert: '%s' holds no private key; name its file with tls-key", cert);
    else
        buf_sayf(problem,
                 "tls-key: '%s' holds no private key that can be used; it has to be in PEM format, "
                 "without a passphrase",
                 from);
    return ERR_INVALID;
}

/* Client certificates are optional, but a certificate that a client presents must be valid. */
static enum err
load_client_ca(struct tls_keys *k, const struct tls_files *files, struct buf *problem)
{
    /* A single context, so that every listener can resume a session. */
    static const unsigned char all[] = "hearsay";
    SSL_CTX                   *ctx   = k->ctx;
    const char                *file  = files->client_ca;
    struct tls_crls           *lists = NULL;
    if (find_file("tls-client-ca", file, problem) != ERR_OK ||
        (files->crl[0] != '\0' && find_file("tls-crl", files->crl, problem) != ERR_OK) ||
        tls_crls_load(&lists, files, problem) != ERR_OK)
        return ERR_INVALID;
    k->crl_period = tls_crls_first_period(lists);
    tls_client_cert_enforce(ctx, lists);
    STACK_OF(X509_NAME) *names = SSL_load_client_CA_file(file);
    if (!names || SSL_CTX_load_verify_file(ctx, file) != 1) {
        sk_X509_NAME_pop_free(names, X509_NAME_free);
        buf_sayf(problem, "tls-client-ca: '%s' holds no certificate of an authority in PEM format",
                 file);
        return ERR_INVALID;
    }
    SSL_CTX_set_client_CA_list(ctx, names);
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
    CHECK(SSL_CTX_set_session_id_context(ctx, all, sizeof all - 1) == 1);
    return ERR_OK;
}

static int64_t
first_to_expire_s(SSL_CTX *ctx)
{
    STACK_OF(X509) *chain = NULL;
    int64_t first         = tls_time_s(X509_get0_notAfter(SSL_CTX_get0_certificate(ctx)));
    SSL_CTX_get0_chain_certs(ctx, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        int64_t s = tls_time_s(X509_get0_notAfter(sk_X509_value(chain, i)));
        first     = s < first ? s : first;
    }
    return first;
}

static SSL_CTX *
new_ctx(void)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());
    CHECK(ctx);
    SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION);
    SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
    SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF); /* tickets hold all session state */
    SSL_CTX_set_num_tickets(ctx, 1);
    SSL_CTX_set_default_passwd_cb(ctx, no_passphrase);
    SSL_CTX_set_alpn_select_cb(ctx, on_protocols, NULL);
    return ctx;
}

enum err
tls_keys_load(struct tls_keys **out, const struct tls_files *files, struct buf *problem)
{
    static uint64_t  loads;
    struct tls_keys *k = mem_new(sizeof *k);
    enum err         e = ERR_OK;
    k->ctx             = new_ctx();
    k->generation      = ++loads;
    k->crl_period      = tls_crls_first_period(NULL);
    ERR_clear_error();
    if (files->cert[0] != '\0')
        e = load_cert(k->ctx, files->cert, problem);
    if (e == ERR_OK && files->cert[0] != '\0')
        e = load_key(k->ctx, files->cert, files->key, problem);
    if (e == ERR_OK && files->cert[0] != '\0')
        k->expire_s = first_to_expire_s(k->ctx);
    if (e == ERR_OK && files->client_ca[0] != '\0')
        e = load_client_ca(k, files, problem);
    if (e == ERR_OK && files->cluster[0] != '\0')
        e = load_cluster(k, files->cluster, problem);
    ERR_clear_error();
    if (e == ERR_OK)
        *out = k;
    else
        tls_keys_free(k);
    return e;
}

static enum err
load_client_files(SSL_CTX *ctx, const char *cert, const char *key, struct buf *problem)
{
    if (cert[0] == '\0')
        return ERR_OK;
    if (SSL_CTX_use_certificate_chain_file(ctx, cert) != 1) {
        if (find_file("cert-file", cert, problem) == ERR_OK)
            buf_sayf(problem, "cert-file: '%s' holds no certificate in PEM format", cert);
        return ERR_INVALID;
    }
    if (SSL_CTX_use_PrivateKey_file(ctx, key, SSL_FILETYPE_PEM) != 1 ||
        SSL_CTX_check_private_key(ctx) != 1) {
        if (find_file("key-file", key, problem) == ERR_OK)
            buf_sayf(problem,
                     "key-file: '%s' has to hold the private key of '%s', in PEM format and "
                     "without a passphrase",
                     key, cert);
        return ERR_INVALID;
    }
    warn_if_open(key);
    return ERR_OK;
}

static bool
append_name(const ASN1_STRING *text, struct buf *name)
{
    unsigned char *utf8 = NULL;
    int            n    = text ? ASN1_STRING_to_UTF8(&utf8, text) : -1;
    if (n >= 0)
        CHECK(buf_add(name, (struct str){utf8, (size_t)n}) == ERR_OK);
    OPENSSL_free(utf8);
    return n >= 0;
}

static bool
append_common_name(const X509 *cert, struct buf *name)
{
    const X509_NAME *subject = X509_get_subject_name(cert);
    int              at      = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (at >= 0)
        (void)append_name(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)), name);
    return true; /* a missing common name gives an empty name, which matches no user */
}

/* OpenSSL takes the common name of a certificate without other names for a host name, but never
 * for an address.  Home-made certificates often have only that. */
static int
accept_address_as_common_name(int is_valid, X509_STORE_CTX *ctx)
{
    X509 *cert = X509_STORE_CTX_get0_cert(ctx);
    if (is_valid || X509_STORE_CTX_get_error(ctx) != X509_V_ERR_IP_ADDRESS_MISMATCH ||
        X509_get_ext_by_NID(cert, NID_subject_alt_name, -1) >= 0)
        return is_valid;
    struct buf      name   = {0};
    char           *wanted = X509_VERIFY_PARAM_get1_ip_asc(X509_STORE_CTX_get0_param(ctx));
    struct endpoint a, b;
    is_valid = wanted && append_common_name(cert, &name) &&
               endpoint_parse(buf_str(&name), 0, &a) == ERR_OK &&
               endpoint_parse(str_of(wanted), 0, &b) == ERR_OK && a.family == b.family &&
               memcmp(a.ip, b.ip, sizeof a.ip) == 0;
    if (is_valid)
        X509_STORE_CTX_set_error(ctx, X509_V_OK);
    OPENSSL_free(wanted);
    buf_fini(&name);
    return is_valid;
}

enum err
tls_keys_load_client(struct tls_keys **out, X509_STORE *authorities, const char *cert,
                     const char *key, struct buf *problem)
{
    struct tls_keys *k = mem_new(sizeof *k);
    k->ctx             = SSL_CTX_new(TLS_client_method());
    CHECK(k->ctx);
    SSL_CTX_set_min_proto_version(k->ctx, TLS1_2_VERSION);
    SSL_CTX_set_options(k->ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
    SSL_CTX_set_verify(k->ctx, SSL_VERIFY_PEER, accept_address_as_common_name);
    SSL_CTX_set_default_passwd_cb(k->ctx, no_passphrase);
    SSL_CTX_set1_cert_store(k->ctx, authorities);
    enum err e = load_client_files(k->ctx, cert, key[0] != '\0' ? key : cert, problem);
    ERR_clear_error();
    if (e == ERR_OK)
        *out = k;
    else
        tls_keys_free(k);
    return e;
}

void
tls_keys_free(struct tls_keys *k)
{
    if (!k)
        return;
    SSL_CTX_free(k->ctx);
    SSL_CTX_free(k->link);
    mem_free(k);
}

struct hash128
tls_keys_derived_secret(const struct tls_keys *k)
{
    return k ? k->derived_secret : (struct hash128){0};
}

int64_t
tls_keys_expire_s(const struct tls_keys *k)
{
    return k->expire_s;
}

struct tls_crl_period
tls_keys_crl_period(const struct tls_keys *k)
{
    return k->crl_period;
}

/* ---- a connection ---- */

static struct tls *
new_connection(SSL_CTX *ctx)
{
    struct tls *t   = mem_new(sizeof *t);
    BIO        *bio = BIO_new(bio_method());
    t->ssl          = SSL_new(ctx);
    CHECK(t->ssl && bio);
    BIO_set_data(bio, t);
    BIO_set_init(bio, 1);
    SSL_set_bio(t->ssl, bio, bio);
    return t;
}

struct tls *
tls_new(const struct tls_keys *k)
{
    struct tls *t = new_connection(k->ctx);
    SSL_set_accept_state(t->ssl);
    return t;
}

struct tls *
tls_new_link(const struct tls_keys *k)
{
    struct tls *t = new_connection(k->link);
    SSL_set_connect_state(t->ssl);
    return t;
}

struct tls *
tls_new_client(const struct tls_keys *k, const char *host, const char *alpn)
{
    struct tls *t                        = new_connection(k->ctx);
    uint8_t     protocols[1 + UINT8_MAX] = {(uint8_t)strlen(alpn)};
    SSL_set_connect_state(t->ssl);
    X509_VERIFY_PARAM *wanted = SSL_get0_param(t->ssl);
    /* An IP address must not be sent as the server's name (RFC 6066, section 3). */
    if (X509_VERIFY_PARAM_set1_ip_asc(wanted, host) != 1) {
        CHECK(X509_VERIFY_PARAM_set1_host(wanted, host, 0) == 1 ||
              X509_VERIFY_PARAM_set1_host(wanted, PORTABLE_UNCERTIFIED_HOST, 0) == 1);
        CHECK(SSL_set_tlsext_host_name(t->ssl, (char *)(uintptr_t)host) == 1);
    }
    memcpy(protocols + 1, alpn, protocols[0]);
    if (protocols[0] > 0)
        CHECK(SSL_set_alpn_protos(t->ssl, protocols, 1u + protocols[0]) == 0);
    return t;
}

bool
tls_is_ready(const struct tls *t)
{
    return SSL_is_init_finished(t->ssl);
}

bool
tls_is_of_cluster(const struct tls *t)
{
    return tls_psk_is_proven(t->ssl);
}

bool
tls_has_present_key(const struct tls *t, const struct tls_keys *k)
{
    return k && tls_psk_is_accepted(t->ssl, k->ctx);
}

bool
tls_client_name(const struct tls *t, uint32_t i, struct buf *name)
{
    const X509 *cert = SSL_get0_peer_certificate(t->ssl);
    if (!cert || SSL_get_verify_result(t->ssl) != X509_V_OK)
        return false;
    if (i == 0)
        return append_common_name(cert, name);
    GENERAL_NAMES *others = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    bool           is_one = (int)i <= sk_GENERAL_NAME_num(others);
    if (is_one) {
        const GENERAL_NAME *other = sk_GENERAL_NAME_value(others, (int)i - 1);
        if (other->type == GEN_DNS || other->type == GEN_EMAIL || other->type == GEN_URI)
            (void)append_name(other->d.ia5, name);
    }
    GENERAL_NAMES_free(others);
    return is_one;
}

bool
tls_client_is_checked(const struct tls *t, const struct tls_keys *k)
{
    return k && t->client_generation == k->generation;
}

int64_t
tls_client_until_s(struct tls *t, const struct tls_keys *k)
{
    if (tls_client_is_checked(t, k))
        return t->client_until_s;
    if (!tls_is_ready(t) || !SSL_is_server(t->ssl))
        return TLS_NO_CERTIFICATE;
    if (!SSL_get0_peer_certificate(t->ssl))
        t->client_until_s = TLS_NO_CERTIFICATE;
    else
        t->client_until_s = k ? tls_client_cert_until_s(t->ssl, k->ctx) : 0;
    t->client_generation = k ? k->generation : 0;
    return t->client_until_s;
}

void
tls_destroy(struct tls *t)
{
    if (!t)
        return;
    SSL_free(t->ssl);
    mem_free(t);
}

const char *
tls_problem(const struct tls *t)
{
    return t->problem;
}

bool
tls_has_wrong_name(const struct tls *t)
{
    long result = SSL_get_verify_result(t->ssl);
    return result == X509_V_ERR_HOSTNAME_MISMATCH || result == X509_V_ERR_IP_ADDRESS_MISMATCH;
}

bool
tls_refuses_client(const struct tls *t)
{
    return SSL_is_server(t->ssl) && SSL_get_verify_result(t->ssl) != X509_V_OK;
}

bool
tls_refuses_broker(const struct tls *t)
{
    return SSL_is_server(t->ssl) && tls_psk_is_unknown(t->ssl);
}

const char *
tls_client_remedy(const struct tls *t)
{
    if (SSL_get_verify_result(t->ssl) == X509_V_ERR_UNABLE_TO_GET_CRL)
        return "add its issuer's revocation list to tls-crl, or set tls-crl-required = no";
    return SSL_get_verify_result(t->ssl) == X509_V_ERR_CRL_HAS_EXPIRED
               ? "replace the outdated revocation list, then send the broker SIGHUP"
               : "sign a new one with the authority that tls-client-ca names";
}

const char *
tls_handshake_advice(const struct tls *t)
{
    switch (t->reason) {
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
    case SSL_R_UNKNOWN_PROTOCOL:
        return "the client offers only an old version of TLS, and the broker needs TLS 1.2 or 1.3; "
               "update the client, or let it use a port without TLS";
    case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
        return "the client accepts neither TLS 1.2 nor 1.3; allow one of them in the client";
    case SSL_R_NO_SHARED_CIPHER:
    case SSL_R_NO_SHARED_GROUPS:
    case SSL_R_NO_SUITABLE_KEY_SHARE:
    case SSL_R_NO_SHARED_SIGNATURE_ALGORITHMS:
    case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
        return "the client offers no algorithm that the broker can use with its certificate; "
               "update the client, or use a certificate with another kind of key (RSA or ECDSA)";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
        return "the client trusts the broker's certificate only if it knows the authority; give it "
               "that authority's certificate, such as ca.crt";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
        return "the client takes the broker's certificate for expired; check the client's clock, "
               "or renew the certificate";
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_PACKET_LENGTH_TOO_LONG:
    case SSL_R_UNEXPECTED_MESSAGE:
        return "the client's bytes are not valid TLS; check its TLS settings, and any proxy in "
               "between";
    default:
        return NULL;
    }
}

static enum err
record_failure(struct tls *t)
{
    const char *why = SSL_get_verify_result(t->ssl) != X509_V_OK
                          ? X509_verify_cert_error_string(SSL_get_verify_result(t->ssl))
                          : ERR_reason_error_string(ERR_peek_last_error());
    t->reason       = ERR_GET_REASON(ERR_peek_last_error());
    t->problem      = why ? why : "the connection broke";
    ERR_clear_error();
    return ERR_PROTO;
}

enum err
tls_receive(struct tls *t, struct str bytes, struct buf *text, struct buf *out)
{
    enum err e = ERR_MORE;
    t->in      = bytes;
    t->out     = out;
    ERR_clear_error();
    while (e == ERR_MORE) {
        uint8_t *room;
        size_t   n = 0;
        CHECK(buf_room(text, TLS_TEXT_BYTES_MAX, &room) == ERR_OK);
        int done = SSL_read_ex(t->ssl, room, TLS_TEXT_BYTES_MAX, &n);
        if (done == 1) {
            buf_grew(text, n);
            if (t->in.n == 0 && !SSL_has_pending(t->ssl))
                e = ERR_OK; /* saves a call that would only return WANT_READ */
            continue;
        }
        int why = SSL_get_error(t->ssl, done);
        e       = why == SSL_ERROR_WANT_READ     ? ERR_OK
                  : why == SSL_ERROR_ZERO_RETURN ? ERR_REFUSED
                                                 : record_failure(t);
    }
    t->in  = (struct str){0};
    t->out = NULL;
    return e;
}

enum err
tls_encrypt(struct tls *t, struct str text, struct buf *out)
{
    size_t n = 0;
    if (text.n == 0)
        return ERR_OK;
    t->out = out;
    ERR_clear_error();
    int done = SSL_write_ex(t->ssl, text.p, text.n, &n);
    t->out   = NULL;
    return done == 1 ? ERR_OK : record_failure(t);
}

void
tls_end(struct tls *t, struct buf *out)
{
    t->out = out;
    if (SSL_is_init_finished(t->ssl))
        SSL_shutdown(t->ssl);
    ERR_clear_error();
    t->out = NULL;
}
