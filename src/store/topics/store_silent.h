/* store_silent.h - lets go of topics that have no message left in the log.
 *
 * Such a topic is *silent*.  It still has its name and its newest message, and a program that uses
 * a new topic for each request leaves millions of them.  A *pass* over all topics, a few hundred in
 * each step of retention, does two things:
 *
 *  - It takes a silent topic off the lists if its newest message has cleared its retained message.
 *    The tombstone stays, because a broker that was away still has to learn of it.
 *  - With the option topic-retention, it ends the topics that have been silent for that long and
 *    have no retained message.  A topic with a tombstone also waits until streams would retire.
 *
 * The time in a message is its origin's, and a wrong clock must not remove anything.  So the store
 * measures silence by *milestones* of its own, which say that the log had reached an lsn at some
 * time.  It sets 16 of them in each period, saves them in the row `milestones` of `meta`, and
 * corrects their times like those of messages (store/retention/ages.h).  With a period of 16 days:
 *
 *     day 0    milestone at lsn 500
 *     day 1    milestone at lsn 730
 *     day 17   the topics whose newest message had an lsn of up to 730 end
 *
 * The functions that return an error pass on SQLite's errors. */
#ifndef STORE_TOPICS_STORE_SILENT_H
#define STORE_TOPICS_STORE_SILENT_H

#include "store/store.h"

struct topic;

enum { MILESTONES_MAX = 40, SILENT_ENDS_MAX = 128 };

struct milestones {
    uint32_t count;
    struct milestone {
        uint64_t    lsn;
        struct wall time; /* as ages_adjusted() takes it */
    } at[MILESTONES_MAX]; /* oldest first */
};

/* A zeroed struct is ready for use, and makes a pass due at once. */
struct silence {
    struct milestones milestones;
    bool              has_begun; /* the milestones are loaded, and the first pass has begun */
    uint32_t          next_id;   /* where the running pass continues; 0: none is running */
    struct wall       pass_began;
};

/* The changes that one step makes.  They reach the store's memory once they are on disk. */
struct silent_step {
    struct silence after;
    bool           is_planned, has_new_milestone;
    uint32_t       end_count, end_id[SILENT_ENDS_MAX];
};

/* Fills in the zeroed *step, and writes nothing.  The pass has more to do if step->after.next_id is
 * not 0. */
enum err silent_plan(struct store *s, const struct retention *policy, struct wall now,
                     struct silent_step *step);
/* Writes the new milestone, and deletes the rows of the topics that end.  Call it inside a
 * transaction. */
enum err silent_write(struct store *s, const struct silent_step *step);
/* Call it when the step has succeeded.  It ignores a step that was not planned. */
void silent_follow(struct store *s, const struct silent_step *step);

/* Takes the topic off the lists if it is cleared.  Call it for a topic that has become silent. */
enum err silent_unlist_if_cleared(struct store *s, struct topic *topic);

#endif
