#include "front/own_publish.h"

#include "server/server_private.h"

struct own_receipt
own_receipt_of_last(const struct server *s)
{
    return (struct own_receipt){s->own.taken, s->own.taken};
}

struct own_receipt
own_receipt_open(const struct server *s)
{
    return (struct own_receipt){s->own.taken + 1, s->own.taken};
}

void
own_receipt_extend(const struct server *s, struct own_receipt *r)
{
    r->last = s->own.taken;
}

struct own_receipt
own_receipt_of_rest(const struct server *s)
{
    return (struct own_receipt){s->own.answered + 1, UINT64_MAX};
}

bool
own_receipt_has_loss(const struct server *s, struct own_receipt r)
{
    return own_receipt_count(r) > 0 && s->own.lost >= r.first;
}

enum own_outcome
own_receipt_outcome(const struct server *s, struct own_receipt r)
{
    if (s->own.answered < r.last)
        return OWN_PENDING;
    return own_receipt_has_loss(s, r) ? OWN_LOST : OWN_STORED;
}

/* The outcomes come in the order of the publishes, so the list is in the order of the callbacks. */
void
own_watch_begin(struct server *s, struct own_watch *w, struct own_receipt r,
                own_outcome_found *found)
{
    own_watch_cancel(w);
    w->receipt = r;
    w->found   = found;
    list_push_back(&s->own.watches, &w->link);
}

void
own_watch_cancel(struct own_watch *w)
{
    if (own_watch_is_running(w))
        list_remove(&w->link);
    w->found = NULL;
}

void
own_watches_settle(struct server *s)
{
    while (!list_is_empty(&s->own.watches)) {
        struct own_watch      *w       = LIST_OF(s->own.watches.next, struct own_watch, link);
        own_outcome_found     *found   = w->found;
        const enum own_outcome outcome = own_receipt_outcome(s, w->receipt);
        if (outcome == OWN_PENDING)
            return;
        own_watch_cancel(w);
        found(s, w, outcome == OWN_STORED);
    }
}

uint64_t
own_publishes_backlog(const struct server *s)
{
    return s->own.taken - s->own.answered;
}

uint64_t
own_publishes_loss_mark(const struct server *s)
{
    return s->own.lost;
}
