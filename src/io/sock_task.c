/* sock_task.c - hands a sock's reads and sends to a connection thread (threads.h).
 *
 * While a sock's task is in progress, the loop does not read from the socket, send to it or close
 * it, and does not touch the TLS state.  The loop only remembers the poller's events and whether it
 * wanted to send, and catches up when the task has returned.  After a read it sends first, and
 * after a send it reads first, so that neither direction starves the other. */
#include "io/sock_private.h"

enum {
    SMALL_BYTES_MAX = 2048, /* largest read or send that counts as small */
    SMALL_JOBS_MAX  = 4,    /* small jobs that the loop does itself in one turn */
    RETURN_US       = 5,    /* estimated cost of a returned task, for budget_is_spent() */
};

/* Links between brokers get no tasks: they are few, and an urgent frame must be able to overtake
 * bulk frames until the last moment. */
static struct task *
new_task(struct sock *s)
{
    if (s->state != SOCK_OPEN || s->writing || s->room != 0 || sock_queued_bulk_bytes(s) > 0)
        return NULL;
    return threads_new_task(s->loop, s->fd);
}

/* Returns true if the loop should do the job itself.  The detour through a thread takes a turn or
 * two, which is not worth it for a few small reads and sends. */
static bool
keeps_small_job(struct sock *s, size_t bytes)
{
    struct loop *l = s->loop;
    if (threads_are_eager(l) || bytes > SMALL_BYTES_MAX || (s->tls && !tls_is_ready(s->tls)))
        return false;
    return s->is_hastened || l->small_jobs++ < SMALL_JOBS_MAX;
}

static void
submit_task(struct sock *s, struct task *task)
{
    task->sock = s;
    task->tls  = s->tls;
    s->task    = task;
    threads_add(s->loop, task);
    /* Level-triggered: it would fire all the time. */
    sock_watch(s, s->watched & ~(uint32_t)EPOLLOUT);
}

bool
sock_offload_read(struct sock *s, uint32_t events)
{
    if (!threads_are_in_use(s->loop) || keeps_small_job(s, s->read_bytes))
        return false;
    struct task *task = new_task(s);
    if (!task)
        return false;
    task->events = events;
    if (s->events->parser)
        task->parsed.by = s->events->parser(s->ctx);
    submit_task(s, task);
    return true;
}

bool
sock_offload_handshake(struct sock *s, struct str first)
{
    struct task *task = first.n <= READ_BYTES ? new_task(s) : NULL;
    if (!task)
        return false;
    task->is_given = true;
    CHECK(buf_add(&task->text, first) == ERR_OK);
    submit_task(s, task);
    return true;
}

bool
sock_offload_send(struct sock *s)
{
    if (!threads_are_in_use(s->loop) || keeps_small_job(s, sock_pending_bytes(s)))
        return false;
    struct task *task = new_task(s);
    if (!task)
        return false;
    task->outbox           = sock_fill_outbox(s);
    s->outbox              = NULL;
    s->task_bytes          = task->outbox->bytes;
    s->task_unshared_bytes = outbox_unshared_bytes(task->outbox);
    submit_task(s, task);
    return true;
}

void
sock_wait_for_tls(const struct sock *s)
{
    if (s->task)
        threads_wait(s->loop, s->task);
}

struct parsed *
sock_parsed(const struct sock *s)
{
    return s->loop->parsed;
}

/* ---- returned tasks ---- */

static void
finish_send(struct sock *s, struct task *task)
{
    if (s->outbox)
        outbox_join(task->outbox, s->outbox);
    s->outbox     = task->outbox;
    s->task_bytes = s->task_unshared_bytes = 0;
    sock_on_outbox_sent(s, task->err);
    threads_free_task(s->loop, task);
}

/* If the sock was paused during the read, the bytes wait in `unread`, as they would have waited in
 * the kernel. */
static void
finish_read(struct sock *s, struct task *task)
{
    struct loop *l = s->loop;
    s->unread      = s->paused && s->state == SOCK_OPEN ? task : NULL;
    if (s->unread)
        return;
    s->read_bytes = (uint32_t)task->text.n;
    l->parsed     = &task->parsed;
    if (task->text.n > 0 && s->state == SOCK_OPEN)
        s->events->bytes(s->ctx, buf_str(&task->text));
    l->parsed = NULL;
    if (task->err == ERR_IO)
        sock_on_read_error(s);
    else if (task->err == ERR_PROTO)
        sock_refuse_tls(s);
    else if (task->err == ERR_REFUSED && s->state == SOCK_OPEN && !s->ended)
        sock_on_end(s);
    sock_read_start(s);
    sock_after_read(s, task->events, task->is_full);
    threads_free_task(l, task);
}

static void
on_return(struct sock *s, struct task *task)
{
    bool has_sent = task->outbox != NULL, was_passed_over = s->is_send_deferred;
    s->task             = NULL;
    s->is_send_deferred = false;
    CHECK(buf_add(&s->flight, buf_str(&task->ciphertext)) == ERR_OK);
    if (s->state == SOCK_DOOMED) {
        outbox_free(task->outbox);
        threads_free_task(s->loop, task);
        list_push_back(&s->loop->doomed, &s->doomed);
        return;
    }
    if (has_sent) {
        finish_send(s, task);
    } else {
        sock_send_tls_output(s);
        finish_read(s, task);
    }
    if (!has_sent && was_passed_over)
        sock_pump(s);
    uint32_t missed = s->missed;
    s->missed       = 0;
    if (missed != 0)
        sock_on_ready(s, missed);
    if (has_sent || s->tls) /* drained() may be due, or the handshake may have finished */
        sock_mark_dirty(s);
    sock_count(s);
}

void
sock_take_tasks(struct loop *l)
{
    if (!threads_have_returned(l))
        return;
    struct turn_budget budget = turns_budget(&l->turns, RETURNING_SHARE_US);
    while (threads_have_returned(l) && !budget_is_spent(&budget, RETURN_US)) {
        struct task *task = threads_next_returned(l);
        if (task == task->sock->unread)
            finish_read(task->sock, task);
        else
            on_return(task->sock, task);
    }
}
