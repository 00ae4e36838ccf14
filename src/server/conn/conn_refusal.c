/* conn_refusal.c - implements front/refusal.h: adds who the client is to each refusal. */
#include "front/refusal.h"

#include "front/access.h"
#include "server/conn/refusal_log.h"
#include "server/server_private.h"

#include <stdio.h>

enum { TICK_MS = 1000, TEXT_BYTES = 512 };

static_assert((int)ADDRESS_TEXT_BYTES == (int)ENDPOINT_TEXT_BYTES, "an address fits");

void
conn_address(struct conn *c, char text[ADDRESS_TEXT_BYTES])
{
    struct endpoint from;
    sock_remote(c->sock, &from);
    if (from.family != 0)
        c->last_remote = from;
    if (c->last_remote.family != 0)
        endpoint_text(&c->last_remote, text);
    else
        snprintf(text, ADDRESS_TEXT_BYTES, "unknown");
}

void
conn_set_end_code(struct conn *c, const char *code)
{
    if (!c->end_code)
        c->end_code = code;
}

const char *
conn_end_code(const struct conn *c)
{
    return c->end_code;
}

static void
on_tick(void *ctx)
{
    struct server *s = ctx;
    if (refusal_log_tick(s->conns.refusals, server_now(s)))
        server_timer(s, &s->conns.refusals_timer, mono_after(server_now(s), TICK_MS));
}

void
conn_report_refusal(struct conn *c, const struct refusal *r, const char *format, ...)
{
    struct server *s      = c->server;
    bool           is_end = r->kind == REFUSAL_CLOSED || r->kind == REFUSAL_LOST;
    char           address[ADDRESS_TEXT_BYTES], text[TEXT_BYTES];
    va_list        args;
    if (is_end && c->end_code)
        return;
    if (is_end || r->kind == REFUSAL_CONNECTION)
        conn_set_end_code(c, r->code);
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    conn_address(c, address);
    struct refusal_report report = {
        *r, address, text, server_now(s), server_wall(s), sock_listener_port(c->sock)};
    if (r->client.n == 0 && c->front && c->front->client_id)
        report.what.client = c->front->client_id(c);
    if (r->user.n == 0 && r->kind != REFUSAL_LOGIN && !conn_is_anonymous(c))
        report.what.user = conn_user(c);

    struct trace_about before = conn_about(c, 0);
    if (before.conn == c->number) /* keep the number of the request */
        trace_about(before);
    refusal_log_add(s->conns.refusals, &report);
    trace_about(before);
    if (s->conns.refusals_timer.slot == 0) {
        s->conns.refusals_timer = (struct loop_timer){.fire = on_tick, .ctx = s};
        server_timer(s, &s->conns.refusals_timer, mono_after(report.now, TICK_MS));
    }
}

const struct kept_refusal *
server_earlier_refusal(const struct server *s, const struct kept_refusal *later)
{
    return refusal_log_earlier(s->conns.refusals, later);
}
