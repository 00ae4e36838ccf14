/* secret_fuzz.c - any text as the hash of a secret, as it may stand in a record of another broker:
 * "HASH", a zero byte, "PASSWORD".  What is no hash lets nobody in. */
#include "base/check.h"
#include "io/secret.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void
check_own(void)
{
    char secret[SECRET_TEXT_BYTES], hash[SECRET_HASH_BYTES];
    secret_make(secret, hash);
    CHECK(secret_matches(str_of(hash), str_of(secret)));
    CHECK(secret_hash(str_of(secret), hash) && secret_matches(str_of(hash), str_of(secret)));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct str       all = {data, n}, hash = str_cut(all, 0, str_index(all, '\0'));
    struct str       password = str_cut(all, hash.n + 1, n);
    enum secret_kind kind     = secret_kind_of(hash);
    char             digest[SECRET_HASH_BYTES];
    /* More digits take too long to look at many. */
    bool is_soon = kind != SECRET_SLOW || str_index(str_cut(hash, 3, n), '$') <= 3;
    if (n == 0)
        check_own();
    CHECK(kind == SECRET_NONE || hash.n < SECRET_HASH_BYTES);
    if (is_soon && secret_matches(hash, password))
        CHECK(kind != SECRET_NONE && password.n <= SECRET_PASSWORD_BYTES_MAX);
    if (password.n <= SECRET_PASSWORD_BYTES_MAX) {
        secret_digest(password, digest);
        CHECK(secret_matches(str_of(digest), password));
    }
    return 0;
}
