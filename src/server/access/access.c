/* access.c - logs connections in; rights.c decides what they may then do.
 *
 * A connection holds a reference to its user, and that user's topic filters with %u and %c already
 * replaced. A connection whose `user` is NULL is an anonymous caller of an open broker, and may do
 * everything.
 *
 * A user is immutable, so a change replaces the whole `struct user`. A sweep then finds the
 * connections that still point to the old one and ends them, and their clients log in again.
 *
 * Until the broker has caught up (front/cluster.h), its users may be stale, so logins wait. A
 * waiting connection is not read, and holds only the input that has arrived already. */
#include "server/access/access.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/trace.h"
#include "front/refusal.h"
#include "io/file.h"
#include "server/access/access_private.h"
#include "server/core_access.h"
#include "server/jwt/jwt.h"

#include <stdio.h>
#include <string.h>

/* ---- changes of users ---- */

/* Returns the user for a caller without a login, or NULL if such a caller may do everything. */
static struct user *
find_anonymous(const struct conn *c)
{
    const struct access *a = c->server->access;
    switch (gate_state(a->server)) {
    case GATE_OPEN:
        return c->policy->allows_anonymous ? NULL : a->nobody;
    case GATE_WAITING:
        return a->undecided;
    case GATE_CLOSED:
        break;
    }
    return a->users.has_anonymous && c->policy->allows_anonymous
               ? users_find(&a->users, STR(USER_ANONYMOUS))
               : a->nobody;
}

bool
access_has_users(const struct server *s)
{
    return s->access->users.by_id.count > 0;
}

bool
access_has_extended_rules(const struct server *s)
{
    return s->access->users.extended_count > 0;
}

bool
server_knows_users(const struct server *s)
{
    const struct access *a = s->access;
    return server_has_caught_up(s) && !a->outage && !a->is_incomplete &&
           a->users.nameless_count == 0;
}

void
access_recheck_conns(struct access *a)
{
    a->has_changed = true;
    if (a->sweep.slot == 0)
        loop_timer_set(a->server->loop, &a->sweep,
                       mono_after(server_now(a->server), USERS_SWEEP_MS));
}

static void
on_keys_changed(void *access)
{
    access_recheck_conns(access);
}

static bool
has_jwt_section(const struct config *config)
{
    uint32_t at = 0;
    return config_sections_next(&config->sections, "jwt", &at) != NULL;
}

void
access_load_issuers(struct server *s)
{
    s->access->accepts_tokens = has_jwt_section(s->config);
    issuers_load(&s->access->issuers, &s->config->sections);
}

void
access_on_options(struct server *s)
{
    access_load_issuers(s);
    access_recheck_conns(s->access);
    gate_review(s);
}

/* Returns true if the connection has logged in as a user whom operators-only keeps out. */
static bool
lacks_required_role(const struct conn *c)
{
    return !conn_is_anonymous(c) && c->policy->is_for_operators && c->user->role == ROLE_NONE;
}

static bool
is_outdated(const struct access *a, const struct conn *c)
{
    if (a->outage || lacks_required_role(c))
        return true;
    if (c->token)
        return token_is_outdated(a->server, c->token);
    if (conn_is_anonymous(c))
        return c->user != find_anonymous(c);
    return c->user != a->local && users_find(&a->users, str_of(c->user->name)) != c->user;
}

/* Checks a limited number of connections, so that no turn of the loop takes long. If users change
 * during a sweep, another sweep follows. */
