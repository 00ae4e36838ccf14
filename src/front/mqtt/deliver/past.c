#include "front/mqtt/deliver/past.h"

#include "base/mem.h"
#include "core/types/vector.h"
#include "front/cluster.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/past.h"

void
mqtt_past_want(struct subscription *subscription, const struct vector *start, uint64_t end_lsn)
{
    if (!subscription->wanted_past)
        subscription->wanted_past = mem_new(sizeof *subscription->wanted_past);
    CHECK(vector_copy(&subscription->wanted_past->start, start) == ERR_OK);
    subscription->wanted_past->end_lsn = end_lsn;
}

void
mqtt_past_begin(const struct server *s, struct subscription *subscription)
{
    struct str    history = subscription->history ? str_of(subscription->history) : STR("");
    struct vector cursor  = {0};
    uint64_t      number;
    subscription->skips_past = !str_eq(history, STR("earliest"));
    subscription->began_ms   = (int64_t)server_now(s).ms;
    if (history.n == 0 || subscription->history_last > 0)
        return;
    if (history.p[0] == '@' && str_to_u64(str_cut(history, 1, history.n), &number)) {
        int64_t reach_ms = server_wall(s).ms - (int64_t)number;
        subscription->began_ms -= reach_ms > 0 ? reach_ms : 0;
    } else if (mqtt_read_cursor(s, history, &cursor, &number)) {
        mqtt_past_want(subscription, &cursor, UINT64_MAX);
    }
    vector_fini(&cursor);
}

bool
mqtt_past_is_expected(const struct server *s)
{
    struct past_view past = server_past(s);
    return past.phase != PAST_NONE || (past.is_behind && !server_has_caught_up(s));
}

bool
mqtt_past_match(struct mqtt_session *s, const struct entry *e, const struct mqtt_meta *meta,
                struct mqtt_match *match)
{
    const struct past_message past   = {e, server_published_by(s->server, e),
                                        meta->retain && e->body.n == 0};
    bool                      is_own = meta->publisher == s->hash;
    if (past.published_ms == PAST_NOT)
        subscriptions_match(&s->subscriptions, e->topic, e->live == 0 ? e->lsn : 0, is_own, match);
    else
        subscriptions_match_past(&s->subscriptions, &past, is_own, match);
    return past.published_ms != PAST_NOT;
}

bool
mqtt_past_is_skipped(const struct server *s, const struct subscription *subscription,
                     const struct entry *e)
{
    return e->lsn >= subscription->lsn &&
           subscription_skips(subscription,
                              &(struct past_message){e, server_published_by(s, e), false});
}
