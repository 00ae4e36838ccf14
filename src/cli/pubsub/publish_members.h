/* publish_members.h - from the options of `hearsay publish` and `hearsay pub` that are members of a
 * publish (base/publish.def) to libhearsay. */
#ifndef CLI_PUBSUB_PUBLISH_MEMBERS_H
#define CLI_PUBSUB_PUBLISH_MEMBERS_H

#include "base/instant.h"
#include "cli/cli.h"

enum { PUBLISH_META_NAME_BYTES = 114 }; /* as libhearsay allows, with the zero */

/* What is set for the handle, and the memory that struct hearsay_publish points to. */
struct publish_members {
    bool                retain;
    const char         *later, *encoding;
    struct hearsay_pair meta[OPTION_VALUES_MAX + 1]; /* one more for the expiry */
    char                name[OPTION_VALUES_MAX][PUBLISH_META_NAME_BYTES];
    char                seconds[sizeof "4294967295"], moment[WALL_TEXT_BYTES];
};

/* Fills *m and the members of *p.  False: an option is wrong, and the reason was printed. */
bool publish_members_read(struct publish_members *m, const struct options *o,
                          struct hearsay_publish *p);
void publish_members_set(const struct publish_members *m, struct hearsay *h);

#endif
