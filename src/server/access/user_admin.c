/* user_admin.c - serves the requests of administrators: list, add, change and remove users.
 *
 * A change does not touch the users in memory. It publishes one or more records (users.h), and
 * takes effect when they are on disk, in the same way as a change made at another broker. Each
 * published record gets its own answer, and `*answers` counts how many the front must expect. */
#include "server/access/access.h"

#include "base/mem.h"
#include "base/trace.h"
#include "front/move.h"
#include "front/releases.h"
#include "front/take.h"
#include "front/users.h"
#include "io/entropy.h"
#include "server/access/access_private.h"
#include "server/core_access.h"

#include <stdlib.h>

/* ---- the list ---- */

static int
compare_names(const void *a, const void *b)
{
    const struct user *const *x = a, *const *y = b;
    return str_compare(str_of((*x)->name), str_of((*y)->name));
}

/* Lists and first records leave such a member out, since few users have deny rules. */
static bool
is_empty_deny_list(const struct user *u, int member)
{
    return member >= USER_DENY_PUBLISH && !u->may[member - USER_PUBLISH];
}

static void
render_list_entry(const struct user *u, bool has_hash, struct buf *out)
{
    struct str hash = str_of(u->hash);
    buf_append(out, STR("{"));
    for (int m = 0; m < USER_MEMBERS; m++)
        if ((m != USER_HASH || has_hash) && !is_empty_deny_list(u, m)) {
            user_render(u, (enum user_member)m, out);
            buf_append(out, STR(","));
        }
    buf_append(out, STR("\"secret\":\""));
    buf_append(out, hash.n == 0                        ? STR("none")
                    : str_starts(hash, STR("sha256:")) ? STR("generated")
                                                       : STR("password"));
    buf_append(out, STR("\"}"));
}

static size_t
render_users(const struct server *s, bool has_hashes, struct buf *out)
{
    const struct users *all  = &s->access->users;
    const struct user **user = mem_new((all->by_id.count + 1) * sizeof(void *));
    size_t              at = 0, n = 0;
    for (const struct user *u; (u = map_next(&all->by_id, &at));)
        if (users_find(all, str_of(u->name)) == u)
            user[n++] = u;
    if (all->file_admin)
        user[n++] = all->file_admin;
    qsort(user, n, sizeof(void *), compare_names);
    for (size_t i = 0; i < n; i++) {
        buf_append(out, i > 0 ? STR(",") : STR(""));
        render_list_entry(user[i], has_hashes, out);
    }
    mem_free(user);
    return n;
}

void
server_list_users(const struct server *s, struct buf *out)
{
    render_users(s, false, out);
}

void
server_export_users(const struct conn *c, struct buf *out)
{
    const size_t count = render_users(c->server, true, out);
    tracef(TRACE_INFO, "'%.*s' has read the secret of key_hash, and the hashes of %zu users",
           STR_ARG(conn_caller_name(c)), count);
}

const char *
server_access_warning(const struct server *s)
{
    if (s->access->users.by_id.count == 0 || s->config->cluster_key[0] != '\0' ||
        s->access->users.file_admin || s->facts.engine.lacks[FEATURE_PEERS])
        return NULL;
    return "no cluster-key is set: whoever poses as a broker can read everything; make a key with "
           "'hearsay key'";
}

/* ---- changes ---- */

/* Publishes the record of one member: for example, the header "record: user/ID/role" with the body
 * {"role":...}. If `member` is USER_MEMBERS, publishes the first record of a new user, which has
 * all members. */
static enum err
publish_member(struct conn *c, const struct user *u, int member, uint64_t ref)
{
    char       key[USER_KEY_BYTES];
    struct buf line, body;
    buf_init(&line, 0);
    buf_init(&body, 0);
    user_key(u->id, key);
    buf_sayf(&line, RECORD_LINE "%s", key);
    buf_append(&body, STR("{"));
    for (int m = 0; m < USER_MEMBERS; m++)
        if (m == member || (member == USER_MEMBERS && !is_empty_deny_list(u, m))) {
            buf_append(&body, body.n > 1 ? STR(",") : STR(""));
            user_render_stored(u, (enum user_member)m, &body);
        }
    buf_append(&body, STR("}"));
    if (member < USER_MEMBERS) {
        buf_append(&line, STR("/"));
        buf_append(&line, user_member_word((enum user_member)member));
    }
    buf_append(&line, STR("\n"));
    const struct publish_args args = publish_record_args(buf_str(&line), buf_str(&body));
    enum err                  e    = server_publish(c, &args, ref);
    buf_fini(&line);
    buf_fini(&body);
    return e;
}

