#include "server/services.h"

#include "front/partners.h"
#include "jetstream/work.h"
#include "server/server_private.h"

const struct services *
server_services(const struct server *s)
{
    return s->engine == &engine_embedded ? &embedded_services : &jetstream_services;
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
    return s->jetstream ? js_work_partners(s->jetstream) : NULL;
}

bool
server_knows_log_end(struct conn *c)
{
    if (!c->server->jetstream || js_work_knows_heads(c))
        return true;
    conn_wait_for_engine(c);
    return false;
}

void
conn_wait_for_engine(struct conn *c)
{
    server_wait_busy(c);
}
