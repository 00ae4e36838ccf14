/* crossings.h - what a bridge knows about the retained messages of its far side.
 *
 * The table has a row for each topic of the far side in which a retained message has crossed, or
 * waits to cross.  It holds only hashes, about 100 bytes for each row.  retained.h has the rules
 * that read and change the rows.
 *
 * After a restart, most rows follow from this broker's own retained messages.  That is not so for
 * a command that came in and was cleared here.  So the hashes of incoming bodies are also saved in
 * a record, which has a line "TOPIC BODY" in hex for each of them. */
#ifndef SERVER_BRIDGE_CROSSINGS_H
#define SERVER_BRIDGE_CROSSINGS_H

#include "base/buf.h"
#include "base/map.h"
#include "core/types/types.h"

enum { CROSSINGS_SAVED_MAX = 16384 };

enum crossing_way { CROSSED_NEVER, CROSSED_IN, CROSSED_OUT };

struct crossing {
    uint64_t topic;
    /* The message that has crossed last.  `body` is 0 if the far side may have any. */
    uint64_t          body, lamport, stream;
    enum crossing_way way;

    /* The newest change in the backlog.  The mark is zeroed when the far side has accepted it. */
    struct mark unsent;
    uint64_t    unsent_lamport;

    uint32_t    received_round, accepted_round; /* see `round` in retained.h */
    struct mono accepted_at;
    uint32_t    offers_left; /* that further filters will bring in `received_round` */

    bool is_foreign;     /* the last scan found a message that this bridge has not brought */
    bool has_out_rule;   /* a message of this broker has been mapped to the topic */
    bool may_be_cleared; /* the topic is in the list `contested` of retained.h */
    bool is_owed;        /* the topic is in the list `owed` of retained.h */
    bool has_copy;       /* the backlog has a copy of its retained message */
    bool is_refused;     /* the far side has refused the last message for good */
};

/* A zeroed struct is an empty table. */
struct crossings {
    struct map rows;
};

typedef bool crossing_test(const struct crossing *row, const void *ctx);

/* Returns the hash of a body, which is never 0. */
uint64_t crossing_hash(struct str body);
/* Returns true if the message loses against the one that has crossed last. */
bool crossing_outranks(const struct crossing *row, const struct entry *e);
/* Returns true if the message wins against that one.  The stream of an incoming message may not be
 * known yet, so only an outgoing one can lose a tie. */
bool crossing_yields_to(const struct crossing *row, const struct entry *e);

/* Both take a topic of the far side.  A row stays valid until the next crossings_prune(). */
struct crossing *crossings_find(const struct crossings *all, struct str topic);
struct crossing *crossings_find_or_add(struct crossings *all, struct str topic);
/* Frees the rows for which keeps() is false.  With NULL, it frees the whole table. */
void crossings_prune(struct crossings *all, crossing_test *keeps, const void *ctx);

void crossings_write(const struct crossings *all, struct buf *record);
/* Adds the rows of a record, and skips damaged lines. */
void crossings_read(struct crossings *all, struct str record);

#endif
