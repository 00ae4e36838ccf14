/* compare.h - compares the records of this broker with those of its peers (types_compare.h).
 *
 * Records travel in the log like all messages.  Brokers can differ nevertheless: a gap in the log
 * may have held records, and an old record may arrive after retention removed the one that deleted
 * it.  So a broker compares its records when a link opens, after a gap, and after it has caught up;
 * and again as long as there are differences.  Only who asks changes its rows, so a broker whose
 * answer shows a difference asks in turn.
 *
 * It asks one peer at a time, interval by interval:
 *     RESTS -> READS (its own sums) -> ASKED (the peer) -> STORES (the answer) -> READS ...
 * and returns to RESTS after the last key, or when something fails.  Of a peer's question it
 * remembers only the read that will answer it. */
#ifndef CORE_GOSSIP_COMPARE_H
#define CORE_GOSSIP_COMPARE_H

#include "core/log/commits.h"
#include "core/gossip/gossip.h"

enum {
    COMPARE_SOON_MS   = 2000,   /* after a gap, or a record that came late */
    COMPARE_AGAIN_MS  = 5000,   /* after a difference; doubles each time, */
    COMPARE_MAX_MS    = 600000, /* ... up to this */
    COMPARE_ANSWER_MS = 60000,  /* then another peer is asked */
};

/* Readers have this bit and that of gossip. */
#define COMPARE_READER (GOSSIP_READER | UINT64_C(1) << 55)

enum compare_state { COMPARE_IDLE, COMPARE_READING, COMPARE_ASKED, COMPARE_STORING };

struct compare_link {
    bool        is_up;         /* and the peer knows records */
    bool        is_introduced; /* its MEMBERS came: before, it may drop a question */
    struct mono due;
    uint64_t    wait_ms; /* until the next time, if there is a difference */
    uint64_t    reader;  /* of the answer that it waits for; 0: none */

    bool    takes_flags;  /* the peer has CAN_NEWCOMER */
    uint8_t answer_flags; /* our flags when its question came, before the rows were read */
    bool    was_compared; /* a comparison over this link has reached the last key */
    uint8_t peer_flags;   /* of the first answer in the last such comparison */
};

struct compare {
    enum compare_state  state;
    uint32_t            link; /* whom we ask */
    uint64_t            reader, readers;
    uint32_t            reads; /* under way: one for us, and no more than LINKS_MAX for others */
    struct mono         until; /* ASKED */
    struct record_set  *first; /* its first answer, whose vector our rows reflect at the end */
    bool                differs;
    bool                is_on_same_link; /* `link` has not closed since the comparison began */
    uint8_t             first_flags;     /* of the first answer */
    uint8_t             own_flags;       /* for our answers; newcomer.c sets them */
    uint32_t            after_bytes;
    uint8_t             after[RECORD_KEY_BYTES_MAX];
    struct compare_link at[LINKS_MAX];
};

void compare_init(struct compare *c);
void compare_fini(struct compare *c);
void compare_link_up(struct compare *c, uint32_t link, bool takes_flags);
/* The peer has sent MEMBERS: it takes this link for the one between us. */
void compare_on_introduced(struct compare *c, uint32_t link, struct mono now);
void compare_link_down(struct compare *c, uint32_t link);
/* A gap was stored, or a record that came late. */
void compare_schedule_soon(struct compare *c, struct mono now);
/* Asks all peers again at `at`, unless a comparison is under way or due before then. */
void compare_repeat(struct compare *c, struct mono at);

/* Begins what is due. */
void        compare_turn(struct compare *c, const struct intake *in);
struct mono compare_deadline(const struct compare *c);
void        compare_on_page(struct compare *c, const struct intake *in, uint64_t reader,
                            const struct page *page);
/* A peer's question, and its answer.  Answers to no question are ignored. */
void compare_on_sums(struct compare *c, const struct intake *in, uint32_t link,
                     const struct record_set *ask);
void compare_on_records(struct compare *c, const struct intake *in, uint32_t link,
                        const struct record_set *answer);
void compare_persisted(struct compare *c, const struct intake *in, enum err err);

#endif