static void
on_sweep(void *ctx)
{
    struct access *a = ctx;
    struct server *s = a->server;
    struct conn   *c = NULL;
    if (a->sweep_index == 0)
        a->has_changed = false;
    for (uint32_t n = 0; n < USERS_SWEEP_CONNS && (c = pool_next(&s->conns.pool, &a->sweep_index));
         n++)
        if (conn_is_undecided(c)) { /* nothing was served yet, so it may stay */
            access_set_anonymous(c);
        } else if (c->front && c->front->ousted && !conn_is_closing(c) && is_outdated(a, c)) {
            struct trace_about before = conn_about(c, 0);
            c->front->ousted(c);
            trace_about(before);
        }
    if (!c)
        a->sweep_index = 0;
    if (c || a->has_changed)
        loop_timer_set(s->loop, &a->sweep, mono_after(server_now(s), c ? 1 : USERS_SWEEP_MS));
}

/* ---- logins ---- */

static void
set_user(struct conn *c, struct user *u, struct str client)
{
    if (c->user == u && client.n == 0)
        return;
    struct filters *may[USER_LISTS] = {0};
    if (u) {
        user_keep(u);
        for (int i = 0; i < USER_LISTS; i++)
            may[i] = user_filters(u, (enum user_list)i, client);
    }
    access_drop_user(c);
    c->program.row = NULL;
    c->user        = u;
    for (int i = 0; i < USER_LISTS; i++)
        c->may[i] = may[i];
    LIST_EACH(at, &c->subs) /* the previous user's rights no longer apply */
    {
        LIST_OF(at, struct sub, in_conn)->is_checked = true;
    }
}

void
access_drop_user(struct conn *c)
{
    user_drop(c->user);
    token_free(c->server, c->token);
    c->user  = NULL;
    c->token = NULL;
    for (int i = 0; i < USER_LISTS; i++) {
        blob_drop(c->may[i]);
        c->may[i] = NULL;
    }
}

/* Only the log says whether the user exists; the client must not learn that. */
static enum err
refuse_login(struct conn *c, const struct login *l, uint64_t who)
{
    struct access       *a = c->server->access;
    const struct refusal r = {.kind       = REFUSAL_LOGIN,
                              .code       = "login_refused",
                              .client     = l->client,
                              .user       = l->user,
                              .is_warning = true};
    const char *why = "there is no such user; correct the login in the client, or add the user "
                      "with 'hearsay user add'";
    if (str_eq(l->user, STR(USER_ANONYMOUS)))
        why = "this name stands for callers without a login; remove the login from the client, or "
              "give it a user";
    else if (users_find(&a->users, l->user))
        why = "the password is wrong or missing; correct it in the client, or set a new one with "
              "'hearsay user set'";
    conn_report_refusal(c, &r, "%s (%u in a row)", why,
                        failures_add(&a->failures, who, server_now(a->server)));
    return ERR_REFUSED;
}

/* A generated secret cannot be guessed. A client that presents one therefore skips the delay after
 * failed logins, which other clients at the same address may have caused. */
static bool
has_generated_secret(const struct user *u, struct str secret)
{
    struct str hash = str_of(u->hash);
    return str_starts(hash, STR("sha256:")) && secret_matches(hash, secret);
}

static enum err
log_in(struct conn *c, const struct login *l, struct user *u, uint64_t who)
{
    struct access *a = c->server->access;
    struct mono    until;
    bool           is_verified = u && has_generated_secret(u, l->secret);
    if (!is_verified && !failures_may_try(&a->failures, who, server_now(a->server), &until)) {
        if (conn_pending_login(c)->ends.ms == 0)
            c->login->ends = mono_after(server_now(a->server), FAILURES_WAIT_MS);
        login_wait(c, until);
        return ERR_BUSY;
    }
    if (c->login)
        c->login->ends.ms = 0;
    enum err e = is_verified ? ERR_OK : u ? login_check(c, u, l->secret) : ERR_REFUSED;
    if (e == ERR_BUSY)
        return e;
    if (e != ERR_OK)
        return refuse_login(c, l, who);
    failures_clear(&a->failures, who);
    set_user(c, u, l->client);
    return ERR_OK;
}

static struct user *
find_by_secret(struct access *a, struct str secret)
{
    char hash[SECRET_HASH_BYTES];
    secret_digest(secret, hash);
    return secret_matches(str_of(a->local->hash), secret)
               ? a->local
               : users_find_hash(&a->users, str_of(hash));
}

