#include "server/jwt/jwt_keys.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/utf8.h"
#include "codec/base64.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

enum {
    SECRET_BYTES_MIN = 32,
    SECRET_BYTES_MAX = 1024,
    RSA_BITS_MIN     = 2048,
    RSA_BITS_MAX     = 8192,
    NUMBER_BYTES_MAX = RSA_BITS_MAX / 8 + 1, /* some issuers write a leading zero */
    P256_BYTES       = 32,
    P384_BYTES       = 48,
};

#define IS_PRIVATE                                                                                 \
    "it has a private key, which the broker should not hold; give it the public key (openssl "     \
    "pkey -pubout)"
#define IS_DAMAGED "a key in it is incomplete or damaged; copy it again"
#define IS_UNSUPPORTED                                                                             \
    "the key is of another kind; use RSA with 2048 to 8192 bits, P-256, P-384 or Ed25519, "        \
    "for " JWT_ALGORITHM_NAMES
#define TOO_MANY "it has more than 64 keys; remove the old ones"

/* ---- the set ---- */

uint64_t
jwt_key_id(const struct json_members *object)
{
    const struct json_value *id = json_given(object, STR("kid"));
    if (!id)
        return 0;
    uint8_t   *room = mem_new(id->raw.n + 1);
    struct str text;
    uint64_t   hash = hash64(json_text(id, room, &text) ? text : id->raw) | 1;
    mem_free(room);
    return hash;
}

bool
jwt_algorithm_parse(const struct json_value *name, enum jwt_algorithm *out)
{
    static const struct {
        const char        *name;
        enum jwt_algorithm algorithm;
    } known[] = {
        {"HS256", JWT_HS256}, {"RS256", JWT_RS256}, {"RS384", JWT_RS384},
        {"RS512", JWT_RS512}, {"PS256", JWT_PS256}, {"ES256", JWT_ES256},
        {"ES384", JWT_ES384}, {"EdDSA", JWT_EDDSA}, {"Ed25519", JWT_EDDSA},
    };
    for (size_t i = 0; name && i < sizeof known / sizeof *known; i++)
        if (json_text_is(name, str_of(known[i].name))) {
            *out = known[i].algorithm;
            return true;
        }
    return false;
}

/* Takes over the key, also after a failure. */
static const char *
add_key(struct jwt_keys *keys, struct jwt_key key)
{
    if (keys->count == JWT_KEYS_MAX) {
        EVP_PKEY_free(key.pkey);
        return TOO_MANY;
    }
    keys->at[keys->count++] = key;
    return NULL;
}

/* Takes over `pkey`, which is NULL if OpenSSL could not read the key. */
static const char *
add_public_key(struct jwt_keys *keys, EVP_PKEY *pkey)
{
    struct jwt_key key       = {.pkey = pkey};
    char           curve[32] = "";
    uint8_t       *der       = NULL;
    int            der_bytes = pkey ? i2d_PUBKEY(pkey, &der) : 0;
    if (der_bytes <= 0) {
        EVP_PKEY_free(pkey);
        return IS_DAMAGED;
    }
    key.fingerprint = hash64((struct str){der, (size_t)der_bytes});
    OPENSSL_free(der);
    int bits = EVP_PKEY_get_bits(pkey);
    if (EVP_PKEY_is_a(pkey, "RSA") && bits >= RSA_BITS_MIN && bits <= RSA_BITS_MAX) {
        key.algorithms = 1U << JWT_RS256 | 1U << JWT_RS384 | 1U << JWT_RS512 | 1U << JWT_PS256;
    } else if (EVP_PKEY_is_a(pkey, "ED25519")) {
        key.algorithms = 1U << JWT_EDDSA;
    } else if (EVP_PKEY_get_group_name(pkey, curve, sizeof curve, NULL) == 1 &&
               strcmp(curve, SN_X9_62_prime256v1) == 0) {
        key.algorithms = 1U << JWT_ES256;
    } else if (strcmp(curve, SN_secp384r1) == 0) {
        key.algorithms = 1U << JWT_ES384;
    } else {
        EVP_PKEY_free(pkey);
        return IS_UNSUPPORTED;
    }
    return add_key(keys, key);
}

static const char *
add_secret(struct jwt_keys *keys, struct str secret)
{
    if (secret.n < SECRET_BYTES_MIN || secret.n > SECRET_BYTES_MAX)
        return "a secret needs 32 to 1024 bytes; make one with 'openssl rand -hex 32'";
    EVP_PKEY *pkey = EVP_PKEY_new_raw_private_key(EVP_PKEY_HMAC, NULL, secret.p, secret.n);
    return pkey ? add_key(keys, (struct jwt_key){pkey, 1U << JWT_HS256, 0, hash64(secret)})
                : IS_DAMAGED;
}

