/* listen.c - opens the listening sockets, and prepares the reply for when the server is full.
 *
 * A broker listens at its main port, at each item of --listen, at the address of each [listener]
 * section, and at a Unix socket for the local administrator. */
#include "server/server_private.h"

#include "base/check.h"
#include "base/trace.h"
#include "codec/http_write.h"
#include "server/config/peers_file.h"

#include <stdio.h>
#include <string.h>

#define LOCAL_SOCKET "local-admin.sock"

enum { LOCAL_CONNS_MAX = 8 }; /* extra connections for the Unix socket, beyond CONNS_MAX */
enum { RECLAIMS_MAX = 2 };    /* a third broker that starts may borrow a port that was returned */

/* Writes the reply for a client that connects while all connections are taken. The reply is HTTP,
 * which most clients speak. Other clients see bytes that they do not understand, and then the end
 * of the connection. */
static void
write_refusal(struct buf *out, uint32_t conns_max)
{
    const struct http_answer a = {
        .status       = 503,
        .content_type = STR("application/problem+json"),
        .lines        = STR("Retry-After: 5\r\n"),
    };
    struct buf body;
    buf_init(&body, 0);
    buf_sayf(&body,
             "{\"type\":\"about:blank\",\"title\":\"Service Unavailable\",\"status\":503,"
             "\"code\":\"too_many_connections\",\"detail\":\"this broker has %u connections open, "
             "as many as it may: try again later, or at another broker\"}\n",
             (unsigned)conns_max);
    CHECK(http_answer_write(out, &a, buf_str(&body)) == ERR_OK);
    buf_fini(&body);
}

static bool
is_name(struct str host)
{
    struct endpoint number;
    return endpoint_parse(host, 0, &number) != ERR_OK;
}

/* ---- addresses ---- */

/* The listeners to open, beginning with the main one. */
struct listener_plan {
    struct planned_listener {
        struct listener_config config;
        bool                   follows_main; /* it has no address of its own */
    } at[LISTENERS_MAX];
    uint32_t count;
};

/* Adds a copy of the main listener to the plan. */
static struct planned_listener *
plan_listener(struct listener_plan *plan)
{
    plan->at[plan->count] = (struct planned_listener){.config = plan->at[0].config};
    return &plan->at[plan->count++];
}

#define ADDRESS_ADVICE                                                                             \
    "write a port, or an address of this machine and a port, such as 10.0.0.1:1883"

/* "1883" changes only the port, "*:1883" listens at all addresses, and "10.0.0.1:1883" at that one
 * alone.  Returns NULL, or a static text that says what is wrong. */
static const char *
parse_address(struct str text, struct planned_listener *l)
{
    struct peer_place address = {0};
    const char       *why     = NULL;
    uint64_t          port;
    bool              is_everywhere = str_starts(text, STR("*:"));
    if (str_to_u64(str_cut(text, is_everywhere ? 2 : 0, text.n), &port)) {
        l->config.at.port = (uint16_t)port;
        l->config.all |= is_everywhere;
        l->follows_main = !is_everywhere;
        return port >= 1 && port <= UINT16_MAX ? NULL : "the port is out of range (1 to 65535)";
    }
    l->config.all = false;
    bool is_found = peer_place_parse(text, &address, &why) == ERR_OK &&
                    resolve_now(address.host, address.port, &l->config.at, &why) == ERR_OK;
    return is_found ? NULL : why;
}

/* Adds the items of --listen and the sections to the plan.  `policies` has the main policy first.
 */
