#include "server/services.h"

#include "front/partners.h"
#include "server/server_private.h"

const struct services *
server_services(const struct server *s)
{
    return s->engine->services;
}

void
server_send_share_frame(struct server *s, const struct addr *to, struct str text)
{
    server_services(s)->send_frame(s, to, text);
}

bool
server_has_removed(const struct server *s, struct mark m)
{
    return server_services(s)->has_removed(s, m);
}

const struct partners *
server_partners(const struct server *s)
{
    return server_services(s)->partners ? server_services(s)->partners(s) : NULL;
}

bool
server_knows_log_end(struct conn *c)
{
    const struct services *services = server_services(c->server);
    if (!services->knows_log_end || services->knows_log_end(c))
        return true;
    conn_wait_for_engine(c);
    return false;
}

void
conn_wait_for_engine(struct conn *c)
{
    server_wait_busy(c);
}
