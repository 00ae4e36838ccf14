/* line.c - the connections of clients. */
#include "sim/whole/world_private.h"

#include "base/mem.h"
#include "sim/whole/os/tcp.h"

#include <errno.h>
#include <sys/epoll.h>

struct line {
    struct tcp               *tcp;
    const struct line_events *events;
    void                     *ctx;
    struct world_timer        report; /* calls the events, so that no other call does */
    struct buf                held;   /* bytes for the broker */
    bool                      is_open, is_reading, holds_output, holds_input;
    bool                      is_shut_down;
    bool                      is_reporting, is_released;
};

static void
free_line(struct line *l)
{
    world_timer_stop(&l->report);
    l->is_released = true;
    if (l->is_reporting)
        return;
    buf_fini(&l->held);
    mem_free(l);
}

static enum line_end
reason_of_end(const struct tcp *t)
{
    if (t->has_ended)
        return LINE_ENDED;
    if (t->error == ECONNREFUSED)
        return LINE_REFUSED;
    return t->error == ETIMEDOUT ? LINE_TIMED_OUT : LINE_RESET;
}

static bool
is_listening(const struct line *l)
{
    return !l->is_released && l->is_reading && !l->holds_input;
}

static void
report_events(void *ctx)
{
    static struct buf copy; /* the client may close the socket while it reads these bytes */
    struct line      *l = ctx;
    struct tcp       *t = l->tcp;
    l->is_reporting     = true;
    if (!l->is_open && t->send_limit > 0) {
        l->is_open = true;
        if (l->events->opened)
            l->events->opened(l->ctx);
    }
    if (is_listening(l) && t->in.n > 0) {
        if (copy.limit == 0)
            buf_init(&copy, 0);
        buf_reset(&copy);
        CHECK(buf_add(&copy, buf_str(&t->in)) == ERR_OK);
        tcp_consume(t, copy.n);
        l->events->bytes(l->ctx, buf_str(&copy));
    }
    if ((is_listening(l) || (!l->is_open && !l->is_released)) &&
        (t->has_ended || t->state == TCP_IS_GONE)) {
        line_close(l);
        l->events->closed(l->ctx, reason_of_end(t));
    }
    l->is_reporting = false;
    if (l->is_released)
        free_line(l);
}

static void
on_change(void *owner, uint32_t events)
{
    struct line *l = owner;
    if (l->report.slot == 0 && (!l->is_open || events & EPOLLIN))
        world_timer_set_us(&l->report, 0);
}

struct line *
line_open(uint32_t site, uint32_t broker, const struct line_events *events, void *ctx)
{
    struct line *l    = mem_new(sizeof *l);
    l->tcp            = tcp_new(site, NULL);
    l->tcp->on_change = on_change;
    l->tcp->owner     = l;
    l->events         = events;
    l->ctx            = ctx;
    l->report         = (struct world_timer){.fire = report_events, .ctx = l};
    l->is_reading     = true;
    buf_init(&l->held, 0);
    /* After a swap of addresses, the client would otherwise be wrong about its broker. */
    l->tcp->wanted = os_machine(broker);
    tcp_connect(l->tcp, (struct tcp_address){os_machine(broker)->address, WORLD_PORT});
    return l;
}

void
line_send(struct line *l, struct str bytes)
{
    if (l->holds_output)
        CHECK(buf_add(&l->held, bytes) == ERR_OK);
    else
        tcp_write(l->tcp, bytes);
}

size_t
line_unsent_bytes(const struct line *l)
{
    return l->held.n + l->tcp->out.n;
}

void
line_set_reading(struct line *l, bool is_reading)
{
    l->is_reading = is_reading;
    on_change(l, EPOLLIN);
}

void
line_shutdown(struct line *l)
{
    l->is_shut_down = true;
    if (!l->holds_output)
        tcp_shut_down(l->tcp);
}

void
line_hold(struct line *l, bool to_broker, bool to_client)
{
    l->holds_output = to_broker;
    l->holds_input  = to_client;
    on_change(l, EPOLLIN);
    if (to_broker)
        return;
    if (l->held.n > 0)
        tcp_write(l->tcp, buf_str(&l->held));
    buf_reset(&l->held);
    if (l->is_shut_down)
        tcp_shut_down(l->tcp);
}

void
line_close(struct line *l)
{
    line_hold(l, false, false);
    tcp_close(l->tcp);
    free_line(l);
}

void
line_reset(struct line *l)
{
    tcp_reset(l->tcp);
    free_line(l);
}

void
line_vanish(struct line *l)
{
    tcp_vanish(l->tcp);
    free_line(l);
}
