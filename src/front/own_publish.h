/* own_publish.h - tells a module when the messages that it has published are stored.
 *
 * server_publish_own() (take.h) only accepts a message.  The commit follows later, and loses the
 * message if the disk is full or fails.  A module that must get a message stored therefore takes a
 * *receipt*, and publishes again if the outcome is a loss.  The module builds that repeat itself,
 * because a record has to carry the state of that time, and must not overwrite a newer one.
 *
 *     server_publish_own(s, &args);
 *     own_watch_begin(s, &thing->watch, own_receipt_of_last(s), on_outcome);
 *
 * A module that looks at its work regularly anyway may keep only the receipt, and ask for it.
 *
 * The broker remembers only its newest loss.  So a publish also counts as lost if a later one is
 * lost before its outcome is read.  A repeat may thus be needless, but none is missing.  Refused
 * publishes and live messages have no outcome. */
#ifndef FRONT_OWN_PUBLISH_H
#define FRONT_OWN_PUBLISH_H

#include "base/list.h"

#include <stdint.h>

struct server;

/* Covers a range of the broker's own publishes, which are numbered from 1.  A zeroed receipt covers
 * none, and counts as stored. */
struct own_receipt {
    uint64_t first, last;
};

enum own_outcome {
    OWN_STORED,
    OWN_PENDING, /* some of the publishes have no outcome yet */
    OWN_LOST,    /* at least one of them */
};

/* Covers the publish that the server has just accepted. */
struct own_receipt own_receipt_of_last(const struct server *s);
/* Covers none so far.  own_receipt_extend() then adds all publishes that have followed. */
struct own_receipt own_receipt_open(const struct server *s);
void               own_receipt_extend(const struct server *s, struct own_receipt *r);
/* Covers the publishes that have no outcome yet, and all future ones. */
struct own_receipt own_receipt_of_rest(const struct server *s);

enum own_outcome own_receipt_outcome(const struct server *s, struct own_receipt r);
/* Returns true as soon as one of the publishes is lost, even if others are pending. */
bool own_receipt_has_loss(const struct server *s, struct own_receipt r);

static inline bool
own_receipt_is_pending(const struct server *s, struct own_receipt r)
{
    return own_receipt_outcome(s, r) == OWN_PENDING;
}

static inline uint64_t
own_receipt_count(struct own_receipt r)
{
    return r.first == 0 ? 0 : r.last + 1 - r.first;
}

static inline bool
own_receipts_overlap(struct own_receipt a, struct own_receipt b)
{
    return own_receipt_count(a) > 0 && a.first <= b.last && b.first <= a.last;
}

/* ---- watches ---- */

struct own_watch;
/* May call any function of the server, and may free the watch or begin it again. */
typedef void own_outcome_found(struct server *s, struct own_watch *w, bool is_stored);

/* A zeroed watch is idle.  Its members belong to the server. */
struct own_watch {
    struct list        link;
    struct own_receipt receipt;
    own_outcome_found *found;
};

/* Calls `found` once, in the turn in which the receipt and all earlier publishes have their
 * outcome, and never inside this call.  It replaces what the watch was waiting for. */
void own_watch_begin(struct server *s, struct own_watch *w, struct own_receipt r,
                     own_outcome_found *found);
/* Call it before freeing a watch.  The watch may be idle. */
void own_watch_cancel(struct own_watch *w);

static inline bool
own_watch_is_running(const struct own_watch *w)
{
    return w->found != NULL;
}

/* Runs the callbacks that are due.  The server calls it in each turn. */
void own_watches_settle(struct server *s);

/* ---- all publishes ---- */

/* Returns the number of publishes that have no outcome yet. */
uint64_t own_publishes_backlog(const struct server *s);
/* Returns a number that changes with each loss, for core's group_note_losses(). */
uint64_t own_publishes_loss_mark(const struct server *s);

#endif