void
jwt_keys_clear(struct jwt_keys *keys)
{
    while (keys->count > 0)
        EVP_PKEY_free(keys->at[--keys->count].pkey);
}

bool
jwt_keys_have(const struct jwt_keys *keys, uint64_t fingerprint)
{
    for (uint32_t i = 0; i < keys->count; i++)
        if (keys->at[i].fingerprint == fingerprint)
            return true;
    return false;
}

/* ---- JWK ---- */

static bool
member_is(const struct json_members *m, const char *name, const char *text)
{
    const struct json_value *value = json_given(m, str_of(name));
    return value && json_text_is(value, str_of(text));
}

/* Decodes a member in base64url into `room`.  The result is empty if that fails. */
static struct str
decode_member(const struct json_members *m, const char *name, uint8_t *room, size_t room_bytes)
{
    const struct json_value *value = json_given(m, str_of(name));
    struct str               text = value && value->kind == JSON_KIND_STRING ? value->raw : STR("");
    while (text.n > 0 && text.p[text.n - 1] == '=')
        text.n--;
    size_t bytes = text.n * 3 / 4;
    return (struct str){room, bytes <= room_bytes && base64url_decode(text, room) ? bytes : 0};
}

/* Frees the builder.  Returns NULL if its parameters make no key. */
static EVP_PKEY *
build_key(const char *kind, OSSL_PARAM_BLD *builder)
{
    OSSL_PARAM   *parameters = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *context    = EVP_PKEY_CTX_new_from_name(NULL, kind, NULL);
    EVP_PKEY     *pkey       = NULL;
    if (parameters && context && EVP_PKEY_fromdata_init(context) == 1)
        EVP_PKEY_fromdata(context, &pkey, EVP_PKEY_PUBLIC_KEY, parameters);
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parameters);
    OSSL_PARAM_BLD_free(builder);
    return pkey;
}

static EVP_PKEY *
read_rsa_key(const struct json_members *m)
{
    uint8_t    modulus_room[NUMBER_BYTES_MAX], exponent_room[8];
    struct str n = decode_member(m, "n", modulus_room, sizeof modulus_room);
    struct str e = decode_member(m, "e", exponent_room, sizeof exponent_room);
    if (n.n == 0 || e.n == 0)
        return NULL;
    OSSL_PARAM_BLD *builder  = OSSL_PARAM_BLD_new();
    BIGNUM         *modulus  = BN_bin2bn(n.p, (int)n.n, NULL);
    BIGNUM         *exponent = BN_bin2bn(e.p, (int)e.n, NULL);
    CHECK(builder && modulus && exponent);
    OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, modulus);
    if (BN_num_bits(exponent) > 1) /* with the exponent 1, anybody could sign */
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, exponent);
    EVP_PKEY *pkey = build_key("RSA", builder);
    BN_free(modulus);
    BN_free(exponent);
    return pkey;
}

static EVP_PKEY *
read_curve_key(const struct json_members *m, const char *curve, size_t bytes)
{
    uint8_t point[1 + 2 * P384_BYTES] = {POINT_CONVERSION_UNCOMPRESSED};
    if (decode_member(m, "x", point + 1, bytes).n != bytes ||
        decode_member(m, "y", point + 1 + bytes, bytes).n != bytes)
        return NULL;
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    CHECK(builder);
    OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, curve, 0);
    OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * bytes);
    return build_key("EC", builder);
}

