/* compare.h - decides when this broker compares its records with a peer's, and runs the exchange.
 *
 * Records travel in the log like all messages, but brokers can still end up with different records.
 * A gap or a digest in the log may stand for records, and an old record may arrive after retention
 * has removed the record that deleted it.  So a broker compares its records when a link opens,
 * after it has stored a gap, a digest or a record that may be old, and again for as long as it
 * finds differences.
 *
 * The broker asks with a SUMS frame, which has checksums over intervals of keys.  The peer answers
 * with a RECORDS frame, which has its rows in the intervals that differ (see types_compare.h).
 * Only the asking broker changes its rows.  If the peer notices a difference while it answers, it
 * schedules a comparison of its own, which repairs its rows.
 *
 * An answer also carries flags, RECORDS_WAITING and RECORDS_LOOKING, which say whether its sender
 * is a newcomer.  This module only sends and remembers them; core/newcomer.h acts on them.
 *
 * A broker asks one peer at a time, and works through the keys in order:
 *
 *   IDLE -> READING (our checksums) -> ASKED (the peer) -> STORING (its answer) -> READING ...
 *
 * It returns to IDLE after the last key, or when a step fails.  Answering needs no state machine:
 * the broker remembers only the question and the id of the read that will produce the answer.
 *
 * The records of deletions do not travel in the log, because a broker with a full disk has to get
 * them, too.  They spread by comparisons alone.  A *short* comparison asks only about
 * their keys, and stores no other rows.  It runs when a peer reports other deletions than ours.
 * While the disk is full, every comparison is short.
 *
 * The parameter `in` (gossip.h) gives a function the current time, the queue of commits, and the
 * list to which it adds its effects.  Callers get it from broker_intake(). */
#ifndef CORE_GOSSIP_COMPARE_H
#define CORE_GOSSIP_COMPARE_H

#include "core/log/commits.h"
#include "core/gossip/gossip.h"

enum {
    COMPARE_SOON_MS   = 2000,   /* delay after a gap, a digest, or a record that may be old */
    COMPARE_HELD_MS   = 500,    /* delay after a record that may be held up behind a gap */
    COMPARE_AGAIN_MS  = 5000,   /* first delay after a difference or a failure; it then doubles */
    COMPARE_MAX_MS    = 600000, /* limit of that delay */
    COMPARE_ANSWER_MS = 60000,  /* timeout for an answer; then another peer may be asked */
};

/* Each read from the store has an id, called `reader`, which comes back with the result.  These
 * bits are set in the ids of this module's reads.  They include GOSSIP_READER. */
#define COMPARE_READER (GOSSIP_READER | UINT64_C(1) << 55)

enum compare_state { COMPARE_IDLE, COMPARE_READING, COMPARE_ASKED, COMPARE_STORING };

struct compare_link {
    bool is_up; /* the link is up, and the peer supports records */
    /* The peer's MEMBERS frame has arrived; before that, the peer may drop questions. */
    bool        is_introduced;
    struct mono due;     /* time of the next comparison; MONO_NEVER: none is planned */
    uint64_t    wait_ms; /* delay until the next comparison, if this one finds a difference */
    uint64_t    reader;  /* id of the read that will answer the peer's question; 0: none */
    /* The peer's question until it is answered, or NULL.  If the read fails, it is repeated after
     * this broker's next complete comparison. */
    struct record_set *question;

    bool wants_short; /* a short comparison is due */

    bool    takes_flags;  /* the peer understands the flags of an answer (CAN_NEWCOMER) */
    uint8_t answer_flags; /* flags for our answer: `own_flags` when the question arrived */
    bool    was_compared; /* a comparison over this link has reached the last key */
    uint8_t peer_flags;   /* the peer's flags at the start of the last complete comparison */
};

