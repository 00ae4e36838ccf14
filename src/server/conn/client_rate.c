#include "server/conn/client_rate.h"

#include "base/mem.h"
#include "base/printable.h"
#include "front/access.h"
#include "front/rates.h"
#include "front/refusal.h"
#include "server/server_private.h"

enum {
    INTERVAL_MS = 5000, /* so a rate is the mean of the last 5 to 10 s */
    BURST_MS    = 1000,
    RESUME_MS   = 10, /* the least time between two searches for clients that may go on */
    PRUNE_MS    = 10000,
    WARNING_MS  = 600000, /* between two warnings about one client */
    LOG_MS      = 100,    /* between any two */
    /* Clients without a known debt are not limited beyond this. */
    DEBTS_MAX = 1 << 20,
};
#define NS_PER_MS UINT64_C(1000000)
#define NS_PER_S (1000 * NS_PER_MS)

struct debt {
    uint64_t    client;
    uint64_t    paid_at_ns;
    struct mono warning_at;
};

/* ---- measuring ---- */

static void
advance_meter(struct publish_meter *m, struct mono now)
{
    uint64_t age_ms = mono_since(now, m->began);
    if (age_ms < UINT64_C(2) * INTERVAL_MS)
        return;
    bool is_next = age_ms < UINT64_C(3) * INTERVAL_MS;
    *m           = (struct publish_meter){.began    = {now.ms - INTERVAL_MS - age_ms % INTERVAL_MS},
                                          .messages = {is_next ? m->messages[1] : 0},
                                          .bytes    = {is_next ? m->bytes[1] : 0}};
}

void
publish_meter_add(struct publish_meter *m, struct mono now, uint32_t messages, size_t bytes)
{
    advance_meter(m, now);
    bool is_later = mono_since(now, m->began) >= INTERVAL_MS;
    m->messages[is_later] += messages;
    m->bytes[is_later] += bytes;
}

uint64_t
publish_meter_count(const struct publish_meter *meter, struct mono now)
{
    struct publish_meter m = *meter;
    advance_meter(&m, now);
    return (uint64_t)m.messages[0] + m.messages[1];
}

struct publish_rate
publish_meter_rate(const struct publish_meter *meter, struct mono now)
{
    struct publish_meter m = *meter;
    advance_meter(&m, now);
    double seconds = (double)mono_since(now, m.began) / 1000;
    seconds        = seconds < 1 ? 1 : seconds;
    return (struct publish_rate){((double)m.messages[0] + m.messages[1]) / seconds,
                                 (double)(m.bytes[0] + m.bytes[1]) / seconds};
}

struct publish_rate
conn_publish_rate(const struct conn *c)
{
    return publish_meter_rate(&c->meter, server_now(c->server));
}

/* ---- limiting ---- */

/* A bridge's own connection is dialled, and so never `touched`. */
static bool
is_limited(const struct conn *c)
{
    return (c->policy->messages_per_second > 0 || c->policy->bytes_per_second > 0) && c->touched;
}

static struct str
client_id_of(const struct conn *c)
{
    return c->front->client_id ? c->front->client_id(c) : STR("");
}

static uint64_t
identify_client(struct conn *c)
{
    struct endpoint from;
    if (client_id_of(c).n > 0)
        return hash64(client_id_of(c));
    sock_remote(c->sock, &from);
    if (from.family != 0) /* the system forgets the address after a reset */
        c->last_remote = from;
    return hash64(conn_user(c)) + hash64((struct str){c->last_remote.ip, sizeof from.ip});
}

static struct mono
resume_time(const struct debt *d)
{
    uint64_t paid_ms = d ? d->paid_at_ns / NS_PER_MS : 0;
    return (struct mono){paid_ms >= BURST_MS ? paid_ms - BURST_MS + 1 : 0};
}

static void
wake_at(struct server *s, struct mono at)
{
    struct loop_timer *timer = &s->conns.rates.timer;
    struct mono        first = mono_after(server_now(s), RESUME_MS);
    at                       = at.ms < first.ms ? first : at;
    if (timer->slot == 0 || at.ms < timer->at.ms)
        server_timer(s, timer, at);
}

