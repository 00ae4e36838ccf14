/* questions.h - asks the other brokers about a work group, on behalf of a client's request.
 *
 * Each broker knows only its own workers and leases, and learns of a change to a group a moment
 * after the broker that made it.  But the next request of a client may reach any broker.  So four
 * calls of front/groups.h send a question to every reachable broker, and wait for the answers:
 *
 *   server_find_workers()    Which workers do you have?
 *   server_ask_about_jobs()  What do you know about these jobs (core/groups/groups_jobs.h)?
 *   server_spread_change()   Answer when you have applied this record.
 *   server_forward_result()  Settle these messages, if you hold them (core/groups/groups_result.h).
 *
 * A question is sent only once.  It ends without the answer of a broker that becomes unreachable,
 * or that stays silent for 3 s; the first two wait only 1 s. */
#ifndef SERVER_DISPATCH_QUESTIONS_H
#define SERVER_DISPATCH_QUESTIONS_H

#include "server/server_private.h"

struct questions {
    struct list frames;     /* those that have arrived since the last turn */
    struct list own;        /* this broker's open questions */
    struct list replies;    /* the questions of other brokers that wait for the disk */
    uint64_t    number;     /* of the newest own question */
    uint64_t    weight;     /* of the forwarded results in `own` */
    struct mark own_record; /* the newest stored record that this broker has written for a group */
    struct loop_timer timer;
};

/* `nonce` identifies this process, which must not accept the answers to its predecessor. */
void questions_open(struct server *s, uint64_t nonce);
/* Frees everything without calling the fronts.  The loop must have ended. */
void questions_close(struct server *s);
/* Keeps a question or an answer for the next turn.  Returns false for any other frame. */
bool questions_on_frame(struct server *s, const struct addr *from, struct str text);
/* Sends the questions and answers that are due, and calls the fronts whose questions have ended.
 * dispatch_turn() calls it, and then writes the records of the messages that were settled. */
void questions_turn(struct server *s);
/* Returns true if neither a client nor a broker waits for an answer. */
bool questions_are_answered(const struct server *s);
/* Returns false while further results have to wait, because too many are being forwarded. */
bool questions_have_room(const struct server *s);

#endif