static enum err
publish_removal(struct conn *c, uint64_t id, uint64_t ref)
{
    char       key[USER_KEY_BYTES];
    struct buf line;
    buf_init(&line, 0);
    user_key(id, key);
    buf_sayf(&line, RECORD_ENDS_LINE "%s\n", key);
    const struct publish_args args = publish_record_args(buf_str(&line), (struct str){0});
    enum err                  e    = server_publish(c, &args, ref);
    buf_fini(&line);
    return e;
}

static bool
is_member_equal(const struct user *a, const struct user *b, enum user_member m)
{
    struct buf x, y;
    buf_init(&x, 0);
    buf_init(&y, 0);
    user_render(a, m, &x);
    user_render(b, m, &y);
    bool same = str_eq(buf_str(&x), buf_str(&y));
    buf_fini(&x);
    buf_fini(&y);
    return same;
}

/* Publishes a record for each member that differs. If none differs, the name is published, because
 * the reply to the administrator waits for a record, and any other one could undo a change from the
 * other side of a network partition.
 *
 * A crash may keep only the first of these records. The user must then not have a right that
 * neither `old` nor `new` has. So new deny rules come before the filters that they restrict, and
 * filters are emptied before their deny rules are replaced.
 *
 * When the last extended rule goes, the filters are stored again in the form that older brokers
 * understand (user_render_stored()). That could undo such a change as well, so it is left out if
 * the cluster is known to have no older broker. */
static enum err
publish_changes(struct conn *c, const struct user *old, const struct user *new, uint64_t ref,
                uint32_t *answers)
{
    const struct user empty = {.id = old->id};
    bool              is_plain_again =
        user_has_extended_rules(old) && !user_has_extended_rules(new) &&
        (!server_has_others(c->server) || server_find_older_member(c->server, RELEASE_0_5_0));
    bool differs[USER_MEMBERS];
    for (int m = 0; m < USER_MEMBERS; m++)
        differs[m] = !is_member_equal(old, new, (enum user_member)m);
    const struct {
        const struct user *user;
        int                member;
        bool               is_needed;
    } steps[] = {
        {new, USER_HASH, differs[USER_HASH]},
        {new, USER_ROLE, new->role < old->role || (old->is_demoted && new->role == old->role)},
        {&empty, USER_PUBLISH, differs[USER_PUBLISH] && differs[USER_DENY_PUBLISH]},
        {&empty, USER_SUBSCRIBE, differs[USER_SUBSCRIBE] && differs[USER_DENY_SUBSCRIBE]},
        {new, USER_DENY_PUBLISH, differs[USER_DENY_PUBLISH]},
        {new, USER_DENY_SUBSCRIBE, differs[USER_DENY_SUBSCRIBE]},
        {new, USER_ROLE, new->role > old->role},
        {new, USER_PUBLISH, differs[USER_PUBLISH] || is_plain_again},
        {new, USER_SUBSCRIBE, differs[USER_SUBSCRIBE] || is_plain_again},
        {new, USER_NAME, user_is_same(old, new)},
    };
    enum err e = ERR_OK;
    for (size_t i = 0; i < sizeof steps / sizeof *steps && e == ERR_OK; i++) {
        if (!steps[i].is_needed)
            continue;
        e = publish_member(c, steps[i].user, steps[i].member, ref);
        *answers += e == ERR_OK;
    }
    return e;
}

/* Removes every user with this name. Both sides of a network partition may have added one. */
static enum err
remove_users_named(struct conn *c, struct str name, uint64_t ref, uint32_t *answers)
{
    const struct users *all = &c->server->access->users;
    size_t              at  = 0;
    enum err            e   = ERR_OK;
    for (const struct user *u; e == ERR_OK && (u = map_next(&all->by_id, &at));)
        if (str_eq(str_of(u->name), name)) {
            e = publish_removal(c, u->id, ref);
            *answers += e == ERR_OK;
        }
    return e;
}

/* Opens a broker that is closed although it has no user "anonymous": by its marker, or by users
 * whose names were lost (gate.h). Removing the id that the marker names also opens the other
 * brokers whose markers name this id. */
