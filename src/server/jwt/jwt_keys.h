/* jwt_keys.h - the keys that verify the signatures of tokens, with OpenSSL.
 *
 * The kind of a key decides its algorithms (RFC 7518, RFC 8037), and a JWK may name one of them.  A
 * token can therefore not have a public key used as a shared secret.
 *
 *     HS256                        a secret of 32 to 1024 bytes
 *     RS256, RS384, RS512, PS256   RSA with 2048 to 8192 bits
 *     ES256, ES384                 the curves P-256 and P-384
 *     EdDSA                        Ed25519 */
#ifndef SERVER_JWT_JWT_KEYS_H
#define SERVER_JWT_JWT_KEYS_H

#include "codec/json.h"

enum { JWT_KEYS_MAX = 64, JWT_KEYS_BYTES_MAX = 256 << 10 };

enum jwt_algorithm {
    JWT_HS256,
    JWT_RS256,
    JWT_RS384,
    JWT_RS512,
    JWT_PS256,
    JWT_ES256,
    JWT_ES384,
    JWT_EDDSA
};
#define JWT_ALGORITHM_NAMES "HS256, RS256, RS384, RS512, PS256, ES256, ES384 or EdDSA"

struct jwt_key {
    struct evp_pkey_st *pkey;
    uint32_t            algorithms;  /* a bit for each enum jwt_algorithm */
    uint64_t            id;          /* from jwt_key_id() */
    uint64_t            fingerprint; /* a hash that recognises the key after a reload */
};

/* A zeroed set is empty. */
struct jwt_keys {
    struct jwt_key at[JWT_KEYS_MAX];
    uint32_t       count;
};

enum jwt_keys_format {
    JWT_KEYS_SECRET,    /* one line, which is the secret */
    JWT_KEYS_FILE,      /* public keys or certificates in PEM, one JWK, or a JWK set (RFC 7517) */
    JWT_KEYS_PUBLISHED, /* a JWK set that anybody can read, so that secrets in it do not count */
};

/* Reads keys into an empty set.  Returns NULL, or a static message and leaves the set empty.
 * In a JWK set, keys for other algorithms or for encryption are skipped, and in a published set
 * also damaged ones.  Only a published set may have no usable key, since that is how an issuer
 * revokes its last one. */
const char *jwt_keys_parse(struct jwt_keys *keys, enum jwt_keys_format format, struct str text);
/* Leaves the set empty. */
void jwt_keys_clear(struct jwt_keys *keys);
bool jwt_keys_have(const struct jwt_keys *keys, uint64_t fingerprint);

/* Returns a hash of the member "kid" of a key or of a token's header, or 0 if it has none. */
uint64_t jwt_key_id(const struct json_members *object);
/* Reads the value of a member "alg".  Returns false for NULL, and for any other algorithm. */
bool jwt_algorithm_parse(const struct json_value *name, enum jwt_algorithm *out);

/* `algorithm` must be one of the key's. */
bool jwt_key_verifies(const struct jwt_key *key, enum jwt_algorithm algorithm, struct str message,
                      struct str signature);

#endif
