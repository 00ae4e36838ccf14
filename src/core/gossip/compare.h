/* compare.h - decides when this broker compares its records with a peer's, and runs the exchange.
 *
 * Records travel in the log like all messages, but brokers can still end up with different records.
 * A gap in the log may have contained records, and an old record may arrive after retention has
 * removed the record that deleted it.  So a broker compares its records when a link opens, after it
 * has stored a gap or a record that came late, and again for as long as it finds differences.
 *
 * The broker asks with a SUMS frame, which has checksums over intervals of keys.  The peer answers
 * with a RECORDS frame, which has its rows in the intervals that differ (see types_compare.h).
 * Only the asking broker changes its rows, so a peer that finds a difference later asks in turn.
 *
 * A broker asks one peer at a time, and works through the keys in order:
 *
 *   IDLE -> READING (our checksums) -> ASKED (the peer) -> STORING (its answer) -> READING ...
 *
 * It returns to IDLE after the last key, or when a step fails.  Answering needs no state machine:
 * the broker remembers only the id of the read that will produce the answer. */
#ifndef CORE_GOSSIP_COMPARE_H
#define CORE_GOSSIP_COMPARE_H

#include "core/log/commits.h"
#include "core/gossip/gossip.h"

enum {
    COMPARE_SOON_MS   = 2000,   /* delay after a gap, or after a record that came late */
    COMPARE_AGAIN_MS  = 5000,   /* first delay after a difference or a failure; it then doubles */
    COMPARE_MAX_MS    = 600000, /* limit of that delay */
    COMPARE_ANSWER_MS = 60000,  /* timeout for an answer; then another peer may be asked */
};

/* The bits that mark the reader ids of this module; they include gossip's bit. */
#define COMPARE_READER (GOSSIP_READER | UINT64_C(1) << 55)

enum compare_state { COMPARE_IDLE, COMPARE_READING, COMPARE_ASKED, COMPARE_STORING };

struct compare_link {
    bool is_up; /* the link is up, and the peer supports records */
    /* The peer's MEMBERS has arrived; before that, it may drop questions. */
    bool        is_introduced;
    struct mono due;     /* time of the next comparison; MONO_NEVER: none is planned */
    uint64_t    wait_ms; /* delay until the next comparison, if this one finds a difference */
    uint64_t    reader;  /* id of the read that will answer the peer's question; 0: none */

    bool    takes_flags;  /* the peer has CAN_NEWCOMER */
    uint8_t answer_flags; /* our flags when the question came, before the rows were read */
    bool    was_compared; /* a comparison over this link has reached the last key */
    uint8_t peer_flags;   /* flags of the first answer in the last such comparison */
};

struct compare {
    enum compare_state state;
    uint32_t           link;            /* the link to the peer that is being asked */
    uint64_t           reader, readers; /* id of the read of our checksums; counter for such ids */
    /* Reads under way: one for our question, at most LINKS_MAX for answers. */
    uint32_t    reads;
    struct mono until; /* in ASKED: when the wait for the answer times out */
    /* The vector of the first answer.  After the last answer, our rows reflect all messages that it
     * covers. */
    struct record_set  *first;
    bool                differs;         /* this comparison has found a difference */
    bool                is_on_same_link; /* `link` has not closed since the comparison began */
    uint8_t             first_flags;     /* flags of the first answer */
    uint8_t             own_flags;       /* flags for our answers; newcomer.c sets them */
    uint32_t            after_bytes;
    uint8_t             after[RECORD_KEY_BYTES_MAX]; /* the next question starts after this key */
    struct compare_link at[LINKS_MAX];
};

/* compare_init() starts in IDLE without links.  compare_fini() frees a comparison in progress. */
void compare_init(struct compare *c);
void compare_fini(struct compare *c);
/* Registers a link to a peer that supports records.  `takes_flags` says that the peer has
 * CAN_NEWCOMER.  From now on the broker answers the peer, but does not ask it yet. */
void compare_link_up(struct compare *c, uint32_t link, bool takes_flags);
/* Makes the first comparison with the peer due at once.  Call it when the peer has sent MEMBERS,
 * which shows that the peer has accepted this link as the one between the two brokers. */
void compare_on_introduced(struct compare *c, uint32_t link, struct mono now);
/* Forgets the link, and abandons the wait for an answer over it. */
void compare_link_down(struct compare *c, uint32_t link);
/* Schedules a comparison with every peer within COMPARE_SOON_MS.  Call it after storing a gap, or a
 * record that came late. */
void compare_schedule_soon(struct compare *c, struct mono now);
/* Schedules a comparison with every peer for `at`, unless one is under way or due by then. */
void compare_repeat(struct compare *c, struct mono at);

/* Gives up on an overdue answer, and starts a comparison if one is due.  Call it in each turn. */
void compare_turn(struct compare *c, const struct intake *in);
/* Returns when compare_turn() next has work, or MONO_NEVER. */
struct mono compare_deadline(const struct compare *c);
/* Handles the result of a read with a COMPARE_READER id, by sending our question or our answer to a
 * peer.  `page` is borrowed, and NULL if the read failed. */
void compare_on_page(struct compare *c, const struct intake *in, uint64_t reader,
                     const struct page *page);
/* Handles a peer's question: starts the read that will answer it.  The question is dropped if that
 * peer's previous one is still being answered, or too many reads are under way. */
void compare_on_sums(struct compare *c, const struct intake *in, uint32_t link,
                     const struct record_set *ask);
/* Handles a peer's answer: hands a copy to the store.  An answer that does not match our open
 * question is ignored. */
void compare_on_records(struct compare *c, const struct intake *in, uint32_t link,
                        const struct record_set *answer);
/* Continues the comparison after its COMMIT_RECORDS has finished with `err`.  After an error, the
 * comparison is abandoned and repeated later. */
void compare_persisted(struct compare *c, const struct intake *in, enum err err);

#endif
