#include "io/tls_psk.h"

#include "base/digits.h"
#include "base/mem.h"
#include "base/text.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <string.h>

enum { FILE_BYTES_MAX = 4096 };

/* ---- the file ---- */

/* Derives the key's public identity, a hash that reveals nothing about the key. */
static void
name_secret(struct tls_secret *s)
{
    static const char what[] = "hearsay cluster key 1 ";
    uint8_t           text[sizeof what - 1 + TLS_SECRET_BYTES], hash[EVP_MAX_MD_SIZE];
    unsigned          n = 0;
    memcpy(text, what, sizeof what - 1);
    memcpy(text + sizeof what - 1, s->bytes, TLS_SECRET_BYTES);
    CHECK(EVP_Digest(text, sizeof text, hash, &n, EVP_sha256(), NULL) == 1);
    for (size_t i = 0; i < TLS_SECRET_DIGITS; i++)
        s->name[i] = (uint8_t) "0123456789abcdef"[hash[i / 2] >> (i % 2 == 0 ? 4 : 0) & 15];
    OPENSSL_cleanse(text, sizeof text);
}

struct hash128
tls_secret_derive(const struct tls_secret *s)
{
    const struct str label = STR("hearsay derived secret 1");
    uint8_t          digest[EVP_MAX_MD_SIZE];
    struct hash128   derived;
    CHECK(HMAC(EVP_sha256(), s->bytes, TLS_SECRET_BYTES, label.p, label.n, digest, NULL));
    memcpy(derived.b, digest, sizeof derived.b);
    return derived;
}

static bool
read_secret(struct tls_secret *to, struct str line)
{
    if (line.n != TLS_SECRET_DIGITS)
        return false;
    for (size_t i = 0; i < TLS_SECRET_BYTES; i++) {
        int high = digits_hex_value(line.p[2 * i]), low = digits_hex_value(line.p[2 * i + 1]);
        if (high < 0 || low < 0)
            return false;
        to->bytes[i] = (uint8_t)(high << 4 | low);
    }
    name_secret(to);
    return true;
}

/* Returns NULL, or a description of the problem.  Sets *line_number if the problem is in one
 * line. */
static const char *
read_secrets(struct tls_secrets *s, struct str text, unsigned *line_number)
{
    const char *wrong = text_skip_bom(&text);
    *s                = (struct tls_secrets){0};
    if (wrong)
        return wrong;
    unsigned number = 0;
    for (struct str line; text_next_line(&text, &line);) {
        line = text_clean_value(line);
        number++;
        if (line.n == 0 || line.p[0] == '#')
            continue;
        if (s->count == TLS_SECRETS_MAX)
            return "holds more than two keys: leave the one that all brokers have, and the next "
                   "one";
        if (!read_secret(&s->at[s->count++], line)) {
            *line_number = number;
            return "is no key: make one with 'hearsay key'";
        }
    }
    return s->count > 0 ? NULL : "holds no key: make one with 'hearsay key'";
}

enum err
tls_secrets_load(struct tls_secrets *s, const char *file, struct buf *problem)
{
    char  text[FILE_BYTES_MAX];
    FILE *f = fopen(file, "re");
    if (!f) {
        buf_sayf(problem, "cluster-key: cannot read '%s': %s", file, strerror(errno));
        return ERR_INVALID;
    }
    unsigned    line    = 0;
    size_t      n       = fread(text, 1, sizeof text, f);
    bool        is_read = !ferror(f);
    const char *wrong   = !is_read ? strerror(errno)
                          : n == sizeof text
                              ? "is too long for a file of keys"
                              : read_secrets(s, (struct str){(const uint8_t *)text, n}, &line);
    fclose(f);
    OPENSSL_cleanse(text, sizeof text);
    if (!wrong)
        return ERR_OK;
    if (line > 0)
        buf_sayf(problem, "cluster-key: line %u of '%s' %s", line, file, wrong);
    else
        buf_sayf(problem, "cluster-key: '%s' %s", file, wrong);
    return ERR_INVALID;
}

/* ---- the handshake ---- */

static void
free_secrets(void *parent, void *secrets, CRYPTO_EX_DATA *data, int index, long number, void *ctx)
{
    (void)parent;
    (void)data;
    (void)index;
    (void)number;
    (void)ctx;
    if (secrets)
        OPENSSL_cleanse(secrets, sizeof(struct tls_secrets));
    mem_free(secrets);
}

