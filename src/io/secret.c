#include "io/secret.h"

#include "base/check.h"
#include "base/digits.h"
#include "io/entropy.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdio.h>

enum {
    SHA256_BYTES   = 32,
    SHA512_BYTES   = 64,
    SALT_BYTES     = 12, /* Mosquitto accepts no other length */
    SALT_BYTES_MAX = 72,
    BASE64_MAX     = SALT_BYTES_MAX / 3 * 4,
};

#define QUICK "sha256:"

/* A parsed $7$ITERATIONS$SALT$HASH or $6$SALT$HASH. */
struct salted {
    uint32_t iterations; /* 0 for $6$ */
    uint8_t  salt[SALT_BYTES_MAX], hash[SHA512_BYTES];
    size_t   salt_bytes;
};

/* ---- texts ---- */

/* Returns the number of decoded bytes, or 0 if the text is empty, is not canonical base64, or
 * decodes to more than `max` bytes. */
static size_t
decode_base64(struct str text, uint8_t *to, size_t max)
{
    uint8_t bytes[SALT_BYTES_MAX + 1], again[BASE64_MAX + 1];
    if (text.n == 0 || text.n % 4 != 0 || text.n > BASE64_MAX ||
        EVP_DecodeBlock(bytes, text.p, (int)text.n) < 0)
        return 0;
    size_t n = text.n / 4 * 3 - (text.p[text.n - 1] == '=') - (text.p[text.n - 2] == '=');
    EVP_EncodeBlock(again, bytes, (int)n);
    if (n > max || memcmp(again, text.p, text.n) != 0)
        return 0;
    memcpy(to, bytes, n);
    return n;
}

static bool
read_salted(struct str text, struct salted *to)
{
    uint64_t iterations = 0;
    bool     is_old     = str_starts(text, STR("$6$"));
    if (text.n >= SECRET_HASH_BYTES || !(is_old || str_starts(text, STR("$7$"))))
        return false;
    text = str_cut(text, 3, text.n);
    if (!is_old && (!str_to_u64(str_take_until(&text, '$'), &iterations) || iterations == 0 ||
                    iterations > SECRET_ITERATIONS_MAX))
        return false;
    to->iterations = (uint32_t)iterations;
    to->salt_bytes = decode_base64(str_take_until(&text, '$'), to->salt, sizeof to->salt);
    return to->salt_bytes > 0 && decode_base64(text, to->hash, sizeof to->hash) == sizeof to->hash;
}

static bool
is_digest(struct str text)
{
    if (text.n != STR(QUICK).n + 2 * SHA256_BYTES || !str_starts(text, STR(QUICK)))
        return false;
    for (size_t i = STR(QUICK).n; i < text.n; i++)
        if (digits_hex_value(text.p[i]) < 0 || (text.p[i] >= 'A' && text.p[i] <= 'F'))
            return false;
    return true;
}

/* ---- hashes ---- */

static void
hash_slowly(struct str password, const struct salted *s, uint8_t hash[SHA512_BYTES])
{
    CHECK(PKCS5_PBKDF2_HMAC((const char *)password.p, (int)password.n, s->salt, (int)s->salt_bytes,
                            (int)s->iterations, EVP_sha512(), SHA512_BYTES, hash) == 1);
}

static void
hash_once(struct str password, const struct salted *s, uint8_t hash[SHA512_BYTES])
{
    uint8_t text[SECRET_PASSWORD_BYTES_MAX + SALT_BYTES_MAX], *at = text;
    str_copy(&at, password);
    str_copy(&at, (struct str){s->salt, s->salt_bytes});
    CHECK(EVP_Digest(text, (size_t)(at - text), hash, NULL, EVP_sha512(), NULL) == 1);
    OPENSSL_cleanse(text, sizeof text);
}

void
secret_digest(struct str secret, char hash[SECRET_HASH_BYTES])
{
    uint8_t bytes[SHA256_BYTES];
    CHECK(EVP_Digest(secret.p, secret.n, bytes, NULL, EVP_sha256(), NULL) == 1);
    int at = snprintf(hash, SECRET_HASH_BYTES, QUICK);
    for (size_t i = 0; i < sizeof bytes; i++)
        at += snprintf(hash + at, SECRET_HASH_BYTES - (size_t)at, "%02x", bytes[i]);
}

void
secret_make(char secret[SECRET_TEXT_BYTES], char hash[SECRET_HASH_BYTES])
{
    digits_hex64(secret, entropy_u64());
    digits_hex64(secret + DIGITS_HEX64, entropy_u64());
    secret[SECRET_TEXT_BYTES - 1] = '\0';
    secret_digest(str_of(secret), hash);
}

bool
secret_hash(struct str password, char hash[SECRET_HASH_BYTES])
{
    struct salted s         = {.iterations = SECRET_ITERATIONS, .salt_bytes = SALT_BYTES};
    uint64_t      random[2] = {entropy_u64(), entropy_u64()};
    uint8_t       salt[BASE64_MAX + 1], text[BASE64_MAX + 1];
    if (password.n == 0 || password.n > SECRET_PASSWORD_BYTES_MAX)
        return false;
    memcpy(s.salt, random, SALT_BYTES);
    hash_slowly(password, &s, s.hash);
    EVP_EncodeBlock(salt, s.salt, SALT_BYTES);
    EVP_EncodeBlock(text, s.hash, sizeof s.hash);
    snprintf(hash, SECRET_HASH_BYTES, "$7$%u$%s$%s", s.iterations, (char *)salt, (char *)text);
    return true;
}

enum secret_kind
secret_kind_of(struct str hash)
{
    struct salted s;
    if (is_digest(hash))
        return SECRET_QUICK;
    if (!read_salted(hash, &s))
        return SECRET_NONE;
    return s.iterations > 0 ? SECRET_SLOW : SECRET_QUICK;
}

uint32_t
secret_iterations(struct str hash)
{
    struct salted s;
    return read_salted(hash, &s) ? s.iterations : 0;
}

bool
secret_matches(struct str hash, struct str password)
{
    struct salted s;
    char          digest[SECRET_HASH_BYTES];
    uint8_t       bytes[SHA512_BYTES];
    if (password.n > SECRET_PASSWORD_BYTES_MAX)
        return false;
    if (is_digest(hash)) {
        secret_digest(password, digest);
        return CRYPTO_memcmp(digest, hash.p, hash.n) == 0;
    }
    if (!read_salted(hash, &s))
        return false;
    if (s.iterations > 0)
        hash_slowly(password, &s, bytes);
    else
        hash_once(password, &s, bytes);
    return CRYPTO_memcmp(bytes, s.hash, sizeof bytes) == 0;
}