/* Returns the user that a name in the client's certificate identifies, or NULL. Such a client needs
 * no secret. If the client has also claimed a user name, only that name counts. */
static struct user *
find_by_certificate(const struct conn *c, struct str claimed)
{
    struct user *u = NULL;
    struct buf   name;
    if (!server_trusts_client(c) || !c->policy->has_certificate_login)
        return NULL;
    buf_init(&name, 0);
    for (uint32_t i = 0; !u && sock_client_name(c->sock, i, &name); i++) {
        if (claimed.n == 0 || str_eq(claimed, buf_str(&name)))
            u = users_find(&c->server->access->users, buf_str(&name));
        buf_reset(&name);
    }
    buf_fini(&name);
    return u && strcmp(u->name, USER_ANONYMOUS) != 0 ? u : NULL;
}

/* A fast hash is enough here. A different text with the same hash would only keep the user that
 * this connection has already, and so would gain nothing. */
static uint64_t
hash_credentials(struct str said)
{
    return said.n > 0 ? hash64(said) | 1 : 0;
}

bool
conn_has_login_text(const struct conn *c, struct str said)
{
    return c->login_hash != 0 && c->login_hash == hash_credentials(said) &&
           !is_outdated(c->server->access, c);
}

/* While the gate is waiting, a request is held back at first, and refused once the broker has run
 * for GATE_HOLD_MS. */
static enum err
defer_login(struct conn *c)
{
    struct mono now = server_now(c->server);
    if (mono_since(now, c->server->facts.started) >= GATE_HOLD_MS)
        return ERR_UNAVAILABLE;
    login_wait(c, now);
    return ERR_BUSY;
}

/* Returns true if the login has to wait, because the broker's users may be stale.
 *
 * With unreachable peers, that takes 10 s. Two kinds of requests wait only briefly, which is enough
 * to hear from a peer that is running: those that monitor the broker, and those that an open broker
 * serves without looking at any user. */
static bool
must_wait_for_users(const struct server *s, const struct login *l)
{
    bool names_user = (l->user.n > 0 || l->secret.n > 0) && access_has_users(s);
    if (!server_broker(s) || l->is_for_monitoring || (server_is_open(s) && !names_user))
        return lifecycle_expects_records_soon(s);
    return true;
}

/* Holds a login back while the broker has not caught up. Returns OK if it may be checked now. */
static enum err
hold_early_login(struct conn *c, const struct login *l)
{
    struct server *s = c->server;
    if (l->user.n == 0 && secret_matches(str_of(s->access->local->hash), l->secret))
        return ERR_OK; /* the secret of the local administrator is new at each start */
    if (gate_state(s) == GATE_WAITING)
        return defer_login(c);
    if (!must_wait_for_users(s, l))
        return ERR_OK;
    login_wait(c, server_now(s));
    return ERR_BUSY;
}

const char *
server_login_obstacle(const struct server *s)
{
    return s->access->outage ? s->access->outage : ACCESS_NEWCOMER_TEXT;
}

bool
conn_is_undecided(const struct conn *c)
{
    return c->is_early;
}

enum err
conn_decide(struct conn *c)
{
    if (c->server->access->outage)
        return ERR_UNAVAILABLE;
    if (!conn_is_undecided(c))
        return ERR_OK;
    enum err e = server_has_caught_up(c->server) ? ERR_OK : hold_early_login(c, &(struct login){0});
    if (e == ERR_OK) {
        c->is_early = false;
        access_set_anonymous(c);
    }
    return e;
}

/* Serves a listener with tls-client-identity, at which the client's user name and password play no
 * part.  Such a listener is for devices, and whoever may name a device must not be able to make an
 * administrator.  So a user with a role counts as unknown here. */