struct compare {
    enum compare_state state;
    uint32_t           link;            /* the link to the peer that is being asked */
    uint64_t           reader, readers; /* id of the read of our checksums; counter for such ids */
    /* Reads under way: one for our question, at most LINKS_MAX for answers. */
    uint32_t    reads;
    struct mono asked_at; /* in ASKED: when the question was sent */
    /* The peer of compare_on_held_record(), and when it is asked; MONO_NEVER if there is none. */
    uint32_t    held_link;
    struct mono held_at;
    /* A record set that holds only the vector `seen` of the peer's first answer.  Once the last
     * answer is stored, our rows reflect every message that this vector covers, so the vector is
     * stored then. */
    struct record_set  *first;
    bool                differs;         /* this comparison has found a difference */
    bool                is_on_same_link; /* `link` has not closed since the comparison began */
    bool                is_short;
    uint8_t             first_flags; /* flags of the first answer */
    uint8_t             own_flags;   /* flags for our answers; newcomer.c sets them */
    uint32_t            after_bytes; /* length of `after` */
    uint8_t             after[RECORD_KEY_BYTES_MAX]; /* the next question starts after this key */
    struct compare_link at[LINKS_MAX];
    uint32_t            link_end; /* no link from this index on has ever been up */
};

/* compare_init() starts in IDLE without links.  compare_fini() frees what is in progress. */
void compare_init(struct compare *c);
void compare_fini(struct compare *c);
/* Registers a link to a peer that supports records.  `takes_flags` says that the peer understands
 * the flags of an answer.  From now on the broker answers the peer, but does not ask it yet. */
void compare_link_up(struct compare *c, uint32_t link, bool takes_flags);
/* Makes the first comparison with the peer due at once.  Call it when the peer has sent MEMBERS,
 * which shows that the peer has accepted this link as the one between the two brokers. */
void compare_on_introduced(struct compare *c, uint32_t link, struct mono now);
/* Forgets the link, and abandons the wait for an answer over it. */
void compare_link_down(struct compare *c, uint32_t link);
/* Schedules a comparison with every peer within COMPARE_SOON_MS.  Call it after storing a gap, a
 * digest, or a record that may be older than a deletion that retention has already removed. */
void compare_schedule_soon(struct compare *c, struct mono now);
/* Schedules a comparison with every peer for `at`, unless one is under way or due by then. */
void compare_repeat(struct compare *c, struct mono at);
/* Reports that the peer has pushed a record which may be held up behind a gap.  That peer has the
 * record, so it is asked after COMPARE_HELD_MS, ahead of all others.  A question that another peer
 * has left unanswered for that long is then given up, because that peer may hang. */
void compare_on_held_record(struct compare *c, uint32_t link, struct mono now);
/* Schedules a short comparison for now: with the peer of `link`, or with every peer if that is
 * LINKS_MAX.  A question to another peer is given up as for compare_on_held_record(). */
void compare_fetch_deletions(struct compare *c, uint32_t link);

/* Gives up on an overdue answer, and starts a comparison if one is due.  Call it in each turn. */
void compare_turn(struct compare *c, const struct intake *in);
/* Returns when compare_turn() next has work, or MONO_NEVER. */
struct mono compare_deadline(const struct compare *c);
/* Handles the result of a read with a COMPARE_READER id, by sending our question or our answer to a
 * peer.  `page` is borrowed, and NULL if the read failed. */
void compare_on_page(struct compare *c, const struct intake *in, uint64_t reader,
                     const struct page *page);
/* Handles a peer's question, a SUMS frame: starts the read that will answer it.  `ask` must have
 * passed record_set_is_valid(), and is copied.  The question is dropped without an answer if the
 * link is not registered, or that peer's previous question is still being answered. */
void compare_on_sums(struct compare *c, const struct intake *in, uint32_t link,
                     const struct record_set *ask);
/* Handles a peer's answer, a RECORDS frame: queues a COMMIT_RECORDS with a copy of `answer`, which
 * must have passed record_set_is_valid().  The answer is ignored unless the broker is waiting for
 * one on this link, and it starts at the same key as the question.  If the disk does not accept
 * writes, a comparison that is not short is abandoned and repeated later. */
void compare_on_records(struct compare *c, const struct intake *in, uint32_t link,
                        const struct record_set *answer);
/* Continues the comparison after its COMMIT_RECORDS has finished with `err`.  After an error, the
 * comparison is abandoned and repeated later. */
void compare_persisted(struct compare *c, const struct intake *in, enum err err);

#endif
