/* conn_stranger.c - ends connections that do not log in; see front/stranger.h.
 *
 * The time limit has a timer of its own, because fronts move the connection's deadline with each
 * request.  A login that arrived in time may still be waiting when the timer fires: for a slow
 * password hash, after wrong guesses, or for the users of the cluster.  The server then lets this
 * one login finish, and ends the connection if it fails. */
#include "front/stranger.h"

#include "base/mem.h"
#include "base/trace.h"
#include "front/access.h"
#include "front/refusal.h"
#include "server/access/access.h"

enum {
    /* A front that has a deadline for the same moment goes first, since it can give a reason. */
    LOGIN_MS   = CLIENT_HEAD_MS + 250,
    RECHECK_MS = 1000,
};

bool
conn_needs_login(const struct conn *c)
{
    return conn_is_stranger(c) && conn_is_anonymous(c);
}

/* A proxy may send a request without a login behind a user's request that is still running. */
static bool
owes_answer(const struct conn *c)
{
    return c->front->owes_answer && c->front->owes_answer(c);
}

static void
end_stranger(struct conn *c)
{
    /* An HTTP client may just be idle, and each of its refused requests was reported. */
    if (c->front == &front_http)
        tracef(TRACE_DEBUG, "%s: the client did not log in within %d s", c->front->name,
               CLIENT_HEAD_MS / 1000);
    else
        conn_report_closing(c, "login_required",
                            conn_is_at_operators_port(c)
                                ? OPERATORS_PORT_NO_LOGIN
                                : "the client has not logged in within 10 s; give it the name and "
                                  "password of a user");
    conn_finish(c);
}

static void
on_login_deadline(void *ctx)
{
    struct conn *c = ctx;
    if (conn_is_closing(c) || c->front == &front_peer || !conn_needs_login(c))
        return;
    if (c->is_logging_in || owes_answer(c)) {
        c->is_login_overdue = true;
        loop_timer_set(c->server->loop, &c->login->deadline,
                       mono_after(server_now(c->server), RECHECK_MS));
        return;
    }
    struct trace_about before = conn_about(c, 0);
    end_stranger(c);
    trace_about(before);
}

struct pending_login *
conn_pending_login(struct conn *c)
{
    if (!c->login) {
        c->login           = mem_new(sizeof *c->login);
        c->login->conn     = c;
        c->login->deadline = (struct loop_timer){.fire = on_login_deadline, .ctx = c};
        list_init(&c->login->wait);
    }
    return c->login;
}

void
conn_free_pending_login(struct conn *c)
{
    if (!c->login)
        return;
    loop_timer_stop(c->server->loop, &c->login->deadline);
    list_remove(&c->login->wait);
    mem_free(c->login);
    c->login = NULL;
}

void
conn_watch_login(struct conn *c)
{
    struct server *s = c->server;
    if (!conn_needs_login(c) || c->front == &front_peer) {
        if (c->login && list_is_empty(&c->login->wait) && c->login->ends.ms == 0)
            conn_free_pending_login(c);
        else if (c->login)
            loop_timer_stop(s->loop, &c->login->deadline);
        c->is_login_overdue = false;
        return;
    }
    struct pending_login *login = conn_pending_login(c);
    c->is_logging_in            = !list_is_empty(&login->wait);
    if (login->deadline.slot == 0)
        loop_timer_set(s->loop, &login->deadline, mono_after(server_now(s), LOGIN_MS));
    /* Output means that the overdue login was refused.  The next one must not buy more time. */
    if (c->is_login_overdue && sock_pending_bytes(c->sock) > 0 && !conn_is_closing(c) &&
        !owes_answer(c))
        end_stranger(c);
}

void
conn_log_out(struct conn *c)
{
    c->login_hash = 0;
    access_set_anonymous(c);
    conn_watch_login(c);
}