static void
warn_of_client(struct conn *c, struct debt *d)
{
    struct client_rates *all = &c->server->conns.rates;
    struct mono          now = server_now(c->server);
    char client[PRINTABLE_QUOTED_BYTES], user[PRINTABLE_QUOTED_BYTES], address[ADDRESS_TEXT_BYTES];
    if (!mono_reached(now, d->warning_at) || !mono_reached(now, all->log_at))
        return;
    d->warning_at = mono_after(now, WARNING_MS);
    all->log_at   = mono_after(now, LOG_MS);
    conn_address(c, address);
    tracef(TRACE_WARN,
           "the client %s (user %s, at %s) publishes faster than client-rate or client-byte-rate "
           "allows, so the broker reads more slowly from it. Check the client, or raise the limit",
           client_id_of(c).n > 0 ? printable_quote(client_id_of(c), client) : "without an id",
           printable_quote(conn_is_anonymous(c) ? STR("anonymous") : conn_user(c), user), address);
}

/* Returns the client's debt if the conn has to wait for it, and otherwise NULL. */
static struct debt *
find_excess_debt(struct conn *c)
{
    if (!is_limited(c) || conn_is_ahead_of_rate(c))
        return NULL;
    struct debt *d = map_get(&c->server->conns.rates.debts, identify_client(c));
    return mono_reached(server_now(c->server), resume_time(d)) ? NULL : d;
}

bool
client_rate_is_exceeded(struct conn *c)
{
    return find_excess_debt(c) != NULL;
}

void
client_rate_recheck(struct conn *c)
{
    if (!list_is_empty(&c->busy))
        server_timer(c->server, &c->server->conns.rates.timer, server_now(c->server));
}

bool
client_rate_holds(struct conn *c)
{
    struct server *s = c->server;
    struct debt   *d = find_excess_debt(c);
    if (!d)
        return false;
    warn_of_client(c, d);
    s->counters.publishes_slowed++;
    conn_brake(c, BRAKE_BUSY, true);
    list_move_back(&s->conns.rates.waits, &c->busy);
    wake_at(s, resume_time(d));
    return true;
}

static void
add_debt(struct conn *c, size_t bytes)
{
    struct client_rates          *all    = &c->server->conns.rates;
    const struct listener_policy *p      = c->policy;
    uint64_t                      client = identify_client(c);
    struct debt                  *d      = map_get(&all->debts, client);
    if (!d && all->debts.count == DEBTS_MAX)
        return;
    if (!d) {
        d         = mem_new(sizeof *d);
        d->client = client;
        map_add(&all->debts, client, d);
        wake_at(c->server, all->prune_at);
    }
    uint64_t now_ns     = server_now(c->server).ms * NS_PER_MS;
    uint64_t message_ns = p->messages_per_second > 0 ? NS_PER_S / p->messages_per_second : 0;
    uint64_t bytes_ns   = p->bytes_per_second > 0 ? NS_PER_S * bytes / p->bytes_per_second : 0;
    d->paid_at_ns       = d->paid_at_ns > now_ns ? d->paid_at_ns : now_ns;
    d->paid_at_ns += message_ns > bytes_ns ? message_ns : bytes_ns;
}

void
client_rate_count(struct conn *c, size_t bytes)
{
    publish_meter_add(&c->meter, server_now(c->server), 1, bytes);
    c->has_published = true;
    if (c->program.is_counted)
        programs_count_publish(c, bytes);
    if (is_limited(c))
        add_debt(c, bytes);
}

static void
drop_debts(struct client_rates *all, struct mono now)
{
    struct map kept = {0};
    size_t     at   = 0;
    for (struct debt *d; (d = map_next(&all->debts, &at));)
        if (d->paid_at_ns / NS_PER_MS <= now.ms && mono_reached(now, d->warning_at))
            mem_free(d);
        else
            map_add(&kept, d->client, d);
    map_fini(&all->debts);
    all->debts    = kept;
    all->prune_at = mono_after(now, PRUNE_MS);
}

static void
on_timer(void *ctx)
{
    struct server       *s   = ctx;
    struct client_rates *all = &s->conns.rates;
    if (mono_reached(server_now(s), all->prune_at))
        drop_debts(all, server_now(s));
    if (all->debts.count > 0)
        wake_at(s, all->prune_at);
    LIST_EACH(node, &all->waits)
    {
        const struct debt *d = find_excess_debt(LIST_OF(node, struct conn, busy));
        if (d)
            wake_at(s, resume_time(d));
        else
            list_move_back(&s->conns.busy, node);
    }
    s->answered = true; /* so that the turn resumes them */
    loop_touch(s->loop);
}

void
client_rates_init(struct server *s)
{
    list_init(&s->conns.rates.waits);
    s->conns.rates.timer = (struct loop_timer){.fire = on_timer, .ctx = s};
}

void
client_rates_fini(struct client_rates *all)
{
    drop_debts(all, MONO_NEVER);
}