static enum err
plan_extra_listeners(const struct config *c, struct listener_policy *policies,
                     uint32_t policy_count, struct listener_plan *plan, struct buf *problem)
{
    const char *why;
    for (struct str rest = str_of(c->listen), item; str_next_item(&rest, &item);) {
        if (plan->count > LISTEN_MAX) {
            buf_sayf(problem, "--listen: there are more than %d ports; leave some out", LISTEN_MAX);
            return ERR_LIMIT;
        }
        if ((why = parse_address(item, plan_listener(plan)))) {
            buf_sayf(problem, "--listen '%.*s': %s; " ADDRESS_ADVICE, STR_ARG(item), why);
            return ERR_INVALID;
        }
    }
    for (struct listener_policy *p = policies + 1; p < policies + policy_count; p++) {
        struct planned_listener *l = plan_listener(plan);
        l->config.ctx              = p;
        l->config.path             = p->socket_path;
        l->config.mode             = p->socket_mode;
        if (!p->socket_path && (why = parse_address(str_of(p->address), l)))
            return config_section_refuse(p->section, "address", problem, "%s; " ADDRESS_ADVICE,
                                         why);
        for (const struct planned_listener *other = plan->at; l->follows_main && other < l; other++)
            if (other->follows_main && other->config.at.port == l->config.at.port)
                return config_section_refuse(p->section, "address", problem,
                                             "the option port or listen, or another section, has "
                                             "this port already; name it only once");
    }
    return ERR_OK;
}

/* The family of *shared is 0 if the broker has no shared address. */
static enum err
read_shared_address(const struct server *s, struct endpoint *shared, struct buf *problem)
{
    const char     *text = s->config->shared_address;
    struct endpoint self = endpoint_of(&s->facts.self);
    *shared              = (struct endpoint){0};
    if (text[0] == '\0')
        return ERR_OK;
    if (endpoint_parse(str_of(text), 0, shared) != ERR_OK || !endpoint_is_one_host(shared))
        buf_sayf(problem, "--shared-address '%s': write one address, such as 192.168.1.10", text);
    else if (endpoint_is_same_host(shared, &self))
        buf_sayf(problem,
                 "--shared-address %s is the address of --host, at which other brokers have to "
                 "find this one; give --host an address that stays with this machine",
                 text);
    else
        return ERR_OK;
    return ERR_INVALID;
}

/* Returns true if the listener is to be repeated at the shared address.  One at another address of
 * the machine, or at loopback, may be private.  One that names the shared address comes first. */
static bool
is_to_be_shared(const struct server *s, const struct listener_plan *plan,
                const struct planned_listener *l, const struct endpoint *shared)
{
    const struct endpoint *at = &l->config.at, self = endpoint_of(&s->facts.self);
    for (const struct planned_listener *other = plan->at; other < plan->at + plan->count; other++)
        if (endpoint_is_same_host(&other->config.at, shared) && other->config.at.port == at->port)
            return false;
    return shared->family != 0 && !l->config.all && !l->config.path && !endpoint_is_loopback(at) &&
           endpoint_is_same_host(at, &self);
}

/* ---- policies ---- */

static enum err
read_policies(const struct config *c, struct listener_policy out[1 + LISTEN_MAX], uint32_t *count,
              struct buf *problem)
{
    struct config_section *section = NULL;
    uint32_t               at      = 0;
    *count                         = 0;
    do {
        if (*count > LISTEN_MAX)
            return config_section_refuse(section, NULL, problem,
                                         "there are more than %d listeners; leave some out",
                                         LISTEN_MAX);
        if (listener_policy_read(c, section, &out[(*count)++], problem) != ERR_OK)
            return ERR_INVALID;
    } while ((section = config_sections_next(&c->sections, "listener", &at)));
    return ERR_OK;
}

enum err
server_check_policies(const struct config *c, struct buf *problem)
{
    struct listener_policy policies[1 + LISTEN_MAX];
    uint32_t               count;
    return read_policies(c, policies, &count, problem);
}

static void
adopt_policy(struct server *s, struct listener_policy *p)
{
    p->server = s;
    if (p->section)
        config_section_hold(p->section);
}

/* Finds the new policy for an open listener, or returns NULL.  The address decides and not the
 * name, so that a public port never gets the settings that are meant for a private one. */
static const struct listener_policy *
find_successor(const struct listener_policy *open, const struct listener_policy *policies,
               uint32_t count)
{
    if (!open->section)
        return &policies[0];
    for (uint32_t i = 1; i < count; i++) {
        if (strcmp(policies[i].address, open->address) == 0)
            return &policies[i];
    }
    return NULL;
}