static enum err
remove_lost_anonymous(struct conn *c, uint64_t ref, uint32_t *answers)
{
    const struct access *a  = c->server->access;
    size_t               at = 0;
    enum err             e  = ERR_NOTFOUND;
    if (a->gate.closed.is_set) {
        e = publish_removal(c, a->gate.anonymous_id, ref);
        *answers += e == ERR_OK;
    }
    for (const struct user *u;
         (e == ERR_OK || e == ERR_NOTFOUND) && (u = map_next(&a->users.by_id, &at));)
        if (u->is_nameless) {
            e = publish_removal(c, u->id, ref);
            *answers += e == ERR_OK;
        }
    return e;
}

static enum err
remove_anonymous(struct conn *c, uint64_t ref, uint32_t *answers)
{
    struct endpoint from;
    char            address[ENDPOINT_TEXT_BYTES];
    struct str      name = conn_user(c);
    enum err        e    = c->server->access->users.has_anonymous
                               ? remove_users_named(c, STR(USER_ANONYMOUS), ref, answers)
                               : remove_lost_anonymous(c, ref, answers);
    if (e != ERR_OK)
        return e;
    sock_remote(c->sock, &from);
    endpoint_text(&from, address);
    tracef(TRACE_WARN,
           "%.*s%s%s removes the user 'anonymous', which opens every broker of the cluster that "
           "has no require-login. To require a login again, add that user",
           STR_ARG(name.n > 0 ? name : STR("the local administrator")), name.n > 0 ? " at " : "",
           name.n > 0 ? address : "");
    return ERR_OK;
}

static enum err
change_user(struct conn *c, const struct user_change *change, struct user *old, uint64_t ref,
            uint32_t *answers, const char **why)
{
    struct user *new = change->add ? user_new(entropy_u64()) : user_copy(old);
    enum err e       = ERR_INVALID;
    *why             = user_apply_json(new, change->object);
    memset(new->name, 0, sizeof new->name);
    memcpy(new->name, change->name.p, change->name.n);
    if (!*why && new->hash[0] != '\0' && secret_kind_of(str_of(new->hash)) == SECRET_NONE)
        *why = "\"hash\" is no hash of a secret: 'hearsay user' makes it";
    if (!*why)
        *why = user_role_problem(new);
    if (!*why && user_has_extended_rules(new) && !access_has_extended_rules(c->server) &&
        server_broker(c->server) && !broker_may_deny(server_broker(c->server))) {
        *why =
            "a member of the cluster runs an older release, which knows neither deny rules nor "
            "lists of more than 32 filters: upgrade it first, or remove it with 'hearsay forget'";
        e = ERR_REFUSED;
    } else if (!*why && change->add) {
        e = publish_member(c, new, USER_MEMBERS, ref);
        *answers += e == ERR_OK;
    } else if (!*why) {
        e = publish_changes(c, old, new, ref, answers);
    }
    user_drop(new);
    return e;
}

enum err
server_change_user(struct conn *c, const struct user_change *change, uint64_t ref,
                   uint32_t *answers, const char **why)
{
    const struct users *all = &c->server->access->users;
    struct user        *old = users_find(all, change->name);
    *why                    = user_name_problem(change->name);
    if (old && old->lamport == USER_OF_FILE)
        *why = "this user comes from the configuration file: change it in the file of each broker, "
               "and send the brokers SIGHUP";
    if (old && old == all->file_admin)
        *why = "this user comes from admin-password-file: change that file, and restart the broker";
    if (c->server->config->shared_sections && conn_is_anonymous(c) && !conn_is_local(c))
        *why = "with shared-sections, an administrator can make the broker send requests, so users "
               "are not changed without a login: run 'hearsay user' on the broker's machine";
    if (*why)
        return ERR_INVALID;
    /* A newcomer admits only its local administrator, who may be setting up a new cluster. */
    if (!server_has_caught_up(c->server) && gate_state(c->server) != GATE_WAITING) {
        login_wait(c, server_now(c->server));
        return ERR_BUSY;
    }
    if (server_broker(c->server) &&
        !broker_may_restrict(server_broker(c->server), server_now(c->server)))
        return ERR_REFUSED;
    if (change->remove && str_eq(change->name, STR(USER_ANONYMOUS)))
        return remove_anonymous(c, ref, answers);
    if (!change->add && !old)
        return ERR_NOTFOUND;
    if (change->add && old)
        return ERR_STALE;
    if (change->add && all->by_id.count >= USERS_MAX)
        return ERR_LIMIT;
    return change->remove ? remove_users_named(c, change->name, ref, answers)
                          : change_user(c, change, old, ref, answers, why);
}