static enum err
log_in_by_common_name(struct conn *c, struct str client)
{
    struct buf text;
    buf_init(&text, 0);
    bool has_name = server_trusts_client(c) && sock_client_name(c->sock, 0, &text) && text.n > 0;
    struct str   name = has_name ? buf_str(&text) : STR("");
    struct user *u =
        str_eq(name, STR(USER_ANONYMOUS)) ? NULL : users_find(&c->server->access->users, name);
    const char *why =
        "no user has the common name of the client's certificate; add one with 'hearsay user add'";
    if (u && u->role != ROLE_NONE) {
        u   = NULL;
        why = "tls-client-identity logs in no user with a role; use another port, or a certificate "
              "with another name";
    }
    bool is_admitted = has_name && (u || c->policy->allows_anonymous);
    if (is_admitted)
        set_user(c, u ? u : find_anonymous(c), client);
    else
        conn_report_refusal(c,
                            &(struct refusal){.kind       = REFUSAL_LOGIN,
                                              .code       = "login_refused",
                                              .is_warning = true,
                                              .client     = client,
                                              .user       = name},
                            "%s", why);
    buf_fini(&text);
    return is_admitted ? ERR_OK : ERR_REFUSED;
}

static enum err
log_in_with_token(struct conn *c, const struct login *l)
{
    struct token_login *token;
    enum err            e = token_check(c, l, &token);
    if (e != ERR_OK)
        return e;
    set_user(c, token->user, l->client);
    c->token      = token;
    c->login_hash = hash_credentials(l->text);
    return ERR_OK;
}

static enum err
check_login(struct conn *c, const struct login *l)
{
    struct access  *a         = c->server->access;
    struct str      anonymous = STR(USER_ANONYMOUS);
    bool            is_named  = l->user.n > 0 && !str_eq(l->user, anonymous);
    struct user    *u         = NULL;
    struct endpoint from;
    enum gate_state gate = gate_state(c->server);
    if (c->policy->has_certificate_identity)
        return log_in_by_common_name(c, l->client);
    if (a->accepts_tokens && jwt_is_token(l->secret))
        return log_in_with_token(c, l);
    if (l->secret.n == 0 && (u = find_by_certificate(c, l->user))) {
        set_user(c, u, l->client);
        return ERR_OK;
    }
    if (is_named)
        u = users_find(&a->users, l->user);
    else if (l->user.n == 0 && l->secret.n > 0)
        u = find_by_secret(a, l->secret);
    /* Only the main port takes the name "anonymous" for no login. */
    bool has_login  = l->user.n > 0 ? is_named || c->policy->section : l->secret.n > 0;
    bool is_unknown = !u && has_login;
    bool may_be_anonymous =
        c->policy->allows_anonymous && (gate == GATE_OPEN || c->policy->ignores_unknown_logins);
    if (u || (is_unknown && !may_be_anonymous)) {
        sock_remote(c->sock, &from);
        enum err e    = log_in(c, l, u, failures_key(from.ip, from.family == 6, l->user));
        c->login_hash = e == ERR_OK ? hash_credentials(l->text) : 0;
        return e;
    }
    set_user(c, find_anonymous(c), l->client);
    return ERR_OK;
}

static enum err
refuse_user_without_role(struct conn *c, struct str client)
{
    conn_report_refusal(c,
                        &(struct refusal){.kind       = REFUSAL_LOGIN,
                                          .code       = "login_refused",
                                          .is_warning = true,
                                          .client     = client,
                                          .user       = conn_user(c)},
                        "this port is only for administrators and monitors; connect to another "
                        "listener, or set operators-only = no");
    access_set_anonymous(c);
    c->login_hash = 0;
    return ERR_REFUSED;
}