void
server_reload_policies(struct server *s)
{
    struct listener_policy policies[1 + LISTEN_MAX];
    struct buf             problem;
    uint32_t               count;
    buf_init(&problem, 0);
    CHECK(read_policies(s->config, policies, &count, &problem) == ERR_OK);
    buf_fini(&problem);
    bool needs_restart = count != s->conns.policy_count;
    for (uint32_t i = 0; i < s->conns.policy_count; i++) {
        struct listener_policy       *open = &s->conns.policy[i];
        const struct listener_policy *next = find_successor(open, policies, count);
        needs_restart |= !next || next->socket_mode != open->socket_mode;
        if (!next)
            continue;
        unsigned socket_mode = open->socket_mode;
        config_section_drop(open->section);
        *open             = *next;
        open->socket_mode = socket_mode;
        adopt_policy(s, open);
    }
    if (needs_restart)
        tracef(TRACE_WARN,
               "restart the broker to change the addresses or socket modes of its listeners");
}

/* ---- opening and closing ---- */

enum err
server_check_listen(const struct server *s, struct buf *problem)
{
    const struct config   *c = s->config;
    struct endpoint        shared;
    struct listener_policy policies[1 + LISTEN_MAX];
    struct listener_plan plan = {.at = {{{.at.port = c->port}, .follows_main = true}}, .count = 1};
    uint32_t             count;
    enum err             e = read_policies(c, policies, &count, problem);
    if (e == ERR_OK)
        e = read_shared_address(s, &shared, problem);
    return e == ERR_OK ? plan_extra_listeners(c, policies, count, &plan, problem) : e;
}

static enum err
open_listener(struct server *s, const struct listener_config *l, struct buf *problem)
{
    const struct listener_policy *policy = l->ctx;
    struct listener             **slot   = &s->conns.listener[s->conns.listener_count];
    size_t                        before = problem->n;
    enum err                      e      = listener_open(slot, l, problem);
    for (int i = 0; e == ERR_BUSY && i < RECLAIMS_MAX; i++) {
        problem->n = before;
        localhost_reclaim(&l->at);
        e = listener_open(slot, l, problem);
    }
    if (e == ERR_OK)
        s->conns.listener_count++;
    else if (policy && policy->section)
        buf_sayf(problem, " (here: the address of [listener \"%s\"])", policy->section->name);
    return e;
}

/* The port of default-listen is only a convenience.  A section or another program may have it, for
 * example a second container on the host's network, and the broker then starts without it. */
static void
open_default_listener(struct server *s, struct listener_plan *plan)
{
    const struct config *c = s->config;
    struct buf           problem;
    if (c->default_listen == 0 || c->given.listen.source)
        return;
    for (uint32_t i = 0; i < plan->count; i++)
        if (plan->at[i].config.at.port == c->default_listen)
            return;
    struct planned_listener *l = plan_listener(plan);
    l->config.at.port          = c->default_listen;
    l->follows_main            = true;
    buf_init(&problem, 0);
    if (open_listener(s, &l->config, &problem) != ERR_OK) {
        tracef(TRACE_INFO, "default-listen is left out: %.*s", STR_ARG(buf_str(&problem)));
        plan->count--;
    }
    buf_fini(&problem);
}

/* Ports are borrowed last, since another listener of this broker may name localhost.  If --host is
 * a name, the broker never returns its main port, because the peers file may list it as localhost.
 */
static enum err
open_listeners(struct server *s, const struct listener_config *main, struct buf *problem)
{
    struct connections  *all  = &s->conns;
    struct listener_plan plan = {.at = {{*main, .follows_main = true}}, .count = 1};
    struct endpoint      shared;
    enum err             e = read_policies(s->config, all->policy, &all->policy_count, problem);
    for (uint32_t i = 0; i < all->policy_count; i++)
        adopt_policy(s, &all->policy[i]);
    if (e == ERR_OK)
        e = read_shared_address(s, &shared, problem);
    if (e == ERR_OK)
        e = plan_extra_listeners(s->config, all->policy, all->policy_count, &plan, problem);
    for (uint32_t i = 0; e == ERR_OK && i < plan.count; i++) {
        plan.at[i].config.may_be_absent = endpoint_is_same_host(&plan.at[i].config.at, &shared);
        e                               = open_listener(s, &plan.at[i].config, problem);
    }
    if (e == ERR_OK)
        open_default_listener(s, &plan);
    for (uint32_t i = 0; e == ERR_OK && i < plan.count; i++) {
        struct listener_config twin = plan.at[i].config;
        twin.at                     = shared;
        twin.at.port                = plan.at[i].config.at.port;
        twin.may_be_absent          = true;
        if (is_to_be_shared(s, &plan, &plan.at[i], &shared))
            e = open_listener(s, &twin, problem);
    }
    for (uint32_t i = 0; e == ERR_OK && i < plan.count; i++)
        if (plan.at[i].follows_main && s->config->bind[0] == '\0')
            localhost_borrow(s, &plan.at[i].config, i == 0 && is_name(s->facts.host));
    return e;
}

