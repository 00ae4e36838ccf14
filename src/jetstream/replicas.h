/* replicas.h - notices when the replicas of a stream hold different messages under one number.
 *
 * A NATS server that runs full may skip messages that the other replicas store.  From then on, it
 * numbers all further messages differently, although the leader calls it current.  A reader asks
 * any replica for each number, so it then misses some messages and gets others twice.
 *
 * The broker therefore compares the replicas in *series* of samples.  A sample asks a random
 * replica for a message, and then asks the leader for the same number:
 *
 *     number       66   67   68
 *     leader        a    b    c
 *     replica       b    c            its newest message shows that it is behind
 *     replica       x    a    b    c  the leader's newest number shows that it is ahead
 *
 * A replica that merely lags has a prefix of the leader's messages, so it never looks different.
 * While the replicas differ, this broker's readers ask only the leader, and the status warns. */
#ifndef JETSTREAM_REPLICAS_H
#define JETSTREAM_REPLICAS_H

#include "base/instant.h"

struct log;

/* A zeroed struct has found no difference. */
struct replica_check {
    uint32_t    samples_left; /* in the running series; 0 between two series */
    uint32_t    series_owed;  /* how many have to agree before the replicas count as equal again */
    uint64_t    head;         /* of the log, when the last series began */
    uint64_t    bytes;        /* that the last series has fetched */
    struct mono began_at;
    uint32_t    alive;      /* how many replicas answer, or 0 while the stream is down */
    struct mono changed_at; /* of `alive` */
    /* The number and the hash of the last message from a replica, and of the last from the leader.
     */
    struct replica_sample {
        uint64_t seq, hash;
    } replica, leader;
    /* A number beyond the leader's end that a replica has, in this series and in the one before. */
    uint64_t surplus_seq, earlier_surplus_seq;
};

/* Begins a series if one is due. */
void replicas_tick(struct log *l);
bool replicas_differ(const struct log *l);
/* Returns true if the last sample shows a difference.  `head` is the leader's newest number.  A new
 * leader may lack the newest message for a moment, so that counts only in a second series. */
bool replicas_judge_sample(struct replica_check *check, uint64_t head);

#define REPLICAS_ADVICE                                                                            \
    "hold different messages under the same numbers, so readers may have missed or repeated "      \
    "messages. Repair the stream as docs/operation/ENGINES.md says"

#endif
