/* gate.h - decides whether a broker is open, closed, or still waiting to find out.
 *
 *   OPEN     callers may do everything if they do not log in, or log in with an unknown user name
 *   CLOSED   callers without a login have the rights of the user "anonymous", or none if there is
 *            no such user; a login with an unknown user name is refused
 *   WAITING  the broker started empty (core/newcomer.h), and serves only its local administrator
 *
 * A broker is open by default, and adding the user "anonymous" closes it.  That user is a record in
 * broker.db, which can be damaged, lost, or replaced by an old backup.  None of these faults may
 * open the broker, so each of the following also keeps it closed:
 *
 *  - the option require-login, allow-anonymous = no, or a section [jwt];
 *  - the marker file "closed" in the data folder.  A user gets a new random id each time it is
 *    added (users.h), and the broker writes the id of "anonymous" into this file.  It deletes the
 *    file only when it sees the record that removes the user with that id;
 *  - a user that could not be read, since it may have been "anonymous".
 *
 * A second marker, "joining", makes a broker that is restarted in the middle of its wait go on
 * waiting, although its folder is not empty any more.  With the engine jetstream there is no data
 * folder and no waiting. */
#ifndef SERVER_ACCESS_GATE_H
#define SERVER_ACCESS_GATE_H

#include "base/buf.h"
#include "core/types/types_store.h"

struct server;

enum gate_state { GATE_OPEN, GATE_CLOSED, GATE_WAITING };

enum {
    /* After its start, a waiting broker holds logins back for this long, and then refuses them
     * with the reason.  The time is just below the 10 s that a client has for its login. */
    GATE_HOLD_MS   = 9000,
    GATE_ADVICE_MS = 4000, /* a broker that still waits after this time prints a warning */
};

/* Whether a marker file should exist, and whether the disk agrees. */
struct gate_marker {
    bool is_set;
    bool is_stale;   /* the file still has to be written or deleted */
    bool has_failed; /* the last attempt to do so failed, and a warning was printed */
};

struct gate {
    struct gate_marker closed, joining;
    /* The id of "anonymous" that the marker "closed" holds.  If the marker is unreadable, this is a
     * random number, so that the removal of an earlier user cannot open the broker. */
    uint64_t        anonymous_id;
    bool            is_removed;   /* the user with that id has been removed */
    bool            was_reviewed; /* gate_review() has run, so `announced` is valid */
    bool            has_advised;  /* the warning about the wait has been printed */
    enum gate_state announced;    /* the state at the last review */
    /* The warning that the broker is open, with a final zero byte.  It is empty unless the broker
     * is open and other machines can reach it.  access.c initialises and frees the buffer. */
    struct buf open_warning;
};

/* Reads the marker files, and returns true if the broker has to wait for the records of its
 * cluster.  It has to if the option cluster-key is set, and the broker either starts empty or finds
 * the marker "joining".  In that case the function makes sure that this marker exists;
 * gate_review() retries if the write fails.
 *
 * Call it once, before the users are loaded, and only with the engine embedded.  `recovered` is
 * what the store found at the start, and must not be NULL. */
bool gate_load(struct server *s, const struct recovered *recovered);
/* Tells the gate that the store has the record that removes the user with this id.  Call it for
 * every removed user, also while the users are loaded at the start; the gate ignores all ids but
 * `anonymous_id`.  The function only takes note of the removal.  A later gate_review() deletes the
 * marker "closed", once the broker has caught up with its peers. */
void gate_on_user_ended(struct gate *g, uint64_t id);
/* Updates the marker files to match the current state, logs a change of the state, and has the
 * connections checked again after such a change. Call it at the start, each second, and after users
 * or options have changed. */
void gate_review(struct server *s);

/* Returns the current state, computed from the users, the options and the markers. */
enum gate_state gate_state(const struct server *s);

#endif
