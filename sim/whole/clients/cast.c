#include "sim/whole/clients/cast.h"

#include "base/mem.h"

#include <stdio.h>

enum { PREPARE_TRIES = 20, PREPARE_MS = 1000 };

struct action {
    struct world_timer timer;
    void (*act)(void *ctx);
    void          *ctx;
    uint32_t       low_ms, high_ms;
    struct action *next; /* among those of cast_on_stir() */
};

struct cast cast;

static struct action *stirred;

int64_t
cast_now(void)
{
    return (int64_t)world_now_ms();
}

uint32_t
cast_between(uint32_t low, uint32_t high)
{
    return low + (uint32_t)world_random(high - low + 1u);
}

uint32_t
cast_any_broker(void)
{
    uint32_t broker;
    do
        broker = (uint32_t)world_random(WORLD_BROKERS_MAX);
    while (!machine_is_member(broker));
    return broker;
}

uint32_t
cast_other_broker(uint32_t broker)
{
    uint32_t other = cast_any_broker();
    for (uint32_t tries = 0; tries < 2 && other == broker; tries++)
        other = cast_any_broker();
    return other;
}

struct client *
cast_add_client(const char *kind, enum role role)
{
    char name[24];
    snprintf(name, sizeof name, "%s%u", kind, cast.history->clients_count);
    struct client *client = history_add_client(cast.history, name, role);
    if (world_chance(25))
        client->site = cast_any_broker();
    return client;
}

void
cast_init_caller(struct caller *c, const struct client *client, void (*on_answer)(void *ctx),
                 void *ctx)
{
    caller_init(c, client->name, client->site, on_answer, ctx);
    c->secret = cast.secret;
}

void
cast_prepare(const char *request, struct str body)
{
    struct caller *c = mem_new(sizeof *c);
    caller_init(c, "operator", SITE_OUTSIDE, NULL, NULL);
    c->secret = cast.secret;
    for (uint32_t tries = 1;; tries++) {
        caller_request(c, 0, request, body, PREPARE_TRIES * PREPARE_MS);
        if (caller_await(c) / 100 == 2)
            break;
        if (tries == PREPARE_TRIES) {
            world_violation("preparation", "%s got status %d: %s", request, c->status, c->body);
            break;
        }
        world_run_for(PREPARE_MS);
    }
    caller_hang_up(c);
}

static struct action *
new_action(void (*fire)(void *action), void (*act)(void *ctx), void *ctx)
{
    struct action *a = mem_new(sizeof *a);
    *a               = (struct action){.timer = {.fire = fire, .ctx = a}, .act = act, .ctx = ctx};
    return a;
}

static void
act_once(void *action)
{
    struct action a = *(struct action *)action;
    mem_free(action);
    a.act(a.ctx);
}

void
cast_later(uint64_t after_ms, void (*act)(void *ctx), void *ctx)
{
    world_timer_set(&new_action(act_once, act, ctx)->timer, after_ms);
}

static void
act_again(void *action)
{
    struct action *a = action;
    if (cast.phase == PHASE_BUSY)
        a->act(a->ctx);
    if (cast.phase != PHASE_FINISHING)
        world_timer_set(&a->timer, cast_between(a->low_ms, a->high_ms));
}

void
cast_repeat(uint32_t low_ms, uint32_t high_ms, void (*act)(void *ctx), void *ctx)
{
    struct action *a = new_action(act_again, act, ctx);
    a->low_ms        = low_ms;
    a->high_ms       = high_ms;
    world_timer_set(&a->timer, cast_between(low_ms, high_ms));
}

void
cast_on_stir(void (*act)(void *ctx), void *ctx)
{
    struct action *a = new_action(NULL, act, ctx);
    a->next          = stirred;
    stirred          = a;
}

void
cast_stir(void)
{
    for (const struct action *a = stirred; a && cast.phase == PHASE_BUSY; a = a->next)
        a->act(a->ctx);
}
