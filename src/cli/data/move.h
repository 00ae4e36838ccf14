/* move.h - carries the users, the work groups and the delayed messages for `hearsay copy --move`.
 *
 * No job may run in both clusters, and none may run in neither.  So a group is paused on one side
 * or on both at every moment, and the copy takes these steps:
 *
 *                              old group     new group
 *     move_prepare()           runs          is created, and paused
 *     the messages are copied  runs          paused
 *     move_stop_groups()       paused, and its last leases end
 *     the rest is copied       paused        paused
 *     move_start_groups()      paused        learns which copies are finished, and runs
 *
 * The clusters hold all the state, so an interrupted move can be repeated.  Until a group has been
 * handed over, a retained *note* at --to says how the move has found it, since a later run could
 * not tell its own pause from an operator's.  A group that is paused at --from and runs at --to has
 * been handed over, and is left alone.  So is everything that the record (move_record.h) names.
 *
 * A function that returns an int returns an exit code (cli.h), and has printed the reason for a
 * failure.  move.c has the users and the delayed messages, and move_groups.c the groups. */
#ifndef CLI_DATA_MOVE_H
#define CLI_DATA_MOVE_H

#include "base/map.h"
#include "cli/cli.h"
#include "cli/data/move_record.h"
#include "cli/data/source.h"
#include "core/groups/groups.h"

#define MOVE_NOTES "$hearsay-move/" /* followed by the name of the group */

/* A zeroed struct is empty. */
struct id_set {
    struct map hashes; /* of the ids */
};

struct moved_group {
    char     name[GROUP_NAME_BYTES_MAX + 1];
    uint64_t ordered_by, owner;
    bool     counts_letters; /* it only tracks the dead letters of another group */
    bool     was_paused;     /* at --from, before the move */
    bool     has_existed;    /* at --to, likewise */
    bool     is_handed_over;
};

/* The caller sets the first three members, and zeroes the rest. */
struct move {
    const struct options *o;
    struct hearsay       *from, *to;
    struct buf            groups;  /* an array of struct moved_group */
    struct id_set         delayed; /* the ids at --from of the delayed messages that --to has got */
    struct buf            users;   /* of --from when they were last carried, as items of JSON */
    struct move_record    record;  /* of --to */
};

/* Returns EXIT_USAGE if a broker is too old for a move, or a login is no administrator's. */
int move_check_brokers(const struct move *m);
/* Returns EXIT_USAGE if --from has been moved from the cluster that `to` reads. */
int move_check_direction(const struct move *m, const struct source *to);
/* Carries the users and the secret of `key_hash`, and creates the groups.  Returns EXIT_USAGE if
 * the new cluster does not suit the old one's logins or groups.  A further call carries only what
 * is new at --from, so it brings back nothing that an operator has removed from --to meanwhile. */
int move_prepare(struct move *m);
/* Returns true if --from has a group that move_prepare() has not seen; false after a failure. */
bool move_finds_new_group(const struct move *m);
int  move_stop_groups(struct move *m);
/* `source` has read the messages of --from. */
int  move_start_groups(struct move *m, const struct source *source);
void move_fini(struct move *m);

/* Carries the delayed messages that have not been carried yet.  They also stay at --from. */
int move_carry_delayed(struct move *m);
/* Call it for each message that --to has or gets, since it may be a delayed one that was due. */
void move_note_delayed(struct move *m, const struct view *message);
/* Returns true if this message of --from was delayed, and has been carried as such. */
bool move_has_carried(struct move *m, const struct view *message);

/* ---- between the two files ---- */

void id_set_add(struct id_set *set, struct mark id);
bool id_set_has(const struct id_set *set, struct mark id);

/* Sends a GET, and keeps a copy of its answer in `room`, into which *v then points. */
int move_ask(struct hearsay *h, const char *path, const struct hearsay_pair *param, size_t count,
             struct buf *room, struct view *v);
/* Sends a POST with a body of JSON or, with `is_text`, of plain text. */
int move_post(struct hearsay *h, const char *path, struct str body, bool is_text);
/* Publishes a retained message.  An empty body clears the topic. */
int move_retain(struct hearsay *h, const char *topic, struct str body);
/* Takes the answers of both brokers to GET /move. */
int move_create_groups(struct move *m, const struct view *old, const struct view *new);

#endif