static const char *
add_jwk(struct jwt_keys *keys, enum jwt_keys_format format, const struct json_members *m)
{
    uint8_t     room[SECRET_BYTES_MAX];
    const char *why = IS_UNSUPPORTED;
    if (json_given(m, STR("d")))
        return IS_PRIVATE;
    if (json_given(m, STR("use")) && !member_is(m, "use", "sig"))
        return "the key is not meant for signatures; give the one whose \"use\" is \"sig\"";
    if (member_is(m, "kty", "RSA")) {
        why = add_public_key(keys, read_rsa_key(m));
    } else if (member_is(m, "kty", "EC") && member_is(m, "crv", "P-256")) {
        why = add_public_key(keys, read_curve_key(m, SN_X9_62_prime256v1, P256_BYTES));
    } else if (member_is(m, "kty", "EC") && member_is(m, "crv", "P-384")) {
        why = add_public_key(keys, read_curve_key(m, SN_secp384r1, P384_BYTES));
    } else if (member_is(m, "kty", "OKP") && member_is(m, "crv", "Ed25519")) {
        struct str x = decode_member(m, "x", room, sizeof room);
        why = add_public_key(keys, EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, x.p, x.n));
    } else if (member_is(m, "kty", "oct") && format != JWT_KEYS_PUBLISHED) {
        why = add_secret(keys, decode_member(m, "k", room, sizeof room));
        explicit_bzero(room, sizeof room);
    } else if (!member_is(m, "kty", "EC") && !member_is(m, "kty", "OKP")) {
        why = IS_DAMAGED;
    }
    if (why)
        return why;
    struct jwt_key          *key  = &keys->at[keys->count - 1];
    const struct json_value *name = json_given(m, STR("alg"));
    enum jwt_algorithm       meant;
    key->id = jwt_key_id(m);
    if (name)
        key->algorithms &= jwt_algorithm_parse(name, &meant) ? 1U << meant : 0;
    if (key->algorithms != 0)
        return NULL;
    EVP_PKEY_free(keys->at[--keys->count].pkey);
    return IS_UNSUPPORTED;
}

static const char *
parse_json(struct jwt_keys *keys, enum jwt_keys_format format, struct str text)
{
    struct json_members m;
    struct json_value   item;
    const char         *why = "the key set is empty; add a key", *syntax;
    if (json_parse(text, &m, &syntax) != ERR_OK)
        return "it is not valid JSON; a key set looks like {\"keys\":[...]}";
    const struct json_value *list = json_given(&m, STR("keys"));
    if (!list && format == JWT_KEYS_FILE && json_given(&m, STR("kty")))
        return add_jwk(keys, format, &m);
    if (!list || list->kind != JSON_KIND_ARRAY)
        return "it has no list \"keys\"; for OpenID Connect, use the address that the provider "
               "calls jwks_uri";
    uint32_t count = 0;
    for (struct str rest = json_items(list); json_items_next(&rest, &item);) {
        if (++count > JWT_KEYS_MAX)
            return TOO_MANY;
        bool is_object =
            item.kind == JSON_KIND_OBJECT && json_parse(item.raw, &m, &syntax) == ERR_OK;
        why = is_object ? add_jwk(keys, format, &m) : IS_DAMAGED;
        if (why && format == JWT_KEYS_FILE && strcmp(why, IS_UNSUPPORTED) != 0 &&
            !(is_object && member_is(&m, "use", "enc")))
            return why;
    }
    return keys->count > 0 || format == JWT_KEYS_PUBLISHED ? NULL : why;
}

/* ---- PEM and secrets ---- */

static EVP_PKEY *
read_der(struct str label, struct str der)
{
    if (str_holds(label, STR("RSA PUBLIC KEY")))
        return d2i_PublicKey(EVP_PKEY_RSA, NULL, &der.p, (long)der.n);
    if (!str_holds(label, STR("CERTIFICATE")))
        return d2i_PUBKEY(NULL, &der.p, (long)der.n);
    X509     *certificate = d2i_X509(NULL, &der.p, (long)der.n);
    EVP_PKEY *pkey        = certificate ? X509_get_pubkey(certificate) : NULL;
    X509_free(certificate);
    return pkey;
}

/* OpenSSL's own reader refuses keys that were indented, or saved with other line endings. */
static const char *
parse_pem(struct jwt_keys *keys, struct str text)
{
    const char *why     = NULL;
    uint8_t    *letters = mem_new(2 * text.n + 1), *end = letters;
    struct str  label = {0}, line, der;
    while (!why && text_next_line(&text, &line)) {
        line = text_clean_value(line);
        if (label.n == 0 && str_starts(line, STR("-----BEGIN "))) {
            label = line;
            end   = letters;
            why   = str_holds(label, STR("PRIVATE")) ? IS_PRIVATE : NULL;
        } else if (label.n > 0 && str_starts(line, STR("-----END "))) {
            enum err e = base64_decode((struct str){letters, (size_t)(end - letters)}, end, &der);
            why        = add_public_key(keys, e == ERR_OK ? read_der(label, der) : NULL);
            label.n    = 0;
        } else {
            str_copy(&end, line);
        }
    }
    mem_free(letters);
    if (why || label.n > 0)
        return why ? why : IS_DAMAGED;
    return keys->count > 0 ? NULL
                           : "it is neither PEM (-----BEGIN PUBLIC KEY-----) nor a JWK; name a "
                             "shared secret with secret-file";
}

