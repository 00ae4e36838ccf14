#include "jetstream/work.h"

#include "base/mem.h"
#include "core/types/vector.h"
#include "server/dispatch/delays.h"
#include "server/dispatch/dispatch.h"
#include "jetstream/fetch.h"
#include "jetstream/group_upkeep.h"
#include "jetstream/leases.h"
#include "jetstream/partners.h"
#include "server/sections/sections.h"

/* A connection that waits for the heads of the logs. */
struct start_wait {
    struct list link;
    uint64_t    conn;        /* its handle */
    uint64_t    poll_number; /* of the first poll that counts */
    struct mono began;
};

struct js_work {
    struct list           start_waits; /* the oldest first */
    struct map            start_wait_by_conn;
    struct lifecycle_hook hook;
    struct group_upkeep   upkeep;
};

static const char too_many_brokers[] =
    "only the 32 brokers that have run longest serve work groups, hooks and shared subscriptions "
    "with engine = jetstream: use one of those";
static_assert(PARTNERS_MAX == 32, "the text names the limit, and a dispatcher has so many members");

/* ---- the end of the log ---- */

static uint64_t
hash_handle(uint64_t handle)
{
    return hash64((struct str){(const uint8_t *)&handle, sizeof handle});
}

static bool
is_wait_of(const void *wait, const void *conn)
{
    return ((const struct start_wait *)wait)->conn == pool_handle(conn);
}

static void
end_start_wait(struct js_work *work, struct start_wait *w)
{
    map_remove(&work->start_wait_by_conn, hash_handle(w->conn), w);
    list_remove(&w->link);
    mem_free(w);
}

bool
js_work_knows_heads(struct conn *c)
{
    struct jetstream  *js   = c->server->jetstream;
    struct js_work    *work = js->work;
    uint64_t           hash = hash_handle(pool_handle(c));
    struct start_wait *w    = map_find(&work->start_wait_by_conn, hash, is_wait_of, c);
    if (!w) {
        w  = mem_new(sizeof *w);
        *w = (struct start_wait){
            .conn = pool_handle(c), .poll_number = js->polls + 1, .began = js_now(js)};
        list_push_back(&work->start_waits, &w->link);
        map_add(&work->start_wait_by_conn, hash, w);
        for (uint32_t i = 0; i < js->streams; i++)
            log_poll_soon(&js->log[i]);
    }
    for (uint32_t i = 0; i < js->streams && !js_has_elapsed(js, w->began, JS_HOLD_MS); i++)
        if (js->log[i].state == LOG_UP && js->log[i].answered_poll < w->poll_number)
            return false;
    end_start_wait(work, w);
    return true;
}

/* ---- server/services.h ---- */

static uint64_t
open_session(struct server *s, const struct own_session *wanted)
{
    uint64_t session;
    if (js_open_session(s->jetstream, NULL, wanted->ref, &wanted->args, &session) != ERR_OK)
        return 0;
    if (wanted->keeps_order)
        js_session_keep_order(s, session);
    return session;
}

static bool
are_level(const struct server *s, uint64_t session, uint64_t other)
{
    struct vector a, b;
    uint64_t      stamp;
    vector_init(&a);
    vector_init(&b);
    bool is_same = js_session_cursor(s, session, &a, &stamp) &&
                   js_session_cursor(s, other, &b, &stamp) && vector_covers(&a, &b) &&
                   vector_covers(&b, &a);
    vector_fini(&a);
    vector_fini(&b);
    return is_same;
}

static struct cluster_member *
list_brokers(const struct server *s, uint32_t *count)
{
    const struct js_partners *all = s->jetstream->partners;
    *count                        = all->other_count + 1;
    struct cluster_member *member = mem_new(*count * sizeof *member);
    for (uint32_t i = 0; i < *count; i++) {
        const struct process *p = i < all->other_count ? &all->other[i] : &all->self;
        member[i]               = (struct cluster_member){.addr      = p->addr,
                                                          .host      = str_of(p->host),
                                                          .nonce     = p->nonce,
                                                          .self      = p == &all->self,
                                                          .reachable = process_is_reachable(p),
                                                          .shares    = p->rank != 0};
    }
    return member;
}

