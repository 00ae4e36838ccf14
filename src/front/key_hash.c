#include "front/key_hash.h"

#include "base/big_endian.h"
#include "base/digits.h"
#include "base/sha1.h"

#include <stdatomic.h>
#include <string.h>

enum { WORDS = sizeof(struct hash128) / sizeof(uint32_t) };

static _Atomic uint32_t secret_words[WORDS];

bool
key_hash_parse(struct str text, struct hash128 *hash)
{
    uint64_t high, low;
    if (text.n != 2 * DIGITS_HEX64 || !digits_read_hex64(text.p, &high) ||
        !digits_read_hex64(text.p + DIGITS_HEX64, &low))
        return false;
    be_put(be_put(hash->b, high, 8), low, 8);
    return true;
}

void
key_hash_set_secret(struct hash128 secret)
{
    uint32_t words[WORDS];
    memcpy(words, secret.b, sizeof words);
    for (size_t i = 0; i < WORDS; i++)
        secret_words[i] = words[i];
}

/* The input of SHA-1 has a fixed length, so the secret can be a plain prefix. */
struct hash128
key_hash_of(struct str stored_key, struct str topic)
{
    struct hash128 hash;
    if (str_starts(stored_key, STR(KEY_HASH_COPIED)) &&
        key_hash_parse(str_cut(stored_key, 1, stored_key.n), &hash))
        return hash;
    hash = hash128((const struct str[]){stored_key, topic}, 2);
    uint32_t input[2 * WORDS];
    uint8_t  digest[SHA1_BYTES];
    bool     has_secret = false;
    for (size_t i = 0; i < WORDS; i++) {
        input[i] = secret_words[i];
        has_secret |= input[i] != 0;
    }
    if (!has_secret)
        return hash;
    memcpy(input + WORDS, hash.b, sizeof hash.b);
    sha1((struct str){(const uint8_t *)input, sizeof input}, digest);
    memcpy(hash.b, digest, sizeof hash.b);
    return hash;
}
