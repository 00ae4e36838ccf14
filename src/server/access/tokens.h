/* tokens.h - logins with a JSON Web Token (docs/operation/TOKENS.md).
 *
 * A valid token makes a user that exists only for its connection.  Its name is "SECTION:SUBJECT".
 * The name of a stored user has no colon, so a token can never take over the sessions, work groups
 * or idempotency keys of a stored user, or those of another issuer's subject.  The user's rights
 * come from a claim, or are a copy of those of a stored user, the "role".
 *
 * Wills and delayed messages outlive the connection and the token.  They store a "sender": the
 * name, the role and the subject, with SENDER_SEPARATOR between them.  When such a message is due,
 * the role's current rules decide. */
#ifndef SERVER_ACCESS_TOKENS_H
#define SERVER_ACCESS_TOKENS_H

#include "front/access.h"
#include "front/users.h"
#include "server/access/users.h"
#include "server/jwt/issuer.h"

enum { TOKEN_SUBJECT_BYTES_MAX = 128 };

/* The struct holds a reference to `user`, `role` and `section`. */
struct token_login {
    struct user           *user;
    struct user           *role; /* NULL if the rights come from a claim */
    struct config_section *section;
    uint64_t               key_fingerprint;
    /* The token ends by whichever clock gets there first, since the wall clock may be set. */
    int64_t           expires_s;
    struct mono       expires_at;
    struct loop_timer timer;
    char              subject[TOKEN_SUBJECT_BYTES_MAX + 1], sender[SENDER_BYTES_MAX + 1];
};

/* Checks the token in l->secret.  After OK, the caller stores *out in c->token.  REFUSED has been
 * logged, and BUSY means that the connection waits for the issuer's keys, as by login_wait(). */
MUST_USE enum err token_check(struct conn *c, const struct login *l, struct token_login **out);
/* Returns true if the token has expired, or if its section, key or role has changed or is gone. */
bool token_is_outdated(const struct server *s, const struct token_login *token);
void token_free(struct server *s, struct token_login *token); /* accepts NULL */

/* Answers server_may_publish_as() if who->user is the sender of a token. */
bool token_sender_may_publish(const struct server *s, const struct login *who, struct str topic);

#endif
