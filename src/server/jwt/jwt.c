#include "server/jwt/jwt.h"

#include "codec/base64.h"

/* "ey" and "ew" are base64 for a '{' that is followed by a quote or by white space.  The length of
 * the header tells a token from a password such as "ewald.m.1980". */
bool
jwt_is_token(struct str text)
{
    size_t     header_bytes = str_index(text, '.');
    struct str rest         = str_cut(text, header_bytes + 1, text.n);
    return header_bytes >= base64url_bytes(strlen("{\"alg\":\"none\"}")) &&
           (str_starts(text, STR("ey")) || str_starts(text, STR("ew"))) &&
           str_index(rest, '.') < rest.n;
}

static bool
decode_part(struct str text, uint8_t **room, struct str *part)
{
    uint8_t *to = *room;
    *part       = (struct str){to, text.n * 3 / 4};
    *room += part->n;
    return base64url_decode(text, to);
}

const char *
jwt_decode(struct str text, struct jwt *out)
{
    struct json_members header;
    struct str          header_text, claims_text;
    const char         *syntax;
    uint8_t            *room = out->room;
    if (text.n > JWT_BYTES_MAX)
        return "the token is longer than 6000 bytes; have its issuer put fewer claims into it";
    size_t first  = str_index(text, '.');
    size_t second = first + 1 + str_index(str_cut(text, first + 1, text.n), '.');
    if (!decode_part(str_cut(text, 0, first), &room, &header_text) ||
        !decode_part(str_cut(text, first + 1, second), &room, &claims_text) ||
        !decode_part(str_cut(text, second + 1, text.n), &room, &out->signature) ||
        json_parse(header_text, &header, &syntax) != ERR_OK ||
        json_parse(claims_text, &out->claims, &syntax) != ERR_OK)
        return "the token is malformed or encrypted, or has more than 64 claims; check that the "
               "client sends all of it, without a line ending";
    if (!jwt_algorithm_parse(json_given(&header, STR("alg")), &out->algorithm) ||
        out->signature.n == 0)
        return "the token is unsigned, or has an unsupported algorithm; have it signed "
               "with " JWT_ALGORITHM_NAMES;
    if (json_member(&header, STR("crit")))
        return "the token demands extensions (crit); have it issued without them";
    out->key_id      = jwt_key_id(&header);
    out->signed_part = str_cut(text, 0, second);
    return NULL;
}

/* Drops the fraction of a second.  A time after the year 9999 is refused, because it is most likely
 * in milliseconds, and the token would never expire. */
static bool
read_time(const struct json_value *value, int64_t *seconds)
{
    const uint64_t year_10000 = UINT64_C(253402300800);
    uint64_t       whole;
    if (!value || value->kind != JSON_KIND_NUMBER || str_holds(value->raw, STR("e")) ||
        str_holds(value->raw, STR("E")) ||
        !str_to_u64(str_cut(value->raw, 0, str_index(value->raw, '.')), &whole) ||
        whole > year_10000)
        return false;
    *seconds = (int64_t)whole;
    return true;
}

/* "iat" counts like "nbf", so that a broker whose clock is far behind accepts no old tokens. */
const char *
jwt_check_times(const struct jwt *token, int64_t now_s, int64_t *expires_s)
{
    const struct json_value *start[] = {json_given(&token->claims, STR("nbf")),
                                        json_given(&token->claims, STR("iat"))};
    if (!read_time(json_given(&token->claims, STR("exp")), expires_s))
        return "the token has no valid expiry; have its issuer set exp, in seconds since 1970";
    if (*expires_s <= now_s)
        return "the token has expired; get a new one";
    for (int i = 0; i < 2; i++) {
        int64_t start_s;
        if (start[i] && (!read_time(start[i], &start_s) || start_s > now_s + JWT_LEEWAY_S))
            return "the token is not valid yet (nbf or iat); check the clocks of the issuer and "
                   "the broker";
    }
    return NULL;
}

enum err
jwt_verify(const struct jwt *token, const struct jwt_keys *keys, const struct jwt_key **key)
{
    uint32_t tries = 0;
    for (uint32_t i = 0; i < keys->count && tries < JWT_TRIES_MAX; i++) {
        const struct jwt_key *k = &keys->at[i];
        if (!(k->algorithms >> token->algorithm & 1) ||
            (k->id != 0 && token->key_id != 0 && k->id != token->key_id))
            continue;
        tries++;
        *key = k;
        if (jwt_key_verifies(k, token->algorithm, token->signed_part, token->signature))
            return ERR_OK;
    }
    return tries > 0 ? ERR_REFUSED : ERR_NOTFOUND;
}

struct json_value
jwt_claim(const struct jwt *token, const char *name)
{
    const struct json_members *object = &token->claims;
    struct json_members        inner;
    const char                *syntax;
    for (struct str path = str_of(name);; object = &inner) {
        const struct json_value *value = json_given(object, path);
        if (value)
            return *value;
        value = json_given(object, str_take_until(&path, '.'));
        if (!value || value->kind != JSON_KIND_OBJECT ||
            json_parse(value->raw, &inner, &syntax) != ERR_OK)
            return (struct json_value){.kind = JSON_KIND_NULL};
    }
}

bool
jwt_claim_has(const struct jwt *token, const char *name, const char *text)
{
    struct json_value claim = jwt_claim(token, name), item;
    if (claim.kind != JSON_KIND_ARRAY)
        return json_text_is(&claim, str_of(text));
    for (struct str rest = json_items(&claim); json_items_next(&rest, &item);)
        if (json_text_is(&item, str_of(text)))
            return true;
    return false;
}
