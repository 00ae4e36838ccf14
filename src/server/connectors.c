/* connectors.c - the list of a broker's bridges and hooks. */
#include "front/connectors.h"

#include "server/server_private.h"

void
server_add_connector(struct server *s, struct connector *connector)
{
    list_push_back(&s->connectors, &connector->link);
}

void
server_remove_connector(struct connector *connector)
{
    list_remove(&connector->link);
}

bool
server_next_connector(const struct server *s, const struct connector **at,
                      struct connector_report *report)
{
    struct list *next = *at ? (*at)->link.next : s->connectors.next;
    if (next == &s->connectors)
        return false;
    *at     = LIST_OF(next, struct connector, link);
    *report = (struct connector_report){0};
    (*at)->report((*at)->ctx, report);
    if (!report->last_error)
        report->last_error = "";
    return true;
}
