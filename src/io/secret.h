/* secret.h - what stands in a user's record instead of the secret.  One of three texts:
 *
 *  - "sha256:HEX", of a secret that secret_make() made: its 128 random bits need no salt, and so no
 *    user name to find the record.
 *  - "$7$ITERATIONS$SALT$HASH", of a password that somebody chose: PBKDF2 with HMAC-SHA512 (RFC
 *    8018), in base64, as mosquitto_passwd writes it.
 *  - "$6$SALT$HASH", SHA-512 of password and salt, as mosquitto_passwd once wrote it; only read. */
#ifndef IO_SECRET_H
#define IO_SECRET_H

#include "base/str.h"

enum {
    SECRET_TEXT_BYTES         = 33, /* with the final NUL, as the next one */
    SECRET_HASH_BYTES         = 200,
    SECRET_PASSWORD_BYTES_MAX = 1024,
    SECRET_ITERATIONS         = 210000, /* about 0.1 s */
    SECRET_ITERATIONS_MAX     = 10000000,
};

enum secret_kind {
    SECRET_NONE,  /* no hash */
    SECRET_QUICK, /* secret_matches() takes microseconds */
    SECRET_SLOW,  /* ... or up to seconds: not on the loop thread */
};

/* A new one, in 32 hex digits, and its hash. */
void secret_make(char secret[SECRET_TEXT_BYTES], char hash[SECRET_HASH_BYTES]);
/* Of a password that somebody chose, with a new salt; takes as long as SECRET_SLOW.  False: it is
 * empty, or longer than SECRET_PASSWORD_BYTES_MAX. */
bool secret_hash(struct str password, char hash[SECRET_HASH_BYTES]);
/* sha256:HEX of it, whoever made it. */
void secret_digest(struct str secret, char hash[SECRET_HASH_BYTES]);

enum secret_kind secret_kind_of(struct str hash);
/* How much work secret_matches() has with it: SECRET_ITERATIONS take about 0.1 s. */
uint32_t secret_iterations(struct str hash);
/* Is it the hash of this password?  How long that takes depends on neither of their bytes.  No
 * password longer than SECRET_PASSWORD_BYTES_MAX is. */
bool secret_matches(struct str hash, struct str password);

#endif
