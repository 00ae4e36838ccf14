/* watch_expiries.h - notes which values of a watch's client will expire.
 *
 * No message in the log tells of an expiry, and the store may erase the value at once.  So a watch
 * has to remember the topic, in order to clear it at the client.
 *
 * All watches share one budget for these notes.  A watch that exceeds its share drops the half of
 * its notes with the latest expiry times, and takes no new note that expires after those.  When the
 * first forgotten value is due, the watch has to end, so that its client gets all values anew. */
#ifndef FRONT_HTTP_WATCH_EXPIRIES_H
#define FRONT_HTTP_WATCH_EXPIRIES_H

#include "base/list.h"
#include "base/map.h"
#include "front/value_reads.h"

struct watch_expiries {
    struct watch_memory *memory;
    struct map           by_topic;
    struct list          pending, due;
    size_t               bytes;
    struct wall          first_pending; /* no value in `pending` expires earlier */
    struct wall          first_forgotten;
};

void watch_expiries_init(struct watch_expiries *x, struct watch_memory *memory);
void watch_expiries_fini(struct watch_expiries *x);

/* Call this for each message that the client gets.  It replaces the note for that topic. */
void watch_expiries_note(struct watch_expiries *x, const struct entry *e);
/* Finds the values that are due.  Returns false if a forgotten value may be among them. */
bool watch_expiries_tick(struct watch_expiries *x, struct wall now);
/* Sets *clearing to the first value that is due, with an empty body, or returns false.  The caller
 * must send the entry, and then pass it to watch_expiries_note(), which frees its strings. */
bool watch_expiries_next(const struct watch_expiries *x, struct entry *clearing);

#endif