static int
index_of_secrets(void)
{
    static int index = -1;
    if (index < 0)
        index = SSL_CTX_get_ex_new_index(0, NULL, NULL, NULL, free_secrets);
    return index;
}

static int
index_of_mark(void)
{
    static int index = -1;
    if (index < 0)
        index = SSL_SESSION_get_ex_new_index(0, NULL, NULL, NULL, NULL);
    return index;
}

static char mark[] = "an unknown key";

static const struct tls_secrets *
secrets_of(const SSL *ssl)
{
    return SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), index_of_secrets());
}

/* The session points to its key, which lives as long as the context of `ssl`. */
static SSL_SESSION *
session_of(SSL *ssl, const struct tls_secret *secret)
{
    static const unsigned char aes_128_gcm_sha256[] = {0x13, 0x01};
    SSL_SESSION               *session              = SSL_SESSION_new();
    const SSL_CIPHER          *cipher               = SSL_CIPHER_find(ssl, aes_128_gcm_sha256);
    if (session && cipher &&
        SSL_SESSION_set1_master_key(session, secret->bytes, TLS_SECRET_BYTES) == 1 &&
        SSL_SESSION_set_cipher(session, cipher) == 1 &&
        SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION) == 1 &&
        SSL_SESSION_set_ex_data(session, index_of_mark(), (void *)(uintptr_t)secret) == 1)
        return session;
    SSL_SESSION_free(session);
    return NULL;
}

/* An unknown identity may be a session ticket, so the handshake continues without a key. */
static int
on_find(SSL *ssl, const unsigned char *name, size_t n, SSL_SESSION **session)
{
    const struct tls_secrets *s = secrets_of(ssl);
    *session                    = NULL;
    for (uint32_t i = 0; i < s->count && n == TLS_SECRET_DIGITS; i++) {
        if (memcmp(s->at[i].name, name, n) != 0)
            continue;
        *session = session_of(ssl, &s->at[i]);
        SSL_set_num_tickets(ssl, 0);
    }
    SSL_set_app_data(ssl, !*session && n == TLS_SECRET_DIGITS ? mark : NULL);
    return 1;
}

static int
on_use(SSL *ssl, const EVP_MD *hash, const unsigned char **name, size_t *n, SSL_SESSION **session)
{
    const struct tls_secrets *s = secrets_of(ssl);
    *session = hash && EVP_MD_get_type(hash) != NID_sha256 ? NULL : session_of(ssl, &s->at[0]);
    *name    = s->at[0].name;
    *n       = TLS_SECRET_DIGITS;
    return 1;
}

static void
attach_secrets(SSL_CTX *ctx, const struct tls_secrets *s)
{
    struct tls_secrets *copy = mem_new(sizeof *copy);
    *copy                    = *s;
    (void)index_of_mark(); /* created now, because handshakes may run on several threads */
    CHECK(SSL_CTX_set_ex_data(ctx, index_of_secrets(), copy) == 1);
}

void
tls_psk_accept(SSL_CTX *ctx, const struct tls_secrets *s)
{
    attach_secrets(ctx, s);
    SSL_CTX_set_psk_find_session_callback(ctx, on_find);
}

void
tls_psk_dial(SSL_CTX *ctx, const struct tls_secrets *s)
{
    attach_secrets(ctx, s);
    CHECK(SSL_CTX_set_ciphersuites(ctx, "TLS_AES_128_GCM_SHA256") == 1);
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_psk_use_session_callback(ctx, on_use);
}

bool
tls_psk_is_unknown(const SSL *ssl)
{
    return SSL_get_app_data(ssl) == mark;
}

static const struct tls_secret *
find_proven_secret(const SSL *ssl)
{
    const SSL_SESSION *session = SSL_get0_session(ssl);
    return session && SSL_is_init_finished(ssl) && SSL_session_reused(ssl)
               ? SSL_SESSION_get_ex_data(session, index_of_mark())
               : NULL;
}

bool
tls_psk_is_proven(const SSL *ssl)
{
    return find_proven_secret(ssl) != NULL;
}

bool
tls_psk_is_accepted(const SSL *ssl, const SSL_CTX *ctx)
{
    const struct tls_secret  *proven = find_proven_secret(ssl);
    const struct tls_secrets *s      = SSL_CTX_get_ex_data(ctx, index_of_secrets());
    for (uint32_t i = 0; proven && s && i < s->count; i++)
        if (memcmp(s->at[i].name, proven->name, sizeof proven->name) == 0)
            return true;
    return false;
}
