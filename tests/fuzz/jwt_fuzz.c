/* jwt_fuzz.c - any bytes as a token and as keys.  The input has three parts with a zero byte
 * between them: keys, a header and claims.  The last two are encoded here, so that mutations reach
 * the JSON. */
#include "codec/base64.h"
#include "server/jwt/jwt.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static struct str
take_part(struct str *rest)
{
    struct str part = str_cut(*rest, 0, str_index(*rest, '\0'));
    *rest           = str_cut(*rest, part.n + 1, rest->n);
    return part;
}

static void
check_token(struct str text, const struct jwt_keys *keys)
{
    const struct jwt_key *key;
    struct jwt            token;
    int64_t               expires_s;
    if (!jwt_is_token(text) || jwt_decode(text, &token))
        return;
    CHECK(jwt_check_times(&token, 1000, &expires_s) || expires_s > 1000);
    (void)jwt_claim_has(&token, "a.b", "c");
    if (jwt_verify(&token, keys, &key) == ERR_OK)
        CHECK(key->algorithms >> token.algorithm & 1 && jwt_keys_have(keys, key->fingerprint));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct str rest = {data, n}, key_text = take_part(&rest);
    struct buf token;
    buf_init(&token, 0);
    for (int i = 0; i < 2; i++) {
        struct str part = take_part(&rest);
        uint8_t   *room;
        CHECK(buf_room(&token, base64url_bytes(part.n) + 1, &room) == ERR_OK);
        base64url_encode(room, part.p, part.n);
        buf_grew(&token, base64url_bytes(part.n));
        buf_sayf(&token, ".");
    }
    buf_sayf(&token, "%085dA", 0); /* a signature of 64 bytes */
    for (int format = JWT_KEYS_SECRET; format <= JWT_KEYS_PUBLISHED; format++) {
        struct jwt_keys keys = {0};
        CHECK(!jwt_keys_parse(&keys, (enum jwt_keys_format)format, key_text) || keys.count == 0);
        check_token(buf_str(&token), &keys);
        check_token(key_text, &keys);
        jwt_keys_clear(&keys);
    }
    buf_fini(&token);
    return 0;
}
