/* share_frames.c - sends the frames of shared subscriptions (front/mqtt/share/claims.h).
 *
 * They travel as GROUP frames, which brokers of older releases relay, too. */
#include "server/server_private.h"

#include "server/core_access.h"

void
server_send_share_frame(struct server *s, const struct addr *to, struct str text)
{
    struct fact fact = {.kind = FACT_GROUP};
    fact.group.text  = text;
    fact.group.route = (struct frame_route){*to, s->facts.self, 0};
    server_step(s, &fact);
}
