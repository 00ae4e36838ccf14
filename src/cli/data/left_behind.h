/* left_behind.h - tells the user of `hearsay copy` what does not reach the new cluster.
 *
 * All of it is a warning on standard error.  A request that fails is no error, and the functions
 * ask for nothing that the login is known to lack the right for.  copy_history.h covers the
 * history. */
#ifndef CLI_DATA_LEFT_BEHIND_H
#define CLI_DATA_LEFT_BEHIND_H

#include "cli/cli.h"

/* Names the work groups, delayed messages and users of `from`, unless the copy `moves` them, and
 * its hooks and MQTT sessions. */
void left_behind_name_state(const struct options *o, struct hearsay *from, bool moves);

/* A publisher may repeat at the new cluster a publish that was copied from the old one.  A reader
 * recognises that only if the copy keeps its `key_hash`, and the new cluster gives the repeat the
 * same one. */
struct key_fate {
    bool        copies_keep_hash;
    const char *obstacle; /* why a reader cannot recognise a repeat; NULL once that has been said */
};
struct key_fate left_behind_judge_keys(struct hearsay *from, struct hearsay *to);
/* Call it for each copied message with a key.  It warns at most once. */
void left_behind_warn_of_keys(const struct options *o, struct key_fate *keys);

#endif
