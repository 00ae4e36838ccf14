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

/* The three settings for the handle, and storage for the strings that the settings and struct
 * hearsay_publish point to. */
struct publish_members {
    bool retain;
    /* `later` is the value of --delay or --at, and `encoding` is the Content-Encoding from
     * --encoding, such as "gzip".  Each is NULL if its option is not given. */
    const char *later, *encoding;
    /* The pairs of --meta, and one more for --expire, which is sent as "message-expiry". */
    struct hearsay_pair meta[OPTION_VALUES_MAX + 1];
    char                name[OPTION_VALUES_MAX][PUBLISH_META_NAME_BYTES];
    /* The value of --expire in seconds, and that of --at as a timestamp with a time zone. */
    char seconds[sizeof "4294967295"], moment[WALL_TEXT_BYTES];
};

/* Reads the options into *m and *p, except for --key, which differs from message to message.  All
 * of *m is overwritten.  The caller must initialise *p first, with a `meta_count` of 0: this
 * function sets only `meta` and the fields that have an option with a value, and leaves the others,
 * such as the topic, unchanged.  *p then points into *m and the options, so both must outlive it.
 *
 * If --meta, --expire, --at or --lamport has a wrong value, this prints the reason and returns
 * false.  Other texts, such as that of --delay, are passed on unchecked, and a wrong one makes the
 * publish fail. */
bool publish_members_read(struct publish_members *m, const struct options *o,
                          struct hearsay_publish *p);
/* Applies the three settings in *m to the handle, for all its later publishes.  The handle copies
 * the strings.  A setting that is false or NULL clears the handle's earlier value. */
void publish_members_set(const struct publish_members *m, struct hearsay *h);

#endif