enum err
conn_login(struct conn *c, const struct login *l)
{
    bool is_current = server_has_caught_up(c->server);
    c->login_hash   = 0;
    if (c->server->access->outage && !l->is_for_monitoring)
        return ERR_UNAVAILABLE;
    /* The text is the same for a wrong password, so that this port confirms none. */
    if (c->policy->is_for_operators && l->why)
        *l->why = "the login is wrong, or its user has no role: this port is only for "
                  "administrators and monitors, so other users need another port, such as 1883";
    enum err e = is_current ? ERR_OK : hold_early_login(c, l);
    if (e == ERR_OK)
        e = check_login(c, l);
    if (e == ERR_OK && lacks_required_role(c))
        e = refuse_user_without_role(c, l->client);
    if (e == ERR_OK)
        c->is_early = false;
    if (!is_current) /* the next request with these credentials may have to wait */
        c->login_hash = 0;
    return e;
}

struct str
conn_user(const struct conn *c)
{
    return c->user ? str_of(c->user->name) : STR("");
}

bool
conn_is_anonymous(const struct conn *c)
{
    return !c->user || c->user == c->server->access->nobody ||
           c->user == c->server->access->undecided || strcmp(c->user->name, USER_ANONYMOUS) == 0;
}

uint64_t
access_user_id(const struct conn *c)
{
    return conn_is_anonymous(c) ? 0 : c->user->id;
}

bool
conn_is_stranger(const struct conn *c)
{
    return c->user && c->user->role == ROLE_NONE && !c->may[MAY_PUBLISH] && !c->may[MAY_SUBSCRIBE];
}

bool
conn_is_login_required(const struct conn *c)
{
    const struct user *u = find_anonymous(c);
    return u && u != c->server->access->undecided && u->role == ROLE_NONE && !u->may[MAY_PUBLISH] &&
           !u->may[MAY_SUBSCRIBE];
}

void
access_set_anonymous(struct conn *c)
{
    set_user(c, find_anonymous(c), STR(""));
}

/* ---- start and stop ---- */

#define LOCAL_FILE "local-admin"

/* Writes the port and a new secret for the local administrator to LOCAL_FILE, at each start. The
 * secret gives no new power: a person who can read this file can also change broker.db. */
static void
write_local_admin_file(struct server *s)
{
    char secret[SECRET_TEXT_BYTES], path[sizeof s->data_dir + sizeof "/" LOCAL_FILE], text[64];
    secret_make(secret, s->access->local->hash);
    snprintf(path, sizeof path, "%s/" LOCAL_FILE, s->data_dir);
    int n = snprintf(text, sizeof text, "%u %s\n", s->config->port, secret);
    if (file_put_private(path, (struct str){(const uint8_t *)text, (size_t)n}) != ERR_OK)
        tracef(TRACE_WARN,
               "%s cannot be written: 'hearsay user --data' will not work. Check the disk and the "
               "permissions of the data folder",
               path);
}

void
access_open(struct server *s)
{
    access_load_users(s);
    write_local_admin_file(s);
}

struct access *
access_new(struct server *s)
{
    struct access *a = mem_new(sizeof *a);
    a->server        = s;
    a->local         = user_new(0);
    a->local->role   = ROLE_ADMIN;
    a->nobody        = user_new(0);
    a->undecided     = user_new(0);
    a->sweep         = (struct loop_timer){.fire = on_sweep, .ctx = a};

    a->issuers = (struct issuers){
        .loop            = s->loop,
        .data_dir        = s->data_dir,
        .on_keys_changed = on_keys_changed,
        .ctx             = a,
    };
    a->accepts_tokens = has_jwt_section(s->config);
    buf_init(&a->gate.open_warning, 0);
    users_init(&a->users);
    logins_init(a);
    return a;
}

void
access_stop(struct access *a)
{
    logins_fini(a);
    issuers_close(&a->issuers);
}

void
access_free(struct access *a)
{
    users_fini(&a->users);
    user_drop(a->local);
    user_drop(a->nobody);
    user_drop(a->undecided);
    user_updates_free(a->unread);
    buf_fini(&a->gate.open_warning);
    mem_free(a);
}
