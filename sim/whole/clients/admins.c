/* Administrators who add and remove users, and users who try to log in before and afterwards. */
#include "sim/whole/clients/agent.h"

#include "base/mem.h"
#include "sim/whole/clients/inspect.h"

#include <stdio.h>

enum { ANSWER_MS = 6000, TRIES = 6 };

/* The life of one account: it is added, used, removed, and used again. */
struct life {
    struct account *account;
    struct caller   admin, user;
    char            secret[64];
    bool            is_admin;
    uint32_t        tries_left;
};

/* Waits at one broker, and logs in as the user who was removed last as soon as the broker is back.
 */
struct intruder {
    struct caller      caller;
    uint32_t           broker;
    const struct life *life;
};

static const struct life *last_removed;

/* An administrator adds another one, and any other user publishes. */
static void
use_account(struct caller *c, const struct life *life, uint32_t broker)
{
    static uint32_t count;
    char            request[64];
    c->secret = life->secret;
    snprintf(request, sizeof request,
             life->is_admin ? "POST /users/deputy%u" : "POST /topics/probe/%u", count++);
    caller_request(c, broker, request, STR("{\"add\":true,\"role\":\"admin\"}"), ANSWER_MS);
}

static void
note_login(const struct caller *c, const struct life *life)
{
    if (c->status / 100 == 2 || c->status == 401 || c->status == 403)
        history_add_login(cast.history,
                          (struct login){life->account, c->broker, (int64_t)c->sent_ms, cast_now(),
                                         c->status / 100 == 2});
}

/* ---- users ---- */

static void
try_login(void *ctx)
{
    struct life *life = ctx;
    if (life->tries_left-- > 0 && cast.phase == PHASE_BUSY)
        use_account(&life->user, life, cast_any_broker());
    else
        caller_hang_up(&life->user);
}

static void
on_tried(void *ctx)
{
    struct life *life = ctx;
    note_login(&life->user, life);
    cast_later(cast_between(300, 3000), try_login, life);
}

static void
stay_away(struct agent *a, const struct connection *c)
{
    (void)c;
    a->client->stays = false;
}

static void
connect_once(struct agent *a)
{
    a->client->stays = false;
}

static void
connect_user(void *ctx)
{
    struct life  *life = ctx;
    struct agent *a    = agent_new("guest", ROLE_USER);
    a->client->account = life->account;
    a->user            = life->account->name;
    a->secret          = life->secret;
    a->keeps_session   = false;
    a->on_accepted     = connect_once;
    a->on_ended        = stay_away;
}

/* ---- administrators ---- */

static void
remove_user(void *ctx)
{
    struct life *life = ctx;
    char         request[64];
    if (cast.phase != PHASE_BUSY)
        return;
    if (life->account->removal_sent_at == NEVER)
        life->account->removal_sent_at = cast_now();
    snprintf(request, sizeof request, "DELETE /users/%s", life->account->name);
    caller_request(&life->admin, cast_any_broker(), request, STR(""), ANSWER_MS);
}

static void
on_changed(void *ctx)
{
    struct life    *life    = ctx;
    struct account *account = life->account;
    bool            is_done = life->admin.status == 200;
    caller_hang_up(&life->admin);
    if (account->added_at == NEVER && is_done) {
        account->added_at = cast_now();
        account->added_by = life->admin.broker;
        cast_later(cast_between(0, 2000), try_login, life);
        if (world_chance(40))
            cast_later(1200, connect_user, life);
        if (world_chance(85))
            cast_later(cast_between(1500, 6000), remove_user, life);
    } else if (is_done) {
        account->removed_at = cast_now();
        account->removed_by = life->admin.broker;
        last_removed        = life;
    } else if (account->added_at != NEVER) {
        cast_later(200, remove_user, life);
    }
}

static void
add_user(void *unused)
{
    struct life *life = mem_new(sizeof *life);
    char         name[24], request[64];
    struct buf   body;
    (void)unused;
    snprintf(name, sizeof name, "user%u", cast.history->accounts_count);
    snprintf(life->secret, sizeof life->secret, "secret-of-%s-0123456789abcdef", name);
    life->account    = history_add_account(cast.history, name);
    life->is_admin   = world_chance(50);
    life->tries_left = TRIES;
    caller_init(&life->user, name, SITE_OUTSIDE, on_tried, life);
    caller_init(&life->admin, cast.user, SITE_OUTSIDE, on_changed, life);
    life->admin.secret = cast.secret;

    buf_init(&body, 0);
    inspect_write_user(&body, life->secret,
                       life->is_admin ? "\"role\":\"admin\"" : "\"publish\":[\"probe/#\"]");
    snprintf(request, sizeof request, "POST /users/%s", name);
    caller_request(&life->admin, cast_any_broker(), request, buf_str(&body), ANSWER_MS);
    buf_fini(&body);
}

/* ---- intruders ---- */

static void
intrude(void *ctx)
{
    struct intruder *i = ctx;
    if (cast.phase == PHASE_FINISHING)
        return;
    i->life = last_removed;
    if (i->life)
        use_account(&i->caller, i->life, i->broker);
    else
        cast_later(500, intrude, i);
}

static void
on_intruded(void *ctx)
{
    struct intruder *i = ctx;
    note_login(&i->caller, i->life);
    cast_later(i->caller.status == STATUS_NOT_SENT ? 2 : 700, intrude, i);
}

void
troupe_logins(void)
{
    cast_repeat(300, 2500, add_user, NULL);
    for (uint32_t broker = 0; broker < cast.plan->world.brokers; broker++) {
        struct intruder *i = mem_new(sizeof *i);
        i->broker          = broker;
        caller_init(&i->caller, "intruder", SITE_OUTSIDE, on_intruded, i);
        intrude(i);
    }
}