enum err
server_listen(struct server *s, uint64_t files, struct buf *problem)
{
    const struct config *c    = s->config;
    struct endpoint      self = endpoint_of(&s->facts.self);
    uint64_t             room = files > 2 * FILES_RESERVED ? files - FILES_RESERVED : files / 2;
    const char          *why;

    struct listener_config l = {
        .loop      = s->loop,
        .at        = self,
        .all       = c->bind[0] == '\0' && !endpoint_is_local(&self),
        .socks_max = room < CONNS_MAX ? (uint32_t)room : CONNS_MAX,
        .accepted  = conn_on_accepted,
        .ctx       = &s->conns.policy[0],
    };
    if (c->bind[0] != '\0' && resolve_now(str_of(c->bind), c->port, &l.at, &why) != ERR_OK) {
        buf_sayf(problem, "--bind '%s' is no address (%s); give one of this machine", c->bind, why);
        return ERR_INVALID;
    }
    s->conns.handshakes_max = l.socks_max / 4 * 3;
    if (s->conns.handshakes_max > HANDSHAKES_MAX)
        s->conns.handshakes_max = HANDSHAKES_MAX;
    write_refusal(&s->conns.refusal, l.socks_max);
    l.refusal = buf_str(&s->conns.refusal);
    return open_listeners(s, &l, problem);
}

/* Only the owner of the data folder can connect to this socket, and still needs the secret in
 * `local-admin`. It is therefore safe to accept connections here even when clients have taken all
 * that the ports allow. */
void
server_listen_local(struct server *s)
{
    char       path[sizeof s->data_dir + sizeof "/" LOCAL_SOCKET];
    struct buf problem;
    snprintf(path, sizeof path, "%s/" LOCAL_SOCKET, s->data_dir);
    struct listener_config l = {
        .loop      = s->loop,
        .path      = path,
        .mode      = 0600,
        .socks_max = CONNS_MAX + LOCAL_CONNS_MAX,
        .refusal   = buf_str(&s->conns.refusal),
        .accepted  = conn_on_accepted,
        .ctx       = &s->conns.policy[0],
    };
    buf_init(&problem, 0);
    if (open_listener(s, &l, &problem) != ERR_OK)
        tracef(TRACE_WARN,
               "%.*s; 'hearsay user --data' has to use the broker's TCP port instead. Remove a "
               "file that is in the way, or move the data folder to a file system that can hold "
               "Unix sockets",
               STR_ARG(buf_str(&problem)));
    buf_fini(&problem);
}

static void
add_counts(struct listener_counts *sum, const struct listener *listener)
{
    struct listener_counts one = listener_counts(listener);
    sum->accepted += one.accepted;
    sum->over_limit += one.over_limit;
    sum->out_of_files += one.out_of_files;
}

struct listener_counts
server_listened(const struct server *s)
{
    struct listener_counts sum = s->conns.listened;
    for (uint32_t i = 0; i < s->conns.listener_count; i++)
        add_counts(&sum, s->conns.listener[i]);
    for (uint32_t i = 0; i < s->conns.borrowed_count; i++)
        if (s->conns.borrowed[i].listener)
            add_counts(&sum, s->conns.borrowed[i].listener);
    return sum;
}

void
server_close_listener(struct server *s, struct listener *listener)
{
    add_counts(&s->conns.listened, listener);
    listener_close(listener);
}

void
server_close_listeners(struct server *s)
{
    localhost_close(s);
    while (s->conns.listener_count > 0)
        server_close_listener(s, s->conns.listener[--s->conns.listener_count]);
}
