#include "history/server/query_budget.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/mem.h"
#include "front/access.h"
#include "front/http/http.h"
#include "history/state.h"
#include "server/server_private.h"

enum {
    WAIT_S_MAX    = 30, /* Grafana gives up after this long */
    PLACES_A_SEAT = 16, /* in the queue */
};

struct query_user {
    uint64_t hash; /* of the name */
    uint32_t running_count, waiting_count;
};

#define TICKET(node) LIST_OF(node, struct query_ticket, in_queue)

static bool
has_room_for_user(uint32_t own_count, uint32_t all_count, uint32_t count_max)
{
    return all_count < count_max && own_count < count_max - count_max / 4;
}

/* ---- the queue ---- */

static void
drop_ticket(struct http_conn *h)
{
    struct query_ticket *t = h->call_state;
    t->drop(t);
}

static const struct solo_call waiting_call = {.ousted = http_call_abort, .close = drop_ticket};

/* The answer ends the call, which drops the ticket. */
static void
refuse_ticket(struct query_ticket *t)
{
    struct http_conn *h = conn_state(t->conn);
    h->is_reading_range = false;
    t->budget->refused_count++;
    http_reply_problem(t->conn, h, 503, "too_many", QUERY_CROWDED_OUT);
}

static void
leave_queue(struct query_ticket *t)
{
    list_remove(&t->in_queue);
    t->budget->waiting_count--;
    t->user->waiting_count--;
    t->conn = NULL;
}

static struct query_ticket *
find_next_ticket(struct query_budget *b, size_t wanted_bytes_max)
{
    struct query_ticket *best = NULL;
    LIST_EACH(at, &b->queue)
    {
        struct query_ticket *t = TICKET(at);
        if (t->wanted_bytes <= wanted_bytes_max &&
            has_room_for_user(t->user->running_count, b->running_count, b->seat_count) &&
            (!best || t->user->running_count < best->user->running_count))
            best = t;
    }
    return best;
}

/* Only queries that need nothing of the pool may pass one that waits for it.  A start may end its
 * request at once, and so call this function again. */
static void
admit_tickets(struct query_budget *b)
{
    size_t wanted_bytes_max = SIZE_MAX;
    if (b->is_admitting)
        return;
    b->is_admitting = true;
    for (struct query_ticket *t; (t = find_next_ticket(b, wanted_bytes_max));) {
        struct conn      *c = t->conn;
        struct http_conn *h = conn_state(c);
        if (!query_pool_take(&b->pool, t->wanted_bytes)) {
            wanted_bytes_max = 0;
            continue;
        }
        leave_queue(t);
        b->running_count++;
        t->user->running_count++;
        t->room             = (struct query_room){&b->pool, t->wanted_bytes, 0};
        h->call             = NULL;
        h->call_state       = NULL;
        h->is_reading_range = false;
        t->start(t, c);
    }
    b->is_admitting = false;
}

/* ---- tickets ---- */

static void
leave_seat(struct query_ticket *t)
{
    atomic_fetch_sub(&t->budget->pool.used_bytes, t->room.pool_bytes);
    t->budget->running_count--;
    t->user->running_count--;
    t->room = (struct query_room){0};
}

static struct query_user *
find_or_add_user(struct query_budget *b, struct str name)
{
    struct query_user *user = map_get(&b->users, hash64(name));
    if (!user) {
        user       = mem_new(sizeof *user);
        user->hash = hash64(name);
        map_add(&b->users, user->hash, user);
    }
    return user;
}

void
query_ticket_enter(struct query_ticket *t, struct conn *c)
{
    struct query_budget *b = conn_server(c)->history->queries;
    struct http_conn    *h = conn_state(c);
    if (t->budget) {
        size_t bytes    = 2 * t->room.denied_bytes;
        t->wanted_bytes = bytes < b->pool.bytes ? bytes : b->pool.bytes;
        leave_seat(t);
    } else {
        blob_keep(b);
        t->budget = b;
        t->user   = find_or_add_user(b, conn_user(c));
    }
    t->conn             = c;
    h->call             = &waiting_call;
    h->call_state       = t;
    h->is_reading_range = true;
    list_push_back(&b->queue, &t->in_queue);
    if (has_room_for_user(t->user->waiting_count++, b->waiting_count++,
                          PLACES_A_SEAT * b->seat_count))
        admit_tickets(b);
    else
        refuse_ticket(t);
}

bool
query_ticket_can_retry(const struct query_ticket *t)
{
    return t->room.denied_bytes > 0 && !query_room_is_too_large(&t->room);
}

void
query_ticket_leave(struct query_ticket *t)
{
    struct query_budget *b = t->budget;
    if (!b)
        return;
    b->refused_count += t->room.denied_bytes > 0;
    if (t->conn)
        leave_queue(t);
    else
        leave_seat(t);
    if (t->user->running_count + t->user->waiting_count == 0) {
        map_remove(&b->users, t->user->hash, t->user);
        mem_free(t->user);
    }
    if (b->users.count == 0) {
        map_fini(&b->users);
        map_init(&b->users);
    }
    t->budget = NULL;
    admit_tickets(b);
    blob_drop(b);
}

/* ---- the budget ---- */

struct query_budget *
query_budget_open(size_t bytes)
{
    struct query_budget *b = memset(blob_new(sizeof *b), 0, sizeof *b);
    query_budget_resize(b, bytes);
    list_init(&b->queue);
    return b;
}

void
query_budget_resize(struct query_budget *b, size_t bytes)
{
    b->seat_count = (uint32_t)(bytes / 4 / QUERY_SEAT_BYTES);
    b->pool.bytes = bytes - bytes / 4;
}

void
query_budget_tick(struct query_budget *b)
{
    b->is_admitting = true; /* a refusal must not take other tickets out of the queue */
    LIST_EACH(at, &b->queue)
    {
        if (++TICKET(at)->waited_s > WAIT_S_MAX)
            refuse_ticket(TICKET(at));
    }
    b->is_admitting = false;
    admit_tickets(b);
}

void
query_budget_close(struct query_budget *b)
{
    b->seat_count = 0;
    blob_drop(b);
}
