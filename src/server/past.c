/* past.c - answers the questions of front/past.h from core. */
#include "front/past.h"

#include "core/log/journal.h"
#include "core/past.h"
#include "core/supplied.h"
#include "server/core_access.h"
#include "server/server_private.h"

struct past_view
server_past(const struct server *s)
{
    static const struct vector none = {0};
    if (!server_broker(s))
        return (struct past_view){
            .heads = &none, .first_heads = &none, .last_supplied = SUPPLIED_BEFORE};
    struct past_view view = broker_past(server_broker(s));
    if (view.phase == PAST_NONE && view.arrivals != s->lifecycle.past_arrivals)
        view.phase = PAST_FETCHING;
    return view;
}

int64_t
server_published_by(const struct server *s, const struct entry *e)
{
    return server_broker(s) ? broker_published_by(server_broker(s), e) : PAST_NOT;
}

uint64_t
server_supplied_position(const struct server *s, const struct entry *e)
{
    return server_broker(s) ? broker_supplied_position(server_broker(s), e) : SUPPLIED_BEFORE;
}

bool
server_has_supplied_from(const struct server *s, struct mark m)
{
    return server_broker(s) && broker_has_supplied_from(server_broker(s), m);
}

bool
server_has_closed_before(const struct server *s, struct mark m)
{
    if (!server_broker(s))
        return false;
    const struct stream *stream = journal_find(broker_journal(server_broker(s)), m.stream);
    return stream && stream_is_closed(stream) && stream->held < m.seq;
}

const struct vector *
server_latest_vector(const struct server *s)
{
    return server_broker(s) ? broker_latest(server_broker(s)) : server_vector(s);
}

uint64_t
server_first_lsn(const struct server *s)
{
    return server_broker(s) ? broker_journal(server_broker(s))->lsn_first : 0;
}

bool
server_is_superseded(const struct server *s, const struct entry *e)
{
    return e->late && server_broker(s) && broker_is_superseded(server_broker(s), e);
}
