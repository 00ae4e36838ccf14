/* broker_group.c - carries the frames of work groups (groups.h) between brokers.
 *
 * The broker does not interpret their text.  It routes each frame to its destination, through other
 * members if necessary, and hands it to the server there as an EFFECT_GROUP. */
#include "core/broker_part.h"

enum err
broker_group(struct broker *b, const struct fact *f)
{
    const struct addr *to    = &f->group.route.to;
    const struct frame frame = {.kind  = FRAME_GROUP,
                                .group = {.route = {*to, b->self, 0}, .text = f->group.text}};
    return route_send(b, to, &frame) ? ERR_OK : ERR_NOTFOUND;
}

void
group_frame(struct broker *b, uint32_t link, const struct frame *f)
{
    if (route_ends(b, link, f))
        out_add(&b->out, &(struct effect){.kind = EFFECT_GROUP, .group = f->group});
}
