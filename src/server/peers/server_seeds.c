/* server_seeds.c - where to look for other brokers: the peers file, --join, and the names of
 * members without a link.
 *
 * Each place is resolved without waiting and told to core.  A name without an address
 * is told as well (nobody waits for it then), and asked for again every few seconds:
 * in a cluster of containers names come up one after another.
 *
 * A place that was told is a member by its name.  While a member has no link, its name is resolved
 * again every MOVED_MS, since a container may have another address after a restart.  One such name
 * is asked for at a time, in the order of the slots, from a seed that is `asking` but not `named`.
 */
#include "server/server_private.h"

#include "base/host.h"
#include "base/trace.h"
#include "core/members/roster.h"
#include "io/file.h"
#include "io/marker.h"
#include "server/peers/peers.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

enum { MOVED_MS = 10000 };

static bool
same_place(const struct seed *seed, const struct peer_place *place)
{
    return seed->port == place->port && str_eq(str_of(seed->host), place->host);
}

/* NULL: there is no more room. */
static struct seed *
add_spare(struct server *s, uint16_t port)
{
    struct seed *spare = NULL;
    for (uint32_t i = 0; i < s->peers->seed_count; i++)
        if (!s->peers->seed[i].named && !s->peers->seed[i].asking)
            spare = &s->peers->seed[i];
    if (!spare && s->peers->seed_count < SEEDS_MAX)
        spare = &s->peers->seed[s->peers->seed_count++];
    if (spare)
        *spare = (struct seed){.server = s, .port = port};
    return spare;
}

/* Where it stands already, or may.  NULL: there is no more room. */
static struct seed *
seed_for(struct server *s, const struct peer_place *place)
{
    for (uint32_t i = 0; i < s->peers->seed_count; i++)
        if (same_place(&s->peers->seed[i], place))
            return &s->peers->seed[i];
    return add_spare(s, place->port);
}

static void
add_seed(struct server *s, const struct peer_place *place, bool join)
{
    if (host_has_zone(place->host)) {
        tracef(
            TRACE_WARN,
            "the peer %.*s is left out: an IPv6 address with a zone, such as %%eth0, is valid on "
            "one machine only",
            STR_ARG(place->host));
        return;
    }
    struct seed *seed = seed_for(s, place);
    if (!seed) {
        tracef(TRACE_WARN, "more than %d addresses of peers are given: the rest are ignored",
               SEEDS_MAX);
        return;
    }
    memcpy(seed->host, place->host.p, place->host.n);
    seed->named = true;
    seed->join |= join;
}

static enum err
load_file(struct server *s, struct buf *problem)
{
    const char        *path = s->config->peers;
    const char        *why  = "";
    struct peer_places places;
    struct buf         text;
    s->peers->has_peers_file = false;
    buf_init(&text, PEERS_FILE_BYTES_MAX);
    enum err e = file_read(path, &text, &why);
    if (e == ERR_NOTFOUND && (!s->config->given.peers.source || strcmp(path, "/dev/null") == 0)) {
        e = ERR_OK; /* nobody asked for peers; an empty root folder lacks even /dev/null */
    } else if (e == ERR_NOTFOUND && s->config->join[0] != '\0') {
        tracef(TRACE_WARN, "peers file '%s': %s; the broker uses only the addresses of --join",
               path, why);
        e = ERR_OK;
    } else if (e != ERR_OK) {
        buf_sayf(problem, "peers file '%s': %s; name another with --peers", path, why);
    } else {
        e = peers_parse(buf_str(&text), path, &places, problem);
        for (uint32_t i = 0; e == ERR_OK && i < places.count; i++)
            add_seed(s, &places.at[i], false);
        s->peers->has_peers_file = e == ERR_OK;
        s->peers->listed         = e == ERR_OK ? places.count : 0;
    }
    buf_fini(&text);
    return e;
}

/* Most brokers are alone or use --join, and have no use for a word about the peers file.  So its
 * absence gets a line only if this marker says that the broker has had the default file. */
#define PEERS_MARKER "had-peers-file"

void
server_tell_peers_file(const struct server *s)
{
    const char *path = s->config->peers, *slash = "/";
    char        folder[PATH_MAX];
    if (path[0] == '/' || !getcwd(folder, sizeof folder))
        folder[0] = '\0';
    if (folder[0] == '\0')
        slash = "";
    bool had_file = marker_read(s->data_dir, PEERS_MARKER, NULL);
    if (s->peers->has_peers_file)
        tracef(TRACE_INFO, "peers file %s%s%s: it names %u broker%s", folder, slash, path,
               s->peers->listed, s->peers->listed == 1 ? "" : "s");
    else if (had_file && s->config->join[0] == '\0')
        tracef(TRACE_INFO,
               "there is no peers file %s%s%s: the broker has read one before. If it still needs "
               "the file, "
               "start it in the right folder, or name the file with --peers",
               folder, slash, path);
    /* If the marker cannot be changed, only that line is missing or repeated. */
    if (s->peers->has_peers_file && !had_file && !s->config->given.peers.source)
        (void)!marker_write(s->data_dir, PEERS_MARKER, STR(""));
    else if (!s->peers->has_peers_file && had_file)
        (void)!marker_remove(s->data_dir, PEERS_MARKER);
}

static enum err
load_joins(struct server *s, struct buf *problem)
{
    struct str rest = str_of(s->config->join), item;
    while (str_next_item(&rest, &item)) {
        struct peer_place place;
        const char       *why;
        if (peer_join_parse(item, &place, &why) != ERR_OK) {
            buf_sayf(problem, "--join '%.*s': %s; write host:port", STR_ARG(item), why);
            return ERR_INVALID;
        }
        add_seed(s, &place, true);
    }
    return ERR_OK;
}

