/* secret.h - creates and checks the hashes of passwords and of generated secrets.
 *
 * A user's record holds a hash, never the secret itself.  The hash is a text in one of three forms:
 *
 *  - "sha256:HEX" is for a secret from secret_make().  Its 128 random bits need no salt, so the
 *    broker can find the user by the hash alone, without a user name.
 *  - "$7$ITERATIONS$SALT$HASH" is for a password that a person chose: PBKDF2 with HMAC-SHA512
 *    (RFC 8018), in base64, as mosquitto_passwd writes it.
 *  - "$6$SALT$HASH" is SHA-512 of password and salt, as older versions of mosquitto_passwd wrote
 *    it.  This module checks such hashes but never creates them.
 *
 * The functions may run on any thread.  Those that produce a hash or a secret overwrite the array
 * with a NUL-terminated text. */
#ifndef IO_SECRET_H
#define IO_SECRET_H

#include "base/str.h"

enum {
    SECRET_TEXT_BYTES         = 33,  /* a generated secret, with its NUL */
    SECRET_HASH_BYTES         = 200, /* room for any hash, with its NUL */
    SECRET_PASSWORD_BYTES_MAX = 1024,
    SECRET_ITERATIONS         = 210000,   /* of a new "$7$" hash; about 0.1 s */
    SECRET_ITERATIONS_MAX     = 10000000, /* a hash with more iterations is invalid */
};

enum secret_kind {
    SECRET_NONE,  /* the text is not a valid hash */
    SECRET_QUICK, /* "sha256:" or "$6$": secret_matches() takes microseconds */
    /* "$7$": secret_matches() may take seconds, so do not call it on the loop's thread. */
    SECRET_SLOW,
};

/* Generates a random secret of 32 hex digits, and its "sha256:" hash. */
void secret_make(char secret[SECRET_TEXT_BYTES], char hash[SECRET_HASH_BYTES]);
/* Computes the "$7$" hash of a password with a new random salt, which takes about 0.1 s, and
 * returns true.  Returns false, and leaves `hash` unchanged, if the password is empty or longer
 * than SECRET_PASSWORD_BYTES_MAX. */
bool secret_hash(struct str password, char hash[SECRET_HASH_BYTES]);
/* Computes the "sha256:" hash of any text, for example to look up a secret that a client sent. */
void secret_digest(struct str secret, char hash[SECRET_HASH_BYTES]);

/* Returns how expensive it is to check a password against `hash`, or SECRET_NONE if `hash` is not
 * valid.  It only parses the text, and is always fast. */
enum secret_kind secret_kind_of(struct str hash);
/* Returns the number of PBKDF2 iterations of a valid "$7$" hash, which is from 1 to
 * SECRET_ITERATIONS_MAX.  Returns 0 for any other text.  The cost of secret_matches() is
 * proportional to the number of iterations. */
uint32_t secret_iterations(struct str hash);
/* Returns true if `hash`, in any of the three forms, is the hash of `password`.  The final
 * comparison of the hashes takes constant time.  Returns false at once if `hash` is not valid, or
 * if the password is longer than SECRET_PASSWORD_BYTES_MAX. */
bool secret_matches(struct str hash, struct str password);

#endif