/* Anybody could sign with a public key that was taken for a secret. */
static const char *
parse_secret(struct jwt_keys *keys, struct str text)
{
    static const char *const public_forms[] = {"-----BEGIN",          "\"kty\"",
                                               "NBgkqhkiG9w0BAQEFAA", "MFkwEwYHKoZIzj0CAQ",
                                               "MHYwEAYHKoZIzj0CAQ",  "MCowBQYDK2VwAyEA"};
    for (size_t i = 0; i < sizeof public_forms / sizeof *public_forms; i++)
        if (str_holds(text, str_of(public_forms[i])))
            return "it holds a public key or a JWK, and no plain secret; name it with the option "
                   "key";
    if (str_index(text, '\n') < text.n || str_index(text, '\r') < text.n || !utf8_is_valid(text))
        return "write only the secret into it, as one line of UTF-8; give a binary secret as a "
               "JWK, with the option key";
    return add_secret(keys, text);
}

const char *
jwt_keys_parse(struct jwt_keys *keys, enum jwt_keys_format format, struct str text)
{
    const char *why = text_skip_bom(&text);
    if (why)
        return why;
    text = text_clean_value(text);
    if (format == JWT_KEYS_SECRET)
        why = parse_secret(keys, text);
    else if (format == JWT_KEYS_PUBLISHED || str_holds(text, STR("{")))
        why = parse_json(keys, format, text);
    else
        why = parse_pem(keys, text);
    if (why)
        jwt_keys_clear(keys);
    ERR_clear_error();
    return why;
}

/* ---- signatures ---- */

static bool
verify_mac(EVP_MD_CTX *context, EVP_PKEY *pkey, struct str message, struct str signature)
{
    uint8_t mac[EVP_MAX_MD_SIZE];
    size_t  bytes = sizeof mac;
    return EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, pkey) == 1 &&
           EVP_DigestSign(context, mac, &bytes, message.p, message.n) == 1 &&
           bytes == signature.n && CRYPTO_memcmp(mac, signature.p, bytes) == 0;
}

/* A token has the two numbers of an ECDSA signature side by side, and OpenSSL wants them in DER.
 * The caller frees *der. */
static struct str
encode_ecdsa(struct str signature, int number_bytes, uint8_t **der)
{
    if (signature.n != 2 * (size_t)number_bytes)
        return STR("");
    ECDSA_SIG *pair = ECDSA_SIG_new();
    BIGNUM    *r    = BN_bin2bn(signature.p, number_bytes, NULL);
    BIGNUM    *s    = BN_bin2bn(signature.p + number_bytes, number_bytes, NULL);
    CHECK(pair && ECDSA_SIG_set0(pair, r, s) == 1);
    int bytes = i2d_ECDSA_SIG(pair, der);
    ECDSA_SIG_free(pair);
    return bytes > 0 ? (struct str){*der, (size_t)bytes} : STR("");
}

static bool
begin_verifying(EVP_MD_CTX *context, EVP_PKEY *pkey, enum jwt_algorithm algorithm)
{
    EVP_PKEY_CTX *options = NULL;
    const EVP_MD *digest  = algorithm == JWT_EDDSA                             ? NULL
                            : algorithm == JWT_RS512                           ? EVP_sha512()
                            : algorithm == JWT_RS384 || algorithm == JWT_ES384 ? EVP_sha384()
                                                                               : EVP_sha256();
    return EVP_DigestVerifyInit(context, &options, digest, NULL, pkey) == 1 &&
           (algorithm != JWT_PS256 ||
            (EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1 &&
             EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1));
}

bool
jwt_key_verifies(const struct jwt_key *key, enum jwt_algorithm algorithm, struct str message,
                 struct str signature)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    uint8_t    *der     = NULL;
    bool        is_right;
    CHECK(context && key->algorithms >> algorithm & 1);
    if (algorithm == JWT_ES256 || algorithm == JWT_ES384)
        signature = encode_ecdsa(signature, algorithm == JWT_ES256 ? P256_BYTES : P384_BYTES, &der);
    if (algorithm == JWT_HS256)
        is_right = verify_mac(context, key->pkey, message, signature);
    else
        is_right = begin_verifying(context, key->pkey, algorithm) &&
                   EVP_DigestVerify(context, signature.p, signature.n, message.p, message.n) == 1;
    OPENSSL_free(der);
    EVP_MD_CTX_free(context);
    ERR_clear_error(); /* TLS would take a leftover error for its own */
    return is_right;
}