static enum release_number
find_release(const struct server *s, uint64_t nonce)
{
    const struct process *p = js_find_process(s->jetstream, nonce);
    if (!p)
        return RELEASE_UNKNOWN;
    if (p->release < RELEASE_0_4_0)
        return RELEASE_0_4_0;
    return p->release < RELEASE_OWN ? (enum release_number)p->release : RELEASE_OWN;
}

static struct addr
get_frame_address(const struct cluster_member *m)
{
    return partner_address(m->nonce);
}

/* The leader need not be a partner.  It then hands out messages only to the others. */
static void
get_coordination(const struct server *s, struct coordination *out)
{
    const struct jetstream   *js  = s->jetstream;
    const struct js_partners *all = js->partners;
    struct js_leader          leader;
    *out = (struct coordination){.is_confirmed = js_leads(s) && js_partners_are_known(js)};
    if (js_leader(js, &leader))
        out->token = (struct token){leader.epoch, partner_address(leader.nonce), leader.nonce};
    if (all->self.is_partner)
        out->reachable[out->count++] = partner_address(js->nonce);
    for (uint32_t i = 0; i < all->other_count; i++)
        if (all->other[i].is_partner && process_is_reachable(&all->other[i]))
            out->reachable[out->count++] = partner_address(all->other[i].nonce);
}

/* A broker without a connection ceases to be `able` before the others count it as lost.  So it has
 * given up its bridges and hooks by the time that another broker takes them over. */
static bool
find_process(const struct server *s, const struct cluster_view *view, uint64_t nonce,
             struct cluster_member *m)
{
    const struct process *p       = js_find_process(s->jetstream, nonce);
    bool                  is_self = nonce == s->jetstream->nonce;
    (void)view;
    if (p)
        *m =
            (struct cluster_member){.addr  = p->addr,
                                    .host  = str_of(p->host),
                                    .nonce = nonce,
                                    .self  = is_self,
                                    .able = p->is_partner && (!is_self || process_is_reachable(p))};
    return p;
}

static bool
can_store(const struct server *s)
{
    const struct jetstream *js = s->jetstream;
    return js_records_are_loaded(js) && !log_refuses_clients(&js->bucket[BUCKET_RECORDS]) &&
           !js_is_full(js);
}

static bool
has_record(const struct server *s, struct mark m)
{
    return m.stream != s->jetstream->bucket[BUCKET_RECORDS].id ||
           m.seq <= js_records_applied(s->jetstream);
}

static bool
has_removed(const struct server *s, struct mark m)
{
    const struct log *l = js_find_log(s->jetstream, m.stream);
    return !l || m.seq < l->first;
}

static uint64_t
estimate_retention(const struct server *s, struct mark m, uint64_t lsn, uint64_t age_ms)
{
    const struct log *l       = js_find_log(s->jetstream, m.stream);
    uint64_t          by_age  = l && l->age_ms_max > 0 ? 100 * age_ms / l->age_ms_max : 0;
    uint64_t          by_size = 0;
    (void)lsn;
    if (l && m.seq < l->first) /* the job is gone, and the next one may be first in the log */
        m.seq = l->first;
    if (l && l->bytes_max > 0 && m.seq <= l->head)
        by_size = 100 * l->bytes / l->bytes_max * (l->head + 1 - m.seq) / (l->head + 1 - l->first);
    return by_age > by_size ? by_age : by_size;
}

static const struct partners *
list_partners(const struct server *s)
{
    return s->jetstream ? &s->jetstream->partners->list : NULL;
}

