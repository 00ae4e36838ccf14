#include "front/http/watch_expiries.h"

#include "base/hash.h"
#include "base/mem.h"
#include "core/types/types_expiry.h"
#include "core/types/types_retained.h"

#include <stdlib.h>

enum {
    SHARE_BYTES_MIN = 2 << 10,
    OVERHEAD_BYTES  = 64, /* of a note: its slots in the map, and the allocator's header */
};

struct note {
    struct list in_list;
    struct wall expires, wall;
    struct mark mark;
    uint64_t    lamport;
    struct str  topic, origin; /* they point into `text` */
    uint8_t     text[];
};

#define NOTE(node) LIST_OF(node, struct note, in_list)

static size_t
note_bytes(const struct note *n)
{
    return sizeof *n + n->topic.n + n->origin.n + OVERHEAD_BYTES;
}

static void
set_bytes(struct watch_expiries *x, size_t bytes)
{
    x->memory->user_count -= x->bytes > 0;
    x->memory->user_count += bytes > 0;
    x->memory->bytes += bytes - x->bytes;
    x->bytes = bytes;
}

static void
drop_note(struct watch_expiries *x, struct note *n)
{
    set_bytes(x, x->bytes - note_bytes(n));
    map_remove(&x->by_topic, hash64(n->topic), n);
    list_remove(&n->in_list);
    mem_free(n);
}

static bool
has_topic(const void *note, const void *topic)
{
    return str_eq(((const struct note *)note)->topic, *(const struct str *)topic);
}

static int
compare_times(const void *first, const void *second)
{
    int64_t a = *(const int64_t *)first, b = *(const int64_t *)second;
    return (a > b) - (a < b);
}

static void
forget_later_half(struct watch_expiries *x)
{
    int64_t *times = mem_new(x->by_topic.count * sizeof *times);
    size_t   count = 0;
    LIST_EACH(at, &x->pending)
    {
        times[count++] = NOTE(at)->expires.ms;
    }
    qsort(times, count, sizeof *times, compare_times);
    x->first_forgotten.ms = times[count / 2];
    mem_free(times);
    LIST_EACH(at, &x->pending)
    {
        if (NOTE(at)->expires.ms >= x->first_forgotten.ms)
            drop_note(x, NOTE(at));
    }
    struct map smaller = {0}; /* a map never shrinks by itself */
    size_t     at      = 0;
    for (struct note *n; (n = map_next(&x->by_topic, &at));)
        map_add(&smaller, hash64(n->topic), n);
    map_fini(&x->by_topic);
    x->by_topic = smaller;
}

/* Earlier watches give up what exceeds their share only at their next tick.  Until then, the others
 * may take as much again as the budget. */
static bool
exceeds_share(const struct watch_expiries *x)
{
    const struct watch_memory *all = x->memory;
    if (x->bytes <= SHARE_BYTES_MIN || all->bytes <= all->bytes_max)
        return false;
    return x->bytes > all->bytes_max / all->user_count || all->bytes > 2 * all->bytes_max;
}

static void
keep_to_share(struct watch_expiries *x)
{
    while (exceeds_share(x) && !list_is_empty(&x->pending))
        forget_later_half(x);
}

void
watch_expiries_init(struct watch_expiries *x, struct watch_memory *memory)
{
    *x = (struct watch_expiries){
        .memory = memory, .first_pending = {INT64_MAX}, .first_forgotten = {INT64_MAX}};
    list_init(&x->pending);
    list_init(&x->due);
}

void
watch_expiries_fini(struct watch_expiries *x)
{
    size_t at = 0;
    for (struct note *n; (n = map_next(&x->by_topic, &at));)
        mem_free(n);
    map_fini(&x->by_topic);
    set_bytes(x, 0);
}

void
watch_expiries_note(struct watch_expiries *x, const struct entry *e)
{
    const struct wall expires = entry_expires(e);
    const uint64_t    hash    = hash64(e->topic);
    struct note      *old     = map_find(&x->by_topic, hash, has_topic, &e->topic);
    if (old)
        drop_note(x, old);
    if (e->body.n == 0 || expires.ms >= x->first_forgotten.ms)
        return;
    struct note *n    = mem_new(sizeof *n + e->topic.n + e->origin.n);
    uint8_t     *text = n->text;
    n->expires        = expires;
    n->wall           = e->wall;
    n->mark           = e->mark;
    n->lamport        = e->lamport;
    n->topic          = str_copy(&text, e->topic);
    n->origin         = str_copy(&text, e->origin);
    list_push_back(&x->pending, &n->in_list);
    map_add(&x->by_topic, hash, n);
    set_bytes(x, x->bytes + note_bytes(n));
    if (expires.ms < x->first_pending.ms)
        x->first_pending = expires;
    keep_to_share(x);
}

bool
watch_expiries_tick(struct watch_expiries *x, struct wall now)
{
    if (x->first_pending.ms <= now.ms) {
        x->first_pending.ms = INT64_MAX;
        LIST_EACH(at, &x->pending)
        {
            if (NOTE(at)->expires.ms <= now.ms) {
                list_remove(at);
                list_push_back(&x->due, at);
            } else if (NOTE(at)->expires.ms < x->first_pending.ms) {
                x->first_pending = NOTE(at)->expires;
            }
        }
    }
    keep_to_share(x);
    return now.ms < x->first_forgotten.ms;
}

bool
watch_expiries_next(const struct watch_expiries *x, struct entry *clearing)
{
    if (list_is_empty(&x->due))
        return false;
    const struct note *n = NOTE(x->due.next);
    *clearing            = (struct entry){.mark    = n->mark,
                                          .lamport = n->lamport,
                                          .wall    = n->wall,
                                          .origin  = n->origin,
                                          .topic   = n->topic,
                                          .headers = STR(RETAIN_HEADER),
                                          .body    = STR("")};
    return true;
}
