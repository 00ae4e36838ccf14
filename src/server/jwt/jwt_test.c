#include "server/jwt/jwt.h"

#include "base/check.h"
#include "tests/unit.h"

#include <stdlib.h>

/* {"alg":"HS256"} and {"exp":2000,"realm":{"roles":["a","b"]}}, signed with the first key below. */
#define TOKEN                                                                                      \
    "eyJhbGciOiJIUzI1NiJ9.eyJleHAiOjIwMDAsInJlYWxtIjp7InJvbGVzIjpbImEiLCJiIl19fQ."                 \
    "vKbLDJfHvs1HrjKVXb49bv-F2VR_DYlCSD1VNNbgbbM"
#define KEY_SET                                                                                    \
    "{\"keys\":[{\"kty\":\"oct\",\"k\":\"YSBzaGFyZWQgc2VjcmV0IG9mIG1vcmUgdGhhbiAzMiBieXRlcw\"},"   \
    "{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"SUJv_4yu6gyGkKPiJIdNopvoN5Kca8-VVM9gutvUSpI\","     \
    "\"y\":\"pmW27mknItaWRmW5U2F6YXmSpmoL3Z-7YuOBOjrJQU8\"}]}"
#define PEM                                                                                        \
    "-----BEGIN PUBLIC KEY-----\n"                                                                 \
    "MCowBQYDK2VwAyEAt45xemNWXvHLLbD5dM5FTc7bCVaxCmAeFn1avL0CoJE=\n"                               \
    "-----END PUBLIC KEY-----"

/* The copy has no spare byte, so that AddressSanitizer notices a read beyond its end. */
static uint8_t *
copy_exactly(const char *text, size_t bytes)
{
    uint8_t *copy = malloc(bytes);
    CHECK(copy);
    return memcpy(copy, text, bytes);
}

static bool
is_accepted(struct str text, const struct jwt_keys *keys)
{
    const struct jwt_key *key;
    struct jwt            token;
    int64_t               expires_s;
    return jwt_is_token(text) && !jwt_decode(text, &token) &&
           !jwt_check_times(&token, 1000, &expires_s) &&
           jwt_claim_has(&token, "realm.roles", "b") && jwt_verify(&token, keys, &key) == ERR_OK;
}

/* Broken when a token is accepted although it is cut short, or one of its bits has changed. */
static void
only_the_intact_token_is_accepted(void **state)
{
    const size_t    whole_bytes = strlen(TOKEN);
    struct jwt_keys keys        = {0};
    (void)state;
    assert_null(jwt_keys_parse(&keys, JWT_KEYS_FILE, STR(KEY_SET)));
    for (size_t bytes = 1; bytes <= whole_bytes; bytes++) {
        uint8_t *cut = copy_exactly(TOKEN, bytes);
        assert_int_equal(is_accepted((struct str){cut, bytes}, &keys), bytes == whole_bytes);
        free(cut);
    }
    for (size_t bit = 0; bit < 8 * whole_bytes; bit++) {
        uint8_t *changed = copy_exactly(TOKEN, whole_bytes);
        changed[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_false(is_accepted((struct str){changed, whole_bytes}, &keys));
        free(changed);
    }
    jwt_keys_clear(&keys);
}

/* Broken when a file of keys that is only partly written yields a key. */
static void
keys_that_are_cut_short_are_refused(void **state)
{
    const struct {
        const char *text;
        uint32_t    count;
        size_t      optional_bytes; /* at the end: PEM is complete once its last label has begun */
    } files[] = {{KEY_SET, 2, 0}, {PEM, 1, strlen("PUBLIC KEY-----") - 1}};
    (void)state;
    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        for (size_t bytes = 1; bytes <= strlen(files[i].text); bytes++) {
            struct jwt_keys keys     = {0};
            bool            is_whole = bytes + files[i].optional_bytes >= strlen(files[i].text);
            uint8_t        *cut      = copy_exactly(files[i].text, bytes);
            const char     *why = jwt_keys_parse(&keys, JWT_KEYS_FILE, (struct str){cut, bytes});
            assert_int_equal(why == NULL, is_whole);
            assert_int_equal(keys.count, is_whole ? files[i].count : 0);
            jwt_keys_clear(&keys);
            free(cut);
        }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_intact_token_is_accepted),
        cmocka_unit_test(keys_that_are_cut_short_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