/* A place that nobody names any more is asked for no more; with a fault in what does, all that
 * was named stays. */
enum err
server_load_seeds(struct server *s, struct buf *problem)
{
    struct seed was[SEEDS_MAX];
    memcpy(was, s->peers->seed, sizeof was);
    uint32_t count = s->peers->seed_count;
    for (uint32_t i = 0; i < count; i++)
        s->peers->seed[i].named = s->peers->seed[i].join = false;
    enum err e = load_file(s, problem);
    if (e == ERR_OK)
        e = load_joins(s, problem);
    if (e != ERR_OK) {
        memcpy(s->peers->seed, was, sizeof was);
        s->peers->seed_count = count;
    }
    return e;
}

static bool
is_any_unresolved(const struct server *s)
{
    for (uint32_t i = 0; i < s->peers->seed_count; i++)
        if (s->peers->seed[i].named && !s->peers->seed[i].found)
            return true;
    return false;
}

static void
set_retry(struct server *s)
{
    uint64_t wait_ms = is_any_unresolved(s) ? RESOLVE_RETRY_MS : MOVED_MS;
    loop_timer_set(s->loop, &s->peers->retry, mono_after(server_now(s), wait_ms));
}

static void
on_found(void *ctx, const struct endpoint *e)
{
    struct seed   *seed = ctx;
    struct server *s    = seed->server;
    struct fact    fact = {
           .kind = FACT_SEED,
           .seed = {.addr = addr_of(e), .host = str_of(seed->host), .join = seed->join}};
    seed->asking = false;
    seed->found  = e->family != 0;
    if (s->life == LIFE_CLOSED || !seed->named)
        return;
    if (!seed->found && !seed->told)
        tracef(TRACE_WARN,
               "no address for the peer %s: the broker keeps looking it up. If it does not start "
               "soon, correct its name in the peers file or in 'join'",
               seed->host);
    seed->told              = !seed->found;
    fact.seed.are_all_found = !is_any_unresolved(s);
    server_step(s, &fact);
}

static void
ask(struct server *s, bool all)
{
    for (uint32_t i = 0; i < s->peers->seed_count; i++) {
        struct seed *seed = &s->peers->seed[i];
        if (!seed->named || seed->asking || (seed->found && !all))
            continue;
        seed->asking = true;
        resolve_start(s->loop, str_of(seed->host), seed->port, on_found, seed);
    }
}

/* ---- members without a link ---- */

/* A number always leads to the same place. */
static bool
is_lost(const struct roster_member *m)
{
    struct endpoint number;
    if (!m || m->linked || m->host_bytes == 0)
        return false;
    struct str host = roster_host(m);
    return !host_has_zone(host) && !host_problem(host) && !memchr(host.p, 0, host.n) &&
           endpoint_parse(host, m->addr.port, &number) != ERR_OK;
}

static void on_lost_found(void *ctx, const struct endpoint *e);

/* The first one from this slot on. */
static void
ask_for_lost(struct server *s, uint8_t slot)
{
    const struct roster_member *m = NULL;
    for (; slot < MEMBERS_MAX && !is_lost(m); slot++)
        m = roster_member(broker_roster(server_broker(s)), slot);
    struct seed *seed = is_lost(m) ? add_spare(s, m->addr.port) : NULL;
    if (!seed)
        return;
    memcpy(seed->host, m->host, m->host_bytes);
    seed->asking = true;
    resolve_start(s->loop, str_of(seed->host), seed->port, on_lost_found, seed);
}

/* Core dials another address of the name, and who says HELLO there is the member.  A loopback
 * address is this machine, whatever /etc/hosts says of the name. */
static void
on_lost_found(void *ctx, const struct endpoint *e)
{
    struct seed   *seed = ctx;
    struct server *s    = seed->server;
    struct fact    fact = {.kind = FACT_SEED,
                           .seed = {.addr = addr_of(e), .host = str_of(seed->host)}};
    uint8_t        next = MEMBERS_MAX;
    bool           use  = false;
    if (seed->named) { /* by an operator, since it was asked for */
        on_found(seed, e);
        return;
    }
    seed->asking = false;
    if (life_is_ending(s->life))
        return;
    for (uint8_t i = ROSTER_SELF + 1; i < MEMBERS_MAX; i++) {
        const struct roster_member *m = roster_member(broker_roster(server_broker(s)), i);
        if (!is_lost(m) || m->addr.port != seed->port || !str_eq(roster_host(m), fact.seed.host))
            continue;
        struct endpoint was = endpoint_of(&m->addr);
        use |= e->family != 0 && (!endpoint_is_loopback(e) || endpoint_is_loopback(&was));
        next = i + 1;
    }
    fact.seed.are_all_found = !is_any_unresolved(s);
    if (use)
        server_step(s, &fact);
    ask_for_lost(s, next);
}

/* Core counts the places that it is told of when it starts: they come first. */
static bool
may_ask_for_lost(const struct server *s)
{
    for (uint32_t i = 0; i < s->peers->seed_count; i++) {
        const struct seed *seed = &s->peers->seed[i];
        if (seed->named ? !seed->found && !seed->told : seed->asking)
            return false;
    }
    return !life_is_ending(s->life);
}

void
server_resolve_seeds(struct server *s)
{
    ask(s, true);
    set_retry(s);
}

void
server_on_retry(void *ctx)
{
    struct server *s = ctx;
    ask(s, false);
    if (may_ask_for_lost(s))
        ask_for_lost(s, ROSTER_SELF + 1);
    set_retry(s);
}
