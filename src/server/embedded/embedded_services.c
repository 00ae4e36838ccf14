/* embedded_services.c - implements server/services.h with core. */
#include "base/mem.h"
#include "core/log/journal.h"
#include "core/members/bully.h"
#include "core/members/roster.h"
#include "server/core_access.h"
#include "server/embedded/embedded.h"
#include "server/server_private.h"
#include "server/services.h"

static uint64_t
open_session(struct server *s, const struct own_session *wanted)
{
    const struct subscribe_args *args = &wanted->args;
    struct fact                  fact = {.kind      = FACT_SUBSCRIBE,
                                         .subscribe = {.filter       = args->filter,
                                                       .filter_count = args->filter_count,
                                                       .from         = args->from,
                                                       .cursor       = args->cursor,
                                                       .cursor_stamp = args->cursor_stamp,
                                                       .since        = args->since,
                                                       .is_early     = args->is_early,
                                                       .ignores_gaps = args->ignores_gaps,
                                                       .ref          = wanted->ref,
                                                       .counts       = wanted->only_counts}};
    fact.subscribe.read_count_max     = wanted->count_hint;
    if (wanted->lsn_hint > 0 &&
        tail_at(&broker_journal(server_broker(s))->tail, wanted->lsn_hint)) {
        fact.subscribe.from = FROM_LSN;
        fact.subscribe.lsn  = wanted->lsn_hint;
    }
    struct fact_answer a = server_step(s, &fact);
    return a.err == ERR_OK ? a.id : 0;
}

static bool
get_cursor(const struct server *s, uint64_t session, struct vector *cursor, uint64_t *stamp)
{
    return broker_cursor(server_broker(s), session, cursor, stamp);
}

static bool
are_level(const struct server *s, uint64_t session, uint64_t other)
{
    return broker_lsn(server_broker(s), session) == broker_lsn(server_broker(s), other);
}

static struct cluster_member *
list_brokers(const struct server *s, uint32_t *count)
{
    struct cluster_view view;
    server_cluster(s, &view);
    *count = view.member_count;
    return memcpy(mem_new(sizeof view.member), view.member, *count * sizeof *view.member);
}

static struct addr
get_frame_address(const struct cluster_member *m)
{
    return m->addr;
}

static bool
send_frame(struct server *s, const struct addr *to, struct str text)
{
    const struct fact fact = {.kind = FACT_GROUP, .group = {.route = {.to = *to}, .text = text}};
    return server_step(s, &fact).err == ERR_OK;
}

static void
get_coordination(const struct server *s, struct coordination *out)
{
    const struct broker *b     = server_broker(s);
    const struct roster *r     = broker_roster(b);
    uint32_t             heard = roster_linked(r) & roster_heard_members(r, server_now(s));
    uint32_t             near  = roster_reachable(r, server_now(s)) | heard | 1u << ROSTER_SELF;
    out->token                 = bully_token(broker_bully(b));
    out->is_confirmed          = bully_is_leading(broker_bully(b));
    out->is_alone              = roster_members(r) == 1u << ROSTER_SELF;
    out->count                 = 0;
    /* A new broker holds its first election after 3 s.  Without peers, the result is known. */
    if (out->is_alone && out->token.epoch == 0)
        out->token = (struct token){1, roster_member(r, ROSTER_SELF)->addr, server_nonce(s)};
    out->slow = 0;
    for (uint32_t rest = near; rest != 0; rest &= rest - 1) {
        const uint8_t i = (uint8_t)__builtin_ctz(rest);
        if (!roster_member(r, i))
            continue;
        out->slow |= (uint32_t)(broker_illness(b, i) == ILLNESS_SLOW) << out->count;
        out->reachable[out->count++] = roster_member(r, i)->addr;
    }
}

static bool
find_process(const struct server *s, const struct cluster_view *view, uint64_t nonce,
             struct cluster_member *m)
{
    (void)s;
    for (uint32_t i = 0; i < view->member_count; i++) {
        *m = view->member[i];
        if (m->nonce == nonce && (m->self || ((m->reachable || m->linked) && !m->away)))
            return true;
    }
    return false;
}

static bool
can_store(const struct server *s)
{
    return broker_disk_works(server_broker(s));
}

static bool
has_removed(const struct server *s, struct mark m)
{
    const struct journal *j      = broker_journal(server_broker(s));
    const struct stream  *stream = journal_find(j, m.stream);
    return stream ? stream->floor >= m.seq : journal_retired(j, m.stream) != NULL;
}

static uint64_t
estimate_retention(const struct server *s, struct mark m, uint64_t lsn, uint64_t age_ms)
{
    const struct journal *j = broker_journal(server_broker(s));
    uint64_t by_age         = s->config->retention > 0 ? 100 * age_ms / s->config->retention : 0;
    uint64_t by_size        = 0;
    (void)m;
    if (lsn != 0 && lsn < j->lsn_first) /* the job is gone, and the next one may be first */
        lsn = j->lsn_first;
    if (lsn != 0 && lsn <= j->lsn)
        by_size = s->embedded->log_percent * (j->lsn + 1 - lsn) / (j->lsn + 1 - j->lsn_first);
    return by_age > by_size ? by_age : by_size;
}

static bool
has_record(const struct server *s, struct mark m)
{
    return embedded_has(s, m) ||
           lost_records_ask(&s->embedded->lost_records, server_broker(s), m, server_now(s));
}

const struct services embedded_services = {
    .has_batches       = true,
    .open_session      = open_session,
    .cursor            = get_cursor,
    .are_level         = are_level,
    .list_brokers      = list_brokers,
    .frame_address     = get_frame_address,
    .send_frame        = send_frame,
    .coordination      = get_coordination,
    .find_process      = find_process,
    .can_store         = can_store,
    .has_record        = has_record,
    .has_removed       = has_removed,
    .retention_percent = estimate_retention,
};
