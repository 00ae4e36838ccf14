#include "core/groups/groups_token.h"

#include "core/groups/groups_creations.h"
#include "core/groups/groups_part.h"

enum { ISSUERS = 2047, GRANT_BITS = 18, CHECK_BITS = 14, ATTEMPT_BITS = 20 };

static uint64_t
own_issuer(const struct groups *gs)
{
    return 1 + gs->nonce % ISSUERS;
}

/* `head` is the issuer and the grant.  The generation is added after the hashing, so that a rewind
 * always changes the checksum. */
static uint64_t
append_checksum(const struct group *g, uint64_t generation, uint64_t head)
{
    uint64_t hash = (head ^ g->id) * UINT64_C(0x9e3779b97f4a7c15) >> (64 - CHECK_BITS);
    return (head << CHECK_BITS | (hash + generation) % (1u << CHECK_BITS)) << ATTEMPT_BITS;
}

uint64_t
group_make_token(struct group *g)
{
    uint64_t grant = (g->all->nonce + ++g->all->grant_count) % (1u << GRANT_BITS);
    return append_checksum(g, g->generation, own_issuer(g->all) << GRANT_BITS | grant);
}

enum token_origin
group_token_origin(const struct group *g, uint64_t token)
{
    uint64_t head = token >> (CHECK_BITS + ATTEMPT_BITS), issuer = head >> GRANT_BITS;
    if (issuer > ISSUERS)
        return TOKEN_OF_OLDER_RELEASE;
    if (issuer == 0)
        return TOKEN_INVALID;
    token &= ~TOKEN_ATTEMPT_MASK;
    if (token == append_checksum(g, g->generation, head))
        return issuer == own_issuer(g->all) ? TOKEN_OF_THIS_PROCESS : TOKEN_OF_OTHER_PROCESS;
    /* After a merge of two creations, no process remembers the lease, as after a restart. */
    return token == append_checksum(g, group_rewound_generation(g), head) ? TOKEN_OF_OTHER_PROCESS
                                                                          : TOKEN_INVALID;
}
