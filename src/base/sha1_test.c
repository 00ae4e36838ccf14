#include "base/sha1.h"

#include "base/digits.h"
#include "tests/unit.h"

#include <stdio.h>

static void
assert_digest(struct str text, const char *wanted)
{
    uint8_t digest[SHA1_BYTES];
    char    hex[2 * SHA1_BYTES + 1];
    sha1(text, digest);
    for (int i = 0; i < SHA1_BYTES; i++)
        snprintf(hex + 2 * i, 3, "%02x", digest[i]);
    assert_string_equal(hex, wanted);
}

/* Broken if no browser could open a WebSocket.  The first two are from FIPS 180; the others end
 * where the length just fits, and just does not. */
static void
digests_are_those_of_the_standard(void **state)
{
    (void)state;
    static const uint8_t a[] = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
    assert_digest(STR("abc"), "a9993e364706816aba3e25717850c26c9cd0d89d");
    assert_digest(STR("abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq"),
                  "84983e441c3bd26ebaae4aa1f95129e5e54670f1");
    assert_digest(STR(""), "da39a3ee5e6b4b0d3255bfef95601890afd80709");
    assert_digest((struct str){a, 55}, "c1c8bbdc22796e28c0e15163d20899b65621d65a");
    assert_digest((struct str){a, 56}, "c2db330f6083854c99d4b5bfb6e8f29f201be699");
    assert_digest((struct str){a, 64}, "0098ba824b5c16427bd7a1122a5a442a25ec644d");
}

int
main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(digests_are_those_of_the_standard)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
