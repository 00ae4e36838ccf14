/* workers.c - implements workers.h, and the calls of front/groups.h that act for one worker. */
#include "server/dispatch/workers.h"

#include "base/printable.h"
#include "core/topics/filter_cover.h"
#include "front/access.h"
#include "front/hook_group.h"
#include "front/take.h"
#include "io/resolve.h"
#include "server/dispatch/dispatch_private.h"
#include "server/access/users.h"

#include <stdio.h>
#include <string.h>

/* ---- the text format ---- */

static void
write_number(struct buf *b, uint64_t n)
{
    buf_sayf(b, "%llu ", (unsigned long long)n);
}

static void
write_text(struct buf *b, struct str s)
{
    write_number(b, s.n);
    buf_sayf(b, "%.*s ", STR_ARG(s));
}

static bool
read_number(struct str *s, uint64_t *n)
{
    return str_to_u64(str_take_until(s, ' '), n);
}

static bool
read_text(struct str *s, char *to, size_t bytes)
{
    uint64_t n;
    if (!read_number(s, &n) || n >= s->n || n >= bytes)
        return false;
    memcpy(to, s->p, (size_t)n);
    to[n] = '\0';
    *s    = str_cut(*s, (size_t)n + 1, s->n);
    return true;
}

/* ---- lists ---- */

enum { IDENTITY_BYTES = USER_NAME_BYTES_MAX + 1 + ENDPOINT_TEXT_BYTES };

static void
write_identity(struct conn *c, char name[IDENTITY_BYTES])
{
    char            address[ENDPOINT_TEXT_BYTES];
    struct endpoint from;
    sock_remote(c->sock, &from);
    endpoint_text(&from, address);
    if (conn_is_anonymous(c))
        snprintf(name, IDENTITY_BYTES, "%s", address);
    else
        snprintf(name, IDENTITY_BYTES, "%.*s@%s", STR_ARG(conn_user(c)), address);
}

void
workers_set_name(struct conn *c)
{
    char name[IDENTITY_BYTES];
    write_identity(c, name);
    groups_name_worker(server_groups(c->server), pool_handle(c), str_of(name));
}

/* A worker may claim any name, so that is cut until the user and the address fit behind it. */
void
server_group_name_worker(struct conn *c, struct str name)
{
    char identity[IDENTITY_BYTES], own[GROUP_WORKER_BYTES];
    char both[sizeof own + sizeof identity + sizeof " ()"];
    if (name.n == 0)
        return;
    write_identity(c, identity);
    size_t used = strlen(identity) + strlen(" ()");
    printable_copy(name, own, used + sizeof "..." < sizeof own ? sizeof own - used : sizeof "...");
    snprintf(both, sizeof both, "%s (%s)", own, identity);
    groups_name_worker(server_groups(c->server), pool_handle(c), str_of(both));
}

static void
write_worker(const struct server *s, const struct group_worker_load *h, struct buf *text)
{
    write_number(text, h->messages);
    write_number(text, mono_since(server_now(s), h->since));
    write_text(text, h->name);
}

void
workers_write_list(const struct server *s, struct group *g, struct mark of, struct buf *text)
{
    struct group_worker_load hand[GROUP_WORKERS_SHOWN_MAX];
    write_text(text, server_origin(s));
    uint32_t count = of.stream == 0 ? group_list_workers(g, hand, GROUP_WORKERS_SHOWN_MAX)
                                    : (uint32_t)group_lease_holder(g, of, hand);
    write_number(text, count);
    for (uint32_t i = 0; i < count && i < GROUP_WORKERS_SHOWN_MAX; i++)
        write_worker(s, &hand[i], text);
}

uint64_t
workers_read_lists(const struct server *s, struct str text, struct group_workers *all)
{
    struct group_worker_info w     = {0};
    uint64_t                 total = 0, count, ago;
    uint32_t                 shown = 0;
    while (read_text(&text, w.broker, sizeof w.broker) && read_number(&text, &count)) {
        total += count;
        for (uint64_t i = 0; i < count && i < GROUP_WORKERS_SHOWN_MAX; i++) {
            if (!read_number(&text, &w.messages) || !read_number(&text, &ago) ||
                !read_text(&text, w.name, sizeof w.name))
                break;
            w.since.ms = server_wall(s).ms - (int64_t)ago;
            if (all && shown < GROUP_WORKERS_SHOWN_MAX)
                all->at[shown++] = w;
        }
    }
    if (all) {
        all->total = total;
        all->count = shown;
    }
    return total;
}

/* ---- calls for one worker ---- */

bool
server_has_group(const struct server *s, struct str name, struct str filter)
{
    const struct group *g = groups_find(server_groups(s), name);
    struct str          own[FILTERS_MAX];
    if (!g || group_belongs_to_hook(g))
        return false;
    uint32_t count = group_split_filter(g, own);
    for (uint32_t i = 0; i < count; i++)
        if (count == 1 ? !str_eq(filter, own[i]) : !filter_covers(filter, own[i]))
            return false;
    return true;
}

void
server_group_work(struct conn *c, struct str group, struct str worker, uint32_t want,
                  group_given *given)
{
    struct group *g = groups_find(server_groups(c->server), group);
    if (!g || group_belongs_to_hook(g) || !server_may_work_for_group(c, g) ||
        server_group_awaits(c, g) || group_worker_has_suspect(g, pool_handle(c)))
        return;
    server_group_wait(c, g, want, true, given);
    dispatch_set_streaming(c);
    groups_name_worker(server_groups(c->server), pool_handle(c), worker);
    loop_touch(c->server->loop);
}

void
server_group_return_unseen(struct conn *c, uint64_t group, struct mono since)
{
    group_take_back(groups_by_id(server_groups(c->server), group), pool_handle(c), since);
}

void
server_group_set_grace(struct conn *c, uint64_t ms, struct str own_address)
{
    if (own_address.n > 0) {
        struct endpoint hop;
        char            text[ENDPOINT_TEXT_BYTES];
        sock_next_hop(c->sock, &hop);
        endpoint_text(&hop, text);
        if (str_eq(own_address, str_of(text)))
            ms = 0;
    }
    groups_set_worker_grace(server_groups(c->server), pool_handle(c), ms);
}

uint64_t
server_group_worker(const struct conn *c)
{
    return c->works ? pool_handle(c) : 0;
}

void
server_group_settle(struct conn *c, uint64_t group, struct mark m, uint32_t attempt,
                    const struct group_ending *how)
{
    struct server *s = c->server;
    struct group  *g = groups_by_id(server_groups(s), group);
    if (how->end == GROUP_DONE || !group_is_taken_over(g, m, attempt, pool_handle(c)))
        (void)!group_settle(g, m, how, server_now(s));
    dispatch_wake(s);
}
