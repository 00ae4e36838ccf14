#include "history/server/databases.h"

#include "base/hash.h"
#include "core/topics/filter.h"
#include "front/access.h"
#include "front/releases.h"
#include "history/decode/influx_topic.h"
#include "history/state.h"
#include "server/sections/sections.h"
#include "server/server_private.h"
#include "server/services.h"

#include <stdio.h>

#define UNCHANGED "the default retention policy is not changed, because "

enum { DEFAULTS_MAX = 256 }; /* each query goes through all of them */

/* The topic of a point has at least a policy and a measurement. */
static bool
has_right(const struct conn *c, bool (*may)(const struct conn *, struct str), struct str database)
{
    struct buf filter = {0};
    buf_sayf(&filter, INFLUX_TOPIC_PREFIX);
    influx_topic_add_name(&filter, database);
    buf_sayf(&filter, "/+/+/#");
    bool is_allowed = !filter_problem(buf_str(&filter)) && may(c, buf_str(&filter));
    buf_fini(&filter);
    return is_allowed;
}

static bool
is_visible(const struct conn *c, struct str database)
{
    return database.n > 0 && (has_right(c, conn_may_subscribe, database) ||
                              has_right(c, conn_may_publish_some, database));
}

struct str
databases_list(struct conn *c, struct buf *out)
{
    const struct created_databases *all = &c->server->history->created_databases;
    buf_reset(out);
    LIST_EACH(node, &c->server->sections->records[SECTION_POLICY])
    {
        struct str       body     = buf_str(&LIST_OF(node, struct section_record, link)->body);
        const struct str database = str_take_until(&body, '\0');
        if (is_visible(c, database))
            buf_sayf(out, "%.*s%c%.*s%c", STR_ARG(database), 0, STR_ARG(body), 0);
    }
    for (int i = 0; i < CREATED_DATABASES_MAX; i++)
        if (is_visible(c, str_of(all->name[i])))
            buf_sayf(out, "%s%c%c", all->name[i], 0, 0);
    return buf_str(out);
}

static bool
can_keep_name(struct str name)
{
    return name.n > 0 && name.n < CREATED_NAME_BYTES && str_index(name, 0) == name.n;
}

/* Writers repeat the statement at each start, and an error would stop one that works with 0.4.0.
 * So each refusal is a warning. */
static const char *
set_default_policy(struct conn *c, struct str database, struct str policy)
{
    struct server *s      = c->server;
    struct str     old    = sections_get(s, SECTION_POLICY, hash64(database));
    const bool     is_new = str_take_until(&old, '\0').n == 0;
    struct buf     body   = {0};
    uint32_t       count  = 0;
    if (str_eq(policy, is_new ? STR(INFLUX_DEFAULT_POLICY) : str_take_until(&old, '\0')))
        return NULL;
    if (policy.n == 0)
        return UNCHANGED "the name is empty: name a policy, such as autogen";
    if (!can_keep_name(database) || !can_keep_name(policy))
        return UNCHANGED "its name and that of the database may have 127 bytes: shorten them";
    if (!has_right(c, conn_may_publish_all, database))
        return UNCHANGED "setting it needs the right to write the whole database: an administrator "
                         "allows that with: hearsay user set NAME --publish '$influx/DATABASE/#'";
    LIST_EACH(node, &s->sections->records[SECTION_POLICY])
    {
        count++;
    }
    if (is_new && count >= DEFAULTS_MAX)
        return UNCHANGED "256 databases have had one, which is the limit: use autogen";
    if (is_new && server_find_older_member(s, RELEASE_0_5_0))
        return UNCHANGED "a member may run 0.4.0 or older: upgrade and start all brokers, and "
                         "repeat the statement";
    if (!server_services(s)->can_store(s))
        return UNCHANGED
            "the broker cannot store it: see 'hearsay status', and repeat the statement";
    buf_sayf(&body, "%.*s%c%.*s%c", STR_ARG(database), 0, STR_ARG(policy), 0);
    sections_put(s, SECTION_POLICY, hash64(database), buf_str(&body), true);
    (void)sections_flush(s);
    buf_fini(&body);
    return NULL;
}

bool
databases_is_storing(struct conn *c, struct str database)
{
    const struct section_record *r = sections_find(c->server, SECTION_POLICY, hash64(database));
    return r && (!list_is_empty(&r->unpublished) || own_watch_is_running(&r->watch));
}

const char *
databases_create(struct conn *c, struct str database, struct str policy)
{
    struct created_databases *all    = &c->server->history->created_databases;
    bool                      is_new = can_keep_name(database);
    for (int i = 0; i < CREATED_DATABASES_MAX; i++)
        is_new &= !str_eq(database, str_of(all->name[i]));
    if (is_new && has_right(c, conn_may_publish_some, database))
        snprintf(all->name[all->next++ % CREATED_DATABASES_MAX], CREATED_NAME_BYTES, "%.*s",
                 STR_ARG(database));
    return policy.p ? set_default_policy(c, database, policy) : NULL;
}
