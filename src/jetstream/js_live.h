/* js_live.h - messages of topics with `store = no`, which bypass the streams.
 *
 * The publishing broker sends such a message on the subject where a stored one would be
 * republished, so it reaches the brokers that want its topic.  In place of the kind, the subject
 * has 'l' and the number of the last message that this broker has stored in the topic's log.  A
 * session delivers the live message only after that one, which keeps the order within a topic.
 *
 * The live messages that some session has yet to deliver wait in one window, under numbers of this
 * process.  When they take too much memory, the oldest are dropped. */
#ifndef SERVER_JETSTREAM_JS_LIVE_H
#define SERVER_JETSTREAM_JS_LIVE_H

#include "jetstream/jetstream_private.h"

#define KIND_LIVE "l"

/* The live messages that wait for one session.  All zeros is an empty backlog. */
struct live_backlog {
    uint64_t next, last; /* they lie between these numbers, inclusive; `next` is 0 if none waits */
    uint64_t lost;       /* dropped since the last delivery */
};

/* Handles a live message.  `rest` is the part of its subject after KIND_LIVE. */
void js_live_on_message(struct log *l, const struct nats_message *in, struct str rest);
/* Returns the backlog's next message, borrowed, or NULL.  Its number is then b->next, and its `seq`
 * is one more than that of the stored message that it follows.  Its `stored_us` is the time of its
 * arrival. */
struct message *js_live_peek(struct jetstream *js, struct live_backlog *b,
                             const struct filters *filters, const struct signatures *signatures);
/* Removes the messages below this number from the backlog; UINT64_MAX empties it. */
void js_live_skip_to(struct jetstream *js, struct live_backlog *b, uint64_t number);

/* Returns the backlog of a session in jetstream.hits, and with `wakes` makes the session ready.
 * This function is in sessions.c. */
struct live_backlog *js_session_backlog(void *session, bool wakes);

#endif
