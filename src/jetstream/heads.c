/* heads.c - the waits of heads.h. */
#include "jetstream/heads.h"

#include "base/mem.h"
#include "core/types/vector.h"

void
heads_refresh(struct jetstream *js, struct head_wait *w, uint64_t logs,
              void (*done)(struct head_wait *w, enum err err))
{
    *w = (struct head_wait){
        .logs = logs, .poll_number = js->polls + 1, .began = js_now(js), .done = done};
    list_push_back(&js->head_waits, &w->in_all);
    for (uint32_t i = 0; i < js->streams; i++)
        if (logs >> i & 1)
            log_poll_soon(&js->log[i]);
}

void
heads_refresh_all(struct jetstream *js, struct head_wait *w,
                  void (*done)(struct head_wait *w, enum err err))
{
    heads_refresh(js, w, UINT64_MAX, done);
    w->includes_records = true;
    log_poll_soon(&js->bucket[BUCKET_RECORDS]);
}

/* Returns MORE if the wait goes on. */
static enum err
outcome_of(struct jetstream *js, const struct head_wait *w)
{
    enum err e = ERR_OK;
    if (js->server->life == LIFE_CLOSED)
        return ERR_UNAVAILABLE;
    for (uint32_t i = 0; i < js->streams + w->includes_records; i++) {
        const struct log *l = i < js->streams ? &js->log[i] : &js->bucket[BUCKET_RECORDS];
        if ((!l->bucket && !(w->logs >> i & 1)) ||
            (l->state == LOG_UP && l->answered_poll >= w->poll_number &&
             (!l->bucket || l->head > 0)))
            continue;
        if (log_refuses_clients(l) || js_has_elapsed(js, w->began, JS_GIVE_UP_MS))
            return log_unavailable(l);
        e = ERR_MORE;
    }
    return e;
}

/* A callback may add a wait, which then has to stay for the next call. */
void
js_heads_check(struct jetstream *js)
{
    const struct list *last = js->head_waits.prev;
    LIST_EACH(at, &js->head_waits)
    {
        struct head_wait *w       = LIST_OF(at, struct head_wait, in_all);
        enum err          e       = outcome_of(js, w);
        bool              is_last = at == last;
        if (e != ERR_MORE) {
            list_remove(at);
            w->done(w, e);
        }
        if (is_last)
            return;
    }
}

/* ---- covered=1 and Hearsay-After ---- */

struct cursor_wait {
    struct head_wait  wait;
    struct jetstream *js;
    uint64_t          conn, ref;
    struct vector     cursor;
    struct mono       deadline;
};

static void
on_heads(struct head_wait *wait, enum err err)
{
    struct cursor_wait *w          = LIST_OF(wait, struct cursor_wait, wait);
    struct jetstream   *js         = w->js;
    struct conn        *c          = js_find_conn(js, w->conn);
    bool                is_covered = vector_covers(&js->heads, &w->cursor);
    (void)err;
    if (c && !is_covered && !mono_reached(js_now(js), w->deadline)) {
        heads_refresh(js, wait, 0, on_heads); /* looks again after the next tick or poll */
        return;
    }
    if (c)
        c->front->awaited(c, w->ref, is_covered, 0);
    js->cursor_wait_count--;
    vector_fini(&w->cursor);
    mem_free(w);
}

/* Returns the bit mask of the logs of which the cursor has seen more than this broker. */
static uint64_t
find_lagging_logs(const struct jetstream *js, const struct vector *cursor)
{
    uint64_t logs = 0;
    for (uint32_t i = 0; i < js->streams; i++)
        logs |= (uint64_t)(vector_seq(cursor, js->log[i].id) > js->log[i].head) << i;
    return logs;
}

/* A read waits for one poll even beyond its deadline.  A publish does not, and neither does it wait
 * for the messages of a deleted stream, which its client's cursor may name for ever. */
enum err
heads_await_cursor(struct conn *c, const struct await_args *args, uint64_t ref)
{
    struct jetstream *js      = c->server->jetstream;
    uint64_t          lagging = find_lagging_logs(js, &args->vector);
    if (vector_covers(&js->heads, &args->vector) || args->vector.count > js->streams ||
        (args->kind == AWAIT_AFTER && lagging == 0)) {
        c->front->awaited(c, ref, vector_covers(&js->heads, &args->vector), 0);
        return ERR_OK;
    }
    if (js->cursor_wait_count == AWAITS_MAX)
        return ERR_LIMIT;
    struct cursor_wait *w = mem_new(sizeof *w);

    *w = (struct cursor_wait){
        .js = js, .conn = pool_handle(c), .ref = ref, .deadline = args->deadline};
    CHECK(vector_copy(&w->cursor, &args->vector) == ERR_OK);
    js->cursor_wait_count++;
    heads_refresh(js, &w->wait, lagging, on_heads);
    if (args->kind == AWAIT_AFTER)
        w->wait.logs = 0;
    return ERR_OK;
}
