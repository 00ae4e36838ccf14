/* gate.h - decides whether a broker is open, closed, or still waiting to find out.
 *
 *   OPEN     callers without a login, and names that no user has, may do everything
 *   CLOSED   callers without a login have the rights of the user "anonymous", or none if there is
 *            no such user; names that no user has are refused
 *   WAITING  the broker started empty (core/newcomer.h), and serves only its local administrator
 *
 * A broker is open by default, and adding the user "anonymous" closes it.  That user is a record in
 * broker.db, which can be damaged, lost, or replaced by an old backup.  None of these faults may
 * open the broker, so each of the following also keeps it closed:
 *
 *  - the option require-login;
 *  - the marker "closed" in the data folder.  The broker writes it when it sees "anonymous", with
 *    the id of that user, and removes it only when it sees the record that ends this id;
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
    GATE_ADVICE_MS = 4000, /* a broker that still waits after this time says so in its log */
};

/* A marker as it should be, and whether the disk agrees. */
struct gate_marker {
    bool is_set;
    bool is_stale;   /* the disk still has to be changed */
    bool has_failed; /* the log has said that this failed */
};

struct gate {
    struct gate_marker closed, joining;
    uint64_t           anonymous_id; /* in the marker "closed"; random if that is unreadable */
    bool               is_removed;   /* the record that ends this id was seen */
    bool               was_reviewed; /* gate_review() has run, so `announced` is valid */
    bool               has_advised;  /* the log has said why the broker waits */
    enum gate_state    announced;    /* the state at the last review */
    /* the warning that the broker is open, with a final zero byte; or empty */
    struct buf open_warning;
};

/* Reads the marker files, and writes "joining" if the broker starts empty and has a cluster key.
 * Call it before the users are loaded. Returns whether the broker has to wait for the records of
 * its cluster. */
bool gate_load(struct server *s, const struct recovered *recovered);
/* Tells the gate that the store has the record that removes the user with this id. */
void gate_on_user_ended(struct gate *g, uint64_t id);
/* Updates the marker files to match the current state, logs a change of the state, and has the
 * connections checked again after such a change. Call it at the start, each second, and after users
 * or options have changed. */
void gate_review(struct server *s);

/* Returns the current state, computed from the users, the options and the markers. */
enum gate_state gate_state(const struct server *s);

#endif
