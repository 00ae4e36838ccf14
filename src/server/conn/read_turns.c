#include "server/conn/read_turns.h"

#include "base/mem.h"
#include "server/conn/conn.h"
#include "server/server_private.h"

enum {
    FIRST_RUNNING_MAX = 2,
    RUNNING_BYTES     = 8 << 20,
    WAITING_MAX       = 32768,
    RETRY_MS          = 20, /* after the engine has said BUSY */
};

struct waiting_read {
    struct list         in_lane;
    uint64_t            conn, ref;
    struct str          filter, from; /* they point into `text` */
    size_t              bytes;
    enum standing_scope scope;
    uint8_t             text[];
};

static struct read_lane *
find_lane(struct server *s, enum standing_scope scope)
{
    return scope == STANDING_ON_DISK ? &s->conns.turns.on_disk : &s->conns.turns.early;
}

static void
free_read(struct read_turns *turns, struct waiting_read *read)
{
    list_remove(&read->in_lane);
    turns->waiting_count--;
    mem_free(read);
}

static void
start_waiting_reads(struct server *s, struct read_lane *lane)
{
    while (!list_is_empty(&lane->waiting) && lane->running < lane->running_max) {
        struct waiting_read *read = LIST_OF(lane->waiting.next, struct waiting_read, in_lane);
        struct conn         *c    = pool_find(&s->conns.pool, read->conn);
        enum err             err  = ERR_OK;
        if (c && !conn_is_closing(c))
            err = server_start_standing(c, read->filter, read->from,
                                        read_turns_page_bytes(c, read->bytes), read->scope,
                                        read->ref);
        if (err == ERR_BUSY) {
            loop_timer_set(s->loop, &s->conns.turns.timer, mono_after(server_now(s), RETRY_MS));
            return;
        }
        if (err != ERR_OK)
            c->front->standing(c, read->ref, err, NULL, STR(""));
        free_read(&s->conns.turns, read);
    }
}

static void
on_timer(void *ctx)
{
    struct server *s = ctx;
    if (s->life == LIFE_CLOSED)
        return;
    start_waiting_reads(s, &s->conns.turns.early);
    start_waiting_reads(s, &s->conns.turns.on_disk);
}

void
read_turns_init(struct server *s)
{
    struct read_turns *turns = &s->conns.turns;
    turns->timer             = (struct loop_timer){.fire = on_timer, .ctx = s};
    list_init(&turns->on_disk.waiting);
    list_init(&turns->early.waiting);
}

void
read_turns_fini(struct read_turns *turns)
{
    LIST_EACH(at, &turns->on_disk.waiting)
    {
        free_read(turns, LIST_OF(at, struct waiting_read, in_lane));
    }
    LIST_EACH(at, &turns->early.waiting)
    {
        free_read(turns, LIST_OF(at, struct waiting_read, in_lane));
    }
}

bool
read_turns_are_free(struct server *s, enum standing_scope scope)
{
    const struct read_lane *lane = find_lane(s, scope);
    return list_is_empty(&lane->waiting) &&
           (lane->running == 0 || lane->running < lane->running_max);
}

size_t
read_turns_page_bytes(const struct conn *c, size_t bytes)
{
    size_t room = conn_answer_room(c);
    if (room < SHORT_PAGE_BYTES)
        room = SHORT_PAGE_BYTES;
    return bytes < room ? bytes : room;
}

void
read_turns_on_start(struct server *s, enum standing_scope scope)
{
    struct read_lane *lane = find_lane(s, scope);
    if (lane->running++ == 0 && list_is_empty(&lane->waiting))
        lane->running_max = FIRST_RUNNING_MAX;
}

/* The timer starts the next read, so that its room takes this page's output into account. */
void
read_turns_on_end(struct server *s, enum standing_scope scope, size_t page_bytes)
{
    struct read_lane *lane    = find_lane(s, scope);
    size_t            fitting = RUNNING_BYTES / (page_bytes + 1);
    lane->running--;
    if (lane->running_max < READS_MAX)
        lane->running_max++;
    if (lane->running_max > fitting)
        lane->running_max = fitting > 0 ? (uint32_t)fitting : 1;
    if (s->loop && !list_is_empty(&lane->waiting))
        loop_timer_set(s->loop, &s->conns.turns.timer, server_now(s));
}

enum err
server_standing(struct conn *c, struct str filter, struct str from, size_t bytes,
                enum standing_scope scope, uint64_t ref)
{
    struct server *s = c->server;
    if (server_is_output_full(s) || s->conns.turns.waiting_count == WAITING_MAX)
        return ERR_BUSY;
    if (read_turns_are_free(s, scope)) {
        enum err err =
            server_start_standing(c, filter, from, read_turns_page_bytes(c, bytes), scope, ref);
        if (err != ERR_BUSY)
            return err;
        loop_timer_set(s->loop, &s->conns.turns.timer, mono_after(server_now(s), RETRY_MS));
    }
    struct waiting_read *read = mem_new(sizeof *read + filter.n + from.n);
    uint8_t             *text = read->text;
    read->conn                = pool_handle(c);
    read->ref                 = ref;
    read->filter              = str_copy(&text, filter);
    read->from                = str_copy(&text, from);
    read->bytes               = bytes;
    read->scope               = scope;
    list_push_back(&find_lane(s, scope)->waiting, &read->in_lane);
    s->conns.turns.waiting_count++;
    return ERR_OK;
}

bool
server_refuses_reads(const struct server *s)
{
    return server_is_output_full(s);
}

struct watch_memory *
server_watch_memory(struct server *s)
{
    s->conns.watches.bytes_max = s->memory.unsent_bytes / 4;
    return &s->conns.watches;
}
