#include "front/mqtt/cluster/contact.h"

#include "front/cluster.h"

enum { HEARD_MS = 3000 }; /* a longer silence of a broker may be a cut that is not noticed yet */

enum cluster_contact
mqtt_cluster_contact(struct server *server)
{
    struct cluster_view view;
    server_cluster(server, &view);
    for (uint32_t i = 0; i < view.member_count; i++) {
        const struct cluster_member *member = &view.member[i];
        if (!member->able || (!member->self && (!member->reachable || member->heard_ms > HEARD_MS)))
            return CONTACT_PARTIAL;
    }
    return view.lack > 0 ? CONTACT_LAGGING : CONTACT_CURRENT;
}
