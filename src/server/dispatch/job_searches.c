/* job_searches.c - the server's part in a front's search for jobs (front/groups.h). */
#include "server/dispatch/dispatch_private.h"

enum { SEARCHES_MAX = 32 }; /* further ones wait */

/* The message has not come through a reader's session, so nothing has matched its topic yet. */
bool
server_is_job(const struct server *s, const struct group *g, struct entry *e)
{
    return reader_is_job(s, g, e) && reader_wants_topic(g, e->topic);
}

bool
server_begin_job_search(struct conn *c, bool is_exclusive)
{
    struct dispatch *h = c->server->dispatch.groups;
    if (h->search_count == SEARCHES_MAX || (is_exclusive && h->has_exclusive_search)) {
        server_wait_busy(c);
        return false;
    }
    h->search_count++;
    h->has_exclusive_search |= is_exclusive;
    return true;
}

void
server_end_job_search(struct server *s, bool is_exclusive)
{
    struct dispatch *h = s->dispatch.groups;
    h->search_count--;
    h->has_exclusive_search &= !is_exclusive;
    s->answered = true; /* the requests that wait are tried again at the end of the turn */
    loop_touch(s->loop);
}
