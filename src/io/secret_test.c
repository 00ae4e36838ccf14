#include "io/secret.h"

#include "tests/unit.h"

#include <stdio.h>

/* As `mosquitto_passwd -b` of 2.0 wrote them, the last with -H sha512. */
#define PBKDF2                                                                                     \
    "$7$101$KTq/uvJSCMQ37QST$fT3E033awxKM4qqraxXSlxMRGjksBCn/"                                     \
    "WYHQ716i+wV2yNyIgPJCuS8JeFbnnW5U+BldmE2us+cTv+Qq5RmzkA=="
#define SHA512                                                                                     \
    "$6$Z/YrGO1lh1u2P41B$zg5aE++cQkYlL3NRjTlN76fn3+EPxYhiT2blmCk4pJdibR3tKEPc4BHGX3AhW3t6uT4e4IDf" \
    "V2KPecB/SArE8g=="
/* printf 'open sesame' | openssl dgst -sha256 */
#define SHA256 "sha256:41ef4bb0b23661e66301aac36066912dac037827b4ae63a7b1165a5aa93ed4eb"
#define HASH_OF_ZEROS                                                                              \
    "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=="

/* Broken when a user of Mosquitto, or of a token that another program hashed, cannot log in. */
static void
hashes_of_other_programs_are_understood(void **state)
{
    static const struct {
        const char      *hash;
        enum secret_kind kind;
    } known[] = {{PBKDF2, SECRET_SLOW}, {SHA512, SECRET_QUICK}, {SHA256, SECRET_QUICK}};
    (void)state;
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        struct str hash = str_of(known[i].hash);
        assert_int_equal(secret_kind_of(hash), known[i].kind);
        assert_true(secret_matches(hash, STR("open sesame")));
        assert_false(secret_matches(hash, STR("open sesamf")));
        assert_false(secret_matches(hash, STR("open sesam")));
        assert_false(secret_matches(hash, STR("open sesame\n")));
        assert_false(secret_matches(hash, STR("")));
    }
    char digest[SECRET_HASH_BYTES];
    secret_digest(STR("open sesame"), digest);
    assert_string_equal(digest, SHA256);
}

/* Broken when two users get the same secret, or cannot log in with theirs. */
static void
made_secrets_differ_and_fit_their_hash(void **state)
{
    char a[SECRET_TEXT_BYTES], b[SECRET_TEXT_BYTES];
    char hash_a[SECRET_HASH_BYTES], hash_b[SECRET_HASH_BYTES];
    (void)state;
    secret_make(a, hash_a);
    secret_make(b, hash_b);
    assert_int_equal(strlen(a), 32);
    assert_int_equal(strspn(a, "0123456789abcdef"), 32);
    assert_string_not_equal(a, b);
    assert_memory_not_equal(a, a + 16, 16);
    assert_int_equal(secret_kind_of(str_of(hash_a)), SECRET_QUICK);
    assert_true(secret_matches(str_of(hash_a), str_of(a)));
    assert_false(secret_matches(str_of(hash_a), str_of(b)));
    assert_true(secret_matches(str_of(hash_b), str_of(b)));
}

/* Broken when a stolen record shows which users chose the same password, or is quick to guess. */
static void
passwords_are_salted_and_slow(void **state)
{
    char a[SECRET_HASH_BYTES], b[SECRET_HASH_BYTES];
    (void)state;
    assert_true(secret_hash(STR("gr\xc3\xbc\xc3\x9f"
                                "e"),
                            a));
    assert_true(secret_hash(STR("gr\xc3\xbc\xc3\x9f"
                                "e"),
                            b));
    assert_string_not_equal(a, b);
    assert_true(str_starts(str_of(a), STR("$7$210000$")));
    assert_int_equal(secret_kind_of(str_of(a)), SECRET_SLOW);
    assert_true(secret_matches(str_of(a), STR("gr\xc3\xbc\xc3\x9f"
                                              "e")));
    assert_false(secret_matches(str_of(a), STR("grusse")));
}

/* Broken when a password has a hash that nobody can log in with, or when one without end keeps the
 * broker busy. */
