/* publish_members.h - turns options such as --retain, --meta and --delay into libhearsay's terms.
 *
 * The "members" of a publish are its optional attributes, which base/publish.def lists for all
 * protocols.  `hearsay publish` and `hearsay pub` have an option for each. libhearsay takes most
 * members in struct hearsay_publish, but three as settings of the handle.  So a command calls
 * publish_members_read() and then publish_members_set() before it publishes. */
#ifndef CLI_PUBSUB_PUBLISH_MEMBERS_H
#define CLI_PUBSUB_PUBLISH_MEMBERS_H

#include "base/instant.h"
#include "cli/cli.h"

enum { PUBLISH_META_NAME_BYTES = 114 }; /* libhearsay's limit, including the final zero */

/* The three settings for the handle (`later` is the value of --delay or --at), and storage for the
 * strings that struct hearsay_publish points to. */
struct publish_members {
    bool                retain;
    const char         *later, *encoding;
    struct hearsay_pair meta[OPTION_VALUES_MAX + 1]; /* one more for the expiry */
    char                name[OPTION_VALUES_MAX][PUBLISH_META_NAME_BYTES];
    char                seconds[sizeof "4294967295"], moment[WALL_TEXT_BYTES];
};

/* Reads the options into *m and *p, except for --key, which differs from message to message. *p
 * then points into *m and the options, so both must outlive it.  If an option has a wrong value,
 * this prints the reason and returns false. */
bool publish_members_read(struct publish_members *m, const struct options *o,
                          struct hearsay_publish *p);
/* Applies the settings in *m to the handle, for all its later publishes. */
void publish_members_set(const struct publish_members *m, struct hearsay *h);

#endif