const struct services jetstream_services = {
    .partners          = list_partners,
    .knows_log_end     = js_work_knows_heads,
    .open_session      = open_session,
    .cursor            = js_session_cursor,
    .are_level         = are_level,
    .fetch_open        = js_fetch_open,
    .fetch_next        = js_fetch_next,
    .fetch_close       = js_fetch_close,
    .list_brokers      = list_brokers,
    .find_older_broker = js_find_older_broker,
    .find_release      = find_release,
    .frame_address     = get_frame_address,
    .send_frame        = js_send_frame,
    .coordination      = get_coordination,
    .find_process      = find_process,
    .can_store         = can_store,
    .has_record        = has_record,
    .has_removed       = has_removed,
    .retention_percent = estimate_retention,
};

/* ---- events ---- */

void
js_work_on_record(struct jetstream *js, const struct record *r)
{
    struct server *s = js->server;
    if (str_starts(r->key, STR(GROUP_RECORDS))) {
        if (js_records_are_loaded(js))
            dispatch_on_record(s, r);
        else
            dispatch_restore_record(s, r);
        group_upkeep_on_record(&js->work->upkeep, r);
        js->ordering.is_current &= groups_writer_of_key(r->key) != 0; /* that is mere progress */
    } else if (str_starts(r->key, STR(DELAY_RECORDS))) {
        delays_on_record(s, r);
    } else if (str_starts(r->key, STR(SECTION_RECORDS))) {
        sections_on_record(s, r);
    } else if (str_starts(r->key, STR(MQTT_SHARES))) {
        mqtt_server_on_share_record(s->mqtt, r);
    }
}

/* Joins the partners as soon as possible, and tells the fronts what they have to refuse. */
static void
review_features(void *ctx)
{
    struct jetstream     *js    = ctx;
    const struct process *self  = &js->partners->self;
    const char          **lacks = js->server->facts.engine.lacks;
    if (!server_has_caught_up(js->server))
        return;
    if (self->rank == 0 && js_records_are_loaded(js) && !life_is_ending(js->server->life)) {
        js_partners_join(js);
        server_timer(js->server, &js->server->sections->election, js_now(js));
    }
    lacks[FEATURE_DELAYS] = self->rank == 0 ? js->bucket[BUCKET_RECORDS].why : NULL;
    lacks[FEATURE_GROUPS] =
        self->rank != 0 && !self->is_partner ? too_many_brokers : lacks[FEATURE_DELAYS];
    lacks[FEATURE_SHARES] = lacks[FEATURE_GROUPS];
}

void
js_work_tick(struct jetstream *js)
{
    js_partners_tick(js);
    review_features(js);
    group_upkeep_tick(&js->work->upkeep);
    LIST_EACH(node, &js->work->start_waits)
    {
        struct start_wait *w = LIST_OF(node, struct start_wait, link);
        if (!js_has_elapsed(js, w->began, JS_HOLD_MS + 2 * JS_TICK_MS))
            break;
        end_start_wait(js->work, w); /* its connection has not asked again */
    }
}

void
js_work_init(struct jetstream *js)
{
    const struct addr self = partner_address(js->nonce);
    struct js_work   *work = js->work = mem_new(sizeof *work);
    work->hook      = (struct lifecycle_hook){.ctx = js, .on_caught_up = review_features};
    work->upkeep.js = js;
    list_init(&work->start_waits);
    map_init(&work->start_wait_by_conn);
    server_add_hook(js->server, &work->hook);
    js_partners_init(js);
    dispatch_open(js->server, &self, js->nonce);
    delays_open(js->server);
    sections_open(js->server);
}

void
js_work_stop(struct jetstream *js)
{
    dispatch_end_readers(js->server);
}

void
js_work_fini(struct jetstream *js)
{
    delays_close(js->server);
    dispatch_close(js->server);
    js_partners_fini(js);
    LIST_EACH(node, &js->work->start_waits)
    {
        end_start_wait(js->work, LIST_OF(node, struct start_wait, link));
    }
    map_fini(&js->work->start_wait_by_conn);
    mem_free(js->work);
}
