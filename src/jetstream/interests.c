/* interests.c - keeps one NATS subscription for each filter that a session of this broker has.
 *
 * An interest counts the sessions that have one filter.  All its subscriptions belong to one queue
 * group, so the broker receives a message only once, however many filters match it.  An interest
 * outlives its last session by JS_LINGER_MS.
 *
 * If there are more interests than slots, or the servers limit the subscriptions of a connection,
 * the feeds receive their whole logs instead. */
#include "jetstream/jetstream_private.h"

#include "base/mem.h"
#include "jetstream/subject.h"

enum { NO_SLOT = 0 };

struct interest {
    struct list in_list; /* in `unused` or `waiting`, or in no list */
    struct mono unused_at;
    uint32_t    sessions, slot;
    struct str  filter; /* lies behind this struct */
};

struct interests {
    struct map  by_filter;
    struct list unused;     /* the interests without a session, oldest first; all have a slot */
    struct list waiting;    /* the interests without a slot */
    struct buf  free_slots; /* an array of uint32_t */
    uint32_t    next_slot;  /* the first slot that was never used */
    bool        are_refused;
};

#define INTEREST_OF(node) LIST_OF(node, struct interest, in_list)

static bool
has_filter(const void *interest, const void *filter)
{
    return str_eq(((const struct interest *)interest)->filter, *(const struct str *)filter);
}

static void
subscribe_to(struct jetstream *js, const struct interest *i)
{
    if (js->interests->are_refused || i->slot == NO_SLOT || !js->link)
        return;
    buf_reset(&js->subject);
    buf_sayf(&js->subject, "%s*.*.", js->live_prefix);
    subject_put(&js->subject, i->filter);
    nats_link_listen_in_group(js->link, i->slot, buf_str(&js->subject), str_of(js->queue_group));
    js_schedule_turn(js);
}

static void
assign_slots(struct jetstream *js)
{
    struct interests *all = js->interests;
    while (!list_is_empty(&all->waiting) &&
           (all->free_slots.n > 0 || all->next_slot < NATS_SLOTS_MAX)) {
        struct interest *i = INTEREST_OF(all->waiting.next);
        list_remove(&i->in_list);
        if (all->free_slots.n > 0) {
            memcpy(&i->slot, buf_str(&all->free_slots).p, sizeof i->slot);
            buf_consume(&all->free_slots, sizeof i->slot);
        } else {
            i->slot = all->next_slot++;
        }
        subscribe_to(js, i);
    }
}

static void
free_interest(struct jetstream *js, struct interest *i)
{
    struct interests *all = js->interests;
    if (i->slot != NO_SLOT) {
        buf_append(&all->free_slots, (struct str){(const uint8_t *)&i->slot, sizeof i->slot});
        nats_link_listen(js->link, i->slot, STR(""));
        js_schedule_turn(js);
    }
    list_remove(&i->in_list);
    map_remove(&all->by_filter, hash64(i->filter), i);
    mem_free(i);
}

void
interests_add(struct jetstream *js, struct str filter)
{
    struct interests *all = js->interests;
    struct interest  *i   = map_find(&all->by_filter, hash64(filter), has_filter, &filter);
    if (i) {
        if (i->sessions++ == 0)
            list_remove(&i->in_list);
        return;
    }
    i             = mem_new(sizeof *i + filter.n);
    uint8_t *text = (uint8_t *)(i + 1);
    i->filter     = str_copy(&text, filter);
    i->sessions   = 1;
    map_add(&all->by_filter, hash64(filter), i);
    list_push_back(&all->waiting, &i->in_list);
    assign_slots(js);
}

void
interests_remove(struct jetstream *js, struct str filter)
{
    struct interest *i = map_find(&js->interests->by_filter, hash64(filter), has_filter, &filter);
    if (--i->sessions > 0)
        return;
    i->unused_at = js_now(js);
    if (i->slot == NO_SLOT)
        free_interest(js, i);
    else
        list_push_back(&js->interests->unused, &i->in_list);
}

void
interests_tick(struct jetstream *js)
{
    struct interests *all = js->interests;
    LIST_EACH(at, &all->unused)
    {
        if (list_is_empty(&all->waiting) &&
            !js_has_elapsed(js, INTEREST_OF(at)->unused_at, JS_LINGER_MS))
            break;
        free_interest(js, INTEREST_OF(at));
    }
    assign_slots(js);
}

void
interests_listen(struct jetstream *js)
{
    size_t at = 0;
    for (const struct interest *i; (i = map_next(&js->interests->by_filter, &at));)
        subscribe_to(js, i);
}

bool
interests_on_refusal(struct jetstream *js, struct str why)
{
    if (js->interests->are_refused || !str_holds(why, STR(NATS_TOO_MANY_SUBSCRIPTIONS)))
        return false;
    tracef(TRACE_INFO,
           "jetstream: the servers limit the subscriptions of a connection, so this "
           "broker now receives whole streams; raise max_subscriptions, and restart it");
    return js->interests->are_refused = true;
}

bool
interests_are_complete(const struct jetstream *js)
{
    return !js->interests->are_refused && list_is_empty(&js->interests->waiting);
}

void
interests_init(struct jetstream *js)
{
    struct interests *all = js->interests = mem_new(sizeof *all);
    all->next_slot                        = SLOT_FEEDS + JS_STREAMS_MAX;
    map_init(&all->by_filter);
    list_init(&all->unused);
    list_init(&all->waiting);
    buf_init(&all->free_slots, 0);
}

void
interests_fini(struct jetstream *js)
{
    size_t at = 0;
    for (struct interest *i; (i = map_next(&js->interests->by_filter, &at));)
        mem_free(i);
    map_fini(&js->interests->by_filter);
    buf_fini(&js->interests->free_slots);
    mem_free(js->interests);
}
