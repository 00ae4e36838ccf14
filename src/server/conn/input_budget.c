/* input_budget.c - limits the memory taken by requests that are incomplete or waiting.
 *
 * Many clients that each send half of a large message could exhaust the memory. Pausing all of them
 * would be a deadlock, because a request frees its memory only when it is complete.
 *
 * While the buffered input of all clients is within its budget, no client is paused. Above
 * that limit, the connections with more than INPUT_SMALL_BYTES of input take turns: the server
 * reads from one of them, and the others wait in the order in which they were paused. So every
 * request is completed eventually. A client that does not finish within INPUT_TURN_S, or sends
 * nothing for INPUT_SILENCE_S of its turn, is closed if memory is still short. Clients with small
 * requests are never affected. */
#include "server/server_private.h"

#include "front/refusal.h"

enum {
    INPUT_SMALL_BYTES = 1 << 20,
    INPUT_TURN_S      = 30,
    INPUT_SILENCE_S   = 5,
};

#define WAITING(node) LIST_OF(node, struct conn, input_wait)

static bool
is_large(const struct conn *c)
{
    return c->input > INPUT_SMALL_BYTES;
}

static bool
is_over_budget(const struct server *s)
{
    return s->conns.input > s->memory.input_bytes;
}

static void
await_next_second(struct server *s)
{
    loop_timer_set(s->loop, &s->conns.input_end, mono_after(server_now(s), 1000));
}

static void
begin_turn(struct server *s, struct conn *c)
{
    s->conns.input_turn   = c;
    s->conns.input_turn_s = s->conns.input_silence_s = 0;
    await_next_second(s);
}

static void
end_turn(struct server *s)
{
    s->conns.input_turn = NULL;
    loop_timer_stop(s->loop, &s->conns.input_end);
}

/* Resumes the first waiting connection, if memory is available again or no connection has the
 * turn. */
static void
resume_next_conn(struct server *s)
{
    if (list_is_empty(&s->conns.input_waits) || (is_over_budget(s) && s->conns.input_turn))
        return;
    struct conn *c = WAITING(s->conns.input_waits.next);
    list_remove(&c->input_wait);
    if (is_over_budget(s))
        begin_turn(s, c);
    conn_brake(c, BRAKE_INPUT, false);
}

static void
on_second_of_turn(void *ctx)
{
    struct server *s = ctx;
    struct conn   *c = s->conns.input_turn;
    if (c->brakes != 0) { /* the server has paused it, so the client is not to blame */
        begin_turn(s, c);
        return;
    }
    s->conns.input_turn_s++;
    s->conns.input_silence_s++;
    if (s->conns.input_turn_s < INPUT_TURN_S && s->conns.input_silence_s < INPUT_SILENCE_S) {
        await_next_second(s);
        return;
    }
    end_turn(s);
    if (is_over_budget(s)) {
        conn_report_refusal(
            c, &(struct refusal){.kind = REFUSAL_CLOSED, .code = "too_slow", .is_warning = true},
            "it sends a large request too slowly, and others wait for the memory that it takes; "
            "check the client and its network");
        conn_close(c);
    }
    resume_next_conn(s);
}

void
input_init(struct server *s)
{
    list_init(&s->conns.input_waits);
    s->conns.input_end = (struct loop_timer){.fire = on_second_of_turn, .ctx = s};
}

void
input_count(struct conn *c, size_t bytes)
{
    struct server *s = c->server;
    if (bytes == c->input)
        return;
    s->conns.input += bytes - c->input;
    c->input = bytes;
    if (s->conns.input_turn == c)
        s->conns.input_silence_s = 0;
    if (is_large(c) && is_over_budget(s) && s->conns.input_turn != c) {
        if (!s->conns.input_turn) {
            begin_turn(s, c);
        } else if (list_is_empty(&c->input_wait)) {
            list_push_back(&s->conns.input_waits, &c->input_wait);
            conn_brake(c, BRAKE_INPUT, true);
        }
        return;
    }
    if (s->conns.input_turn == c && !is_large(c))
        end_turn(s);
    resume_next_conn(s);
}

void
input_forget(struct conn *c)
{
    list_remove(&c->input_wait);
    if (c->server->conns.input_turn == c)
        end_turn(c->server);
    c->server->conns.input -= c->input;
    c->input = 0;
    resume_next_conn(c->server);
}

bool
conn_waits_for_memory(const struct conn *c)
{
    return c->brakes & BRAKE_INPUT;
}
