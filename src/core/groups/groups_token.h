/* groups_token.h - the token that names one lease of a message.
 *
 * The broker that holds a lease compares the whole token.  When that broker is gone, the others can
 * still tell from a token which process made it, and whether it belongs to the group's present
 * generation.  From the highest bit down, a token has these fields:
 *
 *      1 bit   0; it is 1 in the tokens of 0.4.0, of which only the attempt has a meaning
 *     11 bits  the issuer: a hash of the process's nonce, never 0
 *     18 bits  the number of the grant at that process
 *     14 bits  a checksum of the fields above, the group and its generation
 *     20 bits  the number of the attempt
 *
 * A token guards against late and mistaken calls.  It is no secret, because any user of the group
 * may also settle a message without one. */
#ifndef CORE_GROUPS_GROUPS_TOKEN_H
#define CORE_GROUPS_GROUPS_TOKEN_H

#include "core/groups/groups.h"

#define TOKEN_ATTEMPT_MASK ((UINT64_C(1) << 20) - 1)

enum token_origin {
    TOKEN_INVALID, /* it is mistyped, or belongs to another group or generation */
    TOKEN_OF_OLDER_RELEASE,
    TOKEN_OF_THIS_PROCESS, /* also for one other process in 2047 */
    TOKEN_OF_OTHER_PROCESS,
};

/* Returns the token for the leases of a new grant, with the attempt 0.  The result is never 0. */
uint64_t          group_make_token(struct group *g);
enum token_origin group_token_origin(const struct group *g, uint64_t token);

#endif
