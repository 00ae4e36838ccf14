/* window.h - messages by number, with empty slots, and a quick search for those of a filter.
 *
 * When ten thousand clients resume, each of them searches the same hundred thousand messages.  So
 * the window keeps a 64-bit signature of each topic in a compact array.  Each level of the topic
 * sets a few bits, as in a Bloom filter.  A filter can match a topic only if the topic has all the
 * bits of the filter's literal levels. */
#ifndef SERVER_JETSTREAM_WINDOW_H
#define SERVER_JETSTREAM_WINDOW_H

#include "jetstream/message.h"

/* A window of all zeros is empty. */
struct window {
    struct message **at;
    uint64_t        *signature;
    uint64_t         low, high; /* it has slots for low < number <= high */
    uint32_t         cap;       /* 0 or a power of two */
    size_t           bytes;     /* memory used by the messages */
};

enum { SIGNATURES_MAX = 4 };
/* The signatures of a few filters.  One signature of 0 stands for a larger set. */
struct signatures {
    uint64_t at[SIGNATURES_MAX];
    uint32_t count;
};
struct signatures signatures_of(const struct str *filter, uint32_t count);

/* Returns the message with this number, borrowed, or NULL. */
struct message *window_at(const struct window *w, uint64_t number);
/* Takes over the reference to `m`, and releases the message that had this number.  Every slot
 * between the lowest and the highest number takes memory, so the caller limits their distance. */
void window_put(struct window *w, uint64_t number, struct message *m);
/* Releases all messages up to this number. */
void window_drop_through(struct window *w, uint64_t number);
/* Releases all messages and memory.  The window remains usable. */
void window_clear(struct window *w);
/* Returns the first number from `from` to `to` whose topic may match one of the filters, or else
 * `to` + 1.  All of these slots must have a message. */
uint64_t window_search(const struct window *w, uint64_t from, uint64_t to,
                       const struct signatures *filters);

#endif