static void
passwords_have_a_length(void **state)
{
    static uint8_t long_one[SECRET_PASSWORD_BYTES_MAX + 1];
    char           hash[SECRET_HASH_BYTES];
    struct str     most = {long_one, SECRET_PASSWORD_BYTES_MAX}, more = {long_one, sizeof long_one};
    (void)state;
    memset(long_one, 'x', sizeof long_one);
    assert_false(secret_hash(STR(""), hash));
    assert_false(secret_hash(more, hash));
    assert_true(secret_hash(most, hash));
    assert_true(secret_matches(str_of(hash), most));
    assert_false(secret_matches(str_of(hash), more));
    secret_digest(more, hash);
    assert_false(secret_matches(str_of(hash), more));
    assert_false(secret_matches(STR(SHA512), most));
}

/* Broken when a text that is no hash lets somebody in, crashes the broker, or keeps it busy. */
static void
other_texts_are_no_hashes(void **state)
{
    static const char *const bad[] = {
        "",
        "open sesame",
        "sha256:",
        "sha256:41ef4bb0b23661e66301aac36066912dac037827b4ae63a7b1165a5aa93ed4e",
        "sha256:41ef4bb0b23661e66301aac36066912dac037827b4ae63a7b1165a5aa93ed4eb0",
        "sha256:41EF4BB0B23661E66301AAC36066912DAC037827B4AE63A7B1165A5AA93ED4EB",
        "sha256:41ef4bb0b23661e66301aac36066912dac037827b4ae63a7b1165a5aa93ed4eg",
        "sha512:41ef4bb0b23661e66301aac36066912dac037827b4ae63a7b1165a5aa93ed4eb",
        "$",
        "$6$",
        "$7$",
        "$7$$$",
        "$7$101",
        "$7$101$",
        "$7$101$AAAA",
        "$7$101$AAAA$",
        "$6$AAAA",
        "$6$$" HASH_OF_ZEROS,
        "$7$101$$" HASH_OF_ZEROS,
        "$7$$AAAA$" HASH_OF_ZEROS,
        "$7$0$AAAA$" HASH_OF_ZEROS,
        "$7$-1$AAAA$" HASH_OF_ZEROS,
        "$7$10000001$AAAA$" HASH_OF_ZEROS,
        "$7$4294967297$AAAA$" HASH_OF_ZEROS,
        "$7$99999999999999999999$AAAA$" HASH_OF_ZEROS,
        "$5$AAAA$" HASH_OF_ZEROS,
        "$6$AAA$" HASH_OF_ZEROS,
        "$6$AAA*$" HASH_OF_ZEROS,
        "$6$ AAA$" HASH_OF_ZEROS,
        "$6$AAB=$" HASH_OF_ZEROS, /* bits that stand for nothing */
        "$6$A===$" HASH_OF_ZEROS,
        "$6$====$" HASH_OF_ZEROS,
        "$6$AAAA$AAAA",
        "$6$AAAA$" HASH_OF_ZEROS "\n",
        "$6$AAAA$" HASH_OF_ZEROS "$",
        "$6$AAAA$AAAA" HASH_OF_ZEROS,
        "$6$" HASH_OF_ZEROS "AAAAAAAAAAAA$" HASH_OF_ZEROS, /* a salt that is too long */
        "$2b$12$R9h/cIPz0gi.URNNX3kh2OPST9/PgBkqquzi.Ss7KIUgO2t0jWMUW",
        "$argon2id$v=19$m=47104,t=1,p=1$AAAA$AAAA",
    };
    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        if (secret_kind_of(str_of(bad[i])) != SECRET_NONE)
            fail_msg("taken for a hash: %s", bad[i]);
        assert_false(secret_matches(str_of(bad[i]), STR("open sesame")));
        assert_false(secret_matches(str_of(bad[i]), STR("")));
    }
    static const char *const good[] = {PBKDF2, SHA512, SHA256};
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) /* cut anywhere */
        for (size_t n = 0; n < strlen(good[i]); n++)
            assert_int_equal(secret_kind_of(str_cut(str_of(good[i]), 0, n)), SECRET_NONE);
    assert_int_equal(secret_kind_of(STR("$7$10000000$AAAA$" HASH_OF_ZEROS)), SECRET_SLOW);
    assert_int_equal(secret_kind_of(STR("$6$AAA=$" HASH_OF_ZEROS)), SECRET_QUICK);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hashes_of_other_programs_are_understood),
        cmocka_unit_test(made_secrets_differ_and_fit_their_hash),
        cmocka_unit_test(passwords_are_salted_and_slow),
        cmocka_unit_test(passwords_have_a_length),
        cmocka_unit_test(other_texts_are_no_hashes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
