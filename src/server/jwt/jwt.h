/* jwt.h - decodes and verifies a signed JSON Web Token in compact form (RFC 7515, RFC 7519).
 *
 * Until jwt_verify() has succeeded, the claims may only be used to refuse the token or to choose
 * its keys.  Keys and addresses in the token's header are ignored.  The messages that these
 * functions return are static, say what to do, and repeat nothing of the token. */
#ifndef SERVER_JWT_JWT_H
#define SERVER_JWT_JWT_H

#include "server/jwt/jwt_keys.h"

enum {
    JWT_BYTES_MAX = 6000, /* so that a whole login fits into LOGIN_BYTES_MAX */
    JWT_TRIES_MAX = 4,    /* keys that are tried for one token */
    JWT_LEEWAY_S  = 60,   /* by which the issuer's clock may be ahead */
};

/* The struct points into itself and into the token's text. */
struct jwt {
    struct json_members claims;
    enum jwt_algorithm  algorithm; /* only narrows down the keys to try */
    uint64_t            key_id;
    struct str          signed_part, signature;
    uint8_t             room[JWT_BYTES_MAX];
};

/* Returns true if a password has the outer form of a token. */
bool jwt_is_token(struct str text);
/* Returns NULL, or why the text is no acceptable token. */
const char *jwt_decode(struct str text, struct jwt *out);

/* Returns NULL and sets *expires_s if the token is valid at `now_s`, in seconds since 1970. */
const char *jwt_check_times(const struct jwt *token, int64_t now_s, int64_t *expires_s);

/* OK sets *key to the key that has signed the token.  NOTFOUND means that no key has the token's
 * key id and algorithm, and REFUSED that the signature is wrong.  A key or token without an id
 * matches every id. */
MUST_USE enum err jwt_verify(const struct jwt *token, const struct jwt_keys *keys,
                             const struct jwt_key **key);

/* Returns the claim with this name, or else the one at this path, as in "realm_access.roles".  A
 * missing claim has the kind JSON_KIND_NULL. */
struct json_value jwt_claim(const struct jwt *token, const char *name);
/* Returns true if the claim is this text, or a list that contains it. */
bool jwt_claim_has(const struct jwt *token, const char *name, const char *text);

#endif
